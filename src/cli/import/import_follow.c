/* The writes behind a snapshot, from a file that may still grow: each is done once, and those of one key in their order, whatever dies
 * meanwhile. For that they are calls of a session (Q.SESSION): a write's number follows from its place in the file alone, so one that is
 * sent again, by another process too, is known. A call names the one before it, if that has no answer yet. In a keyspace of several
 * partitions that one may be elsewhere, and never seen to run: there a call names the latest that has a key in common.
 *
 * A key whose write is refused here (its keys lie in several partitions, it is not known, it is too big) is set aside: it is copied
 * as a whole before the switch, and its other writes are left out. */
#include "cli/import/import_replica.h"

#include "runtime/env/env_real.h"
#include "model/kv/redis/aof.h"
#include "model/kv/redis/command.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

enum {
    READ_BYTES = 1 << 20,
    SOME = 4000,  /* commands at a time */
    AHEAD = 1000, /* of the oldest call without an answer: the session's window is 1,024 */
    PLACES = 2 * 1024,
    FREE_BYTES = 64 << 20, /* of the file, that are given back at a time */
    STUCK_MAX = 8, /* calls that had to be repeated; then each names only a call on its keys */
};
#define SAVE_EVERY    NANOS_SEC
#define SESSION_TTL_S "2592000" /* 30 days */

struct flight { /* a key of a call */
    u64 hash, seq;
};

struct follow {
    struct import_feed *f;
    int fd;
    u64 begin, at; /* at: of the window's first byte, as state.stream_at */
    struct buf window, room;
    struct aof_parser parser;
    struct loader second; /* ask_oldest */
    struct buf reply;     /* repeat_oldest */
    struct import_keys
        refused;            /* names of commands that are not sent again: their keys are copied */
    u64 db, seq, first_seq; /* first: of the command at hand, which may be several calls */
    struct place {          /* of a call: where its command begins, and its first number */
        u64 seq, at, db;
    } places[PLACES];
    struct flight *flights;
    u32 flight_from, flight_count, flight_cap;
    str *words;
    u64 words_cap;
    u64 freed;
    u64 latest; /* the call that was sent last, where each names the one before; 0: none */
    u32 stuck;
    bool lost; /* the session, or something that cannot be followed: begin anew */
};

/* ---- keys under way ---- */

static u64 oldest_seq(const struct follow *w)
{
    const struct loader_request *r = loader_oldest(&w->f->calls);

    return r ? r->tag : w->seq;
}

static void forget_flights(struct follow *w)
{
    u64 oldest = oldest_seq(w);

    while (w->flight_from < w->flight_count && w->flights[w->flight_from].seq < oldest)
        w->flight_from++;
    if (w->flight_from < w->flight_count / 2 || !w->flight_from) return;
    w->flight_count -= w->flight_from;
    memmove(w->flights, w->flights + w->flight_from, w->flight_count * sizeof *w->flights);
    w->flight_from = 0;
}

/* The latest call with this key; 0: none that may be without an answer. */
static u64 call_with(const struct follow *w, u64 hash)
{
    for (u32 i = w->flight_count; i > w->flight_from; i--)
        if (w->flights[i - 1].hash == hash) return w->flights[i - 1].seq;
    return 0;
}

static bool settle(struct follow *w) /* all calls are answered */
{
    return loader_drain(&w->f->calls) || import_fail(w->f->import, "%s", w->f->calls.problem);
}

/* A named keyspace is taken to have several partitions, and any other to have one until calls get stuck. */
static bool is_chained(const struct follow *w)
{
    return !w->f->import->o.keyspace && w->stuck < STUCK_MAX;
}

/* ---- answers ---- */

/* The keys of a command that the table has. */
static struct key_walk keys_of(const str *words, u32 count)
{
    const struct redis_command *c = command_of(&kv_commands, words, count);

    return c ? command_keys(c, words, count) : (struct key_walk){.at = 1};
}

static void set_aside(struct import *m, u8 db, const str *words, u32 count)
{
    struct key_walk k = keys_of(words, count);
    bool has_keys = false;

    for (u32 at; command_next_key(&k, &at); has_keys = true)
        import_set_aside(m, db, words[at], KEY_BY_VALUE);
    /* For a server the switch compares everything; for a file nothing does. */
    if (!has_keys && !m->o.is_server)
        import_note_loss(m, KEY_REFUSED, "%.*s: %s", STR_ARG(words[0]), m->why);
}

/* The command in a call that this file made. */
static u32 words_in_call(struct resp_parser *p, const struct loader_request *r)
{
    size_t consumed;

    resp_parser_init(p, SIZE_MAX / 4, 0);
    enum resp_status s = resp_parse(p, buf_str(&r->bytes), &consumed);
    assert(s == RESP_REQUEST && p->argc > 4);
    return str_equal(p->args[4], STR("AFTER")) ? 6 : 4;
}

static bool is_aside(struct import *m, u8 db, const str *words, u32 count)
{
    struct key_walk k = keys_of(words, count);

    for (u32 at; command_next_key(&k, &at);)
        if (import_keys_find(&m->aside, db, words[at])) return true;
    return false;
}

static void put_call(struct follow *w, struct buf *out, u64 seq, u64 after, const str *words,
                     u32 count);

/* Sends the oldest call again without a predecessor, on another connection, and waits for its reply. */
static bool ask_oldest(struct follow *w, const struct loader_request *r, const str *words,
                       u32 count, struct buf *reply)
{
    struct buf command = {0};

    if (!w->second.ring) import_open_target(w->f->import, &w->second);
    put_call(w, &command, r->tag, 0, words, count);
    w->second.db = r->db;
    bool ok = loader_ask(&w->second, &command, reply);
    buf_done(&command);
    return ok;
}

/* The oldest call has failed with a transient error, perhaps after waiting for a predecessor in
 * another partition. The later calls have then failed too. Calls are repeated one at a time, because
 * a repeated pipeline would wait in the same way. Returns the reply that counts. */
static str repeat_oldest(struct follow *w, const struct loader_request *r, str failure)
{
    struct resp_parser p;
    u32 from = words_in_call(&p, r);
    bool repeats = from == 6 && !is_aside(w->f->import, (u8)r->db, p.args + from, p.argc - from);

    w->stuck += repeats;
    repeats = repeats && ask_oldest(w, r, p.args + from, p.argc - from, &w->reply);
    resp_parser_done(&p);
    return repeats ? buf_str(&w->reply) : failure;
}

/* A node refuses some calls before they reach the log: a command above the cluster's format level,
 * or one that the user may not run. The calls that name it as their predecessor would each wait for
 * a request's time. So its number is given to a write that changes nothing. If the refused call did
 * reach the log, the session only repeats its reply. True: it had not. */
static bool fill_number(struct follow *w, const struct loader_request *r, str refusal,
                        const str *words, u32 count)
{
    struct key_walk k = keys_of(words, count);
    struct buf reply = {0};
    u32 at;

    if (loader_oldest(&w->f->calls) != r || r->tag + 1 == w->seq) return false;
    str key = command_next_key(&k, &at) ? words[at] : STR("");
    const str nothing[] = {STR("ZREMRANGEBYSCORE"), key, STR("1"), STR("0")};
    /* If this fails, the others only wait longer. */
    bool has_run = ask_oldest(w, r, nothing, ARRAY_LEN(nothing), &reply) &&
                   !str_equal(buf_str(&reply), refusal);
    buf_done(&reply);
    return has_run;
}

/* For a call whose reply is an empty array. */
static void note_dropped_claim(struct import *m, const struct loader_request *r)
{
    struct resp_parser p;
    u32 from = words_in_call(&p, r);

    if (str_is_word(p.args[from], "xclaim"))
        import_note_inexact(m, (u8)r->db, p.args[from + 1],
                            "a deleted entry stays pending only from format level 3 on");
    resp_parser_done(&p);
}

static enum loader_verdict take_call(void *context, const struct loader_request *r, str reply)
{
    struct follow *w = context;
    struct import *m = w->f->import;
    struct resp_parser p;
    enum loader_verdict v = LOADER_DONE;

    if (UNLIKELY(reply.at[0] == '-') && resp_is_transient(reply, LOADER_RETRIES) &&
        loader_oldest(&w->f->calls) == r)
        reply = repeat_oldest(w, r, reply);
    if (reply.at[0] != '-') {
        m->writes++;
        if (m->claims_keep_deleted && str_begins(reply, STR("*0"))) note_dropped_claim(m, r);
        return LOADER_DONE;
    }
    if (!memcmp(reply.at, "-SESSION", 8)) {
        if (memmem(reply.at, reply.len, "before", 6)) return LOADER_DONE; /* it was done */
        if (memmem(reply.at, reply.len, "limit=", 6)) return LOADER_AGAIN;
        w->lost = true;
        return LOADER_FAILED;
    }
    u32 from = words_in_call(&p, r);
    if (!resp_is_transient(reply, LOADER_RETRIES)) {
        snprintf(m->why, sizeof m->why, "%.*s", STR_ARG(resp_line(reply)));
        set_aside(m, (u8)r->db, p.args + from, p.argc - from);
        if (fill_number(w, r, reply, p.args + from, p.argc - from) && m->o.is_server &&
            !str_begins(reply, STR("-CROSSSLOT")) && !str_begins(reply, STR("-TOOBIG")))
            import_keys_add(&w->refused, 0, p.args[from]);
    } else if (!is_aside(m, (u8)r->db, p.args + from, p.argc - from)) {
        v = LOADER_AGAIN; /* else what it was to follow will never be done */
    }
    resp_parser_done(&p);
    return v;
}

/* ---- calls ---- */

static void put_call(struct follow *w, struct buf *out, u64 seq, u64 after, const str *words,
                     u32 count)
{
    char numbers[2][24];
    str head[6] = {STR("Q.SESSION"), STR("CALL"), str_of(w->f->state.session), {0},
                   STR("AFTER"),     {0}};

    head[3] = str_from(numbers[0], (size_t)snprintf(numbers[0], 24, "%lu", seq));
    head[5] = str_from(numbers[1], (size_t)snprintf(numbers[1], 24, "%lu", after));
    u32 heads = after ? 6 : 4;
    buf_printf(out, "*%u\r\n", heads + count);
    for (u32 i = 0; i < heads + count; i++) {
        str word = i < heads ? head[i] : words[i - heads];
        buf_printf(out, "$%zu\r\n", word.len);
        buf_append_str(out, word);
        buf_append_text(out, "\r\n");
    }
}

/* Its keys are under way from now on. *after: the one call that it has to follow. False: there are several; none may be under way. */
static bool note_keys(struct follow *w, u8 db, const str *words, u32 count, u64 seq, u64 *after)
{
    struct key_walk k = keys_of(words, count);
    u64 oldest = oldest_seq(w);
    bool one = true;

    forget_flights(w);
    *after = 0;
    for (u32 at; command_next_key(&k, &at);) {
        u64 hash = import_key_hash(db, words[at]), before = call_with(w, hash);
        if (before >= oldest && before && before != seq) {
            one &= !*after || *after == before;
            *after = before;
        }
        w->flights = mem_grow(w->flights, w->flight_count, &w->flight_cap, sizeof *w->flights);
        w->flights[w->flight_count++] = (struct flight){hash, seq};
    }
    return one;
}

/* One number, whether it is sent or not. */
static bool call(struct follow *w, u64 at, u8 db, const str *words, u32 count)
{
    struct import *m = w->f->import;
    struct loader *l = &w->f->calls;
    struct buf command = {0};
    u64 seq = w->seq++, after;

    if (is_aside(m, db, words, count) || import_keys_find(&w->refused, 0, words[0])) {
        set_aside(m, db, words, count); /* with all its other keys */
        return true;
    }
    /* A delete may name keys that the source lacked. */
    if (import_is_delete(words[0]) && import_is_own(m, db, words[1])) return true;
    while (oldest_seq(w) + AHEAD < seq)
        if (!loader_step(l, LOADER_SLICE_MS)) return import_fail(m, "%s", l->problem);
    if (is_chained(w)) {
        after = w->latest >= oldest_seq(w) ? w->latest : 0;
        w->latest = seq;
    } else if (w->latest || !note_keys(w, db, words, count, seq, &after)) {
        if (!settle(w)) return false;
        if (w->latest) note_keys(w, db, words, count, seq, &after);
        w->latest = after = 0;
    }
    w->places[seq % PLACES] = (struct place){w->first_seq, at, w->db};
    put_call(w, &command, seq, after, words, count);
    l->db = db;
    return loader_put_tagged(l, &command, seq) || import_fail(m, "%s", l->problem);
}

static bool call_apart(struct follow *w, u64 at, u8 db, const str *words, u32 count,
                       struct words_apart apart)
{
    str one[5] = {apart.step == 2 ? STR("SET") : words[0]};
    u32 options = count - apart.options_at;
    bool ok = true;

    assert(1 + apart.step + options <= ARRAY_LEN(one));
    mem_copy(one + 1 + apart.step, words + apart.options_at, options * sizeof *one);
    for (u32 i = 1; ok && i + apart.step <= apart.options_at; i += apart.step) {
        mem_copy(one + 1, words + i, apart.step * sizeof *one);
        import_note_dirty(w->f->import, db, words[i]);
        (void)import_protects(w->f->import, db, words[i]);
        ok = call(w, at, db, one, 1 + apart.step + options);
    }
    return ok;
}

/* ---- what is about more than keys ---- */

static bool save(struct follow *w);

/* Nothing else is under way, and the state says so before and behind it: done twice it does no harm. */
static bool ask_alone(struct follow *w, u8 db, const str *words, u32 count)
{
    struct import *m = w->f->import;
    struct buf reply = {0};

    w->f->calls.db = db;
    bool ok = loader_ask_words(&w->f->calls, words, count, &reply) ||
              import_fail(m, "%s", w->f->calls.problem);
    bool is_refused = ok && buf_bytes(&reply)[0] == '-';
    m->all_dirty |= is_refused;
    if (is_refused && !m->o.is_server)
        import_note_loss(m, KEY_REFUSED, "%.*s: %.*s", (int)size_min(words[0].len, 20), words[0].at,
                         STR_ARG(resp_line(buf_str(&reply))));
    buf_done(&reply);
    return ok;
}

static bool empty(struct follow *w, u8 db, const str *words)
{
    struct import *m = w->f->import;
    bool all = str_is_word(words[0], "flushall"), ok = true;
    bool has_others = m->before.count || m->feed_count > 1;
    u64 at = 0;

    for (u8 i = 0; ok && i < IMPORT_DATABASES; i++) {
        if (!import_fills(m, i) || (!all && i != db)) continue;
        ok = has_others ? import_remove_keys_of(w->f, i)
                        : ask_alone(w, i, (str[]){STR("FLUSHDB")}, 1);
    }
    for (struct import_key *k; (k = import_keys_next(&m->aside, &at));)
        if (k->db < IMPORT_DATABASES) import_note_dirty(m, k->db, str_from(k->bytes, k->len));
    return ok;
}

/* A flush means the source's libraries, not those that the keyspace had before. */
static bool replay_library_change(struct follow *w, const str *words, u32 count)
{
    struct import *m = w->f->import;

    if (count >= 3 && str_is_word(words[1], "load"))
        return import_load_library(m, words[count - 1]);
    if (count >= 2 && str_is_word(words[1], "flush")) return import_flush_libraries(m);
    if (count == 4 && str_is_word(words[1], "restore") && str_is_word(words[3], "flush"))
        return import_flush_libraries(m) &&
               ask_alone(w, 0, (str[]){words[0], words[1], words[2], STR("REPLACE")}, 4);
    return ask_alone(w, 0, words, count);
}

/* A server's libraries are copied as they are a moment later, by import_goes_on. */
static bool change_libraries(struct follow *w, const str *words, u32 count)
{
    struct import *m = w->f->import;

    m->libraries_changed = m->o.is_server;
    return m->o.is_server || (follow_drain(w) && replay_library_change(w, words, count) && save(w));
}

/* ---- commands of the file ---- */

static bool run(struct follow *w, u64 at, u8 db, u32 count)
{
    struct import *m = w->f->import;
    str *words = w->words;
    struct words_apart apart = {0};

    w->first_seq = w->seq;
    switch (import_words(m, db, words, &count, &apart, &w->room)) {
    case WORDS_NOTHING: return true;
    case WORDS_APART: return call_apart(w, at, db, words, count, apart);
    case WORDS_CALL: return call(w, at, db, words, count);
    case WORDS_ALONE:
        return (is_chained(w) || settle(w)) && call(w, at, db, words, count) &&
               (is_chained(w) || settle(w));
    case WORDS_EMPTY: return follow_drain(w) && empty(w, db, words) && save(w);
    case WORDS_LIBRARY: return change_libraries(w, words, count);
    case WORDS_STRANGE: return true; /* import_note_write has set its keys aside */
    }
    return true;
}

/* `at`: where it begins. */
static bool take(struct follow *w, u64 at)
{
    struct import *m = w->f->import;
    const struct resp_parser *p = &w->parser.resp;
    i64 number;
    u8 db;
    bool replay;

    if (!p->argc) return true;
    if (p->argc == 2 && str_is_word(p->args[0], "select")) {
        if (str_to_i64(p->args[1], &number)) w->db = (u64)number;
        return true;
    }
    w->words = mem_reach(w->words, p->argc + IMPORT_WORDS_MORE, &w->words_cap, sizeof *w->words);
    mem_copy(w->words, p->args, p->argc * sizeof *w->words);
    if (!import_note_write(w->f, w->db, p->args, p->argc, &replay)) return false;
    if (!replay) return true;
    if (!import_db(m, w->db, &db)) db = 0; /* FLUSHALL and its like, from any database */
    return (m->o.is_server || import_check_replay(w->f, db, p->args, p->argc)) &&
           run(w, at, db, p->argc);
}

/* ---- reading ---- */

/* More of the file into the window. False: there is no more, or it cannot be read. */
static bool read_more(int fd, struct buf *window, u64 place, u64 end)
{
    size_t want = size_min(READ_BYTES, end > place ? end - place : 0);
    ssize_t got = want ? pread(fd, buf_reserve(window, want), want, (off_t)place) : 0;

    if (got > 0) buf_extend(window, (size_t)got);
    return got > 0;
}

bool follow_some(struct follow *w, u64 end, bool *left)
{
    struct import *m = w->f->import;
    size_t consumed;
    bool ok = true;

    *left = true;
    for (u32 i = 0; ok && i < SOME;) {
        enum aof_status s = aof_next(&w->parser, buf_str(&w->window), &consumed);
        if (s == AOF_BAD)
            return import_fail(m, "the source's writes, byte %lu: %s", w->at, w->parser.problem);
        if (s == AOF_MORE) {
            *left = read_more(w->fd, &w->window, w->at - w->begin + w->window.len, end - w->begin);
            if (!*left) break;
            continue;
        }
        ok = take(w, w->at);
        buf_consume(&w->window, consumed);
        w->at += consumed;
        i++;
    }
    w->f->applied = w->at;
    ok = ok && import_note_writes_end(w->f);
    if (ok && w->f->saved_at + SAVE_EVERY < env_real_mono()) ok = save(w);
    return ok && (loader_is_idle(&w->f->calls) || loader_step(&w->f->calls, 0) ||
                  import_fail(m, "%s", w->f->calls.problem));
}

/* ---- state ---- */

static void give_back(struct follow *w)
{
    u64 done = w->f->state.stream_at - w->begin;

    if (!w->f->replica || done < w->freed + FREE_BYTES) return;
    if (fallocate(w->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)w->freed,
                  (off_t)(done - w->freed)))
        return;
    w->freed = done;
}

/* From the oldest call without an answer on. */
static bool save(struct follow *w)
{
    struct import_feed *f = w->f;
    const struct loader_request *oldest = loader_oldest(&f->calls);
    const struct place *p = oldest ? &w->places[oldest->tag % PLACES] : NULL;

    f->saved_at = env_real_mono();
    if (!import_save_before(f->import)) return false;
    if (f->replica && f->replica->replid[0])
        mem_copy(f->state.replid, f->replica->replid, sizeof f->state.replid);
    f->state.stream_at = p ? p->at : w->at;
    f->state.stream_db = p ? p->db : w->db;
    f->state.seq = p ? p->seq : w->seq;
    f->state.keys = f->import->keys;
    if (f->dir[0] &&
        !(keys_write(f->dir, "aside", &f->import->aside) && state_write(f->dir, &f->state)))
        return import_fail(f->import, "cannot write into %s: %s", f->dir, strerror(errno));
    give_back(w);
    return true;
}

bool follow_settle(struct follow *w) { return settle(w); }

bool follow_drain(struct follow *w) { return settle(w) && save(w); }

bool follow_must_begin_anew(const struct follow *w) { return w->lost; }

static bool open_session(struct follow *w)
{
    struct import_feed *f = w->f;
    struct buf reply = {0};
    str words[] = {STR("Q.SESSION"), STR("OPEN"), STR("TTL"), STR(SESSION_TTL_S)}, rest, whole, id;

    if (f->state.session[0]) return true;
    bool ok = loader_ask_words(&f->calls, words, ARRAY_LEN(words), &reply) ||
              import_fail(f->import, "%s", f->calls.problem);
    rest = buf_str(&reply);
    if (ok && (!resp_take_bulk(&rest, &whole, &id) || id.len != 32))
        ok = import_fail(f->import, "cannot open a session in the keyspace: %.*s",
                         STR_ARG(resp_line(buf_str(&reply))));
    if (ok) snprintf(f->state.session, sizeof f->state.session, "%.*s", STR_ARG(id));
    buf_done(&reply);
    return ok;
}

struct follow *follow_new(struct import_feed *f, const char *path, u64 begin)
{
    struct follow *w = mem_zalloc(sizeof *w);

    *w = (struct follow){.f = f, .begin = begin, .fd = open(path, O_RDWR | O_CLOEXEC)};
    if (w->fd < 0) w->fd = open(path, O_RDONLY | O_CLOEXEC);
    aof_parser_init(&w->parser);
    f->import->wrote = true;
    if (!f->calls.ring) import_open_target(f->import, &f->calls);
    if (!f->state.seq) f->state.seq = 1;
    w->at = f->state.stream_at;
    w->db = f->state.stream_db;
    w->seq = f->state.seq;
    bool ok = w->fd >= 0 || import_fail(f->import, "cannot read %s: %s", path, strerror(errno));
    ok = ok && open_session(w);
    f->calls.take = take_call;
    f->calls.context = w;
    if (ok && save(w)) return w;
    follow_free(w);
    return NULL;
}

void follow_free(struct follow *w)
{
    if (!w) return;
    if (w->fd >= 0) close(w->fd);
    aof_parser_done(&w->parser);
    loader_close(&w->second);
    buf_done(&w->reply);
    import_keys_done(&w->refused);
    buf_done(&w->window);
    buf_done(&w->room);
    mem_free(w->flights);
    mem_free(w->words);
    mem_free(w);
}
