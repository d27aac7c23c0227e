/* Topics and Kafka's settings as JSON (docs/reference/kafka-topics.md). */
#include "frontend/admin/residency.h"
#include "frontend/admin/topics.h"

#include "base/bytes.h"
#include "base/search.h"
#include "model/coordinator/reply.h"
#include "model/coordinator/transaction.h"
#include "model/core/retain_for.h"

static struct buf *begin(struct admin_reply *reply, const struct core *map, bool *first)
{
    reply->type = "application/json";
    *first = true;
    buf_append_u8(&reply->body, '{');
    json_put_number(&reply->body, first, "epoch", core_cluster(map)->epoch);
    return &reply->body;
}

static void begin_array(struct buf *out, bool *first, const char *name)
{
    json_put_name(out, first, name);
    buf_append_u8(out, '[');
}

/* Of an array. */
static void begin_object(struct buf *out, bool *first)
{
    buf_append_text(out, buf_bytes(out)[out->len - 1] == '[' ? "{" : ",{");
    *first = true;
}

/* ---- settings ---- */

/* The values in effect of the chosen settings, as text in Kafka's notation. */
static void put_settings(struct buf *out, bool *first, const char *name, const struct core *map,
                         const struct core_keyspace *topic, u64 chosen)
{
    struct buf value = {0};
    bool inner = true;

    json_put_name(out, first, name);
    buf_append_u8(out, '{');
    for (u32 s = 0; s < CORE_TOPIC_SETTINGS; s++) {
        const char *key =
            core_topic_setting_info(s)->names[topic ? CORE_OF_TOPIC : CORE_OF_CLUSTER];
        if (!key || !(chosen & CORE_TOPIC_BIT(s))) continue;
        buf_clear(&value);
        core_topic_setting_print(s, core_topic_setting(map, topic, s), &value);
        json_put_text(out, &inner, key, buf_str(&value));
    }
    buf_append_u8(out, '}');
    buf_done(&value);
}

void admin_get_kafka_settings(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    bool first;

    if (!map) return;
    struct buf *out = begin(r->reply, map, &first);
    put_settings(out, &first, "settings", map, NULL, core_cluster(map)->topic_defaults.is_set);
    put_settings(out, &first, "effective", map, NULL, UINT64_MAX);
    buf_append_text(out, "}\n");
}

/* ---- the list ---- */

static void put_summary(struct buf *out, bool *first, const struct core *map,
                        const struct core_keyspace *topic)
{
    char id[CORE_TOPIC_ID_TEXT_BYTES];
    u32 led = 0;

    core_topic_id_print(topic->topic_id.bytes, id);
    for (u32 i = 0; i < topic->part_count; i++) led += topic->parts[i]->leader != 0;
    json_put_text(out, first, "name", core_str(&topic->name));
    json_put_text(out, first, "topic-id", str_of(id));
    json_put_number(out, first, "id", topic->id);
    json_put_number(out, first, "partitions", topic->part_count);
    json_put_number(out, first, "led", led);
    json_put_number(out, first, "replicas", topic->settings[CORE_REPLICAS]);
    admin_put_topic_placement(out, first, topic);
    if (topic->texts[CORE_RETAIN_FOR].len)
        json_put_text(out, first, "retain-for", topic->texts[CORE_RETAIN_FOR]);
    put_settings(out, first, "settings", map, topic, topic->topic_config.is_set);
}

/* Of one replica of each partition, as last reported. False: some report is missing here. */
static bool reported_bytes(const struct core_facts *facts, const struct core_keyspace *topic,
                           u64 *out)
{
    *out = 0;
    for (u32 i = 0, at; i < topic->part_count; i++) {
        u64 id = topic->parts[i]->id;
        LOWER_BOUND(at, facts->part_count, facts->parts[at].part < id);
        if (at == facts->part_count || facts->parts[at].part != id) return false;
        *out += facts->parts[at].bytes;
    }
    return true;
}

void admin_get_topics(struct admin_request *r)
{
    const u64 retention = CORE_TOPIC_BIT(CORE_TOPIC_CLEANUP_POLICY) |
                          CORE_TOPIC_BIT(CORE_TOPIC_RETENTION_MS) |
                          CORE_TOPIC_BIT(CORE_TOPIC_RETENTION_BYTES);
    const struct core *map = admin_map(r);
    const struct core_keyspace *topic;
    bool first, inner;
    u64 bytes;

    if (!map) return;
    const struct core_facts *facts = cluster_facts(node_cluster(r->door->node));
    struct buf *out = begin(r->reply, map, &first);
    if (core_coordinator(map))
        json_put_number(out, &first, "coordinator-id", core_coordinator(map)->id);
    begin_array(out, &first, "topics");
    for (u32 at = 0; (topic = core_topic_next(map, &at));) {
        begin_object(out, &inner);
        put_summary(out, &inner, map, topic);
        put_settings(out, &inner, "effective", map, topic, retention);
        if (facts && reported_bytes(facts, topic, &bytes))
            json_put_number(out, &inner, "bytes", bytes);
        buf_append_u8(out, '}');
    }
    buf_append_text(out, "]}\n");
}

/* ---- one topic ---- */

static const struct partition_report *report_of(const struct topic_report *report, u32 index)
{
    return index < report->partition_count && report->partitions[index].is_known
               ? &report->partitions[index]
               : NULL;
}

/* Both members are left out until the partition has a report about the present groups. */
static void put_finished(struct buf *out, bool *first, const struct core_keyspace *topic,
                         const struct topic_finished *finished)
{
    if (!finished->groups || finished->groups != core_retain_for_hash(topic)) return;
    json_put_number(out, first, "finished", finished->offset);
    json_put_text(out, first, "slowest-group", core_retain_for_group(topic, finished->slowest));
}

static void put_partition(struct buf *out, const struct core_keyspace *topic,
                          const struct core_part *p, const struct partition_report *report)
{
    u32 nodes[CORE_MEMBERS_MAX], count = core_topic_replica_nodes(p, nodes);
    bool first;

    begin_object(out, &first);
    json_put_number(out, &first, "partition", (u32)core_topic_partition_index(p));
    json_put_number(out, &first, "group", p->id);
    json_put_number(out, &first, "leader-node", core_part_leader_node(p));
    begin_array(out, &first, "nodes");
    for (u32 i = 0; i < count; i++) buf_printf(out, "%s%u", i ? "," : "", nodes[i]);
    buf_append_u8(out, ']');
    json_put_bool(out, &first, "assigned", p->assigned_count > 0);
    if (report) {
        json_put_number(out, &first, "start", report->offsets.start);
        json_put_number(out, &first, "stable", report->offsets.stable);
        json_put_number(out, &first, "end", report->offsets.end);
        json_put_number(out, &first, "bytes", report->stats.bytes);
        json_put_number(out, &first, "files", report->stats.files);
        json_put_number(out, &first, "producers", report->stats.producers);
        json_put_number(out, &first, "open-transactions", report->stats.open_transactions);
        json_put_number(out, &first, "aborted-transactions", report->stats.aborted_transactions);
        if (report->stats.oldest_timestamp >= 0)
            json_put_number(out, &first, "oldest-ms", (u64)report->stats.oldest_timestamp);
        json_put_text(out, &first, "held-by", str_of(topic_holder_name(report->stats.holder)));
        put_finished(out, &first, topic, &report->stats.finished);
    }
    buf_append_u8(out, '}');
}

/* The lag is left out where an end offset is unknown, also from the group's total. */
static void put_consumer(struct buf *out, const struct coordinator_listed *group,
                         const struct topic_report *report)
{
    struct reader offsets = reader_of(group->offsets);
    struct coordinator_offset committed;
    bool first, inner, is_total_known = true;
    u64 total = 0;

    begin_object(out, &first);
    json_put_text(out, &first, "group", group->group.id);
    json_put_text(out, &first, "state", str_of(coordinator_phase_name(group->group.phase)));
    json_put_number(out, &first, "members", group->members);
    begin_array(out, &first, "offsets");
    while (coordinator_offset_next(&offsets, &committed)) {
        u32 index = get_u32be(committed.partition.index);
        const struct partition_report *partition = report_of(report, index);
        if (committed.offset < 0) continue;
        begin_object(out, &inner);
        json_put_number(out, &inner, "partition", index);
        json_put_number(out, &inner, "offset", (u64)committed.offset);
        if (partition) {
            u64 lag = partition->offsets.end -
                      u64_min(partition->offsets.end, (u64)committed.offset);
            json_put_number(out, &inner, "lag", lag);
            total += lag;
        }
        is_total_known &= partition != NULL;
        buf_append_u8(out, '}');
    }
    buf_append_u8(out, ']');
    if (is_total_known) json_put_number(out, &first, "lag", total);
    buf_append_u8(out, '}');
}

static void put_transaction(struct buf *out, const struct transaction *t, u64 now_us)
{
    bool first;

    begin_object(out, &first);
    json_put_text(out, &first, "id", t->id);
    json_put_text(out, &first, "state", str_of(transaction_state_name(t->state)));
    json_put_number(out, &first, "age-ms", (now_us - u64_min(now_us, t->began_us)) / 1000);
    json_put_number(out, &first, "timeout-ms", t->timeout_ms);
    begin_array(out, &first, "partitions");
    for (u32 i = 0; i < coordinator_set_count(t->partitions); i++)
        buf_printf(out, "%s%u", i ? "," : "",
                   get_u32be(coordinator_set_at(t->partitions, i)->index));
    buf_append_text(out, "]}");
}

static void put_queue(struct buf *out, const struct share_summary *queue)
{
    bool first;

    begin_object(out, &first);
    json_put_text(out, &first, "group", queue->group);
    json_put_number(out, &first, "depth", queue->depth);
    json_put_number(out, &first, "locked", queue->locked);
    json_put_number(out, &first, "delayed", queue->delayed);
    json_put_number(out, &first, "dead", queue->dead);
    buf_append_u8(out, '}');
}

void admin_put_topic_report(struct admin_reply *reply, const struct core *map,
                            const struct core_keyspace *topic, const struct topic_report *report)
{
    struct reader consumers = reader_of(buf_str(&report->consumers));
    struct reader transactions = reader_of(buf_str(&report->transactions));
    struct coordinator_listed group;
    struct transaction open;
    bool first, inner = true;
    struct buf *out = begin(reply, map, &first);

    json_put_name(out, &first, "topic");
    buf_append_u8(out, '{');
    put_summary(out, &inner, map, topic);
    put_settings(out, &inner, "effective", map, topic, UINT64_MAX);
    buf_append_u8(out, '}');
    begin_array(out, &first, "partitions");
    for (u32 i = 0; i < topic->part_count; i++)
        put_partition(out, topic, topic->parts[i], report_of(report, i));
    buf_append_u8(out, ']');
    begin_array(out, &first, "consumers");
    while (coordinator_listed_next(&consumers, &group)) put_consumer(out, &group, report);
    buf_append_u8(out, ']');
    begin_array(out, &first, "transactions");
    while (transaction_next(&transactions, &open)) put_transaction(out, &open, report->now_us);
    buf_append_u8(out, ']');
    begin_array(out, &first, "queues");
    for (u32 i = 0; i < report->queue_count; i++) put_queue(out, &report->queues[i]);
    buf_append_u8(out, ']');
    json_put_bool(out, &first, "consumers-complete", !report->lacks_consumers);
    buf_append_text(out, "}\n");
}
