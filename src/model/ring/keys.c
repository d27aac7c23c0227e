/* Commands on keys of any type, and on all of them. */
#include "model/ring/ttl.h"

#include "base/bytes.h"
#include "base/meter.h"
#include "model/kv/redis/command.h"
#include "model/ring/listings.h"

void ring_del(struct ring_call *c)
{
    i64 count = 0;

    for (u32 i = 1; i < c->argc && !c->failed; i++) {
        struct ring_key k;
        ring_open(c, c->argv[i], &k);
        count += k.type != 0;
        if (k.had_type) ring_remove(c, buf_str(&k.prefix));
        ring_key_close(c, &k);
    }
    resp_integer(&c->w, count);
}

/* ---- ends ---- */

/* Its clock may be behind that of who wrote the string. */
static u64 no_earlier_than_string(struct ring_call *c, str prefix)
{
    struct ring_element e;

    ring_load(c, prefix, RING_STRING, STR(""), &e);
    u64 hlc = u64_max(c->entry->hlc, ring_written_at(&e.leaf));
    ring_element_done(&e);
    return hlc;
}

void ring_set_end(struct ring_call *c, struct ring_key *k, u64 end_us)
{
    struct ring_element about;
    u8 value[8];

    if (!end_us && !k->end_us && !k->has_deadline) return;
    if (c->ring->has_generations) {
        ttl_set(c, k, end_us ? end_us : TTL_NEVER);
        return;
    }
    put_u64(value, end_us ? end_us : UINT64_MAX);
    ring_load(c, buf_str(&k->prefix), RING_ABOUT, STR(""), &about);
    struct dot dot = ring_next_dot(c->ring);
    leaf_remove(&about.leaf, dot);
    leaf_write(&about.leaf, dot, no_earlier_than_string(c, buf_str(&k->prefix)),
               str_from(value, sizeof value));
    ring_change(c, &about, dot);
    ring_element_done(&about);
}

void ring_keep_end(struct ring_call *c, struct ring_key *k)
{
    if (k->type && k->end_us) ring_set_end(c, k, k->end_us);
}

void ring_refuse_end(struct ring_call *c)
{
    resp_errorf(&c->w, "ERR invalid expire time in '%s' command",
                command_of(&kv_commands, c->argv, c->argc)->name);
}

/* EXPIRE and its kin differ by unit, and by where they count from. */
bool ring_get_end(struct ring_call *c, str arg, bool in_seconds, bool relative, u64 *end_us)
{
    i64 n, us;

    if (!ring_get_i64(c, arg, &n)) return false;
    bool fits = !__builtin_mul_overflow(n, in_seconds ? 1000000 : 1000, &us) &&
                !__builtin_add_overflow(us, relative ? (i64)c->now_us : 0, &us);
    if (!fits) {
        ring_refuse_end(c);
        return false;
    }
    *end_us = us > 0 ? (u64)us : 1;
    return true;
}

void ring_expire(struct ring_call *c)
{
    bool in_seconds = c->argv[0].at[0] != 'p' && c->argv[0].at[0] != 'P';
    bool relative = c->argv[0].len <= sizeof "pexpire" - 1;
    struct ring_key k;
    u64 end_us;

    if (c->argc > 3) {
        ring_refuse_condition(c);
        return;
    }
    if (!ring_get_end(c, c->argv[2], in_seconds, relative, &end_us)) return;
    ring_open(c, c->argv[1], &k);
    resp_integer(&c->w, k.type != 0);
    if (k.type && end_us <= c->now_us)
        ring_remove(c, buf_str(&k.prefix));
    else if (k.type)
        ring_set_end(c, &k, end_us);
    ring_key_close(c, &k);
}

void ring_persist(struct ring_call *c)
{
    struct ring_key k;

    ring_open(c, c->argv[1], &k);
    bool ends = k.type && k.end_us;
    if (k.type) ring_set_end(c, &k, 0);
    resp_integer(&c->w, ends);
    ring_key_close(c, &k);
}

/* ---- all keys ---- */

struct walk {
    struct ring_call *call;
    str pattern;
    const str *type;             /* as TYPE names it; NULL: any */
    struct buf last, key, items; /* the prefix that was looked at last; its key; replies */
    struct buf about_of, about;  /* a prefix, and what is known of its key */
    struct leaf leaf;
    u64 horizon;          /* of that key, once `about` has been read and emptied */
    u64 found, count_max; /* keys, and after so many enough */
    u64 rows, rows_max;   /* likewise; 0: no limit */
    u64 position;         /* of the latest row */
    bool skips_elements;  /* `next` may be a key's end, which no cursor of SCAN can name */
    struct buf next;      /* where the walk continues; empty: it has ended */
};

static void take_key(struct walk *w, str prefix)
{
    struct resp_writer out = {&w->items, w->call->w.proto};

    buf_clear(&w->key);
    ring_key_of(prefix, &w->key);
    if (!meter_glob(store_meter(w->call->ring->store), w->pattern, buf_str(&w->key))) return;
    const struct auth_key key = {.name = buf_str(&w->key)};
    if (w->call->asker && !auth_may_see(w->call->asker, (str){0}, &key)) return;
    resp_bulk(&out, buf_str(&w->key));
    w->found++;
}

static void set_last(struct walk *w, str prefix)
{
    buf_clear(&w->last);
    buf_append_str(&w->last, prefix);
}

static void note_about(struct walk *w, str prefix, str about)
{
    buf_clear(&w->about_of);
    buf_append_str(&w->about_of, prefix);
    buf_clear(&w->about);
    buf_append_str(&w->about, about);
}

/* The key's string, if it has one, is the first row behind its TTL records. */
static void hide_expired(struct walk *w, str prefix, u8 shape)
{
    struct reader r = reader_of(buf_str(&w->about));
    struct leaf about = {0};

    if (!str_equal(buf_str(&w->about_of), prefix)) return;
    if (w->about.len) {
        if (leaf_decode(&r, &about)) w->call->failed = ERR_CORRUPT;
        u64 string_hlc = shape == RING_STRING ? ring_written_at(&w->leaf) : 0;
        w->horizon = ttl_view_of(&about, string_hlc, w->call->now_us).horizon;
        buf_clear(&w->about);
        leaf_done(&about);
    }
    leaf_hide_before(&w->leaf, w->horizon);
}

/* The key whose first element is in w->leaf. */
static bool has_ended(struct walk *w, str prefix, u8 shape)
{
    struct reader r = reader_of(buf_str(&w->about));
    struct leaf about = {0};

    if (w->call->ring->has_generations) return false;
    if (!str_equal(buf_str(&w->about_of), prefix)) return false;
    if (leaf_decode(&r, &about)) w->call->failed = ERR_CORRUPT;
    u64 end_us = ring_end_of(&about, shape == RING_STRING ? ring_written_at(&w->leaf) : 0);
    leaf_done(&about);
    return end_us && end_us <= w->call->now_us;
}

static bool is_of_type(const struct walk *w, u8 shape)
{
    static const char *const names[RING_SHAPES] = {
        [RING_STRING] = "string", [RING_HASH] = "hash", [RING_SET] = "set",
        [RING_ZSET] = "zset",     [RING_LIST] = "list", [RING_SKETCH] = "string",
        [RING_VERTEX] = "graph"};

    return !w->type || (shape < RING_SHAPES && names[shape] && str_is_word(*w->type, names[shape]));
}

/* A key is there if an element of it is; the first one that exists tells. What is known about the key comes before. */
static bool visit(void *context, str row, str value)
{
    struct walk *w = context;
    size_t len = ring_prefix_of(row);
    str prefix = str_from(row.at, len);
    struct reader r = reader_of(value);

    bool has_read_enough = w->rows_max && w->rows++ >= w->rows_max;
    if (str_equal(prefix, buf_str(&w->last))) {
        if (has_read_enough && w->skips_elements) ring_prefix_end(prefix, &w->next);
        return !w->next.len;
    }
    if (w->found >= w->count_max || (has_read_enough && get_u64be(row.at) != w->position)) {
        buf_append_str(&w->next, prefix);
        return false;
    }
    w->position = get_u64be(row.at);
    if (row.at[len] == RING_ABOUT) {
        if (row.len == len + 1) note_about(w, prefix, value);
        return true;
    }
    if (leaf_decode(&r, &w->leaf)) w->call->failed = ERR_CORRUPT;
    if (w->call->ring->has_generations) hide_expired(w, prefix, row.at[len]);
    if (!ring_shows(row.at[len], &w->leaf)) return !w->call->failed;
    set_last(w, prefix);
    if (is_of_type(w, row.at[len]) && !has_ended(w, prefix, row.at[len])) take_key(w, prefix);
    return !w->call->failed;
}

static void walk(struct walk *w, str from) { ring_each_row(w->call, from, STR(""), visit, w); }

static void walk_done(struct walk *w)
{
    buf_done(&w->last);
    buf_done(&w->key);
    buf_done(&w->items);
    buf_done(&w->about_of);
    buf_done(&w->about);
    buf_done(&w->next);
    leaf_done(&w->leaf);
}

void ring_list_piece(struct ring_call *c, str pattern, struct listed_keys *keys)
{
    struct walk w = {.call = c,
                     .pattern = pattern,
                     .count_max = UINT64_MAX,
                     .rows_max = c->ring->options.walk_rows_max,
                     .skips_elements = true};

    walk(&w, buf_str(&keys->next));
    keys->count += w.found;
    buf_append_str(&keys->items, buf_str(&w.items));
    buf_clear(&keys->next);
    if (!c->failed) buf_append_str(&keys->next, buf_str(&w.next));
    walk_done(&w);
}

static bool get_scan_options(struct ring_call *c, struct walk *w)
{
    for (u32 i = 2; i < c->argc; i += 2) {
        str option = i + 1 < c->argc ? c->argv[i] : STR("");
        i64 count = 0;
        if (str_is_word(option, "count") && !ring_get_i64(c, c->argv[i + 1], &count)) return false;
        if (count > 0) {
            w->count_max = (u64)count;
        } else if (str_is_word(option, "match")) {
            w->pattern = c->argv[i + 1];
        } else if (str_is_word(option, "type")) {
            w->type = &c->argv[i + 1];
        } else {
            resp_error(&c->w, "ERR syntax error");
            return false;
        }
    }
    return true;
}

/* Cursors are places, as in other keyspaces (docs/formats/keys.md): a slot and a hash. */
void ring_scan(struct ring_call *c)
{
    struct walk w = {.call = c, .pattern = STR("*"), .count_max = 10};
    u8 from[8];
    i64 cursor;

    if (!ring_get_i64(c, c->argv[1], &cursor) || !get_scan_options(c, &w)) return;
    w.rows_max = c->ring->options.walk_rows_max;
    put_u64be(from, (u64)cursor);
    walk(&w, str_from(from, sizeof from));
    resp_array(&c->w, 2);
    resp_bulk_integer(&c->w, w.next.len ? (i64)get_u64be(buf_bytes(&w.next)) : 0);
    resp_array(&c->w, w.found);
    buf_append_str(c->w.out, buf_str(&w.items));
    walk_done(&w);
}

void ring_randomkey(struct ring_call *c)
{
    struct walk w = {.call = c, .pattern = STR("*"), .count_max = 1};
    u8 from[8];

    put_u64be(from, c->entry->seed >> 2);
    walk(&w, str_from(from, sizeof from));
    if (!w.found) walk(&w, STR(""));
    if (w.found)
        buf_append_str(c->w.out, buf_str(&w.items));
    else
        resp_null(&c->w);
    walk_done(&w);
}

void ring_dbsize(struct ring_call *c) { resp_integer(&c->w, (i64)c->ring->keys); }

/* What this replica has; its gateway sees to it that this is what all have. */
void ring_flush(struct ring_call *c)
{
    struct buf all = {0};
    str mode = c->argc > 1 ? c->argv[1] : STR("sync");

    if (c->argc > 2 || (!str_is_word(mode, "sync") && !str_is_word(mode, "async"))) {
        resp_error(&c->w, "ERR syntax error");
        return;
    }
    ring_prefix_of_all(&all);
    ring_remove(c, buf_str(&all));
    c->ring->keys = 0;
    resp_simple(&c->w, "OK");
    buf_done(&all);
}
