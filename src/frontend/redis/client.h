/* A client connection: its bytes, its back-pressure and its end. */
#pragma once

#include "frontend/redis/policy.h"
#include "server/access/access.h"
#include "server/gateway/routes.h"
#include "frontend/redis/admission.h"
#include "frontend/redis/again.h"
#include "frontend/redis/commands/whole_database.h"
#include "frontend/redis/input.h"
#include "frontend/redis/orders.h"
#include "frontend/redis/oversize.h"
#include "frontend/redis/push.h"
#include "frontend/redis/slot.h"
#include "frontend/redis/tracking.h"

#define OUTPUT_DROP_BYTES (64 * MIB) /* plus the largest value: the connection is dropped */

struct client_login;
struct job;
struct subscriber;
struct transaction;

enum { CLIENT_ADDRESS_MAX = 64, CLIENT_NAME_MAX = 1024 };

struct clients {            /* of the door */
    struct list dirty; /* those to flush at the end of the turn */
    struct hash_table by_id;
    nanos idle_max; /* who sends nothing for so long is disconnected; 0: nobody is */
    nanos look_at;  /* then, for those */
    u64 last_id;
};

struct client_settings { /* what commands have set for the connection; RESET takes it all back */
    nanos patience;     /* how long a request may take; 0: as long as the node lets it */
    u8 db, proto;
    bool by_number; /* the latest SELECT was of the keyspace's number */
    bool has_level;
    struct level level; /* of its reads */
    bool trace_is_sampled; /* CLIENT TRACE, as the next two */
    struct trace_context trace;
    bool has_trace : 1;
    bool price : 1; /* is told with each reply */
    bool reply_off : 1, reply_skip : 1, reply_skip_next : 1;
    bool asked_map : 1; /* it knows slots and nodes: MOVED tells it something */
    bool asking : 1;    /* as a Redis Cluster would: do not send the next request elsewhere, */
    bool readonly : 1;  /* nor reads */
    bool no_evict, no_touch;
};

struct client { /* a struct is written by the file named beside it, all else by client.c */
    struct stream stream; /* its owner is this client */
    struct redis_door *door;
    struct list dirty; /* in the door's list */
    struct hash_link by_id;
    u64 id;
    nanos created_at, seen_at;
    char *name, *lib_name, *lib_version; /* owned, NULL: none */
    char *address;                       /* likewise; NULL: nobody has asked */
    struct keyspace_routes *keyspace;    /* held */

    /* Packed, because an idle connection has at most 1 KiB. */
    bool is_denied : 1; /* its host is not served */
    bool closing : 1;   /* after the replies under way */
    bool closed : 1;    /* env_close was called */
    bool ended : 1;     /* ENV_ENDED was seen: it may still read, and is closed after its replies */
    bool gone : 1;      /* ENV_CLOSED was seen */
    bool is_certificate_seen : 1; /* rights.c */
    bool is_internal : 1;         /* it has no socket: jobs.h */
    bool forgets_writes : 1;      /* orders.c: WAIT does not know all partitions it wrote in */
    bool has_seen_more : 1;       /* orders.c: than `orders` says, by a session token */
    bool asked_has_level : 1, asked_explains : 1; /* with `asked` */
    u8 asked_copies;              /* likewise; of an eventual keyspace: gateway.h */
    u32 reads_to_repeat;          /* again.c */
    struct job *job;              /* whose connection it is; NULL: nobody's */

    struct client_input input;         /* input.c */
    struct reply_queue queue;          /* slot.c */
    struct admission_conn admission;   /* server/admission */
    struct client_again again;         /* again.c */
    struct client_orders orders;       /* orders.c */
    struct client_push push;           /* push.c */
    struct client_tracking tracking;   /* tracking.c, commands/tracking.c */

    struct principal principal;      /* rights.c: who it is */
    struct client_login *login;      /* commands/connection.c; NULL: no password is looked at */
    struct client_settings settings; /* commands/ */
    struct {                         /* commands/level.c: the request being dispatched */
        struct level level;
        u64 past; /* of the state at this hybrid time; 0: of now */
    } asked;
    struct scan_place scan;        /* commands/whole_database.c */
    struct subscriber *subscriber; /* pubsub/subscriptions.c; NULL: it listens to nothing */
    struct list monitor;           /* monitor.c: in the door's list; empty: it did not ask */
    struct list paused;            /* pause.c: likewise, while its next request is held */
    struct policy_wait *policy_wait; /* of a policy, which also uses `paused`; or NULL */
    struct transaction *tx;        /* commands/transaction.c; NULL: no MULTI, nothing watched */
    const char *last_command;      /* dispatch.c */
    const struct redis_command *found; /* the latest name's row: mostly the next one is the same */
};

void redis_clients_init(struct clients *all);
void redis_clients_flush(struct redis_door *d);
void redis_clients_look(struct redis_door *d); /* for those that are idle for too long */
/* To who waits at its barrier, and may be gone by now. */
void redis_client_answer(struct redis_door *d, u64 id, str reply);
struct client *redis_client_find(struct redis_door *d, u64 id); /* NULL: it is gone */

struct client *redis_client_new(struct redis_door *d, bool rejected);
void redis_client_free(struct client *c);
/* Look at its input in this or the next turn of the door. */
void redis_client_wake(struct client *c);
/* See to its output and its end when the turn is flushed. */
void redis_client_touch(struct client *c);
void redis_client_flush(struct client *c);
/* Close after the replies under way. */
void redis_client_close(struct client *c);
/* Close at once; what is queued is not sent. */
void redis_client_close_now(struct client *c);
/* The same, and say why in the log. */
void redis_client_drop(struct client *c, const char *why);

/* Events of the stream. */
void redis_client_received(struct client *c);
void redis_client_ended(struct client *c); /* finish what has come, answer, then close */
void redis_client_closed(struct client *c);

/* The bytes can not be understood: say so and close after the replies under way. */
void redis_client_protocol_error(struct client *c, const char *problem);
const char *redis_client_address(struct client *c); /* as HOST:PORT; empty: it is gone, and nobody had asked */
void redis_client_describe(struct client *c, struct buf *out); /* a line of CLIENT LIST */
/* Back to how it was when it connected, as RESET asks. */
void redis_client_reset(struct client *c);
struct level redis_client_level(const struct client *c); /* of the request being dispatched */
nanos redis_client_patience(const struct client *c);     /* how long a request may take */
/* From now on its keyspace is this one. */
void redis_client_enter(struct client *c, u32 keyspace);
/* false: a byte of it is not printable, or it is longer than CLIENT_NAME_MAX. Empty: no name. */
bool redis_client_set_name(char **name, str value);
