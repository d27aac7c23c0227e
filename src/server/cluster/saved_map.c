/* The cluster map in the node's file `map` (docs/formats/identity.md).
 *
 * Every node saves the map. After a restart, a node otherwise has no map, or the old map of its
 * metadata replica's last checkpoint. The node adopts the saved map:
 *
 * - at once, if that map fences a replica of this node (fence.h);
 * - after USE_AFTER without a newer map from a peer, if the node can serve without the metadata
 *   service, or if the checkpoint may have a dropped user. */
#include "server/cluster/saved_map.h"

#include "base/bytes.h"
#include "base/crc.h"
#include "base/mutant.h"
#include "model/core/hidden.h"
#include "security/crypt/keys.h"
#include "server/cluster/cluster_internal.h"
#include "server/self/directory.h"

#define FILE_NAME  "map"
#define FORMAT     1
#define BYTES_MAX  (256 * MIB)
#define USE_AFTER  (2 * NANOS_SEC)
#define STREAM     0x6d617020u /* "map ": beside checkpoints */
#define SAVE_EVERY (500 * NANOS_MS)
#define SAVE_RATE  MIB /* bytes per second: the event loop encodes the whole map each time */

enum { AT_FORMAT = 8, AT_CLUSTER = 12, AT_KEY = 28, AT_NONCE = 32, AT_TAG = 44, AT_PAGE = 60 };
static const char magic[] = "QRTMAP  ";

static void derive(const struct key *key, u8 out[CIPHER_KEY_BYTES])
{
    cipher_derive(key->files, "cluster map", FILE_NAME, sizeof FILE_NAME - 1, out);
}

struct fences {      /* of this node's replicas */
    u64 epoch;       /* of the newest; 0: there is none */
    bool keeps_data; /* in a dropped or guarded keyspace */
};

static struct fences fences_in(const struct cluster *c, const struct core *map)
{
    struct fences all = {0};

    for (u32 i = 0; i < c->replicas->count; i++) {
        const struct core_part *p = core_part(map, c->replicas->rows[i].part);
        const struct core_keyspace *k = p ? core_keyspace(map, p->keyspace) : NULL;
        if (!k || !core_is_fenced(k)) continue;
        all.epoch = u64_max(all.epoch, k->changed);
        all.keeps_data |= k->hidden < CORE_RETIRING;
    }
    return all;
}

static u32 sum_backup_keys(const struct core *map)
{
    u32 count, sum = 0;
    const struct core_keyspace *const *all = core_keyspaces(map, &count);

    for (u32 i = 0; i < count; i++) sum += crc32c(all[i]->key.bytes, all[i]->key.len);
    const struct core_kept_key *const *kept = core_kept_keys(map, &count);
    for (u32 i = 0; i < count; i++) sum += crc32c(kept[i]->key.bytes, kept[i]->key.len);
    return sum;
}

/* ---- at the start ---- */

static bool unseal(const struct keys *keys, u8 *file, size_t page_bytes)
{
    const struct key *key = keys ? keys_find(keys, get_u32(file + AT_KEY)) : NULL;
    u8 secret[CIPHER_KEY_BYTES];

    if (!key) return false;
    derive(key, secret);
    bool is_open = cipher_unseal(keys_cipher(keys), secret, file + AT_NONCE, file + AT_PAGE,
                                 page_bytes, file + AT_TAG);
    cipher_forget(secret, sizeof secret);
    return is_open;
}

static struct core *decode(const struct self *self, struct buf *bytes)
{
    u8 *file = buf_bytes(bytes);

    if (bytes->len < AT_PAGE + 4 || !mem_equal(file, magic, AT_FORMAT)) return NULL;
    size_t end = bytes->len - 4;
    if (get_u32(file + end) != crc32c(file, end) || get_u32(file + AT_FORMAT) != FORMAT)
        return NULL;
    if (!mem_equal(file + AT_CLUSTER, self->identity.cluster_id, AT_KEY - AT_CLUSTER)) return NULL;
    if (get_u32(file + AT_KEY) && !unseal(self->identity.disk_keys.keys, file, end - AT_PAGE))
        return NULL;
    struct core *map = core_new(NULL);
    if (!core_copy_take(map, str_from(file + AT_PAGE, end - AT_PAGE)) && !core_copy_done(map) &&
        core_cluster(map))
        return map;
    core_free(map);
    return NULL;
}

void saved_map_open(struct cluster *c)
{
    struct buf bytes = {0};

    err e = env_file_read(c->env, FILE_NAME, BYTES_MAX, &bytes);
    c->saved_map.has_file = e != ERR_NOT_FOUND;
    c->saved_map.found = e ? NULL : decode(c->self, &bytes);
    c->saved_map.use_at = c->self->now + USE_AFTER;
    if (c->saved_map.found) {
        c->saved_map.epoch = core_cluster(c->saved_map.found)->epoch;
        c->saved_map.users_epoch = core_users_epoch(c->saved_map.found);
        c->saved_map.backup_keys = sum_backup_keys(c->saved_map.found);
        c->saved_map.key = get_u32(buf_bytes(&bytes) + AT_KEY);
        if (fences_in(c, c->saved_map.found).epoch && !MUTANT(fence_not_durable)) {
            map_adopt(c->map, c->saved_map.found);
            c->saved_map.found = NULL;
        }
    } else if (c->saved_map.has_file) {
        env_log(c->env, LOG_WARN, "the file `map` cannot be read and will be rewritten");
    }
    buf_done(&bytes);
}

bool saved_map_exists(const struct self *self) { return directory_has(self->env, FILE_NAME); }

struct core *saved_map_read(const struct self *self)
{
    struct buf bytes = {0};

    err e = env_file_read(self->env, FILE_NAME, BYTES_MAX, &bytes);
    struct core *map = e ? NULL : decode(self, &bytes);
    buf_done(&bytes);
    return map;
}

u32 saved_map_level(const struct self *self)
{
    struct core *map = saved_map_read(self);
    u32 level = map ? core_cluster(map)->version : QUORATE_LEVEL_MIN;
    if (map) core_free(map);
    return level;
}

/* ---- saving ---- */

static const struct key *newest_key(const struct self *self)
{
    const struct keys *keys = self->identity.disk_keys.keys;
    return keys ? keys_newest(keys) : NULL;
}

static struct buf encode(const struct self *self, const struct core *map, const struct key *key)
{
    u8 header[AT_PAGE] = {0}, secret[CIPHER_KEY_BYTES];
    struct buf bytes = {0};

    mem_copy(header, magic, AT_FORMAT);
    put_u32(header + AT_FORMAT, FORMAT);
    mem_copy(header + AT_CLUSTER, self->identity.cluster_id, AT_KEY - AT_CLUSTER);
    buf_append(&bytes, header, sizeof header);
    core_page(map, 0, 0, 0, SIZE_MAX, &bytes);
    if (key) {
        u8 *file = buf_bytes(&bytes);
        put_u32(file + AT_KEY, key->id);
        put_u64(file + AT_NONCE, env_random(self->env));
        put_u32(file + AT_NONCE + 8, (u32)env_random(self->env));
        derive(key, secret);
        cipher_seal(keys_cipher(self->identity.disk_keys.keys), secret, file + AT_NONCE,
                    file + AT_PAGE, bytes.len - AT_PAGE, file + AT_TAG);
        cipher_forget(secret, sizeof secret);
    }
    buf_append_u32(&bytes, crc32c(buf_bytes(&bytes), bytes.len));
    return bytes;
}

err saved_map_write(const struct self *self, const struct core *map)
{
    struct buf bytes = encode(self, map, newest_key(self));
    err e = env_file_replace_private(self->env, FILE_NAME, buf_str(&bytes));

    buf_done(&bytes);
    return e;
}

static void run_save(struct env_job *job)
{
    struct map_save *save = CONTAINER_OF(job, struct map_save, job);
    job->result = env_file_replace_private(save->env, FILE_NAME, buf_str(&save->bytes));
}

static bool has_metadata_replica(const struct cluster *c)
{
    return replicas_find(c->replicas, PART_CORE);
}

static bool needs_found(const struct cluster *c)
{
    const struct core_node *own = core_node(c->saved_map.found, c->self->config.self);

    if (own && core_datacentre(own).len) return true;
    if (c->replicas->count && !has_metadata_replica(c)) return true;
    for (u32 i = 0; i < c->replicas->count; i++) {
        const struct replica_row *row = &c->replicas->rows[i];
        if (replica_traits(row->machine)->serves_without_core) return true;
        if (row->machine == REPLICA_REGISTERS) return true;
        if (row->machine == REPLICA_CORE && c->self->had_users) return true;
    }
    return false;
}

static void use_found(struct cluster *c)
{
    if (!c->readiness.start_epoch && needs_found(c))
        map_adopt(c->map, c->saved_map.found);
    else
        core_free(c->saved_map.found);
    c->saved_map.found = NULL;
}

static void on_saved(struct env_job *job)
{
    struct cluster *c = job->owner;
    struct map_save *save = &c->saved_map.save;

    if (self_saved(c->self, save->job.result, "the cluster map cannot be written")) {
        c->saved_map.has_file = true;
        c->saved_map.epoch = save->epoch;
        c->saved_map.users_epoch = save->users_epoch;
        c->saved_map.key = save->key;
        c->saved_map.backup_keys = save->backup_keys;
    }
    buf_done(&save->bytes);
    *save = (struct map_save){0};
}

static bool has_old_users(const struct cluster *c)
{
    return c->saved_map.has_file && map_epoch(c->map) > c->saved_map.epoch &&
           core_users_epoch(map_newest(c->map)) != c->saved_map.users_epoch;
}

/* After a restart, the file would admit a dropped user. Without the file, the node waits for a map.
 * A metadata replica keeps the file, because its checkpoint may be older still. A fence keeps the
 * file too, until the full disk has made the cluster delete the dropped keyspace. */
static void remove_file(struct cluster *c)
{
    if (has_metadata_replica(c) || MUTANT(saved_map_keeps_old_users)) return;
    if (fences_in(c, map_newest(c->map)).keeps_data) return;
    err e = c->env->ops->file_unlink(c->env, FILE_NAME);
    if (!e || e == ERR_NOT_FOUND) e = c->env->ops->dir_sync(c->env, "");
    if (self_saved(c->self, e, "the saved cluster map cannot be removed"))
        c->saved_map.has_file = false;
}

bool saved_map_lacks_fence(struct cluster *c)
{
    u64 epoch = map_epoch(c->map);

    if (epoch <= c->saved_map.epoch || MUTANT(fence_confirmed_before_saved)) return false;
    if (c->saved_map.scanned_epoch != epoch) {
        c->saved_map.scanned_epoch = epoch;
        c->saved_map.fence_epoch = fences_in(c, map_newest(c->map)).epoch;
    }
    return c->saved_map.fence_epoch > c->saved_map.epoch;
}

void saved_map_turn(struct cluster *c)
{
    if (c->saved_map.found && c->now >= c->saved_map.use_at) use_found(c);
    u64 epoch = map_epoch(c->map), confirmed = c->readiness.start_epoch;
    if (!epoch || c->saved_map.save.job.run) return;
    /* The metadata service is right also if its map is older, as after `--accept-loss`. */
    if (confirmed && u64_max(epoch, confirmed) < c->saved_map.epoch) c->saved_map.epoch = 0;
    const struct key *key = newest_key(c->self);
    u32 key_id = key ? key->id : 0;
    if (epoch < c->saved_map.epoch || (epoch == c->saved_map.epoch && key_id == c->saved_map.key))
        return;
    bool is_full = self_is_full(c->self), lacks_fence = saved_map_lacks_fence(c);
    if (is_full && has_old_users(c)) remove_file(c);
    bool is_urgent = !is_full && (lacks_fence || has_old_users(c));
    if (c->now < c->saved_map.save_at && !is_urgent) return;
    u32 backup_keys = sum_backup_keys(map_newest(c->map));
    c->saved_map.save_at = c->now + SAVE_EVERY;
    /* A full disk is no reason to keep an erased key. */
    if (is_full && !lacks_fence && backup_keys == c->saved_map.backup_keys) return;
    c->saved_map.save = (struct map_save){
        .job = {.run = run_save, .done = on_saved, .owner = c, .stream = STREAM},
        .env = c->env,
        .bytes = encode(c->self, map_newest(c->map), key),
        .epoch = epoch,
        .users_epoch = core_users_epoch(map_newest(c->map)),
        .key = key_id,
        .backup_keys = backup_keys};
    c->saved_map.save_at = c->now +
                           u64_max(SAVE_EVERY, c->saved_map.save.bytes.len * NANOS_SEC / SAVE_RATE);
    env_job_submit(c->env, &c->saved_map.save.job);
}

bool cluster_map_file_has_key(const struct cluster *c, u32 key)
{
    if (c->saved_map.save.job.run && c->saved_map.save.key != key) return false;
    return !c->saved_map.has_file || c->saved_map.key == key;
}
