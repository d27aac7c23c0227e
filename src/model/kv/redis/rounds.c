/* See rounds.h. Each command can be repeated after an unknown outcome. */
#include "model/kv/redis/rounds.h"

#include "base/hash.h"
#include "base/mutant.h"
#include "base/problem.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/private_rows.h"
#include "security/privacy/shares.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { KIND_CONTRIBUTOR = 1, KIND_SUM };
enum { LISTED_BYTES_MAX = PRIVATE_NAME_MAX + ROUND_TAG_BYTES_MAX + 32 }; /* in FREEZE's reply */

/* ---- Rows ---- */

static struct private_key key_of(str name, u8 kind, str rest)
{
    return (struct private_key){PRIVATE_ROUND, name, kind, rest};
}

static struct round decode_round(str body)
{
    struct reader in = reader_of(body);
    struct round r;

    r.id = reader_u64(&in);
    r.state = reader_u8(&in);
    r.fraction_bits = reader_u8(&in);
    r.length = reader_u32(&in);
    r.minimum = reader_u32(&in);
    r.contributors = reader_u32(&in);
    return r;
}

static void put_round(struct kv_call *c, const struct round *r)
{
    struct buf body = {0};

    buf_append_u64(&body, r->id);
    buf_append_u8(&body, (u8)r->state);
    buf_append_u8(&body, r->fraction_bits);
    buf_append_u32(&body, r->length);
    buf_append_u32(&body, r->minimum);
    buf_append_u32(&body, r->contributors);
    private_put(c->machine, key_of(c->argv[2], PRIVATE_HEAD, STR("")), buf_str(&body));
    buf_done(&body);
}

static bool find_round(const struct kv_call *c, struct round *out)
{
    str body;

    if (!private_find(c->machine, key_of(c->argv[2], PRIVATE_HEAD, STR("")), &body)) return false;
    *out = decode_round(body);
    return true;
}

/* False: an error is replied. */
static bool get_round(struct kv_call *c, struct round *out)
{
    if (!private_begin(c)) return false;
    if (find_round(c, out)) return true;
    resp_errorf(&c->w, "ERR there is no round '%.*s'", SHOWN(c->argv[2]));
    return false;
}

struct contributor {
    str tag, share;
};

static struct contributor decode_contributor(str body)
{
    struct reader r = reader_of(body);
    str tag = reader_str(&r, reader_u8(&r));

    return (struct contributor){tag, reader_str(&r, reader_left(&r))};
}

static bool find_contributor(const struct kv_call *c, str name, struct contributor *out)
{
    str body;

    if (!private_find(c->machine, key_of(c->argv[2], KIND_CONTRIBUTOR, name), &body)) return false;
    *out = decode_contributor(body);
    return true;
}

static void put_contributor(struct kv_call *c, str name, struct contributor contributor)
{
    struct buf body = {0};

    buf_append_u8(&body, (u8)contributor.tag.len);
    buf_append_str(&body, contributor.tag);
    buf_append_str(&body, contributor.share);
    private_put(c->machine, key_of(c->argv[2], KIND_CONTRIBUTOR, name), buf_str(&body));
    buf_done(&body);
}

struct id_text {
    char at[17];
};

static struct id_text id_of(const struct round *r)
{
    struct id_text text;

    (void)snprintf(text.at, sizeof text.at, "%016" PRIx64, r->id);
    return text;
}

const char *round_state_name(const struct round *r)
{
    return r->state == ROUND_OPEN ? "open" : r->state == ROUND_FROZEN ? "frozen" : "released";
}

void kv_each_round(const struct machine *m,
                   void (*visit)(void *context, str name, const struct round *r), void *context)
{
    for (struct private_walk w = {.within.family = PRIVATE_ROUND};
         private_next(kv_machine_of(m), &w);) {
        struct round r = decode_round(w.body);
        visit(context, w.key.name, &r);
    }
}

u64 kv_private_bytes(const struct machine *m) { return kv_machine_of(m)->private_rows.bytes; }

/* A round without shares has nothing to release twice. It may also be newer than the loss, because
 * a leader records a past loss only after the partition's first private row. */
void rounds_drop_unreleased(struct kv_machine *m)
{
    for (struct private_walk w = {.within.family = PRIVATE_ROUND}; private_next(m, &w);) {
        struct round r = decode_round(w.body);
        if (r.state != ROUND_RELEASED && r.contributors)
            private_remove_object(m, PRIVATE_ROUND, w.key.name);
    }
}

static u32 count_rounds(const struct kv_machine *m)
{
    u32 count = 0;

    for (struct private_walk w = {.within.family = PRIVATE_ROUND}; private_next(m, &w);) count++;
    return count;
}

/* FREEZE must be able to list them all. */
static u32 contributors_max(const struct kv_call *c)
{
    return (u32)size_min(SHARE_CONTRIBUTORS_MAX,
                         kv_reply_bytes_max(c->machine->kv) / LISTED_BYTES_MAX);
}

/* ---- OPEN round LENGTH length MIN minimum [FRACTION bits] ---- */

static bool get_parameters(struct kv_call *c, struct round *out)
{
    struct {
        const char *name;
        i64 least, most, value;
    } options[] = {
        {"LENGTH", 1, (i64)(kv_options(c->machine->kv)->value_bytes_max / SHARE_ELEMENT_BYTES), 0},
        {"MIN", 2, contributors_max(c), 0},
        {"FRACTION", 0, ROUND_FRACTION_BITS_MAX, 0}};

    for (u32 at = 3; at < c->argc; at += 2) {
        u32 i = 0;
        while (i < ARRAY_LEN(options) && !str_equal_word(c->argv[at], str_of(options[i].name))) i++;
        if (i == ARRAY_LEN(options) || at + 1 == c->argc) {
            kv_reply_syntax_error(c);
            return false;
        }
        if (!kv_get_i64(c, c->argv[at + 1], &options[i].value)) return false;
    }
    for (u32 i = 0; i < ARRAY_LEN(options); i++) {
        if (options[i].value >= options[i].least && options[i].value <= options[i].most) continue;
        resp_errorf(&c->w, "ERR %s needs a number from %lld to %lld", options[i].name,
                    (long long)options[i].least, (long long)options[i].most);
        return false;
    }
    *out = (struct round){.id = hash_mix(c->view->seed, c->view->ver),
                          .length = (u32)options[0].value,
                          .minimum = (u32)options[1].value,
                          .fraction_bits = (u8)options[2].value};
    return true;
}

void cmd_q_sum_open(struct kv_call *c)
{
    struct round wanted, r;

    if (!private_begin(c) || !get_parameters(c, &wanted)) return;
    if (!find_round(c, &r)) {
        if (count_rounds(c->machine) >= ROUNDS_MAX) {
            resp_errorf(&c->w, "ERR a keyspace has at most %d rounds; drop one", ROUNDS_MAX);
            return;
        }
        r = wanted;
        put_round(c, &r);
    }
    if (r.state != ROUND_OPEN)
        resp_errorf(&c->w, "ERR the round exists, and is %s", round_state_name(&r));
    else if (r.length != wanted.length || r.minimum != wanted.minimum ||
             r.fraction_bits != wanted.fraction_bits)
        resp_error(&c->w, "ERR the round exists, and has other parameters");
    else
        resp_bulk_text(&c->w, id_of(&r).at);
}

/* ---- STORE round contributor share tag id bytes_max: Q.SUM ADD, after the node has named the user ---- */

static bool may_store(struct kv_call *c, const struct round *r, str name, struct contributor added)
{
    if (r->state != ROUND_OPEN && !MUTANT(frozen_round_takes_share))
        resp_errorf(&c->w, "ERR the round is %s, and takes no more shares", round_state_name(r));
    else if (r->contributors >= contributors_max(c))
        resp_errorf(&c->w, "ERR a round has at most %u contributors", contributors_max(c));
    else
        return private_has_room(c, c->argv[2].len + name.len + added.tag.len + added.share.len,
                                c->argv[7]);
    return false;
}

/* The stored share is never compared: the reply would confirm a guess. */
void cmd_q_sum_store(struct kv_call *c)
{
    struct contributor added = {.share = c->argv[4], .tag = c->argv[5]}, old;
    str name = c->argv[3], id = c->argv[6];
    struct round r;

    if (!get_round(c, &r)) return;
    bool exists = find_contributor(c, name, &old);
    if (id.len && !str_equal(id, str_of(id_of(&r).at))) {
        resp_error(&c->w, "ERR the round has another ID; it was dropped and opened again");
    } else if (name.len > PRIVATE_NAME_MAX || added.tag.len > ROUND_TAG_BYTES_MAX) {
        resp_errorf(&c->w, "ERR a tag has at most %d bytes", ROUND_TAG_BYTES_MAX);
    } else if (added.share.len != (size_t)r.length * SHARE_ELEMENT_BYTES) {
        resp_errorf(&c->w, "ERR a share of this round has %zu bytes, not %zu",
                    (size_t)r.length * SHARE_ELEMENT_BYTES, added.share.len);
    } else if (exists && !str_equal(old.tag, added.tag)) {
        resp_error(&c->w, "ERR this user has contributed to the round already");
    } else if (exists) {
        resp_integer(&c->w, 0);
    } else if (may_store(c, &r, name, added)) {
        put_contributor(c, name, added);
        r.contributors++;
        put_round(c, &r);
        resp_integer(&c->w, 1);
    }
}

/* ---- FREEZE round ---- */

void cmd_q_sum_freeze(struct kv_call *c)
{
    struct round r;

    if (!get_round(c, &r)) return;
    if (r.state == ROUND_OPEN) {
        r.state = ROUND_FROZEN;
        put_round(c, &r);
    }
    resp_map(&c->w, r.contributors);
    for (struct private_walk w = {.within = key_of(c->argv[2], KIND_CONTRIBUTOR, STR(""))};
         private_next(c->machine, &w);) {
        resp_bulk(&c->w, w.key.rest);
        resp_bulk(&c->w, decode_contributor(w.body).tag);
    }
}

/* ---- RELEASE round contributor... ---- */

static int compare_names(const void *a, const void *b)
{
    return str_compare(*(const str *)a, *(const str *)b);
}

/* False: an error is replied. */
static bool may_release(struct kv_call *c, const struct round *r, const str *sorted, u32 count)
{
    struct contributor found;
    u32 good = 0;

    while (good < count && find_contributor(c, sorted[good], &found) &&
           (!good || !str_equal(sorted[good - 1], sorted[good])))
        good++;
    if (r->state == ROUND_OPEN)
        resp_error(&c->w, "ERR the round is open; freeze it first");
    else if (r->state == ROUND_RELEASED && (good < count || count != r->contributors))
        resp_error(&c->w, "ERR the round was released for another set of contributors");
    else if (good < count)
        resp_errorf(&c->w, "ERR '%.*s' is named twice, or has not contributed",
                    SHOWN(sorted[good]));
    else if (count < r->minimum && !MUTANT(release_below_minimum))
        resp_errorf(&c->w, "ERR the round needs at least %u contributors", r->minimum);
    else
        return true;
    return false;
}

/* The limit of the private rows bounds this work. A limit of steps could block a round for good. */
static void release(struct kv_call *c, struct round *r, const str *sorted, u32 count)
{
    size_t bytes = (size_t)r->length * SHARE_ELEMENT_BYTES;
    u8 *sum = mem_zalloc(bytes);
    u32 next = 0;

    for (struct private_walk w = {.within = key_of(c->argv[2], KIND_CONTRIBUTOR, STR(""))};
         private_next(c->machine, &w);) {
        struct contributor stored = decode_contributor(w.body);
        bool is_named = next < count && str_equal(sorted[next], w.key.rest);
        assert(stored.share.len == bytes);
        next += is_named;
        if (is_named) share_add(sum, stored.share);
        if (MUTANT(round_releases_twice)) continue;
        if (is_named)
            put_contributor(c, w.key.rest, (struct contributor){stored.tag, STR("")});
        else
            private_remove(c->machine, w.key);
    }
    private_put(c->machine, key_of(c->argv[2], KIND_SUM, STR("")), str_from(sum, bytes));
    mem_free(sum);
    if (MUTANT(round_releases_twice)) return;
    r->state = ROUND_RELEASED;
    r->contributors = count;
    put_round(c, r);
}

void cmd_q_sum_release(struct kv_call *c)
{
    u32 count = c->argc - 3;
    struct round r;
    str sum = STR("");

    if (!get_round(c, &r)) return;
    str *sorted = mem_copy_of(c->argv + 3, count * sizeof *sorted);
    qsort(sorted, count, sizeof *sorted, compare_names);
    if (may_release(c, &r, sorted, count)) {
        if (r.state != ROUND_RELEASED) release(c, &r, sorted, count);
        (void)private_find(c->machine, key_of(c->argv[2], KIND_SUM, STR("")), &sum);
        resp_bulk(&c->w, sum);
    }
    mem_free(sorted);
}

/* ---- DROP round, INFO [round] ---- */

void cmd_q_sum_drop(struct kv_call *c)
{
    struct round r;

    if (!private_begin(c)) return;
    resp_integer(&c->w, find_round(c, &r));
    private_remove_object(c->machine, PRIVATE_ROUND, c->argv[2]);
}

static void reply_round(void *writer, str name, const struct round *r)
{
    const struct {
        const char *name;
        u32 value;
    } numbers[] = {{"length", r->length},
                   {"min", r->minimum},
                   {"fraction-bits", r->fraction_bits},
                   {"contributors", r->contributors}};
    struct resp_writer *w = writer;

    resp_map(w, 3 + ARRAY_LEN(numbers));
    resp_bulk_text(w, "name");
    resp_bulk(w, name);
    resp_bulk_text(w, "id");
    resp_bulk_text(w, id_of(r).at);
    resp_bulk_text(w, "state");
    resp_bulk_text(w, round_state_name(r));
    for (u32 i = 0; i < ARRAY_LEN(numbers); i++) {
        resp_bulk_text(w, numbers[i].name);
        resp_integer(w, numbers[i].value);
    }
}

void cmd_q_sum_info(struct kv_call *c)
{
    struct round r;

    if (c->argc > 3) {
        command_reply_arity(&c->w, c->command);
    } else if (!private_begin(c)) {
        return;
    } else if (c->argc == 2) {
        resp_array(&c->w, count_rounds(c->machine));
        kv_each_round(&c->machine->base, reply_round, &c->w);
    } else {
        bool found = find_round(c, &r);
        resp_array(&c->w, found);
        if (found) reply_round(&c->w, c->argv[2], &r);
    }
}
