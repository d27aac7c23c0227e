/* Clusters for the planner's tests and fuzzer, written as spec files. */
#pragma once

#include "cli/spec/plan.h"

#define SAMPLE_BASE                                                                                \
    "version: 1\nsettings: {}\nkafka: {}\nnodes: {1: up, 2: up, 3: up, 4: up}\n"                   \
    "keyspaces:\n  core: {}\n  default: {}\n"

static inline void sample_random(void *bytes, size_t count) { memset(bytes, 7, count); }

/* `more` continues the section of keyspaces. */
static inline void sample_cluster(const char *more, struct spec *out)
{
    struct spec_problems problems = {0};
    struct buf text = {0};

    buf_printf(&text, "%s%s", SAMPLE_BASE, more);
    bool is_read = spec_read(buf_str(&text), out, &problems);
    assert(is_read);
    out->level = 3;
    SPEC_EACH (node, out, SPEC_NODE) node->facts.is_implicit = true;
    buf_done(&text);
}
