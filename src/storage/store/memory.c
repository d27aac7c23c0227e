/* The kvs of the simulator: an image that is one version of a persistent map. A snapshot or an
 * iterator is a reference to a version, and an ingest becomes visible by one assignment. Rows that a
 * range deleted stay for a while where KVS_ALL shows them, as in RocksDB until it has compacted. */
#include "base/assert.h"
#include "base/hash.h"
#include "base/list.h"
#include "base/mutant.h"
#include "storage/store/kvs.h"
#include "storage/store/ranges.h"
#include "storage/store/treap.h"

enum { SWEEP_EVERY = 8 }; /* writes */

struct kvs_image {
    struct treap *root;
    struct treap *all; /* the same, and what ranges deleted since the last sweep */
    u64 writes;
    struct memory *open;
    err fault;
    struct kvs_loss loss;    /* of one range, */
    struct kvs_range range;
    struct buf lower, upper; /* which these are */
};

struct memory {
    struct kvs base;
    struct kvs_image *image;
    bool is_mended;
    struct list snapshots, iters, stages; /* what is open: nothing may be, at a close */
};

struct kvs_snapshot {
    struct treap *root, *all;
    struct list link;
};

struct kvs_iter {
    struct treap *root;
    struct treap **path; /* nodes still to be visited, the current one last */
    u32 depth, cap;
    struct buf end;
    struct list link;
};

struct kvs_stage {
    struct memory *memory;
    struct treap *rows;
    struct range_set ranges;
    struct buf last;
    struct list link;
};

static struct memory *memory_of(struct kvs *k) { return CONTAINER_OF(k, struct memory, base); }

static err get_row(struct kvs *k, const struct treap *root, str key, struct buf *out, bool *found)
{
    const struct kvs_image *image = memory_of(k)->image;
    const struct treap *row = treap_find(root, key);
    *found = row != NULL;
    bool is_lost = image->loss.count && str_compare(image->range.lower, key) <= 0 && str_compare(key, image->range.upper) < 0;
    if (UNLIKELY(is_lost) && !memory_of(k)->is_mended) return ERR_CORRUPT;
    if (row) buf_append_str(out, treap_value(row));
    return OK;
}

static err memory_get(struct kvs *k, str key, struct buf *out, bool *found)
{
    return get_row(k, memory_of(k)->image->root, key, out, found);
}

/* So that tests take both paths, a quarter of the keys is cached, and most absent ones are known. */
static err memory_get_cached(struct kvs *k, str key, struct buf *out, bool *found)
{
    size_t before = out->len;
    u64 hash = hash64(key.at, key.len);
    err e = k->ops->get(k, key, out, found);

    if (hash % 4 == 0) return e;
    if (!e && !*found && hash_mix(hash, k->ops->version(k)) % 64) return OK; /* as a filter would */
    buf_truncate(out, before);
    *found = false;
    return ERR_WOULD_BLOCK;
}

static bool memory_is_cached(struct kvs *k, struct kvs_range range, u32 rows)
{
    (void)rows;
    return hash_mix(hash64(range.lower.at, range.lower.len), k->ops->version(k)) % 16;
}

static err memory_snapshot_get(struct kvs *k, struct kvs_snapshot *s, str key, struct buf *out, bool *found)
{
    return get_row(k, s->root, key, out, found);
}

static struct kvs_snapshot *memory_snapshot_new(struct kvs *k)
{
    struct kvs_snapshot *s = mem_zalloc(sizeof *s);
    s->root = treap_ref(memory_of(k)->image->root);
    s->all = treap_ref(memory_of(k)->image->all);
    list_push(&memory_of(k)->snapshots, &s->link);
    return s;
}

static void memory_snapshot_free(struct kvs *k, struct kvs_snapshot *s)
{
    (void)k;
    if (!s) return;
    list_remove(&s->link);
    treap_unref(s->root);
    treap_unref(s->all);
    mem_free(s);
}

/* ---- iterators ---- */

static struct kvs_iter *memory_iter_new(struct kvs *k, struct kvs_snapshot *s, enum kvs_view view, str end)
{
    struct kvs_iter *i = mem_zalloc(sizeof *i);
    const struct kvs_image *image = memory_of(k)->image;
    if (view == KVS_ALL)
        i->root = treap_ref(s ? s->all : image->all);
    else
        i->root = treap_ref(s ? s->root : image->root);
    buf_append_str(&i->end, end);
    list_push(&memory_of(k)->iters, &i->link);
    return i;
}

/* Onto the path go the nodes at which the way down went left. */
static void path_push(struct kvs_iter *i, struct treap *n)
{
    i->path = mem_grow(i->path, i->depth, &i->cap, sizeof *i->path);
    i->path[i->depth++] = n;
}

static void memory_iter_seek(struct kvs_iter *i, str key)
{
    i->depth = 0;
    for (struct treap *n = i->root; n;) {
        bool left = str_compare(key, treap_key(n)) <= 0;
        if (left) path_push(i, n);
        n = left ? n->left : n->right;
    }
}

static bool memory_iter_valid(const struct kvs_iter *i)
{
    return i->depth > 0 && str_compare(treap_key(i->path[i->depth - 1]), buf_str(&i->end)) < 0;
}

static u64 memory_version(struct kvs *k) { return memory_of(k)->image->writes; }

static void memory_iter_next(struct kvs_iter *i)
{
    assert(i->depth > 0);
    struct treap *n = i->path[--i->depth]->right;
    for (; n; n = n->left) path_push(i, n);
}

static str memory_iter_key(const struct kvs_iter *i)
{
    assert(i->depth > 0);
    return treap_key(i->path[i->depth - 1]);
}

static str memory_iter_value(const struct kvs_iter *i)
{
    assert(i->depth > 0);
    return treap_value(i->path[i->depth - 1]);
}

static err memory_iter_error(const struct kvs_iter *i)
{
    (void)i;
    return OK;
}

static void memory_iter_free(struct kvs_iter *i)
{
    if (!i) return;
    list_remove(&i->link);
    treap_unref(i->root);
    buf_done(&i->end);
    mem_free(i->path);
    mem_free(i);
}

/* ---- writes ---- */

static void sweep_now_and_then(struct kvs_image *image)
{
    if (++image->writes % SWEEP_EVERY) return;
    treap_unref(image->all);
    image->all = treap_ref(image->root);
}

static err memory_ingest(struct kvs *k, const struct kvs_range *ranges, u32 range_count,
                         const struct kvs_row *rows, size_t row_count)
{
    struct kvs_image *image = memory_of(k)->image;
    if (image->fault) return image->fault;
    struct treap *root = treap_ref(image->root);
    for (u32 i = 0; i < range_count; i++) {
        assert(str_compare(ranges[i].lower, ranges[i].upper) < 0);
        assert(i == 0 || str_compare(ranges[i - 1].upper, ranges[i].lower) <= 0);
        root = treap_without(root, ranges[i].lower, ranges[i].upper);
    }
    struct buf bytes[2] = {0}; /* of a row and the one before */
    str before = {0};
    for (size_t i = 0; i < row_count; i++) {
        struct kvs_row next = kvs_row_whole(&rows[i], &bytes[i % 2]);
        assert(i == 0 || str_compare(before, next.key) < 0);
        struct treap *row = next.is_delete ? NULL : treap_one(next.key, next.value);
        image->all = treap_with(image->all, next.key, treap_ref(row));
        root = treap_with(root, next.key, row);
        before = next.key;
    }
    buf_done(&bytes[0]);
    buf_done(&bytes[1]);
    treap_unref(image->root);
    image->root = root;
    sweep_now_and_then(image);
    return OK;
}

static err memory_stage_new(struct kvs *k, const struct kvs_range *ranges, u32 count,
                            struct kvs_stage **out)
{
    struct kvs_stage *s = mem_zalloc(sizeof *s);
    s->memory = memory_of(k);
    range_set_init(&s->ranges, ranges, count);
    list_push(&s->memory->stages, &s->link);
    *out = s;
    return OK;
}

static err memory_stage_add(struct kvs_stage *s, str key, str value)
{
    assert(range_set_has(&s->ranges, key));
    assert(!s->last.len || str_compare(buf_str(&s->last), key) < 0);
    if (s->memory->image->fault) return s->memory->image->fault;
    s->rows = treap_join(s->rows, treap_one(key, value));
    buf_clear(&s->last);
    buf_append_str(&s->last, key);
    return OK;
}

static void memory_stage_abort(struct kvs_stage *s)
{
    if (!s) return;
    list_remove(&s->link);
    treap_unref(s->rows);
    range_set_done(&s->ranges);
    buf_done(&s->last);
    mem_free(s);
}

static struct treap *merge_rows(struct treap *root, const struct treap *rows)
{
    if (!rows) return root;
    root = merge_rows(root, rows->left);
    root = treap_with(root, treap_key(rows), treap_one(treap_key(rows), treap_value(rows)));
    return merge_rows(root, rows->right);
}

static err memory_stage_commit(struct kvs_stage *s)
{
    struct kvs_image *image = s->memory->image;
    err e = image->fault;
    if (e) {
        memory_stage_abort(s);
        return e;
    }
    image->all = merge_rows(image->all, s->rows);
    if (MUTANT(install_keeps_old_rows)) {
        image->root = merge_rows(image->root, s->rows);
    } else {
        struct treap *rows = treap_ref(s->rows);
        for (u32 i = 0; i < s->ranges.count; i++) {
            struct kvs_range range = s->ranges.range[i];
            struct treap *low, *old, *high, *new;
            treap_split(image->root, range.lower, &low, &old);
            treap_split(old, range.upper, &old, &high);
            treap_split(rows, range.upper, &new, &rows);
            treap_unref(old);
            image->root = treap_join(treap_join(low, new), high);
        }
        assert(!rows);
    }
    sweep_now_and_then(image);
    memory_stage_abort(s);
    return OK;
}

static const struct kvs_loss *memory_loss(struct kvs *k)
{
    const struct kvs_image *image = memory_of(k)->image;
    return image->loss.count ? &image->loss : NULL;
}

static err memory_mend(struct kvs *k)
{
    struct kvs_image *image = memory_of(k)->image;

    memory_of(k)->is_mended = true;
    image->root = treap_without(image->root, image->range.lower, image->range.upper);
    image->all = treap_without(image->all, image->range.lower, image->range.upper);
    return OK;
}

static err memory_forget_loss(struct kvs *k)
{
    memory_of(k)->image->loss.count = 0;
    return OK;
}

static u64 memory_bytes_on_disk(struct kvs *k)
{
    const struct treap *root = memory_of(k)->image->root;
    return root ? root->bytes : 0;
}

static u64 memory_range_bytes(struct kvs *k, struct kvs_range range)
{
    const struct treap *root = memory_of(k)->image->root;
    return treap_bytes_below(root, range.upper) - treap_bytes_below(root, range.lower);
}

static const char *memory_problem(struct kvs *k)
{
    err e = memory_of(k)->image->fault;
    return e ? err_text(e) : "";
}

static void memory_close(struct kvs *k)
{
    struct memory *m = memory_of(k);
    assert(list_is_empty(&m->snapshots));
    assert(list_is_empty(&m->iters));
    assert(list_is_empty(&m->stages));
    if (m->base.stores.next) { /* a crash takes the engine first */
        LIST_EACH_SAFE (l, &m->base.stores) list_remove(l);
        LIST_EACH_SAFE (l, &m->base.cut_stores) list_remove(l);
    }
    m->image->open = NULL;
    mem_free(m);
}

static const struct kvs_ops memory_ops = {
    .get = memory_get,
    .get_cached = memory_get_cached,
    .is_cached = memory_is_cached,
    .snapshot_new = memory_snapshot_new,
    .snapshot_free = memory_snapshot_free,
    .snapshot_get = memory_snapshot_get,
    .iter_new = memory_iter_new,
    .version = memory_version,
    .iter_seek = memory_iter_seek,
    .iter_valid = memory_iter_valid,
    .iter_next = memory_iter_next,
    .iter_key = memory_iter_key,
    .iter_value = memory_iter_value,
    .iter_error = memory_iter_error,
    .iter_free = memory_iter_free,
    .ingest = memory_ingest,
    .stage_new = memory_stage_new,
    .stage_add = memory_stage_add,
    .stage_commit = memory_stage_commit,
    .stage_abort = memory_stage_abort,
    .loss = memory_loss,
    .mend = memory_mend,
    .forget_loss = memory_forget_loss,
    .bytes_on_disk = memory_bytes_on_disk,
    .range_bytes = memory_range_bytes,
    .problem = memory_problem,
    .close = memory_close,
};

struct kvs *kvs_memory_open(struct kvs_image *image)
{
    assert(!image->open);
    struct memory *m = mem_zalloc(sizeof *m);
    m->base.ops = &memory_ops;
    m->image = image;
    list_init(&m->snapshots);
    list_init(&m->iters);
    list_init(&m->stages);
    image->open = m;
    return &m->base;
}

struct kvs_image *kvs_image_new(void) { return mem_zalloc(sizeof(struct kvs_image)); }

struct kvs_image *kvs_image_copy(const struct kvs_image *image)
{
    struct kvs_image *copy = kvs_image_new();
    copy->root = treap_ref(image->root);
    copy->all = treap_ref(image->all);
    return copy;
}

void kvs_image_crash(struct kvs_image *image)
{
    struct memory *m = image->open;
    if (!m) return;
    LIST_EACH_SAFE (l, &m->snapshots)
        memory_snapshot_free(&m->base, CONTAINER_OF(l, struct kvs_snapshot, link));
    LIST_EACH_SAFE (l, &m->iters) memory_iter_free(CONTAINER_OF(l, struct kvs_iter, link));
    LIST_EACH_SAFE (l, &m->stages) memory_stage_abort(CONTAINER_OF(l, struct kvs_stage, link));
    memory_close(&m->base);
}

void kvs_image_free(struct kvs_image *image)
{
    if (!image) return;
    kvs_image_crash(image);
    treap_unref(image->root);
    treap_unref(image->all);
    buf_done(&image->lower);
    buf_done(&image->upper);
    mem_free(image);
}

enum { BLOCK_BYTES = 2000 };

bool kvs_image_damage(struct kvs_image *image, u64 chance)
{
    const struct treap *block = image->root, *first, *last;

    assert(!image->open);
    if (!block || image->loss.count) return false;
    for (const struct treap *next = block; next; chance = chance >> 1 | chance << 63) {
        block = next;
        next = block->bytes <= BLOCK_BYTES ? NULL : chance & 1 ? block->left : block->right;
    }
    for (first = block; first->left;) first = first->left;
    for (last = block; last->right;) last = last->right;
    buf_clear(&image->lower);
    buf_clear(&image->upper);
    buf_append_str(&image->lower, treap_key(first));
    buf_append_str(&image->upper, treap_key(last));
    buf_append_u8(&image->upper, 0);
    image->range = (struct kvs_range){buf_str(&image->lower), buf_str(&image->upper)};
    image->loss = (struct kvs_loss){.ranges = &image->range, .count = 1, .what = "some rows in memory.sst cannot be read"};
    return true;
}

void kvs_image_fail(struct kvs_image *image, err e) { image->fault = e; }

u64 kvs_image_hash(const struct kvs_image *image) { return treap_hash(image->root); }
