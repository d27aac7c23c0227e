/* Reads on which several copies have to agree: sums of what they see are compared, and rows go over where these differ. */
#include "server/engine/ring/copies_calls.h"

#include "base/bytes.h"
#include "model/ring/ring.h"

#define SUM_BYTES 16 /* a fence, and the sum */

static struct rcbuf *behind(const char *word, const struct rcbuf *client)
{
    const str words[] = {str_of(word)};
    return call_entry_behind(words, 1, client);
}

static void end_look(struct call *k)
{
    if (k->turn.changes) {
        k->want = k->writes;
        call_execute_in_order(k);
    } else {
        k->told.bytes = buf_str(&k->reply);
        call_answer(k, &k->told);
    }
}

/* A replica with a full disk refuses the read repair, so the replica that has the values takes over. */
static bool moves_from_full_replica(struct call *k, const struct gateway_reply *reply)
{
    if (reply->outcome.kind != OUTCOME_DISK_FULL || k->has_asked_others || call_is_of_session(k))
        return false;
    k->has_asked_others = true;
    k->at = k->others[0].at;
    k->other_count = 0;
    call_look(k);
    return true;
}

/* What others had more is here now. */
static void on_joined(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct call *k = CONTAINER_OF(req, struct call, own);

    k->is_own_under_way = false;
    if (k->client && moves_from_full_replica(k, reply)) return;
    if (k->client && (reply->failed || reply->outcome.kind)) call_refuse(k, OUTCOME_NO_QUORUM);
    if (k->client) {
        k->agrees = true;
        call_look(k);
    }
    call_free_if_over(k);
}

static void on_fetched(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct other *o = CONTAINER_OF(req, struct other, req);
    struct call *k = o->call;

    k->under_way--;
    size_t bytes_max = ring_fetch_bytes_max(k->copies->set.front->self->config.value_bytes_max);
    bool fits = reply->bytes.len && k->reply.len + reply->bytes.len <= bytes_max;
    bool has = !reply->failed && !reply->outcome.kind && fits; /* else it comes in pieces, soon */
    if (k->client && !has) call_refuse(k, OUTCOME_NO_QUORUM);
    if (k->client) buf_append_str(&k->reply, reply->bytes);
    if (k->client && !k->under_way) {
        const str argv[] = {STR("ring.merge"), buf_str(&k->reply)};
        k->own.done = on_joined;
        call_submit_own(k, GATEWAY_WRITE, replica_set_entry(argv, 2));
    }
    call_free_if_over(k);
}

/* Each may have a write that none of the others has. */
static void fetch_differences(struct call *k)
{
    u32 count = k->other_count;

    k->agreed = call_count_having(k);
    k->other_count = 0;
    buf_clear(&k->reply);
    for (u32 i = 0; i < count; i++) {
        struct copy *at = k->others[i].at; /* its place is taken by those that are asked now */
        if (!k->others[i].has || k->others[i].sum == k->sum) continue;
        call_ask(k, at, GATEWAY_READ, behind("ring.fetch", k->client->entry), on_fetched);
    }
}

/* Somebody was asked of whom it was not known that he lacks something. */
static bool asks_others(struct call *k)
{
    bool was_told = k->has_own && k->own_fence == RING_LACKS;
    struct copy *at = call_nearest(k);

    for (u32 i = 0; i < k->other_count; i++)
        was_told |= k->others[i].has && k->others[i].fence == RING_LACKS;
    if (!was_told || !at || k->has_asked_others) return false;
    k->has_asked_others = true;
    k->at = at;
    k->other_count = 0;
    call_look(k);
    return true;
}

static void judge_read(struct call *k)
{
    bool agree = true;

    if (!k->client || k->is_own_under_way || k->under_way) return;
    for (u32 i = 0; i < k->other_count; i++)
        agree &= !k->others[i].has || k->others[i].sum == k->sum;
    if (!call_has_enough(k)) {
        if (!asks_others(k) && !call_waits_for_map(k)) call_refuse(k, OUTCOME_NO_QUORUM);
        return;
    }
    if (k->want > 1) copies_agreed(k->copies, k->looked_at);
    if (agree)
        end_look(k);
    else
        fetch_differences(k);
}

static void on_sum(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct other *o = CONTAINER_OF(req, struct other, req);
    struct call *k = o->call;

    k->under_way--;
    o->has = !reply->failed && !reply->outcome.kind && reply->bytes.len == SUM_BYTES;
    if (o->has) {
        o->fence = get_u64(reply->bytes.at);
        copy_note_lacks(o->at, o->fence == RING_LACKS);
        o->sum = get_u64(reply->bytes.at + 8);
    }
    judge_read(k);
    call_free_if_over(k);
}

static void on_looked(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct call *k = CONTAINER_OF(req, struct call, own);

    k->is_own_under_way = false;
    k->told = *reply;
    if (reply->cost) k->cost = *reply->cost;
    k->told.cost = reply->cost ? &k->cost : NULL;
    if (k->client && (reply->failed || reply->outcome.kind || reply->bytes.len < SUM_BYTES)) {
        call_answer(k, &k->told);
    } else if (k->client) {
        k->own_fence = get_u64(reply->bytes.at);
        copy_note_lacks(k->at, k->own_fence == RING_LACKS);
        k->sum = get_u64(reply->bytes.at + 8);
        buf_clear(&k->reply);
        buf_append(&k->reply, reply->bytes.at + SUM_BYTES, reply->bytes.len - SUM_BYTES);
        k->has_own = true;
        if (k->agrees)
            end_look(k);
        else
            judge_read(k);
    }
    call_free_if_over(k);
}

void call_look(struct call *k)
{
    struct copies *c = k->copies;

    struct quorum asked = {0};

    k->own.done = on_looked;
    k->is_looking = true;
    k->looked_at = env_mono(c->set.front->env);
    k->has_own = false;
    if (call_counts(k, k->at)) quorum_add(&asked, k->at);
    for (u32 cursor = 0; !k->agrees && !quorum_is(asked, k->want) && k->other_count < k->room;) {
        struct copy *at = call_next_voter(k, &cursor);
        if (!at) break;
        if (!call_counts(k, at)) continue;
        quorum_add(&asked, at);
        call_ask(k, at, GATEWAY_READ, behind("ring.sum", k->client->entry), on_sum);
    }
    call_submit_own(k, GATEWAY_READ,
                    behind(k->turn.changes ? "ring.sum" : "ring.look", k->client->entry));
}
