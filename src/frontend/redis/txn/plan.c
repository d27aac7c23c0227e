/* A transaction whose commands across partitions all have subcommands (subcommands.h), from level 3
 * on. It takes two inner transactions:
 *
 *   1. The probes are read, each at its place among the other commands. Nothing is written.
 *   2. The commit repeats each probe, with a Q.TXN SAW that refuses the transaction unless the reply
 *      is the same, and runs the actions behind it.
 *
 * A lone command is first probed without locks. Otherwise step 1 is a PREPARE that is never decided,
 * and the commit inherits its locks. The commit still fails where the actions of one command change
 * what a later one probes. The next step 1 then includes the actions known so far, so each try gets
 * at least one more command right. */
#include "frontend/redis/txn/run.h"

#include "model/kv/redis/call.h"
#include "model/kv/redis/sort_pattern.h"
#include "model/kv/redis/stopped.h"
#include "frontend/redis/txn/subcommands.h"

#define TRIES_MAX 8 /* then it runs on copies */

struct step {                           /* a command of the client */
    const struct subcommand_rule *rule; /* NULL: its keys lie together, and it runs as it is */
    struct buf probed;                  /* the replies to its latest probes */
    u32 probes, actions;                /* in the inner transaction under way */
};

struct plan {
    u32 tries, count;
    bool has_probes, takes_memory;
    struct step steps[];
};

/* ---- which commands ---- */

static bool is_apart(struct txn *t, const struct command_walk *w)
{
    struct key_walk k = command_keys(w->row, w->c.argv, w->c.argc);
    u64 first = 0, part = 0;

    for (u32 at; first == part && command_next_key(&k, &at);) {
        (void)txn_route(t->txns, w->keyspace, w->c.argv[at], &part);
        if (!first) first = part;
    }
    return first != part;
}

/* A command without keys might go to another partition in the commit, which has no locks there. */
static bool has_fixed_place(const struct command_walk *w)
{
    struct key_walk k = command_keys(w->row, w->c.argv, w->c.argc);
    u32 at;

    return command_next_key(&k, &at) && !sort_reads_others(w->row, w->c.argv, w->c.argc);
}

struct plan *plan_new(struct txn *t)
{
    struct plan *p = mem_zalloc(sizeof *p + t->command_count * sizeof p->steps[0]);
    struct subcommands probes = {0};
    bool fits = txn_may_prepare_scripts(t);

    for (struct command_walk w = run_commands_of(t); run_next_command(&w); p->count++) {
        struct step *s = &p->steps[p->count];
        p->takes_memory |= (w.row->flags & CMD_DENYOOM) != 0;
        fits = fits && has_fixed_place(&w);
        if (!fits || !is_apart(t, &w)) continue;
        s->rule = subcommand_rule_of(w.row, &w.c);
        fits = s->rule != NULL;
        if (fits) s->rule->probes(w.row, &w.c, &probes);
    }
    p->has_probes = probes.count != 0;
    buf_done(&probes.all);
    if (!fits) {
        plan_free(p);
        return NULL;
    }
    txn_inline_scripts(t);
    return p;
}

void plan_free(struct plan *p)
{
    for (u32 i = 0; p && i < p->count; i++) buf_done(&p->steps[i].probed);
    mem_free(p);
}

static void use_copies(struct txn *t)
{
    plan_free(run_of(t)->plan);
    run_of(t)->plan = NULL;
    txn_try_again(t, 0);
}

/* ---- inner transactions ---- */

/* Takes over `list`. Each command gets a guard if `expected` has a reply for it. */
static u32 add_all(struct txn *inner, const struct command_walk *w, struct subcommands *list,
                   str expected)
{
    for (struct reader r = reader_of(buf_str(&list->all)); reader_left(&r);) {
        txn_add_command(inner, w->keyspace, reader_str(&r, reader_u32(&r)));
        if (expected.len)
            run_add_guard(inner, w->keyspace, w->c.db, subcommands_take_reply(&expected));
    }
    buf_done(&list->all);
    return list->count;
}

static void begin(struct txn *t, struct txn *inner, bool commits)
{
    struct plan *p = run_of(t)->plan;
    struct step *s = p->steps;

    for (struct command_walk w = run_commands_of(t); run_next_command(&w); s++) {
        struct subcommands probes = {0}, actions = {0};
        str probed = buf_str(&s->probed);
        if (!s->rule) {
            txn_add_command(inner, w.keyspace, w.bytes);
            s->actions = 1;
            continue;
        }
        s->rule->probes(w.row, &w.c, &probes);
        bool is_known = probed.len || !probes.count;
        if (commits || (is_known && p->count > 1)) s->rule->actions(w.row, &w.c, probed, &actions);
        s->probes = add_all(inner, &w, &probes, commits ? probed : (str){0});
        s->actions = add_all(inner, &w, &actions, (str){0});
    }
    run_add_watches(inner, buf_str(&t->watches));
    inner->spec.entry_flags = t->spec.entry_flags;
    inner->is_weighed = !p->takes_memory; /* SMOVE may run without memory, and SADD may not */
    redis_txn_of(inner)->never_copies = true;
    txn_begin(inner);
}

static str take_replies(str *replies, u32 count)
{
    str all = *replies;

    while (count--) (void)subcommands_take_reply(replies);
    return str_from(all.at, all.len - replies->len);
}

/* ---- the commit ---- */

static void end_done(struct txn *t, const struct txn_result *r)
{
    const struct plan *p = run_of(t)->plan;
    struct resp_writer w = {&run_of(t)->replies, t->spec.entry_flags & ENTRY_RESP3 ? 3 : 2};
    struct reader messages = reader_of(r->messages);
    str replies = r->replies;
    u32 taken = 0;

    for (u32 i = 0; i < p->count; i++) {
        const struct step *s = &p->steps[i];
        (void)take_replies(&replies, 2 * s->probes);
        str acted = take_replies(&replies, s->actions);
        taken += 2 * s->probes + s->actions;
        if (s->rule) {
            s->rule->reply(buf_str(&s->probed), acted, &w);
        } else {
            buf_append_str(w.out, acted);
        }
        if (taken) txn_take_messages(&messages, taken - 1, i, &run_of(t)->messages);
    }
    txn_end(t, &(struct txn_result){.end = TXN_DONE,
                                    .replies = buf_str(w.out),
                                    .messages = buf_str(&run_of(t)->messages)});
}

/* If a watch of the client has failed, the next probe says so. */
static void on_committed(void *context, const struct txn_result *r)
{
    struct txn *t = context;
    bool is_stale = r->end == TXN_DENIED && kv_reply_is_error(r->replies, KV_READ_CHANGED);

    txn_note_marks(t, r);
    if (r->end == TXN_DONE) run_of(t)->locks.count = 0; /* the commit has taken them over */
    if (r->end == TXN_DONE)
        end_done(t, r);
    else if (r->end == TXN_SPREAD)
        use_copies(t);
    else if (is_stale || (r->end == TXN_CHANGED && run_of(t)->plan->has_probes))
        txn_try_again(t, 0);
    else
        txn_end(t, r);
}

static void commit(struct txn *t)
{
    struct txn *inner = run_new_inner(t, &(struct txn_spec){.only_reads = t->spec.only_reads},
                                      on_committed);

    inner->is_heir = run_of(t)->locks.count != 0;
    inner->heir_of = run_of(t)->locks.id;
    begin(t, inner, true);
}

/* ---- probes ---- */

static bool is_lone(const struct txn *t) { return t->command_count == 1 && !t->watches.len; }

/* False: a reply was too long, and dropped. */
static bool note_probes(struct plan *p, str replies)
{
    for (struct step *s = p->steps; s < p->steps + p->count; s++) {
        buf_clear(&s->probed);
        for (u32 i = 0; i < s->probes; i++) {
            str reply = subcommands_take_reply(&replies);
            if (kv_reply_is_stop(reply)) return false;
            buf_append_str(&s->probed, reply);
        }
        (void)take_replies(&replies, s->actions);
    }
    return true;
}

/* The probes were read at one moment, so a lone command without actions has its reply. */
static bool has_nothing_to_do(const struct txn *t)
{
    const struct step *s = run_of(t)->plan->steps;
    struct subcommands actions = {0};

    if (!is_lone(t)) return false;
    for (struct command_walk w = run_commands_of(t); run_next_command(&w);)
        s->rule->actions(w.row, &w.c, buf_str(&s->probed), &actions);
    buf_done(&actions.all);
    return !actions.count;
}

static void on_probed(void *context, const struct txn_result *r)
{
    struct txn *t = context;

    txn_note_marks(t, r);
    if (r->end == TXN_CHANGED && is_lone(t))
        txn_try_again(t, 0);
    else if (r->end != TXN_DONE && r->end != TXN_SPREAD)
        txn_end(t, r);
    else if (r->end == TXN_SPREAD || !note_probes(run_of(t)->plan, r->replies))
        use_copies(t);
    else if (has_nothing_to_do(t))
        end_done(t, &(struct txn_result){.replies = STR("")});
    else
        commit(t);
}

static void probe(struct txn *t)
{
    bool locks = !is_lone(t) || run_of(t)->plan->tries > 1;
    /* With tells_watches a read gives up at the first change. */
    struct txn *inner = run_new_inner(
        t, &(struct txn_spec){.only_reads = !locks, .tells_watches = !locks}, on_probed);

    if (locks) inner->locks = &run_of(t)->locks;
    begin(t, inner, false);
}

void plan_try(struct txn *t)
{
    if (++run_of(t)->plan->tries > TRIES_MAX)
        use_copies(t);
    else if (run_of(t)->plan->has_probes)
        probe(t);
    else
        commit(t);
}
