/* Changes of users and roles by a Kafka request. A handler turns each item of its request into an
 * edit, which is one word of security/auth/rules.h. The edits of one user or role go to the metadata
 * service as one command, and are planned again if another change came first. */
#pragma once

#include "frontend/kafka/call.h"

struct kafka_principal {
    bool is_role;
    str name;
};

/* The fields of the response that get a failure. Several edits may share them. */
struct kafka_result {
    i16 *error_code;
    str *error_message;
};
#define KAFKA_RESULT(item) ((struct kafka_result){&(item)->error_code, &(item)->error_message})

/* `message` must outlive the call. */
static inline void kafka_result_fail(struct kafka_result r, enum kafka_error error,
                                     const char *message)
{
    *r.error_code = (i16)error;
    *r.error_message = str_of(message);
}

struct kafka_edit {
    struct kafka_principal principal;
    str word; /* in the call's arena */
    /* It takes something away. It then creates no user, and succeeds if that is gone already. */
    bool removes;
    struct kafka_result result;
    u32 order; /* set by kafka_edits_add */
};

struct kafka_edits { /* call->state */
    struct kafka_edit *at;
    u32 count, cap;
    u32 next; /* the first edit that has not been started */
};

void kafka_edits_add(struct kafka_call *call, struct kafka_edit edit);
/* Applies the edits whose result has no error yet, and then responds. */
void kafka_edits_apply(struct kafka_call *call);
void kafka_edits_release(struct kafka_call *call);

/* NULL: it is a possible name of a user or role. Otherwise the reason. */
const char *kafka_principal_problem(struct kafka_principal p);
/* NULL: the user or role does not exist, or a newer program wrote its rules. Free the result. */
struct auth_rules *kafka_rules_of(struct kafka_call *call, struct kafka_principal p);
/* False: the stored rules lack this text, so a search need not parse them. */
bool kafka_rules_mention(const struct core_user *user, const char *text);

extern const char kafka_no_users_text[], kafka_too_many_items_text[], kafka_not_authorized_text[];
