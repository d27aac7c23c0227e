/* The replay of a point on a simulated machine, as cli/backup/archive_replay.c does it on a real one. */
#include "cli/sim/archive.h"

#include "base/mutant.h"
#include "cli/backup/archive_replay.h"
#include "model/core/rewrite.h"
#include "replica/part/status.h"
#include "server/recovery/replay.h"
#include "verify/sim/disk.h"
#include "verify/sim/engine.h"
#include "verify/sim/groups_instant.h"

#include <stdio.h>

#define SCRATCH_HOST "10.0.2.1"

enum { REDIS_PORT = 16379, PEER_PORT = 17379, ADMIN_PORT = 18379 };
enum { ETCD_PORT = 16378, KAFKA_PORT = 16377, S3_PORT = 16376 };

void scratch_prepare(struct sim_archive *s)
{
    static const struct disk_character disk = {
        .write_base = NANOS_MS / 4, .write_jitter = NANOS_MS / 4, .job_mean = NANOS_MS};
    struct world *w = s->world;
    struct host *h = s->scratch = host_new(w, w->host_count + 1, true);
    struct node_config *c = &s->scratch_config;

    w->hosts[w->host_count++] = h;
    h->is_unobserved = true;
    h->disk = disk_new(h, &disk);
    h->engine = engine_new(h->disk);
    h->clocks.wall_base_us = WALL_START_US;
    *c = w->hosts[0]->config;
    c->member_count = c->level_max = 0;
    c->open_kvs_context = h->engine;
    (void)snprintf(c->host, sizeof c->host, SCRATCH_HOST);
    c->redis_port = REDIS_PORT;
    c->peer_port = PEER_PORT;
    c->admin_port = ADMIN_PORT;
    c->etcd_count = link_kind_is_used(w, LINK_ETCD_KEY);
    c->etcd[0] = (struct node_etcd_listener){
        .keyspace = ARCHIVE_ETCD_NAME, .host = SCRATCH_HOST, .port = ETCD_PORT};
    c->kafka_port = link_kind_is_used(w, LINK_RECORD) ? KAFKA_PORT : 0;
    c->s3_port = link_kind_is_used(w, LINK_OBJECT) ? S3_PORT : 0;
    mem_copy(c->kafka_host, c->host, sizeof c->host);
    mem_copy(c->s3_host, c->host, sizeof c->host);
}

/* ---- Entries ---- */

void scratch_check_entries(struct sim_archive *s, const struct archive_choice *c)
{
    const struct archive_index *x = &c->index;

    s->checked_log = u64_max(s->checked_log, x->generations[0].first_log - 1);
    while (s->checked_log < x->last_log) {
        struct archive_reader r;
        struct archive_block block;
        struct wal_tail_frame frame;
        struct problem problem = {0};
        str frames;
        (void)archive_log_open(x, ++s->checked_log, &r, &(struct archive_log_head){0});
        while (archive_reader_next(&r, &block)) {
            if (block.kind != BLOCK_ENTRIES || !sim_archive_can_decrypt(c, &block) ||
                !archive_reader_payload(&r, &block, c->keys, &frames))
                continue;
            for (struct reader in = reader_of(frames); wal_tail_frame_next(&in, &frame);)
                groups_check_archived(s->world, &frame);
        }
        if (!archive_reader_close(&r, &problem))
            world_violation(s->world, "archive: %s", problem.text);
    }
}

/* ---- The replay ---- */

static struct core *scratch_map(const struct archive_choice *c)
{
    struct scratch_map edit = {c, core_cluster(c->map)->uuid, SCRATCH_HOST ":17379",
                               SCRATCH_HOST ":18379"};
    struct core *map = core_new(NULL);
    struct buf page = {0};

    edit.cluster.bytes[0] ^= 1;
    core_rewrite_page(c->map, scratch_map_edit, &edit, &page);
    bool is_valid = !core_copy_take(map, buf_str(&page)) && !core_copy_done(map);
    assert(is_valid);
    buf_done(&page);
    return map;
}

static void check_replicas(struct sim_archive *s, struct replay *replay,
                           const struct hold_instant *instant)
{
    struct group_instant at;
    u32 replicas = 0, digests = 0;

    for (size_t i = 0; i < instant->groups.len; i += sizeof at) {
        mem_copy(&at, buf_bytes(&instant->groups) + i, sizeof at);
        struct part *p = replay_replica(replay, at.part);
        if (!p) continue;
        if (!MUTANT(restore_cuts_keyspaces_apart)) /* which is to prove the check of the chain */
            groups_check_position(s->world, buf_str(&instant->groups), at.part,
                                  raft_last(part_raft(p)).index);
        digests += groups_check_state(s->world, p);
        replicas++;
    }
    world_say(s->world, s->scratch, "archive: the replay has %u replicas, %u with a digest",
              replicas, digests);
}

static bool replay_point(struct sim_archive *s, const struct archive_choice *c,
                         const struct hold_instant *instant)
{
    struct host *h = s->scratch;
    struct recovery *r = mem_zalloc(sizeof *r);
    struct core *map = scratch_map(c);
    const struct core_node *node = core_nodes(map, &(u32){0})[0];
    struct problem problem = {0};

    disk_wipe(h->disk);
    engine_wipe(h->engine);
    disk_restarted(h->disk);
    h->config = s->scratch_config;
    h->config.self = node->id;
    for (u32 i = 0; i < s->world->nodes; i++) /* set at a node's start, and part of the digest */
        h->config.kafka_page_rows = (u32)u64_max(h->config.kafka_page_rows,
                                                 s->world->hosts[i]->config.kafka_page_rows);
    (void)snprintf(h->config.rack, sizeof h->config.rack, "%.*s", STR_ARG(core_str(&node->rack)));
    r->self.env = &h->env;
    r->self.config = h->config;
    struct replay *replay = replay_new(r, map, node->id);
    bool ok = replay && archive_feed(c, replay, &problem);
    if (ok) check_replicas(s, replay, instant);
    ok = ok && replay_finish(replay);
    if (!ok)
        world_violation(s->world, "archive: the replay to %lu fails: %s%s", c->time_us,
                        problem.text, r->problem.text);
    replay_free(replay);
    recovery_done(r);
    mem_free(r);
    core_free(map);
    disk_crash(h->disk, false);
    return ok;
}

void scratch_restore(struct sim_archive *s, const struct archive_choice *c)
{
    const struct hold_instant *instant = agents_instant(s, c->time_us);

    assert(instant);
    if (!replay_point(s, c, instant) || !c->label_count) return;
    host_start_at(s->scratch, s->world->now);
    archive_check_data(s, instant);
    if (!s->admin->program.is_cancelled) host_keep_down(s->scratch);
}
