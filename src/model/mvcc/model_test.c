/* Random requests against a model that copies all keys at every revision. Two machines run them.
 * One keeps everything in memory. The other has little memory, pauses after each deleted key, and
 * checkpoints and restarts at random. Their replies and digests must be equal. */
#include "base/prng.h"
#include "model/mvcc/testing/fixture.h"

enum { KEYS = 10, LEASES = 3, STEPS = 600, SEEDS = 30, OPS_MAX = 64, VALUE_MAX = 1500 };

struct cell {
    u64 create, mod, version;
    i64 lease;
    u32 value; /* its length; the bytes are all the same */
};

struct logged {
    u32 key;
    struct cell now, before;
};

struct world {
    struct prng prng;
    struct fixture plain, harsh;
    u64 revision, compacted;
    struct cell at[STEPS * LEASES + 2][KEYS];
    struct logged log[STEPS * KEYS * 4];
    u32 log_count;
    u64 deadline_us[LEASES + 1]; /* 0: there is no such lease */
    bool is_open;                /* the current request has made a revision */
    struct mvcc_step chosen[OPS_MAX];
    u32 chosen_count;
};

static const char names[] = "abcdefghijk";
static u8 filler[VALUE_MAX];

static u32 below(struct world *w, u64 bound) { return (u32)prng_below(&w->prng, bound); }
static str name_of(u32 key) { return str_from(names + key, 1); }
static struct cell *now(struct world *w, u32 key) { return &w->at[w->revision][key]; }

static enum mvcc_status send(struct world *w)
{
    buf_append_str(&w->harsh.body, buf_str(&w->plain.body));
    fixture_send(&w->harsh);
    fixture_send(&w->plain);
    CHECK(str_equal(buf_str(&w->plain.out), buf_str(&w->harsh.out)));
    return w->plain.reply.status;
}

static void change(struct world *w, u32 key, bool is_delete, u32 value, i64 lease)
{
    if (!w->is_open) {
        w->revision++;
        memcpy(w->at[w->revision], w->at[w->revision - 1], sizeof w->at[0]);
    }
    w->is_open = true;
    struct cell before = *now(w, key);
    struct cell after = {before.version ? before.create : w->revision, w->revision,
                         before.version + 1, lease, value};
    *now(w, key) = is_delete ? (struct cell){.mod = w->revision} : after;
    w->log[w->log_count++] = (struct logged){key, *now(w, key), before};
}

static void check_row(const struct mvcc_row *row, u32 key, struct cell cell)
{
    CHECK(str_equal(row->key, name_of(key)));
    CHECK(str_equal(row->value, str_from(filler, cell.value)));
    CHECK_EQ(row->create_revision, cell.create);
    CHECK_EQ(row->mod_revision, cell.mod);
    CHECK_EQ(row->version, cell.version);
    CHECK_EQ(row->lease, cell.lease);
}

static void check_next_row(struct reader *rows, u32 key, struct cell cell)
{
    struct mvcc_row row;

    CHECK(mvcc_row_next(rows, &row));
    check_row(&row, key, cell);
}

/* ---- Random requests ---- */

static struct mvcc_span any_span(struct world *w)
{
    u32 kind = below(w, 8);
    struct mvcc_span span = {name_of(below(w, KEYS)), STR("")};

    if (kind < 3) span.end = kind ? name_of(below(w, KEYS + 1)) : STR("\0");
    return span;
}

static u32 any_value(struct world *w) { return below(w, 3) ? below(w, 3) : 1023 + below(w, 4); }

static struct mvcc_range any_range(struct world *w)
{
    struct mvcc_range range = {.span = any_span(w)};

    range.flags = below(w, 3) ? 0 : (u8)below(w, MVCC_NO_COUNT);
    range.limit = below(w, 4);
    if (below(w, 2)) range.revision = w->compacted + below(w, w->revision - w->compacted + 1);
    if (!below(w, 20)) range.revision = below(w, w->revision + 2);
    if (!below(w, 6)) range.mod_min = below(w, w->revision + 1);
    if (!below(w, 6)) range.mod_max = below(w, w->revision + 1);
    if (!below(w, 6)) range.create_min = below(w, w->revision + 1);
    if (!below(w, 6)) range.create_max = below(w, w->revision + 1);
    return range;
}

static bool cell_satisfies(const struct mvcc_compare *c, struct cell cell)
{
    const i64 sides[] = {(i64)cell.version, (i64)cell.create, (i64)cell.mod, cell.value,
                         cell.lease};
    i64 left = sides[c->target];
    const bool truths[] = {left == c->number, left > c->number, c->number > left,
                           left != c->number};

    return truths[c->relation];
}

/* Encodes a compare, and evaluates it on the model. */
static bool add_compare(struct world *w)
{
    struct mvcc_compare c = {.span = any_span(w)};
    bool holds = true, found = false;

    c.target = (u8)below(w, MVCC_TARGETS);
    c.relation = (u8)below(w, MVCC_RELATIONS);
    c.number = c.target == MVCC_MOD || c.target == MVCC_CREATE ? below(w, w->revision)
                                                               : below(w, 3);
    if (c.target == MVCC_VALUE) c.value = str_from(filler, (size_t)c.number);
    mvcc_encode_compare(&c, &w->plain.body);
    for (u32 key = 0; key < KEYS; key++) {
        if (!now(w, key)->version || !mvcc_span_contains(c.span, name_of(key))) continue;
        found = true;
        holds &= cell_satisfies(&c, *now(w, key));
    }
    return found ? holds : c.target != MVCC_VALUE && cell_satisfies(&c, (struct cell){0});
}

static void add_operation(struct world *w, u32 depth,
                          bool is_chosen) /* NOLINT(misc-no-recursion) */
{
    struct buf *body = &w->plain.body;
    struct mvcc_step unused, *step = is_chosen ? &w->chosen[w->chosen_count++] : &unused;
    u32 kind = below(w, depth < 3 ? 10 : 7);

    if (kind < 4) {
        step->item = (struct mvcc_item){.kind = MVCC_PUT, .put.key = name_of(below(w, KEYS))};
        step->item.put.value = str_from(filler, any_value(w));
        step->item.put.lease = below(w, 4) ? 0 : below(w, LEASES + 1);
        step->item.put.flags = (u8)below(w, below(w, 6) ? 2 : 8);
        mvcc_encode_put(&step->item.put, body);
    } else if (kind < 5) {
        step->item = (struct mvcc_item){.kind = MVCC_DELETE, .del.span = any_span(w)};
        step->item.del.flags = (u8)below(w, 2);
        mvcc_encode_delete(&step->item.del, body);
    } else if (kind < 7) {
        step->item = (struct mvcc_item){.kind = MVCC_RANGE, .range = any_range(w)};
        mvcc_encode_range(&step->item.range, body);
    } else {
        *step = (struct mvcc_step){.item.kind = MVCC_IF, .succeeded = true};
        mvcc_encode_mark(MVCC_IF, body);
        for (u32 n = below(w, 3); n--;) step->succeeded &= add_compare(w);
        for (u32 branch = 0; branch < 2; branch++) {
            bool is_taken = step->succeeded == !branch;
            u32 count = below(w, 4);
            if (is_taken) step->count = count;
            mvcc_encode_mark(branch ? MVCC_ELSE : MVCC_THEN, body);
            while (count--) add_operation(w, depth + 1, is_chosen && is_taken);
        }
        mvcc_encode_mark(MVCC_END, body);
    }
}

/* ---- What the model expects ---- */

static enum mvcc_status revision_status(const struct world *w, u64 revision)
{
    if (revision > w->revision) return MVCC_FUTURE_REVISION;
    return revision && revision < w->compacted ? MVCC_COMPACTED : MVCC_OK;
}

static enum mvcc_status expected_status(struct world *w)
{
    for (u32 i = 0; i < w->chosen_count; i++) {
        const struct mvcc_item *item = &w->chosen[i].item;
        if (item->kind == MVCC_RANGE && revision_status(w, item->range.revision))
            return revision_status(w, item->range.revision);
        if (item->kind != MVCC_PUT) continue;
        if (item->put.lease && !w->deadline_us[item->put.lease]) return MVCC_LEASE_NOT_FOUND;
        if (item->put.flags > MVCC_PREVIOUS && !now(w, (u32)(item->put.key.at[0] - 'a'))->version)
            return MVCC_KEY_NOT_FOUND;
    }
    return MVCC_OK;
}

static void check_range(struct world *w, const struct mvcc_range *r, struct mvcc_result *result)
{
    u64 count = 0, matched = 0;

    for (u32 key = 0; key < KEYS; key++) {
        struct cell cell = w->at[r->revision ? r->revision : w->revision][key];
        if (!cell.version || !mvcc_span_contains(r->span, name_of(key))) continue;
        count++;
        if ((i64)cell.mod < r->mod_min || (r->mod_max && (i64)cell.mod > r->mod_max)) continue;
        if ((i64)cell.create < r->create_min || (r->create_max && (i64)cell.create > r->create_max))
            continue;
        matched++;
        if ((r->flags & MVCC_COUNT_ONLY) || (r->limit && matched > r->limit)) continue;
        if (r->flags & MVCC_KEYS_ONLY) cell.value = 0;
        check_next_row(&result->rows, key, cell);
    }
    CHECK_EQ(result->count, count);
    CHECK_EQ(result->matched, matched);
}

static void check_put(struct world *w, const struct mvcc_put *p, struct mvcc_result *result)
{
    u32 key = (u32)(p->key.at[0] - 'a');
    struct cell before = *now(w, key);
    bool keeps_value = before.version && (p->flags & MVCC_KEEP_VALUE);
    /* The frontend refuses two writes to one key, so only this test sees a deleted key here. */
    bool keeps_lease = p->flags & MVCC_KEEP_LEASE;

    if (before.version && (p->flags & MVCC_PREVIOUS)) check_next_row(&result->rows, key, before);
    change(w, key, false, keeps_value ? before.value : (u32)p->value.len,
           keeps_lease ? before.lease : p->lease);
}

static void check_delete(struct world *w, const struct mvcc_delete *d, struct mvcc_result *result)
{
    u64 count = 0;

    for (u32 key = 0; key < KEYS; key++) {
        if (!now(w, key)->version || !mvcc_span_contains(d->span, name_of(key))) continue;
        if (d->flags & MVCC_PREVIOUS) check_next_row(&result->rows, key, *now(w, key));
        change(w, key, true, 0, 0);
        count++;
    }
    CHECK_EQ(result->count, count);
}

static void step_txn(struct world *w)
{
    struct mvcc_result result;

    w->chosen_count = 0;
    mvcc_encode_txn(NULL, &w->plain.body);
    add_operation(w, 0, true);
    enum mvcc_status expected = expected_status(w);
    CHECK_EQ(send(w), expected);
    for (u32 i = 0; !expected && i < w->chosen_count; i++) {
        const struct mvcc_step *step = &w->chosen[i];
        CHECK(mvcc_result_next(&w->plain.reply.body, &result));
        CHECK_EQ(result.kind, step->item.kind);
        if (result.kind == MVCC_IF)
            CHECK(result.succeeded == step->succeeded && result.count == step->count);
        if (result.kind == MVCC_RANGE) check_range(w, &step->item.range, &result);
        if (result.kind == MVCC_PUT) check_put(w, &step->item.put, &result);
        if (result.kind == MVCC_DELETE) check_delete(w, &step->item.del, &result);
        CHECK_EQ(result.revision, w->revision);
        CHECK_OK(reader_end(&result.rows));
    }
    if (!expected) CHECK_OK(reader_end(&w->plain.reply.body));
    CHECK_EQ(w->plain.reply.revision, w->revision);
}

/* Reads a range in small pieces, as a frontend does, and checks their sum. */
static void step_pieces(struct world *w)
{
    struct mvcc_range whole = any_range(w), next = whole;
    struct mvcc_budget budget = {below(w, 2000), below(w, 4)};
    struct mvcc_result piece, sum = {0};
    struct buf rows = {0};

    do {
        mvcc_encode_range_piece(&next, budget, &w->plain.body);
        CHECK_EQ(send(w), revision_status(w, whole.revision));
        if (w->plain.reply.status) return;
        CHECK(mvcc_result_next(&w->plain.reply.body, &piece));
        buf_append(&rows, piece.rows.at, reader_left(&piece.rows));
        sum.count += piece.count;
        sum.matched += piece.matched;
        next.span.key = piece.resume;
        next.revision = piece.read_revision;
        if (next.limit && !(next.limit -= piece.row_count)) next.flags |= MVCC_COUNT_ONLY;
    } while (piece.resume.len);
    sum.rows = reader_of(buf_str(&rows));
    check_range(w, &whole, &sum);
    CHECK_OK(reader_end(&sum.rows));
    buf_done(&rows);
}

static void check_event(const struct mvcc_event *event, const struct logged *l, bool with_previous)
{
    CHECK_EQ(event->is_delete, !l->now.version);
    check_row(&event->row, l->key, l->now);
    CHECK_EQ(event->has_previous, with_previous && l->before.version);
    if (event->has_previous) check_row(&event->previous, l->key, l->before);
}

static bool is_wanted(const struct mvcc_changes *c, u64 from, const struct logged *l)
{
    return l->now.mod >= from && (!c->span.key.len || mvcc_span_contains(c->span, name_of(l->key)));
}

static void step_changes(struct world *w)
{
    u64 from = u64_max(1, below(w, 2) ? w->compacted : below(w, w->revision + 2));
    struct mvcc_changes c = {.from = from, .flags = (u8)below(w, 4)};
    struct mvcc_events events;
    struct mvcc_event event;
    u32 at = 0;

    c.budget = (struct mvcc_budget){below(w, 4000), below(w, 20)};
    if (below(w, 2)) c.span = any_span(w);
    do {
        mvcc_encode_changes(&c, &w->plain.body);
        CHECK_EQ(send(w), from < w->compacted ? MVCC_COMPACTED : MVCC_OK);
        if (w->plain.reply.status) return;
        CHECK_OK(mvcc_events_decode(w->plain.reply.body, &events));
        CHECK(!events.next_sub || (c.flags & MVCC_SPLIT_REVISIONS));
        while (mvcc_event_next(&events.events, &event)) {
            while (at < w->log_count && !is_wanted(&c, from, &w->log[at])) at++;
            CHECK(at < w->log_count);
            CHECK(event.row.mod_revision <= events.through + (events.next_sub != 0));
            check_event(&event, &w->log[at++],
                        (c.flags & MVCC_PREVIOUS) && event.row.mod_revision > w->compacted);
        }
        c.from = events.through + 1;
        c.sub = events.next_sub;
    } while (events.through < w->revision);
    for (; at < w->log_count; at++) CHECK(!is_wanted(&c, from, &w->log[at]));
}

static void end_lease(struct world *w, i64 id)
{
    w->is_open = false;
    for (u32 key = 0; key < KEYS; key++)
        if (now(w, key)->lease == id) change(w, key, true, 0, 0);
    w->deadline_us[id] = 0;
}

static void step_lease(struct world *w)
{
    i64 id = 1 + below(w, LEASES);
    u32 kind = below(w, 4);
    bool exists = w->deadline_us[id] != 0;

    if (kind == 0) {
        mvcc_encode_lease_revoke(id, &w->plain.body);
        CHECK_EQ(send(w), exists ? MVCC_OK : MVCC_LEASE_NOT_FOUND);
        end_lease(w, id);
        return;
    }
    if (kind == 1) {
        mvcc_encode_lease_renew(&w->plain.body);
        buf_append_u64(&w->plain.body, (u64)id);
        CHECK_EQ(send(w), MVCC_OK);
        CHECK_EQ(reader_u64(&w->plain.reply.body), exists ? 10 : 0);
    } else {
        mvcc_encode_lease_grant(id, 10, &w->plain.body);
        CHECK_EQ(send(w), exists ? MVCC_LEASE_EXISTS : MVCC_OK);
    }
    if (exists == (kind == 1)) w->deadline_us[id] = hlc_us(w->plain.hlc) + 10 * MICROS_SEC;
}

static void step_maintenance(struct world *w)
{
    u32 ms = below(w, 3000);

    fixture_wait(&w->plain, ms);
    fixture_wait(&w->harsh, ms);
    struct buf body = fixture_look(&w->harsh, 60 * NANOS_SEC, false);
    if (body.len) {
        u8 *bytes = buf_bytes(&body);
        if (get_u32(bytes + 4)) put_u32(bytes + 4, 1 + below(w, 30)); /* leaves sweeps half done */
        fixture_apply(&w->plain, ENTRY_TICK, buf_str(&body));
        fixture_apply(&w->harsh, ENTRY_TICK, buf_str(&body));
    }
    for (size_t at = 8; at < body.len; at += 8) {
        i64 id = (i64)get_u64(buf_bytes(&body) + at);
        CHECK(w->deadline_us[id] && w->deadline_us[id] <= hlc_us(w->plain.hlc));
        end_lease(w, id);
    }
    for (u32 id = 1; id <= LEASES; id++)
        CHECK(!w->deadline_us[id] || w->deadline_us[id] >= hlc_us(w->plain.hlc));
    buf_done(&body);
}

static void step_compact(struct world *w)
{
    u64 revision = 1 + below(w, w->revision + 1);

    mvcc_encode_compact(revision, &w->plain.body);
    CHECK_EQ(send(w), revision <= w->compacted ? MVCC_COMPACTED : revision_status(w, revision));
    if (!w->plain.reply.status) w->compacted = revision;
}

static void step_storage(struct world *w)
{
    if (below(w, 2))
        fixture_restart(&w->harsh);
    else
        fixture_checkpoint(&w->harsh);
    CHECK_EQ(fixture_digest(&w->plain), fixture_digest(&w->harsh));
    check_counts(&w->harsh);
}

/* After everything is deleted, compacted and swept, only the last put's rows are left. */
static void check_space_returns(struct fixture *f)
{
    del(f, "a", "z");
    CHECK_EQ(compact(f, put(f, "z", "")), MVCC_OK);
    fixture_wait(f, 11000);
    fixture_maintain(f);
    struct mvcc_summary s = summary(f);
    CHECK(s.keys == 1 && s.changes == 1 && s.leases == 0 && s.swept == s.compacted);
    CHECK_EQ(s.bytes, 50 + 47);
    check_counts(f);
}

static void run_seed(u64 seed)
{
    static void (*const steps[])(struct world *) = {
        step_txn,     step_txn,   step_txn,   step_txn,         step_txn,     step_txn,
        step_txn,     step_txn,   step_txn,   step_pieces,      step_pieces,  step_changes,
        step_compact, step_lease, step_lease, step_maintenance, step_storage,
    };
    struct world *w = mem_zalloc(sizeof *w);

    prng_init(&w->prng, seed, 0);
    w->revision = 1;
    fixture_init(&w->plain);
    fixture_init_with(&w->harsh, 16 * KIB, 1);
    for (u32 i = 0; i < STEPS; i++) {
        w->is_open = false;
        steps[below(w, ARRAY_LEN(steps))](w);
    }
    CHECK(w->harsh.pauses > 0 && w->plain.pauses == 0);
    check_space_returns(&w->harsh);
    fixture_done(&w->plain);
    fixture_done(&w->harsh);
    mem_free(w);
}

TEST(model, random_requests_agree_with_a_copy_of_every_revision)
{
    memset(filler, 'v', sizeof filler);
    for (u64 seed = 1; seed <= SEEDS; seed++) run_seed(seed);
}

TEST_MAIN(RUN(model, random_requests_agree_with_a_copy_of_every_revision))
