/* See feed.h. */
#include "feature/links/feed.h"

#include "base/escape.h"
#include "base/mutant.h"
#include "feature/consumers/consumer.h"
#include "frontend/redis/door_state.h"
#include "model/kv/redis/subscription_commands.h"

#include <stdio.h>

#define FETCH_COUNT_MAX   1000
#define FETCH_WAIT_MS     1000
#define PROBE_INTERVAL    (900 * NANOS_MS)
#define ACKNOWLEDGE_BYTES (128 * KIB)
#define SCAN_PAUSE_MIN    (50 * NANOS_MS)
#define SCAN_PROBES_MAX   64
#define QUIET_SCANS       3 /* unfinished ones in a row, before the cursor reports them */
#define LOST              "TOOLATE "
#define DELIVERY_LEVEL    4
#define ROLLED_BACK       "the source has returned to an earlier state"
#define SCANS_FAIL        LINK_ERROR "no scan completes: "
#define RESUBSCRIBES      "the source's backfill number is far ahead of the link's"

static bool fail_malformed(struct job *job)
{
    return job_fail(job, LINK_ERROR "a reply of the other cluster is malformed");
}

static bool take_place(str *rest, struct change_place *out)
{
    str whole, text;

    return resp_take_bulk(rest, &whole, &text) && change_place_parse(text, out);
}

/* A null leaves out->at NULL. */
static bool take_optional_bulk(str *rest, str *out)
{
    str whole, behind;
    i64 length;

    *out = (str){0};
    if (!resp_take_number(*rest, '$', &length, &behind)) return false;
    if (length >= 0) return resp_take_bulk(rest, &whole, out);
    *rest = behind;
    return true;
}

bool link_record_take(str *rest, struct link_record *out)
{
    i64 count, backfill = 0;
    str whole, before;
    bool is_whole = resp_take_number(*rest, '*', &count, rest) && count == 6 &&
                    take_place(rest, &out->place) && resp_take_bulk(rest, &whole, &out->event) &&
                    take_optional_bulk(rest, &out->key) && take_optional_bulk(rest, &before) &&
                    take_optional_bulk(rest, &out->bytes) &&
                    resp_take_number(*rest, ':', &backfill, rest);

    out->backfill = (u32)backfill;
    return is_whole;
}

/* The feed of a cache tells what it has loaded, and not what its origin has. */
bool link_feed_check_keyspace(struct job *job, const struct core_keyspace *k, bool is_source)
{
    const struct core_definition *origin = core_origin_of(job_map(job), k->id);

    if (!core_engine_traits(k)->has_leader)
        return job_fail(job, "ERR this mode needs linearizable keyspaces with leader=yes");
    if (is_source && origin)
        return job_fail(job, "ERR a cache cannot be the source of a link; link to its origin");
    return is_source || !k->settings[CORE_FENCE] ||
           job_fail(job, "ERR a link cannot write a keyspace with require-fence");
}

bool link_feed_check_no_consumers(struct job *job, u32 keyspace)
{
    u32 count;
    const struct core_definition *const *all = core_definitions(job_map(job), keyspace, &count);

    for (u32 i = 0; i < count; i++)
        if (is_consumer_kind(all[i]->kind))
            return job_fail(
                job, "ERR the consumer '%.*s' writes the keyspace, which a link makes read-only",
                STR_ARG(core_str(&all[i]->name)));
    return true;
}

/* ---- Requests ---- */

void link_feed_put_subscribe(u64 token, u64 backlog, const char *records, struct commands *out)
{
    struct link_id id = link_id_of(token);

    COMMANDS_ADD(out, STR("Q.FEED"), STR("SUBSCRIBE"), str_of(id.text), STR(""), STR("BACKLOG"),
                 NUMBER_STR(backlog), STR("OVERFLOW"), STR("DROP"), STR("RECORD"), str_of(records));
}

static bool ask(const struct link *l, struct link_connection *remote, const char *verb, str *reply)
{
    struct link_id id = link_id_of(l->definition.token);
    struct commands list = {0};

    COMMANDS_ADD(&list, STR("Q.FEED"), str_of(verb), str_of(id.text));
    return link_send(remote, &list, l->definition.timeout, reply);
}

bool link_feed_leave(struct job *job, const struct link *l, struct link_connection *remote)
{
    str reply;

    (void)job;
    return ask(l, remote, "UNSUBSCRIBE", &reply);
}

bool link_feed_barrier(struct job *job, const struct link *l, struct link_connection *remote,
                       struct change_place *out)
{
    str reply;

    return ask(l, remote, "BARRIER", &reply) && (take_place(&reply, out) || fail_malformed(job));
}

/* ---- The source's history ---- */

/* A mirror with a complete copy may have data that its source has lost. */
static bool has_copy(const struct link *l)
{
    return l->definition.mode->kind == CORE_MIRROR &&
           (l->definition.phase > LINK_STARTING || l->cursor.applied.hlc);
}

/* Explains a refusal after which a scan could delete the last copy of some keys. Returns false. */
static bool explain_source_loss(struct job *job)
{
    bool is_rolled_back = job_error_is(job, LOST ROLLED_BACK);

    return (is_rolled_back || link_refusal_is(job, "NOFEED")) &&
           job_fail(job,
                    LINK_ERROR "%s, and may lack data that the mirror has; promote the mirror with "
                               "--force, or link it again with replace=yes",
                    is_rolled_back ? ROLLED_BACK : "the source lacks the subscription");
}

static bool logs_deliveries(const struct link_connection *remote)
{
    return link_greeting_of(remote)->level >= DELIVERY_LEVEL;
}

/* A source that has returned to a lower format level refuses the option itself. */
static bool deliver(struct job *job, const struct link *l, struct link_connection *remote,
                    struct change_place upto)
{
    struct link_id id = link_id_of(l->definition.token);
    char previous[CHANGE_PLACE_TEXT], next[CHANGE_PLACE_TEXT];
    struct commands list = {0};
    str reply;

    COMMANDS_ADD(&list, STR("Q.FEED"), STR("ACK"), str_of(id.text), STR("0"), STR("DELIVERED"),
                 change_place_print(&l->cursor.delivered, previous),
                 change_place_print(&upto, next));
    if (link_send(remote, &list, l->definition.timeout, &reply)) return true;
    bool is_downgraded = !logs_deliveries(remote) && link_refusal_is(job, "ERR");
    return (is_downgraded || link_refusal_is(job, KV_IS_ROLLED_BACK)) &&
           link_feed_lose(job, ROLLED_BACK);
}

bool link_feed_check_history(struct job *job, const struct link *l, struct link_connection *remote)
{
    str reply;
    bool is_intact = l->cursor.delivered.hlc ? deliver(job, l, remote, l->cursor.delivered)
                                             : ask(l, remote, "BARRIER", &reply);

    return is_intact || explain_source_loss(job);
}

/* A mirror logs each batch before it applies the batch. A cache holds no only copy, so it saves the
 * round trip until it is about to report that it has caught up. */
static bool log_delivery(struct link_runner *r, struct link_feed *f, struct change_place upto)
{
    const struct link *l = &r->link;

    if (f->is_delivered || (l->definition.mode->kind != CORE_MIRROR && !f->barrier_ms)) return true;
    if (logs_deliveries(r->remote) || l->cursor.delivered.hlc) {
        if (!deliver(&r->job, l, r->remote, upto)) return false;
        f->delivered = upto;
        f->is_delivered = true;
    }
    return true;
}

/* ---- Scans ---- */

static bool ask_backfill(struct link_runner *r, u32 number, bool restarts, i64 *state)
{
    struct link_id id = link_id_of(r->link.definition.token);
    const str words[] = {STR("Q.FEED"), STR("BACKFILL"), str_of(id.text), NUMBER_STR(number),
                         STR("RESTART")};
    struct commands list = {0};
    str reply;

    commands_add(&list, words, restarts ? 5 : 4);
    return link_send(r->remote, &list, r->link.definition.timeout, &reply) &&
           (resp_take_number(reply, ':', state, &reply) || fail_malformed(&r->job));
}

/* A cursor that went back in time does not know the source's latest backfill. A scan with that number
 * would get no keys, and the source refuses only lower numbers. Another client can set any number, so
 * a long search ends the subscription, and the next attempt subscribes again. */
static bool find_latest_scan(struct link_runner *r, u32 *number)
{
    i64 state;

    *number += !*number;
    for (u32 i = 0; i < SCAN_PROBES_MAX; i++, ++*number) {
        if (!ask_backfill(r, *number, false, &state)) return false;
        if (state != BACKFILL_BROKEN) return true;
    }
    struct link_cursor next = r->link.cursor;
    next.stage = LINK_UNSUBSCRIBED;
    (void)snprintf(next.scan_reason, sizeof next.scan_reason, RESUBSCRIBES);
    return link_commit(&r->job, &r->link, NULL, &next) &&
           link_feed_leave(&r->job, &r->link, r->remote) &&
           job_fail(&r->job, "TRYAGAIN " RESUBSCRIBES);
}

/* A mirror with a copy replaces only a subscription that find_latest_scan has ended. */
static bool may_subscribe(const struct link *l)
{
    return !has_copy(l) ||
           (l->cursor.stage == LINK_UNSUBSCRIBED && !strcmp(l->cursor.scan_reason, RESUBSCRIBES));
}

/* Each scan uses up one of a partition's ids for emptied databases, so failing scans slow down. */
bool link_feed_begin_scan(struct link_runner *r, struct link_feed *f, const char *records,
                          struct link_cursor *next)
{
    const struct link_definition *d = &r->link.definition;
    struct commands list = {0};
    str reply;

    if (r->scans && !job_sleep(&r->job, SCAN_PAUSE_MIN << u64_min(r->scans, 8))) return false;
    if (may_subscribe(&r->link))
        r->link.cursor.delivered = (struct change_place){0};
    else if (!link_feed_check_history(&r->job, &r->link, r->remote))
        return false;
    bool was_subscribed = r->link.cursor.scan || ask(&r->link, r->remote, "BARRIER", &reply);
    if (!was_subscribed && !link_refusal_is(&r->job, "NOFEED")) return false;
    link_feed_put_subscribe(d->token, d->backlog, records, &list);
    if (!link_send(r->remote, &list, d->timeout, &reply)) return false;
    r->scans++;
    links_of(r->job.door)->stats.scans++;
    *f = (struct link_feed){.contact_ms = job_time_ms(&r->job)};
    *next = link_feed_advance(r, f, (struct change_place){0}, 0);
    next->stage = LINK_SCANNING;
    if (was_subscribed && !find_latest_scan(r, &next->scan)) return false;
    next->scan++;
    return true;
}

static void put_acknowledgement(struct link_runner *r, struct link_feed *f, struct commands *out)
{
    struct link_id id = link_id_of(r->link.definition.token);
    const struct link_cursor *cursor = &r->link.cursor;
    char place[CHANGE_PLACE_TEXT];

    COMMANDS_ADD(out, STR("Q.FEED"), STR("ACK"), str_of(id.text),
                 change_place_print(&cursor->place, place));
    f->acknowledged = cursor->place;
    f->acknowledged_at = job_now(&r->job);
    f->unacknowledged_bytes = 0;
}

bool link_feed_backfill(struct link_runner *r, bool *is_done)
{
    i64 state;

    if (!ask_backfill(r, r->link.cursor.scan, true, &state)) return false;
    *is_done = state == BACKFILL_DONE;
    return state != BACKFILL_BROKEN ||
           link_feed_lose(&r->job, "partitions of the source were merged during the scan");
}

/* ---- The lag ---- */

/* Of the partition that has the most. */
static u64 backlog_in(str subscriptions, const struct link *l)
{
    struct link_id id = link_id_of(l->definition.token);
    str rest = STR("");
    i64 count;

    (void)resp_take_number(subscriptions, '*', &count, &rest);
    for (struct listed_subscription s; kv_take_listed_subscription(&rest, &s);)
        if (str_begins(s.name, str_from(id.text, LINK_SUBSCRIPTION_SHOWN))) return (u64)s.backlog;
    return 0;
}

/* The copy is as current as the time of the question, once the cursor has reached the answer. So the
 * lag needs no common clock. */
static bool probe(struct link_runner *r, struct link_feed *f)
{
    const struct link *l = &r->link;
    i64 asked_ms = job_time_ms(&r->job);
    struct commands list = {0};
    struct change_place barrier;
    str reply;

    f->probed_at = job_now(&r->job);
    if (!link_feed_barrier(&r->job, l, r->remote, &barrier)) return false;
    if (!f->barrier_ms) {
        f->barrier = barrier;
        f->barrier_ms = asked_ms;
    }
    f->unsent_bytes = 0;
    if (change_place_compare(&barrier, &l->cursor.place) <= 0) return true;
    COMMANDS_ADD(&list, STR("Q.FEED"), STR("SUBSCRIPTIONS"));
    if (!link_send(r->remote, &list, l->definition.timeout, &reply)) return false;
    f->unsent_bytes = backlog_in(reply, l);
    return true;
}

/* A fetch does not end the failure of scans, or that of a switch. */
static bool keeps_error(const struct link *l)
{
    if (l->cursor.stage == LINK_FOLLOWING) return l->definition.phase == LINK_SWITCHING;
    return str_begins(str_of(l->cursor.error), STR(SCANS_FAIL));
}

struct link_cursor link_feed_advance(struct link_runner *r, struct link_feed *f,
                                     struct change_place place, u64 changes)
{
    struct link_cursor next = r->link.cursor;

    next.place = place;
    if (next.stage == LINK_FOLLOWING) next.applied = place;
    if (change_place_compare(&f->delivered, &next.delivered) > 0) next.delivered = f->delivered;
    next.changes += changes;
    next.contact_ms = f->contact_ms;
    next.unsent_bytes = f->unsent_bytes;
    next.other_keys = (u64)link_greeting_of(r->remote)->other_keys;
    if (!keeps_error(&r->link)) next.error[0] = 0;
    if (f->barrier_ms && next.stage == LINK_FOLLOWING &&
        change_place_compare(&place, &f->barrier) >= 0) {
        next.current_ms = f->barrier_ms;
        f->barrier_ms = 0;
    }
    return next;
}

/* ---- Records ---- */

/* A backfill goes on only while the backlog is short. */
static bool owes_acknowledgement(const struct link_runner *r, const struct link_feed *f)
{
    const struct link_cursor *cursor = &r->link.cursor;

    if (change_place_compare(&cursor->place, &f->acknowledged) <= 0) return false;
    return cursor->stage == LINK_SCANNING || !f->acknowledged_at ||
           f->unacknowledged_bytes >= ACKNOWLEDGE_BYTES ||
           (f->unacknowledged_bytes && job_now(&r->job) >= f->acknowledged_at + NANOS_SEC);
}

static bool fetch_once(struct link_runner *r, struct link_feed *f, struct change_place after,
                       bool may_wait, str *reply)
{
    const struct link_definition *d = &r->link.definition;
    struct link_id id = link_id_of(d->token);
    struct commands list = {0};
    char place[CHANGE_PLACE_TEXT];
    str words[] = {STR("Q.FEED"),   STR("FETCH"),
                   str_of(id.text), change_place_print(&after, place),
                   STR("COUNT"),    NUMBER_STR(f->fetch_count),
                   STR("BLOCK"),    NUMBER_STR(FETCH_WAIT_MS),
                   STR("SCAN"),     NUMBER_STR(r->link.cursor.scan)};
    bool acknowledges = owes_acknowledgement(r, f);

    if (acknowledges) put_acknowledgement(r, f, &list);
    if (!may_wait) memcpy(&words[6], &words[8], 2 * sizeof *words); /* SCAN replaces BLOCK */
    commands_add(&list, words, 6 + (may_wait ? 2u : 0) + (f->omits_scan ? 0 : 2u));
    if (!link_send(r->remote, &list, d->timeout + FETCH_WAIT_MS * NANOS_MS, reply)) return false;
    size_t skipped = acknowledges ? resp_value_length(*reply) : 0;
    *reply = str_from(reply->at + skipped, reply->len - skipped);
    return true;
}

bool link_feed_fetch(struct link_runner *r, struct link_feed *f, struct change_place after,
                     bool may_wait, struct change_place *upto, struct buf *records)
{
    i64 count;
    str reply;

    if (!after.hlc) after.nth = 1; /* a fetch from position 0 reports no gap */
    if (!f->probed_at || job_now(&r->job) >= f->probed_at + PROBE_INTERVAL) {
        may_wait &= f->probed_at != 0; /* a new connection looks for a rollback at once */
        if (!probe(r, f)) return false;
        may_wait &= r->link.cursor.current_ms && !r->link.cursor.error[0]; /* report at once */
    }
    f->fetch_count = f->fetch_count ? (u32)u64_min(f->fetch_count + 1, FETCH_COUNT_MAX)
                                    : FETCH_COUNT_MAX;
    while (!fetch_once(r, f, after, may_wait, &reply)) {
        if (!f->omits_scan && link_refusal_is(&r->job, "ERR syntax error")) {
            f->omits_scan = true;
            continue;
        }
        if (!link_refusal_is(&r->job, "TOOBIG")) return false;
        if (f->fetch_count == 1)
            return link_feed_lose(&r->job, "a transaction of the source does not fit one reply");
        f->fetch_count /= 2;
    }
    f->contact_ms = job_time_ms(&r->job);
    if (!resp_take_number(reply, '*', &count, &reply) || !take_place(&reply, upto) ||
        !resp_take_number(reply, '*', &count, &reply))
        return fail_malformed(&r->job);
    buf_append_str(records, reply);
    f->unacknowledged_bytes += reply.len;
    f->is_delivered &= !reply.len;
    return log_delivery(r, f, *upto);
}

/* ---- Losses ---- */

bool link_feed_lose(struct job *job, const char *reason)
{
    return job_fail(job, LOST "%s", reason);
}

static bool skip_loss(struct link_runner *r)
{
    struct link_cursor next = r->link.cursor;

    return link_feed_barrier(&r->job, &r->link, r->remote, &next.place) &&
           link_commit(&r->job, &r->link, NULL, &next);
}

/* The cursor gives up its position before anybody subscribes again. A new subscription would accept
 * the old position, and hide the gap. */
bool link_feed_recover(struct link_runner *r)
{
    struct job *job = &r->job;
    struct link_cursor next = r->link.cursor;
    struct buf reason = {0};

    if (link_refusal_is(job, LOST) && MUTANT(link_skips_lost_changes)) return skip_loss(r);
    if (has_copy(&r->link)) (void)explain_source_loss(job);
    if (link_refusal_is(job, KV_FETCH_HAS_GAP))
        (void)link_feed_lose(job, "the source has freed changes that this cluster lacks");
    if (link_refusal_is(job, LOST)) (void)link_feed_lose(job, "the source's backlog was full");
    if (link_refusal_is(job, "NOFEED")) (void)link_feed_lose(job, "the subscription was removed");
    if (!job_error_is(job, LOST)) return false;
    next.stage = LINK_UNSUBSCRIBED;
    (void)snprintf(next.scan_reason, sizeof next.scan_reason, "%s", job->error + strlen(LOST));
    if (r->scans >= QUIET_SCANS)
        (void)snprintf(next.error, sizeof next.error, SCANS_FAIL "%.300s", next.scan_reason);
    if (!link_commit(job, &r->link, NULL, &next)) return false;
    escape_word(&reason, str_of(next.scan_reason));
    env_log(job->door->env, LOG_WARN, "a link has lost its position link=%.*s reason=%.*s",
            STR_ARG(r->link.name), STR_ARG(buf_str(&reason)));
    buf_done(&reason);
    return true;
}
