/* The life of a Kafka transaction: KIP-98, with KIP-360's recovery and KIP-890's epoch for each
 * transaction. This machine logs the decision. A frontend writes the markers, and then reports that
 * the transaction is complete. */
#include "base/mutant.h"
#include "model/coordinator/coordinator_internal.h"

#include <inttypes.h>

#define NO_PRODUCER ((struct transaction_producer){-1, -1})

static bool is_same(struct transaction_producer a, struct transaction_producer b)
{
    return a.id == b.id && a.epoch == b.epoch;
}

static bool find(const struct coordinator_call *call, struct transaction *out)
{
    return coordinator_transaction_find(call->c, call->request->group, out);
}

static enum coordinator_status reply_with(struct coordinator_call *call,
                                          const struct transaction *t,
                                          enum coordinator_status status)
{
    transaction_append(t, &call->body);
    return status;
}

/* `t` borrows from the record that this replaces, so the reply is written first. */
static enum coordinator_status save(struct coordinator_call *call, const struct transaction *t,
                                    enum coordinator_status status)
{
    reply_with(call, t, status);
    coordinator_transaction_put(call->c, t);
    return status;
}

static void fence(struct transaction *t)
{
    t->previous = t->producer;
    if (t->producer.epoch < TRANSACTION_EPOCH_END) t->producer.epoch++;
}

static void renew_if_exhausted(struct transaction *t, i64 spare_id)
{
    if (t->producer.epoch == TRANSACTION_EPOCH_END && spare_id >= 0)
        t->producer = (struct transaction_producer){spare_id, 0};
}

/* ---- InitProducerId ---- */

enum coordinator_status coordinator_init_producer(struct coordinator_call *call)
{
    const struct coordinator_transaction *asked = &call->request->transaction;
    bool is_new_instance = asked->producer.id < 0;
    struct transaction t;

    if (asked->spare_id < 0 || !call->request->group.len) return COORDINATOR_MALFORMED;
    if (!find(call, &t)) {
        if (coordinator_lacks_room(call->c, COORDINATOR_ROW_BYTES)) return COORDINATOR_FULL;
        t = (struct transaction){call->request->group, {asked->spare_id, 0}, .writer = NO_PRODUCER};
        t.previous = is_new_instance ? NO_PRODUCER : asked->producer;
    } else if (transaction_is_decided(&t)) {
        return reply_with(call, &t, COORDINATOR_COMPLETING);
    } else if (is_new_instance || is_same(asked->producer, t.producer)) {
        bool was_ongoing = t.state == TRANSACTION_ONGOING;
        if (!MUTANT(transaction_init_keeps_epoch)) fence(&t);
        if (is_new_instance) t.previous = NO_PRODUCER;
        t.state = was_ongoing ? TRANSACTION_ABORTING : TRANSACTION_EMPTY;
        if (was_ongoing) return save(call, &t, COORDINATOR_COMPLETING);
    } else if (!is_same(asked->producer, t.previous)) {
        return COORDINATOR_PRODUCER_FENCED;
    }
    renew_if_exhausted(&t, asked->spare_id);
    t.timeout_ms = asked->timeout_ms;
    t.retention_ms = asked->retention_ms;
    return save(call, &t, COORDINATOR_OK);
}

/* ---- Partitions and groups ---- */

static enum coordinator_status check_producer(const struct transaction *t,
                                              struct transaction_producer p)
{
    if (p.id != t->producer.id && p.id != t->previous.id) return COORDINATOR_UNKNOWN_PRODUCER;
    if (MUTANT(transaction_old_epoch_accepted)) return COORDINATOR_OK;
    return is_same(p, t->producer) && p.epoch < TRANSACTION_EPOCH_END ? COORDINATOR_OK
                                                                      : COORDINATOR_PRODUCER_FENCED;
}

static bool has_group(const struct transaction *t, str group, u32 *count)
{
    struct reader groups = reader_of(t->groups);

    for (str found; coordinator_list_next(&groups, &found); ++*count)
        if (str_equal(found, group)) return true;
    return false;
}

/* The serial is a timestamp, so that it also exceeds the serials in a restored topic. */
static void begin(const struct coordinator_call *call, struct transaction *t)
{
    t->state = TRANSACTION_ONGOING;
    t->serial = u64_max(t->serial + 1, call->time_us);
    t->began_us = call->time_us;
    t->writer = t->producer;
    t->map_epoch = 0;
}

enum coordinator_status coordinator_enlist(struct coordinator_call *call)
{
    const struct coordinator_transaction *asked = &call->request->transaction;
    struct buf partitions = {0}, groups = {0};
    struct transaction t;
    u32 group_count = 0;

    if (!find(call, &t)) return COORDINATOR_UNKNOWN_PRODUCER;
    enum coordinator_status status = check_producer(&t, asked->producer);
    if (status) return status;
    bool lacks_group = asked->flags & TRANSACTION_HAS_GROUP &&
                       !has_group(&t, asked->group, &group_count);
    if (t.state != TRANSACTION_ONGOING || lacks_group ||
        !coordinator_set_includes(t.partitions, asked->partitions)) {
        if (asked->flags & TRANSACTION_ONLY_VERIFIES) return COORDINATOR_WRONG_STATE;
        if (!call->is_write) return COORDINATOR_NEEDS_WRITE;
        if (transaction_is_decided(&t)) return reply_with(call, &t, COORDINATOR_COMPLETING);
        if (asked->group.len > COORDINATOR_NAME_BYTES_MAX) return COORDINATOR_NAME_TOO_LONG;
        if ((lacks_group && group_count >= TRANSACTION_GROUPS_MAX) ||
            coordinator_lacks_room(call->c, asked->partitions.len + asked->group.len))
            return COORDINATOR_FULL;
        if (t.state != TRANSACTION_ONGOING) begin(call, &t);
        t.partitions = coordinator_set_union(t.partitions, asked->partitions, &partitions);
        t.map_epoch = u64_max(t.map_epoch, asked->map_epoch);
        buf_append_str(&groups, t.groups);
        if (lacks_group) coordinator_list_append(asked->group, &groups);
        t.groups = buf_str(&groups);
        coordinator_transaction_put(call->c, &t);
    }
    buf_append_u64(&call->body, t.serial);
    buf_done(&partitions);
    buf_done(&groups);
    return COORDINATOR_OK;
}

/* ---- The end ---- */

static bool has_outcome(const struct transaction *t, bool commits)
{
    return commits ? t->state == TRANSACTION_COMMITTING || t->state == TRANSACTION_COMMITTED
                   : t->state == TRANSACTION_ABORTING || t->state == TRANSACTION_ABORTED;
}

enum coordinator_status coordinator_end_transaction(struct coordinator_call *call)
{
    const struct coordinator_transaction *asked = &call->request->transaction;
    bool commits = asked->flags & TRANSACTION_COMMITS;
    bool raises_epoch = asked->flags & TRANSACTION_RAISES_EPOCH;
    struct transaction t;

    if (!find(call, &t)) return COORDINATOR_UNKNOWN_PRODUCER;
    /* A client of the older protocol would not learn the epoch that a timeout has raised. */
    if (is_same(asked->producer, t.previous) && asked->producer.id >= 0 &&
        has_outcome(&t, commits) && (commits || raises_epoch)) {
        renew_if_exhausted(&t, asked->spare_id);
        return save(call, &t, COORDINATOR_OK);
    }
    enum coordinator_status status = check_producer(&t, asked->producer);
    if (status) return status;
    if (t.state == TRANSACTION_ONGOING)
        t.state = commits ? TRANSACTION_COMMITTING : TRANSACTION_ABORTING;
    else if (!raises_epoch)
        return has_outcome(&t, commits) ? reply_with(call, &t, COORDINATOR_OK)
                                        : COORDINATOR_WRONG_STATE;
    else if (transaction_is_decided(&t))
        return reply_with(call, &t, COORDINATOR_COMPLETING);
    else if (commits)
        return COORDINATOR_WRONG_STATE;
    else
        t.state = TRANSACTION_ABORTED; /* a late batch must not begin the transaction */
    t.previous = NO_PRODUCER;
    if (raises_epoch) fence(&t);
    renew_if_exhausted(&t, asked->spare_id);
    return save(call, &t, COORDINATOR_OK);
}

enum coordinator_status coordinator_complete_transaction(struct coordinator_call *call)
{
    struct transaction t;

    if (!find(call, &t) || !transaction_is_decided(&t)) return COORDINATOR_OK;
    if (t.serial != call->request->transaction.serial) return COORDINATOR_OK;
    t.state = t.state == TRANSACTION_COMMITTING ? TRANSACTION_COMMITTED : TRANSACTION_ABORTED;
    t.partitions = t.groups = STR("");
    coordinator_transaction_put(call->c, &t);
    return COORDINATOR_OK;
}

void coordinator_time_out_transaction(struct coordinator *c, str id, u64 serial)
{
    struct transaction t;

    if (!coordinator_transaction_find(c, id, &t)) return;
    if (t.state != TRANSACTION_ONGOING || t.serial != serial) return;
    t.state = TRANSACTION_ABORTING;
    if (!MUTANT(transaction_timeout_keeps_epoch)) fence(&t);
    coordinator_transaction_put(c, &t);
}

/* ---- Administration ---- */

enum coordinator_status coordinator_describe_transaction(struct coordinator_call *call)
{
    struct transaction t;

    return find(call, &t) ? reply_with(call, &t, COORDINATOR_OK) : COORDINATOR_UNKNOWN_PRODUCER;
}

static enum coordinator_status list_unfinished(struct coordinator_call *call)
{
    struct coordinator *c = call->c;
    u32 at = coordinator_transaction_place(c, call->request->group);

    for (; at < c->row_count && call->body.len < COORDINATOR_PAGE_BYTES; at++)
        buf_append_str(&call->body, c->rows[at].value);
    if (at == c->row_count) return COORDINATOR_OK;
    call->flags |= COORDINATOR_HAS_MORE;
    buf_append_str(&call->member, coordinator_id_of(c->rows[at].key));
    return COORDINATOR_OK;
}

enum coordinator_status coordinator_list_transactions(struct coordinator_call *call)
{
    if (call->request->transaction.flags & TRANSACTION_ONLY_UNFINISHED)
        return list_unfinished(call);
    struct row_cursor rows = coordinator_rows_from(call->c, COORDINATOR_ROW_TRANSACTION,
                                                   call->request->group);
    for (u32 i = 0; coordinator_page_next(call, &rows, i); i++)
        buf_append_str(&call->body, rows.value);
    row_cursor_close(&rows);
    return COORDINATOR_OK;
}

/* ---- Restore ---- */

/* A newer record must replace the present one. Otherwise the coordinator would reuse epochs that the
 * restored partitions know, and those would refuse a new producer or drop its batches as duplicates. */
static bool is_newer(const struct transaction *restored, const struct transaction *present)
{
    return restored->producer.id == present->producer.id
               ? restored->producer.epoch > present->producer.epoch
               : restored->serial > present->serial;
}

/* A transaction that loses its transactional id in a restore still needs its markers. It has no
 * producer any more, so it is aborted unless it is decided. */
static void finish_under_other_id(struct coordinator_call *call, struct transaction t)
{
    struct buf id = {0};

    if (!transaction_is_unfinished(&t)) return;
    buf_printf(&id, "restored-%" PRIi64 "-%" PRIu64, t.writer.id, t.serial);
    t.id = buf_str(&id);
    if (t.state == TRANSACTION_ONGOING) t.state = TRANSACTION_ABORTING;
    coordinator_transaction_put(call->c, &t);
    buf_done(&id);
}

enum coordinator_status coordinator_restore_transaction(struct coordinator_call *call)
{
    struct reader r = reader_of(call->request->restored);
    struct transaction t, present;

    if (!transaction_next(&r, &t) || reader_end(&r) || !str_equal(t.id, call->request->group))
        return COORDINATOR_MALFORMED;
    if (coordinator_lacks_room(call->c, call->request->restored.len)) return COORDINATOR_FULL;
    t.began_us = call->time_us;
    if (!find(call, &present)) {
        coordinator_transaction_put(call->c, &t);
        return COORDINATOR_OK;
    }
    bool is_present = transaction_is_unfinished(&present) && present.serial == t.serial &&
                      present.writer.id == t.writer.id;
    if (is_newer(&t, &present)) {
        if (!is_present) finish_under_other_id(call, present);
        coordinator_transaction_put(call->c, &t);
    } else if (!is_present) {
        finish_under_other_id(call, t);
    } else if (transaction_is_decided(&present)) {
        /* The markers may have been sent before the partitions were restored. Send them again. */
        present.map_epoch = t.map_epoch;
        finish_under_other_id(call, present);
    } else if (transaction_is_decided(&t)) {
        coordinator_transaction_put(call->c, &t);
    }
    return COORDINATOR_OK;
}
