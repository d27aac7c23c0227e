/* The replica as src/replica/part sees it. */
#include "base/meter.h"
#include "model/kv/redis/call.h"
#include "model/ring/mirrors.h"
#include "model/ring/ttl.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "model/ring/listings.h"
#include "model/ring/replay.h"
#include "model/ring/salvage.h"
#include "replica/machine/salvage.h"
#include "replica/machine/spread.h"

#define FETCH_KEYS_MAX 256 /* of one entry */

#define FMT        2  /* 1: without what settled last */
#define FMT_AHEAD  3  /* behind a stamp from the future */
#define FMT_TTL    4  /* as FMT_AHEAD, with has_generations */
#define FMT_LINK   5  /* as FMT_TTL, with newest_link */
#define NODE_SHIFT 44 /* an actor is a node, and 44 bits of chance */

/* Stamps may be ahead of the time they tell (docs/design/time.md). Commands see that time alone: other replicas' stamps are ahead by other amounts. */
struct stamped_ring {
    struct ring ring;
    u64 ahead_us;
};

static struct stamped_ring *stamped_of(const struct machine *m)
{
    return CONTAINER_OF(ring_of(m), struct stamped_ring, ring);
}

static u64 ahead_us(const struct machine *m) { return stamped_of(m)->ahead_us; }

static void machine_free(struct machine *m)
{
    struct ring *r = ring_of(m);

    ring_work_free(r);
    listings_free(r);
    links_done(r);
    cleared_free(r);
    hidden_free(r);
    totals_free(r);
    mirrors_free(r);
    lens_free(r->lens);
    lens_free(r->functions);
    ring_tails_free(r->tails);
    dots_done(&r->clock);
    dots_done(&r->stable);
    dots_done(&r->settled);
    dots_done(&r->owed);
    dots_done(&r->expected);
    dots_done(&r->replay.missing);
    fill_done(&r->fill);
    merkle_done(&r->sums.tree);
    buf_done(&r->scratch);
    buf_done(&r->looked_to);
    buf_done(&r->scrub.next);
    mem_free(r->latest.by_place);
    mem_free(stamped_of(m));
}

static void state_encode(const struct machine *m, struct buf *out)
{
    const struct ring *r = ring_of(m);
    const u64 numbers[] = {r->hlc,         r->term,    r->actor,     r->keys, r->abouts,
                           r->collections, r->indexed, r->expecting, r->fence};

    u8 fmt = r->newest_link ? FMT_LINK : r->has_generations ? FMT_TTL : ahead_us(m) ? FMT_AHEAD : FMT;
    buf_append_u8(out, fmt);
    if (fmt >= FMT_AHEAD) buf_append_u64(out, ahead_us(m));
    if (fmt >= FMT_LINK) buf_append_u64(out, r->newest_link);
    for (u32 i = 0; i < ARRAY_LEN(numbers); i++) buf_append_u64(out, numbers[i]);
    dots_encode(&r->clock, out);
    dots_encode(&r->stable, out);
    dots_encode(&r->settled, out);
    buf_append_u64(out, r->bytes);
    fill_encode(&r->fill, out);
    buf_append_u64(out, r->lacks);
    dots_encode(&r->owed, out);
    sums_encode(r, out);
}

static err state_decode(struct machine *m, str bytes)
{
    struct ring *r = ring_of(m);
    struct reader in = reader_of(bytes);
    u64 *numbers[] = {&r->hlc,         &r->term,    &r->actor,     &r->keys, &r->abouts,
                      &r->collections, &r->indexed, &r->expecting, &r->fence};

    for (u32 i = 0; i < ARRAY_LEN(numbers); i++) *numbers[i] = 0;
    dots_clear(&r->clock);
    dots_clear(&r->stable);
    dots_clear(&r->settled);
    dots_clear(&r->owed);
    dots_clear(&r->expected);
    fill_done(&r->fill);
    listings_free(r);
    links_done(r);
    r->newest_link = r->bytes = r->lacks = stamped_of(m)->ahead_us = 0;
    r->changes++;
    ring_tails_free(r->tails);
    r->tails = NULL;
    cleared_free(r);
    hidden_free(r);
    totals_free(r);
    mirrors_free(r);
    r->has_generations = false;
    lens_free(r->functions);
    r->functions = NULL;
    sums_decode(r, &(struct reader){0}, true);
    if (!bytes.len) return OK;
    u8 fmt = reader_u8(&in);
    if (!fmt || fmt > FMT_LINK) return ERR_UNSUPPORTED;
    r->has_generations = fmt >= FMT_TTL;
    if (fmt >= FMT_AHEAD) stamped_of(m)->ahead_us = reader_u64(&in);
    if (fmt >= FMT_LINK) r->newest_link = reader_u64(&in);
    for (u32 i = 0; i < ARRAY_LEN(numbers); i++) *numbers[i] = reader_u64(&in);
    if (ahead_us(m) > hlc_us(r->hlc)) return ERR_CORRUPT;
    err e = dots_decode(&in, &r->clock);
    bool has_more = !e && reader_left(&in); /* states of some days ago end here */
    if (has_more) e = dots_decode(&in, &r->stable);
    if (!e && fmt > 1) e = dots_decode(&in, &r->settled);
    r->bytes = has_more ? reader_u64(&in) : 0;
    if (!e && reader_left(&in)) e = fill_decode(&in, &r->fill);
    if (!e && reader_left(&in)) r->lacks = reader_u64(&in);
    if (!e && reader_left(&in)) e = dots_decode(&in, &r->owed);
    if (!e) sums_decode(r, &in, false);
    return e ? e : reader_end(&in);
}

/* ---- entries ---- */

/* Each start of a node begins a term, so what a directory that was copied back writes has other dots than what it wrote before. */
static void meet_term(struct ring *r, const struct entry *e)
{
    if (e->term == r->term && r->actor) return;
    if (r->actor && MUTANT(ring_actor_outlives_its_start)) return;
    r->term = e->term;
    r->actor = (u64)r->options.node << NODE_SHIFT |
               (hash_mix(e->seed, e->term) >> (64 - NODE_SHIFT));
}

static void refuse(const struct entry *e, struct buf *out, const char *why)
{
    struct resp_writer w = {out, e->flags & ENTRY_RESP3 ? 3 : 2};
    resp_error(&w, why);
}

static err run(struct ring *r, const struct entry *e, u64 now_us, bool writes,
               struct ring_work *work, bool *is_long, struct buf *out)
{
    struct reader in = reader_of(e->body);
    struct entry_command words;
    size_t from = out->len;

    if (entry_decode_command(&in, &words)) { /* another node's: it is in the log, and no reason to stop at each start */
        refuse(e, out, "ERR malformed message of another node");
        return OK;
    }
    struct ring_call c = {.ring = r,
                          .entry = e,
                          .argv = words.argv,
                          .argc = words.argc,
                          .now_us = now_us,
                          .work = work,
                          .w = {out, e->flags & ENTRY_RESP3 ? 3 : 2}};
    struct auth_user *asker = words.rights.len ? auth_user_of_lines(words.rights) : NULL;
    c.asker = asker;
    c.rights = words.rights;
    ring_run(&c, writes);
    if (!writes) latest_read(r, words.argv, words.argc);
    *is_long = c.is_long;
    auth_user_free(asker);
    if (c.item_count && !c.failed) {
        struct buf news = {0};
        ring_put_news(&c, &news);
        spread_close(out, from, buf_str(&news));
        buf_done(&news);
    }
    buf_done(&c.items);
    entry_command_done(&words);
    return c.failed;
}

err ring_apply(struct ring *r, const struct entry *e, u64 now_us, struct ring_work *work,
               struct buf *out)
{
    bool is_long = false;
    size_t from = out->len;

    err failed = run(r, e, now_us, true, work, &is_long, out);
    if (is_long) out->len = from;
    return is_long && !failed ? ring_work_begin(r, e, now_us, out) : failed;
}

static err accept_loss(struct ring *r)
{
    struct ring_call c = {.ring = r};

    if (salvage_awaits_replay(r->lacks) || r->replay.deltas_from)
        return OK; /* the entry is about an earlier loss */
    ring_salvage_end(&c);
    r->lacks = 0;
    return c.failed;
}

/* The engine reads the clock of a suspended replica. Inside these entries, it sees a part of the new
 * dots, as if the others were still in the log. */
static bool only_adds_dots(const struct ring *r, const struct entry *e)
{
    if (e->op != ENTRY_COMMAND || r->lacks) return false;
    str name = kv_first_word(e);
    return !str_begins(name, STR("ring.")) || str_is_word(name, "ring.merge") || str_is_word(name, "ring.see") ||
           str_is_word(name, "ring.forget") || str_is_word(name, "ring.end");
}

static err apply(struct machine *m, const struct entry *e, u64 ver, struct buf *out)
{
    struct ring *r = ring_of(m);
    struct entry told = *e;
    u64 ahead;

    if (!only_adds_dots(r, e)) store_meter(r->store)->scheduler = NULL;
    r->latest.applying = ver;
    r->has_put_off = false;
    if (ring_works(r)) return ring_work_go_on(r, out);
    r->hlc = u64_max(r->hlc, e->hlc);
    if (!r->has_generations && e->apply_ver >= ENTRY_APPLY_VER_2 &&
        !MUTANT(ttl_without_generations))
        ttl_enable(r);
    if (salvage_is_accepted(e)) return accept_loss(r);
    if (e->op == ENTRY_TICK && entry_tells_ahead(e->body, &ahead))
        stamped_of(m)->ahead_us = u64_min(ahead, hlc_us(r->hlc));
    if (e->op == ENTRY_TICK && r->replay.deltas_from) return ring_replay_merge_deltas(r, e);
    if (e->op == ENTRY_TICK || e->op == ENTRY_EVICT) return OK; /* they have no chance in them */
    meet_term(r, e);
    told.hlc -= u64_min(told.hlc, hlc_from_us(ahead_us(m)));
    if (e->op == ENTRY_COMMAND) return ring_apply(r, &told, hlc_us(told.hlc), NULL, out);
    if (e->op != ENTRY_EXEC) return ERR_UNSUPPORTED;
    refuse(e, out, "NOCAS transactions need one order of all writes: use a linearizable keyspace");
    return OK;
}

static err read(struct machine *m, const struct entry *e, u64 now_us, u64 seed, struct buf *out,
                bool *need_tick)
{
    struct ring *r = ring_of(m);
    size_t from = out->len;
    bool is_long;

    (void)seed;
    *need_tick = false;
    if (r->listing) return listings_continue(r, out);
    if (e->op != ENTRY_COMMAND) {
        refuse(e, out, "NOCAS transactions need one order of all writes: use a linearizable keyspace");
        return OK;
    }
    err failed = run(r, e, now_us, false, NULL, &is_long, out);
    if (r->listing) listings_take_header(r, out, from);
    return failed;
}

/* The rows that a command on a string reads. A collection's first elements mostly share their block
 * on disk with the first of these. */
static u64 fetch_key(struct ring *r, str key)
{
    struct buf row = {0};
    u64 ticket = 0;

    for (u32 shape = RING_ABOUT; shape <= RING_STRING; shape++) {
        buf_clear(&row);
        ring_prefix(key, &row);
        buf_append_u8(&row, (u8)shape);
        ticket = u64_max(ticket, store_fetch(r->store, r->options.keyspace_first, buf_str(&row)));
    }
    buf_done(&row);
    return ticket;
}

static u64 fetch(struct machine *m, const struct entry *e)
{
    struct reader in = reader_of(e->body);
    struct entry_command words;
    u64 ticket = 0;

    if (e->op != ENTRY_COMMAND || entry_decode_command(&in, &words)) return 0;
    u32 skip = words.argc > 1 && !command_of(&kv_commands, words.argv, words.argc); /* a look or a sum */
    const str *argv = words.argv + skip;
    u32 argc = words.argc - skip;
    const struct redis_command *cmd = argc ? command_of(&kv_commands, argv, argc) : NULL;
    if (cmd) {
        struct key_walk k = command_keys(cmd, argv, argc);
        for (u32 n = 0, at; n < FETCH_KEYS_MAX && command_next_key(&k, &at); n++)
            ticket = u64_max(ticket, fetch_key(ring_of(m), argv[at]));
    }
    entry_command_done(&words);
    return ticket;
}

static u64 saw(const struct machine *m) { return ring_of(m)->latest.saw; }

static u64 clock_hlc(const struct machine *m) { return ring_of(m)->hlc; }

/* News may be long, and whoever asked has to bring them to the others. */
static u64 keeps(const struct machine *m, const struct entry *e)
{
    (void)e;
    return 2 * ring_of(m)->options.value_bytes_max;
}

/* Of all that is the same at rest: rows, and the dots they came from. */
static err digest(struct machine *m, u64 *out)
{
    struct ring_call c = {.ring = ring_of(m)};
    struct row_count n = {0};
    struct buf clock = {0};

    ring_each_row(&c, STR(""), STR(""), ring_count_row, &n);
    dots_encode(&c.ring->clock, &clock);
    *out = hash_mix(n.sum, hash64(buf_bytes(&clock), clock.len));
    buf_done(&clock);
    return c.failed;
}

/* WATCH: the EXEC that follows is refused. */
static err versions(struct machine *m, const struct entry *e, u64 now_us, struct buf *out)
{
    struct reader in = reader_of(e->body);
    struct entry_command words;

    (void)m, (void)now_us;
    err failed = entry_decode_command(&in, &words);
    if (failed) return failed;
    for (u32 i = 0; i < words.argc; i++) {
        buf_append_u8(out, 0);
        buf_append_u64(out, 0);
    }
    entry_command_done(&words);
    return OK;
}

static bool put_off(const struct machine *m) { return ring_of(m)->has_put_off; }

static u64 bytes(const struct machine *m) { return ring_of(m)->bytes; }

static void lost(struct machine *m, u64 life)
{
    struct ring *r = ring_of(m);

    r->lacks = salvage_has_range(r->lacks) ? salvage_widen(r->lacks, UINT64_MAX, 0) : life;
}

static const struct machine_local_rows_ops local_rows_ops = {
    .each = sums_rows,
    .restore = sums_restore,
};

static const struct machine_long_entries_ops long_entries_ops = {
    .works = ring_machine_works,
    .allow = ring_machine_allow,
    .stop = ring_machine_stop,
    .ask = ring_machine_ask,
};

static const struct machine_backup_ops backup_ops = {
    .begin = ring_backup_begin,
    .row = ring_backup_row,
};

static const struct machine_ops ring_ops = {
    .free = machine_free,
    .state_encode = state_encode,
    .state_decode = state_decode,
    .digest = digest,
    .clock_hlc = clock_hlc,
    .apply = apply,
    .read = read,
    .growth = ring_growth,
    .local_rows = &local_rows_ops,
    .long_entries = &long_entries_ops,
    .long_reads = &listings_ops,
    .backup = &backup_ops,
    .requests.fetch = fetch,
    .sessions.put_off = put_off,
    .sessions.keeps = keeps,
    .reads.saw = saw,
    .reads.versions = versions,
    .loss.recount = ring_salvage_begin,
    .loss.awaits_replay = ring_salvage_awaits_replay,
    .loss.end_replay = ring_replay_end,
    .loss.lost = lost,
    .ahead_us = ahead_us,
    .bytes = bytes,
    .is_preemptible = true,
};

struct machine *ring_machine_new(struct store *store, const struct ring_options *options)
{
    struct stamped_ring *s = mem_zalloc(sizeof *s);
    struct ring *r = &s->ring;

    r->base.ops = &ring_ops;
    r->store = store;
    r->options = *options;
    r->sums.is_known = true;
    return &r->base;
}

bool ring_machine_stats(const struct machine *m, struct ring_stats *out)
{
    const struct ring *r = ring_of(m);

    if (m->ops != &ring_ops) return false;
    *out = (struct ring_stats){
        .keys = r->keys, .indexed = r->indexed, .expecting = r->expecting, .abouts = r->abouts};
    out->rows_scanned = r->rows_scanned;
    out->conflicts = r->conflicts;
    out->overwritten = r->overwritten;
    out->repaired = r->repaired;
    out->is_unsettled = r->indexed || r->expecting ||
                        (r->has_generations && r->abouts && !dots_covers(&r->stable, &r->clock));
    return true;
}

u64 ring_machine_lacks(const struct machine *m)
{
    assert(m->ops == &ring_ops);
    return ring_of(m)->lacks;
}

u64 ring_machine_fence(const struct machine *m)
{
    assert(m->ops == &ring_ops);
    return ring_of(m)->fence;
}

void ring_machine_clock(const struct machine *m, struct dots *out)
{
    assert(m->ops == &ring_ops);
    dots_copy(out, &ring_of(m)->clock);
}
