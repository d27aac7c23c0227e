/* See request.h. */
#include "model/coordinator/request.h"

#include "model/coordinator/codec.h"

static void profile_fields(struct codec c, struct coordinator_profile *p)
{
    codec_str(c, &p->client_id);
    codec_str(c, &p->host);
    CODEC_FIXED(c, p->session_ms);
    CODEC_FIXED(c, p->rebalance_ms);
}

static void commit_fields(struct codec c, struct coordinator_commit *commit)
{
    codec_offsets(c, &commit->offsets);
    CODEC_FIXED(c, commit->retention_ms);
    CODEC_FIXED(c, commit->map_epoch);
    codec_bool(c, &commit->has_member_epochs);
}

static void join_fields(struct codec c, struct coordinator_join *join)
{
    profile_fields(c, &join->profile);
    codec_str(c, &join->protocol_type);
    codec_list(c, &join->protocols, 2);
    CODEC_FIXED(c, join->delay_ms);
    codec_bool(c, &join->needs_id);
}

static void sync_fields(struct codec c, struct coordinator_sync *sync)
{
    codec_str(c, &sync->protocol_type);
    codec_str(c, &sync->protocol);
    codec_list(c, &sync->assignments, 2);
}

static void heartbeat_fields(struct codec c, struct coordinator_heartbeat *h)
{
    profile_fields(c, &h->profile);
    codec_below(c, &h->flags, COORDINATOR_HEARTBEAT_FLAGS_END);
    codec_str(c, &h->rack);
    codec_str(c, &h->assignor);
    codec_list(c, &h->topics, 1);
    codec_str(c, &h->regex);
    codec_set(c, &h->owned);
    CODEC_FIXED(c, h->map_epoch);
}

static bool are_targets(str pairs)
{
    struct reader r = reader_of(pairs);
    str previous = STR("");

    for (str id, set; coordinator_pair_next(&r, &id, &set); previous = id)
        if (str_compare(previous, id) >= 0 || !coordinator_set_is_valid(set)) return false;
    return true;
}

static void assign_fields(struct codec c, struct coordinator_assign *assign)
{
    CODEC_FIXED(c, assign->roster);
    CODEC_FIXED(c, assign->topics_hash);
    CODEC_FIXED(c, assign->map_epoch);
    codec_str(c, &assign->assignor);
    codec_list(c, &assign->targets, 2);
    if (c.in) codec_require(c, are_targets(assign->targets));
}

static void transaction_fields(struct codec c, struct coordinator_transaction *t)
{
    codec_producer(c, &t->producer);
    codec_below(c, &t->flags, TRANSACTION_FLAGS_END);
    CODEC_FIXED(c, t->spare_id);
    CODEC_FIXED(c, t->timeout_ms);
    CODEC_FIXED(c, t->retention_ms);
    CODEC_FIXED(c, t->serial);
    CODEC_FIXED(c, t->map_epoch);
    codec_set(c, &t->partitions);
    codec_str(c, &t->group);
}

static void request_fields(struct codec c, struct coordinator_request *r)
{
    codec_str(c, &r->group);
    codec_str(c, &r->member);
    codec_str(c, &r->instance);
    CODEC_FIXED(c, r->epoch);
    switch (r->kind) {
    case COORDINATOR_COMMIT: commit_fields(c, &r->commit); break;
    case COORDINATOR_FETCH:
        codec_bool(c, &r->fetch.wants_all);
        codec_set(c, &r->fetch.partitions);
        break;
    case COORDINATOR_DELETE_OFFSETS: codec_set(c, &r->deleted); break;
    case COORDINATOR_FORGET_TOPIC:
        CODEC_FIXED(c, r->forget.topic);
        CODEC_FIXED(c, r->forget.map_epoch);
        break;
    case COORDINATOR_JOIN: join_fields(c, &r->join); break;
    case COORDINATOR_MIXED_JOIN:
        join_fields(c, &r->join);
        codec_list(c, &r->join.topics, 1);
        codec_set(c, &r->join.owned);
        break;
    case COORDINATOR_SYNC:
    case COORDINATOR_SYNC_RESULT: sync_fields(c, &r->sync); break;
    case COORDINATOR_LEAVE: codec_list(c, &r->leaving, 2); break;
    case COORDINATOR_SHARE_CHANGE:
        codec_below(c, &r->share.flags, COORDINATOR_SHARE_FLAGS_END);
        codec_list(c, &r->share.settings, 2);
        codec_set(c, &r->share.topics);
        break;
    case COORDINATOR_MIXED_RESULT:
    case COORDINATOR_SHARE_HEARTBEAT:
    case COORDINATOR_CONSUMER_HEARTBEAT: heartbeat_fields(c, &r->heartbeat); break;
    case COORDINATOR_ASSIGN: assign_fields(c, &r->assign); break;
    case COORDINATOR_LIST: codec_bool(c, &r->with_offsets); break;
    case COORDINATOR_INIT_PRODUCER:
    case COORDINATOR_ENLIST:
    case COORDINATOR_END_TRANSACTION:
    case COORDINATOR_COMPLETE_TRANSACTION:
    case COORDINATOR_LIST_TRANSACTIONS:
    case COORDINATOR_END_STAGED: transaction_fields(c, &r->transaction); break;
    case COORDINATOR_RESTORE_TRANSACTION: codec_str(c, &r->restored); break;
    case COORDINATOR_STAGE_OFFSETS:
    case COORDINATOR_RESTORE_STAGED:
        commit_fields(c, &r->commit);
        CODEC_FIXED(c, r->commit.producer_id);
        CODEC_FIXED(c, r->commit.serial);
        break;
    default: break;
    }
}

void coordinator_request_encode(const struct coordinator_request *r, struct buf *out)
{
    struct coordinator_request copy = *r;

    buf_append_u8(out, COORDINATOR_FORMAT);
    buf_append_u8(out, r->kind);
    request_fields((struct codec){.out = out}, &copy);
}

err coordinator_request_decode(str body, struct coordinator_request *out)
{
    struct reader r = reader_of(body);
    u8 format = reader_u8(&r);

    memset(out, 0, sizeof *out);
    out->kind = reader_u8(&r);
    if (!format || !out->kind) return ERR_MALFORMED;
    if (format != COORDINATOR_FORMAT || out->kind >= COORDINATOR_KINDS) return ERR_UNSUPPORTED;
    request_fields((struct codec){.in = &r}, out);
    return reader_end(&r);
}
