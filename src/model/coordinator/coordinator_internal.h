/* The state of the coordinator. Every change is written to a row. The active part stays in memory: groups
 * with members, unfinished transactions and their staged offsets. The rest is read on demand.
 * Fields marked "soft" are neither stored nor replicated. They decide what the leader proposes and
 * what a read answers, but never what an entry does. */
#pragma once

#include "base/list.h"
#include "model/coordinator/machine.h"
#include "model/coordinator/reply.h"
#include "model/coordinator/request.h"
#include "replica/machine/machine.h"
#include "storage/store/row_table.h"

#define MICROS_MS             1000ULL
#define COORDINATOR_ROW_BYTES 192 /* what a row counts beside its strings */

struct member {
    struct coordinator_member is; /* borrows from `record` */
    str record;
    u64 heard_us; /* soft: its latest request */
    u64 asked_us; /* soft: since when a KIP-848 group asks this classic member to join; or 0 */
    bool is_timing_out; /* soft: the leader has proposed its eviction, so no read may confirm it */
};

struct members { /* sorted by id */
    struct member **at;
    u32 count, cap;
};

struct group {
    struct coordinator_group is; /* borrows from `record`; has no phase that is derived */
    str record;
    struct members members, pending;
    struct coordinator_offset *offsets; /* sorted; each owns its metadata */
    u32 offset_count, offset_cap;
    u64 bytes;
    u64 checked_map_epoch; /* soft: the target assignment is right for this cluster map */
    bool is_active;        /* it has members or pending members */
    struct list link;      /* in `active` or in `cached` */
};

#define COORDINATOR_PAGE_BYTES (256 * KIB) /* a list takes no further item beyond this */

struct transaction_row { /* an unfinished transaction, or staged offsets before their marker */
    str key, value;
};

struct coordinator {
    struct machine base;
    struct coordinator_options options;
    struct row_table table;
    u64 clock, ahead_us;
    bool is_paged;          /* since the first entry of level 4: only the active part has a limit */
    u64 bytes, backup_rows; /* of all rows */
    u64 active_bytes, bytes_max;

    struct group **groups; /* those in memory, sorted by id */
    u32 group_count, group_cap;
    struct list active; /* in no defined order */
    struct list cached; /* soft: the others, from the next to be evicted */
    u64 cached_bytes;
    struct transaction_row *rows; /* sorted by key, so the transactions are last */
    u32 row_count, row_cap;

    u64 wanted_bytes_max; /* soft: the setting; 0: not known */
    u64 restarted_us;     /* soft: the log's time jumped, and all timeouts began again */
    struct buf next_group_to_age, next_row_to_age; /* soft */
    struct buf absent; /* the latest key without a transaction row: the store does not cache that */
    struct buf key, value, found;
};

/* A request while it runs. */
struct coordinator_call {
    struct coordinator *c;
    const struct coordinator_request *request;
    struct group *group; /* NULL: it does not exist */
    bool is_write;
    u64 time_us, seed;

    u8 flags; /* of the reply */
    i32 epoch;
    struct buf member, body;
};

static inline u64 coordinator_time_us(const struct coordinator *c) { return hlc_us(c->clock); }

static inline i32 next_epoch(i32 epoch) { return epoch == INT32_MAX ? 1 : epoch + 1; }

/* ---- state.c: the only file that changes groups, members and offsets ---- */

enum coordinator_row {
    COORDINATOR_ROW_ACTIVE = 'a', /* an index of the active transaction rows */
    COORDINATOR_ROW_GROUP = 'g',
    COORDINATOR_ROW_MEMBER = 'm',
    COORDINATOR_ROW_OFFSET = 'o',
    COORDINATOR_ROW_SHARE = 'q',
    COORDINATOR_ROW_STAGED = 's',
    COORDINATOR_ROW_TRANSACTION = 't',
};

/* The value of a row whose key begins with COORDINATOR_ROW_OFFSET. */
MUST_USE err coordinator_offset_row_decode(str value, str *group, struct coordinator_offset *out);
/* Reads the active part. A recount reads all rows, for the totals and in place of the index. */
MUST_USE err coordinator_load(struct coordinator *c, bool recounts);
void coordinator_clear(struct coordinator *c); /* the memory; rows stay */

/* These borrow c->key. A range has the rows of one kind from `from` on, and a page for a list. */
str coordinator_key(struct coordinator *c, enum coordinator_row kind, str id);
struct row_range coordinator_range(struct coordinator *c, enum coordinator_row kind, str from);
struct row_cursor coordinator_rows_from(struct coordinator *c, enum coordinator_row kind, str from);
static inline str coordinator_id_of(str key) { return str_from(key.at + 1, key.len - 1); }

/* A group that is not active stays in memory until the next coordinator_trim_cache. */
struct group *coordinator_group_find(struct coordinator *c, str id);
struct group *coordinator_group_in_memory(const struct coordinator *c, str id);
void coordinator_trim_cache(struct coordinator *c);
struct row_cursor coordinator_groups_from(struct coordinator *c, str id);
/* The group of the cursor's row. Trims the cache first, and displaces nothing from it. */
struct group *coordinator_group_at(struct coordinator *c, const struct row_cursor *at);
/* Tickets of store_fetch: for a group, and for the page of groups from this id on. */
u64 coordinator_group_fetch(struct coordinator *c, str id);
u64 coordinator_groups_fetch(struct coordinator *c, str id);

struct member *coordinator_member_find(const struct members *members, str id);
struct member *coordinator_instance_find(const struct group *g, str instance); /* empty: NULL */
struct coordinator_offset *coordinator_offset_find(const struct group *g,
                                                   const struct coordinator_partition *p);

/* A put adds or replaces. Its argument may borrow from the old record, which it frees. */
struct group *coordinator_group_put(struct coordinator *c, const struct coordinator_group *is);
struct member *coordinator_member_put(struct coordinator *c, struct group *g,
                                      const struct coordinator_member *is);
void coordinator_offset_put(struct coordinator *c, struct group *g,
                            const struct coordinator_offset *is);
void coordinator_group_delete(struct coordinator *c, struct group *g); /* with all that it has */
void coordinator_member_delete(struct coordinator *c, struct group *g, struct member *m);
/* Deletes the offsets for which `is_dropped` holds. */
void coordinator_offsets_delete(struct coordinator *c, struct group *g,
                                bool (*is_dropped)(const struct coordinator_offset *, const void *),
                                const void *context);

/* What a record counts towards the limits. */
u64 coordinator_member_bytes(struct coordinator *c, str group, const struct coordinator_member *is);
u64 coordinator_offset_bytes(str group, const struct coordinator_offset *is);
u64 coordinator_limited_bytes(const struct coordinator *c);
bool coordinator_lacks_room(const struct coordinator *c, u64 bytes);
/* May the call's group, which need not exist, grow by so much? */
enum coordinator_status coordinator_room(const struct coordinator_call *call, u64 bytes);
/* The same for a member's new record. `old` NULL: it is a further member. */
enum coordinator_status coordinator_member_room(const struct coordinator_call *call,
                                                const struct member *old,
                                                const struct coordinator_member *is);

/* ---- members.c: what both group protocols share ---- */

/* Appends a new member id to call->member. */
str coordinator_make_member_id(struct coordinator_call *call, str prefix);
/* The member that a request names, which thereby counts as alive. */
enum coordinator_status coordinator_identify(const struct coordinator_call *call,
                                             enum coordinator_group_type type, struct member **out);
/* Gives a static member's place to its successor. */
struct member *coordinator_member_replace(struct coordinator *c, struct group *g,
                                          struct member *old, const struct coordinator_member *is);
void coordinator_set_profile(struct coordinator_member *m, const struct coordinator_profile *p);
/* Removes a member that has left or is taken for dead, and rebalances. */
void coordinator_evict(struct coordinator *c, struct group *g, struct member *m);
enum coordinator_status coordinator_leave(struct coordinator_call *call);

/* ---- classic.c ---- */

enum coordinator_status coordinator_join(struct coordinator_call *call);
enum coordinator_status coordinator_join_result(struct coordinator_call *call);
enum coordinator_status coordinator_sync(struct coordinator_call *call);
enum coordinator_status coordinator_sync_result(struct coordinator_call *call);
enum coordinator_status coordinator_heartbeat(struct coordinator_call *call);
void coordinator_rebalance(struct coordinator *c, struct group *g);
void coordinator_end_delay(struct coordinator *c, struct group *g);
void coordinator_end_phase(struct coordinator *c, struct group *g); /* its time is over */

/* ---- consumer.c ---- */

enum coordinator_status coordinator_consumer_heartbeat(struct coordinator_call *call);
enum coordinator_status coordinator_assign(struct coordinator_call *call);
void coordinator_raise_epoch(struct coordinator *c, struct group *g);
enum coordinator_phase coordinator_consumer_phase(const struct group *g);
bool coordinator_is_held(const struct group *g, const struct coordinator_partition *p);
/* Moves the member towards its target, or asks for a target assignment first. */
enum coordinator_status coordinator_reconcile(struct coordinator_call *call, struct member *m);

/* ---- mixed.c ---- */

bool coordinator_may_upgrade(const struct group *g);
void coordinator_upgrade(struct coordinator *c, struct group *g);
bool coordinator_is_upgrading(const struct group *g);
void coordinator_downgrade_if_classic(struct coordinator *c, struct group *g);
/* The generation that the requests of a classic member must have. */
i32 coordinator_generation_of(const struct group *g, const struct member *m);
/* `old` is the member, its pending id, its static predecessor, or NULL. */
enum coordinator_status coordinator_mixed_join(struct coordinator_call *call, struct member *old);
enum coordinator_status coordinator_mixed_result(struct coordinator_call *call);
/* For a heartbeat or a sync: must the classic member join again? */
enum coordinator_status coordinator_mixed_check(const struct coordinator_call *call,
                                                struct member *m);

/* ---- offsets.c ---- */

enum coordinator_status coordinator_check_commit(const struct coordinator_call *call);
struct group *coordinator_group_for_offsets(struct coordinator_call *call); /* creates it */
enum coordinator_status coordinator_commit(struct coordinator_call *call);
enum coordinator_status coordinator_fetch(struct coordinator_call *call);
enum coordinator_status coordinator_delete_offsets(struct coordinator_call *call);
enum coordinator_status coordinator_forget_topic(struct coordinator_call *call);
bool coordinator_group_has_aged(struct coordinator *c, const struct group *g, u64 time_us);
void coordinator_age_group(struct coordinator *c, struct group *g); /* may delete it */

/* ---- transaction_rows.c: the only file that changes transactions and staged offsets ---- */

bool coordinator_transaction_row_count(struct coordinator *c, str key,
                                       str value); /* false: corrupt */
void coordinator_transaction_rows_read_index(struct coordinator *c);
void coordinator_transaction_rows_write_index(struct coordinator *c);
void coordinator_transaction_rows_clear(struct coordinator *c);
bool coordinator_transaction_row_has_aged(const struct transaction_row *row, u64 time_us);
void coordinator_transaction_row_age(struct coordinator *c, str key); /* deletes it if it has */

/* What these return is valid until the next find, or a change of the row. A put may borrow from it. */
struct transaction coordinator_transaction_of(const struct transaction_row *row);
u32 coordinator_transaction_place(struct coordinator *c, str id); /* in c->rows */
bool coordinator_transaction_find(struct coordinator *c, str id, struct transaction *out);
void coordinator_transaction_put(struct coordinator *c, const struct transaction *t);
bool coordinator_staged_find(struct coordinator *c, str group, i64 producer_id,
                             struct staged_offsets *out);
str coordinator_staged_key(struct coordinator *c, str group, i64 producer_id);
/* Those before their marker. *at is 0 at first. */
bool coordinator_staged_next(struct coordinator *c, str group, u32 *at, struct staged_offsets *out);
void coordinator_staged_put(struct coordinator *c, const struct staged_offsets *s);

/* An empty record if there is none. A put of an empty one deletes the row. */
struct coordinator_share coordinator_share_find(struct coordinator *c, str group);
void coordinator_share_put(struct coordinator *c, const struct coordinator_share *s);

/* ---- share.c ---- */

enum coordinator_status coordinator_share_heartbeat(struct coordinator_call *call);
enum coordinator_status coordinator_share_config(struct coordinator_call *call);
enum coordinator_status coordinator_share_list(struct coordinator_call *call);
enum coordinator_status coordinator_share_change(struct coordinator_call *call);

/* ---- transactions.c ---- */

enum coordinator_status coordinator_init_producer(struct coordinator_call *call);
enum coordinator_status coordinator_enlist(struct coordinator_call *call);
enum coordinator_status coordinator_end_transaction(struct coordinator_call *call);
enum coordinator_status coordinator_complete_transaction(struct coordinator_call *call);
enum coordinator_status coordinator_describe_transaction(struct coordinator_call *call);
enum coordinator_status coordinator_list_transactions(struct coordinator_call *call);
enum coordinator_status coordinator_restore_transaction(struct coordinator_call *call);
void coordinator_time_out_transaction(struct coordinator *c, str id, u64 serial);

/* ---- staged.c ---- */

enum coordinator_status coordinator_stage_offsets(struct coordinator_call *call);
enum coordinator_status coordinator_end_staged(struct coordinator_call *call);
void coordinator_staged_partitions(struct coordinator *c, str group, struct buf *set);
/* The transactions stay open, and their markers commit the remaining offsets. */
void coordinator_staged_delete(struct coordinator *c, str group,
                               bool (*is_dropped)(const struct coordinator_offset *, const void *),
                               const void *context);
void coordinator_discard_staged(struct coordinator *c, str group);

/* ---- admin.c ---- */

enum coordinator_status coordinator_describe(struct coordinator_call *call);
/* Moves on in a list. False: the list or its page has ended, and the reply says where to go on. */
bool coordinator_page_next(struct coordinator_call *call, struct row_cursor *rows, u32 taken);
enum coordinator_status coordinator_list(struct coordinator_call *call);
enum coordinator_status coordinator_delete(struct coordinator_call *call);

/* ---- timeouts.c ---- */

void coordinator_timeouts_find(struct coordinator *c, const struct machine_look *look,
                               struct buf *body);
u64 coordinator_timeouts_fetch(struct coordinator *c, str body);
MUST_USE err coordinator_timeouts_apply(struct coordinator *c, str body);

/* ---- check.c ---- */

MUST_USE err coordinator_check(struct machine *base);
