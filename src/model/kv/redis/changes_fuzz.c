/* A row of kept changes or of a subscription, of any bytes: it is refused, or all of it can be
 * returned. */
#include "model/kv/redis/testing/fuzz_host.h"

#include "base/assert.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

#define PIECE_KEY        "c\0\0\0\0\0\0\0\1"
#define SUBSCRIPTION_KEY "i\1s"

static bool restores(struct host *h, str key, str value)
{
    return !h->machine->ops->local_rows->restore(h->machine, key, value);
}

static void check_reply(struct host *h, const str *ask, u32 count)
{
    struct entry e = {.op = ENTRY_COMMAND};
    struct buf body = {0};
    bool need_tick;

    entry_encode_command(0, ask, count, &body);
    e.body = buf_str(&body);
    buf_clear(&h->reply);
    err bad = kv_read(h->machine, &e, 1, 1, &h->reply, &need_tick);
    assert(!bad && resp_value_length(buf_str(&h->reply)) == h->reply.len);
    buf_done(&body);
}

static void check_subscription(struct host *h)
{
    const str fetch[] = {STR("Q.FEED"), STR("FETCH"), STR("s"), STR("0")};
    const str list[] = {STR("Q.FEED"), STR("SUBSCRIPTIONS")};

    check_reply(h, fetch, ARRAY_LEN(fetch));
    check_reply(h, list, ARRAY_LEN(list));
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    static const u8 head[17] = {1, 0, 0, 16}, settings[66] = {1};
    const str ask[] = {STR("Q.FEED"), STR("READ"), STR("0")};
    struct buf row = {0};
    struct host h;

    host_init(&h);
    buf_append_u8(&row, 1);
    buf_append(&row, data, size);
    bool is_ready = restores(&h, STR("c"), str_from(head, sizeof head)) &&
                    restores(&h, STR(SUBSCRIPTION_KEY "b"), str_from(settings, sizeof settings));
    assert(is_ready);
    if (restores(&h, STR(PIECE_KEY), buf_str(&row))) check_reply(&h, ask, ARRAY_LEN(ask));
    if (restores(&h, STR(SUBSCRIPTION_KEY PIECE_KEY), buf_str(&row))) check_subscription(&h);
    if (restores(&h, STR(SUBSCRIPTION_KEY "b"), buf_str(&row))) check_subscription(&h);
    buf_done(&row);
    host_done(&h);
    return 0;
}
