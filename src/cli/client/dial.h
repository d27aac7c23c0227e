/* Connections of commands to nodes and other servers, by TLS or without: blocking until made, not afterwards.
 *
 *   struct line l;
 *   if (!line_dial(&l, &place, 1000, problem, sizeof problem)) ...
 *   while (line_ready(&l, POLLIN, 5000)) { ssize_t got = line_receive(&l, to, size); ... }
 *   line_close(&l);                                     also of one that was never dialled, if it is zero
 *
 * How they trust and whom they show is said once for all commands: --tls-ca FILE, --tls-cert FILE and --tls-key FILE, or the same variables
 * of the environment as a node's. docs/how-to/secure.md. */
#pragma once

#include "base/types.h"
#include "server/self/config.h"

#include <stddef.h>
#include <sys/types.h>

struct tls;
struct tls_options;

enum place_tls {
    PLACE_TLS_AS_SET, /* by TLS if there are --tls-ca or its kin */
    PLACE_TLS_NEVER,  /* redis://, http:// */
    PLACE_TLS_ALWAYS, /* rediss://, https:// */
};

struct http_place { /* where a server is */
    char host[NODE_HOST_MAX];
    u16 port;
    enum place_tls tls;
    bool is_foreign; /* not a node of the command's cluster, so the profile does not apply */
};
bool place_split(str text, char host[NODE_HOST_MAX], u16 *port); /* HOST:PORT or [::1]:PORT */
/* [SCHEME://]HOST:PORT. */
bool place_parse(const char *text, struct http_place *out);
/* Other places that do not say it themselves are spoken to as this one. */
void place_sets_others(const struct http_place *p);
/* By TLS, and how? */
bool place_wants_tls(const struct http_place *to, struct tls_options *out);

struct line { /* zero: there is none */
    bool is_open;
    bool is_rejected; /* line_dial failed in TLS itself, so another attempt would fail as well */
    int fd;
    struct tls *tls; /* NULL: plain */
};

/* False: problem says why. */
bool line_dial(struct line *l, const struct http_place *to, u32 timeout_ms, char *problem,
               size_t size);
/* With these TLS options in place of the command's; NULL: without TLS. */
bool line_dial_with(struct line *l, const struct http_place *to, const struct tls_options *tls,
                    bool is_http2, u32 timeout_ms, char *problem, size_t size);
void line_close(struct line *l);
/* After a failed send or receive. True: TLS ended with an error, such as the server's alert about
 * the client certificate, which in TLS 1.3 follows the handshake; problem says which. */
bool line_was_rejected(struct line *l, const struct http_place *to, char *problem, size_t size);
/* As send(2) and recv(2) of a socket that does not block. What was taken to be sent may leave with a later call of any of these. */
ssize_t line_send(struct line *l, const void *from, size_t size);
ssize_t line_receive(struct line *l, void *to, size_t size);
/* POLLIN, POLLOUT: can some of that be done? Waits so long for it. */
bool line_ready(struct line *l, short events, u32 timeout_ms);
/* For a poll(2) of one's own: bytes wait inside that poll does not know of; and: something is still to be sent. */
bool line_has_bytes(const struct line *l);
bool line_has_unsent(const struct line *l);

/* Takes --tls* out of a command's arguments, for all connections of this process; returns how many are left. -1: said why. */
int dial_take_flags(int argc, char **argv);

/* A plain socket, non-blocking, to a name or address; -1: problem says why. */
int dial_to(const char *host, u16 port, u32 timeout_ms, char *problem, size_t size);
/* What to say behind a problem with an admin address: that there are others, where nobody was at this one; else nothing. */
const char *dial_remedy(const char *problem);
bool dial_ready(int fd, short events, u32 timeout_ms); /* POLLIN, POLLOUT */
