/* docs/formats/entry.md in code. */
#include "replica/machine/entry.h"

#include "base/assert.h"
#include "base/bytes.h"

enum entry_offsets {
    AT_FMT = 0,
    AT_APPLY_VER = 1,
    AT_OP = 2,
    AT_FLAGS = 3,
    AT_LEN = 4,
    AT_HLC = 8,
    AT_SEED = 16,
    AT_SESSION = 24,
    AT_SEQ = 40,
    AT_FIRST_HLC = 48,
    AT_ACKED_BACK = 56,
    AT_AFTER_BACK = 60,
};

/* acked and after travel as distances behind seq. */
static void put_order(u8 *at, u64 seq, u64 acked, u64 after)
{
    assert(acked <= seq);
    assert(after < seq || after == 0);
    assert(seq - acked <= UINT32_MAX);
    put_u32(at + AT_ACKED_BACK, (u32)(seq - acked));
    put_u32(at + AT_AFTER_BACK, after ? (u32)(seq - after) : 0);
}

void entry_encode_header(const struct entry *e, struct buf *out)
{
    assert(e->body.len <= UINT32_MAX);
    u8 *at = buf_reserve(out, ENTRY_HEADER_BYTES);

    at[AT_FMT] = ENTRY_FMT;
    at[AT_APPLY_VER] = e->apply_ver;
    at[AT_OP] = e->op;
    at[AT_FLAGS] = e->flags;
    put_u32(at + AT_LEN, (u32)e->body.len);
    put_u64(at + AT_HLC, e->hlc);
    put_u64(at + AT_SEED, e->seed);
    memcpy(at + AT_SESSION, e->session.bytes, sizeof e->session.bytes);
    put_u64(at + AT_SEQ, e->seq);
    put_u64(at + AT_FIRST_HLC, e->first_hlc);
    put_order(at, e->seq, e->acked, e->after);
    buf_extend(out, ENTRY_HEADER_BYTES);
}

struct rcbuf *entry_make(const struct entry *e)
{
    struct rcbuf *made = rcbuf_new(ENTRY_HEADER_BYTES + e->body.len);
    struct buf out = {.data = made->data, .cap = made->len, .limit = made->len};

    entry_encode_header(e, &out);
    buf_append_str(&out, e->body);
    assert(out.data == made->data);
    return made;
}

u32 entry_op_level(u8 op)
{
    static const u8 levels[] = {
        [ENTRY_COMMAND] = 1, [ENTRY_EXEC] = 1,     [ENTRY_SESSION_OPEN] = 1, [ENTRY_SESSION_CLOSE] = 1,
        [ENTRY_TICK] = 1,    [ENTRY_SPLIT] = 1,    [ENTRY_FREEZE] = 1,       [ENTRY_UNFREEZE] = 1,
        [ENTRY_MERGE] = 1,   [ENTRY_MERGE_CANCEL] = 1, [ENTRY_SPAN] = 1,
        [ENTRY_GO_ON] = 2,   [ENTRY_END] = 2,
        [ENTRY_EVICT] = 2,
        [ENTRY_PREPARE] = 2, [ENTRY_DECIDE] = 2,   [ENTRY_RESOLVE] = 2,      [ENTRY_RECOVER] = 2,
        [ENTRY_PREVENT] = 2, [ENTRY_HISTORY] = 2,
    };
    return op < sizeof levels ? levels[op] : 0;
}

err entry_decode(str bytes, struct entry *out)
{
    const u8 *at = bytes.at;

    if (bytes.len < ENTRY_HEADER_BYTES) return ERR_MALFORMED;
    if (at[AT_FMT] != ENTRY_FMT) return ERR_UNSUPPORTED;
    if (get_u32(at + AT_LEN) != bytes.len - ENTRY_HEADER_BYTES) return ERR_MALFORMED;
    if (!entry_op_level(at[AT_OP])) return ERR_UNSUPPORTED;
    out->apply_ver = at[AT_APPLY_VER];
    out->op = at[AT_OP];
    out->flags = at[AT_FLAGS];
    out->hlc = get_u64(at + AT_HLC);
    out->seed = get_u64(at + AT_SEED);
    memcpy(out->session.bytes, at + AT_SESSION, sizeof out->session.bytes);
    out->seq = get_u64(at + AT_SEQ);
    out->first_hlc = get_u64(at + AT_FIRST_HLC);
    u64 acked_back = get_u32(at + AT_ACKED_BACK), after_back = get_u32(at + AT_AFTER_BACK);
    if (acked_back > out->seq || after_back > out->seq) return ERR_MALFORMED;
    out->acked = out->seq - acked_back;
    out->after = after_back ? out->seq - after_back : 0;
    out->body = str_from(at + ENTRY_HEADER_BYTES, bytes.len - ENTRY_HEADER_BYTES);
    out->term = 0;
    return OK;
}

str entry_command_in(u8 op, str body)
{
    if (op == ENTRY_SESSION_OPEN && body.len > SESSION_TTL_BYTES)
        return str_from(body.at + SESSION_TTL_BYTES, body.len - SESSION_TTL_BYTES);
    return op == ENTRY_COMMAND ? body : (str){0};
}

u8 entry_op(str bytes) { return bytes.len > AT_OP ? bytes.at[AT_OP] : 0; }

u8 entry_apply_ver(const u8 *bytes) { return bytes[AT_APPLY_VER]; }

void entry_raise_apply_ver(u8 *bytes, u8 apply_ver)
{
    if (bytes[AT_APPLY_VER] < apply_ver) bytes[AT_APPLY_VER] = apply_ver;
}

void entry_stamp(u8 *bytes, size_t len, u64 hlc, u64 seed)
{
    assert(len >= ENTRY_HEADER_BYTES);
    put_u64(bytes + AT_HLC, hlc);
    put_u64(bytes + AT_SEED, seed);
}

void entry_set_flag(u8 *bytes, u8 flag, bool on)
{
    bytes[AT_FLAGS] = (u8)((bytes[AT_FLAGS] & ~flag) | (on ? flag : 0));
}

u64 entry_first(const u8 *bytes) { return get_u64(bytes + AT_FIRST_HLC); }

void entry_set_first(u8 *bytes, u64 first_hlc) { put_u64(bytes + AT_FIRST_HLC, first_hlc); }

void entry_put_ahead(u64 ahead_us, struct buf *body)
{
    buf_append_u32(body, 0); /* no keys */
    buf_append_u64(body, ahead_us);
}

bool entry_tells_ahead(str body, u64 *ahead_us)
{
    if (body.len != 12 || get_u32(body.at)) return false;
    *ahead_us = get_u64(body.at + 4);
    return true;
}

void entry_set_session(u8 *bytes, const struct session_id *session, u64 seq, u64 first_hlc, u64 acked,
                       u64 after)
{
    memcpy(bytes + AT_SESSION, session->bytes, sizeof session->bytes);
    put_u64(bytes + AT_SEQ, seq);
    put_u64(bytes + AT_FIRST_HLC, first_hlc);
    put_order(bytes, seq, acked, after);
}

void entry_encode_command(u8 db, const str *args, u32 argc, struct buf *out)
{
    size_t bytes = 5;

    for (u32 i = 0; i < argc; i++) {
        assert(args[i].len <= UINT32_MAX);
        bytes += 4 + args[i].len;
    }
    u8 *at = buf_reserve(out, bytes);
    at[0] = db;
    put_u32(at + 1, argc);
    at += 5;
    for (u32 i = 0; i < argc; i++) {
        put_u32(at, (u32)args[i].len);
        mem_copy(at + 4, args[i].at, args[i].len);
        at += 4 + args[i].len;
    }
    buf_extend(out, bytes);
}

void entry_add_rights(struct buf *out, size_t at, str rights)
{
    buf_bytes(out)[at] |= ENTRY_HAS_RIGHTS;
    buf_append_u32(out, (u32)rights.len);
    buf_append_str(out, rights);
}

err entry_decode_command(struct reader *r, struct entry_command *out)
{
    u8 db = reader_u8(r);

    out->db = db & (ENTRY_HAS_RIGHTS - 1);
    out->rights = (str){0};
    out->argc = reader_u32(r);
    out->argv = out->inline_argv;
    /* Every argument takes four bytes at least: a false count cannot ask for more memory than that. */
    if (r->bad || out->argc == 0 || out->argc > reader_left(r) / 4) return ERR_MALFORMED;
    if (out->argc > ENTRY_ARGS_INLINE) out->argv = mem_zalloc_array(out->argc, sizeof *out->argv);
    /* With locals, the stores to argv cannot alias the reader, which then stays in registers. */
    struct reader rest = *r;
    str *argv = out->argv;
    for (u32 i = 0, argc = out->argc; i < argc; i++) argv[i] = reader_str(&rest, reader_u32(&rest));
    *r = rest;
    if (UNLIKELY(db & ENTRY_HAS_RIGHTS)) out->rights = reader_str(r, reader_u32(r));
    if (!r->bad) return OK;
    entry_command_done(out);
    return ERR_MALFORMED;
}

void entry_command_done(struct entry_command *c)
{
    if (c->argv != c->inline_argv) mem_free(c->argv);
    c->argv = c->inline_argv;
    c->argc = 0;
}
