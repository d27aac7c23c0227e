/* For this folder: the state, and one request under way. */
#pragma once

#include "base/codec.h"
#include "base/mutant.h"
#include "model/bucket/request.h"
#include "model/kv/view.h"

#define BUCKET_HOLDS 4

struct bucket_hold { /* of a backup. Zero: a free slot */
    u64 id, from_us, renewed_us;
};

struct bucket_changes {
    u64 last, floor; /* `names` has every change with a position in (floor, last] */
    u64 watched_until_us;
    struct buf names;
};

struct bucket_state { /* a split copies it, and a merge keeps the stricter of two */
    u64 closed_epoch;
    bool has_lost_entries;
    struct bucket_hold holds[BUCKET_HOLDS];
    u64 loss_term, loss_us; /* of the latest loss of entries */
    bool is_cache;          /* its objects were written with BUCKET_FOR_CACHE */
    struct bucket_changes changes;
};

struct bucket_machine {
    struct machine base;
    struct kv *kv;
    struct bucket_state state;
    struct {             /* usage.c; not replicated */
        u64 bytes;       /* of the rows that are counted: */
        u8 table;        /* those of earlier tables, */
        struct buf next; /* and those of this table before this key */
    } usage;
};

struct bucket_call {
    struct bucket_machine *m;
    const struct bucket_request *request;
    struct view view;
    struct bucket_reply reply; /* the machine fills in the texts below */
    struct buf record, blob, list, next;
    struct buf key, value; /* scratch */
};

typedef enum bucket_status bucket_handler(struct bucket_call *call);

/* ---- rows.c. A value that was found is borrowed until the next write ---- */

str bucket_key(struct bucket_call *call, const struct object_id *id); /* of the request's name */
str bucket_part_key(struct bucket_call *call, u16 number);            /* in the request's upload */
str bucket_config_key(struct bucket_call *call);
bool bucket_row_get(struct bucket_call *call, enum bucket_table table, str key, str *value);
void bucket_row_put(struct bucket_call *call, enum bucket_table table, str key, str value);
void bucket_row_remove(struct bucket_call *call, enum bucket_table table, str key);
/* Copies the record to call->record, from which `out` borrows. */
bool bucket_record_get(struct bucket_call *call, enum bucket_table table, str key,
                       struct object_record *out);

/* Visits up to `count` rows of [from, to) in this partition. Sets call->next and reply.has_more. The
 * visitor must not use the store. */
void bucket_scan(struct bucket_call *call, enum bucket_table table, str from, str to, u64 count,
                 store_visit_fn visit, void *context);
void bucket_continue_in_next_partition(struct bucket_call *call);
/* Appends the records of up to `count` parts of the request's upload, after this number. */
void bucket_list_upload_parts(struct bucket_call *call, u16 after, u32 count, struct buf *out);

/* ---- blobs.c ---- */

bool bucket_blob_state(struct bucket_call *call, const struct object_id *id, enum blob_state *out);
/* The request's blob may be published: it is inline, or pending. */
enum bucket_status bucket_blob_check(struct bucket_call *call, struct blob_record *out);
void bucket_blob_publish(struct bucket_call *call);
void bucket_blob_kill(struct bucket_call *call, const struct object_id *id);
void bucket_holds_add(struct bucket_state *state, struct bucket_hold hold);

bucket_handler bucket_get_blob, bucket_list_garbage, bucket_begin_blob, bucket_extend_blob,
    bucket_abandon_blob, bucket_expire_blob, bucket_forget_blob, bucket_hold_blobs, bucket_hold_all,
    bucket_restore_blob;

/* ---- changes.c ---- */

void bucket_changes_note(struct bucket_changes *c, str name, u64 now_us);
void bucket_changes_forget(struct bucket_changes *c, u64 now_us); /* all readers lose their place */
void bucket_changes_merge(struct bucket_changes *left, const struct bucket_changes *right);
void bucket_changes_check(const struct bucket_changes *c);
void bucket_changes_fields(struct codec c, struct bucket_changes *changes);

bucket_handler bucket_watch, bucket_list_changes;

/* ---- objects.c ---- */

enum bucket_status bucket_check_condition(struct bucket_call *call);
/* Stores the record with the entry's time in place of any other object, and replies with it. */
void bucket_object_replace(struct bucket_call *call, struct object_record *record);

bucket_handler bucket_get, bucket_put, bucket_append, bucket_delete, bucket_update;

/* ---- uploads.c, list.c, config.c, backup.c ---- */

bucket_handler bucket_get_upload, bucket_create_upload, bucket_put_part, bucket_complete,
    bucket_abort;
bucket_handler bucket_list;
bucket_handler bucket_get_config, bucket_set_config, bucket_close;
bucket_handler bucket_restore_row;

err bucket_backup_row(const struct machine_backup *b, u32 keyspace, str key, str value, u64 *from,
                      struct buf *out, bool *told);

/* ---- lost_rows.c: at a start, when no row is dirty ---- */

MUST_USE err bucket_delete_incomplete(struct bucket_machine *m);

/* ---- check.c ---- */

MUST_USE err bucket_check(struct machine *base);

/* usage.c */
err bucket_usage(struct machine *base, u32 rows, u64 *out);
void bucket_usage_reset(struct bucket_machine *m);
/* Before a row changes. An empty value: there is no row. */
void bucket_usage_note(struct bucket_machine *m, enum bucket_table table, str key, str old,
                       str value);
