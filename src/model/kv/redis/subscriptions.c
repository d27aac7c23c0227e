/* See subscriptions.h.
 *
 *   key 'i' | name_len:u8 | name | 'b'     the settings and the progress, as `encode` writes them
 *   key 'i' | name_len:u8 | name | 'c'...  the rows of its log
 *   key 'i' | name_len:u8 | name | 'd'     the position up to which a link may have the changes
 *   key 'i' | name_len:u8 | name | 'm'     the position of the last freed change
 *   key 'i' | name_len:u8 | name | 'p'...  pieces that a restore has staged */
#include "model/kv/redis/subscriptions.h"

#include "base/hash.h"
#include "base/mutant.h"
#include "base/search.h"
#include "model/kv/effects.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/restore_subscriptions.h"
#include "model/kv/redis/changes_rows.h"
#include "model/kv/redis/subscription_gaps.h"
#include "model/kv/state.h"
#include "model/kv/waiting.h"

#define WAKES_ALL (UINT64_MAX / 2)

enum { FMT = 1, REFUSES_WRITES = 1, BACKFILL_IS_DONE = 2, BACKFILL_IS_BROKEN = 4 };
enum { RECORDS_SHIFT = 3 }; /* of enum watch_records among those flags */

/* ---- The table ---- */

static u32 place_of(const struct feed_subscriptions *t, str name)
{
    u32 at;

    LOWER_BOUND(at, t->count, str_compare(t->all[at]->name, name) < 0);
    return at;
}

struct feed_subscription *subscription_find(const struct kv_machine *m, str name)
{
    const struct feed_subscriptions *t = m->subscriptions;
    u32 at = t ? place_of(t, name) : 0;
    struct feed_subscription *s = t && at < t->count ? t->all[at] : NULL;

    return s && s->is_active && str_equal(s->name, name) ? s : NULL;
}

static struct feed_subscription *find_or_add(struct kv_machine *m, str name)
{
    if (!m->subscriptions) m->subscriptions = mem_zalloc(sizeof *m->subscriptions);
    struct feed_subscriptions *t = m->subscriptions;
    u32 at = place_of(t, name);

    if (at < t->count && str_equal(t->all[at]->name, name)) return t->all[at];
    t->all = mem_insert((void *)t->all, at, &t->count, &t->cap, sizeof *t->all);
    t->all[at] = mem_zalloc(sizeof *t->all[at]);
    t->all[at]->name = str_copy(name);
    return t->all[at];
}

static void renew_watches(struct kv_machine *m)
{
    struct feed_subscriptions *t = m->subscriptions;
    struct images *images = &t->images;

    mem_free(images->watches);
    images->watches = mem_zalloc_array(t->count + 1, sizeof *images->watches);
    images->count = 0;
    images->event = "";
    images->has_effects = false;
    for (u32 i = 0; i < t->count; i++) {
        const struct feed_subscription *s = t->all[i];
        if (!s->is_active) continue;
        images->watches[images->count++] = (struct image_watch){i, s->prefix, s->fields,
                                                                &s->backfill, s->records};
        images->has_effects |= s->records != WATCH_IMAGES;
    }
    m->kv->images = images->count ? images : NULL;
}

void subscription_forget_settings(struct feed_subscription *s)
{
    str_free(&s->prefix);
    str_free(&s->fields);
    buf_done(&s->backfill.key);
    *s = (struct feed_subscription){.name = s->name, .log = s->log};
}

static void subscription_free(struct feed_subscription *s)
{
    subscription_forget_settings(s);
    changes_done(&s->log);
    str_free(&s->name);
    mem_free(s);
}

void subscriptions_free(struct kv_machine *m)
{
    struct feed_subscriptions *t = m->subscriptions;

    if (!t) return;
    for (u32 i = 0; i < t->count; i++) subscription_free(t->all[i]);
    images_done(&t->images);
    mem_free((void *)t->all);
    mem_free(t);
    m->subscriptions = NULL;
    m->kv->images = NULL;
}

/* Only between two recorded entries, because it renumbers the watches. */
static void free_ended(struct kv_machine *m)
{
    struct feed_subscriptions *t = m->subscriptions;
    u32 left = 0;

    for (u32 i = 0; i < t->count; i++) {
        if (t->all[i]->is_active || t->all[i]->log.rows.count)
            t->all[left++] = t->all[i];
        else
            subscription_free(t->all[i]);
    }
    t->count = left;
    renew_watches(m);
}

void kv_each_subscription(const struct machine *m, machine_key_fn fn, void *context)
{
    const struct feed_subscriptions *t = kv_machine_kv(m) ? kv_machine_of(m)->subscriptions : NULL;

    for (u32 i = 0; t && i < t->count; i++)
        if (t->all[i]->is_active) fn(context, t->all[i]->name);
}

void kv_each_full_subscription(const struct machine *m, machine_key_fn fn, void *context)
{
    const struct feed_subscriptions *t = kv_machine_kv(m) ? kv_machine_of(m)->subscriptions : NULL;

    for (u32 i = 0; t && i < t->count; i++) {
        struct feed_subscription *s = t->all[i];
        if (s->refuses_writes && subscription_backlog(s) >= s->backlog_max) fn(context, s->name);
    }
}

/* ---- One subscription ---- */

static void put_sized(struct buf *out, str text)
{
    buf_append_u32(out, (u32)text.len);
    buf_append_str(out, text);
}

static void encode(const struct feed_subscription *s, struct buf *out)
{
    const struct backfill *b = &s->backfill;

    buf_append_u8(out, FMT);
    buf_append_u8(out, (u8)(s->refuses_writes * REFUSES_WRITES | b->is_done * BACKFILL_IS_DONE |
                            b->is_broken * BACKFILL_IS_BROKEN | (int)s->records << RECORDS_SHIFT));
    buf_append_u64(out, s->backlog_max);
    change_place_encode(&s->acknowledged, out);
    buf_append_u32(out, b->number);
    buf_append_u64(out, b->position);
    buf_append_u64(out, b->entry.ms);
    buf_append_u64(out, b->entry.seq);
    put_sized(out, buf_str(&b->key));
    put_sized(out, s->prefix);
    put_sized(out, s->fields);
    if (s->records != WATCH_EFFECTS) return;
    buf_append_u8(out, b->is_copying);
    for (u32 i = 0; i < VALUE_TREES; i++) buf_append_u32(out, b->copied[i]);
}

err subscription_decode(str row, struct feed_subscription *s)
{
    struct reader r = reader_of(row);
    struct backfill *b = &s->backfill;

    if (reader_u8(&r) != FMT) return ERR_UNSUPPORTED;
    subscription_forget_settings(s);
    u8 flags = reader_u8(&r);
    s->is_active = true;
    s->refuses_writes = flags & REFUSES_WRITES;
    b->is_done = flags & BACKFILL_IS_DONE;
    b->is_broken = flags & BACKFILL_IS_BROKEN;
    s->backlog_max = reader_u64(&r);
    s->acknowledged = change_place_decode(&r);
    b->number = reader_u32(&r);
    b->position = reader_u64(&r);
    b->entry.ms = reader_u64(&r);
    b->entry.seq = reader_u64(&r);
    buf_append_str(&b->key, reader_str(&r, reader_u32(&r)));
    s->prefix = str_copy(reader_str(&r, reader_u32(&r)));
    s->fields = str_copy(reader_str(&r, reader_u32(&r)));
    s->records = (enum watch_records)(flags >> RECORDS_SHIFT);
    if (s->records == WATCH_EFFECTS) {
        b->is_copying = reader_u8(&r);
        for (u32 i = 0; i < VALUE_TREES; i++) b->copied[i] = reader_u32(&r);
    }
    return reader_end(&r) || s->records > WATCH_KEYS ? ERR_CORRUPT : OK;
}

void subscription_save(struct feed_subscription *s)
{
    struct buf row = {0};

    encode(s, &row);
    kept_put(&s->log.rows, SUBSCRIPTION_SETTINGS_KEY, buf_str(&row));
    buf_done(&row);
}

static struct feed_subscription *activate(struct kv_machine *m,
                                          const struct feed_subscription *like)
{
    struct feed_subscription *s = find_or_add(m, like->name);

    s->is_active = true;
    s->prefix = str_copy(like->prefix);
    s->fields = str_copy(like->fields);
    s->refuses_writes = like->refuses_writes;
    s->records = like->records;
    s->backlog_max = like->backlog_max;
    changes_log_begin(&s->log, m->kv, &m->changes, s->refuses_writes ? UINT64_MAX : s->backlog_max);
    s->acknowledged = changes_end_place(&s->log, m->kv);
    subscription_save(s);
    free_ended(m);
    return s;
}

struct feed_subscription *subscription_begin(struct kv_machine *m,
                                             const struct feed_subscription *like,
                                             bool replaces_another)
{
    bool is_full = m->kv->images && m->kv->images->count >= SUBSCRIPTIONS_MAX;

    return is_full && !replaces_another ? NULL : activate(m, like);
}

void subscription_end(struct kv_machine *m, struct feed_subscription *s)
{
    changes_log_clear(&s->log);
    subscription_forget_settings(s);
    renew_watches(m);
}

/* Of all consumers, only views let their backlog drop changes. */
void kv_end_view_subscriptions(struct machine *m)
{
    struct kv_machine *source = kv_machine_of(m);

    for (u32 i = 0; source->subscriptions && i < source->subscriptions->count; i++) {
        struct feed_subscription *s = source->subscriptions->all[i];
        if (s->is_active && !s->refuses_writes &&
            str_begins(s->name, STR(SUBSCRIPTION_CONSUMER_PREFIX)))
            subscription_end(source, s);
    }
}

void subscription_acknowledge(struct feed_subscription *s, struct change_place place)
{
    if (change_place_compare(&place, &s->acknowledged) <= 0) return;
    s->acknowledged = place;
    changes_log_trim(&s->log, &place);
    subscription_save(s);
}

/* If the latest change was dropped, a replica that has restarted knows only its time. */
struct change_place subscription_pending_end(struct feed_subscription *s)
{
    changes_open(&s->log);
    struct change_place end = s->log.last;
    if (s->log.gone && end.hlc <= s->log.gone)
        end = (struct change_place){s->log.gone, CHANGE_PLACE_LAST, CHANGE_PLACE_LAST};
    return change_place_compare(&end, &s->acknowledged) > 0 ? end : (struct change_place){0};
}

u64 subscription_backlog(struct feed_subscription *s)
{
    return subscription_pending_end(s).hlc ? changes_log_bytes(&s->log) : 0;
}

/* ---- Writes ---- */

static bool writes_into(const struct kv_call *c, const struct redis_command *cmd,
                        const struct feed_subscription *s)
{
    struct key_walk k = command_keys(cmd, c->argv, c->argc);

    for (u32 at; command_next_key(&k, &at);)
        if (str_begins(c->argv[at], s->prefix)) return true;
    return false;
}

/* A cache's commands here change only keys that exist, so their changes have a bound. */
static bool is_bookkeeping(const struct redis_command *cmd)
{
    return cmd->run == cmd_q_consumer_advance || cmd->run == cmd_q_origin_settle ||
           cmd->run == cmd_q_origin_lease || cmd->run == cmd_q_invalidate;
}

/* A script is judged by the commands that it calls. MOVE and COPY reach database 0 from any other. */
const struct feed_subscription *subscriptions_refuse(const struct kv_call *c,
                                                     const struct redis_command *cmd)
{
    const struct feed_subscriptions *t = c->machine->subscriptions;

    if (!(cmd->flags & CMD_WRITE) || cmd->flags & CMD_AS_SCRIPT || t->is_committing) return NULL;
    if (is_bookkeeping(cmd)) return NULL;
    if (c->db && cmd->run != cmd_move && cmd->run != cmd_copy) return NULL;
    for (u32 i = 0; i < t->count; i++) {
        struct feed_subscription *s = t->all[i];
        u64 pending = t->images.recorded.bytes.len / t->images.count;
        if (s->refuses_writes && subscription_backlog(s) + pending >= s->backlog_max &&
            writes_into(c, cmd, s))
            return s;
    }
    return NULL;
}

void subscription_reply_full(struct kv_call *c, const struct feed_subscription *s)
{
    resp_errorf(&c->w,
                KV_BACKLOG_IS_FULL " subscription '%.*s' has %llu bytes of changes that its "
                                   "reader has not processed; nothing was done",
                STR_ARG(s->name), (unsigned long long)s->backlog_max);
}

static void wake_readers(struct kv *kv, const struct feed_subscription *s)
{
    struct buf subject = {0};

    if (!feed_wants(kv->feed, FEED_ELEMENTS)) return;
    kv_subject(KV_SUBSCRIPTION, 0, s->name, &subject);
    feed_add(kv->feed, &(struct feed_event){FEED_ELEMENTS, WAKES_ALL, buf_str(&subject)});
    buf_done(&subject);
}

/* A value that pushed itself out of the backlog would do so in each backfill, and could never be
 * mirrored. So the limit grows by the largest entry. */
static void make_room_for_entry(struct feed_subscription *s, const struct feed *recorded, u64 id)
{
    struct feed_event e;
    u64 bytes = 0;

    if (s->records != WATCH_EFFECTS || recorded->bytes.len <= s->backlog_max / 3) return;
    for (struct reader r = reader_of(buf_str(&recorded->bytes)); feed_next(&r, &e);)
        if (e.count == id) bytes += e.subject.len;
    if (bytes > s->backlog_max / 3 && s->backlog_max + bytes > s->log.bytes_max)
        changes_log_set_limits(&s->log, s->backlog_max + bytes, s->log.gone);
}

void subscriptions_take(struct kv_machine *m, const struct kv_prepared *p, u64 hlc)
{
    struct images *images = m->kv->images;
    struct feed_event e;

    if (!images || !images->recorded.count) return;
    for (struct reader r = reader_of(buf_str(&images->recorded.bytes)); feed_next(&r, &e);) {
        if (e.count <= UINT32_MAX) continue; /* a record */
        struct feed_subscription *s = m->subscriptions->all[(u32)e.count];
        if (e.count & IMAGE_BREAKS_BACKFILL)
            s->backfill.is_broken = true;
        else
            effects_follow_copy(&s->backfill, &e);
        subscription_save(s);
    }
    for (u32 i = 0; i < images->count; i++) {
        struct feed_subscription *s = m->subscriptions->all[images->watches[i].id];
        make_room_for_entry(s, &images->recorded, images->watches[i].id);
        if (changes_log_add(&s->log, m->kv, p, hlc, &images->recorded, images->watches[i].id))
            wake_readers(m->kv, s);
    }
    feed_clear(&images->recorded);
    if (images->recorded.bytes.cap > MIB) buf_done(&images->recorded.bytes);
}

/* ---- Blocked readers: Q.FEED FETCH name position ---- */

bool subscriptions_put_subject(const str *argv, u32 argc, struct buf *out)
{
    const struct redis_command *cmd = command_of(&kv_commands, argv, argc);
    struct change_place after = {0};
    struct buf bytes = {0};

    if (!cmd || cmd->run != cmd_q_feed_fetch || argc < 4) return false;
    (void)change_place_parse(argv[3], &after);
    kv_subject(KV_SUBSCRIPTION, 0, argv[2], &bytes);
    buf_append_u32(out, (u32)bytes.len);
    change_place_encode(&after, &bytes);
    put_sized(out, buf_str(&bytes));
    buf_done(&bytes);
    return true;
}

u64 subscriptions_available(const struct kv_machine *m, str subject)
{
    struct reader r = reader_of(subject);

    reader_u16(&r); /* type and database */
    struct feed_subscription *s = subscription_find(m, reader_str(&r, reader_u32(&r)));
    struct change_place after = change_place_decode(&r);
    if (!s) return WAKES_ALL;
    struct change_place end = subscription_pending_end(s);
    return change_place_compare(&end, &after) > 0 ? WAKES_ALL : 0;
}

/* ---- Rows ---- */

struct row_writer {
    struct buf key;
    size_t prefix_len;
    machine_row_fn fn;
    void *context;
};

static void write_row(void *context, str key, str value)
{
    struct row_writer *w = context;

    buf_truncate(&w->key, w->prefix_len);
    buf_append_str(&w->key, key);
    w->fn(w->context, buf_str(&w->key), value);
}

void subscriptions_each(struct kv_machine *m, enum machine_rows which, machine_row_fn fn,
                        void *context)
{
    struct row_writer w = {.fn = fn, .context = context};

    for (u32 i = 0; m->subscriptions && i < m->subscriptions->count; i++) {
        struct feed_subscription *s = m->subscriptions->all[i];
        buf_clear(&w.key);
        buf_append_u8(&w.key, SUBSCRIPTION_ROW_LETTER);
        buf_append_u8(&w.key, (u8)s->name.len);
        buf_append_str(&w.key, s->name);
        w.prefix_len = w.key.len;
        changes_each(&s->log, which, write_row, &w);
    }
    buf_done(&w.key);
}

err subscriptions_restore(struct kv_machine *m, str key, str value)
{
    struct reader r = reader_of(key);

    reader_u8(&r);
    str name = reader_str(&r, reader_u8(&r)), rest = reader_str(&r, reader_left(&r));
    if (r.bad || !rest.len) return ERR_CORRUPT;
    struct feed_subscription *s = find_or_add(m, name);
    bool is_settings = str_equal(rest, SUBSCRIPTION_SETTINGS_KEY);
    bool is_staged = rest.at[0] == SUBSCRIPTION_STAGED_LETTER && changes_piece_is_whole(value);
    bool is_opaque = is_staged || gaps_is_row(rest);
    err e = is_opaque     ? OK
            : is_settings ? subscription_decode(value, s)
                          : changes_log_restore(&s->log, rest, value);
    if (!e && (is_settings || is_opaque)) kept_restore(&s->log.rows, rest, value);
    renew_watches(m);
    return e;
}

u64 subscriptions_digest(struct kv_machine *m)
{
    u64 digest = 0;

    for (u32 i = 0; m->subscriptions && i < m->subscriptions->count; i++) {
        struct feed_subscription *s = m->subscriptions->all[i];
        if (s->is_active)
            digest = hash_mix(hash_mix(digest, hash64(s->name.at, s->name.len)),
                              changes_digest(&s->log));
    }
    return digest;
}

/* ---- Merges ---- */

/* One position cannot describe two unfinished scans. */
static void unite_backfills(struct backfill *left, const struct backfill *right)
{
    if (left->number == right->number && (!left->number || (left->is_done && right->is_done)) &&
        !right->is_broken)
        return;
    left->number = (u32)u64_max(left->number, right->number);
    left->is_broken = true;
}

static void unite(struct kv_machine *left, struct feed_subscription *s, struct kv_machine *right,
                  struct feed_subscription *other)
{
    struct kept staged = {0}, others = {0};
    struct change_place freed = gaps_stored(s);
    struct change_place delivered[] = {gaps_delivered(s), gaps_delivered(other)};

    kept_replace(&staged, &s->log.rows, SUBSCRIPTION_STAGED_LETTER);
    kept_replace(&others, &other->log.rows, SUBSCRIPTION_STAGED_LETTER);
    changes_log_unite(&s->log, left->kv, &other->log, right->kv,
                      (struct change_place[]){s->acknowledged, other->acknowledged});
    kept_unite(&s->log.rows, &staged);
    kept_unite(&s->log.rows, &others);
    if (others.bytes) changes_log_set_limits(&s->log, s->log.bytes_max + others.bytes, s->log.gone);
    kept_done(&staged);
    kept_done(&others);
    gaps_deliver(s, delivered[change_place_compare(&delivered[0], &delivered[1]) > 0]); /* least */
    gaps_store(s, freed);
    gaps_store(s, gaps_stored(other));
    if (change_place_compare(&other->freed, &s->freed) > 0) s->freed = other->freed;
    unite_backfills(&s->backfill, &other->backfill);
    if (change_place_compare(&other->acknowledged, &s->acknowledged) < 0)
        s->acknowledged = other->acknowledged;
    subscription_save(s);
}

/* Raises the limit of a parked subscription, which then has room for the log of `taken`. */
static u64 make_room_for_log(struct feed_subscription *parked, struct feed_subscription *taken)
{
    changes_open(&taken->log);
    changes_log_set_limits(&parked->log, parked->log.bytes_max + changes_log_bytes(&taken->log),
                           parked->log.gone);
    return parked->log.bytes_max;
}

/* Undoes each takeover that only `left` has applied. */
static void park_again(struct kv_machine *left, struct kv_machine *right)
{
    for (u32 i = 0; right->subscriptions && i < right->subscriptions->count; i++) {
        struct feed_subscription *parked = right->subscriptions->all[i];
        struct feed_subscription *taken = subscription_find_taker(left, right, parked);
        if (!taken) continue;
        struct feed_subscription *again = activate(left, parked);
        (void)make_room_for_log(again, taken);
        subscription_take_over(left, again, taken);
    }
}

/* A subscription that one side lacks was being made or removed, and has no reader. It is dropped, and
 * a SUBSCRIBE that is under way is repeated because of the merge. If that SUBSCRIBE takes over a parked
 * subscription, the changes of both sides stay parked. `right` is left as it is. */
void subscriptions_unite(struct kv_machine *left, struct kv_machine *right, u8 apply_ver)
{
    bool keeps_parked = apply_ver >= ENTRY_APPLY_VER_3 && !MUTANT(merge_drops_restored_changes);

    if (keeps_parked) park_again(left, right);
    for (u32 i = 0; left->subscriptions && i < left->subscriptions->count; i++) {
        struct feed_subscription *s = left->subscriptions->all[i];
        struct feed_subscription *other = subscription_find(right, s->name);
        struct feed_subscription *taken = keeps_parked ? subscription_find_taker(right, left, s)
                                                       : NULL;
        if (taken) {
            u64 bytes_max = make_room_for_log(s, taken);
            unite(left, s, right, taken); /* adopts the greater limit, which may be none */
            changes_log_set_limits(&s->log, bytes_max, s->log.gone);
        } else if (s->is_active && other) {
            unite(left, s, right, other);
        } else if (s->is_active) {
            subscription_end(left, s);
        }
    }
}
