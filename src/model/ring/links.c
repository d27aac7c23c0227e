/* See links.h. Reports are kept in memory only: without them a replica forgets nothing. */
#include "model/ring/links.h"

#include "base/hash.h"
#include "base/mutant.h"
#include "model/ring/news_internal.h"

#define HOLD_US ((u64)10 * 1000000)

/* While the other side writes, its latest report is always ahead of this replica. So one report is held
 * until the replica has its changes, or for HOLD_US, because some of them may be lost. */
struct ring_link {
    u64 id;
    struct ring_report latest, held, covered;
    u64 heard_us; /* by this cluster's time */
};

/* ---- Reports ---- */

static void report_done(struct ring_report *r)
{
    dots_done(&r->all);
    dots_done(&r->any);
    r->time_us = 0;
}

static void report_copy(struct ring_report *to, const struct ring_report *from)
{
    dots_copy(&to->all, &from->all);
    dots_copy(&to->any, &from->any);
    to->time_us = from->time_us;
}

static void report_combine(struct ring_report *r, const struct ring_report *other)
{
    dots_meet(&r->all, &other->all);
    dots_join(&r->any, &other->any);
    r->time_us = u64_min(r->time_us, other->time_us);
}

void ring_report_encode(const struct ring_report *r, struct buf *out)
{
    buf_append_u64(out, r->time_us);
    dots_encode(&r->all, out);
    dots_encode(&r->any, out);
}

static err report_decode(struct reader *r, struct ring_report *out)
{
    out->time_us = reader_u64(r);
    err e = dots_decode(r, &out->all);
    return e ? e : dots_decode(r, &out->any);
}

/* ---- Surveys ---- */

void ring_survey_done(struct ring_survey *s)
{
    report_done(&s->report);
    dots_done(&s->clock);
    *s = (struct ring_survey){0};
}

void ring_survey_encode(const struct ring_survey *s, struct buf *out)
{
    buf_append_u32(out, s->node);
    buf_append_u8(out, s->has_link);
    buf_append_u64(out, s->fill);
    buf_append_u64(out, s->unsent);
    dots_encode(&s->clock, out);
    ring_report_encode(&s->report, out);
}

err ring_survey_decode(str bytes, struct ring_survey *out)
{
    struct reader r = reader_of(bytes);

    *out = (struct ring_survey){.node = reader_u32(&r)};
    out->has_link = reader_u8(&r) == 1;
    out->fill = reader_u64(&r);
    out->unsent = reader_u64(&r);
    err e = dots_decode(&r, &out->clock);
    if (!e) e = report_decode(&r, &out->report);
    if (!e) e = reader_end(&r);
    if (e) ring_survey_done(out);
    return e;
}

void ring_survey_add(struct ring_survey *s, str reply, bool is_voter)
{
    struct ring_survey member;

    s->answer_count += !ring_survey_decode(reply, &member);
    if (!s->member_count++)
        report_copy(&s->report, &member.report);
    else if (!MUTANT(link_reports_one_replica))
        report_combine(&s->report, &member.report);
    if (!s->node && member.node && is_voter) {
        s->node = member.node;
        s->has_link = member.has_link;
        s->fill = member.fill;
        s->unsent = member.unsent;
        dots_copy(&s->clock, &member.clock);
    }
    ring_survey_done(&member);
}

bool ring_link_allows(str command, bool *writes)
{
    *writes = str_is_word(command, "ring.link") || str_is_word(command, "ring.merge") ||
              str_is_word(command, "ring.fill");
    return *writes || str_is_word(command, "ring.survey") || str_is_word(command, "ring.pull") ||
           str_is_word(command, "ring.rows");
}

bool ring_link_is_named_in(str command)
{
    return str_is_word(command, "ring.survey") || str_is_word(command, "ring.link");
}

/* ---- A replica's links ---- */

static struct ring_link *find_link(const struct ring *r, u64 id)
{
    for (u32 i = 0; i < r->links.count; i++)
        if (r->links.all[i].id == id) return &r->links.all[i];
    return NULL;
}

void links_done(struct ring *r)
{
    for (u32 i = 0; i < r->links.count; i++) {
        report_done(&r->links.all[i].latest);
        report_done(&r->links.all[i].held);
        report_done(&r->links.all[i].covered);
    }
    mem_free(r->links.all);
    r->links = (struct ring_links){0};
}

u64 ring_machine_links_epoch(const struct machine *m) { return ring_of(m)->links.map_epoch; }

void ring_machine_set_links(struct machine *m, u64 map_epoch, const u64 *links, u32 count)
{
    struct ring *r = ring_of(m);
    struct ring_link *all = count ? mem_zalloc_array(count, sizeof *all) : NULL;

    for (u32 i = 0; i < count; i++) {
        struct ring_link *known = find_link(r, links[i]);
        all[i] = known ? *known : (struct ring_link){.id = links[i]};
        if (known) *known = (struct ring_link){0};
    }
    links_done(r);
    r->links = (struct ring_links){.map_epoch = map_epoch, .count = count, .all = all};
}

static bool knows_links(const struct ring *r, u64 newest_link)
{
    return r->links.map_epoch >= u64_max(newest_link, r->newest_link);
}

static void note_covered(const struct ring *r, struct ring_link *l)
{
    bool trusts = MUTANT(link_report_not_covered);

    if (dots_covers(&r->clock, &l->latest.any) || trusts) report_copy(&l->held, &l->latest);
    bool is_covered = dots_covers(&r->clock, &l->held.any) || trusts;
    if (is_covered && l->held.time_us) report_copy(&l->covered, &l->held);
    if (is_covered || l->latest.time_us - l->held.time_us > HOLD_US)
        report_copy(&l->held, &l->latest);
}

bool ring_machine_bound_by_links(struct machine *m, u64 newest_link, struct dots *stable,
                                 u64 *time_us)
{
    struct ring *r = ring_of(m);
    bool is_bound = knows_links(r, newest_link);

    for (u32 i = 0; i < r->links.count && !MUTANT(link_is_no_member); i++) {
        struct ring_link *l = &r->links.all[i];
        note_covered(r, l);
        dots_meet(stable, &l->covered.all);
        *time_us = u64_min(*time_us, l->covered.time_us);
        is_bound &= l->covered.time_us != 0;
    }
    return is_bound;
}

bool ring_machine_links_lack(const struct machine *m, u64 newest_link, const struct dots *dots,
                             u64 since_us)
{
    const struct ring *r = ring_of(m);
    struct dots there = {0};
    bool lack = knows_links(r, newest_link);

    for (u32 i = 0; i < r->links.count; i++) {
        dots_copy(&there, &r->links.all[i].latest.any);
        dots_meet(&there, dots);
        lack &= r->links.all[i].heard_us > since_us && !there.count;
    }
    dots_done(&there);
    return lack;
}

/* ---- The commands ---- */

static u64 link_named(struct ring_call *c, u32 argc)
{
    if (c->argc == argc && c->argv[1].len == sizeof(u64)) return get_u64(c->argv[1].at);
    c->failed = ERR_MALFORMED;
    return 0;
}

static void take_report(struct ring_call *c, struct ring_link *l)
{
    struct reader in = reader_of(c->argv[2]);
    struct ring_report report = {0};

    ring_note(c, report_decode(&in, &report));
    if (!c->failed && l && report.time_us) {
        report_copy(&l->latest, &report);
        l->heard_us = c->now_us;
        note_covered(c->ring, l);
    }
    report_done(&report);
}

/* Without a report since its start, a replica knows only what it has not forgotten. */
static u64 count_unsent(const struct ring *r, const struct ring_link *l)
{
    struct dots unsent = {0};

    if (!l || !l->latest.time_us) return r->indexed;
    dots_copy(&unsent, &r->clock);
    dots_remove(&unsent, &l->latest.all);
    u64 count = dots_count(&unsent);
    dots_done(&unsent);
    return count;
}

void ring_survey(struct ring_call *c)
{
    struct ring *r = c->ring;
    u64 id = link_named(c, 3);
    struct ring_link *link = find_link(r, id);

    if (!c->failed) take_report(c, link);
    if (c->failed) return;
    struct ring_survey s = {
        .report.time_us = link && knows_links(r, 0) ? c->now_us : 0,
        .node = link && !r->lacks ? r->options.node : 0,
        .has_link = r->newest_link >= id,
        .fill = r->fill.is_open ? hash64(buf_bytes(&r->fill.to), r->fill.to.len) | 1 : 0,
        .unsent = count_unsent(r, link)};
    dots_copy(&s.clock, &r->clock);
    dots_copy(&s.report.all, &r->clock);
    dots_copy(&s.report.any, &r->clock);
    for (u32 i = 0; i < r->links.count && !MUTANT(link_hides_other_links); i++)
        if (&r->links.all[i] != link) report_combine(&s.report, &r->links.all[i].latest);
    ring_survey_encode(&s, c->w.out);
    ring_survey_done(&s);
}

/* From now on this replica's clock replies name the link. So a member whose map lacks the link learns
 * of it before that member forgets a change that the other side has not seen. */
void ring_link(struct ring_call *c)
{
    c->ring->newest_link = u64_max(c->ring->newest_link, link_named(c, 2));
    ring_clock(c);
}
