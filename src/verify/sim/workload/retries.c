/* A session's calls that increment two counters in different partitions. The client repeats a call
 * at any node until it is answered, and sometimes after that. Only this client writes its counters,
 * so the reply to call N must be N for both. */
#include "verify/sim/churn.h"
#include "verify/sim/workload/table.h"

#include <stdio.h>

enum { CALLS_MAX = 40, TAG_OPEN = 0, TAG_QUEUED, TAG_CALL };

static const char script[] = "return {redis.call('incr', KEYS[1]), redis.call('incr', KEYS[2])}";

struct retries {
    u32 db;  /* of the session; 0: there is none */
    u32 id;  /* interned */
    u64 seq; /* of the latest call */
    bool is_answered, is_script;
};

static u32 choose_db(struct client *c)
{
    struct retries *s = c->state;

    if (s->db && churn_drops(c->host->world, s->db)) s->db = 0;
    return s->db ? s->db : client_choose_keyspace(c);
}

static void call(struct client *c)
{
    const struct retries *s = c->state;
    char seq[24];
    u32 a = client_key(c, "k%u:retries:a:%.*s", s->db, STR_ARG(client_text(c, s->id)));
    u32 b = client_key(c, "k%u:retries:z:%.*s", s->db, STR_ARG(client_text(c, s->id)));

    (void)snprintf(seq, sizeof seq, "%llu", (unsigned long long)s->seq);
    if (s->is_script) {
        CLIENT_SEND(c, TAG_CALL, NO_PLACE, STR("Q.SESSION"), STR("CALL"), client_text(c, s->id),
                    str_of(seq), STR("EVAL"), str_of(script), STR("2"), client_text(c, a),
                    client_text(c, b));
        return;
    }
    CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("MULTI"));
    CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("INCR"), client_text(c, a));
    CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("INCR"), client_text(c, b));
    CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("Q.SESSION"), STR("ONCE"), client_text(c, s->id),
                str_of(seq));
    CLIENT_SEND(c, TAG_CALL, NO_PLACE, STR("EXEC"));
}

static void leave_session(struct client *c)
{
    struct retries *s = c->state;

    s->db = 0;
    c->keeps_user = false;
    client_hang_up(c);
}

static void turn(struct client *c)
{
    struct retries *s = c->state;

    if (!c->db || (s->db && s->db != c->db) || (s->db && s->is_answered && s->seq == CALLS_MAX)) {
        leave_session(c);
    } else if (!s->db) {
        CLIENT_SEND(c, TAG_OPEN, NO_PLACE, STR("Q.SESSION"), STR("OPEN"));
    } else {
        if (s->is_answered && (!s->seq || !chance_one_in(&c->chance, 5))) {
            s->seq++;
            s->is_answered = false;
            s->is_script = chance_one_in(&c->chance, 2);
        }
        call(c);
    }
}

static void check_counters(struct client *c, const struct reply *r)
{
    struct retries *s = c->state;
    bool is_pair = r->kind == REPLY_ARRAY && r->count >= 2;
    long long a = is_pair ? r->items[0].integer : -1, b = is_pair ? r->items[1].integer : -1;

    s->is_answered = true;
    if (a != (long long)s->seq || b != a)
        world_violation(c->host->world, "client %u: call %llu of its session counts %lld and %lld",
                        c->number, (unsigned long long)s->seq, a, b);
}

static void reply(struct client *c, u32 tag, u32 place, const struct reply *r)
{
    struct retries *s = c->state;

    (void)place;
    if (r->kind == REPLY_ERROR && churn_drops(c->host->world, c->db)) {
        leave_session(c);
    } else if (client_outcome(c, r) != HISTORY_OK || tag == TAG_QUEUED) {
        return;
    } else if (tag == TAG_CALL) {
        check_counters(c, r);
    } else {
        *s = (struct retries){
            .db = c->db, .id = history_intern(client_history(c), r->text), .is_answered = true};
        c->keeps_user = true;
    }
}

const struct workload workload_retries = {.name = "retries",
                                          .state_bytes = sizeof(struct retries),
                                          .choose_db = choose_db,
                                          .turn = turn,
                                          .reply = reply};
