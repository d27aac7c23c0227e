/* What `quorate diff` and `apply` print: lines as the run goes on, or one JSON object at its end. */
#pragma once

#include "cli/common/verbs.h"
#include "cli/spec/plan.h"

struct spec_report {
    const struct verb_call *call;
    struct buf changes, unlisted; /* elements of JSON arrays */
    u32 count;                    /* of reported steps */
};

void spec_report_step(struct spec_report *r, const struct spec_step *step);
void spec_report_unlisted(struct spec_report *r, const struct spec_plan *plan);
/* Each of these ends the report. */
void spec_report_success(struct spec_report *r, const char *verb);
void spec_report_failure(struct spec_report *r, const char *error, const char *reason);
void spec_report_problems(struct spec_report *r, const struct spec_problems *problems);
void spec_report_done(struct spec_report *r); /* prints nothing */

/* For `quorate spec --json`. */
void spec_put_json(const struct spec *s, struct buf *out);
/* To standard error: the keyspaces whose definitions could not be listed. */
void spec_warn_of_unread(const struct verb_call *call, const struct spec *cluster);
