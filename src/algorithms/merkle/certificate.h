/* What the members of a ledger sign, and who they are: docs/formats/ledger.md. A certificate is worth what the config is by which it is
 * counted, so both are read and judged here. Pure: checking a signature needs no key of ours. */
#pragma once

#include "base/buf.h"
#include "base/err.h"
#include "algorithms/merkle/digest.h"

#define LEDGER_F_MAX           4
#define LEDGER_MEMBERS_MAX     (3 * LEDGER_F_MAX + 1)
#define LEDGER_ADDRESS_MAX     255
#define LEDGER_SIGNATURE_BYTES 64
#define LEDGER_STATEMENT_BYTES 112
#define LEDGER_WRITERS_MAX     256
#define LEDGER_LIBRARIES_MAX   32
#define LEDGER_LIBRARY_NAME    64  /* bytes at most */
#define LEDGER_RULES           2   /* of commands, the newest: a row names the one before it */
#define LEDGER_HEADER_BYTES    112 /* index:u64 | time:u64 | previous:32 | batch:32 | effects:32 */

enum ledger_signed { /* the type of a frame that is signed */
                     LEDGER_REQUEST = 80,
                     LEDGER_REPLY = 81,
                     LEDGER_PROPOSE = 82,
                     LEDGER_PREPARE = 83,
                     LEDGER_CHECKPOINT = 85,
                     LEDGER_VIEW_CHANGE = 86,
                     LEDGER_NEW_VIEW = 87,
                     LEDGER_APPROVE = 91,
};

struct ledger_member {
    node_id node;
    struct digest sign_key, exchange_key; /* Ed25519, X25519: public */
    str address;                          /* borrowed */
};

struct ledger_config { /* borrows the bytes that it was read from */
    u32 number;
    struct digest previous; /* the hash of the one before; of the first: none */
    u8 f;
    u32 order_within_ms, rules;
    u32 count; /* 3f + 1 */
    struct ledger_member members[LEDGER_MEMBERS_MAX];
    u32 writer_count; /* 0: whoever signs may write */
    u32 history_s;    /* so much of the past is kept; 0: all */
    str writers;      /* LEDGER_WRITER_BYTES each: key:32 | rights:u8 = 1 */
    bool contracts_only;
    str libraries; /* approved with contracts_only: a list of struct ledger_library, encoded */
};

struct ledger_library {
    str name;           /* borrowed */
    struct digest code; /* the hash of the source */
};
bool ledger_library_name_is_good(str name); /* letters, digits and underscores */
void ledger_library_encode(const struct ledger_library *library, struct buf *out);
/* `libraries` reads those of a config. False: there are no more. */
bool ledger_library_next(struct reader *libraries, struct ledger_library *out);
bool ledger_library_find(const struct ledger_config *c, str name, struct ledger_library *out);

/* A ledger's `time_us` is era:11 | microseconds since 1970:53. It only grows: when the members set their time back, the era goes up. */
#define LEDGER_ERA ((u64)1 << 53)
static inline u64 ledger_wall_us(u64 time_us) { return time_us % LEDGER_ERA; }
static inline u64 ledger_era_start(u64 time_us) { return time_us - ledger_wall_us(time_us); }

struct ledger_statement { /* what all is behind batch `index` */
    u64 index, time_us;
    struct digest history, state, config;
};

void ledger_config_encode(const struct ledger_config *c, struct buf *out);
MUST_USE err ledger_config_decode(str bytes, struct ledger_config *out);
void ledger_statement_encode(const struct ledger_statement *s, struct buf *out);
MUST_USE err ledger_statement_decode(str bytes, struct ledger_statement *out);

#define LEDGER_WRITER_BYTES (DIGEST_BYTES + 1)
#define LEDGER_MAY_WRITE    1
static inline str ledger_writer(const struct ledger_config *c, u32 i) /* its key */
{
    return str_from(c->writers.at + i * LEDGER_WRITER_BYTES, DIGEST_BYTES);
}
bool ledger_may_write(const struct ledger_config *c, const struct digest *key);
bool ledger_writers_are_good(const struct ledger_config *c); /* each once, with known rights */

static inline u32 ledger_quorum(const struct ledger_config *c) { return 2u * c->f + 1; }

/* The bytes under a signature of a member: no frame of one ledger, config, kind or sender passes for another's. */
void ledger_signed_bytes(enum ledger_signed type, const struct digest *ledger, u32 config,
                         node_id sender, str fields, struct buf *out);
bool ledger_is_signed(const struct ledger_config *c, u32 place, enum ledger_signed type,
                      const struct digest *ledger, str fields, const u8 *signature);

/* count:u8 | count * (place:u8 | signature:64), ascending by place. Who signed, a bit for each place; 0: one signature is wrong, or
 * one member is there twice. */
u32 ledger_signers(const struct ledger_config *c, enum ledger_signed type,
                   const struct digest *ledger, str fields, struct reader *certificate);
