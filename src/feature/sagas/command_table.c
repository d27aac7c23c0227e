/* What the Redis frontend has to know about the commands of this feature. */
#include "feature/sagas/sagas_door.h"

#include "frontend/redis/object_rights.h"
#include "model/kv/redis/libraries.h"
#include "model/saga/saga.h"

/* The nodes call the saga library with rights on all keys of the sagas. So a user who changes the
 * library's code gains those rights, and must have them already. */
static bool has_saga_keys(const struct call *call)
{
    return redis_user_has(call, (struct data_need){AUTH_READ | AUTH_WRITE, STR(SAGA_LIBRARY_KEYS),
                                                   .command = "fcall"}) ||
           redis_user_writes_all(call);
}

static bool may_delete(const struct call *call)
{
    return !str_equal(call->argv[2], STR(SAGA_LIBRARY_NAME)) || has_saga_keys(call);
}

/* Any user may load the unchanged code that this program contains, as `quorate saga define` does. */
static bool may_load(const struct call *call)
{
    str text = call->argv[call->argc - 1];

    return !str_equal(library_name_in(text), STR(SAGA_LIBRARY_NAME)) ||
           str_equal(text, saga_library()) || has_saga_keys(call);
}

/* Only a replica knows whether a flush removes the library, and checks that from level 4 on. */
static bool may_restore(const struct call *call)
{
    return has_saga_keys(call) || !library_dump_replaces(call->argv[2], saga_library());
}

static const char of_library[] = "this user may not read and write all keys of the sagas";

static const struct object_rule object_rules[] = {
    {"function|delete", may_delete, of_library},
    {"function|load", may_load, of_library},
    {"function|restore", may_restore, of_library},
    {0},
};

static const struct audit_rule audit_rules[] = {{"fcall", 5, "saga_define saga_retry"}, {0}};

const struct redis_commands saga_commands = {.object_rules = object_rules,
                                             .audit_rules = audit_rules};
