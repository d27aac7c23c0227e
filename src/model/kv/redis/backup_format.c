#include "model/kv/redis/backup_format.h"

#include "base/mem.h"
#include "model/kv/head.h"
#include "model/kv/redis/restore_definitions.h"
#include "model/kv/redis/restore_rows.h"
#include "model/kv/redis/restore_scripts.h"
#include "model/kv/redis/restore_subscriptions.h"

bool backup_elements_open(struct backup_elements *e, const struct backup_row *row)
{
    *e = (struct backup_elements){.r = reader_of(row->value)};
    e->from = reader_u64(&e->r);
    e->left = reader_u32(&e->r);
    e->has_more = reader_u8(&e->r);
    return !e->r.bad;
}

bool backup_elements_next(struct backup_elements *e, str texts[BACKUP_TEXTS_MAX], u32 *count)
{
    if (!e->left || e->r.bad) return false;
    e->left--;
    *count = reader_u8(&e->r);
    if (!*count || *count > BACKUP_TEXTS_MAX) e->r.bad = true;
    for (u32 i = 0; i < *count && !e->r.bad; i++) texts[i] = reader_str(&e->r, reader_u32(&e->r));
    return !e->r.bad;
}

u8 backup_type_of(u8 head_type) { return head_type == HEAD_TYPE_JSON ? BACKUP_JSON : head_type; }

static bool is_script(const struct backup_row *row)
{
    return row->type == BACKUP_LIBRARY || row->type == BACKUP_SCRIPT;
}

/* A collection is counted with its last record. */
static err inspect(const struct backup_row *row, str previous_key, enum backup_item *out)
{
    struct backup_elements e = {0};

    (void)previous_key;
    if (is_script(row)) {
        *out = row->type == BACKUP_LIBRARY ? BACKUP_ITEM_LIBRARY : BACKUP_ITEM_SCRIPT;
        return OK;
    }
    if (row->type == BACKUP_DEFINITION || row->type == BACKUP_FEED_STATE) {
        *out = row->type == BACKUP_DEFINITION ? BACKUP_ITEM_DEFINITION : BACKUP_ITEM_NONE;
        return OK;
    }
    if (!backup_is_whole(row->type) && !backup_elements_open(&e, row)) return ERR_MALFORMED;
    *out = e.has_more ? BACKUP_ITEM_NONE : BACKUP_ITEM_KEY;
    return OK;
}

static void *restorer_new(struct restore_sink *sink)
{
    struct restore_rows *r = mem_zalloc(sizeof *r);

    r->sink = sink;
    return r;
}

static bool restore(void *restorer, const struct backup_row *row)
{
    struct restore_rows *r = restorer;

    if (row->type == BACKUP_DEFINITION) return restore_definition(r->sink, row);
    if (row->type == BACKUP_FEED_STATE) return restore_feed_state(r->sink, row);
    return is_script(row) ? restore_script(r->sink, row) : restore_row(r, row);
}

static bool restore_end(void *restorer) { return restore_rows_end(restorer); }

static void restorer_free(void *restorer)
{
    restore_rows_done(restorer);
    mem_free(restorer);
}

const struct backup_format kv_backup_format = {
    .types = BIT(BACKUP_STRING) | BIT(BACKUP_HASH) | BIT(BACKUP_LIST) | BIT(BACKUP_SET) |
             BIT(BACKUP_ZSET) | BIT(BACKUP_STREAM) | BIT(BACKUP_LIBRARY) | BIT(BACKUP_SCRIPT) |
             BIT(BACKUP_JSON) | BIT(BACKUP_DEFINITION) | BIT(BACKUP_FEED_STATE),
    .definition_type = BACKUP_DEFINITION,
    .inspect = inspect,
    .model = &kv_restore_model,
    .restorer_new = restorer_new,
    .restore = restore,
    .restore_end = restore_end,
    .restorer_free = restorer_free,
};
