/* Each client writes numbers to keys of its own, and reads them from its own subscription. It
 * also acknowledges and restarts the subscriptions of the other clients. An odd client reads with
 * ONGAP FAIL, and an even client under the name of a link.
 *
 * A reader gets every acknowledged write, or TOOLATE. A reader gets no TOOLATE unless another client
 * has moved the subscription. No client may move the subscription of a consumer. */
#include "verify/sim/workload/table.h"

#include "model/kv/redis/changes.h"
#include "verify/sim/reserved_keyspaces.h"

enum { WRITES_MAX = 8192, WRITES_AT_ONCE = 3, KEYS = 6 };
enum request { SUBSCRIBE, WRITE, BARRIER, FETCH, OWN_ACK, FOREIGN_MOVE, CONSUMER_MOVE };

struct state {
    bool is_subscribed, was_moved, must_fetch;
    u32 written, restarts;
    bool is_owed[WRITES_MAX];     /* acknowledged, and neither fetched nor excused by TOOLATE */
    struct change_place position; /* zero: the reader has none, and is owed nothing */
    struct change_place barrier;
    u32 barrier_writes; /* the writes before the barrier; 0: no barrier is awaited */
};

static bool is_link(const struct client *c) { return c->number % 2 == 0; }

#define NAME_OF(c) PRINT("%s%u", is_link(c) ? "link:" : "reader:", (c)->number)

/* ---- Requests ---- */

static void send_writes(struct client *c)
{
    struct state *s = c->state;

    for (u32 i = 0; i < WRITES_AT_ONCE && s->written < WRITES_MAX; i++, s->written++)
        CLIENT_SEND(c, WRITE, s->written, STR("SET"),
                    PRINT("key:%u:%u", (u32)prng_below(&c->chance, KEYS), c->number),
                    PRINT("%u", s->written));
}

static void send_fetch(struct client *c)
{
    struct state *s = c->state;
    char text[CHANGE_PLACE_TEXT];
    const str words[] = {STR("Q.FEED"), STR("FETCH"),
                         NAME_OF(c),    change_place_print(&s->position, text),
                         STR("COUNT"),  PRINT("%u", (u32)prng_between(&c->chance, 1, 40)),
                         STR("ONGAP"),  STR("FAIL")};

    s->must_fetch = false;
    client_send(c, FETCH, NO_PLACE, is_link(c) ? 6 : 8, words);
}

/* NULL: this is the only client. */
static struct client *next_reader(const struct client *c)
{
    const struct world *w = c->host->world;

    for (u32 i = 0; i < w->client_count; i++) {
        struct client *other = w->clients[(c->number + i) % w->client_count];
        if (other != c && other->workload == c->workload) return other;
    }
    return NULL;
}

/* The victim's next fetch follows at once, and so often overlaps the move. */
static void send_foreign_move(struct client *c, struct client *victim)
{
    struct state *theirs = victim->state;

    theirs->was_moved = theirs->must_fetch = true;
    if (chance_one_in(&c->chance, 2))
        CLIENT_SEND(c, FOREIGN_MOVE, NO_PLACE, STR("Q.FEED"), STR("ACK"), NAME_OF(victim),
                    STR("18446744073709551615-0-0"));
    else
        CLIENT_SEND(c, FOREIGN_MOVE, NO_PLACE, STR("Q.FEED"), STR("BACKFILL"), NAME_OF(victim),
                    PRINT("%u", ++theirs->restarts), STR("RESTART"));
    victim->next_at = client_now(victim);
    host_turn_by(victim->host, c->host->world->now + prng_below(&c->chance, 4 * NANOS_MS));
}

static void send_next(struct client *c)
{
    const struct state *s = c->state;
    struct client *victim = next_reader(c);
    bool can_hide_writes = victim && ((const struct state *)victim->state)->barrier_writes;
    u64 choice = prng_below(&c->chance, 100);
    char text[CHANGE_PLACE_TEXT];

    if (!s->is_subscribed)
        CLIENT_SEND(c, SUBSCRIBE, NO_PLACE, STR("Q.FEED"), STR("SUBSCRIBE"), NAME_OF(c),
                    STR("key:"));
    else if (!s->position.hlc || s->must_fetch || choice < 35 || (choice >= 81 && !can_hide_writes))
        send_fetch(c);
    else if (choice < 75)
        send_writes(c);
    else if (choice < 80)
        CLIENT_SEND(c, OWN_ACK, NO_PLACE, STR("Q.FEED"), STR("ACK"), NAME_OF(c),
                    change_place_print(&s->position, text));
    else if (choice < 81)
        CLIENT_SEND(c, CONSUMER_MOVE, NO_PLACE, STR("Q.FEED"), STR("ACK"), STR("consumer:1"),
                    STR("0"));
    else
        send_foreign_move(c, victim);
}

static void turn(struct client *c)
{
    if (chance_one_in(&c->chance, 100))
        client_hang_up(c); /* and choose another node */
    else
        client_send_in(c, reserved_keyspace_id(c->host->world, SUBSCRIPTIONS_SOURCE), send_next);
}

/* ---- Replies ---- */

static void take_position(struct client *c, str text, struct change_place *out)
{
    if (!change_place_parse(text, out))
        world_violation(c->host->world, "client %u got a malformed position", c->number);
}

static void take_change(struct client *c, const struct reply *change)
{
    struct state *s = c->state;
    str writer = change->items[2].text;
    i64 number;

    writer = str_from(writer.at + strlen("key:0:"), writer.len - strlen("key:0:"));
    if (str_equal(writer, PRINT("%u", c->number)) &&
        str_to_i64(change->items[4].items[2].text, &number))
        s->is_owed[number] = false;
}

static void on_fetched(struct client *c, const struct reply *r)
{
    struct state *s = c->state;

    take_position(c, r->items[0].text, &s->position);
    for (u32 i = 0; i < r->items[1].count; i++) take_change(c, &r->items[1].items[i]);
    if (change_place_compare(&s->position, &s->barrier) < 0) return;
    for (u32 i = 0; i < s->barrier_writes; i++)
        if (s->is_owed[i])
            world_violation(c->host->world, "client %u got neither its write %u nor TOOLATE",
                            c->number, i);
    s->barrier_writes = 0;
}

static void on_gap(struct client *c)
{
    struct state *s = c->state;

    if (!s->was_moved && !client_may_read_old(c, c->answered.sent_at))
        world_violation(c->host->world, "client %u got TOOLATE without a cause", c->number);
    memset(s->is_owed, 0, sizeof s->is_owed);
    s->barrier_writes = 0;
    s->position = (struct change_place){0};
}

static void reply(struct client *c, u32 tag, u32 place, const struct reply *r)
{
    struct state *s = c->state;
    bool may_be_old = client_may_read_old(c, c->answered.sent_at);

    if (tag == CONSUMER_MOVE && reply_is_error(r, "ERR")) return;
    if (tag != CONSUMER_MOVE && may_be_old && reply_is_error(r, "NOFEED")) return;
    if (tag == FETCH && reply_is_error(r, "TOOLATE")) {
        on_gap(c);
        return;
    }
    if (client_outcome(c, r) != HISTORY_OK) return;
    if (tag == SUBSCRIBE) s->is_subscribed = true;
    if (tag == WRITE) s->is_owed[place] = true;
    if (tag == WRITE && !c->pending_count)
        CLIENT_SEND(c, BARRIER, NO_PLACE, STR("Q.FEED"), STR("BARRIER"), NAME_OF(c));
    if (tag == FETCH && may_be_old) s->barrier_writes = 0;
    if (tag == FETCH) on_fetched(c, r);
    if (tag == BARRIER && !may_be_old) {
        take_position(c, r->text, &s->barrier);
        s->barrier_writes = s->written;
    }
}

const struct workload workload_subscriptions = {
    .name = "subscriptions", .state_bytes = sizeof(struct state), .turn = turn, .reply = reply};
