#include "model/kv/redis/chance.h"

#include "base/assert.h"
#include "base/mem.h"

static int compare_places(const void *a, const void *b)
{
    u32 x = *(const u32 *)a, y = *(const u32 *)b;

    return x < y ? -1 : x > y;
}

static u32 sort_and_drop_equal(struct meter *m, u32 *places, u32 count)
{
    u32 kept = 0;

    meter_sort(m, places, count, sizeof *places, compare_places);
    for (u32 i = 0; i < count; i++)
        if (!kept || places[i] != places[kept - 1]) places[kept++] = places[i];
    return kept;
}

/* Draw until there are enough different ones: soon, for half of all at most. */
static u32 *draw(struct meter *m, struct prng *p, u32 size, u32 count)
{
    u32 *places = mem_zalloc_array(count + 1, sizeof *places);

    for (u32 have = 0; have < count;) {
        for (u32 i = have; i < count; i++) places[i] = (u32)prng_below(p, size);
        have = sort_and_drop_equal(m, places, count);
    }
    return places;
}

u32 *chance_places(struct meter *m, struct prng *p, u32 size, u32 count)
{
    assert(count <= size);
    if (count <= size / 2) return draw(m, p, size, count);

    u32 left_out = size - count, next = 0, made = 0;
    u32 *without = draw(m, p, size, left_out);
    u32 *places = mem_zalloc_array(count + 1, sizeof *places);
    for (u32 i = 0; i < size; i++) {
        if (next < left_out && without[next] == i)
            next++;
        else
            places[made++] = i;
    }
    mem_free(without);
    return places;
}

u32 *chance_repeated_places(struct meter *m, struct prng *p, u32 size, u64 count,
                            size_t reply_bytes)
{
    count = u64_min(count, reply_bytes / sizeof "$0\r\n\r" + 1);
    u32 *places = mem_zalloc_array(count + 1, sizeof *places);

    for (u64 i = 0; i < count; i++) places[i] = (u32)prng_below(p, size);
    meter_sort(m, places, count, sizeof *places, compare_places);
    return places;
}

bool chance_get_count(struct kv_call *c, str arg, i64 *out)
{
    if (!kv_get_i64(c, arg, out)) return false;
    if (*out != INT64_MIN) return true;
    resp_error(&c->w, "ERR value is out of range, value must between -9223372036854775807 and "
                      "9223372036854775807");
    return false;
}
