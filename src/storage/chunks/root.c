#include "storage/chunks/root.h"

#include "base/hex.h"

#include <stdio.h>

#define MARKER "chunk-dir" /* in the node's directory: the fragments are on another disk */

static bool has_entries(struct env *env, const char *path)
{
    struct buf names = {0};
    bool has = !env->ops->dir_list(env, path, &names) && names.len;

    buf_done(&names);
    return has;
}

struct identity_path {
    char text[300];
};

static struct identity_path identity_path(const char *root)
{
    struct identity_path path;

    (void)snprintf(path.text, sizeof path.text, "%s/identity", root);
    return path;
}

err chunk_root_prepare(struct env *env, const char *root)
{
    struct file *identity;
    bool is_other_disk = root[0] == '/';
    err e = is_other_disk
                ? env->ops->file_open(env, identity_path(root).text, FILE_READ_ONLY, &identity)
                : env->ops->dir_make(env, root);

    if (!e && is_other_disk) env->ops->file_close(env, identity);
    return e || is_other_disk ? e : env->ops->dir_sync(env, "");
}

bool chunk_root_exists(struct env *env, const char *root)
{
    return env->ops->dir_space && env->ops->dir_space(env, root, &(struct env_space){0});
}

/* NULL: the disk is this node's. */
static const char *claim(struct env *env, const char *other, str identity, bool was_used)
{
    struct buf found = {0};
    struct identity_path path = identity_path(other);
    err e = env_file_read(env, path.text, identity.len, &found);
    bool is_ours = !e && str_equal(buf_str(&found), identity);
    buf_done(&found);
    if (e != ERR_NOT_FOUND && !is_ours)
        return "belongs to another node, or to an earlier directory of this one: empty it";
    if (!is_ours && was_used)
        return "lacks its file `identity`: mount the disk, or, if it is lost, replace the node";
    if (!was_used && has_entries(env, CHUNK_ROOT_DEFAULT))
        return "is new, but the node has fragments: move the contents of `chunks` there first";
    if (!is_ours && env_file_replace(env, path.text, identity))
        return "cannot be written: create the directory, and let this user write to it";
    return was_used || !env_file_replace(env, MARKER, str_of(other)) ? NULL : "cannot be recorded";
}

err chunk_root_check(struct env *env, const char *other, const u8 incarnation[16], char *problem,
                     size_t size)
{
    char identity[33] = "";
    struct buf before = {0};
    bool was_used = env_file_read(env, MARKER, 4096, &before) == OK;

    hex_write(incarnation, 16, identity);
    const char *why = *other ? claim(env, other, str_of(identity), was_used) : NULL;
    if (why) (void)snprintf(problem, size, "--chunk-dir %s %s", other, why);
    if (!*other && was_used) {
        buf_append_u8(&before, 0);
        (void)snprintf(problem, size, "this node keeps fragments on another disk: --chunk-dir %s",
                       (const char *)buf_bytes(&before));
    }
    buf_done(&before);
    return why || (!*other && was_used) ? ERR_WRONG_IDENTITY : OK;
}
