/* What others have and this replica lacks. Whoever is asked may lie: batches and requests are asked for by their hash, and a longer way by headers,
 * some at a time, with the proof that the history which 2f + 1 members signed begins with them. Nothing runs before that is proven. */
#include "server/engine/ledger/ledgers_internal.h"

#define ASK_EVERY   (50 * NANOS_MS)
#define HEADERS_MAX 1024
#define AHEAD_MAX   64 /* batches that are run at a time */

/* One of the others, another one each time. */
static void ask(struct ledgers *l, str frame)
{
    const struct ledger_config *c = l->frames ? &l->frames->config : &l->signers;
    node_id self = ledgers_self(l)->config.self, to = c->members[l->asked++ % c->count].node;

    if (to == self) to = c->members[l->asked++ % c->count].node;
    ledgers_send_node(l, to, frame);
}

static void ask_for_hashes(struct ledgers *l, const struct digest *hashes, u32 count,
                           bool of_primary)
{
    struct buf frame = {0};

    buf_append_u8(&frame, LEDGER_FRAME_FETCH);
    buf_append_u8(&frame, 1);
    for (u32 i = 0; i < count; i++) buf_append_str(&frame, digest_str(&hashes[i]));
    if (of_primary)
        ledgers_send(l, pbft_primary(l->core), buf_str(&frame));
    else
        ask(l, buf_str(&frame));
    buf_done(&frame);
}

void fetch_want(struct ledgers *l, const struct pbft_mark *mark)
{
    if (mark->index <= l->wanted.index) return;
    l->wanted = *mark;
    l->asked_at = 0;
}

void fetch_missing(struct ledgers *l, const struct pbft_actions *out)
{
    if (out->fetch_count) {
        l->fetching_count = out->fetch_count;
        mem_copy(l->fetching, out->fetch, out->fetch_count * sizeof *out->fetch);
        ask_for_hashes(l, out->fetch, out->fetch_count, out->fetch_from_primary);
    }
    if (out->restore) fetch_want(l, out->restore);
}

/* ---- The long way: headers that are proven, then what they name ---- */

static void ask_for_headers(struct ledgers *l, u64 from)
{
    struct buf frame = {0};

    buf_append_u8(&frame, LEDGER_FRAME_FETCH);
    buf_append_u8(&frame, 0);
    buf_append_u64(&frame, from);
    buf_append_u64(&frame, l->wanted.index);
    ask(l, buf_str(&frame));
    buf_done(&frame);
}

static bool find_goal(struct ledgers *l, struct ledger_statement *out)
{
    if (!l->follows) return proven_statement(l->frames, &l->wanted.hash, out);
    *out = l->goal;
    return true;
}

/* Do these headers go on from what this replica has, and is what was signed behind them? */
static bool is_proven(struct ledgers *l, str headers, const struct history_path *path)
{
    struct history_node made[HISTORY_LEVELS];
    struct reader r = reader_of(headers);
    struct ledger_position at;
    struct ledger_statement s;
    struct digest leaf, root;

    if (!find_goal(l, &s)) return false;
    ledger_position(ledgers_machine(l), &at);
    while (reader_left(&r)) {
        digest_leaf(reader_str(&r, LEDGER_HEADER_BYTES), &leaf);
        (void)history_append(&at.history, &leaf, made);
    }
    history_root(&at.history, &root);
    if (at.history.size == s.index) return digest_equal(&root, &s.history);
    return at.history.size < s.index &&
           history_extends(&s.history, s.index, &root, at.history.size, path);
}

static bool has_texts(struct ledgers *l, const struct digest *hash)
{
    struct machine *m = ledgers_machine(l);
    struct pbft_batch b;
    str row;
    u32 before = l->lacking;

    if (!ledger_find_row(m, LEDGER_ROW_BATCH, digest_str(hash), &row)) {
        l->lacks[l->lacking++] = *hash;
        return false;
    }
    struct rcbuf *batch = rcbuf_from(row);
    if (pbft_batch_decode(rcbuf_str(batch), &b) == OK)
        for (u32 i = 0; i < b.count && l->lacking < PBFT_FETCH_MAX; i++)
            if (!ledgers_text(l, &b.requests[i]) &&
                !ledger_find_row(m, LEDGER_ROW_REQUEST, digest_str(&b.requests[i]), &row))
                l->lacks[l->lacking++] = b.requests[i];
    rcbuf_unref(batch);
    return l->lacking == before;
}

/* In order, as far as their texts are here. */
static void run_proven(struct ledgers *l, u64 executed)
{
    struct machine *m = ledgers_machine(l);
    struct reader r = reader_of(buf_str(&l->headers));
    struct digest hash;
    u32 ran = 0;
    bool whole = true;
    str row;

    l->lacking = 0;
    while (reader_left(&r) && l->lacking < PBFT_FETCH_MAX && ran < AHEAD_MAX) {
        struct reader h = reader_of(reader_str(&r, LEDGER_HEADER_BYTES));
        u64 index = reader_u64(&h);
        (void)reader_u64(&h);
        (void)reader_str(&h, DIGEST_BYTES);
        str batch = reader_str(&h, DIGEST_BYTES);
        if (index <= executed) continue;
        mem_copy(hash.at, batch.at, batch.len);
        whole = has_texts(l, &hash) && whole;
        if (!whole || !ledger_find_row(m, LEDGER_ROW_BATCH, batch, &row)) continue;
        struct rcbuf *bytes = rcbuf_from(row);
        disk_run(l, index, bytes);
        rcbuf_unref(bytes);
        ran++;
    }
}

static u64 last_header(const struct ledgers *l)
{
    if (!l->headers.len) return 0;
    return get_u64(buf_bytes(&l->headers) + l->headers.len - LEDGER_HEADER_BYTES);
}

static void end_restore(struct ledgers *l, const struct ledger_position *at)
{
    struct pbft_mark mark = l->wanted;

    l->wanted = (struct pbft_mark){0};
    buf_done(&l->headers);
    if (l->follows) {
        follow_has_come(l);
        return;
    }
    ledgers_step(l, (struct pbft_event){.kind = PBFT_RESTORED,
                                        .mark = mark,
                                        .time_us = at->time_us,
                                        .is_config = at->config != l->frames->config.number});
    ledgers_tell_waiting(l);
}

/* Its replica may be gone: other members have taken this node's place. */
static bool may_fetch(const struct ledgers *l)
{
    return l->wanted.index && l->is_ready && (l->core || l->follows) && ledgers_machine(l) &&
           list_is_empty(&l->units);
}

void fetch_turn(struct ledgers *l, nanos now)
{
    struct ledger_position at;

    if (!may_fetch(l) || take_turn(l, now)) return;
    ledger_position(ledgers_machine(l), &at);
    if (at.executed >= l->wanted.index) {
        end_restore(l, &at);
        return;
    }
    bool has_headers = last_header(l) > at.executed;
    if (has_headers) run_proven(l, at.executed);
    if (now < l->asked_at + ASK_EVERY) return;
    if (has_headers && !l->lacking) return;
    l->asked_at = now;
    if (has_headers)
        ask_for_hashes(l, l->lacks, l->lacking, false);
    else
        ask_for_headers(l, at.executed + 1);
}

nanos fetch_deadline(const struct ledgers *l)
{
    if (!may_fetch(l)) return NANOS_NEVER;
    return l->take.source ? take_deadline(l) : l->asked_at + ASK_EVERY;
}

/* ---- Frames ---- */

static void put_extension(struct machine *m, u64 from, u64 upto, struct buf *out)
{
    struct history_path path = {0};

    if (from < upto && ledger_prove_extension(m, from, upto, &path)) path.count = 0;
    buf_append_u8(out, (u8)path.count);
    buf_append(out, path.items, path.count * sizeof *path.items);
}

static void answer_headers(struct ledgers *l, node_id to, u64 from, u64 upto)
{
    struct machine *m = ledgers_machine(l);
    struct buf frame = {0};
    u16 count = 0;
    u8 name[8];
    str row;

    buf_append_u8(&frame, LEDGER_FRAME_FETCHED);
    buf_append_u8(&frame, 0);
    buf_append_u16(&frame, 0);
    for (; count < HEADERS_MAX && from + count <= upto; count++) {
        put_u64be(name, from + count);
        if (!ledger_find_row(m, LEDGER_ROW_HEADER, str_from(name, 8), &row)) break;
        buf_append_str(&frame, row);
    }
    put_u16(buf_bytes(&frame) + 2, count);
    put_extension(m, from + count - 1, upto, &frame);
    if (count) ledgers_send_node(l, to, buf_str(&frame));
    buf_done(&frame);
}

static void answer_hash(struct ledgers *l, node_id to, const struct digest *hash)
{
    struct machine *m = ledgers_machine(l);
    const struct text *t = ledgers_text(l, hash);
    struct buf frame = {0};
    str row;

    buf_append_u8(&frame, LEDGER_FRAME_FETCHED);
    if (t) {
        buf_append_u8(&frame, 2);
        buf_append_str(&frame, rcbuf_str(t->bytes));
    } else if (ledger_find_row(m, LEDGER_ROW_BATCH, digest_str(hash), &row)) {
        buf_append_u8(&frame, 1);
        buf_append_str(&frame, row);
    } else if (ledger_find_row(m, LEDGER_ROW_REQUEST, digest_str(hash), &row)) {
        buf_append_u8(&frame, 2);
        buf_append_str(&frame, row);
    }
    if (frame.len > 1) ledgers_send_node(l, to, buf_str(&frame));
    buf_done(&frame);
}

/* count:u16 | headers | count:u8 | hashes: from behind them to what is wanted */
static void on_headers(struct ledgers *l, struct reader *r)
{
    struct history_path path = {0};
    struct ledger_position at;

    str headers = reader_str(r, reader_u16(r) * (size_t)LEDGER_HEADER_BYTES);
    path.count = reader_u8(r);
    if (r->bad || path.count > HISTORY_PATH_MAX) return;
    str hashes = reader_str(r, path.count * sizeof *path.items);
    mem_copy(path.items, hashes.at, hashes.len);
    if (reader_end(r) || !headers.len || !l->wanted.index || !list_is_empty(&l->units)) return;
    ledger_position(ledgers_machine(l), &at);
    if (last_header(l) > at.executed || get_u64(headers.at) != at.executed + 1) return;
    if (!is_proven(l, headers, &path))
        return; /* somebody lies, or has not heard: another one is asked */
    buf_clear(&l->headers);
    buf_append_str(&l->headers, headers);
    l->asked_at = 0;
}

/* Of a way that is proven: what it lacks goes into the replica, for the run. */
static bool keep_lacking(struct ledgers *l, enum ledger_row kind, str bytes)
{
    struct digest hash;

    digest_of(bytes, &hash);
    for (u32 i = 0; l->wanted.index && i < l->lacking; i++) {
        if (!digest_equal(&l->lacks[i], &hash)) continue;
        l->lacks[i] = l->lacks[--l->lacking];
        if (!l->lacking) l->asked_at = 0;
        disk_keep_text(l, kind, &hash, bytes);
        return true;
    }
    return false;
}

static void on_batch(struct ledgers *l, str bytes)
{
    struct rcbuf *batch = rcbuf_from(bytes);
    struct pbft_batch b;

    if (pbft_batch_decode(bytes, &b) == OK) {
        (void)keep_lacking(l, LEDGER_ROW_BATCH, bytes);
        ledgers_step(l, (struct pbft_event){.kind = PBFT_FOUND, .batch = batch});
    }
    rcbuf_unref(batch);
}

void fetch_on_frame(struct ledgers *l, node_id from, u8 kind, str rest)
{
    struct reader r = reader_of(rest);
    u8 what = reader_u8(&r);

    if (r.bad || !ledgers_machine(l)) return;
    if (kind == LEDGER_FRAME_FETCH && what == 0) {
        u64 first = reader_u64(&r), upto = reader_u64(&r);
        if (reader_end(&r) == OK && first) answer_headers(l, from, first, upto);
    } else if (kind == LEDGER_FRAME_FETCH && (what == 2 || what == 3)) {
        take_answer(l, from, what == 3, &r);
    } else if (kind == LEDGER_FRAME_FETCH) {
        for (u32 i = 0; i < PBFT_FETCH_MAX && reader_left(&r) >= DIGEST_BYTES; i++) {
            struct digest hash;
            mem_copy(hash.at, reader_take(&r, DIGEST_BYTES), DIGEST_BYTES);
            answer_hash(l, from, &hash);
        }
    } else if (what == 0) {
        on_headers(l, &r);
    } else if (what == 3 || what == 4) {
        take_on_frame(l, from, what == 4, &r);
    } else if (what == 1) {
        on_batch(l, reader_str(&r, reader_left(&r)));
    } else {
        str bytes = reader_str(&r, reader_left(&r));
        if (!keep_lacking(l, LEDGER_ROW_REQUEST, bytes) && l->core)
            ledgers_on_request(l, bytes, false);
    }
}
