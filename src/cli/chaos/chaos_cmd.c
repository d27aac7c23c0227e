/* `quorate chaos` and `quorate chaos stop`. */
#include "cli/chaos/run.h"
#include "cli/common/commands.h"

static int run_on_cluster(struct verb_call *call, struct chaos_run *run)
{
    struct chaos_control *c = &run->control;
    enum chaos_verdict verdict = CHAOS_INCONCLUSIVE;
    bool is_possible = chaos_control_open(c, &call->place) && chaos_find_targets(c);

    if (is_possible && !call_confirm(call, "Inject faults into this cluster? Its clients will see "
                                           "errors and delays."))
        return (int)verdict;
    if (!is_possible || !chaos_run_execute(run, &verdict))
        call_fail(call, c->error[0] ? c->error : "FAILED", "%s", c->problem);
    return (int)verdict;
}

/* Status 1 means FAIL, so a refused run ends with 2. */
static int run_verb(struct verb_call *call)
{
    struct chaos_run *run = mem_zalloc(sizeof *run);
    const char *problem = chaos_options_from(call, &run->options);
    int status = CHAOS_INCONCLUSIVE;

    run->is_quiet = call->json;
    if (problem)
        call_fail(call, "USAGE", "%s; see quorate chaos --help", problem);
    else
        status = run_on_cluster(call, run);
    if (!chaos_control_done(&run->control))
        (void)fprintf(stderr, "quorate chaos: keyspace %s is left for the next run to drop: %s\n",
                      run->control.keyspace, run->control.problem);
    mem_free(run);
    return status;
}

static int stop_nodes(struct verb_call *call, struct chaos_control *c)
{
    char run[sizeof c->run] = "";
    u64 silent = 0;
    u32 confirmed = 0;

    for (u32 i = 0; i < c->node_count; i++) {
        if (chaos_ask_node(c, &c->nodes[i], "/stop", "")) {
            str id = json_get_str(&c->reply, 0, "run");
            if (id.len) (void)snprintf(run, sizeof run, "%.*s", STR_ARG(id));
            confirmed++;
        } else if (strcmp(c->error, "REFUSED") == 0) {
            return call_fail(call, c->error, "%s", c->problem);
        } else if (!chaos_lacks_flag(c)) {
            silent |= (u64)1 << i;
        }
    }
    if (silent && !confirmed)
        return call_fail(call, "UNREACHABLE", "no node with --allow-chaos answers; try again");

    struct buf nodes = {0};
    chaos_print_targets(c, silent, &nodes);
    if (call->json)
        printf("{\"stopped\":%s,\"silent-nodes\":[%.*s]}\n", run[0] ? "true" : "false",
               STR_ARG(buf_str(&nodes)));
    else if (run[0])
        printf("chaos run %s is stopped\n", run);
    else
        printf("no chaos run is in progress\n");
    if (silent && !call->json)
        printf("node %.*s does not answer: a pause or a crash ends at its deadline\n",
               STR_ARG(buf_str(&nodes)));
    buf_done(&nodes);
    return 0;
}

static int stop_verb(struct verb_call *call)
{
    struct chaos_control *c = mem_zalloc(sizeof *c);
    int status = chaos_control_open(c, &call->place)
                     ? stop_nodes(call, c)
                     : call_fail(call, c->error[0] ? c->error : "FAILED", "%s", c->problem);

    (void)chaos_control_done(c);
    mem_free(c);
    return status;
}

static const struct verb verbs[] = {
    {"stop", "", "end the current run and its fault", 0, 0, VERB_TELLS, stop_verb, NULL},
    {NULL, "", "", 0, 0, VERB_TELLS, run_verb, &chaos_flag_table},
};

const struct noun chaos_noun = {
    "chaos",
    "Inject faults into nodes that were started with --allow-chaos, while a checked workload runs "
    "in a scratch\n"
    "keyspace. Each node ends its fault at a deadline. See docs/how-to/chaos.md.\n\n"
    "Exit status: 0 PASS, 1 FAIL, 2 INCONCLUSIVE or refused.",
    verbs, ARRAY_LEN(verbs),
    "  quorate chaos --seconds 120 --seed 7 --faults crash,partition --out run7\n"
    "  quorate chaos --invariant 'shop: SELECT sum(balance) = 1000000 FROM accounts'\n"
    "  quorate chaos --self-test\n"
    "  quorate chaos stop\n"};
