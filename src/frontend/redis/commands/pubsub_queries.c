/* PUBSUB: what is listened to, on all nodes. Inside MULTI only this one is asked. */
#include "frontend/redis/commands/pubsub_queries.h"

#include "base/mem.h"
#include "base/meter.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/long_call.h"
#include "frontend/redis/pubsub/backlog.h"
#include "frontend/redis/pubsub/deliver.h"
#include "frontend/redis/pubsub/publish.h"

#define INLINE_SORT_BYTES (64 * KIB)

enum form {
    FORM_NAMES, /* CHANNELS: each once, whoever listens */
    FORM_COUNT, /* NUMPAT: how many these are */
    FORM_ROWS,  /* NUMSUB: those that were named, with their subscribers on all nodes */
};

struct listing {
    struct gap gap;
    struct awaited awaited; /* not inside MULTI */
    enum form form;
    u32 names; /* that were asked for */
    size_t bytes_max;
    bool too_many;
    pubsub_reply_fn *done; /* NULL: the listing is the slot's reply */
    void *context;
};

struct row {
    str name;
    u32 subscribers;
};

static struct row *rows_of(str bytes, u32 *count)
{
    struct reader r = reader_of(bytes);
    struct row *rows = NULL, row;
    u32 cap = 0;

    *count = 0;
    while (channel_row_next(&r, &row.name, &row.subscribers)) {
        rows = mem_grow(rows, *count, &cap, sizeof *rows);
        rows[(*count)++] = row;
    }
    return rows;
}

static int compare_names(const void *a, const void *b)
{
    return str_compare(((const struct row *)a)->name, ((const struct row *)b)->name);
}

static void put_names(struct resp_writer *w, enum form form, struct row *rows, u32 count,
                      struct meter *meter)
{
    u32 kept = 0;

    if (count) meter_sort(meter, rows, count, sizeof *rows, compare_names);
    for (u32 i = 0; i < count; i++)
        if (!i || !str_equal(rows[i].name, rows[i - 1].name)) rows[kept++] = rows[i];
    if (form == FORM_COUNT) {
        resp_integer(w, kept);
        return;
    }
    resp_array(w, kept);
    for (u32 i = 0; i < kept; i++) {
        resp_bulk(w, rows[i].name);
        meter_work(meter, METER_ROW);
    }
}

/* Each node names them all, in the order of the question. */
static void put_rows(struct resp_writer *w, const struct row *rows, u32 count, u32 names)
{
    resp_array(w, 2 * (size_t)names);
    for (u32 i = 0; i < names; i++) {
        u64 subscribers = 0;
        for (u32 j = i; j < count; j += names) subscribers += rows[j].subscribers;
        resp_bulk(w, rows[i].name);
        resp_integer(w, (i64)subscribers);
    }
}

static void put_listing(struct resp_writer *w, const struct listing *l)
{
    u32 count;

    if (l->too_many) {
        resp_error(w, "TOOBIG limit=command.reply-bytes there are too many channels for one reply; "
                      "name a narrower pattern");
        return;
    }
    struct row *rows = rows_of(buf_str(&l->gap.replies), &count);
    if (l->form == FORM_ROWS)
        put_rows(w, rows, count, l->names);
    else
        put_names(w, l->form, rows, count, NULL);
    mem_free(rows);
}

static void put_gap(struct gap *g, struct resp_writer *w)
{
    put_listing(w, CONTAINER_OF(g, struct listing, gap));
}

static void on_answered(struct question *q, str reply)
{
    struct listing *l = CONTAINER_OF(q, struct listing, gap.question);
    struct counted *exec = l->gap.of;

    l->too_many |= (exec ? exec->listed_bytes : l->gap.replies.len) + reply.len > l->bytes_max;
    if (l->too_many) return;
    buf_append_str(&l->gap.replies, reply);
    if (exec) exec->listed_bytes += reply.len;
}

static void on_all_answered(struct question *q)
{
    awaited_close(&CONTAINER_OF(q, struct listing, gap.question)->awaited);
}

/* The arguments are the form, as one byte, and the nodes' replies. */
static void put_names_in_slices(struct call *call)
{
    u32 count;
    struct row *rows = rows_of(call->argv[1], &count);

    put_names(&call->w, call->argv[0].at[0], rows, count, redis_long_call_meter(call));
    mem_free(rows);
}

static void answer(struct awaited *a)
{
    struct listing *l = CONTAINER_OF(a, struct listing, awaited);
    struct buf out = {0};
    struct resp_writer w = {&out, a->slot->client->settings.proto};

    if (!l->done && !l->too_many && l->form != FORM_ROWS &&
        l->gap.replies.len > INLINE_SORT_BYTES) {
        const u8 form = (u8)l->form;
        const str argv[] = {str_from(&form, 1), buf_str(&l->gap.replies)};
        redis_long_call_start(a->slot, put_names_in_slices, argv, ARRAY_LEN(argv));
        return;
    }
    put_listing(&w, l);
    if (l->done)
        l->done(a->slot, l->context, buf_str(&out));
    else
        redis_slot_answer(a->slot, buf_str(&out));
    l->done = NULL;
    buf_done(&out);
}

static void listing_free(struct awaited *a)
{
    struct listing *l = CONTAINER_OF(a, struct listing, awaited);

    if (l->done) l->done(NULL, l->context, STR(""));
    question_cancel(&l->gap.question);
    buf_done(&l->gap.replies);
    mem_free(l);
}

/* NULL: the arguments are wrong, and the error is written. */
static struct listing *begin_listing(struct redis_door *d, u32 keyspace, bool asks_others,
                                     const str *argv, u32 argc, struct resp_writer *w)
{
    static const struct query {
        const char *name;
        enum form form;
        u8 kind;
    } queries[] = {{"channels", FORM_NAMES, CHANNEL_PLAIN},
                   {"shardchannels", FORM_NAMES, CHANNEL_SHARD},
                   {"numpat", FORM_COUNT, CHANNEL_PATTERN},
                   {"numsub", FORM_ROWS, CHANNEL_PLAIN},
                   {"shardnumsub", FORM_ROWS, CHANNEL_SHARD}};
    const struct query *q = NULL;
    struct buf names = {0};

    for (size_t i = 0; i < ARRAY_LEN(queries); i++)
        if (str_is_word(argv[1], queries[i].name)) q = &queries[i];
    if (!q || (q->form != FORM_ROWS && argc > 3)) {
        resp_errorf(
            w, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try PUBSUB HELP.",
            STR_ARG(argv[1]));
        return NULL;
    }
    struct listing *l = mem_zalloc(sizeof *l);
    l->form = q->form;
    l->bytes_max = d->config->value_bytes_max;
    l->gap.put = put_gap;
    l->names = argc - 2;
    l->gap.question.answered = on_answered;
    l->gap.question.done = on_all_answered;
    l->awaited.answer = answer;
    l->awaited.free = listing_free;
    if (q->form == FORM_ROWS && !l->names) return l;
    for (u32 i = 2; i < argc; i++) channel_row_put(&names, argv[i], 0);
    struct channels_ask a = {keyspace, q->kind, q->form != FORM_ROWS, buf_str(&names)};
    if (!messages_put_channels(d, &a, NULL, &l->gap.replies))
        backlog_add_listing(d, &a, others_ask_self(d, &l->gap.question));
    if (asks_others) others_ask_channels(d, &a, &l->gap.question);
    buf_done(&names);
    return l;
}

static void list_channels(struct call *call)
{
    struct listing *l = begin_listing(call->door, call->client->keyspace->id, !call->in_exec,
                                      call->argv, call->argc, &call->w);

    if (!l) return;
    if (!question_is_open(&l->gap.question)) {
        put_listing(&call->w, l);
        listing_free(&l->awaited);
        return;
    }
    if (call->in_exec) {
        counted_add_gap(call->counted, &l->gap, call->w.out);
        return;
    }
    redis_reply_leave(call->door);
    call->later = true;
    awaited_begin(&l->awaited, redis_slot_push(call->client, call->request_bytes));
}

void redis_pubsub_query(struct slot *s, const str *argv, u32 argc, void *context,
                        pubsub_reply_fn *done)
{
    struct buf error = {0};
    struct listing *l = begin_listing(s->client->door, s->ask.keyspace, true, argv, argc,
                                      &(struct resp_writer){&error, 2});

    if (!l) {
        done(s, context, buf_str(&error));
        buf_done(&error);
        return;
    }
    l->done = done;
    l->context = context;
    awaited_begin(&l->awaited, s);
    if (!question_is_open(&l->gap.question)) awaited_close(&l->awaited);
}

void door_pubsub_channels(struct call *call) { list_channels(call); }
void door_pubsub_shardchannels(struct call *call) { list_channels(call); }
void door_pubsub_numpat(struct call *call) { list_channels(call); }
void door_pubsub_numsub(struct call *call) { list_channels(call); }
void door_pubsub_shardnumsub(struct call *call) { list_channels(call); }
