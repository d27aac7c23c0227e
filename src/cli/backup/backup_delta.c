/* The encoder compares units: rows, the elements of collections, and the batches of topics. A store
 * keeps the order of unchanged units. So a unit is sought in a window of the base's next units, and
 * then among the anchors: a sample of the whole base, which finds the end of a long deleted run. */
#include "cli/backup/backup_delta.h"

#include "base/crc.h"
#include "base/mem.h"
#include "cli/common/progress.h"
#include "model/kv/redis/backup_format.h"
#include "model/topic/backup.h"
#include "wire/kafka/batch.h"

#include <sodium.h>
#include <stdlib.h>

enum { WINDOW_UNITS = 4096, WINDOW_BYTES = 8 << 20, SLOTS_COUNT = 1 << 16, ANCHORS_MAX = 1 << 14 };

struct unit {
    u64 hash[2]; /* keyed, so that no client can construct a collision */
    u64 offset;
    u32 len;
    bool is_head; /* precedes elements or batches; many heads are equal */
};

struct delta_encoder {
    struct backup_reader base;
    u8 secrets[2][crypto_shorthash_siphashx24_KEYBYTES];
    struct buf window, units; /* of struct unit */
    u64 passed;               /* units before the window */
    u64 slots[SLOTS_COUNT];   /* by hash: the number of a unit, from 1 */
    struct unit anchors[ANCHORS_MAX];
    u32 anchor_count;
};

static size_t count_of(const struct buf *units) { return units->len / sizeof(struct unit); }

static const struct unit *unit_at(const struct buf *units, size_t index)
{
    return (const struct unit *)(const void *)buf_bytes(units) + index;
}

static int by_hash(const void *a, const void *b) { return memcmp(a, b, 2 * sizeof(u64)); }

/* ---- Units ---- */

struct splitter {
    const struct delta_encoder *encoder;
    const u8 *at;
    u64 offset;
    u64 scope; /* equal elements of different keys are different units */
    struct buf *out;
};

static void end_unit(struct splitter *s, const u8 *end, bool is_head)
{
    struct unit u = {.offset = s->offset, .len = (u32)(end - s->at), .is_head = is_head};

    if (!u.len) return;
    crypto_shorthash_siphashx24((u8 *)u.hash, s->at, u.len, s->encoder->secrets[0]);
    u.hash[0] += s->scope;
    buf_append(s->out, &u, sizeof u);
    s->at = end;
    s->offset += u.len;
}

static void split_value(struct splitter *s, const struct backup_row *row)
{
    struct backup_elements elements;
    struct kafka_batch batch;
    str texts[BACKUP_TEXTS_MAX], rest = row->value;

    if (row->type == TOPIC_RECORD_BATCHES) {
        end_unit(s, rest.at, true);
        while (!kafka_batch_next(&rest, &batch)) end_unit(s, rest.at, false);
    } else if (row->type >= BACKUP_HASH && row->type <= BACKUP_STREAM &&
               backup_elements_open(&elements, row)) {
        end_unit(s, elements.r.at, true);
        crypto_shorthash((u8 *)&s->scope, row->key.at, row->key.len, s->encoder->secrets[1]);
        s->scope += row->db;
        while (backup_elements_next(&elements, texts, &(u32){0})) end_unit(s, elements.r.at, false);
        s->scope = 0;
    }
}

/* The units cover `rows`, even if those are malformed. */
static void split(const struct delta_encoder *e, str rows, u64 offset, struct buf *out)
{
    struct splitter s = {.encoder = e, .at = rows.at, .offset = offset, .out = out};
    struct backup_row row;

    for (struct reader r = reader_of(rows); reader_left(&r) && backup_row_decode(&r, &row);) {
        split_value(&s, &row);
        end_unit(&s, r.at, false);
    }
    end_unit(&s, rows.at + rows.len, false);
}

static bool read_units(struct delta_encoder *e, struct buf *out)
{
    u64 offset = e->base.row_bytes;
    str rows;

    if (progress_is_stopped() || !backup_reader_next_block(&e->base, &rows)) return false;
    split(e, rows, offset, out);
    return true;
}

/* ---- Encoding ---- */

static bool find_anchors(struct delta_encoder *e)
{
    u64 stride = KIB, next = 0;

    for (; read_units(e, &e->units); buf_clear(&e->units)) {
        for (size_t i = 0; i < count_of(&e->units); i++) {
            const struct unit *u = unit_at(&e->units, i);
            if (u->offset < next || u->is_head) continue;
            if (e->anchor_count == ANCHORS_MAX) {
                e->anchor_count /= 2;
                for (size_t a = 1; a < e->anchor_count; a++) e->anchors[a] = e->anchors[2 * a];
                stride = u->offset / e->anchor_count;
            }
            e->anchors[e->anchor_count++] = *u;
            next = u->offset + stride;
        }
    }
    qsort(e->anchors, e->anchor_count, sizeof *e->anchors, by_hash);
    return e->base.ended && !e->base.problem[0];
}

struct delta_encoder *delta_encoder_new(const char *dir, str file, const struct backup_keys *keys)
{
    struct delta_encoder *e = mem_zalloc(sizeof *e);

    cipher_random(e->secrets, sizeof e->secrets);
    bool ok = backup_reader_open(&e->base, dir, file, keys) && !e->base.is_locked &&
              !e->base.seal.cipher == !keys && find_anchors(e);
    backup_reader_close(&e->base);
    if (ok && backup_reader_open(&e->base, dir, file, keys)) return e;
    delta_encoder_free(e);
    return NULL;
}

void delta_encoder_free(struct delta_encoder *e)
{
    if (!e) return;
    backup_reader_close(&e->base);
    buf_done(&e->window);
    buf_done(&e->units);
    mem_free(e);
}

/* False: the base has ended. */
static bool fill_window(struct delta_encoder *e)
{
    for (size_t count; (count = count_of(&e->window)) < WINDOW_UNITS;) {
        if (count && e->base.row_bytes - unit_at(&e->window, 0)->offset > WINDOW_BYTES) break;
        if (e->base.ended || !read_units(e, &e->window)) break;
        for (; count < count_of(&e->window); count++) {
            u64 *slot = &e->slots[unit_at(&e->window, count)->hash[0] % SLOTS_COUNT];
            if (*slot <= e->passed) *slot = e->passed + count + 1;
        }
    }
    return e->window.len;
}

static const struct unit *find_unit(struct delta_encoder *e, const struct unit *u)
{
    if (!fill_window(e)) return NULL;
    const struct unit *first = unit_at(&e->window, 0), *found;
    if (!by_hash(first, u)) return first;
    if (u->is_head) return NULL;
    u64 number = e->slots[u->hash[0] % SLOTS_COUNT];
    found = number > e->passed ? unit_at(&e->window, number - e->passed - 1) : first;
    if (!by_hash(found, u)) return found;
    found = bsearch(u, e->anchors, e->anchor_count, sizeof *u, by_hash);
    return found && found->offset > first->offset ? found : NULL;
}

static void put_run(str literal, u64 offset, u32 len, struct buf *out)
{
    buf_append_u32(out, (u32)literal.len);
    buf_append_str(out, literal);
    buf_append_u64(out, offset);
    buf_append_u32(out, len);
}

void delta_encode(struct delta_encoder *e, str rows, struct buf *out)
{
    str literal = str_from(rows.at, 0);
    u64 offset = 0;
    u32 len = 0;

    buf_append_u32(out, crc32c(rows.at, rows.len));
    buf_clear(&e->units);
    split(e, rows, 0, &e->units);
    for (size_t i = 0; i < count_of(&e->units); i++) {
        const struct unit *u = unit_at(&e->units, i), *found = find_unit(e, u);
        if (len && (!found || found->offset != offset + len)) {
            put_run(literal, offset, len, out);
            literal = str_from(rows.at + u->offset, 0);
            len = 0;
        }
        if (!found) {
            literal.len += u->len;
            continue;
        }
        if (!len) offset = found->offset;
        len += u->len;
        for (; fill_window(e) && unit_at(&e->window, 0)->offset < offset + len; e->passed++)
            buf_consume(&e->window, sizeof *u);
    }
    put_run(literal, offset, len, out);
}

/* ---- Decoding ---- */

static bool copy_run(struct delta_decoder *d, u64 offset, u64 len)
{
    while (len) {
        while (offset >= d->base.row_bytes)
            if (!backup_reader_next_block(&d->base, &d->block)) return false;
        u64 left = d->base.row_bytes - offset, piece = u64_min(len, left);
        if (left > d->block.len) return false;
        buf_append(&d->rows, d->block.at + d->block.len - left, piece);
        offset += piece;
        len -= piece;
    }
    return true;
}

bool delta_decode(struct delta_decoder *d, str delta, size_t bytes_max)
{
    struct reader r = reader_of(delta);
    u32 crc = reader_u32(&r);

    buf_clear(&d->rows);
    do {
        buf_append_str(&d->rows, reader_str(&r, reader_u32(&r)));
        u64 offset = reader_u64(&r), len = reader_u32(&r);
        if (r.bad || d->rows.len + len > bytes_max || !copy_run(d, offset, len)) return false;
    } while (reader_left(&r));
    return crc == crc32c(buf_bytes(&d->rows), d->rows.len);
}

void delta_decoder_done(struct delta_decoder *d)
{
    backup_reader_close(&d->base);
    buf_done(&d->rows);
}
