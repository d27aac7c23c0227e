/* See steps.h. */
#include "verify/sim/drill/steps.h"

#include "verify/sim/churn.h"
#include "verify/sim/disk.h"
#include "verify/sim/drill/advice.h"
#include "verify/sim/drill/drill.h"
#include "verify/sim/drill/judge.h"
#include "verify/sim/drill/requests.h"
#include "verify/sim/drill/signals.h"
#include "verify/sim/s3/s3.h"
#include "wire/remedy/remedy.h"

#define REPAIR_MAX   (120 * NANOS_SEC)
#define WARNING_MAX  (30 * NANOS_SEC)
#define ADVICE_EVERY NANOS_SEC

enum { ROLLED_MACHINES = 3 };

/* ---- Waits ---- */

static bool retry_with_advice(struct drill *d, const struct operator_wait *wait)
{
    if (!operator_retry(d, wait)) return false;
    if (d->world->now < u64_max(d->advised_at, d->changed_at) + ADVICE_EVERY) return true;
    advice_follow(d);
    d->advised_at = d->world->now;
    return !d->program.is_cancelled;
}

bool step_await_rest(struct drill *d)
{
    struct operator_wait wait = operator_wait_for(d, "full redundancy", REPAIR_MAX);

    while (!signal_repaired(d) || !signal_no_warning(d) || !signal_repaired(d))
        if (!retry_with_advice(d, &wait)) return false;
    return judge_placement(d);
}

static bool await_warning(struct drill *d, const char *remedy, machine_set machines)
{
    struct operator_wait wait = operator_wait_for(d, "a warning", WARNING_MAX);

    while (!advice_names(d, remedy, machines))
        if (!operator_retry(d, &wait)) return false;
    d->changed_at = d->world->now;
    return true;
}

/* Returns at the first moment at which the step's signal allows the fault. */
static bool await_green(struct drill *d, u32 machine, bool wipes)
{
    struct operator_wait wait = operator_wait_for(d, "a green signal", REPAIR_MAX);
    struct host *h = d->world->hosts[machine];

    while (!h->up || !d->signal->allows(d, BIT(machine), wipes))
        if (!retry_with_advice(d, &wait)) return false;
    world_say(d->world, h, "drill: %s is green", d->signal->name);
    return true;
}

static void note_promise(struct drill *d)
{
    json_done(&d->promise);
    d->promise = d->answer;
    d->answer = (struct json){0};
}

/* Without a promise, whatever is diagnosed as serving must serve. */
static bool compare_with_requests(struct drill *d)
{
    if (d->signal->promises_service) return requests_expect_service(d);
    if (!signal_ask_tolerance(d, 0, false)) return !d->program.is_cancelled;
    note_promise(d);
    return requests_expect_service(d);
}

/* ---- Faults ---- */

static struct host *strike(struct drill *d, u32 machine)
{
    d->world->fault_count++;
    d->changed_at = d->world->now;
    return d->world->hosts[machine];
}

static void wipe(struct drill *d, u32 machine, bool keeps_number)
{
    struct host *h = strike(d, machine);

    host_keep_down(h);
    disk_set_full(h->disk, false);
    d->broken &= ~BIT(machine);
    if (!churn_replace_disk(d->world, h, keeps_number)) d->renewed |= BIT(machine);
}

static u32 any_machine(struct drill *d) { return program_below(&d->program, d->world->nodes); }

static machine_set any_rack(struct drill *d)
{
    machine_set rack = 0;

    for (u32 i = any_machine(d) % DRILL_RACKS; i < d->world->nodes; i += DRILL_RACKS)
        rack |= BIT(i);
    return rack;
}

/* ---- Nodes ---- */

static bool crash_node(struct drill *d)
{
    u32 machine = any_machine(d);

    if (!await_green(d, machine, false)) return false;
    host_keep_down(strike(d, machine));
    return compare_with_requests(d);
}

static bool replace_node(struct drill *d)
{
    u32 machine = any_machine(d);

    if (!await_green(d, machine, true)) return false;
    wipe(d, machine, false);
    return compare_with_requests(d);
}

/* Neighbours are in different racks, so they share groups. */
static bool wipe_nodes(struct drill *d)
{
    for (u32 i = 0, first = any_machine(d); i < ROLLED_MACHINES; i++) {
        u32 machine = (first + i) % d->world->nodes;
        if (!await_green(d, machine, true)) return false;
        wipe(d, machine, true);
        if (!compare_with_requests(d) || !advice_start_machine(d, machine)) return false;
    }
    return true;
}

/* The cluster must repair itself. */
static bool abandon_node(struct drill *d)
{
    if (!step_await_rest(d) || !crash_node(d)) return false;
    struct operator_wait wait = operator_wait_for(d, "a repair without help", REPAIR_MAX);
    while (!signal_repaired(d))
        if (!operator_retry(d, &wait)) return false;
    return judge_placement(d);
}

/* ---- Disks ---- */

static bool replace_chunk_disks(struct drill *d)
{
    for (u32 i = 0, first = any_machine(d); i < d->world->nodes; i++) {
        u32 machine = (first + i) % d->world->nodes;
        if (!await_green(d, machine, true)) return false;
        struct host *h = strike(d, machine);
        host_keep_down(h);
        disk_set_full(h->disk, false);
        for (u32 disk = 0; disk < SIM_CHUNK_DISKS; disk++) sim_s3_replace_chunk_disk(h, disk);
        d->broken &= ~BIT(machine);
        if (!advice_start_machine(d, machine)) return false;
    }
    return compare_with_requests(d);
}

static bool break_chunk_disk(struct drill *d)
{
    u32 machine = any_machine(d);

    if (!await_green(d, machine, true)) return false;
    disk_fail_directory(strike(d, machine)->disk, sim_chunk_disks[0], ERR_IO);
    sim_s3_on_disk_lost(d->world);
    d->broken |= BIT(machine);
    return await_warning(d, REMEDY_CHUNK_DISK_FAILED, BIT(machine)) && compare_with_requests(d);
}

static bool fill_disk(struct drill *d)
{
    u32 machine = any_machine(d);

    if (!await_green(d, machine, false)) return false;
    disk_fill(strike(d, machine)->disk);
    return await_warning(d, REMEDY_DISK_FULL, BIT(machine)) && compare_with_requests(d);
}

static bool fill_all_disks(struct drill *d)
{
    if (!step_await_rest(d)) return false;
    EACH_MACHINE (i, operator_machines(d)) disk_fill(strike(d, i)->disk);
    return await_warning(d, REMEDY_DISK_FULL, operator_machines(d)) && requests_delete_oldest(d) &&
           step_await_rest(d) && requests_expect_service(d);
}

/* ---- Racks ---- */

/* Wide codes and ledgers stop without a rack. Then the operator only switches the rack off, and
 * whatever the answer does not name must serve. */
static bool fail_rack(struct drill *d, bool wipes)
{
    machine_set rack = any_rack(d);

    do {
        if (!step_await_rest(d)) return false;
    } while (!signal_ask_tolerance(d, rack, wipes));
    note_promise(d);
    EACH_MACHINE (i, rack) {
        if (wipes && json_get_true(&d->promise, 0, "ok"))
            wipe(d, i, false);
        else
            host_keep_down(strike(d, i));
    }
    return requests_expect_service(d);
}

static bool stop_rack(struct drill *d) { return fail_rack(d, false); }
static bool replace_rack(struct drill *d) { return fail_rack(d, true); }

/* A ledger's members change only by signed approvals, which this operator does not give. */
#define LEDGER  FEATURE_BIT(FEATURE_LEDGER)
#define OBJECTS FEATURE_BIT(FEATURE_S3)

const struct drill_step drill_steps[] = {
    {"crash-node", crash_node, 0, 0},
    {"wipe-nodes", wipe_nodes, 0, LEDGER},
    {"replace-node", replace_node, 0, LEDGER},
    {"abandon-node", abandon_node, 0, LEDGER},
    {"replace-chunk-disks", replace_chunk_disks, OBJECTS, 0},
    {"break-chunk-disk", break_chunk_disk, OBJECTS, 0},
    {"fill-disk", fill_disk, 0, 0},
    {"fill-all-disks", fill_all_disks, 0, 0},
    {"stop-rack", stop_rack, 0, 0},
    {"replace-rack", replace_rack, 0, LEDGER},
    {0},
};
