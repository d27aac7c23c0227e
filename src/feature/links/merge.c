/* The edge's side of mode merge (merge.h). The exchanges of all partitions share one connection, and
 * their requests to the hub go in pipelines. */
#include "feature/links/merge.h"

#include "base/options.h"
#include "frontend/redis/door_state.h"

#include <inttypes.h>
#include <stdio.h>

#define ROUND_PAUSE         (200 * NANOS_MS) /* after a round that has transferred nothing */
#define REPORT_INTERVAL     NANOS_SEC
#define QUIET_FAILED_ROUNDS 10 /* of a partition, before the cursor reports them */
#define DROP_PATIENCE       (5 * NANOS_SEC)
#define FORGOTTEN           LINK_ERROR "the hub has changes of an earlier link of this keyspace"
#define DOUBLINGS_MAX       8
#define PIPELINE_MAX        16
#define PIPELINE_BYTES      MIB
#define LARGE_BYTES         (64 * KIB) /* of a pipeline that may need more than timeout= */

struct partition_state {
    struct ring_exchange exchange;
    nanos due_at;
    i64 round_ms;   /* when the round in progress began; 0: none is */
    i64 current_ms; /* as in struct link_cursor */
};

struct merge {
    struct partition_state *partitions; /* NULL until the hub has the link */
    u32 count, next;
    nanos report_at;
    u64 moved; /* since the latest report */
};

/* ---- The hub's entry ---- */

/* An edge may link again under its old name, so the name has the token. */
struct name_at_hub merge_name_at_hub(const struct link *l)
{
    struct name_at_hub name;

    (void)snprintf(name.text, sizeof name.text, "%.*s.%016" PRIx64,
                   (int)size_min(l->name.len, LINK_NAME_BYTES_MAX - 17), (const char *)l->name.at,
                   l->definition.token);
    return name;
}

/* `what` is CHECK, JOIN, ATTEND or LEAVE. */
static bool tell_hub(struct job *job, const struct link *l, struct link_connection *hub,
                     const char *what, str *reply)
{
    struct name_at_hub name = merge_name_at_hub(l);
    struct commands list = {0};
    struct buf layout = {0};

    merge_put_layout(job, l->keyspace, &layout);
    COMMANDS_ADD(&list, STR("Q.LINK"), STR("EDGE"), str_of(what), str_of(name.text),
                 buf_str(&layout), NUMBER_STR(l->definition.forget_after / NANOS_MS));
    buf_done(&layout);
    return link_send(hub, &list, l->definition.timeout, reply);
}

/* The changes that any replica of the hub has. */
static bool read_hub_dots(struct job *job, const struct link *l, struct link_connection *hub,
                          struct dots *out)
{
    str reply, whole, bytes;

    if (!tell_hub(job, l, hub, "CHECK", &reply)) return false;
    if (!resp_take_bulk(&reply, &whole, &bytes)) return job_reply_is_malformed(job);
    struct reader r = reader_of(bytes);
    return !dots_decode(&r, out) || job_reply_is_malformed(job);
}

/* While they had no link, both sides may have dropped what a merge of their common changes needs. */
static bool check_history(struct job *job, const struct link *l, struct link_connection *hub)
{
    struct dots theirs = {0};
    bool ok = read_hub_dots(job, l, hub, &theirs);

    for (u32 i = 0; ok && i < merge_partition_count(job, l->keyspace); i++) {
        struct ring_survey own;
        ok = merge_survey(job, l->keyspace, 0, i, &own) ||
             job_fail(job, "NOQUORUM no replica of a partition answers");
        dots_meet(&own.report.any, &theirs);
        if (own.report.any.count)
            ok = job_fail(job, FORGOTTEN ", which has ended: copy the keys that you need, drop the "
                                         "link and the keyspace, and link a new keyspace");
        ring_survey_done(&own);
    }
    dots_done(&theirs);
    return ok;
}

static bool check_data(struct job *job, const struct link *l)
{
    struct commands list = {0};
    u32 count;
    const struct core_definition *const *all = core_definitions(job_map(job), l->keyspace, &count);

    for (u32 i = 0; i < count; i++)
        if (all[i]->kind == CORE_HUB && !str_equal(core_str(&all[i]->name), l->name))
            return job_fail(job, "ERR the keyspace has a link to a hub already");
    struct link_connection *hub = link_connect(job, l, LINK_FOR_UPKEEP);
    bool is_new = hub && check_history(job, l, hub);
    link_release(hub);
    if (!is_new || l->definition.keeps) return is_new;
    COMMANDS_ADD(&list, STR("DBSIZE"));
    return job_send(job, l->keyspace, &list) &&
           (str_equal(job->replies, STR(":0\r\n")) ||
            job_fail(job, "ERR the keyspace has keys; with keep=yes they are merged into the hub, "
                          "where counters add up, also those of a restored copy"));
}

static bool attend(struct link_runner *r)
{
    struct job *job = &r->job;
    const struct core_keyspace *k = core_keyspace(job_map(job), r->link.keyspace);
    str reply;

    if (k && !merge_check_keyspace(job, k, false)) return false;
    if (tell_hub(job, &r->link, r->remote, "ATTEND", &reply)) return true;
    return link_refusal_is(job, MERGE_NO_LINK) && check_history(job, &r->link, r->remote) &&
           tell_hub(job, &r->link, r->remote, "JOIN", &reply);
}

/* A change counts as unsent until all replicas and all other edges of the hub have reported the change.
 * Some of those may be offline, so the hub is asked about such changes. */
static bool hub_has_all_changes(struct job *job, const struct link *l)
{
    struct dots unconfirmed = {0}, theirs = {0};
    bool ok = true;

    for (u32 i = 0; ok && i < merge_partition_count(job, l->keyspace); i++) {
        struct ring_survey own;
        ok = merge_survey(job, l->keyspace, l->made, i, &own);
        if (own.unsent || !dots_covers(&own.clock, &own.report.any))
            dots_join(&unconfirmed, &own.report.any);
        ring_survey_done(&own);
    }
    if (ok && unconfirmed.count) {
        struct link_connection *hub = link_connect(job, l, LINK_FOR_UPKEEP);
        ok = hub && read_hub_dots(job, l, hub, &theirs) && dots_covers(&theirs, &unconfirmed);
        link_release(hub);
    }
    dots_done(&unconfirmed);
    dots_done(&theirs);
    return ok;
}

/* A keyspace cannot be linked to its hub again, so unsent changes would never get there. If the hub has
 * forgotten the edge, a drop loses nothing more. */
static bool check_drop(struct job *job, struct link *l)
{
    nanos deadline = job_now(job) + DROP_PATIENCE;

    if (l->definition.phase != LINK_ACTIVE) return true;
    if (link_read_cursor(job, l) && str_begins(str_of(l->cursor.error), STR(FORGOTTEN)))
        return true;
    while (!hub_has_all_changes(job, l)) {
        if (job_now(job) >= deadline || !job_sleep(job, ROUND_PAUSE))
            return job_fail(job, "ERR the hub may lack writes of this edge, and would never get "
                                 "them after a drop; stop the writers and wait, or use FORCE");
    }
    return true;
}

static bool leave(struct job *job, const struct link *l, struct link_connection *hub)
{
    str reply;

    return tell_hub(job, l, hub, "LEAVE", &reply);
}

/* ---- Exchanges ---- */

static void take_reply(struct link_runner *r, struct partition_state *p, str reply)
{
    struct merge *m = r->state;

    if (ring_exchange_take_reply(&p->exchange, reply)) return;
    u64 moved = p->exchange.moved;
    if (ring_exchange_is_current(&p->exchange)) p->current_ms = p->round_ms;
    m->moved += moved;
    p->round_ms = 0;
    p->due_at = job_now(&r->job) + (moved ? 0 : ROUND_PAUSE);
}

static void put_request(const struct link_runner *r, u32 partition,
                        const struct ring_link_request *request, struct commands *out)
{
    struct name_at_hub name = merge_name_at_hub(&r->link);
    size_t piece = r->job.door->config->value_bytes_max; /* the hub has the same */
    struct buf words = {0};

    options_put(NULL, request->argv, request->argc, &words);
    struct resp_writer w = commands_begin(out, 5 + (words.len + piece - 1) / piece);
    resp_bulk_text(&w, "Q.LINK");
    resp_bulk_text(&w, "MERGE");
    resp_bulk_text(&w, name.text);
    resp_bulk_integer(&w, partition);
    resp_bulk_integer(&w, request->node);
    for (size_t at = 0; at < words.len; at += piece)
        resp_bulk(&w, str_from(buf_bytes(&words) + at, size_min(piece, words.len - at)));
    buf_done(&words);
}

/* Serves the partition's local requests. True: its next request is for the hub, and is in `out`. */
static bool advance(struct link_runner *r, u32 index, struct commands *out)
{
    struct partition_state *p = &((struct merge *)r->state)->partitions[index];

    if (!p->round_ms && job_now(&r->job) >= p->due_at) p->round_ms = job_time_ms(&r->job);
    while (p->round_ms) {
        struct ring_link_request request = ring_exchange_request(&p->exchange);
        struct buf reply = {0};
        if (request.side == RING_REMOTE) {
            put_request(r, index, &request, out);
            return true;
        }
        merge_ask_replicas(&r->job, r->link.keyspace, r->link.made, index, &request, &reply);
        take_reply(r, p, buf_str(&reply));
        buf_done(&reply);
    }
    return false;
}

static bool pause_until_due(struct link_runner *r)
{
    const struct merge *m = r->state;
    nanos at = m->report_at, now = job_now(&r->job);

    for (u32 i = 0; i < m->count; i++) at = u64_min(at, m->partitions[i].due_at);
    return job_sleep(&r->job, at > now ? at - now : 0);
}

/* The hub is silent while a large request is on its way. So each attempt gets twice the time. */
static bool send_pipeline(struct link_runner *r, struct commands *list, str *replies)
{
    bool is_large = list->bytes.len > LARGE_BYTES;
    u32 doublings = is_large ? (u32)u64_min(r->slow_sends, DOUBLINGS_MAX) : 0;
    bool ok = link_send(r->remote, list, r->link.definition.timeout << doublings, replies);

    if (is_large) r->slow_sends = ok ? 0 : r->slow_sends + 1;
    return ok;
}

static bool exchange(struct link_runner *r)
{
    struct merge *m = r->state;
    struct commands list = {0};
    u32 asked[PIPELINE_MAX], count = 0;
    str replies, whole, reply;

    for (u32 i = 0; i < m->count && count < PIPELINE_MAX && list.bytes.len < PIPELINE_BYTES; i++) {
        if (advance(r, m->next, &list)) asked[count++] = m->next;
        m->next = (m->next + 1) % m->count;
    }
    if (!count) return pause_until_due(r);
    if (!send_pipeline(r, &list, &replies)) return false;
    for (u32 i = 0; i < count; i++) {
        if (!resp_take_bulk(&replies, &whole, &reply)) return job_reply_is_malformed(&r->job);
        take_reply(r, &m->partitions[asked[i]], reply);
    }
    return true;
}

/* ---- The mode ---- */

static void put_problem(const struct link_runner *r, char error[JOB_ERROR_BYTES])
{
    const struct merge *m = r->state;

    error[0] = 0;
    if (r->slow_sends > 1)
        (void)snprintf(error, JOB_ERROR_BYTES,
                       LINK_ERROR "large changes do not reach the hub in time");
    for (u32 i = 0; i < m->count; i++) {
        const struct ring_exchange *x = &m->partitions[i].exchange;
        if (x->failed_rounds >= QUIET_FAILED_ROUNDS)
            (void)snprintf(
                error, JOB_ERROR_BYTES,
                LINK_ERROR
                "no replica of partition %u of %u serves the link; see `quorate status` %s",
                i + 1, m->count, x->failed_side == RING_LOCAL ? "here" : "at the hub");
    }
}

/* An edge whose disk or quota is full still sends its changes. */
static bool report(struct link_runner *r)
{
    struct merge *m = r->state;
    struct link_cursor next = r->link.cursor;
    i64 current_ms = INT64_MAX;

    if (!attend(r)) return false;
    if (!m->partitions) {
        m->count = merge_partition_count(&r->job, r->link.keyspace);
        m->partitions = mem_zalloc_array(m->count + 1, sizeof *m->partitions);
    }
    for (u32 i = 0; i < m->count; i++)
        if (m->partitions[i].current_ms < current_ms) current_ms = m->partitions[i].current_ms;
    if (m->count && current_ms > next.current_ms) next.current_ms = current_ms;
    next.stage = next.current_ms ? LINK_FOLLOWING : LINK_SCANNING;
    next.contact_ms = job_time_ms(&r->job);
    next.changes += m->moved;
    put_problem(r, next.error);
    links_of(r->job.door)->stats.changes += m->moved;
    m->moved = 0;
    m->report_at = job_now(&r->job) + REPORT_INTERVAL;
    return (link_commit(&r->job, &r->link, NULL, &next) || job_error_is(&r->job, "DISKFULL") ||
            job_error_is(&r->job, "OOM")) &&
           (r->link.definition.phase != LINK_STARTING ||
            link_define(&r->job, &r->link, LINK_ACTIVE));
}

static bool all_have_ended_a_round(const struct merge *m)
{
    for (u32 i = 0; i < m->count; i++)
        if (!m->partitions[i].due_at) return false;
    return true;
}

/* A step that succeeds resets the runner's count of failures. So the first step includes a round of
 * each partition, or a request that the hub always refuses would never be reported. */
static bool step(struct link_runner *r)
{
    const struct merge *m = r->state;

    do {
        if (!(job_now(&r->job) >= m->report_at ? report(r) : exchange(r))) return false;
    } while (!all_have_ended_a_round(m));
    return true;
}

static void free_state(void *state)
{
    struct merge *m = state;

    for (u32 i = 0; i < m->count; i++) ring_exchange_done(&m->partitions[i].exchange);
    mem_free(m->partitions);
}

const struct link_mode link_mode_merge = {.name = "merge",
                                          .kind = CORE_HUB,
                                          .state_bytes = sizeof(struct merge),
                                          .free_state = free_state,
                                          .check_keyspace = merge_check_keyspace,
                                          .check_data = check_data,
                                          .step = step,
                                          .check_drop = check_drop,
                                          .leave = leave,
                                          .count_unsent = merge_count_unsent};
