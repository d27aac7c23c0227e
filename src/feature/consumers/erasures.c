/* Finds the records that were queued before the erasure of their subject. An erasure leaves the
 * subscriptions' logs alone, because views need the old rows. */
#include "feature/consumers/runner.h"

#include "model/kv/subject.h"

/* The keyspace that erases the subjects of the source's keys; 0: none. A topic cannot retract a value,
 * so a publisher also looks behind views that copy keys with their hash tags. */
static u32 find_subjects(const struct core *map, const struct consumer *c)
{
    const struct core_keyspace *k = core_keyspace(map, c->cursor.source);
    struct consumer_definition d;
    struct problem problem;
    u32 steps; /* restored views may form a cycle */

    for (core_keyspaces(map, &steps); k && steps; steps--) {
        if (k->settings[CORE_SUBJECTS]) return k->id;
        const struct core_definition *view = core_view_of(map, k->id);
        if (c->definition.action != ACTION_PUBLISH || !view ||
            !consumer_parse(view->text, &d, &problem) || d.action != ACTION_COPY ||
            !consumer_keeps_hash_tags(&d))
            break;
        k = core_keyspace_named(map, d.source);
    }
    return 0;
}

static bool read_latest_mark(struct job *job, u32 keyspace, i64 *mark)
{
    struct commands list = {0};
    str rest;

    COMMANDS_ADD(&list, STR("Q.SUBJECT"), STR("MARK"));
    return job_send(job, keyspace, &list) &&
           (resp_take_number(job->replies, ':', mark, &rest) || job_reply_is_malformed(job));
}

static bool may_be_erased(const struct record *record, u64 mark)
{
    return record->place.hlc <= mark && record->key.len && subject_of(record->key).len;
}

static bool take_subject_record(str *rest, struct subject_record *out)
{
    str whole, bytes;

    return resp_take_bulk(rest, &whole, &bytes) && bytes.len > SUBJECT_NAME_BYTES &&
           subject_record_decode(
               str_from(bytes.at + SUBJECT_NAME_BYTES, bytes.len - SUBJECT_NAME_BYTES), out);
}

bool runner_look_up_erasures(struct runner *r)
{
    struct records *records = &r->records;
    struct commands list = {0};
    struct subject_record subject;
    i64 mark = 0;

    if (!records->count || !consumer_level_has_fmt_2(job_map(&r->job))) return true;
    u32 keyspace = find_subjects(job_map(&r->job), &r->consumer);
    if (keyspace && !read_latest_mark(&r->job, keyspace, &mark)) return false;
    for (u32 i = 0; mark && i < records->count; i++) {
        if (!may_be_erased(&records->at[i], (u64)mark)) continue;
        struct subject_name name = subject_name_of(subject_of(records->at[i].key));
        COMMANDS_ADD(&list, STR("Q.SUBJECT"), STR("RECORD"), subject_name_str(&name));
    }
    if (!list.count) return true;
    if (!job_send(&r->job, keyspace, &list)) return false;
    str rest = r->job.replies;
    for (struct record *record = records->at; record < records->at + records->count; record++) {
        if (!may_be_erased(record, (u64)mark)) continue;
        if (!take_subject_record(&rest, &subject)) return job_reply_is_malformed(&r->job);
        u64 from = u64_min(subject.erased_at, subject.begun_at ? subject.begun_at : UINT64_MAX);
        /* The mark may be ahead of the clock, and so cover a write that followed the erasure. */
        record->is_marked = record->place.hlc <= subject.mark;
        record->is_erased = record->is_marked && (record->place.hlc < from || !record->after.type);
        if (record->whole) {
            records->whole.is_marked = record->is_marked;
            records->whole.is_erased = record->is_erased;
        }
        /* The view and its spare differ until the deletions arrive, so take a new barrier. */
        if (record->is_erased && record_is_backfill(record)) r->build.ended_backfill = 0;
    }
    return true;
}

/* A second paged erasure replaces begun_at, so a key that survived the first erasure can count as erased.
 * No deletion then follows the key's record. A subject without keys has no such record. */
bool view_check_erasures(struct runner *r, bool *needs_rebuild)
{
    struct commands list = {0};
    str previous = STR("");

    for (u32 i = 0; i < r->records.count; i++) {
        const struct record *record = &r->records.at[i];
        if (!record->is_erased || !record->after.type) continue;
        if (str_equal(subject_of(record->key), previous)) continue;
        previous = subject_of(record->key);
        struct subject_name name = subject_name_of(previous);
        COMMANDS_ADD(&list, STR("Q.SUBJECT"), STR("REMAINS"), subject_name_str(&name), STR("-1"));
    }
    if (!list.count) return true;
    bool is_known = job_send(&r->job, r->consumer.cursor.source, &list);
    *needs_rebuild = !is_known || memchr(r->job.replies.at, '1', r->job.replies.len);
    return is_known || !job_error_is_transient(&r->job);
}
