/* Requests in a pipeline over one connection to a server that speaks Redis's protocol. Each is sent again until it has an answer
 * that counts, on another connection or to another node if need be, and those that are sent again keep their order. A request
 * may run twice, so it must be one that can.
 *
 * Who wants the answers takes them, each a whole RESP value; else an error that does not pass ends it all. */
#pragma once

#include "base/buf.h"
#include "cli/client/http.h"
#include "wire/resp/errors.h"
#include "wire/resp/reply.h"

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

/* Where each connection goes, and what it sends before any request. */
struct loader_target {
    const struct http_place *places; /* of one cluster; copied */
    u32 place_count;                 /* 0 means 1 */
    str keyspace; /* to SELECT, by name or number; zero: the user's home keyspace */
    bool begins_in_db0;
    /* A connection logs in as the command's user (who.h), unless the target has its own login. */
    bool has_own_login;
    str user, password; /* a zero user is left out; a zero password sends no AUTH */
    const struct tls_options *tls_files; /* borrowed; NULL: those of the command */
};

struct loader {
    struct http_place
        places[LOADER_PLACES_MAX]; /* of one cluster; the next one is tried where one fails */
    u32 place_count, place;
    struct buf auth; /* the command of an own login */
    bool has_own_login, has_keyspace;
    char keyspace[256];
    const struct tls_options *tls_files;
    bool begins_in_db0; /* so database 0 needs no SELECT, which Sentinels and some proxies lack */
    enum loader_failure failure;
    enum resp_error_code refusal; /* of the latest AUTH or SELECT */
    bool has_no_users;            /* AUTH has failed for that reason */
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

/* Connects with the first request. `db` is one of the keyspace's databases, 0 at first. */
void loader_open(struct loader *l, const struct loader_target *target);
/* Drops the connection, all requests and `problem`. The next request goes to the next place. */
void loader_reset(struct loader *l);
void loader_select(struct loader *l, str keyspace); /* the same, and changes the keyspace */
/* The error name for `problem`: UNREACHABLE, REFUSED or NOSUCH. */
const char *loader_error(const struct loader *l);
void loader_close(struct loader *l);
/* Takes the bytes of one command. False: it failed for good. */
bool loader_put(struct loader *l, struct buf *command);
bool loader_put_tagged(struct loader *l, struct buf *command, u64 tag);
bool loader_put_words(struct loader *l, const str *words, u32 count, u64 tag);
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

/* The arguments `words, count`. */
#define WORDS(...) (const str[]){__VA_ARGS__}, sizeof((const str[]){__VA_ARGS__}) / sizeof(str)

/* A command as clients send it. */
void loader_words(struct buf *out, const str *words, u32 count);

/* One command behind all others, and its reply, which may be an error that does not pass. False: there is none; problem. */
bool loader_ask(struct loader *l, struct buf *command, struct buf *reply);
bool loader_ask_words(struct loader *l, const str *words, u32 count, struct buf *reply);

bool loader_count_keys(struct loader *l, u64 db, u64 *out); /* by DBSIZE. False: problem */
