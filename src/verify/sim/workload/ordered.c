/* pipelines=ordered. In each round a client pipelines the round's number into its keys, which lie
 * in several partitions. Readers pipeline the same keys backwards, so no number may be lower than
 * one before it. A failed write excuses such a gap, and the client then takes new keys. */
#include "verify/sim/workload/table.h"

#include "verify/sim/reserved_keyspaces.h"

#define KEYS       6
#define SET_SCRIPT "return redis.call('SET', KEYS[1], ARGV[1])"

enum { TAG_QUEUED, TAG_WRITE, TAG_READ };

struct chain {
    u32 generation; /* of the keys */
    u64 complete;   /* the latest round whose writes were all acknowledged */
    bool has_gap;   /* a reader has seen one in the next round */
};

struct state {
    struct chain chain;
    u32 acknowledged; /* writes of the round in flight */
    bool is_writing;

    /* The reads in flight. */
    struct chain *read;
    u32 read_generation;
    u64 highest;
    nanos read_at;
};

static u32 choose_db(struct client *c)
{
    return reserved_keyspace_id(c->host->world, ORDERED_CHAINS);
}

static str key_of(const struct client *writer, u32 index, char out[CLIENT_TEXT_BYTES])
{
    const struct state *s = writer->state;

    return client_print(out, "key:%u:c%ug%u", index, writer->number, s->chain.generation);
}

static void write_key(struct client *c, str key, str value)
{
    switch (prng_below(&c->chance, 6)) {
    case 0:
        CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("MULTI"));
        CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("SET"), key, value);
        CLIENT_SEND(c, TAG_WRITE, NO_PLACE, STR("EXEC"));
        break;
    case 1:
        CLIENT_SEND(c, TAG_WRITE, NO_PLACE, STR("MSET"), key, value, STR("other"), value);
        break;
    case 2:
        CLIENT_SEND(c, TAG_WRITE, NO_PLACE, STR("EVAL"), STR(SET_SCRIPT), STR("1"), key, value);
        break;
    case 3:
        CLIENT_SEND(c, TAG_WRITE, NO_PLACE, STR("AT"), STR("quorum"), STR("SET"), key, value);
        break;
    default: CLIENT_SEND(c, TAG_WRITE, NO_PLACE, STR("SET"), key, value);
    }
}

static void write_round(struct client *c)
{
    struct state *s = c->state;
    str value = PRINT("%llu", (unsigned long long)s->chain.complete + 1);
    char key[CLIENT_TEXT_BYTES];

    s->is_writing = true;
    s->acknowledged = 0;
    for (u32 i = 0; i < KEYS; i++) write_key(c, key_of(c, i, key), value);
}

/* Another client, if there is one. */
static struct client *any_writer(struct client *c)
{
    const struct world *w = c->host->world;
    struct client *chosen = c;
    u64 seen = 0;

    for (u32 i = 0; i < w->client_count; i++)
        if (w->clients[i] != c && w->clients[i]->workload == c->workload &&
            chance_one_in(&c->chance, ++seen))
            chosen = w->clients[i];
    return chosen;
}

static void read_backwards(struct client *c)
{
    struct state *s = c->state;
    const struct client *writer = any_writer(c);
    char key[CLIENT_TEXT_BYTES];

    s->read = &((struct state *)writer->state)->chain;
    s->read_generation = s->read->generation;
    s->highest = 0;
    s->read_at = client_now(c);
    for (u32 i = KEYS; i--;) {
        if (chance_one_in(&c->chance, 3))
            CLIENT_SEND(c, TAG_READ, NO_PLACE, STR("AT"), STR("quorum"), STR("GET"),
                        key_of(writer, i, key));
        else
            CLIENT_SEND(c, TAG_READ, NO_PLACE, STR("GET"), key_of(writer, i, key));
    }
}

static void turn(struct client *c)
{
    if (!c->db || chance_one_in(&c->chance, 50))
        client_hang_up(c); /* and choose another node */
    else if (chance_one_in(&c->chance, 3))
        write_round(c);
    else
        read_backwards(c);
}

static void report_gap(struct client *c, u64 round)
{
    world_violation(c->host->world, "ordered pipelines: a flag of round %llu came before its data",
                    (unsigned long long)round);
}

static void on_read(struct client *c, const struct reply *r)
{
    struct state *s = c->state;
    i64 number = 0;

    if (r->kind == REPLY_BULK) (void)str_to_i64(r->text, &number);
    if ((u64)number >= s->highest) {
        s->highest = (u64)number;
        return;
    }
    if (s->read->generation != s->read_generation || client_may_read_old(c, s->read_at)) return;
    if (s->highest <= s->read->complete)
        report_gap(c, s->highest);
    else
        s->read->has_gap = true;
}

static void on_written(struct client *c)
{
    struct state *s = c->state;

    if (!s->is_writing || ++s->acknowledged < KEYS) return;
    s->is_writing = false;
    s->chain.complete++;
    if (s->chain.has_gap) report_gap(c, s->chain.complete);
}

static void abandon_round(struct client *c)
{
    struct state *s = c->state;

    if (s->is_writing) s->chain = (struct chain){.generation = s->chain.generation + 1};
    s->is_writing = false;
}

static void reply(struct client *c, u32 tag, u32 place, const struct reply *r)
{
    (void)place;
    if (client_outcome(c, r) != HISTORY_OK)
        abandon_round(c);
    else if (tag == TAG_READ)
        on_read(c, r);
    else if (tag == TAG_WRITE)
        on_written(c);
}

const struct workload workload_ordered = {.name = "ordered",
                                          .state_bytes = sizeof(struct state),
                                          .choose_db = choose_db,
                                          .turn = turn,
                                          .reply = reply,
                                          .lost = abandon_round};
