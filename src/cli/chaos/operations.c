#include "cli/chaos/operations.h"

#include "runtime/env/env_real.h"

#include <stdio.h>
#include <stdlib.h>

enum { ACCOUNTS = 2 * CHAOS_PARTITIONS, AMOUNT_MAX = 100, TEXT_BYTES = 64 };

/* The hash tags a, b, c and d fall into different quarters of the slots. */
static const char *const registers[CHAOS_PARTITIONS] = {"{a}register", "{b}register", "{c}register",
                                                        "{d}register"};
static const char *const counters[CHAOS_PARTITIONS] = {"{a}counter", "{b}counter", "{c}counter",
                                                       "{d}counter"};
static const char *const accounts[ACCOUNTS] = {"{a}account1", "{a}account2", "{b}account1",
                                               "{b}account2", "{c}account1", "{c}account2",
                                               "{d}account1", "{d}account2"};

/* Drops the connection, which ends its WATCH and its MULTI. */
static void note_failure(struct chaos_actor *a)
{
    struct cli_redis *c = &a->redis;
    const struct http_place *node = c->loader.places;

    a->is_denied |= c->loader.failure == LOADER_REJECTED || c->code == RESP_ERROR_NOPERM ||
                    c->code == RESP_ERROR_NOAUTH;
    loader_reset(&c->loader);
    problem_clear(&a->problem);
    if (c->reply.len)
        problem_set(&a->problem, "%s:%u answers %s", node->host, node->port, c->problem);
    else
        problem_set(&a->problem, "%s", c->problem);
}

/* HISTORY_OK: *reply is no error, and valid until the next request. */
static enum history_outcome send_request(struct chaos_actor *a, const str *words, u32 count,
                                         struct resp_reply *reply)
{
    assert(a->redis.loader.line.is_open);
    bool ok = cli_redis_ask(&a->redis, AT_MOST_ONCE, words, count);
    *reply = (struct resp_reply){.rest = ok ? buf_str(&a->redis.reply) : STR(""), .is_bad = !ok};
    if (ok) return HISTORY_OK;
    note_failure(a);
    return resp_error_may_be_applied(resp_error_of(buf_str(&a->redis.reply))) ? HISTORY_UNKNOWN
                                                                              : HISTORY_FAILED;
}

/* One operation as a client saw it. Several steps are a transaction. */
struct record {
    enum chaos_operation operation;
    nanos invoked;
    u32 count;
    struct step {
        enum history_op op;
        enum history_outcome outcome;
        const char *key;
        char value[TEXT_BYTES], result[TEXT_BYTES]; /* empty: none */
    } steps[ACCOUNTS];
    bool has_wrong_sum;
};

/* ---- The history ---- */

void chaos_log_init(struct chaos_log *log)
{
    *log = (struct chaos_log){0};
    if (pthread_mutex_init(&log->mutex, NULL)) panic("cannot create a mutex");
    history_init(&log->history);
    findings_init(&log->findings);
}

void chaos_log_done(struct chaos_log *log)
{
    findings_done(&log->findings);
    history_done(&log->history);
    pthread_mutex_destroy(&log->mutex);
}

static u32 intern(struct history *h, const char *text)
{
    return text[0] ? history_intern(h, str_of(text)) : HISTORY_NULL;
}

static void make_unique(struct chaos_actor *a, char out[TEXT_BYTES / 2])
{
    (void)snprintf(out, TEXT_BYTES / 2, "%u.%lu", a->number, ++a->sequence);
}

/* The outcome of an operation is that of its last step. Returns whether it is OK. */
static bool log_record(struct chaos_actor *a, const struct record *r)
{
    enum history_outcome outcome = r->steps[r->count - 1].outcome;
    struct chaos_log *log = a->log;
    struct history *h = &log->history;
    char transaction[TEXT_BYTES / 2] = "";
    u32 places[ACCOUNTS];

    if (r->count > 1) make_unique(a, transaction);
    pthread_mutex_lock(&log->mutex);
    nanos returned = env_real_mono(); /* under the mutex, so the history is in this order */
    if (!a->process) a->process = ++log->processes;
    for (u32 i = 0; i < r->count; i++) {
        const struct step *s = &r->steps[i];
        u32 key = intern(h, s->key), value = intern(h, s->value);
        places[i] = history_open(h, a->process, s->op, key, value, HISTORY_NULL, r->invoked);
        if (r->count > 1) history_set_transaction(h, places[i], intern(h, transaction));
        history_close(h, places[i], s->outcome, intern(h, s->result), returned);
    }
    if (r->has_wrong_sum)
        findings_violation(&log->findings, h, places, r->count,
                           "the balances of one read of all accounts do not sum to 0");
    log->outcomes[outcome]++;
    log->successes[r->operation] += outcome == HISTORY_OK;
    pthread_mutex_unlock(&log->mutex);
    if (outcome == HISTORY_UNKNOWN) a->process = 0; /* the operation may still be running */
    return outcome == HISTORY_OK;
}

nanos chaos_longest_outage(const struct history *h, nanos from, nanos to)
{
    nanos latest[CHAOS_PARTITIONS], longest = 0;

    for (u32 p = 0; p < CHAOS_PARTITIONS; p++) latest[p] = from;
    for (const struct history_entry *e = h->items; e < h->items + h->count; e++) {
        if (e->op == HISTORY_GET || e->transaction || e->outcome != HISTORY_OK) continue;
        u32 p = (u32)(history_text(h, e->key).at[1] - 'a');
        if (e->returned <= latest[p] || e->returned > to) continue;
        longest = u64_max(longest, e->returned - latest[p]);
        latest[p] = e->returned;
    }
    for (u32 p = 0; p < CHAOS_PARTITIONS; p++) longest = u64_max(longest, to - latest[p]);
    return longest;
}

/* ---- Operations ---- */

static bool begin(struct chaos_actor *a, enum chaos_operation operation, struct record *r)
{
    if (!cli_redis_connect(&a->redis)) {
        note_failure(a);
        return false;
    }
    *r = (struct record){.operation = operation, .invoked = env_real_mono()};
    return true;
}

static struct step *add_step(struct record *r, enum history_op op, const char *key)
{
    assert(r->count < ARRAY_LEN(r->steps));
    r->steps[r->count] = (struct step){.op = op, .key = key, .outcome = HISTORY_FAILED};
    return &r->steps[r->count++];
}

/* A read without a result has no effect, so it counts as failed. */
static void take_value(struct resp_reply *reply, struct step *s)
{
    str value = resp_reply_null(reply) ? STR("") : resp_reply_string(reply);

    (void)snprintf(s->result, sizeof s->result, "%.*s", STR_ARG(value));
    s->outcome = reply->is_bad ? HISTORY_FAILED : HISTORY_OK;
}

bool chaos_write(struct chaos_actor *a, u32 partition, bool is_counter)
{
    struct record r;
    struct resp_reply reply;

    if (!begin(a, is_counter ? CHAOS_INCREMENT : CHAOS_SET, &r)) return false;
    if (is_counter) {
        struct step *s = add_step(&r, HISTORY_INCR, counters[partition]);
        s->outcome = send_request(a, (str[]){STR("INCR"), str_of(s->key)}, 2, &reply);
        if (s->outcome == HISTORY_OK)
            (void)snprintf(s->result, sizeof s->result, "%ld", resp_reply_integer(&reply));
    } else {
        struct step *s = add_step(&r, HISTORY_SET, registers[partition]);
        make_unique(a, s->value);
        s->outcome = send_request(a, (str[]){STR("SET"), str_of(s->key), str_of(s->value)}, 3,
                                  &reply);
    }
    return log_record(a, &r);
}

bool chaos_read(struct chaos_actor *a, u32 partition, bool is_counter)
{
    struct record r;
    struct resp_reply reply;

    if (!begin(a, CHAOS_READ, &r)) return false;
    struct step *s = add_step(&r, HISTORY_GET, (is_counter ? counters : registers)[partition]);
    const str words[] = {STR("AT"), STR("local"), STR("GET"), str_of(s->key)};
    u32 skipped = a->reads_locally ? 0 : 2;
    (void)send_request(a, words + skipped, 4 - skipped, &reply);
    take_value(&reply, s);
    return log_record(a, &r);
}

/* Sends a command with the keys of all steps so far. */
static bool call_with_keys(struct chaos_actor *a, const char *command, const struct record *r,
                           struct resp_reply *reply)
{
    str words[1 + ACCOUNTS] = {str_of(command)};

    for (u32 i = 0; i < r->count; i++) words[1 + i] = str_of(r->steps[i].key);
    return send_request(a, words, 1 + r->count, reply) == HISTORY_OK;
}

static bool read_accounts(struct chaos_actor *a, struct record *r)
{
    struct resp_reply reply;

    if (!call_with_keys(a, "MGET", r, &reply) || resp_reply_array(&reply) != r->count) return false;
    for (u32 i = 0; i < r->count; i++) take_value(&reply, &r->steps[i]);
    return !reply.is_bad;
}

static i64 balance_of(const struct step *read) { return strtoll(read->result, NULL, 10); }

bool chaos_audit(struct chaos_actor *a)
{
    struct record r;
    u64 sum = 0;

    if (!begin(a, CHAOS_AUDIT, &r)) return false;
    for (u32 i = 0; i < ACCOUNTS; i++) add_step(&r, HISTORY_GET, accounts[i]);
    bool is_read = read_accounts(a, &r);
    for (u32 i = 0; i < ACCOUNTS; i++) sum += (u64)balance_of(&r.steps[i]);
    r.has_wrong_sum = is_read && sum != 0;
    return log_record(a, &r);
}

/* Each request waits for the reply before it: after a refused MULTI, a SET would run alone. */
static enum history_outcome commit(struct chaos_actor *a, const struct step writes[2])
{
    struct resp_reply reply;

    if (send_request(a, (str[]){STR("MULTI")}, 1, &reply) != HISTORY_OK) return HISTORY_FAILED;
    for (u32 i = 0; i < 2; i++) {
        const str words[] = {STR("SET"), str_of(writes[i].key), str_of(writes[i].value)};
        if (send_request(a, words, 3, &reply) != HISTORY_OK) return HISTORY_FAILED;
    }
    enum history_outcome outcome = send_request(a, (str[]){STR("EXEC")}, 1, &reply);
    if (outcome != HISTORY_OK) return outcome;
    if (str_equal(reply.rest, STR("*-1\r\n"))) return HISTORY_FAILED;
    return str_equal(reply.rest, STR("*2\r\n+OK\r\n+OK\r\n")) ? HISTORY_OK : HISTORY_UNKNOWN;
}

bool chaos_transfer(struct chaos_actor *a)
{
    u64 from = prng_below(&a->prng, ACCOUNTS);
    u64 to = (from + prng_between(&a->prng, 1, ACCOUNTS - 1)) % ACCOUNTS;
    i64 amount = (i64)prng_between(&a->prng, 1, AMOUNT_MAX);
    struct record r;
    struct resp_reply reply;
    char unique[TEXT_BYTES / 2];

    if (!begin(a, CHAOS_TRANSFER, &r)) return false;
    add_step(&r, HISTORY_GET, accounts[from]);
    add_step(&r, HISTORY_GET, accounts[to]);
    if (!call_with_keys(a, "WATCH", &r, &reply) || !read_accounts(a, &r)) return log_record(a, &r);
    for (u32 i = 0; i < 2; i++) {
        i64 balance = balance_of(&r.steps[i]) + (i ? amount : -amount);
        struct step *s = add_step(&r, HISTORY_SET, r.steps[i].key);
        make_unique(a, unique);
        (void)snprintf(s->value, sizeof s->value, "%ld:%s", balance, unique);
    }
    r.steps[2].outcome = r.steps[3].outcome = commit(a, &r.steps[2]);
    return log_record(a, &r);
}
