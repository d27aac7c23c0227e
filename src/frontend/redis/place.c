/* See place.h. Keys of one command must lie in one partition, not in one slot. */
#include "frontend/redis/place.h"

#include "base/mutant.h"
#include "model/kv/redis/covers.h"
#include "model/kv/redis/sort_pattern.h"
#include "model/kv/redis/refusals.h"
#include "frontend/redis/commands/cluster_map.h"
#include "frontend/redis/together.h"

enum { KEY_TEXT_MAX = 64 }; /* of a key that an error names */

/* A connection that asked for the slot map is sent to whom it would find by it. */
static bool is_moved(struct client *c, bool is_read, str key, struct place *p)
{
    struct redis_door *d = c->door;

    bool near = is_read &&
                !level_is_leaders(redis_client_level(c)); /* READONLY among them: answered here */
    if (!c->settings.asked_map || c->settings.asking || near || c->keyspace->is_range) return false;
    node_id leader = routes_leader(d->routes, p->part);
    const struct core *map = routes_map(d->routes);
    const struct core_node *n = map && leader ? core_node(map, (u32)leader) : NULL;
    if (!n || leader == d->config->self || core_node_address(n, LISTENER_REDIS).len == 0)
        return false;
    p->verdict = PLACE_MOVED;
    p->slot = store_slot(key);
    p->node = n;
    return true;
}

/* An eventual keyspace refuses it wherever its keys are, and says what does instead. */
static bool is_refused_there(const struct client *c, const struct redis_command *cmd)
{
    return c->keyspace->merges_writes && merge_refusal_of(cmd->name);
}

/* All other keys lie where the first one does? */
static bool are_together(struct client *c, str first, struct key_walk *others, struct place *p)
{
    u64 part;

    for (u32 at; command_next_key(others, &at);) {
        routes_find(c->door->routes, c->keyspace, others->argv[at], &part);
        if (part == p->part || MUTANT(keys_apart_sent_together)) continue;
        p->verdict = PLACE_APART;
        p->one = first;
        p->other = others->argv[at];
        return false;
    }
    return true;
}

/* SORT with a pattern of other keys than those that lie where this one does. */
static bool takes_elsewhere(const struct redis_command *cmd, const str *argv, u32 argc, str first,
                            struct place *p)
{
    str pattern = sort_pattern_elsewhere(cmd, argv, argc);

    if (!pattern.at) return false;
    p->verdict = PLACE_APART;
    p->one = first;
    p->other = pattern;
    return true;
}

struct place redis_place(struct client *c, const struct redis_command *cmd, const str *argv,
                         u32 argc)
{
    struct routes *r = c->door->routes;
    u32 count = routes_count(r, c->keyspace);
    struct place p = {.verdict = PLACE_HERE};

    if (count == 0) return (struct place){.verdict = routes_map(r) ? PLACE_GONE : PLACE_ABSENT};
    if (count > 1 && redis_is_whole(cmd)) return (struct place){.verdict = PLACE_EVERYWHERE};
    struct key_walk k = command_keys(cmd, argv, argc);
    u32 at;
    if (!command_next_key(&k, &at)) { /* anywhere */
        p.partition = routes_at(r, c->keyspace, 0, &p.part);
    } else {
        str key = argv[at];
        p.partition = routes_find(r, c->keyspace, key, &p.part);
        bool together = count == 1 || (are_together(c, key, &k, &p) &&
                                       !takes_elsewhere(cmd, argv, argc, key, &p));
        if (!together && !is_refused_there(c, cmd)) return p;
        p.verdict = PLACE_HERE;
        if (is_moved(c, !(cmd->flags & CMD_WRITE), key, &p)) return p;
    }
    if (!p.partition) p.verdict = PLACE_ABSENT;
    return p;
}

static int shown_bytes(str key) { return (int)size_min(key.len, KEY_TEXT_MAX); }

/* Transactions over several partitions will begin where this refuses. */
static void refuse_apart(const struct client *c, const struct place *p, struct resp_writer *w)
{
    resp_errorf(
        w,
        "CROSSSLOT the keys '%.*s' and '%.*s' lie in different partitions of keyspace %.*s; "
        "nothing was done. Give both the same {tag}, or use a keyspace with one partition%s",
        shown_bytes(p->one), (const char *)p->one.at, shown_bytes(p->other),
        (const char *)p->other.at, STR_ARG(core_str(&c->keyspace->name)),
        redis_has_level(c, 2) ? "" : ". A command over partitions needs level 2");
}

bool redis_is_busy(const struct partition *p, struct outcome *why)
{
    const char *what = p ? node_busy_with(p) : NULL;

    if (what) *why = (struct outcome){.kind = OUTCOME_BUSY, .name = str_of(what)};
    return what;
}

bool redis_keyspace_is_busy(const struct client *c, struct outcome *why)
{
    struct routes *r = c->door->routes;
    u64 part;

    return routes_count(r, c->keyspace) == 1 &&
           redis_is_busy(routes_at(r, c->keyspace, 0, &part), why);
}

void redis_place_refuse(struct client *c, const struct place *p, struct resp_writer *w)
{
    const struct keyspace_routes *k = c->keyspace;
    struct redis_address to;

    switch (p->verdict) {
    case PLACE_APART: refuse_apart(c, p, w); break;
    case PLACE_GONE:
        resp_error(w, "ERR the keyspace of this connection was dropped; SELECT another one, or "
                      "SELECT default");
        break;
    case PLACE_MOVED:
        to = redis_address_of(core_node_address(p->node, LISTENER_REDIS));
        resp_errorf(w, "MOVED %u %.*s:%ld", p->slot, STR_ARG(to.host), to.port);
        break;
    case PLACE_EVERYWHERE:
        resp_errorf(w,
                    "CROSSSLOT the command covers all %u partitions of keyspace %.*s and cannot "
                    "run in them atomically; nothing was done. Use a keyspace with one partition",
                    k->count, STR_ARG(core_str(&k->name)));
        break;
    default: resp_error(w, redis_absent_text); break;
    }
}

const char redis_absent_text[] =
    "NOQUORUM this node has not heard of the partition yet; nothing was done, try again";

/* --- what was sent by an older map --- */

/* A partition refuses a request if it lacks any one of the keys. */
static bool any_key_moved(const struct routes *routes, u64 part, const struct entry_command *c,
                          bool keys_only)
{
    bool moved = false;

    for (u32 i = 0; keys_only && i < c->argc && !moved; i++)
        moved = !routes_covers(routes, part, c->argv[i]);
    const struct redis_command *cmd = keys_only || !c->argc
                                          ? NULL
                                          : command_of(&kv_commands, c->argv, c->argc);
    if (!cmd) return moved;
    struct key_walk k = command_keys(cmd, c->argv, c->argc);
    for (u32 at; !moved && command_next_key(&k, &at);)
        moved = !routes_covers(routes, part, c->argv[at]);
    return moved;
}

static bool any_watch_moved(const struct routes *routes, u64 part, struct reader *exec)
{
    for (u32 count = reader_u32(exec); count && !exec->bad; count--) {
        reader_take(exec, 1 + 1 + 8);
        if (!routes_covers(routes, part, reader_str(exec, reader_u32(exec)))) return true;
    }
    return false;
}

static bool span_of(const struct redis_door *d, u64 part, struct span *out)
{
    const struct core *map = routes_map(d->routes);
    const struct core_part *p = map ? core_part(map, part) : NULL;

    if (!p) return false;
    *out = routes_span(p);
    return true;
}

struct rcbuf *redis_entry_for(struct redis_door *d, str entry, u64 part)
{
    struct entry_command c;
    struct span span;
    struct kv_for words;
    struct entry e;
    struct buf out = {0};

    err bad = entry_decode(entry, &e);
    assert(!bad); /* we wrote it */
    str command = entry_command_in(e.op, e.body);
    struct reader r = reader_of(command);
    if (!command.len || !span_of(d, part, &span)) return rcbuf_from(entry);
    bad = entry_decode_command(&r, &c);
    assert(!bad);
    str *argv = mem_zalloc_array(KV_FOR_WORDS + c.argc, sizeof *argv);
    kv_for_make(&span, &words);
    for (u32 i = 0; i < KV_FOR_WORDS; i++) argv[i] = words.words[i];
    for (u32 i = 0; i < c.argc; i++) argv[KV_FOR_WORDS + i] = c.argv[i];
    size_t head = e.body.len - command.len;
    buf_append(&out, e.body.at, head);
    entry_encode_command(c.db, argv, KV_FOR_WORDS + c.argc, &out);
    if (c.rights.len) entry_add_rights(&out, head, c.rights);
    e.body = buf_str(&out);
    struct rcbuf *made = entry_make(&e);
    buf_done(&out);
    mem_free(argv);
    entry_command_done(&c);
    return made;
}

static bool is_other_span(struct redis_door *d, u64 part, const struct entry_command *c)
{
    const str *argv = c->argv;
    u32 argc = c->argc;
    struct span meant, now;

    if (!kv_for_take(&argv, &argc, &meant)) return false;
    return !span_of(d, part, &now) || !spans_equal(&meant, &now);
}

bool redis_entry_moved(struct redis_door *d, u64 part, enum gateway_kind kind,
                       const struct entry *e)
{
    struct reader r = reader_of(e->op == ENTRY_EXEC ? e->body : entry_command_in(e->op, e->body));
    bool moved = e->op == ENTRY_EXEC && any_watch_moved(d->routes, part, &r);
    u32 count = e->op == ENTRY_EXEC ? reader_u32(&r) : reader_left(&r) != 0;

    for (struct entry_command c; count && !moved && !entry_decode_command(&r, &c); count--) {
        moved = any_key_moved(d->routes, part, &c, kind == GATEWAY_VERSIONS) ||
                is_other_span(d, part, &c);
        entry_command_done(&c);
    }
    return moved;
}

bool redis_slot_ask_elsewhere(struct slot *s, struct rcbuf *entry)
{
    struct client *c = s->client;
    struct reader r;
    struct entry e;
    struct entry_command args;
    bool asked = false;

    if (c->queue.count != 1 || s->req.kind == GATEWAY_VERSIONS) return false;
    routes_look(c->door->routes);
    err bad = entry_decode(rcbuf_str(entry), &e);
    assert(!bad);
    r = reader_of(e.body);
    if (e.op != ENTRY_COMMAND || entry_decode_command(&r, &args)) return false;
    if (str_equal(args.argv[0], STR(KV_FOR))) { /* it would be asked of several now */
        entry_command_done(&args);
        return false;
    }
    struct place p = redis_place(c, command_of(&kv_commands, args.argv, args.argc), args.argv,
                                 args.argc);
    if (p.verdict == PLACE_HERE) {
        redis_slot_hold(s); /* what comes next must not pass it */
        redis_slot_ask(s, p.partition, s->req.kind, rcbuf_ref(entry));
        asked = true;
    }
    entry_command_done(&args);
    return asked;
}
