/* Senders that always have more share a device with a fixed rate and delay. */
#include "runtime/env/byte_window.h"

#include "base/testing/test.h"

enum { A = 16, B, SENDERS_MAX = 40, WRITES_MAX = 4096 };

#define BYTES_MIN      (128 * KIB)
#define NANOS_PER_BYTE 10u

struct sender {
    struct byte_claim claim;
    struct owner *owner;
    u64 entry_bytes, under_way;
    bool waits;
};

struct device {
    struct env env;
    nanos now, delay, busy_until;
    struct sender senders[SENDERS_MAX];
    struct write {
        struct sender *sender;
        nanos ends_at;
    } writes[WRITES_MAX];
    u32 count, begun, ended;
    u64 written[2]; /* by A and by B */
};

static void wake(void *sender) { ((struct sender *)sender)->waits = false; }

static struct byte_window *window_of(struct device *d) { return byte_window_of(&d->env, 2); }

static struct sender *add(struct device *d, u32 owner, u32 count, u64 entry_bytes)
{
    struct owner *o = owner_hold(&d->env, owner);

    d->env.owners->windows.bytes_min = BYTES_MIN;
    window_of(d)->is_contended = window_of(d)->has_high = true;
    while (count--) {
        struct sender *s = &d->senders[d->count++];
        *s = (struct sender){.owner = o, .entry_bytes = entry_bytes};
        byte_claim_init(&s->claim, window_of(d), o, wake, s);
    }
    owner_release(o);
    return &d->senders[d->count - 1];
}

static void send_all(struct device *d, struct sender *s)
{
    while (!s->waits) {
        s->waits = !byte_claim_take(&s->claim, s->entry_bytes, d->now);
        if (s->waits) return;
        CHECK(d->begun - d->ended < WRITES_MAX);
        s->under_way += s->entry_bytes;
        d->busy_until = u64_max(d->busy_until, d->now) + s->entry_bytes * NANOS_PER_BYTE;
        d->writes[d->begun++ % WRITES_MAX] = (struct write){s, d->busy_until + d->delay};
    }
}

static void run(struct device *d, nanos time)
{
    d->written[0] = d->written[1] = 0;
    for (nanos until = d->now + time; d->now < until;) {
        for (u32 i = 0; i < d->count; i++) send_all(d, &d->senders[i]);
        CHECK(d->ended < d->begun);
        struct write w = d->writes[d->ended++ % WRITES_MAX];
        d->now = w.ends_at;
        d->written[w.sender->owner->id - A] += w.sender->entry_bytes;
        w.sender->under_way -= w.sender->entry_bytes;
        byte_claim_lower(&w.sender->claim, w.sender->under_way, d->now);
    }
}

static void end(struct device *d)
{
    for (u32 i = 0; i < d->count; i++) byte_claim_done(&d->senders[i].claim);
    CHECK(!d->env.owners);
}

TEST(byte_window, weights_hold_for_any_number_of_senders_and_size_of_entries)
{
    for (u32 i = 0; i < 16; i++) {
        struct device d = {.now = NANOS_SEC, .delay = NANOS_MS};
        add(&d, A, i & 1 ? 16 : 1, i & 2 ? MIB : 16 * KIB)->owner->weight = 300;
        add(&d, B, i & 4 ? 16 : 1, i & 8 ? MIB : 16 * KIB);
        run(&d, 3 * NANOS_SEC);
        CHECK(2 * d.written[0] >= 5 * d.written[1] && 2 * d.written[0] <= 7 * d.written[1]);
        end(&d);
    }
}

TEST(byte_window, it_covers_any_round_trip_and_keeps_the_queue_as_short)
{
    for (nanos delay = NANOS_MS; delay <= 100 * NANOS_MS; delay *= 10) {
        struct device d = {.now = NANOS_SEC, .delay = delay};
        add(&d, A, 16, 32 * KIB);
        run(&d, 60 * NANOS_SEC);
        run(&d, 10 * NANOS_SEC);
        CHECK(d.written[0] * NANOS_PER_BYTE >= 9 * NANOS_SEC);
        CHECK(d.busy_until - d.now <= 4 * delay);
        end(&d);
    }
}

TEST(byte_window, a_few_bytes_pass_a_full_window)
{
    struct device d = {.now = NANOS_SEC};

    send_all(&d, add(&d, A, 1, 16 * MIB));
    struct sender *s = add(&d, B, 1, KIB);
    send_all(&d, s);
    CHECK_EQ(s->under_way, 8 * KIB);
    end(&d);
}

TEST(byte_window, bytes_that_are_never_acknowledged_stop_counting)
{
    struct device d = {.now = NANOS_SEC};

    CHECK(byte_claim_take(&add(&d, A, 1, 0)->claim, MIB, d.now));
    struct sender *s = add(&d, B, 1, MIB);
    send_all(&d, s);
    byte_windows_turn(&d.env, d.now + BYTE_WINDOW_HOLD_MAX - 1);
    CHECK(s->waits);
    byte_windows_turn(&d.env, d.now + BYTE_WINDOW_HOLD_MAX);
    CHECK(!s->waits);
    end(&d);
}

TEST_MAIN(RUN(byte_window, weights_hold_for_any_number_of_senders_and_size_of_entries),
          RUN(byte_window, it_covers_any_round_trip_and_keeps_the_queue_as_short),
          RUN(byte_window, a_few_bytes_pass_a_full_window),
          RUN(byte_window, bytes_that_are_never_acknowledged_stop_counting))
