/* The definition of a consumer: its source, its action, and what an operator has asked of it. It is
 * the text of a catalogue entry (core/definitions.h) in the consumer's target keyspace.
 *
 *   fmt:u8 = 1 or 2 | type:u8 | is_paused:u8 | token:u64 | requests | options
 *   requests rebuilds:u32 | verifications:u32 | skips:u32 | adoptions:u32
 *   option   len:u32 | NAME=VALUE */
#pragma once

#include "base/options.h"

#define CONSUMER_NAME_BYTES_MAX 64
#define CONSUMER_KEYS_MAX       8
#define CONSUMER_SUMS_MAX       16
#define CONSUMER_FIELDS_MAX     64
#define CONSUMER_HOPS_MAX       100 /* windows that one record may fall into */
#define CONSUMER_FMT_2_LEVEL    4   /* of definitions and cursors */

enum consumer_type { CONSUMER_TRIGGER = 1, CONSUMER_VIEW, CONSUMER_PROCESSOR, CONSUMER_TYPES };
enum consumer_action {
    ACTION_FUNCTION = 1,
    ACTION_TOTALS,
    ACTION_TOP,
    ACTION_COPY,
    ACTION_PUBLISH,
    ACTION_CALL
};

/* An operator's request raises a counter, and the cursor has the value that was served last. */
struct consumer_requests {
    u32 rebuilds, verifications, skips;
    u32 adoptions; /* after a restore */
};
void consumer_requests_encode(const struct consumer_requests *requests, struct buf *out);
struct consumer_requests consumer_requests_decode(struct reader *r);

struct consumer_controls {
    bool is_paused;
    u64 token; /* random; it ties a restored definition to its cursor and subscription */
    struct consumer_requests requests;
};

/* All texts are borrowed from the definition's text. */
struct consumer_definition {
    enum consumer_type type;
    struct consumer_controls controls;
    str options; /* as stored */
    /* Format 2. An older consumer keeps its rules: a view must retract a number as it has added it,
     * and the owner may lack the rights for DEL and RESTORE. */
    bool has_new_rules;

    bool is_from_topic;
    str source, prefix; /* a keyspace or a topic */
    str fields[CONSUMER_FIELDS_MAX];
    u32 field_count;
    u64 backlog_bytes; /* 0: the default */

    enum consumer_action action;
    str keys[CONSUMER_KEYS_MAX]; /* templates */
    u32 key_count;
    str function, top, topic;
    str sums[CONSUMER_SUMS_MAX];
    u32 sum_count;
    bool skips_errors;
    bool publishes_snapshot, publishes_tombstones;
    str url;
    i64 timeout_ms; /* of an attempt of a call */
    u64 retries;

    i64 window_ms, hop_ms, grace_ms, idle_ms;
    str time_field;
    str emit_topic, emit_stream;
    str join_keyspace, join_key;
};

extern const struct option_table consumer_options;

const char *consumer_type_name(enum consumer_type type);
enum consumer_type consumer_type_named(str name); /* 0: none */
bool consumer_name_is_valid(str name);

/* Both append a text for consumer_parse. */
void consumer_encode(enum consumer_type type, u64 token, const str *options, u32 count,
                     struct buf *out);
void consumer_encode_changed(const struct consumer_definition *d, struct buf *out);
/* False sets *problem to a sentence that names the option. */
bool consumer_parse(str text, struct consumer_definition *out, struct problem *problem);
u64 consumer_token_of(str text);

/* The consumer sends each record elsewhere, and writes no keys but its dead letters. */
static inline bool consumer_forwards(const struct consumer_definition *d)
{
    return d->action == ACTION_PUBLISH || d->action == ACTION_CALL;
}

/* The fields of hashes that the consumer reads, some perhaps twice. False: it needs all. */
bool consumer_each_field(const struct consumer_definition *d, void (*fn)(void *context, str field),
                         void *context);
/* May the consumer `name` write a key that begins with `prefix`? A function is judged by its KEYS. */
bool consumer_may_write(const struct consumer_definition *d, str name, str prefix);
/* Does each key of keys= have the hash tag of the source key? */
bool consumer_keeps_hash_tags(const struct consumer_definition *d);

/* The keys that a consumer keeps beside its results are its name and one of these. */
#define CONSUMER_DEAD_LETTERS ":dead"
#define CONSUMER_LATE_RECORDS ":late"
#define CONSUMER_OPEN_WINDOWS ":windows"
