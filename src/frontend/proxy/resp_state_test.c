#include "frontend/proxy/resp_state.h"

#include "base/testing/test.h"

static u64 number;

/* `command` has words with one space between them. */
static void exchange(struct resp_state *s, const char *command, const char *reply)
{
    str args[8];
    u32 count = 0;

    for (const char *at = command; *at; at += *at == ' ') {
        args[count++] = str_from(at, strcspn(at, " "));
        at += args[count - 1].len;
    }
    resp_state_on_request(s, number, resp_effect_of(args, count), str_of(command));
    resp_state_on_reply(s, number++, str_of(reply));
}

TEST(state, an_interactive_transaction_does_not_move)
{
    struct resp_state s = {0};

    exchange(&s, "Q.TXN BEGIN", "+OK");
    CHECK(!resp_state_can_move(&s));
    exchange(&s, "Q.TXN COMMIT", "+OK");
    CHECK(resp_state_can_move(&s));
    resp_state_done(&s);
}

TEST(state, reset_forgets_the_login)
{
    struct resp_state s = {0};

    exchange(&s, "AUTH admin secret", "+OK");
    CHECK_STR(buf_str(&s.replay), "AUTH admin secret");
    exchange(&s, "RESET", "+RESET");
    CHECK_EQ(s.replay.len, 0);
    CHECK_EQ(s.replay_count, 0);
    resp_state_done(&s);
}

TEST(state, a_failed_hello_with_options_may_have_changed_the_user)
{
    struct resp_state s = {0};

    exchange(&s, "HELLO 3 AUTH admin secret", "%7");
    exchange(&s, "HELLO 3 SETNAME mine", "%7");
    exchange(&s, "AUTH low wrong", "-WRONGPASS");
    exchange(&s, "HELLO 4", "-NOPROTO");
    CHECK_EQ(s.replay_count, 2);
    CHECK(resp_state_can_move(&s));
    exchange(&s, "HELLO 3 AUTH low secret SETNAME a\tb", "-ERR");
    CHECK(!resp_state_can_move(&s));
    resp_state_done(&s);
}

TEST_MAIN(RUN(state, an_interactive_transaction_does_not_move), RUN(state, reset_forgets_the_login),
          RUN(state, a_failed_hello_with_options_may_have_changed_the_user))
