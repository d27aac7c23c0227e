/* For tests: a keyspace with one index, and the frontend's part of a query. */
#pragma once

#include "model/kv/redis/testing/kv_fixture.h"

#include "model/kv/redis/search.h"
#include "model/search/indexes.h"

struct search_fixture {
    struct kv_fixture f;
    struct search_budget budget;
    struct buf definition, reply, text;
    const char *rights; /* of the next queries; NULL: all */
    u64 past_us;        /* likewise; 0: the present */
    u64 later_us;       /* the reader's clock is so far ahead of the log */
    bool needs_tick, may_store;
    void (*meanwhile)(struct search_fixture *s); /* runs once, when a query is set aside */
};

static inline void work_off(struct search_fixture *s)
{
    for (bool more = true; more;) {
        more = false;
        CHECK_OK(s->f.machine->ops->derive(s->f.machine, &more));
    }
}

/* The index is not built yet. */
static inline void define(struct search_fixture *s, const char *arguments)
{
    struct resp_parser words = words_of(arguments);

    buf_clear(&s->definition);
    words_encode(words.args, words.argc, &s->definition);
    resp_parser_done(&words);
    str definition = buf_str(&s->definition);
    kv_machine_define_indexes(s->f.machine,
                              &(struct search_definitions){&definition, 1, 1, s->may_store});
}

static inline void drop_index(struct search_fixture *s)
{
    kv_machine_define_indexes(s->f.machine, &(struct search_definitions){.epoch = 1});
}

static inline void search_init(struct search_fixture *s, const char *arguments)
{
    *s = (struct search_fixture){.budget.bytes_max = 256 * MIB};
    fixture_init(&s->f);
    s->f.kv->options.walk_rows_max = 100;
    kv_machine_share_budget(s->f.machine, &s->budget);
    define(s, arguments);
    work_off(s);
}

static inline void search_done(struct search_fixture *s)
{
    fixture_done(&s->f);
    CHECK_EQ(s->budget.bytes + s->budget.building + s->budget.over_limit, 0);
    buf_done(&s->definition);
    buf_done(&s->reply);
    buf_done(&s->text);
}

static inline void read_to_end(struct search_fixture *s)
{
    struct machine *m = s->f.machine;
    struct buf body = s->f.body;
    struct entry e = {.op = ENTRY_COMMAND,
                      .flags = s->past_us ? ENTRY_PAST : 0,
                      .hlc = hlc_from_us(s->past_us),
                      .body = buf_str(&body)};
    u64 aside = 0;

    s->f.body = (struct buf){0};
    buf_clear(&s->reply);
    do CHECK_OK(m->ops->read(m, &e, s->f.now_us + s->later_us, 7, &s->reply, &s->needs_tick));
    while (m->ops->long_reads->goes_on(m) &&
           !(s->meanwhile && (aside = m->ops->long_reads->set_aside(m))));
    for (bool ended = !aside; !ended;) {
        void (*meanwhile)(struct search_fixture *) = s->meanwhile;
        s->meanwhile = NULL; /* the function may set itself again */
        if (meanwhile) meanwhile(s);
        err failed = m->ops->long_reads->resume(m, aside, &s->reply, &s->needs_tick, &ended);
        if (failed == ERR_STALE) {
            buf_append_text(&s->reply, "-cancelled\r\n");
            break;
        }
        CHECK_OK(failed);
    }
    buf_done(&body);
}

/* A reply on one line: its strings and numbers, with brackets around inner arrays. */
static inline void put_flat(str reply, struct buf *out)
{
    i64 left[8], number;
    u32 depth = 0;
    str whole, value;

    while (reply.at && reply.len) {
        const u8 *end = memchr(reply.at, '\r', reply.len);
        bool is_array = resp_take_number(reply, '*', &number, &value);
        if (out->len && buf_bytes(out)[out->len - 1] != '[') buf_append_u8(out, ' ');
        if (depth) left[depth - 1]--;
        if (is_array) {
            if (depth) buf_append_u8(out, '[');
            left[depth++] = number;
            reply = value;
        } else if (reply.at[1] != '-' && resp_take_bulk(&reply, &whole, &value)) {
            buf_append_str(out, value);
        } else {
            buf_append(out, reply.at + 1, (size_t)(end - reply.at - 1));
            reply = str_from(end + 2, reply.len - (size_t)(end + 2 - reply.at));
        }
        while (depth && !left[depth - 1])
            if (--depth) buf_append_u8(out, ']');
    }
}

/* `line`: the command without the index's name. */
static inline str ask(struct search_fixture *s, const char *line)
{
    struct resp_parser words = words_of(line);
    struct problem error = {0};
    struct search_request request;
    struct search_results results;
    str argv[64] = {words.args[0], buf_str(&s->definition)}, whole, share;

    memcpy(argv + 2, words.args + 1, (words.argc - 1) * sizeof *argv);
    buf_clear(&s->f.body);
    entry_encode_command(0, argv, words.argc + 1, &s->f.body);
    if (s->rights) entry_add_rights(&s->f.body, 0, str_of(s->rights));
    read_to_end(s);
    str reply = buf_str(&s->reply);
    if (reply.len && resp_take_bulk(&reply, &whole, &share)) {
        struct search_schema *schema = search_schema_new(argv[1], &error);
        CHECK(search_request_parse(&request,
                                   kv_search_command_of(command_find(&kv_commands, argv[0])),
                                   schema, argv + 2, words.argc - 1, &error));
        search_results_init(&results, &request, MIB);
        CHECK(search_results_merge(&results, share));
        search_results_finish(&results);
        buf_clear(&s->reply);
        search_reply(&results, STR("index"), &(struct resp_writer){&s->reply, 2});
        search_results_done(&results);
        search_request_done(&request);
        search_schema_unref(schema);
    }
    resp_parser_done(&words);
    buf_clear(&s->text);
    put_flat(buf_str(&s->reply), &s->text);
    return buf_str(&s->text);
}

/* Of an error, the beginning is enough. */
static inline void expect(struct search_fixture *s, const char *line, const char *expected)
{
    str got = ask(s, line);

    if (!str_equal(got, str_of(expected)) &&
        !(str_begins(got, STR("ERR")) && str_begins(got, str_of(expected))))
        fail_msg("%s gives: %.*s\nexpected: %s", line, STR_ARG(got), expected);
}
