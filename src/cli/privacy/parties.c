/* See parties.h. */
#include "cli/privacy/parties.h"

#include "cli/common/read_file.h"
#include "cli/privacy/party_line.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define FILE_BYTES_MAX (64 * KIB)

/* ---- The file ---- */

/* A relative name is relative to the file of the parties. */
static char *path_beside(const char *file, const char *name)
{
    const char *slash = strrchr(file, '/');
    struct buf path = {0};

    buf_printf(&path, "%.*s%s%c", slash && name[0] != '/' ? (int)(slash + 1 - file) : 0, file, name,
               0);
    char *copy = mem_strdup((const char *)buf_bytes(&path));
    buf_done(&path);
    return copy;
}

static void choose_tls_files(struct party *p, const char *file, const struct party_line *line)
{
    const char **files[PARTY_TLS_FILES] = {&p->tls.ca, &p->tls.cert, &p->tls.key};

    (void)place_wants_tls(&(struct http_place){.is_foreign = true}, &p->tls);
    for (u32 i = 0; i < PARTY_TLS_FILES; i++)
        if (line->options[i]) *files[i] = p->tls_files[i] = path_beside(file, line->options[i]);
}

/* Returns the problem, or NULL. */
static const char *take_party(struct party *p, const char *file, char *text)
{
    struct buf secret = {0};
    struct party_line line;

    p->url = mem_strdup(text);
    p->url[strcspn(text, PARTY_BLANKS)] = 0;
    const char *problem = party_line_parse(text, &line);
    if (problem) return problem;
    choose_tls_files(p, file, &line);
    struct loader_target target = {.places = line.places,
                                   .place_count = line.place_count,
                                   .begins_in_db0 = true,
                                   .has_own_login = true,
                                   .tls_files = &p->tls};
    if (line.keyspace) target.keyspace = str_of(line.keyspace);
    if (line.options[PARTY_USER]) {
        char *path = path_beside(file, line.options[PARTY_PASSWORD_FILE]);
        if (!read_file(path, FILE_BYTES_MAX, &secret)) problem = "the password file cannot be read";
        mem_free(path);
        buf_append_u8(&secret, 0);
        const char *password = (const char *)buf_bytes(&secret);
        target.user = str_of(line.options[PARTY_USER]);
        target.password = str_from(password, strcspn(password, "\r\n"));
    }
    cli_redis_open(&p->redis, &target);
    buf_done(&secret);
    return problem;
}

static bool take_lines(struct verb_call *call, const char *path, char *text, struct parties *out)
{
    char *line;

    for (u32 number = 1; (line = strsep(&text, "\n")); number++) {
        line += strspn(line, PARTY_BLANKS);
        if (!*line || *line == '#') continue;
        if (out->count == PARTIES_MAX)
            return !call_fail(call, "USAGE", "%s lists more than %d parties", path, PARTIES_MAX);
        struct party *p = &out->at[out->count++];
        p->call = call;
        const char *problem = take_party(p, path, line);
        if (problem) return !call_fail(call, "USAGE", "%s:%u: %s", path, number, problem);
    }
    return out->count >= 2 ||
           !call_fail(call, "USAGE",
                      "%s must list at least two parties; a single one would see "
                      "every vector",
                      path);
}

bool parties_load(struct verb_call *call, const char *path, struct parties *out)
{
    const str byte_order_mark = STR("\xef\xbb\xbf");
    struct buf text = {0};

    *out = (struct parties){.at = mem_zalloc_array(PARTIES_MAX, sizeof *out->at)};
    bool ok = read_file(path, FILE_BYTES_MAX, &text) ||
              !call_fail(call, "USAGE", "parties=%s: %s", path, strerror(errno));
    if (str_begins(buf_str(&text), byte_order_mark)) buf_consume(&text, byte_order_mark.len);
    if (ok && text.len && memchr(buf_bytes(&text), 0, text.len))
        ok = !call_fail(call, "USAGE", "%s has a NUL byte; save it as UTF-8", path);
    buf_append_u8(&text, 0);
    ok = ok && take_lines(call, path, (char *)buf_bytes(&text), out);
    buf_done(&text);
    return ok;
}

void parties_done(struct parties *p)
{
    for (u32 i = 0; i < p->count; i++) {
        cli_redis_close(&p->at[i].redis);
        json_done(&p->at[i].listing);
        for (u32 k = 0; k < PARTY_TLS_FILES; k++) mem_free(p->at[i].tls_files[k]);
        mem_free(p->at[i].url);
    }
    mem_free(p->at);
}

/* ---- Requests ---- */

bool party_fail(const struct party *p, const char *format, ...)
{
    char reason[512];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    return !call_fail(p->call, "REFUSED", "%s: %s", p->url, reason);
}

bool party_ask(struct party *p, const str *words, u32 count)
{
    if (cli_redis_ask(&p->redis, MAY_REPEAT, words, count)) return true;
    size_t skipped = cli_redis_error_is(&p->redis, "ERR ") ? strlen("ERR ") : 0;
    return !call_fail(p->call, p->redis.error, "%s: %s", p->url, p->redis.problem + skipped);
}
