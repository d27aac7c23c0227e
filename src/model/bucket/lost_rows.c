/* After an accepted loss of rows. An object without its content would be listed, checked and backed
 * up as intact. A body without its object would be served for the next object of that name. */
#include "model/bucket/bucket_internal.h"
#include "model/kv/segments.h"
#include "replica/machine/table_copy.h"
#include "storage/store/lost_pages.h"
#include "storage/store/stash.h"

enum { PAGE_ROWS = 256 };

static bool has_row(struct bucket_call *call, enum bucket_table table, str key)
{
    return bucket_row_get(call, table, key, &(str){0});
}

static bool has_blob(struct bucket_call *call, str name, const struct object_id *id)
{
    buf_clear(&call->key);
    bucket_key_append(name, id, &call->key);
    return has_row(call, BUCKET_BLOBS, buf_str(&call->key));
}

static bool has_parts(struct bucket_call *call, str name, str parts)
{
    struct part_record part;

    for (struct reader r = reader_of(parts); part_record_next(&r, &part);)
        if (!has_blob(call, name, &part.blob)) return false;
    return true;
}

static bool has_content(struct bucket_call *call, str name, str record)
{
    struct object_record object;
    str parts;

    if (!object_record_decode(record, &object)) return false;
    if (object.part_count)
        return bucket_row_get(call, BUCKET_PART_LISTS, name, &parts) &&
               has_parts(call, name, parts);
    return has_row(call, BUCKET_BODIES, name) || has_blob(call, name, &object.version);
}

static bool is_complete(struct bucket_call *call, enum bucket_table table, str key, str value)
{
    if (table == BUCKET_OBJECTS) return has_content(call, key, value);
    if (table == BUCKET_UPLOAD_PARTS)
        return has_parts(call, bucket_key_name(key, &(struct object_id){0}), value);
    return has_row(call, table == BUCKET_GARBAGE ? BUCKET_BLOBS : BUCKET_OBJECTS, key);
}

static bool copy_row(void *page, str key, str value)
{
    table_copy_add(page, key, value);
    return true;
}

static err clean_table(struct bucket_call *call, enum bucket_table table)
{
    struct kv *kv = call->m->kv;
    struct store_extents incomplete = {0};
    str from = kv_span(kv)->from;

    do {
        struct table_copy page = {0};
        bucket_scan(call, table, from, kv_span(kv)->to, PAGE_ROWS, copy_row, &page);
        for (u32 i = 0; i < page.count; i++) {
            str key = page.rows[i].key;
            if (!is_complete(call, table, key, page.rows[i].value))
                store_add_head(kv->store, kv_keyspace_of(&kv->dbs[table], key), key, &incomplete);
        }
        table_copy_done(&page);
        store_evict_clean(kv->store);
        from = buf_str(&call->next);
    } while (call->reply.has_more && !call->view.failed);
    err e = call->view.failed ? call->view.failed : store_delete_incomplete(kv->store, &incomplete);
    extents_done(&incomplete);
    return e;
}

err bucket_delete_incomplete(struct bucket_machine *m)
{
    static const enum bucket_table tables[] = {BUCKET_OBJECTS, BUCKET_BODIES, BUCKET_PART_LISTS,
                                               BUCKET_UPLOAD_PARTS, BUCKET_GARBAGE};
    struct bucket_call call = {.m = m};
    err e = OK;

    if (!store_is_incomplete(m->kv->store)) return OK;
    view_begin_read(&call.view, m->kv, 0, 0);
    for (u32 i = 0; i < ARRAY_LEN(tables) && !e; i++) e = clean_table(&call, tables[i]);
    view_end(&call.view);
    buf_done(&call.key);
    buf_done(&call.next);
    return e;
}
