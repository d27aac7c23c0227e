/* See memory_store.h. */
#include "cli/sim/memory_store.h"

#include "base/mem.h"
#include "base/search.h"

static struct memory_store *store_of(struct target_store *t)
{
    return CONTAINER_OF(t, struct memory_store, store);
}

static u32 place_of(const struct memory_store *s, const char *path)
{
    u32 at;

    LOWER_BOUND(at, s->count, str_compare(s->objects[at].path, str_of(path)) < 0);
    return at;
}

static struct memory_object *find(const struct memory_store *s, const char *path)
{
    u32 at = place_of(s, path);

    return at < s->count && str_equal(s->objects[at].path, str_of(path)) ? &s->objects[at] : NULL;
}

/* ---- Reads ---- */

static bool is_answered(struct target_store *t)
{
    return store_of(t)->decide(store_of(t), false) == REQUEST_SUCCEEDS;
}

static bool read_object(struct target_store *t, const char *path, u64 offset, u64 length,
                        struct buf *out, u64 *size)
{
    const struct memory_object *o = is_answered(t) ? find(store_of(t), path) : NULL;

    if (!o) return false;
    *size = o->bytes.len;
    if (offset < *size) buf_append(out, o->bytes.at + offset, u64_min(length, *size - offset));
    return true;
}

static bool get(struct target_store *t, const char *path, size_t bytes_max, struct buf *out,
                struct buf *etag)
{
    if (!is_answered(t)) return false;
    const struct memory_object *o = find(store_of(t), path);
    if (!o) return true;
    assert(o->bytes.len <= bytes_max);
    buf_append_str(out, o->bytes);
    buf_append(etag, &o->version, sizeof o->version);
    return true;
}

static bool exists(struct target_store *t, const char *path, bool *out)
{
    bool ok = is_answered(t);

    *out = ok && find(store_of(t), path);
    return ok;
}

static bool has_size(struct target_store *t, const char *path, u64 bytes)
{
    const struct memory_object *o = is_answered(t) ? find(store_of(t), path) : NULL;

    return o && o->bytes.len == bytes;
}

static bool list_level(struct target_store *t, const char *dir, bool of_prefixes, struct buf *names)
{
    const struct memory_store *s = store_of(t);
    str previous = {0};

    if (!is_answered(t)) return false;
    for (u32 i = place_of(s, dir); i < s->count; i++) {
        str rest = s->objects[i].path;
        if (!str_take_prefix(&rest, str_of(dir)) || !str_take_prefix(&rest, STR("/"))) continue;
        str name = str_cut(&rest, '/');
        if (of_prefixes != (rest.len > 0) || str_equal(name, previous)) continue;
        buf_printf(names, "%.*s%c", STR_ARG(name), 0);
        previous = name;
    }
    return true;
}

static bool list(struct target_store *t, const char *dir, struct buf *names)
{
    return list_level(t, dir, false, names);
}

/* ---- Writes ---- */

/* A NULL `body` deletes. With `has_changed`, the object must have `etag`, or be absent. */
static bool change(struct target_store *t, const char *path, const str *body, str etag,
                   bool *has_changed)
{
    struct memory_store *s = store_of(t);
    enum request_fate fate = s->decide(s, true);
    struct memory_object *o = find(s, path);
    u32 at = place_of(s, path);

    if (fate == REQUEST_FAILS || fate == REQUEST_IS_VOID) return fate == REQUEST_IS_VOID;
    if (has_changed && !str_equal(etag, o ? str_from(&o->version, sizeof o->version) : STR(""))) {
        *has_changed = fate == REQUEST_SUCCEEDS;
        return false;
    }
    if (o) {
        str_free(&o->path);
        str_free(&o->bytes);
        mem_remove(s->objects, at, &s->count, sizeof *o);
    }
    if (body) {
        s->objects = mem_insert(s->objects, at, &s->count, &s->cap, sizeof *o);
        s->objects[at] = (struct memory_object){str_copy(str_of(path)), str_copy(*body),
                                                ++s->versions};
    }
    return fate == REQUEST_SUCCEEDS;
}

static bool put(struct target_store *t, const char *path, str body)
{
    return change(t, path, &body, STR(""), NULL);
}

static bool replace(struct target_store *t, const char *path, str etag, str body, bool *has_changed)
{
    return change(t, path, &body, etag, has_changed);
}

static bool copy(struct target_store *t, const char *from, const char *to)
{
    struct buf bytes = {0};
    bool ok = read_object(t, from, 0, UINT64_MAX, &bytes, &(u64){0}) && put(t, to, buf_str(&bytes));

    buf_done(&bytes);
    return ok;
}

static bool delete_object(struct target_store *t, const char *path)
{
    return change(t, path, NULL, STR(""), NULL);
}

void memory_store_init(struct memory_store *s,
                       enum request_fate (*decide)(struct memory_store *s, bool writes))
{
    *s = (struct memory_store){
        {read_object, get, exists, has_size, put, replace, copy, delete_object, list, list_level},
        .decide = decide};
    target_simulate(&s->store);
}

void memory_store_done(struct memory_store *s)
{
    target_simulate(NULL);
    for (u32 i = 0; i < s->count; i++) {
        str_free(&s->objects[i].path);
        str_free(&s->objects[i].bytes);
    }
    mem_free(s->objects);
}
