/* See cache.h. This file has the runner, which applies invalidations, and the loads. */
#include "feature/links/cache.h"

#include "base/mutant.h"
#include "feature/links/feature.h"
#include "feature/origins/origins.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"

#include <stdio.h>

#define ABSENT_TTL_US   ((u64)300 * 1000000) /* it only frees the row: the feed invalidates it, too */
#define INVALIDATED_MAX 256                  /* keys of one command */
#define SWEEP_SLICE     (100 * NANOS_MS)     /* between two fetches */

/* A load can have a write whose delivery the source has not logged yet, so the feed would not show
 * the loss of that write. A rollback breaks the runner's connection, but may leave no other trace. So
 * each new connection invalidates all keys. A partition can be flushed only a limited number of times,
 * so a sweep scans the keys. Leases come first, because a lease turns into a value. */
enum sweep_stage { SWEEP_ENTRIES, SWEEP_VALUES, SWEEP_DONE };

struct cache { /* link_runner.state */
    struct link_feed feed;
    enum sweep_stage sweep;
    struct buf scan_cursor; /* empty: the start */
};

bool cache_find_link(struct job *job, u32 keyspace, struct link *out)
{
    const struct core *map = job_map(job);
    const struct core_definition *d = map ? core_owning_link_of(map, keyspace) : NULL;

    *out = (struct link){0};
    return (d && d->kind == CORE_CACHE_LINK && link_init_stored(out, map, d) && out->owner.len) ||
           job_fail(job, "TRYAGAIN the keyspace's link is changing");
}

bool cache_attach_origin(struct job *job, u32 keyspace)
{
    struct origin_copy origin;
    bool ok = origin_copy_init(&origin, job_map(job), keyspace)
                  ? origin_configure(job, &origin.definition.settings)
                  : job_fail(job, "TRYAGAIN the keyspace's link is changing");

    origin_copy_done(&origin);
    return ok;
}

/* ---- Loads ---- */

static bool parse_as_origin(str text, struct origin_definition *out)
{
    struct link_definition d;
    struct problem problem;
    bool is_valid = link_parse(text, &d, &problem);

    *out = (struct origin_definition){
        .settings = {.type = ORIGIN_TYPE_LINKED, .miss_ttl_us = ABSENT_TTL_US, .prefix = STR("")},
        .options = d.options,
        .timeout = d.timeout};
    return is_valid;
}

/* If the key changes between the two commands, an invalidation follows. */
static bool load(struct job *job, const struct link *l, struct link_connection *remote,
                 struct origin_call *call)
{
    struct commands list = {0};
    str replies, whole, payload;
    i64 expire_ms;

    COMMANDS_ADD(&list, STR("PEXPIRETIME"), call->key);
    COMMANDS_ADD(&list, STR("DUMP"), call->key);
    if (!link_send(remote, &list, l->definition.timeout, &replies)) return false;
    if (!resp_take_number(replies, ':', &expire_ms, &replies)) return job_reply_is_malformed(job);
    if (str_equal(replies, STR("$-1\r\n"))) {
        call->status = 404;
        return true;
    }
    if (!resp_take_bulk(&replies, &whole, &payload)) return job_reply_is_malformed(job);
    if (payload.len + sizeof(u64) > job->door->config->value_bytes_max)
        return job_fail(job, "the value is larger than --value-max");
    buf_append_u64(&call->response, expire_ms > 0 ? (u64)expire_ms : 0);
    buf_append_str(&call->response, payload);
    call->status = 200;
    return true;
}

static bool load_key(struct job *job, u32 keyspace, struct origin_call *call)
{
    struct link l;
    struct link_connection *remote = cache_find_link(job, keyspace, &l)
                                         ? link_connect(job, &l, LINK_FOR_CLIENT)
                                         : NULL;

    if (!remote || !load(job, &l, remote, call)) /* a semicolon begins the advice of an error */
        (void)snprintf(call->error, sizeof call->error, "%.*s",
                       (int)size_min(strcspn(job->error, ";"), sizeof call->error - 1), job->error);
    link_release(remote);
    link_done(&l);
    return !job->is_cancelled;
}

const struct origin_source link_origin_source = {LINK_FMT, parse_as_origin, load_key};

/* ---- The runner ---- */

static bool flush(struct link_runner *r)
{
    struct commands list = {0};

    COMMANDS_ADD(&list, STR("FLUSHDB"));
    return job_send(&r->job, r->link.keyspace, &list);
}

/* The flush follows the restart of the feed, so each key that is loaded later gets its invalidations. */
static bool reset(struct link_runner *r, struct cache *c)
{
    struct link_cursor next = r->link.cursor;
    bool is_done;

    if (!link_send_guard(&r->job, &r->link) || !cache_attach_origin(&r->job, r->link.keyspace) ||
        !link_feed_backfill(r, &is_done) || !(MUTANT(cache_keeps_keys_after_loss) || flush(r)))
        return false;
    next.stage = LINK_FOLLOWING;
    r->scans = 0;
    c->sweep = SWEEP_DONE;
    return link_commit(&r->job, &r->link, NULL, &next);
}

/* An invalidation can be repeated, so it needs no transaction with the cursor. */
static bool invalidate(struct link_runner *r, str records, u64 *count)
{
    str words[1 + INVALIDATED_MAX] = {STR("Q.INVALIDATE")};
    struct commands list = {0};
    struct link_record record;
    bool flushes = false, ok = true;
    u32 used = 1;

    while (ok && records.len) {
        ok = link_record_take(&records, &record) ||
             job_fail(&r->job, LINK_ERROR "a record of the other cluster is malformed");
        if (!ok) break;
        ++*count;
        flushes |= !record.key.at;
        if (record.key.len && record.key.len <= ORIGIN_KEY_BYTES_MAX &&
            !str_equal(record.key, used > 1 ? words[used - 1] : STR("")))
            words[used++] = record.key;
        if (used == 1 || (records.len && used < ARRAY_LEN(words))) continue;
        commands_add(&list, words, used);
        used = 1;
    }
    if (ok && flushes) ok = flush(r);
    if (ok && !flushes && list.count) ok = job_send(&r->job, r->link.keyspace, &list);
    commands_done(&list);
    return ok;
}

/* A node of an earlier release refuses the scan of the entries. */
static bool sweep_page(struct link_runner *r, struct cache *c)
{
    struct job *job = &r->job;
    struct commands list = {0};
    str rest, whole, next;
    i64 count;

    COMMANDS_ADD(&list, STR("SELECT"),
                 NUMBER_STR(c->sweep == SWEEP_ENTRIES ? ORIGIN_DB_ENTRIES : 0));
    COMMANDS_ADD(&list, STR("SCAN"), c->scan_cursor.len ? buf_str(&c->scan_cursor) : STR("0"),
                 STR("COUNT"), NUMBER_STR(INVALIDATED_MAX));
    COMMANDS_ADD(&list, STR("SELECT"), STR("0"));
    if (!job_send(job, r->link.keyspace, &list)) {
        if (!job_error_is(job, "ERR a keyspace with an origin reserves")) return false;
        c->sweep = SWEEP_DONE;
        return flush(r);
    }
    rest = job->replies;
    if (!str_take_prefix(&rest, STR("+OK\r\n*2\r\n")) || !resp_take_bulk(&rest, &whole, &next) ||
        !resp_take_number(str_from(rest.at, resp_value_length(rest)), '*', &count, &rest))
        return job_reply_is_malformed(job);
    buf_clear(&c->scan_cursor);
    buf_append_str(&c->scan_cursor, next);
    if (str_equal(next, STR("0"))) c->sweep++;
    if (!count) return true;
    struct resp_writer w = commands_begin(&list, 1 + (size_t)count);
    resp_bulk_text(&w, "Q.INVALIDATE");
    buf_append_str(w.out, rest);
    return job_send(job, r->link.keyspace, &list);
}

static bool continue_sweep(struct link_runner *r, struct cache *c)
{
    nanos end = job_now(&r->job) + SWEEP_SLICE;

    while (c->sweep != SWEEP_DONE && job_now(&r->job) < end)
        if (!sweep_page(r, c)) return false;
    return true;
}

/* The sweep follows a fetch, so offline=serve keeps the keys while the source does not answer. */
static bool follow(struct link_runner *r, struct cache *c)
{
    struct link *l = &r->link;
    struct change_place upto;
    struct buf records = {0};
    u64 count = 0;

    if (l->definition.phase == LINK_STARTING) return link_define(&r->job, l, LINK_ACTIVE);
    bool may_wait = c->sweep == SWEEP_DONE;
    bool ok = link_feed_fetch(r, &c->feed, l->cursor.place, may_wait, &upto, &records) &&
              invalidate(r, buf_str(&records), &count);
    buf_done(&records);
    if (!ok || !continue_sweep(r, c)) return false;
    links_of(r->job.door)->stats.changes += count;
    struct link_cursor next = link_feed_advance(r, &c->feed, upto, count);
    if (c->sweep != SWEEP_DONE) next.current_ms = l->cursor.current_ms;
    return link_commit(&r->job, l, NULL, &next);
}

static bool step(struct link_runner *r)
{
    struct cache *c = r->state;
    struct link_cursor next;

    if (r->link.cursor.stage == LINK_UNSUBSCRIBED)
        return link_feed_begin_scan(r, &c->feed, "KEYS", &next) &&
               link_commit(&r->job, &r->link, NULL, &next);
    return (r->link.cursor.stage == LINK_SCANNING ? reset(r, c) : follow(r, c)) ||
           link_feed_recover(r);
}

/* ---- The mode ---- */

static void free_state(void *state) { buf_done(&((struct cache *)state)->scan_cursor); }

static bool check_data(struct job *job, const struct link *l)
{
    i64 keys;

    return link_feed_check_no_consumers(job, l->keyspace) &&
           link_count_keys(job, l->keyspace, 0, &keys) &&
           (!keys || job_fail(job, "ERR a cache needs an empty keyspace"));
}

/* The partitions take the empty key for no key of an origin, and would answer nil. */
static bool names_empty_key(const struct call *call)
{
    struct key_walk k = command_keys(call->command, call->argv, call->argc);

    for (u32 at; command_next_key(&k, &at);)
        if (!call->argv[at].len) return true;
    return false;
}

static enum policy_verdict intercept(struct call *call, const struct core_definition *d,
                                     struct resp_writer *error)
{
    bool is_queued = redis_transaction_is_open(call->client) &&
                     !(call->command->flags & CMD_AT_ONCE);

    if (!link_uses_keys(call)) return POLICY_RUN;
    if (link_phase_of(d) != LINK_ACTIVE)
        return policy_refuse(error, "TRYAGAIN the keyspace's link is changing; nothing was done");
    if (command_has_keys(call->command) && names_empty_key(call))
        return policy_refuse(error, "ERR a cache has no empty key");
    if (is_queued) return POLICY_RUN;
    return cache_is_write(call) ? cache_forward_write(call, error)
                                : cache_admit_read(call, d, error);
}

const struct link_mode link_mode_cache = {.name = "cache",
                                          .kind = CORE_CACHE_LINK,
                                          .state_bytes = sizeof(struct cache),
                                          .free_state = free_state,
                                          .check_keyspace = link_feed_check_keyspace,
                                          .check_data = check_data,
                                          .step = step,
                                          .leave = link_feed_leave,
                                          .intercept = intercept};
