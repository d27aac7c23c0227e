/* What `quorate ledger` asks a member: how the ledger is, who wants to be a member, and what a next config would be. Whoever approves it signs it on
 * his own machine. */
#include "server/engine/ledger/ledgers_internal.h"

#include "base/hex.h"
#include "wire/resp/resp.h"

#define HEARD_LATELY  (3 * NANOS_SEC)
#define BEHIND_MAX    4096 /* batches: it catches up within seconds */
#define APPROVAL_HEAD (8 + LEDGER_SIGNATURE_BYTES)

static void put_hex(struct buf *out, const struct digest *d)
{
    hex_append(out, d->at, DIGEST_BYTES);
}

static bool config_in_force(struct ledgers *l, struct buf *bytes, struct ledger_config *out)
{
    struct machine *m = ledgers_machine(l);
    struct ledger_position at;
    str row;

    if (!m) return false;
    ledger_position(m, &at);
    if (!ledger_find_config(m, at.config, &row)) return false;
    struct reader r = reader_of(row);
    buf_append_str(bytes, reader_str(&r, reader_u32(&r)));
    return ledger_config_decode(buf_str(bytes), out) == OK;
}

static struct ledger_member *member_on(struct ledger_config *c, node_id node)
{
    for (u32 i = 0; i < c->count; i++)
        if (c->members[i].node == node) return &c->members[i];
    return NULL;
}

/* Has it another key than the member of that number, or is there none? */
static bool is_candidate(struct ledgers *l, struct ledger_config *c, const struct founder *f)
{
    const struct ledger_member *m = member_on(c, f->node);
    bool is_here = f->heard_at && ledgers_self(l)->now - f->heard_at < HEARD_LATELY;
    return f->has_keys && is_here && (!m || !digest_equal(&m->sign_key, &f->sign_key));
}

/* ---- Q.LEDGER STATUS ---- */

static void put_candidates(struct ledgers *l, struct ledger_config *c, struct buf *out)
{
    for (u32 i = 0; i < l->founder_count; i++) {
        const struct founder *f = &l->founders[i];
        if (!is_candidate(l, c, f)) continue;
        buf_printf(out, "%snode %u, at batch %llu, with key ", out->len ? "; " : "", f->node,
                   (unsigned long long)f->executed);
        put_hex(out, &f->sign_key);
    }
}

struct wishes {
    struct ledger_config *now;
    struct buf *out;
};

static bool put_wish(void *context, str key, str value)
{
    struct wishes *w = context;
    struct digest hash;

    if (key.len != 2 || value.len <= APPROVAL_HEAD || key.at[1] >= w->now->count) return true;
    digest_of(str_from(value.at + APPROVAL_HEAD, value.len - APPROVAL_HEAD), &hash);
    buf_printf(w->out, "%snode %u wants ", w->out->len ? "; " : "",
               w->now->members[key.at[1]].node);
    put_hex(w->out, &hash);
    return true;
}

static void put_text(struct resp_writer *w, const char *name, struct buf *text)
{
    resp_bulk_text(w, name);
    resp_bulk(w, buf_str(text));
    buf_clear(text);
}

static void put_number(struct resp_writer *w, const char *name, u64 value)
{
    resp_bulk_text(w, name);
    resp_integer(w, (i64)value);
}

static void put_contracts(struct resp_writer *w, const struct ledger_config *c, struct buf *text)
{
    struct ledger_library library;

    buf_append_text(text, "only");
    put_text(w, "contracts", text);
    for (struct reader r = reader_of(c->libraries); ledger_library_next(&r, &library);) {
        buf_printf(text, "%s%.*s=", text->len ? " " : "", STR_ARG(library.name));
        put_hex(text, &library.code);
    }
    put_text(w, "libraries", text);
}

void members_put_status(struct ledgers *l, struct buf *out)
{
    struct resp_writer w = {out, 2};
    struct buf bytes = {0}, text = {0};
    struct ledger_config c = {0};
    struct ledger_position at = {0};
    struct digest id = {0};
    bool is_founded = config_in_force(l, &bytes, &c);
    str row;

    if (is_founded) ledger_position(ledgers_machine(l), &at);
    if (is_founded && ledger_find_config(ledgers_machine(l), 0, &row)) {
        struct reader r = reader_of(row);
        digest_of(reader_str(&r, reader_u32(&r)), &id);
    }
    resp_map(&w, (l->core ? 17u : 11u) + (c.contracts_only ? 2u : 0u));
    if (is_founded) put_hex(&text, &id);
    put_text(&w, "ledger", &text);
    put_hex(&text, &l->keys.sign_key);
    put_text(&w, "key-of-this-node", &text);
    for (u32 i = 0; i < c.count; i++) buf_printf(&text, "%s%u", i ? " " : "", c.members[i].node);
    put_text(&w, "members", &text);
    put_number(&w, "changes-of-members", at.config);
    for (u32 i = 0; i < c.writer_count; i++) {
        if (i) buf_append_u8(&text, ' ');
        hex_append(&text, ledger_writer(&c, i).at, DIGEST_BYTES);
    }
    if (!c.writer_count) buf_append_text(&text, "anyone");
    put_text(&w, "writers", &text);
    if (c.contracts_only) put_contracts(&w, &c, &text);
    put_candidates(l, &c, &text);
    put_text(&w, "would-be-members", &text);
    struct wishes wishes = {&c, &text};
    if (is_founded) ledger_each_row(ledgers_machine(l), LEDGER_ROW_APPROVAL, put_wish, &wishes);
    put_text(&w, "approvals", &text);
    if (c.history_s)
        buf_printf(&text, "%u s", c.history_s);
    else
        buf_append_text(&text, "all");
    put_text(&w, "history", &text);
    put_number(&w, "kept-from", is_founded ? ledger_kept_from(ledgers_machine(l)) : 0);
    put_number(&w, "kept-bytes", is_founded ? ledger_kept_bytes(ledgers_machine(l)) : 0);
    put_number(&w, "executed", at.executed);
    if (l->core) {
        put_number(&w, "view", pbft_view(l->core));
        put_number(&w, "has-begun", pbft_is_entered(l->core));
        put_number(&w, "primary", l->frames->config.members[pbft_primary(l->core)].node);
        put_number(&w, "agreed", pbft_executed(l->core));
        put_number(&w, "stable", pbft_stable(l->core).index);
        put_number(&w, "waiting", pbft_waiting(l->core));
    }
    buf_done(&bytes);
    buf_done(&text);
}

/* ---- Q.LEDGER NEXT and PROPOSED ---- */

/* A node that lost its disk writes for its clients with another key. The bytes are those that the config was read from. */
static void keep_right(struct ledger_config *c, const struct digest *old, const struct digest *new)
{
    for (u32 i = 0; i < c->writer_count; i++)
        if (str_equal(ledger_writer(c, i), digest_str(old)))
            mem_copy((u8 *)ledger_writer(c, i).at, new->at, DIGEST_BYTES);
}

const char *members_put_next(struct ledgers *l, node_id out, node_id in, struct buf *next)
{
    struct buf bytes = {0};
    struct ledger_config c;
    struct ledger_position at;
    const struct founder *f = founder_of(l, in);
    const char *problem = NULL;

    if (!config_in_force(l, &bytes, &c)) {
        buf_done(&bytes);
        return "ERR this ledger has no members yet";
    }
    ledger_position(ledgers_machine(l), &at);
    struct ledger_member *leaves = member_on(&c, out);
    if (!leaves)
        problem = "ERR the first node is not a member";
    else if (in != out && member_on(&c, in))
        problem = "ERR the second node is a member already";
    else if (!f || !is_candidate(l, &c, f))
        problem = "ERR the second node has no replica of this ledger, or is unreachable: drain or "
                  "remove the outgoing node, and the cluster creates a replica";
    else if (f->executed + BEHIND_MAX < at.executed)
        problem = "TRYAGAIN the new replica is still catching up";
    if (!problem) {
        if (in == out) keep_right(&c, &leaves->sign_key, &f->sign_key);
        *leaves = (struct ledger_member){
            .node = in, .sign_key = f->sign_key, .exchange_key = f->exchange_key};
        c.number++;
        c.previous = at.members;
        ledger_config_encode(&c, next);
    }
    buf_done(&bytes);
    return problem;
}

struct wanted {
    struct digest hash;
    struct buf *out;
};

static bool take_config(void *context, str key, str value)
{
    struct wanted *w = context;
    struct digest hash;

    (void)key;
    if (value.len <= APPROVAL_HEAD) return true;
    str config = str_from(value.at + APPROVAL_HEAD, value.len - APPROVAL_HEAD);
    digest_of(config, &hash);
    if (!digest_equal(&hash, &w->hash)) return true;
    buf_append_str(w->out, config);
    return false;
}

bool members_put_proposed(struct ledgers *l, str hash, struct buf *out)
{
    struct wanted w = {.out = out};

    if (!ledgers_machine(l) || !hex_read(hash, w.hash.at, DIGEST_BYTES)) return false;
    ledger_each_row(ledgers_machine(l), LEDGER_ROW_APPROVAL, take_config, &w);
    return out->len != 0;
}
