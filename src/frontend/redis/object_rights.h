/* Rights on named objects. A command on a subscription, an index, a consumer or a link names no key,
 * yet reaches the keys behind the object. Such a command has an object_rule in its struct
 * redis_commands. redis_rights_allow applies the rule on every path, so no handler checks rights.
 * The rules of a command with keys or with CMD_FAST are not looked up.
 *
 * A rule allows a call whose object is absent or whose arguments are invalid: the handler has the
 * better error. tests/crossing/object-rights needs a row for each command. */
#pragma once

#include "frontend/redis/dispatch.h"
#include "security/auth/rules.h"

struct object_rule {
    const char *command;
    bool (*allows)(const struct call *call); /* request_bytes is 0 inside another command */
    const char *refusal;                     /* follows NOPERM */
};

struct data_need {
    u8 access; /* AUTH_READ, AUTH_WRITE or both, to all keys with the prefix; 0: to no key */
    str prefix;
    str keyspace;        /* unset: the connection's. STR(""): all keyspaces */
    const char *command; /* that the same set of rules must allow; NULL: the call's */
};

bool redis_user_has(const struct call *call, struct data_need need); /* records no refusal */
bool redis_user_reads_all(const struct call *call);  /* keys of the connection's keyspace */
bool redis_user_writes_all(const struct call *call); /* and reads them */
/* By the rules of the call's command or by those of Q.FEED FETCH, as with `+q.feed role=reader`. */
bool redis_user_reads_feed(const struct call *call, str prefix);
bool redis_user_reads_whole_feed(const struct call *call);

/* Released manuals let a command rule alone manage origins, data sets, links and consumers. So a user
 * without any key rule is an operator, whereas a user with key rules is held to those rules. */
bool redis_user_is_operator(const struct call *call);
bool redis_user_is_operator_or_reads_all(const struct call *call);

/* False: the error is written, and the refusal is recorded. */
bool redis_object_rights_allow(const struct call *call, struct resp_writer *w);
void redis_object_refuse(const struct call *call, struct resp_writer *w);

/* The traits and object rules of the commands that belong to no feature. */
extern const struct redis_commands redis_builtin_commands;
