/* The bytes a client sends: what stops their parsing, and the requests in them. */
#pragma once

#include "server/admission/admission.h"
#include "wire/resp/resp.h"

#define REQUEST_ROOM_BYTES MIB /* a request may be larger than its value by this much */

struct client;

struct client_input {           /* stream.in */
    struct resp_parser *parser; /* borrowed from the door while a request is under way */
    bool is_half;               /* what is there is the beginning of a request */
    bool read_directly;         /* direct_read.c: since input last arrived */
    u8 hinted;                  /* direct_read.c: so many next requests have had their hints */

    /* oversize.c: the rest of a refused request. */
    bool is_skipping;
    u32 skip_args;  /* still to come behind this one */
    u64 skip_bytes; /* that remain of this one */
};

struct parsers { /* of the door, for connections that hold no half request */
    struct resp_parser *free[32];
    u32 count;
};

void redis_parsers_done(struct parsers *p);
void redis_input_done(struct client *c);

/* Parse and dispatch about `max` requests, large ones counting as many; returns how many. */
u32 redis_input_parse(struct client *c, u32 max);
/* So much of the input is dealt with. */
void redis_input_consume(struct client *c, size_t bytes);
/* Refuse half a request: others wait for the memory that it holds. */
void redis_input_refuse_half(struct client *c, struct admission_refusal why);
