/* A Redis keyspace in memory, that nobody else sees: who keeps values in another form puts some there, has a command run on them, and
 * takes out what it made of them. */
#pragma once

#include "replica/machine/machine.h"
#include "storage/store/store.h"

struct scratch;

struct scratch *scratch_new(size_t value_bytes_max, u64 step_budget);
void scratch_free(struct scratch *s);                           /* NULL is accepted */
void scratch_report_to(struct scratch *s, struct meter *outer); /* which may suspend its work */
/* It begins with apply rules 1. Every node that reproduces its results must use the same ones. */
void scratch_use_rules(struct scratch *s, u8 apply_ver);
/* What errors say where its longest value is not --value-max. The text is borrowed for good. */
void scratch_name_value_limit(struct scratch *s, const char *text);
/* Functions now run as contracts: they get `caller` as their third argument, and end at an
 * undeclared key or a denied command. The text is borrowed until it is replaced by an empty one. */
void scratch_set_caller(struct scratch *s, str caller);
struct machine *scratch_machine(struct scratch *s);
u64 scratch_keys(const struct scratch *s);     /* in all databases */
size_t scratch_bytes(const struct scratch *s); /* it has no limit of its own */
/* To locks (Q.LOCK): those that follow are above them, by as many as there were entries since. */
bool scratch_gave_tokens(const struct scratch *s);

struct scratch_call {
    u64 now_us;
    u8 flags; /* of an entry */
    u8 db;
    const str *argv;
    u32 argc;
};
/* The reply is appended. An err is the store's. */
MUST_USE err scratch_write(struct scratch *s, const struct scratch_call *c, struct buf *reply);
/* The same of an entry that has its op, flags, chance and body. */
MUST_USE err scratch_apply(struct scratch *s, u64 now_us, struct entry *e, struct buf *reply);
MUST_USE err scratch_read(struct scratch *s, const struct scratch_call *c, struct buf *reply);
