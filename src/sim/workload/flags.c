/* Q.CAS among other commands on one key, in the keyspaces that the operator makes: with leader=none each key is agreed on by itself. These histories
 * go to the search, so keys are left after some hundred operations of all clients together. */
#include "sim/workload/table.h"

#include "sim/churn.h"

#define KEYS           3
#define OPS_PER_CLIENT 50 /* on one generation of keys */

struct flags {
    u32 ops, key, expect; /* the latest value that was read, and where */
};

/* With each connection: what was read before is of another keyspace. */
static u32 choose_db(struct client *c)
{
    struct flags *s = c->state;

    s->expect = s->key = 0;
    return client_choose_keyspace(c);
}

static void write_value(struct client *c, enum history_op op, const char *command, u32 key)
{
    struct buf padded = {0};
    u32 value = client_unique(c);
    u32 place = client_op(c, op, key, value, 0);

    CLIENT_SEND(c, key, place, str_of(command), client_text(c, key), client_pad(c, value, &padded));
    buf_done(&padded);
}

static void compare_and_set(struct client *c)
{
    struct flags *s = c->state;
    struct buf padded = {0}, expected = {0};
    u32 value = client_unique(c);
    u32 place = client_op(c, HISTORY_CAS, s->key, value, s->expect);

    CLIENT_SEND(c, 0, place, STR("Q.CAS"), client_text(c, s->key),
                client_pad(c, s->expect, &expected), client_pad(c, value, &padded));
    s->expect = 0;
    buf_done(&padded);
    buf_done(&expected);
}

static void turn(struct client *c)
{
    struct flags *s = c->state;

    if (!c->db) {
        client_hang_up(c); /* there is no such keyspace yet */
        return;
    }
    if (s->expect && s->expect != HISTORY_NULL) {
        compare_and_set(c);
        return;
    }
    u32 key = client_key(c, "k%u:f%u:%llu", c->db, s->ops++ / OPS_PER_CLIENT,
                         (unsigned long long)prng_below(&c->chance, KEYS));
    switch (prng_below(&c->chance, 8)) {
    case 0:
        CLIENT_SEND(c, key, client_op(c, HISTORY_DEL, key, 0, 0), STR("DEL"), client_text(c, key));
        break;
    case 1: write_value(c, HISTORY_SETNX, "SETNX", key); break;
    case 2: write_value(c, HISTORY_GETSET, "GETSET", key); break;
    case 3: write_value(c, HISTORY_SET, "SET", key); break;
    default:
        s->key = key;
        CLIENT_SEND(c, key, client_op(c, HISTORY_GET, key, 0, 0), STR("GET"), client_text(c, key));
    }
}

static void reply(struct client *c, u32 tag, u32 place, const struct reply *r)
{
    struct flags *s = c->state;

    if (reply_is_error(r, "ERR") && c->db && churn_drops(c->host->world, c->db)) {
        history_close(client_history(c), place, HISTORY_FAILED, HISTORY_NULL,
                      client_now(c)); /* not done */
        client_hang_up(c);
        return;
    }
    client_close_op(c, place, r);
    if (tag && tag == s->key && r->kind == REPLY_BULK) s->expect = client_result(c, r);
}

const struct workload workload_flags = {.name = "flags",
                                        .state_bytes = sizeof(struct flags),
                                        .choose_db = choose_db,
                                        .turn = turn,
                                        .reply = reply};
