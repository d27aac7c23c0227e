/* See effects_check.h. */
#include "model/kv/effects_check.h"

#include "model/document/document.h"
#include "model/kv/hash_parts.h"
#include "model/kv/zset_order.h"

#include <stdlib.h>

/* ---- Values without trees ---- */

static bool is_canonical_json(str text, bool keeps_digits)
{
    struct doc_meter meter = {.limit = UINT64_MAX};
    struct doc_problem problem;
    struct buf canonical = {0};
    u32 depth;
    bool is_equal = !(keeps_digits ? doc_parse_exact : doc_parse)(text, &meter, &canonical, &depth,
                                                                  &problem) &&
                    str_equal(buf_str(&canonical), text);

    buf_done(&canonical);
    return is_equal;
}

static int compare_names(const void *a, const void *b)
{
    return str_compare(*(const str *)a, *(const str *)b);
}

static bool are_distinct(str *names, u32 count)
{
    qsort(names, count, sizeof *names, compare_names);
    for (u32 i = 1; i < count; i++)
        if (str_equal(names[i - 1], names[i])) return false;
    return true;
}

static bool is_flat_list(struct reader *r, u32 count)
{
    str element;

    while (count && value_next_text(r, &element)) count--;
    return !count;
}

static bool is_flat_hash(struct reader *r, const struct kv_head *head, str *names)
{
    const struct value as = {.head = *head};
    struct hash_field f;

    for (u32 i = 0; i < head->count; i++) {
        if (!hash_next_flat(&as, r, &f)) return false;
        names[i] = f.field;
    }
    return are_distinct(names, head->count);
}

static bool is_flat_set(struct reader *r, const struct kv_head *head, str *names)
{
    i64 number = 0, previous = 0;

    for (u32 i = 0; i < head->count; i++, previous = number) {
        if (!value_next_text(r, &names[i])) return false;
        if (head->flags & HEAD_INTS &&
            (!str_to_i64(names[i], &number) || (i && number <= previous)))
            return false;
    }
    return are_distinct(names, head->count);
}

static bool is_flat_zset(struct reader *r, u32 count, str *names)
{
    struct zset_member m, previous = {0};

    for (u32 i = 0; i < count; i++, previous = m) {
        if (!zset_next_pair(r, &m)) return false;
        if (i && (m.score < previous.score ||
                  (m.score == previous.score && str_compare(m.member, previous.member) < 0)))
            return false;
        names[i] = m.member;
    }
    return count <= ZSET_FLAT_LEN && are_distinct(names, count);
}

/* Walks keep the offsets of flat texts in 16 bits. */
bool effect_flat_is_valid(const struct kv_head *head, str bytes, bool keeps_digits)
{
    struct reader r = reader_of(bytes);
    str names[VALUE_FLAT_LEN];

    if (head->type == HEAD_TYPE_STRING)
        return !(head->flags & HEAD_INTEGER) || head_flags_of(bytes) & HEAD_INTEGER;
    if (head->type == HEAD_TYPE_JSON) return is_canonical_json(bytes, keeps_digits);
    if (head->count > VALUE_FLAT_LEN || bytes.len > UINT16_MAX) return false;
    if (head->type == HEAD_TYPE_STREAM) return effect_flat_stream_is_valid(head->count, bytes);
    bool has_all = head->type == HEAD_TYPE_LIST   ? is_flat_list(&r, head->count)
                   : head->type == HEAD_TYPE_HASH ? is_flat_hash(&r, head, names)
                   : head->type == HEAD_TYPE_SET  ? is_flat_set(&r, head, names)
                                                  : is_flat_zset(&r, head->count, names);
    return has_all && !reader_end(&r);
}

/* ---- Elements of trees ---- */

bool effect_tree_has_relations(u8 type, u8 tree)
{
    return type == HEAD_TYPE_HASH || type == HEAD_TYPE_ZSET || tree > 0;
}

static bool is_element_key(str key)
{
    return key.len >= ELEMENT_HASH_BYTES && get_u32be(key.at) == element_hash(element_of_key(key));
}

static u64 weight_of(u64 number, str name) { return hash_mix(hash64(name.at, name.len), number); }

/* A key of the form number:u64be | name. */
static bool is_ordered_twin(str key, u64 *weight)
{
    if (key.len < sizeof(u64)) return false;
    *weight = -weight_of(get_u64be(key.at), str_from(key.at + sizeof(u64), key.len - sizeof(u64)));
    return true;
}

static bool is_hash_element(const struct effect_element *e, u64 *weight)
{
    u64 expire_us;

    if (e->tree == HASH_ENDS) return is_ordered_twin(e->key, weight);
    if (e->tree == HASH_FIELDS) return is_element_key(e->key);
    if (!hash_read_time(e->value, &expire_us) || !expire_us) return false;
    *weight = weight_of(expire_us, e->key);
    return is_element_key(e->key);
}

static bool is_zset_element(const struct effect_element *e, u64 *weight)
{
    double score;

    if (e->tree == ORDER) return is_ordered_twin(e->key, weight);
    if (!is_element_key(e->key) || !zset_read_score(e->value, &score)) return false;
    *weight = weight_of(zset_score_bits(score), element_of_key(e->key));
    return true;
}

static bool is_set_element(str key, bool is_integer)
{
    return is_element_key(key) && (!is_integer || str_to_i64(element_of_key(key), &(i64){0}));
}

bool effect_element_is_valid(const struct kv_head *head, const struct effect_element *e,
                             u64 *weight)
{
    *weight = 0;
    switch (head->type) {
    case HEAD_TYPE_HASH: return is_hash_element(e, weight);
    case HEAD_TYPE_SET: return is_set_element(e->key, head->flags & HEAD_INTS);
    case HEAD_TYPE_ZSET: return is_zset_element(e, weight);
    case HEAD_TYPE_STREAM: return effect_stream_element_is_valid(e, weight);
    default: return true;
    }
}

/* ---- After the operations ---- */

static err has_key(struct value *x, u8 id, str key, bool *found)
{
    struct tree *tree;
    struct tree_cursor c;
    err e = value_tree(x, id, &tree);

    *found = false;
    if (e || !tree->count) return e;
    e = tree_find(tree, key, &c);
    *found = !e && c.found;
    return e;
}

/* A backfill copies the fields before their times, so the rule holds for a partial hash too. */
static err check_timed_field_exists(struct value *x, str key)
{
    bool is_timed, exists = true;
    err e = has_key(x, HASH_TIMES, key, &is_timed);

    if (is_timed) e = has_key(x, HASH_FIELDS, key, &exists);
    return e || exists ? e : ERR_MALFORMED;
}

err effect_check_relations(struct value *x, const struct effect_element *e)
{
    if (x->head.type == HEAD_TYPE_STREAM) return effect_check_stream_relations(x, e);
    bool names_field = x->head.type == HEAD_TYPE_HASH && e->tree != HASH_ENDS;
    return names_field ? check_timed_field_exists(x, e->key) : OK;
}

static err check_count(struct value *x, u8 id, u64 count)
{
    struct tree *tree;
    err e = value_tree(x, id, &tree);

    return e || tree->count == count ? e : ERR_MALFORMED;
}

static err check_times(struct value *x)
{
    struct tree *times;
    err e = value_tree(x, HASH_TIMES, &times);

    if (e) return e;
    return hash_is_timed(x) == (times->count > 0) ? check_count(x, HASH_ENDS, times->count)
                                                  : ERR_MALFORMED;
}

/* Only a small set has the flag. Members from before the flag have not been checked for it. */
static err check_integers(struct value *x)
{
    struct tree *tree;
    struct tree_cursor c;
    str key;

    if (x->head.count > VALUE_FLAT_LEN) return ERR_MALFORMED;
    if (!x->found || x->row.head.flags & HEAD_INTS) return OK;
    err e = value_tree(x, 0, &tree);
    if (!e) e = tree_at(tree, 0, &c);
    for (u32 i = 0; !e && i < x->head.count; i++) {
        e = tree_next_key(&c, &key);
        if (!e && !is_set_element(key, true)) e = ERR_MALFORMED;
    }
    return e;
}

err effect_check_whole(struct value *x)
{
    err e = check_count(x, 0, x->head.count);

    if (e) return e;
    switch (x->head.type) {
    case HEAD_TYPE_HASH: return check_times(x);
    case HEAD_TYPE_SET: return x->head.flags & HEAD_INTS ? check_integers(x) : OK;
    case HEAD_TYPE_ZSET: return check_count(x, ORDER, x->head.count);
    case HEAD_TYPE_STREAM: return effect_check_whole_stream(x);
    default: return OK;
    }
}
