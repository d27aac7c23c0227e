/* The writes of the workload `archive`, and the checks of the restored data. Both use all partitions
 * of two keyspaces. */
#include "cli/sim/archive.h"

#include <stdio.h>

#define LINK_MEAN     (10 * NANOS_MS)
#define TRANSFER_MEAN (40 * NANOS_MS)
#define TIMEOUT       (3 * NANOS_SEC)
#define SCRATCH_WAIT  (30 * NANOS_SEC)

enum { PLACES = 12 }; /* each has a set of links, and an account */

static u32 keyspace_of(const struct sim_archive *s, u64 place)
{
    return s->ids[place % ARCHIVE_KEYSPACES];
}

static u64 key_of(u64 place) { return place % PLACES / ARCHIVE_KEYSPACES; }

/* Each link is sent after the previous one is acknowledged. */
void archive_run_chain_writer(struct program *p)
{
    struct tool *t = tool_of(p);
    struct sim_archive *s = t->shared;

    while (program_pause(p, LINK_MEAN) && !sim_archive_has_ended(s)) {
        t->keyspace = keyspace_of(s, s->links);
        if (t->keyspace && tool_ask(t, "SADD key:%lu:links %lu", key_of(s->links), s->links))
            s->links++;
        else
            (void)tool_back_off(t);
    }
}

void archive_run_teller(struct program *p)
{
    struct tool *t = tool_of(p);
    struct sim_archive *s = t->shared;
    char transfer[256];

    while (program_pause(p, TRANSFER_MEAN) && !sim_archive_has_ended(s)) {
        u32 from = program_below(p, PLACES), to = program_below(p, PLACES);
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

void archive_check_data(struct sim_archive *s, const struct hold_instant *at)
{
    i64 counts[PLACES], links = 0, money, total = 0;
    u64 acknowledged = at->links; /* `at` may move while the program waits */

    for (u32 place = 0; place < PLACES; place++) {
        if (!read_place(s, place, &counts[place], &money)) return;
        links += counts[place];
        total += money;
    }
    program_hang_up(&s->admin->program, 1);
    for (u32 place = 0; place < PLACES; place++)
        if (counts[place] != (links + PLACES - 1 - place) / PLACES)
            world_violation(s->world, "archive: %ld restored links are no prefix of the chain",
                            links);
    if ((u64)links < acknowledged || (u64)links > acknowledged + 1)
        world_violation(s->world, "archive: %ld links are restored, and %lu were acknowledged",
                        links, acknowledged);
    if (total) world_violation(s->world, "archive: the restored accounts sum to %ld", total);
    world_say(s->world, s->scratch, "archive: the node has %ld links, and all the money", links);
}
