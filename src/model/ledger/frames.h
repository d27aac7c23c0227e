/* The messages of src/algorithms/pbft as bytes between members, with what proves them. A frame is opened only if its seal is good, and a claim of a
 * VIEW_CHANGE only with its certificate; so the core believes what it is given. docs/formats/ledger.md has the bytes.
 *
 *     frame := type:u8 | place:u8 | number of the config:u32 | len:u32 | fields | seal | what the fields name by hash */
#pragma once

#include "model/ledger/keys.h"
#include "algorithms/pbft/pbft.h"

struct proven_prepare {
    bool is_there;
    u8 flags;
    u64 view;
    struct digest hash;
    u8 signature[LEDGER_SIGNATURE_BYTES];
};

struct proven_slot {
    u64 index;
    struct proven_prepare prepares[PBFT_MEMBERS_MAX];
    struct pbft_claim claim; /* ours, with the certificate that it had when it was made */
    struct buf certificate;
};

#define PROVEN_MARKS                                                                               \
    (2 * PBFT_MARKS) /* of a member: more than the core has, which hears of ours later */
struct proven_mark {
    struct pbft_mark mark;
    u8 statement[LEDGER_STATEMENT_BYTES];
    u8 signature[LEDGER_SIGNATURE_BYTES];
    bool is_signed;
};

struct ledger_frames {
    const struct ledger_keys *keys;
    struct ledger_config config;
    struct digest ledger;
    u8 self;
    u64 signatures, macs; /* that this member has made */
    struct pbft_mark
        begun; /* the state behind which these members began, which the ones before signed; 0: they are the first */
    struct digest shared[PBFT_MEMBERS_MAX];
    u64 stable_index; /* slots are of the PBFT_WINDOW_MAX batches behind it */
    struct proven_slot slots[PBFT_WINDOW_MAX];
    struct proven_mark marks[PBFT_MEMBERS_MAX][PROVEN_MARKS];
    struct buf stable;    /* statement | certificate, of the newest stable one; empty: none yet */
    struct buf certified; /* the same of the newest that a VIEW_CHANGE had */
    u64 certified_index;
    struct buf changes[PBFT_MEMBERS_MAX]; /* the newest VIEW_CHANGE of each, as it came */
    u64 change_views[PBFT_MEMBERS_MAX];
    struct buf new_view,
        offered; /* with which the newest view began; the latest NEW_VIEW that came */
    struct buf scratch;
    /* what proven_open gives out is here until the next call */
    struct pbft_view_change opened[PBFT_MEMBERS_MAX];
    struct pbft_claim claims[PBFT_MEMBERS_MAX][PBFT_WINDOW_MAX];
    struct rcbuf *batch;
};

/* The config is borrowed. False: this node is no member. */
bool proven_init(struct ledger_frames *f, const struct ledger_keys *keys,
                 const struct ledger_config *config, const struct digest *ledger,
                 const struct pbft_mark *begun);
void proven_done(struct ledger_frames *f);

/* A message of our own; `to` PBFT_ALL: proven_address makes it good for one. */
void proven_seal(struct ledger_frames *f, const struct pbft_message *m, struct buf *out);
void proven_address(struct ledger_frames *f, u8 *frame, size_t len, u8 to);
/* ERR_INVALID: its seal, or a proof in it, is not good. */
MUST_USE err proven_open(struct ledger_frames *f, str frame, struct pbft_message *out);

/* One of our own, which came back. */
MUST_USE err proven_open_own(struct ledger_frames *f, str frame, struct pbft_message *out);

/* The core has entered the view of the latest NEW_VIEW: others may want it. */
void proven_note_entered(struct ledger_frames *f);

/* The state behind a marked batch, as our own replica has it: CHECKPOINTs name it by its hash. */
void proven_note_statement(struct ledger_frames *f, const struct ledger_statement *s,
                           struct pbft_mark *out);
/* What a record needs to be shown to others later: of PREPARED its certificate, of STABLE statement and certificate. */
void proven_prove_record(struct ledger_frames *f, const struct pbft_record *r, struct buf *out);
/* After a start: every record of the log, a slot's PROPOSED before its PREPARED. */
void proven_take_proof(struct ledger_frames *f, const struct pbft_record *r, str proof);
bool proven_statement(struct ledger_frames *f, const struct digest *hash,
                      struct ledger_statement *out);
