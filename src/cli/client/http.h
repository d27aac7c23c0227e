/* A small blocking HTTP/1.1 client, to ask admin doors. One connection per request, unless the
 * request has a session; host is a name or an address. */
#pragma once

#include "base/buf.h"
#include "cli/client/dial.h"
#include "cli/client/tool_env.h"
#include "server/node/node.h"
#include "wire/http/message.h"
#include "wire/json/json.h"

/* Takes pieces of a body as they come; false: enough. */
typedef bool (*http_take_fn)(void *context, str piece);

struct http_session { /* zero to begin; line_close ends it */
    struct line line;
};

struct http_request {
    struct http_place place; /* follows redirects: afterwards, who answered */
    const char *method;      /* GET, POST */
    const char *path;        /* with query */
    str body;
    u32 timeout_ms;    /* without a byte from the other end */
    http_take_fn take; /* NULL: into answer */
    void *context;
    /* For a server that is no node: these replace Host and the login, and no redirect is followed. */
    struct http_fields own_fields;
    struct tool_env *env;
    /* Keeps the connection for later requests to the same place. The request must be safe to repeat. */
    struct http_session *session;
};

struct http_answer {
    u32 status;      /* 0: nobody answered, or not with HTTP; problem says why */
    bool reached; /* somebody took the connection, and perhaps the request */
    bool whole;      /* the body arrived to its end */
    bool refused;    /* for its credentials, rights, address or TLS: the server is up */
    struct buf body; /* the caller's: http_answer_done */
    char problem[400];

    /* Set by cli_admin_decode: */
    bool is_json;
    char error[32], reason[1024]; /* these members of a JSON body */
};
void http_ask(struct http_request *q, struct http_answer *out);
/* The two halves of http_ask, to ask several servers at once. They use the session's connection, and
 * neither dial nor follow a redirect. */
void http_send(struct http_request *q, struct http_answer *out);
void http_receive(const struct http_request *q, struct http_answer *out);
void http_answer_done(struct http_answer *a);
/* The error name for a request that failed: REFUSED, UNREACHABLE or FAILED. */
const char *http_error(const struct http_answer *a);

/* A word as one segment of a path or one value; false: too long. */
bool url_put(char *out, size_t size, const char *word);

/* The status, and the body as text cut at size; 0 if nobody answers within timeout_ms. */
u32 http_get(const char *host, u16 port, const char *path, int timeout_ms, char *body, size_t size);
