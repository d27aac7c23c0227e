/* Record batches between two replicas of a topic's partition (docs/formats/peer.md, level 3). The
 * receiver asks for one piece at a time, so a request is also the acknowledgement of the piece
 * before it. A snapshot and a repair use the same two frames. */
#pragma once

#include "base/buf.h"

/* Numbers on the wire. */
enum records_purpose {
    RECORDS_FOR_SNAPSHOT = 1, /* `transfer` is the id of a snapshot that the source is sending */
    RECORDS_FOR_REPAIR = 2,   /* the receiver has chosen `transfer` */
    RECORDS_FINISHED = 3,     /* a repair needs no more; there is no reply */
    RECORDS_START_ONLY = 4,   /* `transfer` is 0, and the reply has only `start` */
};

struct records_request {
    u64 transfer;
    u64 from, to;  /* the batches in this range of offsets */
    u32 bytes_max; /* 0: none; the reply only describes the source. This opens a repair */
    u8 purpose;
};

/* Numbers on the wire. */
enum records_status {
    RECORDS_OK = 0,
    RECORDS_UNAVAILABLE = 1, /* the source has no such transfer, or cannot open one now */
    RECORDS_DAMAGED = 2,     /* the source cannot read its copy at `from` */
};

struct records_reply {
    u64 transfer;
    u8 status;
    u64 start;                          /* committed entries have deleted all records below it */
    u64 first, end, removed_to, layout; /* struct segment_outline; constant during a transfer */
    u64 recovery;                       /* the same */
    u64 from, next;                     /* the piece has all the source's batches in this range */
    u64 created_ms, appended_ms;        /* of the source's file that holds them */
    bool ends_file;
    str batches;
};

void records_request_encode(const struct records_request *r, struct buf *out);
MUST_USE err records_request_decode(str body, struct records_request *out);
void records_reply_encode(const struct records_reply *r, struct buf *out);
MUST_USE err records_reply_decode(str body, struct records_reply *out); /* borrows from the body */
