/* Clients increment counters, and a trigger with call= posts each change to the simulated HTTP
 * service. The trigger never gives a record up. call_receiver.c has the checks. */
#include "verify/sim/workload/table.h"

#include "verify/sim/origin_service.h"
#include "verify/sim/reserved_keyspaces.h"
#include "verify/sim/workload/consumer_watch.h"

enum { TAG_LIST = CALL_KEYS, TAG_CREATE, TAG_RESUME }; /* a lower tag is the key of an INCR */
enum { BURST_MAX = 3 };

static void send_list(struct client *c)
{
    CLIENT_SEND(c, TAG_LIST, NO_PLACE, STR("Q.CONSUMER"), STR("LIST"), STR("caller"));
}

static void send_create(struct client *c)
{
    CLIENT_SEND(c, TAG_CREATE, NO_PLACE, STR("Q.CONSUMER"), STR("CREATE"), STR("caller"),
                STR("TRIGGER"), STR("from=" CALLS_SOURCE_NAME "/" CALL_KEY_PREFIX),
                STR("call=http://" SIM_ORIGIN_ADDRESS "/calls"), STR("retries=1000000"),
                STR("timeout=1s"));
}

/* RESUME restarts the runner, which then begins at its committed cursor. */
static void send_resume(struct client *c)
{
    CLIENT_SEND(c, TAG_RESUME, NO_PLACE, STR("Q.CONSUMER"), STR("RESUME"), STR("caller"));
}

static void send_increments(struct client *c)
{
    for (u64 left = prng_between(&c->chance, 1, BURST_MAX); left; left--) {
        u32 key = (u32)prng_below(&c->chance, CALL_KEYS);
        CLIENT_SEND(c, key, NO_PLACE, STR("INCR"), PRINT(CALL_KEY_PREFIX "%u", key));
    }
}

static void turn(struct client *c)
{
    struct consumer_watch *watch = c->state;
    const struct world *w = c->host->world;

    watch->name = "calling trigger";
    if (chance_one_in(&c->chance, 200))
        client_hang_up(c); /* and choose another node */
    else if (!watch->is_running || chance_one_in(&c->chance, 50))
        client_send_in(c, reserved_keyspace_id(w, CALLS_HOME), send_list);
    else if (chance_one_in(&c->chance, 100))
        client_send_in(c, reserved_keyspace_id(w, CALLS_HOME), send_resume);
    else if (chance_one_in(&c->chance, 4)) /* the service must be able to keep up */
        client_send_in(c, reserved_keyspace_id(w, CALLS_SOURCE), send_increments);
}

static void reply(struct client *c, u32 tag, u32 place, const struct reply *r)
{
    u64 *acknowledged = c->host->world->origin->receiver.acknowledged;

    (void)place;
    if (tag > TAG_LIST && reply_is_error(r, "ELSEWHERE")) {
        client_hang_up(c); /* this node may not change definitions */
        return;
    }
    if (tag > TAG_LIST && reply_is_error(r, "ERR")) return; /* another client may have been first */
    if (client_outcome(c, r) != HISTORY_OK) return;
    if (tag < CALL_KEYS) acknowledged[tag] = u64_max(acknowledged[tag], (u64)r->integer);
    if (tag == TAG_LIST && !consumer_watch_list(c, c->state, r)) send_create(c);
}

const struct workload workload_calls = {
    .name = "calls", .state_bytes = sizeof(struct consumer_watch), .turn = turn, .reply = reply};
