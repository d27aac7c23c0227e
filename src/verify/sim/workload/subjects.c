/* Data subjects and residency. Each round takes a new subject, so that a write with an unknown
 * outcome cannot disturb a later one: write its keys, get its encryption key, erase it, and look.
 * Some rounds first place a legal hold, try the erasure on a new connection, and release the hold.
 * With the feature `regions` the keyspace has residency=strict, and swarm/regions.c watches the wire. */
#include "verify/sim/workload/table.h"

#include "model/kv/subject.h"
#include "verify/sim/reserved_keyspaces.h"

#include <stdio.h>

enum step {
    WRITE,
    KEY_BEFORE,
    ERASE,
    LOOK,
    KEY_AFTER,
    MARK,
    PURGE,
    STEPS,
    ACROSS,
    HOLD,
    ERASE_HELD,
    LOOK_HELD,
    RELEASE
};

struct state {
    enum step step;
    char subject[48], mark[24];
    u8 key[32];
    bool was_held; /* a node may have the hold in its map after the release */
};

static u32 choose_db(struct client *c)
{
    return reserved_keyspace_id(c->host->world, SUBJECTS_PEOPLE);
}

/* The decision of this transaction would be logged in the keyspace default, which is everywhere. */
static void send_across(struct client *c, str key)
{
    CLIENT_SEND(c, STEPS, NO_PLACE, STR("MULTI"));
    CLIENT_SEND(c, STEPS, NO_PLACE, STR("SET"), key, STR("x"));
    CLIENT_SEND(c, STEPS, NO_PLACE, STR("SELECT"), STR("default"));
    CLIENT_SEND(c, STEPS, NO_PLACE, STR("DEL"), STR("subjects:none"));
    CLIENT_SEND(c, ACROSS, NO_PLACE, STR("EXEC"));
}

/* The key without a tag is in the subject's slot, and is not the subject's. The last one makes the
 * MSET a transaction, which may still hold its locks when the erasure arrives. */
static void turn(struct client *c)
{
    struct state *s = c->state;
    char a[64], b[64];

    if (!c->db || (s->step == WRITE && chance_one_in(&c->chance, 10))) {
        client_hang_up(c);
        return;
    }
    if (s->step == WRITE)
        (void)snprintf(s->subject, sizeof s->subject, SUBJECTS_CANARY "%u-%llu", c->number,
                       (unsigned long long)++c->values);
    (void)snprintf(a, sizeof a, "a:{%s}", s->subject);
    (void)snprintf(b, sizeof b, "{%s}:b", s->subject);
    str subject = str_of(s->subject), command = STR("Q.SUBJECT");
    str hold = str_of(s->subject + strlen(SUBJECTS_CANARY)); /* every node gets this name */
    if (s->step == WRITE && chance_one_in(&c->chance, 10))
        send_across(c, str_of(a));
    else if (s->step == WRITE)
        CLIENT_SEND(c, WRITE, NO_PLACE, STR("MSET"), STR("other"), subject, str_of(a), subject,
                    str_of(b), subject, subject, subject);
    else if (s->step == HOLD || s->step == RELEASE)
        CLIENT_SEND(c, s->step, NO_PLACE, command, s->step == HOLD ? STR("HOLD") : STR("RELEASE"),
                    subject, hold);
    else if (s->step == ERASE || s->step == ERASE_HELD)
        CLIENT_SEND(c, s->step, NO_PLACE, command, STR("ERASE"), subject);
    else if (s->step == LOOK || s->step == LOOK_HELD)
        CLIENT_SEND(c, s->step, NO_PLACE, STR("MGET"), str_of(a), str_of(b), subject);
    else if (s->step == MARK)
        CLIENT_SEND(c, MARK, NO_PLACE, command, STR("MARK"));
    else if (s->step == PURGE)
        CLIENT_SEND(c, PURGE, NO_PLACE, command, STR("PURGE"), str_of(s->mark));
    else
        CLIENT_SEND(c, s->step, NO_PLACE, command, STR("KEY"), subject);
}

static void check(struct client *c, enum step step, const struct reply *r)
{
    struct state *s = c->state;
    struct world *w = c->host->world;

    if (step == KEY_BEFORE && r->text.len == sizeof s->key)
        mem_copy(s->key, r->text.at, sizeof s->key);
    if (step == MARK) (void)snprintf(s->mark, sizeof s->mark, "%lld", (long long)r->integer);
    if (step == KEY_AFTER && str_equal(r->text, str_from(s->key, sizeof s->key)))
        world_violation(w, "subject %s has the key from before its erasure", s->subject);
    if (step == ERASE_HELD ||
        (step == LOOK_HELD && (r->items[0].kind != REPLY_BULK || r->items[1].kind != REPLY_BULK)))
        world_violation(w, "subject %s was erased under a legal hold", s->subject);
    if (step != LOOK) return;
    if (r->items[0].kind == REPLY_BULK || r->items[1].kind == REPLY_BULK)
        world_violation(w, "subject %s has a key after its erasure", s->subject);
    if (r->items[2].kind != REPLY_BULK)
        world_violation(w, "the erasure of subject %s has deleted another key of its slot",
                        s->subject);
}

static void reply(struct client *c, u32 tag, u32 place, const struct reply *r)
{
    struct state *s = c->state;
    bool is_refused = reply_is_error(r, "ELSEWHERE") || reply_is_error(r, "RESIDENCY");

    (void)place;
    if (tag == STEPS) return;
    if (s->was_held && r->kind == REPLY_ERROR && str_equal(r->text, STR(SUBJECT_IS_HELD))) {
        world_say(c->host->world, c->host, "n%u has a legal hold on %s", c->node, s->subject);
        s->step = tag == ERASE_HELD ? LOOK_HELD : WRITE;
        return;
    }
    /* A hold needs format level 4, and a node with a current replica of the metadata. */
    is_refused |= (tag == HOLD || tag == RELEASE) && r->kind == REPLY_ERROR;
    if (tag == ACROSS || is_refused) client_hang_up(c); /* to select the keyspace again */
    if (tag == ACROSS || is_refused || client_outcome(c, r) != HISTORY_OK) {
        s->step = WRITE;
        return;
    }
    check(c, tag, r);
    s->step = tag == RELEASE ? ERASE : tag + 1;
    if (tag == HOLD) client_hang_up(c);
    if (tag == WRITE && chance_one_in(&c->chance, 2)) s->step = ERASE;
    if (tag == WRITE) s->was_held = chance_one_in(&c->chance, 8);
    if (tag == WRITE && s->was_held) s->step = HOLD;
    if (s->step == STEPS || (s->step == MARK && !chance_one_in(&c->chance, 5))) s->step = WRITE;
}

static void lost(struct client *c)
{
    struct state *s = c->state;

    if (s->step < ERASE_HELD) s->step = WRITE;
}

const struct workload workload_subjects = {.name = "subjects",
                                           .state_bytes = sizeof(struct state),
                                           .choose_db = choose_db,
                                           .turn = turn,
                                           .reply = reply,
                                           .lost = lost};
