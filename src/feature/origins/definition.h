/* The definition of an origin: the text of a catalogue entry (model/core/definitions.h).
 *
 *   fmt:u8 = 1 | flags:u8 | options
 *   option   len:u32 | NAME=VALUE */
#pragma once

#include "base/options.h"
#include "model/core/definitions.h"
#include "model/kv/origin.h"

struct origin_definition {           /* all texts are borrowed from the definition's text */
    struct origin_settings settings; /* without the epoch and the keyspace */
    str options;                     /* as stored */
    str url;
    nanos timeout;
    bool names_conditional;
    bool is_dropping; /* new writes are refused, and a DROP waits for the pending writes */
};

extern const struct option_table origin_options;

/* Both append a text for origin_parse. */
void origin_encode(const str *options, u32 count, struct buf *out);
void origin_encode_dropping(const struct origin_definition *d, struct buf *out);
/* False sets *problem to a sentence that names the option. */
bool origin_parse(str text, struct origin_definition *out, struct problem *problem);

/* The key has the origin's prefix. */
void origin_put_url(const struct origin_definition *d, str key, struct buf *out);
/* The key puts a dot segment into the URL's path. A server would resolve that to the resource of
 * another key, which the user's key rules may forbid, so no request is sent. */
bool origin_key_leaves_path(const struct origin_definition *d, str key);
#define ORIGIN_DOT_SEGMENT "the key puts '.' or '..' into the path of the origin's URL"

struct origin_copy {                     /* survives changes of the map */
    struct origin_definition definition; /* with the epoch and the keyspace */
    str text;                            /* owned */
    bool is_restored;
};

/* False: the keyspace has no valid definition. `map` may be NULL. origin_copy_done in any case. */
bool origin_copy_init(struct origin_copy *c, const struct core *map, u32 keyspace);
void origin_copy_done(struct origin_copy *c);
