/* The one repair procedure. A member compares its list of fragments with those of the group's
 * voters. For each chunk that some lack, it asks the chunk's object, and then rebuilds or deletes
 * its own fragment. A member that a move brings in does the same, with fenced lists. */
#include "server/objects/objects_internal.h"

#include "base/escape.h"
#include "base/mutant.h"

#define FENCE_WAIT  (45 * NANOS_SEC) /* for the chunks that are open at the start of a move */
#define FENCE_AGAIN (100 * NANOS_MS)

struct chunk_holders {
    struct chunk_id id;
    erasure_set voters; /* that list it, without this member */
    bool is_here, is_damaged;
    bool is_damaged_elsewhere; /* a voter has a file without a footer, so it was not just deleted */
};

struct pass {
    struct coroutine *co;
    struct objects *objects;
    struct member *member;
    struct chunk_group group;
    u32 position;
    bool is_move;
    erasure_set others;   /* the voters without this member */
    erasure_set answered; /* of those, for every page so far */
    erasure_set broken;   /* of those, the ones whose disk has failed the list */
    erasure_set to_tell;  /* that have something to repair */
    struct buf damaged;   /* ids of this member's fragments */

    struct member_health health;
    u32 fragments;
    bool is_uneven, is_unfinished;
};

static u32 id_count(const struct buf *ids) { return (u32)(ids->len / sizeof(struct chunk_id)); }

static struct chunk_id id_at(const struct buf *ids, u32 index)
{
    struct chunk_id id;

    mem_copy(&id, buf_bytes(ids) + index * sizeof id, sizeof id);
    return id;
}

/* ---- One chunk ---- */

/* False: a holder has not answered. `out` stays empty if none has an intact footer any more. */
static bool get_footer(struct pass *p, struct chunk_holders *c, struct buf *out)
{
    struct chunk_request request = {.op = CHUNK_FOOTER, .id = c->id};
    struct chunk_calls calls = {0};
    bool have_answered = true;

    if (c->is_here && !member_read_footer(p->co, p->member, &c->id, out)) return true;
    EACH_POSITION(position, c->voters)
    {
        if (out->len) break;
        chunk_call_each(p->co, &calls, &p->group, BIT(position), &request);
        buf_append_str(out, buf_str(&calls.at[position].data));
        have_answered &= calls.at[position].status <= CHUNK_DAMAGED;
        c->is_damaged_elsewhere |= calls.at[position].status == CHUNK_DAMAGED;
    }
    chunk_calls_done(&calls);
    return out->len || have_answered;
}

static bool has_intact(const struct chunk_holders *c) { return c->is_here && !c->is_damaged; }

/* A position counts once, also while a move has two members for it. */
static i32 spare_of(const struct pass *p, const struct chunk_holders *c)
{
    return (i32)count_of(c->voters | (has_intact(c) ? BIT(p->position) : 0)) - p->group.code.data;
}

static void note_spare(struct pass *p, const struct chunk_holders *c)
{
    if (spare_of(p, c) < p->health.least_spare) p->health.least_spare = spare_of(p, c);
}

/* The lists may be from the middle of a write that has ended since. So the voters that did not list
 * a chunk are asked again, before the chunk is reported as endangered. */
static void add_late_holders(struct pass *p, struct chunk_holders *c)
{
    struct chunk_request request = {.op = CHUNK_FOOTER, .id = c->id};
    struct chunk_calls calls = {0};
    erasure_set lacking = p->answered & ~c->voters;

    if (!lacking || spare_of(p, c) > 0) return;
    c->voters |= chunk_call_each(p->co, &calls, &p->group, lacking, &request);
    chunk_calls_done(&calls);
}

static void report_loss(struct pass *p, const struct chunk_holders *c, str name)
{
    const struct core *map = objects_map(p->co);
    const struct core_keyspace *bucket = map ? core_keyspace(map, c->id.bucket) : NULL;
    struct buf escaped = {0};

    if (p->health.lost++ < p->member->health.lost || !bucket) return; /* it was reported before */
    /* Log lines travel: by `quorate logs`, and into the topic of --log-topic. */
    escape_word(&escaped, bucket->settings[CORE_RESIDENCY] ? STR("hidden") : name);
    env_log(p->objects->self->env, LOG_ERROR,
            "an object has too few intact fragments: bucket=%.*s object=%.*s group=%llu",
            STR_ARG(core_str(&bucket->name)), STR_ARG(buf_str(&escaped)),
            (unsigned long long)p->group.id);
    buf_done(&escaped);
}

/* The outgoing member of a move will delete its fragment, whose intact stripes may be the last. */
static void keep_outgoing(struct pass *p, const struct chunk_holders *c)
{
    if (!p->is_move || c->is_here || !(c->voters & BIT(p->position))) return;
    bool is_copied = !copy_fragment(p->co, p->member, &p->group, p->position, &c->id);
    if (is_copied) upkeep_suspect(p->objects, p->member, &c->id);
    p->fragments += is_copied;
    p->is_unfinished |= !is_copied;
}

/* The outgoing member has given no list, but may come back with the last intact fragment. */
static bool awaits_outgoing(const struct pass *p, const struct chunk_holders *c)
{
    const struct chunk_group *g = &p->group;

    return p->is_move && c->is_damaged_elsewhere && !MUTANT(move_abandons_failed_disk) &&
           BIT(p->position) & g->voters & ~(p->answered | g->given_up);
}

static void rebuild(struct pass *p, struct chunk_holders *c, enum chunk_use use, str footer,
                    str name)
{
    struct member *m = p->member;

    if (!c->is_here && m->resync.state != MEMBER_COMPLETE) m->resync.state = MEMBER_LACKING;
    m->gap.is_open = true;
    enum bucket_status status = rebuild_fragment(p->co, m, p->position, footer);
    if (status == BUCKET_UNREADABLE && use == CHUNK_IN_USE) keep_outgoing(p, c);
    if (!status) {
        p->fragments += !c->is_here;
        m->resync.stuck_since = 0;
        *c = (struct chunk_holders){c->id, c->voters, .is_here = true};
    } else if (status == BUCKET_UNREADABLE && use == CHUNK_IN_USE) {
        report_loss(p, c, name);
    } else if (status == BUCKET_UNREADABLE ? use == CHUNK_USE_UNKNOWN : use != CHUNK_DYING) {
        p->is_unfinished = true;
    }
}

static void delete_own(struct pass *p, const struct chunk_holders *c)
{
    p->to_tell |= c->voters;
    if (!c->is_here || member_delete(p->co, p->member, &c->id)) return;
    p->fragments--;
    p->objects->counters.orphans++;
}

static bool is_of_dropped_bucket(const struct pass *p, const struct chunk_holders *c)
{
    const struct core *map = objects_map(p->co);

    return map && core_keyspace_was_dropped(map, c->id.bucket);
}

/* Outside a move, a chunk that is being written or deleted differs only for a moment. */
static void mend(struct pass *p, struct chunk_holders *c)
{
    struct buf footer = {0}, name = {0};
    enum chunk_use use = is_of_dropped_bucket(p, c) ? CHUNK_UNUSED : CHUNK_USE_UNKNOWN;

    p->is_uneven = true;
    if (use != CHUNK_UNUSED) p->is_unfinished |= !get_footer(p, c, &footer);
    if (footer.len)
        use = chunk_ask_use(p->co, p->group.id, buf_str(&footer), &name);
    else if ((c->is_damaged || awaits_outgoing(p, c)) && use != CHUNK_UNUSED)
        use = chunk_search_use(p->co, p->group.id, &c->id);
    bool may_be_needed = p->is_move || use == CHUNK_IN_USE || use == CHUNK_USE_UNKNOWN;
    if (use == CHUNK_UNUSED)
        delete_own(p, c);
    else if (!footer.len && awaits_outgoing(p, c))
        p->is_unfinished |= use != CHUNK_DYING;
    else if (!footer.len)
        keep_outgoing(p, c);
    else if (!has_intact(c) && may_be_needed)
        rebuild(p, c, use, buf_str(&footer), buf_str(&name));
    if (use == CHUNK_IN_USE || (use == CHUNK_USE_UNKNOWN && footer.len)) {
        add_late_holders(p, c);
        note_spare(p, c);
        p->health.degraded += !has_intact(c) || c->voters != p->answered;
        if (has_intact(c) && spare_of(p, c) >= 0) p->to_tell |= p->answered & ~c->voters;
    }
    if (c->is_damaged && use != CHUNK_UNUSED) upkeep_suspect(p->objects, p->member, &c->id);
    buf_done(&footer);
    buf_done(&name);
}

/* ---- One page of the lists ---- */

struct page {
    struct buf own;
    struct chunk_calls calls;
    bool has_end; /* a list is cut off, so the page ends at `end` */
    struct chunk_id end;
    struct chunk_holders *uneven;
    u32 count, cap;
};

static void note_end(struct page *page, const struct buf *ids)
{
    if (id_count(ids) < CHUNK_LIST_IDS_MAX) return;
    struct chunk_id last = id_at(ids, id_count(ids) - 1);
    if (!page->has_end || chunk_id_compare(&last, &page->end) < 0) page->end = last;
    page->has_end = true;
}

static bool get_lists(struct pass *p, struct page *page, const struct chunk_id *after)
{
    struct chunk_request request = {
        .op = CHUNK_LIST, .id = *after, .epoch = p->is_move ? p->group.op.begun : 0};
    nanos until = coroutine_now(p->co) + FENCE_WAIT;
    erasure_set answered;

    do {
        answered = chunk_call_each(p->co, &page->calls, &p->group, p->answered, &request);
    } while (chunk_calls_with(&page->calls, CHUNK_BUSY) && coroutine_now(p->co) < until &&
             coroutine_sleep(p->co, FENCE_AGAIN));
    p->answered = answered;
    p->broken |= chunk_calls_with(&page->calls, CHUNK_FAILED) |
                 chunk_calls_with(&page->calls, CHUNK_READ_ERROR) |
                 chunk_calls_with(&page->calls, CHUNK_FULL);
    if (member_list(p->co, p->member, after, &page->own)) return false;
    note_end(page, &page->own);
    EACH_POSITION(position, answered) note_end(page, &page->calls.at[position].data);
    return true;
}

static void lower_to_first(const struct buf *ids, struct chunk_id *least, bool *has_least)
{
    if (!id_count(ids)) return;
    struct chunk_id first = id_at(ids, 0);
    if (!*has_least || chunk_id_compare(&first, least) < 0) *least = first;
    *has_least = true;
}

static bool take_if_first(struct buf *ids, const struct chunk_id *id)
{
    if (!id_count(ids) || !mem_equal(buf_bytes(ids), id, sizeof *id)) return false;
    buf_consume(ids, sizeof *id);
    return true;
}

/* Merges the lists. False: the page has ended. */
static bool next_chunk(struct pass *p, struct page *page, struct chunk_holders *out)
{
    bool has_least = false;

    *out = (struct chunk_holders){0};
    lower_to_first(&page->own, &out->id, &has_least);
    EACH_POSITION(at, p->answered) lower_to_first(&page->calls.at[at].data, &out->id, &has_least);
    if (!has_least || (page->has_end && chunk_id_compare(&out->id, &page->end) > 0)) return false;
    out->is_here = take_if_first(&page->own, &out->id);
    EACH_POSITION(at, p->answered)
    {
        if (take_if_first(&page->calls.at[at].data, &out->id)) out->voters |= BIT(at);
    }
    for (u32 i = 0; out->is_here && i < id_count(&p->damaged); i++)
        out->is_damaged |= mem_equal(buf_bytes(&p->damaged) + i * sizeof out->id, &out->id,
                                     sizeof out->id);
    return true;
}

/* The least redundant chunks are mended first. */
static void mend_page(struct pass *p, struct page *page)
{
    struct chunk_holders c;

    while (next_chunk(p, page, &c)) {
        p->fragments += c.is_here;
        if (has_intact(&c) && c.voters == p->answered && !is_of_dropped_bucket(p, &c)) {
            note_spare(p, &c);
            continue;
        }
        page->uneven = mem_grow(page->uneven, page->count, &page->cap, sizeof c);
        page->uneven[page->count++] = c;
    }
    p->member->health.degraded = (u32)u64_max(p->member->health.degraded, page->count);
    for (i32 spare = -ERASURE_CELLS_MAX; spare <= ERASURE_PARITY_MAX; spare++) {
        for (u32 i = 0; i < page->count && !coroutine_is_cancelled(p->co); i++) {
            c = page->uneven[i];
            if (spare_of(p, &c) == spare) mend(p, &c);
        }
    }
}

/* ---- The pass ---- */

static void verify_suspects(struct pass *p)
{
    struct member *m = p->member;
    struct buf footer = {0};

    for (u32 i = 0; m->suspect_count && i < MEMBER_SUSPECTS_MAX; i++) {
        struct chunk_id id = m->suspects[--m->suspect_count];
        buf_clear(&footer);
        if (!chunk_needs_rebuild(member_verify(p->co, m, &id, 0, &footer))) continue;
        buf_append(&p->damaged, &id, sizeof id);
        m->gap.is_open = true;
        p->objects->counters.damaged++;
        env_log(p->objects->self->env, LOG_WARN, "a fragment is damaged: group=%llu bucket=%u",
                (unsigned long long)p->group.id, id.bucket);
    }
    buf_done(&footer);
}

static void compare_lists(struct pass *p)
{
    struct chunk_id after = {0};

    for (bool has_more = true; has_more;) {
        struct page page = {0};
        if (get_lists(p, &page, &after))
            mend_page(p, &page);
        else
            p->is_unfinished = true;
        has_more = page.has_end && !coroutine_is_cancelled(p->co);
        after = page.end;
        chunk_calls_done(&page.calls);
        buf_done(&page.own);
        mem_free(page.uneven);
    }
}

/* The member that leaves deletes its fragments afterwards. So it must have answered if it can, and
 * the lists must name every acknowledged chunk that still exists. */
static bool has_enough_lists(const struct pass *p)
{
    const struct chunk_group *g = &p->group;
    erasure_set leaving = BIT(p->position) & chunk_group_reachable(p->co, g);

    if (leaving & ~(p->answered | p->broken)) return false;
    if (count_of(p->answered) >= core_chunk_list_quorum(g->code, count_of(g->voters))) return true;
    if (p->answered != (g->voters & ~g->given_up)) return false;
    env_log(p->objects->self->env, LOG_ERROR,
            "chunk group %llu has lost so many members that objects may be lost: run quorate "
            "bucket check",
            (unsigned long long)g->id);
    return true;
}

static bool begin_pass(struct pass *p)
{
    const struct chunk_dir *dir = &p->member->dir;

    if (member_open(p->co, p->member) || !chunk_group_get(p->co, dir->group, &p->group))
        return false;
    const struct core_part *part = core_part(objects_map(p->co), dir->group);
    for (u32 i = 0; i < part->member_count; i++) {
        if (part->members[i].replica != dir->replica) continue;
        p->position = part->members[i].position;
        p->is_move = part->members[i].role != CORE_VOTER;
        p->others = p->group.voters & ~(p->is_move ? 0 : BIT(p->position));
        p->answered = p->others & chunk_group_reachable(p->co, &p->group);
        if (p->answered & ~p->member->resync.reached) p->member->resync.stuck_since = 0;
        p->member->resync.reached = p->answered;
        return true;
    }
    return false;
}

/* The member's own list is no evidence after a start, because its files may have been deleted.
 * The inventory and the audit cover later deletions. */
static void note_resync(const struct pass *p, bool is_finished)
{
    const struct chunk_group *g = &p->group;
    struct member *m = p->member;
    u32 quorum = core_chunk_list_quorum(g->code, count_of(g->voters));
    bool has_all_lists = p->answered == (p->others & ~g->given_up) ||
                         count_of(p->answered) >= quorum;
    bool has_enough = has_all_lists || p->is_move || count_of(p->answered) + 1 >= quorum;

    has_all_lists |= has_enough && member_is_new(p->objects, m) && !m->audit.has_loss;
    if (is_finished && has_enough && !m->gap.is_new) m->gap.is_open = false;
    if (is_finished && (has_all_lists || p->answered)) {
        m->resync.stuck_since = 0;
        if (m->resync.state != MEMBER_COMPLETE)
            m->resync.state = has_all_lists || p->is_move ? MEMBER_COMPLETE : MEMBER_PLAUSIBLE;
    } else if (!m->resync.stuck_since) {
        m->resync.stuck_since = coroutine_now(p->co);
    }
}

enum pass_result repair_pass(struct coroutine *co, struct member *m)
{
    struct pass p = {.co = co,
                     .objects = objects_of(co),
                     .member = m,
                     .health = {.is_known = true, .least_spare = INT32_MAX, .hints = m->hints}};

    if (!begin_pass(&p)) return PASS_UNFINISHED;
    if (!m->inventory.is_done || m->inventory.empty_files) inventory_take(co, m, NULL);
    u32 counted_before = m->state.fragments, failures_before = m->failures;
    u32 deletes_before = m->deletes_ended;
    m->gap.is_new = false;
    verify_suspects(&p);
    compare_lists(&p);
    buf_done(&p.damaged);
    chunk_tell(co, &p.group, p.to_tell, &(struct chunk_request){.op = CHUNK_REPAIR});
    if (!p.is_unfinished && !p.is_uneven && counted_before == m->state.fragments &&
        deletes_before == m->deletes_begun && list_is_empty(&m->writes))
        m->state.fragments = (u32)u64_max(counted_before,
                                          p.fragments); /* the inventory lowers it */
    if (m->failures == failures_before) m->failing_since = 0;
    m->health = p.health;
    bool is_finished = !p.is_unfinished && !coroutine_is_cancelled(co) &&
                       (!p.is_move || has_enough_lists(&p));
    if (is_finished) m->health.compared = p.answered | BIT(p.position);
    note_resync(&p, is_finished);
    if (!is_finished) return PASS_UNFINISHED;
    return p.is_uneven || p.answered != p.others ? PASS_COMPLETE : PASS_SETTLED;
}
