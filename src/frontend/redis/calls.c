/* See calls.h. */
#include "frontend/redis/calls.h"

#include "base/mem.h"
#include "frontend/redis/dispatch.h"

const struct redis_command *redis_call_at(u32 number)
{
    if (number < kv_commands.count) return &kv_commands.rows[number];
    number -= kv_commands.count;
    return number < door_commands.count ? &door_commands.rows[number] : NULL;
}

u32 redis_call_number(const struct redis_command *cmd)
{
    if (cmd >= kv_commands.rows && cmd < kv_commands.rows + kv_commands.count)
        return (u32)(cmd - kv_commands.rows);
    assert(cmd >= door_commands.rows && cmd < door_commands.rows + door_commands.count);
    return kv_commands.count + (u32)(cmd - door_commands.rows);
}

void redis_calls_init(struct calls *c)
{
    c->counts = mem_zalloc_array(kv_commands.count + door_commands.count, sizeof *c->counts);
    const char *problem = redis_percentiles_read(STR("50 99 99.9"), &c->percentiles);
    assert(!problem);
}

void redis_calls_time(struct calls *c, bool wanted)
{
    c->untimed = !wanted;
    for (u32 i = 0; !wanted && redis_call_at(i); i++) {
        mem_free(c->counts[i].took);
        c->counts[i].took = NULL;
    }
}

void redis_calls_reset(struct calls *c)
{
    for (u32 i = 0; redis_call_at(i); i++) {
        mem_free(c->counts[i].took);
        c->counts[i] = (struct call_count){0};
    }
}

void redis_calls_done(struct calls *c)
{
    redis_calls_reset(c);
    mem_free(c->counts);
}

/* ---- counting ---- */

static struct call_count *count_of(struct redis_door *d, const struct redis_command *cmd)
{
    return &d->calls.counts[redis_call_number(cmd)];
}

static void count_call(struct redis_door *d, const struct redis_command *cmd, u64 us, bool failed)
{
    struct call_count *n = count_of(d, cmd);

    n->calls++;
    n->us += us;
    n->failed += failed;
    if (d->calls.untimed) return;
    if (UNLIKELY(!n->took)) n->took = mem_zalloc(sizeof *n->took);
    histogram_add(n->took, us);
}

void redis_calls_reject(struct redis_door *d, const struct redis_command *cmd)
{
    if (cmd && !(cmd->flags & CMD_CONTAINER)) count_of(d, cmd)->rejected++;
}

void redis_calls_add(struct redis_door *d, const struct redis_command *cmd, bool failed)
{
    struct call_count *n = count_of(d, cmd);

    n->calls++;
    n->failed += failed;
}

/* The slow log and LATENCY's events take those over their limits. */
static bool is_slow(const struct redis_door *d, const struct redis_command *cmd, u64 us)
{
    return us >= d->slow_log.slower_than && !(cmd->flags & CMD_SKIP_SLOWLOG);
}

static void note_event(struct redis_door *d, const struct redis_command *cmd, u64 us)
{
    if (LIKELY(!d->events.threshold_ms)) return;
    redis_latency_note(d, cmd->flags & CMD_FAST ? LATENCY_FAST_COMMAND : LATENCY_COMMAND,
                       us / 1000);
}

void redis_calls_count(struct call *call, nanos began, bool failed)
{
    nanos now = began ? env_mono(call->door->env) : 0;

    redis_calls_count_us(call, (now - u64_min(began, now)) / 1000, failed);
}

void redis_calls_count_us(const struct call *call, u64 us, bool failed)
{
    struct redis_door *d = call->door;

    count_call(d, call->command, us, failed);
    note_event(d, call->command, us);
    if (LIKELY(!is_slow(d, call->command, us))) return;
    struct buf args = {0};
    redis_args_trim(call->argv, call->argc, &args);
    redis_slow_log_add(call->client, us, buf_str(&args));
    buf_done(&args);
}

static void count_one(struct redis_door *d, u16 number, str reply)
{
    bool failed = str_begins(reply, STR("-"));

    redis_calls_add(d, redis_call_at(number), failed);
    if (failed) redis_door_count_error(d, reply);
}

void redis_calls_count_inner(struct redis_door *d, str numbers, str reply)
{
    struct reader r = reader_of(numbers);
    i64 count;
    str rest;

    if (!resp_take_number(reply, '*', &count, &rest)) return; /* it did not run */
    for (; reader_left(&r) && rest.len; count--) {
        size_t len = resp_value_length(rest);
        count_one(d, reader_u16(&r), rest);
        rest = str_from(rest.at + len, rest.len - len);
    }
}

void redis_calls_count_next(struct slot *s, str reply)
{
    struct buf *numbers = &redis_calls_more(s)->inner;

    count_one(s->client->door, get_u16(buf_bytes(numbers)), reply);
    buf_consume(numbers, sizeof(u16));
}

/* ---- answered later ---- */

struct call_more *redis_calls_more(struct slot *s)
{
    if (!s->call.more) s->call.more = mem_zalloc(sizeof *s->call.more);
    return s->call.more;
}

void redis_calls_begin(struct slot *s)
{
    struct redis_door *d = s->client->door;
    const struct call *call = d->calls.asked;

    s->call = (struct slot_call){.command = call ? call->command : NULL, .began = d->self->now};
    if (call) d->calls.pushed = s;
    if (UNLIKELY(d->audit.current)) redis_calls_more(s)->audited = redis_audit_take(s->client);
}

void redis_calls_entry_tells(struct slot *s) { s->client->door->calls.pushed = NULL; }

void redis_calls_dispatched(struct redis_door *d)
{
    const struct call *call = d->calls.asked;
    struct slot *s = d->calls.pushed;

    d->calls.asked = NULL;
    d->calls.pushed = NULL;
    if (LIKELY(!s) || s->ready || d->slow_log.slower_than == UINT64_MAX) return;
    redis_args_trim(call->argv, call->argc, &redis_calls_more(s)->args);
}

void redis_calls_wait(struct slot *s, bool waits)
{
    s->call.began = waits ? 0 : s->client->door->self->now;
}

void redis_calls_audit(struct slot *s, str reply)
{
    if (!s->call.more) return;
    redis_audit_end(s->client->door, s->call.more->audited, reply);
    s->call.more->audited = NULL;
}

void redis_calls_forget(struct slot *s)
{
    struct call_more *more = s->call.more;
    struct calls *c = &s->client->door->calls;

    if (UNLIKELY(c->pushed == s)) c->pushed = NULL;
    if (LIKELY(!more)) return;
    redis_calls_audit(s, (str){0});
    buf_done(&more->args);
    buf_done(&more->inner);
    mem_free(more);
    s->call.more = NULL;
}

/* What was asked, as far as that is known still. */
static void put_args(struct slot *s, struct buf *out)
{
    struct redis_door *d = s->client->door;
    str name = str_of(s->call.command->name);

    if (s->call.more && s->call.more->args.len)
        buf_append_str(out, buf_str(&s->call.more->args));
    else if (d->calls.pushed == s)
        redis_args_trim(d->calls.asked->argv, d->calls.asked->argc, out);
    else if (!d->calls.entry || !redis_args_trim_entry(rcbuf_str(d->calls.entry), out))
        redis_args_trim(&name, 1, out);
}

void redis_calls_end(struct slot *s, str reply)
{
    struct redis_door *d = s->client->door;
    const struct redis_command *cmd = s->call.command;
    const struct call_more *more = s->call.more;

    if (UNLIKELY(more)) redis_calls_audit(s, reply);
    if (!cmd) return;
    nanos now = latencies_now(d->latencies), began = s->call.began ? s->call.began : now;
    u64 us = (now - u64_min(began, now)) / 1000;
    bool failed = reply.len && reply.at[0] == '-';
    if (UNLIKELY(failed) && !(cmd->flags & CMD_AS_SCRIPT) && str_begins(reply, STR("-OOM ")))
        redis_calls_reject(d, cmd);
    else
        count_call(d, cmd, us, failed);
    note_event(d, cmd, us);
    if (UNLIKELY(more && more->inner.len)) redis_calls_count_inner(d, buf_str(&more->inner), reply);
    if (LIKELY(us < d->slow_log.slower_than)) return;
    struct buf args = {0};
    put_args(s, &args);
    redis_slow_log_add(s->client, us, buf_str(&args));
    buf_done(&args);
}
