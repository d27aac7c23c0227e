/* Dump files of Redis and Valkey, record by record:
 *
 *     struct rdb_file f;
 *     struct rdb_record r;
 *     if (rdb_file_open(&f, bytes))
 *         while (rdb_file_next(&f, &r)) ...
 *     if (f.problem[0]) ...damaged, or of a newer version: it says what and where...
 *     rdb_file_done(&f);
 *
 * file    "REDIS" or "VALKEY", and digits: nine bytes | records | 0xff | CRC-64 of all before it, or 0
 * record  0xfa name value | 0xfb two lengths | 0xfe database | 0xf4 three lengths | 0xf5 a library of functions | 0xf7 a module's own
 *         or [0xfc ms:u64 | 0xfd seconds:u32] [0xf8 seconds idle | 0xf9 how often used:u8] [0xf3 metadata] type:u8 key value
 *
 * Values are as in DUMP: rdb.h. Those of types that Quorate lacks, and metadata: rdb_foreign.h. */
#pragma once

#include "model/kv/redis/rdb_foreign.h"

enum rdb_record_kind {
    RDB_RECORD_KEY,
    RDB_RECORD_MODULE_KEY, /* a key that Quorate cannot hold: `foreign` says why */
    RDB_RECORD_MODULE,     /* of the module itself; it has no key. value: its id and parts */
    RDB_RECORD_FUNCTIONS,  /* value: the source of a library */
    RDB_RECORD_NOTE,       /* key and value: what the server tells of itself */
};

struct rdb_record {
    enum rdb_record_kind kind;
    u64 at; /* the byte where it begins */
    u64 db;
    str key, value; /* until the next record; a key's value as it is in the file, behind its type */
    u8 type;        /* enum rdb_type */
    bool expires;
    i64 expire_ms;
    i64 idle_s, used;                   /* -1: not told */
    char module[RDB_MODULE_NAME_MAX];   /* empty for an array and for metadata */
    char foreign[RDB_FOREIGN_NAME_MAX]; /* as rdb_foreign_name gives it */
};

struct rdb_file {
    str bytes;
    struct reader r; /* behind the end: what follows the file */
    u32 version;
    u64 db;
    bool ended, resumed;
    struct buf key, value;
    char problem[200];
};

bool rdb_file_is(str bytes); /* does it begin like one? */
bool rdb_file_open(struct rdb_file *f, str bytes);
/* False: the end, where the checksum was right; or a problem. */
bool rdb_file_next(struct rdb_file *f, struct rdb_record *out);
/* Go on at a record that was told before. The checksum is not looked at then. */
void rdb_file_go(struct rdb_file *f, u64 at, u64 db);
void rdb_file_done(struct rdb_file *f);
