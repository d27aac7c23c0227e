/* The bytes of a command entry: docs/formats/entry.md. */
#pragma once

#include "base/buf.h"
#include "base/err.h"

#define ENTRY_HEADER_BYTES 64
#define ENTRY_FMT          1
/* Versions of the apply rules. An entry carries the newest one that its sender or its leader knows
 * the cluster's level to allow, so every replica applies an entry by the same rules. */
#define ENTRY_APPLY_VER     1
#define ENTRY_APPLY_VER_2   2 /* from level 3 on */
#define ENTRY_APPLY_VER_3   3 /* from level 4 on */
#define ENTRY_APPLY_VER_MAX ENTRY_APPLY_VER_3

enum entry_op {
    ENTRY_COMMAND = 1,
    ENTRY_EXEC = 2,
    ENTRY_SESSION_OPEN = 3,
    ENTRY_SESSION_CLOSE = 4,
    ENTRY_TICK = 5,
    /* The partition's own: src/replica/part/split.c, merge.c. */
    ENTRY_SPLIT = 6,
    ENTRY_FREEZE = 7,
    ENTRY_UNFREEZE = 8,
    ENTRY_MERGE = 9,
    ENTRY_MERGE_CANCEL = 10,
    ENTRY_SPAN =
        11, /* first:u16 | last:u16: the slots of a new partition, before anything is written */
    ENTRY_GO_ON = 12, /* of entries that take long: src/replica/part/work.c */
    ENTRY_END = 13,
    /* The machine's again: keys that a cache has no room for. */
    ENTRY_EVICT = 14,
    /* Transactions over several partitions: model/txn/codec.h. */
    ENTRY_PREPARE = 16,
    ENTRY_DECIDE = 17,
    ENTRY_RESOLVE = 18,
    ENTRY_RECOVER = 19,
    ENTRY_PREVENT = 20,
    ENTRY_HISTORY = 21, /* how much is kept of what was: kv/history.h */

    ENTRY_OPS
};

/* Is it about the partition, and not about what the machine has? */
static inline bool entry_is_partitions(u8 op) { return op >= ENTRY_SPLIT && op < ENTRY_EVICT; }
/* The answer to a PREPARE where nothing may be prepared for the moment. */
#define ENTRY_PREPARE_LATER "d"
/* and where an older one waits for the same keys: src/replica/part/locked.c. */
#define ENTRY_PREPARE_LOCKED "l"
static inline bool entry_is_of_txn(u8 op) { return op >= ENTRY_PREPARE && op <= ENTRY_PREVENT; }

enum entry_flags {
    ENTRY_RESP3 = BIT(0),
    ENTRY_NO_MEMORY = BIT(1), /* the leader's: scripts may write nothing that takes memory */
    /* Of an eventual keyspace, by its setting `conflict`: a write replaces the whole value; all values are shown. */
    ENTRY_LATEST = BIT(2),
    ENTRY_SIBLINGS = BIT(3),
    ENTRY_KNOWS_VIEW = BIT(2), /* of a linearizable keyspace: model/kv/redis/view_guard.h */
    ENTRY_HAS_SUBJECTS = BIT(
        3), /* likewise: scripts may not use the database of model/kv/subject.h */
    ENTRY_PAST = BIT(
        4), /* a read's alone: of the state at `hlc`, which is a time here: none is added to it */
    ENTRY_ON_DISK = BIT(5), /* a DECIDE's: it commits only on disk, also with durability=memory */
    ENTRY_NO_SPACE = BIT(
        6), /* the leader's, from level 4: a script that adds data is rolled back */
    ENTRY_HIDES_EXPIRED = BIT(
        7), /* a read's alone, never encoded: the reader's clock decides, without a TICK */
};

struct session_id {
    u8 bytes[16];
};

#define SESSION_RESULT_BYTES_MAX                                                                   \
    1024 /* longer replies are kept as "done, result not kept", or are *large* */

/* Q.SESSION's sessions, as against those that gateways make by themselves. */
static inline bool session_is_client(const struct session_id *id) { return id->bytes[15] & 0x80; }

struct entry {
    u8 apply_ver, op, flags;
    u64 hlc, seed;
    struct session_id session;
    u64 seq, first_hlc, acked;
    u64 after; /* the connection's write before this one, not run later than it; 0: none */
    str body;  /* borrowed */
    u64 term;  /* of the log that it is applied from; not encoded */
};

/* Header and body in a buffer of their own; the reference is the caller's. */
struct rcbuf *entry_make(const struct entry *e);
/* The header alone: the caller writes the body.len bytes of the body behind it. */
void entry_encode_header(const struct entry *e, struct buf *out);
MUST_USE err entry_decode(str bytes, struct entry *out);
u8 entry_op(str bytes);     /* of an encoded one, or 0 */
#define SESSION_TTL_BYTES 8 /* at the start of a SESSION_OPEN's body */
/* The one command in the body of a COMMAND or SESSION_OPEN; empty: there is none. */
str entry_command_in(u8 op, str body);
/* The cluster's level from which on a log may hold this operation; 0: this program does not know it. */
u32 entry_op_level(u8 op);

/* Stamp what only the leader may say into an encoded entry it is about to propose. */
void entry_stamp(u8 *bytes, size_t len, u64 hlc, u64 seed);

void entry_set_flag(u8 *bytes, u8 flag, bool on); /* likewise */
u8 entry_apply_ver(const u8 *bytes);
void entry_raise_apply_ver(u8 *bytes, u8 apply_ver); /* newer rules stay */
/* The newest apply rules that a log may ask for while the cluster works at this level. */
static inline u8 entry_apply_ver_at(u32 level)
{
    return level >= 4 ? ENTRY_APPLY_VER_3 : level == 3 ? ENTRY_APPLY_VER_2 : ENTRY_APPLY_VER;
}

/* On its way to the leader `first_hlc` is an age: how long ago, by the one clock of its gateway, the request was first sent and
 * may have run. The leader turns it into a time of its log. */
#define ENTRY_AGE_US_MAX ((u64)1 << 50)
static inline u64 entry_first_of_age(u64 age_us)
{
    return UINT64_MAX - (age_us < ENTRY_AGE_US_MAX ? age_us : ENTRY_AGE_US_MAX);
}
static inline bool entry_tells_age(u64 first) { return first >= UINT64_MAX - ENTRY_AGE_US_MAX; }
static inline u64 entry_age_us(u64 first) { return UINT64_MAX - first; }
u64 entry_first(const u8 *bytes);
void entry_set_first(u8 *bytes, u64 first_hlc);

/* The body of a TICK that says how far stamps are ahead of the time they tell, from it on. */
void entry_put_ahead(u64 ahead_us, struct buf *body);
bool entry_tells_ahead(str body, u64 *ahead_us);

/* Gateway: fill in the fields of an encoded entry that are known late. */
void entry_set_session(u8 *bytes, const struct session_id *session, u64 seq, u64 first_hlc,
                       u64 acked, u64 after);

/* A command inside a body. */
#define ENTRY_HAS_RIGHTS 0x80 /* in its first byte, the database */
void entry_encode_command(u8 db, const str *args, u32 argc, struct buf *out);
/* What the asker may do, to the command that is the last one in `out` and begins at `at`. */
void entry_add_rights(struct buf *out, size_t at, str rights);

#define ENTRY_ARGS_INLINE 16
struct entry_command { /* decoded arguments, borrowed from the entry */
    u8 db;
    u32 argc;
    str *argv;
    str inline_argv[ENTRY_ARGS_INLINE];
    str rights; /* what it may do, in words of auth/rules.h; empty: everything */
};
MUST_USE err entry_decode_command(struct reader *r, struct entry_command *out);
void entry_command_done(struct entry_command *c);

/* The hybrid logical clock's parts: unix microseconds << 12 | logical. */
static inline u64 hlc_us(u64 hlc) { return hlc >> 12; }
static inline u64 hlc_ms(u64 hlc) { return (hlc >> 12) / 1000; }
static inline u64 hlc_from_us(u64 us) { return us << 12; }
