/* Leases and the keys attached to them. Every replica keeps all leases in memory, in a hash table
 * and a binary heap by deadline. The rows are read only at a start. */
#include "base/hash.h"
#include "base/mutant.h"
#include "model/mvcc/mvcc_internal.h"

#define LEASE_BYTES (MVCC_LEASE_KEY_BYTES + MVCC_LEASE_ROW_BYTES)

struct lease_key {
    u8 bytes[MVCC_LEASE_KEY_BYTES];
};

static str key_of(u64 id, struct lease_key *room)
{
    put_u64be(room->bytes, id);
    return str_from(room->bytes, sizeof room->bytes);
}

/* ---- The index ---- */

struct mvcc_lease *mvcc_lease_find(const struct mvcc *m, i64 id)
{
    struct hash_link *link = hash_table_find(&m->leases.by_id, hash_mix(0, (u64)id));

    for (; link; link = hash_table_next(link)) {
        struct mvcc_lease *lease = CONTAINER_OF(link, struct mvcc_lease, link);
        if (lease->id == id) return lease;
    }
    return NULL;
}

static void place(struct mvcc_leases *leases, struct mvcc_lease *lease, u32 index)
{
    leases->heap[index] = lease;
    lease->heap_index = index;
}

static void sift_down(struct mvcc_leases *leases, struct mvcc_lease *lease, u32 index)
{
    struct mvcc_lease **heap = leases->heap;

    for (u32 child; (child = 2 * index + 1) < leases->count; index = child) {
        child += child + 1 < leases->count &&
                 heap[child + 1]->deadline_us < heap[child]->deadline_us;
        if (heap[child]->deadline_us >= lease->deadline_us) break;
        place(leases, heap[child], index);
    }
    place(leases, lease, index);
}

/* Moves a lease from `index` to where its deadline belongs. */
static void sift(struct mvcc_leases *leases, struct mvcc_lease *lease, u32 index)
{
    for (; index && leases->heap[(index - 1) / 2]->deadline_us > lease->deadline_us;
         index = (index - 1) / 2)
        place(leases, leases->heap[(index - 1) / 2], index);
    sift_down(leases, lease, index);
}

static struct mvcc_lease *index_add(struct mvcc_leases *leases, i64 id)
{
    struct mvcc_lease *lease = mem_zalloc(sizeof *lease);

    lease->id = id;
    hash_table_add(&leases->by_id, &lease->link, hash_mix(0, (u64)id));
    leases->heap = mem_grow(leases->heap, leases->count, &leases->cap, sizeof(struct mvcc_lease *));
    place(leases, lease, leases->count++);
    return lease;
}

static void index_remove(struct mvcc_leases *leases, struct mvcc_lease *lease)
{
    struct mvcc_lease *last = leases->heap[--leases->count];

    if (last != lease) sift(leases, last, lease->heap_index);
    hash_table_remove(&leases->by_id, &lease->link);
    mem_free(lease);
}

void mvcc_leases_done(struct mvcc_leases *leases)
{
    for (u32 i = 0; i < leases->count; i++) mem_free(leases->heap[i]);
    mem_free(leases->heap);
    hash_table_done(&leases->by_id);
    *leases = (struct mvcc_leases){0};
}

/* A restart changes no row: a deadline in memory is the later of the row's and the restart's. */
static void apply_restart(struct mvcc *m)
{
    struct mvcc_leases *leases = &m->leases;

    for (u32 i = 0; i < leases->count; i++) {
        struct mvcc_lease *lease = leases->heap[i];
        lease->deadline_us = u64_max(lease->deadline_us,
                                     m->state.leases_restarted_us + lease->ttl_s * MICROS_SEC);
    }
    for (u32 i = leases->count / 2; i--;) sift_down(leases, leases->heap[i], i);
}

void mvcc_leases_restart(struct mvcc *m)
{
    m->state.leases_restarted_us = mvcc_lease_clock(m);
    apply_restart(m);
}

static bool next_lease_row(struct mvcc *m, struct mvcc_cursor *c)
{
    if (!mvcc_cursor_next(c)) return false;
    if (c->key.len != MVCC_LEASE_KEY_BYTES || c->value.len != MVCC_LEASE_ROW_BYTES)
        m->failed = ERR_CORRUPT;
    return !m->failed;
}

void mvcc_leases_load(struct mvcc *m)
{
    struct mvcc_cursor c;
    struct lease_key first;

    mvcc_leases_done(&m->leases);
    mvcc_cursor_open(&c, m, MVCC_TABLE_LEASES, key_of(1, &first), STR(""));
    while (next_lease_row(m, &c)) {
        struct mvcc_lease *lease = index_add(&m->leases, (i64)get_u64be(c.key.at));
        lease->ttl_s = get_u64(c.value.at);
        lease->deadline_us = get_u64(c.value.at + 8);
    }
    mvcc_cursor_close(&c);
    apply_restart(m);
}

/* ---- Attachments ---- */

static str attachment_of(struct mvcc *m, i64 id, str key)
{
    struct lease_key room;

    buf_clear(&m->scratch);
    buf_append_str(&m->scratch, key_of((u64)id, &room));
    buf_append_str(&m->scratch, key);
    return buf_str(&m->scratch);
}

void mvcc_lease_attach(struct mvcc *m, str key, i64 from, i64 to)
{
    u64 bytes = MVCC_LEASE_KEY_BYTES + key.len;

    if (from == to) return;
    if (from && !(to && MUTANT(etcd_revoke_deletes_reattached_key))) {
        mvcc_table_delete(m, MVCC_TABLE_ATTACHMENTS, attachment_of(m, from, key));
        m->state.bytes -= u64_min(m->state.bytes, bytes);
    }
    if (to) {
        mvcc_table_put(m, MVCC_TABLE_ATTACHMENTS, attachment_of(m, to, key), STR(""), STR(""));
        m->state.bytes += bytes;
    }
}

struct attached {
    struct mvcc_cursor cursor;
    struct lease_key end;
    str key;
};

static void attached_open(struct attached *a, struct mvcc *m, i64 id, str from)
{
    str end = (u64)id == UINT64_MAX ? STR("") : key_of((u64)id + 1, &a->end);

    mvcc_cursor_open(&a->cursor, m, MVCC_TABLE_ATTACHMENTS, attachment_of(m, id, from), end);
}

static bool attached_next(struct attached *a)
{
    if (!mvcc_cursor_next(&a->cursor)) return false;
    struct reader r = reader_of(a->cursor.key);
    reader_u64(&r);
    a->key = mvcc_read_rest(&r);
    return true;
}

bool mvcc_lease_has_keys(struct mvcc *m, i64 id)
{
    struct attached a;

    attached_open(&a, m, id, STR(""));
    bool found = attached_next(&a);
    mvcc_cursor_close(&a.cursor);
    return found;
}

/* ---- Writes ---- */

void mvcc_lease_set(struct mvcc *m, i64 id, u64 ttl_s)
{
    struct mvcc_lease *lease = mvcc_lease_find(m, id);
    struct lease_key room;
    u8 row[MVCC_LEASE_ROW_BYTES];
    bool is_new = !lease;

    if (is_new) {
        lease = index_add(&m->leases, id);
        m->state.bytes += LEASE_BYTES;
    }
    lease->ttl_s = ttl_s;
    lease->deadline_us = mvcc_lease_clock(m) + ttl_s * MICROS_SEC;
    sift(&m->leases, lease, lease->heap_index);
    if (!is_new && MUTANT(etcd_renewal_not_stored)) return;
    put_u64(row, lease->ttl_s);
    put_u64(row + 8, lease->deadline_us);
    mvcc_table_put(m, MVCC_TABLE_LEASES, key_of((u64)id, &room), str_from(row, sizeof row),
                   STR(""));
}

static void append_info(i64 id, i64 remaining_s, u64 granted_s, struct buf *out)
{
    buf_append_u64(out, (u64)id);
    buf_append_u64(out, (u64)remaining_s);
    buf_append_u64(out, granted_s);
}

enum mvcc_status mvcc_lease_grant(struct mvcc *m, i64 id, i64 ttl_s, u64 seed, struct buf *out)
{
    if (mvcc_has_alarm(m, MVCC_ALARM_NOSPACE)) return MVCC_NO_SPACE;
    if (ttl_s > MVCC_TTL_S_MAX) return MVCC_TTL_TOO_LARGE;
    if (id && mvcc_lease_find(m, id)) return MVCC_LEASE_EXISTS;
    for (u64 attempt = 0; !id || mvcc_lease_find(m, id); attempt++)
        id = (i64)(hash_mix(seed, m->state.clock + attempt) >> 1);
    if (ttl_s < MVCC_TTL_S_MIN) ttl_s = MVCC_TTL_S_MIN;
    mvcc_mark_in_use(m);
    mvcc_lease_set(m, id, (u64)ttl_s);
    append_info(id, ttl_s, (u64)ttl_s, out);
    return MVCC_OK;
}

/* A lease past its deadline is renewed too, as long as no entry has ended it. */
void mvcc_leases_renew(struct mvcc *m, str ids, struct buf *out)
{
    for (size_t at = 0; at < ids.len; at += 8) {
        const struct mvcc_lease *lease = mvcc_lease_find(m, (i64)get_u64(ids.at + at));
        if (lease) mvcc_lease_set(m, lease->id, lease->ttl_s);
        buf_append_u64(out, lease ? lease->ttl_s : 0);
    }
}

void mvcc_lease_revoke(struct mvcc *m, struct mvcc_lease *lease)
{
    struct mvcc_work *work = &m->work;
    struct attached a;
    struct mvcc_key_row row;
    struct lease_key room;

    attached_open(&a, m, lease->id, work->is_deleting ? buf_str(&work->resume) : STR(""));
    while (attached_next(&a) && !mvcc_work_pauses(m, a.key)) {
        if (mvcc_key_get(m, a.key, &row) && mvcc_key_is_live(&row) &&
            (row.lease == lease->id || MUTANT(etcd_revoke_deletes_reattached_key)))
            mvcc_history_delete(m, &row, a.key);
        else /* left over from an accepted loss */
            mvcc_lease_attach(m, a.key, lease->id, 0);
    }
    mvcc_cursor_close(&a.cursor);
    work->is_deleting = work->is_paused;
    if (work->is_paused) return;
    mvcc_table_delete(m, MVCC_TABLE_LEASES, key_of((u64)lease->id, &room));
    m->state.bytes -= u64_min(m->state.bytes, LEASE_BYTES);
    index_remove(&m->leases, lease);
}

/* The due leases are a subtree at the top of the heap. This walks it breadth first, with `ids` as
 * the queue. */
void mvcc_leases_find_due(const struct mvcc *m, u64 time_us, u32 count_max, struct buf *ids)
{
    const struct mvcc_leases *leases = &m->leases;
    size_t first = ids->len, end = first + (size_t)count_max * 8;

    if (!leases->count || leases->heap[0]->deadline_us > time_us) return;
    buf_append_u64(ids, (u64)leases->heap[0]->id);
    for (size_t at = first; at < ids->len; at += 8) {
        u32 parent = mvcc_lease_find(m, (i64)get_u64(buf_bytes(ids) + at))->heap_index;
        for (u32 i = 2 * parent + 1; i <= 2 * parent + 2 && i < leases->count && ids->len < end;
             i++)
            if (leases->heap[i]->deadline_us <= time_us)
                buf_append_u64(ids, (u64)leases->heap[i]->id);
    }
}

void mvcc_leases_expire(struct mvcc *m, str ids)
{
    struct mvcc_work *work = &m->work;

    for (; work->step < ids.len / 8 && !m->state.is_loading; work->step++) {
        struct mvcc_lease *lease = mvcc_lease_find(m,
                                                   (i64)get_u64(ids.at + (size_t)work->step * 8));
        if (!lease) continue;
        /* A renewal may lie between the leader's look and this entry. */
        if (lease->deadline_us > mvcc_lease_clock(m) && !MUTANT(etcd_expiry_not_checked_again))
            continue;
        mvcc_lease_revoke(m, lease);
        if (work->is_paused) return;
        m->sub = 0; /* each lease has a revision of its own */
    }
}

/* ---- Reads ---- */

enum mvcc_status mvcc_lease_describe(struct mvcc *m, i64 id, bool with_keys, u64 time_us,
                                     struct buf *out)
{
    const struct mvcc_lease *lease = mvcc_lease_find(m, id);
    size_t out_max = out->len + MVCC_REPLY_BYTES_MAX;
    struct attached a;

    if (!lease) {
        append_info(id, -1, 0, out);
        return MVCC_OK;
    }
    u64 now_us = u64_min(lease->deadline_us, mvcc_lease_clock_at(m, time_us));
    u64 remaining_s = (lease->deadline_us - now_us) / MICROS_SEC;
    if (m->state.is_loading || remaining_s > lease->ttl_s) remaining_s = lease->ttl_s;
    append_info(id, (i64)remaining_s, lease->ttl_s, out);
    if (!with_keys) return MVCC_OK;
    for (attached_open(&a, m, id, STR("")); out->len <= out_max && attached_next(&a);)
        mvcc_append_bytes(out, a.key);
    mvcc_cursor_close(&a.cursor);
    return out->len <= out_max ? MVCC_OK : MVCC_REPLY_TOO_LARGE;
}

enum mvcc_status mvcc_leases_list(struct mvcc *m, struct buf *out)
{
    struct mvcc_cursor c;
    struct lease_key first;

    if (m->leases.count > MVCC_REPLY_BYTES_MAX / 8) return MVCC_REPLY_TOO_LARGE;
    mvcc_cursor_open(&c, m, MVCC_TABLE_LEASES, key_of(1, &first), STR(""));
    while (next_lease_row(m, &c)) buf_append_u64(out, get_u64be(c.key.at));
    mvcc_cursor_close(&c);
    return MVCC_OK;
}
