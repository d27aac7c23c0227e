/* See ledger.h. */
#include "model/ledger/machine_internal.h"

#include "model/ledger/backup.h"

enum { FMT = 1, FMT_TAKING = 2 }; /* its last field is `taking` */

void ledger_free(struct machine *m)
{
    struct ledger *l = ledger_of(m);

    runner_free(l->runner);
    buf_done(&l->work->bytes);
    buf_done(&l->name);
    buf_done(&l->row);
    buf_done(&l->text);
    mem_free(l->value);
    mem_free(l->work);
    functions_free(l->functions);
    effects_done(&l->effects);
    buf_done(&l->dropped);
    buf_done(&l->law_bytes);
    buf_done(&l->dropped_upto);
    mem_free(l);
}

/* ---- State ---- */

static void state_encode(const struct machine *m, struct buf *out)
{
    const struct ledger *l = ledger_of(m);

    buf_append_u8(out, l->taking ? FMT_TAKING : FMT);
    buf_append_u64(out, l->hlc);
    buf_append_u64(out, l->lacks);
    buf_append_u64(out, l->rows);
    buf_append_u64(out, l->bytes);
    buf_append_u64(out, l->at.executed);
    buf_append_u64(out, l->at.time_us);
    buf_append_u64(out, l->at.marked);
    buf_append_u32(out, l->at.config);
    buf_append_str(out, digest_str(&l->at.members));
    buf_append_str(out, digest_str(&l->at.state));
    for (u32 i = 0; i < HISTORY_LEVELS; i++)
        if (l->at.history.size >> i & 1) buf_append_str(out, digest_str(&l->at.history.peaks[i]));
    if (l->taking) buf_append_u64(out, l->taking);
}

static void get_digest(struct reader *r, struct digest *out)
{
    const u8 *at = reader_take(r, DIGEST_BYTES);
    if (at) mem_copy(out->at, at, DIGEST_BYTES);
}

static err state_decode(struct machine *m, str bytes)
{
    struct ledger *l = ledger_of(m);
    struct reader in = reader_of(bytes);

    l->hlc = l->lacks = l->rows = l->bytes = 0;
    l->at = (struct ledger_position){0};
    l->tidies = l->ages = true;
    l->oldest = 0;
    memset(l->tidied, 0, sizeof l->tidied);
    l->taking = 0;
    l->is_empty = false;
    buf_clear(&l->dropped_upto);
    law_forget(l);
    functions_free(l->functions);
    l->functions = NULL;
    if (!bytes.len) return OK;
    u8 format = reader_u8(&in);
    if (format != FMT && format != FMT_TAKING) return ERR_UNSUPPORTED;
    l->hlc = reader_u64(&in);
    l->lacks = reader_u64(&in);
    l->rows = reader_u64(&in);
    l->bytes = reader_u64(&in);
    l->at.executed = l->at.history.size = reader_u64(&in);
    l->at.time_us = reader_u64(&in);
    l->at.marked = reader_u64(&in);
    l->at.config = reader_u32(&in);
    get_digest(&in, &l->at.members);
    get_digest(&in, &l->at.state);
    for (u32 i = 0; i < HISTORY_LEVELS; i++)
        if (l->at.history.size >> i & 1) get_digest(&in, &l->at.history.peaks[i]);
    if (format == FMT_TAKING) l->taking = reader_u64(&in);
    return reader_end(&in);
}

void ledger_position(const struct machine *m, struct ledger_position *out)
{
    *out = ledger_of(m)->at;
}

/* ---- Rows ---- */

static void name_row(struct ledger *l, enum ledger_row kind, str name)
{
    buf_clear(&l->name);
    buf_append_u8(&l->name, (u8)kind);
    buf_append_str(&l->name, name);
}

err ledger_get(struct ledger *l, enum ledger_row kind, str name, str *value, bool *found)
{
    name_row(l, kind, name);
    *value = STR("");
    err e = store_get(l->store, l->keyspace, buf_str(&l->name), value, found);
    meter_work(store_meter(l->store), 4 * value->len); /* callers copy and hash the row */
    return e;
}

void ledger_put(struct ledger *l, enum ledger_row kind, str name, str value)
{
    name_row(l, kind, name);
    if (value.len)
        store_put(l->store, l->keyspace, buf_str(&l->name), value, STR(""));
    else
        store_delete(l->store, l->keyspace, buf_str(&l->name));
}

bool ledger_find_row(struct machine *m, enum ledger_row kind, str name, str *value)
{
    bool found = false;
    return ledger_get(ledger_of(m), kind, name, value, &found) == OK && found;
}

err ledger_find_page(struct machine *m, const struct digest *hash, struct buf *out)
{
    return ledger_page(ledger_of(m), hash, out);
}

void ledger_change(struct ledger *l, enum ledger_row kind, str name, str value, u64 before)
{
    struct effect one = {.before = before};

    if (l->is_copy) return; /* a read would delete an expired key */
    name_row(l, kind, name);
    digest_of(buf_str(&l->name), &one.row.key);
    past_note(l, kind, name, &one.row.key, value, before); /* the old one is there still */
    name_row(l, kind, name);
    if (value.len) digest_of(value, &one.row.row);
    if (value.len)
        store_put(l->store, l->keyspace, buf_str(&l->name), value, STR(""));
    else
        store_delete(l->store, l->keyspace, buf_str(&l->name));
    effects_note(&l->effects, &one);
}

struct visit {
    store_visit_fn fn;
    void *context;
    bool is_over;
};

static bool visit_row(void *context, str key, str value)
{
    struct visit *v = context;
    v->is_over = !v->fn(v->context, key, value);
    return !v->is_over;
}

void ledger_each_row(struct machine *m, enum ledger_row kind, store_visit_fn fn, void *context)
{
    ledger_each_row_from(m, kind, STR(""), fn, context);
}

void ledger_each_row_from(struct machine *m, enum ledger_row kind, str name, store_visit_fn fn,
                          void *context)
{
    struct visit visit = {fn, context, false};
    struct ledger *l = ledger_of(m);
    const u8 from = (u8)kind, to = (u8)(kind + 1);
    struct buf next = {0}, at = {0};
    bool more = true;

    buf_append_u8(&at, from);
    buf_append_str(&at, name);
    while (more && !visit.is_over) {
        buf_clear(&next);
        if (store_scan_keys(l->store, l->keyspace, buf_str(&at), str_from(&to, 1),
                            STORE_EXACT | 1000, visit_row, &visit, &next, &more))
            break;
        buf_clear(&at);
        buf_append_str(&at, buf_str(&next));
    }
    buf_done(&next);
    buf_done(&at);
}

void ledger_put_row(struct buf *out, enum ledger_row kind, str name, str value)
{
    assert(name.len < 256);
    buf_append_u8(out, (u8)kind);
    buf_append_u8(out, (u8)name.len);
    buf_append_str(out, name);
    buf_append_str(out, value);
}

/* Later ones come by batches. */
static void note_first_members(struct ledger *l, str row)
{
    struct reader r = reader_of(row);
    if (!l->at.executed) digest_of(reader_str(&r, reader_u32(&r)), &l->at.members);
}

static size_t bytes_of(struct ledger *l, enum ledger_row kind, str name)
{
    str row;
    return ledger_find_row(&l->base, kind, name, &row) ? row.len : 0;
}

static err keep(struct ledger *l, const struct entry_command *words, struct buf *out)
{
    for (u32 i = 1; i < words->argc; i++) {
        struct reader r = reader_of(words->argv[i]);
        enum ledger_row kind = (enum ledger_row)reader_u8(&r);
        str name = reader_str(&r, reader_u8(&r)), value = reader_str(&r, reader_left(&r));
        if (r.bad || kind < LEDGER_ROW_BATCH) return ERR_MALFORMED;
        if (kind == LEDGER_ROW_CONFIG) note_first_members(l, value);
        if (kind == LEDGER_ROW_CONFIG) law_forget(l);
        if (kind == LEDGER_ROW_BATCH || kind == LEDGER_ROW_REQUEST)
            l->bytes += value.len - bytes_of(l, kind, name);
        ledger_put(l, kind, name, value);
        if (kind == LEDGER_ROW_STABLE) l->tidies = l->ages = true;
    }
    if (l->tidies) pages_tidy(l);
    if (l->ages) past_tidy(l);
    buf_append_text(out, "+OK\r\n");
    return OK;
}

static err apply(struct machine *m, const struct entry *e, u64 ver, struct buf *out)
{
    struct ledger *l = ledger_of(m);
    struct reader in = reader_of(e->body);
    struct entry_command words;

    (void)ver;
    l->hlc = u64_max(l->hlc, e->hlc);
    if (e->op == ENTRY_TICK || e->op == ENTRY_EVICT) return OK;
    if (e->op != ENTRY_COMMAND) return ERR_UNSUPPORTED;
    err failed = entry_decode_command(&in, &words);
    if (failed) return failed;
    if (l->lacks)
        buf_append_text(out, "-ERR this replica lost some of what it had\r\n");
    else if (str_equal(words.argv[0], STR("ledger.keep")))
        failed = keep(l, &words, out);
    else if (str_equal(words.argv[0], STR("ledger.run")))
        failed = ledger_run(l, &words, out);
    else if (str_equal(words.argv[0], STR("ledger.drop")))
        failed = take_drop(l, &words);
    else if (str_equal(words.argv[0], STR("ledger.take")))
        failed = take_rows(l, &words);
    else if (str_equal(words.argv[0], STR("ledger.took")))
        failed = take_end(l, &words);
    else /* a client's: its node does not know yet what this partition is */
        buf_append_text(out, "-TRYAGAIN this node has no map of the cluster yet\r\n");
    entry_command_done(&words);
    return failed;
}

static err read(struct machine *m, const struct entry *e, u64 now_us, u64 seed, struct buf *out,
                bool *need_tick)
{
    (void)m, (void)e, (void)now_us, (void)seed;
    *need_tick = false;
    buf_append_text(out, "-TRYAGAIN this node has no map of the cluster yet\r\n");
    return OK;
}

/* ---- */

u64 ledger_clock_hlc(const struct machine *m) { return ledger_of(m)->hlc; }

err ledger_digest(struct machine *m, u64 *out)
{
    struct ledger *l = ledger_of(m);
    return store_digest_keys(l->store, l->keyspace, out);
}

u64 ledger_kept_bytes(const struct machine *m) { return ledger_of(m)->bytes; }

/* One that has nothing begins anew, and with a new key: nobody counts on what it was. */
static void lost(struct machine *m, u64 life)
{
    struct ledger *l = ledger_of(m);
    if (l->at.executed || !digest_is_none(&l->at.members)) l->lacks = life;
}

/* The members have agreed on what is written here. The engine judges the commands of clients. */
static enum machine_growth growth(const struct machine *m, const struct entry *e)
{
    (void)m, (void)e;
    return GROWTH_UNKNOWN;
}

static const struct machine_ops ledger_ops = {
    .free = ledger_free,
    .state_encode = state_encode,
    .state_decode = state_decode,
    .digest = ledger_digest,
    .clock_hlc = ledger_clock_hlc,
    .apply = apply,
    .read = read,
    .growth = growth,
    .loss.lost = lost,
    .backup = &ledger_backup_ops,
    .bytes = ledger_kept_bytes,
    .is_preemptible = true,
};

struct machine *ledger_machine_new(struct store *store, const struct ledger_options *options)
{
    struct ledger *l = mem_zalloc(sizeof *l);

    l->base.ops = &ledger_ops;
    l->store = store;
    l->keyspace = options->keyspace_first;
    l->runner = runner_new();
    l->value = mem_zalloc(sizeof *l->value);
    l->work = mem_zalloc(sizeof *l->work);
    return &l->base;
}

bool ledger_lacks(const struct machine *m) { return ledger_of(m)->lacks != 0; }

bool ledger_is_machine(const struct machine *m) { return m->ops == &ledger_ops; }
