/* Who the members are is the ledger's own to say: they approve the next config one by one, as requests that every replica runs. When 2f + 1
 * did it is decided, and then one batch ends the time of the members as they were. docs/design/ledger.md. */
#include "model/ledger/machine_internal.h"

#include "base/mutant.h"
#include "wire/resp/resp.h"

#define APPROVAL_HEAD (8 + LEDGER_SIGNATURE_BYTES) /* batch:u64 | signature:64 | config */

struct name {
    u8 at[4];
};

static struct name name_of(u32 number)
{
    struct name n;
    put_u32be(n.at, number);
    return n;
}

static str name_str(const struct name *n) { return str_from(n->at, sizeof n->at); }

bool ledger_find_config(struct machine *m, u32 number, str *row)
{
    const struct name name = name_of(number);
    return ledger_find_row(m, LEDGER_ROW_CONFIG, name_str(&name), row);
}

bool ledger_find_end(struct machine *m, u32 number, str *row)
{
    const struct name name = name_of(number);
    return ledger_find_row(m, LEDGER_ROW_END, name_str(&name), row);
}

void ledger_put_member_row(struct buf *out, enum ledger_row kind, u32 number, str value)
{
    const struct name name = name_of(number);
    ledger_put_row(out, kind, name_str(&name), value);
}

bool ledger_has_next(struct machine *m)
{
    struct ledger_position at;
    str row;

    ledger_position(m, &at);
    return ledger_find_config(m, at.config + 1, &row);
}

void ledger_change_request(u32 number, struct buf *out)
{
    static const u8 nobody[DIGEST_BYTES + LEDGER_SIGNATURE_BYTES];

    buf_append(out, nobody, DIGEST_BYTES);
    buf_append_u64(out, number);
    buf_append_u64(out, number - 1);
    buf_append(out, nobody, LEDGER_SIGNATURE_BYTES);
}

/* ---- Approvals ---- */

/* At most f places go to others at a time, so that 2f + 1 members have all that was agreed on. */
static bool may_follow(const struct ledger_config *now, const struct digest *hash,
                       const struct ledger_config *next)
{
    u32 stay = 0;

    if (next->number != now->number + 1 || next->f != now->f || next->rules < now->rules ||
        next->rules > LEDGER_RULES || (next->history_s && next->rules < 2) ||
        !digest_equal(&next->previous, hash) || !ledger_writers_are_good(next))
        return false;
    if (next->contracts_only != now->contracts_only && !MUTANT(ledger_contracts_switched_off))
        return false;
    for (u32 i = 0; i < now->count; i++)
        for (u32 j = 0; j < next->count; j++)
            stay += digest_equal(&now->members[i].sign_key, &next->members[j].sign_key);
    return stay >= ledger_quorum(now);
}

static u32 signer_of(const struct ledger_config *now, const struct digest *ledger,
                     const struct digest *hash, const u8 *signature)
{
    u32 place = 0;

    while (place < now->count &&
           !ledger_is_signed(now, place, LEDGER_APPROVE, ledger, digest_str(hash), signature))
        place++;
    return place;
}

static err find_config(struct ledger *l, u32 number, struct buf *out, bool *found)
{
    const struct name name = name_of(number);
    str row;
    err e = ledger_get(l, LEDGER_ROW_CONFIG, name_str(&name), &row, found);

    if (e || !*found) return e;
    struct reader r = reader_of(row);
    buf_append_str(out, reader_str(&r, reader_u32(&r)));
    return r.bad ? ERR_CORRUPT : OK;
}

static void keep_config(struct ledger *l, u32 number, str config)
{
    const struct name name = name_of(number);
    struct buf row = {0};

    buf_append_u32(&row, (u32)config.len);
    buf_append_str(&row, config);
    buf_append_u8(&row, 0); /* no signatures: the statement before it has its hash */
    ledger_put(l, LEDGER_ROW_CONFIG, name_str(&name), buf_str(&row));
    buf_done(&row);
}

static err count_approvals(struct ledger *l, u32 members, str config, u32 *count)
{
    for (u8 place = 0; place < members; place++) {
        str row;
        bool found;
        err e = ledger_get(l, LEDGER_ROW_APPROVAL, str_from(&place, 1), &row, &found);
        if (e) return e;
        *count += found && row.len > APPROVAL_HEAD &&
                  str_equal(str_from(row.at + APPROVAL_HEAD, row.len - APPROVAL_HEAD), config);
    }
    return OK;
}

/* Also of the other configs that somebody wanted. */
static err forget_approvals(struct ledger *l, u32 members)
{
    for (u8 place = 0; place < members; place++) {
        str row;
        bool found;
        err e = ledger_get(l, LEDGER_ROW_APPROVAL, str_from(&place, 1), &row, &found);
        if (e) return e;
        if (found && row.len >= 8)
            ledger_change(l, LEDGER_ROW_APPROVAL, str_from(&place, 1), STR(""), get_u64(row.at));
    }
    return OK;
}

static err keep_approval(struct ledger *l, u8 place, str config, str signature)
{
    str old;
    bool found;
    err e = ledger_get(l, LEDGER_ROW_APPROVAL, str_from(&place, 1), &old, &found);

    if (e) return e;
    u64 before = found && old.len >= 8 ? get_u64(old.at) : 0;
    buf_clear(&l->row);
    buf_append_u64(&l->row, l->at.executed);
    buf_append_str(&l->row, signature);
    buf_append_str(&l->row, config);
    ledger_change(l, LEDGER_ROW_APPROVAL, str_from(&place, 1), buf_str(&l->row), before);
    return OK;
}

static err approve(struct ledger *l, str config, str signature, struct resp_writer *w)
{
    struct buf first = {0}, current = {0}, decided = {0};
    struct ledger_config now, next;
    struct digest id, hash;
    bool found, is_decided = false;
    u32 count = 0;

    err e = find_config(l, 0, &first, &found);
    if (!e) e = find_config(l, l->at.config, &current, &found);
    if (!e) e = find_config(l, l->at.config + 1, &decided, &is_decided);
    if (!e) e = ledger_config_decode(buf_str(&current), &now);
    if (e) goto done;
    digest_of(buf_str(&first), &id);
    digest_of(config, &hash);
    if (is_decided) {
        resp_error(w, "TRYAGAIN the members of this ledger are changing");
        goto done;
    }
    if (signature.len != LEDGER_SIGNATURE_BYTES || ledger_config_decode(config, &next) ||
        !may_follow(&now, &l->at.members, &next)) {
        resp_error(w, "ERR this cannot follow what is in force: at most f members change at a time, "
                      "and somebody else's change may have come first");
        goto done;
    }
    u32 place = signer_of(&now, &id, &hash, signature.at);
    if (place == now.count) {
        resp_error(w, "ERR no member of this ledger signed that");
        goto done;
    }
    e = keep_approval(l, (u8)place, config, signature);
    if (!e) e = count_approvals(l, now.count, config, &count);
    if (!e && count + MUTANT(ledger_few_approvals) >= ledger_quorum(&now)) {
        keep_config(l, next.number, config);
        if (now.rules < 2) e = forget_approvals(l, now.count);
    }
    if (!e) resp_integer(w, count);
done:
    buf_done(&first);
    buf_done(&current);
    buf_done(&decided);
    return e;
}

bool members_run(struct ledger *l, const struct entry *e, struct buf *reply, err *failed)
{
    struct reader in = reader_of(e->body);
    struct resp_writer w = {reply, 2};
    struct entry_command words;

    if (e->op != ENTRY_COMMAND || entry_decode_command(&in, &words)) return false;
    bool is_ours = words.argc == 4 && str_is_word(words.argv[0], "q.ledger") &&
                   str_is_word(words.argv[1], "approve");
    if (is_ours) *failed = approve(l, words.argv[2], words.argv[3], &w);
    entry_command_done(&words);
    return is_ours;
}

/* ---- The change ---- */

/* Approvals are in the state until the time of those who gave them is over. So who has that state knows what is decided. */
err members_decide(struct ledger *l)
{
    const struct ledger_config *now = law_in_force(l);
    struct buf config = {0};
    err e = OK;

    for (u8 place = 0; place < now->count && !e; place++) {
        u32 count = 0;
        str row;
        if (!ledger_find_row(&l->base, LEDGER_ROW_APPROVAL, str_from(&place, 1), &row) ||
            row.len <= APPROVAL_HEAD)
            continue;
        buf_clear(&config);
        buf_append(&config, row.at + APPROVAL_HEAD, row.len - APPROVAL_HEAD);
        e = count_approvals(l, now->count, buf_str(&config), &count);
        if (!e && count >= ledger_quorum(now)) keep_config(l, now->number + 1, buf_str(&config));
    }
    buf_done(&config);
    return e;
}

err members_change(struct ledger *l)
{
    struct buf next = {0}, old = {0};
    struct ledger_config c;
    bool found;

    const struct ledger_config *now = law_in_force(l);
    err e = now->rules < 2 ? OK : forget_approvals(l, now->count);
    if (!e) e = find_config(l, l->at.config + 1, &next, &found);
    if (!e && !found) { /* nobody has approved anything: the same members go on */
        e = find_config(l, l->at.config, &old, &found);
        if (!e) e = ledger_config_decode(buf_str(&old), &c);
        if (!e) {
            c.number++;
            c.previous = l->at.members;
            ledger_config_encode(&c, &next);
            keep_config(l, c.number, buf_str(&next));
        }
    }
    if (!e && now->contracts_only) {
        e = ledger_config_decode(buf_str(&next), &c);
        if (!e && !MUTANT(ledger_retired_library_stays)) e = functions_retire(l, now, &c);
    }
    if (!e) {
        law_forget(l);
        l->at.config++;
        digest_of(buf_str(&next), &l->at.members);
    }
    buf_done(&next);
    buf_done(&old);
    return e;
}
