/* What clients ask of a member that is no command on keys: proofs, who the members are, and requests that somebody else has signed. */
#include "server/engine/ledger/ledgers_internal.h"

#include "model/kv/redis/growth.h"
#include "model/ledger/signed_request.h"
#include "wire/resp/resp.h"

#ifdef QUORATE_LIAR
void liar_reply(str *replies);
#else
#define liar_reply(replies) (void)0
#endif

/* An agent's call may reach a member after the request has run there, so the member keeps recent
 * replies. Long ones share a budget, and are dropped when no agent can still be waiting. */
#define RECENT_SHORT_BYTES    (64 * KIB)
#define RECENT_LONG_BYTES_MAX (2 * LEDGER_REPLIES_MAX)
#define RECENT_LONG_TIME      (20 * NANOS_SEC)

static bool open_words(const struct rcbuf *entry, struct entry_command *out)
{
    struct entry e;

    if (!entry || entry_decode(rcbuf_str(entry), &e) || e.op != ENTRY_COMMAND) return false;
    struct reader r = reader_of(e.body);
    return entry_decode_command(&r, out) == OK;
}

enum ask_kind ask_kind_of(const struct rcbuf *entry)
{
    static const struct {
        const char *name;
        u32 argc;
        enum ask_kind kind;
    } kinds[] = {
        {"call", 3, ASK_CALL},       {"approve", 4, ASK_RUN}, {"status", 2, ASK_STATUS},
        {"members", 2, ASK_MEMBERS}, {"next", 4, ASK_NEXT},   {"proposed", 3, ASK_PROPOSED},
        {"free", 3, ASK_FREE},
    };
    struct entry_command words;
    enum ask_kind kind = ASK_RUN;

    if (!open_words(entry, &words)) return kind;
    if (str_is_word(words.argv[0], "q.proof")) kind = ASK_PROOF;
    if (str_is_word(words.argv[0], "q.ledger")) {
        kind = ASK_NOTHING;
        for (u32 i = 0; i < ARRAY_LEN(kinds); i++)
            if (words.argc == kinds[i].argc && str_is_word(words.argv[1], kinds[i].name))
                kind = kinds[i].kind;
    }
    entry_command_done(&words);
    return kind;
}

static bool may_grow(str entry)
{
    struct entry e;

    return !entry_decode(entry, &e) && kv_entry_growth(&e) != GROWTH_FREES;
}

/* A member with a full disk is replaced by Q.LEDGER APPROVE. */
bool ask_adds_data(const struct rcbuf *entry)
{
    struct entry_command words;
    bool is_about_ledger = false;

    if (open_words(entry, &words)) {
        is_about_ledger = str_is_word(words.argv[0], "q.ledger") ||
                          str_is_word(words.argv[0], "q.proof");
        entry_command_done(&words);
    }
    return !is_about_ledger && may_grow(rcbuf_str(entry));
}

static void reply_text(struct ledgers *l, struct asked *a, const struct buf *text)
{
    ledgers_answer_one(l, a, &(struct gateway_reply){.bytes = buf_str(text)});
}

static void refuse(struct ledgers *l, struct asked *a, const char *why)
{
    struct buf out = {0};
    struct resp_writer w = {&out, 2};

    resp_error(&w, why);
    reply_text(l, a, &out);
    buf_done(&out);
}

static void reply_bulk(struct ledgers *l, struct asked *a, str bytes)
{
    struct buf out = {0};
    struct resp_writer w = {&out, 2};

    resp_bulk(&w, bytes);
    reply_text(l, a, &out);
    buf_done(&out);
}

/* ---- Requests of other writers ---- */

const struct buf *ask_find_recent(struct ledgers *l, const struct digest *hash)
{
    for (u32 i = 0; i < RECENT_MAX; i++)
        if (digest_equal(&l->recent[i].hash, hash)) return &l->recent[i].replies;
    return NULL;
}

static void drop_if_long(struct ledgers *l, struct recent *r)
{
    if (r->replies.len <= RECENT_SHORT_BYTES) return;
    l->recent_long_bytes -= r->replies.len;
    buf_done(&r->replies);
    *r = (struct recent){0};
}

void ask_expire_recent(struct ledgers *l, nanos now)
{
    for (u32 i = 0; i < RECENT_MAX && l->recent_long_bytes; i++) { /* oldest first */
        struct recent *r = &l->recent[(l->recent_at + i) % RECENT_MAX];
        if (l->recent_long_bytes > RECENT_LONG_BYTES_MAX || now >= r->noted_at + RECENT_LONG_TIME)
            drop_if_long(l, r);
    }
}

void ask_note_recent(struct ledgers *l, const struct digest *hash, str replies)
{
    if (!replies.len) return; /* it was run before */
    struct recent *r = &l->recent[l->recent_at++ % RECENT_MAX];
    drop_if_long(l, r);
    r->hash = *hash;
    r->noted_at = ledgers_self(l)->now;
    buf_clear(&r->replies);
    buf_append_str(&r->replies, replies);
    if (replies.len <= RECENT_SHORT_BYTES) return;
    l->recent_long_bytes += replies.len;
    ask_expire_recent(l, r->noted_at);
}

void ask_sign_reply(struct ledgers *l, const struct digest *hash, str replies, struct buf *out)
{
    struct buf fields = {0}, text = {0};
    u8 signature[LEDGER_SIGNATURE_BYTES];

    liar_reply(&replies);
    buf_append_str(&fields, digest_str(hash));
    buf_append_str(&fields, replies);
    ledger_signed_bytes(LEDGER_REPLY, &l->frames->ledger, l->frames->config.number,
                        ledgers_self(l)->config.self, buf_str(&fields), &text);
    ledger_sign(&l->keys, buf_str(&text), signature);
    l->frames->signatures++;
    buf_append_str(out, replies);
    buf_append(out, signature, sizeof signature);
    buf_done(&fields);
    buf_done(&text);
}

void ask_tell_signed(struct ledgers *l, struct asked *a, str replies)
{
    struct buf out = {0};

    ask_sign_reply(l, &a->hash, replies, &out);
    reply_bulk(l, a, buf_str(&out));
    buf_done(&out);
}

/* True: the reply has OK or the refusal for each command, as after a breach of the user's rules. The
 * agent then signs the allowed commands again. A request that is under way is not refused. */
static bool refuse_for_space(struct ledgers *l, struct asked *a, str entries)
{
    if (!ledgers_lack_space(l) || ledgers_text(l, &a->hash)) return false;
    struct outcome refusal = replica_set_outcome(&l->set, OUTCOME_DISK_FULL, 0);
    struct buf why = {0}, verdicts = {0}, out = {0};
    struct resp_writer w = {&verdicts, 2};
    bool is_refused = false;
    u32 count = 0;

    outcome_say(&refusal, &why);
    for (struct reader r = reader_of(entries); reader_left(&r) && !r.bad; count++) {
        if (may_grow(reader_str(&r, reader_u32(&r)))) {
            resp_errorf(&w, "%.*s", STR_ARG(buf_str(&why)));
            is_refused = true;
        } else {
            resp_simple(&w, "OK");
        }
    }
    if (is_refused) {
        resp_array(&(struct resp_writer){&out, 2}, count);
        buf_append_str(&out, buf_str(&verdicts));
        reply_text(l, a, &out);
    }
    buf_done(&why);
    buf_done(&verdicts);
    buf_done(&out);
    return is_refused;
}

bool ask_begin_call(struct ledgers *l, struct asked *a)
{
    struct entry_command words;
    struct ledger_request r = {0};
    bool waits = false;

    bool ok = open_words(a->entry, &words);
    assert(ok);
    struct rcbuf *bytes = rcbuf_from(words.argv[2]);
    entry_command_done(&words);
    digest_of(rcbuf_str(bytes), &a->hash);
    const struct buf *ran = ask_find_recent(l, &a->hash);
    bool is_good = ledger_request_decode(rcbuf_str(bytes), &r) == OK &&
                   ledger_request_is_authentic(rcbuf_str(bytes), &r, &l->frames->ledger,
                                               &l->frames->config);
    if (!is_good) {
        refuse(l, a, "ERR the request is malformed, or its signature is invalid for this ledger");
    } else if (ran) {
        ask_tell_signed(l, a, buf_str(ran));
    } else if (ledger_has_run(ledgers_machine(l), &r.writer, r.number)) {
        refuse(l, a, "UNKNOWN the request has run, but this node no longer has its reply");
    } else if (!refuse_for_space(l, a, r.entries)) {
        a->number = r.number;
        waits = true;
        ledgers_on_request(l, rcbuf_str(bytes), false);
    }
    rcbuf_unref(bytes);
    return waits;
}

/* ---- Members and proofs ---- */

/* In the replica, where the proof is taken from. */
static bool is_signed(struct ledgers *l, u64 index)
{
    struct ledger_statement s;
    str row;

    return ledger_find_row(ledgers_machine(l), LEDGER_ROW_STABLE, STR(""), &row) &&
           row.len > LEDGER_STATEMENT_BYTES &&
           ledger_statement_decode(str_from(row.at, LEDGER_STATEMENT_BYTES), &s) == OK &&
           s.index >= index;
}

bool ask_is_sound(const struct rcbuf *entry)
{
    struct entry_command words;
    struct ledger_question question;

    if (!open_words(entry, &words)) return true;
    bool ok = !str_is_word(words.argv[0], "q.proof") || ledger_read_question(&words, &question);
    entry_command_done(&words);
    return ok;
}

static bool tell_proof(struct ledgers *l, struct asked *a)
{
    struct entry_command words;
    struct buf proof = {0};

    if (!is_signed(l, a->behind)) return false;
    bool ok = open_words(a->entry, &words);
    assert(ok);
    ledger_answer_proof(ledgers_machine(l), &words, &proof);
    reply_text(l, a, &proof);
    entry_command_done(&words);
    buf_done(&proof);
    return true;
}

static void tell_members(struct ledgers *l, struct asked *a)
{
    struct buf out = {0};

    ledger_tell_members(ledgers_machine(l), &out);
    reply_bulk(l, a, buf_str(&out));
    buf_done(&out);
}

static void tell_next(struct ledgers *l, struct asked *a)
{
    struct entry_command words;
    struct buf next = {0};
    i64 out = 0, in = 0;

    bool ok = open_words(a->entry, &words);
    assert(ok);
    ok = str_to_i64(words.argv[2], &out) && str_to_i64(words.argv[3], &in);
    const char *problem = ok && out > 0 && in > 0 && out <= UINT32_MAX && in <= UINT32_MAX
                              ? members_put_next(l, (node_id)out, (node_id)in, &next)
                              : "ERR the arguments are not node numbers";
    entry_command_done(&words);
    if (problem)
        refuse(l, a, problem);
    else
        reply_bulk(l, a, buf_str(&next));
    buf_done(&next);
}

static void tell_proposed(struct ledgers *l, struct asked *a)
{
    struct entry_command words;
    struct buf config = {0};

    bool ok = open_words(a->entry, &words);
    assert(ok);
    if (members_put_proposed(l, words.argv[2], &config))
        reply_bulk(l, a, buf_str(&config));
    else
        refuse(l, a, "ERR no member has proposed that change; Q.LEDGER STATUS lists the proposals");
    entry_command_done(&words);
    buf_done(&config);
}

/* From which number on may a writer go on who does not know what he has asked for? */
static void tell_free(struct ledgers *l, struct asked *a)
{
    struct entry_command words;
    struct buf out = {0};
    struct resp_writer w = {&out, 2};
    struct digest writer = {0};

    bool ok = open_words(a->entry, &words);
    assert(ok);
    mem_copy(writer.at, words.argv[2].at, size_min(words.argv[2].len, DIGEST_BYTES));
    entry_command_done(&words);
    resp_integer(&w, (i64)ledger_free_number(ledgers_machine(l), &writer));
    reply_text(l, a, &out);
    buf_done(&out);
}

static void tell_status(struct ledgers *l, struct asked *a)
{
    struct buf out = {0};

    members_put_status(l, &out);
    reply_text(l, a, &out);
    buf_done(&out);
}

/* What a replica answers that takes part in nothing, too. */
bool ask_is_about_members(enum ask_kind kind) { return kind >= ASK_MEMBERS && kind != ASK_PROOF; }

bool ask_try(struct ledgers *l, struct asked *a)
{
    switch (a->kind) {
    case ASK_PROOF: return tell_proof(l, a);
    case ASK_MEMBERS: tell_members(l, a); return true;
    case ASK_STATUS: tell_status(l, a); return true;
    case ASK_NEXT: tell_next(l, a); return true;
    case ASK_PROPOSED: tell_proposed(l, a); return true;
    case ASK_FREE: tell_free(l, a); return true;
    default:
        refuse(l, a,
               "ERR Q.LEDGER MEMBERS, STATUS, CALL request, NEXT leaves comes, PROPOSED hash or "
               "APPROVE config signature");
        return true;
    }
}
