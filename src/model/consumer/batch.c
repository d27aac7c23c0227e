/* See batch.h. This file turns records into pairs of rows, and chooses the databases. */
#include "model/consumer/batch_internal.h"

#include "base/mutant.h"
#include "model/document/document.h"
#include "model/kv/images.h"
#include "model/kv/redis/cursors.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#define VIEW_DEAD_LETTERS_MAX "10000" /* no client can trim them */
#define ERASED_REASON         "ERR the subject is erased, and the error could quote its values"
#define CUT_KEY_BYTES         64

void batch_init(struct batch *b, const struct consumer_definition *d, str name,
                const struct cursor *cursor)
{
    *b = (struct batch){.definition = d, .name = name, .stored_bytes_max = SIZE_MAX};
    cursor_copy(&b->cursor, cursor);
}

static void effects_done(struct effects *e)
{
    for (u32 i = 0; i < e->group_count; i++) {
        hash_table_remove(&e->by_key, &e->groups[i]->link);
        str_free(&e->groups[i]->key);
        mem_free(e->groups[i]);
    }
    mem_free((void *)e->groups);
    hash_table_done(&e->by_key);
    commands_done(&e->commands);
}

void batch_done(struct batch *b)
{
    effects_done(&b->live);
    effects_done(&b->spare);
    commands_done(&b->dead_letters);
    commands_done(&b->skips);
    new_skips_done(&b->new_skips);
    mem_free(b->is_forgotten);
    cursor_done(&b->cursor);
    buf_done(&b->key);
    buf_done(&b->scratch);
}

bool batch_fail(struct batch *b, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(b->error, sizeof b->error, format, args);
    va_end(args);
    return false;
}

str batch_own_key(struct batch *b, const char *suffix)
{
    buf_clear(&b->key);
    buf_append_str(&b->key, b->name);
    buf_append_text(&b->key, suffix);
    return buf_str(&b->key);
}

struct record batch_redact(const struct batch *b, struct record r)
{
    bool is_removal = !image_is_one_row(r.after.type) && !r.after.data.len;
    bool may_be_erasure = r.is_erased || str_begins(r.event, STR("q.subject|")) ||
                          (b->hides_removals && is_removal);

    if (may_be_erasure && !r.before.omitted && !MUTANT(erasure_publishes_values))
        r.before.omitted = (i64)r.before.data.len;
    if (r.is_erased && !r.after.omitted) r.after.omitted = (i64)r.after.data.len;
    return r;
}

str batch_stored_json(struct batch *b, const struct record *r)
{
    struct record stored = batch_redact(b, *r);

    if (!record_put_json_within(stored, b->stored_bytes_max, &b->scratch) &&
        r->key.len > CUT_KEY_BYTES) {
        stored.key_bytes = r->key.len;
        stored.key.len = CUT_KEY_BYTES;
        (void)record_put_json_within(stored, b->stored_bytes_max, &b->scratch);
    }
    return buf_str(&b->scratch);
}

static struct scope scope_of(const struct consumer_definition *d, const struct record *r,
                             const struct row *row)
{
    return (struct scope){r, row, NULL, d->prefix.len, d->has_new_rules};
}

/* A view ignores a write that leaves the value as it was. A processor ignores a change of the TTL,
 * and an erased record. */
static bool is_ignored(const struct consumer_definition *d, const struct record *r)
{
    bool is_unchanged = image_is_one_row(r->after.type) && r->before.type == r->after.type &&
                        !r->before.omitted && !r->after.omitted &&
                        str_equal(r->before.data, r->after.data);
    bool is_about_ttl = memmem(r->event.at, r->event.len, "expire", 6) ||
                        memmem(r->event.at, r->event.len, "persist", 7) ||
                        memmem(r->event.at, r->event.len, "getex", 5);

    if (d->type == CONSUMER_PROCESSOR) return is_about_ttl || r->is_erased;
    return d->type == CONSUMER_VIEW && is_unchanged;
}

/* ---- Joins ---- */

static bool put_join_key(const struct consumer_definition *d, const struct record *r,
                         const struct row *row, struct buf *out)
{
    struct scope scope = scope_of(d, r, row);

    buf_clear(out);
    return d->join_key.len && template_expand(d->join_key, &scope, out);
}

void batch_put_joins(const struct consumer_definition *d, const struct record *r,
                     struct commands *out)
{
    struct rows rows = rows_of(&r->after);
    struct buf key = {0};

    if (is_ignored(d, r)) return;
    for (struct row row; rows_next(&rows, &row);)
        if (put_join_key(d, r, &row, &key)) COMMANDS_ADD(out, STR("Q.SNAPSHOT"), buf_str(&key));
    buf_done(&key);
}

/* The reply is an array of one element: null, the fields of a hash, or a string or document. */
static struct row take_joined(struct batch *b)
{
    str reply = str_from(b->joined.at, resp_value_length(b->joined)), whole;
    struct row row = {0};
    i64 count;

    if (!reply.len) return row;
    if (!MUTANT(join_repeats_first_row))
        b->joined = str_from(reply.at + reply.len, b->joined.len - reply.len);
    if (!resp_take_number(reply, '*', &count, &reply)) return row;
    if (resp_take_number(reply, '*', &count, &row.pairs))
        row.type = HEAD_TYPE_HASH;
    else if (resp_take_bulk(&reply, &whole, &row.value))
        row.type = HEAD_TYPE_STRING;
    return row;
}

/* ---- Rows ---- */

static const struct row none;

/* A trigger can miss the removal of a skipped row, as in a flush. The id must not hide a later row. */
bool batch_uses_skips(const struct consumer_definition *d, const struct record *r)
{
    return d->type == CONSUMER_VIEW || r->is_marked;
}

/* No entry of a stream is ever retracted, and top= and copy= can remove a row that is not there. */
static void remember_row(struct batch *b, const struct effects *in, str key, const struct row *row)
{
    enum consumer_action action = b->definition->action;

    if (row->type != HEAD_TYPE_STREAM && action != ACTION_TOP && action != ACTION_COPY)
        new_skips_add(&b->new_skips, skipped_id(&b->cursor.skipped, in == &b->spare, key, row));
}

/* False: the row is not skipped. */
static bool forget_skip(struct batch *b, const struct effects *in, str key, const struct row *row)
{
    u32 index;

    if ((!b->skipped.count && !b->new_skips.ids.count) || !row->type) return false;
    u64 id = skipped_id(&b->cursor.skipped, in == &b->spare, key, row);
    if (new_skips_remove(&b->new_skips, id)) return true;
    if (!b->skipped.count) return false;
    if (!b->is_forgotten) b->is_forgotten = mem_zalloc(b->skipped.count * sizeof(bool));
    if (!skipped_ids_find(&b->skipped, id, &index) || b->is_forgotten[index]) return false;
    b->is_forgotten[index] = true;
    skipped_put_remove(&b->cursor.skipped, b->definition->controls.token, id, &b->skips);
    return true;
}

static bool add_rows(struct batch *b, struct effects *to, const struct record *r,
                     const struct row *before, const struct row *after)
{
    const struct consumer_definition *d = b->definition;
    struct scope old = scope_of(d, r, before), new = scope_of(d, r, after);
    struct row joined = {0};

    if (batch_uses_skips(d, r) && forget_skip(b, to, r->key, before) &&
        !MUTANT(view_retracts_skipped_row)) {
        if (!after->type) return true;
        old.row = &none;
    }
    if (r->is_erased && after->type) {
        remember_row(b, to, r->key, after);
        if (!old.row->type) return true;
        new.row = &none;
    }
    if (after->type && put_join_key(d, r, after, &b->key)) joined = take_joined(b);
    if (d->join_key.len) new.joined = &joined;
    return d->window_ms ? windows_add(b, &new) : action_apply(b, to, &old, &new);
}

/* No backfill can record this value either. */
static bool is_oversized(const struct record_image *image)
{
    return image_is_one_row(image->type) && image->omitted > (i64)IMAGE_BYTES_MAX;
}

static bool has_members(u8 type) { return type == HEAD_TYPE_SET || type == HEAD_TYPE_ZSET; }

/* An oversized value was never added, so a built-in action has nothing to retract. */
static bool lacks_old_rows(const struct consumer_definition *d, const struct record *r)
{
    return r->before.omitted && (d->action == ACTION_FUNCTION || !is_oversized(&r->before));
}

/* Only the size of the change, or of its transaction, has kept these rows out of the record. */
static bool backfill_finds_new_rows(const struct record *r)
{
    return r->after.omitted && !is_oversized(&r->after) && r->after.type != HEAD_TYPE_STREAM &&
           !record_is_backfill(r);
}

static bool is_key_skipped(const struct cursor *cursor, const struct skipped_ids *skipped,
                           bool is_in_spare, const struct record *r)
{
    return skipped->count &&
           skipped_ids_find(skipped, skipped_id(&cursor->skipped, is_in_spare, r->key, NULL),
                            &(u32){0});
}

bool batch_needs_rebuild(const struct consumer_definition *d, const struct cursor *cursor,
                         const struct skipped_ids *skipped, const struct record *r)
{
    if (d->type != CONSUMER_VIEW || r->whole || MUTANT(view_ignores_flush)) return false;
    if (record_is_flush(r)) return true;
    if (cursor->build == BUILD_FIRST && r->backfill != cursor->backfill) return false;
    if (is_oversized(&r->before) && is_oversized(&r->after)) return false;
    bool ends_value = r->before.type && r->before.type != r->after.type;
    return lacks_old_rows(d, r) || backfill_finds_new_rows(r) ||
           (ends_value && (is_key_skipped(cursor, skipped, false, r) ||
                           is_key_skipped(cursor, skipped, true, r)));
}

static void note_member(void *context, str field)
{
    *(bool *)context |= !str_equal(field, STR("value")) && !str_begins(field, STR("joined."));
}

/* A template filters by the members of an object. Other values must not vanish in that way. */
static bool is_unreadable(struct batch *b, const struct record *r)
{
    const struct consumer_definition *d = b->definition;
    struct doc_meter meter = {.limit = UINT64_MAX};
    struct doc_problem problem;
    bool needs_members = false;
    u32 depth;

    if (!r->is_of_topic || !r->after.type) return false;
    for (u32 i = 0; i < d->key_count; i++)
        template_each_field(d->keys[i], note_member, &needs_members);
    for (u32 i = 0; i < d->sum_count; i++) note_member(&needs_members, d->sums[i]);
    buf_clear(&b->scratch);
    return needs_members && (doc_parse(r->after.data, &meter, &b->scratch, &depth, &problem) ||
                             doc_type_of(buf_str(&b->scratch)) != DOC_OBJECT);
}

static bool is_complete(struct batch *b, const struct record *r)
{
    if (is_unreadable(b, r)) return batch_fail(b, "ERR the record's value is not a JSON object");
    if (r->after.omitted || lacks_old_rows(b->definition, r))
        return batch_fail(b, "TOOBIG limit=feed.image-bytes the value was too large to record");
    /* A purge verifies views, and must not stop a view. The lost entries show as differences. */
    if (str_equal(r->event, STR("backfill-trimmed")) && b->cursor.build != BUILD_VERIFY)
        return batch_fail(b, "ERR the stream has lost entries, so a view cannot be built from it");
    return true;
}

/* A trigger hears of every change. A view's function and a copy hear that a key is gone. */
static bool needs_call_without_rows(const struct consumer_definition *d, const struct record *r)
{
    if (d->action == ACTION_FUNCTION && d->type == CONSUMER_TRIGGER) return true;
    return d->type != CONSUMER_PROCESSOR && r->before.type && r->before.type != r->after.type;
}

/* Whether the target may have an old value for which the record has no rows: a stream that another
 * type replaces, or a trigger's copy from before a flush or a skipped record. */
static bool needs_removal_first(struct batch *b, const struct record *r)
{
    const struct consumer_definition *d = b->definition;
    struct scope scope = scope_of(d, r, &none);
    bool has_new_type = r->before.type != r->after.type;

    if (r->before.type == HEAD_TYPE_STREAM)
        return r->after.type && has_new_type &&
               (d->type == CONSUMER_VIEW || d->action == ACTION_COPY);
    if (d->type != CONSUMER_TRIGGER || d->action != ACTION_COPY) return false;
    bool may_be_stale = r->before.omitted
                            ? has_new_type || image_is_one_row(r->before.type)
                            : d->has_new_rules && !r->before.type &&
                                  r->after.type != HEAD_TYPE_STRING && !r->is_of_topic;
    buf_clear(&b->key);
    return may_be_stale && template_expand(d->keys[0], &scope, &b->key);
}

static bool add_record(struct batch *b, struct effects *to, struct record r)
{
    const struct consumer_definition *d = b->definition;
    bool has_rows = false, is_good = true;
    struct row before, after;

    if (is_ignored(d, &r) || is_key_skipped(&b->cursor, &b->skipped, to == &b->spare, &r))
        return true;
    if (needs_removal_first(b, &r)) {
        struct record removal = r;
        removal.after = r.before = (struct record_image){0};
        if (!add_rows(b, to, &removal, &none, &none)) return false;
    }
    if (d->type == CONSUMER_PROCESSOR) r.before = (struct record_image){0};
    if (!is_complete(b, &r)) return false;
    struct rows old = rows_of(&r.before), new = rows_of(&r.after);
    if (image_is_one_row(old.type) && image_is_one_row(new.type)) {
        (void)rows_next(&old, &before);
        (void)rows_next(&new, &after);
        return add_rows(b, to, &r, &before, &after);
    }
    for (; is_good && rows_next(&old, &before); has_rows = true)
        is_good = add_rows(b, to, &r, &before, &none);
    if (is_good && !has_rows && !new.rest.len && !image_is_one_row(new.type) &&
        needs_call_without_rows(d, &r))
        return add_rows(b, to, &r, &none, &none);
    while (is_good && rows_next(&new, &after)) is_good = add_rows(b, to, &r, &none, &after);
    return is_good;
}

static bool remember_skip(struct batch *b, struct effects *to, struct record r)
{
    struct rows rows = rows_of(&r.after);

    if (r.after.omitted && has_members(r.after.type))
        new_skips_add(&b->new_skips, skipped_id(&b->cursor.skipped, to == &b->spare, r.key, NULL));
    for (struct row row; rows_next(&rows, &row);) remember_row(b, to, r.key, &row);
    return true;
}

/* ---- Records ---- */

static bool add_to_databases(struct batch *b, const struct record *r,
                             bool (*add)(struct batch *b, struct effects *to, struct record r))
{
    const struct cursor *c = &b->cursor;
    bool is_live = c->build != BUILD_FIRST && !record_is_backfill(r);
    bool is_in_spare = c->build && (r->backfill == c->backfill || MUTANT(spare_takes_every_change));

    if (record_is_flush(r)) return true;
    return (!is_live || add(b, &b->live, *r)) && (!is_in_spare || add(b, &b->spare, *r));
}

static void pass(struct batch *b, const struct record *r)
{
    b->is_late = b->is_from_future = false;
    b->cursor.next_part = r->next_part;
    if (r->next_part) return;
    if (r->is_of_topic)
        b->cursor.lanes[r->partition].offset = r->offset + 1;
    else
        b->cursor.place = r->place;
    b->cursor.processed += !record_is_backfill(r);
}

bool batch_add_record(struct batch *b, const struct record *r)
{
    pass(b, r);
    if (!consumer_forwards(b->definition)) return add_to_databases(b, r, add_record);
    if (b->definition->action == ACTION_PUBLISH) action_publish(b, r);
    return true;
}

void batch_put_dead_letter(struct batch *b, const struct record *r, const char *reason)
{
    bool is_view = b->definition->type == CONSUMER_VIEW;
    struct resp_writer w = commands_begin(&b->dead_letters, is_view ? 9 : 7);

    resp_bulk_text(&w, "XADD");
    resp_bulk(&w, batch_own_key(b, CONSUMER_DEAD_LETTERS));
    if (is_view) {
        resp_bulk_text(&w, "MAXLEN");
        resp_bulk_text(&w, VIEW_DEAD_LETTERS_MAX);
    }
    resp_bulk_text(&w, "*");
    resp_bulk_text(&w, "error");
    resp_bulk_text(&w, r->is_erased ? ERASED_REASON : reason);
    resp_bulk_text(&w, "record");
    resp_bulk(&w, batch_stored_json(b, r));
    b->cursor.dead_letters++;
}

bool batch_add_dead_letter(struct batch *b, const struct record *r, const char *reason)
{
    const struct consumer_definition *d = b->definition;
    struct record retraction = *r;

    pass(b, r);
    batch_put_dead_letter(b, r->whole && image_is_one_row(r->after.type) ? r->whole : r, reason);
    if (d->type != CONSUMER_VIEW) return true;
    /* A collection keeps its other rows. */
    retraction.after = (struct record_image){
        .type = image_is_one_row(r->after.type) ? 0 : r->after.type};
    if (d->action != ACTION_FUNCTION && r->before.type &&
        !add_to_databases(b, &retraction, add_record))
        return false;
    return !b->remembers_skips || add_to_databases(b, r, remember_skip);
}

bool batch_add_readable_rows(struct batch *b, const struct record *r, const char *reason)
{
    batch_put_dead_letter(b, r, reason);
    b->skips_unreadable_rows = true;
    bool ok = batch_add_record(b, r);
    b->skips_unreadable_rows = false;
    return ok;
}

/* ---- The transaction ---- */

static void put_group(struct batch *b, const struct group *g, struct commands *out)
{
    const struct consumer_definition *d = b->definition;
    bool has_changed = g->rows;

    for (u32 i = 0; i < d->sum_count; i++) has_changed |= g->sums[i] != 0;
    if (!has_changed) return;
    struct resp_writer w = commands_begin(out, 5 + 2 * (size_t)d->sum_count);
    resp_bulk_text(&w, "Q.CONSUMER");
    resp_bulk_text(&w, "ADD");
    resp_bulk(&w, g->key);
    resp_bulk_text(&w, "count");
    resp_bulk_integer(&w, g->rows);
    for (u32 i = 0; i < d->sum_count; i++) {
        buf_clear(&b->scratch);
        decimal_print(g->sums[i], &b->scratch);
        resp_bulk(&w, d->sums[i]);
        resp_bulk(&w, buf_str(&b->scratch));
    }
    if (d->window_ms)
        COMMANDS_ADD(out, STR("ZADD"), batch_own_key(b, CONSUMER_OPEN_WINDOWS),
                     NUMBER_STR(g->window_end_ms), g->key);
}

static void put_in_database(u32 database, const struct commands *commands, struct commands *out)
{
    if (!commands->count) return;
    if (database) COMMANDS_ADD(out, STR("SELECT"), NUMBER_STR(database));
    commands_append(out, commands);
    if (database) COMMANDS_ADD(out, STR("SELECT"), STR("0"));
}

static void put_effects(struct batch *b, u32 database, struct effects *e, struct commands *out)
{
    for (u32 i = 0; i < e->group_count; i++) put_group(b, e->groups[i], &e->commands);
    put_in_database(database, &e->commands, out);
}

void batch_finish(struct batch *b, struct commands *out)
{
    const struct consumer_definition *d = b->definition;
    /* A published keyspace would publish its own dead letters. */
    bool is_aside = d->type == CONSUMER_VIEW || consumer_forwards(d) || b->diverts_letters;

    put_effects(b, 0, &b->live, out);
    put_effects(b, VIEW_SPARE_DATABASE, &b->spare, out);
    put_in_database(is_aside ? VIEW_DEAD_LETTER_DATABASE : 0, &b->dead_letters, out);
    new_skips_put(&b->new_skips, &b->cursor.skipped, d->controls.token, &b->skips);
    put_in_database(VIEW_SKIPPED_DATABASE, &b->skips, out);
}
