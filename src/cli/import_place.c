/* Where keys come from and where they go: import.h. */
#include "cli/import.h"

#include "base/assert.h"
#include "cli/values.h"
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
    bool is_tls = !strncmp(text, "rediss://", 9) || !strncmp(text, "valkeys://", 10);
    u64 db;

    *out = (struct import_source){.db = -1};
    snprintf(
        problem, size,
        "the source is redis://[user:password@]host:port[/db], with rediss:// for TLS, or a file");
    if (!from || (!is_tls && strncmp(text, "redis://", 8) && strncmp(text, "valkey://", 9)))
        return false;
    from += 3;
    const char *user_end = strrchr(from, '@');
    if (user_end && !read_user(from, (size_t)(user_end - from), out)) return false;
    if (user_end) from = user_end + 1;
    const char *slash = strchr(from, '/');
    size_t len = slash ? (size_t)(slash - from) : strlen(from);
    if (len + 6 >= sizeof place) return false;
    snprintf(place, sizeof place, "%.*s%s", (int)len, from, memchr(from, ':', len) ? "" : ":6379");
    if (!value_host_port(place, out->place.host, &out->place.port)) return false;
    out->place.tls = is_tls ? PLACE_TLS_ALWAYS : PLACE_TLS_NEVER;
    if (slash && slash[1]) {
        if (!value_number(slash + 1, 0, INT32_MAX, &db)) return false;
        out->db = (int)db;
    }
    const char *secret = getenv(PASSWORD);
    if (secret && !out->password[0]) snprintf(out->password, sizeof out->password, "%s", secret);
    return true;
}

/* ---- connections ---- */

static void enter(struct loader *l, const str *words, u32 count)
{
    loader_words(&l->enter, words, count);
    l->enter_count++;
}

void import_open_source(struct import *m, const struct import_source *s, struct loader *l)
{
    loader_open(l, &s->place, 0);
    l->stop_fd = m->stop_fd;
    l->patience_max = 600;
    if (!s->password[0]) return;
    str words[] = {STR("AUTH"), str_of(s->user), str_of(s->password)};
    if (s->user[0])
        enter(l, words, 3);
    else
        enter(l, (str[]){words[0], words[2]}, 2);
}

void import_open_target(struct import *m, struct loader *l)
{
    /* SELECT 0 stays in the user's home keyspace. */
    loader_open_node(l, &m->o.to[0], str_of(m->o.keyspace ? m->o.keyspace : "0"));
    mem_copy(l->places, m->o.to, sizeof m->o.to);
    l->place_count = m->o.to_count;
    l->stop_fd = m->stop_fd;
    l->patience_max = 1500; /* a cluster may be started anew meanwhile */
}

bool import_db(const struct import *m, u64 there, u8 *here)
{
    int only = m->o.is_server ? m->o.source.db : -1;

    if (only >= 0 && there != (u64)only) return false;
    *here = m->o.keyspace ? 0 : (u8)there;
    return m->o.keyspace ? only >= 0 || !there : there < IMPORT_DATABASES;
}

/* ---- one question ---- */

bool import_ask(struct loader *l, const str *words, u32 count, struct buf *reply)
{
    struct buf command = {0};

    loader_words(&command, words, count);
    bool ok = loader_ask(l, &command, reply);
    buf_done(&command);
    return ok;
}

/* ---- the masters of a cluster ---- */

static void add_master(struct import *m, const struct import_source *like, str address)
{
    struct import_source s = *like;
    char text[NODE_HOST_MAX + 16];
    size_t len = 0;

    while (len < address.len && address.at[len] != '@' && address.at[len] != ',') len++;
    snprintf(text, sizeof text, "%.*s", (int)len, (const char *)address.at);
    if (text[0] == ':') /* it does not know its own name: it is where we asked */
        s.place.port = (u16)atoi(text + 1);
    else if (!value_host_port(text, s.place.host, &s.place.port))
        return;
    for (u32 i = 0; i < m->feed_count; i++)
        if (m->feeds[i].source.place.port == s.place.port &&
            !strcmp(m->feeds[i].source.place.host, s.place.host))
            return;
    if (m->feed_count < IMPORT_MASTERS_MAX) m->feeds[m->feed_count++].source = s;
}

static bool next_word(str *line, str *out)
{
    size_t len = 0;

    while (len < line->len && line->at[len] != ' ') len++;
    *out = str_from(line->at, len);
    *line = str_from(line->at + len, line->len - len);
    if (line->len) *line = str_from(line->at + 1, line->len - 1);
    return len > 0;
}

/* Lines of CLUSTER NODES: id address flags master ping pong epoch state slots... */
static void read_nodes(struct import *m, str text)
{
    while (text.len) {
        const u8 *end = memchr(text.at, '\n', text.len);
        size_t len = end ? (size_t)(end - text.at) : text.len;
        str line = str_from(text.at, len), words[9];
        u32 count = 0;
        while (count < 9 && next_word(&line, &words[count])) count++;
        if (count == 9 && memmem(words[2].at, words[2].len, "master", 6))
            add_master(m, &m->o.source, words[1]);
        text = end ? str_from(end + 1, text.len - len - 1) : STR("");
    }
}

bool import_find_masters(struct import *m)
{
    struct loader l;
    struct buf reply = {0};
    str whole, value, rest;

    import_open_source(m, &m->o.source, &l);
    l.patience_max = 25;
    m->feeds = mem_zalloc_array(IMPORT_MASTERS_MAX, sizeof *m->feeds);
    bool ok = import_ask(&l, (str[]){STR("CLUSTER"), STR("NODES")}, 2, &reply);
    if (!ok) import_fail(m, "%s", l.problem);
    rest = buf_str(&reply);
    if (ok && resp_take_bulk(&rest, &whole, &value)) read_nodes(m, value);
    if (ok && !m->feed_count) m->feeds[m->feed_count++].source = m->o.source; /* it is no cluster */
    if (ok && reply.len && memmem(buf_bytes(&reply), reply.len, "NOAUTH", 6))
        ok = import_fail(
            m, "%s:%u wants a password: give it in the URL, or in QUORATE_IMPORT_PASSWORD",
            m->o.source.place.host, m->o.source.place.port);
    loader_close(&l);
    buf_done(&reply);
    return ok;
}
