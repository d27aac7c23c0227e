/* After an accepted loss of rows. An object without its content would be listed, checked and backed
 * up as intact. A body without its object would be served for the next object of that name. A blob
 * without its garbage row would fail each backup, because its fragments may be missing. */
#include "model/bucket/bucket_internal.h"
#include "model/kv/segments.h"
#include "replica/machine/table_copy.h"
#include "storage/store/lost_pages.h"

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

static bool is_part_complete(struct bucket_call *call, str key, str part)
{
    struct object_id upload;
    str name = bucket_key_name(key, &upload);

    buf_clear(&call->key);
    bucket_key_append(name, &upload, &call->key);
    return has_row(call, BUCKET_UPLOADS, buf_str(&call->key)) && has_parts(call, name, part);
}

struct claims { /* the blobs that the object and the uploads of one name refer to */
    struct buf name, ids;
};

static bool claim_parts(void *ids, str key, str parts)
{
    struct part_record part;

    (void)key;
    for (struct reader r = reader_of(parts); part_record_next(&r, &part);)
        buf_append(ids, &part.blob, sizeof part.blob);
    return true;
}

static void load_claims(struct bucket_call *call, str name, struct claims *claims)
{
    struct object_record object;
    str value;

    buf_clear(&claims->name);
    buf_append_str(&claims->name, name);
    buf_clear(&claims->ids);
    if (bucket_row_get(call, BUCKET_PART_LISTS, name, &value))
        claim_parts(&claims->ids, name, value);
    else if (bucket_row_get(call, BUCKET_OBJECTS, name, &value) &&
             object_record_decode(value, &object))
        buf_append(&claims->ids, &object.version, sizeof object.version);
    buf_clear(&call->key);
    buf_append_str(&call->key, name);
    buf_append_u8(&call->key, 1);
    bucket_scan(call, BUCKET_UPLOAD_PARTS, name, buf_str(&call->key), UINT32_MAX | STORE_EXACT,
                claim_parts, &claims->ids);
}

static bool is_claimed(struct bucket_call *call, str key, struct claims *claims)
{
    struct object_id id;
    str name = bucket_key_name(key, &id);

    if (!str_equal(name, buf_str(&claims->name))) load_claims(call, name, claims);
    for (size_t at = 0; at < claims->ids.len; at += sizeof id)
        if (mem_equal(buf_bytes(&claims->ids) + at, &id, sizeof id)) return true;
    return has_row(call, BUCKET_GARBAGE, key);
}

static bool is_complete(struct bucket_call *call, enum bucket_table table, str key, str value,
                        struct claims *claims)
{
    if (table == BUCKET_OBJECTS) return has_content(call, key, value);
    if (table == BUCKET_UPLOAD_PARTS) return is_part_complete(call, key, value);
    if (table == BUCKET_BLOBS) return is_claimed(call, key, claims);
    return has_row(call, table == BUCKET_GARBAGE ? BUCKET_BLOBS : BUCKET_OBJECTS, key);
}

static err clean_table(struct bucket_call *call, enum bucket_table table)
{
    struct kv *kv = call->m->kv;
    struct store_extents incomplete = {0};
    struct claims claims = {0};
    str from = str_copy(kv_span(kv)->from);

    for (bool has_more = true; has_more && !call->view.failed;) {
        struct table_copy page = {0};
        bucket_scan(call, table, from, kv_span(kv)->to, PAGE_ROWS, table_copy_add, &page);
        has_more = call->reply.has_more;
        str_free(&from);
        from = str_copy(buf_str(&call->next));
        for (u32 i = 0; i < page.count; i++) {
            str key = page.rows[i].key;
            if (!is_complete(call, table, key, page.rows[i].value, &claims))
                store_add_head(kv->store, kv_keyspace_of(&kv->dbs[table], key), key, &incomplete);
        }
        table_copy_done(&page);
        store_evict_clean(kv->store);
    }
    str_free(&from);
    buf_done(&claims.name);
    buf_done(&claims.ids);
    err e = call->view.failed ? call->view.failed : store_delete_incomplete(kv->store, &incomplete);
    extents_done(&incomplete);
    return e;
}

err bucket_delete_incomplete(struct bucket_machine *m)
{
    static const enum bucket_table tables[] = {BUCKET_OBJECTS,    BUCKET_BODIES,
                                               BUCKET_PART_LISTS, BUCKET_UPLOAD_PARTS,
                                               BUCKET_GARBAGE,    BUCKET_BLOBS};
    struct bucket_call call = {.m = m};
    err e = OK;

    view_begin_read(&call.view, m->kv, 0, 0);
    for (u32 i = 0; i < ARRAY_LEN(tables) && !e; i++) e = clean_table(&call, tables[i]);
    view_end(&call.view);
    buf_done(&call.key);
    buf_done(&call.next);
    return e;
}
