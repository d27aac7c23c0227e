/* See timelines.h. */
#include "server/peers/timelines.h"

#include "server/peers/peers_internal.h"
#include "wire/remedy/remedy.h"

void timelines_put(const struct self *self, struct frame *f)
{
    f->part = self->identity.timeline.number;
    f->src_repl = self->identity.timeline.id;
    f->dst_repl = self->identity.timeline.parent;
}

struct timeline timelines_of(const struct frame *f)
{
    return (struct timeline){(u32)f->part, f->src_repl, f->dst_repl};
}

bool timelines_is_superseded(const struct self *self, const struct frame *f, const struct hello *h)
{
    return mem_equal(h->cluster_id, self->config.cluster_id, sizeof h->cluster_id) &&
           timeline_succeeds(self->identity.timeline, timelines_of(f));
}

static void adopt(struct self *self, struct timeline timeline)
{
    struct identity adopted = self->identity;

    adopted.timeline = timeline;
    if (self_saved(self, identity_write(self->env, &adopted), "the timeline cannot be written"))
        self->identity.timeline = timeline;
}

static void fence(struct self *self)
{
    if (self->failure.is_set) return;
    err e = env_file_replace(self->env, TIMELINE_FENCE_FILE, str_of(REMEDY_NODE_FENCED));
    if (e)
        env_log(self->env, LOG_ERROR, "cannot write the file `" TIMELINE_FENCE_FILE "`: %s",
                err_text(e));
    self_fail(self, REMEDY_NODE_FENCED, OK);
}

bool timelines_meet(struct peers *p, const struct frame *hello)
{
    struct timeline theirs = timelines_of(hello), ours = p->self->identity.timeline;

    if (timeline_equal(theirs, ours) || MUTANT(timeline_unchecked)) return true;
    if (!timeline_succeeds(theirs, ours)) return false;
    if (p->handlers.is_blank(p->handlers.context))
        adopt(p->self, theirs);
    else
        fence(p->self);
    return false;
}
