/* Counters, texts, sets and hashes in keyspaces that always take writes: what came of them sides.c remembers, by the number that each
 * write ends with. */
#include "verify/sim/workload/table.h"

#include "verify/sim/churn.h"
#include "verify/sim/sides.h"

#include <stdio.h>

#define KEYS     3 /* of each type; the first is never deleted */
#define ELEMENTS 6
#define WORD     48
#define READ     (1u << 30)      /* in a tag: the read of this number */
#define NOTE     (1u << 29)      /* the read of the note */
#define TTL      (1u << 28)      /* a write to a key with a TTL */
#define PERIOD   (2 * NANOS_SEC) /* of a session or a rate limiter */

struct carts {
    i64 counter,
        set; /* what this connection has seen of the first ones: itself, or what they had come to for who wrote the note */
};

/* All that a command names is in one partition. */
static void name_key(struct client *c, char type, u32 key, char out[WORD])
{
    snprintf(out, WORD, "{%u:%c%u}", c->db, type, key);
}

static void send(struct client *c, const char *command, const char *key, const char *element,
                 const char *number, u32 id)
{
    const str words[] = {str_of(command), str_of(key), str_of(element ? element : number),
                         str_of(number)};
    client_send(c, id, NO_PLACE, element ? 4 : 3, words);
}

static void remove_key(struct client *c, char type)
{
    char key[WORD], beside[WORD + 12];
    u32 id = sides_ask(c->host->world, c->db);

    name_key(c, type, 1 + (u32)prng_below(&c->chance, KEYS - 1), key);
    snprintf(beside, sizeof beside, "%s%u", key, id); /* a key that never was */
    send(c, "DEL", key, NULL, beside, id);
}

static void change(struct client *c, char type)
{
    static const char *const commands[][3] = {
        {"INCRBY", "INCRBY", "SET"}, {"SADD", "SADD", "SREM"}, {"HINCRBY", "HSET", "HDEL"}};
    char key[WORD], element[16], number[16];
    u32 which = type == 'n' ? 0 : type == 's' ? 1 : 2, at = (u32)prng_below(&c->chance, KEYS);
    u32 how = (u32)prng_below(&c->chance,
                              which == 0 && at == 0 ? 2 : 3); /* the first counter only counts */
    u32 id = sides_ask(c->host->world, c->db);

    name_key(c, type, at, key);
    snprintf(element, sizeof element, "e%u", (u32)prng_below(&c->chance, ELEMENTS));
    snprintf(number, sizeof number, "%u", id);
    if (type == 'n' && at == 0) sides_adds(c->host->world, id, c->db);
    if (type == 's' && at == 0 && how < 2) sides_adds(c->host->world, id, c->db | SIDES_SET);
    send(c, commands[which][how], key, which ? element : NULL, number, id);
}

/* A text, in which somebody writes what he has seen of the counter: his number tells it. */
static void write_note(struct client *c)
{
    char key[WORD], number[16];
    u32 id = sides_ask(c->host->world, c->db);

    name_key(c, 't', 0, key);
    snprintf(number, sizeof number, "%u", id);
    CLIENT_SEND(c, id, NO_PLACE, STR("SET"), str_of(key), str_of(number));
}

static void read_note(struct client *c)
{
    char key[WORD];

    name_key(c, 't', 0, key);
    CLIENT_SEND(c, NOTE, NO_PLACE, STR("GET"), str_of(key));
}

/* `which` is 0 or SIDES_SET. In a swarm, a third of the reads bound their age. */
static void read_sum(struct client *c, const char *command, const char *key, u32 which, i64 seen)
{
    bool is_bounded = c->host->world->swarm && chance_one_in(&c->chance, 3);
    u32 tag = READ | sides_look_at(c->host->world, c->db | which, seen, is_bounded);

    if (is_bounded)
        CLIENT_SEND(c, tag, NO_PLACE, STR("AT"),
                    str_of(chance_one_in(&c->chance, 2) ? "follower" : "stale:1"), str_of(command),
                    str_of(key));
    else
        CLIENT_SEND(c, tag, NO_PLACE, str_of(command), str_of(key));
}

static void read_counter(struct client *c)
{
    const struct carts *its = c->state;
    char key[WORD];

    name_key(c, 'n', 0, key);
    read_sum(c, "GET", key, 0, its->counter);
}

static void read_set(struct client *c)
{
    const struct carts *its = c->state;
    char key[WORD];

    name_key(c, 's', 0, key);
    read_sum(c, "SMEMBERS", key, SIDES_SET, its->set);
}

/* The key of this period gets short TTLs, and the session of the period before is made permanent. Writes go on to keys of earlier periods. */
static void write_with_ttl(struct client *c)
{
    bool is_session = chance_one_in(&c->chance, 2);
    u64 age = prng_below(&c->chance, 4), period = c->host->world->now / PERIOD + 3 - age;
    char key[WORD], number[24];

    snprintf(key, sizeof key, "%s%u:%llu", is_session ? SIDES_SESSION : SIDES_LIMITER, c->db,
             (unsigned long long)period);
    snprintf(number, sizeof number, "%u", (u32)prng_between(&c->chance, 1, 1000000000));
    CLIENT_SEND(c, TTL, NO_PLACE, is_session ? STR("SADD") : STR("INCRBY"), str_of(key),
                str_of(number));
    if (age == 0)
        CLIENT_SEND(c, TTL, NO_PLACE, STR("PEXPIRE"), str_of(key),
                    is_session ? STR("1500") : STR("500"));
    if (age == 1 && is_session) CLIENT_SEND(c, TTL, NO_PLACE, STR("PERSIST"), str_of(key));
}

static void turn(struct client *c)
{
    static const char types[] = "nsh";
    u32 count = 1 + (chance_one_in(&c->chance, 8) ? (u32)prng_below(&c->chance, 8)
                                                  : 0); /* some at once */

    if (!c->db || chance_one_in(&c->chance, 100)) {
        client_hang_up(c); /* and choose anew */
        return;
    }
    for (u32 i = 0; i < count; i++) {
        char type = types[prng_below(&c->chance, 3)];
        if (chance_one_in(&c->chance, 5))
            read_counter(c);
        else if (chance_one_in(&c->chance, 12))
            read_set(c);
        else if (chance_one_in(&c->chance, 8))
            read_note(c);
        else if (chance_one_in(&c->chance, 8))
            write_note(c);
        else if (chance_one_in(&c->chance, 5))
            write_with_ttl(c);
        else if (chance_one_in(&c->chance, 25))
            remove_key(c, type);
        else
            change(c, type);
    }
}

static void on_read(struct client *c, u32 read, const struct reply *r)
{
    struct carts *its = c->state;
    i64 sum = 0, number;

    if (client_outcome(c, r) != HISTORY_OK) return;
    if (r->kind == REPLY_ARRAY) {
        if (r->count && !r->items) return; /* too many to be shown */
        for (u32 i = 0; i < r->count; i++)
            if (str_to_i64(r->items[i].text, &number))
                sum += number; /* others are removed now and then */
        sides_saw(c->host->world, read, sum);
        if (sum > its->set) its->set = sum;
        return;
    }
    if (r->kind == REPLY_BULK && !str_to_i64(r->text, &sum))
        world_violation(c->host->world, "a counter is %.*s", STR_ARG(r->text));
    sides_saw(c->host->world, read, sum);
    if (sum > its->counter) its->counter = sum;
}

static void on_note(struct client *c, const struct reply *r)
{
    struct carts *its = c->state;
    i64 number;

    if (client_outcome(c, r) != HISTORY_OK || r->kind != REPLY_BULK ||
        !str_to_i64(r->text, &number))
        return;
    i64 counter = sides_causes_of(c->host->world, (u32)number, c->db),
        set = sides_causes_of(c->host->world, (u32)number, c->db | SIDES_SET);
    if (counter > its->counter) its->counter = counter;
    if (set > its->set) its->set = set;
}

static void lost(struct client *c) { *(struct carts *)c->state = (struct carts){0}; }

static void reply(struct client *c, u32 tag, u32 place, const struct reply *r)
{
    (void)place;
    if (reply_is_error(r, "ERR") && memmem(r->text.at, r->text.len, "dropped",
                                           7)) { /* it has joined, and its map is older: not done */
        if (!(tag & (READ | NOTE | TTL))) sides_answered(c->host->world, tag, HISTORY_FAILED);
        client_hang_up(c);
        return;
    }
    if (tag & TTL) return;
    if (tag & NOTE) {
        on_note(c, r);
        return;
    }
    if (tag & READ) {
        on_read(c, tag & ~READ, r);
        return;
    }
    enum history_outcome outcome = client_outcome(c, r);
    sides_answered(c->host->world, tag, outcome);
    struct carts *its = c->state;
    u32 to = outcome == HISTORY_OK ? sides_added_to(c->host->world, tag) : 0;
    if (to) *(to & SIDES_SET ? &its->set : &its->counter) += tag;
}

const struct workload workload_carts = {.name = "carts",
                                        .state_bytes = sizeof(struct carts),
                                        .lost = lost,
                                        .choose_db = client_choose_keyspace,
                                        .turn = turn,
                                        .reply = reply};
