/* A keyspace with consistency=byzantine: its members agree on the order of batches (src/algorithms/pbft), and each runs them on its own replica. What
 * comes of them is the same everywhere, down to one hash: docs/design/ledger.md.
 *
 * The machine is that replica, in a log of its own. It knows no command of clients but as part of a batch, and two of the host's:
 *
 *     ledger.keep ROW...          rows of the protocol: kind:u8 | len:u8 | name | value; without a value it goes
 *     ledger.run INDEX HASH       the next batch, whose text and requests are rows: replies as run_reply_* reads them
 *
 * and those of take.c, for a state that comes from others. */
#pragma once

#include "replica/machine/machine.h"
#include "algorithms/merkle/certificate.h"
#include "algorithms/merkle/history.h"
#include "storage/store/store.h"

enum ledger_row {                          /* kinds; numbers are in stores */
                  LEDGER_ROW_KEY = 1,      /* the user's key: row as a proof has it */
                  LEDGER_ROW_WRITER = 2,   /* which of a writer's requests were run */
                  LEDGER_ROW_PAGE = 3,     /* of the state tree, by hash */
                  LEDGER_ROW_NODE = 4,     /* of the history: level:u8 | index:u64be */
                  LEDGER_ROW_HEADER = 5,   /* index:u64be */
                  LEDGER_ROW_BATCH = 6,    /* by hash */
                  LEDGER_ROW_REQUEST = 7,  /* by hash */
                  LEDGER_ROW_CONFIG = 8,   /* config and certificate, by its number */
                  LEDGER_ROW_APPROVED = 9, /* the first config that this node signed */
                  LEDGER_ROW_HARD = 10,    /* of pbft.h, this one's own, from here on */
                  LEDGER_ROW_VOTE = 11,    /* index:u64be | kind:u8 */
                  LEDGER_ROW_STABLE = 12,
                  LEDGER_ROW_STATEMENT = 13, /* of a marked batch that is not stable: index:u64be */
                  LEDGER_ROW_PAST = 14,     /* what a row of LEDGER_ROW_KEY was: ledger_past_name */
                  LEDGER_ROW_APPROVAL = 15, /* of the next config, by a member's place */
                  LEDGER_ROW_END =
                      16, /* the stable state behind which a config's time was over, by its number */
                  LEDGER_ROW_SELF = 17, /* this replica's key */
                  LEDGER_ROW_OLD_PAGES =
                      18, /* pages that no later state has: index:u64be | part:u32be */
                  LEDGER_ROW_EFFECTS = 19,   /* leaves of a batch, effects.h: index:u64be */
                  LEDGER_ROW_LIBRARIES = 20, /* functions, as FUNCTION DUMP tells them */
                  LEDGER_ROW_AGAIN =
                      21, /* the latest batch that has a request once more, by its hash */
};

/* Hash of the key, and the batch from the newest on: what a scan finds first is what it was behind that batch. */
#define LEDGER_PAST_BYTES (DIGEST_BYTES + 8)
static inline void ledger_past_name(const struct digest *key, u64 batch, u8 out[LEDGER_PAST_BYTES])
{
    mem_copy(out, key->at, DIGEST_BYTES);
    put_u64be(out + DIGEST_BYTES, ~batch);
}

struct ledger_options {
    u32 keyspace_first; /* of the store, which is by key */
};
struct machine *ledger_machine_new(struct store *store, const struct ledger_options *options);
bool ledger_is_machine(const struct machine *m);
bool ledger_lacks(
    const struct machine *m); /* it lost some of what it had: it takes part in nothing */

struct ledger_position {
    u64 executed, time_us, marked;
    u32 config;            /* the number of the one in force */
    struct digest members; /* and its hash */
    struct digest state;   /* behind the newest marked batch */
    struct history history;
};
void ledger_position(const struct machine *m, struct ledger_position *out);
/* False: there is none. *value is borrowed until the machine is asked for anything else. */
bool ledger_find_row(struct machine *m, enum ledger_row kind, str name, str *value);
MUST_USE err ledger_find_page(struct machine *m, const struct digest *hash, struct buf *out);
bool ledger_find_config(struct machine *m, u32 number, str *row);
bool ledger_find_end(struct machine *m, u32 number, str *row);
bool ledger_has_next(
    struct machine
        *m); /* a config is decided, and no batch has ended the time of the one in force */
/* What a user's key was behind that batch; `key` is the hash of its row's name. *batch 0: it was not there yet. */
MUST_USE err ledger_find_past(struct machine *m, const struct digest *key, u64 *batch,
                              struct buf *row);
/* All rows of a kind, in order of their names. */
void ledger_each_row(struct machine *m, enum ledger_row kind, store_visit_fn fn, void *context);
/* From that name on. Rows that were deleted before it cost nothing: a store passes them one by one. */
void ledger_each_row_from(struct machine *m, enum ledger_row kind, str name, store_visit_fn fn,
                          void *context);
bool ledger_has_run(struct machine *m, const struct digest *writer, u64 number);
/* Above all numbers under which this writer may have asked for anything: one that comes back begins there, whatever its clock says. */
u64 ledger_free_number(struct machine *m, const struct digest *writer);

struct ledger_question {
    str key;
    u64 since; /* that the state goes on from the one behind this batch, too; 0: not asked for */
    u64 at;    /* what the key was behind this batch; 0: what it is in the newest stable state */
};
/* A file of merkle/proof.h. ERR_NOT_FOUND: there is no stable state yet, or none that has this batch. */
MUST_USE err ledger_prove(struct machine *m, const struct ledger_question *q, struct buf *out);
/* The same without a row. *latest is the proof's last statement, whose signatures are not checked. */
MUST_USE err ledger_prove_members(struct machine *m, struct ledger_statement *latest,
                                  struct buf *out);
/* The words of Q.PROOF, and the reply to them. */
#define LEDGER_PROOF_SYNTAX "-ERR syntax error: Q.PROOF key [SINCE batch] [AT batch]\r\n"
bool ledger_read_question(const struct entry_command *words, struct ledger_question *out);
void ledger_answer_proof(struct machine *m, const struct entry_command *words, struct buf *out);
/* The first batch of which the members tell what was: the past before it is not kept. */
u64 ledger_kept_from(struct machine *m);
u64 ledger_kept_bytes(const struct machine *m); /* of it, and of what is */
/* That the header of this batch is the last one behind it. */
MUST_USE err ledger_prove_header(struct machine *m, u64 behind, struct history_path *out);

/* ---- A state that comes from others: take.c ---- */

/* Is this replica without a state, as one that others signed is on its way? */
bool ledger_is_taking(const struct machine *m, u64 *behind, bool *is_empty);
/* Rows as they were behind that batch, for `ledger.take`: each len:u32 and its bytes. `next`: where to go on; empty: that is all.
 * ERR_NOT_FOUND: this replica has not come there, or does not keep it. */
MUST_USE err ledger_tell_rows(struct machine *m, u64 behind, str from, struct buf *next,
                              struct buf *out);
MUST_USE err ledger_tell_edge(struct machine *m, u64 behind, struct buf *header, struct buf *edge);

/* That the history behind batch `upto` goes on from the one behind `from`. ERR_NOT_FOUND: this replica has not come there. */
MUST_USE err ledger_prove_extension(struct machine *m, u64 from, u64 upto,
                                    struct history_path *out);

/* Who the members are and what they signed last, as who knows the ledger's id can judge by himself. */
void ledger_tell_members(struct machine *m, struct buf *out);
struct ledger_members { /* borrows */
    struct digest ledger;
    struct ledger_config config;    /* in force */
    struct ledger_statement latest; /* index 0: none yet */
    str first;                      /* the first config, as its row */
};
bool ledger_members_read(str bytes, struct ledger_members *out); /* false: it proves nothing */

/* ---- Requests: writer:32 | number:u64 | acked:u64 | entries of clients, each len:u32 and its bytes | the writer's signature:64 ---- */

struct ledger_request {
    struct digest writer;
    u64 number; /* of the writer, each once */
    u64 acked;  /* all up to here were answered, and will not come again */
    str entries;
    const u8 *signature;
};
#define LEDGER_REQUEST_HEAD 48
#define LEDGER_REQUEST_MAX  (2 * MIB)  /* the same for all, or some would lack what others run */
#define LEDGER_REPLIES_MAX  (16 * MIB) /* to one: what is longer is not told */
MUST_USE err ledger_request_decode(str bytes, struct ledger_request *out);

/* Of a command that members refuse whatever its keys hold: true, and what they would say is appended. */
bool ledger_refuses(const struct entry *e, struct buf *reply);

/* The one that ends the time of the members: nobody's, and nothing runs for it. Each member makes it for itself when the next config is decided. */
void ledger_change_request(u32 number, struct buf *out);

/* ---- What `ledger.run` replies: count:u32 | count * (hash:32 | len:u32 | replies, each len:u32 and its bytes) | is_marked:u8 | [statement] ---- */

/* Rows for `ledger.keep`, as one argument each. */
void ledger_put_row(struct buf *out, enum ledger_row kind, str name, str value);
void ledger_put_member_row(struct buf *out, enum ledger_row kind, u32 number,
                           str value); /* CONFIG, END */
