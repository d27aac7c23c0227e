/* Forced recovery of one stopped node's directory. See README.md. All calls block.
 *
 *     recovery_open;  recovery_survey on each survivor;  recovery_plan_make;  recovery_apply
 *
 * False: `problem` says why. */
#pragma once

#include "server/recovery/plan.h"
#include "server/self/self.h"

struct recovery { /* the caller sets self.env, self.config and the functions; the rest is zero */
    struct self self;
    node_open_kvs_fn open_kvs_copy; /* as config.open_kvs, but of a copy that is thrown away */
    void (*on_progress)(void *context, const char *step, u32 done, u32 all); /* may be NULL */
    void *context;
    u8 options; /* for the report: enum recovery_option */
    struct master_keys master_keys;
    struct buf interrupted; /* the request of an unfinished recovery_apply; else empty */
    struct problem problem;
};

bool recovery_open(struct recovery *r);
void recovery_done(struct recovery *r);

/* Makes the file of this node's report, and leaves the node's data as it is. */
bool recovery_survey(struct recovery *r, struct buf *file);
/* Does the plan have this directory's present report? */
bool recovery_check(struct recovery *r, const struct recovery_plan *plan);
/* `plan` is that of `request`. Can be repeated, also after a crash at any point. */
bool recovery_apply(struct recovery *r, const struct recovery_plan *plan, str request);
/* For replay.h: the steps that follow the change of the store. */
bool recovery_finish(struct recovery *r, const struct recovery_plan *plan);
