/* The fragment files as a power cut would leave them, beside the applied entries of the buckets.
 * Clients cannot check these rules, because repair hides a missing fragment. */
#include "verify/sim/s3/s3_internal.h"

#include "base/hash.h"
#include "base/hex.h"
#include "base/mem.h"
#include "model/bucket/request.h"
#include "model/core/buckets.h"
#include "replica/machine/entry.h"
#include "storage/chunks/fragment.h"
#include "verify/sim/churn.h"
#include "verify/sim/disk.h"
#include "verify/sim/links/links.h"

#include <stdio.h>
#include <stdlib.h>

#define LOOK_EVERY (100 * NANOS_MS)
#define CHUNKS_MAX 32
#define PATH_BYTES 128

struct sim_chunk {
    struct chunk_id id;
    u64 group;
    u32 quorum;       /* when it was announced */
    erasure_set seen; /* on any disk, since it was published */
    u64 first_epoch;  /* of its group; 0: the group has moved since */
};

struct sim_blob {
    struct object_id id;
    u64 name_hash;
    u64 losses; /* at its beginning. After a further one, its fragments may be missing */
    bool is_published, may_be_dead;
    u32 chunk_count;
    struct sim_chunk chunks[CHUNKS_MAX];
};

struct sim_flip {
    u64 hash; /* of the file afterwards */
};

static u32 count_of(erasure_set set) { return (u32)__builtin_popcount(set); }

/* ---- Files ---- */

/* False: there is none, or it is damaged. */
static bool read_footer(const struct sim_s3 *s, str file, struct fragment_footer *out)
{
    u64 hash = file.len && s->flip_count ? hash64(file.at, file.len) : 0;

    for (u32 i = 0; i < s->flip_count; i++)
        if (s->flips[i].hash == hash) return false;
    return file.len && fragment_footer_decode(file, out);
}

/* `name` is relative to a root. */
static bool find_footer(const struct host *h, const char *name, struct fragment_footer *out)
{
    bool has_disks = sim_s3_has_chunk_disks(h->world);
    char path[2 * PATH_BYTES];

    for (u32 i = 0; i < (has_disks ? SIM_CHUNK_DISKS : 1); i++) {
        (void)snprintf(path, sizeof path, "%s/%s", has_disks ? sim_chunk_disks[i] : "chunks", name);
        if (read_footer(h->world->s3, disk_durable(h->disk, path), out)) return true;
    }
    return false;
}

struct holders {
    erasure_set anywhere;
    erasure_set members; /* of the group, or of a later version of it */
    erasure_set voters;
    erasure_set staying; /* voters that no move is replacing */
};

static struct holders find_holders(const struct world *w, const struct core_part *group,
                                   const struct chunk_id *id, const struct host *except)
{
    char path[PATH_BYTES], blob[2 * sizeof id->blob + 1] = "";
    struct holders found = {0};
    struct fragment_footer footer;

    hex_write(id->blob, sizeof id->blob, blob);
    for (u32 replica = 1; replica <= group->next_replica + 1; replica++) {
        erasure_set here = 0;
        (void)snprintf(path, sizeof path, "%llu.%u/%08x-%s-%08x", (unsigned long long)group->id,
                       replica, id->bucket, blob, id->number);
        for (u32 i = 0; i < w->nodes; i++)
            if (w->hosts[i] != except && find_footer(w->hosts[i], path, &footer))
                here |= BIT(footer.position);
        found.anywhere |= here;
        if (replica >= group->next_replica) found.members |= here;
        for (u32 i = 0; i < group->member_count; i++) {
            if (group->members[i].replica != replica) continue;
            found.members |= here;
            if (group->members[i].role != CORE_VOTER) continue;
            found.voters |= here;
            if (group->op.kind != CORE_OP_MOVE || group->op.out != replica) found.staying |= here;
        }
    }
    return found;
}

static u32 count_voters(const struct core_part *group)
{
    u32 count = 0;

    for (u32 i = 0; i < group->member_count; i++) count += group->members[i].role == CORE_VOTER;
    return count;
}

struct file_walk {
    const struct host *host;
    u32 next;
    const char *path;
    u64 group;
};

/* Also temporary files. */
static bool next_fragment(struct file_walk *walk)
{
    while ((walk->path = disk_path_at(walk->host->disk, walk->next++))) {
        str path = str_of(walk->path);
        if (!(str_begins(path, STR("chunks/")) || str_begins(path, STR("/mnt/"))) ||
            !(strchr(walk->path, '-') || strstr(walk->path, ".tmp")))
            continue;
        walk->group = strtoull(walk->path + strcspn(walk->path, "0123456789"), NULL, 10);
        if (walk->group && !strstr(walk->path, "fence") && !strstr(walk->path, "scrubbed"))
            return true;
    }
    return false;
}

/* ---- Faults ---- */

static bool can_do_without_file(const struct world *w, const struct core *map,
                                const struct file_walk *file)
{
    const struct core_part *group = core_part(map, file->group);
    struct fragment_footer f;

    if (!read_footer(w->s3, disk_durable(file->host->disk, file->path), &f)) return true;
    return group &&
           count_of(find_holders(w, group, &f.id, file->host).staying) >= f.format.code.data;
}

bool sim_s3_can_do_without(const struct world *w, const struct host *h)
{
    const struct core *map = churn_map(w);

    for (struct file_walk file = {.host = h}; next_fragment(&file);)
        if (!map || !can_do_without_file(w, map, &file)) return false;
    return true;
}

void sim_s3_on_disk_lost(struct world *w) { w->s3->losses++; }

static bool flip_bit(struct sim_s3 *s, const struct file_walk *file, struct prng *p)
{
    if (!disk_flip_bit_in(file->host->disk, file->path, p)) return false;
    str bytes = disk_durable(file->host->disk, file->path);
    s->flips = mem_grow(s->flips, s->flip_count, &s->flip_cap, sizeof *s->flips);
    s->flips[s->flip_count++].hash = hash64(bytes.at, bytes.len);
    s->coverage[S3_COVERED_FLIPS]++;
    world_say(file->host->world, file->host, "a bit of %s is flipped", file->path);
    return true;
}

bool sim_s3_strike_fragment(struct world *w, struct prng *p)
{
    struct file_walk file = {.host = w->hosts[prng_below(p, w->nodes)]}, chosen = {0};
    const struct core *map = churn_map(w);
    struct sim_s3 *s = w->s3;
    struct fragment_footer f;

    for (u32 count = 0; s && map && next_fragment(&file);)
        if (chance_one_in(p, ++count)) chosen = file;
    if (!chosen.path || !read_footer(s, disk_durable(file.host->disk, chosen.path), &f) ||
        !can_do_without_file(w, map, &chosen))
        return false;
    if (chance_one_in(p, 4) && !strstr(chosen.path, ".tmp")) {
        bool keeps_name = chance_one_in(p, 2);
        world_say(w, file.host, "%s is %s", chosen.path, keeps_name ? "emptied" : "deleted");
        disk_destroy_file(file.host->disk, chosen.path, keeps_name);
    } else if (!flip_bit(s, &chosen, p)) {
        return false;
    }
    for (u32 i = 0; i < s->blob_count; i++)
        if (mem_equal(&s->blobs[i].id, f.id.blob, sizeof f.id.blob))
            s->blobs[i].losses = UINT64_MAX;
    return true;
}

/* ---- Entries ---- */

static void report(struct world *w, const struct sim_chunk *chunk, const char *what)
{
    char blob[2 * sizeof chunk->id.blob + 1] = "";

    hex_write(chunk->id.blob, sizeof chunk->id.blob, blob);
    world_violation(w, "s3: chunk %s-%08x in group %llu %s", blob, chunk->id.number,
                    (unsigned long long)chunk->group, what);
}

static struct sim_blob *find_blob(struct sim_s3 *s, const struct object_id *id)
{
    for (u32 i = s->blob_count; i-- > 0;)
        if (object_id_equal(&s->blobs[i].id, id)) return &s->blobs[i];
    return NULL;
}

static void on_announced(struct world *w, const struct core *map, u32 bucket,
                         const struct bucket_request *r, const struct blob_record *record)
{
    struct sim_s3 *s = w->s3;
    struct sim_blob *blob = find_blob(s, &r->id);

    if (!blob) {
        s->blobs = mem_grow(s->blobs, s->blob_count, &s->blob_cap, sizeof *s->blobs);
        blob = &s->blobs[s->blob_count++];
        *blob = (struct sim_blob){r->id, hash64(r->name.at, r->name.len), .losses = s->losses};
    }
    while (blob->chunk_count < u64_min(blob_chunk_count(record), CHUNKS_MAX)) {
        u32 number = blob->chunk_count++;
        struct sim_chunk *chunk = &blob->chunks[number];
        *chunk = (struct sim_chunk){{bucket, .number = number},
                                    .group = blob_chunk_at(record, number).group};
        mem_copy(chunk->id.blob, &r->id, sizeof r->id);
        const struct core_part *group = core_part(map, chunk->group);
        if (!group) continue;
        chunk->first_epoch = group->epoch;
        if (count_voters(group) == record->code.data + record->code.parity)
            chunk->quorum = record->code.data + (record->code.parity + 1u) / 2;
        if (find_holders(w, group, &chunk->id, NULL).anywhere)
            report(w, chunk, "has a fragment before its blob names it");
    }
}

static void on_published(struct world *w, const struct core *map, struct sim_blob *blob,
                         const struct blob_record *record)
{
    struct sim_s3 *s = w->s3;

    blob->is_published = true;
    for (u32 i = 0; i < blob->chunk_count; i++) {
        struct sim_chunk *chunk = &blob->chunks[i];
        const struct core_part *group = core_part(map, chunk->group);
        if (!group || i >= blob_chunk_count(record) || !blob_chunk_at(record, i).length) continue;
        struct holders holders = find_holders(w, group, &chunk->id, NULL);
        chunk->seen = holders.voters;
        s->coverage[S3_COVERED_CHUNKS]++;
        s->coverage[S3_COVERED_SHORT_CHUNKS] += count_of(holders.anywhere) < count_voters(group);
        if (blob->losses == s->losses && count_of(holders.anywhere) < chunk->quorum)
            report(w, chunk, "is published with too few durable fragments");
    }
}

/* A request that is sent again has the reply of its first entry. */
void sim_s3_on_apply(struct world *w, u64 partition, str entry, str reply_bytes)
{
    struct bucket_request r;
    struct bucket_reply reply;
    struct blob_record record;
    struct entry e;

    if (entry_decode(entry, &e) || !bucket_request_decode(entry_command_in(e.op, e.body), &r) ||
        !bucket_reply_decode(reply_bytes, &reply) || reply.status)
        return;
    const struct core *map = churn_map(w);
    const struct core_part *p = map ? core_part(map, partition) : NULL;
    struct sim_blob *blob = find_blob(w->s3, &r.id);
    bool has_chunks = p && blob_record_decode(r.blob, &record) && !record.is_inline;
    w->s3->coverage[S3_COVERED_EXPIRED_BLOBS] += r.op == BUCKET_EXPIRE_BLOB;
    if (has_chunks && (r.op == BUCKET_BEGIN_BLOB || r.op == BUCKET_EXTEND_BLOB))
        on_announced(w, map, p->keyspace, &r, &record);
    if (r.op < BUCKET_PUT) return;
    for (u32 i = 0; r.op != BUCKET_APPEND && r.op != BUCKET_CREATE_UPLOAD && i < w->s3->blob_count;
         i++) {
        struct sim_blob *other = &w->s3->blobs[i];
        other->may_be_dead |= other->is_published &&
                              other->name_hash == hash64(r.name.at, r.name.len);
    }
    if (has_chunks && blob && !blob->is_published) on_published(w, map, blob, &record);
}

/* ---- Moves and deletions never take a fragment from a live chunk ---- */

static void look_at_chunk(struct world *w, const struct core *map, struct sim_chunk *chunk)
{
    const struct core_part *group = chunk->seen ? core_part(map, chunk->group) : NULL;

    if (!group) return;
    struct holders holders = find_holders(w, group, &chunk->id, NULL);
    chunk->seen |= holders.voters; /* a rollback deletes what a learner has rebuilt */
    if (chunk->seen & ~holders.members) report(w, chunk, "has lost a fragment without a fault");
    if (!chunk->first_epoch || group->epoch == chunk->first_epoch) return;
    chunk->first_epoch = 0;
    w->s3->coverage[S3_COVERED_MOVED_CHUNKS]++;
}

static void fire_look(struct world *w, void *context, u64 arg)
{
    const struct core *map = churn_map(w);

    for (u32 i = 0; map && i < w->s3->blob_count && !w->stopped; i++) {
        struct sim_blob *blob = &w->s3->blobs[i];
        if (!blob->is_published || blob->may_be_dead || blob->losses != w->s3->losses) continue;
        for (u32 c = 0; c < blob->chunk_count; c++) look_at_chunk(w, map, &blob->chunks[c]);
    }
    world_at(w, w->now + (w->drill ? NANOS_SEC : LOOK_EVERY), EVENT_MEMBERS, 0, fire_look, context,
             arg);
}

void sim_fragments_start(struct world *w)
{
    world_at(w, w->now + LOOK_EVERY, EVENT_MEMBERS, 0, fire_look, NULL, 0);
}

void sim_fragments_done(struct sim_s3 *s)
{
    mem_free(s->blobs);
    mem_free(s->flips);
}

/* ---- At rest ---- */

static const char *describe(const struct file_walk *file, const char *what)
{
    struct sim_s3 *s3 = file->host->world->s3;

    (void)snprintf(s3->description, sizeof s3->description, "n%u has %s, %s", file->host->id,
                   file->path, what);
    return s3->description;
}

const char *sim_fragments_missing_repairs(const struct world *w)
{
    const struct core *map = churn_map(w);
    struct fragment_footer f;

    if (!map) return "no node has a map";
    for (u32 i = 0; i < w->nodes; i++) {
        for (struct file_walk file = {.host = w->hosts[i]};
             !file.host->parked && next_fragment(&file);) {
            const struct core_part *group = core_part(map, file.group);
            if (strstr(file.path, ".tmp")) continue;
            if (!read_footer(w->s3, disk_durable(file.host->disk, file.path), &f))
                return describe(&file, "which is damaged");
            if (!group ||
                count_of(find_holders(w, group, &f.id, NULL).voters) < count_voters(group))
                return describe(&file, "which another member lacks");
        }
    }
    return NULL;
}

/* The link's bucket keeps its objects for an audit of its own. */
static bool is_of_link(const struct world *w, const struct file_walk *file)
{
    struct fragment_footer f;

    return read_footer(w->s3, disk_durable(file->host->disk, file->path), &f) &&
           swarm_links_keyspace_is(w, f.id.bucket);
}

const char *sim_fragments_missing_deletions(const struct world *w)
{
    for (u32 i = 0; i < w->nodes; i++) {
        for (struct file_walk file = {.host = w->hosts[i]};
             !file.host->parked && next_fragment(&file);)
            if (!is_of_link(w, &file)) return describe(&file, "which no object needs");
    }
    return NULL;
}
