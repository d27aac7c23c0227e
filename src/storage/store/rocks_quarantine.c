/* See quarantine.h. */
#include "storage/store/quarantine.h"
#include "storage/store/rocks_mend_internal.h"

#include <stdio.h>
#include <unistd.h>

err kvs_quarantine(struct kvs *k)
{
    char path[PATH_BYTES], *text = NULL;
    u32 number = 0;

    if (!k->ops->scrub) return OK;
    struct rocks *r = CONTAINER_OF(k, struct rocks, base);
    do (void)snprintf(path, sizeof path, "%s.quarantine-%u", r->dir, ++number);
    while (access(path, F_OK) == 0);
    rocksdb_checkpoint_t *copy = rocksdb_checkpoint_object_create(r->db, &text);
    if (copy) rocksdb_checkpoint_create(copy, path, 0, &text);
    rocksdb_checkpoint_object_destroy(copy);
    if (text) return rocks_err(r, text);
    (void)snprintf(path, sizeof path, "%s/..", r->dir);
    return mend_sync_dir(path);
}
