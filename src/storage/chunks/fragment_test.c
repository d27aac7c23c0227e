#include "storage/chunks/fragment.h"

#include "base/hex.h"
#include "base/testing/test.h"

enum { CELL_BYTES = 70, DATA_BYTES_MAX = 3 * ERASURE_CELLS_MAX * CELL_BYTES };

static const struct chunk_id id = {1, {2}, 3};
static u8 data[DATA_BYTES_MAX];

static struct stripes encoded(struct erasure_code code, u32 offset, u32 length)
{
    struct stripes s = {id, {code, CELL_BYTES}, offset, .length = length};

    for (u32 i = 0; i < sizeof data; i++) data[i] = (u8)(i * 2654435761u >> 24);
    stripes_encode(&s, data + offset);
    return s;
}

static struct stripes copy_of(const struct stripes *s, erasure_set positions)
{
    struct stripes copy = {s->id, s->format, s->offset, .length = s->length};

    for (u32 p = 0; p < chunk_positions(s->format); p++)
        if (positions & BIT(p)) buf_append_str(&copy.fragments[p], buf_str(&s->fragments[p]));
    return copy;
}

static void check_recovery(const struct stripes *whole, erasure_set intact, erasure_set all)
{
    struct stripes s = copy_of(whole, intact);
    u8 *out = mem_zalloc(s.length);

    stripes_decode(&s, intact, out);
    assert_memory_equal(out, data, s.length);
    mem_free(out);
    stripes_done(&s);

    s = copy_of(whole, intact);
    stripes_rebuild(&s, intact, all);
    for (u32 p = 0; p < chunk_positions(s.format); p++)
        CHECK(str_equal(buf_str(&s.fragments[p]), buf_str(&whole->fragments[p])));
    stripes_done(&s);
}

TEST(fragment, any_k_fragments_give_the_data_and_the_others)
{
    const struct erasure_code codes[] = {{1, 0}, {1, 2}, {2, 1}, {4, 2}, {11, 3}};

    for (size_t c = 0; c < ARRAY_LEN(codes); c++) {
        u32 k = codes[c].data, stripe = k * CELL_BYTES;
        const u32 lengths[] = {1, k + 1, stripe - 1, stripe, stripe + 1, 3 * stripe - k};
        erasure_set all = erasure_data_cells(codes[c]) | erasure_parity_cells(codes[c]);
        for (size_t l = 0; l < ARRAY_LEN(lengths); l++) {
            struct stripes s = encoded(codes[c], 0, lengths[l]);
            for (u32 p = 0; p < chunk_positions(s.format); p++) CHECK(stripes_verify(&s, p));
            for (erasure_set intact = 1; intact <= all; intact++)
                if ((u32)__builtin_popcount(intact) >= k) check_recovery(&s, intact, all);
            stripes_done(&s);
        }
    }
}

TEST(fragment, batches_add_up_to_the_whole_fragment)
{
    const struct erasure_code code = {4, 2};
    const u32 cut = 4 * CELL_BYTES, length = 2 * cut + 9;
    struct stripes whole = encoded(code, 0, length);
    struct stripes head = encoded(code, 0, cut), tail = encoded(code, cut, length - cut);

    for (u32 p = 0; p < chunk_positions(whole.format); p++) {
        CHECK_EQ(stripes_sum(&tail, p, stripes_sum(&head, p, 0)), stripes_sum(&whole, p, 0));
        buf_append_str(&head.fragments[p], buf_str(&tail.fragments[p]));
        CHECK(str_equal(buf_str(&head.fragments[p]), buf_str(&whole.fragments[p])));
    }
    CHECK_EQ(chunk_batch_bytes((struct chunk_format){{1, 2}, 64 * KIB}), 512 * KIB);
    CHECK_EQ(chunk_batch_bytes((struct chunk_format){{6, 3}, 64 * KIB}), 768 * KIB);
    stripes_done(&whole);
    stripes_done(&head);
    stripes_done(&tail);
}

/* With copies, the cells of all positions have the same bytes. */
TEST(fragment, cell_is_valid_only_undamaged_and_in_its_own_place)
{
    struct stripes s = encoded((struct erasure_code){1, 2}, 0, CELL_BYTES + 3);
    struct stripes moved[] = {s, s, s, s, s, s};

    moved[0].id.bucket++;
    moved[1].id.blob[15]++;
    moved[2].id.number++;
    moved[3].offset = CELL_BYTES;
    moved[4].fragments[1] = s.fragments[2];
    moved[5].length = CELL_BYTES;
    for (size_t i = 0; i < ARRAY_LEN(moved); i++) CHECK(!stripes_verify(&moved[i], 1));
    for (size_t i = 0; i < s.fragments[1].len; i++) {
        buf_bytes(&s.fragments[1])[i] ^= 1;
        CHECK(!stripes_verify(&s, 1));
        buf_bytes(&s.fragments[1])[i] ^= 1;
    }
    CHECK(stripes_verify(&s, 1));
    stripes_done(&s);
}

static bool is_accepted(struct fragment_footer footer)
{
    struct buf bytes = {0};

    fragment_footer_append(&footer, &bytes);
    size_t length = fragment_footer_decode(buf_str(&bytes), &footer);
    CHECK(length <= FRAGMENT_FOOTER_BYTES_MAX);
    buf_done(&bytes);
    return length > 0;
}

TEST(fragment, damaged_or_impossible_footer_is_refused)
{
    const struct fragment_footer good = {
        id, {{4, 2}, CELL_BYTES}, .position = 5, .name = str_from(data, FRAGMENT_NAME_BYTES_MAX)};
    struct fragment_footer bad[] = {good, good, good, good, good, good}, read;
    struct buf bytes = {0};

    bad[0].position++;
    bad[1].name.len++;
    bad[2].format.code.parity = ERASURE_PARITY_MAX + 1;
    bad[3].format.cell_bytes = 0;
    bad[4].format.cell_bytes = FRAGMENT_CELL_BYTES_MAX + 1;
    bad[5].length = (u32)INT32_MAX + 1;
    CHECK(is_accepted(good));
    for (size_t i = 0; i < ARRAY_LEN(bad); i++) CHECK(!is_accepted(bad[i]));

    fragment_footer_append(&good, &bytes);
    for (size_t i = 0; i < bytes.len; i++) {
        CHECK_EQ(fragment_footer_decode(str_from(buf_bytes(&bytes) + bytes.len - i, i), &read), 0);
        buf_bytes(&bytes)[i] ^= 1;
        CHECK_EQ(fragment_footer_decode(buf_str(&bytes), &read), 0);
        buf_bytes(&bytes)[i] ^= 1;
    }
    buf_done(&bytes);
}

static str hex_of(const struct buf *bytes, struct buf *text)
{
    buf_clear(text);
    hex_append(text, buf_bytes(bytes), bytes->len);
    return buf_str(text);
}

#define ZEROS_11 "0000000000000000000000"

TEST(fragment, stored_format_does_not_change)
{
    struct stripes s = {id, {{2, 1}, 4}, .length = 11};
    struct fragment_footer footer = {id, s.format, s.length, .position = 2, .name = STR("n")}, read;
    struct buf text = {0};

    stripes_encode(&s, (const u8 *)"abcdefghijk");
    for (u32 p = 0; p < 3; p++) footer.sums[p] = stripes_sum(&s, p, 0);
    fragment_footer_append(&footer, &s.fragments[2]);
    /* clang-format off */
    CHECK_STR(hex_of(&s.fragments[0], &text), "61626364" "efe3c403" "696a" "7e496955");
    CHECK_STR(hex_of(&s.fragments[1], &text), "65666768" "d61ff74b" "6b00" "b21a4925");
    CHECK_STR(hex_of(&s.fragments[2], &text), "9d1369e1" "4b875023" "6835" "74a69c9d"
              "01000000" "02000000000000000000000000000000" "03000000" "0201" "04000000" "0b000000"
              "02" "ef086b62" "9c97e681" "3a824015" ZEROS_11 ZEROS_11 ZEROS_11 ZEROS_11
              "010000006e" "60000000" "76df2f90" "5146524147303031");
    /* clang-format on */
    CHECK_EQ(fragment_footer_decode(buf_str(&s.fragments[2]), &read),
             s.fragments[2].len - fragment_bytes(s.format, s.length));
    CHECK(!chunk_id_compare(&read.id, &id) && read.length == 11 && read.position == 2);
    assert_memory_equal(read.sums, footer.sums, sizeof read.sums);
    CHECK_STR(read.name, "n");
    buf_done(&text);
    stripes_done(&s);
}

TEST_MAIN(RUN(fragment, any_k_fragments_give_the_data_and_the_others),
          RUN(fragment, batches_add_up_to_the_whole_fragment),
          RUN(fragment, cell_is_valid_only_undamaged_and_in_its_own_place),
          RUN(fragment, damaged_or_impossible_footer_is_refused),
          RUN(fragment, stored_format_does_not_change))
