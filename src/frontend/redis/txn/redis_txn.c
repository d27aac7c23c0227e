/* See redis_txn.h. */
#include "frontend/redis/txn/redis_txn_internal.h"

#include "model/kv/redis/stopped.h"

#define LOCK_TRIES 3

static bool is_all_redis(const struct txn *t)
{
    const struct buf *lists[] = {&t->watches, &t->commands};

    for (u32 i = 0; i < ARRAY_LEN(lists); i++) {
        for (struct reader r = reader_of(buf_str(lists[i])); reader_left(&r);) {
            if (!txn_is_redis(t, reader_u32(&r))) return false;
            reader_str(&r, reader_u32(&r));
        }
    }
    return true;
}

static bool prepares_scripts(const struct txn *t, enum spread how)
{
    return how == TOGETHER && t->traits & TXN_FINDS_KEYS && t->member_count > 1;
}

static enum spread with_scripts(const struct txn *t, enum spread how)
{
    return prepares_scripts(t, how) && !txn_may_prepare_scripts(t) ? APART : how;
}

static enum spread place(struct txn *t) { return with_scripts(t, txn_place(t)); }

static void on_placed(struct txn *t, enum spread placed)
{
    const struct redis_txn *x = redis_txn_of(t);
    enum spread how = with_scripts(t, placed);

    if (how == APART && x->never_copies) {
        txn_dispatch(t, how);
        return;
    }
    if (!x->scripts.is_done && (how == APART || (how == TOGETHER && txn_has_evalsha(t)))) {
        txn_forget_members(t);
        if (txn_find_scripts(t)) return;
        if (how == TOGETHER) how = place(t);
    }
    if (prepares_scripts(t, how) && (t->by_db || txn_has_evalsha(t))) {
        txn_forget_members(t);
        txn_inline_scripts(t);
        t->by_db = false; /* versions would not cover the keys that a script does not declare */
        how = place(t);
    }
    if (how != NOWHERE && x->scripts.missing && t->command_count == 1 && !t->watches.len) {
        txn_end(t, &(struct txn_result){.end = TXN_DONE, .replies = STR("-" KV_NO_SCRIPT "\r\n")});
    } else if (how == APART && is_all_redis(t)) {
        txn_forget_members(t);
        txn_run(t);
    } else if (how == APART && x->scripts.missing) {
        txn_end(t,
                &(struct txn_result){.end = TXN_DENIED, .replies = STR("-" KV_NO_SCRIPT "\r\n")});
    } else {
        txn_dispatch(t, how);
    }
}

static void attempt(struct txn *t)
{
    if (redis_txn_of(t)->run || redis_txn_of(t)->is_apart)
        on_placed(t, APART);
    else
        txn_place_then(t, on_placed);
}

/* A script that met a lock tries again in its partition. If that keeps happening, or if the script
 * needs keys of other partitions, it runs on this node. Beside commands of another model it cannot
 * run here, so it tries until its deadline. */
static bool retry_refused(struct txn *t, str error)
{
    enum kv_script_need need = kv_script_need_of(error);

    if (need != KV_NEEDS_LOCKED_KEY && need != KV_NEEDS_OTHER_KEYS) return false;
    if (need == KV_NEEDS_LOCKED_KEY && (t->tries <= LOCK_TRIES || !is_all_redis(t))) {
        txn_sleep_and_try_again(t);
    } else {
        redis_txn_of(t)->is_apart = true;
        txn_try_again(t, 0);
    }
    return true;
}

static void free_state(struct txn *t)
{
    struct redis_txn *x = redis_txn_of(t);

    txn_run_free(t->txns, x->run);
    buf_done(&x->scripts.all);
    mem_free(x);
}

struct txn *redis_txn_new(struct txns *ts, struct workplaces *workplaces,
                          const struct txn_spec *spec, bool is_apart)
{
    static const struct txn_strategy strategy = {
        .attempt = attempt, .retry_refused = retry_refused, .free = free_state};
    struct redis_txn *x = mem_zalloc(sizeof *x);
    struct txn_spec own = *spec;

    *x = (struct redis_txn){.workplaces = workplaces, .is_apart = is_apart};
    own.strategy = &strategy;
    own.strategy_state = x;
    return txn_new(ts, &own);
}
