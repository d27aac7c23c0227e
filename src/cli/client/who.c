#include "cli/client/who.h"

#include "cli/client/profile.h"
#include "security/auth/basic.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#define NAME_BYTES     256
#define PASSWORD_BYTES 1025

/* A process is one command, of one user. */
static struct {
    char user[NAME_BYTES], password[PASSWORD_BYTES];
    bool has_password;
} who_here;

static bool read_password(const char *path)
{
    FILE *f = fopen(path, "re");
    bool ok = f && fgets(who_here.password, sizeof who_here.password, f);

    if (ok) who_here.password[strcspn(who_here.password, "\r\n")] = 0;
    if (!ok)
        fprintf(stderr, "quorate: --password-file %s: %s\n", path,
                f ? "the file is empty" : strerror(errno));
    if (f) fclose(f);
    who_here.has_password = ok;
    return ok;
}

/* --NAME VALUE or --NAME=VALUE; NULL: another one. */
static const char *value_of(char **args, int count, const char *name, int *taken)
{
    size_t len = strlen(name);

    if (strncmp(args[0], name, len) != 0) return NULL;
    *taken = args[0][len] == '=' ? 1 : 2;
    if (args[0][len] == '=') return args[0] + len + 1;
    return args[0][len] == 0 ? (count > 1 ? args[1] : "") : NULL;
}

int who_take(char **args, int count)
{
    int taken = 0;
    const char *name = value_of(args, count, "--user", &taken);

    if (name) {
        if (name[0] && strlen(name) < sizeof who_here.user && !strchr(name, ':')) {
            snprintf(who_here.user, sizeof who_here.user, "%s", name);
            return taken;
        }
        fprintf(stderr, "quorate: --user needs a user name\n");
        return -1;
    }
    const char *path = value_of(args, count, "--password-file", &taken);
    if (!path) return 0;
    return read_password(path) ? taken : -1;
}

static void unescape(char *text)
{
    char *to = text;

    for (const char *at = text; *at; at++) {
        unsigned c;
        if (*at == '%' && sscanf(at + 1, "%2x", &c) == 1 && at[1] && at[2]) {
            *to++ = (char)c;
            at += 2;
        } else {
            *to++ = *at;
        }
    }
    *to = 0;
}

const char *who_take_from(const char *address, char *room, size_t size)
{
    const char *at = strrchr(address, '@'), *begin = strstr(address, "://");

    if (!at) return address;
    begin = begin && begin < at ? begin + 3 : address;
    snprintf(who_here.user, sizeof who_here.user, "%.*s", (int)(at - begin), begin);
    char *colon = strchr(who_here.user, ':');
    if (colon) {
        *colon = 0;
        snprintf(who_here.password, sizeof who_here.password, "%.*s",
                 (int)(at - begin - (colon - who_here.user) - 1),
                 begin + (colon - who_here.user) + 1);
        unescape(who_here.password);
        who_here.has_password = true;
    }
    unescape(who_here.user);
    snprintf(room, size, "%.*s%s", (int)(begin - address), address, at + 1);
    return room;
}

bool who_read_secret(const char *prompt, char *out, size_t size)
{
    struct termios before, quiet;
    bool is_terminal = tcgetattr(STDIN_FILENO, &before) == 0;

    if (is_terminal) {
        quiet = before;
        quiet.c_lflag &= ~(tcflag_t)ECHO;
        tcsetattr(STDIN_FILENO, TCSAFLUSH, &quiet);
        fprintf(stderr, "%s", prompt);
    }
    bool read = fgets(out, (int)size, stdin) != NULL;
    if (is_terminal) {
        tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
        fprintf(stderr, "\n");
    }
    if (read) out[strcspn(out, "\r\n")] = 0;
    return read && out[0];
}

void who_become(const char *user, const char *password)
{
    snprintf(who_here.user, sizeof who_here.user, "%s", user);
    snprintf(who_here.password, sizeof who_here.password, "%s", password);
    who_here.has_password = true;
}

bool who_is_given(void)
{
    static const char *const variables[] = {"QUORATE_USER", "QUORATE_PASSWORD", "QUORATE_TOKEN",
                                            "QUORATE_TLS_CERT"};

    for (size_t i = 0; i < ARRAY_LEN(variables); i++) {
        const char *value = getenv(variables[i]);
        if (value && *value) return true;
    }
    return who_here.user[0] || who_here.has_password;
}

static const char *name_now(void)
{
    return who_here.user[0] ? who_here.user : getenv("QUORATE_USER");
}

void who_ask(void)
{
    const char *name = name_now();
    char prompt[NAME_BYTES + 16];

    if (who_here.has_password || !name || !name[0] || getenv("QUORATE_PASSWORD") ||
        getenv("QUORATE_TOKEN") || !isatty(STDIN_FILENO))
        return;
    snprintf(prompt, sizeof prompt, "Password of %.*s: ", NAME_BYTES, name);
    who_read_secret(prompt, who_here.password, sizeof who_here.password);
    who_here.has_password = true; /* nobody is asked twice */
}

const char *who_name(void)
{
    const char *name = who_is_given() ? name_now() : profile_value(PROFILE_USER);
    return name && name[0] ? name : "default";
}

const char *who_password(void)
{
    const char *of_profile = profile_value(PROFILE_PASSWORD);

    if (of_profile) return of_profile;
    return who_here.has_password ? who_here.password : getenv("QUORATE_PASSWORD");
}

const char *who_token(void)
{
    const char *token = getenv("QUORATE_TOKEN");

    return who_password() || !token || !token[0] ? NULL : token;
}

void who_put(struct buf *value)
{
    const char *secret = who_password(), *token = getenv("QUORATE_TOKEN");

    if (!secret && token) buf_printf(value, "Bearer %s", token);
    if (secret && strlen(secret) > AUTH_PASSWORD_BYTES_MAX && !strpbrk(secret, "\r\n"))
        buf_printf(value, "Bearer %s", secret); /* only a token is so long */
    else if (secret)
        auth_basic_print(str_of(who_name()), str_of(secret), value);
}

u32 who_enter(struct buf *out)
{
    const char *name = who_name(), *secret = who_password();

    if (!secret) return 0;
    buf_printf(out, "*3\r\n$4\r\nAUTH\r\n$%zu\r\n%s\r\n$%zu\r\n%s\r\n", strlen(name), name,
               strlen(secret), secret);
    return 1;
}
