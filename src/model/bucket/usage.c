/* The size of a partition's objects and uploaded parts, with their names. The count is not stored.
 * A bucket with a quota scans its rows after each start, and follows the changes behind the scan. */
#include "model/bucket/bucket_internal.h"

static bool has_sizes(enum bucket_table table)
{
    return table == BUCKET_UPLOAD_PARTS || table == BUCKET_OBJECTS;
}

static u64 size_of(enum bucket_table table, str key, str value)
{
    struct reader r = reader_of(value);
    struct object_record object;
    struct part_record part;

    if (table == BUCKET_OBJECTS)
        return object_record_decode(value, &object) ? key.len + object.size : 0;
    return part_record_next(&r, &part) ? key.len + part.size : 0;
}

void bucket_usage_note(struct bucket_machine *m, enum bucket_table table, str key, str old,
                       str value)
{
    if (!has_sizes(table) || table > m->usage.table) return;
    if (table == m->usage.table && str_compare(key, buf_str(&m->usage.next)) >= 0) return;
    m->usage.bytes += size_of(table, key, value) - size_of(table, key, old);
}

void bucket_usage_reset(struct bucket_machine *m)
{
    buf_done(&m->usage.next);
    memset(&m->usage, 0, sizeof m->usage);
}

static bool count_row(void *context, str key, str value)
{
    struct bucket_machine *m = context;

    m->usage.bytes += size_of(m->usage.table, key, value);
    return true;
}

err bucket_usage(struct machine *base, u32 rows, u64 *out)
{
    struct bucket_machine *m = CONTAINER_OF(base, struct bucket_machine, base);
    struct bucket_call call = {.m = m};

    while (m->usage.table < BUCKET_TABLES && !has_sizes(m->usage.table)) m->usage.table++;
    *out = m->usage.table == BUCKET_TABLES ? m->usage.bytes : UINT64_MAX;
    if (!rows || m->usage.table == BUCKET_TABLES) return OK;
    const struct span *span = kv_span(m->kv);
    bucket_scan(&call, m->usage.table, m->usage.next.len ? buf_str(&m->usage.next) : span->from,
                span->to, rows, count_row, m);
    buf_done(&m->usage.next);
    m->usage.next = call.next;
    if (!call.reply.has_more) {
        buf_clear(&m->usage.next);
        m->usage.table++;
    }
    return call.view.failed;
}
