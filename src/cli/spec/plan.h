/* The planner of `quorate apply`: a pure function from a file and a cluster's state to ordered
 * steps. Every step has been tried on a sketch of the cluster map (model/core/sketch.h), after the
 * steps before it. */
#pragma once

#include "cli/spec/spec.h"

struct spec_options {
    bool prune, accept_risk;
    bool accepts_any_loss;     /* for a plan that is only shown */
    bool corrects_drift;       /* a later round of --watch */
    const char *const *losses; /* keyspaces, buckets and topic:NAME whose data may be deleted */
    u32 loss_count;
    str caller; /* the user who sends the steps */
    bool has_password;
    void (*random)(void *bytes, size_t count); /* for salts */
};

struct spec_request {
    const char *path; /* of a POST with `body`; NULL: `words` are a Redis command */
    str body;
    const str *words;
    u32 word_count;
};

struct spec_change {
    str name, from, to;
};

enum spec_action { SPEC_CREATE, SPEC_CHANGE, SPEC_DROP };

struct spec_step {
    struct spec_id id;
    enum spec_action action;
    u32 line;
    str before; /* the spec_fingerprint that the object must still have */
    struct spec_change *changes;
    u32 change_count, change_cap;
    struct spec_request *requests;
    u32 request_count, request_cap;
    bool deletes_data;  /* with the consent of --accept-loss */
    bool may_end_login; /* it changes the caller, and is the last step */
    str password;       /* the caller's from this step on */
};

struct spec_plan { /* borrows from both specs */
    struct mem_arena arena;
    struct spec_step *steps;
    u32 count, cap;
    struct spec_id *unlisted; /* what the cluster has and the file lacks, without --prune */
    u32 unlisted_count, unlisted_cap;
};

/* False: `problems` has at least one. `out` needs spec_plan_done in any case. */
bool spec_plan_make(const struct spec *file, const struct spec *cluster,
                    const struct spec_options *options, struct spec_plan *out,
                    struct spec_problems *problems);
void spec_plan_done(struct spec_plan *plan);
