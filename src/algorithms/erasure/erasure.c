#include "algorithms/erasure/erasure.h"

#include "base/assert.h"
#include "base/mem.h"

#include <isa-l/erasure_code.h>

#define MATRIX_BYTES (ERASURE_CELLS_MAX * ERASURE_CELLS_MAX)

bool erasure_code_is_valid(struct erasure_code code)
{
    return code.data && code.parity <= ERASURE_PARITY_MAX &&
           code.data + code.parity <= ERASURE_CELLS_MAX;
}

/* Row p of the generator matrix gives cell p from the data. The inverse of the sources' rows gives the
 * data from the sources, so their product gives a target from the sources.
 *
 * The matrix is part of the stored format. Any k rows of a Cauchy matrix can be inverted, which does
 * not hold for gf_gen_rs_matrix. */
static void make_tables(struct erasure_plan *plan, struct erasure_code code)
{
    u8 generator[MATRIX_BYTES], of_sources[MATRIX_BYTES], inverse[MATRIX_BYTES],
        product[MATRIX_BYTES] = {0};
    size_t k = code.data;

    gf_gen_cauchy1_matrix(generator, code.data + code.parity, code.data);
    for (size_t i = 0; i < k; i++)
        mem_copy(of_sources + i * k, generator + plan->sources[i] * k, k);
    if (gf_invert_matrix(of_sources, inverse, code.data)) panic("a Cauchy matrix is singular");
    for (size_t t = 0; t < plan->target_count; t++)
        for (size_t column = 0; column < k; column++)
            for (size_t i = 0; i < k; i++)
                product[t * k + column] ^= gf_mul(generator[plan->targets[t] * k + i],
                                                  inverse[i * k + column]);
    ec_init_tables(code.data, plan->target_count, product, plan->tables);
}

bool erasure_plan_init(struct erasure_plan *plan, struct erasure_code code, erasure_set present,
                       erasure_set wanted)
{
    assert(erasure_code_is_valid(code));
    present &= erasure_data_cells(code) | erasure_parity_cells(code);
    if (__builtin_popcount(present) < code.data) return false;
    plan->source_count = plan->target_count = 0;
    for (u8 position = 0; position < code.data + code.parity; position++) {
        bool is_present = present >> position & 1;
        if (is_present && plan->source_count < code.data)
            plan->sources[plan->source_count++] = position;
        if (!is_present && wanted >> position & 1) plan->targets[plan->target_count++] = position;
    }
    if (code.data > 1 && plan->target_count) make_tables(plan, code);
    return true;
}

void erasure_run(const struct erasure_plan *plan, u8 *const cells[], u32 cell_bytes)
{
    u8 *sources[ERASURE_CELLS_MAX], *targets[ERASURE_PARITY_MAX];

    if (plan->source_count == 1) {
        for (u32 i = 0; i < plan->target_count; i++)
            mem_copy(cells[plan->targets[i]], cells[plan->sources[0]], cell_bytes);
    } else if (plan->target_count && cell_bytes) {
        for (u32 i = 0; i < plan->source_count; i++) sources[i] = cells[plan->sources[i]];
        for (u32 i = 0; i < plan->target_count; i++) targets[i] = cells[plan->targets[i]];
        ec_encode_data((int)cell_bytes, plan->source_count, plan->target_count, (u8 *)plan->tables,
                       sources, targets);
    }
}
