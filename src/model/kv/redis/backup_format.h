/* The records of a Redis keyspace in a backup (docs/formats/backup.md), and their restore. A restore
 * request is one command in RESP, of the few that the restorers send. */
#pragma once

#include "replica/machine/backup.h"

extern const struct backup_format kv_backup_format;
extern const struct restore_model kv_restore_model; /* restore_model.c */

/* The types of records. */
enum {
    BACKUP_STRING = 1, /* 1 to 6 are the types of head rows: docs/formats/keys.md */
    BACKUP_HASH,
    BACKUP_LIST,
    BACKUP_SET,
    BACKUP_ZSET,
    BACKUP_STREAM,
    BACKUP_LIBRARY = 9, /* a name, and a text */
    BACKUP_SCRIPT,
    BACKUP_JSON = 24,
    BACKUP_DEFINITION, /* of the catalogue: `db` is its kind */
    BACKUP_FEED_STATE, /* restore_subscriptions.h */
};

u8 backup_type_of(u8 head_type);
/* Its record has the value itself, and no elements. */
static inline bool backup_is_whole(u8 type) { return type == BACKUP_STRING || type == BACKUP_JSON; }

/* A collection's elements, or a part of them, each as some texts (borrowed from the row). */
#define BACKUP_TEXTS_MAX 3
struct backup_elements {
    struct reader r; /* bad: the row is damaged */
    u64 from;        /* the first one's number */
    u32 left;
    bool has_more; /* the key's next row goes on */
};
bool backup_elements_open(struct backup_elements *e, const struct backup_row *row);
bool backup_elements_next(struct backup_elements *e, str texts[BACKUP_TEXTS_MAX], u32 *count);
