/* The Redis frontend as a user of the node's admission control (server/admission/admission.h). */
#pragma once

#include "server/admission/admission.h"

struct client;
struct resp_writer;

extern const struct admission_ops redis_admission_ops;

/* Counts the client's unread replies in the memory budget. */
void redis_memory_recount(struct client *c);
/* Answers the current request, which is shed, with -OVERLOADED. */
void redis_refuse_shed(struct client *c, size_t request_bytes);
void redis_put_shed(struct client *c, struct resp_writer *w); /* only writes that error */
