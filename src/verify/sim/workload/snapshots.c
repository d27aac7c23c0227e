/* The reads that `quorate sql` makes for SELECT sum(balance), while all clients transfer money between
 * the same accounts and rename them.
 *
 * A statement takes a timestamp from TIME. It reads the accounts at that timestamp twice: by SCAN and
 * HGET, and from an index by FT.SEARCH with AFTER. Pages are small, and each may go to another node.
 * Both reads must agree, and have the sum 0. cli/sim/statements.c runs real statements beside them. */
#include "verify/sim/workload/table.h"

#include "model/core/core.h"
#include "verify/sim/churn.h"
#include "verify/sim/reserved_keyspaces.h"

enum { ACCOUNTS = 10, AMOUNT_MAX = 100 };
#define PREFIX "account:"

enum request { TIME, SCAN, FETCH, SEARCH, DEFINE, WRITE, TAG_QUEUED };

struct table {
    u32 accounts; /* a bit for each */
    i64 balances[ACCOUNTS];
};

struct state {
    bool lacks_index;

    /* The statement. */
    enum request next; /* TIME begins a statement */
    char timestamp[CLIENT_TEXT_BYTES], cursor[CLIENT_TEXT_BYTES];
    u32 unfetched; /* a bit for each account that SCAN has returned */
    struct table scanned, searched;
};

static u32 any_account(struct client *c) { return (u32)prng_below(&c->chance, ACCOUNTS); }

/* ---- Writes. The sum stays 0 whatever their outcome ---- */

static void send_define(struct client *c)
{
    ((struct state *)c->state)->lacks_index = false;
    CLIENT_SEND(c, DEFINE, NO_PLACE, STR("FT.CREATE"), STR("accounts"), STR("PREFIX"), STR("1"),
                STR(PREFIX), STR("SCHEMA"), STR("balance"), STR("NUMERIC"));
}

/* Closes an account, so that its name is free for a later rename. */
static const char close_script[] = "local balance = redis.call('HGET', KEYS[1], 'balance')\n"
                                   "if not balance or KEYS[1] == KEYS[2] then return end\n"
                                   "redis.call('DEL', KEYS[1])\n"
                                   "redis.call('HINCRBY', KEYS[2], 'balance', balance)";

static void send_write(struct client *c)
{
    u32 amount = (u32)prng_between(&c->chance, 1, AMOUNT_MAX);
    u64 dice = prng_below(&c->chance, 100);
    str from = PRINT(PREFIX "%u", any_account(c)), to = PRINT(PREFIX "%u", any_account(c));

    if (dice < 25) {
        CLIENT_SEND(c, WRITE, NO_PLACE, STR("RENAMENX"), from, to);
    } else if (dice < 50) {
        CLIENT_SEND(c, WRITE, NO_PLACE, STR("EVAL"), STR(close_script), STR("2"), from, to);
    } else {
        CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("MULTI"));
        CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("HINCRBY"), from, STR("balance"),
                    PRINT("-%u", amount));
        CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("HINCRBY"), to, STR("balance"),
                    PRINT("%u", amount));
        CLIENT_SEND(c, WRITE, NO_PLACE, STR("EXEC"));
    }
}

/* ---- A statement ---- */

static void report(struct client *c, const char *problem)
{
    world_violation(c->host->world, "client %u: the snapshot at %s %s", c->number,
                    ((struct state *)c->state)->timestamp, problem);
}

static u32 account_of(str key) { return (u32)(key.at[key.len - 1] - '0') % ACCOUNTS; }

static u32 add_account(struct client *c, struct table *t, str key)
{
    u32 account = account_of(key);

    if (t->accounts & BIT(account)) report(c, "has an account twice");
    t->accounts |= BIT(account);
    return account;
}

static void take_balance(struct client *c, const struct reply *r, i64 *balance)
{
    if (r->kind != REPLY_BULK || !str_to_i64(r->text, balance))
        report(c, "lists an account that it does not have");
}

static void send_time(struct client *c) { CLIENT_SEND(c, TIME, NO_PLACE, STR("TIME")); }

static void on_time(struct client *c, const struct reply *r)
{
    struct state *s = c->state;
    i64 us = 0;

    *s = (struct state){.next = SCAN, .cursor = "0"};
    (void)str_to_i64(r->items[1].text, &us);
    client_print(s->timestamp, "ts:%.*s.%06lld", STR_ARG(r->items[0].text), (long long)us);
}

static void send_scan(struct client *c)
{
    const struct state *s = c->state;

    CLIENT_SEND(c, SCAN, NO_PLACE, STR("AT"), str_of(s->timestamp), STR("SCAN"), str_of(s->cursor),
                STR("COUNT"), PRINT("%u", (u32)prng_between(&c->chance, 1, ACCOUNTS)), STR("TYPE"),
                STR("hash"));
}

static void continue_scan(struct state *s)
{
    s->next = s->unfetched ? FETCH : strcmp(s->cursor, "0") != 0 ? SCAN : SEARCH;
}

/* SCAN may, after a split or a merge of ranges. */
static bool may_repeat_keys(const struct client *c)
{
    const struct core *map = churn_map(c->host->world);
    const struct core_keyspace *k = map ? core_keyspace(map, c->db) : NULL;

    return !k || k->parts[0]->is_range;
}

static void on_scan(struct client *c, const struct reply *r)
{
    struct state *s = c->state;

    client_print(s->cursor, "%.*s", STR_ARG(r->items[0].text));
    for (u32 i = 0; i < r->items[1].count; i++) {
        str key = r->items[1].items[i].text;
        if (may_repeat_keys(c) && s->scanned.accounts & BIT(account_of(key))) continue;
        s->unfetched |= BIT(add_account(c, &s->scanned, key));
    }
    continue_scan(s);
}

static void send_fetch(struct client *c)
{
    const struct state *s = c->state;

    CLIENT_SEND(c, FETCH, NO_PLACE, STR("AT"), str_of(s->timestamp), STR("HGET"),
                PRINT(PREFIX "%d", __builtin_ctz(s->unfetched)), STR("balance"));
}

static void on_fetch(struct client *c, const struct reply *r)
{
    struct state *s = c->state;

    take_balance(c, r, &s->scanned.balances[__builtin_ctz(s->unfetched)]);
    s->unfetched &= s->unfetched - 1;
    continue_scan(s);
}

static void send_search(struct client *c)
{
    const struct state *s = c->state;
    u32 found = s->searched.accounts;
    const str words[] = {STR("AT"),
                         str_of(s->timestamp),
                         STR("FT.SEARCH"),
                         STR("accounts"),
                         STR("@balance:[-inf +inf]"),
                         STR("LIMIT"),
                         STR("0"),
                         PRINT("%u", (u32)prng_between(&c->chance, 1, ACCOUNTS)),
                         STR("AFTER"),
                         PRINT(PREFIX "%d", 31 - __builtin_clz(found | 1))};

    client_send(c, SEARCH, NO_PLACE, (u32)ARRAY_LEN(words) - (found ? 0 : 2), words);
}

static void end_statement(struct client *c)
{
    struct state *s = c->state;
    bool agree = s->scanned.accounts == s->searched.accounts;
    i64 sum = 0;

    for (u32 i = 0; i < ACCOUNTS; i++) {
        sum += s->scanned.balances[i];
        agree &= s->scanned.balances[i] == s->searched.balances[i];
    }
    world_say(c->host->world, c->host, "the snapshot at %s has the accounts %#x", s->timestamp,
              s->scanned.accounts);
    if (sum) report(c, "has part of a transfer");
    if (!agree) report(c, "differs between SCAN and the index");
    s->next = TIME;
}

/* The first element counts the matches after AFTER. */
static void on_search(struct client *c, const struct reply *r)
{
    struct state *s = c->state;

    for (u32 i = 1; i + 1 < r->count; i += 2)
        take_balance(c, &r->items[i + 1].items[1],
                     &s->searched.balances[add_account(c, &s->searched, r->items[i].text)]);
    if (r->items[0].integer == r->count / 2) end_statement(c);
}

/* ---- Requests ---- */

static const struct {
    void (*send)(struct client *c);
    void (*on_success)(struct client *c, const struct reply *r);
} requests[] = {
    [DEFINE] = {send_define, NULL},   [WRITE] = {send_write, NULL},
    [TIME] = {send_time, on_time},    [SCAN] = {send_scan, on_scan},
    [FETCH] = {send_fetch, on_fetch}, [SEARCH] = {send_search, on_search},
    [TAG_QUEUED] = {NULL, NULL},
};

static void turn(struct client *c)
{
    const struct state *s = c->state;
    enum request request = s->lacks_index ? DEFINE : chance_one_in(&c->chance, 3) ? WRITE : s->next;

    if (chance_one_in(&c->chance, 30))
        client_hang_up(c); /* and go on at another node */
    else
        client_send_in(c, reserved_keyspace_id(c->host->world, SNAPSHOTS_ACCOUNTS),
                       requests[request].send);
}

/* LEVEL: the node that answered TIME had a wrong clock. */
static void reply(struct client *c, u32 tag, u32 place, const struct reply *r)
{
    struct state *s = c->state;

    (void)place;
    if (r->kind != REPLY_ERROR) {
        if (requests[tag].on_success) requests[tag].on_success(c, r);
    } else if (str_begins(r->text, STR("ERR accounts: no such index"))) {
        s->lacks_index = true;
    } else if (reply_is_error(r, "LEVEL") || reply_is_error(r, "NOHISTORY")) {
        s->next = TIME;
    } else if (tag != DEFINE && !str_equal(r->text, STR("ERR no such key"))) {
        (void)client_outcome(c, r);
    }
}

const struct workload workload_snapshots = {
    .name = "snapshots", .state_bytes = sizeof(struct state), .turn = turn, .reply = reply};
