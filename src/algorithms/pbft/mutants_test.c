/* Every mutant of this folder makes one of these claims false; without one, all of them hold. One member of four, at whose place the
 * others are played. */
#include "base/mutant.h"
#include "base/testing/test.h"
#include "algorithms/pbft/pbft.h"

#define SELF 1
#define ALL_AT_ONCE                                                                                \
    {                                                                                              \
        .self = SELF, .f = 1, .patience = NANOS_SEC, .order_within = NANOS_SEC / 5,                \
        .tell_every = NANOS_SEC / 5, .gather = NANOS_MS, .mark_every = NANOS_SEC,                  \
        .mark_batches = 8, .window = 16, .ahead = 4, .view_batches = 1000                          \
    }

struct member {
    struct pbft *p;
    struct pbft_actions *out;
    nanos now;
    struct rcbuf *batches[3]; /* different ones; the last one changes the members */
    struct digest hashes[3];
    u32 prepares; /* it sent, all in all */
    struct digest prepared;
    u32 claims; /* in its latest VIEW_CHANGE */
    bool asked_for[3];
    bool proposes_at_once; /* before anything of that is on disk */
};

static bool has_request(void *context, const struct digest *hash)
{
    (void)context;
    (void)hash;
    return true;
}

static struct rcbuf *no_batch(void *context, const struct digest *hash)
{
    (void)context;
    (void)hash;
    return NULL;
}

static void step(struct member *m, struct pbft_event e)
{
    struct pbft_message own[64];
    u32 count = 0;

    e.now = m->now;
    e.wall_us = 1000000;
    CHECK_OK(pbft_step(m->p, &e, m->out));
    for (u32 i = 0; i < 3; i++)
        for (u32 j = 0; j < m->out->fetch_count; j++)
            m->asked_for[i] |= digest_equal(&m->out->fetch[j], &m->hashes[i]);
    for (u32 i = 0; i < m->out->send.count; i++)
        m->proposes_at_once |= m->out->send.items[i].kind == PBFT_PROPOSE;
    for (u32 i = 0; i < m->out->send_after_save.count; i++) {
        const struct pbft_message *sent = &m->out->send_after_save.items[i];
        if (sent->kind == PBFT_PREPARE) {
            m->prepares++;
            m->prepared = sent->hash;
        }
        if (sent->kind == PBFT_VIEW_CHANGE) m->claims = sent->changes->count;
        if (sent->to == PBFT_ALL && sent->kind != PBFT_VIEW_CHANGE) own[count++] = *sent;
    }
    for (u32 i = 0; i < count; i++) /* they are durable */
        step(m, (struct pbft_event){.kind = PBFT_RECEIVED, .message = &own[i]});
}

static void hear(struct member *m, u8 kind, u8 from, u64 view, u64 index, u32 batch)
{
    struct pbft_message said = {.kind = kind, .from = from, .view = view, .index = index};

    said.hash = m->hashes[batch];
    said.batch = m->batches[batch];
    step(m, (struct pbft_event){.kind = PBFT_RECEIVED, .message = &said});
}

static void wait_for(struct member *m, nanos time)
{
    for (nanos end = m->now + time; m->now < end; m->now += NANOS_SEC / 20)
        step(m, (struct pbft_event){.kind = PBFT_TICK});
}

/* VIEW_CHANGEs of these three, or the NEW_VIEW that has them; claims: batch 0 in view 0, batch 1 in view 1. */
static void change_view(struct member *m, u8 kind, u64 view, const u8 from[3], bool claims)
{
    struct pbft_claim claim[2] = {{.index = 1, .hash = m->hashes[0]},
                                  {.index = 1, .view = 1, .hash = m->hashes[1]}};
    struct pbft_view_change changes[3];

    for (u32 i = 0; i < 3; i++)
        changes[i] = (struct pbft_view_change){from[i], view, {0}, claims && i < 2, &claim[i % 2]};
    for (u32 i = 0; i < (kind == PBFT_NEW_VIEW ? 1 : 3); i++) {
        struct pbft_message said = {.kind = kind, .from = from[i], .view = view, .count = 1};
        said.changes = &changes[i];
        if (kind == PBFT_NEW_VIEW) {
            said.from = (u8)(view % 4);
            said.count = 3;
        }
        step(m, (struct pbft_event){.kind = PBFT_RECEIVED, .message = &said});
    }
}

/* ---- Claims ---- */

static void prepare_one(struct member *m)
{
    hear(m, PBFT_PROPOSE, 0, 0, 1, 0);
    hear(m, PBFT_PREPARE, 2, 0, 1, 0);
}

static bool the_primary_proposes(struct member *m)
{
    hear(m, PBFT_PROPOSE, 2, 0, 1, 0);
    if (m->prepares) return false;
    hear(m, PBFT_PROPOSE, 0, 0, 1, 0);
    return m->prepares == 1;
}

static bool two_of_four_are_too_few(struct member *m)
{
    prepare_one(m);
    hear(m, PBFT_COMMIT, 2, 0, 1, 0);
    return pbft_executed(m->p) == 0;
}

static bool members_are_counted(struct member *m)
{
    change_view(m, PBFT_NEW_VIEW, 2, (u8[]){2, 2, 3}, false);
    return pbft_view(m->p) == 0;
}

static bool votes_are_of_one_view(struct member *m)
{
    hear(m, PBFT_PROPOSE, 0, 0, 1, 0);
    hear(m, PBFT_COMMIT, 0, 0, 1, 0);
    hear(m, PBFT_COMMIT, 2, 1, 1, 0);
    hear(m, PBFT_COMMIT, 3, 2, 1, 0);
    return pbft_executed(m->p) == 0;
}

static bool old_claims_are_told(struct member *m)
{
    prepare_one(m);
    change_view(m, PBFT_VIEW_CHANGE, 5, (u8[]){0, 2, 3}, false);
    return m->claims == 1;
}

static bool the_newest_claim_wins(struct member *m)
{
    change_view(m, PBFT_NEW_VIEW, 2, (u8[]){0, 2, 3}, true);
    return pbft_view(m->p) == 2 && m->asked_for[1] && !m->asked_for[0];
}

static bool a_vote_outlives_a_restart(struct member *m)
{
    prepare_one(m);
    struct pbft_record kept = {.kind = PBFT_PROPOSED, .index = 1, .hash = m->hashes[0]};
    const struct pbft_boot boot = {.records = &kept, .record_count = 1};
    struct pbft_options options = ALL_AT_ONCE;
    options.store = (struct pbft_store){NULL, has_request, no_batch};
    pbft_done(m->p);
    pbft_init(m->p, &options, &boot, m->now);
    m->prepares = 0;
    hear(m, PBFT_PROPOSE, 0, 0, 1, 1);
    return m->prepares == 0;
}

static bool flags_are_a_part_of_votes(struct member *m)
{
    struct pbft_message said = {
        .kind = PBFT_PREPARE, .from = 2, .flags = PBFT_MARKED, .index = 1, .hash = m->hashes[0]};

    hear(m, PBFT_PROPOSE, 0, 0, 1, 0);
    step(m, (struct pbft_event){.kind = PBFT_RECEIVED, .message = &said});
    return pbft_may_read(m->p);
}

static void start_again(struct member *m, u8 self, u64 view)
{
    const struct pbft_boot boot = {.hard.view = view};
    struct pbft_options options = ALL_AT_ONCE;

    options.self = self;
    options.store = (struct pbft_store){NULL, has_request, no_batch};
    pbft_done(m->p);
    pbft_init(m->p, &options, &boot, m->now);
}

static bool a_restarted_primary_is_silent(struct member *m)
{
    start_again(m, SELF, SELF);
    change_view(m, PBFT_NEW_VIEW, SELF, (u8[]){0, 2, 3}, false);
    return !pbft_is_entered(m->p);
}

static bool the_first_proposal_waits_for_the_disk(struct member *m)
{
    start_again(m, 0, 0);
    for (u32 i = 0; i < 2; i++) {
        step(m, (struct pbft_event){.kind = PBFT_REQUEST, .hash = m->hashes[i]});
        m->now += NANOS_SEC / 10;
        step(m, (struct pbft_event){.kind = PBFT_TICK});
        if (i == 0 && m->proposes_at_once) return false;
    }
    return m->proposes_at_once; /* later ones need not */
}

static const struct digest change = {{7}}; /* the request that changes the members */

/* And only the one that this member waits for, too. */
static bool a_change_of_members_is_the_end(struct member *m)
{
    hear(m, PBFT_PROPOSE, 0, 0, 1, 2);
    if (m->prepares) return false;
    step(m, (struct pbft_event){.kind = PBFT_REQUEST, .hash = change, .is_config = true});
    hear(m, PBFT_PROPOSE, 0, 0, 2, 1);
    return m->prepares == 1;
}

static bool far_votes_touch_nothing(struct member *m)
{
    hear(m, PBFT_PROPOSE, 0, 0, 1, 0);
    hear(m, PBFT_PREPARE, 3, 0, 17, 0);
    return pbft_batch_at(m->p, 1) != NULL;
}

static void hear_suspicion(struct member *m, u8 from, u64 view)
{
    struct pbft_message said = {
        .kind = PBFT_ECHO, .flags = PBFT_SUSPECT, .from = from, .view = view};

    step(m, (struct pbft_event){.kind = PBFT_RECEIVED, .message = &said});
}

static bool patience_grows(struct member *m)
{
    change_view(m, PBFT_VIEW_CHANGE, 2, (u8[]){0, 2, 3}, false);
    hear_suspicion(m, 3, 2);
    wait_for(m, NANOS_SEC * 3 / 2);
    return pbft_view(m->p) == 2;
}

static bool it_takes_f_plus_1_to_leave(struct member *m)
{
    step(m, (struct pbft_event){.kind = PBFT_REQUEST, .hash = {{1}}});
    for (u32 i = 0; i < 40; i++) { /* it is not proposed, while others answer at once */
        wait_for(m, NANOS_SEC / 20);
        for (u8 from = 2; from < 4; from++) {
            struct pbft_message answer = {
                .kind = PBFT_ECHO, .flags = PBFT_ANSWER, .from = from, .index = m->now};
            step(m, (struct pbft_event){.kind = PBFT_RECEIVED, .message = &answer});
        }
    }
    hear_suspicion(m, 2, 1); /* of another primary */
    hear(m, PBFT_PROPOSE, 0, 0, 1, 0);
    if (m->prepares != 1) return false;
    hear_suspicion(m, 2, 0);
    if (pbft_view(m->p) != 1 || m->out->reason != PBFT_TOO_LATE) return false;
    change_view(m, PBFT_VIEW_CHANGE, 2, (u8[]){0, 2, 3}, false);
    wait_for(m, 20 * NANOS_SEC); /* the new view reaches this member late */
    change_view(m, PBFT_NEW_VIEW, 2, (u8[]){0, 2, 3}, false);
    return pbft_view(m->p) == 2 && pbft_is_entered(m->p);
}

static bool reads_wait_for_what_may_be_committed(struct member *m)
{
    prepare_one(m);
    return !pbft_may_read(m->p);
}

static bool reads_need_more_than_writes(struct member *m)
{
    (void)m;
    return pbft_answers_needed(1, false) == 2 && pbft_answers_needed(1, true) == 3;
}

static const struct claim {
    const char *mutant;
    bool (*holds)(struct member *m);
} claims[] = {
    {"pbft_quorum_of_2f", two_of_four_are_too_few},
    {"pbft_member_counted_twice", members_are_counted},
    {"pbft_vote_of_any_view", votes_are_of_one_view},
    {"pbft_claims_forgotten", old_claims_are_told},
    {"pbft_older_claim_wins", the_newest_claim_wins},
    {"pbft_votes_twice", a_vote_outlives_a_restart},
    {"pbft_behind_config", a_change_of_members_is_the_end},
    {"pbft_outside_window", far_votes_touch_nothing},
    {"pbft_flags_not_compared", flags_are_a_part_of_votes},
    {"pbft_primary_comes_back", a_restarted_primary_is_silent},
    {"pbft_first_proposal_forgotten", the_first_proposal_waits_for_the_disk},
    {"pbft_patience_stays", patience_grows},
    {"pbft_leaves_alone", it_takes_f_plus_1_to_leave},
    {"pbft_read_too_early", reads_wait_for_what_may_be_committed},
    {"pbft_read_by_f_plus_1", reads_need_more_than_writes},
    {"pbft_anybody_proposes", the_primary_proposes},
};

static bool holds(const struct claim *c)
{
    const struct pbft_boot boot = {0};
    struct pbft_options options = ALL_AT_ONCE;
    struct member m = {
        .p = mem_alloc(pbft_bytes()), .out = mem_zalloc(sizeof *m.out), .now = NANOS_SEC};

    options.store = (struct pbft_store){NULL, has_request, no_batch};
    for (u32 i = 0; i < 3; i++) {
        struct pbft_batch b = {.time_us = 1000000 + (i + 1) % 3,
                               .flags = i == 2 ? PBFT_MARKED | PBFT_CONFIG : 0,
                               .count = i == 2,
                               .requests = &change};
        m.batches[i] = pbft_batch_encode(&b);
        digest_of(rcbuf_str(m.batches[i]), &m.hashes[i]);
    }
    pbft_init(m.p, &options, &boot, m.now);
    bool is_so = c->holds(&m);
    pbft_done(m.p);
    for (u32 i = 0; i < 3; i++) rcbuf_unref(m.batches[i]);
    mem_free(m.p);
    mem_free(m.out);
    return is_so;
}

#define MUTANT_ROWS "algorithms/pbft/mutants.def"
#include "base/mutant_claims.def"
