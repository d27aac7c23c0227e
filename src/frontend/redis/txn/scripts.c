/* A script that one partition of a keyspace has seen is known to all of them. A partition keeps
 * only the texts that it was sent, so a transaction first goes through its scripts, one by one:
 *
 *   1. It asks the script's own partition, that of its first key. Most often the text is there.
 *   2. For an EVALSHA it then asks all partitions, and takes the first text that comes.
 *   3. It gives the text to the script's own partition, so that the next call ends at step 1. */
#include "frontend/redis/txn/redis_txn_internal.h"

#include "model/kv/redis/call.h"
#include "model/script/script.h"

/* A partition without a quorum must not use up the time of the request. */
#define SEARCH_FOR (500 * NANOS_MS)

typedef void (*answer_fn)(struct gateway_request *req, const struct gateway_reply *reply);

struct script_use {
    u32 keyspace;
    struct script_sha sha;
    str text;   /* of an EVAL; at NULL: an EVALSHA */
    str key;    /* its first one; empty: it has none */
    size_t end; /* of its command, in txn.commands */
};

/* ---- the scripts of a transaction ---- */

static struct txn_scripts *scripts_of(const struct txn *t) { return &redis_txn_of(t)->scripts; }

static bool next_record(struct reader *r, u32 *keyspace, str *sha, str *text)
{
    if (!reader_left(r)) return false;
    *keyspace = reader_u32(r);
    *sha = reader_str(r, SCRIPT_SHA_TEXT);
    *text = reader_u8(r) ? reader_str(r, reader_u32(r)) : (str){0};
    return true;
}

bool txn_next_script(struct reader *r, u32 *keyspace, str *text)
{
    str sha;

    while (next_record(r, keyspace, &sha, text))
        if (text->at) return true;
    return false;
}

static bool find_record(const struct txn *t, const struct script_use *use, str *text)
{
    struct reader r = reader_of(buf_str(&scripts_of(t)->all));
    u32 keyspace;
    str sha;

    while (next_record(&r, &keyspace, &sha, text))
        if (keyspace == use->keyspace && mem_equal(sha.at, use->sha.text, sha.len)) return true;
    return false;
}

/* text.at NULL: no partition has it. An empty text is a script like any other. */
static void record(struct txn *t, const struct script_use *use, str text)
{
    buf_append_u32(&scripts_of(t)->all, use->keyspace);
    buf_append(&scripts_of(t)->all, use->sha.text, SCRIPT_SHA_TEXT);
    buf_append_u8(&scripts_of(t)->all, text.at != NULL);
    if (text.at) {
        buf_append_u32(&scripts_of(t)->all, (u32)text.len);
        buf_append_str(&scripts_of(t)->all, text);
    }
    scripts_of(t)->next = use->end;
}

/* False: the command names no script that a partition keeps. EVAL_RO leaves no text anywhere. */
static bool use_of(const struct txn *t, str command, struct script_use *out)
{
    struct reader r = reader_of(command);
    struct entry_command c;
    u32 at;

    if (!txn_is_redis(t, out->keyspace)) return false;
    err bad = entry_decode_command(&r, &c);
    assert(!bad); /* the frontend wrote it */
    const struct redis_command *row = command_of(&kv_commands, c.argv, c.argc);
    bool by_text = row->run == cmd_eval && scripts_of(t)->may_give;
    bool by_sha = (row->run == cmd_evalsha || row->run == cmd_evalsha_ro) &&
                  c.argv[1].len == SCRIPT_SHA_TEXT;
    if (by_text) script_sha_of(c.argv[1], &out->sha);
    if (by_sha) mem_copy(out->sha.text, c.argv[1].at, SCRIPT_SHA_TEXT);
    out->text = by_text ? c.argv[1] : (str){0};
    struct key_walk k = command_keys(row, c.argv, c.argc);
    out->key = command_next_key(&k, &at) ? c.argv[at] : STR("");
    entry_command_done(&c);
    return by_text || by_sha;
}

/* The first script that is not recorded yet. False: there is none. */
static bool current_use(struct txn *t, struct script_use *out)
{
    struct reader r = reader_of(buf_str(&t->commands));
    str text;

    reader_str(&r, scripts_of(t)->next);
    while (reader_left(&r)) {
        out->keyspace = reader_u32(&r);
        str command = reader_str(&r, reader_u32(&r));
        out->end = t->commands.len - reader_left(&r);
        if (use_of(t, command, out) && !find_record(t, out, &text)) return true;
        scripts_of(t)->next = out->end;
    }
    return false;
}

/* ---- scripts in a PREPARE (kv/redis/rehearsal.h) ---- */

bool txn_may_prepare_scripts(const struct txn *t)
{
    return core_cluster(routes_map(t->txns->routes))->version >= 3 && !t->spec.past &&
           !scripts_of(t)->missing;
}

bool txn_has_evalsha(const struct txn *t)
{
    struct reader all = reader_of(buf_str(&t->commands));
    bool found = false;

    while (t->traits & TXN_FINDS_KEYS && !found && reader_left(&all)) {
        u32 keyspace = reader_u32(&all);
        struct reader r = reader_of(reader_str(&all, reader_u32(&all)));
        struct entry_command c;
        if (!txn_is_redis(t, keyspace) || entry_decode_command(&r, &c)) continue;
        found = str_is_word(c.argv[0], "evalsha") || str_is_word(c.argv[0], "evalsha_ro");
        entry_command_done(&c);
    }
    return found;
}

static void put_with_text(str command, str text, struct buf *out)
{
    struct reader r = reader_of(command);
    struct entry_command c;

    err bad = entry_decode_command(&r, &c);
    assert(!bad); /* the frontend wrote it */
    c.argv[0] = str_is_word(c.argv[0], "evalsha") ? STR("eval") : STR("eval_ro");
    c.argv[1] = text;
    entry_encode_command(c.db, c.argv, c.argc, out);
    if (c.rights.len) entry_add_rights(out, 0, c.rights);
    entry_command_done(&c);
}

void txn_inline_scripts(struct txn *t)
{
    struct buf before = t->commands, with_text = {0};
    struct script_use use;
    str text;

    t->commands = (struct buf){0};
    t->command_count = 0;
    for (struct reader r = reader_of(buf_str(&before)); reader_left(&r);) {
        use.keyspace = reader_u32(&r);
        str command = reader_str(&r, reader_u32(&r));
        buf_clear(&with_text);
        if (use_of(t, command, &use) && !use.text.at && find_record(t, &use, &text) && text.at)
            put_with_text(command, text, &with_text);
        txn_add_command(t, use.keyspace, with_text.len ? buf_str(&with_text) : command);
    }
    buf_done(&with_text);
    buf_done(&before);
}

/* ---- requests ---- */

static void ask(struct member *m, enum gateway_kind kind, const str argv[3], nanos deadline,
                answer_fn done)
{
    struct buf body = {0};

    entry_encode_command(0, argv, 3, &body);
    m->req = (struct gateway_request){.kind = kind,
                                      .entry = txn_entry(ENTRY_COMMAND, 0, buf_str(&body)),
                                      .deadline = u64_min(deadline, m->txn->spec.deadline),
                                      .done = done,
                                      .trace = m->txn->spec.trace,
                                      .moved = txn_is_moved};
    m->is_under_way = true;
    m->txn->unanswered++;
    gateway_submit(m->gateway, &m->req);
    buf_done(&body);
}

static void ask_for(struct member *m, const struct script_use *use, nanos deadline, answer_fn done)
{
    const str argv[] = {STR("script"), use->text.at ? STR("exists") : STR("show"),
                        str_from(use->sha.text, SCRIPT_SHA_TEXT)};

    ask(m, GATEWAY_READ, argv, deadline, done);
}

/* The transaction of an answer, and the script that it is about. */
static struct txn *take_answer(struct gateway_request *req, const struct gateway_reply *reply,
                               struct script_use *use)
{
    struct member *m = CONTAINER_OF(req, struct member, req);

    txn_note_answer(m, reply);
    m->txn->unanswered--;
    bool is_open = current_use(m->txn, use);
    assert(is_open); /* only an answer records a script */
    return m->txn;
}

static bool text_of(const struct gateway_reply *reply, str *text)
{
    str bytes = reply->bytes, whole;

    return !reply->failed && !reply->outcome.kind && resp_take_bulk(&bytes, &whole, text);
}

/* On to the next script. This was no try at the keys. */
static void go_on(struct txn *t)
{
    t->tries--;
    txn_try_again(t, 0);
}

/* Whatever came of it: the transaction has the text, and the next call would search again. */
static void on_given(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct member *m = CONTAINER_OF(req, struct member, req);

    txn_note_answer(m, reply);
    go_on(m->txn);
}

static void give(struct txn *t, const struct script_use *use, str text)
{
    const str argv[] = {STR("q.txn"), STR("script"), text};

    record(t, use, text);
    txn_forget_members(t);
    struct member *m = txn_place_key(t, use->keyspace, use->key);
    if (m && scripts_of(t)->may_give)
        ask(m, GATEWAY_WRITE, argv, NANOS_NEVER, on_given);
    else
        go_on(t);
}

static void on_searched(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct script_use use;
    struct txn *t = take_answer(req, reply, &use);
    str text;

    scripts_of(t)->saw_moved |= reply->outcome.kind == OUTCOME_MOVED;
    if (text_of(reply, &text)) {
        give(t, &use, text);
    } else if (!t->unanswered && scripts_of(t)->saw_moved) {
        txn_sleep_and_try_again(t);
    } else if (!t->unanswered) {
        record(t, &use, (str){0});
        scripts_of(t)->missing++;
        go_on(t);
    }
}

static void search(struct txn *t, const struct script_use *use)
{
    txn_forget_members(t);
    scripts_of(t)->saw_moved = false;
    if (txn_place_everywhere(t, use->keyspace) == NOWHERE) {
        txn_sleep_and_try_again(t);
        return;
    }
    for (u32 i = 0; i < t->member_count; i++)
        ask_for(&t->members[i], use, t->txns->self->now + SEARCH_FOR, on_searched);
}

static void on_asked(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct script_use use;
    struct txn *t = take_answer(req, reply, &use);
    str text = use.text;

    if (reply->outcome.kind == OUTCOME_MOVED) {
        txn_sleep_and_try_again(t);
    } else if (reply->failed || reply->outcome.kind) {
        txn_end(t, &(struct txn_result){.end = TXN_FAILED, .outcome = reply->outcome});
    } else if (text.at ? str_equal(reply->bytes, STR("*1\r\n:1\r\n")) : text_of(reply, &text)) {
        record(t, &use, text);
        go_on(t);
    } else if (use.text.at) {
        give(t, &use, use.text);
    } else {
        search(t, &use);
    }
}

bool txn_find_scripts(struct txn *t)
{
    struct script_use use;

    scripts_of(t)->may_give = core_cluster(routes_map(t->txns->routes))->version >= 3;
    scripts_of(t)->is_done = !current_use(t, &use);
    if (scripts_of(t)->is_done) return false;
    struct member *m = txn_place_key(t, use.keyspace, use.key);
    if (m)
        ask_for(m, &use, NANOS_NEVER, on_asked);
    else
        txn_end(t, &(struct txn_result){.end = TXN_NO_PLACE});
    return true;
}
