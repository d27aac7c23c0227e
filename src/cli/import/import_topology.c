/* The source's role and topology. The import stops unless it knows every master that holds keys,
 * and it stops when they change: after a failover or resharding it would follow or pause the wrong
 * servers. See import.h. */
#include "cli/import/import.h"

#include "base/hash.h"
#include "storage/store/store.h"
#include "wire/resp/resp.h"

enum { PROBE_PATIENCE = 25, RECHECK_PATIENCE = 4 }; /* of a loader */

/* A short-lived connection to one server. */
struct probe {
    struct import *import;
    struct loader loader;
    struct buf info, nodes;
    char address[NODE_HOST_MAX + 16];
    bool is_unreachable;
};

/* One line of CLUSTER NODES. */
struct cluster_node {
    str id, address, slots;
    bool is_master, is_myself;
};

static bool contains(str text, const char *part)
{
    return text.at && memmem(text.at, text.len, part, strlen(part));
}

/* The text up to the separator; *text continues behind it. */
static str split(str *text, char separator)
{
    if (!text->at) return STR("");
    const u8 *end = memchr(text->at, separator, text->len);
    str part = str_from(text->at, end ? (size_t)(end - text->at) : text->len);
    size_t used = part.len + (end != NULL);

    *text = str_from(text->at + used, text->len - used);
    return part;
}

str import_info_field(str info, const char *name)
{
    while (info.len) {
        str line = split(&info, '\n');
        if (str_equal(split(&line, ':'), str_of(name))) return split(&line, '\r');
    }
    return STR("");
}

bool import_next_database(str *info, u64 *db, u64 *keys)
{
    while (info->len) {
        str line = split(info, '\n'), name = split(&line, ':');
        i64 number, count;
        if (!str_begins(name, STR("db")) || !str_equal(split(&line, '='), STR("keys"))) continue;
        if (!str_to_i64(str_from(name.at + 2, name.len - 2), &number) ||
            !str_to_i64(split(&line, ','), &count))
            continue;
        *db = (u64)number;
        *keys = (u64)count;
        return true;
    }
    return false;
}

/* ---- one server ---- */

static void probe_open(struct probe *p, struct import *m, const struct import_source *s,
                       u32 patience)
{
    *p = (struct probe){.import = m};
    import_open_source(m, s, &p->loader);
    p->loader.patience_max = patience;
    snprintf(p->address, sizeof p->address, strchr(s->place.host, ':') ? "[%s]:%u" : "%s:%u",
             s->place.host, s->place.port);
}

static void probe_close(struct probe *p)
{
    loader_close(&p->loader);
    buf_done(&p->info);
    buf_done(&p->nodes);
}

/* An error reply fails the import. No reply at all only sets p->is_unreachable. */
static bool probe_ask(struct probe *p, const str *words, u32 count, struct buf *reply)
{
    if (!loader_ask_words(&p->loader, words, count, reply)) {
        p->is_unreachable = true;
        return false;
    }
    if (buf_bytes(reply)[0] != '-') return true;
    if (contains(buf_str(reply), "NOAUTH"))
        return import_fail(
            p->import, "%s requires a password: give it in the URL, or in QUORATE_IMPORT_PASSWORD",
            p->address);
    return import_fail(
        p->import, "the role and topology of %s cannot be established without %.*s%s%.*s: %.*s",
        p->address, STR_ARG(words[0]), count > 1 ? " " : "", count > 1 ? (int)words[1].len : 0,
        (const char *)words[count - 1].at, STR_ARG(resp_line_text(buf_str(reply))));
}

static bool info_says(const struct probe *p, const char *name, const char *value)
{
    return str_equal(import_info_field(buf_str(&p->info), name), str_of(value));
}

static bool is_in_mode(const struct probe *p, const char *mode)
{
    return info_says(p, "redis_mode", mode) || info_says(p, "server_mode", mode);
}

static bool is_cluster_node(const struct probe *p)
{
    return is_in_mode(p, "cluster") || info_says(p, "cluster_enabled", "1");
}

static bool probe_read(struct probe *p)
{
    return probe_ask(p, (str[]){STR("INFO")}, 1, &p->info) &&
           (!is_cluster_node(p) ||
            probe_ask(p, (str[]){STR("CLUSTER"), STR("NODES")}, 2, &p->nodes));
}

/* ---- CLUSTER NODES: id address flags master ping pong epoch state slots... ---- */

static str node_lines(const struct probe *p)
{
    str reply = buf_str(&p->nodes), whole, lines;

    return resp_take_bulk(&reply, &whole, &lines) ? lines : STR("");
}

static bool next_node(str *lines, struct cluster_node *out)
{
    if (!lines->len) return false;
    str line = split(lines, '\n');
    out->id = str_next_word(&line);
    out->address = str_next_word(&line);
    str flags = str_next_word(&line);
    out->is_master = contains(flags, "master");
    out->is_myself = contains(flags, "myself");
    for (u32 i = 0; i < 5; i++) str_next_word(&line);
    out->slots = line;
    return true;
}

/* A hash of which master has which slots. Fails while a slot is being migrated. */
static bool hash_layout(struct probe *p, u64 *out)
{
    struct cluster_node n;

    *out = 0;
    for (str lines = node_lines(p); next_node(&lines, &n);) {
        if (contains(n.slots, "["))
            return import_fail(p->import,
                               "slots are being migrated at %s; run the same command when the "
                               "resharding has ended",
                               p->address);
        if (n.is_master && n.slots.len)
            *out += hash_mix(hash64(n.id.at, n.id.len), hash64(n.slots.at, n.slots.len));
    }
    return true;
}

/* ip:port@bus-port[,hostname]. An IPv6 address has no brackets here, and a node that has met no
 * other one has no ip. */
static bool read_address(str address, struct http_place *place)
{
    str both = split(&address, '@');
    const u8 *colon = both.len ? memrchr(both.at, ':', both.len) : NULL;
    i64 port;

    if (!colon) return false;
    size_t len = (size_t)(colon - both.at);
    if (!str_to_i64(str_from(colon + 1, both.len - len - 1), &port) || port < 1 ||
        port > UINT16_MAX || len >= sizeof place->host)
        return false;
    if (len) snprintf(place->host, sizeof place->host, "%.*s", (int)len, (const char *)both.at);
    place->port = (u16)port;
    return true;
}

static bool next_slots(str *slots, i64 *first, i64 *last)
{
    str range = str_next_word(slots);

    if (!str_to_i64(split(&range, '-'), first)) return false;
    *last = *first;
    return (!range.len || str_to_i64(range, last)) && *first <= *last && *last < SLOTS;
}

static bool add_master(struct probe *p, struct cluster_node n)
{
    struct import *m = p->import;
    i64 first, last;

    if (m->feed_count == IMPORT_MASTERS_MAX)
        return import_fail(m, "the source has more than %d masters", IMPORT_MASTERS_MAX);
    struct import_feed *f = &m->feeds[m->feed_count++];
    f->source = m->o.source;
    snprintf(f->node_id, sizeof f->node_id, "%.*s", STR_ARG(n.id));
    bool ok = read_address(n.address, &f->source.place);
    while (ok && n.slots.len) {
        ok = next_slots(&n.slots, &first, &last);
        if (ok) memset(m->slot_owners + first, (int)m->feed_count, (size_t)(last - first + 1));
    }
    return ok || import_fail(m, "%s names a master with an invalid address or slots: %.*s",
                             p->address, STR_ARG(n.address));
}

/* In the order of their first slots, so that a resumed import finds each master's directory. */
static bool add_masters(struct probe *p)
{
    struct import *m = p->import;
    struct cluster_node n, next;
    i64 first, last, previous = -1;

    m->slot_owners = mem_zalloc(SLOTS);
    for (;;) {
        i64 least = SLOTS;
        for (str lines = node_lines(p); next_node(&lines, &n);) {
            str slots = n.slots;
            if (!n.is_master || !slots.len) continue;
            if (!next_slots(&slots, &first, &last)) return add_master(p, n); /* says why not */
            if (first <= previous || first >= least) continue;
            least = first;
            next = n;
        }
        if (least == SLOTS) break;
        if (!add_master(p, next)) return false;
        previous = least;
    }
    return m->feed_count || import_fail(m, "%s knows no master that has slots", p->address);
}

/* ---- the server that the URL names ---- */

static bool refuse_sentinel(struct probe *p)
{
    struct buf masters = {0};

    for (str info = buf_str(&p->info); info.len;) { /* master0:name=x,status=ok,address=h:p,... */
        str line = split(&info, '\n');
        if (!str_begins(split(&line, ':'), STR("master"))) continue;
        while (line.len) {
            str value = split(&line, ','), name = split(&value, '=');
            if (str_equal(name, STR("name"))) buf_printf(&masters, "; %.*s", STR_ARG(value));
            if (str_equal(name, STR("address")))
                buf_printf(&masters, " is at %.*s", STR_ARG(value));
        }
    }
    import_fail(p->import, "%s is a Sentinel, which has no keys: name the master instead%.*s",
                p->address, STR_ARG(buf_str(&masters)));
    buf_done(&masters);
    return false;
}

static bool add_single_server(struct probe *p)
{
    struct import *m = p->import;
    str info = buf_str(&p->info);

    m->feeds[m->feed_count++].source = m->o.source;
    if (info_says(p, "role", "master")) return true;
    if (!import_info_field(info, "role").len)
        return import_fail(m, "the role of %s cannot be established: its INFO has none",
                           p->address);
    m->source_is_replica = true;
    str host = import_info_field(info, "master_host"),
        port = import_info_field(info, "master_port");
    if (m->o.switches && !m->o.verify && !m->o.dry_run)
        return import_fail(m,
                           "%s is a replica, and pausing it would not stop the writes: --switch "
                           "needs its master, %.*s port %.*s",
                           p->address, STR_ARG(host), STR_ARG(port));
    fprintf(stderr, "import: %s is a replica; --switch will need its master, %.*s port %.*s\n",
            p->address, STR_ARG(host), STR_ARG(port));
    return true;
}

/* ---- each master ---- */

static bool is_own_id(const struct probe *p, const struct import_feed *f)
{
    struct cluster_node n;

    for (str lines = node_lines(p); next_node(&lines, &n);)
        if (n.is_myself) return str_equal(n.id, str_of(f->node_id));
    return false;
}

/* slave0:ip=10.0.0.8,port=6379,... An import announces no port. */
static bool lists_replicas(str info)
{
    while (info.len) {
        str line = split(&info, '\n');
        if (str_begins(line, STR("slave")) && contains(line, ",port=") &&
            !contains(line, ",port=0,"))
            return true;
    }
    return false;
}

static bool check_master(struct probe *p, struct import_feed *f)
{
    struct import *m = p->import;
    str run_id = import_info_field(buf_str(&p->info), "run_id");
    u64 layout = 0;

    if (info_says(p, "role", "master") == m->source_is_replica)
        return import_fail(m,
                           "%s has changed its role, as in a failover; run the same command with "
                           "the address of the current master",
                           p->address);
    if (!hash_layout(p, &layout)) return false;
    if (layout != m->layout_hash || (m->slot_owners && !is_own_id(p, f)))
        return import_fail(m,
                           "%s reports other masters or slots than the import began with, as "
                           "after a failover or resharding; run the same command again",
                           p->address);
    if (m->pause && !str_equal(run_id, str_of(f->run_id)))
        return import_fail(m, "%s has restarted during the switch", p->address);
    snprintf(f->run_id, sizeof f->run_id, "%.*s", STR_ARG(run_id));
    f->has_replicas = lists_replicas(buf_str(&p->info));
    return true;
}

/* Which databases and commands the server has. SELECT comes last: it changes the connection. */
static bool read_features(struct probe *p, struct import_feed *f)
{
    struct buf reply = {0};
    /* Without a key, so that no slot has to be served: only the kind of error counts. */
    bool ok = loader_ask_words(&p->loader, (str[]){STR("PEXPIRETIME")}, 1, &reply);

    f->has_expiretime = ok && !str_begins(buf_str(&reply), STR("-ERR unknown command"));
    for (f->databases = 1; ok && f->databases < IMPORT_DATABASES; f->databases++) {
        char number[12];
        snprintf(number, sizeof number, "%u", f->databases);
        ok = loader_ask_words(&p->loader, (str[]){STR("SELECT"), str_of(number)}, 2, &reply);
        if (ok && str_begins(buf_str(&reply), STR("-ERR"))) break;
    }
    buf_done(&reply);
    p->is_unreachable = !ok;
    return ok;
}

bool import_check_topology(struct import *m, bool needs_all)
{
    bool ok = true;

    for (u32 i = 0; ok && i < m->feed_count; i++) {
        struct import_feed *f = &m->feeds[i];
        struct probe p;
        probe_open(&p, m, &f->source, needs_all ? PROBE_PATIENCE : RECHECK_PATIENCE);
        ok = probe_read(&p) && check_master(&p, f) && (f->databases || read_features(&p, f));
        if (p.is_unreachable) ok = !needs_all || import_fail(m, "%s", p.loader.problem);
        probe_close(&p);
    }
    return ok;
}

bool import_find_masters(struct import *m)
{
    struct probe p;

    m->feeds = mem_zalloc_array(IMPORT_MASTERS_MAX, sizeof *m->feeds);
    probe_open(&p, m, &m->o.source, PROBE_PATIENCE);
    bool ok = probe_read(&p);
    if (p.is_unreachable) import_fail(m, "%s", p.loader.problem);
    if (ok && is_in_mode(&p, "sentinel"))
        ok = refuse_sentinel(&p);
    else if (ok && is_cluster_node(&p))
        ok = hash_layout(&p, &m->layout_hash) && add_masters(&p);
    else if (ok)
        ok = add_single_server(&p);
    probe_close(&p);
    ok = ok && import_check_topology(m, true);
    for (u32 i = 0; ok && i < m->feed_count; i++) {
        m->feeds[i].import = m;
        import_open_source(m, &m->feeds[i].source, &m->feeds[i].ask);
    }
    return ok;
}

/* ---- where a key is ---- */

struct import_feed *import_owner(const struct import *m, str key)
{
    u8 owner = m->slot_owners ? m->slot_owners[store_slot(key)] : 1;

    return owner ? &m->feeds[owner - 1] : NULL;
}

bool import_source_db(const struct import_feed *f, u8 here, u64 *there)
{
    const struct import *m = f->import;
    u8 back;

    *there = m->o.source.db >= 0 ? (u64)m->o.source.db : here;
    return import_db(m, *there, &back) && back == here &&
           (*there < f->databases || f->databases == IMPORT_DATABASES);
}

enum loader_verdict import_judge_source_error(struct import *m, str reply)
{
    if (str_begins(reply, STR("-MOVED")) || str_begins(reply, STR("-ASK")) ||
        str_begins(reply, STR("-CLUSTERDOWN"))) {
        import_fail(m,
                    "the source answers %.*s, as during a failover or resharding; run the same "
                    "command when that has ended",
                    STR_ARG(resp_line_text(reply)));
        return LOADER_FAILED;
    }
    return resp_is_transient(reply, LOADER_RETRIES) ? LOADER_AGAIN : LOADER_FAILED;
}
