/* A replica of a partition that always takes writes, as a state machine. Each replica has a log of its own, so there is no leader to wait
 * for: any of them executes a command, tells what came of it (machine/spread.h), and the others join that in whenever it comes, in whatever
 * order and as often as it likes (crdt/leaf.h).
 *
 * Clients' commands are those of Redis, as far as two sides that did not know of each other can be put together. Between replicas there are
 * more, which no client can send:
 *
 *     ring.merge NEWS          a write: join them in; answered with this replica's clock
 *     ring.merge NEWS closed   the same, but for news whose causes are not here; `open`: nothing is shown before they are (causes.c)
 *     ring.see DOTS WORD COMMAND   either: a client's command, if these dots are here; `closed`: and the causes of all that is
 *     ring.since DOTS          a read: news of all that changed beyond these, as `ring.pull` answers
 *     ring.forget DOTS         a write: all replicas have these dots, and nobody will ask for them again
 *     ring.end TIME KEYS       a write: those of them go that ended before that time
 *     ring.whole LIFE          a write: it has again what it had lost (ring_machine_lacks)
 *     ring.lost DOTS           a write: nobody has these any more: it waits for them no longer (ring_machine_waits_for)
 *     ring.fence EPOCH         a write: from now on it says of all answers that it knows the members of that epoch of the map
 *     ring.mend ROWS           a write: the same at who has the same changes, and other rows (mend.c)
 *     ring.doubt LEAF          a write: a leaf of its hash tree has other rows than were written
 *     ring.clock               a read: the dots whose effect is here
 *     ring.pull DOTS [BYTES]   a read: news of what these dots changed, in a page of about that size
 *     ring.rows FROM RECEIVER  a read: rows from one on, and sums of those behind them (compare.c)
 *     ring.fill ROWS           a write: the answer to that, at who lacks more than anybody remembers
 *     ring.look COMMAND        a read: its fence:u64, what it sees as a number:u64, then its reply
 *     ring.sum COMMAND         a read: the first two alone
 *     ring.fetch COMMAND       a read: news of its keys
 *     ring.survey, ring.link   links.h */
#pragma once

#include "algorithms/crdt/dots.h"
#include "replica/machine/machine.h"
#include "storage/store/store.h"

#define RING_HINTS_BYTES_MAX (64 * MIB)
#define RING_MALFORMED_REPLY "-ERR malformed message of another node\r\n"

struct ring_options {
    u32 node;
    u8 cluster[16];     /* its id: contexts of others are refused */
    u32 keyspace_first; /* of the store, which is by key; the second is the ring's, too */
    size_t value_bytes_max;
    u64 hints_bytes_max; /* not 0: it stands in for others, and keeps so much for them */
    u64 step_budget, turn_steps, walk_rows_max; /* of reads: kv/kv.h */
};

#define RING_FUNCTION_NAME_MAX 16
/* From now on clients see what this function makes of values that were written beside each other; empty: the latest. It changes nothing that is
 * kept. */
void ring_machine_merge_by(struct machine *m, str function);

struct machine *ring_machine_new(struct store *store, const struct ring_options *options);

/* What a client's write does nothing to if its replica has not heard of it yet. */
enum ring_needs {
    RING_NEEDS_NOTHING,
    RING_NEEDS_ROWS, /* DEL, SREM, EXPIRE: what reads see */
    RING_NEEDS_ALL   /* FLUSHDB: what anybody has */
};
enum ring_needs ring_needs_of(str entry);

/* Every command has a handler, or a refusal that names what does it instead. */
struct redis_command;
bool ring_answers(const struct redis_command *cmd);
const char *ring_refusal_code(const char *name); /* "NOCAS" or "NOMERGE"; NULL: no such row */
bool ring_needs_lww(const char *name);           /* it is refused unless conflict=lww */

struct ring_page { /* what `ring.pull` answers */
    bool is_whole; /* every dot was there */
    str news;
};
MUST_USE err ring_page_decode(str reply, struct ring_page *out); /* borrowed */

/* One replica brings another all rows, which may have most of them: it sends sums first, and rows where those differ. By turns the first is
 * asked `ring.rows`, and its answer is told to the other by `ring.fill` or `ring.mend`. */
struct ring_filling {   /* zero begins */
    struct buf from;    /* so far the other one has what there is */
    struct buf rows_to; /* behind the rows that it is told now come sums */
    u32 rows_bytes;     /* to be sent next; 0: sums alone */
};
void ring_filling_done(struct ring_filling *f);
void ring_filling_ask(const struct ring_filling *f, struct buf *argument); /* of `ring.rows` */
/* Its second argument: the other one's clock, and a number that changes from one pass over all rows to the next. */
void ring_filling_describe(u32 round, const struct dots *clock, struct buf *argument);
MUST_USE err ring_filling_read(struct ring_filling *f, str reply);
/* `is_over`: it has all there were; `clock` is borrowed from the reply, as of `ring.clock`. */
MUST_USE err ring_filling_told(struct ring_filling *f, str reply, bool *is_over, str *clock);

struct ring_sight { /* what `ring.see` answers */
    u64 fence;
    bool is_behind;    /* it did nothing: it lacks something */
    struct dots clock; /* what it had before, but for what all replicas have */
    str reply;         /* borrowed */
};
MUST_USE err ring_sight_decode(str reply, struct ring_sight *out);

/* What whoever told these news had by then, joined to `out`. */
MUST_USE err ring_news_clock(str news, struct dots *out);

/* What others had more becomes one entry: a log takes 2 values and a MiB. */
static inline size_t ring_fetch_bytes_max(size_t value_bytes_max)
{
    return 2 * value_bytes_max + MIB / 2;
}

/* What is answered to `ring.clock`, and to writes between replicas. */
struct ring_clock {
    struct dots dots;
    u64 fence;
    u64 sum; /* of its rows, the same at all who have these dots; 0: something is under way */
    u64 newest_link; /* that it has served (links.h); 0: none */
};
MUST_USE err ring_clock_decode(str reply, struct ring_clock *out); /* empty after an err */
/* The changes that these news tell. */
MUST_USE err ring_news_own(str news, struct dots *out);
/* Which members whoever told these news knew, and what he had. */
MUST_USE err ring_news_head(str news, u64 *fence, struct dots *clock);
bool ring_news_only_remove(str news); /* each item deletes a key or an element, or sets a TTL */

struct ring_version { /* a value that somebody wrote, or all that he added */
    const char *type;
    str element; /* a field, a member; empty: the key has none */
    str value;   /* borrowed; without `hlc` there is none, but `added` */
    i64 added;
    u64 hlc;
    struct dot dot; /* node << 44 and chance, and the number among his changes */
};
typedef void (*ring_version_fn)(void *context, const struct ring_version *v);
/* All that a replica has of a key, in the same order everywhere. */
MUST_USE err ring_machine_versions(struct machine *m, str key, ring_version_fn fn, void *context);

struct ring_stats {
    u64 keys;
    u64 indexed;                              /* changes that some replica may not have */
    u64 expecting;                            /* rows with changes that are to come */
    u64 abouts;                               /* rows that may say when a key ends */
    u64 conflicts, overwritten, rows_scanned; /* since this process began */
    u64 repaired;                             /* rows; since this process began */
    bool is_unsettled;                        /* something waits for `ring.forget` */
};
/* Look at about so many rows, behind those of the look before: are they what was written? True: not in this leaf. */
bool ring_machine_find_rot(struct machine *m, u32 rows, u32 *leaf);

/* The argument KEYS of `ring.end`, found in so many rows behind those of the look before; none: it stays empty. Another replica may have
 * prolonged a key: so the time has to be one after which all have said what they have, and this one has all of that. */
MUST_USE err ring_machine_find_ended(struct machine *m, u64 before_us, u32 rows, struct buf *keys);
void ring_machine_clock(const struct machine *m, struct dots *out); /* of a ring's */
u64 ring_machine_fence(const struct machine *m);
/* Of a causal keyspace: nothing is shown before these are here, and `ring.lost` says that they are nowhere. False: there are none. */
bool ring_machine_waits_for(const struct machine *m, struct dots *out);
/* Changes that others had seen when they made some of what is here, and that have not come: `ring.lost` says of these, too, that they are nowhere. */
void ring_machine_expects(const struct machine *m, struct dots *out);
/* 0: nothing. Else it has lost what was acknowledged, and its answers say RING_LACKS in place of a fence: nobody counts on it. */
u64 ring_machine_lacks(const struct machine *m);
#define RING_LACKS UINT64_MAX
bool ring_machine_stats(const struct machine *m,
                        struct ring_stats *out); /* false: m is of another kind */
