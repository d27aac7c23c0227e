/* What each action does with a row that leaves and a row that comes. A row that lacks a field of a
 * template belongs to no key, and has no effect. */
#include "model/consumer/batch_internal.h"

#include "base/hash.h"
#include "base/mutant.h"
#include "model/consumer/tombstones.h"
#include "model/kv/redis/rdb_json.h"

enum { BATCH_OVERHEAD_BYTES = 128 }; /* of a topic's batch with one record, at most */
#define FLUSH_KEY "__flush__"        /* a compacted topic takes no record without a key */

static bool put_key(struct batch *b, const struct scope *scope)
{
    buf_clear(&b->key);
    return template_expand(b->definition->keys[0], scope, &b->key);
}

/* The field stays in b->scratch. */
static bool read_number(struct batch *b, const struct scope *scope, str field, decimal *out,
                        bool *found)
{
    buf_clear(&b->scratch);
    *out = 0;
    *found = scope_put_field(scope, field, &b->scratch);
    return !*found || decimal_parse(buf_str(&b->scratch), out) ||
           batch_fail(b, "ERR the field '%.*s' is not a number", STR_ARG(field));
}

/* ---- count= and sum= ---- */

bool totals_read(struct batch *b, const struct scope *scope, decimal *amounts, bool *is_in_group)
{
    const struct consumer_definition *d = b->definition;
    bool found;

    *is_in_group = scope->row->type && put_key(b, scope);
    for (u32 i = 0; *is_in_group && i < d->sum_count; i++)
        if (!read_number(b, scope, d->sums[i], &amounts[i], &found)) return false;
    return true;
}

static struct group *group_of(struct effects *e, str key)
{
    u64 hash = hash64(key.at, key.len);

    for (struct hash_link *l = hash_table_find(&e->by_key, hash); l; l = hash_table_next(l))
        if (str_equal(CONTAINER_OF(l, struct group, link)->key, key))
            return CONTAINER_OF(l, struct group, link);
    struct group *g = mem_zalloc(sizeof *g);
    g->key = str_copy(key);
    hash_table_add(&e->by_key, &g->link, hash);
    e->groups = mem_grow((void *)e->groups, e->group_count, &e->group_cap, sizeof *e->groups);
    return e->groups[e->group_count++] = g;
}

bool totals_add(struct batch *b, struct effects *to, const decimal *amounts, int sign,
                i64 window_end_ms)
{
    struct group *g = group_of(to, buf_str(&b->key));

    g->rows += sign;
    g->window_end_ms = window_end_ms;
    for (u32 i = 0; i < b->definition->sum_count; i++)
        if (!decimal_add(&g->sums[i], sign * amounts[i]))
            return batch_fail(b, "ERR a total is out of range");
    return true;
}

/* A row with a bad number was never added. */
static bool apply_totals(struct batch *b, struct effects *to, const struct scope *before,
                         const struct scope *after)
{
    decimal amounts[CONSUMER_SUMS_MAX] = {0};
    bool is_in_group;

    if (totals_read(b, before, amounts, &is_in_group) && is_in_group &&
        !MUTANT(view_never_retracts) && !totals_add(b, to, amounts, -1, 0))
        return false;
    if (!totals_read(b, after, amounts, &is_in_group)) return b->skips_unreadable_rows;
    return !is_in_group || totals_add(b, to, amounts, 1, 0);
}

/* ---- top= ---- */

static bool apply_top(struct batch *b, struct effects *to, const struct scope *before,
                      const struct scope *after)
{
    str member = after->record->key;
    decimal score;
    bool found;

    if (!image_is_one_row(before->row->type) && !image_is_one_row(after->row->type)) return true;
    if (before->row->type && put_key(b, before))
        COMMANDS_ADD(&to->commands, STR("ZREM"), buf_str(&b->key), member);
    if (!after->row->type || !put_key(b, after)) return true;
    if (!read_number(b, after, b->definition->top, &score, &found)) return b->skips_unreadable_rows;
    if (found)
        COMMANDS_ADD(&to->commands, STR("ZADD"), buf_str(&b->key), buf_str(&b->scratch), member);
    return true;
}

/* ---- copy= ---- */

/* The command, the key, an optional word, and the pairs of a row. */
static void put_with_pairs(struct commands *out, const char *command, str key, str word, str pairs)
{
    size_t words = word.at ? 3 : 2;
    str rest = pairs, name, value;

    while (take_bulk_pair(&rest, &name, &value)) words += 2;
    if (rest.len == pairs.len) return;
    struct resp_writer w = commands_begin(out, words);
    resp_bulk_text(&w, command);
    resp_bulk(&w, key);
    if (word.at) resp_bulk(&w, word);
    buf_append(w.out, pairs.at, pairs.len - rest.len);
}

static void put_document(struct batch *b, struct commands *out, str key, str document)
{
    if (b->definition->has_new_rules && rdb_json_needs_restore(document, &b->scratch))
        COMMANDS_ADD(out, STR("RESTORE"), key, STR("0"), buf_str(&b->scratch), STR("REPLACE"));
    else
        COMMANDS_ADD(out, STR("JSON.SET"), key, STR("$"), document);
}

static void put_copy(struct batch *b, struct commands *out, str key, const struct row *row)
{
    switch (row->type) {
    case HEAD_TYPE_STRING: COMMANDS_ADD(out, STR("SET"), key, row->value); break;
    case HEAD_TYPE_JSON: put_document(b, out, key, row->value); break;
    case HEAD_TYPE_SET: COMMANDS_ADD(out, STR("SADD"), key, row->value); break;
    case HEAD_TYPE_ZSET: COMMANDS_ADD(out, STR("ZADD"), key, row->score, row->value); break;
    case HEAD_TYPE_HASH: put_with_pairs(out, "HSET", key, (str){0}, row->pairs); break;
    default: put_with_pairs(out, "XADD", key, row->entry, row->pairs); break;
    }
}

static bool apply_copy(struct batch *b, struct effects *to, const struct scope *before,
                       const struct scope *after)
{
    u8 old = before->row->type;

    if ((old || !after->row->type) && put_key(b, before)) {
        if (old == HEAD_TYPE_SET || old == HEAD_TYPE_ZSET)
            COMMANDS_ADD(&to->commands, old == HEAD_TYPE_SET ? STR("SREM") : STR("ZREM"),
                         buf_str(&b->key), before->row->value);
        else
            COMMANDS_ADD(&to->commands, STR("DEL"), buf_str(&b->key));
    }
    if (after->row->type && put_key(b, after))
        put_copy(b, &to->commands, buf_str(&b->key), after->row);
    return true;
}

/* ---- function= ---- */

/* As bulk strings. */
static bool put_keys(struct batch *b, const struct scope *scope, struct buf *out)
{
    for (u32 i = 0; i < b->definition->key_count; i++) {
        buf_clear(&b->key);
        if (!template_expand(b->definition->keys[i], scope, &b->key)) return false;
        resp_bulk(&(struct resp_writer){out, 2}, buf_str(&b->key));
    }
    return true;
}

static void put_call(struct batch *b, struct effects *to, const struct buf *keys,
                     const struct scope *before, const struct scope *after)
{
    const struct consumer_definition *d = b->definition;
    struct resp_writer w = commands_begin(&to->commands, 4 + (size_t)d->key_count);

    resp_bulk_text(&w, "FCALL");
    resp_bulk(&w, d->function);
    resp_bulk_integer(&w, d->key_count);
    buf_append_str(w.out, buf_str(keys));
    buf_clear(&b->scratch);
    function_put_record(before, after, &b->scratch);
    resp_bulk(&w, buf_str(&b->scratch));
}

/* A row that moves to other keys takes two calls: one retracts it, and one adds it. */
static bool apply_function(struct batch *b, struct effects *to, const struct scope *before,
                           const struct scope *after)
{
    static const struct row none;
    struct scope absent = {.record = after->record, .row = &none};
    struct buf old = {0}, new = {0};
    bool has_old = before->row->type && put_keys(b, before, &old);
    bool has_new = (after->row->type || !before->row->type) && put_keys(b, after, &new);

    if (has_old && has_new && str_equal(buf_str(&old), buf_str(&new))) {
        put_call(b, to, &new, before, after);
    } else {
        if (has_old) put_call(b, to, &old, before, &absent);
        if (has_new) put_call(b, to, &new, &absent, after);
    }
    buf_done(&old);
    buf_done(&new);
    return true;
}

bool action_apply(struct batch *b, struct effects *to, const struct scope *before,
                  const struct scope *after)
{
    switch (b->definition->action) {
    case ACTION_TOTALS: return apply_totals(b, to, before, after);
    case ACTION_TOP: return apply_top(b, to, before, after);
    case ACTION_COPY: return apply_copy(b, to, before, after);
    default: return apply_function(b, to, before, after);
    }
}

/* ---- publish= ---- */

static void publish_change(struct batch *b, const struct record *r, str json)
{
    const struct consumer_definition *d = b->definition;
    struct commands *out = &b->live.commands;
    const str words[] = {STR("Q.TOPIC"), STR("ADD"),           d->topic, r->key, json,
                         STR("HEADER"),  STR(KEYSPACE_HEADER), d->source};

    commands_add(out, words, d->publishes_tombstones ? 8 : 5);
    if (d->publishes_tombstones && !r->after.type)
        COMMANDS_ADD(out, STR("Q.TOPIC"), STR("ADD"), d->topic, r->key, STR(""), STR("TOMBSTONE"));
}

/* A swap brings keys that have no changes, so a new snapshot follows. */
static void publish_flush(struct batch *b, str json)
{
    for (u32 i = 0; i < b->topic_partitions; i++) {
        const str words[] = {STR("Q.TOPIC"),
                             STR("ADD"),
                             b->definition->topic,
                             b->is_topic_compacted ? STR(FLUSH_KEY) : STR(""),
                             json,
                             STR("PARTITION"),
                             NUMBER_STR(i),
                             STR("NOKEY")};
        commands_add(&b->live.commands, words, ARRAY_LEN(words) - b->is_topic_compacted);
    }
    if (b->definition->publishes_snapshot) cursor_begin_build(&b->cursor, BUILD_FIRST);
}

/* Each partition of the keyspace reports a flush, and each partition of the topic gets it once. */
void action_publish(struct batch *b, const struct record *r)
{
    size_t room = b->topic_bytes_max ? b->topic_bytes_max : SIZE_MAX;

    if (record_is_backfill(r) && !b->definition->publishes_snapshot) return;
    room -= size_min(room, r->key.len + BATCH_OVERHEAD_BYTES);
    if (b->definition->publishes_tombstones)
        room -= size_min(room, sizeof KEYSPACE_HEADER + b->definition->source.len);
    (void)record_put_json_within(batch_redact(b, *r), size_min(room, b->stored_bytes_max),
                                 &b->scratch);
    if (r->key.at)
        publish_change(b, r, buf_str(&b->scratch));
    else if (!records_share_transaction(r, &b->last_flush) && !MUTANT(flush_is_not_published))
        publish_flush(b, buf_str(&b->scratch));
    b->last_flush = r->key.at ? (struct record){0} : *r;
}
