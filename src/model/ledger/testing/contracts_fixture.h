/* For tests: a replica of a ledger with contracts=only, and the approvals of its members. */
#pragma once

#include "model/ledger/testing/signed_fixture.h"

#define BANK                                                                                       \
    "#!lua name=bank\n"                                                                            \
    "redis.register_function('who', function(k, a, caller) return caller end)\n"                   \
    "redis.register_function('fail', function(k)\n"                                                \
    "  redis.call('set', k[1], 1) redis.call('publish', 'c', 'm') return {err = 'NO way'} end)\n"  \
    "redis.register_function('unless', function(k)\n"                                              \
    "  if redis.pcall('get', 'frozen') ~= 'yes' then redis.call('set', k[1], 1) end end)\n"        \
    "redis.register_function('move', function(k)\n"                                                \
    "  redis.pcall('decr', k[1]) return redis.call('incr', k[2]) end)"

struct contracts {
    struct fixture f;
    struct signers s;     /* of the config in force */
    struct buf next;      /* the proposed config */
    struct buf libraries; /* its list */
};

static inline void contracts_begin(struct contracts *c)
{
    struct buf row = {0};

    *c = (struct contracts){0};
    setup(&c->f);
    c->f.rules = PBFT_RULES_2 | PBFT_RULES_3;
    signers_init(&c->s, 1);
    c->s.config.rules = LEDGER_RULES;
    c->s.config.contracts_only = true;
    signers_hash(&c->s);
    c->s.ledger = c->s.hash;
    buf_append_u32(&row, (u32)c->s.bytes.len);
    buf_append_str(&row, buf_str(&c->s.bytes));
    signers_sign(&c->s, LEDGER_APPROVE, digest_str(&c->s.hash), 4, false, &row);
    keep_row(&c->f, LEDGER_ROW_CONFIG, STR("\0\0\0\0"), buf_str(&row));
    buf_done(&row);
}

static inline void contracts_end(struct contracts *c)
{
    buf_done(&c->s.bytes);
    buf_done(&c->next);
    buf_done(&c->libraries);
    teardown(&c->f);
}

/* The next config approves this one library, or none if `name` is empty. */
static inline void contracts_propose(struct contracts *c, str name, str code, bool contracts_only)
{
    struct ledger_library library = {.name = name};
    struct ledger_config next = c->s.config;

    digest_of(code, &library.code);
    buf_clear(&c->libraries);
    if (name.len) ledger_library_encode(&library, &c->libraries);
    next.number++;
    next.previous = c->s.hash;
    next.contracts_only = contracts_only;
    next.libraries = buf_str(&c->libraries);
    buf_clear(&c->next);
    ledger_config_encode(&next, &c->next);
}

static inline void contracts_sign(struct contracts *c, u32 place, u8 out[LEDGER_SIGNATURE_BYTES])
{
    struct buf text = {0};
    struct digest hash;

    digest_of(buf_str(&c->next), &hash);
    ledger_signed_bytes(LEDGER_APPROVE, &c->s.ledger, c->s.config.number,
                        c->s.config.members[place].node, digest_str(&hash), &text);
    crypto_sign_detached(out, NULL, buf_bytes(&text), text.len, c->s.secret[place]);
    buf_done(&text);
}

static inline str contracts_submit(struct contracts *c, str config, const u8 *signature)
{
    const str words[] = {STR("q.ledger"), STR("approve"), config,
                         str_from(signature, LEDGER_SIGNATURE_BYTES)};

    return run_command(&c->f, ++c->f.number, words, 4);
}

/* The first `count` members approve the proposal. True: that decided it, and it is in force. */
static inline bool contracts_approve(struct contracts *c, u32 count)
{
    u8 signature[LEDGER_SIGNATURE_BYTES];

    for (u32 place = 0; place < count; place++) {
        contracts_sign(c, place, signature);
        (void)contracts_submit(c, buf_str(&c->next), signature);
    }
    if (!ledger_has_next(c->f.machine)) return false;
    run_batch(&c->f, NULL, 0, PBFT_MARKED | PBFT_CONFIG | c->f.rules);
    c->s.config.number++;
    digest_of(buf_str(&c->next), &c->s.hash);
    return true;
}

static inline str contracts_load(struct contracts *c, str code)
{
    const str words[] = {STR("function"), STR("load"), STR("replace"), code};

    return run_command(&c->f, ++c->f.number, words, 4);
}

static inline void contracts_begin_bank(struct contracts *c)
{
    contracts_begin(c);
    contracts_propose(c, STR("bank"), STR(BANK), true);
    CHECK(contracts_approve(c, 3));
    CHECK(str_equal(contracts_load(c, STR(BANK)), STR("$4\r\nbank\r\n")));
}

static inline bool contracts_says(struct contracts *c, const char *line, const char *start)
{
    return str_begins(run_words(&c->f, line), str_of(start));
}
