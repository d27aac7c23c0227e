#include "storage/chunks/root.h"

#include "base/hex.h"
#include "wire/remedy/remedy.h"

#include <stdio.h>

#define MARKER "chunk-dir" /* in the node's directory: the list of the other disks */

static bool has_entries(struct env *env, const char *path)
{
    struct buf names = {0};
    bool has = !env->ops->dir_list(env, path, &names) && names.len;

    buf_done(&names);
    return has;
}

struct path {
    char text[300];
};

static struct path path_in(const char *root, const char *name)
{
    struct path path;

    (void)snprintf(path.text, sizeof path.text, "%s/%s", root, name);
    return path;
}

err chunk_root_prepare(struct env *env, const char *root)
{
    struct file *identity;
    bool is_other_disk = root[0] == '/';
    err e = is_other_disk ? env->ops->file_open(env, path_in(root, "identity").text, FILE_READ_ONLY,
                                                &identity)
                          : env->ops->dir_make(env, root);

    if (!e && is_other_disk) env->ops->file_close(env, identity);
    return e || is_other_disk ? e : env->ops->dir_sync(env, "");
}

bool chunk_root_exists(struct env *env, const char *root)
{
    return env->ops->dir_space && env->ops->dir_space(env, root, &(struct env_space){0});
}

static err write_identity(struct env *env, const char *root, const u8 incarnation[16])
{
    char identity[33] = "";

    hex_write(incarnation, 16, identity);
    return env_file_replace(env, path_in(root, "identity").text, str_of(identity));
}

err chunk_root_identify(struct env *env, const char *root, const u8 incarnation[16])
{
    struct buf text = {0};
    u8 found[16];

    if (root[0] != '/') return OK;
    err e = env_file_read(env, path_in(root, "identity").text, 2 * sizeof found, &text);
    bool is_ours = hex_read(buf_str(&text), found, sizeof found) &&
                   mem_equal(found, incarnation, sizeof found);
    if (!e && !is_ours) e = text.len ? ERR_WRONG_IDENTITY : write_identity(env, root, incarnation);
    buf_done(&text);
    return e == ERR_TOO_BIG ? ERR_WRONG_IDENTITY : e;
}

err chunk_root_try_write(struct env *env, const char *root)
{
    struct path path = path_in(root, "probe");
    struct file *file;
    err e = chunk_root_prepare(env, root);

    if (!e) e = env->ops->file_open(env, path.text, FILE_CREATE, &file);
    if (e) return e;
    e = env->ops->file_pwrite(env, file, 0, "", 1);
    if (!e) e = env->ops->file_sync(env, file);
    env->ops->file_close(env, file);
    (void)env->ops->file_unlink(env, path.text);
    return e;
}

/* ---- The list of roots ---- */

static bool is_among(const struct chunk_roots *roots, const char *path)
{
    for (u32 i = 0; i < roots->count; i++)
        if (strcmp(roots->paths[i], path) == 0) return true;
    return false;
}

bool chunk_roots_parse(const char *list, struct chunk_roots *out)
{
    for (out->count = 0; *list; out->count++) {
        const char *comma = strstr(list, ",/");
        size_t length = comma ? (size_t)(comma - list) : strlen(list);
        if (*list != '/' || length >= CHUNK_ROOT_BYTES || out->count == CHUNK_ROOTS_MAX)
            return false;
        (void)snprintf(out->paths[out->count], CHUNK_ROOT_BYTES, "%.*s", (int)length, list);
        if (is_among(out, out->paths[out->count])) return false;
        list += length + (comma != NULL);
    }
    return true;
}

struct claim {
    struct env *env;
    const u8 *incarnation;
    struct chunk_roots now, before;
    const char *root; /* the subject of the refusal */
};

/* This function and the next return why the node must not start, or NULL. */
static const char *check_used_roots(struct claim *c)
{
    bool has_own = false;

    for (u32 i = 0; i < c->before.count && c->before.count > 1; i++) {
        c->root = c->before.paths[i];
        if (!is_among(&c->now, c->root) && !chunk_root_identify(c->env, c->root, c->incarnation))
            return REMEDY_CHUNK_DIR_LEFT_OUT;
    }
    for (u32 i = c->now.count; i-- > 0;) {
        c->root = c->now.paths[i];
        err e = chunk_root_identify(c->env, c->root, c->incarnation);
        if (e == ERR_WRONG_IDENTITY) return REMEDY_CHUNK_DIR_OF_OTHER_NODE;
        has_own |= !e;
    }
    if (c->before.count && !has_own) return REMEDY_CHUNK_DIR_NOT_MOUNTED;
    if (!c->before.count && has_entries(c->env, CHUNK_ROOT_DEFAULT)) return REMEDY_CHUNK_DIR_NEW;
    return NULL;
}

static const char *claim_new_roots(struct claim *c)
{
    for (u32 i = 0; i < c->now.count; i++) {
        c->root = c->now.paths[i];
        if (is_among(&c->before, c->root)) continue;
        err e = chunk_root_identify(c->env, c->root, c->incarnation);
        if (e == ERR_NOT_FOUND) e = write_identity(c->env, c->root, c->incarnation);
        if (e) return REMEDY_CHUNK_DIR_NOT_WRITABLE;
    }
    return NULL;
}

err chunk_root_check(struct env *env, const char *list, const u8 incarnation[16], char *problem,
                     size_t size)
{
    struct claim c = {.env = env, .incarnation = incarnation, .root = list};
    struct buf marker = {0};
    const char *why = NULL;
    err e = env_file_read(env, MARKER, 4096, &marker);

    buf_append_u8(&marker, 0);
    const char *before = e ? "" : (const char *)buf_bytes(&marker);
    if ((e && e != ERR_NOT_FOUND) || !chunk_roots_parse(list, &c.now) ||
        !chunk_roots_parse(before, &c.before))
        why = "cannot be compared with the file `chunk-dir` in the node's directory";
    if (!why && *list) why = check_used_roots(&c);
    if (!why) why = claim_new_roots(&c);
    if (!why && *list && strcmp(list, before) != 0 && env_file_replace(env, MARKER, str_of(list)))
        why = "cannot be recorded";
    if (why) (void)snprintf(problem, size, "--chunk-dir %s %s", c.root, why);
    bool is_left_out = !*list && *before;
    if (is_left_out) (void)snprintf(problem, size, REMEDY_CHUNK_DIR_NOT_GIVEN, before);
    buf_done(&marker);
    return why || is_left_out ? ERR_WRONG_IDENTITY : OK;
}

err chunk_roots_recorded(struct env *env, struct chunk_roots *out)
{
    struct buf list = {0};
    err e = env_file_read(env, MARKER, 4096, &list);

    buf_append_u8(&list, 0);
    *out = (struct chunk_roots){1, {CHUNK_ROOT_DEFAULT}};
    if (!e && !chunk_roots_parse((const char *)buf_bytes(&list), out)) e = ERR_CORRUPT;
    buf_done(&list);
    return e == ERR_NOT_FOUND ? OK : e;
}
