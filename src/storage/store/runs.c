/* The rows of one keyspace in memory, in the order of their keys: what table.c is to keyspaces in the order of hashes. So are
 * its pages, in any keyspace: those of a value lie side by side.
 *
 *   keyspace -> runs, in order -> up to RUN_ROWS rows, in order, and the word of each that tells it apart
 *            -> a fence for each run, side by side
 *
 * A B+ tree of two levels: the upper one is a plain array, moved once for each run that comes or goes, which is once
 * for about a hundred rows. Of heads every position is 0 here, so the encoded keys have the order of the users'. */
#include "storage/store/store_internal.h"

#include "base/search.h"

enum { RUN_ROWS = 256, SHARED_MAX = 47 };

struct run {
    u32 count;
    u8 shared_bytes; /* so all keys in here begin; words are of what is behind */
    u8 shared[SHARED_MAX];
    u64 words[RUN_ROWS]; /* most rows are told apart without a look at them */
    struct row *rows[RUN_ROWS];
};

/* Not above a run's first row, and above all before it. Only the first bytes are kept: where they are a key's, too, the first row decides.
 * Four words reach the number of a page, so the runs of one large value are told apart without a look at their rows. */
struct fence {
    u64 words[4];
};

static size_t arrays_memory(const struct keyspace *ks)
{
    return ks->run_cap ? heap_bytes(ks->run_cap * sizeof *ks->runs) +
                                 heap_bytes(ks->run_cap * sizeof *ks->fences)
                       : 0;
}

static void run_open(struct keyspace *ks, u32 at)
{
    if (ks->run_count == ks->run_cap) {
        *ks->memory -= arrays_memory(ks);
        ks->run_cap = ks->run_cap ? 2 * ks->run_cap : 4;
        ks->runs = mem_resize_array(ks->runs, ks->run_cap, sizeof *ks->runs);
        ks->fences = mem_resize_array(ks->fences, ks->run_cap, sizeof *ks->fences);
        *ks->memory += arrays_memory(ks);
    }
    memmove(&ks->runs[at + 1], &ks->runs[at], (ks->run_count - at) * sizeof *ks->runs);
    memmove(&ks->fences[at + 1], &ks->fences[at], (ks->run_count - at) * sizeof *ks->fences);
    ks->runs[at] = mem_alloc(sizeof **ks->runs);
    ks->runs[at]->count = ks->runs[at]->shared_bytes = 0;
    ks->run_count++;
    *ks->memory += heap_bytes(sizeof **ks->runs);
}

static void run_close(struct keyspace *ks, u32 at)
{
    mem_free(ks->runs[at]);
    *ks->memory -= heap_bytes(sizeof **ks->runs);
    memmove(&ks->fences[at], &ks->fences[at + 1], (ks->run_count - at - 1) * sizeof *ks->fences);
    mem_remove(ks->runs, at, &ks->run_count, sizeof *ks->runs);
}

/* ---- What tells keys apart ---- */

static struct fence fence_of(bool has_position, u64 position, str key)
{
    if (has_position) return (struct fence){{position, key_word(key, 0), key_word(key, 8), key_word(key, 16)}};
    return (struct fence){{key_word(key, 0), key_word(key, 8), key_word(key, 16), key_word(key, 24)}};
}

static struct fence fence_of_row(const struct keyspace *ks, const struct row *r)
{
    return fence_of(ks->zone == ZONE_PAGE, row_position(r), row_user_key(r));
}

static int compare_fences(const struct fence *a, const struct fence *b)
{
    for (u32 i = 0; i < ARRAY_LEN(a->words); i++)
        if (a->words[i] != b->words[i]) return a->words[i] < b->words[i] ? -1 : 1;
    return 0;
}

static u64 word_of_row(const struct keyspace *ks, const struct run *run, const struct row *r)
{
    return ks->zone == ZONE_PAGE ? row_position(r) : key_word(row_user_key(r), run->shared_bytes);
}

static u8 common_bytes(str a, str b)
{
    size_t most = size_min(size_min(a.len, b.len), SHARED_MAX), count = 0;

    while (count < most && a.at[count] == b.at[count]) count++;
    return (u8)count;
}

/* From now on its keys share so much of this one, and no more is looked at. */
static void run_share(struct keyspace *ks, struct run *run, str key, u8 bytes)
{
    mem_copy(run->shared, key.at, bytes);
    run->shared_bytes = bytes;
    for (u32 i = 0; i < run->count; i++) run->words[i] = word_of_row(ks, run, run->rows[i]);
}

/* Where words tell nothing apart any more they are taken from further behind. */
static void run_sharpen(struct keyspace *ks, struct run *run)
{
    if (ks->zone == ZONE_PAGE || run->count < 2 || run->words[0] != run->words[run->count - 1])
        return;
    str first = row_user_key(run->rows[0]), last = row_user_key(run->rows[run->count - 1]);
    u8 common = common_bytes(first, last);
    if (common > run->shared_bytes) run_share(ks, run, first, common);
}

/* A key, and how many of a row's first bytes it lacks. All heads have one position, so it is not looked at. */
struct wanted {
    str key;
    u32 prefix;
    bool has_position, has_word;
    u64 position, word;
    struct fence fence;
};

static inline int compare(const struct row *r, const struct wanted *w)
{
    if (w->has_position && row_position(r) != w->position) return row_position(r) < w->position ? -1 : 1;
    return str_compare(str_from(row_data(r) + w->prefix, row_klen(r) - w->prefix), w->key);
}

static inline int compare_at(const struct run *run, u32 at, const struct wanted *w)
{
    if (w->has_word && run->words[at] != w->word) return run->words[at] < w->word ? -1 : 1;
    return compare(run->rows[at], w);
}

static bool begins_by(const struct keyspace *ks, u32 run, const struct wanted *w)
{
    int order = w->has_word ? compare_fences(&ks->fences[run], &w->fence) : 0;
    return order ? order < 0 : compare(ks->runs[run]->rows[0], w) <= 0;
}

/* The last run that does not begin behind the key, or the first one. Pages are used again and again, and with their
 * neighbours; and some keys come and go in their order. */
static u32 run_of(const struct keyspace *ks, const struct wanted *w)
{
    u32 run, last = ks->run_last;

    if (last < ks->run_count && begins_by(ks, last, w) &&
        (last + 1 == ks->run_count || !begins_by(ks, last + 1, w)))
        return last;
    last = ks->run_count - 1;
    if (begins_by(ks, last, w)) return last; /* many keys only grow */
    LOWER_BOUND(run, last, begins_by(ks, run, w));
    return run ? run - 1 : 0;
}

static bool is_page_of(const struct row *r, u64 position, str life)
{
    str key = row_user_key(r);

    return row_position(r) == position && key.len == life.len + PAGE_NUMBER_BYTES && key_begins(key, life);
}

/* The pages of a value are numbered. Where a run has those of one value alone, the number tells the place, but for as
 * many places as numbers are missing: mostly none, and no other row is looked at. */
static void narrow(const struct run *run, const struct wanted *w, u32 *low, u32 *high)
{
    const struct row *first = run->rows[0], *last = run->rows[run->count - 1];
    str life = str_from(w->key.at, w->key.len - PAGE_NUMBER_BYTES);

    if (!is_page_of(first, w->position, life) || !is_page_of(last, w->position, life)) return;
    u64 from = page_number(row_key(first)), to = page_number(row_key(last)), page = page_number(w->key);
    if (page < from || page > to) return;
    u64 missing = to - from + 1 - run->count, place = page - from;
    *low = place > missing ? (u32)(place - missing) : 0;
    *high = (u32)u64_min(place, run->count);
}

/* Below all in there (-1), above them (1), or neither: then w has its word. */
static int set_word(const struct run *run, struct wanted *w)
{
    if (!w->has_word) return 0;
    w->word = w->has_position ? w->position : key_word(w->key, run->shared_bytes);
    if (w->has_position || !run->shared_bytes) return 0;
    return str_compare(str_from(w->key.at, size_min(w->key.len, run->shared_bytes)),
                       str_from(run->shared, run->shared_bytes));
}

/* The place of the first row that is not below the key; with at.index one behind the last, if there is none. */
static struct place lower_bound(struct keyspace *ks, struct wanted *w)
{
    struct place at = {0};
    u32 row, low = 0, high;

    if (!ks->run_count) return at;
    ks->run_last = at.run_at = run_of(ks, w);
    at.run = ks->runs[at.run_at];
    high = at.run->count;
    int side = set_word(at.run, w);
    if (side) {
        at.index = side < 0 ? 0 : high;
        return at;
    }
    if (w->has_position) narrow(at.run, w, &low, &high);
    if (low < high && compare_at(at.run, low, w) >= 0) high = low;
    if (low < high && compare_at(at.run, high - 1, w) < 0) low = high;
    LOWER_BOUND(row, high - low, compare_at(at.run, low + row, w) < 0);
    at.index = low + row;
    return at;
}

struct place runs_locate(struct keyspace *ks, u64 position, str key)
{
    bool has_position = ks->zone == ZONE_PAGE;
    struct wanted w = {.key = key,
                       .prefix = HEAD_PREFIX_BYTES,
                       .has_position = has_position,
                       .has_word = true,
                       .position = position,
                       .fence = fence_of(has_position, position, key)};
    struct place at = lower_bound(ks, &w);

    const struct row *r = at.run && at.index < at.run->count ? at.run->rows[at.index] : NULL;
    at.found = r && str_equal(row_user_key(r), key) && row_position(r) == position;
    if (at.found && ks->zone == ZONE_PAGE) recent_note(ks, at.run->rows[at.index]);
    return at;
}

struct row *runs_row(struct place at) { return at.run->rows[at.index]; }

void runs_replace(struct keyspace *ks, struct place at, struct row *with)
{
    recent_forget(ks, at.run->rows[at.index]);
    at.run->rows[at.index] = with;
    if (ks->zone == ZONE_PAGE) recent_note(ks, with);
}

/* So many rows of another run, to this place. */
static void run_take(struct run *to, u32 at, const struct run *from, u32 first, u32 count)
{
    memmove(to->rows + at, from->rows + first, count * sizeof *to->rows);
    memmove(to->words + at, from->words + first, count * sizeof *to->words);
}

/* The upper half becomes a run of its own; a full one that is appended to stays full. */
static void halve(struct keyspace *ks, struct place *at)
{
    bool is_append = at->run_at + 1 == ks->run_count && at->index == RUN_ROWS;
    u32 kept = is_append ? RUN_ROWS : RUN_ROWS / 2;

    run_open(ks, at->run_at + 1);
    struct run *lower = ks->runs[at->run_at], *upper = ks->runs[at->run_at + 1];
    run_take(upper, 0, lower, kept, RUN_ROWS - kept);
    mem_copy(upper->shared, lower->shared, upper->shared_bytes = lower->shared_bytes);
    upper->count = RUN_ROWS - kept;
    lower->count = kept;
    if (upper->count) ks->fences[at->run_at + 1] = fence_of_row(ks, upper->rows[0]);
    run_sharpen(ks, lower);
    run_sharpen(ks, upper);
    at->run = lower;
    if (at->index < kept || (at->index == kept && !is_append)) return;
    at->index -= kept;
    at->run = upper;
    at->run_at++;
}

void runs_insert(struct keyspace *ks, struct place at, struct row *r)
{
    assert(!at.found);
    if (!at.run) {
        run_open(ks, 0);
        at.run = ks->runs[0];
    } else if (at.run->count == RUN_ROWS) {
        halve(ks, &at);
    }
    str key = row_user_key(r), shared = str_from(at.run->shared, at.run->shared_bytes);
    if (!key_begins(key, shared)) run_share(ks, at.run, key, common_bytes(key, shared));
    run_take(at.run, at.index + 1, at.run, at.index, at.run->count - at.index);
    at.run->rows[at.index] = r;
    at.run->words[at.index] = word_of_row(ks, at.run, r);
    if (!at.run->count) ks->fences[at.run_at] = fence_of_row(ks, r);
    at.run->count++;
    ks->rows++;
}

/* A neighbour that fits is taken in, so that runs stay half full on the whole. */
static void join_next(struct keyspace *ks, u32 at)
{
    if (at + 1 >= ks->run_count) return;
    struct run *lower = ks->runs[at], *upper = ks->runs[at + 1];
    if (lower->count + upper->count > RUN_ROWS / 2) return;
    str key = row_user_key(lower->rows[0]), shared = str_from(upper->shared, upper->shared_bytes);
    u8 common = (u8)size_min(common_bytes(key, shared), lower->shared_bytes);
    bool is_same = common == lower->shared_bytes && common == upper->shared_bytes;
    run_take(lower, lower->count, upper, 0, upper->count);
    lower->count += upper->count;
    if (!is_same) run_share(ks, lower, key, common);
    run_close(ks, at + 1);
}

static void remove_rows(struct keyspace *ks, struct place at, u32 count)
{
    at.run->count -= count;
    ks->rows -= count;
    run_take(at.run, at.index, at.run, at.index + count, at.run->count - at.index);
    if (at.run->count == 0) {
        run_close(ks, at.run_at);
    } else {
        join_next(ks, at.run_at);
        if (at.run_at) join_next(ks, at.run_at - 1);
    }
}

void runs_remove(struct keyspace *ks, struct place at)
{
    assert(at.found);
    recent_forget(ks, at.run->rows[at.index]);
    remove_rows(ks, at, 1);
}

u32 runs_take_prefix(struct keyspace *ks, struct place at, str prefix, row_fn fn, void *context)
{
    u32 count = 0;

    for (; at.run && at.index + count < at.run->count; count++) {
        struct row *r = at.run->rows[at.index + count];
        if (!key_begins(row_key(r), prefix)) break;
        recent_forget(ks, r);
        fn(context, r);
    }
    if (count) remove_rows(ks, at, count);
    return count;
}

void runs_settle(struct table_walk *w)
{
    if (!w->at.run || w->at.index < w->at.run->count) return;
    w->at.run_at++;
    w->at.index = 0;
    w->at.run = w->at.run_at < w->ks->run_count ? w->ks->runs[w->at.run_at] : NULL;
}

void runs_seek(struct table_walk *w, str encoded)
{
    struct wanted wanted = {.key = encoded};

    w->at = lower_bound(w->ks, &wanted);
    w->at.found = true;
    runs_settle(w);
}

bool runs_take_last(struct keyspace *ks, row_fn fn, void *context, u32 *taken)
{
    if (!ks->run_count) return false;
    struct run *last = ks->runs[ks->run_count - 1];
    for (u32 i = 0; i < last->count; i++) fn(context, last->rows[i]);
    *taken = last->count;
    ks->rows -= last->count;
    run_close(ks, ks->run_count - 1);
    return true;
}

void runs_free(struct keyspace *ks)
{
    assert(!ks->run_count);
    recent_forget_all(ks);
    *ks->memory -= arrays_memory(ks);
    mem_free(ks->runs);
    mem_free(ks->fences);
}

/* The first run with rows at or above the encoded key, and none below: one that has both is cut. */
static u32 cut_at(struct keyspace *ks, str encoded)
{
    struct table_walk w;

    walk_seek(&w, ks, encoded);
    if (!w.at.run) return ks->run_count;
    if (!w.at.index) return w.at.run_at;
    run_open(ks, w.at.run_at + 1);
    struct run *upper = ks->runs[w.at.run_at + 1];
    upper->count = w.at.run->count - w.at.index;
    run_take(upper, 0, w.at.run, w.at.index, upper->count);
    mem_copy(upper->shared, w.at.run->shared, upper->shared_bytes = w.at.run->shared_bytes);
    ks->fences[w.at.run_at + 1] = fence_of_row(ks, upper->rows[0]);
    w.at.run->count = w.at.index;
    return w.at.run_at + 1;
}

void runs_move(struct keyspace *ks, struct keyspace *to, str lower, str upper)
{
    u32 first = cut_at(ks, lower), end = cut_at(ks, upper);

    recent_forget_all(ks);
    for (u32 i = first; i < end; i++) {
        struct run *from = ks->runs[i];
        run_open(to, to->run_count);
        *to->runs[to->run_count - 1] = *from;
        to->fences[to->run_count - 1] = fence_of_row(ks, from->rows[0]);
        for (u32 j = 0; j < from->count; j++) {
            const struct row *r = from->rows[j];
            bool is_value = r->kind == ROW_VALUE, is_clean = !(r->flags & ROW_DIRTY);
            ks->values -= is_value;
            to->values += is_value;
            ks->clean -= is_clean;
            to->clean += is_clean;
        }
        ks->rows -= from->count;
        to->rows += from->count;
    }
    while (end > first) run_close(ks, --end);
}

size_t runs_memory(const struct keyspace *ks)
{
    return recent_memory(ks) + ks->run_count * heap_bytes(sizeof **ks->runs) + arrays_memory(ks);
}

void runs_check(const struct keyspace *ks)
{
    const struct row *before = NULL;
    u64 rows = 0;

    for (u32 i = 0; i < ks->run_count; i++) {
        const struct run *run = ks->runs[i];
        assert(run->count > 0);
        assert(run->count <= RUN_ROWS);
        struct fence first = fence_of_row(ks, run->rows[0]);
        assert(!i || compare_fences(&ks->fences[i], &first) <= 0);
        if (before) first = fence_of_row(ks, before);
        assert(!i || compare_fences(&first, &ks->fences[i]) <= 0);
        for (u32 j = 0; j < ks->runs[i]->count; j++) {
            const struct row *r = ks->runs[i]->rows[j];
            assert(!before || str_compare(row_key(before), row_key(r)) < 0);
            assert(r->keyspace == ks->id);
            assert(row_zone(r) == ks->zone);
            assert(run->words[j] == word_of_row(ks, run, r));
            assert(key_begins(row_user_key(r), str_from(run->shared, run->shared_bytes)));
            assert(row_position(r) == 0 || ks->zone == ZONE_PAGE);
            before = r;
            rows++;
        }
    }
    assert(rows == ks->rows);
}
