/* See participant.h. */
#include "model/topic/participant.h"

#include "base/mutant.h"
#include "model/topic/topic_internal.h"
#include "model/txn/participant.h"

#define INDEX_BYTES 4

struct applying {
    struct topic *topic;
    u64 term;
};

/* ---- Commands ---- */

void topic_command_encode(const struct topic_command *command, struct buf *out)
{
    u8 index[INDEX_BYTES];

    put_u32be(index, command->partition);
    buf_append_u32(out, (u32)(sizeof index + command->record_key.len));
    buf_append(out, index, sizeof index);
    buf_append_str(out, command->record_key);
    buf_append_u8(out, command->log_append_time);
    buf_append_u32(out, (u32)command->batch.len);
    buf_append_str(out, command->batch);
}

static bool next_command(struct reader *r, str *key, struct topic_produce *out)
{
    *key = reader_str(r, reader_u32(r));
    *out = (struct topic_produce){.log_append_time = reader_u8(r)};
    out->batch = reader_str(r, reader_u32(r));
    r->bad |= key->len < INDEX_BYTES;
    return !r->bad;
}

/* A topic has no keys to watch. */
static u32 count_commands(struct reader *exec)
{
    exec->bad |= reader_u32(exec) != 0;
    return reader_u32(exec);
}

/* Appends the reply. Appending the batches cannot fail after TOPIC_OK. */
static enum topic_status check_exec(const struct topic *t, str exec, struct buf *out)
{
    enum topic_status status = t->state.is_restoring ? TOPIC_RESTORING : TOPIC_OK;
    struct reader r = reader_of(exec);
    struct topic_produce produce;
    struct kafka_batch batch;
    size_t at = out->len;
    str key;

    buf_append_u8(out, TOPIC_OK);
    for (u32 left = count_commands(&r); left && next_command(&r, &key, &produce); left--) {
        if (!status) status = topic_read_header(t, &produce, &batch);
        if (!status && batch.producer_id >= 0) status = TOPIC_INVALID_BATCH;
        buf_append_u32(out, get_u32be(key.at));
    }
    if (reader_end(&r)) status = TOPIC_MALFORMED;
    if (status) buf_truncate(out, at + 1);
    buf_bytes(out)[at] = (u8)status;
    return status;
}

static void append_all(const struct applying *a, str exec)
{
    struct reader r = reader_of(exec);
    struct topic_produce produce;
    struct kafka_batch batch;
    str key;

    for (u32 left = count_commands(&r); left && next_command(&r, &key, &produce); left--) {
        if (topic_read_header(a->topic, &produce, &batch)) continue; /* the offsets have run out */
        produce.max_timestamp = batch.max_timestamp;
        topic_produce(a->topic, &produce, a->term, &(struct topic_produced){0});
    }
}

/* ---- struct txn_model ---- */

static err inspect(struct reader *r, struct txn_keys *keys, struct txn_command *out)
{
    str key;

    if (!next_command(r, &key, &(struct topic_produce){0})) return ERR_MALFORMED;
    txn_keys_add(keys, (struct txn_key){.name = key, .writes = true});
    *out = (struct txn_command){0};
    return OK;
}

static u8 vote_of(str reply)
{
    return reply.len && reply.at[0] == TOPIC_OK ? TXN_YES : TXN_REFUSED;
}

static str replies_of(str reply)
{
    return reply.len ? str_from(reply.at + 1, reply.len - 1) : reply;
}

static size_t reply_length(str replies)
{
    return replies.len >= TOPIC_COMMAND_REPLY_BYTES ? TOPIC_COMMAND_REPLY_BYTES : 0;
}

static err try_run(void *context, const struct txn_prepare *p, struct txn_keys *keys,
                   struct buf *out, u8 *vote)
{
    const struct applying *a = context;

    (void)keys;
    *vote = check_exec(a->topic, p->exec, out) ? TXN_REFUSED : TXN_YES;
    if (MUTANT(topic_prepare_appends)) append_all(a, p->exec);
    return OK;
}

static err commit(void *context, const struct kv_prepared *p, u64 hlc)
{
    (void)hlc;
    if (!MUTANT(topic_prepare_appends)) append_all(context, p->body);
    return OK;
}

const struct txn_model topic_txn_model = {
    .inspect = inspect,
    .vote_of = vote_of,
    .replies_of = replies_of,
    .reply_length = reply_length,
    .try_run = try_run,
    .commit = commit,
};

/* ---- The machine's operations ---- */

err topic_participant_apply(struct topic *t, const struct entry *e, u64 ver, struct buf *out)
{
    struct applying a = {t, e->term};
    struct txn_participant participant = {.model = &topic_txn_model,
                                          .context = &a,
                                          .table = &t->prepared,
                                          .ver = ver,
                                          .clock = t->state.clock,
                                          .ahead_us = t->state.ahead_us};

    if (e->op != ENTRY_EXEC) return txn_participant_apply(&participant, e, out);
    if (check_exec(t, e->body, out) == TOPIC_OK) append_all(&a, e->body);
    return OK;
}

void topic_participant_keys(const struct entry *e, machine_key_fn fn, void *context)
{
    struct txn_prepare prepare = {.exec = e->body};

    if (e->op == ENTRY_PREPARE ? txn_prepare_decode(e->body, &prepare) != OK : e->op != ENTRY_EXEC)
        return;
    struct txn_keys keys = txn_keys_of(&topic_txn_model, prepare.exec);
    for (u32 i = 0; i < keys.count; i++) fn(context, keys.at[i].name);
    txn_keys_done(&keys);
}

static u64 version_of(const struct list *prepared)
{
    return CONTAINER_OF(prepared, const struct kv_prepared, link)->ver;
}

static bool fetch_waits(const struct topic *t, str body, u64 *since)
{
    struct topic_request request;

    if (!kv_txns_hold(t->prepared) || topic_request_decode(body, &request) ||
        request.kind != TOPIC_FETCH || request.fetch.offset != TOPIC_BARRIER_OFFSET)
        return false;
    if (!*since) *since = version_of(t->prepared->prepared.prev);
    return version_of(t->prepared->prepared.next) <= *since;
}

/* Kafka's producers take no part: their records are not ordered with any key. */
bool topic_participant_waits(const struct topic *t, const struct entry *e, u64 *since)
{
    bool waits = false;

    if (e->op == ENTRY_COMMAND) return fetch_waits(t, e->body, since);
    if (e->op == ENTRY_PREPARE) return txn_prepare_waits(&topic_txn_model, t->prepared, e->body);
    if (e->op != ENTRY_EXEC) return false;
    struct txn_keys keys = txn_keys_of(&topic_txn_model, e->body);
    for (u32 i = 0; i < keys.count && !waits; i++)
        waits = kv_lock_holder(t->prepared, keys.at[i].name, true) != NULL;
    txn_keys_done(&keys);
    return waits;
}
