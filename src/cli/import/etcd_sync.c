#include "cli/import/etcd_sync.h"

#include "cli/common/progress.h"

#include <stdlib.h>

enum {
    PAGE_KEYS_FIRST = 16,
    PAGE_KEYS_MAX = 10000,
    PAGE_BYTES = 4 * MIB,
    EXAMPLES_MAX = 10,
    EXAMPLE_KEY_BYTES = 200,
    CATCH_UP_BATCHES = 64, /* of changes between two pages */
};

void etcd_sync_done(struct etcd_sync *s)
{
    etcd_source_close(&s->source);
    etcd_target_close(&s->target);
    mem_free(s->leases);
}

/* ---- leases ---- */

static int compare_ids(const void *a, const void *b)
{
    return (get_u64(a) > get_u64(b)) - (get_u64(a) < get_u64(b));
}

static bool has_id(const void *ids, size_t count, u64 id)
{
    return count && bsearch(&id, ids, count, sizeof id, compare_ids);
}

/* A lease that has just ended is loaded too: keys name it until their deletes arrive. */
static bool load_lease(struct etcd_sync *s, u64 id)
{
    struct mvcc_row lease = {.lease = (i64)id};

    if (!etcd_source_lease_ttl(&s->source, lease.lease, &lease.version)) return false;
    lease.version = u64_max(lease.version, 1);
    if (!has_id(s->leases, s->lease_count, id)) {
        u32 at = s->lease_count;
        while (at && s->leases[at - 1] > id) at--; /* new ids are mostly the highest */
        s->leases = mem_insert(s->leases, at, &s->lease_count, &s->lease_cap, sizeof id);
        s->leases[at] = id;
    }
    return etcd_target_load(&s->target, MVCC_LOAD_LEASE, &lease);
}

static bool read_target_leases(struct etcd_sync *s)
{
    struct reader ids;

    if (!etcd_target_leases(&s->target, &ids)) return false;
    for (s->lease_count = 0; reader_left(&ids) >= sizeof(u64);) {
        s->leases = mem_grow(s->leases, s->lease_count, &s->lease_cap, sizeof *s->leases);
        s->leases[s->lease_count++] = reader_u64(&ids);
    }
    return true;
}

bool etcd_sync_leases(struct etcd_sync *s, bool reloads, u64 *differences)
{
    struct buf ids = {0};
    bool ok = etcd_source_leases(&s->source, &ids) && read_target_leases(s);
    size_t count = ids.len / sizeof(u64);

    *differences = 0;
    if (count) qsort(buf_bytes(&ids), count, sizeof(u64), compare_ids);
    for (u32 i = 0; ok && i < s->lease_count; i++) {
        if (has_id(buf_bytes(&ids), count, s->leases[i])) continue;
        ++*differences;
        ok = s->is_read_only || etcd_target_load(&s->target, MVCC_LOAD_LEASE_DROP,
                                                 &(struct mvcc_row){.lease = (i64)s->leases[i]});
    }
    for (size_t i = 0; ok && i < count; i++) {
        u64 id = get_u64(buf_bytes(&ids) + i * sizeof id);
        bool is_missing = !has_id(s->leases, s->lease_count, id);
        *differences += is_missing;
        if (!s->is_read_only && (is_missing || reloads)) ok = load_lease(s, id);
    }
    buf_done(&ids);
    return ok && read_target_leases(s); /* a lease that still has keys was not dropped */
}

/* ---- keys ---- */

static bool load_key(struct etcd_sync *s, enum mvcc_load_kind kind, const struct mvcc_row *row)
{
    if (s->is_read_only) return true;
    if (row->lease && !has_id(s->leases, s->lease_count, (u64)row->lease) &&
        !load_lease(s, (u64)row->lease))
        return false;
    return etcd_target_load(&s->target, kind, row);
}

bool etcd_sync_changes(struct etcd_sync *s, u32 wait_ms)
{
    struct buf records = {0};
    struct mvcc_row row;

    bool ok = etcd_source_changes(&s->source, wait_ms, &records);
    struct reader r = reader_of(buf_str(&records));
    for (u8 kind; ok && mvcc_load_next(&r, &kind, &row); s->changes++) ok = load_key(s, kind, &row);
    buf_done(&records);
    return ok && etcd_target_flush(&s->target);
}

static void note_difference(struct etcd_pass *pass, u64 *counter, const char *what, str key)
{
    ++*counter;
    if (pass->missing + pass->extra + pass->changed > EXAMPLES_MAX) return;
    buf_printf(&pass->examples, "  %s: ", what);
    for (size_t i = 0; i < size_min(key.len, EXAMPLE_KEY_BYTES); i++) {
        u8 c = key.at[i];
        buf_printf(&pass->examples, c >= ' ' && c <= '~' && c != '\\' ? "%c" : "\\x%02x", c);
    }
    buf_append_u8(&pass->examples, '\n');
}

static bool is_same_version(const struct mvcc_row *a, const struct mvcc_row *b)
{
    return a->create_revision == b->create_revision && a->mod_revision == b->mod_revision &&
           a->version == b->version && a->lease == b->lease && str_equal(a->value, b->value);
}

/* Takes the source's rows up to the key of `present`, a row of the target; NULL: all of them. */
static bool merge_row(struct etcd_sync *s, struct reader *rows, const struct mvcc_row *present,
                      struct etcd_pass *pass)
{
    struct mvcc_row wanted;

    for (struct reader ahead = *rows; mvcc_row_next(&ahead, &wanted);) {
        int order = present ? str_compare(wanted.key, present->key) : -1;
        if (order > 0) break;
        *rows = ahead;
        if (order == 0 && is_same_version(&wanted, present)) return true;
        note_difference(pass, order ? &pass->missing : &pass->changed,
                        order ? "missing" : "different", wanted.key);
        if (!load_key(s, MVCC_LOAD_KEY, &wanted)) return false;
        if (order == 0) return true;
    }
    if (!present) return true;
    note_difference(pass, &pass->extra, "not in the source", present->key);
    return load_key(s, MVCC_LOAD_DELETE,
                    &(struct mvcc_row){.key = present->key, .mod_revision = s->source.watched});
}

/* `page` has all of the source's rows in `span`. */
static bool merge_page(struct etcd_sync *s, str page, struct mvcc_span span, struct etcd_pass *pass)
{
    struct reader rows = reader_of(page);
    struct mvcc_result piece;
    struct mvcc_row present;

    do {
        if (!etcd_target_range(&s->target, span, &piece)) return false;
        while (mvcc_row_next(&piece.rows, &present))
            if (!merge_row(s, &rows, &present, pass)) return false;
        span.key = piece.resume;
    } while (span.key.len);
    return merge_row(s, &rows, NULL, pass);
}

/* Counts the page, and sets `end` to the key at which the next one begins. */
static u64 measure_page(str page, bool has_more, struct buf *end)
{
    struct reader rows = reader_of(page);
    struct mvcc_row row;
    str last = STR("");
    u64 count = 0;

    for (; mvcc_row_next(&rows, &row); count++) last = row.key;
    buf_clear(end);
    if (has_more) buf_append_str(end, last);
    buf_append_u8(end, 0);
    return count;
}

static bool apply_arrived_changes(struct etcd_sync *s)
{
    for (u32 i = 0; i < CATCH_UP_BATCHES && !s->is_read_only; i++) {
        u64 before = s->changes;
        if (!etcd_sync_changes(s, 0)) return false;
        if (s->changes == before) break;
    }
    return true;
}

bool etcd_sync_pass(struct etcd_sync *s, const char *title, u64 expected_keys,
                    struct etcd_pass *out)
{
    struct buf from = {0}, end = {0}, page = {0};
    struct progress progress;
    u64 limit = PAGE_KEYS_FIRST;
    bool ok = true, has_more = true;

    buf_done(&out->examples);
    *out = (struct etcd_pass){0};
    buf_append_u8(&from, 0);
    progress_begin(&progress, title, 0);
    while (ok && has_more) {
        buf_clear(&page);
        ok = apply_arrived_changes(s) &&
             etcd_source_range(&s->source, buf_str(&from), s->source.watched, limit, &page,
                               &has_more);
        if (!ok) break;
        out->keys += measure_page(buf_str(&page), has_more, &end);
        out->bytes += page.len;
        ok = merge_page(s, buf_str(&page), (struct mvcc_span){buf_str(&from), buf_str(&end)}, out);
        buf_clear(&from);
        buf_append_str(&from, buf_str(&end));
        limit = u64_min(u64_min(2 * limit, PAGE_KEYS_MAX), limit * PAGE_BYTES / (page.len + 1) + 1);
        progress.all = out->bytes / u64_max(out->keys, 1) * u64_max(expected_keys, out->keys);
        progress_add(&progress, page.len);
    }
    progress_end(&progress);
    buf_done(&from);
    buf_done(&end);
    buf_done(&page);
    return ok && etcd_target_flush(&s->target);
}
