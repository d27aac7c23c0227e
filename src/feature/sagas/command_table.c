/* What the Redis frontend has to know about the commands of this feature. */
#include "feature/sagas/sagas_door.h"

#include "frontend/redis/object_rights.h"
#include "model/kv/redis/libraries.h"
#include "model/saga/saga.h"

/* The nodes run the library with SAGA_RIGHTS, whoever has loaded it. */
static bool may_change_library(const struct call *call, str name)
{
    return !str_equal(name, library_name_in(saga_library())) ||
           redis_user_has(call, (struct data_need){AUTH_READ | AUTH_WRITE, STR(SAGA_KEY ":"),
                                                   .command = "fcall"}) ||
           redis_user_writes_all(call);
}

static bool may_delete(const struct call *call) { return may_change_library(call, call->argv[2]); }

/* `quorate saga define` loads the program's own text, which harms no saga. */
static bool may_load(const struct call *call)
{
    str text = call->argv[call->argc - 1];

    return str_equal(text, saga_library()) || may_change_library(call, library_name_in(text));
}

static const char of_library[] = "this user may not read and write all keys of the sagas";

static const struct object_rule object_rules[] = {
    {"function|delete", may_delete, of_library},
    {"function|load", may_load, of_library},
    {0},
};

static const struct audit_rule audit_rules[] = {{"fcall", 5, "saga_define saga_retry"}, {0}};

const struct redis_commands saga_commands = {.object_rules = object_rules,
                                             .audit_rules = audit_rules};
