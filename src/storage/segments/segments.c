/* See segments.h. The list of a replica's files, and how its changes reach a checkpoint. */
#include "storage/segments/segments_internal.h"

#include "security/crypt/keys.h"

#include <inttypes.h>

struct segments *segments_new(struct segment_pool *pool, u64 part, u32 replica)
{
    struct segments *s = mem_zalloc(sizeof *s);

    s->pool = pool;
    s->part = part;
    s->replica = replica;
    list_init(&s->load.blocks);
    list_push(&pool->replicas, &s->link);
    return s;
}

/* sign: 1 as the file enters the list, -1 as it leaves. */
static void count_file(struct segments *s, const struct segment_file *f, int sign)
{
    struct segment_pool_stats *stats = &s->pool->stats;
    u64 times = (u64)(i64)sign;

    s->bytes += times * f->bytes;
    s->damaged += (u32)times * f->is_damaged;
    stats->files += times;
    stats->disk_bytes += times * (SEGMENT_HEADER_BYTES + f->bytes);
    u64 index_bytes = times * (sizeof *f + f->count * sizeof *f->extents);
    s->index_bytes += index_bytes;
    stats->index_bytes += index_bytes;
    stats->damaged_files += times * f->is_damaged;
}

static void forget_all(struct segments *s)
{
    pass_invalidate(s, 0, UINT64_MAX);
    load_forget(s, 0, UINT64_MAX);
    queue_forget(s);
    for (u32 i = 0; i < s->list.count; i++) count_file(s, &s->list.files[i], -1);
}

void segments_free(struct segments *s)
{
    if (!s) return;
    assert(!s->tasks);
    forget_all(s);
    segment_list_done(&s->list);
    list_remove(&s->link);
    mem_free(s->dropped);
    mem_free(s);
}

bool segments_is_busy(const struct segments *s) { return s->tasks > 0; }
struct segment_pool *segments_pool(const struct segments *s) { return s->pool; }
const struct segment_list *segments_list(const struct segments *s) { return &s->list; }
u64 segments_index_bytes(const struct segments *s) { return s->index_bytes; }

u64 segments_bytes(const struct segments *s) { return s->bytes; }
bool segments_is_pinned(const struct segments *s)
{
    return segment_pool_is_pinned(s->pool, s->part);
}

void segments_wake(const struct segments *s)
{
    const struct segment_pool_options *o = &s->pool->options;

    if (o->wake && !s->pool->is_closing) o->wake(o->context, s->part);
}

err segments_turn(struct segments *s)
{
    queue_turn(s);
    load_turn(s);
    return s->failed;
}

struct segment_file *segments_file_numbered(const struct segments *s, u64 number)
{
    for (u32 i = s->list.count; i--;)
        if (s->list.files[i].number == number) return &s->list.files[i];
    return NULL;
}

/* ---- appending ---- */

static struct segment_file *active_file(const struct segments *s)
{
    return queue_has_open_file(s) ? &s->list.files[s->list.count - 1] : NULL;
}

const struct segment_file *segments_active(const struct segments *s) { return active_file(s); }

bool segments_is_settled(const struct segments *s, const struct segment_file *f)
{
    return f != active_file(s) && f->saved_bytes == f->bytes;
}

void segments_roll(struct segments *s)
{
    if (!active_file(s)) return;
    list_trim_file(active_file(s));
    queue_close_file(s);
}

static struct segment_file *begin_file(struct segments *s, u64 now_ms)
{
    struct segment_list *l = &s->list;
    struct segment_file f = {.number = segment_pool_new_number(s->pool), .created_ms = now_ms};

    f.key_id = queue_open_file(s, f.number);
    l->files = mem_grow(l->files, l->count, &l->cap, sizeof *l->files);
    l->files[l->count] = f;
    count_file(s, &f, 1);
    return &l->files[l->count++];
}

void segments_append(struct segments *s, const struct segment_batch *b, u64 now_ms)
{
    u64 from = s->list.count ? s->list.files[s->list.count - 1].end : b->first;
    struct segment_file *f = active_file(s);

    assert(b->first >= from);
    if (f && f->bytes + b->head.len + b->body.len > SEGMENT_FILE_BYTES_MAX) segments_roll(s);
    if (!active_file(s)) f = begin_file(s, now_ms);
    count_file(s, f, -1);
    segment_file_index(f, b, s->pool->disk.extent_bytes);
    count_file(s, f, 1);
    f->appended_ms = now_ms;
    queue_append(s, f, b, from);
}

/* ---- dropping and replacing ---- */

static void add_dropped(struct segments *s, struct dropped_file d)
{
    s->dropped = mem_grow(s->dropped, s->dropped_count, &s->dropped_cap, sizeof *s->dropped);
    s->dropped[s->dropped_count++] = d;
}

/* A file from before the start that the checkpoint does not list. It waits for the next checkpoint,
 * because until then a store that was missing at this start may come back, and list it. */
void segments_adopt_orphan(struct segments *s, u64 number)
{
    add_dropped(s, (struct dropped_file){.number = number, .is_expired = true});
}

/* The files at [from, to) of the list. */
static void drop_files(struct segments *s, u32 from, u32 to, bool are_expired)
{
    struct segment_list *l = &s->list;

    if (from == to) return;
    pass_invalidate(s, l->files[from].first, l->files[to - 1].end);
    load_forget(s, l->files[from].first, l->files[to - 1].end);
    queue_evict(s, l->files[to - 1].end);
    for (struct segment_file *f = l->files + from; f < l->files + to; f++) {
        add_dropped(
            s, (struct dropped_file){f->number, f->count, f->key_id, .is_expired = are_expired});
        if (MUTANT(segment_deleted_before_checkpoint))
            segment_pool_delete(s->pool, segments_name(s, f->number));
        queue_drop_file(s, f->number);
        count_file(s, f, -1);
        segment_file_done(f);
    }
    memmove(l->files + from, l->files + to, (l->count - to) * sizeof *l->files);
    l->count -= to - from;
    s->has_changed = true;
}

void segments_drop_before(struct segments *s, u64 offset)
{
    drop_files(s, 0, segment_list_find(&s->list, offset), true);
}

err segments_replace(struct segments *s, u64 first, u64 end, struct segment_file *files, u32 count)
{
    struct segment_list *l = &s->list;
    u32 from = segment_list_find(l, first), to = from;

    for (; to < l->count && l->files[to].first < end; to++) {
        const struct segment_file *f = &l->files[to];
        if (f->first < first || f->end > end || !segments_is_settled(s, f)) return ERR_STALE;
    }
    if (to == l->count) segments_roll(s); /* the active file must stay the last */
    drop_files(s, from, to, false);
    queue_evict(s, end);
    for (struct segment_file *f = files; f < files + count; f++) {
        assert(first <= f->first && f->end <= end);
        f->is_damaged = false;
        f->saved_bytes = f->frozen_bytes = 0;
        list_trim_file(f);
        count_file(s, f, 1);
        if (f->key_id != s->pool->reseal.key_id) s->pool->reseal.key_id = 0;
        segment_list_add(l, f);
    }
    s->has_changed = true;
    segments_wake(s);
    return OK;
}

void segments_set_note(struct segments *s, str note)
{
    assert(note.len <= SEGMENT_NOTE_BYTES_MAX);
    if (str_equal(note, buf_str(&s->list.note))) return;
    buf_clear(&s->list.note);
    buf_append_str(&s->list.note, note);
    s->has_changed = true;
}

void segments_raise_removed_to(struct segments *s, u64 offset)
{
    if (offset <= s->list.removed_to) return;
    s->list.removed_to = offset;
    s->has_changed = true;
}

/* ---- damage ---- */

const struct segment_file *segments_first_damaged(const struct segments *s)
{
    for (u32 i = 0; s->damaged && i < s->list.count; i++)
        if (s->list.files[i].is_damaged) return &s->list.files[i];
    return NULL;
}

u32 segments_damaged_count(const struct segments *s) { return s->damaged; }

void segments_mark_damaged(struct segments *s, u64 number, err why)
{
    struct segment_file *f = segments_file_numbered(s, number);
    char path[SEGMENT_PATH_BYTES];

    if (!f || f->is_damaged) return;
    count_file(s, f, -1);
    f->is_damaged = true;
    count_file(s, f, 1);
    segment_path(segments_name(s, number), path);
    env_log(s->pool->disk.env, LOG_ERROR,
            "segment file is damaged part=%" PRIu64 " path=%s first_offset=%" PRIu64
            " end_offset=%" PRIu64 " reason=\"%s\"",
            s->part, path, f->first, f->end, err_text(why));
    segments_wake(s);
}

/* ---- checkpoints ---- */

static void adopt_file(struct segments *s, struct segment_file *f)
{
    struct segment_pool *pool = s->pool;

    f->is_damaged = false;
    f->saved_bytes = f->frozen_bytes = (u32)f->bytes;
    count_file(s, f, 1);
    /* The look-up also keeps the key from being pruned. */
    bool has_key = !f->key_id || (pool->disk.keys && keys_find(pool->disk.keys, f->key_id));
    if (!directory_claim(pool, segments_name(s, f->number)))
        segments_mark_damaged(s, f->number, ERR_NOT_FOUND);
    if (!has_key) segments_mark_damaged(s, f->number, ERR_WRONG_KEY);
}

void segments_load(struct segments *s, struct segment_list *l)
{
    forget_all(s);
    struct segment_list old = s->list;

    s->list = *l;
    *l = (struct segment_list){0};
    for (u32 i = 0; i < old.count; i++)
        segment_pool_delete(s->pool, segments_name(s, old.files[i].number));
    for (u32 i = 0; i < s->dropped_count; i++)
        segment_pool_delete(s->pool, segments_name(s, s->dropped[i].number));
    for (u32 i = 0; i < s->list.count; i++) adopt_file(s, &s->list.files[i]); /* these stay */
    for (u32 i = 0; i < old.count; i++)
        if (old.files[i].is_damaged) segments_mark_damaged(s, old.files[i].number, ERR_CORRUPT);
    segment_list_done(&old);
    s->dropped_count = 0;
    s->has_changed = false;
    s->pool->reseal.key_id = 0;
}

bool segments_wants_checkpoint(const struct segments *s) { return s->has_changed; }

/* The extent that was the last of the last checkpoint may have grown. */
static u32 first_unsaved_extent(const struct segment_file *f)
{
    u32 at;

    LOWER_BOUND(at, f->count,
                (u64)f->extents[at].position + f->extents[at].bytes <=
                    SEGMENT_HEADER_BYTES + (u64)f->saved_bytes);
    return at;
}

void segments_freeze(struct segments *s, segment_row_fn fn, void *context)
{
    if (s->has_changed) list_put_state(&s->list, fn, context);
    s->frozen_has_changed = s->has_changed;
    s->has_changed = false;
    for (u32 i = 0; i < s->list.count; i++) {
        struct segment_file *f = &s->list.files[i];
        f->frozen_bytes = (u32)f->bytes;
        if (f->saved_bytes == f->bytes) continue;
        list_put_file(f, fn, context);
        list_put_index(f, first_unsaved_extent(f), fn, context);
    }
    for (u32 i = 0; i < s->dropped_count; i++) {
        s->dropped[i].is_frozen = true;
        list_delete_rows(s->dropped[i].number, s->dropped[i].extents, fn, context);
    }
    s->is_frozen = true;
    queue_begin_sync(s);
}

void segments_thaw(struct segments *s, bool committed)
{
    u32 kept = 0;

    s->is_frozen = false;
    queue_end_sync(s);
    if (!committed) s->has_changed |= s->frozen_has_changed;
    for (u32 i = 0; committed && i < s->list.count; i++)
        s->list.files[i].saved_bytes = s->list.files[i].frozen_bytes;
    for (u32 i = 0; i < s->dropped_count; i++) {
        struct dropped_file d = s->dropped[i];
        bool is_gone = committed && d.is_frozen;
        d.is_frozen = false;
        if (is_gone)
            segment_pool_delete(s->pool, segments_name(s, d.number));
        else
            s->dropped[kept++] = d;
    }
    s->dropped_count = kept;
}

void segments_free_space(struct segments *s)
{
    if (!s->dropped_count || s->is_frozen || !queue_release_dropped(s)) return;
    for (struct dropped_file *d = s->dropped; d < s->dropped + s->dropped_count; d++) {
        if (d->is_expired) segment_pool_delete(s->pool, segments_name(s, d->number));
        d->is_expired = false;
    }
}
