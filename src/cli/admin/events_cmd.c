/* `quorate events`: what happened in the cluster. */
#include "base/units.h"
#include "cli/common/commands.h"
#include "cli/common/verbs.h"

#include <stdio.h>

static int events_run(struct verb_call *call)
{
    const struct json *j = &call->answer;

    if (!call_get_here(call, "/v1/events")) return call_status(call);
    u32 events = json_get(j, 0, "events");
    for (u32 i = json_each(j, events, 0); i; i = json_each(j, events, i)) {
        printf("%8lu  ", json_get_u64(j, i, "stamp"));
        printf("%s", units_utc(json_get_u64(j, i, "at-ms")).at);
        printf("  node %lu  %.*s\n", json_get_u64(j, i, "node"),
               STR_ARG(json_get_str(j, i, "text")));
    }
    return 0;
}

static const struct verb verbs[] = {{NULL, "", "", 0, 0, 0, events_run, NULL}};

const struct noun events_noun = {"events",
                                 "List recent cluster events: nodes joining, failing and leaving, "
                                 "leader changes and moves. Events are sorted by Lamport\n"
                                 "timestamp (the first column), so a cause precedes its effects "
                                 "even if clocks differ. Every node has the events of all\n"
                                 "nodes, including removed nodes.",
                                 verbs, ARRAY_LEN(verbs),
                                 "  quorate events\n"
                                 "  quorate events --node 10.0.0.2:8379 --json\n"};
