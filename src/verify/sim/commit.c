/* See commit.h. Two phases: Gray 1978, with those who wait asking each other; three phases and their rule for whoever is left:
 * Skeen 1981. The rule is right where nodes fail, and wrong where they only cannot hear each other. */
#include "verify/sim/commit.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/prng.h"
#include "verify/sim/options.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define NODES       5
#define ALL         ((1u << NODES) - 1)
#define LETTERS_MAX 512
#define PATIENCE    (50 * NANOS_MS) /* then a node asks what the others know */
#define ANSWERED    (25 * NANOS_MS) /* and this long it listens */
#define FAULT_BY    (60 * NANOS_MS)
#define HEALED_AT   (500 * NANOS_MS)
#define END         (2 * NANOS_SEC)

enum state { UNASKED, VOTED_YES, PRECOMMITTED, COMMITTED, ABORTED };

enum word {
    CAN_YOU,
    YES,
    PRECOMMIT,
    NOTED,
    COMMIT,
    ABORT,
    WHAT_DO_YOU_KNOW,
    I_KNOW,
    /* To itself: */
    WAKE,
    CONCLUDE,
};

struct letter {
    nanos at;
    u32 from, to;
    enum word word;
    u32 about; /* I_KNOW: a state; WAKE, CONCLUDE: of which wait */
};

struct member {
    enum state state;
    u32 answers; /* who has answered the coordinator in this phase */
    u32 heard;   /* a bit for each state that others are in */
    u32 wait;    /* a later one makes earlier alarms void */
    nanos decided_at;
};

struct trial {
    enum commit_protocol protocol;
    enum commit_fault fault;
    struct prng chance;
    struct buf *story;
    nanos now, fault_at;
    u32 side; /* of the cut: a bit for each node */
    struct letter letters[LETTERS_MAX];
    u32 count;
    struct member members[NODES]; /* the first is the coordinator */
};

static void say(struct trial *t, const char *format, ...) PRINTF_LIKE(2, 3);
static void say(struct trial *t, const char *format, ...)
{
    char line[160];
    va_list args;

    if (!t->story) return;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    buf_printf(t->story, "%7.1f ms  %s\n", (double)t->now / (double)NANOS_MS, line);
}

static void put_nodes(u32 set, struct buf *out)
{
    for (u32 i = 0; i < NODES; i++)
        if (set & 1u << i) buf_printf(out, " %u", i + 1);
}

/* ---- letters ---- */

static void post(struct trial *t, u32 from, u32 to, enum word word, u32 about, nanos later)
{
    assert(t->count < LETTERS_MAX);
    t->letters[t->count++] = (struct letter){t->now + later, from, to, word, about};
}

static void tell(struct trial *t, u32 from, u32 to, enum word word, u32 about)
{
    post(t, from, to, word, about, prng_between(&t->chance, NANOS_MS, 10 * NANOS_MS));
}

static void tell_all(struct trial *t, u32 from, enum word word)
{
    for (u32 to = 0; to < NODES; to++)
        if (to != from) tell(t, from, to, word, 0);
}

static bool is_lost(const struct trial *t, u32 a, u32 b)
{
    if (t->now < t->fault_at) return false;
    if (t->fault == COMMIT_CRASH) return a == 0 || b == 0;
    return t->now < HEALED_AT && (t->side >> a & 1) != (t->side >> b & 1);
}

static struct letter next_letter(struct trial *t)
{
    u32 first = 0;

    for (u32 i = 1; i < t->count; i++)
        if (t->letters[i].at < t->letters[first].at) first = i;
    struct letter l = t->letters[first];
    t->count--;
    memmove(t->letters + first, t->letters + first + 1,
            (t->count - first) * sizeof l); /* of one time the earlier comes first */
    return l;
}

/* ---- a node ---- */

static bool is_decided(const struct member *m)
{
    return m->state == COMMITTED || m->state == ABORTED;
}

static void wait(struct trial *t, u32 me, enum word then, nanos time)
{
    post(t, me, me, then, ++t->members[me].wait, time);
}

static void become(struct trial *t, u32 me, enum state state, const char *why)
{
    struct member *m = &t->members[me];
    static const char *const names[] = {"", "votes yes", "is ready to commit", "COMMITS", "ABORTS"};

    if (is_decided(m)) return; /* for good, whatever it hears */
    m->state = state;
    m->decided_at = t->now;
    say(t, "node %u %s%s%s", me + 1, names[state], *why ? ": " : "", why);
    if (is_decided(m))
        m->wait++;
    else
        wait(t, me, WAKE, PATIENCE);
}

static void decide(struct trial *t, u32 me, enum state state, const char *why)
{
    become(t, me, state, why);
    tell_all(t, me, state == COMMITTED ? COMMIT : ABORT);
}

/* The coordinator has one more answer. */
static void count_answer(struct trial *t, u32 from, enum state in)
{
    struct member *m = &t->members[0];

    if (m->state != in) return;
    m->answers |= 1u << from;
    if (m->answers != ALL) return;
    m->answers = 1;
    if (t->protocol == COMMIT_THREE_PHASES && in == VOTED_YES) {
        become(t, 0, PRECOMMITTED, "all have voted yes");
        tell_all(t, 0, PRECOMMIT);
    } else {
        decide(t, 0, COMMITTED, in == VOTED_YES ? "all have voted yes" : "all are ready");
    }
}

static void wake(struct trial *t, u32 me)
{
    struct member *m = &t->members[me];

    if (me == 0 && m->state == VOTED_YES) { /* nobody can have committed without it */
        decide(t, me, ABORTED, "votes are missing");
        return;
    }
    m->heard = 1u << m->state;
    tell_all(t, me, WHAT_DO_YOU_KNOW);
    wait(t, me, CONCLUDE, ANSWERED);
}

/* What all say whom it can reach, itself included. */
static void conclude(struct trial *t, u32 me)
{
    u32 heard = t->members[me].heard;

    if (heard & 1u << COMMITTED)
        decide(t, me, COMMITTED, "another one has");
    else if (heard & 1u << ABORTED)
        decide(t, me, ABORTED, "another one has");
    else if (t->protocol == COMMIT_TWO_PHASES)
        wait(t, me, WAKE, PATIENCE); /* the coordinator may have done either */
    else if (heard & 1u << PRECOMMITTED)
        decide(t, me, COMMITTED, "one of those it hears is ready, so all have voted yes");
    else
        decide(t, me, ABORTED, "none of those it hears is ready, so nobody has committed");
}

static void receive(struct trial *t, const struct letter *l)
{
    struct member *m = &t->members[l->to];

    switch (l->word) {
    case CAN_YOU:
        if (m->state != UNASKED) break;
        become(t, l->to, VOTED_YES, "");
        tell(t, l->to, 0, YES, 0);
        break;
    case YES: count_answer(t, l->from, VOTED_YES); break;
    case PRECOMMIT:
        if (m->state != VOTED_YES) break;
        become(t, l->to, PRECOMMITTED, "");
        tell(t, l->to, 0, NOTED, 0);
        break;
    case NOTED: count_answer(t, l->from, PRECOMMITTED); break;
    case COMMIT: become(t, l->to, COMMITTED, "it is told to"); break;
    case ABORT: become(t, l->to, ABORTED, "it is told to"); break;
    case WHAT_DO_YOU_KNOW:
        if (m->state == UNASKED)
            become(t, l->to, ABORTED, "it has not voted, and will not any more");
        tell(t, l->to, l->from, I_KNOW, (u32)m->state);
        break;
    case I_KNOW: m->heard |= 1u << l->about; break;
    case WAKE:
    case CONCLUDE:
        if (l->about != m->wait || is_decided(m)) break;
        if (l->word == WAKE)
            wake(t, l->to);
        else
            conclude(t, l->to);
        break;
    }
}

/* ---- one transaction ---- */

static void tell_fault(struct trial *t)
{
    struct buf sides = {0};

    if (t->fault == COMMIT_CRASH) {
        say(t, "node 1, the coordinator, crashes");
        return;
    }
    put_nodes(t->side, &sides);
    buf_append_text(&sides, " |");
    put_nodes(ALL & ~t->side, &sides);
    say(t, "the network is cut:%.*s", STR_ARG(buf_str(&sides)));
    buf_done(&sides);
}

struct commit_end commit_run(enum commit_protocol protocol, enum commit_fault fault, u64 seed,
                             struct buf *story)
{
    struct trial *t = mem_zalloc(sizeof *t);
    struct commit_end end = {0};
    bool struck = false, healed = fault == COMMIT_CRASH;

    t->protocol = protocol;
    t->fault = fault;
    t->story = story;
    prng_init(&t->chance, seed, 0);
    t->fault_at = prng_below(&t->chance, FAULT_BY);
    t->side = (u32)prng_between(&t->chance, 1, ALL - 1);
    become(t, 0, VOTED_YES, "it asks the others");
    t->members[0].answers = 1;
    tell_all(t, 0, CAN_YOU);
    while (t->count) {
        struct letter l = next_letter(t);
        if (l.at > END) break;
        t->now = t->fault_at;
        if (!struck && l.at >= t->fault_at) tell_fault(t), struck = true;
        t->now = HEALED_AT;
        if (!healed && l.at >= HEALED_AT) say(t, "the network is whole again"), healed = true;
        t->now = l.at;
        if (!is_lost(t, l.from, l.to)) receive(t, &l);
    }
    for (u32 i = 0; i < NODES; i++) {
        const struct member *m = &t->members[i];
        end.committed |= (u32)(m->state == COMMITTED) << i;
        end.aborted |= (u32)(m->state == ABORTED) << i;
        if (i == 0 && fault == COMMIT_CRASH) continue;
        end.unsure |= (u32)(m->state != UNASKED && !is_decided(m)) << i;
        if (m->state != UNASKED)
            end.locked = u64_max(end.locked, is_decided(m) ? m->decided_at : END);
    }
    mem_free(t);
    return end;
}

static void print_end(const struct commit_end *end)
{
    const struct {
        const char *words;
        u32 nodes;
    } sets[] = {{"committed", end->committed}, {"aborted", end->aborted}, {"blocked", end->unsure}};
    struct buf out = {0};

    for (u32 i = 0; i < ARRAY_LEN(sets); i++) {
        if (sets[i].nodes) buf_printf(&out, "%s %s at", out.len ? ", and" : "", sets[i].words);
        put_nodes(sets[i].nodes, &out);
    }
    if (!out.len) buf_append_text(&out, " no participant was asked");
    fwrite(buf_bytes(&out), 1, out.len, stdout);
    if (end->unsure)
        printf(" until the coordinator returns\n");
    else
        printf("; the last node knew after %.0f ms\n", (double)end->locked / (double)NANOS_MS);
    buf_done(&out);
}

static void print_run(enum commit_protocol protocol, enum commit_fault fault, u64 seed)
{
    struct buf story = {0};
    struct commit_end end = commit_run(protocol, fault, seed, &story);

    printf("seed %llu:\n", (unsigned long long)seed);
    fwrite(buf_bytes(&story), 1, story.len, stdout);
    printf("%s phases:", protocol == COMMIT_TWO_PHASES ? "two" : "three");
    buf_done(&story);
    print_end(&end);
    if (protocol == COMMIT_TWO_PHASES) return;
    end = commit_run(COMMIT_TWO_PHASES, fault, seed, NULL);
    printf("two phases, the same %s:", fault == COMMIT_CUT ? "cut" : "crash");
    print_end(&end);
}

/* It shows the first split decision, or else the longest wait. For a crash, that is the wait of two
 * phases, so that both protocols show the same seed. */
int commit_main(const struct sim_options *o)
{
    enum commit_protocol protocol = o->commit[0] == '2' ? COMMIT_TWO_PHASES : COMMIT_THREE_PHASES;
    enum commit_fault fault = strstr(o->commit, ":crash") ? COMMIT_CRASH : COMMIT_CUT;
    u64 shown = o->seed_first, split = 0, blocked = 0;
    nanos longest = 0;

    for (u64 seed = o->seed_first; seed <= o->seed_last; seed++) {
        struct commit_end end = commit_run(protocol, fault, seed, NULL);
        bool is_split = end.committed && end.aborted;
        nanos locked = fault == COMMIT_CUT
                           ? end.locked
                           : commit_run(COMMIT_TWO_PHASES, fault, seed, NULL).locked;
        if (split == 0 && (is_split || locked > longest)) shown = seed;
        longest = u64_max(longest, locked);
        split += is_split;
        blocked += end.unsure != 0;
    }
    print_run(protocol, fault, shown);
    printf("%llu seeds, %llu of them committed and aborted the same transaction",
           (unsigned long long)(o->seed_last - o->seed_first + 1), (unsigned long long)split);
    if (fault == COMMIT_CRASH) printf(", %llu blocked", (unsigned long long)blocked);
    printf("\n");
    return split || blocked ? 1 : 0;
}
