/* Counters of the door, for INFO, /metrics and `quorate limits`. */
#pragma once

#include "server/self/limits.h"

struct redis_door;

enum { ERROR_NAMES_MAX = 32 };

struct redis_rate { /* in a second */
    u64 commands, bytes_in, bytes_out;
};

struct redis_stats { /* plain counters are written by whoever meets what they count */
    u64 accepted, rejected, commands, bytes_in, bytes_out, protocol_errors;
    u64 denied_logins, denied_commands, denied_keys, denied_channels; /* as in ACL LOG */
    u64 lookup_hits, lookup_misses;
    /* at the limits */
    u64 too_big;              /* requests refused with TOOBIG */
    u64 pipeline_pauses;      /* times a connection was not parsed on: too much under way, ... */
    u64 output_pauses;        /* ... replies not read, ... */
    u64 gateway_pauses;       /* ... the whole node full */
    u64 output_dropped;       /* connections dropped: replies never read */
    u64 pushes_dropped;       /* ... messages read too slowly */
    u64 input_waits;          /* large requests that waited for memory */
    u64 input_dropped;        /* connections dropped: they held that memory and sent nothing */
    u64 transactions_refused; /* OVERLOADED: MULTI holds too much memory */

    u64 memory_peak; /* of node_memory_used, at any look */

    u64 errors;
    struct {
        char name[24];
        u64 count;
    } error_names[ERROR_NAMES_MAX];
    u32 error_name_count;
    struct {
        nanos at;
        struct redis_rate until, latest; /* what there was until then, and in the second before */
    } rate;
};

/* A limit of the door was reached. */
void redis_door_count_limit(struct redis_door *d, enum limit_id id);
void redis_door_count_error(struct redis_door *d, str reply);
void redis_stats_turn(struct redis_door *d);
struct redis_rate redis_stats_rate(const struct redis_stats *s, nanos now);
void redis_stats_reset(struct redis_door *d);

/* Functions of the table (server/node/door.h). */
struct door_counts;
void redis_door_counts(const void *door, struct door_counts *out);
void redis_door_limits(const void *door, struct limits_now *out);
void redis_door_metrics(const void *door, struct buf *out);
