#include "cli/backup/aws_credentials.h"

#include "base/percent.h"
#include "cli/backup/aws_config.h"
#include "cli/backup/s3_http.h"
#include "cli/common/progress.h"
#include "cli/common/read_file.h"
#include "runtime/env/env_real.h"
#include "wire/http/message.h"
#include "wire/json/json.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

enum { RENEW_AHEAD_S = 300, RENEW_PAUSE_S = 10, PROCESS_MS = 120000, TOKEN_BYTES_MAX = 64 * KIB };

static struct {
    pthread_mutex_t lock;
    struct aws_credentials current;
    i64 renew_at_s;
} credential_cache = {.lock = PTHREAD_MUTEX_INITIALIZER};

static i64 wall_seconds(void) { return (i64)(env_real_wall_us() / 1000000); }

void aws_credentials_done(struct aws_credentials *credentials)
{
    str_free(&credentials->id);
    str_free(&credentials->secret);
    str_free(&credentials->token);
}

static void assign(struct aws_credentials *to, struct aws_credentials from)
{
    aws_credentials_done(to);
    *to = (struct aws_credentials){str_copy(from.id), str_copy(from.secret), str_copy(from.token),
                                   from.is_renewable};
}

/* Without a readable expiration, only a refusal by the server renews the credentials. */
static bool adopt(struct aws_credentials found, str expiration)
{
    i64 now = wall_seconds(), end;

    if (!found.id.len || !found.secret.len)
        return s3_http_fail("an s3:// path needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or a "
                            "profile in the shared credentials file");
    if (!http_is_field_value(found.id) || !http_is_field_value(found.token))
        return s3_http_fail("the credentials contain a control character");
    assign(&credential_cache.current, found);
    credential_cache.renew_at_s = INT64_MAX;
    if (aws_read_expiration(expiration, &end))
        credential_cache.renew_at_s = (end - now) / 2 > RENEW_AHEAD_S ? end - RENEW_AHEAD_S
                                                                      : (now + end) / 2;
    return true;
}

/* ---- Profiles ---- */

struct profile {
    struct buf credentials, config;
};

static void read_profile_file(const char *variable, const char *name, struct buf *out)
{
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "%s/.aws/%s", aws_variable("HOME", ""), name);
    if (!read_file(aws_variable(variable, path), MIB, out)) buf_clear(out);
}

static str file_setting(const struct buf *file, const char *name)
{
    return aws_profile_setting(buf_str(file), str_of(aws_variable("AWS_PROFILE", "default")), name);
}

static str setting(const struct profile *p, const char *variable, const char *name)
{
    str value = str_of(variable ? aws_variable(variable, "") : "");

    if (!value.len) value = file_setting(&p->credentials, name);
    return value.len ? value : file_setting(&p->config, name);
}

static bool load_from_file(const struct buf *file)
{
    return adopt((struct aws_credentials){file_setting(file, "aws_access_key_id"),
                                          file_setting(file, "aws_secret_access_key"),
                                          file_setting(file, "aws_session_token"), true},
                 STR(""));
}

/* ---- credential_process ---- */

/* The child does not inherit the signals that a backup blocks. Returns 0 on failure. */
static pid_t spawn_shell(str command, int output)
{
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    struct buf line = {0};
    sigset_t none;
    pid_t pid;

    buf_printf(&line, "%.*s%c", STR_ARG(command), 0);
    char *words[] = {"sh", "-c", (char *)buf_bytes(&line), NULL};
    sigemptyset(&none);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    if (posix_spawn(&pid, "/bin/sh", &actions, &attributes, words, environ)) pid = 0;
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attributes);
    buf_done(&line);
    return pid;
}

static bool read_process(str command, struct buf *out)
{
    int ends[2], status;
    ssize_t got = -1;

    if (pipe2(ends, O_CLOEXEC)) return false;
    pid_t pid = spawn_shell(command, ends[1]);
    close(ends[1]);
    while (out->len < TOKEN_BYTES_MAX &&
           poll(&(struct pollfd){.fd = ends[0], .events = POLLIN}, 1, PROCESS_MS) > 0) {
        /* NOLINTNEXTLINE(clang-analyzer-unix.BlockInCriticalSection): all threads need the result */
        got = read(ends[0], buf_reserve(out, KIB), KIB);
        if (got <= 0) break;
        buf_extend(out, (size_t)got);
    }
    close(ends[0]);
    if (pid && got) kill(pid, SIGKILL);
    return pid && waitpid(pid, &status, 0) == pid && !status && !got;
}

static bool load_from_process(str command)
{
    struct buf output = {0};
    struct json j = {0};
    bool ok;

    if (!read_process(command, &output))
        ok = s3_http_fail("credential_process has failed or timed out");
    else if (json_parse(&j, buf_str(&output)) || json_get_u64(&j, 0, "Version") != 1 ||
             !json_get_str(&j, 0, "AccessKeyId").len)
        ok = s3_http_fail("credential_process must print JSON with Version 1 and an AccessKeyId");
    else
        ok = adopt((struct aws_credentials){json_get_str(&j, 0, "AccessKeyId"),
                                            json_get_str(&j, 0, "SecretAccessKey"),
                                            json_get_str(&j, 0, "SessionToken"), true},
                   json_get_str(&j, 0, "Expiration"));
    json_done(&j);
    buf_done(&output);
    return ok;
}

/* ---- Web identity tokens ---- */

static bool assume_role(const char *endpoint, str form)
{
    const struct s3_http_request request = {
        "POST", str_of(endpoint), STR("Content-Type: application/x-www-form-urlencoded\n"),
        .body = form};
    struct s3_http_response response = {0};
    struct backoff retry = S3_RETRY;
    bool ok;

    do ok = s3_http_send(&request, &response);
    while (!ok && response.is_transient && !progress_is_stopped() && backoff_wait(&retry));
    const struct s3_element *found = response.root;
    if (found) found = s3_xml_child(found, "AssumeRoleWithWebIdentityResult");
    if (found) found = s3_xml_child(found, "Credentials");
    if (ok && found)
        ok = adopt((struct aws_credentials){s3_xml_text(found, "AccessKeyId"),
                                            s3_xml_text(found, "SecretAccessKey"),
                                            s3_xml_text(found, "SessionToken"), true},
                   s3_xml_text(found, "Expiration"));
    else if (ok)
        ok = s3_http_fail("%s sends no credentials", endpoint);
    s3_http_response_done(&response);
    return ok;
}

static void append_parameter(struct buf *form, const char *name, str value)
{
    if (value.len) buf_printf(form, "&%s=", name);
    percent_append(form, value, PERCENT_UNRESERVED);
}

static bool load_from_web_identity(const struct profile *p, str token_file)
{
    const char *endpoint = aws_variable("AWS_ENDPOINT_URL_STS",
                                        aws_variable("AWS_ENDPOINT_URL", NULL));
    str session = setting(p, "AWS_ROLE_SESSION_NAME", "role_session_name");
    struct buf token = {0}, form = {0};
    char path[PATH_MAX];

    if (!endpoint) return s3_http_fail("a web identity token needs AWS_ENDPOINT_URL_STS");
    (void)snprintf(path, sizeof path, "%.*s", STR_ARG(token_file));
    bool ok = read_file(path, TOKEN_BYTES_MAX, &token) ||
              s3_http_fail("cannot read the web identity token %s: %s", path, strerror(errno));
    buf_append_text(&form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15");
    append_parameter(&form, "RoleArn", setting(p, "AWS_ROLE_ARN", "role_arn"));
    append_parameter(&form, "RoleSessionName", session.len ? session : STR("quorate"));
    append_parameter(&form, "WebIdentityToken", without_blanks(buf_str(&token)));
    ok = ok && assume_role(endpoint, buf_str(&form));
    buf_done(&token);
    buf_done(&form);
    return ok;
}

/* ---- The cache ---- */

/* After a failure the earlier credentials stay, because they may still be valid. */
static bool load(void)
{
    const struct aws_credentials fixed = {str_of(aws_variable("AWS_ACCESS_KEY_ID", "")),
                                          str_of(aws_variable("AWS_SECRET_ACCESS_KEY", "")),
                                          str_of(aws_variable("AWS_SESSION_TOKEN", "")), false};
    struct profile p = {0};
    bool ok;

    if (fixed.id.len) return adopt(fixed, STR(""));
    read_profile_file("AWS_SHARED_CREDENTIALS_FILE", "credentials", &p.credentials);
    read_profile_file("AWS_CONFIG_FILE", "config", &p.config);
    str token_file = setting(&p, "AWS_WEB_IDENTITY_TOKEN_FILE", "web_identity_token_file");
    str command = setting(&p, NULL, "credential_process");
    if (file_setting(&p.credentials, "aws_access_key_id").len)
        ok = load_from_file(&p.credentials);
    else if (token_file.len)
        ok = load_from_web_identity(&p, token_file);
    else
        ok = command.len ? load_from_process(command) : load_from_file(&p.config);
    buf_done(&p.credentials);
    buf_done(&p.config);
    return ok;
}

bool aws_credentials_get(struct aws_credentials *out)
{
    pthread_mutex_lock(&credential_cache.lock);
    if ((!credential_cache.current.id.len || wall_seconds() >= credential_cache.renew_at_s) &&
        !load())
        credential_cache.renew_at_s = wall_seconds() + RENEW_PAUSE_S;
    assign(out, credential_cache.current);
    pthread_mutex_unlock(&credential_cache.lock);
    return out->id.len;
}

static bool is_current(const struct aws_credentials *c)
{
    return str_equal(c->id, credential_cache.current.id) &&
           str_equal(c->secret, credential_cache.current.secret) &&
           str_equal(c->token, credential_cache.current.token);
}

bool aws_credentials_renew(const struct aws_credentials *refused)
{
    pthread_mutex_lock(&credential_cache.lock);
    bool differs = !is_current(refused) || (load() && !is_current(refused));
    pthread_mutex_unlock(&credential_cache.lock);
    return differs;
}
