/* Keys with TTLs in eventual keyspaces (workload/carts.c): sliding sessions and rate limiters.
 *
 * Two claims are checked when all replicas are equal. A write that was made after all deadlines of
 * its key is there. And a session has all members that a replica showed when it made the session
 * permanent, unless an EXPIRE that knew of this followed. */
#include "verify/sim/sides_internal.h"

#include "base/mem.h"
#include "replica/machine/entry.h"
#include "replica/part/preempt.h"
#include "replica/part/status.h"
#include "verify/sim/host.h"
#include "wire/resp/resp.h"

enum ttl_op_kind { TTL_WRITE, TTL_EXPIRE, TTL_PERSIST };

struct ttl_op {
    u64 part;
    u32 key; /* a text of the history */
    enum ttl_op_kind kind;
    bool is_level_2;
    struct dot_run dots;
    u64 at_us;
    i64 number;         /* the member, the increment, or the milliseconds */
    struct dots heard;  /* EXPIRE: all that its replica may have known */
    struct buf members; /* PERSIST: the reply of SMEMBERS */
};

void sides_ttl_free(struct sides *s)
{
    for (u32 i = 0; i < s->ttl_count; i++) {
        dots_done(&s->ttl_ops[i].heard);
        buf_done(&s->ttl_ops[i].members);
    }
    mem_free(s->ttl_ops);
}

static void read_key(const struct side *r, const char *command, str key, u64 now_us,
                     struct buf *out)
{
    const str argv[] = {str_of(command), key};
    struct machine *m = part_machine(r->part);
    struct buf body = {0};
    bool need_tick;

    entry_encode_command(0, argv, ARRAY_LEN(argv), &body);
    struct entry e = {.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .body = buf_str(&body)};
    part_finish_turn(r->part);
    if (m->ops->read(m, &e, now_us, 1, out, &need_tick))
        world_violation(r->sides->world, "n%u cannot read its own state", r->host);
    buf_done(&body);
}

static bool has_prefix(str key, const char *prefix)
{
    return key.len > strlen(prefix) && mem_equal(key.at, prefix, strlen(prefix));
}

bool sides_ttl_is_key(str key)
{
    return has_prefix(key, SIDES_SESSION) || has_prefix(key, SIDES_LIMITER);
}

void sides_ttl_note(struct side *r, const struct entry *e, const str *argv, u32 argc,
                    struct dot_run dots)
{
    struct sides *s = r->sides;

    for (u32 i = s->ttl_count; i > 0; i--) { /* a log that is replayed does the same again */
        const struct dot_run *d = &s->ttl_ops[i - 1].dots;
        if (d->actor == dots.actor && d->first == dots.first) return;
    }
    s->ttl_ops = mem_grow(s->ttl_ops, s->ttl_count, &s->ttl_cap, sizeof *s->ttl_ops);
    struct ttl_op *op = &s->ttl_ops[s->ttl_count++];
    *op = (struct ttl_op){.part = r->id,
                          .key = history_intern(s->world->history, argv[1]),
                          .is_level_2 = e->apply_ver < ENTRY_APPLY_VER_2,
                          .dots = dots,
                          .at_us = hlc_us(e->hlc) - machine_ahead_us(part_machine(r->part))};
    if (argc == 2) {
        op->kind = TTL_PERSIST;
        read_key(r, "SMEMBERS", argv[1], op->at_us, &op->members);
    } else if (!str_to_i64(argv[2], &op->number)) {
        world_violation(s->world, "n%u executes a command that no client sends", r->host);
    } else if (str_is_word(argv[0], "pexpire")) {
        op->kind = TTL_EXPIRE;
        dots_copy(&op->heard, &r->heard);
    }
}

/* ---- in the end ---- */

struct key_ops {
    const struct side *at;
    const struct ttl_op **all; /* whose dots have survived */
    u32 count;
    str key;
    struct buf reply; /* of GET or SMEMBERS */
};

static bool has_member(const struct key_ops *k, str bulk)
{
    return memmem(buf_bytes(&k->reply), k->reply.len, bulk.at, bulk.len) != NULL;
}

static void lost(const struct key_ops *k, const char *what)
{
    world_violation(k->at->sides->world, "partition %llu: %.*s has lost %s",
                    (unsigned long long)k->at->id, STR_ARG(k->key), what);
}

/* A deadline is no earlier than the writes that its replica has seen, whatever its clock says. */
static u64 last_deadline_us(const struct key_ops *k)
{
    u64 last = 0;

    for (u32 i = 0; i < k->count; i++) {
        const struct ttl_op *e = k->all[i];
        if (e->kind != TTL_EXPIRE) continue;
        last = u64_max(last, e->at_us + 1000 * (u64)e->number);
        for (u32 j = 0; j < k->count; j++)
            if (dots_has(&e->heard, (struct dot){k->all[j]->dots.actor, k->all[j]->dots.first}))
                last = u64_max(last, k->all[j]->at_us + 1);
    }
    return last;
}

static void judge_late_writes(const struct key_ops *k)
{
    bool is_session = has_prefix(k->key, SIDES_SESSION);
    u64 deadline_us = last_deadline_us(k);
    struct buf bulk = {0};
    str rest = buf_str(&k->reply), whole, text;
    i64 least = 0, count = 0;

    for (u32 i = 0; i < k->count; i++) {
        const struct ttl_op *op = k->all[i];
        if (op->kind != TTL_WRITE || op->at_us <= deadline_us) continue;
        least += op->number;
        buf_clear(&bulk);
        buf_printf(&bulk, "\n%lld\r", (long long)op->number);
        if (is_session && !has_member(k, buf_str(&bulk))) lost(k, "a member behind its deadline");
    }
    bool is_number = resp_take_bulk(&rest, &whole, &text) && str_to_i64(text, &count);
    if (!is_session && least && (!is_number || count < least))
        lost(k, "increments behind its deadline");
    buf_done(&bulk);
}

static void judge_renewal(const struct key_ops *k, const struct ttl_op *renewal)
{
    const struct dot dot = {renewal->dots.actor, renewal->dots.first};
    str rest = buf_str(&renewal->members), whole, text;

    for (u32 i = 0; i < k->count; i++)
        if (dots_has(&k->all[i]->heard, dot)) return;
    assert(rest.at);
    while (rest.len && rest.at[0] != '$') rest = str_from(rest.at + 1, rest.len - 1);
    while (resp_take_bulk(&rest, &whole, &text))
        if (!has_member(k, whole)) lost(k, "a member that it had when it was made permanent");
}

static void judge_key(const struct side *at, u32 key)
{
    const struct sides *s = at->sides;
    struct key_ops k = {.at = at, .key = history_text(s->world->history, key)};
    bool is_judged = true;

    k.all = (const struct ttl_op **)mem_zalloc_array(s->ttl_count, sizeof *k.all);
    for (u32 i = 0; i < s->ttl_count; i++) {
        const struct ttl_op *op = &s->ttl_ops[i];
        if (op->key != key || op->part != at->id) continue;
        bool has_survived = dots_has(&at->clock, (struct dot){op->dots.actor, op->dots.first});
        /* A deadline whose own dot was lost may have come with another change. */
        if (has_survived || op->kind == TTL_EXPIRE) k.all[k.count++] = op;
        is_judged &= !op->is_level_2;
    }
    u64 after_all_us = last_deadline_us(&k) + 1;
    read_key(at, has_prefix(k.key, SIDES_SESSION) ? "SMEMBERS" : "GET", k.key, after_all_us,
             &k.reply);
    if (is_judged) judge_late_writes(&k);
    for (u32 i = 0; i < k.count && is_judged; i++)
        if (k.all[i]->kind == TTL_PERSIST) judge_renewal(&k, k.all[i]);
    buf_done(&k.reply);
    mem_free((void *)k.all);
}

void sides_ttl_final(const struct side *at)
{
    const struct sides *s = at->sides;

    for (u32 i = 0; i < s->ttl_count && !s->world->stopped; i++) {
        const struct ttl_op *op = &s->ttl_ops[i];
        bool is_first = op->part == at->id;
        for (u32 k = i; k > 0 && is_first; k--)
            is_first = s->ttl_ops[k - 1].key != op->key || s->ttl_ops[k - 1].part != op->part;
        if (is_first) judge_key(at, op->key);
    }
}
