/* A node's metric history: two rings of samples, and their records in the files
 * of docs/formats/metrics.md. This file does no I/O. */
#pragma once

#include "base/buf.h"
#include "server/series/table.h"

enum {
    SERIES_RING_SAMPLES = 8640, /* a day of fine samples, or 60 days of coarse ones */
    SERIES_FINE_PER_COARSE = 60,
    SERIES_RECORD_BYTES = 192,
    SERIES_FILES = 2, /* a sample has a record in each */
};

enum series_resolution { SERIES_FINE, SERIES_COARSE, SERIES_RESOLUTIONS };

#define SERIES_FILE_BYTES ((u64)SERIES_RESOLUTIONS * SERIES_RING_SAMPLES * SERIES_RECORD_BYTES)

struct series_sample {
    u64 number;                 /* within its resolution, from 1 */
    u64 at_ms;                  /* since 1970; may step back */
    float values[SERIES_COUNT]; /* not negative; NAN: unknown */
};

struct series_history {
    struct series_sample *slots;    /* owned */
    u64 newest[SERIES_RESOLUTIONS]; /* numbers; 0: the ring is empty */
};

void series_history_init(struct series_history *h);
void series_history_done(struct series_history *h);

/* Adds a fine sample, and after every SERIES_FINE_PER_COARSE of them a coarse one. */
const struct series_sample *series_history_add(struct series_history *h, u64 at_ms,
                                               const float values[SERIES_COUNT]);

/* NULL: the sample was overwritten, was lost, or does not exist yet. */
const struct series_sample *series_history_at(const struct series_history *h,
                                              enum series_resolution resolution, u64 number);
/* The least number of the latest `count` samples. */
u64 series_history_first(const struct series_history *h, enum series_resolution resolution,
                         u64 count);

/* Returns the record's offset in the file. */
u64 series_record_encode(const struct series_sample *s, enum series_resolution resolution, u32 file,
                         u8 out[SERIES_RECORD_BYTES]);
/* Takes the valid records of a piece of the file, and skips all others. `offset` is a multiple of
 * SERIES_RECORD_BYTES. File 0 has the samples, and a later file only adds values to them. */
void series_history_load(struct series_history *h, u32 file, u64 offset, str piece);

struct series_query {
    enum series_resolution resolution;
    u64 after;      /* a sample's number */
    u64 since_ms;   /* since 1970 */
    u64 ids;        /* a bit for each series; 0: all */
    u64 values_max; /* the answer ends with the sample that reaches this count */
};

/* Appends the JSON members `series` and `samples`, each after a comma, and `next` if the answer
 * is incomplete. */
void series_history_put_json(const struct series_history *h, const struct series_query *query,
                             struct buf *out);
