/* Commands in a keyspace that caches an origin (kv/origin.h). The state machine does no I/O:
 *
 * - A command that needs a key whose value is unknown stops with a miss, and nothing of its log entry
 *   remains. The frontend loads the key and sends the request again.
 * - A load takes a lease, and fills the key only if the lease still holds. Each write and each
 *   invalidation removes the lease. Source: Nishtala et al. 2013, Scaling Memcache at Facebook.
 * - With write=through or behind, a write marks its key as pending in the same log entry. A pending
 *   key has no expiry time and is not evicted. With write=through, later commands on it stop as
 *   they do for a miss. */
#pragma once

#include "model/kv/origin.h"
#include "model/kv/redis/call.h"

#define ORIGIN_ROW_LETTER 'o'
#define KV_ORIGIN_ERROR   "ORIGIN "
#define KV_ORIGIN_IS_FULL "OVERLOADED limit=origin.pending"

/* The text of a PARCEL_ORIGIN_WRITE, whose channel is the key: keyspace:u32 | time_us:u64 | seed:u64.
 * The reply of a write-through carries one for each key, and Q.ORIGIN VERDICT takes the text. */
#define ORIGIN_WRITE_TOKEN_BYTES 20

/* The first element of the replies of Q.ORIGIN STATE, LEASE and VERDICT. The second is an error. */
enum origin_state {
    ORIGIN_READY,       /* a command can run; of a write: the origin has accepted it */
    ORIGIN_MISSING,     /* nobody loads the key */
    ORIGIN_LEASED,      /* to the caller */
    ORIGIN_LOADING,     /* under another lease */
    ORIGIN_UNCONFIRMED, /* a write-through is pending */
    ORIGIN_FAILED,      /* the latest load, or the write */
    ORIGIN_FORGOTTEN,   /* the answer to the write is no longer kept */
};

/* The first element of the reply of Q.ORIGIN PENDING. The request's fields for the version, the series,
 * the base and the set fields follow, and then its body. */
enum origin_delivery {
    ORIGIN_DELIVER_NOTHING,
    ORIGIN_DELIVER_PUT,
    ORIGIN_DELIVER_PATCH,
    ORIGIN_DELIVER_DELETE,
    ORIGIN_DELIVER_LOST, /* the value is gone, which only an incomplete restore can cause */
};

/* ---- origins.c ---- */

/* Runs c->command in a keyspace with an origin. `run` runs its handler. */
void origin_run(struct kv_call *c, void (*run)(struct kv_call *c));
/* True: the command must stop its whole log entry, and the error is written to `w`. A script asks
 * this before each call. No limit holds for the commit of a prepared transaction. */
bool origin_stops(const struct kv_call *c, const struct redis_command *cmd, bool is_commit,
                  struct resp_writer *w);

/* False for a command that only overwrites or deletes its keys, or that ignores the origin. */
bool origin_command_reads(const struct redis_command *cmd, const str *argv, u32 argc);
/* Appends the key of a miss. False: the reply is none. */
bool origin_read_miss(str reply, u32 *keyspace, struct buf *key);

/* ---- origin_commands.c ---- */

bool origin_parse_u64(str text, u64 *out);
MUST_USE err origin_restore(struct kv_machine *m, str key, str value);
void origin_unite(struct kv_machine *left, const struct kv_machine *right);

/* ---- link_loss.c: links after an accepted loss of log entries ---- */

void origin_note_loss(const struct machine *m, u64 term, struct buf *tick_body); /* machine_ops */
void origin_note_past_loss(const struct machine *m, u64 term, struct buf *tick_body);
bool origin_apply_loss(struct kv_call *c, str tick_body); /* false: the TICK has another purpose */
void origin_forget_loss_term(struct kv_machine *m);       /* in a split or a merge */
bool origin_is_loss_row(str key, str value);
bool origin_has_unsafe_keys(const struct kv_machine *m); /* the flush after a loss has failed */
