/* Batches: requests that writers signed, one after another, and what the members put their names to. Whoever writes may send anything, so
 * all of it has to come to an answer, and to the same one everywhere. */
#include "model/ledger/machine_internal.h"

#include "base/hash.h"
#include "model/kv/redis/command.h"
#include "model/kv/redis/covers.h"
#include "model/kv/redis/levels.h"
#include "algorithms/pbft/pbft.h"
#include "wire/resp/resp.h"
#include "model/kv/redis/refusals.h"

#define BEHIND_MAX                                                                                 \
    4096 /* so far may a writer's requests be ahead of the oldest one without an answer */
#define BATCH_REPLIES_MAX (128 * MIB)
#define SHORT_REPLY       64 /* whether it was done, and numbers, are always told */

static void read_digest(struct reader *r, struct digest *out)
{
    const u8 *at = reader_take(r, DIGEST_BYTES);
    if (at) mem_copy(out->at, at, DIGEST_BYTES);
}

/* ---- Writers ---- */

err ledger_request_decode(str bytes, struct ledger_request *out)
{
    struct reader r = reader_of(bytes);

    if (bytes.len > LEDGER_REQUEST_MAX) return ERR_MALFORMED;
    read_digest(&r, &out->writer);
    out->number = reader_u64(&r);
    out->acked = reader_u64(&r);
    if (r.bad || reader_left(&r) < LEDGER_SIGNATURE_BYTES || out->acked >= out->number)
        return ERR_MALFORMED;
    out->entries = reader_str(&r, reader_left(&r) - LEDGER_SIGNATURE_BYTES);
    out->signature = r.at;
    return OK;
}

/* acked:u64 | a bit for each number behind it */
struct writer {
    u64 acked;
    u8 ran[BEHIND_MAX / 8];
    u64 before; /* the batch that wrote this */
};

static err writer_get(struct ledger *l, const struct digest *key, struct writer *out)
{
    str value;
    bool found;
    err e = ledger_get(l, LEDGER_ROW_WRITER, digest_str(key), &value, &found);

    *out = (struct writer){0};
    if (e || !found) return e;
    struct reader r = reader_of(value);
    out->before = reader_u64(&r);
    out->acked = reader_u64(&r);
    str bits = reader_str(&r, reader_left(&r));
    if (r.bad || bits.len > sizeof out->ran) return ERR_CORRUPT;
    mem_copy(out->ran, bits.at, bits.len);
    return OK;
}

static bool has_run(const struct writer *w, u64 number)
{
    u64 at = number - w->acked - 1;
    return number <= w->acked || (at < BEHIND_MAX && w->ran[at / 8] >> at % 8 & 1);
}

static void writer_ack(struct writer *w, u64 acked)
{
    struct writer old = *w;

    if (acked <= old.acked) return;
    memset(w->ran, 0, sizeof w->ran);
    w->acked = acked;
    for (u64 at = acked - old.acked; at < BEHIND_MAX; at++)
        if (old.ran[at / 8] >> at % 8 & 1) {
            u64 now = at - (acked - old.acked);
            w->ran[now / 8] |= (u8)(1u << now % 8);
        }
}

static void writer_put(struct ledger *l, const struct digest *key, const struct writer *w)
{
    size_t bits = sizeof w->ran;

    while (bits && !w->ran[bits - 1]) bits--;
    buf_clear(&l->row);
    buf_append_u64(&l->row, l->at.executed);
    buf_append_u64(&l->row, w->acked);
    buf_append(&l->row, w->ran, bits);
    ledger_change(l, LEDGER_ROW_WRITER, digest_str(key), buf_str(&l->row), w->before);
}

bool ledger_has_run(struct machine *m, const struct digest *writer, u64 number)
{
    struct writer w;
    return writer_get(CONTAINER_OF(m, struct ledger, base), writer, &w) == OK &&
           has_run(&w, number);
}

/* Those that are under way are behind the one that was run last, by less than that. */
u64 ledger_free_number(struct machine *m, const struct digest *writer)
{
    struct writer w;

    if (writer_get(CONTAINER_OF(m, struct ledger, base), writer, &w)) return 0;
    return w.before ? w.acked + 2 * BEHIND_MAX : 0;
}

/* ---- Texts ---- */

err text_find(struct ledger *l, str key, struct ledger_text *out)
{
    str row;
    bool found;

    if (l->is_copy) return signed_state_find(l, key, out);
    err e = ledger_get(l, LEDGER_ROW_KEY, key, &row, &found);
    *out = (struct ledger_text){0};
    if (e || !found) return e;
    return ledger_text_read(row, out) ? OK : ERR_CORRUPT;
}

/* So whoever is shown the newer row can be shown the older one, too. */
static err name_before(struct ledger *l, str key, struct ledger_text *row)
{
    str old;
    bool found;
    err e = ledger_get(l, LEDGER_ROW_KEY, key, &old, &found);

    row->names_before = law_in_force(l)->rules >= 2;
    if (!e && found && row->names_before) digest_of(old, &row->before);
    return e;
}

/* What is gone leaves a row, too: else nobody could prove that it was not there for a while. */
err text_change(struct ledger *l, str key, const struct ledger_text *was,
                const struct ledger_text *now)
{
    struct ledger_text row = *now;
    err e = name_before(l, key, &row);

    if (e) return e;
    row.batch = l->at.executed;
    buf_clear(&l->row);
    ledger_text_put(&row, &l->row);
    l->rows = l->rows + now->is_there - was->is_there;
    ledger_change(l, LEDGER_ROW_KEY, key, buf_str(&l->row), was->batch);
    return OK;
}

/* ---- Commands ---- */

/* A command that is about no key, about several, or about another type than texts. */
static void refuse_keys(const struct redis_command *cmd, struct buf *reply)
{
    struct resp_writer w = {reply, 2};

    resp_errorf(&w,
                "ONEKEY %s: on a ledger each command is about one key, which holds a text; "
                "functions change several at once (FUNCTION LOAD, FCALL)",
                cmd ? cmd->name : "there is no such command");
}

/* Redis's own handler, on the one text that the command is about. */
static err run_on_text(struct ledger *l, const struct redis_command *cmd, const struct entry *e,
                       struct buf *reply)
{
    struct register_state *s = l->value;
    struct buf key = {0}, refusal = {0};
    struct ledger_text was;

    if (!cmd || !register_of(e, &key, &refusal)) {
        refuse_keys(cmd, reply);
        buf_done(&refusal);
        buf_done(&key);
        return OK;
    }
    err failed = text_find(l, buf_str(&key), &was);
    buf_clear(&l->text);
    buf_append_str(&l->text, was.text);
    *s = (struct register_state){
        .is_there = was.is_there, .end_us = was.end_us, .text = buf_str(&l->text)};
    if (!failed && runner_run(l->runner, s, ledger_wall_us(l->at.time_us), e, reply)) {
        const struct ledger_text now = {
            .is_there = s->is_there, .end_us = s->end_us, .text = s->text};
        failed = text_change(l, buf_str(&key), &was, &now);
    }
    buf_done(&key);
    return failed;
}

static void refuse_count(struct buf *reply)
{
    buf_append_text(reply, "-ERR wrong number of arguments\r\n");
}

bool ledger_refuses(const struct entry *e, struct buf *reply)
{
    struct reader in = reader_of(e->body);
    struct buf key = {0}, refusal = {0};
    struct entry_command words;
    size_t from = reply->len;

    if (entry_decode_command(&in, &words)) return false;
    const struct redis_command *cmd = words.argc ? command_of(&kv_commands, words.argv, words.argc)
                                                 : NULL;
    if (cmd && !command_takes(cmd, words.argc))
        refuse_count(reply);
    else if (cmd && !functions_take(&words) && !register_of(e, &key, &refusal))
        refuse_keys(cmd, reply);
    buf_done(&refusal);
    buf_done(&key);
    entry_command_done(&words);
    return reply->len > from;
}

static err run_words(struct ledger *l, const struct entry *e, const struct entry_command *words,
                     struct buf *reply)
{
    bool old_rules = l->apply_ver < ENTRY_APPLY_VER_2;
    const struct redis_command *cmd = command_by_rules(
        words->argc ? command_of(&kv_commands, words->argv, words->argc) : NULL, old_rules);
    err failed = OK;

    if (!cmd && members_run(l, e, reply, &failed)) return failed;
    if (!words->argc || (cmd && !command_takes_by_rules(cmd, words->argc, old_rules))) {
        refuse_count(reply);
        return OK;
    }
    if (cmd && !(law_lets(l, cmd, reply) && contracts_allow(l, cmd, words, reply))) return OK;
    return cmd && functions_take(words) ? functions_run(l, e, words, reply)
                                        : run_on_text(l, cmd, e, reply);
}

/* What is about the whole keyspace says first which partition is meant. There is one. */
static err run_for_all(struct ledger *l, const struct entry *e, const struct entry_command *words,
                       struct buf *reply)
{
    struct entry_command its = {.db = words->db, .rights = words->rights};
    struct entry plain = *e;
    const str *argv = words->argv;
    struct buf body = {0};
    struct span all;

    its.argc = words->argc;
    (void)kv_for_take(&argv, &its.argc, &all);
    its.argv = (str *)argv;
    entry_encode_command(its.db, its.argv, its.argc, &body);
    plain.body = buf_str(&body);
    err failed = run_words(l, &plain, &its, reply);
    buf_done(&body);
    return failed;
}

err ledger_run_words(struct ledger *l, const struct entry *e, const struct entry_command *words,
                     struct buf *reply)
{
    if (UNLIKELY(words->argc && str_is_word(words->argv[0], KV_FOR)))
        return run_for_all(l, e, words, reply);
    return run_words(l, e, words, reply);
}

static err run_command(struct ledger *l, str bytes, struct buf *reply)
{
    struct entry_command words;
    struct entry e = {0};
    err failed;

    bool is_good = entry_decode(bytes, &e) == OK && e.op == ENTRY_COMMAND;
    struct reader in = reader_of(e.body);
    if (!is_good || entry_decode_command(&in, &words)) {
        buf_append_text(reply, "-" REFUSAL_NO_TRANSACTIONS "\r\n");
        return OK;
    }
    failed = ledger_run_words(l, &e, &words, reply);
    entry_command_done(&words);
    return failed;
}

/* A request of some bytes may ask for the same long text thousands of times. What was done is done. */
static void shorten(struct buf *out, size_t request, size_t reply)
{
    struct resp_writer w = {out, 2};

    if (out->len - reply <= SHORT_REPLY ||
        (out->len - request <= LEDGER_REPLIES_MAX && out->len <= BATCH_REPLIES_MAX))
        return;
    buf_truncate(out, reply);
    resp_errorf(&w,
                "TOOBIG limit=command.reply-bytes it was done, but the answers to commands that "
                "came together have more than %zu bytes; ask for fewer at a time",
                LEDGER_REPLIES_MAX);
}

static err run_entries(struct ledger *l, str entries, struct buf *out)
{
    struct reader r = reader_of(entries);
    size_t from = out->len;
    err failed = OK;

    while (reader_left(&r) && !r.bad && !failed) {
        str bytes = reader_str(&r, reader_u32(&r));
        size_t at = out->len;
        buf_append_u32(out, 0);
        failed = run_command(l, bytes, out);
        shorten(out, from, at + 4);
        put_u32(buf_bytes(out) + at, (u32)(out->len - at - 4));
    }
    return failed;
}

static err run_request(struct ledger *l, const struct digest *hash, struct buf *out)
{
    struct ledger_request r;
    struct writer w;
    str value;
    bool found;
    err failed = ledger_get(l, LEDGER_ROW_REQUEST, digest_str(hash), &value, &found);

    if (failed) return failed;
    if (!found) return ERR_CORRUPT; /* the host does not run what is not whole */
    struct rcbuf *bytes = rcbuf_from(value);
    failed = ledger_request_decode(rcbuf_str(bytes), &r);
    if (!failed) failed = writer_get(l, &r.writer, &w);
    if (!failed && has_run(&w, r.number)) past_note_again(l, hash);
    bool runs = !failed && !digest_is_none(&r.writer); /* nobody's ends the time of the members */
    buf_append_str(out, digest_str(hash));
    size_t at = out->len;
    buf_append_u32(out, 0);
    if (runs && !has_run(&w, r.number)) writer_ack(&w, r.acked);
    if (runs && !has_run(&w, r.number) && r.number - w.acked <= BEHIND_MAX) {
        u64 number = r.number - w.acked - 1;
        w.ran[number / 8] |= (u8)(1u << number % 8);
        writer_put(l, &r.writer, &w);
        l->writer = r.writer;
        failed = run_entries(l, r.entries, out);
    }
    put_u32(buf_bytes(out) + at, (u32)(out->len - at - 4));
    rcbuf_unref(bytes);
    return failed;
}

/* ---- Batches ---- */

static void find_previous(struct ledger *l, struct digest *out)
{
    u8 name[8];
    str header;
    bool found;

    *out = (struct digest){0};
    put_u64be(name, l->at.executed - 1);
    if (ledger_get(l, LEDGER_ROW_HEADER, str_from(name, sizeof name), &header, &found) == OK &&
        found)
        digest_of(header, out);
}

static void put_effects(struct ledger *l, struct digest *root)
{
    struct buf leaves = {0};
    u8 name[8], counted[8 + DIGEST_BYTES];

    put_u64be(name, l->at.executed);
    effects_sort(&l->effects);
    effects_encode(&l->effects, &leaves);
    effects_count(buf_str(&leaves), counted);
    digest_of(str_from(counted, sizeof counted), root);
    if (leaves.len)
        ledger_put(l, LEDGER_ROW_EFFECTS, str_from(name, sizeof name), buf_str(&leaves));
    buf_done(&leaves);
}

static void append_header(struct ledger *l, const struct digest *previous,
                          const struct digest *batch)
{
    struct history_node made[HISTORY_LEVELS];
    struct digest leaf, effects;
    u8 name[9];

    put_effects(l, &effects);
    buf_clear(&l->row);
    buf_append_u64(&l->row, l->at.executed);
    buf_append_u64(&l->row, l->at.time_us);
    buf_append_str(&l->row, digest_str(previous));
    buf_append_str(&l->row, digest_str(batch));
    buf_append_str(&l->row, digest_str(&effects));
    put_u64be(name, l->at.executed);
    ledger_put(l, LEDGER_ROW_HEADER, str_from(name, 8), buf_str(&l->row));
    digest_leaf(buf_str(&l->row), &leaf);
    u32 count = history_append(&l->at.history, &leaf, made);
    for (u32 i = 0; i < count; i++) {
        name[0] = (u8)made[i].level;
        put_u64be(name + 1, made[i].index);
        ledger_put(l, LEDGER_ROW_NODE, str_from(name, 9), digest_str(&made[i].hash));
    }
}

static void put_statement(struct ledger *l, struct buf *out)
{
    struct ledger_statement s = {.index = l->at.executed,
                                 .time_us = l->at.time_us,
                                 .state = l->at.state,
                                 .config = l->at.members};
    size_t from = out->len;
    u8 name[8];

    history_root(&l->at.history, &s.history);
    ledger_statement_encode(&s, out);
    put_u64be(name, s.index);
    ledger_put(l, LEDGER_ROW_STATEMENT, str_from(name, 8),
               str_from(buf_bytes(out) + from, LEDGER_STATEMENT_BYTES));
}

static err run_batch(struct ledger *l, const struct digest *hash, const struct pbft_batch *b,
                     struct buf *out)
{
    struct digest previous;
    err e = OK;

    l->at.executed++;
    l->at.time_us = u64_max(l->at.time_us, b->time_us);
    find_previous(l, &previous);
    l->chance = get_u64(previous.at);
    l->apply_ver = b->flags & PBFT_RULES_3   ? ENTRY_APPLY_VER_3
                   : b->flags & PBFT_RULES_2 ? ENTRY_APPLY_VER_2
                                             : ENTRY_APPLY_VER;
    runner_use_rules(l->runner, l->apply_ver);
    effects_clear(&l->effects);
    buf_append_u32(out, b->count);
    for (u32 i = 0; i < b->count && !e; i++) e = run_request(l, &b->requests[i], out);
    if (!e && b->flags & PBFT_CONFIG) e = members_change(l);
    if (e) return e;
    append_header(l, &previous, hash);
    bool is_marked = b->flags & PBFT_MARKED;
    buf_append_u8(out, is_marked);
    if (is_marked) e = pages_update(l);
    if (is_marked && !e) put_statement(l, out);
    return e;
}

err ledger_run(struct ledger *l, const struct entry_command *words, struct buf *out)
{
    struct digest hash;
    struct pbft_batch b;
    str value;
    bool found;

    if (words->argc != 3 || words->argv[1].len != 8 || words->argv[2].len != DIGEST_BYTES)
        return ERR_MALFORMED;
    mem_copy(hash.at, words->argv[2].at, DIGEST_BYTES);
    if (l->taking || get_u64(words->argv[1].at) != l->at.executed + 1) {
        buf_append_u32(out, 0); /* twice: it was taken over from others meanwhile */
        buf_append_u8(out, 0);
        return OK;
    }
    err e = ledger_get(l, LEDGER_ROW_BATCH, digest_str(&hash), &value, &found);
    if (e || !found) return e ? e : ERR_CORRUPT;
    struct rcbuf *batch = rcbuf_from(value);
    e = pbft_batch_decode(rcbuf_str(batch), &b);
    if (!e) e = run_batch(l, &hash, &b, out);
    rcbuf_unref(batch);
    return e;
}
