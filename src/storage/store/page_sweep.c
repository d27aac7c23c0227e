/* See page_sweep.h, and docs/formats/keys.md for the keys. */
#include "storage/store/page_sweep.h"

#include "storage/store/kvs_walk.h"
#include "storage/store/store_internal.h"

#include <stdlib.h>

enum {
    SLOT_PREFIX_BYTES = 7, /* zone, keyspace and slot */
    PAGE_KEY_BYTES = HEAD_PREFIX_BYTES + LIFE_BYTES +
                     PAGE_NUMBER_BYTES, /* longer in a range partition */
};

struct slot {
    u8 prefix[SLOT_PREFIX_BYTES]; /* of the pages */
    struct buf lives;             /* that the head rows refer to, sorted */
    bool keeps_all;
};

static int compare_lives(const void *a, const void *b) { return memcmp(a, b, LIFE_BYTES); }

static err read_slot(struct kvs *kvs, store_life_of_head *life_of, str page, struct slot *s)
{
    u8 from[SLOT_PREFIX_BYTES], end[SLOT_PREFIX_BYTES], bytes[LIFE_BYTES];
    struct kvs_walk w;

    mem_copy(s->prefix, page.at, sizeof s->prefix);
    mem_copy(from, page.at, sizeof from);
    from[0] = ZONE_HEAD;
    mem_copy(end, from, sizeof end);
    if (!++end[sizeof end - 1]) end[sizeof end - 2]++; /* the next slot */
    buf_clear(&s->lives);
    s->keeps_all = false;
    kvs_walk_begin(&w, kvs, NULL, str_from(from, sizeof from), str_from(end, sizeof end));
    for (; kvs_walk_valid(&w); kvs_walk_next(&w)) {
        struct store_life life = {0};
        if (!kvs_walk_is_dead(&w) && !life_of(kvs_walk_value(&w), &life)) s->keeps_all = true;
        put_u64be(bytes, life.ver);
        put_u32be(bytes + sizeof life.ver, life.n);
        if (life.ver) buf_append(&s->lives, bytes, sizeof bytes);
    }
    if (s->lives.len)
        qsort(buf_bytes(&s->lives), s->lives.len / LIFE_BYTES, LIFE_BYTES, compare_lives);
    return kvs_walk_end(&w);
}

static bool keeps(const struct slot *s, str page)
{
    return s->keeps_all ||
           (s->lives.len && bsearch(page.at + HEAD_PREFIX_BYTES, buf_str(&s->lives).at,
                                    s->lives.len / LIFE_BYTES, LIFE_BYTES, compare_lives));
}

static err delete_pages(struct kvs *kvs, str keys)
{
    size_t count = keys.len / PAGE_KEY_BYTES;
    struct kvs_row *rows = mem_zalloc_array(count, sizeof *rows);

    for (size_t i = 0; i < count; i++)
        rows[i] = (struct kvs_row){.key = str_from(keys.at + i * PAGE_KEY_BYTES, PAGE_KEY_BYTES),
                                   .is_delete = true};
    err e = kvs->ops->ingest(kvs, NULL, 0, rows, count);
    mem_free(rows);
    return e;
}

err store_sweep_pages(struct kvs *kvs, store_life_of_head *life_of)
{
    const u8 from = ZONE_PAGE, end = ZONE_PAGE + 1;
    struct buf orphans = {0};
    struct slot slot = {0};
    struct kvs_walk w;
    err e = OK;

    kvs_walk_begin(&w, kvs, NULL, str_from(&from, 1), str_from(&end, 1));
    for (; !e && kvs_walk_valid(&w); kvs_walk_next(&w)) {
        str page = kvs_walk_key(&w);
        if (kvs_walk_is_dead(&w) || page.len != PAGE_KEY_BYTES) continue;
        if (!mem_equal(page.at, slot.prefix, sizeof slot.prefix))
            e = read_slot(kvs, life_of, page, &slot);
        if (!keeps(&slot, page)) buf_append_str(&orphans, page);
    }
    err walked = kvs_walk_end(&w);
    if (!e) e = walked;
    if (!e && orphans.len) e = delete_pages(kvs, buf_str(&orphans));
    buf_done(&slot.lives);
    buf_done(&orphans);
    return e;
}
