/* Who takes part in a transaction, and how each is asked. */
#include "server/txn/txn_internal.h"

#include "base/hash.h"
#include "base/mutant.h"
#include "model/core/hidden.h"
#include "model/core/residency.h"

#include <stdio.h>

/* ---- where keys are ---- */

struct partition *txn_route(struct txns *ts, u32 keyspace, str key, u64 *part)
{
    routes_look(ts->routes);
    if (!ts->recent || ts->recent->id != keyspace) {
        routes_release(ts->recent);
        ts->recent = routes_hold(ts->routes, keyspace);
    }
    return routes_find(ts->routes, ts->recent, key, part);
}

const struct txn_model *txn_model_of(const struct txn *t, u32 keyspace)
{
    return t->txns->calls.model(t->txns->calls.context, keyspace);
}

bool txn_part_is_gone(const struct txns *ts, u64 part)
{
    const struct core *map = routes_map(ts->routes);
    return map && !core_part(map, part);
}

/* A node that has just started may know neither the map nor the newest keyspaces. */
bool txn_keyspace_is_gone(const struct txns *ts, u32 keyspace)
{
    const struct core *map = routes_map(ts->routes);
    return map && keyspace < core_cluster(map)->next_keyspace && !core_keyspace(map, keyspace);
}

void txn_put_decide(const struct decided *d, struct buf *out)
{
    buf_append(out, d->id.bytes, KV_TXID_BYTES);
    buf_append_u64(out, d->hlc);
    buf_append_str(out, d->others);
}

struct rcbuf *txn_entry(u8 op, u8 flags, str body)
{
    struct entry e = {.op = op, .flags = flags, .body = body};
    return entry_make(&e);
}

/* ---- who takes part ---- */

/* Never 0. */
static u64 span_hash(const struct txns *ts, u64 part)
{
    const struct core *map = routes_map(ts->routes);
    const struct core_part *p = map ? core_part(map, part) : NULL;

    if (!p) return 1;
    u64 hash = hash_mix(hash64(p->from.at, p->from.len), hash64(p->to.at, p->to.len));
    return hash_mix(hash, (u64)p->slot_first << 16 | p->slot_last) | 2;
}

bool txn_members_have_moved(const struct txn *t)
{
    if (!t->member_count || !t->members[0].span_hash) return false; /* it had no time slices */
    for (u32 i = 0; i < t->member_count; i++)
        if (t->members[i].span_hash != span_hash(t->txns, t->members[i].part)) return true;
    return !txn_has_all(t);
}

static struct member *add_member(struct txn *t, const struct partition *h, u32 keyspace)
{
    t->members = mem_grow(t->members, t->member_count, &t->member_cap, sizeof *t->members);
    struct member *m = &t->members[t->member_count++];
    *m = (struct member){.txn = t,
                         .gateway = h->gateway,
                         .part = h->id,
                         .keyspace = keyspace,
                         .model = txn_model_of(t, keyspace),
                         .span_hash = t->meter.scheduler ? span_hash(t->txns, h->id) : 0,
                         .mark = {.part = h->id}};
    assert(m->model); /* the keyspace has a route */
    return m;
}

/* A guarded `default` still serves as the anchor, which is placed first. */
static bool is_closed(const struct txn *t, u32 keyspace)
{
    const struct core *map = routes_map(t->txns->routes);

    if (!map || (t->has_safe_anchor && !t->member_count && keyspace == CORE_KEYSPACE_DEFAULT))
        return false;
    return core_is_gone_for_clients(map, keyspace) || core_is_guarded(core_keyspace(map, keyspace));
}

enum spread txn_place_everywhere(struct txn *t, u32 keyspace)
{
    struct routes *r = t->txns->routes;
    u64 part;

    routes_look(r);
    struct keyspace_routes *k = routes_hold(r, keyspace);
    u32 count = is_closed(t, keyspace) ? 0 : routes_count(r, k);
    for (u32 at = 0; at < count; at++) {
        const struct partition *h = routes_at(r, k, at, &part);
        if (h) (void)add_member(t, h, keyspace);
    }
    routes_release(k);
    return count && t->member_count == count ? TOGETHER : NOWHERE;
}

static struct member *member_of(struct txn *t, u32 keyspace, u8 db, str key, enum spread *how)
{
    u64 part;

    meter_work(&t->meter, METER_ROW + key.len + t->member_count);
    struct partition *h = txn_route(t->txns, keyspace, key, &part);
    bool is_open = !is_closed(t, keyspace);

    for (u32 i = 0; is_open && i < t->member_count; i++)
        if (t->members[i].part == part && (!t->by_db || t->members[i].db == db))
            return &t->members[i];
    if (!h || !is_open) {
        *how = NOWHERE;
        return NULL;
    }
    struct member *m = add_member(t, h, keyspace);
    m->db = db;
    m->key = key;
    return m;
}

struct member *txn_place_key(struct txn *t, u32 keyspace, str key)
{
    enum spread how = TOGETHER;

    return member_of(t, keyspace, 0, key, &how);
}

static void note_key(struct member *m, str key)
{
    if (!m->txn->by_db || (m->key_count && str_equal(key, m->last_key))) return;
    buf_append_u32(&m->keys, (u32)key.len);
    buf_append_str(&m->keys, key);
    m->key_count++;
    m->last_key = key;
}

static enum spread place_watches(struct txn *t)
{
    struct reader r = reader_of(buf_str(&t->watches));
    enum spread how = TOGETHER;

    while (reader_left(&r) && how == TOGETHER) {
        u32 keyspace = reader_u32(&r);
        str watch = reader_str(&r, reader_u32(&r));
        struct reader w = reader_of(watch);
        u8 db = reader_u8(&w);
        reader_str(&w, 1 + 8);
        str key = reader_str(&w, reader_u32(&w));
        struct member *m = member_of(t, keyspace, db, key, &how);
        if (!m) break;
        note_key(m, key);
        buf_append_str(&m->watches, watch);
        m->watch_count++;
    }
    return how;
}

/* Of a command without a key: any partition of its keyspace. */
static struct member *any_member(struct txn *t, u32 keyspace, u8 db, enum spread *how)
{
    for (u32 i = 0; i < t->member_count; i++)
        if (t->members[i].keyspace == keyspace && (!t->by_db || t->members[i].db == db))
            return &t->members[i];
    return member_of(t, keyspace, db, STR(""), how);
}

/* The one partition of a command; NULL: *how says why there is none. `before` is the member of the
 * command in front of it. */
static struct member *place_command(struct txn *t, u32 keyspace, str command, u32 before,
                                    enum spread *how)
{
    const struct txn_model *model = txn_model_of(t, keyspace);
    struct reader r = reader_of(command);
    struct txn_keys keys = {0};
    struct txn_command c;
    bool found = false;
    u32 place = 0;

    if (!model) {
        *how = NOWHERE;
        return NULL;
    }
    err bad = model->inspect(&r, &keys, &c);
    assert(!bad); /* a door wrote it */
    for (u32 i = 0; i < keys.count && *how == TOGETHER; i++) {
        struct member *m = member_of(t, keyspace, c.db, keys.at[i].name, how);
        if (!m) break;
        note_key(m, keys.at[i].name);
        if (found && (u32)(m - t->members) != place) *how = APART;
        place = (u32)(m - t->members);
        found = true;
    }
    txn_keys_done(&keys);
    t->traits |= c.traits;
    if (*how == TOGETHER && c.traits & TXN_NOT_LOCAL) *how = APART;
    if (*how != TOGETHER) return NULL;
    if (c.traits & TXN_FOLLOWS && before < t->member_count) return &t->members[before];
    return found ? &t->members[place] : any_member(t, keyspace, c.db, how);
}

/* Do all replicas know ENTRY_ON_DISK? */
static bool can_decide_on_disk(const struct txn *t)
{
    return core_cluster(routes_map(t->txns->routes))->version >= 3;
}

/* A keyspace can be dropped at any time, with the votes and the decision that it holds. So a
 * transaction over several keyspaces keeps its decision in the default one, which is never dropped,
 * and the votes alone do not commit it. */
static bool needs_safe_anchor(const struct txn *t)
{
    if (t->spec.awaits_commit && t->command_count > 1)
        return true; /* txn.c then sends the DECIDE */
    if (!t->spans_keyspaces || t->spec.only_reads || t->locks || !t->command_count) return false;
    const struct core *map = routes_map(t->txns->routes);
    /* A decision that a power cut can lose would be worse. */
    return can_decide_on_disk(t) ||
           !core_keyspace(map, CORE_KEYSPACE_DEFAULT)->settings[CORE_DURABILITY];
}

/* Walks the watches, and then the commands. 0: the end. */
static u32 next_keyspace(struct reader items[2])
{
    struct reader *r = &items[!reader_left(&items[0])];
    u32 keyspace = reader_left(r) ? reader_u32(r) : 0;

    if (keyspace) (void)reader_str(r, reader_u32(r));
    return keyspace;
}

const struct core_keyspace *txn_leaves_residency(const struct txn *t)
{
    const struct core *map = routes_map(t->txns->routes);
    const struct core_keyspace *anchor = map ? core_keyspace(map, CORE_KEYSPACE_DEFAULT) : NULL;
    struct reader items[2] = {reader_of(buf_str(&t->watches)), reader_of(buf_str(&t->commands))};
    const struct core_keyspace *resident = NULL;
    bool has_other = false; /* a keyspace with a weaker residency than the anchor's */

    if (!anchor || MUTANT(transaction_leaves_residency)) return NULL;
    for (u32 id; (id = next_keyspace(items));) {
        const struct core_keyspace *k = core_keyspace(map, id);
        if (!k) continue;
        if (!core_may_flow(k, anchor)) return k;
        if (k->settings[CORE_RESIDENCY]) resident = k;
        has_other |= !core_may_flow(anchor, k);
    }
    return has_other ? resident : NULL;
}

enum spread txn_place(struct txn *t)
{
    struct reader r = reader_of(buf_str(&t->commands));

    if (t->spec.is_whole) return txn_place_whole(t);
    t->has_safe_anchor = needs_safe_anchor(t) && !MUTANT(decision_in_dropped_keyspace);
    if (t->has_safe_anchor && !txn_place_key(t, CORE_KEYSPACE_DEFAULT, STR(""))) return NOWHERE;
    const struct txn_call *call = txn_call_of(t);
    if (call && !txn_place_key(t, call->keyspace, call->key)) return NOWHERE;
    enum spread how = place_watches(t);

    t->places = mem_zalloc_array(t->command_count + 1, sizeof *t->places);
    for (u32 i = 0; i < t->command_count && how == TOGETHER; i++) {
        u32 keyspace = reader_u32(&r);
        str command = reader_str(&r, reader_u32(&r));
        meter_work(&t->meter, METER_ROW);
        struct member *m = place_command(t, keyspace, command, i ? t->places[i - 1] : 0, &how);
        if (!m) break;
        buf_append_str(&m->commands, command);
        m->command_count++;
        t->places[i] = (u32)(m - t->members);
    }
    return how == TOGETHER && t->traits & TXN_READS_UNLOCKED && t->member_count > 1 ? APART : how;
}

/* ---- asking ---- */

void txn_put_exec(const struct member *m, struct buf *out)
{
    buf_append_u32(out, m->watch_count);
    buf_append_str(out, buf_str(&m->watches));
    buf_append_u32(out, m->command_count);
    buf_append_str(out, buf_str(&m->commands));
}

bool txn_has_all(const struct txn *t)
{
    for (u32 i = 0; i < t->member_count; i++) {
        const struct partition *h = parts_find(t->txns->parts, t->members[i].part);
        if (!h || h->gateway != t->members[i].gateway) return false;
    }
    return true;
}

/* Are all its keys where they were? */
bool txn_is_moved(const struct gateway_request *req)
{
    const struct member *m = CONTAINER_OF(req, struct member, req);
    struct buf exec = {0};
    bool moved = txn_part_is_gone(m->txn->txns, m->part);

    if (entry_op(rcbuf_str(req->entry)) == ENTRY_DECIDE) return moved;
    if (m->txn->spec.is_whole) return moved || txn_span_has_changed(m);
    txn_put_exec(m, &exec);
    struct txn_keys keys = txn_keys_of(m->model, buf_str(&exec));
    for (u32 i = 0; i < keys.count && !moved; i++)
        moved = !routes_covers(m->txn->txns->routes, m->part, keys.at[i].name);
    txn_keys_done(&keys);
    buf_done(&exec);
    return moved;
}

void txn_ask(struct member *m, u8 op, str body,
             void (*done)(struct gateway_request *req, const struct gateway_reply *reply))
{
    u8 flags = m->txn->spec.entry_flags;

    /* Whatever the durability of the default keyspace is now: it may change at any time. */
    if (op == ENTRY_DECIDE && m->txn->has_safe_anchor && can_decide_on_disk(m->txn))
        flags |= ENTRY_ON_DISK;
    m->req = (struct gateway_request){.kind = GATEWAY_WRITE,
                                      .entry = txn_entry(op, flags, body),
                                      .deadline = op == ENTRY_DECIDE ? 0 : m->txn->spec.deadline,
                                      .replicas = lock_owner_number(m->txn->spec.lock_owner),
                                      .done = done,
                                      .progress = txn_on_progress,
                                      .trace = m->txn->spec.trace,
                                      .moved = txn_is_moved};
    m->is_under_way = m->was_asked = true;
    gateway_submit(m->gateway, &m->req);
}

void txn_on_progress(struct gateway_request *req, const struct gateway_reply *applied)
{
    const struct txn_spec *spec = &CONTAINER_OF(req, struct member, req)->txn->spec;

    if (!applied && spec->on_lock_wait) spec->on_lock_wait(spec->context);
}

void txn_note_answer(struct member *m, const struct gateway_reply *reply)
{
    m->is_under_way = false;
    m->failure = reply->outcome;
    snprintf(m->name, sizeof m->name, "%.*s", STR_ARG(reply->outcome.name));
    m->failure.name = str_of(m->name); /* what it is borrowed from goes */
    m->mark.hlc = u64_max(m->mark.hlc, reply->hlc);
    m->mark.index = u64_max(m->mark.index, reply->index);
}
