/* A keyspace that crosses its disk quota in both directions, as clients write and delete a large
 * value. A refused write must have no effect, and the quota must refuse no read or delete. Each client
 * has a key of its own, and takes a new key after an unknown outcome. */
#include "verify/sim/workload/table.h"

#include "verify/sim/reserved_keyspaces.h"

#define CROSS_ONE_IN   10
#define DELETE_SCRIPT  "return redis.call('DEL', KEYS[1])"
#define REPLACE_SCRIPT "redis.call('DEL', KEYS[1]) return redis.call('SET', KEYS[1], ARGV[1])"

enum step { READ, WRITE, DELETE, FILL, EMPTY };

struct state {
    u32 generation;   /* of the key */
    u32 stored, sent; /* values; 0: the key is absent */
    bool must_read;
};

static u32 choose_db(struct client *c)
{
    return reserved_keyspace_id(c->host->world, DISK_QUOTA_TENANT);
}

static void cross_quota(struct client *c)
{
    static const u8 ballast[DISK_QUOTA_BYTES];

    if (chance_one_in(&c->chance, 2))
        CLIENT_SEND(c, FILL, NO_PLACE, STR("SET"), STR("ballast"),
                    str_from(ballast, sizeof ballast));
    else
        CLIENT_SEND(c, EMPTY, NO_PLACE, STR("DEL"), STR("ballast"));
}

static void change_key(struct client *c, str key, str value)
{
    switch (prng_below(&c->chance, 6)) {
    case 0: CLIENT_SEND(c, DELETE, NO_PLACE, STR("DEL"), key); break;
    case 1: CLIENT_SEND(c, DELETE, NO_PLACE, STR("EVAL"), STR(DELETE_SCRIPT), STR("1"), key); break;
    case 2: CLIENT_SEND(c, WRITE, NO_PLACE, STR("SET"), key, value); break;
    case 3: CLIENT_SEND(c, WRITE, NO_PLACE, STR("MSET"), key, value, STR("other"), value); break;
    default:
        CLIENT_SEND(c, WRITE, NO_PLACE, STR("EVAL"), STR(REPLACE_SCRIPT), STR("1"), key, value);
    }
}

static void turn(struct client *c)
{
    struct state *s = c->state;
    str key = PRINT("key:%u:%u", s->generation, c->number);

    if (!c->db)
        client_hang_up(c);
    else if (s->must_read) /* a lease read may be stale while clocks are wrong */
        CLIENT_SEND(c, READ, NO_PLACE, STR("AT"), STR("quorum"), STR("GET"), key);
    else if (chance_one_in(&c->chance, CROSS_ONE_IN))
        cross_quota(c);
    else
        change_key(c, key, PRINT("%u", ++s->sent));
}

static void take_new_key(struct client *c)
{
    struct state *s = c->state;

    *s = (struct state){.generation = s->generation + 1};
}

static void reply(struct client *c, u32 tag, u32 place, const struct reply *r)
{
    struct state *s = c->state;
    struct world *w = c->host->world;
    enum history_outcome outcome = client_outcome(c, r);

    (void)place;
    s->must_read = tag == WRITE || tag == DELETE;
    if (tag != WRITE && tag != FILL && reply_is_error(r, "OOM"))
        world_violation(w, "disk quota: a %s is refused", tag == READ ? "read" : "delete");
    if (outcome == HISTORY_UNKNOWN) take_new_key(c);
    if (outcome != HISTORY_OK) return;
    if (s->must_read) s->stored = tag == WRITE ? s->sent : 0;
    str found = r->kind == REPLY_BULK ? r->text : STR("0");
    if (tag == READ && !str_equal(found, PRINT("%u", s->stored)))
        world_violation(w, "disk quota: client %u reads %.*s, but its last accepted write left %u",
                        c->number, STR_ARG(found), s->stored);
}

const struct workload workload_disk_quota = {.name = "disk-quota",
                                             .state_bytes = sizeof(struct state),
                                             .choose_db = choose_db,
                                             .turn = turn,
                                             .reply = reply,
                                             .lost = take_new_key};
