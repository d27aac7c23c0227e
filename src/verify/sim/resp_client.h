/* The Redis protocol for simulated clients. A connection logs in and selects the workload's
 * database. Replies come in the order of the commands, and pushes may come between them. */
#pragma once

#include "verify/sim/client.h"
#include "verify/sim/reply.h"

extern const struct client_protocol resp_protocol;

/* Put a command on the connection. place NO_PLACE: not an operation of the history. */
void client_send(struct client *c, u32 tag, u32 place, u32 argc, const str *argv);
#define CLIENT_SEND(c, tag, place, ...)                                                            \
    do {                                                                                           \
        const str client_argv_[] = {__VA_ARGS__};                                                  \
        client_send(c, tag, place, ARRAY_LEN(client_argv_), client_argv_);                         \
    } while (0)

/* Calls `send` once the connection is in the keyspace. If the node does not know the keyspace yet, the
 * client hangs up instead. With keyspace 0, which is none, it pauses. */
void client_send_in(struct client *c, u32 keyspace, void (*send)(struct client *c));

/* Sends CLIENT INFO, whose reply goes to swarm_proxy_check_info. */
void client_send_info(struct client *c);

/* An argument of a command, valid until the end of the enclosing block. */
#define CLIENT_TEXT_BYTES 96
#define PRINT(...)        client_print((char[CLIENT_TEXT_BYTES]){0}, __VA_ARGS__)
str client_print(char out[CLIENT_TEXT_BYTES], const char *format, ...) PRINTF_LIKE(2, 3);

/* Whether a fault excuses an old value in a read that began at `since` and ends now. */
bool client_may_read_old(const struct client *c, nanos since);

/* What a reply says of its command. An error that no client of ours should ever see is a violation. */
enum history_outcome client_outcome(struct client *c, const struct reply *r);
/* Close an operation by its reply. Bulk, integer and null replies become its result. */
void client_close_op(struct client *c, u32 place, const struct reply *r);
u32 client_result(struct client *c, const struct reply *r);
