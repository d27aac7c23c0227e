/* Where keys come from and where they go: import.h. */
#include "cli/import/import.h"

#include "base/assert.h"
#include "cli/common/values.h"
#include "wire/resp/resp.h"

#include <stdlib.h>

#define PASSWORD "QUORATE_IMPORT_PASSWORD"

/* ---- redis://[user:password@]host:port[/db] ---- */

/* %40 is an @. */
static bool unescape(const char *from, size_t len, char *out, size_t size)
{
    size_t at = 0;

    for (size_t i = 0; i < len; i++) {
        char digits[3] = {0};
        if (at + 1 >= size) return false;
        if (from[i] != '%') {
            out[at++] = from[i];
            continue;
        }
        if (i + 2 >= len) return false;
        memcpy(digits, from + i + 1, 2);
        char *end;
        out[at++] = (char)strtoul(digits, &end, 16);
        if (*end) return false;
        i += 2;
    }
    out[at] = 0;
    return true;
}

static bool read_user(const char *text, size_t len, struct import_source *out)
{
    const char *colon = memchr(text, ':', len);
    size_t user = colon ? (size_t)(colon - text) : 0, password = colon ? user + 1 : 0;

    if (!colon && getenv(PASSWORD)) return unescape(text, len, out->user, sizeof out->user);

    return unescape(text, user, out->user, sizeof out->user) &&
           unescape(text + password, len - password, out->password, sizeof out->password);
}

bool import_read_url(const char *text, struct import_source *out, char *problem, size_t size)
{
    const char *from = strstr(text, "://");
    char place[NODE_HOST_MAX + 16];
    bool is_tls = !strncmp(text, "rediss://", 9) || !strncmp(text, "valkeys://", 10) ||
                  !strncmp(text, "etcds://", 8);
    bool is_etcd = !strncmp(text, "etcd://", 7) || !strncmp(text, "etcds://", 8);
    u64 db;

    *out = (struct import_source){.db = -1};
    snprintf(
        problem, size,
        "the source must be redis://[user:password@]host:port[/db], rediss:// for TLS, or a file");
    if (!from ||
        (!is_tls && !is_etcd && strncmp(text, "redis://", 8) && strncmp(text, "valkey://", 9)))
        return false;
    from += 3;
    const char *user_end = strrchr(from, '@');
    if (user_end && !read_user(from, (size_t)(user_end - from), out)) return false;
    if (user_end) from = user_end + 1;
    const char *slash = strchr(from, '/');
    size_t len = slash ? (size_t)(slash - from) : strlen(from);
    if (len + 6 >= sizeof place) return false;
    snprintf(place, sizeof place, "%.*s%s", (int)len, from,
             memchr(from, ':', len) && from[len - 1] != ']' ? ""
             : is_etcd                                      ? ":2379"
                                                            : ":6379");
    if (!value_host_port(place, out->place.host, &out->place.port)) return false;
    out->place.tls = is_tls ? PLACE_TLS_ALWAYS : PLACE_TLS_NEVER;
    out->place.is_foreign = true;
    if (slash && slash[1]) {
        if (!value_number(slash + 1, 0, INT32_MAX, &db)) return false;
        out->db = (int)db;
    }
    const char *secret = getenv(PASSWORD);
    if (secret && !out->password[0]) snprintf(out->password, sizeof out->password, "%s", secret);
    return true;
}

/* ---- connections ---- */

void import_open_source(struct import *m, const struct import_source *s, struct loader *l)
{
    struct loader_target target = {
        .places = &s->place, .begins_in_db0 = true, .has_own_login = true};

    if (s->user[0]) target.user = str_of(s->user);
    if (s->password[0]) target.password = str_of(s->password);
    loader_open(l, &target);
    l->stop_fd = m->stop_fd;
    l->patience_max = 600;
}

void import_open_target(struct import *m, struct loader *l)
{
    /* SELECT 0 stays in the user's home keyspace. */
    const char *home = m->has_etcd_home ? "default" : "0";
    str keyspace = str_of(m->o.keyspace ? m->o.keyspace : home);

    loader_open(l, &(struct loader_target){
                       .places = m->o.to, .place_count = m->o.to_count, .keyspace = keyspace});
    l->stop_fd = m->stop_fd;
    l->patience_max = 1500; /* a cluster may be started anew meanwhile */
}

bool import_db(const struct import *m, u64 there, u8 *here)
{
    int only = m->o.is_server ? m->o.source.db : -1;

    if (only >= 0 && there != (u64)only) return false;
    *here = m->has_one_db ? 0 : (u8)there;
    return m->has_one_db ? only >= 0 || !there : there < IMPORT_DATABASES;
}

bool import_is_wanted(const struct import *m, u64 there)
{
    return m->o.source.db < 0 || there == (u64)m->o.source.db;
}

bool import_fills(const struct import *m, u8 here)
{
    int only = m->o.is_server ? m->o.source.db : -1;

    return m->has_one_db ? !here : only < 0 || only == here;
}

/* ---- one question ---- */

bool import_is_denied(str reply)
{
    return str_begins(reply, STR("-NOPERM")) || str_begins(reply, STR("-ERR unknown command"));
}

bool import_ask_info(struct import_feed *f, const char *section, struct buf *reply)
{
    f->ask.db = 0;
    if (!loader_ask_words(&f->ask, (str[]){STR("INFO"), str_of(section)}, 2, reply))
        return import_fail(f->import, "%s", f->ask.problem);
    return buf_bytes(reply)[0] != '-' || import_fail(f->import, "the source refuses INFO: %.*s",
                                                     STR_ARG(resp_line(buf_str(reply))));
}

bool import_take_value(str *rest, str *out)
{
    size_t len = resp_value_length(*rest);
    str whole, at = *rest;

    if (!len) return false;
    *rest = str_from(at.at + len, at.len - len);
    if (at.at[0] == ':' || at.at[0] == '+')
        *out = str_from(at.at + 1, len - 3);
    else if (!resp_take_bulk(&at, &whole, out))
        *out = STR("");
    return true;
}
