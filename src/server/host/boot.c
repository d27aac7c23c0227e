/* What a start finds in the directory, in this order: the store, the catalog of replicas, the log.
 * A replica is made before the log is read, which then tells it what it had. Missing pieces are
 * named; none is taken for one that never was. */
#include "server/host/host.h"

#include "base/mutant.h"
#include "server/host/alone.h"
#include "server/host/mending.h"
#include "server/self/directory.h"
#include "server/self/memory_budget.h"
#include "storage/segments/pool.h"
#include "wire/remedy/remedy.h"

#include <stdio.h>

/* ---- the catalog ---- */

/* The first two replicas of a founding member are known before there is a map. */
static err name_founders(struct replica_host *host, char *problem, size_t size)
{
    const struct node_config *c = &host->self->config;
    struct replica_row row = {.replica = c->self};
    struct raft_config founders = {0};
    struct buf encoded = {0};

    for (u32 i = 0; i < c->member_count; i++) raft_config_found(&founders, c->members[i].id);
    for (u32 id = 1; id <= c->member_count; id++) {
        if (c->member_count <= FOUNDERS_MAX && raft_config_find(&founders, id)) continue;
        snprintf(problem, size,
                 REMEDY_FOUNDER_IDS,
                 FOUNDERS_MAX, c->self);
        return ERR_INVALID;
    }
    raft_config_encode(&founders, &encoded);
    row.founders = buf_str(&encoded);
    for (row.part = PART_CORE; row.part <= PART_DEFAULT; row.part++) {
        row.machine = row.part == PART_CORE ? REPLICA_CORE : REPLICA_REDIS;
        host_place_of(row.part, &row.keyspace_first, &row.keyspace_count);
        replicas_add(&host->replicas, &row);
    }
    buf_done(&encoded);
    return replicas_save(&host->replicas);
}

/* A single node has lost its catalog. Its metadata replica may have any number if the cluster once
 * had other nodes. The map of that replica then restores the other rows. */
static err restore_core_row(struct replica_host *host, char *problem, size_t size)
{
    struct replica_row row = {.part = PART_CORE, .machine = REPLICA_CORE};
    struct raft_config members = {0};

    host_place_of(row.part, &row.keyspace_first, &row.keyspace_count);
    if (!host_stored_members(host, &row, &members) && host->self->config.self == 1)
        return name_founders(host, problem, size);
    if (members.count != 1) { /* the groups would wait for nodes that have left */
        snprintf(problem, size, REMEDY_CATALOG_NEEDED);
        return ERR_NOT_FOUND;
    }
    row.replica = members.members[0].id;
    replicas_add(&host->replicas, &row);
    return replicas_save(&host->replicas);
}

/* One replica, of a group whose members others change: no catalog. */
static err add_fixed(struct replica_host *host, u32 level, char *problem, size_t size)
{
    const struct node_config *c = &host->self->config;
    struct replica_row row = {
        .part = PART_DEFAULT, .replica = c->replica, .machine = REPLICA_REDIS, .started = true};
    u32 founders = c->founders ? c->founders : c->member_count;
    bool founds = !c->replica;
    struct raft_config members = {0};
    struct buf encoded = {0};

    host_place_of(row.part, &row.keyspace_first, &row.keyspace_count);
    for (u32 i = founders; i < c->member_count; i++) founds &= c->members[i].id != c->self;
    for (u32 i = 0; founds && i < founders; i++) raft_config_found(&members, c->members[i].id);
    if (members.count) raft_config_encode(&members, &encoded);
    row.founders = buf_str(&encoded);
    host->founds = true;
    err e = mending_boot(host, level, problem, size);
    if (!e) e = host_add(host, &row);
    buf_done(&encoded);
    return e;
}

/* A node finds the others by its own map, by its command line, or by `members`. */
static err knows_others(const struct replica_host *host, char *problem, size_t size)
{
    if (host->self->identity.has_joined || host->self->config.named_count ||
        replicas_find(&host->replicas, PART_CORE))
        return OK;
    snprintf(
        problem, size,
        REMEDY_MEMBERS_MISSING,
        host->self->config.self, host->self->config.self);
    return ERR_NOT_FOUND;
}

static err add_replicas(struct replica_host *host, u32 level, char *problem, size_t size)
{
    struct env *env = host->self->env;
    bool is_founder = !host->self->identity.has_joined, found;

    err e = replicas_open(env, &host->replicas, &found);
    if (e == ERR_CORRUPT)
        snprintf(problem, size, REMEDY_CATALOG_DAMAGED, err_text(e));
    else if (e)
        snprintf(problem, size, "the file `replicas` of the directory cannot be read: %s",
                 err_text(e));
    if (!e && !replicas_are_of(&host->replicas, host->self->config.self)) {
        snprintf(problem, size,
                 REMEDY_CATALOG_OF_OTHER_NODE);
        e = ERR_WRONG_IDENTITY;
    }
    host->has_catalog = found || is_founder;
    if (!e && !found && is_founder) { /* its catalog is made before its log */
        if (directory_has_log(env))
            e = directory_lacks_replicas(env, &host->self->config, problem, size);
        if (!e) e = name_founders(host, problem, size);
    } else if (!e && !found && host->accepts_loss) {
        e = restore_core_row(host, problem, size);
    }
    if (!e) e = knows_others(host, problem, size);
    if (!e) e = mending_boot(host, level, problem, size);
    for (u32 i = 0; i < host->replicas.count && !e; i++) {
        const struct replica_row *row = &host->replicas.rows[i];
        host->founds |= row->part == PART_CORE && row->founders.len;
        e = host_add(host, row);
    }
    return e;
}

/* ---- the store ---- */

/* The store needs some room to open; on a full disk it gets the reserve. */
static err open_kvs(struct replica_host *host, char *problem, size_t size)
{
    const struct node_config *c = &host->self->config;
    const struct keys *keys = host->self->identity.disk_keys.keys;
    struct env *env = host->self->env;
    err e = c->open_kvs(c->open_kvs_context, keys, &host->kvs, problem, size);

    u64 reserve = e == ERR_NO_SPACE ? env_reserve_give(env, UINT64_MAX) : 0;
    if (!reserve) return e;
    problem[0] = 0;
    e = c->open_kvs(c->open_kvs_context, keys, &host->kvs, problem, size);
    if (e) env_reserve(env, reserve);
    return e;
}

/* The master key opened `keys`, and what that has does not open the rest. */
static void explain_keys(err e, char *problem, size_t size)
{
    size_t len = strlen(problem);

    if (e == ERR_WRONG_KEY)
        snprintf(problem + len, size - len,
                 REMEDY_KEYS_OUTDATED);
}

err host_open_store(struct replica_host *host, const struct part_host *calls,
                    const struct parts_ways *ways, char *problem, size_t size)
{
    const struct node_config *c = &host->self->config;

    err e = open_kvs(host, problem, size);
    explain_keys(e, problem, size);
    if (e) return e;
    host->parts = parts_new(host->self->env, host->kvs, memory_ceiling(c, MEMORY_ROWS), calls, ways);
    tail_budget_init(parts_tail_budget(host->parts), memory_ceiling(c, MEMORY_LOG));
    e = parts_open_segments(host->parts, c, host->self->identity.disk_keys.keys);
    if (e) {
        snprintf(problem, size, "cannot list the directory `" SEGMENTS_DIR "`: %s", err_text(e));
        return e;
    }
    u32 level = calls->level(calls->context);
    e = c->fixed_members ? add_fixed(host, level, problem, size) : add_replicas(host, level, problem, size);
    if (!e && !host->is_offline) e = mending_end(host);
    if (e && !problem[0]) snprintf(problem, size, "cannot read the state store: %s", err_text(e));
    return e;
}

/* ---- the log ---- */

static void on_replay(void *context, const struct wal_replayed *r)
{
    struct replica_host *host = context;

    host->log_has_frames |= r->frame.part != 0;
    parts_on_replay(host->parts, r);
}

static void on_damage(void *context, const struct wal_damage *d)
{
    struct replica_host *host = context;
    parts_on_damage(host->parts, d);
}

struct wal_config host_log_config(const struct replica_host *host)
{
    const struct node_config *c = &host->self->config;
    struct wal_config w = {.dir = "wal/r0",
                           .witness = "witness",
                           .boot_epoch = host->self->identity.boot,
                           .segment_bytes = c->wal_segment_bytes,
                           .units_in_flight_max = c->wal_units_in_flight,
                           .unit_bytes_max = size_min(MIB, c->wal_segment_bytes / 4),
                           .frame_bytes_max = node_frame_bytes_max(c),
                           .backlog_bytes_max = size_max(16 * MIB, 4 * c->value_bytes_max),
                           .salt = env_random(host->self->env),
                           .keys = host->self->identity.disk_keys.keys};

    return w;
}

err host_open_log(struct replica_host *host, char *problem, size_t size)
{
    const struct node_config *c = &host->self->config;
    struct wal_config w = host_log_config(host);

    w.alone = alone_is_node(host) && !host->accepts_loss;
    err e = host->self->env->ops->dir_make(host->self->env, "wal");
    if (!e) e = host->self->env->ops->dir_make(host->self->env, "wal/r0");
    if (!e) e = wal_open(host->self->env, &w, on_replay, on_damage, host, &host->wal);
    /* Nothing was written: its files may come back. */
    if (e == ERR_CORRUPT && w.alone) return alone_lacks(true, problem, size);
    /* A node that joined has no catalog before its first replica, whose frames are in the log. */
    bool lacks_catalog = !c->fixed_members && !host->has_catalog && host->log_has_frames;
    if (!e && lacks_catalog && directory_lacks_replicas(host->self->env, c, problem, size))
        return ERR_NOT_FOUND;
    if (!e) e = parts_boot(host->parts, host->wal);
    if (e == ERR_STALE)
        snprintf(problem, size,
                 REMEDY_BOOT_OUTDATED);
    else if (e)
        snprintf(problem, size, "cannot open the log in wal/r0: %s", err_text(e));
    explain_keys(e, problem, size);
    bool is_alone = c->member_count == 1 && !c->fixed_members;
    if (!e && is_alone) e = alone_is_whole(host, problem, size);
    if (!e) segment_pool_start(parts_segment_pool(host->parts)); /* a refused start deletes nothing */
    return e;
}

/* ---- afterwards ---- */

/* A loss is accepted for one start. Where the core begins anew, so do the epochs of its map. */
err host_forget_accepted(struct replica_host *host)
{
    const struct partition *core = parts_find(host->parts, PART_CORE);
    err e = OK;

    if (core && core->part && raft_last(part_raft(core->part)).index == 0) {
        host->replicas.epoch = 0;
        host->replicas.dirty = true;
        e = replicas_save(&host->replicas);
    }
    if (e || !alone_has_logged_loss(host)) return e; /* the node calls again */
    e = host->self->env->ops->file_unlink(host->self->env, ACCEPT_LOSS);

    env_log(host->self->env, LOG_WARN,
            "the node continues with the remaining data, as the file `" ACCEPT_LOSS
            "` requested; that file has been removed");
    return e ? e : host->self->env->ops->dir_sync(host->self->env, "");
}

void host_close(struct replica_host *host)
{
    replicas_done(&host->replicas);
    wal_free(host->wal);
    if (host->kvs) host->kvs->ops->close(host->kvs);
}
