/* Members come and go by the ledger's own word (src/model/ledger/members.c). Who is no member, or one of those whose time is over, is shown who the members are and
 * what they signed last, and runs what led there. So a replica that is to be a member has the whole state before, and one that was away finds out. */
#include "server/engine/ledger/ledgers_internal.h"

#include "algorithms/merkle/proof.h"

#define SHOW_EVERY (10 * NANOS_MS)

void follow_show(struct ledgers *l, node_id to)
{
    struct buf frame = {0};
    nanos now = ledgers_self(l)->now;

    if (now < l->shown_at + SHOW_EVERY) return;
    l->shown_at = now;
    buf_append_u8(&frame, LEDGER_FRAME_MEMBERS);
    ledger_tell_members(ledgers_machine(l), &frame);
    if (frame.len > 1) ledgers_send_node(l, to, buf_str(&frame));
    buf_done(&frame);
}

/* ---- Which ledger it is ---- */

static void take_own_id(struct ledgers *l)
{
    struct machine *m = ledgers_machine(l);
    str row;

    if (!m || !digest_is_none(&l->id) || !ledger_find_config(m, 0, &row)) return;
    struct reader r = reader_of(row);
    digest_of(reader_str(&r, reader_u32(&r)), &l->id);
}

/* Without a core, as on a full disk, it asks them for its clients. */
void follow_note_members(struct ledgers *l)
{
    struct machine *m = ledgers_machine(l);
    struct ledger_config c;
    u32 number = 0;
    str row;

    take_own_id(l);
    while (m && ledger_find_end(m, number, &row)) number++;
    if (!m || !ledger_find_config(m, number, &row)) return;
    struct reader r = reader_of(row);
    if (ledger_config_decode(reader_str(&r, reader_u32(&r)), &c)) return;
    if (!l->signers.count || c.number > l->signers.number) l->signers = c;
}

/* All of the first members have signed who they are: if this node is one, it has, too. */
static bool has_signed(const struct ledgers *l, str first)
{
    struct reader r = reader_of(first);
    struct ledger_config c;

    if (!l->has_keys || ledger_config_decode(reader_str(&r, reader_u32(&r)), &c)) return false;
    for (u32 i = 0; i < c.count; i++)
        if (digest_equal(&c.members[i].sign_key, &l->keys.sign_key)) return true;
    return false;
}

/* Who comes later is told by more of them than may lie; its operator compares what it prints. */
static bool is_of_ledger(struct ledgers *l, node_id from, const struct ledger_members *m)
{
    struct founder *f = founder_of(l, from);
    u32 first = 0, agree = 0;

    take_own_id(l);
    if (!digest_is_none(&l->id)) return digest_equal(&l->id, &m->ledger);
    if (f) f->told = m->ledger;
    for (u32 i = 0; i < l->founder_count; i++) {
        first += l->founders[i].is_first;
        agree += digest_equal(&l->founders[i].told, &m->ledger);
    }
    if ((!first || agree <= (first - 1) / 3) && !has_signed(l, m->first)) return false;
    l->id = m->ledger;
    return true;
}

/* ---- Who they are, and what they signed last ---- */

static bool is_newer(const struct ledgers *l, const struct ledger_members *m)
{
    if (!l->signers.count || m->config.number != l->signers.number)
        return !l->signers.count || m->config.number > l->signers.number;
    return m->latest.index > l->goal.index;
}

static void take_members(struct ledgers *l, str bytes)
{
    struct ledger_members m;

    buf_clear(&l->chain);
    buf_append_str(&l->chain, bytes);
    bool ok = ledger_members_read(buf_str(&l->chain), &m); /* borrows from there */
    assert(ok);
    l->signers = m.config;
    l->goal = m.latest;
}

static void want_goal(struct ledgers *l)
{
    struct buf statement = {0};
    struct pbft_mark goal = {.index = l->goal.index};

    ledger_statement_encode(&l->goal, &statement);
    digest_of(buf_str(&statement), &goal.hash);
    buf_done(&statement);
    fetch_want(l, &goal);
}

void follow_on_members(struct ledgers *l, node_id from, str bytes)
{
    struct machine *machine = ledgers_machine(l);
    struct ledger_members m;

    if (!ledger_members_read(bytes, &m)) return;
    found_note_map(l);
    if (!is_of_ledger(l, from, &m)) return;
    if (machine && !l->is_ready) { /* its clients may be served by them: ledgers_agent.c */
        if (l->signers.count && is_newer(l, &m)) take_members(l, bytes);
        return;
    }
    if (l->core && m.config.number <= l->frames->config.number)
        return; /* the core hears it from them */
    if (l->core) {
        disk_stop(l);
        l->follows = true;
    }
    if (is_newer(l, &m)) take_members(l, bytes);
    if (machine && !ledgers_is_founded(l)) {
        if (!l->config_row.len) buf_append_str(&l->config_row, m.first); /* found_turn keeps it */
    } else if (l->follows && l->goal.index > l->come_to) {
        want_goal(l);
    }
}

/* A config's part is behind the statement that ended the time of the one before; a statement behind the last config is the newest. */
void follow_has_come(struct ledgers *l)
{
    struct machine *m = ledgers_machine(l);
    struct reader r = reader_of(buf_str(&l->chain));
    str statement = STR(""), row;
    u32 configs = 0;
    bool is_new = false;

    l->come_to = l->goal.index;
    (void)reader_take(&r, PROOF_HEADER_BYTES);
    while (reader_left(&r) && !r.bad) {
        u8 part = reader_u8(&r);
        str bytes = reader_str(&r, reader_u32(&r));
        if (part == PROOF_STATEMENT) statement = bytes;
        if (part != PROOF_CONFIG) continue;
        if (configs && !ledger_find_end(m, configs - 1, &row)) {
            disk_end_members(l, configs - 1, statement);
            is_new = true;
        }
        configs++;
        statement = STR("");
    }
    if (statement.len) disk_keep_stable(l, statement);
    for (u32 i = 0; i < l->signers.count; i++) /* one that took a state over is a member still */
        is_new |= digest_equal(&l->signers.members[i].sign_key, &l->keys.sign_key);
    if (!is_new) return;
    l->follows = l->is_ready = false; /* it may be a member now: it looks when that is written */
}

/* ---- A member's side ---- */

/* Its members' time is over when all of them can prove it. */
static void end_members(struct ledgers *l)
{
    struct machine *m = ledgers_machine(l);
    struct ledger_position at;
    struct buf end = {0};
    str row;

    ledger_position(m, &at);
    u32 number = l->frames->config.number;
    if (at.config == number || pbft_stable(l->core).index < at.executed) return;
    if (!list_is_empty(&l->units) || !ledger_find_row(m, LEDGER_ROW_STABLE, STR(""), &row)) return;
    buf_append_str(&end, row);
    disk_end_members(l, number, buf_str(&end));
    buf_done(&end);
    disk_stop(l);
}

/* Each member makes that request for itself, so nobody can ask for it before it is decided. */
static void ask_for_change(struct ledgers *l)
{
    struct buf request = {0};

    ledger_change_request(l->frames->config.number + 1, &request);
    ledgers_on_request(l, buf_str(&request), true);
    buf_done(&request);
}

void follow_change(struct ledgers *l)
{
    struct ledger_position at;

    ledger_position(ledgers_machine(l), &at);
    if (at.config != l->frames->config.number)
        end_members(l);
    else if (ledger_has_next(ledgers_machine(l)))
        ask_for_change(l);
}

/* ---- The map follows: server/cluster/group_ops.c ---- */

static bool is_member(const struct ledger_config *c, node_id node)
{
    for (u32 i = 0; i < c->count; i++)
        if (c->members[i].node == node) return true;
    return false;
}

/* Who is to leave by the map has left the ledger before. */
bool ledgers_has_caught_up(struct engine *e, u64 epoch)
{
    const struct ledgers *l = ledgers_from(e);
    const struct core *map = map_newest(l->set.front->map);
    const struct core_part *p = map ? core_part(map, l->set.front->partition->id) : NULL;

    (void)epoch;
    if (!l->core || !p) return false;
    for (u32 i = 0; i < p->member_count; i++)
        if (p->members[i].replica == p->op.out && is_member(&l->frames->config, p->members[i].node))
            return false;
    return true;
}

bool ledgers_needs_node(struct engine *e, node_id node)
{
    struct ledgers *l = ledgers_from(e);
    struct machine *m = ledgers_machine(l);
    struct ledger_position at;
    struct ledger_config c;
    str row;

    if (!m || l->follows || l->is_wrong) return false;
    if (!l->is_ready || ledgers_is_suspended(l)) return true; /* it does not know yet */
    ledger_position(m, &at);
    if (!ledger_find_config(m, at.config, &row)) return false;
    struct reader r = reader_of(row);
    return ledger_config_decode(reader_str(&r, reader_u32(&r)), &c) == OK && is_member(&c, node);
}

bool ledgers_may_leave(struct engine *e)
{
    struct ledgers *l = ledgers_from(e);
    struct machine *m = ledgers_machine(l);

    if (ledgers_is_suspended(l)) return false;
    return !m || ledger_lacks(m) || l->is_wrong || l->follows || !ledgers_is_founded(l);
}
