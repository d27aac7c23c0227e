/* Any bytes as an epsilon, the options of a data set, two pages, and a counter with a ciphertext. */
#include "security/privacy/contributions.h"
#include "security/privacy/dataset.h"
#include "security/privacy/paillier.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static void try_options(str text)
{
    struct problem problem;
    struct dataset d;
    str options[40];
    u32 count = 0;
    u64 epsilon, again;

    if (epsilon_parse(text, &epsilon)) {
        bool is_number = epsilon_parse(str_of(epsilon_print(epsilon).at), &again);
        assert(is_number && again == epsilon);
    }
    while (text.len && count < ARRAY_LEN(options)) options[count++] = str_next_word(&text);
    if (!dataset_parse(options, count, &d, &problem)) return;
    for (u32 i = 0; i < d.bounds_count; i++) {
        u64 sensitivity = dataset_sensitivity(&d, &d.bounds[i]);
        assert(sensitivity && sensitivity <= (u64)1 << 60);
    }
}

static void try_pages(str a, str b)
{
    dp_total groups[2] = {0};
    struct contribution_totals totals = {.rows_max = 2, .group_count = 2, .groups = groups};
    struct buf merged = {0};

    if (contribution_pages_merge(a, b, &merged))
        (void)contribution_totals_add(&totals, buf_str(&merged));
    buf_done(&merged);
}

static void try_counter(str modulus, str ciphertext)
{
    struct buf before = {0}, after = {0};
    struct paillier_counter counter;

    if (paillier_is_modulus(modulus))
        paillier_create(modulus, &before);
    else
        buf_append_str(&before, modulus);
    if (paillier_decode(buf_str(&before), &counter) && paillier_add(&counter, ciphertext, &after))
        assert(after.len == before.len);
    buf_done(&before);
    buf_done(&after);
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    str first = str_from(data, size / 2), second = str_from(data + size / 2, size - size / 2);

    try_options(str_from(data, size));
    try_pages(first, second);
    try_counter(first, second);
    return 0;
}
