/* The bytes of a fragment (docs/formats/objects.md), without I/O.
 *
 *     fragment := (cell | crc:u32)* | footer
 *
 * A chunk is cut into stripes of k cells, and each stripe gets m parity cells. The fragment at
 * position p has cell p of every stripe. The last stripe has cells of ceil(rest / k) bytes, padded
 * with zeros. A cell's CRC-32C also covers the chunk's id, the position and the stripe's number, so
 * a cell is valid only in its own place. */
#pragma once

#include "algorithms/erasure/erasure.h"
#include "base/buf.h"

#define FRAGMENT_CELL_BYTES_MAX   (64 * KIB)
#define FRAGMENT_NAME_BYTES_MAX   1024
#define FRAGMENT_FOOTER_BYTES_MAX (FRAGMENT_NAME_BYTES_MAX + 128)

struct chunk_id {
    u32 bucket;
    u8 blob[16];
    u32 number;
};
int chunk_id_compare(const struct chunk_id *a, const struct chunk_id *b);

struct chunk_format {
    struct erasure_code code;
    u32 cell_bytes;
};

static inline u32 chunk_positions(struct chunk_format f) { return f.code.data + f.code.parity; }
static inline u32 chunk_stripe_bytes(struct chunk_format f) { return f.code.data * f.cell_bytes; }
/* The data that is coded and sent at once: whole stripes, and at most 1 MiB. */
u32 chunk_batch_bytes(struct chunk_format f);
/* Of each fragment, without its footer, for so much data from the start of a stripe. */
u32 fragment_bytes(struct chunk_format f, u32 data_bytes);

/* Consecutive stripes of a chunk. Zero but for the first four fields, to begin. */
struct stripes {
    struct chunk_id id;
    struct chunk_format format;
    u32 offset, length; /* in the chunk; `offset` is the start of a stripe */
    struct buf fragments[ERASURE_CELLS_MAX];
};
void stripes_done(struct stripes *s);

void stripes_encode(struct stripes *s, const u8 *data); /* fills all fragments */
bool stripes_verify(const struct stripes *s, u32 position);
/* Fills the wanted fragments from k intact ones. */
void stripes_rebuild(struct stripes *s, erasure_set intact, erasure_set wanted);
/* Writes `length` bytes of data, from k intact fragments. */
void stripes_decode(struct stripes *s, erasure_set intact, u8 *out);
/* Continues the checksum of a whole fragment, which is a CRC of its cells' CRCs. */
u32 stripes_sum(const struct stripes *s, u32 position, u32 sum);

struct fragment_footer {
    struct chunk_id id;
    struct chunk_format format;
    u32 length; /* of the chunk */
    u8 position;
    /* Of every fragment, as the writer computed them. A rebuilt fragment must match. */
    u32 sums[ERASURE_CELLS_MAX];
    str name; /* of the object, encrypted; borrowed */
};
void fragment_footer_append(const struct fragment_footer *footer, struct buf *out);
/* `tail` ends with the footer. Returns the footer's length; 0: it is damaged. */
size_t fragment_footer_decode(str tail, struct fragment_footer *out);
