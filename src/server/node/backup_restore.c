#include "server/node/backup_restore.h"

#include "base/mem.h"
#include "model/core/buckets.h"
#include "replica/machine/entry.h"
#include "replica/machine/parcel.h"
#include "server/cluster/wish.h"
#include "server/gateway/gateway.h"
#include "server/gateway/routes.h"
#include "server/self/self.h"

enum { CALLS_MAX = 4096, DRY_RUN_REQUESTS_MAX = 16384, REPLIES_BYTES_MAX = 32 * MIB };

struct restore_call { /* one entry for one partition, or a definition for the metadata service */
    struct gateway_request request;
    struct wish definition; /* if there is no gateway */
    struct restore_batch *batch;
    struct gateway *gateway;
    struct list link;
    u32 index; /* of its request in the batch */
    str bytes; /* of that request */
    u64 part;
    bool has_key, is_numbered;
    str key;
};

static void submit_more(struct restore_batch *b);

/* Keeps the failure of the earliest request. A later one may have failed because of it. */
static void fail(struct restore_batch *b, u32 index, enum restore_verdict verdict, str reason)
{
    if (b->verdict != RESTORE_DONE && index >= b->acknowledged) return;
    b->acknowledged = index;
    b->verdict = verdict;
    buf_clear(&b->reason);
    buf_append_str(&b->reason, reason);
}

/* ---- replies ---- */

static enum restore_verdict judge_outcome(const struct outcome *o, struct buf *reason)
{
    if (o->kind == OUTCOME_OK || o->kind == OUTCOME_COUNT) return RESTORE_DONE;
    outcome_say(o, reason);
    bool is_final = o->kind == OUTCOME_NO_MEMORY || o->kind == OUTCOME_TOO_NEW ||
                    o->kind == OUTCOME_WALK_LONG;
    return is_final ? RESTORE_REFUSED : RESTORE_RETRY;
}

static void keep_reply(struct restore_batch *b, u32 index, str reply)
{
    if (b->replies.len + reply.len > REPLIES_BYTES_MAX) {
        fail(b, index, RESTORE_REFUSED, STR("TOOBIG the replies to this batch exceed 32 MiB"));
        return;
    }
    buf_append_u32(&b->replies, index);
    buf_append_u32(&b->replies, (u32)reply.len);
    buf_append_str(&b->replies, reply);
}

static void end_call(struct restore_call *c)
{
    struct restore_batch *b = c->batch;

    list_remove(&c->link);
    mem_free(c);
    b->call_count--;
    submit_more(b);
    if (!b->call_count) b->finished(b);
}

static void on_defined(struct wish *w, const struct wish_answer *answer)
{
    struct restore_call *c = CONTAINER_OF(w, struct restore_call, definition);
    const struct core_reply *reply = answer->reply;
    struct buf reason = {0};

    if (!reply) {
        outcome_say(answer->failed, &reason);
        fail(c->batch, c->index, RESTORE_RETRY, buf_str(&reason));
    } else if (reply->status != CORE_OK) {
        fail(c->batch, c->index, RESTORE_REFUSED, reply->reason);
    } else if (!answer->all_know) {
        env_log(c->batch->self->env, LOG_WARN,
                "a restored definition of keyspace %u has not reached every node yet",
                c->batch->keyspace);
    }
    buf_done(&reason);
    end_call(c);
}

static void on_reply(struct gateway_request *request, const struct gateway_reply *reply)
{
    struct restore_call *c = CONTAINER_OF(request, struct restore_call, request);
    struct restore_batch *b = c->batch;
    struct buf reason = {0};
    str messages, bytes = parcel_open(reply->bytes, &messages);

    enum restore_verdict verdict = reply->outcome.kind ? judge_outcome(&reply->outcome, &reason)
                                                       : b->model->judge(c->bytes, bytes, &reason);
    if (verdict != RESTORE_DONE)
        fail(b, c->index, verdict, buf_str(&reason));
    else if (request->kind == GATEWAY_READ)
        keep_reply(b, c->index, bytes);
    buf_done(&reason);
    end_call(c);
}

/* A request without a key is not worth finding out: the client sends it again. */
static bool has_moved(const struct gateway_request *request)
{
    const struct restore_call *c = CONTAINER_OF(request, struct restore_call, request);

    if (c->is_numbered) return false; /* such partitions never split */
    return !c->has_key || !routes_covers(c->batch->routes, c->part, c->key);
}

/* ---- requests ---- */

static enum gateway_kind kind_of(const struct restore_entry *e)
{
    return e->is_write ? GATEWAY_WRITE : GATEWAY_READ;
}

static void submit(struct restore_batch *b, struct partition *to, u64 part, str body)
{
    if (!to) {
        fail(b, b->next, RESTORE_RETRY, STR("NOQUORUM this node has not heard of the partition"));
        return;
    }
    struct restore_call *c = mem_zalloc(sizeof *c);
    struct entry e = {.apply_ver = ENTRY_APPLY_VER,
                      .op = b->entry.op,
                      .flags = b->table->entry_flags,
                      .body = body};

    c->request.kind = kind_of(&b->entry);
    c->request.entry = entry_make(&e);
    c->request.done = on_reply;
    c->request.moved = has_moved;
    c->request.is_of_restore = true;
    c->batch = b;
    c->gateway = to->gateway;
    c->index = b->next;
    c->bytes = b->request;
    c->part = part;
    c->has_key = b->entry.place == RESTORE_AT_KEY;
    c->is_numbered = b->entry.place == RESTORE_AT_NUMBER;
    c->key = b->entry.key;
    list_push(&b->calls, &c->link);
    b->call_count++;
    gateway_submit(c->gateway, &c->request);
}

static void submit_definition(struct restore_batch *b)
{
    struct core_command define = {.op = CORE_DEFINE,
                                  .flags = CORE_SAME_IS_FINE,
                                  .keyspace = b->keyspace,
                                  .kind = b->entry.op,
                                  .name = b->entry.key,
                                  .key = buf_str(&b->entry.body)};

    if (!b->cluster) {
        fail(b, b->next, RESTORE_REFUSED, STR("ERR this cluster has no catalogue of definitions"));
        return;
    }
    b->needs_other_node = !core_may_propose(map_newest(b->map), b->self->config.self, &define);
    if (b->needs_other_node) {
        fail(b, b->next, RESTORE_RETRY, STR("ELSEWHERE this node cannot restore a definition"));
        return;
    }
    struct restore_call *c = mem_zalloc(sizeof *c);
    c->definition.done = on_defined;
    c->batch = b;
    c->index = b->next;
    list_push(&b->calls, &c->link);
    b->call_count++;
    wish_begin(b->wishes, &c->definition, b->cluster, &define);
}

static void submit_to_all(struct restore_batch *b)
{
    u32 count = routes_count(b->routes, b->table);
    struct buf body = {0};

    for (u32 i = 0; i < count && b->verdict == RESTORE_DONE; i++) {
        u64 part;
        struct partition *to = routes_at(b->routes, b->table, i, &part);
        struct span span = routes_span(core_part(routes_map(b->routes), part));
        buf_clear(&body);
        b->model->for_span(buf_str(&b->entry.body), &span, &body);
        submit(b, to, part, buf_str(&body));
    }
    buf_done(&body);
}

/* Returns whether the partition has room for more. */
static bool submit_to_one(struct restore_batch *b)
{
    u32 number = b->entry.place == RESTORE_AT_NUMBER ? b->entry.partition : 0;
    u64 part;

    if (number >= routes_count(b->routes, b->table)) {
        fail(b, b->next, RESTORE_REFUSED, STR("ERR the topic has no such partition"));
        return false;
    }
    struct partition *to = b->entry.place == RESTORE_AT_KEY
                               ? routes_find(b->routes, b->table, b->entry.key, &part)
                               : routes_at(b->routes, b->table, number, &part);

    submit(b, to, part, buf_str(&b->entry.body));
    return to && gateway_room(to->gateway, kind_of(&b->entry)) && !gateway_full(to->gateway);
}

static void check_definitions(struct restore_batch *b)
{
    const struct core *map = routes_map(b->routes);
    const char *refusal = map ? core_restore_refusal(map, b->table->id) : NULL;
    struct buf reason = {0};

    if (!refusal) return;
    buf_printf(&reason, "ERR %s; drop that first", refusal);
    fail(b, b->next, RESTORE_REFUSED, buf_str(&reason));
    buf_done(&reason);
}

/* Makes b->entry of the next request. False: the batch has failed. */
static bool decode_next(struct restore_batch *b)
{
    struct buf reason = {0};
    u8 db = reader_u8(&b->unsent);

    b->request = reader_str(&b->unsent, reader_u32(&b->unsent));
    buf_clear(&b->entry.body);
    buf_clear(&b->entry.audit);
    b->policy.keyspace_value_bytes_max = b->policy.is_guarded
                                             ? 0
                                             : routes_value_bytes_max(b->routes, b->table);
    if (b->unsent.bad)
        fail(b, b->next, RESTORE_REFUSED, STR("ERR the batch ends inside a request"));
    else if (!routes_count(b->routes, b->table))
        fail(b, b->next, RESTORE_REFUSED, STR("ERR the keyspace was dropped"));
    else if (!b->model->decode(db, b->request, &b->policy, &b->entry, &reason))
        fail(b, b->next, RESTORE_REFUSED, buf_str(&reason));
    else if (b->is_of_subject_keys || b->policy.is_dry_run)
        return true;
    else if (b->entry.is_write && !b->policy.is_guarded && routes_fence(b->routes, b->table))
        fail(b, b->next, RESTORE_REFUSED, STR("FENCED the keyspace has the setting require-fence"));
    else if (b->entry.is_write)
        check_definitions(b);
    buf_done(&reason);
    return b->verdict == RESTORE_DONE;
}

static bool may_submit(const struct restore_batch *b)
{
    return b->verdict == RESTORE_DONE && reader_left(&b->unsent) && !b->audit.len &&
           b->call_count < CALLS_MAX && b->self->now < b->submit_until;
}

/* Each reply lets at least one more request go, so a partition without room gets them at its pace. */
static void submit_more(struct restore_batch *b)
{
    bool has_room = true;

    routes_look(b->routes);
    while (has_room && may_submit(b) && decode_next(b)) {
        if (b->policy.is_dry_run) {
            has_room = ++b->next < DRY_RUN_REQUESTS_MAX; /* all are checked in one turn */
            continue;
        }
        if (b->entry.audit.len && b->next) {
            b->submit_until = 0; /* it begins the client's next batch */
            break;
        }
        buf_append_str(&b->audit, buf_str(&b->entry.audit));
        if (b->entry.place == RESTORE_AT_ALL)
            submit_to_all(b);
        else if (b->entry.place == RESTORE_IN_CATALOGUE)
            submit_definition(b);
        else
            has_room = submit_to_one(b);
        b->next++;
    }
    if (!b->call_count && b->verdict == RESTORE_DONE) b->acknowledged = b->next;
}

bool restore_batch_start(struct restore_batch *b)
{
    b->routes = routes_new(b->map, b->parts);
    b->routes->reaches_hidden = true;
    routes_look(b->routes);
    b->table = routes_hold(b->routes, b->keyspace);
    b->unsent = reader_of(b->requests);
    b->submit_until = b->self->now + RESTORE_BATCH_TIME;
    list_init(&b->calls);
    submit_more(b);
    return !b->call_count;
}

/* Progress is answered first: the request that failed is the first of the client's next batch. */
u32 restore_batch_status(const struct restore_batch *b, struct buf *answer)
{
    if (!b->acknowledged && b->verdict != RESTORE_DONE)
        return b->verdict == RESTORE_RETRY ? 504 : 409;
    buf_append_u32(answer, b->acknowledged);
    buf_append_str(answer, buf_str(&b->replies));
    return 200;
}

void restore_batch_done(struct restore_batch *b)
{
    for (struct list *at; (at = list_first(&b->calls));) {
        struct restore_call *c = CONTAINER_OF(at, struct restore_call, link);
        if (c->gateway)
            gateway_cancel(c->gateway, &c->request);
        else
            wish_drop(&c->definition);
        list_remove(at);
        mem_free(c);
    }
    routes_release(b->table);
    routes_free(b->routes);
    buf_done(&b->entry.body);
    buf_done(&b->entry.audit);
    buf_done(&b->reason);
    buf_done(&b->replies);
    buf_done(&b->audit);
}
