/* The commands of mixture.c in MULTI and EXEC, in keyspaces of several partitions. The replicas
 * must agree with each other and with a replay of the log. A transaction that meets one of our
 * limits fails as a whole. */
#include "sim/workload/mixture.h"
#include "sim/workload/table.h"

enum { COMMANDS_MAX = 4, SWITCH_ONE_IN = 40 };
enum { TAG_OTHER, TAG_EXEC };

/* Each seed prefers one type of keys, so that rare sequences on that type do occur. */
static char preferred_type(const struct client *c)
{
    static const char types[] = "KHLHSKZHX";
    return types[c->host->world->seed % (sizeof types - 1)];
}

static void turn(struct client *c)
{
    bool is_transaction = chance_one_in(&c->chance, 2);

    if (!c->db || chance_one_in(&c->chance, SWITCH_ONE_IN)) {
        client_hang_up(c); /* the next connection chooses again */
        return;
    }
    CLIENT_SEND(c, TAG_OTHER, NO_PLACE, STR("SELECT"), STR("5"));
    if (is_transaction) CLIENT_SEND(c, TAG_OTHER, NO_PLACE, STR("MULTI"));
    for (u64 left = prng_between(&c->chance, 1, COMMANDS_MAX); left; left--)
        mixture_send(c, (char)(chance_one_in(&c->chance, 4) ? 0 : preferred_type(c)));
    if (is_transaction) CLIENT_SEND(c, TAG_EXEC, NO_PLACE, STR("EXEC"));
}

static void reply(struct client *c, u32 tag, u32 place, const struct reply *r)
{
    for (u32 i = 0; tag == TAG_EXEC && r->items && i < r->count; i++)
        if (reply_is_error(&r->items[i], "TOOBIG"))
            world_violation(c->host->world, "client %u: EXEC ran although command %u met -%.*s",
                            c->number, i + 1, STR_ARG(r->items[i].text));
    mixture_reply(c, tag, place, r);
}

const struct workload workload_batches = {
    .name = "batches", .choose_db = client_choose_keyspace, .turn = turn, .reply = reply};
