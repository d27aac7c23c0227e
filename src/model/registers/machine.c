/* The replica as src/replica/part sees it: a row for each register, with what was promised and accepted of it.
 *
 *     row := fmt:u8 = 1 | promised:16 | accepted:16 | state        its key: place:u64be | the user's key */
#include "model/registers/registers.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "model/registers/backup.h"
#include "replica/machine/salvage.h"
#include "storage/store/lost_keys.h"
#include "wire/resp/resp.h"

#define FMT        1
#define HEAD_BYTES 33
#define LIST_ROWS  200
#define LIST_BYTES (64 * KIB)

struct registers {
    struct machine base;
    struct store *store;
    u32 keyspace;
    u64 hlc;
    u64 lacks; /* not 0: it lost what it promised */
    u64 rows, bytes;
    u64 passing; /* rows that need not stay: registers_machine_find_past */
    u64 floor;   /* of registers without a row */
    u64 epoch;   /* of its partition's members; 0: its node has not told it yet */
    struct buf row, state;
    struct buf looked_to; /* registers_machine_find_past goes on there */
};

static struct registers *registers_of(const struct machine *m)
{
    return CONTAINER_OF(m, struct registers, base);
}

static void machine_free(struct machine *m)
{
    buf_done(&registers_of(m)->row);
    buf_done(&registers_of(m)->state);
    buf_done(&registers_of(m)->looked_to);
    mem_free(registers_of(m));
}

static void state_encode(const struct machine *m, struct buf *out)
{
    const struct registers *r = registers_of(m);

    buf_append_u8(out, FMT);
    buf_append_u64(out, r->hlc);
    buf_append_u64(out, r->lacks);
    buf_append_u64(out, r->rows);
    buf_append_u64(out, r->bytes);
    buf_append_u64(out, r->passing);
    buf_append_u64(out, r->floor);
    buf_append_u64(out, r->epoch);
}

static err state_decode(struct machine *m, str bytes)
{
    struct registers *r = registers_of(m);
    struct reader in = reader_of(bytes);

    r->hlc = r->lacks = r->rows = r->bytes = r->passing = r->floor = r->epoch = 0;
    if (!bytes.len) return OK;
    if (reader_u8(&in) != FMT) return ERR_UNSUPPORTED;
    r->hlc = reader_u64(&in);
    r->lacks = reader_u64(&in);
    r->rows = reader_u64(&in);
    r->bytes = reader_u64(&in);
    r->passing = reader_u64(&in);
    r->floor = reader_u64(&in);
    r->epoch = reader_u64(&in);
    return reader_end(&in);
}

/* ---- rows ---- */

static void place_row(struct registers *r, str key)
{
    u8 place[8];

    put_u64be(place, store_position(key));
    buf_clear(&r->row);
    buf_append(&r->row, place, sizeof place);
    buf_append_str(&r->row, key);
}

/* Its state is copied into r->state. */
static err load(struct registers *r, struct acceptor *a, bool *found)
{
    str value;

    *a = acceptor_absent(r->floor);
    buf_clear(&r->state);
    err e = store_get(r->store, r->keyspace, buf_str(&r->row), &value, found);
    if (e || !*found) return e;
    struct reader in = reader_of(value);
    if (reader_u8(&in) != FMT) return ERR_UNSUPPORTED;
    a->promised.time = reader_u64(&in);
    a->promised.actor = reader_u64(&in);
    a->accepted.time = reader_u64(&in);
    a->accepted.actor = reader_u64(&in);
    buf_append_str(&r->state, reader_str(&in, reader_left(&in)));
    return in.bad ? ERR_CORRUPT : OK;
}

static void save(struct registers *r, const struct acceptor *a, str state)
{
    u8 head[HEAD_BYTES] = {FMT};

    put_u64(head + 1, a->promised.time);
    put_u64(head + 9, a->promised.actor);
    put_u64(head + 17, a->accepted.time);
    put_u64(head + 25, a->accepted.actor);
    store_put(r->store, r->keyspace, buf_str(&r->row), str_from(head, sizeof head), state);
}

/* ---- what a proposer asks ---- */

static void keep(struct registers *r, const struct acceptor *a, str state, bool found)
{
    r->passing += (u64)!register_stays(state) - (u64)(found && !register_stays(buf_str(&r->state)));
    r->rows += !found;
    r->bytes += state.len - r->state.len + (found ? 0 : HEAD_BYTES + r->row.len);
    save(r, a, state);
}

static void forget(struct registers *r)
{
    r->passing--;
    r->rows--;
    r->bytes -= r->state.len + HEAD_BYTES + r->row.len;
    store_delete(r->store, r->keyspace, buf_str(&r->row));
    buf_clear(&r->state);
}

/* Rows from a place on: next:u32+bytes (empty: there are no more), then key:u32+bytes of each. */
static bool list_key(void *context, str key, str value)
{
    struct buf *keys = context;

    (void)value;
    buf_append_u32(keys, (u32)key.len - 8);
    buf_append(keys, key.at + 8, key.len - 8);
    return keys->len < LIST_BYTES;
}

static err list(struct registers *r, str from, struct buf *out)
{
    struct buf next = {0}, keys = {0};
    bool more;

    err e = store_scan_keys(r->store, r->keyspace, from, STR(""), LIST_ROWS, list_key, &keys, &next,
                            &more);
    buf_clear(&r->state);
    buf_append_u32(&r->state, more ? (u32)next.len : 0);
    if (more) buf_append_str(&r->state, buf_str(&next));
    buf_append_str(&r->state, buf_str(&keys));
    register_said_encode(&(struct paxos_said){.agrees = !r->lacks, /* the list is complete */
                                              .promised.time = r->floor,
                                              .state = buf_str(&r->state)},
                         out);
    buf_done(&next);
    buf_done(&keys);
    return e;
}

static err answer(struct registers *r, str key, const struct paxos_ask *ask, str state,
                  struct buf *out)
{
    struct paxos_said said = {.agrees = true};
    struct acceptor a;
    bool found;

    if (r->lacks && !salvage_has_range(r->lacks)) { /* nobody knows what it promised */
        register_said_encode(&(struct paxos_said){0}, out);
        return OK;
    }
    bool tells = ask->kind == PAXOS_TELL,
         reads = ask->kind == PAXOS_READ || ask->kind == PAXOS_LIST;
    bool passes = (tells || r->epoch) && acceptor_passes(&r->epoch, ask->epoch, !reads);
    if (tells && ask->next.time > r->floor) r->floor = ask->next.time;
    if (!passes || tells) {
        said.agrees = passes;
        register_said_encode(&said, out);
        return OK;
    }
    if (ask->kind == PAXOS_LIST) return list(r, key, out);
    place_row(r, key);
    err e = load(r, &a, &found);
    if (e) return e;
    if (!found && salvage_may_lack(r->lacks, buf_str(&r->row))) {
        register_said_encode(&(struct paxos_said){0}, out);
        return OK;
    }
    bool believes = acceptor_believes(&a, ballot_max(ask->ballot, ask->next), r->hlc);
    if (ask->kind == PAXOS_PREPARE) said.agrees = believes && acceptor_promise(&a, ask->ballot);
    if (ask->kind == PAXOS_ACCEPT)
        said.agrees = believes && acceptor_accept(&a, ask->ballot, ask->next);
    if (ask->kind == PAXOS_FORGET &&
        !found) { /* it has less of a floor than the others, if it missed the deletion */
        said.agrees = believes;
        if (believes) r->floor = u64_max(r->floor, ask->next.time);
    } else if (ask->kind == PAXOS_FORGET) {
        said.agrees = believes && !register_is_there(buf_str(&r->state)) &&
                      acceptor_forget(&a, ask->ballot, ask->next.time, &r->floor);
        if (said.agrees) forget(r);
    } else if (ask->kind != PAXOS_READ && said.agrees) {
        keep(r, &a, ask->kind == PAXOS_ACCEPT ? state : buf_str(&r->state), found);
    }
    said.promised = a.promised;
    said.accepted = a.accepted;
    bool has_it = ask->kind >= PAXOS_ACCEPT || ballot_equal(a.accepted, ask->have);
    if (!has_it) said.state = buf_str(&r->state);
    register_said_encode(&said, out);
    return OK;
}

static bool is_reads(const struct entry_command *words)
{
    return words->argc == 2 && str_equal(words->argv[0], STR(REGISTER_READS));
}

static err answer_reads(struct registers *r, str argument, struct buf *out)
{
    const size_t first = out->len;

    for (struct register_reads each = register_reads_of(argument); register_reads_next(&each);) {
        size_t at = out->len;
        buf_append_u32(out, 0);
        err e = answer(r, each.key, &each.ask, STR(""), out);
        if (e) return e;
        put_u32(buf_bytes(out) + at, (u32)(out->len - at - 4));
        if (at > first && out->len - first > REGISTER_READS_REPLY_BYTES) {
            buf_truncate(out, at);
            break;
        }
    }
    return OK;
}

static err run(struct registers *r, const struct entry *e, bool writes, struct buf *out)
{
    struct reader in = reader_of(e->body);
    struct entry_command words;
    struct paxos_ask ask;

    err failed = OK;
    bool is_whole = !entry_decode_command(
        &in, &words); /* it is in the log: no reason to stop at each start */
    bool is_ask = is_whole && words.argc >= 3 && str_equal(words.argv[0], STR("register")) &&
                  !register_ask_decode(words.argv[2], &ask) &&
                  (words.argc == 4) == (ask.kind == PAXOS_ACCEPT) &&
                  (words.argc < 4 || register_is_state(words.argv[3])) &&
                  writes == (ask.kind != PAXOS_READ && ask.kind != PAXOS_LIST);
    if (is_whole && !writes && is_reads(&words)) {
        failed = answer_reads(r, words.argv[1], out);
    } else if (!is_ask) { /* a client's: his node does not know yet what this partition is */
        struct resp_writer w = {out, 2};
        resp_error(&w, "TRYAGAIN this node has no map of the cluster yet");
    } else {
        failed = answer(r, words.argv[1], &ask, words.argc == 4 ? words.argv[3] : STR(""), out);
    }
    if (is_whole) entry_command_done(&words);
    return failed;
}

static err apply(struct machine *m, const struct entry *e, u64 ver, struct buf *out)
{
    struct registers *r = registers_of(m);

    (void)ver;
    r->hlc = e->hlc > r->hlc ? e->hlc : r->hlc;
    if (salvage_is_accepted(e)) r->lacks = 0;
    if (e->op == ENTRY_TICK || e->op == ENTRY_EVICT) return OK;
    return e->op == ENTRY_COMMAND ? run(r, e, true, out) : ERR_UNSUPPORTED;
}

static err read(struct machine *m, const struct entry *e, u64 now_us, u64 seed, struct buf *out,
                bool *need_tick)
{
    (void)now_us, (void)seed;
    *need_tick = false;
    return e->op == ENTRY_COMMAND ? run(registers_of(m), e, false, out) : ERR_UNSUPPORTED;
}

/* Only an ACCEPT stores a value, and a read may need one. The proposer judges clients' commands. */
static enum machine_growth growth(const struct machine *m, const struct entry *e)
{
    struct reader in = reader_of(e->body);
    struct entry_command words;

    (void)m;
    if (e->op != ENTRY_COMMAND || entry_decode_command(&in, &words)) return GROWTH_ADDS;
    bool has_value = words.argc == 4 && register_is_state(words.argv[3]) &&
                     register_is_there(words.argv[3]);
    entry_command_done(&words);
    return has_value ? GROWTH_UNKNOWN : GROWTH_FREES;
}

static u64 fetch_key(struct registers *r, str key)
{
    place_row(r, key);
    return store_fetch(r->store, r->keyspace, buf_str(&r->row));
}

static u64 fetch(struct machine *m, const struct entry *e)
{
    struct registers *r = registers_of(m);
    struct reader in = reader_of(e->body);
    struct entry_command words;

    if (e->op != ENTRY_COMMAND || entry_decode_command(&in, &words)) return 0;
    u64 ticket = words.argc >= 3 ? fetch_key(r, words.argv[1]) : 0;
    struct register_reads each = register_reads_of(is_reads(&words) ? words.argv[1] : STR(""));
    while (register_reads_next(&each)) ticket = u64_max(ticket, fetch_key(r, each.key));
    entry_command_done(&words);
    return ticket;
}

/* ---- */

static u64 clock_hlc(const struct machine *m) { return registers_of(m)->hlc; }

static err digest(struct machine *m, u64 *out)
{
    struct registers *r = registers_of(m);
    return store_digest_keys(r->store, r->keyspace, out);
}

/* ---- backups: docs/formats/backup.md ---- */

static void backup_begin(const struct machine *m, struct buf *state, u64 *rows)
{
    buf_append_u32(state, registers_of(m)->keyspace);
    *rows = registers_of(m)->rows;
}

static err backup_row(const struct machine_backup *b, u32 keyspace, str key, str value, u64 *from,
                      struct buf *out, bool *told)
{
    struct reader in = reader_of(value);
    u64 end_us;
    str text;

    *from = 0;
    *told = keyspace == get_u32(b->state.at);
    if (!*told) return OK;
    if (reader_u8(&in) != FMT) return ERR_UNSUPPORTED;
    (void)reader_str(&in, 16);
    str accepted = reader_str(&in, 16);
    bool is_there = register_text(reader_str(&in, reader_left(&in)), &end_us, &text);
    if (in.bad) return ERR_CORRUPT;
    buf_append_u8(out, BACKUP_REGISTER);
    buf_append_u8(out, 0);
    buf_append_u64(out, end_us);
    buf_append_u32(out, (u32)key.len);
    buf_append_u32(out, (u32)(accepted.len + 1 + text.len));
    buf_append_str(out, key);
    buf_append_str(out, accepted);
    buf_append_u8(out, is_there);
    buf_append_str(out, text);
    return OK;
}

static u64 bytes(const struct machine *m) { return registers_of(m)->bytes; }

static void lost(struct machine *m, u64 life) { registers_of(m)->lacks = life; }

static bool count_row(void *context, str key, str value)
{
    struct registers *r = context;

    r->rows++;
    r->bytes += key.len + value.len;
    r->passing += !register_stays(str_from(value.at + HEAD_BYTES, value.len - HEAD_BYTES));
    return true;
}

/* Each register is an acceptor of its own, so the readable registers stay in service. */
static err recount(struct machine *m)
{
    struct registers *r = registers_of(m);
    u64 first, last;
    bool more;

    if (!store_lost_keys(r->store, r->keyspace, &first, &last)) return OK;
    if (!r->lacks || salvage_has_range(r->lacks)) r->lacks = salvage_widen(r->lacks, first, last);
    r->rows = r->bytes = r->passing = 0;
    return store_scan_keys(r->store, r->keyspace, STR(""), STR(""), UINT64_MAX, count_row, r,
                           &r->row, &more);
}

static const struct machine_backup_ops backup_ops = {
    .begin = backup_begin,
    .row = backup_row,
};

static const struct machine_ops registers_ops = {
    .free = machine_free,
    .state_encode = state_encode,
    .state_decode = state_decode,
    .digest = digest,
    .clock_hlc = clock_hlc,
    .apply = apply,
    .read = read,
    .growth = growth,
    .backup = &backup_ops,
    .requests.fetch = fetch,
    .is_preemptible = true,
    .loss.recount = recount,
    .loss.lost = lost,
    .bytes = bytes,
};

struct machine *registers_machine_new(struct store *store, const struct register_options *options)
{
    struct registers *r = mem_zalloc(sizeof *r);

    r->base.ops = &registers_ops;
    r->store = store;
    r->keyspace = options->keyspace_first;
    return &r->base;
}

bool registers_machine_stats(const struct machine *m, struct register_stats *out)
{
    const struct registers *r = registers_of(m);

    if (m->ops != &registers_ops) return false;
    *out = (struct register_stats){.rows = r->rows,
                                   .passing = r->passing,
                                   .floor = r->floor,
                                   .epoch = r->epoch,
                                   .lacks = r->lacks};
    return true;
}

/* ---- registers that need not stay ---- */

struct look {
    const struct register_look *wanted;
    struct register_state *state;
};

static bool is_past(struct look *l, str state, struct register_found *found)
{
    u64 now_us = l->wanted->now_us;

    if (!state.len) {
        found->is = REGISTER_BLANK;
        return hlc_us(found->floor) + REGISTER_LIFE_US < now_us;
    }
    if (register_stays(state) || register_decode(state, l->state)) return false;
    found->is = l->state->is_there ? REGISTER_ENDED : REGISTER_GONE;
    return l->state->is_there ? l->state->end_us < now_us
                              : register_may_go(l->state, now_us, &found->floor);
}

static bool look_at(void *context, str key, str value)
{
    struct look *l = context;
    struct reader in = reader_of(value);
    struct register_found found = {.key = str_from(key.at + 8, key.len - 8)};

    (void)reader_u8(&in);
    found.floor = reader_u64(&in); /* what was promised */
    (void)reader_u64(&in);
    found.ballot.time = reader_u64(&in);
    found.ballot.actor = reader_u64(&in);
    if (is_past(l, reader_str(&in, reader_left(&in)), &found))
        l->wanted->fn(l->wanted->context, &found);
    return true;
}

err registers_machine_find_past(struct machine *m, const struct register_look *wanted)
{
    struct registers *r = registers_of(m);
    struct look l = {.wanted = wanted, .state = mem_zalloc(sizeof *l.state)};
    struct buf next = {0};
    bool more;

    assert(m->ops == &registers_ops);
    err e = store_scan_keys(r->store, r->keyspace, buf_str(&r->looked_to), STR(""), wanted->rows,
                            look_at, &l, &next, &more);
    buf_clear(&r->looked_to);
    if (!e && more) buf_append_str(&r->looked_to, buf_str(&next));
    buf_done(&next);
    mem_free(l.state);
    return e;
}
