/* The first config: all members tell their keys, come to the same list, and sign it. A node signs one per ledger, ever, so whoever shows
 * different members to different nodes gets no ledger. */
#include "server/engine/ledger/ledgers_internal.h"

#include <stdio.h>

#define TELL_EVERY   (100 * NANOS_MS)
#define FOLLOW_EVERY (300 * NANOS_MS)

static void keep_row(struct ledgers *l, enum ledger_row kind, str value)
{
    struct buf rows = {0}, row = {0};

    ledger_put_row(&row, kind, STR(""), value);
    buf_append_u32(&rows, (u32)row.len);
    buf_append_str(&rows, buf_str(&row));
    disk_keep(l, &rows, 1, NULL);
    buf_done(&row);
}

static err make_key(struct ledgers *l, const char *path)
{
    struct env *env = ledgers_self(l)->env;
    struct buf file = {0};
    u8 chance[64];

    for (u32 i = 0; i < sizeof chance; i += 8) put_u64(chance + i, env_random(env));
    ledger_keys_make(chance, &file);
    err e = env_file_replace_private(env, path, buf_str(&file));
    if (!e) e = ledger_keys_decode(buf_str(&file), &l->keys);
    buf_done(&file);
    return e;
}

/* The replica's rows name its key. So one that lost them has a new key, too: what it signed with the old one nobody here knows any more. */
static err find_keys(struct ledgers *l, const char *path)
{
    struct buf file = {0};
    str row;

    err e = env_file_read(ledgers_self(l)->env, path, 4096, &file);
    bool is_there = e == OK;
    if (e == ERR_NOT_FOUND) e = OK;
    if (!e && is_there) e = ledger_keys_decode(buf_str(&file), &l->keys);
    buf_done(&file);
    if (!e && is_there && ledger_find_row(ledgers_machine(l), LEDGER_ROW_SELF, STR(""), &row))
        l->has_keys = str_equal(row, digest_str(&l->keys.sign_key));
    return e;
}

/* Until its disk has space, and no longer stalls. */
static bool is_served_by_others(const struct ledgers *l)
{
    return (self_is_full(ledgers_self(l)) || ledgers_spare_own_disk(l)) && agent_is_ready(l);
}

static bool open_keys(struct ledgers *l)
{
    char path[48];

    if (l->has_keys) return true;
    if (!list_is_empty(&l->units)) return false;
    ledger_key_path(l->set.front->partition->id, path, sizeof path);
    err e = find_keys(l, path);
    if (is_served_by_others(l)) return l->has_keys;
    if (!e && !l->has_keys) e = make_key(l, path);
    if (!e && !l->has_keys) keep_row(l, LEDGER_ROW_SELF, digest_str(&l->keys.sign_key));
    if (e) {
        char why[128];
        snprintf(why, sizeof why, "the key file of a ledger, `%s`, cannot be used", path);
        self_fail(ledgers_self(l), why, e);
    }
    return l->has_keys;
}

/* Nobody can sign for members whose time is over, when enough of them did this. */
void found_forget_key(struct ledgers *l)
{
    l->keys = (struct ledger_keys){0};
    l->has_keys = false;
    keep_row(l, LEDGER_ROW_SELF, STR("")); /* the next turn writes a new one over it */
}

struct founder *founder_of(struct ledgers *l, node_id node)
{
    for (u32 i = 0; i < l->founder_count; i++)
        if (l->founders[i].node == node) return &l->founders[i];
    return NULL;
}

static const struct core_part *part_of_map(const struct ledgers *l)
{
    const struct core *map = map_newest(l->set.front->map);
    return map ? core_part(map, l->set.front->partition->id) : NULL;
}

static bool names(const struct core_part *p, node_id node)
{
    for (u32 i = 0; i < p->member_count; i++)
        if (p->members[i].node == node) return true;
    return false;
}

static bool is_first(const struct core_part *p, const struct core_member *m)
{
    return m->role == CORE_VOTER && !(p->op.kind == CORE_OP_MOVE && p->op.in == m->replica);
}

/* In order of their numbers. What is known of those who stay is kept. */
void found_note_map(struct ledgers *l)
{
    const struct core_part *p = part_of_map(l);

    if (!p || p->epoch == l->founders_epoch) return;
    l->founders_epoch = p->epoch;
    for (u32 i = 0; i < l->founder_count; i++)
        if (!names(p, l->founders[i].node))
            mem_remove(l->founders, i--, &l->founder_count, sizeof *l->founders);
    for (u32 i = 0; i < p->member_count; i++) {
        struct founder *f = founder_of(l, p->members[i].node);
        if (!f) {
            u32 at = l->founder_count++;
            for (; at && l->founders[at - 1].node > p->members[i].node; at--)
                l->founders[at] = l->founders[at - 1];
            f = &l->founders[at];
            *f = (struct founder){.node = p->members[i].node};
        }
        f->is_first = is_first(p, &p->members[i]);
    }
}

static void send_frame(struct ledgers *l, node_id to, u8 kind, str a, str b)
{
    struct buf frame = {0};

    buf_append_u8(&frame, kind);
    buf_append_str(&frame, a);
    buf_append_str(&frame, b);
    for (u32 i = 0; i < l->founder_count; i++)
        if (l->founders[i].node != ledgers_self(l)->config.self &&
            (!to || to == l->founders[i].node))
            ledgers_send_node(l, l->founders[i].node, buf_str(&frame));
    buf_done(&frame);
}

static bool make_first(struct ledgers *l)
{
    struct ledger_config c = {.order_within_ms = 200, .rules = LEDGER_RULES};
    const struct core *map = map_newest(l->set.front->map);
    const struct core_part *p = part_of_map(l);
    const struct core_keyspace *k = p ? core_keyspace(map, p->keyspace) : NULL;

    if (l->first.len) return true;
    if (!k) return false;
    c.history_s = (u32)k->settings[CORE_HISTORY];
    c.contracts_only = k->settings[CORE_CONTRACTS] && !MUTANT(ledger_founded_without_contracts);
    for (u32 i = 0; i < l->founder_count; i++) {
        const struct founder *f = &l->founders[i];
        if (!f->is_first) continue;
        if (!f->has_keys) return false;
        c.members[c.count++] = (struct ledger_member){
            .node = f->node, .sign_key = f->sign_key, .exchange_key = f->exchange_key};
    }
    c.f = (u8)((c.count - 1) / 3);
    if (c.f < 1 || c.count != 3u * c.f + 1) return false;
    ledger_config_encode(&c, &l->first);
    return true;
}

static void approve_text(node_id node, const struct digest *hash, struct buf *out)
{
    ledger_signed_bytes(LEDGER_APPROVE, hash, 0, node, digest_str(hash), out);
}

/* The promise to sign no other one is durable before the signature leaves. */
static void sign_first(struct ledgers *l, struct machine *m)
{
    struct founder *self = founder_of(l, ledgers_self(l)->config.self);
    struct digest hash;
    str approved;

    digest_of(buf_str(&l->first), &hash);
    if (!ledger_find_row(m, LEDGER_ROW_APPROVED, STR(""), &approved)) {
        if (l->is_keeping) return;
        l->is_keeping = true;
        keep_row(l, LEDGER_ROW_APPROVED, digest_str(&hash));
        return;
    }
    if (!str_equal(approved, digest_str(&hash))) {
        if (!l->is_signed)
            self_event(ledgers_self(l), LOG_ERROR,
                       "ledger: this node has already signed a different list of founding members "
                       "and will not sign another; create a new keyspace");
        l->is_signed = true;
        return;
    }
    struct buf text = {0};
    approve_text(self->node, &hash, &text);
    ledger_sign(&l->keys, buf_str(&text), self->signature);
    buf_done(&text);
    self->has_signed = l->is_signed = true;
    l->is_keeping = false;
}

static void keep_config(struct ledgers *l)
{
    struct buf rows = {0}, row = {0};

    if (l->is_keeping) return;
    l->is_keeping = true;
    ledger_put_member_row(&row, LEDGER_ROW_CONFIG, 0, buf_str(&l->config_row));
    buf_append_u32(&rows, (u32)row.len);
    buf_append_str(&rows, buf_str(&row));
    disk_keep(l, &rows, 1, NULL);
    buf_done(&row);
}

static void try_to_found(struct ledgers *l)
{
    u8 place = 0;

    if (l->config_row.len || !l->first.len) return;
    for (u32 i = 0; i < l->founder_count; i++)
        if (l->founders[i].is_first && !l->founders[i].has_signed) return;
    buf_append_u32(&l->config_row, (u32)l->first.len);
    buf_append_str(&l->config_row, buf_str(&l->first));
    size_t count = l->config_row.len;
    buf_append_u8(&l->config_row, 0);
    for (u32 i = 0; i < l->founder_count; i++) {
        if (!l->founders[i].is_first) continue;
        buf_append_u8(&l->config_row, place++);
        buf_append(&l->config_row, l->founders[i].signature, LEDGER_SIGNATURE_BYTES);
    }
    buf_bytes(&l->config_row)[count] = place;
}

static void tell_keys(struct ledgers *l)
{
    struct ledger_position at;
    struct buf keys = {0};

    ledger_position(ledgers_machine(l), &at);
    buf_append_str(&keys, digest_str(&l->keys.sign_key));
    buf_append_str(&keys, digest_str(&l->keys.exchange_key));
    buf_append_u64(&keys, at.executed);
    send_frame(l, 0, LEDGER_FRAME_KEYS, buf_str(&keys), STR(""));
    buf_done(&keys);
}

static void go_on_founding(struct ledgers *l, struct founder *self, nanos now)
{
    struct machine *m = ledgers_machine(l);

    if (l->config_row.len)
        keep_config(l);
    else if (self->is_first && make_first(l) && !self->has_signed && !l->is_signed)
        sign_first(l, m);
    if (now < l->told_at + TELL_EVERY) return;
    l->told_at = now;
    tell_keys(l);
    if (self->has_signed) {
        struct digest hash;
        digest_of(buf_str(&l->first), &hash);
        send_frame(l, 0, LEDGER_FRAME_APPROVE, digest_str(&hash),
                   str_from(self->signature, LEDGER_SIGNATURE_BYTES));
    }
    try_to_found(l);
}

void found_turn(struct ledgers *l, nanos now)
{
    struct machine *m = ledgers_machine(l);
    str row;

    if (!m || l->core || l->is_wrong || ledger_lacks(m)) return;
    if (is_served_by_others(l)) {
        (void)open_keys(l);
        return;
    }
    if (!l->is_ready) {
        disk_look(l);
        return;
    }
    if (!open_keys(l)) return;
    found_note_map(l);
    struct founder *self = founder_of(l, ledgers_self(l)->config.self);
    if (self) {
        self->has_keys = true;
        self->sign_key = l->keys.sign_key;
        self->exchange_key = l->keys.exchange_key;
    }
    if (!ledger_find_config(m, 0, &row)) {
        if (self) go_on_founding(l, self, now);
    } else if (!l->follows) {
        disk_boot(l);
    }
    if (l->follows &&
        now >= l->told_at + FOLLOW_EVERY) { /* members answer with what they signed last */
        l->told_at = now;
        tell_keys(l);
    }
}

static void on_keys(struct ledgers *l, struct founder *f, struct reader *r)
{
    str sign = reader_str(r, DIGEST_BYTES), exchange = reader_str(r, DIGEST_BYTES);

    f->executed = reader_u64(r);
    if (reader_end(r)) return;
    f->heard_at = ledgers_self(l)->now;
    if (f->has_keys && !ledgers_is_founded(l))
        return; /* the first ones stay: another start has the same */
    mem_copy(f->sign_key.at, sign.at, sign.len);
    mem_copy(f->exchange_key.at, exchange.at, exchange.len);
    f->has_keys = true;
}

static void on_approve(struct ledgers *l, struct founder *f, struct reader *r)
{
    str hash = reader_str(r, DIGEST_BYTES), signature = reader_str(r, LEDGER_SIGNATURE_BYTES);
    struct digest wanted;
    struct buf text = {0};

    if (reader_end(r) || !f->has_keys || !l->first.len) return;
    digest_of(buf_str(&l->first), &wanted);
    if (!str_equal(hash, digest_str(&wanted))) return;
    approve_text(f->node, &wanted, &text);
    if (ledger_verify(&f->sign_key, buf_str(&text), signature.at)) {
        mem_copy(f->signature, signature.at, signature.len);
        f->has_signed = true;
    }
    buf_done(&text);
    try_to_found(l);
}

bool ledgers_is_founded(struct ledgers *l)
{
    str row;
    return ledger_find_config(ledgers_machine(l), 0, &row);
}

void found_on_frame(struct ledgers *l, node_id from, u8 kind, str rest)
{
    struct reader r = reader_of(rest);

    if (!ledgers_machine(l) || !l->has_keys || !l->is_ready) return;
    found_note_map(l);
    struct founder *f = founder_of(l, from);
    bool is_founded = ledgers_is_founded(l);
    if (kind == LEDGER_FRAME_KEYS && f) on_keys(l, f, &r);
    if (kind == LEDGER_FRAME_APPROVE && f && !is_founded) on_approve(l, f, &r);
    if (kind != LEDGER_FRAME_APPROVE && is_founded) follow_show(l, from); /* KEYS, WHO */
}
