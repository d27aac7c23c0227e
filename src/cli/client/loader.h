/* Requests in a pipeline over one connection to a server that speaks Redis's protocol. Each is sent again until it has an answer
 * that counts, on another connection or to another node if need be, and those that are sent again keep their order. A request
 * may run twice, so it must be one that can.
 *
 * Who wants the answers takes them; else an error that does not pass ends it all. */
#pragma once

#include "base/buf.h"
#include "cli/client/http.h"
#include "wire/resp/errors.h"

#define LOADER_PLACES_MAX 8
#define LOADER_WINDOW     4096 /* requests under way */

struct loader_request {
    struct buf bytes;
    u64 db, tag;
    u8 state;
    bool selects; /* an answer of SELECT comes before its own */
};

enum loader_verdict {
    LOADER_DONE,
    LOADER_AGAIN,  /* it was refused for now */
    LOADER_FAILED, /* nothing more is sent; `problem` is the taker's to fill in */
};

enum loader_failure { /* why the loader got no connection */
                      LOADER_UNREACHABLE,
                      LOADER_REJECTED,    /* by TLS, or by the answer to AUTH or SELECT */
                      LOADER_NO_KEYSPACE, /* the node knows none of that name */
};

struct loader {
    struct http_place
        places[LOADER_PLACES_MAX]; /* of one cluster; the next one is tried where one fails */
    u32 place_count, place;
    struct buf enter; /* what each new connection begins with, and how many answers that has */
    u32 enter_count;
    char keyspace[256]; /* of loader_open_node; empty: the server is not ours, and gets no login */
    bool begins_in_db0; /* so database 0 needs no SELECT, which Sentinels and some proxies lack */
    enum loader_failure failure;
    bool has_no_users; /* AUTH has failed for that reason */
    enum loader_verdict (*take)(void *context, const struct loader_request *r,
                                str reply); /* NULL: nobody wants them */
    void *context;
    int stop_fd;           /* gives up once there is something to read; 0: never */
    bool stopped, refused; /* why it gave up: as told, by an answer; or else nobody answered */
    u32 patience_max;      /* pieces of time without progress, LOADER_SLICE_MS each */

    struct line line;
    struct buf out, in;
    struct loader_request *ring;
    u64 head, tail, send_at,
        reply_at; /* the oldest; behind the latest; the next to be sent; the next to be answered */
    u32 flying, again, entering;
    bool was_answered; /* from then on a TLS error is a reason to try another node */
    u8 login;          /* enum login_state */
    u64 bytes;         /* of all in the ring */
    u64 db;            /* of new requests */
    u64 conn_db;       /* of the connection */
    u32 patience;
    char problem[512];
};
#define LOADER_SLICE_MS 200

void loader_open(struct loader *l, const struct http_place *redis, u64 db);
/* How every tool connects to a node's Redis port. Each connection logs in as the command's user
 * (who.h) and selects the keyspace, by name or number, before any request is sent. `db` is then one
 * of that keyspace's databases, 0 at first. A cluster without users needs no login. */
void loader_open_node(struct loader *l, const struct http_place *redis, str keyspace);
/* The error name for `problem`: UNREACHABLE, REFUSED or NOSUCH. */
const char *loader_error(const struct loader *l);
void loader_close(struct loader *l);
/* Takes the bytes of one command. False: it failed for good. */
bool loader_put(struct loader *l, struct buf *command);
bool loader_put_tagged(struct loader *l, struct buf *command, u64 tag);
/* From within `take`: this request is to be sent again, with other bytes. */
void loader_change(struct loader *l, const struct loader_request *r, struct buf *command);
bool loader_drain(struct loader *l); /* all are answered */
/* Move what can be moved now; waits up to so long for something to move. */
bool loader_step(struct loader *l, u32 wait_ms);
static inline bool loader_is_idle(const struct loader *l) { return l->head == l->tail; }
static inline const struct loader_request *loader_oldest(const struct loader *l)
{
    return loader_is_idle(l) ? NULL : &l->ring[l->head % LOADER_WINDOW];
}

/* The retry classes of a pipeline, for resp_is_transient. */
#define LOADER_RETRIES (RESP_RETRY_FOREIGN | RESP_RETRY_MOVED)

/* A command as clients send it. */
void loader_words(struct buf *out, const str *words, u32 count);

/* One command behind all others, and its reply, which may be an error that does not pass. False: there is none; problem. */
bool loader_ask(struct loader *l, struct buf *command, struct buf *reply);

bool loader_count_keys(struct loader *l, u64 db, u64 *out); /* by DBSIZE. False: problem */
