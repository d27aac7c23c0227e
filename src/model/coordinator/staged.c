/* Offsets that a transaction commits. They wait in the partition of their group until the marker
 * comes, and follow the rule of topics: nothing is taken for a serial that has ended. */
#include "base/mutant.h"
#include "model/coordinator/coordinator_internal.h"

static bool has_ended(const struct staged_offsets *s, u64 serial)
{
    return serial < s->serial || (serial == s->serial && s->state != TRANSACTION_ONGOING);
}

static bool awaits_earlier_marker(const struct staged_offsets *s, u64 serial)
{
    return s->state == TRANSACTION_ONGOING && s->serial < serial;
}

static struct staged_offsets find(const struct coordinator_call *call, i64 producer_id)
{
    struct staged_offsets s = {call->request->group, producer_id, .state = TRANSACTION_ABORTED};

    coordinator_staged_find(call->c, call->request->group, producer_id, &s);
    return s;
}

/* A commit that came after the offset was staged stays, as in Kafka. */
static void publish(struct coordinator_call *call, str offsets)
{
    struct reader r = reader_of(offsets);

    for (struct coordinator_offset o; coordinator_offset_next(&r, &o);) {
        struct group *g = coordinator_group_for_offsets(call);
        const struct coordinator_offset *old = coordinator_offset_find(g, &o.partition);
        if (!old || old->committed_us <= o.committed_us) coordinator_offset_put(call->c, g, &o);
    }
}

/* The request's offsets, and those staged before for other partitions. */
static void merge(const struct coordinator_call *call, str staged, struct buf *out)
{
    const struct coordinator_commit *commit = &call->request->commit;
    struct buf named = {0};
    struct coordinator_offset o;

    for (struct reader r = reader_of(commit->offsets); coordinator_offset_next(&r, &o);) {
        o.committed_us = call->time_us;
        o.retention_ms = commit->retention_ms;
        o.map_epoch = commit->map_epoch;
        coordinator_offset_append(&o, out);
        buf_append(&named, &o.partition, sizeof o.partition);
    }
    coordinator_set_sort(&named);
    for (struct reader r = reader_of(staged); coordinator_offset_next(&r, &o);)
        if (!coordinator_set_has(buf_str(&named), &o.partition)) coordinator_offset_append(&o, out);
    buf_done(&named);
}

enum coordinator_status coordinator_stage_offsets(struct coordinator_call *call)
{
    const struct coordinator_commit *commit = &call->request->commit;
    struct staged_offsets s = find(call, commit->producer_id);
    bool is_restored = call->request->kind == COORDINATOR_RESTORE_STAGED;
    bool is_late = has_ended(&s, commit->serial) && !MUTANT(transaction_late_offsets_staged);
    enum coordinator_status status = coordinator_check_commit(call);
    struct buf offsets = {0};

    if (!commit->serial) return COORDINATOR_MALFORMED;
    if (status) return status;
    if (is_late && !is_restored) return COORDINATOR_WRONG_STATE;
    if (awaits_earlier_marker(&s, commit->serial)) return COORDINATOR_COMPLETING;
    merge(call, s.serial == commit->serial ? s.offsets : STR(""), &offsets);
    if (offsets.len > COORDINATOR_GROUP_BYTES_MAX ||
        coordinator_lacks_room(call->c, commit->offsets.len)) {
        status = COORDINATOR_FULL;
    } else if (!is_late) {
        coordinator_group_for_offsets(call);
        coordinator_staged_put(call->c,
                               &(struct staged_offsets){s.group, s.producer_id, commit->serial,
                                                        .state = TRANSACTION_ONGOING,
                                                        .offsets = buf_str(&offsets)});
    }
    buf_done(&offsets);
    return status;
}

enum coordinator_status coordinator_end_staged(struct coordinator_call *call)
{
    const struct coordinator_transaction *marker = &call->request->transaction;
    struct staged_offsets s = find(call, marker->producer.id);
    bool commits = marker->flags & TRANSACTION_COMMITS;

    if (has_ended(&s, marker->serial)) return COORDINATOR_OK;
    if (awaits_earlier_marker(&s, marker->serial)) return COORDINATOR_COMPLETING;
    if (commits || MUTANT(transaction_aborted_offsets_published)) publish(call, s.offsets);
    s.serial = marker->serial;
    s.state = commits ? TRANSACTION_COMMITTED : TRANSACTION_ABORTED;
    s.offsets = STR("");
    coordinator_staged_put(call->c, &s);
    return COORDINATOR_OK;
}

void coordinator_staged_partitions(struct coordinator *c, str group, struct buf *set)
{
    struct staged_offsets s;
    struct coordinator_offset o;

    for (u32 at = 0; coordinator_staged_next(c, group, &at, &s);)
        for (struct reader r = reader_of(s.offsets); coordinator_offset_next(&r, &o);)
            buf_append(set, &o.partition, sizeof o.partition);
    coordinator_set_sort(set);
}

void coordinator_staged_delete(struct coordinator *c, str group,
                               bool (*is_dropped)(const struct coordinator_offset *, const void *),
                               const void *context)
{
    struct staged_offsets s;
    struct coordinator_offset o;
    struct buf kept = {0};

    for (u32 at = 0; coordinator_staged_next(c, group, &at, &s);) {
        buf_clear(&kept);
        for (struct reader r = reader_of(s.offsets); coordinator_offset_next(&r, &o);)
            if (!is_dropped(&o, context)) coordinator_offset_append(&o, &kept);
        if (kept.len == s.offsets.len) continue;
        s.offsets = buf_str(&kept);
        coordinator_staged_put(c, &s);
    }
    buf_done(&kept);
}

void coordinator_discard_staged(struct coordinator *c, str group)
{
    struct staged_offsets s;

    for (u32 at = 0; coordinator_staged_next(c, group, &at, &s); at = 0) {
        s.state = TRANSACTION_ABORTED;
        s.offsets = STR("");
        coordinator_staged_put(c, &s);
    }
}
