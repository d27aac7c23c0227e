/* See origins.h. This file has Q.INVALIDATE, the settings, and the commands of a load. */
#include "model/kv/redis/origins.h"

#include "base/mutant.h"
#include "model/document/document.h"
#include "model/kv/hash.h"
#include "model/kv/redis/origin_commands.h"
#include "model/kv/redis/origin_base.h"
#include "wire/resp/error_texts.h"

#include <stdio.h>

#define SETTINGS_KEY   STR("o")
#define FAILURE_TTL_US 250000 /* long enough for the other nodes' next poll */
#define LEASE_MS_MAX   ((i64)2 * 3600 * 1000)

bool origin_parse_u64(str text, u64 *out)
{
    *out = 0;
    for (size_t i = 0; i < text.len; i++) {
        u64 digit = (u64)text.at[i] - '0';
        if (digit > 9 || *out > (UINT64_MAX - digit) / 10) return false;
        *out = *out * 10 + digit;
    }
    return text.len;
}

bool origin_is_attached(struct kv_call *c)
{
    if (!c->machine->kv->origin) resp_error(&c->w, RESP_TEXT_NO_ORIGIN);
    return c->machine->kv->origin;
}

void origin_reply_state(struct kv_call *c, enum origin_state state, str error)
{
    resp_array(&c->w, 2);
    resp_integer(&c->w, state);
    resp_bulk(&c->w, error);
}

/* ---- Settings. The row outlives a dropped origin, so that older settings stay out ---- */

static u64 stored_epoch(const struct kv_machine *m)
{
    struct origin_settings s;
    str row;

    return kept_find(&m->kept, SETTINGS_KEY, &row) && origin_settings_decode(row, &s) ? s.epoch : 0;
}

err origin_restore(struct kv_machine *m, str key, str value)
{
    struct origin_settings s;

    bool has_settings = str_equal(key, SETTINGS_KEY) && origin_settings_decode(value, &s);
    if (!has_settings && !origin_is_loss_row(key, value)) return ERR_UNSUPPORTED;
    kept_restore(&m->kept, key, value);
    if (has_settings) origin_attach(m->kv, &s);
    return OK;
}

void origin_unite(struct kv_machine *left, const struct kv_machine *right)
{
    struct origin_settings s;
    str row;

    if (!kept_find(&right->kept, SETTINGS_KEY, &row) || !origin_settings_decode(row, &s) ||
        s.epoch <= stored_epoch(left))
        return;
    kept_put(&left->kept, SETTINGS_KEY, row);
    origin_attach(left->kv, &s);
}

void cmd_q_origin_configure(struct kv_call *c)
{
    struct origin_settings s;

    if (!origin_settings_decode(c->argv[2], &s)) {
        kv_reply_syntax_error(c);
        return;
    }
    u64 stored = stored_epoch(c->machine);
    if (s.epoch > stored && !s.type) {
        if (!view_settle(c->view)) return;
        kv_reads_forget(c->machine);
        /* Without their link, nothing would invalidate the keys of another cluster. */
        const struct kv_origin *old = c->machine->kv->origin;
        u8 first = old && old->settings.type == ORIGIN_TYPE_LINKED ? 0 : ORIGIN_DB_ENTRIES;
        if (!view_flush(c->view, first, KV_DATABASES - first)) {
            resp_error(&c->w, "ERR this partition has used up its ids for emptied databases");
            return;
        }
    }
    if (s.epoch >= stored) {
        kept_put(&c->machine->kept, SETTINGS_KEY, c->argv[2]);
        origin_attach(c->machine->kv, &s);
    }
    kv_reply_ok(c);
}

/* ---- Q.INVALIDATE key... ---- */

/* The origin may have changed after it took a pending write, so that key goes once it is confirmed. */
static bool invalidate(struct view *v, str key)
{
    struct origin_pending pending;
    struct kv_row row;

    if (origin_find_pending(v, key, &pending)) {
        pending.is_invalidated = true;
        origin_put_pending(v, key, &pending);
        return false;
    }
    str text;
    if (!MUTANT(invalidation_keeps_lease) || origin_find_entry(v, key, &text) != ORIGIN_ENTRY_LEASE)
        origin_remove_row(v, ORIGIN_DB_ENTRIES, key);
    if (!view_find(v, 0, key, &row)) return false;
    view_remove(v, 0, key, &row);
    return true;
}

void cmd_q_invalidate(struct kv_call *c)
{
    i64 count = 0;

    if (!origin_is_attached(c)) return;
    for (u32 at = 1; at < c->argc; at++)
        if (origin_has_key(c->machine->kv->origin, c->db, c->argv[at]))
            count += invalidate(c->view, c->argv[at]);
    resp_integer(&c->w, count);
}

/* ---- STATE key, LEASE key token milliseconds MISS|REFRESH ---- */

static enum origin_state state_of(struct view *v, str key, bool refreshes, str *text)
{
    struct origin_pending pending;
    struct kv_row row;

    *text = STR("");
    if (!origin_has_key(v->kv->origin, 0, key) ||
        !origin_is_valid_key(&v->kv->origin->settings, key))
        return ORIGIN_READY;
    bool exists = view_find(v, 0, key, &row);
    bool is_due = exists && origin_is_due_for_refresh(v, &row.head);
    if (origin_find_pending(v, key, &pending)) {
        bool holds = v->kv->origin->settings.write_mode == ORIGIN_WRITE_THROUGH ||
                     origin_is_restored_series(&v->kv->origin->settings, &pending);
        return holds || !(exists || pending.is_delete) ? ORIGIN_UNCONFIRMED : ORIGIN_READY;
    }
    if (exists && !(refreshes && is_due)) return ORIGIN_READY;
    switch (origin_find_entry(v, key, text)) {
    case ORIGIN_ENTRY_LEASE: return ORIGIN_LOADING;
    case ORIGIN_ENTRY_FAILED: return ORIGIN_FAILED;
    case ORIGIN_ENTRY_ABSENT: return ORIGIN_READY;
    default: return ORIGIN_MISSING;
    }
}

void cmd_q_origin_state(struct kv_call *c)
{
    str text = STR("");
    enum origin_state state = c->machine->kv->origin ? state_of(c->view, c->argv[2], false, &text)
                                                     : ORIGIN_READY;

    origin_reply_state(c, state, state == ORIGIN_FAILED ? text : STR(""));
}

void cmd_q_origin_lease(struct kv_call *c)
{
    str key = c->argv[2], token = c->argv[3], text;
    i64 ms;

    if (!origin_is_attached(c) || !kv_get_i64(c, c->argv[4], &ms)) return;
    if (ms < 1 || ms > LEASE_MS_MAX) {
        kv_reply_syntax_error(c);
        return;
    }
    enum origin_state state = state_of(c->view, key, str_is_word(c->argv[5], "refresh"), &text);
    if (state == ORIGIN_LOADING && MUTANT(lease_granted_to_all)) state = ORIGIN_MISSING;
    if (state == ORIGIN_MISSING || (state == ORIGIN_LOADING && str_equal(text, token))) {
        origin_put_entry(c->view, key, ORIGIN_ENTRY_LEASE, token, (u64)ms * 1000);
        state = ORIGIN_LEASED;
    }
    origin_reply_state(c, state, state == ORIGIN_FAILED ? text : STR(""));
}

/* ---- FILL key token FOUND|ABSENT|FAILED value ---- */

/* A string gives its bytes, null no field, and any other value its JSON text. */
static err add_members(struct value *x, str object)
{
    struct doc_items items = doc_items_of(object);
    struct buf name = {0}, text = {0};
    struct doc_item item;
    bool created;
    err e = OK;

    while (!e && doc_next_item(&items, &item)) {
        enum doc_type type = doc_type_of(item.value);
        if (type == DOC_NULL) continue;
        buf_clear(&name);
        buf_clear(&text);
        doc_unescape(item.name, &name);
        if (type == DOC_STRING) doc_unescape(doc_inside(item.value), &text);
        e = hash_set(x, name.len ? buf_str(&name) : STR(""),
                     type != DOC_STRING ? item.value
                     : text.len         ? buf_str(&text)
                                        : STR(""),
                     HASH_FORGET_TIME, &created);
    }
    buf_done(&name);
    buf_done(&text);
    return e;
}

static bool fill_hash(struct kv_call *c, str key, str object, u64 expire_us)
{
    struct value x;

    if (!kv_clear_key(c, key) || !kv_open(c, key, HEAD_TYPE_HASH, &x)) return false;
    err e = add_members(&x, object);
    x.head.expire_us = expire_us;
    if (!e && x.head.count) e = value_save(&x);
    value_close(&x);
    return kv_ok(c, e);
}

/* False: return at once. */
static bool fill_from_dump(struct kv_call *c, str key, str value)
{
    struct reader r = reader_of(value);
    struct buf reply = {0};
    char expire_ms[24];

    (void)snprintf(expire_ms, sizeof expire_ms, "%llu", (unsigned long long)reader_u64(&r));
    const str words[] = {STR("restore"),    key,
                         str_of(expire_ms), reader_str(&r, reader_left(&r)),
                         STR("replace"),    STR("absttl")};
    struct kv_call restore = *c;
    restore.argv = words;
    restore.argc = ARRAY_LEN(words);
    restore.w.out = &reply;
    cmd_restore(&restore);
    bool is_filled = str_begins(buf_str(&reply), STR("+"));
    if (!is_filled) buf_append_str(c->w.out, buf_str(&reply));
    buf_done(&reply);
    return is_filled;
}

/* The node has made the text of a hash or a document canonical. False: return at once. */
static bool fill(struct kv_call *c, str key, str value)
{
    struct view *v = c->view;
    struct kv_head head = {.type = v->kv->origin->settings.type,
                           .expire_us = origin_bound_expiry(v, 0)};
    struct kv_row old;

    if (head.type == ORIGIN_TYPE_LINKED) return fill_from_dump(c, key, value);
    if (head.type == HEAD_TYPE_HASH) return fill_hash(c, key, value, head.expire_us);
    if (head.type == HEAD_TYPE_STRING) head.flags = head_flags_of(value);
    bool found = view_find(v, 0, key, &old);
    if (!v->failed) view_put_value(v, 0, key, found ? &old : NULL, &head, value, (str){0});
    return !v->failed;
}

void cmd_q_origin_fill(struct kv_call *c)
{
    struct view *v = c->view;
    str key = c->argv[2], outcome = c->argv[4], value = c->argv[5], token;
    struct kv_row row;

    if (!origin_is_attached(c)) return;
    bool has_lease = origin_find_entry(v, key, &token) == ORIGIN_ENTRY_LEASE &&
                     str_equal(token, c->argv[3]);
    if (!has_lease && !MUTANT(fill_ignores_lease)) {
        resp_integer(&c->w, 0);
        return;
    }
    if (str_is_word(outcome, "failed") && !MUTANT(failed_load_reads_as_nil)) {
        value.len = size_min(value.len, ORIGIN_ERROR_BYTES_MAX);
        origin_put_entry(v, key, ORIGIN_ENTRY_FAILED, value, FAILURE_TTL_US);
    } else if (!(str_is_word(outcome, "found") ? fill(c, key, value) : kv_clear_key(c, key))) {
        return;
    } else if (view_find(v, 0, key, &row)) {
        origin_remove_row(v, ORIGIN_DB_ENTRIES, key);
    } else {
        origin_put_entry(v, key, ORIGIN_ENTRY_ABSENT, STR(""), v->kv->origin->settings.miss_ttl_us);
    }
    resp_integer(&c->w, 1);
}
