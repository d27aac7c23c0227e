/* Reads what a chosen point needs out of the archive's files: archive_replay.h. Each block is verified
 * before the replay sees it, and any damage ends the restore before the cluster is touched. */
#include "cli/backup/archive_replay.h"

#include "base/mutant.h"
#include "cli/backup/target.h"
#include "cli/common/progress.h"
#include "server/recovery/replay.h"

struct feeder {
    const struct archive_choice *choice;
    struct replay *replay;
    struct progress progress;
    struct problem *problem;
};

/* A plain block must not stand in for an encrypted one. */
static bool read_payload(struct feeder *f, struct archive_reader *r,
                         const struct archive_block *block, const struct chosen_keyspace *k,
                         str *out)
{
    if (!mem_equal(&block->key, &k->key, sizeof k->key))
        return archive_reader_damaged(r, "a block has another key than the index");
    return archive_reader_payload(r, block, f->choice->keys, out) &&
           (progress_add(&f->progress, r->stored.len) || problem_set(f->problem, "stopped"));
}

static bool feed_image(struct feeder *f, const struct chosen_keyspace *k)
{
    char path[BACKUP_PATH_MAX];
    struct archive_reader r;
    struct archive_block block;
    str piece = {0};

    archive_image_path(&f->choice->index, k->base, path);
    bool ok = archive_reader_open(&r, path, target_open(path));
    while (ok && archive_reader_next(&r, &block))
        ok = (block.kind == BLOCK_IMAGE && block.keyspace == k->row->id)
                 ? read_payload(f, &r, &block, k, &piece) &&
                       replay_image_piece(f->replay, k->row, block.label, piece)
                 : archive_reader_damaged(&r, "it is not the image of that name");
    return archive_reader_close(&r, f->problem) && ok && replay_end_image(f->replay);
}

/* `salt` is that of the previous file, and becomes that of this one. */
static bool feed_log(struct feeder *f, u64 log, bool is_first, u8 salt[ARCHIVE_SALT_BYTES])
{
    const struct archive_choice *c = f->choice;
    struct archive_reader r;
    struct archive_log_head head;
    struct archive_block block;
    str frames = {0};

    bool ok = archive_log_open(&c->index, log, &r, &head);
    if (ok && !is_first && !mem_equal(head.previous_salt, salt, ARCHIVE_SALT_BYTES))
        ok = archive_reader_damaged(&r, "it does not follow the file before it");
    mem_copy(salt, r.salt, ARCHIVE_SALT_BYTES);
    while (ok && archive_reader_next(&r, &block)) {
        if (block.kind == BLOCK_POINT && block.label == c->time_us &&
            !MUTANT(restore_passes_its_point))
            break;
        const struct chosen_keyspace *k = archive_choice_keyspace(c, block.keyspace);
        if (MUTANT(restore_cuts_keyspaces_apart) && block.label == c->time_us && block.keyspace % 2)
            continue;
        if (block.kind == BLOCK_ENTRIES && k && block.label > k->base->log_us)
            ok = read_payload(f, &r, &block, k, &frames) &&
                 replay_entries(f->replay, k->row, frames);
    }
    return archive_reader_close(&r, f->problem) && ok;
}

bool archive_feed(const struct archive_choice *c, struct replay *replay, struct problem *problem)
{
    struct feeder f = {c, replay, .problem = problem};
    const struct chosen_keyspace *end = c->keyspaces + c->keyspace_count;
    u8 salt[ARCHIVE_SALT_BYTES];
    u64 first_log = c->last_log, bytes = 0;
    bool ok = true;

    for (const struct chosen_keyspace *k = c->keyspaces; k < end; k++) {
        first_log = u64_min(first_log, k->base->first_log);
        bytes += k->base->bytes;
    }
    progress_begin(&f.progress, "replay", bytes + c->index.log_bytes);
    for (const struct chosen_keyspace *k = c->keyspaces; k < end && ok; k++)
        ok = !k->base->image || feed_image(&f, k);
    for (u64 log = first_log; log <= c->last_log && ok; log++)
        ok = feed_log(&f, log, log == first_log, salt);
    progress_end(&f.progress);
    return ok;
}
