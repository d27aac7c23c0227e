/* The part of a consumer's definition that says where data comes from and goes to. The metadata
 * service reads this part to enforce residency, so a changed result needs a new format level.
 * model/consumer/definition.h has the format, and parses the whole definition with these pieces. */
#pragma once

#include "base/str.h"

struct consumer_place { /* topic:NAME, KEYSPACE or KEYSPACE/KEYS */
    str name, keys;
    bool is_topic;
};
struct consumer_place consumer_place_parse(str value);

str consumer_options_of(str text); /* base/options.h has their format */

struct consumer_flows {
    str source, joined;      /* names of keyspaces; empty: none */
    str source_topic, topic; /* that the consumer reads, and writes */
    str url;                 /* that the consumer calls */
    bool writes_topic;
    bool publishes; /* then the consumer writes no keys but its dead letters */
};
struct consumer_flows consumer_flows_of(str text); /* also of a malformed text */
