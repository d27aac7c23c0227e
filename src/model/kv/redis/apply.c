/* The door for committed entries. What happens here is a function of the state and the entry: the
 * only time is the entry's, the only chance its seed. */
#include "model/kv/redis/notices.h"
#include "model/kv/redis/origins.h"
#include "model/kv/redis/prepare.h"
#include "model/kv/images.h"
#include "model/kv/state.h"
#include "replica/machine/parcel.h"

#include "base/mutant.h"
#include "model/kv/cache.h"
#include "model/kv/history.h"
#include "replica/machine/stream_nodes.h"

static err apply(struct kv_call *c, const struct entry *e)
{
    switch (e->op) {
    case ENTRY_COMMAND: return kv_run_command(c, e->body);
    case ENTRY_EXEC: return kv_run_exec(c, e->body);
    case ENTRY_TICK: return origin_apply_loss(c, e->body) ? OK : view_tick(c->view, e->body);
    case ENTRY_EVICT: return view_evict(c->view, e->body);
    case ENTRY_HISTORY: return history_set(c->machine->kv, e->body);
    default: return entry_is_of_txn(e->op) ? kv_apply_txn(c, e) : ERR_MALFORMED;
    }
}

/* One that needs more steps than it has begins anew, and its messages with it. */
err kv_apply_entry(struct kv_call *c, const struct entry *e)
{
    struct kv_machine *m = c->machine;
    size_t from = c->w.out->len;

    m->nth = 0;
    if (UNLIKELY(m->kv->recorded.count)) feed_clear(&m->kv->recorded); /* by a first try */
    if (UNLIKELY(m->kv->images != NULL)) feed_clear(&m->kv->images->recorded);
    buf_clear(&m->messages);
    if (UNLIKELY(m->kv->has_history)) history_begin(c->view);
    err failed = apply(c, e);
    if (UNLIKELY(m->kv->notes.len)) notices_tell(c); /* of what no command did */
    if (UNLIKELY(m->kv->recorded.count || m->kv->images) && !c->view->is_long && !c->view->is_over)
        changes_take(m);
    if (UNLIKELY(m->kv->has_history) && !failed && !c->view->is_long && !c->view->is_over)
        history_take(c->view, m->kv->clock);
    if (UNLIKELY(m->messages.len) && !c->view->is_long && !c->view->is_over) {
        parcel_close(c->w.out, from, buf_str(&m->messages));
        buf_done(&m->messages);
    }
    return failed;
}

/* Some may find out on their way how much there is to do. */
static bool may_be_long(struct kv_machine *m, const struct entry *e)
{
    if (!kv_options(m->kv)->turn_steps) return false;
    if (e->op != ENTRY_COMMAND) return e->op == ENTRY_EXEC;
    const struct redis_command *cmd = kv_command_named(m, kv_first_word(e));
    return cmd && kv_may_stop_halfway(cmd);
}

err kv_apply(struct machine *base, const struct entry *e, u64 ver, struct buf *out)
{
    struct kv_machine *m = kv_machine_of(base);
    struct view v;
    struct kv_call c = kv_call_of(m, &v, e, out);

    if (UNLIKELY(m->long_entry)) return kv_long_entry_go_on(m, out);
    if (e->apply_ver == 0 || e->apply_ver > ENTRY_APPLY_VER_MAX) return ERR_UNSUPPORTED;
    m->script_read = m->has_purged = false;
    view_begin_entry(&v, m->kv, e->hlc, ver, e->seed);
    v.old_rules = e->apply_ver < ENTRY_APPLY_VER_2;
    v.has_rules_3 = e->apply_ver >= ENTRY_APPLY_VER_3;
    if (!v.old_rules) v.stream_nodes = stream_nodes_of(e->op, e->flags, e->seed);
    if (MUTANT(expiry_by_the_nodes_clock)) v.now_us = u64_max(v.now_us, m->reader_now_us);
    if (may_be_long(m, e)) {
        v.is_short = true;
        v.steps_max = kv_options(m->kv)->turn_steps;
    }
    err failure = kv_apply_entry(&c, e);
    kv_call_end(&c);
    return UNLIKELY(v.is_long) && !failure ? kv_long_entry_begin(&c, e, out) : failure;
}
