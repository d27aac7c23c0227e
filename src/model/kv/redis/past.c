/* See past.h. */
#include "model/kv/redis/past.h"

#include "model/kv/history.h"
#include "model/kv/state.h"

static void reply_gone(const struct kv *kv, struct resp_writer *w)
{
    u64 us = history_floor_us(kv);

    resp_errorf(w,
                "NOHISTORY the history of that time is no longer kept; the earliest moment is "
                "ts:%llu.%06llu",
                (unsigned long long)(us / 1000000), (unsigned long long)(us % 1000000));
}

bool kv_past_enter(struct machine *base, const struct entry *e, struct buf *out, bool *need_tick)
{
    struct kv *kv = kv_machine_of(base)->kv;
    struct resp_writer w = {out, e->flags & ENTRY_RESP3 ? 3 : 2};

    *need_tick = false;
    if (kv->history && !kv_read_goes_on(base)) kv->history->met_damage = false;
    switch (history_enter(kv, e->hlc)) {
    case HISTORY_HAS_IT: return true;
    case HISTORY_TO_COME: *need_tick = true; return false;
    case HISTORY_GONE: reply_gone(kv, &w); return false;
    case HISTORY_NOT_KEPT: break;
    }
    resp_error(
        &w,
        "NOHISTORY this keyspace keeps no history; enable it with quorate ks set NAME history=1h");
    return false;
}

err kv_past_leave(struct machine *base, const struct entry *e, err failed, struct buf *out,
                  size_t from)
{
    struct kv *kv = kv_machine_of(base)->kv;
    struct resp_writer w = {out, e->flags & ENTRY_RESP3 ? 3 : 2};
    bool is_damaged = failed ? failed == ERR_CORRUPT : kv->history->met_damage;

    history_leave(kv);
    if (LIKELY(!is_damaged) || kv_read_goes_on(base)) return failed;
    buf_truncate(out, from);
    kv_past_reply_damaged(&w);
    return OK;
}

void kv_past_reply_damaged(struct resp_writer *w)
{
    resp_error(w, "NOHISTORY the history of a key that this reads is damaged at that moment; ask "
                  "for a later one");
}

bool kv_past_has(const struct redis_command *cmd)
{
    static const char *const walks[] = {"keys", "scan", "q.scan"};

    if (command_has_keys(cmd) || cmd->flags & CMD_AS_SCRIPT || cmd->categories & ACL_SEARCH)
        return true;
    for (u32 i = 0; i < ARRAY_LEN(walks); i++)
        if (!strcmp(cmd->name, walks[i])) return true;
    return false;
}

void kv_reply_not_past(struct kv_call *c)
{
    resp_errorf(
        &c->w, "NOHISTORY '%s' cannot read a past state: the history keeps only the values of keys",
        c->command->name);
}
