/* A state machine that is not Redis is backed up and restored. Its texts leave in pieces, and a
 * piece comes back by an entry that appends it if the text is exactly as long as its offset. */
#include "cli/backup/testing/round_trip.h"

enum { TEXT_RECORD = 40, PIECE_BYTES = 100, OFFSET_BYTES = 8, ENTRY_LOAD = ENTRY_EXEC };

/* ---- the machine: a record's value is offset:u64 | piece ---- */

static bool count_text(void *context, str name, str text)
{
    (void)name, (void)text;
    ++*(u64 *)context;
    return true;
}

static void count_texts(const struct machine *m, struct buf *state, u64 *rows)
{
    u64 next;

    (void)state;
    *rows = 0;
    CHECK_OK(store_scan(texts_of(m)->store, TEXTS_BLOCK, 0, UINT64_MAX, count_text, rows, &next));
}

static err write_piece(const struct machine_backup *b, u32 keyspace, str name, str text, u64 *from,
                       struct buf *out, bool *told)
{
    size_t bytes = size_min(PIECE_BYTES, text.len - *from);
    struct buf value = {0};

    (void)b, (void)keyspace;
    buf_append_u64(&value, *from);
    buf_append(&value, text.at + *from, bytes);
    backup_row_encode(
        &(struct backup_row){.type = TEXT_RECORD, .key = name, .value = buf_str(&value)}, out);
    buf_done(&value);
    *from = *from + bytes < text.len ? *from + bytes : 0;
    *told = true;
    return OK;
}

struct piece { /* a request, and the body of its entry: name_len:u32 | name | offset:u64 | bytes */
    str name, bytes;
    u64 offset;
};

static bool read_piece(str request, struct piece *out)
{
    struct reader r = reader_of(request);

    out->name = reader_str(&r, reader_u32(&r));
    out->offset = reader_u64(&r);
    out->bytes = reader_str(&r, reader_left(&r));
    return !r.bad;
}

static str text_of(struct store *store, str name)
{
    str text;
    bool found;

    CHECK_OK(store_get(store, TEXTS_BLOCK, name, &text, &found));
    return found ? text : STR("");
}

static err apply(struct machine *m, const struct entry *e, u64 ver, struct buf *out)
{
    struct store *store = texts_of(m)->store;
    struct buf text = {0};
    struct piece p;

    CHECK_OK(texts_apply(m, e, ver, out));
    if (e->op != ENTRY_LOAD) return OK;
    CHECK(read_piece(e->body, &p));
    buf_append_str(&text, text_of(store, p.name));
    buf_append_text(out, text.len < p.offset ? "early" : "loaded");
    if (text.len == p.offset) {
        buf_append_str(&text, p.bytes);
        store_put(store, TEXTS_BLOCK, p.name, buf_str(&text), STR(""));
    }
    buf_done(&text);
    return OK;
}

static struct machine *make_texts(struct store *store)
{
    static const struct machine_backup_ops backup_ops = {.begin = count_texts, .row = write_piece};
    static struct machine_ops ops;

    ops = texts_ops;
    ops.apply = apply;
    ops.backup = &backup_ops;
    return texts_new(&ops, store, 1);
}

/* ---- its static tables ---- */

static bool decode(u8 db, str request, const struct restore_policy *policy,
                   struct restore_entry *out, struct buf *reason)
{
    struct piece p;

    (void)db, (void)policy;
    if (!read_piece(request, &p) || str_equal(p.name, STR("reserved"))) {
        buf_append_text(reason, "no such text may be loaded");
        return false;
    }
    out->place = RESTORE_AT_KEY;
    out->key = p.name;
    out->is_write = true;
    out->op = ENTRY_LOAD;
    buf_append_str(&out->body, request);
    return true;
}

static enum restore_verdict judge(str request, str reply, struct buf *reason)
{
    (void)request;
    if (str_equal(reply, STR("loaded"))) return RESTORE_DONE;
    buf_append_str(reason, reply);
    return RESTORE_RETRY;
}

static err inspect(const struct backup_row *row, str previous_key, enum backup_item *out)
{
    *out = str_equal(row->key, previous_key) ? BACKUP_ITEM_NONE : BACKUP_ITEM_KEY;
    return row->value.len >= OFFSET_BYTES ? OK : ERR_MALFORMED;
}

static void *restorer_new(struct restore_sink *sink) { return sink; }
static void restorer_free(void *restorer) { (void)restorer; }

static bool restore(void *restorer, const struct backup_row *row)
{
    struct restore_sink *sink = restorer;
    struct buf request = {0};

    buf_append_u32(&request, (u32)row->key.len);
    buf_append_str(&request, row->key);
    buf_append_str(&request, row->value);
    bool ok = sink->send(sink, row->db, buf_str(&request));
    buf_done(&request);
    return ok;
}

static bool restore_end(void *restorer)
{
    struct restore_sink *sink = restorer;

    return sink->flush(sink, NULL);
}

static const struct restore_model text_model = {.name = "text", .decode = decode, .judge = judge};
static const struct backup_format text_format = {.types = (u64)1 << TEXT_RECORD,
                                                 .inspect = inspect,
                                                 .model = &text_model,
                                                 .restorer_new = restorer_new,
                                                 .restore = restore,
                                                 .restore_end = restore_end,
                                                 .restorer_free = restorer_free};

/* ---- tests ---- */

enum { SHORT_TEXTS = 40, LONG_PARTS = 80 };

static struct one *backed_up_source(const char *more)
{
    struct one *source = one_with(make_texts);
    char line[32];

    submit(source, 'k', SHORT_TEXTS);
    for (u32 i = 0; i < LONG_PARTS; i++) {
        (void)snprintf(line, sizeof line, "long part-%05u", i);
        ask(source, line, 0);
    }
    if (more) ask(source, more, 0);
    fixture_run(&source->f, has_answers);
    round_trip_back_up(source);
    return source;
}

static u64 hash_of_texts(const struct one *o)
{
    u64 hash = 0, next;

    CHECK_OK(store_scan(part_store(o->part), TEXTS_BLOCK, 0, UINT64_MAX, texts_mix, &hash, &next));
    return hash;
}

static void check_round_trip(struct round_trip faults)
{
    struct one *source = backed_up_source(NULL), *target = one_with(make_texts);

    trip = faults;
    CHECK(round_trip_restore(source, target, &text_format));
    CHECK_EQ(trip.counts.keys, SHORT_TEXTS + 1);
    CHECK_EQ(text_of(part_store(target->part), STR("long")).len, 10 * LONG_PARTS);
    CHECK_EQ(hash_of_texts(target), hash_of_texts(source));
    CHECK(trip.entry_bytes_max < ENTRY_HEADER_BYTES + 2 * PIECE_BYTES);
    one_free(source);
    one_free(target);
}

TEST(restore, brings_back_a_machine_that_is_not_redis_in_bounded_entries)
{
    check_round_trip((struct round_trip){0});
}

TEST(restore, gives_the_same_state_when_entries_replies_and_answers_are_lost)
{
    check_round_trip((struct round_trip){.drop_entry = 37, .drop_reply = 23, .drop_answer = 3});
    CHECK(trip.entries > SHORT_TEXTS + 10 * LONG_PARTS / PIECE_BYTES);
}

TEST(restore, fails_with_the_reason_of_a_refused_request)
{
    struct one *source = backed_up_source("reserved text"), *target = one_with(make_texts);

    trip = (struct round_trip){0};
    CHECK(!round_trip_restore(source, target, &text_format));
    CHECK_STR(str_of(trip.client.sink.problem), "no such text may be loaded");
    one_free(source);
    one_free(target);
}

TEST(restore, writes_nothing_of_an_unknown_type)
{
    struct one *source = backed_up_source(NULL), *target = one_with(make_texts);
    struct backup_format other = text_format;

    other.types <<= 1;
    trip = (struct round_trip){0};
    CHECK(!round_trip_restore(source, target, &other));
    CHECK(strstr(trip.client.sink.problem, "type 40, which this program does not know"));
    CHECK_EQ(trip.entries, 0);
    one_free(source);
    one_free(target);
}

TEST_MAIN(RUN(restore, brings_back_a_machine_that_is_not_redis_in_bounded_entries),
          RUN(restore, gives_the_same_state_when_entries_replies_and_answers_are_lost),
          RUN(restore, fails_with_the_reason_of_a_refused_request),
          RUN(restore, writes_nothing_of_an_unknown_type))
