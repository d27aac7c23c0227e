/* Inside the admin door. */
#pragma once

#include "base/assert.h"
#include "base/buf.h"
#include "base/units.h"
#include "server/access/access.h"
#include "frontend/admin/admin.h"
#include "frontend/admin/chaos.h"
#include "server/cluster/wish.h"
#include "server/http/server.h"
#include "server/node/members.h"
#include "server/node/traces.h"
#include "wire/json/json.h"

#define ADMIN_CONNECTIONS_MAX 256u
#define ADMIN_USER_CONNECTIONS_MAX 64u
#define ADMIN_HEAD_BYTES_MAX  (32 * KIB) /* request line and headers */
#define ADMIN_URL_BYTES_MAX   1024
/* Of a POST: parameters. A restore sends a user's longest possible rule, percent-encoded. */
#define ADMIN_BODY_BYTES_MAX  (3 * CORE_RULES_BYTES_MAX + KIB)
#define ADMIN_CREDENTIALS_MAX (25 * KIB) /* what stands behind Authorization */
#define ADMIN_PARAMS_MAX      64 /* a restore creates a topic with all its settings */
/* What the nodes of all releases accept. */
#define ADMIN_RELEASED_PARAMS_MAX     40
#define ADMIN_RELEASED_BODY_BYTES_MAX (8 * KIB)
#define ADMIN_OUTPUT_PAUSE    (256 * KIB) /* no further pipelined request is answered above it */
#define ADMIN_REQUEST_TIME                                                                         \
    (10 * NANOS_SEC) /* from a request's first byte, or the connect, to its end */
#define ADMIN_IDLE_TIME (60 * NANOS_SEC) /* from a reply to the next request's first byte */

struct admin_client;
struct admin_rows;

enum admin_upload { ADMIN_NO_UPLOAD, ADMIN_UPLOAD_BATCH, ADMIN_UPLOAD_RELAYED };

/* An answer that comes later; nothing more is parsed until then. wait.c */
struct admin_wait {
    void (*look)(struct admin_client *c); /* at the end of each turn: has it come by now? NULL: who answers comes by itself */
    void (*drop)(struct admin_client *c); /* the client is gone */
};

/* http.c writes it: one connection. */
struct admin_client {
    struct http_conn http;
    struct admin_door *door;
    u32 credentials_bytes;
    char credentials[ADMIN_CREDENTIALS_MAX];
    struct principal principal; /* who asks: login.c */
    bool is_met;
    bool is_evicted; /* closed to make room for a new connection */
    str user; /* owned: the latest that logged in, who is charged until the connection is freed */
    struct {
        struct access_login access;
        enum auth_reason reason;
        const char *why; /* the token is not believed */
        bool is_by_session, is_by_certificate;
        bool is_required; /* PAGE_POST_NEEDS_LOGIN */
        bool is_awaited; /* the request waits for it; nothing more is parsed until then */
    } login;
    struct { /* audit_post.c: of the POST that is being answered; all owned */
        struct buf what;
        struct buf if_refused; /* logged instead, unless it is empty */
        str user, from;
    } audit;
    struct { /* trace.c: of the request that is being answered */
        struct request_trace *span; /* owned; NULL: it is not traced */
        char name[64];
    } trace;
    u32 body_bytes;
    char body[ADMIN_BODY_BYTES_MAX];
    enum admin_upload upload_kind; /* the route takes data, which goes to `upload` instead of `body` */
    struct buf upload;
    size_t upload_bytes; /* reserved for it */
    struct admin_wait *wait; /* for the answer to this request; NULL: for none */
    struct admin_rows *rows; /* the answer is a stream of rows; the same */
};

/* door.c writes it. */
struct admin_door {
    struct node *node;
    const struct self *self;
    struct env *env;
    struct listener listener;
    bool listening;
    struct http_server http;
    struct wishes wishes; /* ask.c */
    size_t upload_bytes; /* reserved by all clients for batches */
    u32 waiting;     /* clients that have a `wait` */
    struct list questions; /* to other nodes, under way: page_peers.c */
    u64 questions_asked;
    struct list bucket_jobs; /* buckets.c */
    struct list sessions;    /* page_session.c */
    struct chaos_lease chaos; /* chaos.c */
    struct page_survey *survey; /* page_survey.c; NULL: nobody has asked yet */
    struct verdict *verdict;    /* verdict.c; likewise */
    struct sizing_round *sizing; /* sizing_round.c; NULL: no round is under way */
};

struct admin_reply {
    u32 status;
    const char *type;
    bool wants_login;                                              /* of a 401 */
    const char *allow; /* of a 405 */
    struct http_field policy[8]; /* Cache-Control and the like; none: the reply may not be stored */
    u32 policy_count;
    char etag[32]; /* storage for a value in `policy` */
    char location[CORE_TEXT_BYTES_MAX + ADMIN_URL_BYTES_MAX + 16]; /* of a 307 */
    struct buf body;
};

/* name=value pairs of the query and of a POST's body, decoded; params.c. */
struct admin_params {
    struct admin_param {
        str name, value;
        bool used;
        struct units_text respelled;
    } rows[ADMIN_PARAMS_MAX];
    u32 count;
    char text[ADMIN_URL_BYTES_MAX + ADMIN_BODY_BYTES_MAX];
};

/* Append the pairs of an encoded text; false: too many, or a broken escape. */
bool admin_params_add(struct admin_params *p, str encoded);
/* The value of a name, marked as used; empty `at` if it is not there. */
str admin_param(struct admin_params *p, const char *name);
bool admin_param_is_given(struct admin_params *p, const char *name);
/* One that nobody asked for; empty if there is none. */
str admin_param_unknown(const struct admin_params *p);

/* One request, for the handlers. */
struct admin_request {
    struct admin_door *door;
    struct admin_client *client; /* who waits for it */
    bool is_post;
    str path;     /* without query */
    str name;     /* what `*` of the route stands for */
    str keyspace; /* the one that it is about; empty: none, or all */
    struct admin_params *params;
    struct admin_reply *reply;
    struct buf made; /* what the command that a POST makes borrows from; freed when it has left */
};

/* `route` is the path as the table of routes has it. Status 0: the client is gone. */
void admin_trace_begin(struct admin_request *r, const char *route);
void admin_trace_end(struct admin_client *c, u32 status);

void admin_http_init(struct admin_door *d, u32 kind);
void admin_http_accept(struct admin_door *d, const struct env_event *ev); /* ENV_ACCEPTED */
/* Who asks is known: the request that waited for it is answered. */
void admin_http_known(struct admin_client *c);
/* The answer to the request that waited. */
void admin_http_answered(struct admin_client *c, const struct admin_reply *r);
/* Of the current request; `at` is NULL if the header was not sent. */
str admin_header(const struct admin_client *c, const char *name);

/* wait.c */
void admin_wait_begin(struct admin_client *c, struct admin_wait *w);
void admin_wait_end(struct admin_client *c); /* the answer follows, or nobody wants it */
void admin_wait_drop(struct admin_client *c);
void admin_wait_look(struct admin_door *d);

/* login.c */
enum admin_right {
    ADMIN_RIGHT_BY_METHOD, /* READ, or WRITE of a POST */
    ADMIN_RIGHT_NONE,      /* probes: yes or no, to everybody */
    ADMIN_RIGHT_LOGIN,     /* any user */
    ADMIN_RIGHT_READ,
    ADMIN_RIGHT_METRICS,
    ADMIN_RIGHT_WRITE,
    ADMIN_RIGHT_USERS,
    ADMIN_RIGHT_BACKUP,
    ADMIN_RIGHT_CHAOS,
    ADMIN_RIGHT_LOGS,
};
/* Takes the request's credentials. False: admin_http_known is called in a later turn. */
bool admin_login(struct admin_client *c);
void admin_login_drop(struct admin_client *c);                   /* the client is gone */
bool admin_may(struct admin_request *r, enum admin_right right, u32 also);
bool admin_is_served(
    struct admin_request
        *r); /* false: it comes from another machine, where there are no users yet */
bool admin_is_stranger(struct admin_request *r); /* may know that a probe failed, and no more */

/* users.c: decodes %40 and the like in a name of a path, in place. */
str admin_decode_name(str name);
/* cluster.c: appends the member "refused" to a node's object, if this node refuses that one. */
void admin_put_refused(struct buf *out, const struct admin_door *d, const struct node_peer_view *m);

/* audit_post.c: the request is allowed; it is answered with `status`, or its client is gone (0). */
void admin_audit_begin(struct admin_request *r);
void admin_audit_end(struct admin_client *c, u32 status);

/* dispatch.c. This node's word does not count for it: the client is sent to another one. */
bool admin_belongs_elsewhere(struct admin_request *r, const struct core *map, const struct core_command *cmd);
void admin_redirect(struct admin_request *r, const struct core_node *node, const char *why); /* 307: "node N WHY" */
/* False: the client's `wait` answers later. */
bool admin_answer(struct admin_request *r);
bool admin_is_allowed(struct admin_request *r); /* false: r->reply is the refusal */
enum admin_upload admin_upload_of(str path); /* routes.c: the body of a POST, if not parameters */
bool admin_is_yes(struct admin_request *r, const char *name); /* a parameter: 1, yes or true */
/* A parameter from 0 to `max`, or `usual` if it is absent. False: the request is refused. */
bool admin_take_number(struct admin_request *r, const char *name, u64 max, u64 usual, u64 *out);
/* What another node may ask for, too. False: not this path, or there is no answer now. */
bool admin_tell(struct admin_door *d, node_id to, str path, struct buf *out);

/* cluster.c: the body of /cluster. */
void admin_cluster_json(struct admin_door *d, struct buf *out);

/* {"error":NAME,"reason":SENTENCE} with that status. */
void admin_refuse(struct admin_reply *r, u32 status, const char *error, const char *format, ...)
    PRINTF_LIKE(4, 5);

/* map_json.c: the map as people read it. NULL and a refusal while this node has none. */
const struct core *admin_map(struct admin_request *r);
/* For a name that no keyspace has. True: it is a topic's name or label, and the request is refused. */
bool admin_refuse_topic(struct admin_request *r, const struct core *map, str name);
void admin_get_keyspaces(struct admin_request *r);
void admin_get_keyspace(struct admin_request *r);
void admin_get_versions(struct admin_request *r);
void admin_get_nodes(struct admin_request *r);
void admin_get_addresses(struct admin_request *r);
void admin_get_groups(struct admin_request *r);
void admin_get_settings(struct admin_request *r);
void admin_get_summary(struct admin_request *r);

void admin_get_local(struct admin_request *r);  /* local_json.c */
void admin_get_relay(struct admin_request *r);  /* relay.c */
void admin_get_price(struct admin_request *r);  /* price_json.c */
void admin_get_events(struct admin_request *r); /* events_json.c */
void admin_get_limits(struct admin_request *r); /* limits_json.c */
void admin_get_encryption(struct admin_request *r); /* encryption_json.c */
void admin_post_encryption(struct admin_request *r);
void admin_get_purge(struct admin_request *r); /* purge.c */
void admin_post_purge(struct admin_request *r);

/* secret_json.c */
void admin_get_secret(struct admin_request *r);
void admin_post_secret(struct admin_request *r);

/* sample_json.c: for `quorate check --online` */
void admin_get_sample(struct admin_request *r);
void admin_post_sample(struct admin_request *r);
void admin_post_alert(struct admin_request *r);
/* tls_json.c */
void admin_put_tls(struct buf *out, bool *first, struct env *env); /* nothing without TLS */
void admin_get_certificates(struct admin_request *r);
void admin_post_certificates(struct admin_request *r);

/* backup_json.c */
void admin_get_backup(struct admin_request *r);
void admin_post_backup_drain(struct admin_request *r);
void admin_post_backup_hold(struct admin_request *r);
void admin_post_backup_cut(struct admin_request *r);
void admin_post_backup_end(struct admin_request *r);
void admin_get_rows(struct admin_request *r);
void admin_get_scripts(struct admin_request *r);
/* The next block of the client's stream of rows, as a chunk. False: it broke off. */
bool admin_rows_next(struct admin_client *c);
bool admin_rows_ended(const struct admin_client *c);
void admin_rows_free(struct admin_client *c);

/* users.c: users and roles */
void admin_get_users(struct admin_request *r);
void admin_get_backup_users(struct admin_request *r);
void admin_get_user(struct admin_request *r);
void admin_get_role(struct admin_request *r);

/* plan_json.c */
void admin_get_plan(struct admin_request *r);
void admin_dry_run(struct admin_request *r, const struct core *map, const struct core_command *cmd);

/* ask.c: a command on its way to the core. */
void admin_ask_core(struct admin_request *r, const struct core_command *cmd);
void admin_put_core_reply(struct admin_reply *out, const struct core_command *cmd, const struct core_reply *reply);
