/* The subcommands of Q.FEED that manage subscriptions, as one partition answers them. */
#include "base/mutant.h"
#include "model/kv/effects.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/changes_rows.h"
#include "model/kv/redis/restore_subscriptions.h"
#include "model/kv/redis/subscription_commands.h"
#include "model/kv/state.h"
#include "model/txn/prepared.h"
#include "security/auth/prefix.h"

#include <stdlib.h>

#define SETTINGS_BYTES_MAX (16 * KIB) /* of the prefix and the fields */
#define BACKFILL_KEYS      512        /* that one call looks at */
#define BACKFILL_BYTES     (256 * KIB)

static bool is_name(str name)
{
    for (size_t i = 0; i < name.len; i++)
        if (name.at[i] < '!' || name.at[i] > '~') return false;
    return name.len && name.len <= SUBSCRIPTION_NAME_BYTES_MAX;
}

/* False: the error is written. */
static bool may_read(struct kv_call *c, const struct feed_subscription *s, u8 extent)
{
    if (!s || !c->asker ||
        auth_may_see(c->asker, (str){0}, &(struct auth_key){s->prefix, AUTH_READ | extent}))
        return true;
    resp_error(&c->w, "NOPERM this user may not read all keys of the subscription");
    return false;
}

struct feed_subscription *kv_get_subscription(struct kv_call *c)
{
    struct feed_subscription *s = subscription_find(c->machine, c->argv[2]);

    if (s && s->log.gone == SUBSCRIPTION_HAS_LOSS) {
        resp_error(&c->w, "STALE the source has accepted a loss of data that the mirror may have; "
                          "promote the mirror, or link it again with replace=yes");
        return NULL;
    }
    if (s && !subscription_is_parked(s->name)) {
        changes_open(&s->log);
        return s;
    }
    resp_error(&c->w, s ? "NOFEED a restored subscription has to be taken over by Q.FEED SUBSCRIBE "
                          "... FROM"
                        : KV_NO_SUBSCRIPTION);
    return NULL;
}

bool kv_read_position(str text, struct change_place *out, struct resp_writer *w)
{
    *out = (struct change_place){0};
    if (str_equal(text, STR("0")) || change_place_parse(text, out)) return true;
    resp_error(w, "ERR a position is one that the feed has returned, or 0");
    return false;
}

static void reply_position(struct resp_writer *w, struct change_place place)
{
    char text[CHANGE_PLACE_TEXT];

    resp_bulk(w, change_place_print(&place, text));
}

/* ---- SUBSCRIBE name prefix [BACKLOG bytes] [OVERFLOW REFUSE|DROP] [FIELD name]... [FROM name]
 *      [RECORD IMAGES|EFFECTS|KEYS] ---- */

static bool read_records(str word, enum watch_records *out)
{
    *out = str_is_word(word, "effects") ? WATCH_EFFECTS
           : str_is_word(word, "keys")  ? WATCH_KEYS
                                        : WATCH_IMAGES;
    return *out != WATCH_IMAGES || str_is_word(word, "images");
}

static const char *read_settings(const struct kv_call *c, struct feed_subscription *s,
                                 struct buf *fields, str *from)
{
    for (u32 at = 4; at < c->argc; at += 2) {
        str option = c->argv[at], value = at + 1 < c->argc ? c->argv[at + 1] : (str){0};
        i64 bytes;
        if (at + 1 == c->argc) return "ERR syntax error";
        if (str_is_word(option, "backlog")) {
            if (!str_to_bytes(value, &bytes) || bytes < (i64)BACKLOG_BYTES_MIN ||
                bytes > (i64)BACKLOG_BYTES_MAX)
                return "ERR a backlog has 1mb to 1gb";
            s->backlog_max = (u64)bytes;
        } else if (str_is_word(option, "overflow") &&
                   (str_is_word(value, "refuse") || str_is_word(value, "drop"))) {
            s->refuses_writes = str_is_word(value, "refuse");
        } else if (str_is_word(option, "from") && subscription_is_parked(value)) {
            *from = value;
        } else if (str_is_word(option, "field")) {
            buf_append_u32(fields, (u32)value.len);
            buf_append_str(fields, value);
        } else if (!str_is_word(option, "record") || !read_records(value, &s->records)) {
            return "ERR syntax error";
        }
    }
    s->fields = buf_str(fields);
    if (s->records != WATCH_IMAGES && fields->len) return "ERR FIELD needs RECORD IMAGES";
    if (s->records == WATCH_IMAGES && c->machine->kv->is_mirror)
        return "ERR a mirror records no images; subscribe at its source";
    if (!is_name(s->name)) return "ERR a name has 1 to 128 printable characters, and no spaces";
    if (subscription_is_parked(s->name))
        return "ERR only a restore gives names that begin with restored:";
    if (s->prefix.len + fields->len > SETTINGS_BYTES_MAX)
        return "ERR the prefix and the fields have at most 16 KiB";
    return NULL;
}

static const char *subscribe(struct kv_machine *m, const struct feed_subscription *wanted, str from)
{
    struct feed_subscription *s = subscription_find(m, wanted->name),
                             *parked = subscription_find(m, from);

    if (!s) {
        if (from.len && !(parked && subscriptions_record_the_same(parked, wanted)))
            return "NOFEED no restored subscription has this name, prefix and fields";
        s = subscription_begin(m, wanted, parked != NULL);
        if (s && parked) subscription_take_over(m, s, parked);
        return s ? NULL : "ERR a keyspace has at most 64 subscriptions";
    }
    bool is_same = subscriptions_record_the_same(s, wanted) &&
                   s->refuses_writes == wanted->refuses_writes &&
                   s->backlog_max == wanted->backlog_max;
    return is_same ? NULL : "ERR a subscription with this name has other settings";
}

void cmd_q_feed_subscribe(struct kv_call *c)
{
    struct feed_subscription wanted = {.name = c->argv[2],
                                       .prefix = c->argv[3],
                                       .refuses_writes = true,
                                       .backlog_max = BACKLOG_BYTES_DEFAULT};
    struct buf fields = {0};
    str from = STR("");
    const char *error = read_settings(c, &wanted, &fields, &from);

    if (!error) error = subscribe(c->machine, &wanted, from);
    if (error)
        resp_error(&c->w, error);
    else
        kv_reply_ok(c);
    buf_done(&fields);
}

void cmd_q_feed_unsubscribe(struct kv_call *c)
{
    struct feed_subscription *s = subscription_find(c->machine, c->argv[2]);

    if (!may_read(c, s, AUTH_PREFIX)) return;
    if (s) subscription_end(c->machine, s);
    kv_reply_ok(c);
}

/* ---- Progress ---- */

/* DELIVERED previous next. False: the error is written. */
static bool deliver(struct kv_call *c, struct feed_subscription *s)
{
    struct change_place stored = gaps_delivered(s), previous, next;

    if (c->argc != 7 || !str_is_word(c->argv[4], "delivered")) {
        command_reply_arity(&c->w, c->command);
        return false;
    }
    if (!kv_read_position(c->argv[5], &previous, &c->w) ||
        !kv_read_position(c->argv[6], &next, &c->w))
        return false;
    if (change_place_compare(&stored, &previous) < 0 && !MUTANT(link_misses_source_rollback)) {
        resp_error(&c->w, KV_IS_ROLLED_BACK);
        return false;
    }
    gaps_deliver(s, next);
    return true;
}

void cmd_q_feed_ack(struct kv_call *c)
{
    struct feed_subscription *s = kv_get_subscription(c);
    struct change_place place;

    if (!s || !may_read(c, s, AUTH_PREFIX) || !kv_read_position(c->argv[3], &place, &c->w)) return;
    if (c->argc > 4 && !deliver(c, s)) return;
    struct change_place end = changes_end_place(&s->log, c->machine->kv);
    if (change_place_compare(&place, &end) > 0) place = end;
    gaps_note_acknowledgement(c, s, place);
    subscription_acknowledge(s, place);
    kv_reply_ok(c);
}

/* Only the barrier that begins a Q.FEED FETCH has rights. That fetch then checks each key. */
void cmd_q_feed_barrier(struct kv_call *c)
{
    if (!may_read(c, subscription_find(c->machine, c->argv[2]), AUTH_PART_OF_PREFIX)) return;
    struct feed_subscription *s = kv_get_subscription(c);

    if (s) reply_position(&c->w, subscription_pending_end(s));
}

static void reply_subscription(struct resp_writer *w, struct feed_subscription *s)
{
    resp_array(w, 5);
    resp_bulk(w, s->name);
    resp_bulk(w, s->prefix);
    resp_bulk_text(w, s->refuses_writes ? "refuse" : "drop");
    resp_integer(w, (i64)s->backlog_max);
    resp_integer(w, (i64)subscription_backlog(s));
}

bool kv_take_listed_subscription(str *rows, struct listed_subscription *out)
{
    str rest, whole, overflow;
    i64 number;

    if (!rows->len || !resp_take_number(*rows, '*', &number, &rest)) return false;
    out->row = str_from(rows->at, resp_value_length(*rows));
    *rows = str_from(rows->at + out->row.len, rows->len - out->row.len);
    return out->row.len && resp_take_bulk(&rest, &whole, &out->name) &&
           resp_take_bulk(&rest, &whole, &out->prefix) &&
           resp_take_bulk(&rest, &whole, &overflow) &&
           resp_take_number(rest, ':', &number, &rest) &&
           resp_take_number(rest, ':', &out->backlog, &rest);
}

void cmd_q_feed_subscriptions(struct kv_call *c)
{
    const struct images *images = c->machine->kv->images;

    resp_array(&c->w, images ? images->count : 0);
    for (u32 i = 0; images && i < images->count; i++)
        reply_subscription(&c->w, c->machine->subscriptions->all[images->watches[i].id]);
}

/* ---- BACKFILL name number [RESTART] ---- */

struct found_key {
    u64 position;
    str key; /* owned */
};

struct chunk {
    const struct kv *kv;
    const struct feed_subscription *subscription;
    struct found_key *keys;
    u32 count, cap;
    bool is_last;
    u64 next_position;
    struct buf next_key;
};

static int compare_keys(const void *left, const void *right)
{
    const struct found_key *a = left, *b = right;

    if (a->position != b->position) return a->position < b->position ? -1 : 1;
    return str_compare(a->key, b->key);
}

static bool collect_key(void *context, str key, str value)
{
    struct chunk *chunk = context;
    const struct backfill *b = &chunk->subscription->backfill;

    (void)value;
    if (!str_begins(key, chunk->subscription->prefix)) return true;
    struct found_key found = {backfill_position(chunk->kv, key), key};
    if (compare_keys(&found, &(struct found_key){b->position, buf_str(&b->key)}) < 0) return true;
    chunk->keys = mem_grow(chunk->keys, chunk->count, &chunk->cap, sizeof *chunk->keys);
    chunk->keys[chunk->count++] = (struct found_key){found.position, str_copy(key)};
    return true;
}

static str later(str a, str b) { return str_compare(a, b) < 0 ? b : a; }

static err scan_key_range(struct chunk *chunk)
{
    const struct span *span = kv_span(chunk->kv);
    str prefix = chunk->subscription->prefix;
    str from = later(later(prefix, span->from), buf_str(&chunk->subscription->backfill.key));
    bool has_more = false;
    err e = OK;

    if (!span->to.len || str_compare(from, span->to) < 0)
        e = kv_scan_range(chunk->kv, 0, from, span->to, BACKFILL_KEYS | STORE_EXACT, collect_key,
                          chunk, &chunk->next_key, &has_more);
    chunk->is_last = !has_more || !str_begins(buf_str(&chunk->next_key), prefix);
    return e;
}

static err scan_chunk(struct chunk *chunk)
{
    if (kv_span(chunk->kv)->by_key) return scan_key_range(chunk);
    err e = kv_scan_db(chunk->kv, 0, chunk->subscription->backfill.position,
                       BACKFILL_KEYS | STORE_EXACT, collect_key, chunk, &chunk->next_position);
    chunk->is_last = !chunk->next_position;
    if (chunk->count) qsort(chunk->keys, chunk->count, sizeof *chunk->keys, compare_keys);
    return e;
}

static void move_to(struct backfill *b, u64 position, str key)
{
    if (position == b->position && str_equal(key, buf_str(&b->key))) return;
    b->position = position;
    buf_clear(&b->key);
    buf_append_str(&b->key, key);
    b->entry = (struct stream_id){0};
    b->is_copying = false;
}

/* The scan stops before a key that a prepared transaction writes. That transaction's change may get an
 * earlier position than this entry, and would then precede the key's old value. */
static bool record_keys(struct kv_call *c, struct feed_subscription *s, const struct chunk *chunk)
{
    struct kv *kv = c->machine->kv;
    const struct image_watch *watch = kv->images->watches;

    while (watch->backfill != &s->backfill) watch++;
    for (u32 i = 0; i < chunk->count; i++) {
        str key = chunk->keys[i].key;
        move_to(&s->backfill, chunk->keys[i].position, key);
        if (kv->images->recorded.bytes.len >= BACKFILL_BYTES) return false;
        if (kv_lock_holder(kv->txns, key, false) && !MUTANT(backfill_passes_locked_key))
            return false;
        if (s->records == WATCH_EFFECTS
                ? !effects_backfill_key(c->view, watch, key, &s->backfill)
                : !images_backfill_key(c->view, watch, key, s->backlog_max / 2, &s->backfill.entry))
            return false;
    }
    return true;
}

static void backfill_chunk(struct kv_call *c, struct feed_subscription *s)
{
    struct chunk chunk = {.kv = c->machine->kv, .subscription = s};
    err e = scan_chunk(&chunk);

    if (e) c->view->failed = e;
    if (!e && record_keys(c, s, &chunk)) {
        move_to(&s->backfill, chunk.next_position, buf_str(&chunk.next_key));
        s->backfill.entry = (struct stream_id){0};
        s->backfill.is_done = chunk.is_last;
    }
    subscription_save(s);
    for (u32 i = 0; i < chunk.count; i++) str_free(&chunk.keys[i].key);
    mem_free(chunk.keys);
    buf_done(&chunk.next_key);
}

static void begin_backfill(struct kv_call *c, struct feed_subscription *s, u32 number,
                           bool restarts)
{
    buf_done(&s->backfill.key);
    s->backfill = (struct backfill){.number = number, .is_done = s->records == WATCH_KEYS};
    if (restarts) {
        struct change_place end = changes_end_place(&s->log, c->machine->kv);
        gaps_note_restart(c, s, end);
        subscription_acknowledge(s, end);
        changes_log_set_limits(&s->log, s->log.bytes_max, 0);
    }
    subscription_save(s);
}

void cmd_q_feed_backfill(struct kv_call *c)
{
    struct feed_subscription *s = kv_get_subscription(c);
    bool restarts = c->argc == 5 && str_is_word(c->argv[4], "restart");
    i64 number;

    if (!s || !may_read(c, s, AUTH_PREFIX) || !kv_get_i64(c, c->argv[3], &number)) return;
    if (number < 1 || number > UINT32_MAX || c->argc != 4u + restarts) {
        kv_reply_syntax_error(c);
        return;
    }
    const struct backfill *b = &s->backfill;
    bool begins = number > b->number;
    if (begins) begin_backfill(c, s, (u32)number, restarts);
    if (number < b->number || b->is_broken) {
        resp_integer(&c->w, BACKFILL_BROKEN);
        return;
    }
    /* A restart has acknowledged the position of this very entry. */
    if (!(begins && restarts) && !b->is_done && subscription_backlog(s) < 2 * BACKFILL_BYTES)
        backfill_chunk(c, s);
    resp_integer(&c->w, b->is_done ? BACKFILL_DONE : BACKFILL_UNFINISHED);
}
