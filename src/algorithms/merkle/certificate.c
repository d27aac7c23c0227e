#include "algorithms/merkle/certificate.h"

#include <sodium.h>

enum { CONFIG_FORMAT = 1, CONFIG_WITH_HISTORY = 2, CONFIG_WITH_CONTRACTS = 3 };

static void read_digest(struct reader *r, struct digest *out)
{
    const u8 *at = reader_take(r, DIGEST_BYTES);
    if (at) mem_copy(out->at, at, DIGEST_BYTES);
}

void ledger_library_encode(const struct ledger_library *library, struct buf *out)
{
    assert(library->name.len <= LEDGER_LIBRARY_NAME);
    buf_append_u8(out, (u8)library->name.len);
    buf_append_str(out, library->name);
    buf_append_str(out, digest_str(&library->code));
}

bool ledger_library_next(struct reader *libraries, struct ledger_library *out)
{
    if (!reader_left(libraries)) return false;
    out->name = reader_str(libraries, reader_u8(libraries));
    read_digest(libraries, &out->code);
    return !libraries->bad;
}

bool ledger_library_find(const struct ledger_config *c, str name, struct ledger_library *out)
{
    struct ledger_library library;

    for (struct reader r = reader_of(c->libraries); ledger_library_next(&r, &library);) {
        if (!str_equal(library.name, name)) continue;
        *out = library;
        return true;
    }
    return false;
}

bool ledger_library_name_is_good(str name)
{
    for (size_t i = 0; i < name.len; i++) {
        u8 c = name.at[i], letter = c | 0x20;
        if (!(letter >= 'a' && letter <= 'z') && !(c >= '0' && c <= '9') && c != '_') return false;
    }
    return name.len && name.len <= LEDGER_LIBRARY_NAME;
}

static bool libraries_are_good(const struct ledger_config *c)
{
    struct reader r = reader_of(c->libraries);
    struct ledger_library library, first;

    for (u32 count = 1; ledger_library_next(&r, &library); count++)
        if (count > LEDGER_LIBRARIES_MAX || !ledger_library_name_is_good(library.name) ||
            !ledger_library_find(c, library.name, &first) || first.name.at != library.name.at)
            return false;
    return !r.bad;
}

void ledger_config_encode(const struct ledger_config *c, struct buf *out)
{
    u8 format = c->contracts_only ? CONFIG_WITH_CONTRACTS
                : c->history_s    ? CONFIG_WITH_HISTORY
                                  : CONFIG_FORMAT;

    buf_append_u8(out, format);
    buf_append_u32(out, c->number);
    buf_append_str(out, digest_str(&c->previous));
    buf_append_u8(out, c->f);
    buf_append_u32(out, c->order_within_ms);
    buf_append_u32(out, c->rules);
    buf_append_u8(out, (u8)c->count);
    for (u32 i = 0; i < c->count; i++) {
        const struct ledger_member *m = &c->members[i];
        assert(m->address.len <= LEDGER_ADDRESS_MAX);
        buf_append_u32(out, m->node);
        buf_append_str(out, digest_str(&m->sign_key));
        buf_append_str(out, digest_str(&m->exchange_key));
        buf_append_u8(out, (u8)m->address.len);
        buf_append_str(out, m->address);
    }
    assert(c->writers.len == c->writer_count * LEDGER_WRITER_BYTES);
    buf_append_u16(out, (u16)c->writer_count);
    buf_append_str(out, c->writers);
    if (format >= CONFIG_WITH_HISTORY) buf_append_u32(out, c->history_s);
    if (c->contracts_only) buf_append_str(out, c->libraries);
}

/* One key at two places would be counted twice. */
static bool is_new(const struct ledger_config *c, const struct ledger_member *m)
{
    for (u32 i = 0; i < c->count; i++)
        if (c->members[i].node == m->node || digest_equal(&c->members[i].sign_key, &m->sign_key))
            return false;
    return m->node != 0;
}

err ledger_config_decode(str bytes, struct ledger_config *out)
{
    struct reader r = reader_of(bytes);
    struct ledger_config c = {0};

    u8 format = reader_u8(&r);
    if (r.bad) return ERR_MALFORMED;
    if (format < CONFIG_FORMAT || format > CONFIG_WITH_CONTRACTS) return ERR_UNSUPPORTED;
    c.number = reader_u32(&r);
    read_digest(&r, &c.previous);
    c.f = reader_u8(&r);
    c.order_within_ms = reader_u32(&r);
    c.rules = reader_u32(&r);
    u32 count = reader_u8(&r);
    if (c.f < 1 || c.f > LEDGER_F_MAX || count != 3u * c.f + 1) return ERR_MALFORMED;
    for (; c.count < count; c.count++) {
        struct ledger_member m = {.node = reader_u32(&r)};
        read_digest(&r, &m.sign_key);
        read_digest(&r, &m.exchange_key);
        m.address = reader_str(&r, reader_u8(&r));
        if (r.bad || !is_new(&c, &m)) return ERR_MALFORMED;
        c.members[c.count] = m;
    }
    c.writer_count = reader_u16(&r);
    c.writers = reader_str(&r, (size_t)c.writer_count * LEDGER_WRITER_BYTES);
    if (format >= CONFIG_WITH_HISTORY) c.history_s = reader_u32(&r);
    c.contracts_only = format == CONFIG_WITH_CONTRACTS;
    if (c.contracts_only) c.libraries = reader_str(&r, reader_left(&r));
    if (c.contracts_only && !libraries_are_good(&c)) return ERR_MALFORMED;
    if (reader_end(&r) || (format == CONFIG_WITH_HISTORY && !c.history_s)) return ERR_MALFORMED;
    *out = c;
    return OK;
}

static bool is_named(const struct ledger_config *c, u32 count, str key)
{
    for (u32 i = 0; i < count; i++)
        if (str_equal(ledger_writer(c, i), key)) return true;
    return false;
}

bool ledger_may_write(const struct ledger_config *c, const struct digest *key)
{
    return !c->writer_count || is_named(c, c->writer_count, digest_str(key));
}

bool ledger_writers_are_good(const struct ledger_config *c)
{
    if (c->writer_count > LEDGER_WRITERS_MAX) return false;
    for (u32 i = 0; i < c->writer_count; i++)
        if (c->writers.at[i * LEDGER_WRITER_BYTES + DIGEST_BYTES] != LEDGER_MAY_WRITE ||
            is_named(c, i, ledger_writer(c, i)))
            return false;
    return true;
}

void ledger_statement_encode(const struct ledger_statement *s, struct buf *out)
{
    buf_append_u64(out, s->index);
    buf_append_u64(out, s->time_us);
    buf_append_str(out, digest_str(&s->history));
    buf_append_str(out, digest_str(&s->state));
    buf_append_str(out, digest_str(&s->config));
}

err ledger_statement_decode(str bytes, struct ledger_statement *out)
{
    struct reader r = reader_of(bytes);
    struct ledger_statement s;

    s.index = reader_u64(&r);
    s.time_us = reader_u64(&r);
    read_digest(&r, &s.history);
    read_digest(&r, &s.state);
    read_digest(&r, &s.config);
    if (reader_end(&r)) return ERR_MALFORMED;
    *out = s;
    return OK;
}

void ledger_signed_bytes(enum ledger_signed type, const struct digest *ledger, u32 config,
                         node_id sender, str fields, struct buf *out)
{
    buf_append_text(out, "quorate-ledger-1");
    buf_append_u8(out, (u8)type);
    buf_append_str(out, digest_str(ledger));
    buf_append_u32(out, config);
    buf_append_u32(out, sender);
    buf_append_str(out, fields);
}

bool ledger_is_signed(const struct ledger_config *c, u32 place, enum ledger_signed type,
                      const struct digest *ledger, str fields, const u8 *signature)
{
    struct buf text = {0};

    if (place >= c->count) return false;
    const struct ledger_member *m = &c->members[place];
    ledger_signed_bytes(type, ledger, c->number, m->node, fields, &text);
    bool ok = crypto_sign_verify_detached(signature, buf_bytes(&text), text.len, m->sign_key.at) ==
              0;
    buf_done(&text);
    return ok;
}

u32 ledger_signers(const struct ledger_config *c, enum ledger_signed type,
                   const struct digest *ledger, str fields, struct reader *certificate)
{
    u32 count = reader_u8(certificate), who = 0, next = 0;

    for (u32 i = 0; i < count; i++) {
        u32 place = reader_u8(certificate);
        const u8 *signature = reader_take(certificate, LEDGER_SIGNATURE_BYTES);
        if (!signature || place < next) return 0;
        if (!ledger_is_signed(c, place, type, ledger, fields, signature)) return 0;
        who |= BIT(place);
        next = place + 1;
    }
    return who;
}
