/* The two steps of a SET at its client's node that can be counted by the instruction (tests/tooling/instructions): its bytes become an entry
 * for the gateway, and its answer becomes bytes. */
#include "frontend/redis/testing/door_fixture.h"

enum { BATCH = 16, BATCHES = 100, VALUE = 256 };

#define COUNTED __attribute__((noinline)) /* a function of its own in the profile */

_Static_assert(BATCH *BATCHES < FIXTURE_REQUESTS, "room for all of them");

COUNTED void step_parse(struct fixture *f, struct far_end *e, str requests);
COUNTED void step_reply(struct fixture *f, u32 first);

COUNTED void step_parse(struct fixture *f, struct far_end *e, str requests)
{
    fixture_deliver(f, e, requests);
    fixture_turn(f);
}

COUNTED void step_reply(struct fixture *f, u32 first)
{
    for (u32 i = first; i < first + BATCH; i++) {
        struct gateway_request *req = f->requests[i];
        struct gateway_reply reply = {.bytes = STR("+OK\r\n"), .index = i + 1, .hlc = i + 1};
        f->requests[i] = NULL;
        req->done(req, &reply);
    }
    fixture_turn(f);
}

static void put_requests(struct buf *out, u32 first)
{
    buf_clear(out);
    for (u32 i = first; i < first + BATCH; i++)
        buf_printf(out, "*3\r\n$3\r\nSET\r\n$16\r\nkey:%012u\r\n$%u\r\n%0*u\r\n", i * 7919, VALUE,
                   VALUE, i);
}

TEST(steps, a_pipeline_of_sets_goes_to_the_gateway_and_back)
{
    struct fixture *f = fixture_open();
    struct far_end *e = fixture_connect(f);
    struct buf requests = {0};

    for (u32 first = 0; first < BATCH * BATCHES; first += BATCH) {
        put_requests(&requests, first);
        step_parse(f, e, buf_str(&requests));
        CHECK_EQ(f->request_count, first + BATCH);
        struct rcbuf *entries[BATCH];
        for (u32 i = 0; i < BATCH; i++) entries[i] = f->requests[first + i]->entry;
        step_reply(f, first);
        for (u32 i = 0; i < BATCH; i++) rcbuf_unref(entries[i]);
        CHECK_EQ(e->got.len, BATCH * strlen("+OK\r\n"));
        buf_clear(&e->got);
    }
    buf_done(&requests);
    fixture_free(f);
}

TEST_MAIN(RUN(steps, a_pipeline_of_sets_goes_to_the_gateway_and_back))
