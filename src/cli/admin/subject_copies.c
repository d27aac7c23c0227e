/* `quorate subject purge` checks each copy of the keyspace here, and purges the copy if possible.
 * A function that returns false has written the reason into the copy's `problem`. */
#include "base/bytes.h"
#include "base/mutant.h"
#include "cli/admin/subject_cmd.h"
#include "cli/backup/restore_client.h"
#include "cli/backup/subject_list.h"
#include "cli/common/listing.h"
#include "model/consumer/commands.h"
#include "model/core/flows.h"
#include "model/kv/redis/restore_rows.h"

#include <stdarg.h>
#include <stdio.h>

enum { LOOK_MS = 100, ERASURE_BYTES = SUBJECT_NAME_BYTES + 8 };

struct work {
    struct verb_call *call;
    struct purge_span span;
    struct data_copy *copy;
    struct cli_redis redis; /* of the keyspace that holds the copy */
    struct json consumers;
    bool has_purged;
};

PRINTF_LIKE(2, 3) static bool remains(struct work *w, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(w->copy->problem, sizeof w->copy->problem, format, args);
    va_end(args);
    return false;
}

static bool ask(struct work *w, const str *words, u32 count)
{
    return cli_redis_ask(&w->redis, MAY_REPEAT, words, count) || remains(w, "%s", w->redis.problem);
}

static bool await(struct work *w, const str *words, u32 count)
{
    return purge_ask(&w->redis, words, count) || remains(w, "%s", w->redis.problem);
}

static bool take_mark(struct work *w, i64 *out)
{
    return resp_line_integer(buf_str(&w->redis.reply), out) ||
           remains(w, "the node's reply is malformed");
}

static bool list_consumers(struct work *w)
{
    json_done(&w->consumers);
    w->consumers = (struct json){0};
    return ask(w, WORDS(STR("Q.CONSUMER"), STR("LIST"))) &&
           (listing_take(&w->redis, NULL, "all", &w->consumers) ||
            remains(w, "the node's reply is malformed"));
}

static u32 next_consumer(const struct work *w, u32 at)
{
    return json_each(&w->consumers, json_get(&w->consumers, 0, "all"), at);
}

/* ---- Views ---- */

/* Compares the view with a recomputation. A view that calls a function, or that aggregates a stream,
 * may keep data that the source has deleted. */
static bool verify_view(struct work *w)
{
    const struct json *j = &w->consumers;
    const char *view = w->copy->verify;

    if (!ask(w, WORDS(STR("Q.CONSUMER"), STR("VERIFY"), str_of(view)))) return false;
    for (; list_consumers(w); tool_sleep_ms(NULL, LOOK_MS)) {
        u32 at = next_consumer(w, 0);
        while (at && !str_equal(json_get_str(j, at, "name"), str_of(view)))
            at = next_consumer(w, at);
        str state = at ? json_get_str(j, at, "state") : STR("dropped");
        if (str_is_word(state, "running"))
            return !json_get_u64(j, at, "differences") ||
                   remains(w,
                           "the view differs from its source: run quorate view rebuild %s into=%s",
                           view, w->copy->name);
        if (!str_is_word(state, "verifying") && !str_is_word(state, "building") &&
            !str_is_word(state, "rebuilding"))
            return remains(w, "the view is %.*s: see quorate consumer list", STR_ARG(state));
    }
    return false;
}

/* Drops the history and feed of a copy, and cuts the copy's logs. FOLLOW waits until a view has all
 * changes of its source. The nodes rewrite their files later, once for the source and all copies.
 *
 * Every purge repeats this work, because no mark shows whether the copy deleted a subject's keys
 * before the last purge or afterwards. */
static bool purge_keyspace(struct work *w)
{
    i64 mark = 0;

    if (MUTANT(purge_skips_copies)) return true;
    if (w->copy->verify[0] && !verify_view(w)) return false;
    w->has_purged = true;
    return await(w, WORDS(STR("Q.SUBJECT"), STR("FOLLOW"), NUMBER_STR(w->span.mark))) &&
           take_mark(w, &mark) &&
           await(w, WORDS(STR("Q.SUBJECT"), STR("PURGE"), NUMBER_STR(mark))) &&
           (purge_cut_logs(w->call, w->copy->name, (u64)mark) ||
            remains(w, "a node has not taken part"));
}

/* ---- Keyspaces with the same subjects ---- */

static bool fetch_erasures(struct work *w, struct buf *out)
{
    struct restore_client c;
    bool ok = restore_client_open_subject_keys(&c, NULL, &w->call->place,
                                               str_of(w->call->words[0])) &&
              subject_fetch_erasures(&c.sink, NULL, out);

    restore_client_close(&c);
    return ok || remains(w, "cannot list the erasures: %s", c.sink.problem);
}

/* Appends to `left` each erasure whose subject has keys in the keyspace. An erasure that is newer
 * than the last complete purge is also appended if the keyspace has not erased that subject since
 * the purge. */
static bool select_remaining(struct work *w, const char *keyspace, str erasures, struct buf *left)
{
    struct restore_client c;
    struct buf replies = {0};
    bool ok = restore_client_open_subject_keys(&c, NULL, &w->call->place, str_of(keyspace));

    for (struct reader r = reader_of(erasures); ok && reader_left(&r);) {
        str name = reader_str(&r, SUBJECT_NAME_BYTES);
        str since = reader_u64(&r) > w->span.complete ? NUMBER_STR(w->span.complete) : STR("-1");
        ok = restore_send_words(&c.sink, 0, WORDS(STR("Q.SUBJECT"), STR("REMAINS"), name, since));
    }
    ok = ok && c.sink.flush(&c.sink, &replies);
    struct reader all = reader_of(erasures);
    for (struct reader r = reader_of(buf_str(&replies)); !r.bad && reader_left(&r);) {
        str erasure = reader_str(&all, ERASURE_BYTES);
        if (!str_equal(reader_str(&r, reader_u32(&r)), STR(":0\r\n")))
            buf_append_str(left, erasure);
    }
    buf_done(&replies);
    restore_client_close(&c);
    return ok || remains(w, "cannot compare the erasures: %s", c.sink.problem);
}

/* Has the copy erased each subject that the source has erased? The copy may keep a subject that a
 * client wrote to the source again after a complete purge. */
static bool has_same_erasures(struct work *w, str erasures)
{
    struct buf in_copy = {0}, in_both = {0};
    bool ok = select_remaining(w, w->copy->name, erasures, &in_copy) &&
              select_remaining(w, w->call->words[0], buf_str(&in_copy), &in_both);
    size_t left = in_copy.len / ERASURE_BYTES;

    for (struct reader r = reader_of(buf_str(&in_both)); reader_left(&r);) {
        (void)reader_str(&r, SUBJECT_NAME_BYTES);
        left -= reader_u64(&r) <= w->span.complete;
    }
    buf_done(&in_copy);
    buf_done(&in_both);
    return ok &&
           (!left ||
            remains(
                w,
                "subjects left: %zu; run quorate subject erase %s SUBJECT, and purge that keyspace",
                left, w->copy->name));
}

static bool purge_subjects(struct work *w)
{
    struct buf erasures = {0};
    bool is_source = !strcmp(w->copy->name, w->call->words[0]);
    bool ok = fetch_erasures(w, &erasures) && has_same_erasures(w, buf_str(&erasures));

    buf_done(&erasures);
    return (is_source || purge_keyspace(w)) && ok;
}

/* Below format level 4, the erasures of two keyspaces cannot be compared. The copy passes as
 * `unchecked` if the operator has purged the copy separately. */
static bool has_own_purge(struct work *w)
{
    const char *name = w->copy->name;
    i64 mark = 0;

    if (!strcmp(name, w->call->words[0])) return true;
    if (!ask(w, WORDS(STR("Q.SUBJECT"), STR("MARK"))) || !take_mark(w, &mark)) return false;
    bool has_erasure = (u64)mark > w->span.complete || (mark && w->span.complete >= w->span.mark);
    w->copy->is_unchecked = has_erasure && purge_is_complete(w->call, name, (u64)mark);
    return w->copy->is_unchecked ||
           remains(w, "erase the same subjects there, and run quorate subject purge %s", name);
}

/* ---- Dead letters ---- */

/* Reads the consumers' counters and not their streams, because a deleted stream of dead letters is
 * still in the history and in backups. */
static bool has_no_dead_letters(struct work *w)
{
    const struct json *j = &w->consumers;

    if (!list_consumers(w)) return false;
    for (u32 at = 0; (at = next_consumer(w, at));)
        if ((json_get_u64(j, at, "dead-letters") || json_get_u64(j, at, "late-records")) &&
            !str_is_word(json_get_str(j, at, "type"), "view"))
            return remains(w,
                           "%.*s has written dead letters or late records, which have no subject",
                           STR_ARG(json_get_str(j, at, "name")));
    return true;
}

/* ---- All copies ---- */

static bool purge_copy(struct work *w)
{
    const char *kind = w->copy->kind, *name = w->copy->name, *colon = strchr(name, ':');

    if (!strcmp(kind, "view")) return purge_keyspace(w);
    if (!strcmp(kind, "subjects")) return purge_subjects(w);
    if (!strcmp(kind, "own-purge")) return has_own_purge(w);
    if (!strcmp(kind, "dead-letters")) return has_no_dead_letters(w);
    if (!strcmp(kind, "hidden")) return remains(w, "run quorate ks drop %s --erase", name);
    if (!strcmp(kind, "backups") && colon)
        return remains(w, "one key opens all subjects: run quorate ks erase %s", colon + 1);
    if (!strcmp(kind, "external")) return remains(w, "this cluster cannot erase the copy");
    return remains(w, "the copy has no erasure by subject: delete the copy");
}

bool purge_copies(struct verb_call *call, struct data_copies *copies, struct purge_span span)
{
    bool has_purged = false;

    for (u32 i = 0; i < copies->count; i++) {
        struct work w = {.call = call, .span = span, .copy = &copies->all[i]};
        const struct loader *source = &call->redis.loader;
        cli_redis_open(&w.redis,
                       &(struct loader_target){.places = &source->places[source->place],
                                               .keyspace = core_copy_holder(str_of(w.copy->name))});
        (void)purge_copy(&w);
        has_purged |= w.has_purged;
        cli_redis_close(&w.redis);
        json_done(&w.consumers);
    }
    return has_purged;
}

/* ---- The verdict ---- */

bool purge_leaves_copy(const struct data_copies *copies)
{
    for (u32 i = 0; i < copies->count; i++)
        if (copies->all[i].problem[0] && !copies->all[i].is_excepted) return true;
    return false;
}

void purge_print_copies(const struct data_copies *copies, const struct verb_call *call)
{
    static const char *const headers[] = {"COPY", "MADE BY", "VERDICT", "REMARK"};
    static const char *const members[] = {"name", "made-by", "verdict", "remark"};
    struct buf list = {0};
    struct table t;

    if (!call->json && !copies->count) return;
    if (!call->json) table_init(&t, headers, ARRAY_LEN(headers));
    buf_append_u8(&list, '[');
    for (u32 i = 0; i < copies->count; i++) {
        const struct data_copy *c = &copies->all[i];
        const char *verdict = c->is_unchecked  ? "unchecked"
                              : !c->problem[0] ? "clear"
                              : c->is_excepted ? "excepted"
                                               : "remains";
        const char *const cells[] = {c->name, c->made_by, verdict, c->problem};
        bool first = true;
        json_begin_element(&list);
        for (u32 column = 0; column < ARRAY_LEN(cells); column++) {
            json_put_text(&list, &first, members[column], str_of(cells[column]));
            if (!call->json) listing_put_cell(&t, str_of(cells[column]));
        }
        buf_append_u8(&list, '}');
    }
    if (call->json) {
        printf(",\"copies\":%.*s]", STR_ARG(buf_str(&list)));
    } else {
        printf("\n");
        table_print(&t, "", stdout);
    }
    buf_done(&list);
}
