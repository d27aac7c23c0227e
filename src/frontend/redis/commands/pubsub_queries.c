/* PUBSUB: what is listened to, on all nodes. Inside MULTI only this one is asked. */
#include "frontend/redis/commands/pubsub_queries.h"

#include "base/mem.h"
#include "base/meter.h"
#include "frontend/redis/dispatch.h"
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
    struct gap gap;         /* its `replies` are the nodes' rows, and later the reply */
    struct awaited awaited; /* not inside MULTI */
    struct sliced_task sorting;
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

/* Replaces the nodes' rows with the reply, which is the same in RESP2 and RESP3. */
static void write_reply(struct listing *l, struct meter *meter)
{
    struct buf reply = {0};
    struct resp_writer w = {&reply, 2};
    u32 count;
    struct row *rows = rows_of(l->too_many ? STR("") : buf_str(&l->gap.replies), &count);

    if (l->too_many)
        resp_error(&w,
                   "TOOBIG limit=command.reply-bytes there are too many channels for one reply; "
                   "name a narrower pattern");
    else if (l->form == FORM_ROWS)
        put_rows(&w, rows, count, l->names);
    else
        put_names(&w, l->form, rows, count, meter);
    mem_free(rows);
    buf_done(&l->gap.replies);
    l->gap.replies = reply;
}

static void put_gap(struct gap *g, struct resp_writer *w)
{
    buf_append_str(w->out, buf_str(&g->replies));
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

static struct awaited *awaited_of(struct listing *l)
{
    return l->gap.of ? &l->gap.of->awaited : &l->awaited;
}

static bool has_long_sort(const struct listing *l)
{
    return !l->too_many && l->form != FORM_ROWS && l->gap.replies.len > INLINE_SORT_BYTES;
}

static void sort_in_slices(struct sliced_task *task, struct meter_scheduler *scheduler)
{
    write_reply(CONTAINER_OF(task, struct listing, sorting),
                &(struct meter){.scheduler = scheduler});
}

static void on_sorted(struct sliced_task *task, bool is_cancelled)
{
    if (!is_cancelled) awaited_close(awaited_of(CONTAINER_OF(task, struct listing, sorting)));
}

static void on_all_answered(struct question *q)
{
    struct listing *l = CONTAINER_OF(q, struct listing, gap.question);
    struct slot *s = awaited_of(l)->slot;

    if (!has_long_sort(l)) {
        write_reply(l, NULL);
        awaited_close(awaited_of(l));
        return;
    }
    s->must_end = true; /* the slot keeps the listing, even if the client disconnects */
    l->sorting = (struct sliced_task){.run = sort_in_slices, .done = on_sorted};
    sliced_start(&s->client->door->long_calls, s->ask.keyspace, &l->sorting);
}

static void answer(struct awaited *a)
{
    struct listing *l = CONTAINER_OF(a, struct listing, awaited);

    if (l->done)
        l->done(a->slot, l->context, buf_str(&l->gap.replies));
    else
        redis_slot_answer_buffer(a->slot, &l->gap.replies);
    l->done = NULL;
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
    bool has_all_rows = !question_is_open(&l->gap.question);
    if (has_all_rows && !has_long_sort(l)) {
        write_reply(l, NULL);
        put_gap(&l->gap, &call->w);
        listing_free(&l->awaited);
        return;
    }
    if (call->in_exec) {
        counted_add_gap(call->counted, &l->gap, call->w.out);
        call->counted->awaited.open++;
    } else {
        redis_reply_leave(call->door);
        call->later = true;
        awaited_begin(&l->awaited, redis_slot_push(call->client, call->request_bytes));
    }
    if (has_all_rows) on_all_answered(&l->gap.question);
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
    if (!question_is_open(&l->gap.question)) on_all_answered(&l->gap.question);
}

void door_pubsub_channels(struct call *call) { list_channels(call); }
void door_pubsub_shardchannels(struct call *call) { list_channels(call); }
void door_pubsub_numpat(struct call *call) { list_channels(call); }
void door_pubsub_numsub(struct call *call) { list_channels(call); }
void door_pubsub_shardnumsub(struct call *call) { list_channels(call); }
