/* `quorate agent`: agent_cmd.c has its command line, agent_clients.c the Redis endpoint, agent_members.c what the ledger says. */
#pragma once

#include "cli/client/dial.h"

#include "runtime/env/env_real.h"
#include "model/ledger/keys.h"
#include "model/ledger/ledger.h"
#include "wire/resp/resp.h"

enum { CLIENTS_MAX = 1000, AGAIN_MS = 1000 };

struct member { /* of the ledger, by its Redis door */
    struct http_place place;
    struct line line;
    struct buf in;
    u64 sent, answered;  /* requests on this connection */
    u64 current;         /* which of them was the first for the one under way; 0: none */
    int at;              /* its place in the config, once it has signed something; -1 */
    struct buf reply;    /* to that one, signed and checked; empty: none */
    struct buf verdicts; /* instead of a reply: OK or an error for each command */
    u64 dial_at;
    u64 free; /* a number above all that it has run of this agent's */
};

struct local { /* a client */
    const char *keyspace;
    int fd;
    struct buf in, out;
    struct resp_parser parser;
    u8 proto;
    u32 waits;          /* commands in the request under way */
    bool waits_for_all; /* they are those of an EXEC */
    bool has_more;      /* in `in`, for the next request */
    bool is_over;       /* when it has its answers */
    bool in_multi, is_spoiled;
    struct buf queued;
    u32 queued_count;
};

struct agent {
    const char *keyspace;
    struct digest ledger;
    struct ledger_keys keys;
    struct buf config_row;
    struct ledger_config config;
    struct member members[LEDGER_MEMBERS_MAX];
    u32 member_count;
    struct local clients[CLIENTS_MAX];
    u32 client_count;
    int listener;
    bool is_insecure; /* it serves other hosts too */
    u64 number;
    char problem[768]; /* of the member that was dialled last */
    bool was_sent;     /* the latest request, to any member */
};

static inline u64 now_ms(void) { return env_real_mono() / NANOS_MS; }

/* ---- agent_members.c ---- */

bool agent_dial(struct agent *a, struct member *m); /* false: there is no connection to it */
/* The first number for requests: above those of earlier starts, whatever the clock said then. */
u64 agent_first_number(const struct agent *a);
/* Replies that more members signed than may lie; NULL: too few answered. */
const struct buf *agent_ask(struct agent *a, str request);
/* After agent_ask has failed: the array with which more members than may lie refused the request,
 * because of the rules of the agent's user or for lack of space. NULL: they did not. */
const struct buf *agent_refusal(const struct agent *a);

/* ---- agent_clients.c ---- */

bool agent_is_loopback(u32 address); /* IPv4, in network byte order */
void agent_serve(struct agent *a);   /* what clients have sent; it waits for some */
