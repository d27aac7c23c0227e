/* See lost_rows.h. */
#include "model/kv/redis/lost_rows.h"

#include "model/kv/history.h"
#include "model/kv/recovery.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/changes_rows.h"
#include "model/kv/redis/subjects.h"
#include "model/kv/redis/subscriptions.h"
#include "model/kv/segments.h"
#include "storage/store/gaps.h"

enum { LOCAL_MACHINE = 3 }; /* the kind of the machine's local rows: docs/formats/keys.md */
enum { IS_BLIND = BIT(0), HAS_ONLY_UNKNOWN_KEYS = BIT(1) };

static bool is_blind(const struct redis_command *cmd, const struct entry_command *c)
{
    static const char *const commands[] = {"del", "mset", "psetex", "setex", "unlink"};
    static const char *const expiries[] = {"ex", "exat", "px", "pxat"};

    for (u32 i = 0; i < ARRAY_LEN(commands); i++)
        if (str_is_word(c->argv[0], commands[i])) return true;
    if (cmd->run != cmd_set) return false;
    for (u32 i = 0; i < ARRAY_LEN(expiries) && c->argc == 5; i++)
        if (str_is_word(c->argv[3], expiries[i])) return true;
    return c->argc == 3;
}

/* MOVE and COPY reach other databases. Quorate's own commands, such as locks, change other state. */
static bool has_only_unknown_keys(struct kv *kv, const struct redis_command *cmd,
                                  const struct entry_command *c)
{
    struct key_walk keys = command_keys(cmd, c->argv, c->argc);

    if (!command_has_keys(cmd) || cmd->flags & CMD_AS_SCRIPT || cmd->run == cmd_move ||
        cmd->run == cmd_copy || !strcmp(cmd->group, "quorate") || c->db >= KV_DATABASES)
        return false;
    for (u32 at; command_next_key(&keys, &at);)
        if (!store_is_unknown(kv->store, kv_keyspace_of(&kv->dbs[c->db], c->argv[at]), c->argv[at]))
            return false;
    return !keys.bad;
}

/* What holds for all commands of the entry. With an origin, each key has further rows. */
static u32 traits_of(struct kv *kv, const struct entry *e)
{
    struct reader r = reader_of(e->body);
    u32 traits = IS_BLIND | HAS_ONLY_UNKNOWN_KEYS;

    if (kv->origin) return 0;
    if (e->op == ENTRY_TICK || e->op == ENTRY_EVICT) return IS_BLIND;
    bool is_exec_without_watch = e->op == ENTRY_EXEC && !reader_u32(&r);
    if (e->op != ENTRY_COMMAND && !is_exec_without_watch) return 0;
    for (u32 count = is_exec_without_watch ? reader_u32(&r) : 1; count && traits; count--) {
        struct entry_command c;
        if (entry_decode_command(&r, &c)) return 0;
        const struct redis_command *cmd = command_of(&kv_commands, c.argv, c.argc);
        if (!cmd || !is_blind(cmd, &c)) traits &= ~(u32)IS_BLIND;
        if (!cmd || !has_only_unknown_keys(kv, cmd, &c)) traits &= ~(u32)HAS_ONLY_UNKNOWN_KEYS;
        entry_command_done(&c);
    }
    return traits;
}

err kv_apply_over_gaps(struct machine *base, const struct entry *e, u64 ver, struct buf *out)
{
    struct kv_machine *m = kv_machine_of(base);
    u32 traits = m->long_entry ? 0 : traits_of(m->kv, e);

    if (traits == HAS_ONLY_UNKNOWN_KEYS) {
        store_count_skipped_write(m->kv->store);
        resp_error(&(struct resp_writer){out, 2}, "ERR the key was lost with a damaged disk");
        return OK;
    }
    bool was_guarded = traits & IS_BLIND && store_unguard_gaps(m->kv->store);
    err failed = kv_apply(base, e, ver, out);
    if (was_guarded) store_guard_gaps(m->kv->store);
    return failed;
}

/* Readers of a log that may lack a row get TOOLATE. */
static void mark_gap(struct changes *log, const struct kv *kv, str row_prefix)
{
    if (!store_has_local_gap(kv->store, LOCAL_MACHINE, row_prefix)) return;
    changes_open(log);
    changes_log_set_limits(log, log->bytes_max, u64_max(log->gone, changes_end_place(log, kv).hlc));
}

static void repair_subscription(struct kv_machine *m, struct feed_subscription *s)
{
    struct buf prefix = {0};

    buf_append_u8(&prefix, SUBSCRIPTION_ROW_LETTER);
    buf_append_u8(&prefix, (u8)s->name.len);
    buf_append_str(&prefix, s->name);
    if (s->is_active && s->log.bytes_max)
        mark_gap(&s->log, m->kv, buf_str(&prefix));
    else
        subscription_end(m, s);
    buf_done(&prefix);
}

err kv_repair(struct machine *base)
{
    struct kv_machine *m = kv_machine_of(base);
    err e = kv_recovery_delete_incomplete(m->kv);

    if (!e) e = kv_recount(m->kv);
    if (e) return e;
    kv_end_view_subscriptions(base);
    history_forget(m->kv); /* a read of the past would take a lost version for no change */
    if (m->changes.bytes_max) mark_gap(&m->changes, m->kv, STR("c"));
    for (u32 i = 0; m->subscriptions && i < m->subscriptions->count; i++)
        repair_subscription(m, m->subscriptions->all[i]);
    return store_has_local_gap(m->kv->store, LOCAL_MACHINE, STR("e")) ? subjects_repair(m) : OK;
}
