/* The Redis keyspace as a partition's state machine. */
#include "model/kv/redis/machine.h"

#include "base/mutant.h"
#include "model/kv/redis/backup.h"
#include "model/kv/redis/blocking.h"
#include "model/kv/redis/streams.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/context.h"
#include "model/kv/redis/covers.h"
#include "model/kv/redis/usage.h"
#include "replica/machine/parcel.h"
#include "model/kv/redis/growth.h"
#include "model/kv/redis/cursors.h"
#include "model/kv/redis/lost_rows.h"
#include "model/kv/redis/named.h"
#include "model/kv/redis/origins.h"
#include "model/kv/redis/private_rows.h"
#include "model/kv/redis/probe.h"
#include "model/kv/redis/prepare.h"
#include "model/kv/redis/scripts.h"
#include "model/kv/redis/search.h"
#include "model/kv/redis/subjects.h"
#include "model/kv/redis/subscriptions.h"
#include "model/kv/redis/view_guard.h"
#include "model/kv/cache.h"
#include "model/kv/history.h"
#include "model/kv/waiting.h"
#include "model/search/indexes.h"
#include "storage/store/gaps.h"

#define TICK_KEYS_MAX   64
#define FETCH_KEYS_MAX  1024
#define ROW_HEAD_BYTES  64 /* beside key and value */

static struct kv *kv_of(const struct machine *m) { return kv_machine_of(m)->kv; }
static struct search_indexes *indexes_of(const struct machine *m) { return kv_machine_of(m)->indexes; }

static void machine_free(struct machine *base)
{
    struct kv_machine *m = kv_machine_of(base);

    kv_reads_free(m);
    search_indexes_free(m->indexes);
    subscriptions_free(m);
    kv_free(m->kv);
    buf_done(&m->scratch);
    buf_done(&m->messages);
    buf_done(&m->script_notes);
    kept_done(&m->kept);
    kept_done(&m->cursors);
    kept_done(&m->private_rows);
    changes_done(&m->changes);
    claims_done(&m->claims);
    script_engine_free(m->own_engine);
    mem_free(m);
}

static void state_encode(const struct machine *m, struct buf *out)
{
    kv_state_encode(kv_of(m), out);
}

static err state_decode(struct machine *m, str bytes)
{
    kv_reads_forget(kv_machine_of(m));
    kept_done(&kv_machine_of(m)->kept);
    changes_done(&kv_machine_of(m)->changes);
    kept_done(&kv_machine_of(m)->cursors);
    kept_done(&kv_machine_of(m)->private_rows);
    subscriptions_free(kv_machine_of(m));
    origin_attach(kv_of(m), NULL);
    kv_machine_of(m)->is_guarded = kv_machine_of(m)->lacks_changes = kv_of(m)->is_mirror = false;
    kv_of(m)->records = false; /* until its row is restored */
    kv_of(m)->has_subjects = false;
    err e = kv_state_decode(kv_of(m), bytes);
    return e || !indexes_of(m) ? e : search_indexes_load(indexes_of(m));
}

static void rows(struct machine *m, enum machine_rows which, machine_row_fn fn, void *context)
{
    kept_each(&kv_machine_of(m)->kept, which, fn, context);
    changes_each(&kv_machine_of(m)->changes, which, fn, context);
    history_each(kv_of(m), which, fn, context);
    subscriptions_each(kv_machine_of(m), which, fn, context);
    kept_each(&kv_machine_of(m)->cursors, which, fn, context);
    if (!MUTANT(private_rows_not_saved))
        kept_each(&kv_machine_of(m)->private_rows, which, fn, context);
}

static err row_restore(struct machine *m, str key, str value)
{
    if (key.len && key.at[0] == 'c') return changes_restore(kv_machine_of(m), key, value);
    if (key.len && key.at[0] == 'h') return history_restore(kv_of(m), key, value);
    if (key.len && key.at[0] == SUBSCRIPTION_ROW_LETTER)
        return subscriptions_restore(kv_machine_of(m), key, value);
    if (key.len && key.at[0] == CURSOR_ROW_LETTER)
        return cursors_restore(kv_machine_of(m), key, value);
    if (key.len && key.at[0] == PRIVATE_ROW_LETTER)
        return private_restore(kv_machine_of(m), key, value);
    if (key.len && key.at[0] == ORIGIN_ROW_LETTER)
        return origin_restore(kv_machine_of(m), key, value);
    if (key.len && key.at[0] == SUBJECTS_ROW_LETTER)
        return subjects_restore(kv_machine_of(m), key, value);
    if (key.len && key.at[0] == VIEW_GUARD_ROW_LETTER)
        return view_guard_restore(kv_machine_of(m), key, value);
    err e = kv_script_row_check(key, value);
    if (!e) kept_restore(&kv_machine_of(m)->kept, key, value);
    return e;
}

static bool has_purged(const struct machine *m) { return kv_machine_of(m)->has_purged; }

/* The first command of a row of them that has no row here. */
static bool name_newer(struct reader *r, u32 count, struct buf *name)
{
    bool newer = false;

    for (; count && !newer; count--) {
        struct entry_command c;
        struct span span;
        if (entry_decode_command(r, &c)) return false;
        const str *argv = c.argv;
        u32 argc = c.argc;
        (void)kv_for_take(&argv, &argc, &span);
        newer = !command_find(&kv_commands, argv[0]);
        if (newer)
            buf_printf(name, "the command %.*s", (int)size_min(argv[0].len, 40),
                       (const char *)argv[0].at);
        entry_command_done(&c);
    }
    return newer;
}

/* Most entries are told by their first word. */
static bool is_plain(const struct machine *m, const struct entry *e)
{
    return e->op == ENTRY_COMMAND && kv_command_named(kv_machine_of(m), kv_first_word(e));
}

static void skip_watches(struct reader *r)
{
    for (u32 watches = reader_u32(r); watches && !r->bad; watches--) {
        reader_str(r, 1 + 1 + 8); /* database, exists, version */
        reader_str(r, reader_u32(r));
    }
}

static bool newer(const struct machine *m, const struct entry *e, struct buf *name)
{
    struct reader r = reader_of(e->body);
    struct txn_prepare p;

    if (LIKELY(is_plain(m, e))) return false;
    if (e->op == ENTRY_COMMAND) return name_newer(&r, 1, name);
    if (e->op == ENTRY_PREPARE && !txn_prepare_decode(e->body, &p))
        r = reader_of(p.exec);
    else if (e->op != ENTRY_EXEC)
        return false;
    skip_watches(&r);
    u32 count = reader_u32(&r);
    return !r.bad && name_newer(&r, count, name);
}

static err apply(struct machine *m, const struct entry *e, u64 ver, struct buf *out)
{
    struct buf name = {0};

    /* Doors let no unknown command in, so others have executed it: to answer an error would be
     * another history. */
    bool stops = newer(m, e, &name) && !MUTANT(newer_command_answered);
    buf_done(&name);
    if (stops) return ERR_UNSUPPORTED;
    err failed = UNLIKELY(store_has_gaps(kv_of(m)->store)) ? kv_apply_over_gaps(m, e, ver, out)
                                                           : kv_apply(m, e, ver, out);
    if (LIKELY(!kv_of(m)->changed.is_on) || failed || kv_machine_of(m)->long_entry) return failed;
    return search_indexes_follow(indexes_of(m), e->body.len);
}

/* The common case of kv_covers without a search for the command: it is the one that ran last, and
 * its only key is ours. */
static bool repeats_for_own_key(const struct kv_machine *m, const struct entry *e)
{
    const struct redis_command *cmd = m->last;
    struct reader r = reader_of(e->body);

    if (e->op != ENTRY_COMMAND || !cmd || cmd->flags & CMD_CONTAINER) return false;
    if (cmd->keys.specs || cmd->keys.first != 1 || cmd->keys.last != 1) return false;
    (void)reader_u8(&r); /* the database */
    if (reader_u32(&r) < 2 || !str_is_word(reader_str(&r, reader_u32(&r)), cmd->name)) return false;
    str key = reader_str(&r, reader_u32(&r));
    return !r.bad && kv_has_key(m->kv, key);
}

static bool covers(const struct machine *m, const struct entry *e)
{
    if (!kv_has_all_keys(kv_of(m)) && repeats_for_own_key(kv_machine_of(m), e)) return true;
    return kv_covers(kv_of(m), e->op, e->body);
}

static bool waits(const struct machine *m, const struct entry *e, enum machine_asks asks,
                  u64 *since)
{
    return kv_waits_for_txn(kv_of(m), e, asks, since);
}

static bool drain(struct machine *m, bool whole)
{
    return kv_txns_drain(kv_of(m)->txns, kv_of(m)->clock, whole);
}

/* Only readers of the past and of the feed look at the moment of a transaction. Elsewhere a log whose time is wrong would take others along for nothing. */
static u64 not_before_us(const struct machine *m, const struct entry *e)
{
    const struct kv *kv = kv_of(m);

    return kv->has_history || kv->records || kv->images ? txn_not_before_us(e) : 0;
}

static u64 oldest_txn(const struct machine *m) { return kv_txns_oldest(kv_of(m)->txns); }
static const struct kv_txns *txns(const struct machine *m) { return kv_of(m)->txns; }

/* Does it answer with a value that it removes or replaces? */
static bool gives_value(void *context, const struct entry_command *c)
{
    const struct redis_command *cmd = command_of(&kv_commands, c->argv, c->argc);

    (void)context;
    if (!cmd || !(cmd->flags & CMD_WRITE)) return false;
    if (cmd->flags & CMD_VALUE) return true;
    if (strcmp(cmd->name, "set")) return false;
    for (u32 i = 3; i < c->argc; i++)
        if (str_is_word(c->argv[i], "get")) return true;
    return false;
}

/* Is there such a command in a COMMAND, EXEC or PREPARE? */
static bool any_command(const struct entry *e,
                        bool (*is_one)(void *context, const struct entry_command *c), void *context)
{
    struct reader r = reader_of(e->body);
    struct txn_prepare p;
    u32 count = 1;
    bool found = false;

    if (e->op == ENTRY_PREPARE && !txn_prepare_decode(e->body, &p))
        r = reader_of(p.exec);
    else if (e->op != ENTRY_COMMAND && e->op != ENTRY_EXEC)
        return false;
    if (e->op != ENTRY_COMMAND) {
        skip_watches(&r);
        count = reader_u32(&r);
    }
    for (; count && !r.bad && !found; count--) {
        struct entry_command c;
        if (entry_decode_command(&r, &c)) return false;
        found = is_one(context, &c);
        entry_command_done(&c);
    }
    return found;
}

/* What a transaction has read it may have removed behind that: LRANGE and LTRIM. */
static u64 keeps(const struct machine *m, const struct entry *e)
{
    bool is_many = e->op == ENTRY_EXEC || e->op == ENTRY_PREPARE;
    return is_many || any_command(e, gives_value, NULL) ? kv_reply_bytes_max(kv_of(m)) : 0;
}

/* ---- waiting for elements ---- */

static void listen(struct machine *m, struct feed *feed) { kv_listen(kv_of(m), feed); }

/* The i-th key that it waits for. */
static void put_subject(const struct entry_command *c, const struct kv_blocking *b, u32 i,
                        struct buf *out)
{
    const str *key = &c->argv[b->first + i];
    struct stream_id after = STREAM_ID_MAX;
    struct buf bytes = {0};

    kv_subject(b->type, c->db, *key, &bytes);
    u32 name = (u32)bytes.len;
    if (b->has_ids && !b->group) (void)streams_read_id(key[b->count], &after); /* "$": none comes */
    if (b->has_ids && str_equal(key[b->count], STR("+"))) after = (struct stream_id){0};
    if (b->claims)
        kv_subject_of_claim(*b->group, (u64)b->idle_ms, &bytes);
    else if (b->group)
        kv_subject_of_group(*b->group, &bytes);
    else if (b->has_ids)
        kv_subject_after(after, &bytes);
    buf_append_u32(out, name);
    buf_append_u32(out, (u32)bytes.len);
    buf_append_str(out, buf_str(&bytes));
    buf_done(&bytes);
}

static err subjects(const struct machine *m, const struct entry *e, struct buf *out)
{
    struct reader r = reader_of(e->body);
    struct entry_command c;
    struct kv_blocking b;

    (void)m;
    err failed = e->op == ENTRY_COMMAND ? entry_decode_command(&r, &c) : ERR_MALFORMED;
    if (failed) return failed;
    const struct redis_command *cmd = command_of(&kv_commands, c.argv, c.argc);
    bool waits = cmd && kv_blocking_of(cmd, c.argv, c.argc, &b);
    for (u32 i = 0; waits && i < b.count; i++) put_subject(&c, &b, i, out);
    const str *argv = c.argv;
    u32 argc = c.argc;
    struct span span;
    (void)kv_for_take(&argv, &argc, &span);
    waits = waits || subscriptions_put_subject(argv, argc, out);
    entry_command_done(&c);
    return waits ? OK : ERR_UNSUPPORTED;
}

static err available(struct machine *m, str subject, u64 *count, u64 *due_us)
{
    if (!subject.len || subject.at[0] != KV_SUBSCRIPTION)
        return kv_available(kv_of(m), subject, count, due_us);
    *count = subscriptions_available(kv_machine_of(m), subject);
    *due_us = 0;
    return OK;
}

/* Redis counts what a script was given as read if it has called a command that reads. */
static void keys(const struct machine *m, const struct entry *e, bool read, machine_key_fn fn,
                 void *context)
{
    bool by_script = kv_machine_of(m)->script_read;
    struct txn_prepare p;

    /* Locks of the whole partition share the empty key, by which the leader queues them. */
    if (!read && e->op == ENTRY_PREPARE && !txn_prepare_decode(e->body, &p) && p.flags & TXN_WHOLE)
        fn(context, STR(""));
    kv_each_key(e,
                !read       ? KV_ALL_KEYS
                : by_script ? KV_KEYS_READ
                            : KV_KEYS_READ_BY_COMMAND,
                fn, context);
    if (!by_script || !read) return;
    struct parcel_message note;
    for (struct reader r = reader_of(buf_str(&kv_machine_of(m)->script_notes)); parcel_next(&r, &note);)
        if (note.kind == PARCEL_KEY_READ) fn(context, note.channel);
}

static void prefetch(struct machine *m, const struct entry *e)
{
    struct reader r = reader_of(e->body);

    if (e->op != ENTRY_COMMAND) return;
    u8 db = reader_u8(&r) & (ENTRY_HAS_RIGHTS - 1);
    u32 argc = reader_u32(&r);
    reader_str(&r, reader_u32(&r)); /* the command; most take their first key next */
    str key = reader_str(&r, reader_u32(&r));
    if (!r.bad && argc > 1) kv_prefetch(kv_of(m), db, key);
}

struct fetching {
    struct machine *machine;
    const struct entry *entry;
    u64 ticket;
    u32 keys;
};

/* True: the entry has had its share. */
static bool fetch_keys(void *context, const struct entry_command *c)
{
    struct fetching *f = context;
    const struct redis_command *cmd = command_of(&kv_commands, c->argv, c->argc);

    if (!cmd) return false;
    struct key_walk k = command_keys(cmd, c->argv, c->argc);
    for (u32 at; f->keys < FETCH_KEYS_MAX && command_next_key(&k, &at); f->keys++) {
        u64 ticket = kv_fetch(kv_of(f->machine), c->db, c->argv[at]);
        if (!ticket) ticket = kv_probe_pages(f->machine, f->entry, cmd, c, at);
        f->ticket = u64_max(f->ticket, ticket);
    }
    return f->keys == FETCH_KEYS_MAX;
}

static u64 fetch(struct machine *m, const struct entry *e)
{
    struct fetching f = {.machine = m, .entry = e};

    (void)any_command(e, fetch_keys, &f);
    return f.ticket;
}

static err versions(struct machine *m, const struct entry *e, u64 now_us, struct buf *out)
{
    struct reader r = reader_of(e->body);
    struct entry_command c;

    err failed = entry_decode_command(&r, &c);
    if (failed) return failed;
    bool ours = true;
    for (u32 i = 0; i < c.argc; i++) ours &= kv_has_key(kv_of(m), c.argv[i]);
    for (u32 i = 0; i < c.argc && ours && !failed; i++) {
        bool exists;
        u64 ver;
        failed = kv_watch(kv_of(m), c.db, c.argv[i], now_us, &exists, &ver);
        buf_append_u8(out, exists);
        buf_append_u64(out, ver);
    }
    entry_command_done(&c);
    return failed;
}

static u64 clock_hlc(const struct machine *m) { return kv_clock_hlc(kv_of(m)); }

static u64 ahead_us(const struct machine *m) { return kv_ahead_us(kv_of(m)); }

/* The keys the command read, those that have expired (as Redis removes an expired key that is asked
 * for). */
static void tick_body(struct machine *m, const struct entry *e, struct buf *out)
{
    struct reader r = reader_of(e->body);
    struct entry_command c;
    u32 count = 0, at;

    (void)m;
    if (e->op != ENTRY_COMMAND || entry_decode_command(&r, &c)) return;
    const struct redis_command *command = command_of(&kv_commands, c.argv, c.argc);
    size_t start = out->len;
    buf_append_u32(out, 0);
    struct key_walk k = command ? command_keys(command, c.argv, c.argc)
                                : (struct key_walk){.at = 1};
    for (; count < TICK_KEYS_MAX && command_next_key(&k, &at); count++) {
        buf_append_u8(out, c.db);
        buf_append_u32(out, (u32)c.argv[at].len);
        buf_append_str(out, c.argv[at]);
    }
    put_u32(buf_bytes(out) + start, count);
    entry_command_done(&c);
}

static bool may_expire(const struct machine *m) { return kv_may_expire(kv_of(m)); }

static err find_expired(struct machine *m, u64 now_us, u32 rows, struct buf *body, u32 *found)
{
    return kv_find_expired(kv_of(m), now_us, rows, body, found);
}

/* ---- limits of memory ---- */

static void set_cache(struct machine *m, const struct cache *set, u64 now_us)
{
    kv_set_cache(kv_of(m), set, now_us);
}

static u64 used_bytes(const struct machine *m) { return kv_used_bytes(kv_of(m)); }
static err measure(struct machine *m, u32 rows, bool *more)
{
    return kv_measure(kv_of(m), rows, more);
}

static err find_victims(struct machine *m, u64 now_us, const struct victims *wanted, bool is_first,
                        struct buf *body, struct victims *found)
{
    return kv_find_victims(kv_of(m), now_us, wanted, is_first, body, found);
}

static bool command_takes_memory(void *context, const struct entry_command *c)
{
    const str *argv = c->argv;
    u32 argc = c->argc;
    struct span span;

    (void)context;
    (void)kv_for_take(&argv, &argc, &span);
    const struct redis_command *cmd = command_of(&kv_commands, argv, argc);
    return cmd && cmd->flags & CMD_DENYOOM;
}

static bool takes_memory(const struct machine *m, const struct entry *e)
{
    struct txn_prepare p;

    (void)m;
    if (e->op == ENTRY_PREPARE && !txn_prepare_decode(e->body, &p) && p.flags & TXN_IS_WEIGHED)
        return false;
    return any_command(e, command_takes_memory, NULL);
}

static bool was_stopped(str reply) { return str_begins(reply, STR("-OOM ")); }

enum machine_growth kv_command_growth(const str *argv, u32 argc)
{
    struct span span;

    (void)kv_for_take(&argv, &argc, &span);
    const struct redis_command *cmd = argc ? command_of(&kv_commands, argv, argc) : NULL;
    if (!cmd || cmd->flags & CMD_DENYOOM) return GROWTH_ADDS;
    return cmd->flags & CMD_AS_SCRIPT && cmd->flags & CMD_WRITE ? GROWTH_UNKNOWN : GROWTH_FREES;
}

static bool may_grow(void *context, const struct entry_command *c)
{
    enum machine_growth *found = context;

    *found = kv_command_growth(c->argv, c->argc);
    return *found != GROWTH_FREES;
}

/* A script that is stopped inside a transaction would leave the other commands done. */
enum machine_growth kv_entry_growth(const struct entry *e)
{
    enum machine_growth found = GROWTH_FREES;

    return any_command(e, may_grow, &found) && e->op != ENTRY_COMMAND ? GROWTH_ADDS : found;
}

static enum machine_growth growth(const struct machine *m, const struct entry *e)
{
    (void)m;
    return kv_entry_growth(e);
}

static void keep_past(const struct machine *m, const struct keep_past *set, struct buf *body)
{
    history_say(kv_of(m), set, body);
}

static u64 past_ends_us(const struct machine *m) { return history_ends_us(kv_of(m)); }

static err digest(struct machine *m, u64 *out)
{
    err e = kv_digest(kv_of(m), out);

    *out ^= kept_digest(&kv_machine_of(m)->kept) ^ changes_digest(&kv_machine_of(m)->changes) ^
            history_digest(kv_of(m)) ^ subscriptions_digest(kv_machine_of(m)) ^
            kept_digest(&kv_machine_of(m)->cursors) ^ kept_digest(&kv_machine_of(m)->private_rows);
    return e;
}

/* ---- splits, merges, backups ---- */

static const struct span *span(const struct machine *m) { return kv_span(kv_of(m)); }
static bool is_unbounded(const struct machine *m) { return kv_is_unbounded(kv_of(m)); }
static void set_slots(struct machine *m, u16 first, u16 last)
{
    kv_set_slots(kv_of(m), first, last);
}
static bool can_split(const struct machine *m, u16 slot, str key)
{
    return kv_can_split(kv_of(m), slot, key);
}

static err split(struct machine *m, u16 slot, str key, u32 block_first, u32 block_count,
                 struct buf *child_state, struct store_extents *child_extents)
{
    kv_reads_forget(kv_machine_of(m));
    origin_forget_loss_term(kv_machine_of(m));
    err e = kv_split(kv_of(m), slot, key, block_first, block_count, child_state, child_extents);
    if (indexes_of(m)) search_indexes_split(indexes_of(m));
    return e;
}

static err middle(const struct machine *m, struct buf *key) { return kv_middle(kv_of(m), key); }

static bool can_merge(const struct machine *left, const struct machine *right)
{
    return kv_can_merge(kv_of(left), kv_of(right));
}

static void merge(struct machine *left, const struct machine *right, u64 ver, u8 apply_ver)
{
    kv_reads_forget(kv_machine_of(left));
    /* Both tell what they have by their own clocks, before these become one. */
    struct history *both = history_unite(kv_of(left), kv_of(right));
    changes_unite(kv_machine_of(left), kv_machine_of(right));
    subscriptions_unite(kv_machine_of(left), kv_machine_of(right), apply_ver);
    cursors_unite(kv_machine_of(left), kv_machine_of(right));
    origin_unite(kv_machine_of(left), kv_machine_of(right));
    subjects_unite(kv_machine_of(left), kv_machine_of(right));
    view_guard_unite(kv_machine_of(left), kv_machine_of(right));
    kv_merge(kv_of(left), kv_of(right), ver);
    if (indexes_of(left)) search_indexes_merge(indexes_of(left), kv_of(right));
    history_replace(kv_of(left), both);
    kept_unite(&kv_machine_of(left)->kept, &kv_machine_of(right)->kept);
    origin_forget_loss_term(kv_machine_of(left));
}

static u64 bytes(const struct machine *m)
{
    const struct kv *kv = kv_of(m);

    return kv_is_measured(kv) ? kv_bytes(kv) + kv_key_count(kv) * ROW_HEAD_BYTES : UINT64_MAX;
}

static void backup_begin(const struct machine *m, struct buf *state, u64 *rows)
{
    kv_backup_begin(kv_of(m), state, rows);
}

static err usage(struct machine *m, u32 rows, u64 *out)
{
    err e = kv_measure(kv_of(m), rows, &(bool){0});

    *out = bytes(m);
    return e;
}

static const struct machine_local_rows_ops local_rows_ops = {
    .each = rows,
    .restore = row_restore,
};

static const struct machine_txn_ops txn_ops = {
    .waits = waits,
    .drain = drain,
    .priority_of = txn_priority_of,
    .oldest = oldest_txn,
    .table = txns,
    .not_before_us = not_before_us,
};

static const struct machine_long_entries_ops long_entries_ops = {
    .works = kv_works,
    .allow = kv_work_allow,
    .stop = kv_work_stop,
    .ask = kv_work_ask,
};

static const struct machine_long_reads_ops long_reads_ops = {
    .goes_on = kv_read_goes_on,
    .forget = kv_read_forget,
    .set_aside = kv_read_set_aside,
    .resume = kv_read_on,
    .drop = kv_read_drop,
};

static const struct machine_history_ops history_ops = {
    .keep = keep_past,
    .ends_us = past_ends_us,
};

static const struct machine_feed_ops feed_ops = {
    .listen = listen,
    .subjects = subjects,
    .available = available,
};

static const struct machine_expiry_ops expiry_ops = {
    .is_possible = may_expire,
    .find = find_expired,
    .tick_body = tick_body,
};

static const struct machine_eviction_ops eviction_ops = {
    .set_cache = set_cache,
    .used_bytes = used_bytes,
    .measure = measure,
    .find_victims = find_victims,
    .takes_memory = takes_memory,
    .was_stopped = was_stopped,
};

static const struct machine_sharding_ops sharding_ops = {
    .span = span,
    .covers = covers,
    .is_unbounded = is_unbounded,
    .set_slots = set_slots,
    .can_split = can_split,
    .split = split,
    .middle = middle,
    .can_merge = can_merge,
    .merge = merge,
};

static const struct machine_backup_ops backup_ops = {
    .begin = backup_begin,
    .row = kv_backup_row,
    .script = kv_backup_script,
};

static const struct machine_ops kv_ops = {
    .free = machine_free,
    .state_encode = state_encode,
    .state_decode = state_decode,
    .digest = digest,
    .clock_hlc = clock_hlc,
    .apply = apply,
    .read = kv_read,
    .growth = growth,
    .pinned_bytes = kv_pinned_bytes,
    .local_rows = &local_rows_ops,
    .txn = &txn_ops,
    .long_entries = &long_entries_ops,
    .long_reads = &long_reads_ops,
    .history = &history_ops,
    .feed = &feed_ops,
    .expiry = &expiry_ops,
    .eviction = &eviction_ops,
    .sharding = &sharding_ops,
    .backup = &backup_ops,
    .requests.newer = newer,
    .requests.keys = keys,
    .requests.prefetch = prefetch,
    .requests.fetch = fetch,
    .sessions.has_purged = has_purged,
    .sessions.keeps = keeps,
    .reads.direct = kv_read_direct,
    .reads.versions = versions,
    .loss.recount = kv_repair,
    .loss.note = origin_note_loss,
    .loss.note_past = origin_note_past_loss,
    .ahead_us = ahead_us,
    .derive = kv_build_indexes,
    .bytes = bytes,
    .usage = usage,
    .is_preemptible = true,
    .is_movable = true,
};

struct machine *kv_machine_new(struct kv *kv)
{
    struct kv_machine *m = mem_zalloc(sizeof *m);
    m->base.ops = &kv_ops;
    m->kv = kv;
    list_init(&m->aside);
    m->engine = &m->own_engine;
    return &m->base;
}

void kv_machine_share_watch(struct machine *m, const struct kv_script_watch *watch)
{
    kv_machine_of(m)->watch = watch;
}

void kv_machine_share_engine(struct machine *m, struct script_engine **engine)
{
    kv_machine_of(m)->engine = engine;
}

u64 kv_machine_flushed_us(const struct machine *m)
{
    u64 log_us = m->ops == &kv_ops ? kv_machine_of(m)->flushed_us : 0;

    return log_us ? log_us - u64_min(log_us, machine_ahead_us(m)) : 0;
}

struct kv *kv_machine_kv(const struct machine *m) { return m->ops == &kv_ops ? kv_of(m) : NULL; }
