/* See skipped.h. docs/formats/keys.md has the keys and the ids. */
#include "model/consumer/skipped.h"

#include "base/hash.h"
#include "base/search.h"
#include "model/consumer/record.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* A set is divided among many keys, because a function that spans partitions makes the coordinator
 * copy each key of the transaction whole. */
enum { SET_BIT = 63, SHARD_BITS = 8, KEY_BYTES = 40, LOOKUPS_AT_ONCE = 500 };

static u32 set_of(const struct skipped *s, bool is_in_spare) { return s->live != is_in_spare; }

static u32 set_of_id(u64 id) { return (u32)(id >> SET_BIT); }

static u32 shard_of(u64 id) { return (u32)(id >> (SET_BIT - SHARD_BITS)); }

static str key_of(u64 token, u32 shard, char out[KEY_BYTES])
{
    snprintf(out, KEY_BYTES, "skipped:{%016" PRIx64 "}:%03x", token, shard);
    return str_of(out);
}

u64 skipped_id(const struct skipped *s, bool is_in_spare, str key, const struct row *row)
{
    u64 hash = hash64(key.at, key.len);

    if (row) {
        str member = image_is_one_row(row->type) ? STR("") : row->value;
        u8 hashes[2 * sizeof(u64)];
        put_u64(hashes, hash);
        put_u64(hashes + sizeof(u64), hash64(member.at, member.len));
        hash = hash64(hashes, sizeof hashes);
    }
    return (hash & INT64_MAX) | (u64)set_of(s, is_in_spare) << SET_BIT;
}

void skipped_clear(struct skipped *s, bool is_in_spare)
{
    s->has_garbage |= s->counts[set_of(s, is_in_spare)] > 0;
    s->counts[set_of(s, is_in_spare)] = 0;
}

void skipped_swap_in_spare(struct skipped *s)
{
    skipped_clear(s, false);
    s->live = !s->live;
}

/* ---- Changes ---- */

static void put_deletion(u64 token, u32 set, struct commands *out)
{
    struct resp_writer w = commands_begin(out, 1 + (1u << SHARD_BITS));
    char text[KEY_BYTES];

    resp_bulk_text(&w, "DEL");
    for (u32 i = 0; i < 1u << SHARD_BITS; i++)
        resp_bulk(&w, key_of(token, set << SHARD_BITS | i, text));
}

static void put_add(struct skipped *s, u64 token, u64 id, struct commands *out)
{
    char text[KEY_BYTES];

    /* After a forced recovery, the set may be newer than the cursor. */
    if (!s->counts[set_of_id(id)]++) put_deletion(token, set_of_id(id), out);
    COMMANDS_ADD(out, STR("SADD"), key_of(token, shard_of(id), text), NUMBER_STR(id));
}

void skipped_put_remove(struct skipped *s, u64 token, u64 id, struct commands *out)
{
    char text[KEY_BYTES];

    s->counts[set_of_id(id)]--;
    COMMANDS_ADD(out, STR("SREM"), key_of(token, shard_of(id), text), NUMBER_STR(id));
}

void skipped_put_cleanup(struct skipped *s, u64 token, struct commands *out)
{
    COMMANDS_ADD(out, STR("SELECT"), NUMBER_STR(VIEW_SKIPPED_DATABASE));
    for (u32 set = 0; set < ARRAY_LEN(s->counts); set++)
        if (!s->counts[set]) put_deletion(token, set, out);
    COMMANDS_ADD(out, STR("SELECT"), STR("0"));
    s->has_garbage = false;
}

/* ---- New ids. The hash of a link is the id ---- */

void new_skips_add(struct new_skips *n, u64 id)
{
    if (!hash_table_find(&n->ids, id))
        hash_table_add(&n->ids, mem_zalloc(sizeof(struct hash_link)), id);
}

bool new_skips_remove(struct new_skips *n, u64 id)
{
    struct hash_link *link = hash_table_find(&n->ids, id);

    if (!link) return false;
    hash_table_remove(&n->ids, link);
    mem_free(link);
    return true;
}

void new_skips_put(const struct new_skips *n, struct skipped *s, u64 token, struct commands *out)
{
    for (u32 i = 0; i < n->ids.cap; i++)
        for (const struct hash_link *link = n->ids.buckets[i]; link; link = link->next)
            put_add(s, token, link->hash, out);
}

void new_skips_done(struct new_skips *n)
{
    for (u32 i = 0; i < n->ids.cap; i++)
        while (n->ids.buckets[i]) (void)new_skips_remove(n, n->ids.buckets[i]->hash);
    hash_table_done(&n->ids);
}

/* ---- Lookups ---- */

static void append_id(struct skipped_ids *ids, u64 id)
{
    ids->at = mem_grow(ids->at, ids->count, &ids->cap, sizeof *ids->at);
    ids->at[ids->count++] = id;
}

void skipped_ids_collect(struct skipped_ids *ids, const struct skipped *s, const struct record *r)
{
    for (u32 set = 0; set < ARRAY_LEN(s->counts); set++) {
        if (!s->counts[set] || record_is_flush(r)) continue;
        struct rows rows = rows_of(&r->before);
        append_id(ids, skipped_id(s, set != s->live, r->key, NULL));
        for (struct row row; rows_next(&rows, &row);)
            append_id(ids, skipped_id(s, set != s->live, r->key, &row));
    }
}

static int compare_ids(const void *a, const void *b)
{
    u64 left = *(const u64 *)a, right = *(const u64 *)b;

    return (left > right) - (left < right);
}

void skipped_ids_put_lookup(struct skipped_ids *ids, u64 token, struct commands *out)
{
    char text[KEY_BYTES];

    qsort(ids->at, ids->count, sizeof *ids->at, compare_ids);
    COMMANDS_ADD(out, STR("SELECT"), NUMBER_STR(VIEW_SKIPPED_DATABASE));
    for (u32 at = 0, end = 0; at < ids->count;) {
        u32 shard = shard_of(ids->at[at]);
        while (end < ids->count && end - at < LOOKUPS_AT_ONCE && shard_of(ids->at[end]) == shard)
            end++;
        struct resp_writer w = commands_begin(out, 2 + (size_t)(end - at));
        resp_bulk_text(&w, "SMISMEMBER");
        resp_bulk(&w, key_of(token, shard, text));
        while (at < end) resp_bulk_integer(&w, (i64)ids->at[at++]);
    }
    COMMANDS_ADD(out, STR("SELECT"), STR("0"));
}

bool skipped_ids_keep_found(struct skipped_ids *ids, str replies)
{
    u32 asked = ids->count;
    i64 left = 0, is_member;

    ids->count = 0;
    if (!str_take_prefix(&replies, STR("+OK\r\n"))) return false;
    for (u32 i = 0; i < asked; i++, left--) {
        if ((!left && !resp_take_number(replies, '*', &left, &replies)) ||
            !resp_take_number(replies, ':', &is_member, &replies))
            return false;
        if (is_member) ids->at[ids->count++] = ids->at[i];
    }
    return true;
}

bool skipped_ids_find(const struct skipped_ids *ids, u64 id, u32 *index)
{
    u32 at;

    LOWER_BOUND(at, ids->count, ids->at[at] < id);
    *index = at;
    return at < ids->count && ids->at[at] == id;
}
