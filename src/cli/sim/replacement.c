/* An operator backs up a Redis and an etcd keyspace, replaces each twice from that backup, and undoes
 * the last replacement. The requests are those of cli/backup/restore_target.c. */
#include "cli/sim/replacement.h"

#include "cli/sim/programs.h"
#include "model/core/hidden.h"
#include "model/mvcc/backup.h"
#include "server/cluster/saved_map.h"
#include "server/map/map.h"
#include "server/node/node_calls.h"
#include "verify/sim/churn.h"
#include "verify/sim/faults.h"
#include "verify/sim/swarm/swarm.h"
#include "verify/sim/workload/table.h"
#include "wire/json/json.h"

#include <stdio.h>

#define WORK_MEAN (500 * NANOS_MS)

static struct world *world_of(const struct replacement *r) { return r->admin->program.world; }

/* ---- The metadata service ---- */

/* Returns no older map than before, even if the informed nodes have crashed. NULL: cancelled. */
static const struct core *await_map(struct replacement *r)
{
    while (!r->admin->program.is_cancelled) {
        const struct core *map = churn_map(world_of(r));
        if (map && core_cluster(map)->epoch >= r->epoch) {
            r->epoch = core_cluster(map)->epoch;
            return map;
        }
        (void)tool_back_off(r->admin);
    }
    return NULL;
}

/* Borrowed until the program waits. NULL: the keyspace is deleted, or the program is cancelled. */
static const struct core_keyspace *row_of(struct replacement *r, u32 id)
{
    const struct core *map = await_map(r);

    return map ? core_keyspace(map, id) : NULL;
}

struct posted {
    u32 id;        /* of the keyspace in the answer; 0: the request failed */
    bool is_stale; /* the request was refused with STALE */
};

/* One attempt. */
static struct posted post(struct replacement *r, const struct core_keyspace *k, const char *tail)
{
    char path[512];
    struct http_request q = {.place = tool_any_admin_port(r->admin),
                             .method = "POST",
                             .path = path,
                             .timeout_ms = 6000,
                             .env = &r->admin->env};
    struct http_answer a;
    struct json answer = {0};
    struct posted result = {0};

    (void)snprintf(path, sizeof path, "/v1/keyspaces/%.*s/%s", STR_ARG(core_str(&k->name)), tail);
    http_ask(&q, &a);
    bool is_json = !json_parse(&answer, buf_str(&a.body));
    result.is_stale = is_json && str_equal(json_get_str(&answer, 0, "error"), STR("STALE"));
    if (a.status == 200 && is_json) {
        result.id = (u32)json_get_u64(&answer, 0, "id");
        r->epoch = u64_max(r->epoch, json_get_u64(&answer, 0, "epoch"));
    }
    json_done(&answer);
    http_answer_done(&a);
    return result;
}

static bool all_nodes_are_fenced(const struct replacement *r)
{
    const struct world *w = world_of(r);

    for (u32 i = 0; i < w->nodes; i++) {
        struct node *n = w->hosts[i]->node;
        if (w->hosts[i]->parked) continue;
        if (!n || map_epoch(node_map(n)) < r->epoch || saved_map_lacks_fence(node_cluster(n)))
            return false;
    }
    return true;
}

/* Makes the hidden keyspace `id` visible by a switch or an undrop. Without a confirmation, the operator
 * waits for all nodes, as the manual says. False: that keyspace is deleted, or the program is cancelled. */
static bool reveal(struct replacement *r, u32 which, u32 id, const char *tail)
{
    const struct core_keyspace *k = row_of(r, r->ids[which]);
    bool is_confirmed = false;

    if (!k) return false;
    const struct core_keyspace old = *k;
    r->awaited = "a switch";
    while ((k = row_of(r, id)) && k->hidden) {
        struct posted result = post(r, k, tail);
        is_confirmed = result.id;
        if (result.is_stale) tail = "drop?erase=1"; /* the original changed after the copy began */
        if (!is_confirmed) (void)tool_back_off(r->admin);
    }
    if (!k) return false;
    if (!mem_equal(k->settings, old.settings, sizeof old.settings) ||
        core_keyspace_number(k) != core_keyspace_number(&old))
        world_violation(world_of(r), "replacement: the settings of keyspace %u are not those of %u",
                        id, old.id);
    r->ids[which] = id;
    r->awaited = "the fence";
    while (!is_confirmed && !all_nodes_are_fenced(r))
        if (!tool_back_off(r->admin)) return false;
    return true;
}

/* ---- Replacement ---- */

static bool overtake(struct replacement *r, u32 id)
{
    struct restore_client copy, original = {0};
    bool ok = memory_backup_open_client(&copy, r->admin, id) &&
              memory_backup_open_client(&original, r->admin, r->ids[REPLACED_ETCD]) &&
              mvcc_restore_overtake(&copy.sink, &original.sink);

    restore_client_close(&copy);
    restore_client_close(&original);
    return ok;
}

/* Each attempt has a new copy. `original` is a snapshot that begins just before the switch. */
static bool replace(struct replacement *r, u32 which, struct key_set *original)
{
    char tail[48];

    (void)snprintf(tail, sizeof tail, "switch?replaces=%u", r->ids[which]);
    do {
        r->awaited = "a loaded copy";
        const struct core_keyspace *k = row_of(r, r->ids[which]);
        u32 id = k ? post(r, k, "stage").id : 0;
        if (!id || !row_of(r, id) || !memory_backup_restore(&r->backup, r->admin, which, id))
            continue;
        if (which == REPLACED_ETCD && !overtake(r, id)) continue;
        if (original) replacement_begin_snapshot(r, original);
        if (reveal(r, which, id, tail)) return true;
    } while (program_pause(&r->admin->program, WORK_MEAN));
    return false;
}

static bool replace_keys(struct replacement *r, const struct key_set *source,
                         struct key_set *original)
{
    i64 before = 0, after = 0;

    if (!replacement_take_token(r, &before) || !replace(r, REPLACED_KEYS, original)) return false;
    replacement_note_switch(r, source, original);
    if (!replacement_take_token(r, &after)) return false;
    struct world *w = world_of(r);
    u64 error_us = 2 * faults_wall_error_us(w) + (w->now / NANOS_SEC + 1) * faults_log_gain_ppm(w);
    if (after + (i64)error_us <= before)
        world_violation(w, "replacement: the token %ld follows %ld", after, before);
    return program_pause(&r->admin->program, WORK_MEAN) && replacement_check_keys(r);
}

static bool replace_etcd(struct replacement *r)
{
    u32 keys = r->etcd_keys;
    u64 revision = 0;

    if (!replacement_put_etcd_key(r) || !replacement_check_etcd(r, &revision)) return false;
    r->etcd_keys = keys;
    return replace(r, REPLACED_ETCD, NULL) && replacement_check_etcd(r, &revision);
}

/* A short grace period or a full disk may have deleted the dropped keyspace. */
static void undo(struct replacement *r, u32 dropped, const struct key_set *source)
{
    struct key_set original;

    replacement_begin_snapshot(r, &original);
    if (!reveal(r, REPLACED_KEYS, dropped, "undrop?replace=1")) return;
    replacement_note_switch(r, source, &original);
    if (program_pause(&r->admin->program, WORK_MEAN)) (void)replacement_check_keys(r);
}

/* A cut holds all writes of the cluster, so none is made while the clients' liveness is checked. */
static bool take_backup(struct replacement *r, struct key_set *out)
{
    r->awaited = "a backup";
    while (program_pause(&r->admin->program, WORK_MEAN)) {
        if (!r->is_ending && faults_are_over(world_of(r))) continue;
        replacement_begin_snapshot(r, out);
        if (!memory_backup_take(&r->backup, r->admin, r->ids, REPLACED_KEYSPACES)) continue;
        replacement_end_snapshot(r, out);
        return true;
    }
    return false;
}

static void run_operator(struct program *p)
{
    struct replacement *r = tool_of(p)->shared;
    struct key_set source, original;
    u32 dropped = 0;

    r->awaited = "new keyspaces";
    while (!(r->ids[REPLACED_KEYS] = reserved_keyspace_id(p->world, REPLACEMENT_KEYS)))
        if (!tool_back_off(r->admin)) return;
    r->ids[REPLACED_ETCD] = reserved_keyspace_id(p->world, REPLACEMENT_ETCD);
    r->admin->keyspace = r->writer->keyspace = r->ids[REPLACED_KEYS]; /* stays the number */
    if (!await_map(r) || !replacement_put_etcd_key(r) || !take_backup(r, &source)) return;
    for (u32 round = 1; round <= 2; round++) {
        dropped = r->ids[REPLACED_KEYS];
        if (!replace_keys(r, &source, &original) || !replace_etcd(r)) return;
        world_say(p->world, p->host, "replacement %u is complete, after %u writes", round,
                  r->ended);
    }
    swarm_reach(p->world, FEATURE_WORKLOADS + workload_row(&workload_replacement));
    undo(r, dropped, &original);
}

static void *start(struct world *w)
{
    struct replacement *r = mem_zalloc(sizeof *r);

    r->admin = tool_start(w, r, run_operator);
    r->writer = tool_start(w, r, replacement_run_writer);
    return r;
}

static const char *finish(void *state)
{
    struct replacement *r = state;

    r->is_ending = true;
    if (!reserved_keyspaces_are_possible(world_of(r), &workload_replacement)) return NULL;
    return program_has_ended(&r->admin->program) ? NULL : r->awaited;
}

static void destroy(void *state)
{
    struct replacement *r = state;

    tool_free(r->writer);
    tool_free(r->admin);
    memory_backup_done(&r->backup);
    mem_free(r);
}

const struct workload_programs replacement_programs = {&workload_replacement, start, finish,
                                                       destroy};
