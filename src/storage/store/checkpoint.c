/* Checkpoints: the current generation becomes the frozen one, a job writes it to the kvs in one
 * atomic step together with the partition-local rows, and store_tidy looks after its rows.
 *
 *   reactor   store_freeze: swap lists, copy the local rows          O(local rows)
 *   job       encode ranges, sort, kvs ingest                        reads frozen rows only
 *   reactor   store_checkpoint_done, then store_tidy step by step:
 *               written    still current: clean; replaced: freed; tombstones: absent
 *               no space   still current: dirty again; replaced: freed
 */
#include "storage/store/derived_batch.h"
#include "storage/store/stash.h"
#include "storage/store/store_internal.h"

#include <stdlib.h>

#define GATHERED_BYTES (64 * KIB) /* what is larger is written by itself */
#define RECLAIMS_MAX   64         /* ranges of one checkpoint */

struct sort_item {
    u64 position;
    const struct row *row;
    u32 keyspace;
};

static int compare_items(const void *a, const void *b)
{
    const struct sort_item *x = a, *y = b;
    if (x->keyspace != y->keyspace) return x->keyspace < y->keyspace ? -1 : 1;
    if (x->position != y->position) return x->position < y->position ? -1 : 1;
    return str_compare(row_user_key(x->row), row_user_key(y->row));
}

/* Bytes of (keyspace, position) from the least significant on. */
enum { SORT_DIGITS = 12 };
static u8 digit_of(const struct sort_item *i, u32 digit)
{
    return (u8)(digit < 8 ? i->position >> 8 * digit : i->keyspace >> 8 * (digit - 8));
}

/* By radix, because comparing is what would cost. */
static void sort_by_position(struct sort_item *items, size_t count)
{
    struct sort_item *spare = mem_borrow_array(count, sizeof *spare), *from = items, *to = spare;
    struct sort_item differing = {0}; /* bits */

    for (size_t i = 1; i < count; i++) {
        differing.position |= items[i].position ^ items[0].position;
        differing.keyspace |= items[i].keyspace ^ items[0].keyspace;
    }
    for (u32 digit = 0; digit < SORT_DIGITS; digit++) {
        if (!digit_of(&differing, digit)) continue;
        size_t place[256] = {0}, before = 0;
        for (size_t i = 0; i < count; i++) place[digit_of(&from[i], digit)]++;
        for (u32 d = 0; d < 256; d++) {
            size_t here = place[d];
            place[d] = before;
            before += here;
        }
        for (size_t i = 0; i < count; i++) to[place[digit_of(&from[i], digit)]++] = from[i];
        struct sort_item *sorted = to;
        to = from;
        from = sorted;
    }
    if (from != items) mem_copy(items, from, count * sizeof *items);
    mem_return_array(spare, count, sizeof *spare);
}

enum { COMPARED_MAX = 32, DEPTH_MAX = 256 };

static void sort_ties(struct sort_item *items, size_t count, size_t depth);

/* Rows that share the first `depth` bytes of their keys, as those of a keyspace by key may do, where all have one position. Few are compared; of more
 * the next eight bytes are taken for their position. */
static void sort_keys(struct sort_item *items, size_t count, size_t depth)
{
    if (count <= COMPARED_MAX || depth == DEPTH_MAX) {
        qsort(items, count, sizeof *items, compare_items);
        return;
    }
    for (size_t i = 0; i < count; i++)
        items[i].position = key_word(row_user_key(items[i].row), depth);
    sort_by_position(items, count);
    sort_ties(items, count, depth + sizeof(u64));
}

static bool shares_position(const struct sort_item *a, const struct sort_item *b)
{
    return a->position == b->position && a->keyspace == b->keyspace;
}

static void sort_ties(struct sort_item *items, size_t count, size_t depth)
{
    for (size_t i = 0, run; i < count; i += run) {
        for (run = 1; i + run < count && shares_position(&items[i], &items[i + run]); run++) {}
        if (run > 1) sort_keys(items + i, run, depth);
    }
}

static void sort_items(struct sort_item *items, size_t count)
{
    sort_by_position(items, count);
    sort_ties(items, count, 0);
}

static int compare_kvs_rows(const void *a, const void *b)
{
    const struct kvs_row *x = a, *y = b;
    return str_compare(x->key, y->key);
}

/* Rows of dropped keyspaces are not written: a row and a range never meet, because nobody writes to a
 * keyspace that was dropped. The same is true of lives. */
static bool is_dropped(const struct checkpoint *c, str key)
{
    if (c->dropped.count && id_set_has(&c->dropped, get_u32be(key.at + 1))) return true;
    if (!c->dropped_ranges.count) return false;
    return key.at[0] == ZONE_PAGE ? extents_have_page(&c->dropped_ranges, c->by_key, key)
                                  : extents_have(&c->dropped_ranges, key);
}

static bool is_dropped_row(const struct checkpoint *c, const struct row *r, struct buf *key)
{
    if (LIKELY(!c->dropped.count && !c->dropped_ranges.count)) return false;
    buf_clear(key);
    row_key_append(key, r);
    return is_dropped(c, buf_str(key));
}

/* The other frozen rows in order: heads, then, to the end of items, pages. Returns how many heads. */
static size_t sort_rows(const struct checkpoint *c, struct sort_item *items, struct sort_item **pages)
{
    struct sort_item *end = items + c->rows.count;
    struct buf key = {0};
    size_t count = 0;
    for (u32 i = 0; i < c->rows.count; i++) {
        const struct row *r = generation_at(&c->rows, i);
        if (r->kind == ROW_TOMBSTONE && MUTANT(checkpoint_forgets_tombstones)) continue;
        if (is_dropped_row(c, r, &key)) continue;
        struct sort_item *to = row_zone(r) == ZONE_HEAD ? &items[count++] : --*pages;
        *to = (struct sort_item){row_position(r), r, r->keyspace};
    }
    buf_done(&key);
    sort_items(items, count);
    sort_items(*pages, (size_t)(end - *pages));
    return count;
}

/* ---- pages ---- */

/* Of a life with so few, each is deleted: cheaper for readers of the kvs than a range, which each look-up asks. */
enum { PAGES_DELETED_ONE_BY_ONE = 16 };

static bool is_deleted_whole(const struct dropped_life *l) { return l->pages_max > PAGES_DELETED_ONE_BY_ONE; }

/* How many single deletes of pages there may be. */
static size_t page_deletes(const struct checkpoint *c)
{
    size_t count = 0;

    for (u32 i = 0; i < c->in_order.count; i++)
        if (!is_deleted_whole(&c->in_order.all[i])) count += c->in_order.all[i].pages_max;
    return count;
}

static void add_life_range(const struct checkpoint *c, u32 i, struct store_extents *out)
{
    str prefix = life_at(&c->in_order, i);
    struct buf behind = {0};

    if (!is_deleted_whole(&c->in_order.all[i]) || is_dropped(c, prefix)) return;
    buf_append_str(&behind, prefix);
    for (size_t at = prefix.len; at-- && ++buf_bytes(&behind)[at] == 0;) {}
    extents_add(out, prefix, buf_str(&behind), true);
    buf_done(&behind);
}

static size_t put_page_deletes(struct checkpoint *c, u32 i, struct kvs_row *rows)
{
    str prefix = life_at(&c->in_order, i);
    size_t count = 0;

    if (is_deleted_whole(&c->in_order.all[i]) || is_dropped(c, prefix)) return 0;
    for (; count < c->in_order.all[i].pages_max; count++) {
        size_t at = c->page_keys.len;
        buf_append_str(&c->page_keys, prefix);
        page_number_append(&c->page_keys, count);
        rows[count] = (struct kvs_row){.key = str_from(buf_bytes(&c->page_keys) + at, c->page_keys.len - at), .is_delete = true};
    }
    return count;
}

static struct kvs_row page_to_write(struct checkpoint *c, const struct row *r)
{
    str key = row_key(r), value = row_value(r);

    c->bytes_written += key.len + value.len;
    return (struct kvs_row){.key = key, .value = value, .is_delete = r->kind == ROW_TOMBSTONE};
}

/* ---- heads ---- */

/* The engine asks when it has come to that row: looking at it now would be one more wait for memory. */
static struct kvs_row head_to_write(struct checkpoint *c, const struct row *r)
{
    return (struct kvs_row){.key = {(const u8 *)r, 0}, .form = &c->form};
}

static struct kvs_row whole_head(struct kvs_form *form, const struct kvs_row *row, struct buf *bytes)
{
    struct checkpoint *c = CONTAINER_OF(form, struct checkpoint, form);
    const struct row *r = (const struct row *)(const void *)row->key.at;
    str value = row_value(r);
    bool is_delete = r->kind == ROW_TOMBSTONE;

    if (r->keyspace == STORE_LOCAL_TABLE)
        store_local_key(c->derived->part, STORE_LOCAL_MACHINE, row_user_key(r), bytes);
    else
        row_key_append(bytes, r);
    size_t klen = bytes->len;
    if (!is_delete && c->heads) {
        size_t taken, len = c->heads->stored(value, buf_reserve(bytes, STORE_HEAD_MAX), &taken);
        buf_extend(bytes, len);
        value = str_from(value.at + taken, value.len - taken);
    }
    buf_append_str(bytes, value);
    c->bytes_written += bytes->len;
    return (struct kvs_row){.key = str_from(buf_bytes(bytes), klen),
                            .value = str_from(buf_bytes(bytes) + klen, bytes->len - klen),
                            .is_delete = is_delete};
}

/* Those of several checkpoints are compared, so they are whole before. */
static void gather_heads(struct checkpoint *c, struct kvs_row *rows, size_t count)
{
    struct buf one = {0};

    buf_reserve(&c->gathered, c->rows.bytes + c->rows.count * (HEAD_PREFIX_BYTES + STORE_HEAD_MAX)); /* it does not move */
    for (size_t i = 0; i < count; i++) {
        if (!rows[i].form) continue;
        struct kvs_row row = kvs_row_whole(&rows[i], &one);
        u8 *at = buf_bytes(&c->gathered) + c->gathered.len;
        buf_append_str(&c->gathered, buf_str(&one));
        rows[i] = (struct kvs_row){.key = str_from(at, row.key.len),
                                   .value = str_from(at + row.key.len, row.value.len),
                                   .is_delete = row.is_delete};
    }
    buf_done(&one);
}

/* ---- pages, in order ---- */

/* Both in order: rows that are written, and lives, which have none of them. */
static size_t put_pages(struct checkpoint *c, const struct sort_item *page, const struct sort_item *end, struct kvs_row *rows)
{
    size_t count = 0, bytes = 0;

    for (u32 i = 0; i < c->in_order.count; i++)
        if (!is_deleted_whole(&c->in_order.all[i]))
            bytes += c->in_order.all[i].pages_max * (c->in_order.all[i].len + PAGE_NUMBER_BYTES);
    if (bytes) buf_reserve(&c->page_keys, bytes); /* so that it does not move under the rows */
    for (u32 i = 0; i < c->in_order.count; i++) {
        str prefix = life_at(&c->in_order, i);
        for (; page < end && str_compare(row_key(page->row), prefix) < 0; page++) rows[count++] = page_to_write(c, page->row);
        while (page < end && key_begins(row_key(page->row), prefix)) page++;
        count += put_page_deletes(c, i, rows + count);
    }
    for (; page < end; page++) rows[count++] = page_to_write(c, page->row);
    return count;
}

/* What this checkpoint deletes: whole keyspace ids, or, of a store that was cut, what it had of them. */
static void make_ranges(struct checkpoint *c, struct store_extents *out)
{
    for (u32 i = 0; i < c->dropped.count && !c->is_cut; i++)
        store_extents_add_rest(out, c->dropped.ids[i], c->dropped.ids[i]);
    for (u32 i = 0; i < c->deletes.count; i++)
        extents_add(out, c->deletes.at[i].range.lower, c->deletes.at[i].range.upper, true);
    extents_add_pages(out);
    for (u32 i = 0; i < c->in_order.count; i++) add_life_range(c, i, out);
    for (u32 i = 0; i < c->derived->dropped.count; i++)
        extents_add(out, c->derived->dropped.at[i].range.lower, c->derived->dropped.at[i].range.upper, true);
}

static struct checkpoint *checkpoint_of(struct env_job *job)
{
    return CONTAINER_OF(job, struct checkpoint, outer.job);
}

/* In order, and only the last row of each key. */
static size_t put_derived(struct checkpoint *c, struct kvs_row *rows)
{
    struct derived_batch *b = c->derived;
    struct sort_item *items = mem_borrow_array(b->count, sizeof *items);
    size_t count = 0;

    for (u32 i = 0; i < b->count; i++) items[i].row = b->rows[i];
    sort_keys(items, b->count, 0);
    for (u32 i = 0; i < b->count;) {
        const struct row *last = items[i].row;
        for (i++; i < b->count && str_equal(row_user_key(items[i].row), row_user_key(last)); i++)
            if (items[i].row->index > last->index) last = items[i].row;
        rows[count++] = (struct kvs_row){.key = {(const u8 *)last, 0}, .form = &b->form};
        c->bytes_written += row_klen(last) + row_vlen(last);
    }
    mem_return_array(items, b->count, sizeof *items);
    return count;
}

/* The given local rows from *next on that precede this partition's rows of `kind`. */
static size_t put_local_before(struct checkpoint *c, u8 kind, size_t *next, struct kvs_row *rows)
{
    struct buf end = {0};
    size_t count = 0;

    store_local_key(c->derived->part, kind, STR(""), &end);
    while (*next < c->local_count && str_compare(c->local[*next].key, buf_str(&end)) < 0) rows[count++] = c->local[(*next)++];
    buf_done(&end);
    return count;
}

/* `table` has the rows of STORE_LOCAL_TABLE. The rows of a split's child may follow the derived rows. */
static size_t put_local(struct checkpoint *c, const struct sort_item *table, size_t table_count, struct kvs_row *rows)
{
    size_t next = 0;

    qsort(c->local, c->local_count, sizeof *c->local, compare_kvs_rows);
    size_t count = put_local_before(c, STORE_LOCAL_MACHINE, &next, rows);
    for (size_t i = 0; i < table_count; i++) rows[count++] = head_to_write(c, table[i].row);
    count += put_local_before(c, STORE_LOCAL_DERIVED, &next, rows + count);
    if (c->derived->count) count += put_derived(c, rows + count);
    while (next < c->local_count) rows[count++] = c->local[next++];
    return count;
}

/* All rows of one, in order. */
static size_t put_rows(struct checkpoint *c, struct kvs_row *rows)
{
    struct sort_item *items = mem_borrow_array(c->rows.count, sizeof *items);
    struct sort_item *end = items + c->rows.count, *pages = end;
    size_t head_count = sort_rows(c, items, &pages), table_count = 0, count = 0;

    for (; head_count && items[head_count - 1].keyspace == STORE_LOCAL_TABLE; head_count--) table_count++;
    if (!MUTANT(checkpoint_without_local_rows)) count = put_local(c, items + head_count, table_count, rows);
    for (size_t i = 0; i < head_count; i++) rows[count++] = head_to_write(c, items[i].row);
    count += put_pages(c, pages, end, rows + count);
    mem_return_array(items, c->rows.count, sizeof *items);
    c->rows_written = count;
    return count;
}

/* Those of several partitions are one file: their rows are different ones. */
static void run_checkpoint(struct env_job *job)
{
    struct kvs *kvs = checkpoint_of(job)->outer.store->kvs; /* the pointer alone: the store is the reactor's */
    struct derived_batch *derived = checkpoint_of(job)->derived; /* empty in gathered checkpoints */

    if (derived->writer) derived->writer->write(derived->writer, derived);
    size_t room = derived->count, count = 0;
    for (struct env_job *j = job; j; j = j->with) {
        if (!MUTANT(pages_outlive_their_value))
            life_set_order(&checkpoint_of(j)->lives, &checkpoint_of(j)->in_order);
        room += checkpoint_of(j)->local_count + checkpoint_of(j)->rows.count + page_deletes(checkpoint_of(j));
    }
    struct kvs_row *rows = mem_borrow_array(room, sizeof *rows);
    for (struct env_job *j = job; j; j = j->with) {
        size_t more = put_rows(checkpoint_of(j), rows + count);
        if (job->with) gather_heads(checkpoint_of(j), rows + count, more);
        count += more;
    }
    if (job->with) qsort(rows, count, sizeof *rows, compare_kvs_rows);

    struct store_extents gone = {0};
    for (struct env_job *j = job; j; j = j->with) make_ranges(checkpoint_of(j), &gone);
    store_extents_sort(&gone);
    struct kvs_range *ranges = mem_zalloc_array(gone.count, sizeof *ranges);
    for (u32 i = 0; i < gone.count; i++) ranges[i] = gone.at[i].range;
    err e = kvs->ops->ingest(kvs, ranges, gone.count, rows, count);
    for (struct env_job *j = job; j; j = j->with) j->result = e;
    for (struct env_job *j = job; j && !e && kvs->ops->reclaim; j = j->with)
        for (u32 i = 0; i < checkpoint_of(j)->reclaims.count; i++)
            kvs->ops->reclaim(kvs, checkpoint_of(j)->reclaims.at[i].range);
    for (u32 i = 0; i < derived->dropped.count && !e && kvs->ops->reclaim; i++)
        kvs->ops->reclaim(kvs, derived->dropped.at[i].range);
    derived_batch_free_rows(derived);
    mem_return_array(rows, room, sizeof *rows);
    mem_free(ranges);
    extents_done(&gone);
}

bool store_checkpoint_running(const struct store *s)
{
    return s->running || s->settling.count || s->moments.active; /* readers of a moment want what is in the kvs to stay */
}

static void copy_local_rows(struct checkpoint *c, const struct store *s,
                            const struct kvs_row *given, size_t count)
{
    struct buf key = {0}, value = {0}, child_key = {0};
    struct kvs_row *local = mem_zalloc_array(count + 2, sizeof *local);
    size_t bytes = 0;

    for (size_t i = 0; i < count; i++) local[i] = given[i];
    if (s->is_cut) {
        store_local_key(s->options.part, LOCAL_EXTENTS, (str){0}, &key);
        store_extents_encode(&s->extents, &value);
        local[count++] = (struct kvs_row){.key = buf_str(&key), .value = buf_str(&value)};
    }
    if (s->holds_companion_rows && c->derived->for_child.len) {
        store_local_key(s->companion, STORE_LOCAL_DERIVED, STR(""), &child_key);
        local[count++] = (struct kvs_row){.key = buf_str(&child_key), .value = buf_str(&c->derived->for_child)};
    }
    for (size_t i = 0; i < count; i++) bytes += local[i].key.len + local[i].value.len;
    u8 *at = buf_reserve(&c->local_bytes, bytes);
    c->local = mem_zalloc_array(count, sizeof *c->local);
    c->local_count = count;
    for (size_t i = 0; i < count; i++) {
        str k = local[i].key, v = local[i].is_delete ? (str){0} : local[i].value;
        assert(local_key_is_of(k, s->options.part) || local_key_is_of(k, s->companion));
        mem_copy(at, k.at, k.len);
        mem_copy(at + k.len, v.at, v.len);
        c->local[i].key = str_from(at, k.len);
        c->local[i].value = str_from(at + k.len, v.len);
        c->local[i].is_delete = local[i].is_delete;
        at += k.len + v.len;
    }
    mem_free(local);
    buf_done(&child_key);
    buf_done(&key);
    buf_done(&value);
}

void store_reclaim(struct store *s, u32 keyspace, str to)
{
    assert(s->options.by_key);
    if (s->reclaims.count < RECLAIMS_MAX) store_extents_add_keys(&s->reclaims, keyspace, STR(""), to);
}

bool store_wants_reclaim(const struct store *s) { return s->reclaims.count != 0; }

void store_set_companion(struct store *s, u64 part)
{
    s->companion = part;
    s->holds_companion_rows = true;
}

bool store_can_take_rows(const struct store *s)
{
    return !store_checkpoint_running(s) && !s->installing && !s->dropped.count && !s->dropped_ranges.count;
}

bool store_is_quiet(const struct store *s)
{
    return store_can_take_rows(s) && !s->current.count && !s->lives.count;
}

struct store_checkpoint *store_freeze(struct store *s, const struct kvs_row *local,
                                      size_t local_count)
{
    assert(!s->running);
    assert(!s->installing);
    assert(!s->moments.active);
    store_settle_all(s); /* nothing to do for a caller that asked store_checkpoint_running */
    if (store_stash_state(s) != STASH_ROWS_RETURNED) store_stash_drop(s);

    struct checkpoint *c = mem_zalloc(sizeof *c);
    c->outer.store = s;
    c->outer.job.run = run_checkpoint;
    c->form.whole = whole_head;
    c->heads = s->heads;
    c->derived = derived_batch_new(s);
    copy_local_rows(c, s, local, local_count);
    c->rows = s->current;
    c->generation = s->generation;
    c->dropped = s->dropped;
    c->lives = s->lives;
    c->by_key = s->options.by_key;
    extents_to_delete(s, &c->deletes);
    c->dropped_ranges = s->dropped_ranges;
    c->is_cut = s->is_cut;
    extents_copy(&c->extents, &s->extents);
    c->outer.job.gathers = !c->dropped.count && !c->dropped_ranges.count && !s->companion &&
                           c->rows.bytes <= GATHERED_BYTES && !c->derived->writer &&
                           !c->derived->count && !c->derived->dropped.count;
    s->dropped_ranges = (struct store_extents){0};
    c->reclaims = s->reclaims;
    s->reclaims = (struct store_extents){0};
    s->current = (struct generation){0};
    s->dropped = (struct id_set){0};
    s->lives = (struct life_set){0};
    s->generation++;
    s->running = c;
    fetches_invalidate(&s->fetches);
    return &c->outer;
}

void checkpoint_free(struct checkpoint *c)
{
    generation_done(&c->rows);
    id_set_done(&c->dropped);
    life_set_done(&c->lives);
    mem_free(c->in_order.all);
    buf_done(&c->page_keys);
    buf_done(&c->gathered);
    extents_done(&c->dropped_ranges);
    extents_done(&c->deletes);
    extents_done(&c->reclaims);
    extents_done(&c->extents);
    buf_done(&c->local_bytes);
    mem_free(c->local);
    derived_batch_free(c->derived);
    mem_free(c);
}

err store_checkpoint_done(struct store_checkpoint *outer)
{
    struct checkpoint *c = CONTAINER_OF(outer, struct checkpoint, outer);
    struct store *s = outer->store;
    err e = outer->job.result;
    assert(s->running == c);
    assert(s->settling.count == 0);
    s->running = NULL;
    s->settling = c->rows;
    s->settling_generation = c->generation;
    s->settling_thaws = e != OK;
    s->settling_is_retired = false;
    c->rows = (struct generation){0};
    if (e) {
        for (u32 i = 0; i < c->dropped.count; i++) id_set_add(&s->dropped, c->dropped.ids[i]);
        for (u32 i = 0; i < c->lives.count && !MUTANT(full_disk_leaves_pages); i++)
            life_set_add(&s->lives, life_at(&c->lives, i), c->lives.all[i].pages_max);
        for (u32 i = 0; i < c->dropped_ranges.count; i++)
            extents_add(&s->dropped_ranges, c->dropped_ranges.at[i].range.lower,
                        c->dropped_ranges.at[i].range.upper, false);
    } else {
        extents_are_durable(s, &c->extents, c->is_cut);
        s->stats.checkpoints++;
        s->stats.checkpoint_rows += c->rows_written;
        s->stats.checkpoint_bytes += c->bytes_written;
    }
    checkpoint_free(c);
    if (s->derived) s->derived->done(s->derived, !e);
    return e;
}
