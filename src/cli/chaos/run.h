/* One run of `quorate chaos`: run.c carries it out, and report.c judges it. */
#pragma once

#include "cli/chaos/invariants.h"
#include "cli/chaos/workload.h"

#include <stdio.h>

enum chaos_verdict { CHAOS_PASS, CHAOS_FAIL, CHAOS_INCONCLUSIVE }; /* the exit status */

struct chaos_run {
    struct chaos_options options;
    bool is_quiet; /* standard output is for the JSON report */
    struct chaos_control control;
    struct chaos_log log;
    struct chaos_workload *workload;
    struct chaos_invariants invariants;
    int signals; /* a signalfd */
    bool is_interrupted;

    char directory[BACKUP_DIR_MAX + 1];
    FILE *history_file;

    nanos began, ended; /* of the workload */
    struct chaos_episode {
        struct chaos_step step;
        u64 targets;
        nanos began, outage;
    } * episodes;
    u32 episode_count, episode_cap;
    struct problem doubt; /* the first reason why the run cannot pass */
};

/* From the lease to the verdict, on the nodes that chaos_find_targets has found. False: the run was
 * refused before its first fault, and `control` has the error and the problem. */
bool chaos_run_execute(struct chaos_run *run, enum chaos_verdict *verdict);

/* report.c */
bool chaos_report_open(struct chaos_run *run); /* false: control.problem says why */
void chaos_report_fault(const struct chaos_run *run, const struct chaos_episode *e);
/* Checks the history, writes the files, and prints the report. No client runs any more. */
enum chaos_verdict chaos_report_finish(struct chaos_run *run);
