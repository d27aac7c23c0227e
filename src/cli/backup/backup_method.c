/* See backup_method.h. */
#include "cli/backup/backup_method.h"

#include "model/core/sketch.h"

/* Only the settings that choose the model and the engine. */
static struct core_keyspace keyspace_of(const struct json *keyspaces, u32 item)
{
    static const enum core_keyspace_setting choose_engine[] = {CORE_CONSISTENCY, CORE_LEADER};
    struct core_keyspace k = {0};

    for (u64 model = 0; core_model_at(model); model++)
        if (str_equal(json_get_str(keyspaces, item, "model"), str_of(core_model_at(model)->name)))
            k.settings[CORE_MODEL] = model;
    for (u32 i = 0; i < ARRAY_LEN(choose_engine); i++) {
        enum core_keyspace_setting s = choose_engine[i];
        str text = json_get_str(keyspaces, item, core_keyspace_setting_name(s));
        (void)core_resolve_keyspace_setting(s, text, &k.settings[s]);
    }
    return k;
}

bool backup_uses(const struct json *keyspaces, u32 item, enum stored_backup method)
{
    const struct core_keyspace k = keyspace_of(keyspaces, item);

    for (const struct stored_kind *kind = stored_kinds; kind->name; kind++)
        if (kind->backup == method && stored_has_members(kind) && stored_is_in(kind, NULL, &k))
            return true;
    return false;
}

bool backup_is_ledger_copy(const struct json *keyspaces, u32 item)
{
    return keyspace_of(keyspaces, item).settings[CORE_MODEL] == CORE_MODEL_LEDGER_COPY;
}
