/* Transactions over a few lists and registers in different partitions. Each element and each value is written once, so that what clients
 * read tells in which order all transactions happened (check/transactions.c). */
#include "verify/sim/workload/table.h"

#include "verify/sim/churn.h"

#include <stdio.h>

#define LISTS         5
#define REGISTERS     4
#define STEPS_MAX     4
#define KEY_LIFE      (2 * NANOS_SEC) /* then others: whole lists are read */
#define SWITCH_ONE_IN 40

enum {
    TAG_QUEUED,
    TAG_EXEC,  /* an operation for each element */
    TAG_ALONE, /* one operation */
    TAG_ALL,   /* likewise, or one answer to all */
    TAG_WATCHED,
    TAG_VALUES,
    TAG_BEGUN, /* Q.TXN */
    TAG_SEEN,
    TAG_OWN_WRITE,
    TAG_COMMITTED,
    TAG_LEFT,
};

struct appends {
    u64 transactions;
    u32 count;         /* of operations that the latest request has, one behind another */
    bool watches;      /* two registers; */
    u32 name, read[2]; /* the transaction that read them: it may go on */
    bool knows;
    struct { /* Q.TXN: a list and a register, and what they were */
        bool thinks, is_lost, locks;
        i64 age; /* of a try that was lost; 0: there was none */
        u32 keys[2], results[2], count, value;
    } txn;
};

static u32 any_key(struct client *c, char type, u64 of)
{
    return client_key(c, "k%u:a%c%llu:%llu", c->db, type,
                      (unsigned long long)prng_below(&c->chance, of),
                      (unsigned long long)(client_now(c) / KEY_LIFE));
}

static u32 new_transaction(struct client *c)
{
    struct appends *a = c->state;
    a->count = 0;
    return client_key(c, "%u.%llu", c->number, (unsigned long long)++a->transactions);
}

/* An operation of the request that comes next. */
static u32 add_op(struct client *c, enum history_op op, u32 key, u32 value, u32 transaction)
{
    struct appends *a = c->state;
    u32 place = client_op(c, op, key, value, HISTORY_NULL);
    history_set_transaction(client_history(c), place, transaction);
    a->count++;
    return place;
}

static u32 step_of_list(struct client *c, bool appends, u32 transaction, u32 tag)
{
    u32 key = any_key(c, 'l', LISTS), element, place;

    if (appends) {
        element = client_unique_padded(c, 0);
        u32 command = client_key(c, "RPUSH %.*s", STR_ARG(client_text(c, element)));
        place = add_op(c, HISTORY_COMMAND, key, command, transaction);
        CLIENT_SEND(c, tag, place, STR("RPUSH"), client_text(c, key), client_text(c, element));
    } else {
        place = add_op(c, HISTORY_COMMAND, key, client_key(c, "LRANGE 0 -1"), transaction);
        CLIENT_SEND(c, tag, place, STR("LRANGE"), client_text(c, key), STR("0"), STR("-1"));
    }
    return place;
}

static void many(struct client *c, bool may_write)
{
    u32 transaction = new_transaction(c), first = NO_PLACE;

    CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("MULTI"));
    for (u64 steps = prng_between(&c->chance, 2, STEPS_MAX); steps > 0; steps--) {
        u32 place = step_of_list(c, may_write && chance_one_in(&c->chance, 2), transaction,
                                 TAG_QUEUED);
        if (first == NO_PLACE) first = place;
    }
    CLIENT_SEND(c, TAG_EXEC, first, STR("EXEC"));
}

static void two_registers(struct client *c, u32 keys[2])
{
    keys[0] = any_key(c, 'r', REGISTERS);
    do keys[1] = any_key(c, 'r', REGISTERS);
    while (keys[1] == keys[0]);
}

static void set_all(struct client *c)
{
    u32 transaction = new_transaction(c), keys[2], values[2], places[2];

    two_registers(c, keys);
    for (u32 i = 0; i < 2; i++) {
        values[i] = client_unique_padded(c, 0);
        places[i] = add_op(c, HISTORY_SET, keys[i], values[i], transaction);
    }
    CLIENT_SEND(c, TAG_ALL, places[0], STR("MSET"), client_text(c, keys[0]),
                client_text(c, values[0]), client_text(c, keys[1]), client_text(c, values[1]));
}

/* Read two registers at one moment; with `writes` set one or both of them then, if nobody else did so in between. */
static void look(struct client *c, bool writes)
{
    struct appends *a = c->state;
    u32 places[2];

    a->name = new_transaction(c);
    two_registers(c, a->read);
    if (writes)
        CLIENT_SEND(c, TAG_WATCHED, NO_PLACE, STR("WATCH"), client_text(c, a->read[0]),
                    client_text(c, a->read[1]));
    for (u32 i = 0; i < 2; i++)
        places[i] = add_op(c, HISTORY_GET, a->read[i], HISTORY_NULL, a->name);
    CLIENT_SEND(c, TAG_VALUES, places[0], STR("MGET"), client_text(c, a->read[0]),
                client_text(c, a->read[1]));
}

static void snapshot(struct client *c)
{
    u32 transaction = new_transaction(c), count = (u32)prng_between(&c->chance, 2, STEPS_MAX),
        first = NO_PLACE;
    str argv[1 + STEPS_MAX] = {STR("Q.SNAPSHOT")};

    for (u32 i = 0; i < count; i++) {
        bool is_list = prng_below(&c->chance, 3);
        u32 key = any_key(c, is_list ? 'l' : 'r', is_list ? LISTS : REGISTERS);
        u32 place = is_list
                        ? add_op(c, HISTORY_COMMAND, key, client_key(c, "LRANGE 0 -1"), transaction)
                        : add_op(c, HISTORY_GET, key, HISTORY_NULL, transaction);
        if (first == NO_PLACE) first = place;
    }
    for (u32 i = 0; i < count; i++)
        argv[1 + i] = client_text(
            c, client_history(c)->items[first + i].key); /* no new text moves them now */
    client_send(c, TAG_ALL, first, 1 + count, argv);
}

static void write_what_was_read(struct client *c)
{
    struct appends *a = c->state;
    u32 first = NO_PLACE, from = (u32)prng_below(&c->chance, 3), count = from == 2 ? 2 : 1;

    a->knows = false;
    a->count = 0;
    CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("MULTI"));
    for (u32 i = 0; i < count; i++) {
        u32 key = a->read[(from + i) % 2], value = client_unique_padded(c, 0);
        u32 place = add_op(c, HISTORY_SET, key, value, a->name);
        if (first == NO_PLACE) first = place;
        CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("SET"), client_text(c, key),
                    client_text(c, value));
    }
    CLIENT_SEND(c, TAG_EXEC, first, STR("EXEC"));
}

/* With Q.TXN: read a list and a register, */
static void begin(struct client *c)
{
    struct appends *a = c->state;
    char age[24];

    a->txn.is_lost = false;
    a->txn.count = 0;
    a->txn.keys[0] = any_key(c, 'l', LISTS);
    a->txn.keys[1] = any_key(c, 'r', REGISTERS);
    snprintf(age, sizeof age, "%lld", (long long)a->txn.age);
    a->txn.locks = chance_one_in(&c->chance, 2);
    str argv[7] = {STR("Q.TXN"), STR("BEGIN"), STR("AGE"), str_of(age)};
    u32 argc = a->txn.age ? 4 : 2;
    if (a->txn.locks) {
        argv[argc++] = STR("LOCKING");
        argv[argc++] = STR("MS");
        argv[argc++] = STR("1000");
    }
    client_send(c, TAG_BEGUN, NO_PLACE, argc, argv);
    CLIENT_SEND(c, TAG_SEEN, NO_PLACE, STR("LRANGE"), client_text(c, a->txn.keys[0]), STR("0"),
                STR("-1"));
    CLIENT_SEND(c, TAG_SEEN, NO_PLACE, STR("GET"), client_text(c, a->txn.keys[1]));
}

/* and when both are there append to a list, and set the register. All of it counts as of the moment of COMMIT. */
static void commit(struct client *c)
{
    struct appends *a = c->state;
    u32 transaction = new_transaction(c), element = client_unique_padded(c, 0),
        value = client_unique_padded(c, 0);
    u32 list = any_key(c, 'l', LISTS), set = a->txn.keys[1];

    a->txn.thinks = false;
    u32 command = client_key(c, "RPUSH %.*s", STR_ARG(client_text(c, element)));
    u32 first = add_op(c, HISTORY_COMMAND, a->txn.keys[0], client_key(c, "LRANGE 0 -1"),
                       transaction);
    add_op(c, HISTORY_GET, set, HISTORY_NULL, transaction);
    add_op(c, HISTORY_COMMAND, list, command, transaction);
    add_op(c, HISTORY_SET, set, value, transaction);
    CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("RPUSH"), client_text(c, list),
                client_text(c, element));
    CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("SET"), client_text(c, set), client_text(c, value));
    a->txn.value = value;
    if (a->txn.locks) CLIENT_SEND(c, TAG_OWN_WRITE, NO_PLACE, STR("GET"), client_text(c, set));
    CLIENT_SEND(c, TAG_COMMITTED, first, STR("Q.TXN"), STR("COMMIT"));
}

static void note_seen(struct client *c, const struct reply *r)
{
    struct appends *a = c->state;

    a->txn.is_lost |= client_outcome(c, r) != HISTORY_OK;
    if (!a->txn.is_lost) a->txn.results[a->txn.count] = client_result(c, r);
    if (++a->txn.count < 2) return;
    a->txn.thinks = !a->txn.is_lost;
    if (a->txn.is_lost) CLIENT_SEND(c, TAG_LEFT, NO_PLACE, STR("Q.TXN"), STR("ABORT"));
}

static void note_committed(struct client *c, u32 place, const struct reply *r)
{
    struct appends *a = c->state;
    enum history_outcome outcome = client_outcome(c, r);
    bool is_done = r->kind == REPLY_ARRAY && r->count == 2;

    if (outcome == HISTORY_OK && !is_done) {
        world_violation(c->host->world, "client %u: COMMIT of two writes answered no array of two",
                        c->number);
        return;
    }
    for (u32 i = 0; i < 4; i++) {
        u32 result = !is_done ? HISTORY_NULL
                     : i < 2  ? a->txn.results[i]
                              : client_result(c, &r->items[i - 2]);
        history_close(client_history(c), place + i, outcome, result, client_now(c));
    }
    if (is_done) a->txn.age = 0;
}

static void turn(struct client *c)
{
    struct appends *a = c->state;
    u64 dice = prng_below(&c->chance, 100);

    a->count = 0;
    if (a->knows)
        write_what_was_read(c);
    else if (a->txn.thinks)
        commit(c);
    else if (!c->db || chance_one_in(&c->chance, SWITCH_ONE_IN))
        client_hang_up(c); /* and choose anew */
    else if (dice < 45)
        many(c, true);
    else if (dice < 53)
        many(c, false);
    else if (dice < 60)
        snapshot(c);
    else if (dice < 70)
        step_of_list(c, dice < 65, HISTORY_NULL, TAG_ALONE);
    else if (dice < 78)
        set_all(c);
    else if (dice < 86)
        begin(c);
    else
        look(c, dice < 95);
}

static void close_refused(struct client *c, u32 place)
{
    const struct appends *a = c->state;
    for (u32 i = 0; i < a->count; i++)
        history_close(client_history(c), place + i, HISTORY_FAILED, HISTORY_NULL, client_now(c));
}

static void close_all(struct client *c, u32 place, const struct reply *r)
{
    const struct appends *a = c->state;
    bool is_array = r->kind == REPLY_ARRAY;

    if (is_array && r->count != a->count) {
        world_violation(c->host->world,
                        "client %u asked for %u things at once, and was answered %u", c->number,
                        a->count, r->count);
        return;
    }
    for (u32 i = 0; i < a->count; i++) client_close_op(c, place + i, is_array ? &r->items[i] : r);
}

static void reply(struct client *c, u32 tag, u32 place, const struct reply *r)
{
    struct appends *a = c->state;

    if (reply_is_error(r, "ERR") &&
        churn_drops(c->host->world, c->db)) { /* it was dropped: not done */
        if (place != NO_PLACE) close_refused(c, place);
        client_hang_up(c);
    } else if (tag == TAG_QUEUED || tag == TAG_LEFT) {
        a->txn.is_lost |= client_outcome(c, r) != HISTORY_OK;
    } else if (tag == TAG_OWN_WRITE) {
        if (client_outcome(c, r) == HISTORY_OK && !a->txn.is_lost &&
            client_result(c, r) != a->txn.value)
            world_violation(c->host->world, "client %u does not read its transaction's write",
                            c->number);
    } else if (tag == TAG_BEGUN) {
        if (r->kind == REPLY_INTEGER)
            a->txn.age = r->integer;
        else
            client_hang_up(c); /* what follows would be done alone */
    } else if (tag == TAG_SEEN) {
        note_seen(c, r);
    } else if (tag == TAG_COMMITTED) {
        note_committed(c, place, r);
    } else if (tag == TAG_WATCHED) {
        a->watches = client_outcome(c, r) == HISTORY_OK;
    } else if (tag == TAG_EXEC &&
               r->kind == REPLY_NULL) { /* somebody else wrote what it had read */
        close_refused(c, place);
    } else if (tag == TAG_ALONE) {
        client_close_op(c, place, r);
    } else {
        close_all(c, place, r);
    }
    if (tag == TAG_VALUES) {
        a->knows = a->watches && r->kind == REPLY_ARRAY;
        if (a->watches && !a->knows) client_hang_up(c); /* it watches something */
        a->watches = false;
    }
}

static void lost(struct client *c)
{
    struct appends *a = c->state;
    a->knows = a->watches = a->txn.thinks = false; /* WATCH and Q.TXN are the connection's */
}

/* Lists: "k17:al3:12". */
static bool has_key(str key)
{
    const u8 *colon = key.len ? memchr(key.at, ':', key.len) : NULL;
    return client_db_of_key(key) && colon && colon + 3 < key.at + key.len && colon[1] == 'a' &&
           colon[2] == 'l';
}

static void audit(struct client *c, u32 tag, u32 key)
{
    u32 place = client_op(c, HISTORY_COMMAND, key, client_key(c, "LRANGE 0 -1"), HISTORY_NULL);
    CLIENT_SEND(c, tag, place, STR("LRANGE"), client_text(c, key), STR("0"), STR("-1"));
}

const struct workload workload_appends = {.name = "appends",
                                          .state_bytes = sizeof(struct appends),
                                          .choose_db = client_choose_keyspace,
                                          .turn = turn,
                                          .reply = reply,
                                          .lost = lost,
                                          .has_key = has_key,
                                          .audit = audit};
