#include "server/node/backup_formats.h"

#include "model/core/core.h"
#include "server/node/engines.h"
#include "server/node/models.h"

enum { FORMATS_MAX = REPLICA_MACHINES + CORE_ENGINES };

static const struct backup_format *format_at(u32 index) /* NULL: that row has none */
{
    if (index < REPLICA_MACHINES) return node_model_at(index)->backup;
    const struct engine_ops *engine = engines_at(index - REPLICA_MACHINES);
    return engine ? engine->backup : NULL;
}

const struct backup_format *backup_format_of(u8 record_type)
{
    for (u32 i = 0; i < FORMATS_MAX && record_type < 64; i++)
        if (format_at(i) && format_at(i)->types >> record_type & 1) return format_at(i);
    return NULL;
}

const struct backup_format *backup_format_of_model(const struct core_keyspace *k)
{
    if (k->settings[CORE_MODEL] == CORE_MODEL_LEDGER_COPY)
        return engines_at(CORE_ENGINE_LEDGER)->backup;
    return node_model_of(k)->backup;
}

const struct restore_model *restore_model_of(const struct core_keyspace *k)
{
    const struct backup_format *format = backup_format_of_model(k);

    return format && k->id != CORE_KEYSPACE ? format->model : NULL;
}

const struct restore_model *restore_model_named(str name)
{
    for (u32 i = 0; i < FORMATS_MAX; i++) {
        const struct restore_model *model = format_at(i) ? format_at(i)->model : NULL;
        if (model && str_equal(name, str_of(model->name))) return model;
    }
    return NULL;
}
