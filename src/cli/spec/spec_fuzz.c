/* Any bytes are refused with a line, or are a spec that survives writing and reading, and that the
 * planner accepts or refuses. */
#include "cli/spec/testing/sample.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static void describe(const struct spec *s, struct buf *out)
{
    buf_append_u32(out, s->sections);
    for (u32 i = 0; i < s->count; i++) {
        buf_append_u8(out, (u8)s->objects[i]->id.kind);
        buf_append_str(out, s->objects[i]->id.keyspace);
        buf_append_str(out, s->objects[i]->id.name);
        spec_fingerprint(s->objects[i], out);
    }
}

static void check_round_trip(const struct spec *s, struct spec_problems *problems)
{
    struct buf text = {0}, before = {0}, after = {0};
    struct spec again;

    spec_write(s, &text);
    bool is_read = spec_read(buf_str(&text), &again, problems);
    assert(is_read);
    describe(s, &before);
    describe(&again, &after);
    assert(str_equal(buf_str(&before), buf_str(&after)));
    spec_done(&again);
    buf_done(&text);
    buf_done(&before);
    buf_done(&after);
}

static void check_plan(const struct spec *file, bool prunes, struct spec_problems *problems)
{
    const struct spec_options options = {.prune = prunes,
                                         .accepts_any_loss = true,
                                         .caller = STR("default"),
                                         .random = sample_random};
    struct spec cluster;
    struct spec_plan plan;

    sample_cluster("  shop: {indexes: {orders-1: SCHEMA a TAG}, aliases: {orders: orders-1}}\n"
                   "topics: {clicks: {partitions: 1, replicas: 3}}\nroles: {clerk: +get}\n",
                   &cluster);
    if (spec_plan_make(file, &cluster, &options, &plan, problems))
        for (u32 i = 0; i < plan.count; i++) assert(plan.steps[i].request_count);
    spec_plan_done(&plan);
    spec_done(&cluster);
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct spec_problems problems = {0};
    struct spec file;

    if (spec_read(str_from(data, size), &file, &problems)) {
        check_round_trip(&file, &problems);
        /* Hashing passwords would take most of the time. */
        if (!memmem(data, size, "-file", 5)) check_plan(&file, size % 2, &problems);
    } else {
        assert(problems.count && problems.all[0].line);
    }
    spec_done(&file);
    return 0;
}
