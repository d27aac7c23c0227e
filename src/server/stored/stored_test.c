#include "server/stored/stored.h"

#include "base/testing/test.h"
#include "model/core/definition_kinds.h"
#include "server/node/backup_formats.h"
#include "server/node/engines.h"

TEST(stored, every_column_is_answered)
{
    for (const struct stored_kind *kind = stored_kinds; kind->name; kind++) {
        const char *texts[] = {kind->what,  kind->bytes, kind->freed_by, kind->restore,
                               kind->scrub, kind->erase, kind->flows};
        bool is_whole = kind->models && kind->engines && kind->definitions && kind->place &&
                        kind->measure && kind->backup;
        for (u32 i = 0; i < ARRAY_LEN(texts); i++) is_whole &= texts[i] && *texts[i];
        if (!is_whole) fail_msg("the row %s leaves a column unanswered", kind->name);
        for (const struct stored_kind *other = stored_kinds; other < kind; other++)
            CHECK(strcmp(other->name, kind->name) != 0);
    }
}

static const struct stored_kind *main_data_of(u32 model, u32 engine)
{
    enum stored_place place = model == CORE_MODEL_POOL ? STORED_IN_POOL : STORED_IN_REPLICAS;
    const struct stored_kind *found = NULL;

    for (const struct stored_kind *kind = stored_kinds; kind->name; kind++) {
        if (kind->place != place || !(kind->models & BIT(model)) || !(kind->engines & BIT(engine)))
            continue;
        CHECK(!found);
        found = kind;
    }
    CHECK(found);
    return found;
}

TEST(stored, every_model_and_engine_has_one_main_row)
{
    for (u32 model = 0; core_model_at(model); model++) {
        bool has_format = backup_format_of_model(
            &(struct core_keyspace){.settings[CORE_MODEL] = model});
        CHECK_EQ(main_data_of(model, CORE_ENGINE_RAFT)->backup == STORED_BACKUP_FROM_LEADER,
                 has_format);
    }
    for (u32 engine = 0; engine < CORE_ENGINES; engine++)
        if (engines_at(engine))
            CHECK(main_data_of(CORE_MODEL_REDIS, engine)->backup != STORED_BACKUP_FROM_LEADER);
}

TEST(stored, every_definition_that_stores_data_has_a_row)
{
    u32 covered = 0;

    for (const struct stored_kind *kind = stored_kinds; kind->name; kind++)
        if (kind->definitions != STORED_ALWAYS) covered |= kind->definitions;
    for (u8 kind = 1; core_kind(kind); kind++)
        if (!(covered & BIT(kind)) != (core_kind(kind)->storage == KIND_STORES_NOTHING))
            fail_msg("the tables disagree on whether a %s stores data", core_kind(kind)->noun);
}

TEST_MAIN(RUN(stored, every_column_is_answered),
          RUN(stored, every_model_and_engine_has_one_main_row),
          RUN(stored, every_definition_that_stores_data_has_a_row))
