#include "cli/spec/flags.h"

static bool take_file(void *target, str value, struct problem *problem)
{
    struct spec_flags *f = target;

    if (f->file) return problem_set(problem, "-f is given twice; a spec is one file");
    f->file = (const char *)value.at;
    return true;
}

static bool take_loss(void *target, str value, struct problem *problem)
{
    struct spec_flags *f = target;

    (void)problem;
    if (f->loss_count < ARRAY_LEN(f->losses)) f->losses[f->loss_count++] = (const char *)value.at;
    return true;
}

#define PRUNE                                                                                      \
    FLAG_SWITCH("--prune", struct spec_flags, prune,                                               \
                "also drop the objects that the file does not list")
#define SPEC_FILE FLAG_CUSTOM("-f", "FILE", take_file, "the spec file; - is standard input")

const struct flag_table diff_flags = FLAG_TABLE(struct spec_flags, FLAG_RISK, PRUNE, SPEC_FILE);
const struct flag_table apply_flags = FLAG_TABLE(
    struct spec_flags, FLAG_RISK, PRUNE,
    FLAG_SWITCH("--wait", struct spec_flags, wait,
                "wait until replicas are in place and consumers and links run"),
    FLAG_SWITCH("--watch", struct spec_flags, watch,
                "keep running, and correct each drift from the file"),
    SPEC_FILE,
    FLAG_CUSTOM("--accept-loss", "NAME", take_loss,
                "let the data of this keyspace, bucket or topic:NAME be deleted; may be repeated"),
    FLAG_TEXT("--timeout", "DURATION", struct spec_flags, timeout,
              "end --wait with a failure after this time (default: 10m)"),
    FLAG_TEXT("--interval", "DURATION", struct spec_flags, interval,
              "the time between the checks of --watch (default: 10s)"));
