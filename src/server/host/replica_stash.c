/* See replica_stash.h. */
#include "server/host/replica_stash.h"

#include "storage/store/stash.h"

#define RECORD_OF_DAMAGE 0xff /* in place of a frame's type */

struct log_copy {
    struct stash_writer *writer;
    u64 part;
    struct buf record;
};

static void copy_frame(void *context, const struct wal_replayed *r)
{
    struct log_copy *copy = context;

    if (r->frame.part != copy->part) return;
    buf_clear(&copy->record);
    buf_append_u8(&copy->record, r->frame.type);
    buf_append_u8(&copy->record, r->frame.flags);
    buf_append_u64(&copy->record, r->frame.index);
    buf_append_u32(&copy->record, r->frame.term);
    buf_append_u32(&copy->record, r->frame.repl);
    buf_append_str(&copy->record, r->payload);
    store_stash_add_record(copy->writer, buf_str(&copy->record));
}

static void copy_damage(void *context, const struct wal_damage *damage)
{
    const struct log_copy *copy = context;

    copy_frame(context, &(struct wal_replayed){.frame = {.type = RECORD_OF_DAMAGE,
                                                         .flags = damage->accepted,
                                                         .part = copy->part}});
}

err replica_stash(const struct replica_host *host, u64 part, struct store *store)
{
    struct log_copy copy = {.writer = store_stash_begin(store), .part = part};

    if (wal_inspect(host->self->env, "wal/r0", "witness", host->self->identity.disk_keys.keys, NULL,
                    copy_frame, copy_damage, &copy))
        copy_damage(&copy, &(struct wal_damage){0});
    buf_done(&copy.record);
    return store_stash_commit(copy.writer);
}

static void replay_record(void *part, str sub, str record)
{
    struct reader in = reader_of(record);
    struct wal_replayed r = {.frame.part = part_id(part)};

    (void)sub;
    r.frame.type = reader_u8(&in);
    r.frame.flags = reader_u8(&in);
    r.frame.index = reader_u64(&in);
    r.frame.term = reader_u32(&in);
    r.frame.repl = reader_u32(&in);
    r.payload = reader_str(&in, reader_left(&in));
    if (in.bad || r.frame.type == RECORD_OF_DAMAGE)
        part_on_damage(part, &(struct wal_damage){.accepted = r.frame.flags});
    else
        part_on_replay(part, &r);
}

err replica_replay_stash(struct part *p)
{
    return store_stash_each_record(part_store(p), replay_record, p);
}
