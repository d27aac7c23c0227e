/* See view_guard.h. The row outlives a dropped view, so that a late runner cannot bring it back.
 *
 *   key 'v'    fmt:u8 = 1 | epoch:u64 | kind:u8, which is 0 off, 1 on, or 2 mirror */
#include "model/kv/redis/view_guard.h"

#include "base/mutant.h"
#include "model/kv/redis/call.h"
#include "model/kv/state.h"
#include "replica/machine/feed.h"

#define ROW_KEY STR("v")

enum { FMT = 1, ROW_BYTES = 10 };
enum { KIND_ON = 1, KIND_MIRROR };

static struct view_guard find_guard(const struct kv_machine *m)
{
    str row;

    if (!kept_find(&m->kept, ROW_KEY, &row)) return (struct view_guard){0};
    return (struct view_guard){get_u64(row.at + 1), row.at[9] == KIND_ON, row.at[9] == KIND_MIRROR};
}

static void follow_row(struct kv_machine *m)
{
    struct view_guard guard = find_guard(m);

    m->is_guarded = guard.is_on || (guard.is_mirror && !MUTANT(old_map_reads_mirror));
    m->kv->is_mirror = guard.is_mirror;
}

str view_guard_word(struct view_guard guard)
{
    return guard.is_mirror ? STR("MIRROR") : guard.is_on ? STR("ON") : STR("OFF");
}

struct view_guard view_guard_of(const struct machine *m)
{
    return kv_machine_kv(m) ? find_guard(kv_machine_of(m)) : (struct view_guard){0};
}

static void put_if_newer(struct kv_machine *m, struct view_guard guard)
{
    u8 row[ROW_BYTES] = {FMT, [9] = guard.is_mirror ? KIND_MIRROR : guard.is_on};

    if (guard.epoch <= find_guard(m).epoch) return;
    put_u64(row + 1, guard.epoch);
    kept_put(&m->kept, ROW_KEY, str_from(row, sizeof row));
    follow_row(m);
}

err view_guard_restore(struct kv_machine *m, str key, str value)
{
    if (!str_equal(key, ROW_KEY) || value.len != ROW_BYTES || value.at[0] != FMT)
        return ERR_UNSUPPORTED;
    kept_restore(&m->kept, key, value);
    follow_row(m);
    return OK;
}

void view_guard_unite(struct kv_machine *left, const struct kv_machine *right)
{
    put_if_newer(left, find_guard(right));
}

/* GUARD epoch ON|OFF|MIRROR. A mirror wakes its blocked writers, which then get READONLY. */
void cmd_q_consumer_guard(struct kv_call *c)
{
    i64 epoch;

    if (!kv_get_i64(c, c->argv[2], &epoch)) return;
    put_if_newer(c->machine, (struct view_guard){(u64)epoch, str_is_word(c->argv[3], "on"),
                                                 str_is_word(c->argv[3], "mirror")});
    if (c->machine->kv->is_mirror && feed_wants(c->machine->kv->feed, FEED_ELEMENTS))
        feed_add(c->machine->kv->feed, &(struct feed_event){.kind = FEED_ELEMENTS});
    kv_reply_ok(c);
}

static bool uses_keys(const struct redis_command *cmd)
{
    return command_has_keys(cmd) || cmd->flags & (CMD_TELLS_KEYS | CMD_AS_SCRIPT) ||
           cmd->run == cmd_dbsize || cmd->run == cmd_flushdb || cmd->run == cmd_flushall ||
           cmd->run == cmd_swapdb;
}

bool view_guard_refuses_command(struct kv_call *c)
{
    const struct redis_command *cmd = command_of(&kv_commands, c->argv, c->argc);

    if (!cmd || cmd->flags & CMD_INTERNAL || !uses_keys(cmd)) return false;
    if (c->machine->kv->is_mirror && cmd->flags & CMD_WRITE) return false; /* it gets READONLY */
    resp_error(&c->w, KV_VIEW_IS_UNKNOWN);
    return true;
}
