/* See disk_keys.h. */
#include "server/self/disk_keys.h"

#include "base/hex.h"
#include "server/self/directory.h"
#include "wire/remedy/remedy.h"

#include <stdio.h>

#define FILE_NAME      "keys"
#define FILE_BYTES_MAX (64 * KIB)

static void explain(const struct disk_keys *s, const u8 needed[MASTER_NAME_BYTES], err e,
                    char *problem, size_t size)
{
    char ours[2 * MASTER_NAME_BYTES + 1] = "", theirs[sizeof ours] = "";

    hex_write(s->master, MASTER_NAME_BYTES, ours);
    hex_write(needed, MASTER_NAME_BYTES, theirs);
    if (e == ERR_WRONG_KEY)
        snprintf(problem, size,
                 "the directory is encrypted by another master key: it needs key %s, but key %s "
                 "was given. Nothing was changed",
                 theirs, ours);
    else if (e == ERR_NOT_FOUND || e == ERR_CORRUPT)
        snprintf(problem, size, REMEDY_KEYS_MISSING, e == ERR_CORRUPT ? "damaged" : "gone");
    else
        snprintf(problem, size, "cannot read the directory's file `" FILE_NAME "`: %s",
                 err_text(e));
}

/* The first master key encrypts; the others open what an earlier one did. */
static err open_file(struct disk_keys *s, str file, const struct master_keys *m, char *problem,
                     size_t size)
{
    u8 needed[MASTER_NAME_BYTES] = {0};
    err e = ERR_WRONG_KEY;

    s->keys = keys_new();
    for (u32 i = 0; i < m->count && e == ERR_WRONG_KEY; i++)
        e = keys_decode(s->keys, file, m->at[i], needed);
    if (e) explain(s, needed, e, problem, size);
    mem_copy(s->master, needed, sizeof needed);
    return e;
}

static void remove_below(struct keys *keys, u32 id)
{
    for (u32 i = 0; i < KEYS_MAX; i++)
        if (keys_at(keys, i) && keys_at(keys, i)->id < id) keys_remove(keys, keys_at(keys, i)->id);
}

static err save(struct disk_keys *s, const struct keys *keys, struct env *env,
                const struct node_config *c, char *problem, size_t size)
{
    struct master_keys m = {0};
    u8 nonce[CIPHER_NONCE_BYTES];
    struct buf b = {0};

    if (!c->read_master(c->master_context, &m, problem, size)) return ERR_INVALID;
    struct keys *kept = keys_copy(keys);
    remove_below(kept, s->oldest);
    cipher_random(nonce, sizeof nonce);
    keys_encode(kept, m.at[0], nonce, &b);
    keys_free(kept);
    err e = env_file_replace(env, FILE_NAME, buf_str(&b));
    if (e)
        snprintf(problem, size, "cannot write the directory's file `" FILE_NAME "`: %s",
                 err_text(e));
    if (!e) master_name(m.at[0], s->master);
    cipher_forget(&m, sizeof m);
    buf_done(&b);
    return e;
}

static err open_by(struct disk_keys *s, struct env *env, const struct node_config *c, str file,
                   char *problem, size_t size)
{
    struct master_keys m = {0};
    u8 newest[MASTER_NAME_BYTES];

    if (!c->read_master(c->master_context, &m, problem, size)) return ERR_INVALID;
    master_name(m.at[0], newest);
    mem_copy(s->master, newest, sizeof newest);
    err e = file.len ? open_file(s, file, &m, problem, size) : OK;
    cipher_forget(&m, sizeof m);
    if (e || mem_equal(s->master, newest, sizeof newest)) return e;
    return save(s, s->keys, env, c, problem, size); /* the master key was changed */
}

/* The file counts, not what the identity says: that may have been lost, and made again. */
err disk_keys_open(struct disk_keys *s, struct env *env, const struct node_config *c,
                   bool is_encrypted, char *problem, size_t size)
{
    struct buf file = {0};
    err e = env_file_read(env, FILE_NAME, FILE_BYTES_MAX, &file);

    if (!e && !file.len) e = ERR_CORRUPT; /* without keys all that follows would be plain */
    if (e == ERR_NOT_FOUND && !is_encrypted) e = OK;
    if (!c->read_master && (is_encrypted || file.len)) {
        snprintf(problem, size, REMEDY_MASTER_KEY_MISSING);
        e = ERR_WRONG_KEY;
    } else if (e) {
        explain(s, s->master, e, problem, size);
    } else if (c->read_master) {
        e = open_by(s, env, c, buf_str(&file), problem, size);
    }
    buf_done(&file);
    return e;
}

err disk_keys_renew(struct disk_keys *s, struct env *env, const struct node_config *c, u64 now_s,
                    char *problem, size_t size)
{
    struct keys *next = s->keys ? keys_copy(s->keys) : keys_new();
    u8 secret[CIPHER_KEY_BYTES];

    cipher_random(secret, sizeof secret);
    err e = keys_add(next, secret, now_s);
    if (e)
        snprintf(problem, size, "%d keys are already in use; a later start removes the oldest",
                 KEYS_MAX);
    if (!e) e = save(s, next, env, c, problem, size);
    if (!e && s->keys) e = keys_add(s->keys, secret, now_s); /* from here on it encrypts */
    cipher_forget(secret, sizeof secret);
    if (e || s->keys)
        keys_free(next);
    else
        s->keys = next;
    return e;
}

err disk_keys_prune(struct disk_keys *s, struct env *env, const struct node_config *c,
                    char *problem, size_t size)
{
    struct keys *next = keys_copy(s->keys);
    u32 newest = keys_newest(s->keys)->id, idle[KEYS_MAX], count = 0;

    for (u32 i = 0; i < KEYS_MAX; i++) {
        const struct key *key = keys_at(s->keys, i);
        if (!key || key->id == newest || !keys_is_idle(s->keys, i)) continue;
        idle[count++] = key->id;
        keys_remove(next, key->id);
    }
    err e = count ? save(s, next, env, c, problem, size) : OK;
    for (u32 i = 0; i < count && !e; i++) keys_remove(s->keys, idle[i]);
    keys_free(next);
    return e;
}

err disk_keys_destroy_old(struct disk_keys *s, struct env *env, const struct node_config *c,
                          char *problem, size_t size)
{
    remove_below(s->keys, s->oldest);
    s->oldest = keys_newest(s->keys)->id;
    return save(s, s->keys, env, c, problem, size);
}

void disk_keys_done(struct disk_keys *s)
{
    keys_free(s->keys);
    s->keys = NULL;
}
