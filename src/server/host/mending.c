/* See mending.h. */
#include "server/host/mending.h"

#include "base/mutant.h"
#include "replica/machine/salvage.h"
#include "replica/part/status.h"
#include "server/host/host.h"
#include "server/host/replica_stash.h"
#include "server/self/directory.h"
#include "storage/store/derived.h"
#include "storage/store/gaps.h"
#include "storage/store/lost_keys.h"
#include "storage/store/quarantine.h"
#include "storage/store/stash.h"
#include "wire/remedy/remedy.h"

#include <inttypes.h>
#include <stdio.h>

struct row_holder {
    u64 part;
    replica_id replica;
    struct store *store;
    bool has_lost, is_alone;
    bool keeps;    /* those that can be read */
    bool stashes;  /* replica_stash.h */
    bool has_gaps; /* storage/store/gaps.h */
};

struct mending {
    struct replica_host *host;
    struct row_holder *owners;
    u32 count, cap;
    u32 level;
    enum loss_remedy remedy;
    u32 alone;             /* owners whose lost rows no other node has */
    bool erases_last_copy; /* perhaps, of readable rows */
};

static void add_owner(void *context, u64 part)
{
    struct mending *m = context;
    const struct replica_row *row = replicas_find(&m->host->replicas, part);
    struct parts_place place = {.by_key = row && row->by_key};

    for (u32 i = 0; i < m->count; i++)
        if (m->owners[i].part == part) return;
    host_place_of(part, &place.keyspace_first, &place.keyspace_count);
    m->owners = mem_grow(m->owners, m->count, &m->cap, sizeof *m->owners);
    m->owners[m->count++] = (struct row_holder){
        .part = part,
        .replica = row ? row->replica : 0,
        .store = parts_open_store(m->host->parts, part, &place)};
}

/* All that have rows here, also one that the catalog has not heard of yet: the child of a split. */
static void find_owners(struct mending *m)
{
    for (u32 i = 0; i < m->host->replicas.count; i++) add_owner(m, m->host->replicas.rows[i].part);
    store_each_part(m->host->kvs, add_owner, m);
}

/* ---- does anybody else have it? ---- */

static bool has_others(const struct replica_host *host, const struct row_holder *o)
{
    struct raft_config members = {0};
    const struct replica_row *row = replicas_find(&host->replicas, o->part);

    if (row && replicas_has_siblings(row)) return true;
    if (host->is_offline) return false; /* the plan of the recovery chooses among the copies */
    if (!part_stored_members(o->store, &members)) return host->self->config.member_count > 1;
    for (u32 i = 0; i < members.count; i++)
        if (members.members[i].node != host->self->config.self &&
            (members.members[i].roles & (RAFT_VOTER | RAFT_OUTGOING)))
            return true;
    return false;
}

/* A log that still begins at 1 makes the rows anew. */
struct retelling {
    const struct row_holder *owner;
    node_id self;
    u64 next, reached; /* entry; that a checkpoint had */
    bool is_whole;
    bool has_first_entry; /* since the log last began anew */
};

static void on_frame(void *context, const struct wal_replayed *r)
{
    struct retelling *t = context;
    replica_id wrote = r->frame.repl ? r->frame.repl : t->self;

    if (r->frame.part != t->owner->part || wrote != t->owner->replica) return;
    switch (r->frame.type) {
    case WAL_ENTRY:
        t->is_whole &= r->frame.index <= t->next;
        if (r->frame.flags == RAFT_COMMAND && entry_op(r->payload) == ENTRY_MERGE)
            t->is_whole = false; /* what it took in is gone */
        t->next = r->frame.index + 1;
        t->has_first_entry |= r->frame.index == 1;
        break;
    case WAL_TRUNC_SUFFIX: t->next = u64_min(t->next, r->frame.index); break;
    case WAL_CKPT: t->reached = r->frame.index; break;
    case WAL_SNAP_DONE: t->is_whole = t->has_first_entry = false; break;
    default: break;
    }
}

static void on_damage(void *context, const struct wal_damage *d)
{
    struct retelling *t = context;
    t->is_whole &= d->accepted;
}

static struct retelling read_log(const struct replica_host *host, const struct row_holder *o)
{
    struct retelling t = {.owner = o, .self = host->self->config.self, .next = 1, .is_whole = true};

    if (wal_inspect(host->self->env, "wal/r0", "witness", host->self->identity.disk_keys.keys, NULL,
                    on_frame, on_damage, &t))
        t.is_whole = false;
    return t;
}

static bool is_in_log(const struct replica_host *host, const struct row_holder *o)
{
    const struct replica_row *row = replicas_find(&host->replicas, o->part);

    if (row && row->refills) return false; /* the log began with a loss */
    struct retelling t = read_log(host, o);
    return t.is_whole && t.next > 1 && t.next > t.reached;
}

/* ---- what becomes of them ---- */

/* Without its index of changes, an eventual replica would keep rows that the other replicas remove. */
static bool has_lost_index(const struct store *store, const struct replica_row *row)
{
    u32 keyspace, count;
    u64 first, last;

    host_place_of(row->part, &keyspace, &count);
    return row->machine == REPLICA_RING && store_lost_keys(store, keyspace + 1, &first, &last);
}

/* See replica/machine/salvage.h. No member would resync a store of hints. */
static bool is_salvaged(const struct row_holder *o, const struct replica_row *row)
{
    return row && replicas_has_siblings(row) && row->machine != REPLICA_LEDGER &&
           !replica_stands_in(row->replica) && !store_lost_state(o->store) &&
           !has_lost_index(o->store, row);
}

/* The catalog and a topic's index are useless without all their rows. */
static bool has_useful_rows(u64 part, const struct replica_row *row)
{
    return part != PART_CORE && (!row || row->machine != REPLICA_TOPIC);
}

bool mending_has_unusable_rows(const struct replica_row *row, const struct store *store)
{
    return has_useful_rows(row->part, row) && !row->deleting && !replica_stands_in(row->replica) &&
           (store_lost_state(store) || has_lost_index(store, row) ||
            store_stash_state(store) == STASH_HOLDS_ROWS);
}

static u32 judge(struct mending *m)
{
    u32 alone = 0;

    for (u32 i = 0; i < m->count; i++) {
        struct row_holder *o = &m->owners[i];
        const struct replica_row *row = replicas_find(&m->host->replicas, o->part);
        o->has_lost = store_lost_rows(o->store);
        if (!o->has_lost || (row && row->deleting) || is_in_log(m->host, o)) continue;
        o->is_alone = !has_others(m->host, o);
        alone += o->is_alone;
        if (!has_useful_rows(o->part, row)) continue;
        bool is_raft = !row || !replica_traits(row->machine)->has_own_log;
        o->keeps = o->is_alone && !store_lost_state(o->store);
        o->keeps |= m->level >= SALVAGE_LEVEL && is_salvaged(o, row);
        o->stashes = m->level >= STASH_LEVEL && !o->is_alone && row && is_raft;
        o->has_gaps = is_raft && o->keeps;
        m->erases_last_copy |= !o->keeps && (o->is_alone || m->host->is_offline);
    }
    return alone;
}

static enum loss_remedy find_remedy(const struct mending *m)
{
    struct buf parts = {0};

    if (!m->alone || !m->host->loss_remedy) return LOSS_ANY_REMEDY;
    for (u32 i = 0; i < m->count; i++)
        if (m->owners[i].is_alone) buf_append_u64(&parts, m->owners[i].part);
    enum loss_remedy remedy = m->host->loss_remedy(m->host->self, buf_str(&parts));
    buf_done(&parts);
    return remedy;
}

/* A replica that has lost its checkpoint knows only the group's founders as members. */
static bool can_begin_empty(const struct replica_row *row)
{
    struct raft_config founders = {0};

    return !row || (!raft_config_decode(row->founders, &founders) && founders.count == 1);
}

/* A core that begins anew knows of no rows but the default keyspace's, of the replica that
 * founders have. */
static bool may_go_on(const struct mending *m)
{
    bool is_core_lost = false, has_unknown = false;

    if (m->remedy == LOSS_NEEDS_RECOVERY) return false;
    for (u32 i = 0; i < m->count; i++) {
        const struct row_holder *o = &m->owners[i];
        if (o->is_alone && !o->keeps &&
            !can_begin_empty(replicas_find(&m->host->replicas, o->part)))
            return false;
        bool is_founders = o->part == PART_DEFAULT && o->replica == m->host->self->config.self;
        if (o->part == PART_CORE)
            is_core_lost = o->is_alone;
        else
            has_unknown |= !is_founders && (o->keeps || !o->is_alone);
    }
    return !is_core_lost || !has_unknown;
}

static void tell_lost(const struct mending *m, struct buf *b)
{
    u32 told = 0;

    for (u32 i = 0; i < m->count && told < 8; i++) {
        if (!m->owners[i].is_alone) continue;
        buf_printf(b, "%spartition %" PRIu64 " (", told++ ? "; " : "", m->owners[i].part);
        if (m->owners[i].keeps)
            store_tell_lost(m->owners[i].store, b);
        else
            buf_append_text(b, "all data");
        buf_append_text(b, ")");
    }
    if (m->alone > told) buf_printf(b, "; and %u more partitions", m->alone - told);
}

static void refuse(const struct mending *m, char *problem, size_t size)
{
    const struct kvs *k = m->host->kvs;
    struct buf b = {0};

    buf_append_text(&b, "the store is damaged, and no other node has the lost data of ");
    tell_lost(m, &b);
    buf_printf(&b, REMEDY_ONLY_STORE_DAMAGED, k->ops->loss(m->host->kvs)->what);
    if (m->remedy == LOSS_OF_ALL_MAPS)
        buf_printf(&b, "%s%s", REMEDY_ALL_MAPS_LOST,
                   may_go_on(m) ? REMEDY_ALL_MAPS_LOST_ACCEPT : "");
    else
        buf_append_text(&b, may_go_on(m) ? REMEDY_ONLY_STORE_READABLE
                                         : REMEDY_ONLY_COPY_NEEDS_RECOVERY);
    buf_append_u8(&b, 0);
    snprintf(problem, size, "%s", (const char *)buf_bytes(&b));
    buf_done(&b);
}

/* Out of words like "block checksum mismatch: ... in /data/store/000012.sst offset 0 size 4000". */
static void name_file(struct replica_host *host, const char *words)
{
    const char *end = strstr(words, ".sst"), *at = end;

    while (at && at > words && at[-1] != '/' && at[-1] != ' ') at--;
    snprintf(host->damaged_file, sizeof host->damaged_file, "%.*s", end ? (int)(end - at) + 4 : 8,
             end ? at : "MANIFEST");
}

const char *host_damaged_file(const struct replica_host *host)
{
    bool is_refilled = false;

    for (u32 i = 0; host->damaged_file[0] && i < parts_count(host->parts) && !is_refilled; i++) {
        const struct part *p = parts_at(host->parts, i)->part;
        is_refilled = p && part_is_damaged(p);
    }
    return is_refilled ? host->damaged_file : NULL;
}

static void say_accepted(const struct mending *m)
{
    struct buf b = {0};

    tell_lost(m, &b);
    env_log(m->host->self->env, LOG_ERROR,
            "rows are lost, as the file `" ACCEPT_LOSS "` accepts: %.*s", STR_ARG(buf_str(&b)));
    buf_done(&b);
}

/* The rows may be the last copy, so a lack of space delays the start and erases nothing. */
static err stash(const struct replica_host *host, const struct row_holder *o)
{
    if (store_stash_state(o->store) == STASH_HOLDS_ROWS) return OK; /* since an earlier start */
    err e = store_add_gaps(o->store, host->kvs->ops->loss(host->kvs));
    if (!e) e = replica_stash(host, o->part, o->store);
    if (!e || e == ERR_NO_SPACE) return e;
    env_log(host->self->env, LOG_ERROR,
            "the readable rows cannot be kept for quorate recover: %s part=%" PRIu64, err_text(e),
            o->part);
    return store_erase(o->store);
}

static err quarantine(const struct mending *m)
{
    if (!m->erases_last_copy || m->host->is_dry_run) return OK;
    if (!m->host->is_offline)
        env_log(m->host->self->env, LOG_ERROR,
                "a checkpoint record is lost: the readable rows stay in store.quarantine-*");
    return kvs_quarantine(m->host->kvs);
}

static err erase_lost(struct mending *m)
{
    struct kvs *k = m->host->kvs;
    err e = quarantine(m);

    for (u32 i = 0; i < m->count && !e; i++) {
        struct row_holder *o = &m->owners[i];
        if (o->keeps && !o->is_alone)
            env_log(m->host->self->env, LOG_ERROR,
                    "rows damaged: this replica keeps its readable rows part=%" PRIu64, o->part);
        e = store_repair_derived(o->store);
        if (!e && o->has_gaps) e = store_add_gaps(o->store, k->ops->loss(k));
        if (e || !o->has_lost || o->keeps || MUTANT(damaged_rows_kept)) continue;
        env_log(m->host->self->env, LOG_ERROR,
                "rows damaged: some rows cannot be read, so this replica drops all its rows and "
                "rebuilds them from its log or its leader part=%" PRIu64,
                o->part);
        e = o->stashes ? stash(m->host, o) : store_erase(o->store);
    }
    return e;
}

static void mending_done(struct mending *m)
{
    for (u32 i = 0; i < m->count; i++) store_free(m->owners[i].store);
    mem_free(m->owners);
}

static err examine(struct mending *m, char *problem, size_t size)
{
    mending_done(m);
    *m = (struct mending){.host = m->host, .level = m->level};
    find_owners(m);
    m->alone = judge(m);
    m->remedy = find_remedy(m);
    if (!m->alone || m->host->is_offline || (m->host->accepts_loss && may_go_on(m))) return OK;
    refuse(m, problem, size);
    return ERR_NOT_FOUND;
}

static err repair_store(struct replica_host *host, u32 level, char *problem, size_t size)
{
    struct mending m = {.host = host, .level = level};
    struct kvs *k = host->kvs;
    err e = OK;

    if (LIKELY(!k->ops->loss(k))) return OK;
    env_log(host->self->env, LOG_ERROR, "store damaged: %s", k->ops->loss(k)->what);
    name_file(host, k->ops->loss(k)->what);
    e = examine(&m, problem, size);
    if (!e) e = k->ops->mend(k);
    /* After an interrupted repair, the salvaged checkpoint records were missing until now. */
    if (!e) e = examine(&m, problem, size);
    if (!e && m.alone && !host->is_offline) say_accepted(&m);
    if (!e) {
        e = erase_lost(&m);
        if (e == ERR_NO_SPACE && !host->is_offline)
            snprintf(problem, size, REMEDY_NO_SPACE_FOR_STASH);
    }
    mending_done(&m);
    if (e && !problem[0])
        snprintf(problem, size, "the store is damaged, and cannot be repaired: %s",
                 k->ops->problem(k));
    return e;
}

/* A replica that has begun to resync from its leader's log continues from that log. */
static err return_stashes(struct replica_host *host)
{
    struct mending m = {.host = host};
    err e = OK;

    find_owners(&m);
    for (u32 i = 0; i < m.count && !e; i++) {
        const struct row_holder *o = &m.owners[i];
        if (store_stash_state(o->store) != STASH_HOLDS_ROWS || read_log(host, o).has_first_entry)
            continue;
        e = store_unstash(o->store);
        m.erases_last_copy |= e != OK;
        if (e == ERR_STALE || e == ERR_CORRUPT) e = OK; /* the replica stays empty */
    }
    if (!e) e = quarantine(&m);
    mending_done(&m);
    return e;
}

err mending_boot(struct replica_host *host, u32 level, char *problem, size_t size)
{
    err e = repair_store(host, level, problem, size);

    return e || !host->is_offline ? e : return_stashes(host);
}

err mending_end(struct replica_host *host)
{
    struct kvs *k = host->kvs;
    return k->ops->loss(k) ? k->ops->forget_loss(k) : OK;
}
