/* See restore_subscriptions.h. The restored entries of all old partitions arrive in no order, so they
 * wait in staging rows until the subscription is taken over.
 *
 * The clocks of the new partitions may be behind the backup's. So each position of the backup raises
 * the floor of the log: a consumer would skip a new change that is placed before its cursor. */
#include "model/kv/redis/restore_subscriptions.h"

#include "base/hash.h"
#include "base/mutant.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/changes_rows.h"
#include "model/kv/redis/subscription_gaps.h"
#include "model/kv/redis/cursors.h"
#include "model/kv/redis/restore_rows.h"
#include "model/kv/state.h"

#include <stdlib.h>

#define REQUEST_BYTES (256 * KIB)

enum { PIECE_FMT = 1, STAGED_KEY_BYTES = 10, HEAD_FLOOR_AT = 17 };

struct row_name {
    str subscription, row;
};

static bool read_row_name(str key, struct row_name *out)
{
    struct reader r = reader_of(key);

    if (reader_u8(&r) != SUBSCRIPTION_ROW_LETTER) return false;
    out->subscription = reader_str(&r, reader_u8(&r));
    out->row = reader_str(&r, reader_left(&r));
    return !r.bad && out->row.len;
}

static bool is_piece(const struct row_name *name) { return name->row.len > 1; }

static str entries_of(str piece) { return str_from(piece.at + 1, piece.len - 1); }

/* A backup leaves the freed and the delivered position out, because a restore may reset the reader. */
bool is_row_of_feed_state(str key)
{
    struct row_name name;

    if (read_row_name(key, &name) && gaps_is_row(name.row)) return false;
    return key.len && (key.at[0] == SUBSCRIPTION_ROW_LETTER || key.at[0] == CURSOR_ROW_LETTER);
}

/* ---- The sender ---- */

static bool send_row(struct restore_sink *sink, str key, str value)
{
    const str words[] = {STR("Q.CONSUMER"), STR("RESTORE"), key, value};

    return restore_send_words(sink, 0, words, ARRAY_LEN(words));
}

/* An entry may be larger than a request, so it is cut between two changes. */
static bool send_entry(struct restore_sink *sink, str key, const struct changes_entry *e,
                       struct buf *piece)
{
    struct reader r = reader_of(e->changes);
    struct change_place place = e->first;
    struct change x;
    bool ok = true;

    while (ok && reader_left(&r) && !r.bad) {
        const u8 *from = r.at;
        u32 count = 0;
        while ((size_t)(r.at - from) < REQUEST_BYTES && changes_next(&r, &x)) count++;
        if (!piece->len) buf_append_u8(piece, PIECE_FMT);
        change_place_encode(&place, piece);
        buf_append_u32(piece, count);
        buf_append_u32(piece, (u32)(r.at - from));
        buf_append(piece, from, (size_t)(r.at - from));
        place.nth += count;
        if (piece->len < REQUEST_BYTES) continue;
        ok = send_row(sink, key, buf_str(piece));
        buf_clear(piece);
    }
    return ok && !r.bad;
}

/* The backup's timestamp bounds the cursors, which lie in other keyspaces. */
static bool send_log_head(struct restore_sink *sink, const struct backup_row *row)
{
    struct buf head = {0};

    buf_append_str(&head, row->value);
    u8 *floor = buf_bytes(&head) + HEAD_FLOOR_AT;
    put_u64(floor, u64_max(get_u64(floor), sink->stamp));
    bool ok = send_row(sink, row->key, buf_str(&head)) && sink->flush(sink, NULL);
    buf_done(&head);
    return ok;
}

/* The pieces of a subscription follow its settings, so these are acknowledged first. */
bool restore_feed_state(struct restore_sink *sink, const struct backup_row *row)
{
    struct row_name name;
    struct changes_entry e;
    struct buf piece = {0};
    bool ok = true;

    bool has_name = read_row_name(row->key, &name);
    if (has_name && str_equal(name.row, STR("c")) && row->value.len >= HEAD_FLOOR_AT + 8)
        return send_log_head(sink, row);
    if (!has_name || !is_piece(&name) || !row->value.len)
        return send_row(sink, row->key, row->value) && sink->flush(sink, NULL);
    if (MUTANT(restore_omits_backlog)) return true;
    struct reader r = reader_of(entries_of(row->value));
    while (ok && changes_next_entry(&r, &e)) ok = send_entry(sink, row->key, &e, &piece);
    ok = ok && !r.bad && (!piece.len || send_row(sink, row->key, buf_str(&piece)));
    buf_done(&piece);
    return ok;
}

/* ---- Q.CONSUMER RESTORE key value ---- */

static str parked_name(str name, struct buf *out)
{
    if (str_begins(name, STR(SUBSCRIPTION_CONSUMER_PREFIX))) {
        const u8 *token = (const u8 *)memrchr(name.at, ':', name.len) + 1;
        name = str_from(token, (size_t)(name.at + name.len - token));
    }
    if (!subscription_is_parked(name)) buf_append_text(out, SUBSCRIPTION_RESTORED_PREFIX);
    buf_append_str(out, name);
    return buf_str(out);
}

/* A view's subscription is left out, because a restored view is rebuilt. So is that of a link, which
 * refuses a restored source. */
static bool is_not_restored(const struct row_name *name, const struct feed_subscription *s)
{
    bool is_of_view = str_begins(name->subscription, STR(SUBSCRIPTION_CONSUMER_PREFIX)) &&
                      !s->refuses_writes;

    return is_of_view || s->records != WATCH_IMAGES;
}

static bool restore_settings(struct kv_machine *m, const struct row_name *name, str parked, str row)
{
    struct feed_subscription old = {0}, *s = subscription_find(m, parked);
    bool is_valid = !subscription_decode(row, &old) && parked.len <= UINT8_MAX;
    bool is_left_out = is_not_restored(name, &old);

    old.name = parked;
    old.refuses_writes = false;
    if (is_valid && !is_left_out && !s && (is_valid = (s = subscription_begin(m, &old, false))))
        s->backfill.number = old.backfill.number;
    if (is_valid && s) {
        changes_log_raise_floor(&s->log, old.acknowledged.hlc);
        if (change_place_compare(&old.acknowledged, &s->acknowledged) < 0)
            s->acknowledged = old.acknowledged;
        s->backfill.is_broken |= old.backfill.number != s->backfill.number ||
                                 (old.backfill.number && !old.backfill.is_done);
        s->backfill.is_done = s->backfill.number;
        subscription_save(s);
    }
    subscription_forget_settings(&old);
    return is_valid;
}

static bool has_own_change(const struct kv *kv, const struct changes_entry *e)
{
    struct reader r = reader_of(e->changes);
    struct change x;

    while (changes_next(&r, &x))
        if (!x.key.len || kv_has_key(kv, x.key)) return true;
    return false;
}

/* The row's key is a hash of its value, so a repeated request changes nothing. */
static bool stage_piece(const struct kv *kv, struct feed_subscription *s, str piece)
{
    u8 key[STAGED_KEY_BYTES] = {SUBSCRIPTION_STAGED_LETTER};
    struct buf own = {0};
    struct changes_entry e;
    str old;

    if (!changes_piece_is_whole(piece)) return false;
    buf_append_u8(&own, PIECE_FMT);
    for (struct reader r = reader_of(entries_of(piece)); changes_next_entry(&r, &e);) {
        changes_log_raise_floor(&s->log, e.first.hlc);
        if (has_own_change(kv, &e)) buf_append_str(&own, e.all);
    }
    put_u64(key + 2, hash64(buf_bytes(&own), own.len));
    if (own.len > 1 && !kept_find(&s->log.rows, str_from(key, sizeof key), &old)) {
        kept_put(&s->log.rows, str_from(key, sizeof key), buf_str(&own));
        changes_log_set_limits(&s->log, s->log.bytes_max + own.len, s->log.gone);
    }
    buf_done(&own);
    return true;
}

static bool restore_log_head(struct feed_subscription *s, str key, str head)
{
    struct changes old = {0};
    bool is_valid = !changes_log_restore(&old, key, head);

    changes_log_set_limits(&s->log, s->log.bytes_max, u64_max(s->log.gone, old.gone));
    if (!MUTANT(restore_ignores_backup_time)) changes_log_raise_floor(&s->log, old.floor);
    changes_done(&old);
    return is_valid;
}

static bool restore_subscription_row(struct kv_machine *m, str key, str value)
{
    struct row_name name;
    struct buf parked = {0};
    bool is_valid = read_row_name(key, &name);
    struct feed_subscription *s =
        is_valid ? subscription_find(m, parked_name(name.subscription, &parked)) : NULL;

    if (is_valid && str_equal(name.row, SUBSCRIPTION_SETTINGS_KEY))
        is_valid = restore_settings(m, &name, buf_str(&parked), value);
    else if (s)
        is_valid = is_piece(&name) ? stage_piece(m->kv, s, value)
                                   : restore_log_head(s, name.row, value);
    buf_done(&parked);
    return is_valid;
}

void cmd_q_consumer_restore(struct kv_call *c)
{
    str key = c->argv[2], value = c->argv[3];

    if (key.len && key.at[0] == CURSOR_ROW_LETTER
            ? cursor_take_from_backup(c->machine, key, value)
            : restore_subscription_row(c->machine, key, value))
        kv_reply_ok(c);
    else
        resp_error(&c->w,
                   "ERR a subscription of the backup is damaged, or the keyspace has too many");
}

/* ---- Contents ---- */

static bool put_subscription(struct feed_contents *c, const struct row_name *name, str row)
{
    struct feed_subscription s = {0};
    struct buf value = {0};
    bool is_valid = !subscription_decode(row, &s);

    buf_clear(&c->parked);
    if (is_valid && !is_not_restored(name, &s)) {
        buf_append_u64(&value, s.acknowledged.hlc);
        buf_append_str(&value, s.prefix);
        buf_append_str(&value, s.fields);
        c->put(c->context, parked_name(name->subscription, &c->parked), ~s.acknowledged.hlc,
               buf_str(&value));
    }
    buf_done(&value);
    subscription_forget_settings(&s);
    return is_valid;
}

/* `name` begins with that of the subscription. */
static void put_changes(const struct feed_contents *c, str piece, struct buf *name)
{
    struct changes_entry e;
    struct change x;

    for (struct reader entries = reader_of(entries_of(piece)); changes_next_entry(&entries, &e);) {
        struct reader r = reader_of(e.changes);
        for (const u8 *from = r.at; changes_next(&r, &x); from = r.at, e.first.nth++) {
            buf_truncate(name, c->parked.len);
            change_place_encode(&e.first, name);
            c->put(c->context, buf_str(name), 0, str_from(from, (size_t)(r.at - from)));
        }
    }
}

bool feed_contents_add(struct feed_contents *c, str key, str value)
{
    struct row_name name;
    struct buf parked = {0};

    if (key.len && key.at[0] == CURSOR_ROW_LETTER) {
        struct reader r = reader_of(value);
        reader_u8(&r);
        u64 version = reader_u64(&r);
        if (reader_left(&r)) c->put(c->context, key, version, value);
        return !r.bad;
    }
    if (!read_row_name(key, &name)) return false;
    if (str_equal(name.row, SUBSCRIPTION_SETTINGS_KEY)) return put_subscription(c, &name, value);
    if (!is_piece(&name)) return true;
    if (!changes_piece_is_whole(value)) return false;
    if (str_equal(parked_name(name.subscription, &parked), buf_str(&c->parked)))
        put_changes(c, value, &parked);
    buf_done(&parked);
    return true;
}

/* ---- Taking over ---- */

struct entries {
    struct changes_entry *at;
    u32 count, cap;
};

static void collect_entries(struct entries *all, str entries)
{
    struct changes_entry e;

    for (struct reader r = reader_of(entries); changes_next_entry(&r, &e);) {
        all->at = mem_grow(all->at, all->count, &all->cap, sizeof *all->at);
        all->at[all->count++] = e;
    }
}

static int compare_entries(const void *left, const void *right)
{
    const struct changes_entry *a = left, *b = right;
    int order = change_place_compare(&a->first, &b->first);

    return order ? order : str_compare(a->all, b->all);
}

void subscription_take_over(struct kv_machine *m, struct feed_subscription *s,
                            struct feed_subscription *parked)
{
    static const u8 letter = SUBSCRIPTION_STAGED_LETTER;
    struct entries all = {0};
    str key, value;
    u64 first;

    changes_open(&parked->log);
    for (u32 at = 0; kept_next(&parked->log.rows, &at, str_from(&letter, 1), &key, &value);)
        collect_entries(&all, entries_of(value));
    for (u32 at = 0; changes_next_piece(&parked->log, &at, &first, &value);)
        collect_entries(&all, value);
    if (all.count) qsort(all.at, all.count, sizeof *all.at, compare_entries);
    changes_log_set_limits(&s->log, s->log.bytes_max, parked->log.gone);
    changes_log_raise_floor(&s->log, parked->log.floor);
    for (u32 i = 0; i < all.count; i++) /* both halves of a split had the older ones */
        if (!i || change_place_compare(&all.at[i].first, &all.at[i - 1].first))
            changes_log_append(&s->log, &all.at[i]);
    mem_free(all.at);
    s->acknowledged = parked->acknowledged;
    s->backfill = (struct backfill){.number = parked->backfill.number,
                                    .is_done = parked->backfill.is_done,
                                    .is_broken = parked->backfill.is_broken};
    subscription_save(s);
    subscription_end(m, parked);
}

/* A reader may continue under any name. It must record the same, and mostly has its old name. */
struct feed_subscription *subscription_find_taker(const struct kv_machine *m,
                                                  const struct kv_machine *neighbour,
                                                  const struct feed_subscription *parked)
{
    struct feed_subscription *renamed = NULL, *named = NULL;
    struct buf name = {0};

    if (!parked->is_active || !subscription_is_parked(parked->name) ||
        subscription_find(m, parked->name))
        return NULL;
    for (u32 i = 0; m->subscriptions && i < m->subscriptions->count; i++) {
        struct feed_subscription *s = m->subscriptions->all[i];
        if (!s->is_active || subscription_is_parked(s->name) ||
            subscription_find(neighbour, s->name) || !subscriptions_record_the_same(s, parked))
            continue;
        buf_clear(&name);
        if (str_equal(parked_name(s->name, &name), parked->name))
            named = s;
        else if (!subscription_find(neighbour, buf_str(&name)))
            renamed = s;
    }
    buf_done(&name);
    return named ? named : renamed;
}
