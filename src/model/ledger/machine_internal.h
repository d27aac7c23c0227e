/* Between machine.c (rows of the replica), run.c (batches), pages.c (the state tree), functions.c and members.c. */
#pragma once

#include "base/mem.h"
#include "model/ledger/effects.h"
#include "model/ledger/ledger.h"
#include "replica/machine/entry.h"
#include "algorithms/merkle/row.h"
#include "model/registers/registers.h"

struct functions;
struct redis_command;

struct ledger {
    struct machine base;
    struct store *store;
    u32 keyspace;
    bool is_copy; /* copy.h */
    u64 hlc, lacks, rows, bytes;
    struct ledger_position at;
    u64 taking;    /* not 0: the state behind that batch comes from others, and is not whole */
    bool is_empty; /* of what it had before */
    struct buf dropped_upto;
    struct runner *runner;
    struct register_state *value;
    u8 apply_ver;         /* of the batch that runs. A writer's entries have no say in it. */
    struct digest writer; /* of the request that runs */
    bool has_law;         /* law.c */
    struct buf law_bytes;
    struct ledger_config law;
    struct functions *functions; /* NULL: none was called yet */
    struct effects effects;      /* of the batch that runs */
    u64 chance;                  /* of functions: it follows from the header before that batch */
    struct buf name, row, text;

    struct state_work *work; /* pages.c */
    struct buf dropped;
    bool tidies;   /* there may be pages that no state needs any more */
    bool ages;     /* and batches that are older than is kept */
    u64 oldest;    /* batch that is there; 0: not looked up yet */
    u8 tidied[12]; /* no row of LEDGER_ROW_OLD_PAGES is before it */
};

static inline struct ledger *ledger_of(const struct machine *m)
{
    return CONTAINER_OF(m, struct ledger, base);
}

/* ---- machine.c ---- */

void ledger_free(struct machine *m);
u64 ledger_clock_hlc(const struct machine *m);
err ledger_digest(struct machine *m, u64 *out);

err ledger_get(struct ledger *l, enum ledger_row kind, str name, str *value, bool *found);
void ledger_put(struct ledger *l, enum ledger_row kind, str name,
                str value); /* without a value it goes */
/* The same of a row that has a place in the state, by the batch that runs. `before`: the batch that wrote it last. */
void ledger_change(struct ledger *l, enum ledger_row kind, str name, str value, u64 before);

/* ---- run.c ---- */

MUST_USE err ledger_run(struct ledger *l, const struct entry_command *words, struct buf *out);
MUST_USE err ledger_run_words(struct ledger *l, const struct entry *e,
                              const struct entry_command *words,
                              struct buf *reply); /* a client's */

MUST_USE err text_find(struct ledger *l, str key,
                       struct ledger_text *out); /* borrowed until the next row */
/* Whatever the text was, this batch writes it now. */
MUST_USE err text_change(struct ledger *l, str key, const struct ledger_text *was,
                         const struct ledger_text *now);

/* ---- signed_state.c ---- */

MUST_USE err signed_state_find(struct ledger *l, str key, struct ledger_text *out); /* text_find */
MUST_USE err signed_state_check_libraries(struct ledger *l);
/* Checks some rows, and replies with the next cursor. The first and the last cursor are empty. */
MUST_USE err signed_state_check(struct ledger *l, struct reader *cursor, struct buf *out);

/* ---- pages.c ---- */

MUST_USE err pages_update(struct ledger *l); /* behind a marked batch */
/* Rows that are no batch's. Nobody is shown a state without them, so its pages go at once. */
MUST_USE err pages_add(struct ledger *l, const struct effects *rows);
void pages_tidy(struct ledger *l); /* some that no state needs any more */
MUST_USE err ledger_page(struct ledger *l, const struct digest *hash, struct buf *out);

/* ---- past.c ---- */

/* A row of the state becomes another one: what it was stays, as long as the ledger keeps its past. */
void past_note(struct ledger *l, enum ledger_row kind, str name, const struct digest *key,
               str value, u64 before);
void past_note_again(struct ledger *l, const struct digest *request); /* it was run before */
void past_tidy(struct ledger *l); /* some that is older than is kept */
bool past_newest_signed(struct ledger *l,
                        struct ledger_statement *out); /* false: there is none yet */

/* ---- take.c ---- */

MUST_USE err take_drop(struct ledger *l, const struct entry_command *words);
MUST_USE err take_rows(struct ledger *l, const struct entry_command *words);
MUST_USE err take_end(struct ledger *l, const struct entry_command *words);

/* ---- functions.c ---- */

bool functions_take(const struct entry_command *words);
MUST_USE err functions_run(struct ledger *l, const struct entry *e,
                           const struct entry_command *words, struct buf *reply);
/* Deletes the libraries that `now` approves and `next` does not name. */
MUST_USE err functions_retire(struct ledger *l, const struct ledger_config *now,
                              const struct ledger_config *next);
void functions_free(struct functions *f);

/* ---- contracts.c ---- */

/* False: the ledger has contracts=only and refuses the command, and the refusal is replied. */
bool contracts_allow(struct ledger *l, const struct redis_command *cmd,
                     const struct entry_command *words, struct buf *reply);
/* After a successful FUNCTION LOAD, whose reply is `loaded`: is that the approved library's name? */
bool contracts_allow_name(struct ledger *l, const struct entry_command *words, str loaded);

/* ---- law.c ---- */

const struct ledger_config *law_in_force(struct ledger *l);
void law_forget(struct ledger *l); /* it may be another one now */
/* May the writer of the request that runs do that? If not, the refusal is replied. */
bool law_lets(struct ledger *l, const struct redis_command *cmd, struct buf *reply);

/* ---- members.c ---- */

/* True: this command of a client was about the members. */
bool members_run(struct ledger *l, const struct entry *e, struct buf *reply, err *failed);
MUST_USE err members_decide(struct ledger *l); /* what the approvals of a state from others say */
MUST_USE err members_change(struct ledger *l); /* behind the batch that ends their time */
