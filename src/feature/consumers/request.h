/* A command of Q.CONSUMER, Q.ORIGIN or Q.LINK that a job answers. */
#pragma once

#include "feature/consumers/consumer.h"

struct call;

struct consumer_request {
    struct job job;
    /* False: job.error is the reply. If it writes nothing to `w`, the reply is OK. */
    bool (*serve)(struct consumer_request *r);
    u64 client;
    u32 keyspace;
    str name, user;  /* owned */
    struct buf text; /* a definition */
    struct buf reply;
    struct resp_writer w;
};

/* In a keyspace of any kind. */
struct consumer_request *consumer_request_begin(struct call *call,
                                                bool (*serve)(struct consumer_request *r));
/* NULL: the keyspace can have no consumers, and the error is written. */
struct consumer_request *consumer_request_start(struct call *call,
                                                bool (*serve)(struct consumer_request *r));

/* list.c */
const char *consumer_state(const struct consumer *c);
str consumer_error_name(const char *error); /* such as NOPERM; empty if `error` is */
