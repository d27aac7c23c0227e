/* This node's replica as the core's disk: what it votes for is in the replica's log before anybody hears of it, and batches run there. */
#include "server/engine/ledger/ledgers_internal.h"

#include "base/hex.h"
#include "algorithms/merkle/proof.h"

#define WRITE_TIME                                                                                 \
    (60 * NANOS_SEC) /* the replica is here; without it the node has more to worry about */
#define KEEP_BYTES MIB
#define LOOK_AGAIN (50 * NANOS_MS)

static void add_row(struct buf *rows, u32 *count, enum ledger_row kind, str name, str value)
{
    struct buf row = {0};

    ledger_put_row(&row, kind, name, value);
    buf_append_u32(rows, (u32)row.len);
    buf_append_str(rows, buf_str(&row));
    buf_done(&row);
    (*count)++;
}

/* ---- Units ---- */

static void unit_free(struct unit *u)
{
    list_remove(&u->link);
    buf_done(&u->held);
    mem_free(u);
}

void disk_forget_unit(struct list *at) { unit_free(CONTAINER_OF(at, struct unit, link)); }

/* In order: what waited for a unit waited for all before it. */
static void release(struct ledgers *l)
{
    u32 life = l->life;

    for (struct list *at; life == l->life && (at = list_first(&l->units));) {
        struct unit *u = CONTAINER_OF(at, struct unit, link);
        if (!u->is_done) return;
        struct buf held = u->held;
        u->held = (struct buf){0};
        unit_free(u);
        struct reader r = reader_of(buf_str(&held));
        while (reader_left(&r) && life == l->life) {
            u8 to = reader_u8(&r);
            str frame = reader_str(&r, reader_u32(&r));
            struct pbft_message own;
            ledgers_send(l, to, frame);
            if (to == PBFT_ALL && l->core && proven_open_own(l->frames, frame, &own) == OK)
                ledgers_step(l, (struct pbft_event){.kind = PBFT_RECEIVED, .message = &own});
        }
        buf_done(&held);
    }
}

static void on_run(struct ledgers *l, str reply)
{
    struct reader r = reader_of(reply);
    struct ledger_statement s;
    struct pbft_mark mark;

    for (u32 count = reader_u32(&r); count && !r.bad; count--) {
        struct digest hash;
        str at = reader_str(&r, DIGEST_BYTES), replies = reader_str(&r, reader_u32(&r));
        if (r.bad) return;
        mem_copy(hash.at, at.at, at.len);
        ledgers_answer(l, &hash, replies);
    }
    if (!reader_u8(&r) || ledger_statement_decode(reader_str(&r, LEDGER_STATEMENT_BYTES), &s) ||
        !l->core)
        return;
    proven_note_statement(l->frames, &s, &mark);
    ledgers_step(l, (struct pbft_event){.kind = PBFT_MARK, .mark = mark, .time_us = s.time_us});
}

/* The engine outlives a replica, and the node may get another one. That replica begins empty. */
static void forget_replica(struct ledgers *l)
{
    disk_stop(l);
    l->keys = (struct ledger_keys){0};
    l->has_keys = l->follows = l->is_wrong = false;
    l->begins = l->come_to = 0;
    l->said_config = l->take.source = 0;
    l->wanted = (struct pbft_mark){0};
    buf_clear(&l->first);
    buf_clear(&l->config_row);
    buf_clear(&l->headers);
}

void disk_look_for_replica(struct ledgers *l)
{
    bool had_replica = l->has_replica;

    l->has_replica = ledgers_machine(l) != NULL;
    if (had_replica && !l->has_replica) forget_replica(l);
}

static void on_written(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct unit *u = CONTAINER_OF(req, struct unit, req);
    struct ledgers *l = u->all;
    bool failed = reply->failed || reply->outcome.kind ||
                  (!u->runs && reply->bytes.len && reply->bytes.at[0] == '-');

    disk_look_for_replica(l);
    u->is_done = true;
    if (u->life != l->life) { /* of a core that is gone */
        unit_free(u);
        return;
    }
    if (failed) {
        l->look_at = ledgers_self(l)->now + LOOK_AGAIN;
        disk_stop(l);
        return;
    }
    if (u->is_first) l->is_ready = true;
    if (u->runs) on_run(l, reply->bytes);
    release(l);
}

static void submit(struct ledgers *l, struct rcbuf *entry, struct buf *held, u64 runs)
{
    struct gateway *own = replica_set_route(&l->set, ledgers_self(l)->config.self);
    struct unit *u = mem_zalloc(sizeof *u);

    u->all = l;
    u->life = l->life;
    u->runs = runs;
    if (held) u->held = *held;
    list_push(&l->units, &u->link);
    if (!entry || !own) { /* nothing to write */
        u->is_done = true;
        rcbuf_unref(entry);
        return;
    }
    u->req = (struct gateway_request){
        .kind = GATEWAY_WRITE, .entry = entry, .order = &l->order, .done = on_written};
    u->req.deadline = ledgers_self(l)->now + WRITE_TIME;
    gateway_submit(own, &u->req);
}

void disk_command(struct ledgers *l, struct rcbuf *entry) { submit(l, entry, NULL, 0); }

/* A liar's batch may have so many long requests that they are too much for one entry. */
void disk_keep(struct ledgers *l, struct buf *rows, u32 count, struct buf *held)
{
    str *words = mem_zalloc_array(count + 1, sizeof *words);
    struct reader r = reader_of(buf_str(rows));
    size_t bytes = 0;
    u32 argc = 1;

    words[0] = STR("ledger.keep");
    for (u32 i = 0; i < count; i++) {
        words[argc++] = reader_str(&r, reader_u32(&r));
        bytes += words[argc - 1].len;
        if (bytes < KEEP_BYTES || i + 1 == count) continue;
        submit(l, replica_set_entry(words, argc), NULL, 0);
        bytes = 0;
        argc = 1;
    }
    assert(reader_end(&r) == OK);
    submit(l, count ? replica_set_entry(words, argc) : NULL, held, 0);
    mem_free(words);
    buf_done(rows);
    if (!count) release(l);
}

/* What is written now is applied behind all that the log had. */
void disk_look(struct ledgers *l)
{
    const str words[] = {STR("ledger.keep")};

    if (ledgers_self(l)->now < l->look_at) return;
    if (!list_is_empty(&l->units) || !replica_set_route(&l->set, ledgers_self(l)->config.self))
        return;
    submit(l, replica_set_entry(words, 1), NULL, 0);
    CONTAINER_OF(list_first(&l->units), struct unit, link)->is_first = true;
}

/* ---- What the core wants written ---- */

/* A batch and its requests, as far as the replica has not got them. */
static void add_texts(struct ledgers *l, const struct digest *hash, struct rcbuf *batch,
                      struct buf *rows, u32 *count)
{
    struct machine *m = ledgers_machine(l);
    struct pbft_batch b;
    str found;

    if (pbft_batch_decode(rcbuf_str(batch), &b)) return;
    if (!ledger_find_row(m, LEDGER_ROW_BATCH, digest_str(hash), &found))
        add_row(rows, count, LEDGER_ROW_BATCH, digest_str(hash), rcbuf_str(batch));
    for (u32 i = 0; i < b.count; i++) {
        struct text *t = ledgers_text(l, &b.requests[i]);
        if (!t || t->kept_in == l->life) continue;
        t->kept_in = l->life;
        t->is_old = ledger_find_row(m, LEDGER_ROW_REQUEST, digest_str(&t->hash), &found);
        add_row(rows, count, LEDGER_ROW_REQUEST, digest_str(&t->hash), rcbuf_str(t->bytes));
    }
}

/* A batch that is about to go with the past may have a request of this one, too: a liar can choose it so. Then that has to stay, as without it
 * this replica could not go on. */
static void add_old_texts(struct ledgers *l, u64 index, struct rcbuf *batch, struct buf *rows,
                          u32 *count)
{
    const struct ledger_config *c = l->frames ? &l->frames->config : &l->signers;
    struct pbft_batch b;
    u8 name[8];
    str found;

    if (!c->history_s || pbft_batch_decode(rcbuf_str(batch), &b)) return;
    put_u64(name, index);
    for (u32 i = 0; i < b.count; i++) {
        const struct text *t = ledgers_text(l, &b.requests[i]);
        str hash = digest_str(&b.requests[i]);
        if ((t && !t->is_old) ||
            !ledger_find_row(ledgers_machine(l), LEDGER_ROW_REQUEST, hash, &found))
            continue;
        add_row(rows, count, LEDGER_ROW_AGAIN, hash, str_from(name, sizeof name));
        add_row(rows, count, LEDGER_ROW_REQUEST, hash, found);
    }
}

void disk_keep_text(struct ledgers *l, enum ledger_row kind, const struct digest *hash, str bytes)
{
    struct buf rows = {0};
    u32 count = 0;

    add_row(&rows, &count, kind, digest_str(hash), bytes);
    disk_keep(l, &rows, count, NULL);
}

void disk_keep_configs(struct ledgers *l, str chain, u32 *count)
{
    struct reader r = reader_of(chain);
    struct buf rows = {0};

    *count = 0;
    (void)reader_take(&r, PROOF_HEADER_BYTES);
    while (reader_left(&r) && !r.bad) {
        u8 part = reader_u8(&r);
        str bytes = reader_str(&r, reader_u32(&r));
        if (part != PROOF_CONFIG) continue;
        struct buf row = {0};
        ledger_put_member_row(&row, LEDGER_ROW_CONFIG, (*count)++, bytes);
        buf_append_u32(&rows, (u32)row.len);
        buf_append_str(&rows, buf_str(&row));
        buf_done(&row);
    }
    disk_keep(l, &rows, *count, NULL);
}

void disk_keep_stable(struct ledgers *l, str stable)
{
    struct buf rows = {0};
    u32 count = 0;

    add_row(&rows, &count, LEDGER_ROW_STABLE, STR(""), stable);
    disk_keep(l, &rows, count, NULL);
}

struct old_rows {
    struct buf *rows;
    u32 *count;
    u64 upto;
    enum ledger_row kind;
};

static bool forget_row(void *context, str key, str value)
{
    struct old_rows *o = context;

    (void)value;
    if (key.len < 9 || get_u64be(key.at + 1) > o->upto) return false;
    add_row(o->rows, o->count, o->kind, str_from(key.at + 1, key.len - 1), STR(""));
    return true;
}

void disk_end_members(struct ledgers *l, u32 number, str end)
{
    struct buf rows = {0}, row = {0};
    u32 count = 1;
    struct old_rows votes = {&rows, &count, UINT64_MAX, LEDGER_ROW_VOTE};

    ledger_put_member_row(&row, LEDGER_ROW_END, number, end);
    buf_append_u32(&rows, (u32)row.len);
    buf_append_str(&rows, buf_str(&row));
    add_row(&rows, &count, LEDGER_ROW_HARD, STR(""), STR(""));
    ledger_each_row(ledgers_machine(l), LEDGER_ROW_VOTE, forget_row, &votes);
    disk_keep(l, &rows, count, NULL);
    buf_done(&row);
}

static void add_record(struct ledgers *l, const struct pbft_record *r, struct buf *rows, u32 *count)
{
    struct buf value = {0};
    u8 name[9];

    put_u64be(name, r->index);
    name[8] = r->kind;
    if (r->kind == PBFT_STABLE) {
        struct old_rows votes = {rows, count, r->index, LEDGER_ROW_VOTE},
                        statements = {rows, count, r->index, LEDGER_ROW_STATEMENT};
        proven_prove_record(l->frames, r, &value);
        add_row(rows, count, LEDGER_ROW_STABLE, STR(""), buf_str(&value));
        ledger_each_row(ledgers_machine(l), LEDGER_ROW_VOTE, forget_row, &votes);
        ledger_each_row(ledgers_machine(l), LEDGER_ROW_STATEMENT, forget_row, &statements);
    } else {
        buf_append_u64(&value, r->view);
        buf_append_u8(&value, r->flags);
        buf_append_str(&value, digest_str(&r->hash));
        proven_prove_record(l->frames, r, &value);
        add_row(rows, count, LEDGER_ROW_VOTE, str_from(name, 9), buf_str(&value));
        if (r->batch) add_texts(l, &r->hash, r->batch, rows, count);
    }
    buf_done(&value);
}

void disk_stage(struct ledgers *l, const struct pbft_actions *out)
{
    struct buf rows = {0}, held = {0};
    u32 count = 0;

    if (!out->record_count && !out->save && !out->send_after_save.count) return;
    for (u32 i = 0; i < out->record_count; i++) add_record(l, &out->records[i], &rows, &count);
    if (out->save) {
        struct buf hard = {0};
        buf_append_u64(&hard, out->save->view);
        buf_append_u8(&hard, out->save->changing);
        add_row(&rows, &count, LEDGER_ROW_HARD, STR(""), buf_str(&hard));
        buf_done(&hard);
    }
    for (u32 i = 0; i < out->send_after_save.count; i++) {
        const struct pbft_message *m = &out->send_after_save.items[i];
        size_t at = held.len;
        buf_append_u8(&held, m->to);
        buf_append_u32(&held, 0);
        proven_seal(l->frames, m, &held);
        put_u32(buf_bytes(&held) + at + 1, (u32)(held.len - at - 5));
    }
    disk_keep(l, &rows, count, &held);
}

/* The core has forgotten them, and nobody needs them again. */
static void note_runs(struct ledgers *l, struct rcbuf *batch)
{
    struct pbft_batch b;

    if (pbft_batch_decode(rcbuf_str(batch), &b)) return;
    for (u32 i = 0; i < b.count; i++) {
        struct text *t = ledgers_text(l, &b.requests[i]);
        if (t) t->runs_in = l->life;
    }
}

void disk_run(struct ledgers *l, u64 index, struct rcbuf *batch)
{
    struct buf rows = {0};
    struct digest hash;
    u32 count = 0;
    u8 number[8];

    digest_of(rcbuf_str(batch), &hash);
    note_runs(l, batch);
    add_texts(l, &hash, batch, &rows, &count);
    add_old_texts(l, index, batch, &rows, &count);
    if (count)
        disk_keep(l, &rows, count, NULL);
    else
        buf_done(&rows);
    put_u64(number, index);
    const str words[] = {STR("ledger.run"), str_from(number, 8), digest_str(&hash)};
    submit(l, replica_set_entry(words, 3), NULL, index);
}

/* ---- A life of the core ---- */

static bool has_request(void *context, const struct digest *hash)
{
    struct ledgers *l = context;
    struct machine *m = ledgers_machine(l);
    str row;

    return ledgers_text(l, hash) ||
           (m && ledger_find_row(m, LEDGER_ROW_REQUEST, digest_str(hash), &row));
}

static struct rcbuf *find_batch(void *context, const struct digest *hash)
{
    struct machine *m = ledgers_machine(context);
    str row;

    return m && ledger_find_row(m, LEDGER_ROW_BATCH, digest_str(hash), &row) ? rcbuf_from(row)
                                                                             : NULL;
}

struct kept_votes {
    struct ledgers *l;
    u64 stable; /* those up to it may be there still, and count for nothing */
    struct pbft_record records[2 * PBFT_WINDOW_MAX];
    u32 count;
};

static bool take_vote(void *context, str key, str value)
{
    struct kept_votes *v = context;
    struct reader r = reader_of(value);

    if (key.len != 10 || get_u64be(key.at + 1) <= v->stable) return true;
    if (v->count == ARRAY_LEN(v->records)) return false;
    struct pbft_record *to = &v->records[v->count++];
    *to = (struct pbft_record){.index = get_u64be(key.at + 1), .kind = key.at[9]};
    to->view = reader_u64(&r);
    to->flags = reader_u8(&r);
    str hash = reader_str(&r, DIGEST_BYTES);
    mem_copy(to->hash.at, hash.at, hash.len);
    proven_take_proof(v->l->frames, to, reader_str(&r, reader_left(&r)));
    return true;
}

static bool copy_statement(void *context, str key, str value)
{
    (void)key;
    buf_append_str(context, value);
    return true;
}

/* Of what was run and is not stable yet. */
static void tell_marks(struct ledgers *l, struct machine *m)
{
    struct buf all = {0};
    struct ledger_statement s;
    struct pbft_mark mark;

    ledger_each_row(m, LEDGER_ROW_STATEMENT, copy_statement, &all);
    struct reader r = reader_of(buf_str(&all));
    while (reader_left(&r) >= LEDGER_STATEMENT_BYTES && l->core) {
        if (ledger_statement_decode(reader_str(&r, LEDGER_STATEMENT_BYTES), &s)) break;
        proven_note_statement(l->frames, &s, &mark);
        ledgers_step(l, (struct pbft_event){.kind = PBFT_MARK, .mark = mark, .time_us = s.time_us});
    }
    buf_done(&all);
}

/* Of what the replica has of this kind: statement | certificate. */
static bool take_statement(str row, struct pbft_mark *out, u64 *time_us)
{
    struct ledger_statement s;
    str statement = str_from(row.at, LEDGER_STATEMENT_BYTES);

    if (row.len <= LEDGER_STATEMENT_BYTES || ledger_statement_decode(statement, &s)) return false;
    out->index = s.index;
    digest_of(statement, &out->hash);
    *time_us = s.time_us;
    return true;
}

static void boot_core(struct ledgers *l, struct machine *m, u64 begun_us)
{
    struct pbft_options options = {.self = l->frames->self,
                                   .f = l->frames->config.f,
                                   .patience = NANOS_SEC,
                                   .order_within = l->frames->config.order_within_ms * NANOS_MS,
                                   .tell_every = 200 * NANOS_MS,
                                   .gather = NANOS_MS,
                                   .mark_every = NANOS_SEC,
                                   .mark_batches = 128,
                                   .window = 256,
                                   .ahead = 32,
                                   .view_batches = 65536,
                                   .store = {l, has_request, find_batch}};
    struct kept_votes *votes = mem_zalloc(sizeof *votes);
    struct ledger_position at;
    struct pbft_boot boot = {.stable = l->frames->begun, .time_us = begun_us};
    struct pbft_mark stable;
    u64 time_us;
    str row;

    ledger_position(m, &at);
    boot.begun = l->frames->begun.index;
    if (ledger_find_row(m, LEDGER_ROW_HARD, STR(""), &row) && row.len == 9)
        boot.hard = (struct pbft_hard_state){get_u64(row.at), row.at[8]};
    if (ledger_find_row(m, LEDGER_ROW_STABLE, STR(""), &row) &&
        take_statement(row, &stable, &time_us) && stable.index > boot.begun) {
        const struct pbft_record record = {.kind = PBFT_STABLE, .index = stable.index};
        boot.stable = stable;
        boot.time_us = time_us;
        proven_take_proof(l->frames, &record, row);
    }
    votes->l = l;
    votes->stable = boot.stable.index;
    ledger_each_row(m, LEDGER_ROW_VOTE, take_vote, votes);
    boot.executed = at.executed;
    boot.over = at.config != l->frames->config.number ? at.executed : 0;
    boot.records = votes->records;
    boot.record_count = votes->count;
    l->core = mem_alloc(pbft_bytes());
    l->out = mem_zalloc(sizeof *l->out);
    pbft_init(l->core, &options, &boot, ledgers_self(l)->now);
    mem_free(votes);
    tell_marks(l, m);
    ledgers_tell_waiting(l);
}

static void say_members(struct ledgers *l, const struct ledger_config *c, const struct digest *id)
{
    struct buf text = {0};

    if (l->said_config == c->number + 1) return;
    l->said_config = c->number + 1;
    hex_append(&text, id->at, DIGEST_BYTES);
    if (l->follows)
        self_event(ledgers_self(l), LOG_INFO,
                   "ledger %.*s: this node is not one of its %u members; add it with quorate "
                   "ledger propose",
                   STR_ARG(buf_str(&text)), c->count);
    else
        self_event(ledgers_self(l), LOG_INFO,
                   "ledger %.*s: this node is one of %u members, of which %u may be faulty",
                   STR_ARG(buf_str(&text)), c->count, c->f);
    buf_done(&text);
}

static bool was_member(struct ledgers *l, u32 number)
{
    struct ledger_config c;
    str row;

    if (!ledger_find_config(ledgers_machine(l), number, &row)) return false;
    struct reader r = reader_of(row);
    if (ledger_config_decode(reader_str(&r, reader_u32(&r)), &c)) return false;
    for (u32 i = 0; i < c.count; i++)
        if (digest_equal(&c.members[i].sign_key, &l->keys.sign_key)) return true;
    return false;
}

/* The config in force is the first whose time is not over, here. */
void disk_boot(struct ledgers *l)
{
    struct machine *m = ledgers_machine(l);
    struct ledger_config c;
    struct pbft_mark begun = {0};
    struct digest id;
    u64 begun_us = 0, taking;
    bool is_empty;
    u32 number = 0;
    str row;

    if (!list_is_empty(&l->units) || !ledger_find_config(m, 0, &row)) return;
    l->follows = ledger_is_taking(m, &taking, &is_empty);
    if (l->follows) return;
    struct reader r = reader_of(row);
    digest_of(reader_str(&r, reader_u32(&r)), &id);
    for (; ledger_find_end(m, number, &row); number++)
        if (!take_statement(row, &begun, &begun_us)) return;
    if (!ledger_find_config(m, number, &row)) return;
    buf_clear(&l->config_row);
    buf_append_str(&l->config_row, row);
    r = reader_of(buf_str(&l->config_row));
    if (ledger_config_decode(reader_str(&r, reader_u32(&r)), &c)) return;
    l->frames = mem_zalloc(sizeof *l->frames);
    l->follows = !proven_init(l->frames, &l->keys, &c, &id, &begun);
    say_members(l, &c, &id);
    if (l->follows) {
        mem_free(l->frames);
        l->frames = NULL;
        while (number && !was_member(l, number - 1)) number--;
        if (number) found_forget_key(l);
        return;
    }
    boot_core(l, m, begun_us);
}

void disk_stop(struct ledgers *l)
{
    follow_note_members(l);
    l->life++;
    l->is_ready = l->is_keeping = false;
    for (struct list *at = l->units.next, *next; at != &l->units; at = next) {
        next = at->next;
        struct unit *u = CONTAINER_OF(at, struct unit, link);
        if (u->is_done) unit_free(u);
    }
    if (!l->core) return;
    pbft_done(l->core);
    mem_free(l->core);
    mem_free(l->out);
    proven_done(l->frames);
    mem_free(l->frames);
    l->core = NULL;
    l->out = NULL;
    l->frames = NULL;
}
