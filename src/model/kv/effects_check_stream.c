/* See effects_check.h. These rows of a stream are twins:
 *
 *   a consumer and its name
 *   a pending entry, and its row by consumer or by release
 *   the row of an idempotency record by message, and each of the record's other two rows */
#include "model/kv/effects_check.h"

#include "base/hash.h"
#include "model/kv/stream_groups.h"
#include "model/kv/stream_idempotency.h"
#include "model/kv/stream_row_kinds.h"

#define OWN_NEXT_AT (STREAM_OWN_BYTES - sizeof(u64))

/* ---- Entries, and the stream's own row ---- */

static bool is_own_row(str row)
{
    if (row.len != STREAM_OWN_BYTES + STREAM_IDEMPOTENCY_BYTES)
        return row.len == STREAM_OWN_BYTES && get_u64(row.at + OWN_NEXT_AT);
    struct stream_idempotency i = stream_get_idempotency(row.at + STREAM_OWN_BYTES);
    return stream_idempotency_is_valid(&i) && get_u64(row.at + OWN_NEXT_AT);
}

static bool is_entry(str id, str fields)
{
    struct reader r = reader_of(fields);
    u64 texts = 0;

    for (str text; value_next_text(&r, &text);) texts++;
    return id.len == STREAM_ID_BYTES && !r.bad && texts % 2 == 0;
}

bool effect_flat_stream_is_valid(u32 count, str bytes)
{
    struct reader r = reader_of(bytes);
    str own, id, fields, previous = STR("");

    if (!value_next_text(&r, &own) || !is_own_row(own)) return false;
    for (; count; count--, previous = id)
        if (!value_next_text(&r, &id) || !value_next_text(&r, &fields) || !is_entry(id, fields) ||
            str_compare(id, previous) <= 0)
            return false;
    return !reader_end(&r) && str_compare(previous, str_from(own.at, STREAM_ID_BYTES)) <= 0;
}

/* ---- The other rows ---- */

struct row { /* the parts that its kind has; `rank` as in the key of an index */
    u8 kind;
    u64 group, consumer, rank;
    str name, id, producer;
};

static u64 read_number_in_key(struct reader *r)
{
    str bytes = reader_str(r, sizeof(u64));
    u64 number = r->bad ? 0 : get_u64be(bytes.at);

    r->bad |= !number;
    return number;
}

static str read_rest(struct reader *r) { return reader_str(r, reader_left(r)); }

static bool read_record(struct reader *key, str value, struct row *out)
{
    out->id = out->kind == BY_AGE ? reader_str(key, STREAM_ID_BYTES) : value;
    out->producer = reader_str(key, reader_u32(key));
    if (out->kind == BY_PRODUCER) out->id = reader_str(key, STREAM_ID_BYTES);
    out->name = read_rest(key);
    return !key->bad && out->id.len == STREAM_ID_BYTES;
}

static bool read_named_row(struct reader *key, str value, struct row *out)
{
    switch (out->kind) {
    case 0: return !reader_end(key) && is_own_row(value);
    case OF_GROUPS:
        if (value.len != GROUP_BYTES && value.len != GROUP_BYTES + STREAM_ID_BYTES) return false;
        out->group = get_u64(value.at);
        return out->group;
    case OF_CONSUMERS:
        out->group = read_number_in_key(key);
        out->name = read_rest(key);
        out->consumer = value.len == CONSUMER_BYTES ? get_u64(value.at) : 0;
        return !key->bad && out->consumer;
    case OF_CONSUMER_NAMES:
        out->consumer = read_number_in_key(key);
        out->name = value;
        return !reader_end(key);
    default: return out->kind <= BY_AGE && read_record(key, value, out);
    }
}

static bool read_pending_row(struct reader *key, str value, struct row *out)
{
    *(out->kind == BY_CONSUMER ? &out->consumer : &out->group) = read_number_in_key(key);
    if (out->kind >= BY_TIME) out->rank = read_number_in_key(key);
    out->id = reader_str(key, STREAM_ID_BYTES);
    if (reader_end(key) || out->kind < BY_GROUP || out->kind > BY_RELEASE) return false;
    if (out->kind != BY_GROUP) return true;
    if (value.len != PENDING_BYTES) return false;
    out->consumer = get_u64(value.at);
    out->rank = get_u64(value.at + 8);
    if (!out->consumer) return out->rank && out->rank < OWNED_RANK;
    out->rank = OWNED_RANK + u64_min(out->rank, INT64_MAX);
    return true;
}

static bool read_row(const struct effect_element *e, struct row *out)
{
    struct reader key = reader_of(e->key);

    *out = (struct row){.kind = reader_u8(&key)};
    return !key.bad &&
           (e->tree == STREAM_NAMES ? read_named_row : read_pending_row)(&key, e->value, out);
}

static u64 hash_of(u64 seed, str text) { return hash_mix(seed, hash64(text.at, text.len)); }

static u64 weight_of_record(u8 twin, const struct row *r)
{
    return hash_of(hash_of(hash_of(twin, r->id), r->producer), r->name);
}

static u64 weight_of_named(const struct row *r)
{
    switch (r->kind) {
    case OF_CONSUMERS: return hash_of(hash_mix(0, r->consumer), r->name);
    case OF_CONSUMER_NAMES: return -hash_of(hash_mix(0, r->consumer), r->name);
    case BY_MESSAGE: return weight_of_record(BY_PRODUCER, r) + weight_of_record(BY_AGE, r);
    case BY_PRODUCER:
    case BY_AGE: return -weight_of_record(r->kind, r);
    default: return 0;
    }
}

static u64 weight_of_pending(const struct row *r)
{
    u64 fact = r->consumer ? hash_mix(hash_of(BY_CONSUMER, r->id), r->consumer)
                           : hash_mix(hash_mix(hash_of(BY_RELEASE, r->id), r->group), r->rank);

    return r->kind == BY_TIME ? 0 : r->kind == BY_GROUP ? fact : -fact;
}

bool effect_stream_element_is_valid(const struct effect_element *e, u64 *weight)
{
    struct row r;

    if (e->tree == STREAM_ENTRIES) return is_entry(e->key, e->value);
    if (!read_row(e, &r)) return false;
    *weight = e->tree == STREAM_NAMES ? weight_of_named(&r) : weight_of_pending(&r);
    return true;
}

/* ---- Relations. Each function checks the present rows around one that may be gone ---- */

static err require(err e, bool holds) { return e || holds ? e : ERR_MALFORMED; }

static err read_own(struct value *x, struct stream_own *out)
{
    str row;
    bool found;
    err e = stream_row_get(x, STREAM_NAMES, STREAM_OWN_KEY, 0, &row, &found);

    e = require(e, found);
    return e ? e : stream_own(x, out);
}

/* The stream will never give out this number again. */
static err check_is_taken(struct value *x, u64 number)
{
    struct stream_own own = {0};
    err e = read_own(x, &own);

    return require(e, number < own.next);
}

static err has_consumer(struct value *x, u64 group, str name, u64 number, bool *found)
{
    struct stream_consumer c = {0};
    err e = stream_consumer_find(x, &(struct stream_group){.number = group}, name, &c, found);

    *found = *found && c.number == number;
    return e;
}

static err check_consumer(struct value *x, const struct row *r)
{
    struct stream_rows owned = {0};
    bool exists;
    err e = has_consumer(x, r->group, r->name, r->consumer, &exists);

    if (!e && exists) return check_is_taken(x, u64_max(r->group, r->consumer));
    if (!e) e = stream_pendings_of(x, r->consumer, (struct stream_id){0}, &owned);
    return require(e, !owned.left);
}

/* In a partial stream, the name of a new consumer may lie beyond the copied rows. */
static err check_owner(struct value *x, u64 group, u64 consumer)
{
    struct tree *names;
    struct tree_cursor c;
    bool exists = false;
    str name;
    err e = value_tree(x, STREAM_NAMES, &names);

    if (!e) e = tree_find(names, stream_row_key(x, OF_CONSUMER_NAMES, consumer, STR("")), &c);
    if (e) return e;
    if (!c.found) return require(OK, x->head.flags & HEAD_PARTIAL && c.rank == names->count);
    e = tree_found_value(&c, &name);
    if (!e) e = has_consumer(x, group, name, consumer, &exists);
    return require(e, exists);
}

static err check_pending(struct value *x, const struct row *r)
{
    u8 ranked[sizeof r->rank + STREAM_ID_BYTES];
    struct effect_element now = {.tree = STREAM_PENDING,
                                 .key = stream_row_key(x, BY_GROUP, r->group, r->id)};
    struct row pending = {0};
    bool exists, is_indexed = false;
    err e = stream_row_get(x, STREAM_PENDING, now.key, 0, &now.value, &exists);

    if (!e && exists) e = require(e, read_row(&now, &pending));
    if (!e && pending.consumer) e = check_owner(x, r->group, pending.consumer);
    if (e || pending.rank == r->rank) return e;
    put_u64be(ranked, r->rank);
    mem_copy(ranked + sizeof r->rank, r->id.at, STREAM_ID_BYTES);
    str key = stream_row_key(x, BY_TIME, r->group, str_from(ranked, sizeof ranked));
    e = stream_row_get(x, STREAM_PENDING, key, 0, &now.value, &is_indexed);
    return require(e, !is_indexed);
}

err effect_check_stream_relations(struct value *x, const struct effect_element *e)
{
    struct row r;

    if (!read_row(e, &r)) return ERR_MALFORMED;
    if (e->tree == STREAM_PENDING)
        return r.kind == BY_GROUP || r.kind == BY_TIME ? check_pending(x, &r) : OK;
    switch (r.kind) {
    case 0: return check_is_taken(x, get_u64(e->value.at + OWN_NEXT_AT) - 1);
    case OF_GROUPS: return check_is_taken(x, r.group);
    case OF_CONSUMERS: return check_consumer(x, &r);
    default: return OK;
    }
}

err effect_check_whole_stream(struct value *x)
{
    struct stream_own own = {0};
    struct stream_id last = {0};
    err e = read_own(x, &own);

    if (!e && x->head.count) e = stream_id_at(x, x->head.count - 1, &last);
    return require(e, stream_compare(last, own.last) <= 0);
}
