/* Which data the audit log follows. Rules are separated by commas:
 *
 *     KEYSPACE    KEYSPACE/PREFIX    topic:NAME
 *
 * A bucket is a keyspace. In a prefix, %XX stands for any byte. */
#pragma once

#include "base/problem.h"
#include "base/str.h"

enum audit_extent {
    AUDIT_PREFIX, /* the keys that begin with `name`; so zeros stand for all keys */
    AUDIT_KEY,
    AUDIT_RANGE, /* from `name` to before `end`; an empty `end` is no bound */
    AUDIT_TOPIC,
};

struct audit_data {
    enum audit_extent extent;
    str name, end;
    str keyspace; /* empty: every keyspace. Unused for a topic */
};

struct audit_rules {
    struct audit_data *rules; /* each an AUDIT_PREFIX or an AUDIT_TOPIC */
    u32 count, cap;
    u8 *bytes; /* of the names */
};

/* audit_rules_done in any case. */
MUST_USE bool audit_rules_parse(str text, struct audit_rules *out, struct problem *problem);
void audit_rules_done(struct audit_rules *r);

/* False: the rule covers none of the data. Else `out` is the key, the topic, or a prefix of all
 * keys that the rule and the data have in common. `out` borrows from both. */
bool audit_rule_covers(const struct audit_data *rule, const struct audit_data *data,
                       struct audit_data *out);
