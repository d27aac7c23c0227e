/* For this folder's tests: the requests of a transactional producer and of its broker, in short.
 * All are about the id TRANSACTIONAL_ID, the topic "a" and the group GROUP. */
#pragma once

#include "model/coordinator/testing/fixture.h"

#define TRANSACTIONAL_ID STR("t")
#define TRANSACTION_MS   5000
#define ID_RETENTION_MS  3600000

struct producer {
    struct transaction_producer is;
    bool raises_epochs; /* it knows KIP-890 */
    u64 serial;         /* of the transaction in which it last enlisted something */
};

#define NEW_PRODUCER(raises) ((struct producer){{-1, -1}, (raises), 0})

static inline struct coordinator_request transaction_request(u8 kind,
                                                             struct coordinator_transaction asked)
{
    return (struct coordinator_request){kind, TRANSACTIONAL_ID, .transaction = asked};
}

/* The id is empty if it does not exist. The result borrows from the reply. */
static inline struct transaction described(struct fixture *f)
{
    struct transaction t = {0};

    fixture_read(f, (struct coordinator_request){COORDINATOR_DESCRIBE_TRANSACTION,
                                                 .group = TRANSACTIONAL_ID});
    transaction_next(&f->reply.body, &t);
    return t;
}

/* The producer takes the id and epoch of a successful reply. */
static inline u8 write_as(struct fixture *f, struct producer *p, u8 kind, u8 flags)
{
    struct coordinator_transaction asked = {p->is, flags, .spare_id = (i64)f->hlc + 1,
                                            .timeout_ms = TRANSACTION_MS,
                                            .retention_ms = ID_RETENTION_MS};
    struct transaction t;
    u8 status = fixture_write(f, transaction_request(kind, asked));

    if (!status && transaction_next(&f->reply.body, &t)) p->is = t.producer;
    return status;
}

static inline u8 init_producer(struct fixture *f, struct producer *p)
{
    return write_as(f, p, COORDINATOR_INIT_PRODUCER, 0);
}

static inline struct producer started(struct fixture *f, bool raises_epochs)
{
    struct producer p = NEW_PRODUCER(raises_epochs);
    u8 status = init_producer(f, &p);

    assert(!status);
    return p;
}

static inline u8 end_transaction(struct fixture *f, struct producer *p, bool commits)
{
    return write_as(f, p, COORDINATOR_END_TRANSACTION,
                    (u8)((commits ? TRANSACTION_COMMITS : 0) |
                         (p->raises_epochs ? TRANSACTION_RAISES_EPOCH : 0)));
}

static inline u8 enlist_with(struct fixture *f, struct producer *p,
                             struct coordinator_transaction asked)
{
    asked.producer = p->is;
    u8 status = read_or_write(f, transaction_request(COORDINATOR_ENLIST, asked));
    if (!status) p->serial = reader_u64(&f->reply.body);
    return status;
}

static inline u8 enlist_partition(struct fixture *f, struct producer *p, u32 index, u8 flags)
{
    struct coordinator_partition partition = coordinator_partition_of(f->topics[0].id, index);

    return enlist_with(f, p,
                       (struct coordinator_transaction){
                           .flags = flags, .partitions = str_from(&partition, sizeof partition)});
}

static inline u8 enlist(struct fixture *f, struct producer *p, u32 index)
{
    return enlist_partition(f, p, index, 0);
}

static inline u8 enlist_group(struct fixture *f, struct producer *p)
{
    return enlist_with(
        f, p, (struct coordinator_transaction){.flags = TRANSACTION_HAS_GROUP, .group = GROUP});
}

static inline u8 complete(struct fixture *f, u64 serial)
{
    return fixture_write(f,
                         transaction_request(COORDINATOR_COMPLETE_TRANSACTION,
                                             (struct coordinator_transaction){.serial = serial}));
}

/* Returns how many the first page has. f->reply.body has them. */
static inline u32 list_transactions(struct fixture *f, u8 flags)
{
    struct transaction t;
    u32 count = 0;

    fixture_read(f, (struct coordinator_request){COORDINATOR_LIST_TRANSACTIONS, STR(""),
                                                 .transaction.flags = flags});
    for (struct reader r = f->reply.body; transaction_next(&r, &t);) count++;
    return count;
}

static inline u8 restore_transaction(struct fixture *f, struct transaction t)
{
    struct buf record = {0};

    transaction_append(&t, &record);
    u8 status = fixture_write(f, (struct coordinator_request){COORDINATOR_RESTORE_TRANSACTION, t.id,
                                                              .restored = buf_str(&record)});
    buf_done(&record);
    return status;
}

/* ---- staged offsets ---- */

static inline u8 stage_as(struct fixture *f, const struct client *member, const struct producer *p,
                          u32 partition, i64 offset)
{
    struct coordinator_request r = request_of(member, COORDINATOR_STAGE_OFFSETS);
    struct buf record = {0};

    coordinator_offset_append(
        &(struct coordinator_offset){coordinator_partition_of(f->topics[0].id, partition),
                                     .offset = offset},
        &record);
    r.commit = (struct coordinator_commit){buf_str(&record), RETENTION_MS, f->map_epoch, true,
                                           p->is.id,         p->serial};
    u8 status = fixture_write(f, r);
    buf_done(&record);
    return status;
}

static inline u8 stage(struct fixture *f, const struct producer *p, i64 offset)
{
    return stage_as(f, OUTSIDER, p, 0, offset);
}

static inline u8 end_staged(struct fixture *f, const struct producer *p, bool commits)
{
    struct coordinator_transaction marker = {p->is, commits ? TRANSACTION_COMMITS : 0,
                                             .serial = p->serial};

    return fixture_write(
        f, (struct coordinator_request){COORDINATOR_END_STAGED, .transaction = marker});
}

/* A bit for each partition with a staged offset. */
static inline u32 unstable(struct fixture *f)
{
    committed(f);
    return bits_of(f->reply.member);
}
