/* One command asked in many partitions, one reply made of theirs. At most GATHER_WIDTH of them are
 * under way at a time, and nothing behind the command is parsed before it is answered, so a
 * connection holds one of these at most.
 *
 * A failure of one partition is never hidden: of a read it is the reply; of a write that was done
 * elsewhere the reply says how far it came, under the name UNKNOWN. */
#pragma once

#include "server/gateway/gateway.h"
#include "wire/resp/resp.h"

#define GATHER_WIDTH   32 /* partitions that one command asks at a time */
#define GATHER_THREADS 2

struct slot;

struct gather_result {
    struct slot *slot;
    u8 proto;
    i64 sum;
    u64 count;
    bool too_big;
    size_t bytes_max;
    struct buf items;
    /* Optional: what `finish` needs in place of the slot. A worker then finishes a large result. */
    struct buf request;
};
struct gather_rule {
    const char *name;
    enum gateway_kind kind;
    /* One partition's reply, no error. false: no more replies are wanted. */
    bool (*take)(struct gather_result *g, u64 part, str reply);
    /* NULL: unless a partition failed, the slot's own `finish` gets the items as a reply. */
    void (*finish)(struct gather_result *g, struct resp_writer *w);
    const char *fine; /* an error that begins so counts as a reply; NULL: none */
};
struct gather_target {
    u64 part, index;
    struct rcbuf *entry; /* its own; NULL: that of all, or none */
};

/* Ask every partition of the connection's keyspace; the slot is answered when all have. It is the
 * connection's barrier until then, and may be answered before this returns. */
void redis_gather(struct slot *s, const struct gather_rule *rule, struct rcbuf *entry);
/* The same for a BLOCK, which each partition answers by the deadline. */
void redis_gather_until(struct slot *s, const struct gather_rule *rule, struct rcbuf *entry,
                        nanos deadline);
/* Like redis_gather, but the slot's own `finish` gets the reply, even if that is an error. */
void redis_gather_step(struct slot *s, const struct gather_rule *rule, struct rcbuf *entry);
/* WAIT in these partitions, GATHER_WIDTH at most. */
void redis_gather_wait(struct slot *s, const struct gather_rule *rule,
                       const struct gather_target *targets, u32 count, u32 replicas,
                       nanos deadline);
/* Each of these gets its own entry. Takes the targets over, and their entries. */
void redis_gather_parts(struct slot *s, const struct gather_rule *rule,
                        struct gather_target *targets, u32 count);
void redis_gather_hasten(struct slot *s, nanos deadline);
void redis_gather_cancel(struct slot *s);
