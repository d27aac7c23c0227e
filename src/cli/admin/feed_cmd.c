/* `quorate feed`: every change of a keyspace, a line of JSON each, in order, for as long as one listens. */
#include "cli/client/backoff.h"
#include "cli/common/commands.h"
#include "cli/common/put_file.h"
#include "cli/common/verb_redis.h"

#include "model/consumer/commands.h"
#include "model/consumer/record.h"
#include "model/kv/redis/subscription_commands.h"
#include "wire/json/bytes.h"
#include "wire/resp/resp.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { REST_MS = 50, COUNT_MOST = 1000, TRIES = 12, TRY_MS = 250, NOTE_MS = 10000 };

struct feed_reader {
    struct verb_call *call;
    char place[CHANGE_PLACE_TEXT];
    const char *file;                  /* which remembers the place; NULL: nobody does */
    u64 noted_ms;                      /* of the place in it */
    u64 count;                         /* of changes asked for at once */
    bool ends;                         /* when there are no more */
    const char *subscription, *prefix; /* NULL: not given */
    bool backfills;
};

/* ---- lines ---- */

static bool take_integer(str *from, i64 *out) { return resp_take_number(*from, ':', out, from); }

static bool take_text(str *from, str *out)
{
    str whole;
    return resp_take_bulk(from, &whole, out);
}

static void put_array(struct json_bytes *w, const void *words)
{
    str rest = *(const str *)words, word;

    buf_append_u8(w->out, '[');
    while (rest.len && take_text(&rest, &word)) {
        json_bytes_put(w, word);
        if (rest.len) buf_append_u8(w->out, ',');
    }
    buf_append_u8(w->out, ']');
}

static bool put_words(str *from, i64 count, struct buf *out)
{
    str words = *from, word;

    for (i64 i = 0; i < count; i++)
        if (!take_text(from, &word)) return false;
    words.len -= from->len;
    json_put_nested_bytes(out, &(bool){false}, "command", &words, put_array);
    return true;
}

/* What the server told of one change, as a line. */
static bool put_line(str *from, struct buf *out)
{
    struct change_place place;
    str text, event, key, kind, value;
    i64 parts, db, bytes;
    bool first = true;

    if (!resp_take_number(*from, '*', &parts, from) || parts < 4 || !take_text(from, &text) ||
        !change_place_parse(text, &place) || !take_integer(from, &db) || !take_text(from, &event) ||
        !take_text(from, &key))
        return false;
    buf_append_u8(out, '{');
    json_put_text(out, &first, "place", text);
    json_put_number(out, &first, "ms", place.hlc / 4096 / 1000);
    json_put_number(out, &first, "db", (u64)db);
    json_put_text(out, &first, "event", event);
    if (key.len) json_put_bytes(out, &first, "key", key);
    if (parts > 4 && !take_text(from, &kind)) return false;
    if (parts > 4 && str_equal(kind, STR("value"))) {
        if (!take_text(from, &value)) return false;
        json_put_bytes(out, &first, "value", value);
    } else if (parts > 4 && str_equal(kind, STR("bytes"))) {
        if (!take_integer(from, &bytes)) return false;
        json_put_number(out, &first, "bytes", (u64)bytes);
    } else if (parts > 4 && !put_words(from, parts - 5, out)) {
        return false;
    }
    buf_append_text(out, "}\n");
    return true;
}

/* A terminal gets them through stdout, which escapes the C1 controls that JSON allows (output.h). */
static bool write_lines(str lines)
{
    if (!lines.len || !isatty(STDOUT_FILENO)) return write_whole(STDOUT_FILENO, lines);
    return fwrite(lines.at, 1, lines.len, stdout) == lines.len && fflush(stdout) == 0;
}

/* ---- the place ---- */

static bool read_place(struct feed_reader *f)
{
    struct buf text = {0};
    int fd = open(f->file, O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return errno == ENOENT ||
               !call_fail(f->call, "FAILED", "cannot read %s: %s", f->file, strerror(errno));
    ssize_t got = read(fd, buf_reserve(&text, CHANGE_PLACE_TEXT), CHANGE_PLACE_TEXT);
    close(fd);
    str place = str_from(text.data, got > 0 ? (size_t)got : 0);
    while (place.len && place.at[place.len - 1] <= ' ') place.len--;
    struct change_place parsed;
    bool good = place.len < CHANGE_PLACE_TEXT && change_place_parse(place, &parsed);
    if (good) snprintf(f->place, sizeof f->place, "%.*s", STR_ARG(place));
    buf_done(&text);
    return good || !call_fail(f->call, "FAILED", "%s does not contain a feed position", f->file);
}

static u64 ms_of(str place)
{
    struct change_place at = {0};
    return change_place_parse(place, &at) ? at.hlc / 4096 / 1000 : 0;
}

/* Behind the lines that lead there, and whole whenever this process ends. */
static bool write_place(struct feed_reader *f)
{
    char path[4096];

    if (!f->file) return true;
    f->noted_ms = ms_of(str_of(f->place));
    snprintf(path, sizeof path, "%s.new", f->file);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0640);
    bool ok = fd >= 0 && write_whole(fd, str_of(f->place)) && write_whole(fd, STR("\n")) &&
              fsync(fd) == 0;
    if (fd >= 0) close(fd);
    return (ok && rename(path, f->file) == 0) ||
           !call_fail(f->call, "FAILED", "cannot write %s: %s", f->file, strerror(errno));
}

/* ---- asking ---- */

/* A node that has just started may not know the keyspace yet: then another one is asked. */
static bool ask(struct feed_reader *f, const str *words, u32 count)
{
    struct backoff retry = {.pause_ms = TRY_MS, .pauses_max = TRIES - 1};
    struct cli_redis *c = &f->call->redis;

    while (!cli_redis_ask(c, MAY_REPEAT, words, count) && !c->reply.len)
        if (c->loader.failure == LOADER_REJECTED || !backoff_wait(&retry))
            return !call_fail(f->call,
                              c->loader.failure == LOADER_NO_KEYSPACE ? "NOTFOUND" : c->error, "%s",
                              c->problem);
    return true;
}

static enum resp_error_code error_of(const struct feed_reader *f)
{
    return resp_error_of(call_reply(f->call));
}

static bool refused(const struct feed_reader *f)
{
    const char *text = f->call->redis.problem;
    char word[32];

    snprintf(word, sizeof word, "%.*s", (int)strcspn(text, " "), text);
    return !call_fail(f->call, word, "%s", text);
}

/* *more: there was something. */
static bool read_some(struct feed_reader *f, bool *more)
{
    struct buf lines = {0};
    char count[24];
    i64 parts, changes = 0;
    str rest, place;

    snprintf(count, sizeof count, "%lu", f->count);
    bool ok = ask(
        f, (str[]){STR("Q.FEED"), STR("READ"), str_of(f->place), STR("COUNT"), str_of(count)}, 5);
    rest = call_reply(f->call);
    *more = true;
    if (ok && error_of(f) == RESP_ERROR_TOOBIG && f->count > 1) {
        f->count /= 2;
    } else if (ok && error_of(f)) {
        ok = refused(f);
    } else if (ok) {
        ok = resp_take_number(rest, '*', &parts, &rest) && parts == 2 && take_text(&rest, &place) &&
             place.len < CHANGE_PLACE_TEXT && resp_take_number(rest, '*', &changes, &rest);
        for (i64 i = 0; i < changes && ok; i++) ok = put_line(&rest, &lines);
        if (!ok) call_fail_malformed(f->call);
        ok = ok && (write_lines(buf_str(&lines)) ||
                    !call_fail(f->call, "FAILED", "the output was closed by its reader"));
        /* Also where nothing was told: of what its user may not see so much may change that an old place is gone. */
        bool is_new = changes || f->place[0] == '$' || ms_of(place) >= f->noted_ms + NOTE_MS;
        if (ok) snprintf(f->place, sizeof f->place, "%.*s", STR_ARG(place));
        ok = ok && (!is_new || write_place(f));
        *more = changes > 0;
    }
    buf_done(&lines);
    return ok;
}

/* It begins with who asks first. */
static bool begin(struct feed_reader *f)
{
    bool ok = ask(f, (str[]){STR("Q.FEED"), STR("READ"), STR("$")}, 3);

    if (ok && error_of(f) == RESP_ERROR_NOFEED)
        ok = ask(f, (str[]){STR("Q.FEED"), STR("BEGIN")}, 2);
    if (ok && error_of(f)) ok = refused(f);
    return ok;
}

/* ---- a subscription ---- */

static bool ask_feed(struct feed_reader *f, const char *verb, const str *more, u32 count)
{
    str words[8] = {STR("Q.FEED"), str_of(verb), str_of(f->subscription)};

    for (u32 i = 0; i < count; i++) words[3 + i] = more[i];
    return ask(f, words, 3 + count) && (!error_of(f) || refused(f));
}

/* The subscription's first backfill. Once that has ended, this adds nothing. */
static bool backfill_some(struct feed_reader *f)
{
    i64 state;

    if (!ask_feed(f, "BACKFILL", &STR("1"), 1)) return false;
    if (!resp_line_integer(call_reply(f->call), &state) || state == BACKFILL_BROKEN)
        return !call_fail(f->call, "FAILED",
                          "the backfill was interrupted; begin again with a new subscription");
    f->backfills = state != BACKFILL_DONE;
    return true;
}

/* After a gap, and at a node of a release without ONGAP, the fetch begins at the acknowledged position. */
static bool ask_fetch(struct feed_reader *f)
{
    const str checked[] = {STR("Q.FEED"),    STR("FETCH"), str_of(f->subscription),
                           str_of(f->place), STR("ONGAP"), STR("FAIL"),
                           STR("BLOCK"),     STR("1000")};
    const str plain[] = {STR("0"), STR("BLOCK"), STR("1000")};
    bool blocks = !f->ends && !f->backfills;

    if (f->place[0] != '$') {
        if (!ask(f, checked, blocks ? 8 : 6)) return false;
        if (str_begins(call_reply(f->call), STR("-" KV_FETCH_HAS_GAP)))
            (void)fprintf(stderr,
                          "warning: another client has moved the subscription, so the output may "
                          "lack changes after %s\n",
                          f->place);
        else if (!str_begins(call_reply(f->call), STR("-ERR syntax error")))
            return !error_of(f) || refused(f);
    }
    return ask_feed(f, "FETCH", plain, blocks ? 3 : 1);
}

/* The changes are acknowledged after they are written, so a crash between the two repeats them. */
static bool fetch_some(struct feed_reader *f, bool *more)
{
    struct buf lines = {0};
    struct record record;
    str rest, place = {0};
    i64 count = 0;

    if (!ask_fetch(f)) return false;
    bool ok = resp_take_number(call_reply(f->call), '*', &count, &rest) &&
              take_text(&rest, &place) && resp_take_number(rest, '*', &count, &rest);
    *more = count > 0;
    for (; ok && count > 0 && (ok = record_take_change(&rest, &record)); count--) {
        record_put_json(&record, &lines);
        buf_append_u8(&lines, '\n');
    }
    ok = (ok || call_fail_malformed(f->call)) &&
         (write_lines(buf_str(&lines)) ||
          !call_fail(f->call, "FAILED", "the output was closed by its reader"));
    buf_done(&lines);
    if (ok) snprintf(f->place, sizeof f->place, "%.*s", STR_ARG(place));
    return ok && (!*more || ask_feed(f, "ACK", (str[]){str_of(f->place)}, 1));
}

static bool follow_subscription(struct feed_reader *f)
{
    bool more = true;
    bool ok = !f->prefix || ask_feed(f, "SUBSCRIBE", (str[]){str_of(f->prefix)}, 1);

    while (ok && (more || f->backfills || !f->ends))
        ok = (!f->backfills || backfill_some(f)) && fetch_some(f, &more);
    return ok;
}

/* verb_args_check has admitted only these. */
static void take_rows(struct feed_reader *f)
{
    for (u32 i = 0; i < f->call->row_count; i++) {
        const char *row = f->call->rows[i];
        if (!strncmp(row, "after=", 6)) snprintf(f->place, sizeof f->place, "%s", row + 6);
        if (!strncmp(row, "file=", 5)) f->file = row + 5;
        if (!strcmp(row, "until=now")) f->ends = true;
        if (!strncmp(row, "subscription=", 13)) f->subscription = row + 13;
        if (!strncmp(row, "prefix=", 7)) f->prefix = row + 7;
        if (!strcmp(row, "backfill=yes")) f->backfills = true;
    }
}

static int feed_run(struct verb_call *call)
{
    struct feed_reader f = {.call = call, .place = "$", .count = COUNT_MOST};
    struct redis_nodes nodes;
    u32 quiet = 0; /* answers without changes, in a row */
    bool more = true;

    take_rows(&f);
    if (f.subscription ? f.file || f.place[0] != '$' : f.prefix || f.backfills) {
        (void)call_fail(call, "INVALID",
                        "prefix= and backfill= go with subscription=, and after= and file= do not");
        return 2;
    }
    if ((f.file && !read_place(&f)) || !call_find_redis(call, &nodes)) return 1;
    cli_redis_open(&call->redis, &(struct loader_target){.places = nodes.at,
                                                         .place_count = nodes.count,
                                                         .keyspace = str_of(call->words[0])});
    bool ok = f.subscription ? follow_subscription(&f) : begin(&f);
    /* What was done just now may wait for the clock of another partition: a second answer has it. */
    while (ok && !f.subscription && (quiet < 2 || !f.ends)) {
        ok = read_some(&f, &more);
        quiet = more ? 0 : quiet + 1;
        if (ok && !more) tool_sleep_ms(NULL, REST_MS);
    }
    return ok ? 0 : 1;
}

static const struct verb verbs[] = {{NULL,
                                     "KEYSPACE [after=PLACE] [file=FILE] [until=now] "
                                     "[subscription=NAME] [prefix=KEY] [backfill=yes]",
                                     "", 1, 1, VERB_ROWS | VERB_TELLS, feed_run, NULL}};

const struct noun feed_noun = {
    "feed",
    "Print the change feed of a keyspace in order, one JSON object per line. See "
    "docs/how-to/change-feeds.md.\n\n"
    "  after=PLACE  start after this position; 0 starts at the oldest retained change (default: "
    "new changes only)\n"
    "  file=FILE    resume from the position in this file, and save progress there\n"
    "  until=now    exit after printing all existing changes\n"
    "  subscription=NAME  print and acknowledge the changes of a subscription, with their values "
    "before and after\n"
    "  prefix=KEY   create that subscription, for the keys with this prefix\n"
    "  backfill=yes begin with the keys that exist",
    verbs, ARRAY_LEN(verbs),
    "  quorate feed default\n"
    "  quorate feed orders file=/var/lib/search/place | ./index\n"
    "  quorate feed orders after=7234017283807682560-0-3\n"
    "  quorate feed orders after=0 until=now\n"
    "  quorate feed orders subscription=search prefix=order: backfill=yes\n"};
