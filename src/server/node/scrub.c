/* See scrub.h. */
#include "server/node/scrub.h"

#include "base/crc.h"
#include "base/mutant.h"
#include "runtime/env/owners.h"
#include "server/node/node_state.h"
#include "server/node/resync.h"
#include "server/self/metric.h"

#include <inttypes.h>
#include <stdio.h>

#define FILE_NAME     "scrub"
#define BYTES_PER_S   (8 * MIB)
#define EVERY_S_MAX   ((u64)24 * 3600) /* from round to round, unless scrub-interval is shorter */
#define FIRST_AFTER_S 60               /* a start has more urgent reads */
#define SAVE_EVERY    (5 * NANOS_SEC)
#define RETRY_AFTER   (60 * NANOS_SEC)
#define PEERS_ANSWER  (3 * NANOS_SEC) /* for scrub_reports_damage on the other nodes */
#define JOB_STREAM    0x7363727562000000

/* ---- The file ---- */

enum { WORDS = sizeof(struct scrub_positions) / 8, BODY_BYTES = 8 * WORDS };

static void run_save(struct env_job *job)
{
    const struct node *n = job->owner;
    u8 bytes[BODY_BYTES + 4];
    u64 words[WORDS];

    mem_copy(words, &n->scrub.saved, sizeof words);
    for (size_t i = 0; i < WORDS; i++) put_u64(bytes + 8 * i, words[i]);
    put_u32(bytes + BODY_BYTES, crc32c(bytes, BODY_BYTES));
    job->result = env_file_replace(n->self.env, FILE_NAME, str_from(bytes, sizeof bytes));
}

/* An older position only repeats some reads, so a failure needs no handling. */
static void on_saved(struct env_job *job) { job->run = NULL; }

static void submit(struct node *n, struct env_job *job, struct env_job value)
{
    *job = value;
    job->owner = n;
    job->stream = JOB_STREAM;
    list_init(&job->link);
    job->charged_to = OWNER_BACKGROUND;
    job->weight = OWNER_WEIGHT_BACKGROUND;
    if (env_job_submit_bulk(n->self.env, job)) job->run = NULL;
}

/* A restart forgets which segment files are damaged, so the saved position stays before those. */
static void save_if_changed(struct node *n)
{
    struct scrub *s = &n->scrub;
    const struct segment_pool *pool = parts_segment_pool(n->host.parts);
    struct scrub_positions now = {s->at, s->saved.segments, *objects_scrub_position(n->objects)};

    if (!segment_pool_stats(pool)->damaged_files) now.segments = segment_pool_scrubbed(pool);
    if (s->save.run || n->self.now < s->save_at || mem_equal(&now, &s->saved, sizeof now)) return;
    s->saved = now;
    s->save_at = n->self.now + SAVE_EVERY;
    submit(n, &s->save, (struct env_job){.run = run_save, .done = on_saved});
}

/* Without a sound file, each scrubber begins a new round. */
void scrub_begin(struct node *n)
{
    struct scrub *s = &n->scrub;
    struct buf file = {0};
    u64 words[WORDS] = {0};

    err e = env_file_read(n->self.env, FILE_NAME, BODY_BYTES + 4, &file);
    const u8 *bytes = buf_bytes(&file);
    if (!e && file.len == BODY_BYTES + 4 &&
        get_u32(bytes + BODY_BYTES) == crc32c(bytes, BODY_BYTES))
        for (size_t i = 0; i < WORDS; i++) words[i] = get_u64(bytes + 8 * i);
    buf_done(&file);
    mem_copy(&s->saved, words, sizeof words);
    s->started_at = env_mono(n->self.env);
    s->at = s->saved.store;
    segment_pool_resume_scrub(parts_segment_pool(n->host.parts), s->saved.segments);
    *objects_scrub_position(n->objects) = s->saved.fragments;
}

/* ---- Damage ---- */

bool scrub_doubts(const struct scrub *s, const struct store *store)
{
    struct kvs_range range = s->damaged;

    return s->damaged_file[0] && !MUTANT(scrubbed_damage_counts_as_intact) &&
           store_meets_loss(store, &(struct kvs_loss){.ranges = &range, .count = 1});
}

/* Counting the lost replicas is not cheap, and matters only to a peer with damage. */
bool scrub_reports_damage(const struct node *n, u64 marks_of_peers)
{
    struct node_local local = {0};

    if (marks_of_peers & STATUS_DAMAGED) resync_count(n, &local);
    return n->scrub.damaged_file[0] || host_damaged_file(&n->host) || local.resyncing;
}

static bool has_quorum_elsewhere(const struct node *n, const struct core_part *p)
{
    u32 voters = 0, others = 0;

    for (const struct core_member *m = p->members; m < p->members + p->member_count; m++) {
        if (m->role != CORE_VOTER) continue;
        voters++;
        others += m->node != n->self.config.self && peers_silence(n->peers, m->node) < NANOS_SEC &&
                  !(peers_marks(n->peers, m->node) & STATUS_DAMAGED);
    }
    return others > voters / 2;
}

/* The repair drops Raft replicas. Without other copies, the rows that can be read are worth more. */
static void repair_if_safe(struct node *n, const struct core *map)
{
    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        const struct partition *h = parts_at(n->host.parts, i);
        const struct core_part *p = core_part(map, h->id);
        if (p && h->part && scrub_doubts(&n->scrub, h->store) && !has_quorum_elsewhere(n, p))
            n->scrub.repair_at = n->self.now + PEERS_ANSWER;
    }
    if (n->self.now >= n->scrub.repair_at)
        self_fail(&n->self, "the scrubber has found a damaged file in the store", ERR_CORRUPT);
}

static void range_free(struct kvs_range *range)
{
    str_free(&range->lower);
    str_free(&range->upper);
    *range = (struct kvs_range){0};
}

void scrub_done(struct scrub *s)
{
    range_free(&s->damaged);
    range_free(&s->file.range);
}

/* ---- The store's files ---- */

static void run_step(struct env_job *job)
{
    struct node *n = job->owner;

    job->result = n->host.kvs->ops->scrub(n->host.kvs, n->scrub.at.after, &n->scrub.file);
}

/* A damaged file is read again until it is sound or gone. */
static void on_step(struct env_job *job)
{
    struct node *n = job->owner;
    struct scrub *s = &n->scrub;
    bool was_known = s->damaged_file[0];

    job->run = NULL;
    s->step_at = n->self.now +
                 (job->result ? RETRY_AFTER : s->file.bytes * 1000 / BYTES_PER_S * NANOS_MS);
    if (job->result && job->result != ERR_CORRUPT) return;
    range_free(&s->damaged);
    s->damaged = s->file.range;
    s->file.range = (struct kvs_range){0};
    s->damaged_file[0] = 0;
    if (job->result) {
        (void)snprintf(s->damaged_file, sizeof s->damaged_file, "%06" PRIu64 ".sst",
                       s->file.number);
        s->repair_at = n->self.now + PEERS_ANSWER;
        if (!was_known)
            self_event(&n->self, LOG_ERROR,
                       "the scrubber found damage in the store node=%u file=%s",
                       n->self.config.self, s->damaged_file);
        return;
    }
    s->bytes += s->file.bytes;
    s->at.last = u64_min(s->at.last, s->file.highest); /* newer files wait for the next round */
    s->at.after = s->file.number ? u64_min(s->file.number, s->at.last) : s->at.last;
    s->rounds += s->at.after == s->at.last;
}

static void verify_if_due(struct node *n, const struct core *map)
{
    struct scrub *s = &n->scrub;
    u64 every_s = u64_min(core_cluster(map)->settings[CORE_SCRUB_INTERVAL_S], EVERY_S_MAX);
    nanos first_at = s->started_at + u64_min(every_s, FIRST_AFTER_S) * NANOS_SEC;

    if (s->step.run || n->self.now < u64_max(s->step_at, first_at)) return;
    if (s->at.after == s->at.last) {
        u64 now_s = env_wall_us(n->self.env) / 1000000;
        if (s->at.began_s <= now_s && now_s < s->at.began_s + every_s) return;
        s->at = (struct store_scrub){.began_s = now_s, .last = UINT64_MAX};
    }
    submit(n, &s->step, (struct env_job){.run = run_step, .done = on_step});
}

void scrub_step(struct node *n)
{
    const struct core *map = n->cluster ? map_newest(&n->map) : NULL;

    if (!map || !core_cluster(map) || n->stop_asked_at) return;
    if (n->scrub.damaged_file[0]) repair_if_safe(n, map);
    if (n->host.kvs->ops->scrub) verify_if_due(n, map);
    save_if_changed(n);
}

void scrub_metrics(const struct scrub *s, struct buf *out)
{
    metric_counter(out, "store_scrubbed_bytes_total",
                   "Bytes of store files whose checksums the scrubber has verified.", s->bytes);
    metric_counter(out, "store_scrub_rounds_total",
                   "Completed rounds of the scrubber over all store files.", s->rounds);
}
