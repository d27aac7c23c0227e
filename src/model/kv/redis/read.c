/* Reads between entries: they leave the state as it is. */
#include "model/kv/redis/past.h"

#include "base/assert.h"
#include "model/kv/state.h"

#define INLINE_STEPS 256 /* a read that takes more starts again on a fiber */

/* Runs a read on the caller's stack. ERR_WOULD_BLOCK: it is too long for that. Unless the result is
 * OK without *need_tick, nothing was appended. */
static err read_inline(struct kv_machine *m, const struct entry *e, u64 now_us, u64 seed,
                       bool is_direct, struct buf *out, bool *need_tick)
{
    const struct kv_options *options = kv_options(m->kv);
    size_t before = out->len;
    struct view v;
    struct kv_call c = kv_call_of(m, &v, e, out);

    view_begin_read(&v, m->kv, now_us, seed);
    v.old_rules = m->reads_by_old_rules;
    v.hides_expired = e->flags & ENTRY_HIDES_EXPIRED;
    if (is_direct) view_cancel_at_charge(&v);
    if (kv_may_be_long(m, e)) {
        view_cancel_at_pause(&v, u64_min(options->walk_rows_max, INLINE_STEPS));
    } else {
        v.is_short = e->op == ENTRY_COMMAND && options->turn_steps; /* a script: its end is not in sight */
    }
    err failure = e->op == ENTRY_EXEC ? kv_run_exec(&c, e->body) : kv_run_command(&c, e->body);
    kv_call_end(&c);
    if (UNLIKELY(v.is_long) && (failure == ERR_CANCELLED || (!failure && !v.need_tick)))
        failure = ERR_WOULD_BLOCK;
    *need_tick = !failure && v.need_tick;
    if (failure || v.need_tick) buf_truncate(out, before);
    return failure;
}

static void note_read(struct kv_machine *m, u64 now_us)
{
    m->reader_now_us = u64_max(m->reader_now_us, now_us);
    m->reads++;
    m->script_read = false;
}

static err read_now(struct machine *base, const struct entry *e, u64 now_us, u64 seed,
                    struct buf *out, bool *need_tick)
{
    struct kv_machine *m = kv_machine_of(base);

    assert(e->op == ENTRY_COMMAND || e->op == ENTRY_EXEC);
    note_read(m, now_us);
    err failure = kv_read_needs_fiber(m, e) ? ERR_WOULD_BLOCK
                                            : read_inline(m, e, now_us, seed, false, out, need_tick);
    return failure == ERR_WOULD_BLOCK ? kv_long_read(m, e, now_us, seed, out, need_tick) : failure;
}

bool kv_read_direct(struct machine *base, const struct entry *e, u64 now_us, u64 seed,
                    struct buf *out)
{
    struct kv_machine *m = kv_machine_of(base);
    bool need_tick;

    assert(e->op == ENTRY_COMMAND && !(e->flags & ENTRY_PAST));
    note_read(m, now_us);
    store_memory_only(m->kv->store, true);
    err failure = read_inline(m, e, now_us, seed, true, out, &need_tick);
    store_memory_only(m->kv->store, false);
    return !failure && !need_tick;
}

err kv_read(struct machine *base, const struct entry *e, u64 now_us, u64 seed, struct buf *out,
            bool *need_tick)
{
    if (LIKELY(!(e->flags & ENTRY_PAST))) return read_now(base, e, now_us, seed, out, need_tick);
    if (!kv_past_enter(base, e, out, need_tick)) return OK;
    size_t from = out->len;
    err failed = read_now(base, e, now_us, seed, out, need_tick);
    return kv_past_leave(base, e, failed, out, from);
}
