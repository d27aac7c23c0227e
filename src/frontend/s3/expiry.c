/* Applies lifecycle rules. Each node walks the partitions of buckets that it leads, one after the
 * other. A deletion names the record that was found expired, so it spares an object that has
 * been written or tagged since. */
#include "frontend/s3/s3_internal.h"

#include "base/search.h"
#include "model/core/buckets.h"
#include "model/core/hidden.h"
#include "server/node/node.h"
#include "wire/s3/lifecycle.h"

#define PAGE_ENTRIES    256
#define IDLE_FACTOR     10 /* the pause is at least so many times the latest round */
#define NEW_RULES_DELAY (10 * NANOS_SEC)
#define LOOK_EVERY      NANOS_SEC

struct walk {
    struct s3_frontend *frontend;
    struct coroutine *co;
    u32 bucket;
    str from, to; /* of the partition; owned */
    str document; /* the rules that are being applied */
    struct s3_lifecycle_rule rule;
};

static enum bucket_status read_rules(struct walk *w, struct bucket_answer *out)
{
    struct bucket_request request = {.op = BUCKET_GET_CONFIG, .number = BUCKET_CONFIG_LIFECYCLE};

    return bucket_ask(w->co, w->bucket, &request, out);
}

/* A user who removes a rule wants the deletions to stop. */
static bool rules_are_current(struct walk *w)
{
    struct bucket_answer answer = {0};
    bool are = !read_rules(w, &answer) && str_equal(answer.reply.record, w->document);

    bucket_answer_done(&answer);
    return are;
}

static bool has_expired(const struct walk *w, const struct object_record *object, i64 now)
{
    struct mem_arena arena = {0};
    struct s3_tags tags;
    bool has = s3_lifecycle_expires(&w->rule, object->size, s3_seconds(object->modified_us), now) &&
               !s3_tags_parse(object->tags, &arena, &tags) && s3_tags_include(&tags, &w->rule.tags);

    mem_arena_done(&arena);
    return has;
}

static void apply(struct walk *w, enum bucket_table table, const struct bucket_entry *entry,
                  i64 now)
{
    struct bucket_request request = {.name = entry->name, .upload = entry->id};
    struct object_record record;

    if (!object_record_decode(entry->record, &record)) return;
    if (table == BUCKET_OBJECTS && has_expired(w, &record, now)) {
        request.op = BUCKET_DELETE;
        request.condition = BUCKET_IF_LISTED;
        request.expected = entry->record;
        w->frontend->stats.expired_objects += !bucket_ask(w->co, w->bucket, &request, NULL);
    } else if (table == BUCKET_UPLOADS &&
               s3_lifecycle_aborts(&w->rule, s3_seconds(record.modified_us), now)) {
        request.op = BUCKET_ABORT;
        w->frontend->stats.aborted_uploads += !bucket_ask(w->co, w->bucket, &request, NULL);
    }
}

static bool is_in_partition(const struct walk *w, str key)
{
    return !w->to.len || str_compare(key, w->to) < 0;
}

/* The time is the partition's, which a node with a wrong clock does not move. */
static void walk_table(struct walk *w, enum bucket_table table)
{
    struct bucket_request request = {
        .op = BUCKET_LIST,
        .flags = BUCKET_WITH_TAGS,
        .name = str_compare(w->from, w->rule.prefix) > 0 ? w->from : w->rule.prefix,
        .number = table,
        .limit = PAGE_ENTRIES,
        .prefix = w->rule.prefix};
    struct bucket_answer answer = {0};
    struct bucket_entry entry;

    while (is_in_partition(w, request.name) && !bucket_ask(w->co, w->bucket, &request, &answer)) {
        if (answer.reply.list.len && !rules_are_current(w)) break;
        for (struct reader r = reader_of(answer.reply.list); bucket_entry_next(&r, &entry);)
            apply(w, table, &entry, s3_seconds(answer.reply.number));
        if (!answer.reply.has_more) break;
        request.name = answer.reply.next;
    }
    bucket_answer_done(&answer);
}

static void walk_partition(struct walk *w)
{
    struct bucket_answer answer = {0};
    struct mem_arena arena = {0};
    const struct s3_element *root;

    if (!read_rules(w, &answer) && answer.reply.record.len &&
        !s3_xml_parse(answer.reply.record, &arena, &root)) {
        w->document = answer.reply.record;
        S3_EACH_CHILD(rule, root)
        {
            if (s3_lifecycle_rule_of(rule, &w->rule) || !w->rule.is_enabled) continue;
            if (w->rule.days || w->rule.date) walk_table(w, BUCKET_OBJECTS);
            if (w->rule.abort_days) walk_table(w, BUCKET_UPLOADS);
        }
    }
    mem_arena_done(&arena);
    bucket_answer_done(&answer);
}

/* The first partition of a bucket above this id that the map says is led here. */
static const struct core_part *next_partition(const struct walk *w, u64 after)
{
    const struct core *map = objects_map(w->co);
    u32 count = 0, at;
    const struct core_part *const *parts = map ? core_parts(map, &count) : NULL;

    LOWER_BOUND(at, count, parts[at]->id <= after);
    for (; at < count; at++)
        if (core_part_leader_node(parts[at]) == w->frontend->self->config.self &&
            core_is_bucket(core_keyspace(map, parts[at]->keyspace)) &&
            !core_is_paused(core_keyspace(map, parts[at]->keyspace)))
            return parts[at];
    return NULL;
}

static void walk_all(struct walk *w)
{
    const struct core_part *p;

    for (u64 id = 0; !coroutine_is_cancelled(w->co) && (p = next_partition(w, id));) {
        id = p->id;
        w->bucket = p->keyspace;
        w->from = str_copy(p->from);
        w->to = str_copy(p->to);
        walk_partition(w);
        str_free(&w->from);
        str_free(&w->to);
    }
}

/* With a full queue, the rules wait for the regular round. */
void s3_expiry_schedule(struct s3_call *call)
{
    struct s3_frontend *f = call->frontend;

    for (u32 i = 0; i < f->new_rule_count; i++)
        if (f->new_rules[i].bucket == call->bucket)
            mem_remove(f->new_rules, i, &f->new_rule_count, sizeof *f->new_rules);
    if (f->new_rule_count == ARRAY_LEN(f->new_rules)) return;
    f->new_rules[f->new_rule_count].bucket = call->bucket;
    f->new_rules[f->new_rule_count++].due = coroutine_now(call->co) + NEW_RULES_DELAY;
}

/* The other leaders do not know of the change, so this node walks the whole bucket. */
static void apply_new_rules(struct walk *w)
{
    struct s3_frontend *f = w->frontend;
    const struct core *map = objects_map(w->co);

    if (!map || !f->new_rule_count || coroutine_now(w->co) < f->new_rules[0].due) return;
    w->bucket = f->new_rules[0].bucket;
    w->from = w->to = (str){0};
    mem_remove(f->new_rules, 0, &f->new_rule_count, sizeof *f->new_rules);
    const struct core_keyspace *k = core_keyspace(map, w->bucket);
    if (k && !core_is_paused(k)) walk_partition(w);
}

void s3_expiry_run(struct coroutine *co, void *frontend)
{
    struct walk w = {.frontend = frontend, .co = co};
    nanos ended = coroutine_now(co), took = 0;

    while (coroutine_sleep(co, LOOK_EVERY)) {
        apply_new_rules(&w);
        nanos began = coroutine_now(co);
        if (began - ended < u64_max(objects_garbage_delay(co), IDLE_FACTOR * took)) continue;
        walk_all(&w);
        ended = coroutine_now(co);
        took = ended - began;
    }
    w.frontend->expiry = NULL;
}
