/* A backup of a bucket has one record for each row: `db` is the table, and the key and the value are
 * the row's. A blob that is not live has the table BUCKET_GARBAGE, and is not restored.
 *
 * The bytes of chunked blobs are not in the rows. `quorate backup` copies them separately, and
 * `quorate restore` writes them, with new blob records, before the rows. */
#pragma once

#include "model/bucket/request.h"
#include "replica/machine/backup.h"

#define BUCKET_RECORD_ROW     23
#define BUCKET_RESTORE_RIGHTS "NOPERM the restore of a bucket needs ~* +s3.put +s3.list"

extern const struct backup_format bucket_backup_format;

/* True: the record is a live blob whose bytes are in chunks. */
bool bucket_backup_chunked_blob(const struct backup_row *row, struct blob_record *out);

bool bucket_restore_send(struct restore_sink *sink, const struct bucket_request *request);
