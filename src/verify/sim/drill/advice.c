/* See advice.h. */
#include "verify/sim/drill/advice.h"

#include "verify/sim/disk.h"
#include "verify/sim/s3/s3.h"
#include "wire/remedy/remedy.h"

#include <stdio.h>

#define COMMAND_MAX (30 * NANOS_SEC)

/* ---- Actions ---- */

static bool learn_number(struct drill *d, u32 machine)
{
    if (!operator_get(d, &d->world->hosts[machine]->config, "/v1/nodes")) return false;
    d->nodes[machine] = (node_id)json_get_u64(&d->answer, 0, "self");
    return d->nodes[machine];
}

static bool remove_node(struct drill *d, node_id node)
{
    char target[64];

    (void)snprintf(target, sizeof target, "/v1/nodes/%u/remove?force=1", node);
    u32 status = operator_ask(d, operator_any_node(d), "POST", target);
    return status == 200 || status == 404;
}

bool advice_start_machine(struct drill *d, u32 machine)
{
    struct operator_wait wait = operator_wait_for(d, "the replacement of a node", COMMAND_MAX);
    node_id old = d->nodes[machine];

    host_start_at(d->world->hosts[machine], d->world->now);
    if (!(d->renewed & BIT(machine))) return true;
    d->renewed &= ~BIT(machine);
    while (!learn_number(d, machine) || !remove_node(d, old))
        if (!operator_retry(d, &wait)) return false;
    return true;
}

static bool free_space(struct drill *d, u32 machine)
{
    disk_set_full(d->world->hosts[machine]->disk, false);
    return true;
}

static bool replace_chunk_disk(struct drill *d, u32 machine)
{
    if (d->broken & BIT(machine)) sim_s3_replace_chunk_disk(d->world->hosts[machine], 0);
    d->broken &= ~BIT(machine);
    return true;
}

static const struct {
    const char *remedy;                        /* begins with "node %lu" */
    bool (*act)(struct drill *d, u32 machine); /* false: the drill is over */
} actions[] = {
    {REMEDY_DISK_FULL, free_space},
    {REMEDY_CHUNK_DISK_FULL, free_space},
    {REMEDY_CHUNK_DISK_FAILED, replace_chunk_disk},
    {REMEDY_NODE_SILENT, advice_start_machine},
};

/* ---- Warnings ---- */

/* Compares the text up to the remedy's second value. */
static machine_set machines_named(const struct drill *d, const char *remedy)
{
    const struct json *j = &d->answer;
    const char *words = remedy + strlen("node %lu");
    u32 all = json_get(j, 0, "warnings");
    machine_set named = 0;
    char text[256];

    EACH_MACHINE (i, all ? operator_machines(d) : 0) {
        (void)snprintf(text, sizeof text, "node %u%.*s", d->nodes[i], (int)strcspn(words, "%"),
                       words);
        for (u32 row = json_each(j, all, 0); row; row = json_each(j, all, row))
            if (str_begins(json_get_str(j, row, "text"), str_of(text))) named |= BIT(i);
    }
    return named;
}

bool advice_names(struct drill *d, const char *remedy, machine_set machines)
{
    if (!operator_get(d, operator_any_node(d), "/v1/survey")) return false;
    machine_set missing = machines & ~machines_named(d, remedy);
    return !missing || operator_not_yet(d, "n%d lacks: %s", __builtin_ctz(missing) + 1, remedy);
}

void advice_follow(struct drill *d)
{
    machine_set named[ARRAY_LEN(actions)];

    if (!operator_get(d, operator_any_node(d), "/v1/survey")) return;
    for (u32 row = 0; row < ARRAY_LEN(actions); row++)
        named[row] = machines_named(d, actions[row].remedy);
    for (u32 row = 0; row < ARRAY_LEN(actions); row++) {
        EACH_MACHINE (i, named[row]) {
            world_say(d->world, d->world->hosts[i], "drill: follows: %s", actions[row].remedy);
            if (!actions[row].act(d, i)) return;
        }
    }
}
