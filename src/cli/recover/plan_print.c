/* See plan_print.h. */
#include "cli/recover/plan_print.h"

#include "cli/common/table.h"
#include "replica/machine/entry.h"
#include "wire/json/json.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

static void put_nodes(const struct recovery_plan *plan, bool survives, struct buf *out)
{
    u32 count, listed = 0;
    const struct core_node *const *nodes = core_nodes(survives ? plan->map : plan->old_map, &count);

    for (u32 i = 0; i < count; i++)
        if (nodes[i]->state != CORE_REMOVED &&
            survives == (plan_report_of(plan, nodes[i]->id) != NULL))
            buf_printf(out, "%s%u", listed++ ? "," : "", nodes[i]->id);
}

static void put_sources(const struct recovery_plan *plan, const struct planned_part *p,
                        struct buf *out)
{
    for (u32 i = 0, listed = 0; p->state == PLANNED_KEPT && i < p->row.member_count; i++)
        if (plan_report_of(plan, p->row.members[i].node))
            buf_printf(out, "%s%u", listed++ ? "," : "", p->row.members[i].node);
}

/* ---- Text ---- */

static void add_row(const struct recovery_plan *plan, const struct planned_part *p, struct table *t)
{
    struct core_text label = core_keyspace_label(core_keyspace(plan->map, p->row.keyspace));
    time_t seconds = p->source ? (time_t)(hlc_us(p->source->hlc) / 1000000) : 0;
    struct buf cell = {0};
    char written[32] = "-";

    table_str(t, core_str(&label));
    buf_printf(&cell, "%" PRIu64, p->row.id);
    table_str(t, buf_str(&cell));
    buf_clear(&cell);
    put_sources(plan, p, &cell);
    table_str(t, cell.len ? buf_str(&cell) : STR("none"));
    if (seconds)
        (void)strftime(written, sizeof written, "%FT%TZ", gmtime_r(&seconds, &(struct tm){0}));
    table_str(t, str_of(written));
    buf_done(&cell);
}

static void print_loss(void *context, const char *kind, str text)
{
    (void)context;
    printf("  %-11s  %.*s\n", kind, STR_ARG(text));
}

void recovery_print(const struct recovery_plan *plan)
{
    static const char *const headers[] = {"KEYSPACE", "GROUP", "FROM NODE", "LATEST ENTRY"};
    struct buf survivors = {0}, removed = {0};
    struct table t;

    put_nodes(plan, true, &survivors);
    put_nodes(plan, false, &removed);
    if (!removed.len) buf_append_text(&removed, "none");
    printf("survivors      %.*s\nremoved nodes  %.*s\ncluster map    epoch %" PRIu64
           ", from node %u\nformat level   %u\n\n",
           STR_ARG(buf_str(&survivors)), STR_ARG(buf_str(&removed)),
           core_cluster(plan->old_map)->epoch, plan->map_source->node, plan->cluster.version);
    table_init(&t, headers, ARRAY_LEN(headers));
    for (u32 i = 0; i < plan->part_count; i++)
        if (!plan->parts[i].row.is_chunk_group) add_row(plan, &plan->parts[i], &t);
    table_print(&t, "", stdout);
    printf("\nWhat may be lost:\n");
    plan_each_loss(plan, print_loss, NULL);
    buf_done(&survivors);
    buf_done(&removed);
}

/* ---- JSON ---- */

static void begin_item(struct buf *out)
{
    buf_append_text(out, buf_bytes(out)[out->len - 1] == '[' ? "{" : ",{");
}

static void put_group(const struct recovery_plan *plan, const struct planned_part *p,
                      struct buf *out)
{
    struct core_text label = core_keyspace_label(core_keyspace(plan->map, p->row.keyspace));
    bool first = true;

    begin_item(out);
    json_put_text(out, &first, "keyspace", core_str(&label));
    json_put_number(out, &first, "id", p->row.id);
    if (p->source) json_put_number(out, &first, "latest_entry_us", hlc_us(p->source->hlc));
    buf_append_text(out, ",\"sources\":[");
    put_sources(plan, p, out);
    buf_append_text(out, "]}");
}

static void put_loss(void *context, const char *kind, str text)
{
    struct buf *out = context;
    bool first = true;

    begin_item(out);
    json_put_text(out, &first, "kind", str_of(kind));
    json_put_text(out, &first, "text", text);
    buf_append_u8(out, '}');
}

void recovery_print_json(const struct recovery_plan *plan, bool is_applied)
{
    struct buf out = {0};

    buf_printf(&out, "{\"applied\":%s,\"timeline\":\"%u-%08x\",\"survivors\":[",
               is_applied ? "true" : "false", plan->timeline.number, plan->timeline.id);
    put_nodes(plan, true, &out);
    buf_append_text(&out, "],\"removed\":[");
    put_nodes(plan, false, &out);
    buf_append_text(&out, "],\"groups\":[");
    for (u32 i = 0; i < plan->part_count; i++) put_group(plan, &plan->parts[i], &out);
    buf_append_text(&out, "],\"losses\":[");
    plan_each_loss(plan, put_loss, &out);
    printf("%.*s]}\n", STR_ARG(buf_str(&out)));
    buf_done(&out);
}
