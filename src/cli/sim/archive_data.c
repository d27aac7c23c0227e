/* The writes of the workload `archive`, and the checks of the restored data. The chain and the bank
 * use all partitions of two Redis keyspaces, and the chain also the seed's other protocols. */
#include "cli/sim/archive.h"

#include <stdio.h>

#define LINK_MEAN     (10 * NANOS_MS)
#define TRANSFER_MEAN (40 * NANOS_MS)
#define TIMEOUT       (3 * NANOS_SEC)
#define SCRATCH_WAIT  (30 * NANOS_SEC)

/* One round of the chain has a link of each used kind, and then a link in each place. */
struct round {
    enum link_kind kinds[LINK_KINDS];
    u32 kind_count, links;
};

static struct round round_of(const struct world *w)
{
    struct round r = {0};

    for (enum link_kind kind = 0; kind < LINK_KINDS; kind++)
        if (link_kind_is_used(w, kind)) r.kinds[r.kind_count++] = kind;
    r.links = r.kind_count + ARCHIVE_PLACES;
    return r;
}

static u32 keyspace_of(const struct sim_archive *s, u64 place)
{
    return s->ids[place % ARCHIVE_KEYSPACES];
}

static u64 key_of(u64 place) { return place % ARCHIVE_PLACES / ARCHIVE_KEYSPACES; }

static bool write_redis_link(struct tool *t, u32 place, u32 round)
{
    t->keyspace = keyspace_of(t->shared, place);
    return tool_ask(t, "SADD key:%lu:links %u", key_of(place), round);
}

/* Each link is sent after the previous one is acknowledged. */
void archive_run_chain_writer(struct program *p)
{
    struct tool *t = tool_of(p);
    struct sim_archive *s = t->shared;
    const struct round r = round_of(p->world);
    const struct node_config *nodes[LINK_KINDS] = {0}; /* that have taken the latest links */

    while (program_pause(p, LINK_MEAN) && !sim_archive_has_ended(s)) {
        u32 round = (u32)(s->links / r.links), step = (u32)(s->links % r.links);
        bool is_redis = step >= r.kind_count;
        if (!s->ids[0]) continue;
        if (!is_redis && !nodes[step]) nodes[step] = tool_any_node(t);
        if (is_redis ? write_redis_link(t, step - r.kind_count, round)
                     : link_write(t, nodes[step], r.kinds[step], round)) {
            s->links++;
            continue;
        }
        if (!is_redis) nodes[step] = NULL;
        (void)tool_back_off(t);
    }
}

void archive_run_teller(struct program *p)
{
    struct tool *t = tool_of(p);
    struct sim_archive *s = t->shared;
    char transfer[256];

    while (program_pause(p, TRANSFER_MEAN) && !sim_archive_has_ended(s)) {
        u32 from = program_below(p, ARCHIVE_PLACES), to = program_below(p, ARCHIVE_PLACES);
        u32 amount = 1 + program_below(p, 1000);
        t->keyspace = keyspace_of(s, from);
        if (!t->keyspace || !tool_ask(t, "PING")) continue;
        (void)snprintf(transfer, sizeof transfer,
                       "MULTI\nDECRBY key:%lu:money %u\nSELECT %u\nINCRBY key:%lu:money %u\n"
                       "SELECT %u\nEXEC\n",
                       key_of(from), amount, keyspace_of(s, to), key_of(to), amount, t->keyspace);
        if (!program_exchange(p, 0, str_of(transfer), 6, TIMEOUT) || !program_reply_is(p, "*"))
            program_hang_up(p, 0);
    }
}

/* ---- The scratch node ---- */

/* An account stays locked until the node has finished its transaction. */
static bool read_place(struct sim_archive *s, u32 place, i64 *links, i64 *money)
{
    struct program *p = &s->admin->program;
    char commands[128];

    (void)snprintf(commands, sizeof commands, "SELECT %u\nSCARD key:%lu:links\nGET key:%lu:money\n",
                   keyspace_of(s, place), key_of(place), key_of(place));
    for (nanos until = program_now(p) + SCRATCH_WAIT; program_now(p) < until;) {
        bool ok = (program_is_connected(p, 1) || program_dial(p, 1, &s->scratch->config)) &&
                  program_exchange(p, 1, str_of(commands), 3, TIMEOUT);
        str rest = p->replies;
        if (ok && str_take_prefix(&rest, STR("+OK\r\n")) && program_take_number(&rest, links) &&
            program_take_number(&rest, money))
            return true;
        program_hang_up(p, 1);
        if (!tool_back_off(s->admin)) return false;
    }
    world_violation(p->world, "archive: the restored node does not answer: %.*s %s",
                    STR_ARG(p->replies), s->scratch->failure);
    return false;
}

static bool read_kind(struct sim_archive *s, enum link_kind kind, u32 rounds_max, i64 *links)
{
    struct program *p = &s->admin->program;

    for (nanos until = program_now(p) + SCRATCH_WAIT; program_now(p) < until;) {
        if (link_count(s->admin, s->scratch, kind, rounds_max, links)) return true;
        if (!tool_back_off(s->admin)) return false;
    }
    world_violation(p->world, "archive: the restored node does not answer for link %u: %s", kind,
                    s->scratch->failure);
    return false;
}

void archive_check_data(struct sim_archive *s, const struct hold_instant *at)
{
    const struct round r = round_of(s->world);
    i64 counts[LINK_KINDS + ARCHIVE_PLACES], links = 0, money, total = 0;
    u64 acknowledged = at->links; /* `at` may move while the program waits */

    for (u32 place = 0; place < ARCHIVE_PLACES; place++) {
        if (!read_place(s, place, &counts[r.kind_count + place], &money)) return;
        total += money;
    }
    program_hang_up(&s->admin->program, 1);
    for (u32 step = 0; step < r.kind_count; step++)
        if (!read_kind(s, r.kinds[step], (u32)(s->links / r.links + 1), &counts[step])) return;
    for (u32 step = 0; step < r.links; step++) links += counts[step];
    if (total) world_violation(s->world, "archive: the restored accounts sum to %ld", total);
    for (u32 step = 0; step < r.links; step++) {
        if (counts[step] == (links + r.links - 1 - step) / r.links) continue;
        world_violation(s->world,
                        "archive: %ld restored links are no prefix of the chain: step %u of %u has "
                        "%ld",
                        links, step, r.links, counts[step]);
        break;
    }
    if ((u64)links < acknowledged || (u64)links > acknowledged + 1)
        world_violation(s->world, "archive: %ld links are restored, and %lu were acknowledged",
                        links, acknowledged);
    world_say(s->world, s->scratch, "archive: the node has %ld links in rounds of %u", links,
              r.links);
}
