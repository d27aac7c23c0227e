/* See replay.h. */
#include "model/ring/replay.h"

#include "model/ring/news_internal.h"
#include "model/ring/salvage.h"
#include "replica/machine/logged_deltas.h"
#include "replica/machine/salvage.h"
#include "storage/store/gaps.h"

#define LOG_ACTOR 1 /* of the dots in replay.missing */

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
    struct ring *r = c->ring;

    if (!has_dependent_keys(r)) {
        if (is_one_of(c, without_dots) || !may_read_lost_key(c)) return true;
        bool predates_deltas = c->entry->apply_ver < ENTRY_APPLY_VER_3;
        if (predates_deltas && skip_plain_set(c)) return false;
    }
    r->replay.deltas_from = r->latest.applying;
    ring_note(c, ring_salvage_end_replay(&r->base));
    return !c->failed;
}

/* The session table stores the reply, and a client that retries must not repeat the write. */
void ring_replay_skip_write(struct ring_call *c)
{
    dots_add(&c->ring->replay.missing, (struct dot){LOG_ACTOR, c->ring->latest.applying});
    resp_error(&c->w, "UNKNOWN this replica has lost rows, and the write may have taken effect");
}

err ring_replay_merge_deltas(struct ring *r, const struct entry *tick)
{
    struct ring_call c = {.ring = r, .entry = tick, .may_write = true};
    struct reader in = reader_of(tick->body);
    struct dots replaced = {0};

    if (!str_begins(tick->body, LOGGED_DELTAS)) return OK;
    reader_str(&in, LOGGED_DELTAS.len);
    for (struct logged_delta d; !c.failed && logged_delta_next(&in, &d);) {
        if (d.index < r->replay.deltas_from) continue;
        ring_join_news(&c, d.news, RING_GAPS);
        u64 first = u64_max(d.first, r->replay.deltas_from);
        dots_add_run(&replaced, (struct dot_run){LOG_ACTOR, first, d.index});
    }
    if (!c.failed) dots_remove(&r->replay.missing, &replaced);
    dots_done(&replaced);
    return c.failed == ERR_MALFORMED ? OK : c.failed; /* the writes count as lost */
}

err ring_replay_end(struct machine *m)
{
    struct ring *r = ring_of(m);

    for (u64 left = dots_count(&r->replay.missing); left; left--)
        store_count_skipped_write(r->store);
    dots_done(&r->replay.missing);
    r->replay.deltas_from = 0;
    return ring_salvage_end_replay(m);
}
