/* For tests: a keyspace with history, and its past. */
#pragma once

#include "model/kv/redis/testing/kv_fixture.h"

#include "model/kv/history.h"

#define HOUR_US ((u64)3600 * 1000000)

static inline void keep(struct kv_fixture *f, u64 window_us, u64 bytes_max)
{
    u64 changed = f->kv->history ? f->kv->history->set.changed + 1 : 1;
    struct keep_past set = {.window_us = window_us, .bytes_max = bytes_max, .changed = changed};

    buf_clear(&f->body);
    history_say(f->kv, &set, &f->body);
    CHECK(f->body.len);
    fixture_apply(f, ENTRY_HISTORY);
    history_say(f->kv, &set, &f->body);
    CHECK_EQ(f->body.len, 24); /* said already */
}

/* Behind the entry of that microsecond. */
static inline str past_as(struct kv_fixture *f, u64 at_us, bool *need_tick)
{
    struct entry e = {.op = ENTRY_COMMAND,
                      .flags = ENTRY_PAST,
                      .hlc = hlc_from_us(at_us),
                      .body = buf_str(&f->body)};

    buf_clear(&f->out);
    do CHECK_OK(f->machine->ops->read(f->machine, &e, f->now_us, 7, &f->out, need_tick));
    while (f->machine->ops->long_reads->goes_on(f->machine));
    return buf_str(&f->out);
}

static inline str past(struct kv_fixture *f, u64 at_us, const char *line)
{
    bool need_tick;

    buf_clear(&f->body);
    fixture_add_command(f, str_of(line));
    str reply = past_as(f, at_us, &need_tick);
    CHECK(!need_tick);
    return reply;
}
