/* What Redis can store and Quorate cannot: arrays, values of modules but JSON (vector sets among them), and
 * the metadata that modules attach to keys. These are named and skipped, never decoded.
 *
 * array     count | 0, or 1 and the insert position | count * (index | tag | value)
 *           the value is a string for tags 0 and 3, and eight bytes for 1 and 2
 * module    id: nine letters of six bits, and ten bits of version | parts | 0
 * part      1 or 2, length | 3, four bytes | 4, eight bytes | 5, string
 * metadata  0xf3 | count | count * (class:u32 | parts | 0), before the key's type
 *           the class has four letters of six bits in its upper three bytes
 *
 * Numbers are lengths (rdb.h) unless their size is given. */
#pragma once

#include "model/kv/redis/rdb.h"

#define RDB_KEY_METADATA     0xf3 /* in Valkey's files this byte begins a slot import */
#define RDB_FOREIGN_NAME_MAX 40
#define RDB_MODULE_NAME_MAX  10

/* Each of these skips what it names, and sets r->bad where that is malformed. */
void rdb_skip_array(struct reader *r);
void rdb_skip_module(struct reader *r, char module[RDB_MODULE_NAME_MAX]);
/* `r` is after the opcode. `name`: for example "key metadata KEY1". */
void rdb_skip_key_metadata(struct reader *r, char name[RDB_FOREIGN_NAME_MAX]);

/* Calls `fn` for each string among the parts of a module. `data` begins with the module's id. */
void rdb_each_module_string(str data, void (*fn)(void *context, str text), void *context);

/* Names a value that Quorate lacks: "array", "module type vectorset", "key metadata KEY1". `value`
 * is what follows the type's byte. False: the byte is not that of such a value. */
bool rdb_foreign_name(u8 byte, u32 version, str value, char name[RDB_FOREIGN_NAME_MAX]);
