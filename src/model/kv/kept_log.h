/* A log among the kept rows of a partition (kept.h), in pieces of some 64 KiB:
 *
 *   key 'x' | number:u64be     fmt:u8 = 1 | entries
 *
 * Numbers go up by one. The latest piece grows in memory, and is a row whenever somebody asks for rows. So pieces are the same on every replica,
 * also behind a restart, if the owner closes one only to append to the next, and keeps `latest_number` among its state. What an entry is, it says, too. */
#pragma once

#include "model/kv/kept.h"

struct kept_log {
    u8 letter;        /* of its keys */
    struct kept rows; /* the owner may keep others beside them, of other lengths */
    struct buf latest;
    u64 latest_number; /* also when there is no piece any more */
    bool is_newer;     /* the latest piece has more than its row */
};

struct kept_piece {
    u64 number;
    str entries; /* borrowed until the next change */
};

#define KEPT_PIECE_BYTES ((size_t)64 * KIB)

void kept_log_done(struct kept_log *l); /* and empty again; the letter stays */
/* From *at = 0 on, in order. */
bool kept_log_next(const struct kept_log *l, u32 *at, struct kept_piece *out);
bool kept_log_find(const struct kept_log *l, u64 number, str *entries);

/* To the latest piece, or a new one. Returns where it stands in the entries of piece `latest_number`. */
u32 kept_log_append(struct kept_log *l, str entry);
str kept_log_latest(
    const struct kept_log *l);           /* the entries of the piece that grows; empty: none does */
void kept_log_close(struct kept_log *l); /* what comes next begins another one */
void kept_log_drop(struct kept_log *l, u64 number);

/* For machine_ops.local_rows. restore: false, it is no piece. */
void kept_log_each(struct kept_log *l, enum machine_rows which, machine_row_fn fn, void *context);
bool kept_log_restore(struct kept_log *l, str key, str value);
u64 kept_log_digest(struct kept_log *l);
