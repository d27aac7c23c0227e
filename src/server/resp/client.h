/* A pipelining RESP client on one connection of `env`, with optional TLS and login. The owner embeds
 * it, passes it the events of its stream, and calls resp_client_flush in each event-loop iteration.
 * Only resp_client_on_event calls the handler.
 *
 *     resp_client_init(&c, &config);
 *     resp_client_dial(&c, user, password, now);
 *     resp_client_send(&c, commands, 2, timeout, now);     on_reply follows twice, or on_closed
 *
 * Commands wait until the login has succeeded, so none runs as the server's default user. The client
 * never repeats a command, and does not support subscriptions. */
#pragma once

#include "runtime/env/env.h"

enum resp_fault {
    RESP_FAULT_NONE, /* the owner has closed the connection */
    RESP_FAULT_NO_CONNECTION,
    RESP_FAULT_LOGIN,
    RESP_FAULT_CLOSED,
    RESP_FAULT_TIMEOUT,
    RESP_FAULT_MALFORMED,
    RESP_FAULT_TOO_LARGE,
};

struct resp_client;

struct resp_client_handler {
    /* `reply` is one whole value, borrowed for the call. The handler may send or close. */
    void (*on_reply)(struct resp_client *c, str reply);
    /* Follows each dial exactly once. The handler may dial again, or free the client. */
    void (*on_closed)(struct resp_client *c);
};

struct resp_client_config {
    struct env *env;
    u32 kind;         /* for the stream */
    const char *host; /* borrowed for the life of the client */
    u16 port;
    bool by_tls;
    nanos connect_timeout; /* includes the login */
    size_t reply_bytes_max;
    const struct resp_client_handler *handler;
};

/* The owner may read the first five members. */
struct resp_client {
    struct stream stream;  /* its owner is this struct */
    u32 awaited;           /* replies; after on_closed, those that never came */
    bool was_ready;        /* false: the server cannot have seen a command */
    enum resp_fault fault; /* why the connection has closed */
    char login_error[160]; /* the server's text, with RESP_FAULT_LOGIN */

    struct resp_client_config config;
    enum {
        RESP_CLIENT_CLOSED,
        RESP_CLIENT_DIALING,
        RESP_CLIENT_LOGGING_IN,
        RESP_CLIENT_READY,
        RESP_CLIENT_CLOSING
    } state;
    struct buf held; /* commands that wait for the login */
    nanos timeout, deadline;
    bool has_login, is_dirty, has_progressed;
};

void resp_client_init(struct resp_client *c, const struct resp_client_config *config);
/* For a client that is closed or zeroed, and for any client at shutdown. */
void resp_client_done(struct resp_client *c);

/* Only for a closed client. An empty password skips the login, and an empty user is the default. */
void resp_client_dial(struct resp_client *c, str user, str password, nanos now);
/* Only while resp_client_is_open. `commands` has `count` commands in RESP, and is copied; the owner
 * bounds what it sends. The connection closes if replies are due and nothing arrives for `timeout`. */
void resp_client_send(struct resp_client *c, str commands, u32 count, nanos timeout, nanos now);
void resp_client_close(struct resp_client *c); /* accepts a client that is not open */

bool resp_client_is_open(const struct resp_client *c); /* dialled, and not closing */
bool resp_client_is_closed(const struct resp_client *c);

void resp_client_on_event(struct resp_client *c, const struct env_event *event);
void resp_client_flush(struct resp_client *c, nanos now); /* sends, and enforces the timeouts */
/* When resp_client_flush has work even without an event; 0: at once. */
nanos resp_client_deadline(const struct resp_client *c);

const char *resp_fault_text(enum resp_fault fault);
