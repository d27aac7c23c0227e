/* See replay.h. */
#include "model/ring/replay.h"

#include "model/ring/news_internal.h"
#include "model/ring/salvage.h"
#include "replica/machine/salvage.h"

/* No actor makes so many dots. A renumbered counter less this offset is at most the original. */
#define RENUMBERED ((u64)1 << 48)

void ring_replay_as_only_replica(struct machine *m) { ring_of(m)->replay.is_only_replica = true; }

u64 ring_count_changes(const struct dots *dots) { return dots_count(dots) % RENUMBERED; }

/* ---- Commands ---- */

static bool is_one_of(const struct ring_call *c, const char *const *names)
{
    while (*names && !str_is_word(c->argv[0], *names)) names++;
    return *names;
}

static bool expires_lost_key(const struct ring_call *c)
{
    struct reader keys = reader_of(c->argc == 3 ? c->argv[2] : STR(""));

    while (!keys.bad && reader_left(&keys))
        if (salvage_may_lack(c->ring->lacks, ring_next_str(&keys))) return true;
    return false;
}

/* A command without keys may read any row. */
static bool may_read_lost_key(const struct ring_call *c)
{
    const struct redis_command *command = command_of(&kv_commands, c->argv, c->argc);
    struct buf prefix = {0};
    bool has_keys = false, is_lost = false;

    if (!command) return !str_is_word(c->argv[0], "ring.end") || expires_lost_key(c);
    struct key_walk keys = command_keys(command, c->argv, c->argc);
    for (u32 at; !is_lost && command_next_key(&keys, &at); has_keys = true) {
        buf_clear(&prefix);
        ring_prefix(c->argv[at], &prefix);
        is_lost = salvage_may_lack(c->ring->lacks, buf_str(&prefix));
    }
    buf_done(&prefix);
    return is_lost || !has_keys;
}

/* During a resync, or after a FLUSHDB whose row still expects dots, lost rows affect any key. */
static bool has_dependent_keys(const struct ring *r)
{
    return r->fill.is_open ||
           (r->expecting && salvage_may_lack(r->lacks, STR("\xff\xff\xff\xff\xff\xff\xff\xff")));
}

static void skip_original_dots(struct ring *r)
{
    u64 last = dots_last(&r->clock, r->actor);
    struct dot_run used = {r->actor, last + 1, last + RENUMBERED};

    if (last >= RENUMBERED) return;
    dots_add_run(&r->clock, used);
    dots_add_run(&r->stable, used); /* the index has none of these dots */
}

/* Among strings without TTLs, a plain SET has made exactly one dot. The index entry puts that dot into
 * the lost range. */
static bool skip_plain_set(struct ring_call *c)
{
    struct ring *r = c->ring;
    struct buf row = {0};

    if (c->argc != 3 || !str_is_word(c->argv[0], "set") || r->collections || r->abouts)
        return false;
    ring_prefix(c->argv[1], &row);
    buf_append_u8(&row, RING_STRING);
    ring_index_put(r, ring_next_dot(r), &(struct ring_item){.row = buf_str(&row)});
    buf_done(&row);
    return true;
}

bool ring_replay_admits(struct ring_call *c)
{
    static const char *const without_dots[] = {"ring.merge", "ring.see",  "ring.forget",
                                               "ring.fence", "ring.lost", "ring.link",
                                               "ring.whole", NULL};
    /* Lost rows make none of these commands write a wrong value. */
    static const char *const blind[] = {"set",      "setex",    "psetex",    "mset",
                                        "msetex",   "del",      "unlink",    "flushdb",
                                        "flushall", "function", "ring.fill", NULL};
    struct ring *r = c->ring;
    bool is_lost = !is_one_of(c, without_dots) && may_read_lost_key(c);
    bool is_exact = !is_lost && !has_dependent_keys(r);

    if (r->replay.is_only_replica && !r->newest_link) {
        r->replay.renumbers |= !is_exact;
        if (r->replay.renumbers) skip_original_dots(r);
        return !is_lost || is_one_of(c, blind);
    }
    if (is_exact) return true;
    if (!has_dependent_keys(r) && skip_plain_set(c)) return false;
    ring_note(c, ring_salvage_end_replay(&r->base));
    return !c->failed;
}

/* ---- Changes of other replicas ---- */

/* The original counter may be higher, so a value also stays beside an older value. The original
 * itself has the same timestamp, and the join drops the original. */
static bool is_removed(const struct leaf_register *mine, const struct leaf *theirs,
                       const struct dots *seen)
{
    if (mine->dot.counter <= RENUMBERED) return false;
    for (u32 i = 0; i < theirs->register_count; i++)
        if (theirs->registers[i].hlc <= mine->hlc) return false;
    return dots_last(seen, mine->dot.actor) >= mine->dot.counter - RENUMBERED;
}

/* See leaf.h: an odd `floor_at` precedes the actor's first increment. */
static void adopt_floor(struct leaf_amount *mine, const struct leaf_amount *theirs)
{
    if (mine->dot.actor != theirs->dot.actor || mine->dot.counter <= RENUMBERED) return;
    if (leaf_amount_is_gone(mine) || !theirs->floor_by.actor) return;
    if (leaf_amount_is_gone(theirs) && mine->hlc == theirs->hlc) {
        *mine = *theirs;
    } else if (mine->floor_at % 2 && theirs->floor_at + 2 * RENUMBERED > mine->floor_at &&
               mine->floor_at > 2 * RENUMBERED) {
        mine->floor_at = 0; /* the join takes their floor */
    }
}

void ring_replay_remove_seen(const struct ring *r, struct leaf *mine, const struct leaf *theirs,
                             const struct dots *seen)
{
    u32 kept = 0;

    if (LIKELY(!r->replay.renumbers)) return;
    for (u32 i = 0; i < mine->register_count; i++)
        if (!is_removed(&mine->registers[i], theirs, seen))
            mine->registers[kept++] = mine->registers[i];
    mine->register_count = kept;
    for (u32 i = 0; i < mine->amount_count; i++)
        for (u32 k = 0; k < theirs->amount_count; k++)
            adopt_floor(&mine->amounts[i], &theirs->amounts[k]);
}
