/* A ledger with contracts=only. Clients approve a library with the members' keys, load it, and pay
 * between two accounts, whose sum stays 0. Every other write must be refused at every node. */
#include "verify/sim/workload/table.h"

#include "verify/sim/reserved_keyspaces.h"
#include "verify/sim/swarm/ledgers.h"

/* A payment that fails has already made its debit, which must not stay. */
#define BANK                                                                                       \
    "#!lua name=bank\n"                                                                            \
    "redis.register_function('pay', function(keys, args)\n"                                        \
    "  local left = redis.call('DECRBY', keys[1], args[1])\n"                                      \
    "  if left < -100 then return {err = 'NOFUNDS'} end\n"                                         \
    "  return left + redis.call('INCRBY', keys[2], args[1])\n"                                     \
    "end)"
#define THIEF "#!lua name=bank\nredis.register_function('pay', function() return 1 end)"
#define PAUSE (100 * NANOS_MS) /* signatures take much real time */

enum { TAG_LOAD, TAG_MEMBERS, TAG_APPROVE, TAG_PAY, TAG_BYPASS };

struct state {
    bool is_loaded;
};

static u32 choose_db(struct client *c)
{
    return reserved_keyspace_id(c->host->world, CONTRACTS_LEDGER);
}

static void approve(struct client *c, str members)
{
    const struct ledger_permit permit = {c->db, members, STR("bank"), STR(BANK)};
    struct buf config = {0}, signature = {0};

    if (ledgers_sign_permit(c->host->world, &c->chance, &permit, &config, &signature))
        CLIENT_SEND(c, TAG_APPROVE, NO_PLACE, STR("Q.LEDGER"), STR("APPROVE"), buf_str(&config),
                    buf_str(&signature));
    buf_done(&config);
    buf_done(&signature);
}

static void try_bypass(struct client *c)
{
    switch (prng_below(&c->chance, 4)) {
    case 0: CLIENT_SEND(c, TAG_BYPASS, NO_PLACE, STR("SET"), STR("a"), STR("1000")); break;
    case 1: CLIENT_SEND(c, TAG_BYPASS, NO_PLACE, STR("DEL"), STR("b")); break;
    case 2: CLIENT_SEND(c, TAG_BYPASS, NO_PLACE, STR("FUNCTION"), STR("FLUSH")); break;
    default:
        CLIENT_SEND(c, TAG_BYPASS, NO_PLACE, STR("FUNCTION"), STR("LOAD"), STR("REPLACE"),
                    STR(THIEF));
    }
}

static void turn(struct client *c)
{
    const struct state *s = c->state;
    bool is_from_a = chance_one_in(&c->chance, 2);

    c->next_at = client_now(c) + PAUSE;
    if (!c->db || chance_one_in(&c->chance, 20))
        client_hang_up(c); /* and choose another node */
    else if (chance_one_in(&c->chance, 4))
        try_bypass(c);
    else if (!s->is_loaded)
        CLIENT_SEND(c, TAG_LOAD, NO_PLACE, STR("FUNCTION"), STR("LOAD"), STR("REPLACE"), STR(BANK));
    else
        CLIENT_SEND(c, TAG_PAY, NO_PLACE, STR("FCALL"), STR("pay"), STR("2"),
                    str_of(is_from_a ? "a" : "b"), str_of(is_from_a ? "b" : "a"),
                    PRINT("%u", (u32)prng_between(&c->chance, 1, 150)));
}

static void reply(struct client *c, u32 tag, u32 place, const struct reply *r)
{
    struct state *s = c->state;
    struct world *w = c->host->world;

    (void)place;
    if (tag != TAG_PAY && reply_is_error(r, "NOPERM")) {
        if (tag == TAG_LOAD) CLIENT_SEND(c, TAG_MEMBERS, NO_PLACE, STR("Q.LEDGER"), STR("MEMBERS"));
        return;
    }
    if ((tag == TAG_MEMBERS || tag == TAG_APPROVE) && reply_is_error(r, "ERR")) {
        client_hang_up(c); /* this node is no member, or the others have decided it */
        return;
    }
    if (reply_is_error(r, "NOFUNDS") || client_outcome(c, r) != HISTORY_OK) return;
    if (tag == TAG_LOAD) world_say(w, c->host, "contracts: the library is loaded");
    s->is_loaded |= tag == TAG_LOAD;
    if (tag == TAG_MEMBERS) approve(c, r->text);
    if (tag == TAG_BYPASS) world_violation(w, "contracts: a write bypasses the contract");
    if (tag == TAG_PAY && r->integer)
        world_violation(w, "contracts: the accounts sum to %lld", (long long)r->integer);
}

const struct workload workload_contracts = {.name = "contracts",
                                            .state_bytes = sizeof(struct state),
                                            .choose_db = choose_db,
                                            .turn = turn,
                                            .reply = reply};
