/* A simulated client that is written as blocking code. The program runs on a fiber of a host of its
 * own, and has two RESP connections and some HTTP connections. Its clock is the world's.
 *
 * When the world ends, the program is cancelled: each call then fails at once, and the program must
 * return, so that its frames free their memory. */
#pragma once

#include "server/http/client.h"
#include "server/resp/client.h"
#include "verify/sim/host.h"

#define PROGRAM_CONNECTIONS 2

struct program {
    struct world *world;
    struct host *host;
    struct prng chance;
    str reply;   /* the last reply of the latest exchange, or the body of the latest response */
    str replies; /* all replies of the latest exchange */
    bool is_cancelled;

    /* Private to program.c. */
    struct fiber *fiber; /* NULL: the program has ended */
    void (*run)(struct program *p);
    struct resp_client connections[PROGRAM_CONNECTIONS];
    struct buf received;
    struct program_http {
        struct http_client_conn conn;
        enum http_fault fault;
        const void *key; /* of the request under way; NULL: the connection is free */
    } http[WORLD_NODES_MAX];
    struct program_http *latest_http; /* has answered */
    struct stream framed;             /* of program_ask_framed */
    bool is_framed_open;
    nanos wake_at;
};

/* `p` is zeroed, and stays in place until program_done. `stream` selects its random numbers. */
void program_start(struct program *p, struct world *w, u64 stream, void (*run)(struct program *p));
void program_done(struct program *p); /* after the network is freed */
static inline bool program_has_ended(const struct program *p) { return !p->fiber; }

/* ---- On the fiber ---- */

static inline nanos program_now(const struct program *p) { return p->world->now; }
static inline u32 program_below(struct program *p, u64 n) { return (u32)prng_below(&p->chance, n); }

bool program_sleep(struct program *p, nanos duration); /* false: cancelled */
bool program_pause(struct program *p, nanos mean);     /* sleeps for up to twice `mean` */

/* Whether a fault excuses an old value in a read that began at `since` and ends now. */
bool program_may_read_old(const struct program *p, nanos since);

bool program_is_connected(const struct program *p, u32 connection);
bool program_dial(struct program *p, u32 connection, const struct node_config *node);
void program_hang_up(struct program *p, u32 connection);
/* Sends `count` commands, inline or in RESP. False: not all replies have come. */
bool program_exchange(struct program *p, u32 connection, str commands, u32 count, nanos timeout);
bool program_reply_is(const struct program *p, const char *beginning);
bool program_reply_has(const struct program *p, const char *text);
/* An integer, a bulk string that has one, or a null as zero. */
bool program_take_number(str *rest, i64 *out);

/* For a protocol whose messages begin with a 32-bit big-endian size, on a new connection. `reply` is
 * the last of the `count` replies, without its size. False: not all replies have come. */
bool program_ask_framed(struct program *p, const char *host, u16 port, str requests, u32 count,
                        nanos timeout);

/* Uses a new connection. Returns the status, or 0 if no whole response has come. */
u32 program_ask_http(struct program *p, const char *host, u16 port,
                     const struct http_client_request *request);
/* The two halves of that call, to ask several nodes at once. `key` names the request. */
void program_send_http(struct program *p, const void *key, const char *host, u16 port,
                       const struct http_client_request *request);
u32 program_await_http(struct program *p, const void *key);
str program_http_field(const struct program *p, const char *name); /* of that response */
