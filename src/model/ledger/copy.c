#include "model/ledger/copy.h"

#include "algorithms/merkle/proof.h"
#include "model/ledger/backup.h"
#include "model/ledger/machine_internal.h"
#include "wire/resp/resp.h"

enum { FMT = 1 };

#define READ_ONLY                                                                                  \
    "-READONLY this is a restored copy of a ledger, which serves only reads of single keys and "   \
    "Q.PROOF: create a new ledger to write\r\n"
#define NOT_SIGNED                                                                                 \
    "-ERR this copy lacks data that the ledger's members have signed: its restore has not ended, " \
    "or its backup came from a faulty member\r\n"

/* Everything in `l->at` is derived from the rows, and is no part of the state. */
static void forget_checkpoint(struct ledger *l)
{
    l->at = (struct ledger_position){0};
    l->oldest = 0;
    law_forget(l);
    functions_free(l->functions);
    l->functions = NULL;
}

static err verify_checkpoint(struct ledger *l)
{
    struct buf file = {0};
    struct proof p;

    if (l->at.executed) return OK;
    ledger_tell_members(&l->base, &file);
    if (proof_read(buf_str(&file), &p) == PROOF_HOLDS)
        l->at = (struct ledger_position){
            .executed = p.latest.index, .config = p.config.number, .state = p.latest.state};
    buf_done(&file);
    return l->at.executed ? OK : ERR_CORRUPT;
}

static void state_encode(const struct machine *m, struct buf *out)
{
    buf_append_u8(out, FMT);
    buf_append_u64(out, ledger_of(m)->hlc);
    buf_append_u64(out, ledger_of(m)->bytes);
}

static err state_decode(struct machine *m, str bytes)
{
    struct ledger *l = ledger_of(m);
    struct reader in = reader_of(bytes);

    forget_checkpoint(l);
    l->hlc = l->bytes = 0;
    if (!bytes.len) return OK;
    if (reader_u8(&in) != FMT) return ERR_UNSUPPORTED;
    l->hlc = reader_u64(&in);
    l->bytes = reader_u64(&in);
    return reader_end(&in);
}

static bool open_command(const struct entry *e, struct entry_command *words)
{
    struct reader in = reader_of(e->body);

    return e->op == ENTRY_COMMAND && !entry_decode_command(&in, words);
}

/* 0: the command is a client's. */
static u8 restore_request(const struct entry_command *words, struct reader *argument)
{
    if (words->argc != 2 || !str_equal(words->argv[0], STR(LEDGER_COPY_RESTORE))) return 0;
    *argument = reader_of(words->argv[1]);
    return reader_u8(argument);
}

/* A load may arrive twice. A row never changes. */
static err load(struct ledger *l, struct reader *rows, struct buf *out)
{
    forget_checkpoint(l);
    while (reader_left(rows)) {
        str key = reader_str(rows, reader_u32(rows));
        str value = reader_str(rows, reader_u32(rows));
        bool found;
        if (rows->bad || !ledger_backup_has_row(key, value)) {
            buf_append_text(out, "-ERR a row of the ledger is malformed\r\n");
            return OK;
        }
        err e = store_get(l->store, l->keyspace, key, &(str){0}, &found);
        if (e) return e;
        if (found) continue;
        store_put(l->store, l->keyspace, key, value, STR(""));
        l->bytes += key.len + value.len;
    }
    buf_append_text(out, "+OK\r\n");
    return OK;
}

static err apply(struct machine *m, const struct entry *e, u64 ver, struct buf *out)
{
    struct ledger *l = ledger_of(m);
    struct entry_command words = {0};
    struct reader rows;
    err failed = OK;

    (void)ver;
    l->hlc = u64_max(l->hlc, e->hlc);
    if (e->op == ENTRY_TICK || e->op == ENTRY_EVICT) return OK;
    if (open_command(e, &words) && restore_request(&words, &rows) == LEDGER_COPY_LOAD)
        failed = load(l, &rows, out);
    else
        buf_append_text(out, READ_ONLY);
    entry_command_done(&words);
    return failed;
}

static err answer(struct ledger *l, const struct entry *e, const struct entry_command *words,
                  u64 now_us, struct buf *out)
{
    struct reader argument;
    u8 request = restore_request(words, &argument);

    if (request == LEDGER_COPY_HAS_ROWS) {
        resp_bulk(&(struct resp_writer){out, 2}, l->bytes ? STR("1") : STR(""));
        return OK;
    }
    err failed = verify_checkpoint(l);
    if (failed) return failed;
    if (request == LEDGER_COPY_CHECK) return signed_state_check(l, &argument, out);
    if (str_is_word(words->argv[0], "q.proof")) {
        ledger_answer_proof(&l->base, words, out);
        return OK;
    }
    if (str_is_word(words->argv[0], "fcall_ro")) failed = signed_state_check_libraries(l);
    l->at.time_us = now_us;
    return failed ? failed : ledger_run_words(l, e, words, out);
}

static err read(struct machine *m, const struct entry *e, u64 now_us, u64 seed, struct buf *out,
                bool *need_tick)
{
    struct entry_command words = {0};
    size_t from = out->len;

    (void)seed;
    *need_tick = false;
    if (!open_command(e, &words) || !words.argc || e->flags & ENTRY_PAST) {
        buf_append_text(out, READ_ONLY);
    } else if (answer(ledger_of(m), e, &words, now_us, out)) {
        forget_checkpoint(ledger_of(m));
        buf_truncate(out, from);
        buf_append_text(out, NOT_SIGNED);
    }
    entry_command_done(&words);
    return OK;
}

static enum machine_growth growth(const struct machine *m, const struct entry *e)
{
    (void)m, (void)e;
    return GROWTH_ADDS;
}

static const struct machine_ops copy_ops = {
    .free = ledger_free,
    .state_encode = state_encode,
    .state_decode = state_decode,
    .digest = ledger_digest,
    .clock_hlc = ledger_clock_hlc,
    .apply = apply,
    .read = read,
    .growth = growth,
    .backup = &ledger_backup_ops,
    .bytes = ledger_kept_bytes,
};

struct machine *ledger_copy_new(struct store *store, const struct ledger_options *options)
{
    struct ledger *l = ledger_of(ledger_machine_new(store, options));

    l->base.ops = &copy_ops;
    l->is_copy = true;
    l->apply_ver = ENTRY_APPLY_VER_3;
    runner_use_rules(l->runner, l->apply_ver);
    return &l->base;
}
