/* See merge.h. */
#include "feature/links/merge.h"

#include "frontend/redis/dispatch.h"
#include "frontend/redis/door_state.h"
#include "server/node/node_calls.h"

/* ---- The keyspace ---- */

/* An edge of one link cannot be the hub of another, so links make no cycle. */
bool merge_check_keyspace(struct job *job, const struct core_keyspace *k, bool is_source)
{
    u32 count;
    const struct core_definition *const *all = core_definitions(job_map(job), k->id, &count);

    if (k->settings[CORE_CONSISTENCY] != CORE_EVENTUAL)
        return job_fail(job, "ERR mode=merge needs keyspaces with consistency=eventual");
    for (u32 i = 0; i < count; i++)
        if (all[i]->kind == (is_source ? CORE_HUB : CORE_EDGE))
            return job_fail(job, "ERR a keyspace cannot be both an edge and a hub; link each edge "
                                 "to the one hub");
    return true;
}

static const struct core_part *partition_at(struct job *job, u32 keyspace, u32 index, u32 *count)
{
    struct routes *routes = job->door->routes;
    struct keyspace_routes *k = routes_hold(routes, keyspace);
    u64 id = 0;

    *count = routes_count(routes, k);
    if (index < *count) (void)routes_at(routes, k, index, &id);
    routes_release(k);
    return id ? core_part(routes_map(routes), id) : NULL;
}

u32 merge_partition_count(struct job *job, u32 keyspace)
{
    u32 count;

    (void)partition_at(job, keyspace, 0, &count);
    return count;
}

bool merge_is_over_quota(struct job *job, u32 keyspace)
{
    u32 count;
    const struct core_part *first = partition_at(job, keyspace, 0, &count);
    const struct partition *p = first ? parts_way(node_parts(job->door->node), first->id) : NULL;

    return p && p->is_over_quota;
}

void merge_put_layout(struct job *job, u32 keyspace, struct buf *out)
{
    const struct core_keyspace *k = core_keyspace(job_map(job), keyspace);

    buf_printf(out, "partitions=hash:%u conflict=", merge_partition_count(job, keyspace));
    if (k) core_keyspace_setting_print(CORE_CONFLICT, k->settings[CORE_CONFLICT], out);
    buf_printf(out, " --value-max %zu", job->door->config->value_bytes_max);
}

/* ---- Requests ---- */

struct replica_call {
    struct gateway_request request;
    struct job *job;
    struct gateway *gateway; /* NULL: the call is over */
    bool is_voter;
    struct buf reply;
};

static void on_reply(struct gateway_request *request, const struct gateway_reply *reply)
{
    struct replica_call *call = CONTAINER_OF(request, struct replica_call, request);

    if (!reply->failed && reply->outcome.kind == OUTCOME_REPLY)
        buf_append_str(&call->reply, reply->bytes);
    call->gateway = NULL;
    job_wake(call->job);
}

static void submit(struct replica_call *call, u64 partition, node_id node, const str *argv,
                   u32 argc)
{
    struct redis_door *d = call->job->door;
    struct partition *p = parts_way(node_parts(d->node), partition);
    const struct entry header = {.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND};
    bool writes;

    call->gateway = p ? gateway_of_replica(p->gateway, node) : NULL;
    if (!ring_link_allows(argv[0], &writes)) call->gateway = NULL;
    if (!call->gateway) return;
    call->request = (struct gateway_request){
        .kind = writes ? GATEWAY_WRITE : GATEWAY_READ,
        .entry = redis_command_entry(d, false, &header, 0, argv, argc),
        .done = on_reply};
    gateway_submit(call->gateway, &call->request);
}

static void await(struct replica_call *call)
{
    while (call->gateway && job_sleep(call->job, NANOS_NEVER)) {
    }
    if (call->gateway) gateway_cancel(call->gateway, &call->request);
}

/* The link's id comes from this cluster's map, whatever the other side has sent. */
static u32 put_words(const struct ring_link_request *request, str link, str words[4])
{
    bool names_link = ring_link_is_named_in(request->argv[0]);
    u32 count = 0;

    for (u32 i = 0; i < request->argc; i++) {
        words[count++] = request->argv[i];
        if (!i && names_link) words[count++] = link;
    }
    return count;
}

static bool adds_data(const struct ring_link_request *request)
{
    return str_is_word(request->argv[0], "ring.fill") ||
           (str_is_word(request->argv[0], "ring.merge") && request->argc > 1 &&
            !ring_news_only_remove(request->argv[1]));
}

void merge_ask_replicas(struct job *job, u32 keyspace, u64 link, u32 partition,
                        const struct ring_link_request *request, struct buf *reply)
{
    struct replica_call calls[CORE_MEMBERS_MAX];
    struct ring_survey survey = {0};
    u32 count = 0, partitions;
    const struct core_part *p = partition_at(job, keyspace, partition, &partitions);
    u8 id[sizeof link];
    str words[4];

    /* The replicas' clocks still lack the refused changes, so each later round offers them again. */
    if (merge_is_over_quota(job, keyspace) && adds_data(request)) return;
    put_u64(id, link);
    u32 word_count = put_words(request, str_from(id, sizeof id), words);
    bool is_survey = ring_request_is_survey(request);
    u32 first = 0;
    for (u32 i = 0; p && i < p->member_count; i++)
        if (p->members[i].node == request->node) first = i + 1;
    for (u32 i = 0; p && i < p->member_count && !job->is_cancelled; i++) {
        const struct core_member *m = &p->members[(first + i) % p->member_count];
        if (!is_survey && (m->node != request->node || count)) continue;
        calls[count] = (struct replica_call){.job = job, .is_voter = m->role == CORE_VOTER};
        submit(&calls[count++], p->id, m->node, words, word_count);
    }
    for (u32 i = 0; i < count; i++) await(&calls[i]);
    for (u32 i = 0; i < count; i++) {
        if (!is_survey)
            buf_append_str(reply, buf_str(&calls[i].reply));
        else
            ring_survey_add(&survey, buf_str(&calls[i].reply), calls[i].is_voter);
        buf_done(&calls[i].reply);
    }
    if (survey.answer_count) ring_survey_encode(&survey, reply);
    ring_survey_done(&survey);
}

bool merge_survey(struct job *job, u32 keyspace, u64 link, u32 partition, struct ring_survey *out)
{
    struct buf none = {0}, reply = {0};

    ring_report_encode(&(struct ring_report){0}, &none);
    const struct ring_link_request request = {.argv = {STR("ring.survey"), buf_str(&none)},
                                              .argc = 2};
    merge_ask_replicas(job, keyspace, link, partition, &request, &reply);
    bool has_answer = !ring_survey_decode(buf_str(&reply), out);
    buf_done(&none);
    buf_done(&reply);
    return has_answer;
}

u64 merge_count_unsent(struct job *job, const struct link *l)
{
    u64 unsent = 0;

    for (u32 i = 0; i < merge_partition_count(job, l->keyspace); i++) {
        struct ring_survey survey;
        if (merge_survey(job, l->keyspace, l->made, i, &survey)) unsent += survey.unsent;
        ring_survey_done(&survey);
    }
    return unsent;
}
