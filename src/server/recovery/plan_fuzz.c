/* Any bytes as a report's file, as a report, and as the replicas of a report with a valid map. Each
 * plan that is made has a valid map. */
#include "base/assert.h"
#include "server/recovery/plan.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t bytes);

static void check_loss(void *context, const char *kind, str text)
{
    (void)context;
    assert(kind[0] && text.len);
}

static void plan_from(str report, bool is_file)
{
    struct recovery_plan *plan = mem_zalloc(sizeof *plan);
    struct buf request = {0}, file = {0};
    const struct master_keys keys = {0};

    if (is_file)
        buf_append_str(&file, report);
    else
        report_seal(report, &keys, &file);
    buf_append_u8(&request, (u8)report.len);
    buf_append_u32(&request, (u32)file.len);
    buf_append_str(&request, buf_str(&file));
    if (recovery_plan_make(buf_str(&request), &keys, plan, &(struct problem){0})) {
        core_check(plan->map);
        plan_each_loss(plan, check_loss, NULL);
    }
    recovery_plan_done(plan);
    mem_free(plan);
    buf_done(&request);
    buf_done(&file);
}

static void append_valid_head(struct buf *report)
{
    struct core *map = core_new(NULL);
    struct buf command = {0}, page = {0};
    struct core_node_spec node = {
        {{1}}, STR("a:1"), STR(""), listeners_fixed(STR("a:2"), STR("a:3")), 1, 1};

    core_command_encode(&(struct core_command){CORE_FOUND, .uuid = {{1}}, .version = 1,
                                               .node_count = 1, .nodes = {node}},
                        &command);
    err e = core_apply(map, buf_str(&command), &page);
    assert(!e && core_cluster(map));
    buf_clear(&page);
    core_page(map, 0, 0, 0, SIZE_MAX, &page);
    report_append_head((struct recovery_report){.node = 1, .map = buf_str(&page)}, report);
    buf_done(&command);
    buf_done(&page);
    core_free(map);
}

/* Random bytes seldom name the keyspace, so three bytes also make a well-formed replica. */
static void append_replicas(struct reader in, struct buf *report)
{
    for (u64 part = 2; reader_left(&in) >= 3 && part < 32; part++) {
        struct reported_replica r = {part, CORE_KEYSPACE_DEFAULT, .replica = 1};
        r.span.slot_first = (u16)(reader_u8(&in) * 64);
        r.span.slot_last = (u16)(r.span.slot_first | reader_u8(&in) * 64 | 63);
        r.hlc = reader_u8(&in);
        r.is_damaged = r.hlc % 2;
        report_append_replica(r, report);
    }
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t bytes)
{
    struct buf report = {0};

    plan_from(str_from(data, bytes), true);
    plan_from(str_from(data, bytes), false);
    append_valid_head(&report);
    if (bytes % 2)
        buf_append(&report, data, bytes);
    else
        append_replicas(reader_of(str_from(data, bytes)), &report);
    plan_from(buf_str(&report), false);
    buf_done(&report);
    return 0;
}
