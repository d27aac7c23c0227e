/* The directory of segment files: what a start finds in it, pins, and deletion. A deletion is not
 * synced, because the next start deletes again whatever no checkpoint lists. */
#include "storage/segments/segments_internal.h"

#include <stdlib.h>

#define DELETE_STREAM 0 /* no partition has this number */

struct deletion {
    struct segment_name name;
    bool is_erase; /* all files of the partition with smaller numbers */
};

struct deleter {
    struct segment_task task;
    struct segment_pool *pool;
    struct deletion *deletions;
    u32 count, cap;
    u64 deleted;
};

/* ---- at a start ---- */

static int compare_names(struct segment_name a, struct segment_name b)
{
    if (a.part != b.part) return a.part < b.part ? -1 : 1;
    if (a.number != b.number) return a.number < b.number ? -1 : 1;
    return a.is_staged - b.is_staged;
}

static int compare_found(const void *a, const void *b)
{
    return compare_names(((const struct found_file *)a)->name,
                         ((const struct found_file *)b)->name);
}

/* The next name of a listing that is a segment file's. */
static bool next_name(const struct buf *listing, size_t *at, struct segment_name *out)
{
    while (*at < listing->len) {
        const char *text = (const char *)buf_bytes(listing) + *at;
        *at += strlen(text) + 1;
        if (segment_name_parse(text, out)) return true;
    }
    return false;
}

err directory_open(struct segment_pool *pool)
{
    struct directory *d = &pool->directory;
    struct env *env = pool->disk.env;
    struct buf listing = {0};
    struct segment_name name;

    err e = env->ops->dir_list(env, SEGMENTS_DIR, &listing);
    for (size_t at = 0; !e && next_name(&listing, &at, &name);) {
        d->found = mem_grow(d->found, d->found_count, &d->found_cap, sizeof *d->found);
        d->found[d->found_count++] = (struct found_file){.name = name};
        pool->next_number = u64_max(pool->next_number, name.number + 1);
    }
    buf_done(&listing);
    if (d->found_count) qsort(d->found, d->found_count, sizeof *d->found, compare_found);
    return e == ERR_NOT_FOUND ? OK : e;
}

void directory_done(struct segment_pool *pool)
{
    mem_free(pool->directory.found);
    mem_free(pool->directory.deletions);
    mem_free(pool->directory.pins);
}

static u32 find_found(const struct directory *d, struct segment_name name)
{
    u32 at;

    LOWER_BOUND(at, d->found_count, compare_names(d->found[at].name, name) < 0);
    return at;
}

bool directory_claim(struct segment_pool *pool, struct segment_name name)
{
    struct directory *d = &pool->directory;

    pool->next_number = u64_max(pool->next_number, name.number + 1);
    for (u32 i = d->deletion_count; i--;)
        if (!d->deletions[i].is_erase && compare_names(d->deletions[i].name, name) == 0)
            d->deletions[i] = d->deletions[--d->deletion_count];
    if (d->has_started) return true;
    u32 at = find_found(d, name);
    if (at == d->found_count || compare_names(d->found[at].name, name) != 0) return false;
    d->found[at].is_claimed = true;
    return true;
}

static void give_orphans(struct directory *d, struct segments *s)
{
    for (u32 i = find_found(d, segments_name(s, 0));
         i < d->found_count && d->found[i].name.part == s->part; i++) {
        struct found_file *f = &d->found[i];
        if (!f->is_claimed && !f->name.is_staged) segments_adopt_orphan(s, f->name.number);
        f->is_claimed = true;
    }
}

void segment_pool_start(struct segment_pool *pool)
{
    struct directory *d = &pool->directory;
    u32 staged = 0;

    LIST_EACH(l, &pool->replicas) { give_orphans(d, CONTAINER_OF(l, struct segments, link)); }
    for (u32 i = 0; i < d->found_count; i++) {
        if (!d->found[i].is_claimed)
            segment_pool_delete(pool, d->found[i].name);
        else if (d->found[i].name.is_staged)
            d->found[staged++] = d->found[i];
    }
    d->found = mem_resize_array(d->found, staged, sizeof *d->found);
    d->found_count = d->found_cap = staged;
    d->has_started = true;
}

bool segment_pool_has_staged(const struct segment_pool *pool, u64 part)
{
    const struct directory *d = &pool->directory;

    for (u32 i = find_found(d, (struct segment_name){.part = part});
         i < d->found_count && d->found[i].name.part == part; i++)
        if (d->found[i].name.is_staged) return true;
    return false;
}

/* ---- pins ---- */

static u32 find_pin(const struct directory *d, u64 part)
{
    u32 at;

    LOWER_BOUND(at, d->pin_count, d->pins[at] < part);
    return at;
}

bool segment_pool_is_pinned(const struct segment_pool *pool, u64 part)
{
    const struct directory *d = &pool->directory;
    u32 at = find_pin(d, part);

    return at < d->pin_count && d->pins[at] == part;
}

void segment_pool_pin(struct segment_pool *pool, u64 part)
{
    struct directory *d = &pool->directory;
    u32 at = find_pin(d, part);

    d->pins = mem_insert(d->pins, at, &d->pin_count, &d->pin_cap, sizeof *d->pins);
    d->pins[at] = part;
}

void segment_pool_unpin(struct segment_pool *pool, u64 part)
{
    struct directory *d = &pool->directory;

    assert(segment_pool_is_pinned(pool, part));
    mem_remove(d->pins, find_pin(d, part), &d->pin_count, sizeof *d->pins);
    d->may_delete = d->deletion_count > 0;
}

/* ---- deletion ---- */

static void add_deletion(struct directory *d, struct deletion deletion)
{
    d->deletions = mem_grow(d->deletions, d->deletion_count, &d->deletion_cap, sizeof deletion);
    d->deletions[d->deletion_count++] = deletion;
    d->may_delete = true;
}

void segment_pool_delete(struct segment_pool *pool, struct segment_name name)
{
    add_deletion(&pool->directory, (struct deletion){.name = name});
}

void segment_pool_erase(struct segment_pool *pool, u64 part)
{
    struct directory *d = &pool->directory;
    u32 at = find_found(d, (struct segment_name){.part = part});

    while (at < d->found_count && d->found[at].name.part == part)
        mem_remove(d->found, at, &d->found_count, sizeof *d->found);
    add_deletion(d, (struct deletion){{.part = part, .number = pool->next_number}, true});
}

/* The env logs a failure, and the next start finds the file again. */
static void unlink_file(struct deleter *x, struct segment_name name)
{
    struct env *env = x->pool->disk.env;
    char path[SEGMENT_PATH_BYTES];

    segment_path(name, path);
    x->deleted += env->ops->file_unlink(env, path) == OK;
}

/* One listing serves all erased partitions, of which a deleted topic may have thousands. */
static err erase_listed(struct deleter *x, const struct deletion *erased, u32 count)
{
    struct env *env = x->pool->disk.env;
    struct buf listing = {0};
    struct segment_name name;
    u32 at;

    err e = env->ops->dir_list(env, SEGMENTS_DIR, &listing);
    for (size_t next = 0; !e && next_name(&listing, &next, &name);) {
        struct segment_name above = {.part = name.part, .number = name.number + 1};
        LOWER_BOUND(at, count, compare_names(erased[at].name, above) < 0);
        if (at < count && erased[at].name.part == name.part) unlink_file(x, name);
    }
    buf_done(&listing);
    return e;
}

static int compare_deletions(const void *a, const void *b)
{
    const struct deletion *x = a, *y = b;
    return x->is_erase != y->is_erase ? x->is_erase - y->is_erase : compare_names(x->name, y->name);
}

static err run_deleter(struct segment_task *t)
{
    struct deleter *x = CONTAINER_OF(t, struct deleter, task);
    u32 i = 0;

    qsort(x->deletions, x->count, sizeof *x->deletions, compare_deletions);
    for (; i < x->count && !x->deletions[i].is_erase; i++) unlink_file(x, x->deletions[i].name);
    return i < x->count ? erase_listed(x, x->deletions + i, x->count - i) : OK;
}

static void on_deleted(struct segment_task *t, err result)
{
    struct deleter *x = CONTAINER_OF(t, struct deleter, task);

    (void)result; /* as in unlink_file */
    x->pool->stats.deleted_files += x->deleted;
    x->pool->directory.is_deleting = false;
    mem_free(x->deletions);
    mem_free(x);
}

bool directory_has_work(const struct segment_pool *pool)
{
    return pool->directory.may_delete && !pool->directory.is_deleting;
}

void directory_turn(struct segment_pool *pool)
{
    struct directory *d = &pool->directory;
    struct deleter x = {.task = {.run = run_deleter, .done = on_deleted, .stream = DELETE_STREAM},
                        .pool = pool};
    u32 kept = 0;

    if (LIKELY(!directory_has_work(pool))) return;
    for (u32 i = 0; i < d->deletion_count; i++) {
        if (segment_pool_is_pinned(pool, d->deletions[i].name.part)) {
            d->deletions[kept++] = d->deletions[i];
            continue;
        }
        x.deletions = mem_grow(x.deletions, x.count, &x.cap, sizeof *x.deletions);
        x.deletions[x.count++] = d->deletions[i];
    }
    d->deletion_count = kept;
    d->may_delete = false;
    if (!x.count) return;
    d->is_deleting = true;
    struct deleter *deleter = mem_copy_of(&x, sizeof x);
    segment_pool_submit(pool, &deleter->task);
}
