/* Who a directory belongs to. `identity` is written once; `boot` grows at every start and is
 * durable before the node serves. docs/formats/identity.md. */
#include "server/self/identity.h"

#include "base/bytes.h"
#include "base/crc.h"
#include "base/hash.h"
#include "base/hex.h"
#include "base/mutant.h"
#include "server/self/address.h"
#include "server/self/directory.h"
#include "wire/remedy/remedy.h"

#include <inttypes.h>
#include <stdio.h>

#define IDENTITY_BYTES 52 /* magic 8, format 4, cluster 16, node 4, incarnation 16, crc 4 */
#define SEALED_BYTES   56 /* of an encrypted directory: flags 4 before the crc. A program that knows no encryption refuses this length */
#define BOOT_BYTES     16 /* magic 8, epoch 4, crc 4 */
#define CLUSTER_AT     12
#define NODE_AT        28
#define INCARNATION_AT 32
#define FLAGS_AT       48
#define FLAG_ENCRYPTED 1
#define FLAG_RECOVERING 2
#define TIMELINE_AT 52
#define RECOVERED_BYTES 68 /* flags 4 and timeline 12 before the crc */

static const char identity_magic[8] = {'Q', 'R', 'T', 'I', 'D', 'E', 'N', 'T'};
static const char boot_magic[8] = {'Q', 'R', 'T', 'B', 'O', 'O', 'T', ' '};

static void hex(const u8 id[16], char out[33])
{
    hex_write(id, 16, out);
    out[32] = 0;
}

static void random_id(struct env *env, u8 out[16])
{
    put_u64(out, env_random(env));
    put_u64(out + 8, env_random(env));
}

/* With members and no id given, every node guesses by the members as they were typed; who types them otherwise learns (learn.c). */
static void derived_id(const struct node_config *c, u8 out[16])
{
    struct buf names;

    buf_init(&names, 0);
    for (u32 i = 0; i < c->member_count; i++)
        buf_printf(&names, "%u=%s:%u,", c->members[i].id, c->members[i].host,
                   c->members[i].peer_port);
    put_u64(out, hash64(buf_bytes(&names), names.len));
    buf_append_text(&names, "second half");
    put_u64(out + 8, hash64(buf_bytes(&names), names.len));
    buf_done(&names);
}

static size_t bytes_of_format(u32 format)
{
    return format == 3 ? RECOVERED_BYTES : format == 2 ? SEALED_BYTES : IDENTITY_BYTES;
}

err identity_write(struct env *env, const struct identity *id)
{
    u8 bytes[RECOVERED_BYTES] = {0};
    u32 format = id->timeline.number || id->is_recovering ? 3 : id->is_encrypted ? 2 : 1;
    size_t len = bytes_of_format(format);

    mem_copy(bytes, identity_magic, 8);
    put_u32(bytes + 8, format);
    mem_copy(bytes + CLUSTER_AT, id->cluster_id, 16);
    put_u32(bytes + NODE_AT, id->node);
    mem_copy(bytes + INCARNATION_AT, id->incarnation, 16);
    put_u32(bytes + FLAGS_AT,
            (id->is_encrypted ? FLAG_ENCRYPTED : 0U) | (id->is_recovering ? FLAG_RECOVERING : 0U));
    mem_copy(bytes + TIMELINE_AT, &id->timeline, sizeof id->timeline);
    put_u32(bytes + len - 4, crc32c(bytes, len - 4));
    return env_file_replace(env, "identity", str_from(bytes, len));
}

static bool sealed(str s, size_t bytes, const char magic[8])
{
    return s.len == bytes && mem_equal(s.at, magic, 8) &&
           get_u32(s.at + bytes - 4) == crc32c(s.at, bytes - 4);
}

err identity_read(struct env *env, struct identity *out)
{
    struct buf b;

    buf_init(&b, 0);
    err e = env_file_read(env, "identity", 4096, &b);
    u32 format = b.len >= IDENTITY_BYTES ? get_u32(buf_bytes(&b) + 8) : 0;
    if (!e && !sealed(buf_str(&b), bytes_of_format(format), identity_magic)) e = ERR_CORRUPT;
    u32 flags = !e && format > 1 ? get_u32(buf_bytes(&b) + FLAGS_AT) : 0;
    bool is_known = format == 2 ? flags == FLAG_ENCRYPTED : flags <= (FLAG_ENCRYPTED | FLAG_RECOVERING);
    if (!e && (format > 3 || !is_known)) e = ERR_UNSUPPORTED;
    if (!e) {
        const u8 *at = buf_bytes(&b);
        mem_copy(out->cluster_id, at + CLUSTER_AT, 16);
        out->node = get_u32(at + NODE_AT);
        mem_copy(out->incarnation, at + INCARNATION_AT, 16);
        out->is_encrypted = flags & FLAG_ENCRYPTED;
        out->is_recovering = flags & FLAG_RECOVERING;
        if (format == 3) mem_copy(&out->timeline, at + TIMELINE_AT, sizeof out->timeline);
    }
    buf_done(&b);
    return e;
}

static err write_boot(struct env *env, u32 epoch)
{
    u8 bytes[BOOT_BYTES] = {0};

    mem_copy(bytes, boot_magic, 8);
    put_u32(bytes + 8, epoch);
    put_u32(bytes + 12, crc32c(bytes, 12));
    return env_file_replace(env, "boot", str_from(bytes, sizeof bytes));
}

static err read_boot(struct env *env, u32 *out)
{
    struct buf b;

    buf_init(&b, 0);
    err e = env_file_read(env, "boot", 4096, &b);
    if (!e && !sealed(buf_str(&b), BOOT_BYTES, boot_magic)) e = ERR_CORRUPT;
    if (!e) *out = get_u32(buf_bytes(&b) + 8);
    buf_done(&b);
    return e;
}

static err raise_boot(struct env *env, u32 *out)
{
    u32 epoch = 0;
    err e = read_boot(env, &epoch);

    if (e == ERR_NOT_FOUND || e == ERR_CORRUPT) { /* a damaged one says as little */
        epoch = directory_boot_before(env);
        e = OK;
    }
    if (e) return e;
    *out = epoch + 1;
    return write_boot(env, *out);
}

err identity_skip_boots(struct env *env, u32 upto)
{
    u32 next;
    err e = raise_boot(env, &next);

    return e || next >= upto ? e : write_boot(env, upto);
}

/* --peers say where the others are now, not whose the directory is: members come and go. */
static err check_identity(struct env *env, const struct node_config *c, const struct identity *id, char *problem,
                          size_t size)
{
    char has[33], asked[33];

    if (id->is_recovering || directory_has(env, TIMELINE_FENCE_FILE)) {
        snprintf(problem, size, "%s", id->is_recovering ? REMEDY_RECOVERY_UNFINISHED : REMEDY_NODE_FENCED);
        return ERR_WRONG_IDENTITY;
    }
    if (c->self && id->node && c->self != id->node) {
        snprintf(problem, size,
                 REMEDY_DIRECTORY_OF_OTHER_NODE,
                 id->node, c->self, id->node, c->self);
        return ERR_WRONG_IDENTITY;
    }
    if (!c->has_cluster_id || mem_equal(c->cluster_id, id->cluster_id, 16)) return OK;
    hex(id->cluster_id, has);
    hex(c->cluster_id, asked);
    snprintf(problem, size,
             REMEDY_DIRECTORY_OF_OTHER_CLUSTER,
             has, asked);
    return ERR_WRONG_IDENTITY;
}

/* Asks to join: an incarnation to ask with, and no cluster or node yet. */
static err pending_identity(struct env *env, struct identity *id)
{
    id->blank = true;
    random_id(env, id->incarnation);
    return identity_write(env, id);
}

/* From here on the directory has files that need its keys, and programs that know of none refuse it. */
static err begin_encryption(struct env *env, const struct node_config *c, struct identity *id, char *problem, size_t size)
{
    if (!c->read_master || id->is_encrypted) return OK;
    err e = id->disk_keys.keys ? OK : disk_keys_renew(&id->disk_keys, env, c, env_wall_us(env) / 1000000, problem, size);
    if (e) return e;
    id->is_encrypted = true;
    env_log(env, LOG_INFO, "new data is now encrypted");
    return identity_write(env, id);
}

/* The members as last heard of, for the next start: `members`, a line `id host:port` each. */
err identity_write_members(struct env *env, const struct node_member *m, u32 count)
{
    struct buf b = {0};

    for (u32 i = 0; i < count; i++)
        buf_printf(&b, "%u %s %u\n", m[i].id, m[i].host, m[i].peer_port);
    err e = env_file_replace(env, "members", buf_str(&b));
    buf_done(&b);
    return e;
}

static bool read_member(char *line, struct node_member *m)
{
    unsigned id, port;

    _Static_assert(NODE_HOST_MAX == 248, "the width below");
    if (sscanf(line, "%u %247s %u", &id, m->host, &port) != 3 || !id || !port || port > UINT16_MAX)
        return false;
    m->id = id;
    m->peer_port = (u16)port;
    return true;
}

static err read_members(struct env *env, struct node_config *c)
{
    struct buf b = {0};
    char *rest = NULL;

    err e = env_file_read(env, "members", 64 * KIB, &b);
    buf_append_u8(&b, 0);
    if (!e) c->member_count = 0;
    for (char *line = e ? NULL : strtok_r((char *)buf_bytes(&b), "\n", &rest); line;
         line = strtok_r(NULL, "\n", &rest)) {
        if (c->member_count == NODE_MEMBERS_MAX ||
            !read_member(line, &c->members[c->member_count])) {
            e = ERR_CORRUPT;
            break;
        }
        c->member_count++;
    }
    buf_done(&b);
    return e;
}

void identity_use_named(const struct node_config *c, struct node_member *members, u32 count)
{
    for (u32 i = 0; i < count; i++) {
        if (members[i].id == c->self) address_use_configured(c, &members[i]);
        for (u32 j = 0; j < c->named_count; j++)
            if (c->named[j].id == members[i].id) members[i] = c->named[j];
    }
}

err identity_settle(struct env *env, struct node_config *c, const struct join_outcome *o,
                    struct identity *id)
{
    mem_copy(id->cluster_id, o->cluster_id, 16);
    id->node = o->node;
    id->timeline = o->timeline;
    c->self = o->node;
    mem_copy(c->cluster_id, o->cluster_id, 16);
    c->has_cluster_id = true;
    c->member_count = o->member_count;
    for (u32 i = 0; i < o->member_count; i++) c->members[i] = o->members[i];
    err e = identity_write_members(env, o->members, o->member_count);
    return e ? e : identity_write(env, id); /* last: with it the node is a member */
}

static err found_identity(struct env *env, const struct node_config *c, struct identity *id)
{
    id->blank = true;
    id->node = c->self ? c->self : 1;
    if (c->has_cluster_id)
        mem_copy(id->cluster_id, c->cluster_id, 16);
    else if (c->member_count)
        derived_id(c, id->cluster_id);
    else
        random_id(env, id->cluster_id);
    random_id(env, id->incarnation);
    return identity_write(env, id);
}

err identity_learn(struct env *env, struct identity *id, const u8 cluster_id[16])
{
    struct identity other = *id;

    mem_copy(other.cluster_id, cluster_id, 16);
    err e = identity_write(env, &other);
    if (!e) *id = other;
    return e;
}

err identity_open(struct env *env, struct node_config *c, char *problem, size_t size,
                  struct identity *out)
{
    u64 holder = 0;

    *out = (struct identity){.is_named = c->has_cluster_id};
    err e = env->ops->dir_lock(env, "lock", &holder);
    if (e && !MUTANT(directory_not_locked)) {
        if (e == ERR_LOCKED)
            snprintf(problem, size, REMEDY_DIRECTORY_IN_USE, holder);
        else
            snprintf(problem, size, "the directory's file `lock` cannot be written: %s", err_text(e));
        return e;
    }
    e = identity_read(env, out);
    out->is_found = e == OK;
    if (!e)
        e = check_identity(env, c, out, problem, size);
    else if (e == ERR_NOT_FOUND)
        e = directory_may_be_named(env, c, problem, size);
    else if (e == ERR_CORRUPT)
        snprintf(
            problem, size,
            REMEDY_IDENTITY_DAMAGED);
    if (!e) e = disk_keys_open(&out->disk_keys, env, c, out->is_encrypted, problem, size);
    if (!e && !out->is_found)
        e = c->seed_count ? pending_identity(env, out) : found_identity(env, c, out);
    if (!e && !out->node && !c->seed_count) {
        snprintf(problem, size,
                 REMEDY_JOIN_UNFINISHED);
        return ERR_WRONG_IDENTITY;
    }
    if (!e &&
        out->node) { /* who the members are by now matters more than who was named at the start */
        c->self = out->node;
        e = read_members(env, c);
        identity_use_named(c, c->members, c->member_count);
        out->has_joined = e == OK;
        if (e == ERR_NOT_FOUND) e = OK; /* of one, or as named */
    }
    if (!e) e = begin_encryption(env, c, out, problem, size);
    if (!e) e = raise_boot(env, &out->boot);
    if (e && !problem[0])
        snprintf(problem, size, "cannot read or write the directory's identity: %s", err_text(e));
    if (e) return e;
    if (!out->node) return OK;
    mem_copy(c->cluster_id, out->cluster_id, 16);
    c->has_cluster_id = true;
    return OK;
}

err identity_open_stopped(struct env *env, struct node_config *c, char *problem, size_t size,
                          struct identity *out)
{
    u64 holder = 0;

    *out = (struct identity){.has_joined = true};
    err e = directory_has(env, "identity") ? env->ops->dir_lock(env, "lock", &holder) : ERR_NOT_FOUND;
    if (!e) e = identity_read(env, out);
    if (!e && !out->node) e = ERR_NOT_FOUND;
    if (e == ERR_LOCKED)
        snprintf(problem, size, "process %" PRIu64 " uses the directory: stop the node first", holder);
    else if (e)
        snprintf(problem, size, "the directory has no readable identity of a member: %s", err_text(e));
    if (e) return e;
    c->self = out->node;
    mem_copy(c->cluster_id, out->cluster_id, 16);
    if (read_members(env, c)) c->member_count = 0;
    if (read_boot(env, &out->boot)) out->boot = 0;
    return disk_keys_open(&out->disk_keys, env, c, out->is_encrypted, problem, size);
}
