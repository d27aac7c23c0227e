/* What `quorate verify` reads: src/algorithms/merkle/proof.h. */
#include "model/ledger/effects.h"
#include "model/ledger/ledger.h"
#include "algorithms/merkle/proof.h"
#include "algorithms/merkle/row.h"
#include "algorithms/merkle/state.h"
#include "wire/resp/resp.h"

static err page_get(void *context, const struct digest *hash, struct buf *out)
{
    return ledger_find_page(context, hash, out);
}

static err node_get(void *context, u32 level, u64 index, struct digest *out)
{
    u8 name[9] = {(u8)level};
    str hash;

    put_u64be(name + 1, index);
    if (!ledger_find_row(context, LEDGER_ROW_NODE, str_from(name, sizeof name), &hash) ||
        hash.len != DIGEST_BYTES)
        return ERR_CORRUPT;
    mem_copy(out->at, hash.at, DIGEST_BYTES);
    return OK;
}

err ledger_prove_extension(struct machine *m, u64 from, u64 upto, struct history_path *out)
{
    const struct history_nodes nodes = {m, node_get};
    struct ledger_position at;

    ledger_position(m, &at);
    if (from > upto || upto > at.executed) return ERR_NOT_FOUND;
    return history_prove_extension(&nodes, from, upto, out);
}

err ledger_prove_header(struct machine *m, u64 behind, struct history_path *out)
{
    const struct history_nodes nodes = {m, node_get};
    return history_prove_leaf(&nodes, behind - 1, behind, out);
}

static void put_text(struct buf *out, str text)
{
    buf_append_u32(out, (u32)text.len);
    buf_append_str(out, text);
}

static void put_path(struct buf *out, const struct history_path *path)
{
    buf_append_u8(out, (u8)path->count);
    buf_append(out, path->items, path->count * sizeof *path->items);
}

/* from:u64 | path */
static err add_extension(struct machine *m, u64 from, u64 size, struct buf *out)
{
    struct history_path path;
    struct buf part = {0};

    err e = ledger_prove_extension(m, from, size, &path);
    if (e) return e;
    buf_append_u64(&part, from);
    put_path(&part, &path);
    proof_add(PROOF_EXTENSION, buf_str(&part), out);
    buf_done(&part);
    return OK;
}

/* ---- A key, now and before ---- */

struct row { /* of a user's key */
    str name;
    struct digest hash; /* of the name */
    struct ledger_statement behind;
};

/* len:u32 | key | there:u8 | len:u32 | row | pages */
static err add_row(struct machine *m, const struct row *r, struct buf *out)
{
    const struct state_pages pages = {.context = m, .get = page_get};
    struct buf proof = {0}, part = {0}, row = {0};
    struct digest found, hash;
    u64 batch = r->behind.index;

    err e = state_prove(&pages, &r->behind.state, &r->hash, &proof);
    if (!e && !state_check(&r->behind.state, &r->hash, buf_str(&proof), &found)) e = ERR_CORRUPT;
    if (!e && !digest_is_none(&found)) {
        e = ledger_find_past(m, &r->hash, &batch, &row);
        digest_of(buf_str(&row), &hash);
        if (!e && !digest_equal(&hash, &found)) e = ERR_CORRUPT;
    }
    if (!e) {
        put_text(&part, r->name);
        buf_append_u8(&part, !digest_is_none(&found));
        put_text(&part, buf_str(&row));
        buf_append_str(&part, buf_str(&proof));
        proof_add(PROOF_ROW, buf_str(&part), out);
    }
    buf_done(&row);
    buf_done(&proof);
    buf_done(&part);
    return e;
}

/* What batch `index` made of it. `before` is the batch that had written it before. */
static err add_change(struct machine *m, const struct row *r, u64 index, u64 *before,
                      struct buf *out)
{
    const struct history_nodes nodes = {m, node_get};
    struct history_path path;
    struct buf part = {0}, row = {0}, leaves = {0};
    u8 name[8], counted[8 + DIGEST_BYTES];
    u64 batch = index;
    str found;
    u32 at;

    put_u64be(name, index);
    err e = ledger_find_past(m, &r->hash, &batch, &row);
    if (!e && ledger_find_row(m, LEDGER_ROW_EFFECTS, str_from(name, sizeof name), &found))
        buf_append_str(&leaves, found);
    if (!e && (batch != index || !effects_find(buf_str(&leaves), &r->hash, &at))) e = ERR_CORRUPT;
    if (!e && !ledger_find_row(m, LEDGER_ROW_HEADER, str_from(name, sizeof name), &found))
        e = ERR_CORRUPT;
    if (!e) {
        *before = get_u64(buf_bytes(&leaves) + (size_t)at * EFFECT_BYTES + 2 * DIGEST_BYTES);
        put_text(&part, r->name);
        put_text(&part, buf_str(&row));
        buf_append_u64(&part, *before);
        buf_append_str(&part, found);
        e = history_prove_leaf(&nodes, index - 1, r->behind.index, &path);
    }
    if (!e) {
        put_path(&part, &path);
        effects_count(buf_str(&leaves), counted);
        buf_append(&part, counted, sizeof counted);
        buf_append_u64(&part, at);
        effects_prove(buf_str(&leaves), at, &path);
        put_path(&part, &path);
        proof_add(PROOF_CHANGE, buf_str(&part), out);
    }
    buf_done(&part);
    buf_done(&row);
    buf_done(&leaves);
    return e;
}

/* The first batch behind `at` that changed it, up to the one behind which the state was signed; 0: none did. */
static err find_next(struct machine *m, const struct row *r, u64 at, u64 *next)
{
    u64 low = at, high = r->behind.index; /* in (low, high], if anywhere */
    struct buf row = {0};
    err e = OK;

    *next = 0;
    while (low < high && !e) {
        u64 batch = low + (high - low + 1) / 2, middle = batch;
        e = ledger_find_past(m, &r->hash, &batch, &row);
        if (batch > at) {
            *next = batch;
            high = batch - 1;
        } else {
            low = middle;
        }
    }
    buf_done(&row);
    return e;
}

/* Does the row of that batch name the one before it? Then that one needs no other proof. */
static err add_before(struct machine *m, const struct row *r, u64 next, u64 before, bool *is_named,
                      struct buf *out)
{
    struct buf row = {0}, part = {0};
    struct ledger_text text;

    err e = ledger_find_past(m, &r->hash, &next, &row);
    *is_named = !e && ledger_text_read(buf_str(&row), &text) && text.names_before;
    if (*is_named) e = ledger_find_past(m, &r->hash, &before, &row);
    if (*is_named && !e) {
        put_text(&part, buf_str(&row));
        proof_add(PROOF_BEFORE, buf_str(&part), out);
    }
    buf_done(&row);
    buf_done(&part);
    return e;
}

/* Who changed it next says who had written it before. If nobody did, the newest state has it still, and names its batch. */
static err add_past(struct machine *m, const struct row *r, u64 at, struct buf *out)
{
    u64 next, before = 0, none;

    if (at > r->behind.index) return ERR_NOT_FOUND;
    err e = find_next(m, r, at, &next);
    if (!e && !next) return add_row(m, r, out);
    if (!e) e = add_change(m, r, next, &before, out);
    bool is_named = false;
    if (!e && before) e = add_before(m, r, next, before, &is_named, out);
    return e || !before || is_named ? e : add_change(m, r, before, &none, out);
}

/* ---- Members ---- */

/* A member that has just joined may have only a statement from before `begun`, of earlier members. */
static bool is_end_of(str stable, const struct digest *config, u64 begun)
{
    struct ledger_statement s;

    return stable.len > LEDGER_STATEMENT_BYTES &&
           ledger_statement_decode(str_from(stable.at, LEDGER_STATEMENT_BYTES), &s) == OK &&
           s.index > begun && !digest_equal(&s.config, config);
}

/* All configs up to the one in force, each with the statement that ended its time, and the newest stable one. */
err ledger_prove_members(struct machine *m, struct ledger_statement *latest, struct buf *out)
{
    struct digest hash;
    u64 stated = 0;
    str row;

    for (u32 number = 0;; number++) {
        if (!ledger_find_config(m, number, &row)) return number ? ERR_CORRUPT : ERR_NOT_FOUND;
        struct reader r = reader_of(row);
        digest_of(reader_str(&r, reader_u32(&r)), &hash);
        if (!number) proof_begin(&hash, out);
        proof_add(PROOF_CONFIG, row, out);
        bool is_over = ledger_find_end(m, number, &row);
        if (!is_over) /* it may be known for a moment before that row is here */
            is_over = ledger_find_row(m, LEDGER_ROW_STABLE, STR(""), &row) &&
                      is_end_of(row, &hash, stated);
        if (!is_over) break;
        if (ledger_statement_decode(str_from(row.at, LEDGER_STATEMENT_BYTES), latest))
            return ERR_CORRUPT;
        proof_add(PROOF_STATEMENT, row, out);
        stated = latest->index;
    }
    if (ledger_find_row(m, LEDGER_ROW_STABLE, STR(""), &row) && row.len > LEDGER_STATEMENT_BYTES) {
        struct ledger_statement s;
        if (ledger_statement_decode(str_from(row.at, LEDGER_STATEMENT_BYTES), &s))
            return ERR_CORRUPT;
        if (s.index <= stated) return OK;
        *latest = s;
        proof_add(PROOF_STATEMENT, row, out);
        return OK;
    }
    return stated ? OK : ERR_NOT_FOUND;
}

err ledger_prove(struct machine *m, const struct ledger_question *q, struct buf *out)
{
    struct buf name = {0};
    struct row r = {0};

    err e = ledger_prove_members(m, &r.behind, out);
    if (!e && q->since) e = add_extension(m, q->since, r.behind.index, out);
    buf_append_u8(&name, LEDGER_ROW_KEY);
    buf_append_str(&name, q->key);
    r.name = buf_str(&name);
    digest_of(r.name, &r.hash);
    if (!e) e = q->at ? add_past(m, &r, q->at, out) : add_row(m, &r, out);
    buf_done(&name);
    return e;
}

bool ledger_read_question(const struct entry_command *words, struct ledger_question *out)
{
    *out = (struct ledger_question){.key = words->argv[1]};
    for (u32 i = 2; i < words->argc; i += 2) {
        bool is_since = str_is_word(words->argv[i], "since");
        i64 batch;
        if ((!is_since && !str_is_word(words->argv[i], "at")) || i + 1 == words->argc ||
            !str_to_i64(words->argv[i + 1], &batch) || batch <= 0)
            return false;
        *(is_since ? &out->since : &out->at) = (u64)batch;
    }
    return true;
}

void ledger_answer_proof(struct machine *m, const struct entry_command *words, struct buf *out)
{
    struct resp_writer w = {out, 2};
    struct ledger_question q;
    struct buf proof = {0};

    if (words->argc < 2 || !ledger_read_question(words, &q)) {
        buf_append_text(out, LEDGER_PROOF_SYNTAX);
        return;
    }
    u64 from = ledger_kept_from(m);
    if ((q.at && q.at < from) || (q.since && q.since < from)) {
        resp_errorf(&w,
                    "NOHISTORY this ledger keeps its history from batch %lu on; earlier batches "
                    "have no proofs",
                    from);
        return;
    }
    err e = ledger_prove(m, &q, &proof);
    if (!e)
        resp_bulk(&w, buf_str(&proof));
    else if (e == ERR_NOT_FOUND)
        resp_error(&w, "ERR the members have not signed such a state yet");
    else
        resp_error(&w, "ERR this replica cannot build a proof of its state; ask another member");
    buf_done(&proof);
}

void ledger_tell_members(struct machine *m, struct buf *out)
{
    struct ledger_statement latest;
    size_t from = out->len;
    str row;

    if (ledger_prove_members(m, &latest, out) == OK) return;
    buf_truncate(out, from); /* a young ledger has signed no state yet */
    if (ledger_find_config(m, 0, &row)) buf_append_str(out, row);
}

/* len:u32 | config | certificate of all of them */
static bool read_first(str row, struct ledger_members *out)
{
    struct reader r = reader_of(row);
    str config = reader_str(&r, reader_u32(&r));

    digest_of(config, &out->ledger);
    out->first = row;
    return !r.bad && ledger_config_decode(config, &out->config) == OK && !out->config.number &&
           ledger_signers(&out->config, LEDGER_APPROVE, &out->ledger, digest_str(&out->ledger),
                          &r) == BIT(out->config.count) - 1 &&
           reader_end(&r) == OK;
}

bool ledger_members_read(str bytes, struct ledger_members *out)
{
    struct reader r = reader_of(bytes);
    struct proof p;

    *out = (struct ledger_members){0};
    if (proof_read(bytes, &p) != PROOF_HOLDS) return read_first(bytes, out);
    (void)reader_take(&r, PROOF_HEADER_BYTES + 1); /* the first config is its first part */
    out->first = reader_str(&r, reader_u32(&r));
    out->ledger = p.ledger;
    out->config = p.config;
    out->latest = p.latest;
    return true;
}
