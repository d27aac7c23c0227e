/* A systematic Reed-Solomon code over GF(2^8): k data cells and m parity cells, of which any k give
 * the others. With k = 1 every cell is a copy. ISA-L does the arithmetic.
 *
 * Encoding and decoding are the same operation:
 *
 *     erasure_plan_init(&plan, code, present, wanted);    once for a chunk
 *     erasure_run(&plan, cells, bytes);                   for each of its stripes
 *
 * The code detects no damage. The caller verifies each cell first. */
#pragma once

#include "base/types.h"

#define ERASURE_CELLS_MAX  14
#define ERASURE_PARITY_MAX 3

struct erasure_code {
    u8 data, parity;
};

typedef u32 erasure_set; /* a bit for each position; the data cells come first */

bool erasure_code_is_valid(struct erasure_code code);

static inline erasure_set erasure_data_cells(struct erasure_code code)
{
    return (1U << code.data) - 1;
}

static inline erasure_set erasure_parity_cells(struct erasure_code code)
{
    return ((1U << code.parity) - 1) << code.data;
}

struct erasure_plan {
    u8 source_count, target_count;
    u8 sources[ERASURE_CELLS_MAX], targets[ERASURE_PARITY_MAX]; /* positions */
    u8 tables[32 * ERASURE_CELLS_MAX * ERASURE_PARITY_MAX];
};

/* Plans to compute the wanted cells that are not present, from the first k present ones. False: fewer
 * than k are present. */
MUST_USE bool erasure_plan_init(struct erasure_plan *plan, struct erasure_code code,
                                erasure_set present, erasure_set wanted);

/* `cells` is indexed by position. Only the plan's sources are read, and its targets written. */
void erasure_run(const struct erasure_plan *plan, u8 *const cells[], u32 cell_bytes);
