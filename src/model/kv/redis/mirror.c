/* See mirror.h. */
#include "model/kv/redis/mirror.h"

#include "model/kv/effects.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/changes_rows.h"
#include "model/kv/state.h"

/* A script is judged by the commands that it calls. */
bool mirror_refuses_command(struct kv_call *c)
{
    const struct redis_command *cmd = c->command;
    bool changes_keys = command_has_keys(cmd) || cmd->run == cmd_flushdb ||
                        cmd->run == cmd_flushall || cmd->run == cmd_swapdb;
    bool is_exempt = cmd->flags & (CMD_AS_SCRIPT | CMD_INTERNAL) && cmd->run != cmd_q_consumer_add;

    if (!(cmd->flags & CMD_WRITE) || !changes_keys || is_exempt) return false;
    resp_error(&c->w, KV_MIRROR_IS_READ_ONLY "; nothing was done");
    return true;
}

bool mirror_translate_change(const struct kv *kv, struct change *x)
{
    bool is_effect = str_equal(x->event, STR("q.link|apply"));

    if (is_effect) x->event = STR(MIRROR_EVENT);
    if (is_effect && x->holds != HOLDS_VALUE) x->holds = HOLDS_NOTHING;
    if (kv->is_mirror && str_equal(x->event, STR("q.consumer|spare"))) x->event = STR("swapdb");
    return !x->db || !(is_effect || kv->is_mirror);
}

/* APPLY key database fragment... */
void cmd_q_link_apply(struct kv_call *c)
{
    struct buf effect = {0};
    u8 db;

    if (!kv_get_db(c, c->argv[3], &db)) return;
    for (u32 at = 4; at < c->argc; at++) buf_append_str(&effect, c->argv[at]);
    u64 mark = view_mark(c->view);
    err e = effect_apply(c->view, db, c->argv[2], buf_str(&effect));
    buf_done(&effect);
    if (e == ERR_MALFORMED) {
        view_back(c->view, mark);
        resp_error(&c->w, KV_MIRROR_HAS_DIVERGED);
    } else if (kv_ok(c, e)) {
        kv_reply_ok(c);
    }
}
