#include "verify/check/etcd/check.h"

#include "base/testing/test.h"

#include <string.h>

#define EVERYTHING ((struct etcd_span){STR("\0"), STR("\0")})

/* Each request takes 1 ms and starts after the one before it, unless the test says otherwise. */
struct story {
    struct etcd_history history;
    nanos now;
    u64 log_gain_ppm;
};

static void begin(struct story *s)
{
    etcd_history_init(&s->history);
    s->now = NANOS_SEC;
    s->log_gain_ppm = 0;
}

/* `expected` is a part of the violation, or NULL if the history is right. */
static void expect(struct story *s, const char *expected)
{
    const struct etcd_check_options options = {.floor_wait = 150 * NANOS_MS,
                                               .log_gain_ppm = s->log_gain_ppm};
    u64 coverage[ETCD_COVERED_COUNT] = {0};
    struct findings f;

    findings_init(&f);
    etcd_check(&s->history, &options, &f, coverage);
    buf_append_u8(&f.text, 0);
    const char *text = (const char *)buf_bytes(&f.text);
    if (expected ? !strstr(text, expected) : f.violations > 0)
        fail_msg("expected '%s', got '%s'", expected ? expected : "", text);
    findings_done(&f);
}

static void end(struct story *s) { etcd_history_done(&s->history); }

static struct etcd_record *call(struct story *s, struct etcd_record request,
                                enum etcd_result result, i64 revision)
{
    request.endpoint = ETCD_BOOTS_PER_NODE;
    request.invoked = s->now += NANOS_MS;
    struct etcd_record *r = etcd_history_add(&s->history, &request);
    r->result = result;
    r->revision = revision;
    if (result != ETCD_RESULT_UNKNOWN) r->returned = s->now += NANOS_MS;
    return r;
}

static struct etcd_step put_step(const char *key, const char *value)
{
    return (struct etcd_step){
        .kind = ETCD_STEP_PUT, .span.key = str_of(key), .value = str_of(value)};
}

static struct etcd_record *run(struct story *s, struct etcd_step step, i64 revision,
                               const char *reply)
{
    bool wrote = strstr(reply, "put(") || strstr(reply, "delete(1");
    struct etcd_record request = {.step = step, .reply = str_of(reply), .wrote = wrote};
    return call(s, request, revision ? ETCD_RESULT_OK : ETCD_RESULT_UNKNOWN, revision);
}

/* Revision 0: the result is unknown. */
static struct etcd_record *put(struct story *s, const char *key, const char *value, i64 revision)
{
    return run(s, put_step(key, value), revision, revision ? "put(0)" : "");
}

static struct etcd_record *get(struct story *s, const char *key, i64 revision, const char *reply)
{
    return run(s, (struct etcd_step){.span.key = str_of(key)}, revision, reply);
}

static struct etcd_record *lease_call(struct story *s, enum etcd_method method, i64 lease,
                                      i64 revision)
{
    bool promises = method == ETCD_METHOD_GRANT || method == ETCD_METHOD_RENEW;
    struct etcd_record request = {.method = method, .lease = lease, .ttl_sec = promises ? 2 : 0};
    if (method == ETCD_METHOD_LOCK) request.lock = STR("l");
    return call(s, request, ETCD_RESULT_OK, revision);
}

static void compact(struct story *s, i64 at, i64 revision)
{
    call(s, (struct etcd_record){.method = ETCD_METHOD_COMPACT, .compact_revision = at},
         ETCD_RESULT_OK, revision);
}

static struct etcd_notice *notice(struct story *s, struct etcd_watch_record *w,
                                  enum etcd_notice_kind kind, i64 revision)
{
    struct etcd_notice n = {.kind = kind, .revision = revision};

    if (kind == ETCD_NOTICE_CREATED) n.asked = s->now += NANOS_MS;
    n.received = s->now += NANOS_MS;
    etcd_history_add_notice(w, &n);
    return &w->notices[w->notice_count - 1];
}

static struct etcd_watch_record *watch(struct story *s, i64 start, i64 revision)
{
    struct etcd_watch_record request = {
        .endpoint = ETCD_BOOTS_PER_NODE, .span = EVERYTHING, .start_revision = start};
    struct etcd_watch_record *w = etcd_history_add_watch(&s->history, &request);

    notice(s, w, ETCD_NOTICE_CREATED, revision);
    return w;
}

/* The creation of a key, or its deletion if `value` is NULL. */
static struct etcd_change *event(struct story *s, struct etcd_watch_record *w, const char *key,
                                 const char *value, i64 revision)
{
    struct etcd_notice *n = notice(s, w, ETCD_NOTICE_EVENTS, revision);

    n->events = etcd_history_alloc(&s->history, 1, sizeof *n->events);
    n->event_count = 1;
    n->events->is_delete = !value;
    n->events->kv = value ? (struct etcd_kv){str_of(key), str_of(value), revision, revision, 1, 0}
                          : (struct etcd_kv){.key = str_of(key), .mod_revision = revision};
    return n->events;
}

TEST(etcd_check, a_read_must_show_its_revision)
{
    struct story s;

    begin(&s);
    put(&s, "a", "x", 2);
    put(&s, "a", "y", 3);
    struct etcd_record *r = get(&s, "a", 3, "range(1 a=y@2,3,2,0)");
    expect(&s, NULL);
    r->reply = STR("range(1 a=x@2,2,1,0)");
    expect(&s, "differs from the model");
    r->step.revision = 2;
    expect(&s, NULL);
    end(&s);
}

TEST(etcd_check, ranges_sort_filter_and_count)
{
    struct story s;
    struct etcd_step range = {.span = EVERYTHING,
                              .sort_by = ETCD_FIELD_CREATE,
                              .descending = true,
                              .create_max = 3,
                              .limit = 1,
                              .keys_only = true};

    begin(&s);
    put(&s, "b", "x", 2);
    put(&s, "a", "y", 3);
    put(&s, "c", "z", 4);
    run(&s, range, 4, "range(3+ a=@3,3,1,0)");
    expect(&s, NULL);
    end(&s);
}

TEST(etcd_check, revisions_are_dense_unique_and_in_real_time_order)
{
    struct story s;

    begin(&s);
    struct etcd_record *first = put(&s, "a", "x", 2), *second = put(&s, "b", "y", 2);
    expect(&s, "which was taken");
    second->revision = 4;
    expect(&s, "shows revision 3");
    first->revision = 3, second->revision = 2;
    expect(&s, "had seen before");
    first->returned = second->returned;
    expect(&s, NULL);
    end(&s);
}

TEST(etcd_check, only_a_slow_serializable_read_or_another_endpoint_may_go_back)
{
    struct story s;

    begin(&s);
    put(&s, "a", "x", 2);
    struct etcd_record *r = get(&s, "a", 1, "range(0)");
    r->endpoint = 2 * ETCD_BOOTS_PER_NODE;
    expect(&s, "which an endpoint had told");
    r->step.serializable = true;
    expect(&s, NULL);
    r->endpoint = ETCD_BOOTS_PER_NODE + 1; /* after a restart */
    expect(&s, "which its endpoint had told");
    r->returned += 150 * NANOS_MS;
    expect(&s, NULL);
    watch(&s, 0, 1);
    expect(&s, "a watch is behind revision 2");
    end(&s);
}

TEST(etcd_check, a_nested_compare_sees_the_state_before_the_request)
{
    struct story s;
    struct etcd_condition is_missing = {.span.key = STR("a"), .field = ETCD_FIELD_VERSION};
    struct etcd_step steps[] = {
        put_step("a", "x"),
        {.kind = ETCD_STEP_TXN, .conditions = &is_missing, .condition_count = 1},
        {.span.key = STR("a")}};
    struct etcd_step txn = {.kind = ETCD_STEP_TXN, .success = {steps, 3}};

    begin(&s);
    struct etcd_record *r = run(&s, txn, 2, "txn(1 put(0) txn(1) range(1 a=x@2,2,1,0))");
    expect(&s, NULL);
    r->reply = STR("txn(1 put(0) txn(0) range(1 a=x@2,2,1,0))");
    expect(&s, "differs from the model");
    end(&s);
}

TEST(etcd_check, an_unknown_write_takes_effect_once_and_a_refused_one_never)
{
    struct story s;

    begin(&s);
    struct etcd_watch_record *w = watch(&s, 0, 1);
    struct etcd_record *r = put(&s, "a", "x", 0);
    put(&s, "b", "y", 0);
    event(&s, w, "a", "x", 2);
    expect(&s, NULL);
    r->result = ETCD_RESULT_REFUSED;
    expect(&s, "explains revision 2");
    r->result = ETCD_RESULT_UNKNOWN;
    struct etcd_change *again = event(&s, w, "a", "x", 3);
    again->kv.create_revision = 2, again->kv.version = 2;
    expect(&s, "explains revision 3");
    end(&s);
}

TEST(etcd_check, compaction_refuses_exactly_the_older_revisions)
{
    struct story s;

    begin(&s);
    put(&s, "a", "x", 2);
    put(&s, "b", "y", 3);
    compact(&s, 3, 3);
    struct etcd_record *r = get(&s, "a", 3, "range(1 a=x@2,2,1,0)");
    r->step.revision = 2;
    expect(&s, "after its compaction");
    r->result = ETCD_RESULT_COMPACTED;
    expect(&s, NULL);
    r->step.revision = 3;
    expect(&s, "justifies an error");
    r->result = ETCD_RESULT_FUTURE;
    expect(&s, "justifies an error");
    r->step.revision = 4;
    expect(&s, NULL);

    struct etcd_watch_record *w = watch(&s, 2, 3);
    notice(&s, w, ETCD_NOTICE_COMPACTED, 3);
    expect(&s, NULL);
    w->start_revision = 3;
    expect(&s, "is not compacted");
    end(&s);
}

TEST(etcd_check, a_watch_neither_skips_nor_repeats)
{
    struct story s;

    begin(&s);
    put(&s, "a", "x", 2);
    put(&s, "b", "y", 3);
    struct etcd_watch_record *w = watch(&s, 3, 3);
    event(&s, w, "b", "y", 3);
    expect(&s, NULL);
    w->start_revision = 2;
    expect(&s, "instead of put a=x");
    w->start_revision = 4;
    expect(&s, "was not due");
    w->start_revision = 3;
    event(&s, w, "b", "y", 3);
    expect(&s, "was not due");
    end(&s);
}

TEST(etcd_check, a_watch_gets_whole_revisions_and_previous_values)
{
    struct story s;
    struct etcd_step steps[] = {put_step("a", "x"), put_step("b", "y")};

    begin(&s);
    run(&s, (struct etcd_step){.kind = ETCD_STEP_TXN, .success = {steps, 2}}, 2,
        "txn(1 put(0) put(0))");
    run(&s, (struct etcd_step){.kind = ETCD_STEP_DELETE, .span.key = STR("a")}, 3, "delete(1)");
    struct etcd_watch_record *w = watch(&s, 3, 3);
    struct etcd_change *deleted = event(&s, w, "a", NULL, 3);
    w->prev_kv = true;
    expect(&s, "after a=x");
    deleted->previous = (struct etcd_kv){STR("a"), STR("x"), 2, 2, 1, 0};
    expect(&s, NULL);
    event(&s, watch(&s, 2, 3), "a", "x", 2);
    expect(&s, "missed put b=y");
    end(&s);
}

TEST(etcd_check, progress_promises_that_no_event_is_missing)
{
    struct story s;

    begin(&s);
    struct etcd_watch_record *w = watch(&s, 0, 1);
    put(&s, "a", "x", 2);
    notice(&s, w, ETCD_NOTICE_PROGRESS, 2);
    expect(&s, "missed put a=x");
    w->no_put = true;
    expect(&s, NULL);
    put(&s, "b", "y", 3);
    w = watch(&s, 2, 3);
    event(&s, w, "a", "x", 2);
    expect(&s, NULL);
    w->notices[1].revision = 3;
    expect(&s, "missed put b=y");
    end(&s);
}

TEST(etcd_check, a_lease_lasts_for_its_ttl_from_the_latest_renewal)
{
    struct story s;

    begin(&s);
    lease_call(&s, ETCD_METHOD_GRANT, 7, 1);
    put(&s, "a", "x", 2)->step.lease = 7;
    s.now += NANOS_SEC;
    struct etcd_record *renewal = lease_call(&s, ETCD_METHOD_RENEW, 7, 2);
    s.now += 1500 * NANOS_MS;
    event(&s, watch(&s, 3, 2), "a", NULL, 3);
    expect(&s, "ms early");
    s.log_gain_ppm = 300000; /* 600 ms of the TTL */
    expect(&s, NULL);
    s.log_gain_ppm = 200000;
    expect(&s, "ms early");
    renewal->result = ETCD_RESULT_UNKNOWN;
    expect(&s, NULL);
    lease_call(&s, ETCD_METHOD_TIME_TO_LIVE, 7, 3);
    expect(&s, "back after its end");
    end(&s);
}

TEST(etcd_check, a_revoke_deletes_exactly_the_attached_keys)
{
    struct story s;

    begin(&s);
    lease_call(&s, ETCD_METHOD_GRANT, 7, 1);
    put(&s, "a", "x", 2)->step.lease = 7;
    struct etcd_record *again = put(&s, "a", "y", 3);
    struct etcd_record *revoke = lease_call(&s, ETCD_METHOD_REVOKE, 7, 4);
    event(&s, watch(&s, 4, 4), "a", NULL, 4);
    expect(&s, "explains revision 4");
    again->step.lease = 7;
    expect(&s, NULL);
    revoke->revision = 3;
    expect(&s, "which ended at 3");
    end(&s);
}

TEST(etcd_check, a_lock_has_one_owner_and_only_its_token_passes_the_fence)
{
    struct story s;

    begin(&s);
    struct etcd_watch_record *w = watch(&s, 0, 1);
    lease_call(&s, ETCD_METHOD_LOCK, 10, 2);
    event(&s, w, "l/a", "", 2)->kv.lease = 10;
    struct etcd_record *second = lease_call(&s, ETCD_METHOD_LOCK, 11, 3);
    event(&s, w, "l/b", "", 3)->kv.lease = 11;
    expect(&s, "never the oldest");
    second->result = ETCD_RESULT_UNKNOWN;

    struct etcd_record *write = put(&s, "a", "x", 4);
    write->lock = STR("l");
    write->token = 3;
    expect(&s, "passed a fence");
    write->token = 2;
    expect(&s, NULL);
    write->result = ETCD_RESULT_FENCED;
    write->revision = 0, write->wrote = false;
    expect(&s, "justifies an error");
    end(&s);
}

TEST_MAIN(RUN(etcd_check, a_read_must_show_its_revision),
          RUN(etcd_check, ranges_sort_filter_and_count),
          RUN(etcd_check, revisions_are_dense_unique_and_in_real_time_order),
          RUN(etcd_check, only_a_slow_serializable_read_or_another_endpoint_may_go_back),
          RUN(etcd_check, a_nested_compare_sees_the_state_before_the_request),
          RUN(etcd_check, an_unknown_write_takes_effect_once_and_a_refused_one_never),
          RUN(etcd_check, compaction_refuses_exactly_the_older_revisions),
          RUN(etcd_check, a_watch_neither_skips_nor_repeats),
          RUN(etcd_check, a_watch_gets_whole_revisions_and_previous_values),
          RUN(etcd_check, progress_promises_that_no_event_is_missing),
          RUN(etcd_check, a_lease_lasts_for_its_ttl_from_the_latest_renewal),
          RUN(etcd_check, a_revoke_deletes_exactly_the_attached_keys),
          RUN(etcd_check, a_lock_has_one_owner_and_only_its_token_passes_the_fence))
