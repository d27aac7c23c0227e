#include "server/self/directory.h"

#include "base/mutant.h"
#include "wire/remedy/remedy.h"

#include <stdio.h>

#define STARTS_BEGIN 1577836800 /* 2020, in seconds since 1970 */

bool directory_has(struct env *env, const char *file)
{
    struct file *f;

    if (env->ops->file_open(env, file, FILE_READ_ONLY, &f)) return false;
    env->ops->file_close(env, f);
    return true;
}

static bool has_files_in(struct env *env, const char *name)
{
    struct buf names = {0};

    err e = env->ops->dir_list(env, name, &names);
    bool has = !e && names.len > 0;
    buf_done(&names);
    return has;
}

/* What a start leaves behind its identity. */
static const char *found_past(struct env *env)
{
    static const char *const files[] = {"boot", "replicas", "members"}, *const folders[] = {
                                                                            "wal/r0", "store"};

    for (size_t i = 0; i < ARRAY_LEN(files); i++)
        if (directory_has(env, files[i])) return files[i];
    for (size_t i = 0; i < ARRAY_LEN(folders); i++)
        if (has_files_in(env, folders[i])) return folders[i];
    return NULL;
}

/* A single node has the file too, if its advertised address differs from --host. */
static bool lists_other_members(struct env *env)
{
    struct buf text = {0};
    u32 lines = 0;

    err e = env_file_read(env, "members", 64 * KIB, &text);
    for (size_t i = 0; i < text.len; i++) lines += buf_bytes(&text)[i] == '\n';
    buf_done(&text);
    return e != ERR_NOT_FOUND && lines != 1;
}

err directory_may_be_named(struct env *env, const struct node_config *c, char *problem, size_t size)
{
    const char *past = found_past(env);
    /* Others know a member by its disk's number, which is gone with the file. By a new one they would take an older copy of the directory
     * for whole, and its replicas would vote without what they acknowledged since. */
    bool is_alone = !c->seed_count && c->member_count <= 1 && !lists_other_members(env);

    if (!past || MUTANT(lost_identity_made_anew)) return OK;
    if (c->self && c->has_cluster_id && is_alone) {
        env_log(env, LOG_WARN,
                "the directory's file `identity` is missing: recreating it for node %u from the "
                "command line",
                c->self);
        return OK;
    }
    snprintf(problem, size, REMEDY_IDENTITY_MISSING, past);
    return ERR_WRONG_IDENTITY;
}

/* No two starts may have one number, or a write of today counts as one of then. Nobody starts a
 * node each second. */
u32 directory_boot_before(struct env *env)
{
    u64 now = env_wall_us(env) / 1000000;

    if (!directory_has(env, "replicas") || MUTANT(starts_counted_anew)) return 0;
    env_log(env, LOG_WARN,
            "the directory's file `boot` is missing or damaged: this start uses a boot number "
            "above all earlier ones");
    return now > STARTS_BEGIN ? (u32)(now - STARTS_BEGIN) : UINT32_MAX / 2;
}

err directory_lacks_replicas(struct env *env, const struct node_config *c, char *problem,
                             size_t size)
{
    if (c->member_count == 1 && directory_has(env, ACCEPT_LOSS))
        return OK; /* others would be misled by forgotten votes */
    if (MUTANT(lost_catalog_made_anew)) return OK;
    snprintf(problem, size, REMEDY_CATALOG_MISSING);
    return ERR_NOT_FOUND;
}

bool directory_has_log(struct env *env) { return has_files_in(env, "wal/r0"); }
