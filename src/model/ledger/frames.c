#include "model/ledger/frames.h"

#define HEAD_BYTES 10

bool proven_init(struct ledger_frames *f, const struct ledger_keys *keys,
                 const struct ledger_config *config, const struct digest *ledger,
                 const struct pbft_mark *begun)
{
    bool is_member = false;

    memset(f, 0, sizeof *f);
    f->keys = keys;
    f->config = *config;
    f->ledger = *ledger;
    f->begun = *begun;
    f->stable_index = begun->index;
    for (u32 i = 0; i < config->count; i++) {
        const struct ledger_member *m = &config->members[i];
        (void)ledger_share(keys, &m->exchange_key, &f->shared[i]);
        if (!digest_equal(&m->sign_key, &keys->sign_key)) continue;
        f->self = (u8)i;
        is_member = true;
    }
    return is_member;
}

void proven_done(struct ledger_frames *f)
{
    for (u32 i = 0; i < PBFT_WINDOW_MAX; i++) buf_done(&f->slots[i].certificate);
    for (u32 i = 0; i < PBFT_MEMBERS_MAX; i++) buf_done(&f->changes[i]);
    buf_done(&f->stable);
    buf_done(&f->new_view);
    buf_done(&f->offered);
    buf_done(&f->certified);
    buf_done(&f->scratch);
    rcbuf_unref(f->batch);
    f->batch = NULL;
}

/* ---- What is kept as a proof ---- */

/* NULL: the core takes no votes for it either. Else one of them, from far away, would put what was prepared here out of its place. */
static struct proven_slot *slot_of(struct ledger_frames *f, u64 index)
{
    struct proven_slot *s = &f->slots[index % PBFT_WINDOW_MAX];
    bool is_far = index <= f->stable_index || index - f->stable_index > PBFT_WINDOW_MAX;

    if (is_far && !MUTANT(ledger_far_vote_kept)) return NULL;
    if (s->index != index) {
        struct buf old = s->certificate;
        buf_clear(&old);
        *s = (struct proven_slot){.index = index, .certificate = old};
    }
    return s;
}

static void note_prepare(struct ledger_frames *f, const struct pbft_message *m, const u8 *signature)
{
    struct proven_slot *s = slot_of(f, m->index);

    if (!s || (s->prepares[m->from].is_there && s->prepares[m->from].view >= m->view)) return;
    s->prepares[m->from] = (struct proven_prepare){true, m->flags, m->view, m->hash, {0}};
    mem_copy(s->prepares[m->from].signature, signature, LEDGER_SIGNATURE_BYTES);
}

static struct proven_mark *place_for(struct proven_mark *marks, const struct pbft_mark *m)
{
    struct proven_mark *oldest = marks;

    for (u32 i = 0; i < PROVEN_MARKS; i++) {
        if (marks[i].mark.index == m->index && digest_equal(&marks[i].mark.hash, &m->hash))
            return &marks[i];
        if (marks[i].mark.index < oldest->mark.index) oldest = &marks[i];
    }
    return oldest;
}

static void note_mark(struct ledger_frames *f, u8 from, const struct pbft_mark *m, str statement,
                      const u8 *signature)
{
    struct proven_mark *p = place_for(f->marks[from], m);

    if (p->mark.index > m->index) return;
    p->mark = *m;
    mem_copy(p->statement, statement.at, LEDGER_STATEMENT_BYTES);
    p->is_signed = signature != NULL;
    if (signature) mem_copy(p->signature, signature, LEDGER_SIGNATURE_BYTES);
}

void proven_note_statement(struct ledger_frames *f, const struct ledger_statement *s,
                           struct pbft_mark *out)
{
    struct buf bytes = {0};

    ledger_statement_encode(s, &bytes);
    out->index = s->index;
    digest_of(buf_str(&bytes), &out->hash);
    note_mark(f, f->self, out, buf_str(&bytes), NULL);
    buf_done(&bytes);
}

static const struct proven_mark *find_statement(const struct ledger_frames *f,
                                                const struct digest *hash)
{
    for (u32 i = 0; i < f->config.count; i++)
        for (u32 j = 0; j < PROVEN_MARKS; j++)
            if (f->marks[i][j].mark.index && digest_equal(&f->marks[i][j].mark.hash, hash))
                return &f->marks[i][j];
    return NULL;
}

bool proven_statement(struct ledger_frames *f, const struct digest *hash,
                      struct ledger_statement *out)
{
    const struct proven_mark *m = find_statement(f, hash);
    return m && ledger_statement_decode(str_from(m->statement, LEDGER_STATEMENT_BYTES), out) == OK;
}

static void put_certificate(struct buf *out, const u8 *const signatures[PBFT_MEMBERS_MAX],
                            u32 count, u32 wanted)
{
    size_t at = out->len;
    u8 had = 0;

    buf_append_u8(out, 0);
    for (u32 i = 0; i < count && had < wanted; i++) {
        if (!signatures[i]) continue;
        buf_append_u8(out, (u8)i);
        buf_append(out, signatures[i], LEDGER_SIGNATURE_BYTES);
        had++;
    }
    buf_bytes(out)[at] = had;
}

/* Makes the slot's certificate from the known `signatures` and the slot's matching PREPAREs. */
static void certify_claim(struct ledger_frames *f, struct proven_slot *s,
                          const struct pbft_record *r, const u8 *signatures[PBFT_MEMBERS_MAX])
{
    for (u32 i = 0; i < f->config.count; i++) {
        const struct proven_prepare *p = &s->prepares[i];
        bool counts = i != r->view % f->config.count && p->is_there && p->view == r->view &&
                      p->flags == r->flags && digest_equal(&p->hash, &r->hash);
        if (counts) signatures[i] = p->signature;
    }
    s->claim = (struct pbft_claim){r->index, r->view, r->hash, r->flags};
    buf_clear(&s->certificate);
    put_certificate(&s->certificate, signatures, f->config.count, 2u * f->config.f);
}

static void prove_claim(struct ledger_frames *f, const struct pbft_record *r, struct buf *out)
{
    struct proven_slot *s = slot_of(f, r->index);
    const u8 *signatures[PBFT_MEMBERS_MAX] = {0};

    if (!s) return;
    certify_claim(f, s, r, signatures);
    buf_append_str(out, buf_str(&s->certificate));
}

static void prove_stable(struct ledger_frames *f, const struct pbft_record *r, struct buf *out)
{
    const u8 *signatures[PBFT_MEMBERS_MAX] = {0};
    const struct proven_mark *statement = find_statement(f, &r->hash);
    u32 had = 0;

    if (!statement) return;
    for (u32 i = 0; i < f->config.count; i++)
        for (u32 j = 0; j < PROVEN_MARKS; j++) {
            const struct proven_mark *m = &f->marks[i][j];
            if (!m->is_signed || m->mark.index != r->index ||
                !digest_equal(&m->mark.hash, &r->hash))
                continue;
            signatures[i] = m->signature;
            had++;
        }
    if (had >= ledger_quorum(&f->config)) {
        buf_clear(&f->stable);
        buf_append(&f->stable, statement->statement, LEDGER_STATEMENT_BYTES);
        put_certificate(&f->stable, signatures, f->config.count, ledger_quorum(&f->config));
    } else if (f->certified_index == r->index) { /* it came with a VIEW_CHANGE */
        buf_clear(&f->stable);
        buf_append_str(&f->stable, buf_str(&f->certified));
    }
    buf_append_str(out, buf_str(&f->stable));
}

void proven_prove_record(struct ledger_frames *f, const struct pbft_record *r, struct buf *out)
{
    if (r->kind == PBFT_PREPARED) prove_claim(f, r, out);
    if (r->kind == PBFT_STABLE) {
        prove_stable(f, r, out);
        f->stable_index = r->index;
    }
}

/* The core counts a logged vote at once, but the log does not hold the vote's signature. */
static void sign_logged_vote(struct ledger_frames *f, const struct pbft_record *r)
{
    const struct pbft_message vote = {.kind = PBFT_PREPARE,
                                      .flags = r->flags,
                                      .view = r->view,
                                      .index = r->index,
                                      .hash = r->hash};
    struct buf frame = {0};

    if (r->view % f->config.count == f->self || MUTANT(ledger_logged_vote_unsigned)) return;
    proven_seal(f, &vote, &frame);
    buf_done(&frame);
}

/* A certificate that a release of level 2 stored may lack this member's own signature. */
static void take_claim(struct ledger_frames *f, const struct pbft_record *r, str certificate)
{
    struct proven_slot *s = slot_of(f, r->index);
    const u8 *signatures[PBFT_MEMBERS_MAX] = {0};
    struct reader stored = reader_of(certificate);

    if (!s) return;
    for (u32 count = reader_u8(&stored); count && !stored.bad; count--) {
        u8 place = reader_u8(&stored) % PBFT_MEMBERS_MAX;
        signatures[place] = reader_take(&stored, LEDGER_SIGNATURE_BYTES);
    }
    certify_claim(f, s, r, signatures);
}

void proven_take_proof(struct ledger_frames *f, const struct pbft_record *r, str proof)
{
    if (r->kind == PBFT_PROPOSED) sign_logged_vote(f, r);
    if (r->kind == PBFT_PREPARED) take_claim(f, r, proof);
    if (r->kind == PBFT_STABLE) {
        buf_clear(&f->stable);
        buf_append_str(&f->stable, proof);
        f->stable_index = r->index;
    }
}

/* ---- Out ---- */

static bool has_mac(u8 kind)
{
    return kind == PBFT_COMMIT || kind == PBFT_STATE || kind == PBFT_ECHO;
}

static void put_vote(struct buf *out, u64 view, u64 index, u8 flags, const struct digest *hash)
{
    buf_append_u64(out, view);
    buf_append_u64(out, index);
    buf_append_u8(out, flags);
    buf_append_str(out, digest_str(hash));
}

static void put_claims(struct ledger_frames *f, const struct pbft_view_change *c, struct buf *out)
{
    size_t at;

    buf_append_u64(out, c->view);
    buf_append_u8(
        out, f->stable.len !=
                 0); /* it may be newer than when the core said this, and claims go on from it */
    buf_append_str(out, buf_str(&f->stable));
    at = out->len;
    buf_append_u16(out, 0);
    u16 count = 0;
    for (u32 i = 0; i < c->count; i++) {
        const struct pbft_claim *claim = &c->claims[i];
        const struct proven_slot *s = slot_of(f, claim->index);
        if (!s || s->claim.view != claim->view || !digest_equal(&s->claim.hash, &claim->hash))
            continue;
        put_vote(out, claim->view, claim->index, claim->flags, &claim->hash);
        buf_append_str(out, buf_str(&s->certificate));
        count++;
    }
    put_u16(buf_bytes(out) + at, count);
}

static void put_fields(struct ledger_frames *f, const struct pbft_message *m, struct buf *out)
{
    const struct proven_mark *mark;

    switch (m->kind) {
    case PBFT_PROPOSE:
    case PBFT_PREPARE:
    case PBFT_COMMIT: put_vote(out, m->view, m->index, m->flags, &m->hash); break;
    case PBFT_CHECKPOINT:
        mark = find_statement(f, &m->hash);
        if (mark)
            buf_append(out, mark->statement, LEDGER_STATEMENT_BYTES);
        else if (f->stable.len) /* the stable one, after a start */
            buf_append(out, buf_bytes(&f->stable), LEDGER_STATEMENT_BYTES);
        break;
    case PBFT_VIEW_CHANGE: put_claims(f, m->changes, out); break;
    case PBFT_NEW_VIEW:
        buf_append_u64(out, m->view);
        buf_append_u8(out, (u8)m->count);
        for (u32 i = 0; i < m->count; i++) {
            const struct buf *change = &f->changes[m->changes[i].from];
            buf_append_u32(out, (u32)change->len);
            buf_append_str(out, buf_str(change));
        }
        break;
    case PBFT_STATE:
        buf_append_u64(out, m->view);
        buf_append_u64(out, m->executed);
        buf_append_u64(out, m->stable);
        buf_append_u8(out, m->entered);
        break;
    case PBFT_ECHO:
        buf_append_u64(out, m->view);
        buf_append_u64(out, m->index);
        buf_append_u8(out, m->flags);
        break;
    default: break;
    }
}

static void signed_text(struct ledger_frames *f, u8 kind, u8 place, str fields)
{
    buf_clear(&f->scratch);
    ledger_signed_bytes((enum ledger_signed)kind, &f->ledger, f->config.number,
                        f->config.members[place].node, fields, &f->scratch);
}

void proven_seal(struct ledger_frames *f, const struct pbft_message *m, struct buf *out)
{
    u8 seal[LEDGER_SIGNATURE_BYTES] = {0};
    size_t from = out->len;

    if (m->kind == PBFT_NEW_VIEW && m->to != PBFT_ALL) { /* passed on as it came */
        buf_append_str(out, buf_str(&f->new_view));
        return;
    }
    buf_append_u8(out, m->kind);
    buf_append_u8(out, f->self);
    buf_append_u32(out, f->config.number);
    buf_append_u32(out, 0);
    put_fields(f, m, out);
    u32 len = (u32)(out->len - from - HEAD_BYTES);
    put_u32(buf_bytes(out) + from + 6, len);
    str fields = str_from(buf_bytes(out) + from + HEAD_BYTES, len);
    if (has_mac(m->kind)) {
        buf_append(out, seal, LEDGER_MAC_BYTES);
        return;
    }
    signed_text(f, m->kind, f->self, fields);
    ledger_sign(f->keys, buf_str(&f->scratch), seal);
    f->signatures++;
    if (m->kind == PBFT_PREPARE) {
        struct pbft_message own = *m;
        own.from = f->self;
        note_prepare(f, &own, seal);
    }
    if (m->kind == PBFT_CHECKPOINT && len)
        note_mark(f, f->self, &(struct pbft_mark){m->index, m->hash}, fields, seal);
    buf_append(out, seal, sizeof seal);
    if (m->kind == PBFT_PROPOSE && m->batch) buf_append_str(out, rcbuf_str(m->batch));
}

void proven_address(struct ledger_frames *f, u8 *frame, size_t len, u8 to)
{
    if (!has_mac(frame[0])) return;
    signed_text(f, frame[0], f->self,
                str_from(frame + HEAD_BYTES, len - HEAD_BYTES - LEDGER_MAC_BYTES));
    ledger_mac(&f->shared[to], f->self, to, buf_str(&f->scratch), frame + len - LEDGER_MAC_BYTES);
    f->macs++;
}

/* ---- In ---- */

static void get_digest(struct reader *r, struct digest *out)
{
    const u8 *at = reader_take(r, DIGEST_BYTES);
    if (at) mem_copy(out->at, at, DIGEST_BYTES);
}

struct opening { /* a VIEW_CHANGE */
    u8 from;
    bool is_checked; /* it came before, or is ours: its hundreds of signatures are good */
    str fields;
};

static u32 signers(struct ledger_frames *f, const struct opening *o, enum ledger_signed type,
                   str text, struct reader *r)
{
    u32 who = 0;

    if (!o->is_checked) return ledger_signers(&f->config, type, &f->ledger, text, r);
    for (u32 count = reader_u8(r); count && !r->bad; count--) {
        who |= BIT(reader_u8(r) % PBFT_MEMBERS_MAX);
        (void)reader_take(r, LEDGER_SIGNATURE_BYTES);
    }
    return who;
}

static err open_change(struct ledger_frames *f, const struct opening *o, u32 at)
{
    struct pbft_view_change *c = &f->opened[at];
    struct reader r = reader_of(o->fields);

    *c = (struct pbft_view_change){
        .from = o->from, .view = reader_u64(&r), .stable = f->begun, .claims = f->claims[at]};
    if (reader_u8(&r)) {
        const u8 *begin = r.at;
        str statement = reader_str(&r, LEDGER_STATEMENT_BYTES);
        struct ledger_statement s;
        u32 who = signers(f, o, LEDGER_CHECKPOINT, statement, &r);
        u32 wanted = MUTANT(ledger_few_signed_state) ? f->config.f + 1u : ledger_quorum(&f->config);
        if (r.bad || (u32)__builtin_popcount(who) < wanted ||
            ledger_statement_decode(statement, &s))
            return ERR_INVALID;
        c->stable.index = s.index;
        digest_of(statement, &c->stable.hash);
        if (!find_statement(f, &c->stable.hash)) note_mark(f, o->from, &c->stable, statement, NULL);
        if (s.index > f->certified_index) {
            f->certified_index = s.index;
            buf_clear(&f->certified);
            buf_append(&f->certified, begin, (size_t)(r.at - begin));
        }
    }
    u32 count = reader_u16(&r);
    if (count > PBFT_WINDOW_MAX) return ERR_INVALID;
    for (; c->count < count; c->count++) {
        struct pbft_claim *claim = &f->claims[at][c->count];
        const u8 *begin = r.at;
        claim->view = reader_u64(&r);
        claim->index = reader_u64(&r);
        claim->flags = reader_u8(&r);
        get_digest(&r, &claim->hash);
        if (r.bad) return ERR_INVALID;
        str vote = str_from(begin, (size_t)(r.at - begin));
        u32 who = signers(f, o, LEDGER_PREPARE, vote, &r);
        if (!MUTANT(ledger_primary_prepares)) who &= ~BIT(claim->view % f->config.count);
        bool ascends = c->count == 0 || claim[-1].index < claim->index;
        u32 wanted = MUTANT(ledger_few_prepared) ? f->config.f : 2u * f->config.f;
        if (!ascends || (u32)__builtin_popcount(who) < wanted) return ERR_INVALID;
    }
    return reader_end(&r);
}

struct parts {
    u8 kind, from;
    str fields, rest;
};

static err split_frame(struct ledger_frames *f, str frame, struct parts *out)
{
    struct reader r = reader_of(frame);

    *out = (struct parts){.kind = reader_u8(&r)};
    out->from = reader_u8(&r);
    u32 config = reader_u32(&r);
    out->fields = reader_str(&r, reader_u32(&r));
    const u8 *seal = reader_take(&r,
                                 has_mac(out->kind) ? LEDGER_MAC_BYTES : LEDGER_SIGNATURE_BYTES);
    out->rest = reader_str(&r, reader_left(&r));
    if (r.bad || out->from >= f->config.count) return ERR_MALFORMED;
    (void)seal;
    return config != f->config.number ? ERR_STALE : OK;
}

static err check_seal(struct ledger_frames *f, const struct parts *p)
{
    const u8 *seal = p->fields.at + p->fields.len;
    u8 mac[LEDGER_MAC_BYTES];

    signed_text(f, p->kind, p->from, p->fields);
    if (!has_mac(p->kind))
        return ledger_verify(&f->config.members[p->from].sign_key, buf_str(&f->scratch), seal)
                   ? OK
                   : ERR_INVALID;
    ledger_mac(&f->shared[p->from], p->from, f->self, buf_str(&f->scratch), mac);
    return mem_equal(mac, seal, sizeof mac) ? OK : ERR_INVALID;
}

static bool is_known_change(const struct ledger_frames *f, u8 from, str frame)
{
    return f->changes[from].len && str_equal(buf_str(&f->changes[from]), frame);
}

static err open_new_view(struct ledger_frames *f, str frame, const struct parts *p,
                         struct pbft_message *m)
{
    struct reader r = reader_of(p->fields);

    m->view = reader_u64(&r);
    m->count = reader_u8(&r);
    if (m->count > f->config.count) return ERR_INVALID;
    for (u32 i = 0; i < m->count; i++) {
        struct parts change;
        str text = reader_str(&r, reader_u32(&r));
        err e = split_frame(f, text, &change);
        bool is_checked = e == OK && is_known_change(f, change.from, text);
        if (e == OK && !is_checked) e = check_seal(f, &change);
        if (e == OK && change.kind != PBFT_VIEW_CHANGE) e = ERR_INVALID;
        if (e == OK)
            e = open_change(f, &(struct opening){change.from, is_checked, change.fields}, i);
        if (e) return e;
    }
    m->changes = f->opened;
    if (reader_end(&r)) return ERR_MALFORMED;
    buf_clear(&f->offered);
    buf_append_str(&f->offered, frame);
    return OK;
}

void proven_note_entered(struct ledger_frames *f)
{
    buf_clear(&f->new_view);
    buf_append_str(&f->new_view, buf_str(&f->offered));
}

/* The core keeps the newest of each, too. */
static void keep_change(struct ledger_frames *f, u8 from, u64 view, str frame)
{
    if (view < f->change_views[from]) return;
    f->change_views[from] = view;
    buf_clear(&f->changes[from]);
    buf_append_str(&f->changes[from], frame);
}

static err open_vote(struct ledger_frames *f, const struct parts *p, struct pbft_message *m)
{
    struct reader r = reader_of(p->fields);

    m->view = reader_u64(&r);
    m->index = reader_u64(&r);
    m->flags = reader_u8(&r);
    get_digest(&r, &m->hash);
    if (reader_end(&r)) return ERR_MALFORMED;
    if (m->kind == PBFT_PROPOSE) m->batch = f->batch = rcbuf_from(p->rest);
    return OK;
}

static err open_other(const struct parts *p, struct pbft_message *m)
{
    struct reader r = reader_of(p->fields);
    struct ledger_statement s;

    if (m->kind == PBFT_CHECKPOINT) {
        if (ledger_statement_decode(p->fields, &s)) return ERR_MALFORMED;
        m->index = s.index;
        digest_of(p->fields, &m->hash);
        return OK;
    }
    if (m->kind != PBFT_STATE && m->kind != PBFT_ECHO) return ERR_UNSUPPORTED;
    m->view = reader_u64(&r);
    if (m->kind == PBFT_ECHO) {
        m->index = reader_u64(&r);
        m->flags = reader_u8(&r);
        return reader_end(&r);
    }
    m->executed = reader_u64(&r);
    m->stable = reader_u64(&r);
    m->entered = reader_u8(&r);
    return reader_end(&r);
}

/* One PREPARE more than it takes tells nothing new, and its signature costs as much to check as any. */
static bool is_needless(struct ledger_frames *f, const struct parts *p)
{
    struct reader r = reader_of(p->fields);
    u64 view = reader_u64(&r), index = reader_u64(&r);
    const struct proven_slot *s = p->kind == PBFT_PREPARE && !r.bad ? slot_of(f, index) : NULL;

    return s && s->claim.index == index && s->claim.view >= view && s->certificate.len;
}

static err open_frame(struct ledger_frames *f, str frame, bool is_own, struct pbft_message *out)
{
    struct pbft_message m;
    struct parts p;

    rcbuf_unref(f->batch);
    f->batch = NULL;
    err e = split_frame(f, frame, &p);
    bool is_checked = is_own ||
                      (!e && p.kind == PBFT_VIEW_CHANGE && is_known_change(f, p.from, frame));
    if (!e && !is_own && is_needless(f, &p)) return ERR_STALE;
    if (!e && !is_checked) e = check_seal(f, &p);
    if (e) return e;
    m = (struct pbft_message){.kind = p.kind, .from = p.from, .to = f->self};
    const u8 *seal = p.fields.at + p.fields.len;
    switch (p.kind) {
    case PBFT_PROPOSE:
    case PBFT_PREPARE:
    case PBFT_COMMIT: e = open_vote(f, &p, &m); break;
    case PBFT_NEW_VIEW: e = open_new_view(f, frame, &p, &m); break;
    case PBFT_VIEW_CHANGE:
        e = open_change(f, &(struct opening){p.from, is_checked, p.fields}, 0);
        if (e) break;
        m.changes = f->opened;
        m.count = 1;
        m.view = f->opened[0].view;
        keep_change(f, p.from, m.view, frame);
        break;
    default: e = open_other(&p, &m); break;
    }
    if (e) return e;
    if (p.kind == PBFT_PREPARE) note_prepare(f, &m, seal);
    if (p.kind == PBFT_CHECKPOINT)
        note_mark(f, p.from, &(struct pbft_mark){m.index, m.hash}, p.fields, seal);
    *out = m;
    return OK;
}

err proven_open(struct ledger_frames *f, str frame, struct pbft_message *out)
{
    return open_frame(f, frame, false, out);
}

err proven_open_own(struct ledger_frames *f, str frame, struct pbft_message *out)
{
    return open_frame(f, frame, true, out);
}
