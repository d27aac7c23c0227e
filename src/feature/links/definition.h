/* The definition of a link: the text of a catalogue entry (model/core/definitions.h).
 *
 *   fmt:u8 = 0x81 | phase:u8 | token:u64 | cancels:u32 | cluster:16 | keyspace:u32 | options
 *   option   len:u32 | NAME=VALUE
 *
 * The high bit of `fmt` tells the text from that of an origin. */
#pragma once

#include "base/options.h"
#include "model/core/definitions.h"

#define LINK_FMT            0x81
#define LINK_ADDRESSES_MAX  8
#define LINK_NAME_BYTES_MAX 64

enum link_phase {
    LINK_PREPARING, /* a command checks the keyspace, which is read-only meanwhile */
    LINK_STARTING,  /* the keyspace has nothing to serve yet */
    LINK_ACTIVE,
    LINK_SWITCHING, /* a mirror that is to become the source */
    LINK_YIELDED,   /* the former source, until the new one has all its changes */
    LINK_ENDING,
    LINK_ENDED, /* the keyspace is free, and only the definition is left */
    LINK_PHASES
};

struct link_side { /* a keyspace id is never used again, so this names one life of a keyspace */
    struct core_uuid cluster;
    u32 keyspace;
};

struct link_url { /* redis[s]://HOST:PORT[,HOST:PORT...]/KEYSPACE, or http[s]://.../BUCKET */
    str text;     /* empty: not given */
    str addresses[LINK_ADDRESSES_MAX], keyspace;
    u32 address_count;
    bool by_tls, is_bucket;
};

struct link_mode;

struct link_definition { /* all texts are borrowed from the definition's text */
    enum link_phase phase;
    u64 token; /* names the cursor and the subscription */
    u32 cancels; /* cancelled switches, each of which has used up a token; a reverse link inherits it */
    struct link_side peer;
    str options; /* as stored */

    const struct link_mode *mode;
    struct link_url from, back;
    str credentials, back_credentials; /* names of files; empty: no login */
    u64 backlog;
    u64 size, object_max; /* of a bucket's cache; the second is 0 by default */
    nanos timeout, stale, forget_after;
    bool serves_offline, replaces, keeps;
};

extern const struct option_table link_options;

/* Appends a text with the first five members of `d`. */
void link_encode(const struct link_definition *d, struct buf *out);
/* False sets *problem to a sentence that names the option. */
bool link_parse(str text, struct link_definition *out, struct problem *problem);

bool link_name_is_valid(str name); /* also of a file with credentials */
bool link_sides_equal(const struct link_side *a, const struct link_side *b);

/* A definition without an owner is inactive: a restored one, or one that is being prepared. */
bool link_is_restored(const struct core_definition *d);
enum link_phase link_phase_of(const struct core_definition *d);
