/* Between the files of this folder. */
#pragma once

#include "security/auth/auth.h"
#include "algorithms/crdt/times.h"
#include "algorithms/crdt/value.h"
#include "model/kv/redis/command.h"
#include "algorithms/merkle/merkle.h"
#include "model/ring/ring.h"
#include "replica/machine/long_reads.h"
#include "wire/resp/resp.h"

#define RING_PAGE_BYTES (512 * KIB) /* of rows at a time, or one that is larger */

#define RING_WRONG_TYPE "WRONGTYPE Operation against a key holding the wrong kind of value"

enum ring_shape {                 /* numbers are in keys, and the smallest of a key's answers */
                  RING_ABOUT = 0, /* when the key ends; and RING_GONE */
                  RING_STRING = 1,
                  RING_HASH = 2,
                  RING_SET = 3,
                  RING_ZSET = 4,
                  RING_LIST = 5,
                  RING_SKETCH = 7, /* HyperLogLog */
                  RING_EDGE = 8,   /* of a graph: no key is there for it alone */
                  RING_VERTEX = 9,
                  RING_FUNCTION = 10, /* of no key: functions.c */
                  RING_SHAPES
};

struct ring {
    struct machine base;
    struct store *store;
    struct ring_options options;
    u64 hlc;            /* highest applied */
    u64 term;           /* of the latest entry: each start of the node begins one */
    u64 actor;          /* who makes dots in this term */
    u64 fence;          /* the newest epoch of its members that it was told */
    u64 lacks;          /* not 0: what was acknowledged here is lost, and has not all come again */
    u64 newest_link;    /* that this replica has served */
    struct ring_links { /* links.c; not stored */
        u64 map_epoch;
        u32 count;
        struct ring_link *all;
    } links;
    /* TTLs follow the rules of level 3 (ttl.h). Set for ever by the first entry or row of that level. */
    bool has_generations;
    struct dots clock;
    struct dots
        owed; /* not empty: causes of what is here that may have yet to come; nothing is shown until then */
    struct dots expected; /* by rows, as of the latest `ring.forget`: index.c */
    struct dots stable;   /* what all replicas have, by `ring.forget` */
    struct dots settled;  /* and by the latest of these that told more */
    struct fill {
        bool is_open;
        struct buf to;     /* rows before it have come as ranges; empty: none */
        struct dots clock; /* what all senders of these had by then */
    } fill;
    struct sums { /* sums.c: of all rows */
        struct merkle tree;
        u64 total, rows;
        u64 told;      /* groups of the checkpoint that is under way */
        bool is_known; /* false: the state is of a program that had none */
        u64 doubts[MERKLE_LEAVES /
                   64]; /* mend.c: a bit for each leaf that had other rows than were written */
        u32 looked_to;  /* the next leaf to be counted */
    } sums;
    u64 keys;          /* that are there, ended ones too */
    u64 abouts;        /* rows about keys */
    u64 collections;   /* rows of other types than strings */
    u64 indexed;       /* dots that some replica may not have */
    u64 expecting;     /* rows with something that is to come later */
    u64 bytes;         /* of rows */
    u64 changes;       /* of how all keys are shown: lens.c */
    u64 rows_scanned;  /* by commands, since this process began */
    u64 conflicts;     /* concurrent values that were received */
    u64 overwritten;   /* and that a write discarded, unseen by any reader of the latest */
    u64 repaired;      /* rows that ring_store_repair changed */
    bool has_put_off;  /* the latest entry lacked something here, and did nothing */
    struct latest {    /* latest.c */
        u64 applying;  /* the entry at work */
        u64 *by_place; /* NULL: nothing was written since this process began */
        u64 saw;       /* of what the latest read saw */
    } latest;
    struct ring_replay {     /* replay.h; not stored */
        u64 deltas_from;     /* the first log index whose command did not run; 0: none */
        struct dots missing; /* the log indexes of the skipped writes that no delta has replaced */
    } replay;
    struct ring_listing *listing, *listings_aside[MACHINE_ASIDE_MAX]; /* listings.h */
    struct lens *lens;
    struct ring_cleared *cleared; /* cleared.c; NULL: no large key has gone */
    struct ring_totals *totals;   /* totals.c; NULL: no large key was read */
    struct ring_mirrors *mirrors; /* mirrors.h; NULL: no large key was read */
    struct ring_hidden *hidden;   /* hidden.c; NULL: no large key has hidden rows */
    struct ring_work *work;       /* long.c; NULL: no entry has been long yet */
    struct ring_tails *tails;     /* tails.c */
    struct lens
        *functions;      /* functions.c: with all libraries; NULL: it is made when one is needed */
    struct {             /* of the leaf at sums.looked_to */
        struct buf next; /* its first unread row; empty: the scrub has not begun */
        u64 sum;         /* of the rows before, which follows their writes */
    } scrub;
    char merge_by[RING_FUNCTION_NAME_MAX];
    u8 merge_by_len; /* 0: the latest is shown */
    struct buf scratch;
    struct buf looked_to; /* sweep.c: the row to go on at */
};

static inline struct ring *ring_of(const struct machine *m)
{
    return CONTAINER_OF(m, struct ring, base);
}

struct ring_call { /* a command at work */
    struct ring *ring;
    const struct entry *entry;
    const str *argv;
    u32 argc;
    u64 now_us;
    struct resp_writer w;
    err failed;                    /* the store's: the node stops */
    const struct auth_user *asker; /* who may not see all keys; NULL: may */
    str rights;                    /* the same as text, which an inner command's entry needs */
    struct ring_work *work;        /* it may rest in the middle; NULL: it may not */
    bool is_long;                  /* nothing was done: it is to run so that it may */
    struct buf items;              /* news so far */
    u32 item_count;
    bool restores;           /* its items say nothing of other dots than their own */
    bool may_write;          /* it is an entry of the log */
    const struct dots *lost; /* rows expect these no longer; NULL: they do */
    u64 horizon; /* of the key that was opened last: earlier writes are hidden (ttl.h) */
};

/* The timestamp of a write to that key. */
static inline u64 ring_stamp(const struct ring_call *c)
{
    return u64_max(c->entry->hlc, c->horizon);
}

/* ---- rows.c: keys and elements ----
 *
 *     row    := position:u64be | esc(key) 00 01 | shape:u8 | element       in the first keyspace: a leaf
 *     index  := actor:u64be | counter:u64be                                in the second: kind:u8 | row, or the key's part of it, and the dots it took */

/* Of a key that was removed: the dots that were seen of it and have not come here yet. This replica's own, no other has to know. */
#define RING_GONE STR("gone")
bool ring_is_gone_row(str row);

struct ring_key {
    struct buf prefix; /* of all its rows */
    u8 type;           /* a shape; 0: there is no such key */
    u64 end_us;        /* 0: never */
    bool had_type;     /* when it was opened, whether it had ended or not */
    bool has_deadline; /* some generation has one, also if `end_us` is 0 */
    u64 string_hlc;    /* as in struct ttl_view */
    /* A write found no live key. If the call has more items than this when the key is closed, it has opened a generation. */
    bool may_open;
    u32 item_count;
};

void ring_prefix(str key, struct buf *out);
size_t ring_prefix_of(str row);                    /* its length in a row's key; 0: it is none */
void ring_key_of(str prefix, struct buf *out);     /* the user's */
void ring_prefix_end(str prefix, struct buf *out); /* the first key behind its rows */

/* The latest of all ends that were set beside each other; never is later than any, and 0. Of a string those count that were said when it
 * was written or later: who SETs one and has not heard of its end means that it has none. */
u64 ring_end_of(const struct leaf *about, u64 since);
u64 ring_written_at(const struct leaf *string); /* `since`; of other types it is 0 */
/* What is known of a key, and whether it was counted; ring_key_close counts it anew. */
void ring_key_open(struct ring_call *c, str prefix, struct ring_key *k);
void ring_key_open_stored(struct ring_call *c, str prefix,
                          struct ring_key *k); /* without a look at TTLs */
void ring_key_close(struct ring_call *c, struct ring_key *k);
/* There are no rows of other types: this one says alone whether its key is there. */
bool ring_is_lone_string(const struct ring *r, str row);

struct ring_element {
    struct buf row, bytes;
    struct leaf leaf; /* borrows from bytes, and from what was written into it */
    bool had_row, had_later, was_shown;
    size_t stored; /* bytes of the leaf in the store */
    u64 hash;      /* of the row in the store; 0: not computed */
    u32 losers;    /* ring_losers when it was loaded */
    u8 shown;      /* enum ring_shown, of a list's row as it is stored */
};
/* The concurrent values in a row that differ from the one that clients see. */
u32 ring_losers(str row, const struct leaf *l);
/* Is there something for clients in this row? Of leaves that exist not all have it. */
bool ring_shows(u8 shape, const struct leaf *l);
void ring_load(struct ring_call *c, str prefix, u8 shape, str element, struct ring_element *e);
void ring_load_row(struct ring_call *c, str row, struct ring_element *e);
/* Without its hidden writes: for reading only. */
void ring_load_live(struct ring_call *c, str prefix, u8 shape, str element, struct ring_element *e);
void ring_copy_live(const struct ring_call *c, const struct leaf *l, struct leaf *out);
static inline bool ring_is_live(const struct ring_call *c, const struct leaf *l)
{
    return c->horizon ? leaf_has_since(l, c->horizon) : leaf_exists(l);
}
void ring_store(struct ring_call *c, struct ring_element *e);
/* ring_store for a freshly loaded row that was joined with another replica's. Counts a change. */
void ring_store_repair(struct ring_call *c, struct ring_element *e);
void ring_element_done(struct ring_element *e);
/* Something of it goes when all replicas have what it knows of. Who has it by a change finds it by that in the index; a row that expects more,
 * or came as a whole, is marked there, so that it is looked at again. */
bool ring_never_ends(const struct leaf *about);
bool ring_is_unsettled(str row, const struct leaf *l);
void ring_mark(struct ring_call *c, str row, bool is_unsettled);

/* All rows of a key, or from a key on: false ends it. The store must not be written meanwhile. */
typedef bool (*ring_row_fn)(void *context, str row, str value);
void ring_each_row(struct ring_call *c, str from, str to, ring_row_fn fn, void *context);

/* ---- sums.c: the hash tree ---- */

u64 ring_row_hash(str row, str value);
struct row_count {
    u64 sum;            /* of their hashes */
    u32 rows, rows_max; /* 0: all */
};
bool ring_count_row(void *count, str row, str value); /* for ring_each_row */
u32 ring_leaf_of(str row);
void ring_leaf_from(
    u32 leaf, struct buf *out); /* the first key of a leaf; empty: before all, or behind all */
void sums_add(struct ring *r, str row, u64 hash);
void sums_remove(struct ring *r, str row, u64 hash);
void sums_encode(const struct ring *r, struct buf *out);
void sums_decode(struct ring *r, struct reader *in, bool is_fresh);
void sums_rows(struct machine *m, enum machine_rows which, machine_row_fn fn, void *context);
MUST_USE err sums_restore(struct machine *m, str key, str value);
bool sums_doubts(const struct ring *r, u32 leaf);
void sums_put_doubts(const struct ring *r, struct buf *out); /* count:u16 | count * leaf:u16 */
struct merkle *sums_ready(struct ring_call *c); /* after a long look at all rows, if it has to be */

/* ---- news.c: what others are told, and what they tell ---- */

struct dot ring_next_dot(struct ring *r);
/* The element was changed under this dot, which it alone has: it is stored, and told. */
void ring_change(struct ring_call *c, struct ring_element *e, struct dot dot);
/* All that is known of the key goes, under a dot of its own. */
void ring_remove(struct ring_call *c, str prefix);
/* Its time is over: what was there goes. What was written behind its end, by who had not heard of that, is a new key. */
void ring_remove_ended(struct ring_call *c, str prefix, u64 end_us);
void ring_prefix_of_all(struct buf *out);                   /* with this one: of all keys */
bool ring_has_removals(str news);                           /* or so many items that it may */
void ring_put_news(struct ring_call *c, struct buf *out);   /* of all that the call changed */
void ring_put_range(struct ring_call *c, str from, str to); /* of all rows there */
enum ring_gaps {
    RING_GAPS,
    RING_NO_GAPS,
    RING_GAPS_OWED
}; /* news whose causes are not here: taken, left, or taken and not shown yet */
enum ring_gaps ring_gaps_of(const struct ring_call *c); /* by the word behind the news */
void ring_join_news(struct ring_call *c, str news, enum ring_gaps gaps);
/* About so many bytes of rows; `next` is where others go on. False: there are none. */
struct sibling_choice;
bool ring_put_rows(struct ring_call *c, str from, size_t bytes_max, struct sibling_choice *choice,
                   struct buf *out, struct buf *next);
void ring_merge(struct ring_call *c);
void ring_forget(struct ring_call *c);
void ring_expect_no_more(struct ring_call *c,
                         const struct dots *lost); /* nobody has these any more */
void ring_end(struct ring_call *c);                /* sweep.c */
void ring_clock(struct ring_call *c);
void ring_fence(struct ring_call *c);
void ring_whole(struct ring_call *c);
u64 ring_told_fence(const struct ring *r); /* that it says with its answers */
void ring_pull(struct ring_call *c);
void ring_rows(struct ring_call *c); /* compare.c */
void ring_fill(struct ring_call *c);
void ring_mend(struct ring_call *c); /* mend.c */
void ring_doubt(struct ring_call *c);
/* Of all rows, and the same where the clock is; 0: something is under way. */
u64 ring_told_sum(const struct ring *r);

/* ---- links.c ---- */

void links_done(struct ring *r);
void ring_survey(struct ring_call *c);
void ring_link(struct ring_call *c);

/* ---- hints.c ---- */

bool ring_hints_full(const struct ring *r);
bool ring_refuses_hint(struct ring_call *c,
                       bool needs_rows); /* a client's write; true: it is answered */

/* ---- causes.c ---- */

bool ring_has_causes(const struct ring *r, const struct dots *own, const struct dots *clock);
void ring_owe(struct ring *r, const struct dots *clock);
bool ring_is_closed(struct ring *r);
void ring_see(struct ring_call *c);
void ring_lost(struct ring_call *c);
void ring_since(struct ring_call *c); /* news.c */

/* ---- long.c: entries that take longer than a turn ---- */

/* So many rows were looked at. The machine's callers do other things meanwhile, and store calls of theirs may come. */
void ring_rest(struct ring_call *c, u32 rows);
MUST_USE err ring_apply(struct ring *r, const struct entry *e, u64 now_us, struct ring_work *work,
                        struct buf *out); /* machine.c */
MUST_USE err ring_work_begin(struct ring *r, const struct entry *e, u64 now_us, struct buf *out);
MUST_USE err ring_work_go_on(struct ring *r, struct buf *out);
bool ring_works(const struct ring *r);
void ring_work_free(struct ring *r);
bool ring_machine_works(const struct machine *m, struct machine_work *out);
void ring_machine_allow(struct machine *m, u64 steps_max);
MUST_USE err ring_machine_stop(struct machine *m, enum machine_stop why, struct buf *out);
bool ring_machine_ask(struct machine *m, const struct entry *e, u64 ms, struct buf *out,
                      bool *kills);

/* ---- cleared.c: keys of which very many rows went ---- */

void cleared_free(struct ring *r);
void cleared_put(struct ring *r, str prefix,
                 const u32 shown[RING_SHAPES]); /* rows that clients see now */
void cleared_count(struct ring *r, str row, bool was_shown, bool is_shown);
bool cleared_type(const struct ring *r, str prefix, u8 *type); /* false: not known */

/* ---- fill.c: a replica that gets all rows ---- */

/* All rows from `from` to `to` (empty: to the end) were joined, as who had `clock` has them. */
void fill_take(struct ring *r, str from, str to, const struct dots *clock);
void fill_begin(struct ring *r, const struct dots *clock); /* none has come yet */
/* The dots whose effect is in this row: more than those of the replica's clock, while it is filled. False: those alone. */
bool fill_knows(const struct ring *r, str row, struct dots *out);
void fill_done(struct fill *f);
void fill_encode(const struct fill *f, struct buf *out);
MUST_USE err fill_decode(struct reader *r, struct fill *out);

/* ---- commands.c ---- */

enum machine_growth ring_growth(const struct machine *m, const struct entry *e);
void ring_run(struct ring_call *c,
              bool writes); /* replies, also where there is no such command here */
/* The session table stores a reply, so an entry of the older apply rules keeps the older text. */
#define RING_WORDING(c, released, from_level_3)                                                    \
    ((c)->entry->apply_ver < ENTRY_APPLY_VER_2 ? (released) : (from_level_3))
void ring_refuse_condition(struct ring_call *c);
void ring_refuse(struct ring_call *c);                     /* refusals.c */
bool ring_get_i64(struct ring_call *c, str arg, i64 *out); /* replies on failure, as all of these */

void ring_open(struct ring_call *c, str key, struct ring_key *k); /* by the user's key */
/* For a change of a value of this type: what has ended goes first. False with an error for another type. */
bool ring_open_for_write(struct ring_call *c, str key, u8 shape, struct ring_key *k);

/* ---- versions.c ---- */

void ring_q_get(struct ring_call *c);
void ring_q_set(struct ring_call *c);
void ring_q_del(struct ring_call *c);
void ring_q_restore(struct ring_call *c); /* restore.c */

/* ---- backup.c ---- */

void ring_backup_begin(const struct machine *m, struct buf *state, u64 *rows);
MUST_USE err ring_backup_row(const struct machine_backup *b, u32 keyspace, str key, str value,
                             u64 *from, struct buf *out, bool *told);

/* ---- lists.c, sketches.c ---- */

enum ring_shown { RING_NOTHING, RING_ANCHOR, RING_SHOWN };
enum ring_shown ring_list_shows(const struct leaf *l);
/* The row of a list is stored with this leaf. */
void ring_list_changed(struct ring *r, str row, const struct leaf *l, enum ring_shown before);
void ring_tails_free(struct ring_tails *t);
/* The element goes, and its row stays as an anchor. A key that goes leaves one for each run. */
void ring_list_anchor(struct ring_call *c, struct ring_element *e);
bool ring_list_begins_run(str row, str before); /* a row of the same key; empty: there was none */
void ring_sweep_list(struct ring_call *c, str prefix); /* of anchors that nobody needs any more */
typedef void (*ring_text_fn)(void *context, str text);
void ring_list_each(struct ring_call *c, str prefix, ring_text_fn fn, void *context);
/* Elements out of rows, in any order, without a replica (restore.c). */
struct list_rows;
struct list_rows *list_rows_new(void);
void list_rows_free(struct list_rows *l);
MUST_USE err list_rows_add(struct list_rows *l, str name, const struct leaf *leaf);
typedef bool (*list_element_fn)(void *context, str text, u64 hlc);
void list_rows_each(struct list_rows *l, list_element_fn fn, void *context);
/* A row of a run without a parent. */
void list_put_row(struct dot run, struct dot dot, str text, struct buf *name, struct buf *value);
/* What all writers' sketches are together. */
bool ring_sketch(const struct leaf *l, struct buf *out);

/* ---- what handlers share ---- */

struct ring_ends { /* EX, PX, EXAT, PXAT, KEEPTTL */
    u64 end_us;    /* 0: never */
    bool keeps;
    u8 word; /* which one said end_us: it may come again, another one may not */
};
/* Another word of a command, and what belongs to it. False: it is none of these, or an error is replied (`failed` tells). */
enum ring_word { RING_NO_END, RING_END, RING_BAD_END };
enum ring_word ring_take_end(struct ring_call *c, u32 *at, struct ring_ends *out);

void ring_refuse_end(struct ring_call *c);
bool ring_get_end(struct ring_call *c, str arg, bool in_seconds, bool relative, u64 *end_us);
void ring_set_end(struct ring_call *c, struct ring_key *k,
                  u64 end_us);                               /* 0: it has none any more */
void ring_keep_end(struct ring_call *c, struct ring_key *k); /* of a string that was written anew */
bool ring_add(struct ring_call *c, struct ring_element *e, i64 by); /* and reply */
/* ttl.c: to the element's amount, which is real in a sorted set. False: see leaf_add_real. */
bool ring_increment(struct ring_call *c, struct ring_element *e, struct dot dot,
                    union leaf_number by);
double ring_score(const struct leaf *l);

/* ---- the handlers ---- */

void ring_set(struct ring_call *c);
void ring_get(struct ring_call *c);
void ring_mset(struct ring_call *c);
void ring_msetex(struct ring_call *c);
void ring_setex(struct ring_call *c);
void ring_getex(struct ring_call *c);
void ring_rewrite(struct ring_call *c);
void ring_geoadd(struct ring_call *c);
void ring_incr(struct ring_call *c);
void ring_del(struct ring_call *c);
void ring_expire(struct ring_call *c);
void ring_persist(struct ring_call *c);
void ring_hset(struct ring_call *c);
void ring_hincrby(struct ring_call *c);
void ring_sadd(struct ring_call *c);
void ring_zadd(struct ring_call *c);
void ring_zincrby(struct ring_call *c);
void ring_remove_elements(struct ring_call *c);
void ring_push(struct ring_call *c);
void ring_lrem(struct ring_call *c);
void ring_pfadd(struct ring_call *c);
void ring_graph(struct ring_call *c);
void ring_flush(struct ring_call *c);
void ring_dbsize(struct ring_call *c);
void ring_keys(struct ring_call *c);
void ring_scan(struct ring_call *c);
void ring_randomkey(struct ring_call *c);

/* ---- latest.c ---- */

void latest_note(struct ring *r, str row);    /* the entry at work changes it */
u64 latest_of(const struct ring *r, str key); /* changes whenever the key does */
void latest_read(struct ring *r, const str *argv, u32 argc);

/* ---- scope.c ---- */

enum ring_scope_kind {
    SCOPE_ALL,
    SCOPE_COUNT,   /* all rows, of which it replies the number */
    SCOPE_KEY,     /* its TTL records, and its first live row */
    SCOPE_ELEMENTS /* its TTL records, its type, and the elements that it names */
};
struct ring_scope {
    enum ring_scope_kind kind;
    u8 shape;
    bool sets_deadline;
    const str *elements;
    u32 count;
};
struct ring_scope ring_scope_of(const str *argv, u32 argc);
void ring_scope_row(const struct ring_scope *scope, str prefix, u32 at,
                    struct buf *out); /* of an element */
void ring_visit_row(struct ring_call *c, str row, ring_row_fn fn,
                    void *context); /* if it is there */
void ring_first_live_row(struct ring_call *c, const struct ring_key *k,
                         struct buf *out); /* hidden.c; k has a type */

/* ---- totals.c ---- */

struct key_totals {
    u64 digest;
    i64 live[RING_SHAPES]; /* by c->horizon, if they were asked for */
};
struct key_totals totals_of(struct ring_call *c, str prefix, bool needs_counts);
void totals_note_write(struct ring *r, str row, str value, int sign);
void totals_free(struct ring *r);

/* ---- look.c ---- */

void ring_look(struct ring_call *c);
void ring_sum(struct ring_call *c);
void ring_fetch(struct ring_call *c);

/* ---- functions.c ---- */

/* What clients see of a string or a field: what the keyspace's function makes of all that were written beside each other, else leaf_text. */
str ring_text(struct ring_call *c, const struct leaf *l, char digits[LEAF_DIGITS],
              struct buf *merged);
void ring_function(struct ring_call *c);

/* ---- lens.c: everything else that reads sees the keys as Redis has them ---- */

void lens_read(struct ring_call *c);
/* A writing command on one string, as Redis does it: the reply, and what the string is then. False: it did nothing. */
bool lens_change(struct ring_call *c, struct buf *value);
struct lens *lens_new(const struct ring *r); /* an empty keyspace beside this one */
void lens_free(struct lens *l);
struct machine *lens_machine(struct lens *l);
/* A command that writes there, or one that only reads. */
err lens_apply(struct lens *l, u64 now_us, const str *argv, u32 argc, struct buf *reply);
err lens_ask(struct lens *l, const str *argv, u32 argc, struct buf *reply);
