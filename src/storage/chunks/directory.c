#include "storage/chunks/directory.h"

#include "base/crc.h"
#include "base/hex.h"
#include "base/mutant.h"
#include "storage/chunks/quarantine.h"

#include <stdio.h>

#define SYNC_EVERY_BYTES (8 * MIB) /* a longer sync would hold up the node's log */
#define WRITEBACK_BYTES  MIB       /* the disk writes while the next pieces arrive */
#define SAMPLE_FILES     32
#define NAME_BYTES       50

/* Fragments stop here, so that the log still has room to record deletions. */
#define FREE_PERCENT_MIN  10
#define FREE_BYTES_AMPLE  (2ULL << 30)
#define FREE_INODES_AMPLE 1000000

struct path {
    char text[400];
};

static struct path path_in(const struct chunk_dir *d, const char *name)
{
    struct path path;

    (void)snprintf(path.text, sizeof path.text, "%s/%llu.%u%s%s", d->root,
                   (unsigned long long)d->group, d->replica, *name ? "/" : "", name);
    return path;
}

/* Names sort as chunk_id_compare does. */
static struct path path_of(const struct chunk_dir *d, const struct chunk_id *id)
{
    char name[NAME_BYTES + 1], blob[2 * sizeof id->blob + 1] = "";

    hex_write(id->blob, sizeof id->blob, blob);
    (void)snprintf(name, sizeof name, "%08x-%s-%08x", id->bucket, blob, id->number);
    return path_in(d, name);
}

static bool parse_number(const u8 *digits, u32 *out)
{
    u8 bytes[sizeof *out];

    if (!hex_read(str_from(digits, 2 * sizeof bytes), bytes, sizeof bytes)) return false;
    *out = __builtin_bswap32(get_u32(bytes));
    return true;
}

static bool parse_name(str name, struct chunk_id *out)
{
    return name.len == NAME_BYTES && name.at[8] == '-' && name.at[41] == '-' &&
           parse_number(name.at, &out->bucket) && parse_number(name.at + 42, &out->number) &&
           hex_read(str_from(name.at + 9, 2 * sizeof out->blob), out->blob, sizeof out->blob);
}

/* Of the NUL-terminated names that dir_list gives. */
static bool next_name(const struct buf *names, size_t *at, str *out)
{
    if (*at >= names->len) return false;
    *out = str_of((const char *)buf_bytes(names) + *at);
    *at += out->len + 1;
    return true;
}

static err size_of(struct env *env, const char *path, u64 *out)
{
    struct file *file;
    err e = env->ops->file_open(env, path, FILE_READ_ONLY, &file);

    if (e) return e;
    e = env->ops->file_size(env, file, out);
    env->ops->file_close(env, file);
    return e;
}

/* ---- The directory ---- */

static err write_number(const struct chunk_dir *d, const char *name, u64 number)
{
    u8 bytes[12];

    put_u64(bytes, number);
    put_u32(bytes + 8, crc32c(bytes, 8));
    return env_file_replace(d->env, path_in(d, name).text, str_from(bytes, sizeof bytes));
}

/* A missing file has the number 0. */
static err read_number(const struct chunk_dir *d, const char *name, u64 *out)
{
    struct buf bytes = {0};
    err e = env_file_read(d->env, path_in(d, name).text, 12, &bytes);
    const u8 *at = buf_bytes(&bytes);

    if (e == ERR_TOO_BIG || (!e && (bytes.len != 12 || get_u32(at + 8) != crc32c(at, 8))))
        e = ERR_CORRUPT;
    *out = e ? 0 : get_u64(at);
    buf_done(&bytes);
    return e == ERR_NOT_FOUND ? OK : e;
}

err chunk_dir_set_fence(const struct chunk_dir *d, u64 epoch)
{
    return write_number(d, "fence", epoch);
}

err chunk_dir_set_scrubbed(const struct chunk_dir *d, u64 wall_s)
{
    return write_number(d, "scrubbed", wall_s);
}

static err make_dirs(const struct chunk_dir *d)
{
    struct env *env = d->env;
    err e = chunk_root_prepare(env, d->root);

    if (!e) e = env->ops->dir_make(env, path_in(d, "").text);
    return e ? e : env->ops->dir_sync(env, d->root);
}

/* Ids are random, so the first files are a sample. */
static void count_files(const struct chunk_dir *d, const struct buf *names,
                        struct chunk_dir_state *out)
{
    const str temporary = STR(".tmp");
    u64 sampled = 0, sampled_bytes = 0, bytes = 0;
    struct chunk_id id;
    str name;

    for (size_t at = 0; next_name(names, &at, &name);) {
        struct path path = path_in(d, (const char *)name.at);
        if (parse_name(name, &id)) {
            out->fragments++;
            if (sampled == SAMPLE_FILES || size_of(d->env, path.text, &bytes)) continue;
            sampled++;
            sampled_bytes += bytes;
        } else if (memmem(name.at, name.len, temporary.at, temporary.len)) {
            (void)d->env->ops->file_unlink(d->env, path.text);
        }
    }
    out->bytes = sampled ? sampled_bytes * out->fragments / sampled : 0;
}

/* A process that was killed may have renamed a file without the sync. A listing must not name a
 * fragment that a power cut could still take. */
err chunk_dir_open(const struct chunk_dir *d, struct chunk_dir_state *out)
{
    struct buf names = {0};
    err e = make_dirs(d);

    *out = (struct chunk_dir_state){0};
    if (!e) e = d->env->ops->dir_list(d->env, path_in(d, "").text, &names);
    if (!e && names.len) {
        count_files(d, &names, out);
        e = d->env->ops->dir_sync(d->env, path_in(d, "").text);
        if (!e) (void)read_number(d, "scrubbed", &out->scrubbed_s);
        if (!e) e = read_number(d, "fence", &out->fence);
    }
    buf_done(&names);
    return e;
}

err chunk_dir_list(const struct chunk_dir *d, const struct chunk_id *after, u32 count,
                   struct buf *ids)
{
    struct buf names = {0};
    err e = d->env->ops->dir_list(d->env, path_in(d, "").text, &names);
    struct chunk_id id;
    str name;

    for (size_t at = 0; !e && count && next_name(&names, &at, &name);) {
        if (!parse_name(name, &id) || (after && chunk_id_compare(&id, after) <= 0)) continue;
        buf_append(ids, &id, sizeof id);
        count--;
    }
    buf_done(&names);
    return e;
}

err chunk_root_list(struct env *env, const char *root, struct buf *dirs)
{
    struct buf names = {0};
    err e = env->ops->dir_list(env, root, &names);
    i64 group, replica;
    str name;

    for (size_t at = 0; !e && next_name(&names, &at, &name);) {
        const u8 *dot = memchr(name.at, '.', name.len);
        if (!dot || !str_to_i64(str_from(name.at, (size_t)(dot - name.at)), &group) ||
            !str_to_i64(str_of((const char *)dot + 1), &replica) || (u64)replica > UINT32_MAX)
            continue;
        struct chunk_dir dir = {env, root, (u64)group, (u32)replica};
        buf_append(dirs, &dir, sizeof dir);
    }
    buf_done(&names);
    return e == ERR_NOT_FOUND ? OK : e;
}

bool chunk_root_is_full(struct env *env, const char *root)
{
    struct env_space s;

    if (!env->ops->dir_space || !env->ops->dir_space(env, root, &s)) return false;
    return s.free_bytes < u64_min(s.bytes / 100 * FREE_PERCENT_MIN, FREE_BYTES_AMPLE) ||
           s.free_inodes < u64_min(s.inodes / 100 * FREE_PERCENT_MIN, FREE_INODES_AMPLE);
}

/* ---- Reading ---- */

static err read_at(struct env *env, struct file *file, u64 offset, size_t length, struct buf *out)
{
    size_t got = 0;
    err e = env->ops->file_pread(env, file, offset, buf_reserve(out, length), length, &got);

    if (!e) buf_extend(out, got);
    return e;
}

err fragment_read(const struct chunk_dir *d, const struct chunk_id *id, u32 offset, u32 length,
                  struct buf *out)
{
    struct file *file;
    err e = d->env->ops->file_open(d->env, path_of(d, id).text, FILE_READ_ONLY, &file);

    if (e) return e;
    e = read_at(d->env, file, offset, length, out);
    d->env->ops->file_close(d->env, file);
    return e;
}

err fragment_read_footer(const struct chunk_dir *d, const struct chunk_id *id, struct buf *out)
{
    struct fragment_footer footer;
    struct buf tail = {0};
    u64 size;
    err e = size_of(d->env, path_of(d, id).text, &size);

    if (e || size > UINT32_MAX) return e ? e : ERR_CORRUPT;
    u32 tail_bytes = (u32)u64_min(size, FRAGMENT_FOOTER_BYTES_MAX);
    e = fragment_read(d, id, (u32)size - tail_bytes, tail_bytes, &tail);
    size_t bytes = e ? 0 : fragment_footer_decode(buf_str(&tail), &footer);
    if (bytes && !chunk_id_compare(&footer.id, id) &&
        size == fragment_bytes(footer.format, footer.length) + bytes)
        buf_append(out, buf_bytes(&tail) + tail.len - bytes, bytes);
    else if (!e)
        e = ERR_CORRUPT;
    buf_done(&tail);
    return e;
}

err fragment_size(const struct chunk_dir *d, const struct chunk_id *id, u64 *out)
{
    return size_of(d->env, path_of(d, id).text, out);
}

/* The deletion need not be durable: the repair after a restart deletes what has come back. */
err fragment_delete(const struct chunk_dir *d, const struct chunk_id *id, u64 *bytes)
{
    struct path path = path_of(d, id);

    *bytes = 0;
    if (size_of(d->env, path.text, bytes) == ERR_NOT_FOUND) return ERR_NOT_FOUND;
    return d->env->ops->file_unlink(d->env, path.text);
}

/* ---- Writing ---- */

static struct path temporary_path(const struct fragment_writer *w)
{
    char name[32];

    (void)snprintf(name, sizeof name, "%llu.tmp", (unsigned long long)w->serial);
    return path_in(&w->dir, name);
}

err fragment_append(struct fragment_writer *w, str bytes)
{
    struct env *env = w->dir.env;
    err e = w->file ? OK
                    : env->ops->file_open(env, temporary_path(w).text, FILE_CREATE | FILE_EXCLUSIVE,
                                          &w->file);

    if (!e && w->bytes - w->synced_bytes >= SYNC_EVERY_BYTES) {
        e = env->ops->file_sync(env, w->file);
        w->synced_bytes = w->bytes;
    }
    if (!e) e = env->ops->file_pwrite(env, w->file, w->bytes, bytes.at, bytes.len);
    if (e) return e;
    w->bytes += bytes.len;
    if (env->ops->file_start_writeback && w->bytes - w->started_bytes >= WRITEBACK_BYTES) {
        env->ops->file_start_writeback(env, w->file);
        w->started_bytes = w->bytes;
    }
    return OK;
}

err fragment_commit(struct fragment_writer *w, const struct chunk_id *id)
{
    struct env *env = w->dir.env;
    err e = MUTANT(fragment_not_synced) ? OK : env->ops->file_sync(env, w->file);

    if (!e) e = env->ops->file_rename(env, temporary_path(w).text, path_of(&w->dir, id).text);
    if (e) return e;
    fragment_writer_done(w);
    return MUTANT(fragment_name_not_synced) ? OK
                                            : env->ops->dir_sync(env, path_in(&w->dir, "").text);
}

void fragment_discard(struct fragment_writer *w)
{
    if (w->file) (void)w->dir.env->ops->file_unlink(w->dir.env, temporary_path(w).text);
    fragment_writer_done(w);
}

void fragment_writer_done(struct fragment_writer *w)
{
    if (w->file) w->dir.env->ops->file_close(w->dir.env, w->file);
    w->file = NULL;
}

/* ---- Quarantine ---- */

static err quarantine_in(const struct chunk_dir *d, chunk_filter_fn is_unknown, const void *context)
{
    const struct env_ops *ops = d->env->ops;
    char folder[CHUNK_ROOT_BYTES + 16];
    struct buf names = {0};
    struct chunk_id id;
    struct path to;
    u32 moved = 0;
    str name;

    (void)snprintf(folder, sizeof folder, "%s/quarantine", d->root);
    err e = ops->dir_list(d->env, path_in(d, "").text, &names);
    for (size_t at = 0; !e && next_name(&names, &at, &name);) {
        if (!parse_name(name, &id) || !is_unknown(context, d, &id)) continue;
        if (!moved) e = ops->dir_make(d->env, folder);
        if (!moved++ && !e) e = ops->dir_sync(d->env, d->root);
        (void)snprintf(to.text, sizeof to.text, "%s/%llu.%u-%.*s", folder,
                       (unsigned long long)d->group, d->replica, STR_ARG(name));
        if (!e) e = ops->file_rename(d->env, path_of(d, &id).text, to.text);
    }
    buf_done(&names);
    if (!e && moved) e = ops->dir_sync(d->env, folder);
    return e || !moved ? e : ops->dir_sync(d->env, path_in(d, "").text);
}

err chunk_quarantine(struct env *env, chunk_filter_fn is_unknown, const void *context)
{
    struct chunk_roots roots = {0};
    struct buf dirs = {0};

    err e = chunk_roots_recorded(env, &roots);
    for (u32 i = 0; i < roots.count && !e; i++) e = chunk_root_list(env, roots.paths[i], &dirs);
    for (struct chunk_dir d; dirs.len && !e; buf_consume(&dirs, sizeof d)) {
        mem_copy(&d, buf_bytes(&dirs), sizeof d);
        e = quarantine_in(&d, is_unknown, context);
    }
    buf_done(&dirs);
    return e;
}
