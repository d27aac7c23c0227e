/* The audit log's lines for administrative Redis commands. A line is prepared when its command is
 * dispatched, and written when the reply is known or can no longer come.
 *
 * A command with CMD_ADMIN is logged unless an audit_rule lists it as read-only, so a new one is
 * logged by default. */
#pragma once

#include "base/buf.h"

struct call;
struct client;
struct redis_command;
struct redis_door;
struct slot;

struct audit_rule {
    const char *command;
    u32 shown;         /* words of the request that are logged; 0: the command is not */
    const char *first; /* logged only if its first argument is one of these; NULL: always */
};

struct audited; /* the lines of one request, until it is answered */

struct redis_audit {            /* of the door */
    struct audit_rule *rule_of; /* owned; by redis_call_number. NULL: there is no audit log */
    struct audited *current;    /* of the request that is being dispatched, until a slot takes it */
};

void redis_audit_init(struct redis_door *d);
void redis_audit_done(struct redis_door *d);

/* The command may run: that of the call, or the one inside a wrapper such as AT. */
void redis_audit_begin(const struct call *call, const struct redis_command *cmd, const str *argv,
                       u32 argc);
/* The command is the next step of the open MULTI. EXEC logs it. */
void redis_audit_queue(const struct call *call);
/* The dispatch is over. Not `is_taken`: nothing ran, and the request is dispatched again later. */
void redis_audit_dispatched(struct redis_door *d, bool is_taken);

/* The lines of this client's current request, which the caller now owns; NULL: it has none. */
struct audited *redis_audit_take(const struct client *c);
/* Writes the lines and frees them. An empty reply: the outcome is unknown. NULL is accepted. */
void redis_audit_end(struct redis_door *d, struct audited *a, str reply);
