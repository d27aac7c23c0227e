#include "server/objects/objects_internal.h"

#include "model/core/flows.h"
#include "model/core/hidden.h"
#include "replica/machine/entry.h"
#include "server/gateway/routes.h"

#define REQUEST_TIME (6 * NANOS_SEC) /* enough for an election */
#define ROUTE_AGAIN  (5 * NANOS_MS)
#define CLOSED_WAIT  (2 * NANOS_SEC) /* for the DeleteBucket that has closed a partition */

void bucket_answer_done(struct bucket_answer *answer)
{
    buf_done(&answer->bytes);
    answer->reply = (struct bucket_reply){0};
}

static enum bucket_status status_of_outcome(const struct outcome *outcome, bool is_write)
{
    switch (outcome->kind) {
    case OUTCOME_OVERLOADED: return BUCKET_OVERLOADED;
    case OUTCOME_DISK_FULL: return outcome->bound ? BUCKET_OVER_QUOTA : BUCKET_DISK_FULL;
    case OUTCOME_NO_QUORUM:
    case OUTCOME_MOVED:
    case OUTCOME_TOO_NEW:
    case OUTCOME_BUSY:
    case OUTCOME_CLOCK:
    case OUTCOME_ELSEWHERE:
    case OUTCOME_NOT_TRUSTED: return BUCKET_UNAVAILABLE;
    default: return is_write ? BUCKET_UNKNOWN : BUCKET_UNAVAILABLE;
    }
}

/* ---- The metadata service ---- */

struct map_change {
    struct wish wish;
    struct coroutine *co;
    bool has_ended;
    enum bucket_status status;
    enum core_status answer;
};

static void on_map_changed(struct wish *wish, const struct wish_answer *answer)
{
    struct map_change *change = CONTAINER_OF(wish, struct map_change, wish);

    change->has_ended = true;
    change->status = answer->reply ? BUCKET_OK : status_of_outcome(answer->failed, true);
    if (answer->reply) change->answer = answer->reply->status;
    coroutine_wake(change->co);
}

static enum bucket_status change_map(struct coroutine *co, struct core_command *command,
                                     enum core_status *out)
{
    struct objects *o = objects_of(co);
    struct map_change change = {.wish.done = on_map_changed, .co = co, .status = BUCKET_UNKNOWN};

    *out = CORE_OK;
    if (coroutine_is_cancelled(co)) return BUCKET_UNAVAILABLE;
    if (!command->op) command->op = CORE_BUCKET;
    change.wish.request.trace = *coroutine_trace(co);
    wish_begin(&o->wishes, &change.wish, o->node.cluster, command);
    while (!change.has_ended && coroutine_wait(co, NANOS_NEVER)) continue;
    if (!change.has_ended) wish_drop(&change.wish);
    *out = change.answer;
    return change.status;
}

enum bucket_status bucket_create(struct coroutine *co, str name, enum core_status *out)
{
    return change_map(co, &(struct core_command){.kind = CORE_BUCKET_CREATE, .name = name}, out);
}

enum bucket_status bucket_record_cache(struct coroutine *co, u32 bucket)
{
    struct core_command record = {.op = CORE_DEFINE,
                                  .kind = CORE_COPY,
                                  .keyspace = bucket,
                                  .name = STR(COPY_EXTERNAL "caches"),
                                  .key = STR("a link with mode=cache")};
    enum core_status answer;

    if (objects_map(co) && !core_lacks_copy_record(objects_map(co), bucket, record.name))
        return BUCKET_OK;
    return change_map(co, &record, &answer) || answer ? BUCKET_UNAVAILABLE : BUCKET_OK;
}

enum bucket_status bucket_create_pool(struct coroutine *co, u32 bucket)
{
    struct core_command command = {.kind = CORE_BUCKET_CREATE_POOL, .keyspace = bucket};
    enum core_status answer;

    objects_random(co, &command.uuid, sizeof command.uuid);
    if (change_map(co, &command, &answer)) return BUCKET_UNAVAILABLE;
    return answer == CORE_NO_SUCH ? BUCKET_GONE : answer ? BUCKET_TOO_FEW_MEMBERS : BUCKET_OK;
}

static enum bucket_status change_at_epoch(struct coroutine *co, enum core_bucket_action action,
                                          u32 bucket, u64 epoch, enum core_status *out)
{
    struct core_command command = {.kind = (u8)action, .keyspace = bucket, .epoch = epoch};

    return change_map(co, &command, out);
}

/* 0: the map does not have the bucket, or has it as dropped. Partitions are closed at epoch 0. */
static u64 epoch_of(const struct coroutine *co, u32 bucket)
{
    const struct core *map = objects_map(co);
    const struct core_keyspace *k = map ? core_keyspace(map, bucket) : NULL;

    return k && core_is_bucket(k) && k->hidden != CORE_DROPPED ? k->changed : 0;
}

/* The DeleteBucket that closed the partition may have died. */
static void reopen_after_wait(struct coroutine *co, u32 bucket, u64 epoch)
{
    nanos until = coroutine_now(co) + CLOSED_WAIT;
    enum core_status answer;

    while (epoch_of(co, bucket) == epoch && coroutine_now(co) < until)
        if (!coroutine_sleep(co, 10 * ROUTE_AGAIN)) return;
    if (epoch_of(co, bucket) == epoch)
        change_at_epoch(co, CORE_BUCKET_REOPEN, bucket, epoch, &answer);
}

/* ---- The partitions ---- */

struct attempt {
    struct gateway_request gateway;
    struct coroutine *co;
    u64 partition;
    str name;
    bool has_ended, has_moved;
    enum bucket_status failure;
    struct buf reply;
};

static bool has_moved(const struct gateway_request *request)
{
    const struct attempt *a = CONTAINER_OF(request, struct attempt, gateway);
    struct routes *routes = objects_of(a->co)->routes;

    routes_look(routes);
    return !routes_covers(routes, a->partition, a->name);
}

static void on_reply(struct gateway_request *request, const struct gateway_reply *reply)
{
    struct attempt *a = CONTAINER_OF(request, struct attempt, gateway);

    a->has_ended = true;
    a->has_moved = reply->moved != NULL;
    if (reply->outcome.kind == OUTCOME_REPLY && !reply->failed)
        buf_append_str(&a->reply, reply->bytes);
    else
        a->failure = status_of_outcome(&reply->outcome, request->kind == GATEWAY_WRITE);
    coroutine_wake(a->co);
}

static struct gateway *find_gateway(struct attempt *a, u32 bucket)
{
    struct objects *o = objects_of(a->co);
    const struct core_part *p = core_lookup_key(objects_newest_map(o), bucket, a->name);
    const struct partition *partition = p ? parts_way(o->node.parts, p->id) : NULL;

    a->partition = p ? p->id : 0;
    return partition ? partition->gateway : NULL;
}

static struct rcbuf *make_entry(const struct bucket_request *request)
{
    struct buf body = {0};

    bucket_request_append(request, &body);
    struct rcbuf *entry = entry_make(
        &(struct entry){.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .body = buf_str(&body)});
    buf_done(&body);
    return entry;
}

/* Fragments are deleted on the word of GET_BLOB, so that read trusts no lease. */
static struct level level_of(u8 op)
{
    if (op != BUCKET_GET_BLOB) return (struct level){.kind = LEVEL_LEASE};
    return (struct level){.kind = MUTANT(fragment_deleted_on_stale_read) ? LEVEL_LOCAL
                                                                         : LEVEL_QUORUM};
}

static void submit(struct attempt *a, struct gateway *gateway)
{
    a->gateway.done = on_reply;
    a->gateway.trace = *coroutine_trace(a->co);
    gateway_submit(gateway, &a->gateway);
    while (!a->has_ended && coroutine_wait(a->co, NANOS_NEVER)) continue;
    if (a->has_ended) return;
    gateway_cancel(gateway, &a->gateway);
    a->failure = BUCKET_UNKNOWN;
}

/* The metadata service answers any read with its epoch. */
enum bucket_status bucket_refresh_map(struct coroutine *co)
{
    const struct map *map = objects_of(co)->node.map;
    const struct partition *core = objects_map(co) ? map_core_partition(map) : NULL;
    nanos until = coroutine_now(co) + REQUEST_TIME;
    struct attempt a = {.co = co};

    if (!core || !core->gateway || coroutine_is_cancelled(co)) return BUCKET_UNAVAILABLE;
    a.gateway = (struct gateway_request){
        .kind = GATEWAY_READ, .entry = make_entry(&(struct bucket_request){0}), .deadline = until};
    submit(&a, core->gateway);
    struct reader reply = reader_of(buf_str(&a.reply));
    u64 epoch = reader_u64(&reply);
    buf_done(&a.reply);
    while (!a.failure && map_epoch(map) < epoch)
        if (coroutine_now(co) >= until || !coroutine_sleep(co, ROUTE_AGAIN)) break;
    return a.failure || !objects_map(co) || map_epoch(map) < epoch ? BUCKET_UNAVAILABLE : BUCKET_OK;
}

static void try_once(struct attempt *a, u32 bucket, const struct bucket_request *request,
                     nanos until)
{
    struct gateway *gateway = find_gateway(a, bucket);

    if (!gateway) {
        a->has_moved = true;
        a->failure = BUCKET_UNAVAILABLE;
        return;
    }
    a->gateway = (struct gateway_request){.kind = bucket_op_is_read(request->op) ? GATEWAY_READ
                                                                                 : GATEWAY_WRITE,
                                          .entry = make_entry(request),
                                          .deadline = until,
                                          .level = level_of(request->op),
                                          .moved = has_moved};
    if (request->op == BUCKET_GET) a->gateway.key_hash = gateway_key_hash(request->name);
    submit(a, gateway);
}

/* Replaces the contents of `out`. */
static enum bucket_status ask_at_epoch(struct coroutine *co, u32 bucket,
                                       const struct bucket_request *request,
                                       struct bucket_answer *out)
{
    nanos until = coroutine_now(co) + REQUEST_TIME;
    struct attempt a;

    do {
        a = (struct attempt){.co = co, .name = request->name};
        if (coroutine_is_cancelled(co) || !objects_map(co)) return BUCKET_UNAVAILABLE;
        if (core_keyspace_was_dropped(objects_map(co), bucket)) return BUCKET_GONE;
        try_once(&a, bucket, request, until);
    } while (a.has_moved && coroutine_now(co) < until && coroutine_sleep(co, ROUTE_AGAIN));
    bucket_answer_done(out);
    out->bytes = a.reply;
    if (a.failure && a.failure != BUCKET_UNKNOWN && objects_map(co) &&
        core_keyspace_was_dropped(objects_map(co), bucket))
        return BUCKET_GONE;
    if (a.failure) return a.failure;
    return bucket_reply_decode(buf_str(&out->bytes), &out->reply) ? out->reply.status
                                                                  : BUCKET_UNKNOWN;
}

static bool is_about_objects(const struct bucket_request *r)
{
    return r->op == BUCKET_GET || r->op == BUCKET_GET_UPLOAD || r->op == BUCKET_LIST_CHANGES ||
           (r->op == BUCKET_LIST && r->number != BUCKET_BLOBS) ||
           (r->op >= BUCKET_PUT && r->op <= BUCKET_ABORT);
}

/* The epoch comes from the same map, so the partitions refuse a sender that has missed a link. */
static bool has_link(const struct coroutine *co, u32 bucket)
{
    return objects_map(co) && core_bucket_link(objects_map(co), bucket);
}

enum bucket_status bucket_ask(struct coroutine *co, u32 bucket,
                              const struct bucket_request *request, struct bucket_answer *answer)
{
    struct bucket_request stamped = *request;
    struct bucket_answer fresh = {0};
    enum bucket_status status = BUCKET_CLOSED;
    bool is_for_cache = request->flags & BUCKET_FOR_CACHE;

    if (is_for_cache) status = ask_at_epoch(co, bucket, request, &fresh);
    for (u32 tries = 0; !is_for_cache && status == BUCKET_CLOSED && tries < 3; tries++) {
        if (tries) reopen_after_wait(co, bucket, stamped.epoch);
        if (is_about_objects(request) && has_link(co, bucket)) break;
        stamped.epoch = epoch_of(co, bucket);
        status = ask_at_epoch(co, bucket, &stamped, &fresh);
        if (status == BUCKET_CLOSED && core_is_gone_for_clients(objects_map(co), bucket))
            status = BUCKET_GONE;
    }
    bucket_answer_done(answer ? answer : &fresh);
    if (answer) *answer = fresh;
    return status == BUCKET_CLOSED && !is_for_cache ? BUCKET_UNAVAILABLE : status;
}

enum bucket_status bucket_peek_config(struct coroutine *co, u32 bucket, enum bucket_config which,
                                      struct bucket_answer *out)
{
    struct bucket_request request = {.op = BUCKET_GET_CONFIG, .epoch = UINT64_MAX, .number = which};

    return ask_at_epoch(co, bucket, &request, out);
}

enum bucket_status bucket_ask_all(struct coroutine *co, u32 bucket,
                                  const struct bucket_request *request)
{
    struct bucket_request next = *request;
    struct bucket_answer answer = {0};
    enum bucket_status status;

    do {
        next.name = answer.reply.next;
        status = ask_at_epoch(co, bucket, &next, &answer);
    } while (!status && answer.reply.has_more);
    bucket_answer_done(&answer);
    return status;
}

enum bucket_status bucket_delete_if_empty(struct coroutine *co, u32 bucket)
{
    if (has_link(co, bucket)) return BUCKET_NOT_EMPTY;
    u64 epoch = epoch_of(co, bucket);
    enum bucket_status status = bucket_ask_all(
        co, bucket, &(struct bucket_request){.op = BUCKET_CLOSE, .epoch = epoch});
    enum core_status answer;

    if (status == BUCKET_GONE) return status;
    if (status) {
        change_at_epoch(co, CORE_BUCKET_REOPEN, bucket, epoch, &answer);
        return status == BUCKET_UNKNOWN ? BUCKET_UNAVAILABLE : status;
    }
    status = change_at_epoch(co, CORE_BUCKET_DROP, bucket, epoch, &answer);
    if (status || !answer) return status;
    return answer == CORE_NO_SUCH ? BUCKET_GONE : BUCKET_UNAVAILABLE;
}

const char *bucket_status_text(enum bucket_status status)
{
    switch (status) {
    case BUCKET_GONE: return "the bucket was dropped";
    case BUCKET_NO_BLOB: return "the blob was deleted, and garbage-delay has passed";
    case BUCKET_NOT_PENDING: return "the write took longer than garbage-delay";
    case BUCKET_UNAVAILABLE: return "the bucket's metadata has no leader in reach";
    case BUCKET_OVERLOADED: return "the node is overloaded";
    case BUCKET_OVER_QUOTA: return "the bucket has reached its disk-quota";
    case BUCKET_DISK_FULL: return "a disk is full";
    case BUCKET_UNKNOWN: return "the outcome is unknown";
    case BUCKET_TOO_FEW_MEMBERS: return "too few members of a chunk group are in reach";
    case BUCKET_UNREADABLE: return "too few fragments of a chunk are intact";
    default: return "the bucket has refused the request";
    }
}
