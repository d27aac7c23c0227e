#include "storage/chunks/fragment.h"

#include "base/codec.h"
#include "base/crc.h"

#define CRC_BYTES         4u
#define BATCH_STRIPES_MAX 8
#define FOOTER_MAGIC      STR("QFRAG001")
#define FOOTER_END_BYTES  16 /* length of the fields:u32 | their crc:u32 | magic */

_Static_assert(sizeof(struct chunk_id) == 24, "the id has no padding");

int chunk_id_compare(const struct chunk_id *a, const struct chunk_id *b)
{
    if (a->bucket != b->bucket) return a->bucket < b->bucket ? -1 : 1;
    int order = memcmp(a->blob, b->blob, sizeof a->blob);
    return order ? order : (a->number > b->number) - (a->number < b->number);
}

u32 chunk_batch_bytes(struct chunk_format f)
{
    return (u32)u64_min(MIB / chunk_stripe_bytes(f), BATCH_STRIPES_MAX) * chunk_stripe_bytes(f);
}

static u32 cell_bytes_for(struct chunk_format f, u32 data_bytes)
{
    u64 cells = u64_max(f.code.data, 1);

    return (u32)u64_min(f.cell_bytes, (data_bytes + cells - 1) / cells);
}

u32 fragment_bytes(struct chunk_format f, u32 data_bytes)
{
    u32 whole = data_bytes / chunk_stripe_bytes(f), rest = data_bytes % chunk_stripe_bytes(f);

    return whole * (f.cell_bytes + CRC_BYTES) + (rest ? cell_bytes_for(f, rest) + CRC_BYTES : 0);
}

/* ---- Stripes ---- */

struct stripe {
    u32 number;  /* in the chunk */
    u32 data_at; /* in the data of the stripes */
    u32 cell_at; /* in each of their fragments */
    u32 cell_bytes;
};

/* `out` is zero before the first. */
static bool next_stripe(const struct stripes *s, struct stripe *out)
{
    if (out->cell_bytes) {
        out->data_at += chunk_stripe_bytes(s->format);
        out->cell_at += out->cell_bytes + CRC_BYTES;
    }
    if (out->data_at >= s->length) return false;
    out->number = (s->offset + out->data_at) / chunk_stripe_bytes(s->format);
    out->cell_bytes = cell_bytes_for(s->format, s->length - out->data_at);
    return true;
}

static u8 *cell_of(const struct stripes *s, const struct stripe *stripe, u32 position)
{
    return buf_bytes(&s->fragments[position]) + stripe->cell_at;
}

/* How much of a data cell is data, and not padding. */
static u32 data_in_cell(const struct stripes *s, const struct stripe *stripe, u32 position)
{
    u32 at = stripe->data_at + position * stripe->cell_bytes;

    return at < s->length ? (u32)u64_min(stripe->cell_bytes, s->length - at) : 0;
}

static u32 crc_in_place(const struct stripes *s, const struct stripe *stripe, u32 position,
                        u32 crc_of_cell)
{
    const struct {
        struct chunk_id id;
        u32 position, stripe;
    } place = {s->id, position, stripe->number};

    return crc32c_more(crc_of_cell, &place, sizeof place);
}

void stripes_done(struct stripes *s)
{
    for (u32 p = 0; p < ERASURE_CELLS_MAX; p++) buf_done(&s->fragments[p]);
}

static void make_fragments(struct stripes *s, erasure_set positions)
{
    u32 bytes = fragment_bytes(s->format, s->length);

    for (u32 p = 0; p < chunk_positions(s->format); p++) {
        if (!(positions & BIT(p))) continue;
        buf_clear(&s->fragments[p]);
        buf_reserve(&s->fragments[p], bytes);
        buf_extend(&s->fragments[p], bytes);
    }
}

/* Computes the wanted cells that are not present, and the CRCs of `sealed`. */
static void code_stripes(struct stripes *s, erasure_set present, erasure_set wanted,
                         erasure_set sealed)
{
    struct erasure_plan plan;
    bool has_enough = erasure_plan_init(&plan, s->format.code, present, wanted);

    assert(has_enough);
    make_fragments(s, wanted & ~present);
    for (struct stripe stripe = {0}; next_stripe(s, &stripe);) {
        u8 *cells[ERASURE_CELLS_MAX] = {0};
        for (u32 p = 0; p < chunk_positions(s->format); p++)
            if ((present | wanted) & BIT(p)) cells[p] = cell_of(s, &stripe, p);
        erasure_run(&plan, cells, stripe.cell_bytes);
        u32 crc = 0;
        for (u32 p = 0; p < chunk_positions(s->format); p++) {
            if (!(sealed & BIT(p))) continue;
            bool is_known = s->format.code.data == 1 && sealed & (BIT(p) - 1); /* of a copy */
            if (!is_known) crc = crc32c(cells[p], stripe.cell_bytes);
            put_u32(cell_of(s, &stripe, p) + stripe.cell_bytes, crc_in_place(s, &stripe, p, crc));
        }
    }
}

void stripes_encode(struct stripes *s, const u8 *data)
{
    erasure_set data_cells = erasure_data_cells(s->format.code);
    erasure_set all = data_cells | erasure_parity_cells(s->format.code);

    make_fragments(s, data_cells);
    for (struct stripe stripe = {0}; next_stripe(s, &stripe);) {
        for (u32 p = 0; p < s->format.code.data; p++) {
            u32 bytes = data_in_cell(s, &stripe, p);
            u8 *cell = cell_of(s, &stripe, p);
            if (bytes) memcpy(cell, data + stripe.data_at + (size_t)p * stripe.cell_bytes, bytes);
            memset(cell + bytes, 0, stripe.cell_bytes - bytes);
        }
    }
    code_stripes(s, data_cells, all, all);
}

bool stripes_verify(const struct stripes *s, u32 position)
{
    if (s->fragments[position].len != fragment_bytes(s->format, s->length)) return false;
    for (struct stripe stripe = {0}; next_stripe(s, &stripe);) {
        const u8 *cell = cell_of(s, &stripe, position);
        if (get_u32(cell + stripe.cell_bytes) !=
            crc_in_place(s, &stripe, position, crc32c(cell, stripe.cell_bytes)))
            return false;
    }
    return true;
}

void stripes_rebuild(struct stripes *s, erasure_set intact, erasure_set wanted)
{
    if (wanted & ~intact) code_stripes(s, intact, wanted, wanted & ~intact);
}

void stripes_decode(struct stripes *s, erasure_set intact, u8 *out)
{
    erasure_set data_cells = erasure_data_cells(s->format.code);
    bool has_copies = s->format.code.data == 1;

    assert(intact);
    if (!has_copies && data_cells & ~intact) code_stripes(s, intact, data_cells, 0);
    for (struct stripe stripe = {0}; next_stripe(s, &stripe);) {
        for (u32 p = 0; p < s->format.code.data; p++) {
            u32 bytes = data_in_cell(s, &stripe, p);
            const u8 *cell = cell_of(s, &stripe, has_copies ? (u32)__builtin_ctz(intact) : p);
            if (bytes) memcpy(out + stripe.data_at + (size_t)p * stripe.cell_bytes, cell, bytes);
        }
    }
}

u32 stripes_sum(const struct stripes *s, u32 position, u32 sum)
{
    for (struct stripe stripe = {0}; next_stripe(s, &stripe);)
        sum = crc32c_more(sum, cell_of(s, &stripe, position) + stripe.cell_bytes, CRC_BYTES);
    return sum;
}

/* ---- The footer ---- */

static void footer_fields(struct codec c, struct fragment_footer *f)
{
    CODEC_FIXED(c, f->id);
    CODEC_FIXED(c, f->format.code);
    CODEC_FIXED(c, f->format.cell_bytes);
    CODEC_FIXED(c, f->length);
    CODEC_FIXED(c, f->position);
    CODEC_FIXED(c, f->sums);
    codec_str(c, &f->name);
    codec_require(c, erasure_code_is_valid(f->format.code));
    codec_require(c, f->format.cell_bytes && f->format.cell_bytes <= FRAGMENT_CELL_BYTES_MAX);
    codec_require(c, f->position < chunk_positions(f->format));
    codec_require(c, f->length <= INT32_MAX && f->name.len <= FRAGMENT_NAME_BYTES_MAX);
}

void fragment_footer_append(const struct fragment_footer *footer, struct buf *out)
{
    struct fragment_footer copy = *footer;
    size_t start = out->len;

    footer_fields((struct codec){.out = out}, &copy);
    u32 length = (u32)(out->len - start), crc = crc32c(buf_bytes(out) + start, length);
    buf_append_u32(out, length);
    buf_append_u32(out, crc);
    buf_append_str(out, FOOTER_MAGIC);
}

size_t fragment_footer_decode(str tail, struct fragment_footer *out)
{
    if (tail.len < FOOTER_END_BYTES) return 0;
    const u8 *end = tail.at + tail.len - FOOTER_END_BYTES;
    u32 length = get_u32(end);
    if (!str_equal(str_from(end + 8, 8), FOOTER_MAGIC) || length > tail.len - FOOTER_END_BYTES)
        return 0;
    if (crc32c(end - length, length) != get_u32(end + 4)) return 0;
    struct reader r = reader_of(str_from(end - length, length));
    *out = (struct fragment_footer){0};
    footer_fields((struct codec){.in = &r}, out);
    return reader_end(&r) ? 0 : length + FOOTER_END_BYTES;
}
