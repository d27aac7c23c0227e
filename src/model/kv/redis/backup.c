/* Rows of a snapshot for a backup. A collection comes as its elements: nothing of trees, pages and lives
 * leaves the store, and none of it is read but as of the snapshot. */
#include "model/kv/redis/backup.h"

#include "model/kv/kv.h"
#include "model/kv/redis/backup_format.h"
#include "model/kv/redis/libraries.h"
#include "model/kv/redis/restore_subscriptions.h"
#include "model/kv/redis/scripts.h"
#include "model/kv/redis/types.h"

#define PIECE_BYTES (64 * 1024)

/* A value whose pages are the snapshot's. */
struct saved {
    struct value x;
    struct view view; /* at no time: what has expired is not removed yet, and comes along */
    struct store_snapshot *snapshot;
    u32 keyspace;
    struct saved_page { /* bytes that the tree has borrowed, until the piece is done */
        struct saved_page *next;
        struct buf bytes;
    } * pages;
};

static err get_page(struct tree_pages *p, u64 page, str *out)
{
    struct saved *s = CONTAINER_OF(p, struct saved, x.pages);
    struct saved_page *read = mem_zalloc(sizeof *read);

    read->next = s->pages;
    s->pages = read;
    err e = store_snapshot_page(s->snapshot, s->keyspace, &s->x.life, page, &read->bytes);
    *out = buf_str(&read->bytes);
    return e;
}

static err charge_nothing(struct tree_pages *p, u64 steps)
{
    (void)p, (void)steps;
    return OK;
}

static void saved_done(struct saved *s)
{
    value_close(&s->x);
    while (s->pages) {
        struct saved_page *page = s->pages;
        s->pages = page->next;
        buf_done(&page->bytes);
        mem_free(page);
    }
}

/* ---- pieces ---- */

struct piece {
    struct buf *out;
    size_t start;
    u32 count;
};

/* ERR_FULL: the piece ends before this one. */
static err put_element(void *context, const str *texts, u32 count)
{
    struct piece *p = context;

    if (p->out->len - p->start >= PIECE_BYTES) return ERR_FULL;
    buf_append_u8(p->out, (u8)count);
    for (u32 i = 0; i < count; i++) {
        buf_append_u32(p->out, (u32)texts[i].len);
        buf_append_str(p->out, texts[i]);
    }
    p->count++;
    return OK;
}

static err put_piece(struct saved *s, u64 *from, struct buf *out)
{
    static const struct tree_pages_ops ops = {.get = get_page, .charge = charge_nothing};
    struct piece p = {.out = out, .start = out->len};

    s->x.pages.ops = &ops;
    buf_append_u64(out, *from);
    buf_append_u32(out, 0);
    buf_append_u8(out, 0);
    err e = type_of(s->x.head.type)->each(&s->x, *from, put_element, &p);
    bool has_more = e == ERR_FULL;
    put_u32(buf_bytes(out) + p.start + 8, p.count);
    buf_bytes(out)[p.start + 12] = has_more;
    *from = has_more ? *from + p.count : 0;
    return has_more ? OK : e;
}

static void put_head(struct buf *out, u8 db, const struct kv_head *head, str key)
{
    buf_append_u8(out, backup_type_of(head->type));
    buf_append_u8(out, db);
    buf_append_u64(out, head->expire_us);
    buf_append_u32(out, (u32)key.len);
    buf_append_u32(out, 0); /* the value's length comes last */
    buf_append_str(out, key);
}

err kv_backup_row(const struct machine_backup *b, u32 keyspace, str key, str value, u64 *from,
                  struct buf *out, bool *told)
{
    struct kv_row row;
    size_t start = out->len;
    err e = OK;
    u8 db;

    *told = kv_backup_db(b->state, keyspace, key, &db);
    if (!*told) return OK;
    if (!head_decode(value, &row)) return ERR_CORRUPT;
    *told = !(row.head.flags & HEAD_PARTIAL);
    if (!*told) return OK;
    put_head(out, db, &row.head, key);
    size_t value_at = out->len;
    if (backup_is_whole(backup_type_of(row.head.type))) {
        buf_append_str(out, row.value);
    } else {
        struct saved s = {.snapshot = b->snapshot, .keyspace = keyspace};
        e = value_open(&s.x, &s.view, db, key, &row, row.head.type);
        if (!e) e = put_piece(&s, from, out);
        saved_done(&s);
    }
    put_u32(buf_bytes(out) + start + 14, (u32)(out->len - value_at));
    return e;
}

err kv_backup_script(str key, str value, struct buf *out, bool *told)
{
    *told = is_row_of_feed_state(key);
    if (*told) backup_row_encode(&(struct backup_row){BACKUP_FEED_STATE, 0, 0, key, value}, out);
    if (!key.len || (key.at[0] != 'f' && key.at[0] != 's')) return OK;
    err e = kv_script_row_check(key, value);
    if (e) return e;
    bool is_library = key.at[0] == 'f';
    str text = is_library ? library_row_text(key, value) : kv_script_loaded_text(value);
    *told = text.at != NULL;
    if (!*told) return OK;
    size_t start = out->len;
    put_head(out, 0, &(struct kv_head){.type = is_library ? BACKUP_LIBRARY : BACKUP_SCRIPT},
             str_from(key.at + 1, key.len - 1));
    put_u32(buf_bytes(out) + start + 14, (u32)text.len);
    buf_append_str(out, text);
    return OK;
}
