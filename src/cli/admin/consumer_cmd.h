/* What `quorate ks set` needs of the consumer commands. */
#pragma once

#include "base/types.h"

struct verb_call;

/* Publishes the changes of a keyspace to a topic; with an empty topic, stops that. The result is the
 * exit status. */
int consumer_publish_keyspace(struct verb_call *call, const char *keyspace, const char *topic);
bool consumer_is_publish_option(const char *row); /* which may stand beside topic= */
