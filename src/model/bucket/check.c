/* The invariants of the state (README.md), for tests and the simulator. Objects, the parts of uploads
 * and garbage rows claim their contents, and no content may be left over. */
#include "model/bucket/bucket_internal.h"
#include "replica/machine/table_copy.h"

struct check {
    struct table_copy tables[BUCKET_TABLES];
    struct buf key;
};

static struct blob_record claim_blob(struct check *c, enum bucket_table table, str key)
{
    struct blob_record blob;
    bool is_blob = blob_record_decode(table_copy_claim(&c->tables[table], key), &blob);

    assert(is_blob);
    return blob;
}

static str key_of(struct check *c, str name, const struct object_id *id)
{
    buf_clear(&c->key);
    bucket_key_append(name, id, &c->key);
    return buf_str(&c->key);
}

/* Returns the size of all parts. */
static u64 claim_parts(struct check *c, str name, str parts, u32 count)
{
    struct part_record part;
    u64 size = 0;
    u32 found = 0;

    for (struct reader r = reader_of(parts); part_record_next(&r, &part); found++) {
        struct blob_record blob = claim_blob(c, BUCKET_BLOBS, key_of(c, name, &part.blob));
        assert(blob.size == part.size);
        size += part.size;
    }
    assert(found == count);
    return size;
}

static void check_object(struct check *c, str name, str value)
{
    struct object_record object;
    bool is_object = object_record_decode(value, &object);
    u64 size;

    assert(is_object);
    if (object.part_count) {
        str parts = table_copy_claim(&c->tables[BUCKET_PART_LISTS], name);
        size = claim_parts(c, name, parts, object.part_count);
    } else if (table_copy_has(&c->tables[BUCKET_BODIES], name)) {
        size = claim_blob(c, BUCKET_BODIES, name).data.len;
    } else {
        size = claim_blob(c, BUCKET_BLOBS, key_of(c, name, &object.version)).size;
    }
    assert(size == object.size);
}

static void check_upload_part(struct check *c, str key, str value)
{
    struct object_id upload;
    str name = bucket_key_name(key, &upload), upload_key = key_of(c, name, &upload);

    assert(table_copy_has(&c->tables[BUCKET_UPLOADS], upload_key));
    claim_parts(c, name, value, 1);
}

static void check_garbage(struct check *c, str key, str value)
{
    struct blob_record blob = claim_blob(c, BUCKET_BLOBS, key);

    assert(value.at[0] == BLOB_DEAD || (value.at[0] == BLOB_PENDING && !blob.is_inline));
}

static void check_rows(struct check *c, struct kv *kv)
{
    for (u32 table = 0; table < BUCKET_TABLES; table++) {
        for (u32 i = 0; i < c->tables[table].count; i++) {
            const struct copied_row *row = &c->tables[table].rows[i];
            if (table == BUCKET_OBJECTS) check_object(c, row->key, row->value);
            if (table == BUCKET_UPLOAD_PARTS) check_upload_part(c, row->key, row->value);
            if (table == BUCKET_GARBAGE) check_garbage(c, row->key, row->value);
        }
        struct kv_db_stats counted;
        kv_db_stats(kv, (u8)table, &counted);
        assert(counted.keys == c->tables[table].count);
    }
    assert(!c->tables[BUCKET_BLOBS].unclaimed);
    assert(!c->tables[BUCKET_BODIES].unclaimed);
    assert(!c->tables[BUCKET_PART_LISTS].unclaimed);
}

err bucket_check(struct machine *base)
{
    struct bucket_call call = {.m = CONTAINER_OF(base, struct bucket_machine, base)};
    const struct span *span = kv_span(call.m->kv);
    struct check c = {0};

    bucket_changes_check(&call.m->state.changes);
    for (enum bucket_table table = 0; table < BUCKET_TABLES; table++)
        bucket_scan(&call, table, span->from, span->to, UINT32_MAX | STORE_EXACT, table_copy_add,
                    &c.tables[table]);
    if (!call.view.failed) check_rows(&c, call.m->kv);
    for (u32 i = 0; i < BUCKET_TABLES; i++) table_copy_done(&c.tables[i]);
    buf_done(&c.key);
    buf_done(&call.next);
    return call.view.failed;
}
