/* See windows.h. */
#include "server/node/windows.h"

#include "runtime/env/byte_window.h"
#include "server/node/node_state.h"

u64 windows_turn(struct node *n)
{
    struct env *env = n->self.env;
    node_id ids[NODE_MEMBERS_MAX];

    for (struct byte_window *w = env->owners->windows.first; w; w = w->next)
        w->is_contended = w->has_high = false;
    for (u32 i = peers_connected(n->peers, 4, ids); i--;) {
        struct byte_window *w = byte_window_of(env, ids[i]);
        w->is_contended = peers_marks(n->peers, ids[i]) & STATUS_CONTENDED;
        w->has_high = peers_marks(n->peers, ids[i]) & STATUS_HIGH_ACTIVE;
    }
    byte_windows_turn(env, n->self.now);
    if (!owners_contend(env, n->self.now)) return 0;
    return STATUS_CONTENDED |
           (n->self.now < env->owners->active.high_until ? STATUS_HIGH_ACTIVE : 0u);
}

void windows_limits(const struct node *n, struct limits_now *out)
{
    const struct owners *all = n->self.env->owners;

    out->at[LIMIT_WAL_WINDOW].value = out->at[LIMIT_PEER_WINDOW].value = all->windows.bytes_min;
    for (const struct byte_window *w = all->windows.first; w; w = w->next) {
        struct limit_now *l = &out->at[w->id ? LIMIT_PEER_WINDOW : LIMIT_WAL_WINDOW];
        l->value = u64_max(l->value, byte_window_bytes(w, n->self.now));
        l->use = u64_max(l->use, w->held);
        l->reached += w->waits;
    }
}
