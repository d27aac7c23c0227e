/* Libraries of functions among the kept rows:
 *
 *   key     'f' | the library's name
 *   value   fmt:u8 = 1 | SHA-1 of the text, 40 hexadecimal digits | count:u16 |
 *           count * ( flags:u8 | described:u8 | name_len:u16 | text_len:u16 | name | description ) | the text */
#pragma once

#include "model/kv/kept.h"
#include "model/script/script.h"

#define SAGA_LIBRARY_NAME "saga" /* of model/saga/saga.lua */
/* Only a user with rights on this prefix changes that library. */
#define SAGA_LIBRARY_KEYS "{saga}:"

err library_check(str value); /* of a row that was read */
str library_row_text(str key, str value);

struct library {
    str name, text; /* borrowed from the row */
    struct script_sha sha;
    u32 count;               /* of functions */
    struct reader functions; /* library_next_function takes them from here */
};

bool library_next(const struct kept *k, u32 *at, struct library *out);
bool library_next_function(struct library *l, struct script_function *out);
/* Names of functions are the same in either case. */
bool library_find_function(const struct kept *k, str name, struct library *l,
                           struct script_function *f);

enum library_clash { LIBRARY_MUST_BE_NEW, LIBRARY_IS_RESTORED, LIBRARY_REPLACES };
/* Compile it and keep it. False: the error is written, and nothing changed. */
bool library_load(struct script_engine *e, struct kept *k, str text, enum library_clash clash,
                  struct resp_writer *w, str *name);
bool library_remove(struct kept *k, str name); /* false: there is none */
void library_remove_all(struct kept *k);

str library_name_in(str text);             /* empty: the first line is invalid */
str library_body(const struct library *l); /* what the interpreter is given */

/* Whether the payload of a FUNCTION DUMP has a library with the name of `text`, but other code. */
bool library_dump_replaces(str payload, str text);

struct machine;
bool kv_has_library(const struct machine *m, str name); /* `m` is a key-value machine */
