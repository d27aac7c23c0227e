/* Which file is not needed any more. Per segment and part: the largest entry and marker index in
 * it. Per part: what its owner released, and the newest hard state, which must outlive every file
 * it was in. A released file may be retained for a follower that is behind. */
#include "storage/wal/wal_internal.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/mutant.h"

/* --- parts --- */

static u32 slot_of(const struct wal_parts *p, u64 id)
{
    u32 slot = (u32)hash_mix(0, id) & (p->table_size - 1);

    while (p->table[slot] && p->parts[p->table[slot] - 1].id != id)
        slot = (slot + 1) & (p->table_size - 1);
    return slot;
}

static void table_build(struct wal_parts *p, u32 size)
{
    mem_free(p->table);
    p->table_size = size;
    p->table = mem_zalloc_array(p->table_size, sizeof *p->table);
    for (u32 i = 0; i < p->count; i++) p->table[slot_of(p, p->parts[i].id)] = i + 1;
}

/* Index of the part, made if it is new. */
static u32 part_at(struct wal_parts *p, u64 id)
{
    if (p->last < p->count && p->parts[p->last].id == id) return p->last;
    if ((p->count + 1) * 2 > p->table_size) table_build(p, p->table_size ? p->table_size * 2 : 64);

    u32 slot = slot_of(p, id);
    if (!p->table[slot]) {
        p->parts = mem_grow(p->parts, p->count, &p->cap, sizeof *p->parts);
        p->parts[p->count] = (struct wal_part){.id = id};
        p->table[slot] = ++p->count;
    }
    p->last = p->table[slot] - 1;
    p->parts[p->last].is_forgotten = false;
    return p->last;
}

static struct wal_use *use_of(struct wal_parts *p, u32 at, struct wal_segment *s)
{
    struct wal_part *part = &p->parts[at];

    if (part->use_seq != s->seq) {
        s->uses = mem_grow(s->uses, s->use_count, &s->use_cap, sizeof *s->uses);
        part->use_seq = s->seq;
        part->use_at = s->use_count;
        s->uses[s->use_count++] = (struct wal_use){.part = at};
    }
    assert(s->uses[part->use_at].part == at);
    return &s->uses[part->use_at];
}

/* --- notes --- */

/* Entries from `index` on are void: they keep no file any more, once the truncation itself is
 * durable. */
static void note_truncation(struct wal *w, u32 part, u64 index, u64 lsn)
{
    for (u32 i = 0; i < w->segments.count; i++) {
        struct wal_segment *s = w->segments.at[i];
        for (u32 j = 0; j < s->use_count; j++) {
            struct wal_use *use = &s->uses[j];
            if (use->part != part || use->entry_last < index) continue;
            use->entry_last = index ? index - 1 : 0;
            s->pin_lsn = u64_max(s->pin_lsn, lsn);
        }
    }
}

/* The latest segment that is known to have a durable hard state. The newest alone would not do: under load there may always be one on
 * its way, and no segment would ever go. */
static u64 hard_state_is_safe_in(const struct wal_part *part, u64 durable)
{
    if (part->hard_lsn <= durable) return part->hard_seq;
    return part->next_lsn <= durable ? part->next_seq : part->safe_seq;
}

static void note_hard_state(struct wal_part *part, const struct wal_segment *s,
                            const struct wal_frame *f, str payload, u64 lsn, u64 durable)
{
    part->safe_seq = hard_state_is_safe_in(part, durable);
    if (part->next_lsn <= durable) {
        part->next_seq = s->seq;
        part->next_lsn = lsn;
    }
    if (payload.len > part->hard_cap) {
        part->hard_cap = (u32)round_up(payload.len, 16);
        part->hard = mem_resize(part->hard, part->hard_cap);
    }
    mem_copy(part->hard, payload.at, payload.len);
    part->hard_len = (u32)payload.len;
    part->hard_frame = *f;
    part->hard_seq = s->seq;
    part->hard_lsn = lsn;
}

static void note_entry(struct wal_run *run, u64 index, u64 lsn)
{
    if (!run->first || index != run->last + 1) *run = (struct wal_run){.first = index, .lsn = lsn};
    run->last = index;
}

static void forget_uses(struct wal *w, u32 part)
{
    w->parts.parts[part].run = (struct wal_run){0};
    w->parts.parts[part].retention.from = 0;
    for (u32 i = 0; i < w->segments.count; i++) {
        struct wal_segment *s = w->segments.at[i];
        for (u32 j = 0; j < s->use_count; j++)
            if (s->uses[j].part == part) s->uses[j].entry_last = s->uses[j].marker_last = 0;
    }
}

static void forget_hard_state(struct wal_part *part)
{
    part->hard_seq = part->hard_lsn = part->next_seq = part->next_lsn = part->safe_seq = 0;
}

/* `moved` has the new index of each part, or UINT32_MAX. */
static void renumber_uses(struct wal_parts *p, struct wal_segment *s, const u32 *moved)
{
    u32 kept = 0;

    for (u32 i = 0; i < s->use_count; i++) {
        struct wal_use use = s->uses[i];
        use.part = moved[use.part];
        if (use.part == UINT32_MAX) continue;
        if (p->parts[use.part].use_seq == s->seq) p->parts[use.part].use_at = kept;
        s->uses[kept++] = use;
    }
    s->use_count = kept;
}

/* Partitions of topics come and go without a limit, so the table drops the forgotten ones. */
static void sweep(struct wal *w)
{
    struct wal_parts *p = &w->parts;
    u32 kept = 0;

    if (!p->count) return;
    u32 *moved = mem_zalloc_array(p->count, sizeof *moved);
    for (u32 i = 0; i < p->count; i++) {
        moved[i] = p->parts[i].is_forgotten ? UINT32_MAX : kept;
        if (p->parts[i].is_forgotten)
            mem_free(p->parts[i].hard);
        else
            p->parts[kept++] = p->parts[i];
    }
    p->count = kept;
    p->forgotten = 0;
    table_build(p, p->table_size);
    for (u32 i = 0; i < w->segments.count; i++) renumber_uses(p, w->segments.at[i], moved);
    mem_free(moved);
}

void wal_reclaim_forget(struct wal *w, u64 part)
{
    struct wal_parts *p = &w->parts;
    u32 at = part_at(p, part);

    forget_uses(w, at);
    forget_hard_state(&p->parts[at]);
    p->parts[at].is_forgotten = true;
    p->last = UINT32_MAX; /* so that the next lookup clears the flag */
    if (++p->forgotten > p->count / 2) sweep(w);
}

void wal_reclaim_forget_others(struct wal *w, bool (*is_known)(void *context, u64 part), void *context)
{
    struct wal_parts *p = &w->parts;

    for (u32 i = 0; i < p->count; i++) p->parts[i].is_forgotten = !is_known(context, p->parts[i].id);
    sweep(w);
}

/* Another replica of the part, by its number, which may be a lower one: its indexes begin anew, and nothing of the one before is
 * needed. A founding one may have written 0 before it wrote its number. */
static void note_replica(struct wal *w, u32 at, u32 repl)
{
    struct wal_part *part = &w->parts.parts[at];

    if (LIKELY(repl == part->repl) || !repl) return;
    if (part->repl) {
        forget_uses(w, at);
        forget_hard_state(part);
    }
    part->repl = repl;
    part->released = 0;
}

void wal_reclaim_note(struct wal *w, struct wal_segment *s, const struct wal_frame *f, str payload,
                      u64 lsn)
{
    struct wal_parts *p = &w->parts;

    if (f->type == WAL_PAD) return;
    u32 at = part_at(p, f->part);
    note_replica(w, at, f->repl);
    if (f->type == WAL_TRUNC_SUFFIX || f->type == WAL_SNAP_DONE) p->parts[at].run = (struct wal_run){0};
    switch (f->type) {
    case WAL_ENTRY: {
        struct wal_use *use = use_of(p, at, s);
        use->entry_last = u64_max(use->entry_last, f->index);
        note_entry(&p->parts[at].run, f->index, lsn);
        break;
    }
    case WAL_HARD_STATE:
        use_of(p, at, s);
        note_hard_state(&p->parts[at], s, f, payload, lsn, w->units.durable);
        break;
    case WAL_TRUNC_SUFFIX: note_truncation(w, at, f->index, lsn); break;
    default: {
        struct wal_use *use = use_of(p, at, s);
        use->marker_last = u64_max(use->marker_last, f->index);
        break;
    }
    }
}

void wal_reclaim_release(struct wal *w, u64 part, u64 index)
{
    u32 at = part_at(&w->parts, part); /* may move the array */
    struct wal_part *p = &w->parts.parts[at];

    p->released = u64_max(p->released, index);
}

void wal_reclaim_retain(struct wal *w, const struct wal_retention *r)
{
    u32 at = part_at(&w->parts, r->part);

    w->parts.parts[at].retention = *r;
}

struct wal_run wal_reclaim_run(struct wal *w, u64 part)
{
    u32 at = part_at(&w->parts, part);

    return w->parts.parts[at].run;
}

const struct wal_segment *wal_reclaim_find(struct wal *w, u64 part, u64 index)
{
    u32 at = part_at(&w->parts, part);

    for (u32 i = 0; i < w->segments.count; i++) {
        const struct wal_segment *s = w->segments.at[i];
        if (s->end_lsn < w->parts.parts[at].run.lsn) continue;
        for (u32 j = 0; j < s->use_count; j++)
            if (s->uses[j].part == at && s->uses[j].entry_last >= index) return s;
    }
    return NULL;
}

void wal_reclaim_renewed(struct wal *w, u64 part, u64 lsn)
{
    u32 at = part_at(&w->parts, part);

    for (u32 i = 0; i < w->segments.count; i++) {
        struct wal_segment *s = w->segments.at[i];
        if (wal_segment_limit(s) >= lsn) return;
        for (u32 j = 0; j < s->use_count; j++) {
            if (s->uses[j].part != at || !s->uses[j].entry_last) continue;
            s->uses[j].entry_last = 0;
            s->pin_lsn = w->units.staged;
        }
    }
}

/* --- the oldest segment --- */

u64 wal_reclaim_holder(const struct wal *w)
{
    const struct wal_segment *s = w->segments.at[w->segments.retained];

    for (u32 i = 0; i < s->use_count && w->segments.head > w->segments.retained; i++) {
        const struct wal_part *part = &w->parts.parts[s->uses[i].part];
        if (s->uses[i].entry_last > part->released) return part->id;
    }
    return 0;
}

/* Recovery needs nothing but hard states, if those, of the segment at this place in the row. */
static bool is_released(const struct wal *w, u32 at)
{
    const struct wal_segments *row = &w->segments;

    if (row->head <= at) return false;
    const struct wal_segment *s = row->at[at];
    u64 durable = w->units.durable;
    if (durable < s->end_lsn || durable < s->pin_lsn) return false;
    if (durable <= row->at[at + 1]->start_lsn) return false; /* no unit in a later file is durable */

    for (u32 i = 0; i < s->use_count; i++) {
        const struct wal_use *use = &s->uses[i];
        u64 released = w->parts.parts[use->part].released;
        if (MUTANT(wal_recycles_unreleased)) continue;
        if (use->entry_last > released || use->marker_last > released) return false;
    }
    return true;
}

/* May the oldest segment stay, within this limit for the other retained ones? */
static bool may_retain(const struct wal *w, u64 bytes_max)
{
    const struct wal_segments *row = &w->segments;
    u64 others = row->retained ? row->at[row->retained]->start_lsn - row->at[1]->start_lsn : 0;

    return !w->stats.full && !row->holders && row->growth < WAL_SHRINKS && others < bytes_max;
}

/* Of the oldest segment, which is released. */
static bool is_retained_for(const struct wal *w, const struct wal_use *use)
{
    const struct wal_retention *r = &w->parts.parts[use->part].retention;

    if (w->segments.at[0]->seq < w->segments.drain_to) return false;
    return r->from && use->entry_last >= r->from && may_retain(w, r->bytes_max);
}

static bool is_retained(const struct wal *w)
{
    const struct wal_segment *s = w->segments.at[0];

    if (s->end_lsn > w->segments.archive_from && may_retain(w, w->segments.archive_bytes_max))
        return true;
    for (u32 i = 0; i < s->use_count; i++)
        if (is_retained_for(w, &s->uses[i])) return true;
    return false;
}

u64 wal_retained_index(const struct wal *w, u64 part)
{
    const struct wal_segment *s = w->segments.at[0];

    for (u32 i = 0; w->segments.retained && i < s->use_count; i++)
        if (w->parts.parts[s->uses[i].part].id == part && is_retained_for(w, &s->uses[i]))
            return s->uses[i].entry_last;
    return 0;
}

void wal_reclaim_restage(struct wal *w)
{
    if (MUTANT(wal_recycle_forgets_hard_state)) return;
    if (!is_released(w, 0)) return;
    while (is_retained(w) && is_released(w, w->segments.retained)) w->segments.retained++;
    if (is_retained(w)) return;

    const struct wal_segment *s = w->segments.at[0];
    for (u32 i = 0; i < s->use_count; i++) {
        struct wal_part *part = &w->parts.parts[s->uses[i].part];
        if (part->hard_seq != s->seq) continue;
        struct wal_frame f = part->hard_frame;
        str payload = str_from(part->hard, part->hard_len);
        wal_stage_frame(w, &f, &payload, 1);
        assert(part->hard_seq > s->seq);
    }
}

bool wal_reclaim_may_retire(const struct wal *w)
{
    if (!is_released(w, 0) || is_retained(w)) return false;

    const struct wal_segment *s = w->segments.at[0];
    for (u32 i = 0; i < s->use_count; i++) {
        const struct wal_part *part = &w->parts.parts[s->uses[i].part];
        if (MUTANT(wal_recycle_forgets_hard_state)) continue;
        if (part->hard_seq && hard_state_is_safe_in(part, w->units.durable) <= s->seq) return false;
    }
    return true;
}

void wal_reclaim_free(struct wal *w)
{
    struct wal_parts *p = &w->parts;

    for (u32 i = 0; i < p->count; i++) mem_free(p->parts[i].hard);
    mem_free(p->parts);
    mem_free(p->table);
}
