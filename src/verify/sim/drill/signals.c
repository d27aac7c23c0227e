/* See signals.h. */
#include "verify/sim/drill/signals.h"

#include "wire/remedy/remedy.h"

#include <stdio.h>

/* /metrics and /v1/survey may repeat an answer for one second. */
#define CACHE_AGE_MAX (1100 * NANOS_MS)

static bool has_text(str s, const char *text)
{
    return s.len && memmem(s.at, s.len, text, strlen(text));
}

static bool caches_have_expired(struct drill *d)
{
    return d->world->now > d->changed_at + CACHE_AGE_MAX ||
           operator_not_yet(d, "the answer may be older than the fault");
}

bool signal_ask_tolerance(struct drill *d, machine_set machines, bool wipes)
{
    char target[256] = "/v1/tolerance";
    const char *before = wipes ? "?wipe=" : "?stop=";

    EACH_MACHINE (i, machines) {
        size_t used = strlen(target);
        (void)snprintf(target + used, sizeof target - used, "%s%u", before, d->nodes[i]);
        before = ",";
    }
    if (!operator_get(d, operator_any_node(d), target)) return false;
    str doubt = json_get_str(&d->answer, 0, "unknown");
    return !doubt.len || operator_not_yet(d, "%.*s", STR_ARG(doubt));
}

static bool no_keyspace_has(struct drill *d, const char *sentence)
{
    const struct json *j = &d->answer;
    u32 all = json_get(j, 0, "keyspaces");

    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k))
        if (json_get(j, k, sentence))
            return operator_not_yet(d, "%.*s: %.*s", STR_ARG(json_get_str(j, k, "name")),
                                    STR_ARG(json_get_str(j, k, sentence)));
    return true;
}

bool signal_tolerance(struct drill *d, machine_set machines, bool wipes)
{
    if (!signal_ask_tolerance(d, machines, wipes)) return false;
    (void)no_keyspace_has(d, "refusal");
    return json_get_true(&d->answer, 0, "ok");
}

/* The simulated nodes run with --insecure. */
bool signal_no_warning(struct drill *d)
{
    const struct json *j = &d->answer;

    if (!caches_have_expired(d) || !operator_get(d, operator_any_node(d), "/v1/survey"))
        return false;
    u32 all = json_get(j, 0, "warnings");
    for (u32 row = all ? json_each(j, all, 0) : 0; row; row = json_each(j, all, row)) {
        str text = json_get_str(j, row, "text");
        if (!str_equal(json_get_str(j, row, "kind"), STR("note")) &&
            !has_text(text, REMEDY_ANONYMOUS_BY_FLAG))
            return operator_not_yet(d, "%.*s", STR_ARG(text));
    }
    return all;
}

static bool planner_rests(struct drill *d)
{
    const struct json *j = &d->answer;

    EACH_MACHINE (i, operator_machines(d)) {
        const struct host *h = d->world->hosts[i];
        if (!h->up || !operator_get(d, &h->config, "/v1/plan?leader=1")) continue;
        if (json_get_true(j, 0, "complete") && !json_get_u64(j, 0, "moves-running") &&
            !json_count(j, json_get(j, 0, "steps")))
            return true;
        return operator_not_yet(d, "%.*s", STR_ARG(d->program.reply));
    }
    return false;
}

bool signal_repaired(struct drill *d)
{
    return signal_ask_tolerance(d, 0, false) && no_keyspace_has(d, "reason") && planner_rests(d);
}

/* ---- The signals that speak of any one node ---- */

static bool survey_allows(struct drill *d, machine_set machines, bool wipes)
{
    (void)machines, (void)wipes;
    return signal_no_warning(d);
}

static bool readiness_allows(struct drill *d, machine_set machines, bool wipes)
{
    (void)machines, (void)wipes;
    EACH_MACHINE (i, operator_machines(d))
        if (!d->world->hosts[i]->up) return operator_not_yet(d, "n%u is switched off", i + 1);
    EACH_MACHINE (i, operator_machines(d))
        if (operator_ask(d, &d->world->hosts[i]->config, "GET", "/readyz") != 200) return false;
    return true;
}

static bool metrics_allow(struct drill *d, machine_set machines, bool wipes)
{
    (void)machines, (void)wipes;
    if (!caches_have_expired(d) || operator_ask(d, operator_any_node(d), "GET", "/metrics") != 200)
        return false;
    for (str rest = d->program.reply; rest.len;) {
        str line = str_cut(&rest, '\n');
        if (str_begins(line, STR("quorate_tolerated_nodes{")) &&
            (has_text(line, "} 0") || has_text(line, "} -")))
            return operator_not_yet(d, "%.*s", STR_ARG(line));
    }
    return program_reply_has(&d->program, "\nquorate_tolerance_known 1") ||
           operator_not_yet(d, "the tolerance is not known");
}

const struct drill_signal drill_signals[] = {
    {"readyz", readiness_allows, false},
    {"tolerance", signal_tolerance, true},
    {"survey", survey_allows, true},
    {"metrics", metrics_allow, true},
    {0},
};
