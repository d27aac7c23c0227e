/* The response headers that say when a lifecycle rule deletes an object or aborts an upload.
 *
 * The rules are in the bucket's first partition. Requests to the other partitions must not depend on
 * that partition, so a coroutine for each bucket in use keeps a recent copy. Without a copy, the
 * headers are left out. Nothing is deleted because of a copy. */
#include "frontend/s3/s3_internal.h"

#include "base/percent.h"
#include "base/search.h"
#include "wire/s3/lifecycle.h"

#define REFRESH_INTERVAL (5 * NANOS_SEC)
#define READ_WAIT        (250 * NANOS_MS) /* for the first read, and for the read after a change */
#define BUCKETS_MAX      1024
#define BYTES_MAX        (16 * MIB) /* of all copies */
#define ARENA_BLOCK      (32 * KIB)

struct s3_rules_copy {
    struct s3_frontend *frontend;
    struct coroutine *co;
    u32 bucket;
    bool is_used, is_outdated; /* since the latest read began */
    nanos wait_until;          /* 0: requests do not wait for the read */
    struct mem_arena arena;
    struct s3_lifecycle_rule *rules;
    u32 rule_count;
};

/* ---- The copies ---- */

static struct s3_rules_copy *find(const struct s3_frontend *f, u32 bucket, u32 *place)
{
    u32 at;

    LOWER_BOUND(at, f->rules.count, f->rules.at[at]->bucket < bucket);
    if (place) *place = at;
    return at < f->rules.count && f->rules.at[at]->bucket == bucket ? f->rules.at[at] : NULL;
}

static void clear(struct s3_rules_copy *c)
{
    c->frontend->rules.bytes -= round_up(mem_arena_used(&c->arena), ARENA_BLOCK);
    mem_arena_done(&c->arena);
    c->rule_count = 0;
}

static void read_rules(struct s3_rules_copy *c)
{
    struct bucket_answer answer = {0};
    enum bucket_status status = bucket_peek_config(c->co, c->bucket, BUCKET_CONFIG_LIFECYCLE,
                                                   &answer);

    clear(c);
    if (!status && c->frontend->rules.bytes < BYTES_MAX)
        c->rule_count = s3_lifecycle_parse(answer.reply.record, &c->arena, &c->rules);
    c->frontend->rules.bytes += round_up(mem_arena_used(&c->arena), ARENA_BLOCK);
    bucket_answer_done(&answer);
}

static void wake_requests(struct s3_rules_copy *c)
{
    c->wait_until = 0;
    LIST_EACH(link, &c->frontend->calls)
    {
        struct s3_call *call = CONTAINER_OF(link, struct s3_call, link);
        if (call->bucket == c->bucket) coroutine_wake(call->co);
    }
}

static void refresh_while_used(struct coroutine *co, void *context)
{
    struct s3_rules_copy *c = context;
    struct s3_frontend *f = c->frontend;
    u32 at;

    while ((c->is_used || c->is_outdated) && !coroutine_is_cancelled(co)) {
        c->is_used = c->is_outdated = false;
        read_rules(c);
        if (c->wait_until && !c->is_outdated) wake_requests(c);
        nanos until = coroutine_now(co) + REFRESH_INTERVAL;
        while (!c->is_outdated && coroutine_wait(co, until)) continue;
    }
    find(f, c->bucket, &at);
    mem_remove((void *)f->rules.at, at, &f->rules.count, sizeof(void *));
    clear(c);
    mem_free(c);
}

void s3_rules_changed(struct s3_call *call)
{
    struct s3_rules_copy *c = find(call->frontend, call->bucket, NULL);

    if (!c) return;
    clear(c);
    c->is_outdated = true;
    c->wait_until = coroutine_now(call->co) + READ_WAIT;
    coroutine_wake(c->co);
}

void s3_rules_done(struct s3_frontend *f)
{
    while (f->rules.count) coroutine_cancel(f->rules.at[f->rules.count - 1]->co);
    mem_free((void *)f->rules.at);
}

/* The result is valid until the next wait. A rule's ID can reveal a tag, and tags are not public. */
static const struct s3_rules_copy *rules_for(struct s3_call *call)
{
    struct s3_frontend *f = call->frontend;
    u32 at;

    if (!call->is_signed || call->cache || coroutine_is_cancelled(call->co)) return NULL;
    struct s3_rules_copy *c = find(f, call->bucket, &at);
    if (!c) {
        if (f->rules.count == BUCKETS_MAX) return NULL;
        c = mem_zalloc(sizeof *c);
        c->frontend = f;
        c->bucket = call->bucket;
        c->wait_until = coroutine_now(call->co) + READ_WAIT;
        c->co = coroutine_start(coroutine_set(call->co), refresh_while_used, c);
        f->rules.at = (struct s3_rules_copy **)mem_insert((void *)f->rules.at, at, &f->rules.count,
                                                          &f->rules.cap, sizeof(void *));
        f->rules.at[at] = c;
    }
    c->is_used = true;
    nanos until = c->wait_until;
    while (c && c->wait_until && coroutine_wait(call->co, until)) c = find(f, call->bucket, NULL);
    return coroutine_is_cancelled(call->co) ? NULL : find(f, call->bucket, NULL);
}

/* ---- The headers ---- */

/* Finds the rule that acts first, and returns its time and its ID as header values. */
static bool find_first_rule(struct s3_call *call, enum bucket_table table,
                            const struct object_record *record, str *date, str *id)
{
    const struct s3_rules_copy *c = rules_for(call);
    const struct s3_lifecycle_rule *first = NULL;
    i64 since = s3_seconds(record->modified_us), earliest = S3_NEVER;
    struct buf text = {0};
    struct s3_tags tags;

    if (!c || !c->rule_count || s3_tags_parse(record->tags, &call->arena, &tags)) return false;
    for (u32 i = 0; i < c->rule_count; i++) {
        const struct s3_lifecycle_rule *rule = &c->rules[i];
        if (!str_begins(call->request.key, rule->prefix) || !s3_tags_include(&tags, &rule->tags))
            continue;
        i64 due = table == BUCKET_UPLOADS ? s3_lifecycle_abort_time(rule, since)
                                          : s3_lifecycle_expiry_time(rule, record->size, since);
        if (due >= earliest) continue;
        earliest = due;
        first = rule;
    }
    if (!first) return false;
    s3_http_time_append(earliest, &text);
    *date = s3_keep_buf(call, &text);
    percent_append(&text, first->id, PERCENT_UNRESERVED);
    *id = s3_keep_buf(call, &text);
    return true;
}

void s3_add_expiration(struct s3_call *call, const struct object_record *object)
{
    struct buf text = {0};
    str date, id;

    if (!find_first_rule(call, BUCKET_OBJECTS, object, &date, &id)) return;
    buf_printf(&text, "expiry-date=\"%.*s\", rule-id=\"%.*s\"", STR_ARG(date), STR_ARG(id));
    s3_add_field(call, STR("x-amz-expiration"), buf_str(&text));
    buf_done(&text);
}

void s3_add_abort_date(struct s3_call *call, const struct object_record *upload)
{
    str date, id;

    if (!find_first_rule(call, BUCKET_UPLOADS, upload, &date, &id)) return;
    s3_add_field(call, STR("x-amz-abort-date"), date);
    s3_add_field(call, STR("x-amz-abort-rule-id"), id);
}
