/* What the table of sessions decides about an entry is answered as an outcome, which tells whether the
 * request was done. */
#include "replica/part/testing/one_group.h"

#define HOUR_US 3600000000ull

static struct outcome told; /* of the latest entry; OUTCOME_REPLY: the machine has replied */

static void take_outcome(void *context, const struct part_answer *a)
{
    struct one *o = context;

    told = (struct outcome){0};
    if (a->status == PART_TOLD) CHECK_OK(outcome_decode(a->reply, &told));
    CHECK(a->status == PART_TOLD || a->status == PART_DONE);
    o->answered++;
}

static struct one *begin(void)
{
    struct one *o = one_new();

    o->part->host.answer = take_outcome;
    return o;
}

struct call {
    bool is_clients; /* session, else a gateway's */
    u8 op;           /* 0: a command */
    u64 seq, acked;
    u64 age_us; /* since it was first sent */
};

static enum outcome_kind tell(struct one *o, struct call c)
{
    str words[] = {STR("a"), STR("1")};
    struct buf body = {0};
    struct entry e = {.apply_ver = ENTRY_APPLY_VER,
                      .op = c.op ? c.op : ENTRY_COMMAND,
                      .session.bytes = {1, [15] = c.is_clients ? 0x80 : 0},
                      .seq = c.seq,
                      .acked = c.acked,
                      .first_hlc = entry_first_of_age(c.age_us)};

    if (c.op == ENTRY_SESSION_OPEN) buf_append_u64(&body, HOUR_US / 1000);
    if (!c.op) entry_encode_command(0, words, ARRAY_LEN(words), &body);
    e.body = buf_str(&body);
    ask_entry(o, PART_WRITE, &e);
    buf_done(&body);
    fixture_run(&o->f, has_answers);
    return told.kind;
}

TEST(apply, of_a_gateways_request_only_what_is_known_is_said)
{
    struct one *o = begin();

    CHECK_EQ(tell(o, (struct call){.seq = 5, .acked = 5}), OUTCOME_REPLY);
    CHECK_EQ(tell(o, (struct call){.seq = 5, .acked = 5}), OUTCOME_REPLY);
    CHECK_EQ(tell(o, (struct call){.seq = 4, .acked = 4}), OUTCOME_SESSION_GONE);
    /* It may have run when it was first sent. */
    CHECK_EQ(tell(o, (struct call){.seq = 6, .acked = 6, .age_us = 2 * HOUR_US}),
             OUTCOME_FORGOTTEN);
    one_free(o);
}

TEST(apply, a_client_is_told_what_its_session_knows)
{
    struct call call = {.is_clients = true, .seq = 1, .acked = 1};
    struct call open = {.is_clients = true, .op = ENTRY_SESSION_OPEN};
    struct call close = {.is_clients = true, .op = ENTRY_SESSION_CLOSE};
    struct one *o = begin();

    CHECK_EQ(tell(o, call), OUTCOME_SESSION_UNKNOWN);
    CHECK_EQ(tell(o, open), OUTCOME_OK);
    CHECK_EQ(tell(o, call), OUTCOME_REPLY);
    call.seq = 2;
    call.age_us = 2 * HOUR_US;
    CHECK_EQ(tell(o, call), OUTCOME_SESSION_TOO_LATE);
    call.age_us = 0;
    call.seq = 1 + SESSION_CLIENT_WINDOW;
    CHECK_EQ(tell(o, call), OUTCOME_SESSION_WINDOW);
    CHECK_EQ(tell(o, close), OUTCOME_OK);
    CHECK_EQ(tell(o, close), OUTCOME_SESSION_UNKNOWN);
    one_free(o);
}

static bool always(const struct machine *m) { return (void)m, true; }

/* A gateway asks again under another number, and a second frame of this one may be late. */
TEST(apply, a_clients_call_that_was_put_off_runs_when_it_comes_again)
{
    struct call call = {.is_clients = true, .seq = 1, .acked = 1};
    struct one *o = begin();
    const struct machine_ops *runs = o->part->machine->ops;
    struct machine_ops waits = *runs;

    waits.sessions.put_off = always;
    tell(o, (struct call){.is_clients = true, .op = ENTRY_SESSION_OPEN});
    for (call.is_clients = true;; call.is_clients = false) {
        u64 known = o->part->stats.duplicates;
        o->part->machine->ops = &waits;
        CHECK_EQ(tell(o, call), OUTCOME_REPLY);
        o->part->machine->ops = runs;
        CHECK_EQ(tell(o, call), OUTCOME_REPLY);
        CHECK_EQ(o->part->stats.duplicates - known, !call.is_clients);
        CHECK_EQ(tell(o, call), OUTCOME_REPLY);
        CHECK_EQ(o->part->stats.duplicates - known, 1 + !call.is_clients);
        if (!call.is_clients) break;
    }
    one_free(o);
}

TEST_MAIN(RUN(apply, a_clients_call_that_was_put_off_runs_when_it_comes_again),
          RUN(apply, of_a_gateways_request_only_what_is_known_is_said),
          RUN(apply, a_client_is_told_what_its_session_knows))
