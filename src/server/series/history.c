/* A record, with little-endian fields:
 *
 *    0 crc:u32      CRC-32C of the other 188 bytes
 *    4 format:u32   1
 *    8 number:u64
 *   16 at_ms:u64
 *   24 42 * value:f32
 *
 * The two rings alternate in the file, which therefore grows only as the fine ring fills. */
#include "server/series/history.h"

#include "base/crc.h"

#include <math.h>

enum { FORMAT = 1, FORMAT_AT = 4, NUMBER_AT = 8, TIME_AT = 16, VALUES_AT = 24 };
enum { RECORD_VALUES = (SERIES_RECORD_BYTES - VALUES_AT) / sizeof(float) };
enum { SLOTS = SERIES_RESOLUTIONS * SERIES_RING_SAMPLES };
enum { STEP_BACK_MS = 60000 }; /* a smaller correction of the clock hides no sample */

#define INTEGER_MAX ((u64)1 << 53) /* readers of JSON lose larger ones */
#define VALUE_MAX   0x1p62F

static_assert((u32)SERIES_CHUNK_DISK == RECORD_VALUES, "the first file holds the earlier series");
static_assert(SERIES_COUNT <= SERIES_FILES * RECORD_VALUES, "each series has a place in a file");

/* Pages that no sample has reached take no memory. */
void series_history_init(struct series_history *h)
{
    *h = (struct series_history){.slots = mem_borrow_array(SLOTS, sizeof *h->slots)};
}

void series_history_done(struct series_history *h)
{
    if (h->slots) mem_return_array(h->slots, SLOTS, sizeof *h->slots);
    *h = (struct series_history){0};
}

static u64 slot_of(enum series_resolution resolution, u64 number)
{
    return (number - 1) % SERIES_RING_SAMPLES * SERIES_RESOLUTIONS + resolution;
}

u64 series_history_first(const struct series_history *h, enum series_resolution resolution,
                         u64 count)
{
    u64 newest = h->newest[resolution];

    return newest - u64_min(newest, u64_min(count, SERIES_RING_SAMPLES)) + 1;
}

const struct series_sample *series_history_at(const struct series_history *h,
                                              enum series_resolution resolution, u64 number)
{
    if (number < series_history_first(h, resolution, SERIES_RING_SAMPLES)) return NULL;
    const struct series_sample *s = &h->slots[slot_of(resolution, number)];
    return s->number == number ? s : NULL;
}

static const struct series_sample *store(struct series_history *h,
                                         enum series_resolution resolution, struct series_sample s)
{
    struct series_sample *slot = &h->slots[slot_of(resolution, s.number)];

    for (u32 id = 0; id < SERIES_COUNT; id++)
        if (!(s.values[id] >= 0 && s.values[id] < VALUE_MAX)) s.values[id] = NAN;
    *slot = s;
    h->newest[resolution] = u64_max(h->newest[resolution], s.number);
    return slot;
}

static float combine_latest(const struct series_history *h, enum series_id id)
{
    const struct series_info *info = &series_table[id];
    double sum = 0, weights = 0;
    float least = NAN, most = NAN;

    for (u64 n = series_history_first(h, SERIES_FINE, SERIES_FINE_PER_COARSE);
         n <= h->newest[SERIES_FINE]; n++) {
        const struct series_sample *s = series_history_at(h, SERIES_FINE, n);
        if (!s || isnan(s->values[id])) continue;
        double weight = info->kind == SERIES_LATENCY ? s->values[info->events] : 1;
        sum += weight * s->values[id];
        weights += weight;
        least = fminf(least, s->values[id]);
        most = fmaxf(most, s->values[id]);
    }
    if (info->kind == SERIES_LEVEL) return least;
    if (info->kind == SERIES_PEAK) return most;
    return weights > 0 ? (float)(sum / weights) : NAN;
}

const struct series_sample *series_history_add(struct series_history *h, u64 at_ms,
                                               const float values[SERIES_COUNT])
{
    struct series_sample s = {.number = h->newest[SERIES_FINE] + 1, .at_ms = at_ms};

    mem_copy(s.values, values, sizeof s.values);
    const struct series_sample *fine = store(h, SERIES_FINE, s);
    if (fine->number % SERIES_FINE_PER_COARSE) return fine;
    s.number = h->newest[SERIES_COARSE] + 1;
    for (u32 id = 0; id < SERIES_COUNT; id++) s.values[id] = combine_latest(h, (enum series_id)id);
    store(h, SERIES_COARSE, s);
    return fine;
}

/* ---- records ---- */

static u32 checksum(const u8 *record)
{
    return crc32c(record + FORMAT_AT, SERIES_RECORD_BYTES - FORMAT_AT);
}

u64 series_record_encode(const struct series_sample *s, enum series_resolution resolution, u32 file,
                         u8 out[SERIES_RECORD_BYTES])
{
    float values[RECORD_VALUES];

    for (u32 i = 0, id = file * RECORD_VALUES; i < RECORD_VALUES; i++, id++)
        values[i] = id < SERIES_COUNT ? s->values[id] : NAN;
    put_u32(out + FORMAT_AT, FORMAT);
    put_u64(out + NUMBER_AT, s->number);
    put_u64(out + TIME_AT, s->at_ms);
    mem_copy(out + VALUES_AT, values, sizeof values);
    put_u32(out, checksum(out));
    return slot_of(resolution, s->number) * SERIES_RECORD_BYTES;
}

void series_history_load(struct series_history *h, u32 file, u64 offset, str piece)
{
    size_t first = (size_t)file * RECORD_VALUES;

    assert(file < SERIES_FILES);
    assert(offset % SERIES_RECORD_BYTES == 0);
    for (size_t at = 0; at + SERIES_RECORD_BYTES <= piece.len; at += SERIES_RECORD_BYTES) {
        const u8 *record = piece.at + at;
        u64 slot = (offset + at) / SERIES_RECORD_BYTES;
        enum series_resolution resolution = (enum series_resolution)(slot % SERIES_RESOLUTIONS);
        struct series_sample s = {.number = get_u64(record + NUMBER_AT),
                                  .at_ms = get_u64(record + TIME_AT)};

        if (get_u32(record + FORMAT_AT) != FORMAT || get_u32(record) != checksum(record)) continue;
        if (!s.number || s.number >= INTEGER_MAX || s.at_ms >= INTEGER_MAX) continue;
        if (slot_of(resolution, s.number) != slot) continue;
        const struct series_sample *known = &h->slots[slot];
        if (file && (known->number != s.number || known->at_ms != s.at_ms)) continue;
        for (u32 id = 0; id < SERIES_COUNT; id++) s.values[id] = file ? known->values[id] : NAN;
        mem_copy(s.values + first, record + VALUES_AT,
                 u64_min(SERIES_COUNT - first, RECORD_VALUES) * sizeof(float));
        store(h, resolution, s);
    }
}

/* ---- JSON ---- */

static bool is_wanted(const struct series_query *query, u32 id)
{
    return !query->ids || query->ids >> id & 1;
}

/* A clock that ran ahead leaves samples of the future, for up to 60 days. They do not belong to
 * "the last hour". The newest sample tells the present. */
static bool is_in_period(const struct series_history *h, const struct series_query *query,
                         const struct series_sample *s)
{
    const struct series_sample *newest = series_history_at(h, SERIES_FINE, h->newest[SERIES_FINE]);

    if (!query->since_ms) return true;
    return s->at_ms >= query->since_ms && (!newest || s->at_ms <= newest->at_ms + STEP_BACK_MS);
}

/* Returns the number of values. */
static u32 put_sample(const struct series_sample *s, const struct series_query *query,
                      struct buf *out)
{
    u32 count = 0;

    buf_printf(out, "[%lu", s->at_ms);
    for (u32 id = 0; id < SERIES_COUNT; id++) {
        float value = s->values[id];
        if (!is_wanted(query, id)) continue;
        count++;
        if (isnan(value))
            buf_append_text(out, ",null");
        else if (value >= 1000 || value == truncf(value))
            buf_printf(out, ",%lu", (u64)value);
        else
            buf_printf(out, ",%.3f", (double)value);
    }
    buf_append_u8(out, ']');
    return count;
}

void series_history_put_json(const struct series_history *h, const struct series_query *query,
                             struct buf *out)
{
    u64 newest = h->newest[query->resolution], values = 0;
    u64 n = u64_max(series_history_first(h, query->resolution, SERIES_RING_SAMPLES),
                    query->after + 1);

    buf_append_text(out, ",\"series\":[");
    for (u32 id = 0, listed = 0; id < SERIES_COUNT; id++)
        if (is_wanted(query, id))
            buf_printf(out, "%s{\"name\":\"%s\",\"unit\":\"%s\"}", listed++ ? "," : "",
                       series_table[id].name, series_unit_names[series_table[id].unit]);
    buf_append_text(out, "],\"samples\":[");
    for (; n <= newest && values < query->values_max; n++) {
        const struct series_sample *s = series_history_at(h, query->resolution, n);
        if (!s || !is_in_period(h, query, s)) continue;
        if (values) buf_append_u8(out, ',');
        values += put_sample(s, query, out);
    }
    buf_append_u8(out, ']');
    if (n <= newest) buf_printf(out, ",\"next\":%lu", n - 1);
}
