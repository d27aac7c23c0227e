/* The first two phases of a transaction. All compares run on the state before it and choose the
 * branches. Then every reason to fail is checked, so that txn.c needs no undo log. */
#include "base/mutant.h"
#include "model/mvcc/mvcc_internal.h"

/* ---- Compares ---- */

static bool row_satisfies(const struct mvcc_compare *compare, const struct mvcc_row *row)
{
    const i64 numbers[MVCC_TARGETS] = {[MVCC_VERSION] = (i64)row->version,
                                       [MVCC_CREATE] = (i64)row->create_revision,
                                       [MVCC_MOD] = (i64)row->mod_revision,
                                       [MVCC_LEASE] = row->lease};
    i64 number = numbers[compare->target];
    int order = compare->target == MVCC_VALUE
                    ? str_compare(row->value, compare->value)
                    : (number > compare->number) - (number < compare->number);

    switch (compare->relation) {
    case MVCC_EQUAL: return order == 0;
    case MVCC_GREATER: return order > 0;
    case MVCC_LESS: return order < 0;
    default: return order != 0;
    }
}

/* For the mutant alone. */
static bool find_planned_put(const struct mvcc *m, str key, struct mvcc_row *out)
{
    for (u32 i = 0; i < m->plan.count; i++) {
        const struct mvcc_item *item = &m->plan.steps[i].item;
        if (item->kind != MVCC_PUT || !str_equal(item->put.key, key)) continue;
        u64 next = m->state.revision + 1;
        *out = (struct mvcc_row){key, item->put.value, next, next, 1, item->put.lease};
        return true;
    }
    return false;
}

/* Without any key the numbers count as 0, and a compare of the value fails. */
static bool compare_holds(struct mvcc *m, const struct mvcc_compare *compare)
{
    struct mvcc_cursor c;
    struct mvcc_key_row row;
    struct mvcc_version version;
    bool holds = true, found = false;

    if (MUTANT(etcd_nested_compare_sees_writes) &&
        find_planned_put(m, compare->span.key, &version.row))
        return row_satisfies(compare, &version.row);
    for (mvcc_cursor_open_span(&c, m, compare->span); holds && mvcc_cursor_next(&c);) {
        if (!mvcc_key_parse(m, c.value, &row) ||
            !mvcc_version_at(m, c.key, &row, m->state.revision, &version))
            continue;
        if (compare->target == MVCC_VALUE && !mvcc_version_load(m, &version)) continue;
        found = true;
        holds = row_satisfies(compare, &version.row);
    }
    mvcc_cursor_close(&c);
    if (found) return holds;
    return compare->target != MVCC_VALUE && row_satisfies(compare, &(struct mvcc_row){0});
}

/* Reads through the ELSE or END that closes the current branch, and returns that mark. */
static u8 skip_branch(struct reader *items)
{
    struct mvcc_item item;

    for (u32 depth = 0; mvcc_item_next(items, &item);) {
        if (!depth && (item.kind == MVCC_ELSE || item.kind == MVCC_END)) return item.kind;
        depth += item.kind == MVCC_IF;
        depth -= item.kind == MVCC_END;
    }
    return MVCC_END;
}

static void choose_branches(struct mvcc *m, str encoded)
{
    struct mvcc_plan *plan = &m->plan;
    struct reader items = reader_of(encoded);
    struct mvcc_item item;
    u32 open[MVCC_DEPTH_MAX], depth = 0; /* the steps of the open transactions */

    plan->count = 0;
    plan->writes = false;
    while (mvcc_item_next(&items, &item)) {
        struct mvcc_step *parent = depth ? &plan->steps[open[depth - 1]] : NULL;
        if (item.kind == MVCC_IF || item.kind >= MVCC_RANGE) {
            if (parent) parent->count++;
            if (item.kind == MVCC_IF) open[depth++] = plan->count;
            plan->steps = mem_grow(plan->steps, plan->count, &plan->cap, sizeof *plan->steps);
            plan->steps[plan->count++] = (struct mvcc_step){.item = item, .succeeded = true};
            plan->writes |= item.kind == MVCC_PUT || item.kind == MVCC_DELETE;
            continue;
        }
        assert(parent); /* mvcc_request_decode has checked the grammar */
        if (item.kind == MVCC_COMPARE)
            parent->succeeded = parent->succeeded && compare_holds(m, &item.compare);
        if (item.kind == MVCC_ELSE || (item.kind == MVCC_THEN && !parent->succeeded))
            item.kind = skip_branch(&items);
        depth -= item.kind == MVCC_END;
    }
}

/* ---- Fencing ---- */

/* ["NAME/", "NAME0"), in `room`. */
static struct mvcc_span lock_span(str name, struct buf *room)
{
    buf_append_str(room, name);
    buf_append_u8(room, '/');
    buf_append_str(room, name);
    buf_append_u8(room, '/' + 1);
    return (struct mvcc_span){str_from(buf_bytes(room), name.len + 1),
                              str_from(buf_bytes(room) + name.len + 1, name.len + 1)};
}

static bool holds_lock(struct mvcc *m, str name, u64 token)
{
    struct buf room = {0};
    struct mvcc_cursor c;
    struct mvcc_key_row row;
    u64 oldest = UINT64_MAX;

    for (mvcc_cursor_open_span(&c, m, lock_span(name, &room)); mvcc_cursor_next(&c);)
        if (mvcc_key_parse(m, c.value, &row) && mvcc_key_is_live(&row))
            oldest = u64_min(oldest, row.create_revision);
    mvcc_cursor_close(&c);
    buf_done(&room);
    return oldest == token && oldest != UINT64_MAX;
}

static bool span_is_inside(struct mvcc_span inner, struct mvcc_span outer)
{
    if (!mvcc_span_contains(outer, inner.key) || str_equal(inner.end, STR("\0"))) return false;
    return str_compare(inner.end, outer.end) <= 0;
}

static bool writes_only_lock(const struct mvcc_plan *plan, str name)
{
    struct buf room = {0};
    struct mvcc_span lock = lock_span(name, &room);
    bool is_inside = true;

    for (u32 i = 0; i < plan->count && is_inside; i++) {
        const struct mvcc_item *item = &plan->steps[i].item;
        if (item->kind == MVCC_PUT) is_inside = mvcc_span_contains(lock, item->put.key);
        if (item->kind == MVCC_DELETE) is_inside = span_is_inside(item->del.span, lock);
    }
    buf_done(&room);
    return is_inside;
}

static enum mvcc_status check_guard(struct mvcc *m, const struct mvcc_guard *guard)
{
    if (guard->lock.len && !holds_lock(m, guard->lock, guard->token)) return MVCC_FENCED;
    if (!guard->required.len || str_equal(guard->required, guard->lock)) return MVCC_OK;
    return writes_only_lock(&m->plan, guard->required) ? MVCC_OK : MVCC_FENCE_REQUIRED;
}

/* ---- Other checks ---- */

static enum mvcc_status check_put(struct mvcc *m, const struct mvcc_put *put)
{
    struct mvcc_key_row row;

    if (mvcc_has_alarm(m, MVCC_ALARM_NOSPACE)) return MVCC_NO_SPACE;
    if (put->lease && !mvcc_lease_find(m, put->lease)) return MVCC_LEASE_NOT_FOUND;
    if ((put->flags & (MVCC_KEEP_VALUE | MVCC_KEEP_LEASE)) &&
        !(mvcc_key_get(m, put->key, &row) && mvcc_key_is_live(&row)))
        return MVCC_KEY_NOT_FOUND;
    return MVCC_OK;
}

/* The rows that a step returns, as a range. False: it returns none. */
static bool returned_range(const struct mvcc_item *item, struct mvcc_range *out)
{
    *out = (struct mvcc_range){0};
    if (item->kind == MVCC_RANGE) {
        *out = item->range;
        out->flags |= MVCC_NO_COUNT;
        return !(item->range.flags & MVCC_COUNT_ONLY);
    }
    if (item->kind == MVCC_PUT) {
        out->span.key = item->put.key;
        return item->put.flags & MVCC_PREVIOUS;
    }
    if (item->kind != MVCC_DELETE) return false;
    out->span = item->del.span;
    return item->del.flags & MVCC_PREVIOUS;
}

/* Reads what each step would return now. A step may also return the puts before it, and a delete
 * before it may bring further rows within its limit. */
static bool reply_fits(struct mvcc *m)
{
    struct buf trial = {0};
    struct mvcc_range range;
    u64 total = 0, put_bytes = 0, deleted_max = 0;

    for (u32 i = 0; i < m->plan.count && total <= MVCC_REPLY_BYTES_MAX; i++) {
        const struct mvcc_item *item = &m->plan.steps[i].item;
        if (returned_range(item, &range)) {
            if (range.limit) range.limit = u64_min(range.limit, UINT32_MAX) + deleted_max;
            buf_clear(&trial);
            mvcc_range_run(m, &range, NULL, MVCC_REPLY_BYTES_MAX - total, &trial);
            total += trial.len + (range.span.end.len ? put_bytes : 0);
        }
        if (item->kind == MVCC_PUT)
            put_bytes += MVCC_ROW_FIXED_BYTES + item->put.key.len + item->put.value.len;
        if (item->kind == MVCC_DELETE) deleted_max += item->del.span.end.len ? UINT32_MAX : 1;
    }
    buf_done(&trial);
    return total <= MVCC_REPLY_BYTES_MAX;
}

enum mvcc_status mvcc_plan_make(struct mvcc *m, const struct mvcc_request *request)
{
    const struct mvcc_plan *plan = &m->plan;

    choose_branches(m, request->txn.items);
    enum mvcc_status status = check_guard(m, &request->txn.guard);
    bool checks_ranges = !(MUTANT(etcd_txn_reads_compacted_revision) && plan->writes);
    for (u32 i = 0; i < plan->count && !status; i++) {
        const struct mvcc_item *item = &plan->steps[i].item;
        if (item->kind == MVCC_PUT) status = check_put(m, &item->put);
        if (item->kind == MVCC_RANGE && checks_ranges)
            status = mvcc_check_revision(m, item->range.revision);
    }
    if (status || !plan->writes || plan->steps[0].item.kind == MVCC_PUT) return status;
    return reply_fits(m) ? MVCC_OK : MVCC_REPLY_TOO_LARGE;
}
