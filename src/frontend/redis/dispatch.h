/* From a request's arguments to what it does: an entry for the gateway, a place in the open MULTI,
 * or a handler of the door. What a file of handlers needs (commands/) comes with this header. */
#pragma once

#include "model/kv/kv.h"
#include "model/kv/redis/command.h"
#include "frontend/redis/door_state.h"
#include "wire/resp/resp.h"

struct counted;

struct call { /* one run of a handler */
    struct redis_door *door;
    struct client *client;
    const struct redis_command *command;
    const str *argv; /* borrowed from the input, or from the transaction */
    u32 argc;
    struct resp_writer w; /* where the reply goes */
    size_t request_bytes;
    bool in_exec;            /* answer at once */
    struct counted *counted; /* then: the reply, if there is one of CMD_PUBSUB among the commands */
    struct long_call *long_call; /* NULL: the handler does not run in time slices */
    bool later;                  /* the handler has pushed a slot of its own, and written nothing */
    bool waits;                  /* with `later`, but no slot: redis_must_wait has said so */
    bool has_user_quota;
};

/* Returns false if the command must wait: until the connection's queue is empty, or for room
 * (admission_wait_for_partition). */
bool redis_dispatch(struct client *c, const str *argv, u32 argc, size_t request_bytes);
extern struct command_table door_commands; /* with those of features: extension.h */
/* A command of either table, by its name. */
const struct redis_command *redis_command_find(str name);
/* The subcommand behind this one, or the first of a container. Those of MEMORY stand in both tables: what is asked of the
 * keyspace, then what is asked of the node. */
const struct redis_command *redis_next_sub(const struct redis_command *row);
const struct redis_command *redis_sub(const struct redis_command *container, str word);
void redis_command_run(struct call *call);
/* A request that its partition cannot do in time stays in the input, then in the socket. */
bool redis_must_wait(const struct call *call, const struct partition *h);
struct rcbuf *redis_command_entry(struct redis_door *d, bool is_write, const struct entry *header,
                                  u8 db, const str *argv, u32 argc);
/* For a handler whose command is about another one, such as AT: that one, if it could be sent alone. NULL:
 * the error is written. */
const struct redis_command *redis_inner_command(struct call *call, u32 from);
/* Submit it, and leave the reply to it. */
void redis_submit_inner(struct call *call, const struct redis_command *cmd, u32 from,
                        const struct entry *header);
void redis_reply_bad_subcommand(
    struct call *call, const char *container); /* as Redis does where an arity is not its own */
u8 redis_client_entry_flags(const struct client *c);

/* The handlers: one for each row of commands.def, in the file of its family. */
#define COMMAND(name, handler, ...) void handler(struct call *call);
#define CONTAINER(...)
#include "frontend/redis/commands.def"
