/* See flows.h. */
#include "model/core/flows.h"

#include "base/bytes.h"
#include "base/mutant.h"
#include "model/core/consumer_flows.h"
#include "model/core/core_internal.h"
#include "model/core/topics.h"

#include <stdio.h>

/* A record in `core` with this prefix is no flow. The record gives the label of a deleted lineage,
 * for a restore under another name. */
#define LINEAGE_PREFIX "lineage:"

/* ---- Labels ---- */

static struct core_text join(str prefix, str name)
{
    struct core_text t = {.len = (u8)size_min(prefix.len + name.len, CORE_TEXT_BYTES_MAX)};

    mem_copy(t.bytes, prefix.at, prefix.len);
    mem_copy(t.bytes + prefix.len, name.at, t.len - prefix.len);
    return t;
}

static bool is_same(const struct core_text *a, const struct core_text *b)
{
    return str_equal(core_str(a), core_str(b));
}

str core_copy_holder(str label)
{
    (void)str_take_prefix(&label, STR(COPY_DEAD_LETTERS));
    return label;
}

static struct core_text lineage_label(u64 lineage)
{
    struct core_text t = {0};

    t.len = (u8)snprintf((char *)t.bytes, sizeof t.bytes, LINEAGE_PREFIX "%lu", lineage);
    return t;
}

static bool is_of_deleted(const struct core_definition *d)
{
    return d->kind == CORE_COPY && core_definition_keyspace(d->id) == CORE_KEYSPACE;
}

static bool is_lineage_record(const struct core_definition *d)
{
    return is_of_deleted(d) && str_begins(core_str(&d->name), STR(LINEAGE_PREFIX));
}

/* ---- Single flows ---- */

static void add(struct core_flows *flows, struct core_flow flow)
{
    flows->all = mem_grow(flows->all, flows->count, &flows->cap, sizeof flow);
    flows->all[flows->count++] = flow;
}

static void add_defined(struct core_flows *out, const struct core_definition *d,
                        struct core_text from, struct core_text to)
{
    add(out, (struct core_flow){from, to, FLOW_OF_DEFINITION, d});
}

static void add_consumer(struct core_flows *out, const struct core_definition *d,
                         struct core_text own)
{
    struct consumer_flows f = consumer_flows_of(d->text);
    const struct core_text sources[] = {f.source_topic.len ? join(STR("topic:"), f.source_topic)
                                                           : join(STR(""), f.source),
                                        join(STR(""), f.joined)};

    for (u32 i = 0; i < ARRAY_LEN(sources) && sources[i].len; i++) {
        if (!f.publishes) add_defined(out, d, sources[i], own);
        if (f.writes_topic) add_defined(out, d, sources[i], join(STR("topic:"), f.topic));
        if (f.url.len)
            add_defined(out, d, sources[i], join(STR(COPY_EXTERNAL "call/"), core_str(&d->name)));
        if (d->kind != CORE_VIEW && !MUTANT(flows_omit_dead_letters))
            add_defined(out, d, sources[i], join(STR(COPY_DEAD_LETTERS), core_str(&own)));
    }
}

static void add_definition(struct core_flows *out, const struct core *c,
                           const struct core_definition *d)
{
    struct core_text own = core_public_label(core_keyspace(c, core_definition_keyspace(d->id)));

    switch (core_kind(d->kind)->flow) {
    case KIND_FLOWS_NOWHERE: break;
    case KIND_FLOWS_BY_OPTIONS: add_consumer(out, d, own); break;
    case KIND_FLOWS_TO_ORIGIN:
        add_defined(out, d, own, join(STR(COPY_EXTERNAL "origin/"), core_str(&own)));
        break;
    case KIND_FLOWS_TO_CLUSTER:
        add_defined(out, d, own, join(STR(COPY_EXTERNAL "link/"), core_str(&d->name)));
        break;
    case KIND_FLOWS_TO_NAME:
        if (!is_lineage_record(d)) add_defined(out, d, is_of_deleted(d) ? d->owner : own, d->name);
        break;
    }
}

static struct core_flows all_defined(const struct core *c)
{
    struct core_flows flows = {0};

    for (u32 i = 0; i < c->definition_count; i++)
        if (core_kind(c->definitions[i]->kind)->flow != KIND_FLOWS_NOWHERE)
            add_definition(&flows, c, c->definitions[i]);
    return flows;
}

/* The flows out of `k` that no definition describes. All topics lead to the same dead-letter topics,
 * so only the first topic of a walk gets those flows. */
static void add_implied(struct core_flows *out, const struct core *c, const struct core_keyspace *k,
                        bool *has_seen_topic)
{
    struct core_text from = core_public_label(k);
    u64 lineage = core_keyspace_lineage(c, k);
    bool is_first_topic = core_is_topic(k) && !*has_seen_topic;

    *has_seen_topic |= is_first_topic;
    for (u32 i = 0; i < c->keyspace_count; i++) {
        const struct core_keyspace *other = c->keyspaces[i];
        bool is_restored = (k->lineage || other->lineage) &&
                           core_keyspace_lineage(c, other) == lineage;
        bool takes_dead_letters = is_first_topic && core_is_topic(other) &&
                                  core_topic_setting(c, other, CORE_TOPIC_DEAD_LETTER_ENABLE);
        if ((is_restored || takes_dead_letters) && !core_has_public_label(other, core_str(&from)))
            add(out, (struct core_flow){from, core_public_label(other),
                                        is_restored ? FLOW_OF_RESTORE : FLOW_OF_SHARE_GROUP, NULL});
    }
}

/* ---- Walks ---- */

struct places {
    struct core_text *all;
    u32 count, cap;
};

static bool contains(const struct places *p, struct core_text label)
{
    for (u32 i = 0; i < p->count; i++)
        if (is_same(&p->all[i], &label)) return true;
    return false;
}

static void visit(struct places *p, struct core_text label)
{
    if (contains(p, label)) return;
    p->all = mem_grow(p->all, p->count, &p->cap, sizeof label);
    p->all[p->count++] = label;
}

/* Visits the deleted sources that `k` may be restored from. The empty label stands for the sources
 * whose records found no room. */
static void visit_predecessors(struct places *p, const struct core *c,
                               const struct core_keyspace *k)
{
    if (!k->lineage) return;
    struct core_text lineage = lineage_label(k->lineage);
    u32 count;
    const struct core_definition *const *all = core_definitions(c, CORE_KEYSPACE, &count);

    visit(p, (struct core_text){0});
    for (u32 i = 0; i < count; i++)
        if (is_of_deleted(all[i]) && is_same(&all[i]->name, &lineage)) visit(p, all[i]->owner);
}

struct core_flows core_recorded_flows(const struct core *c, const struct core_keyspace *k)
{
    struct core_flows found = {0};
    struct places labels = {0};
    u32 count;
    const struct core_definition *const *all = core_definitions(c, k->id, &count);

    for (u32 i = 0; i < count; i++)
        if (all[i]->kind == CORE_COPY && !is_of_deleted(all[i])) add_definition(&found, c, all[i]);
    visit(&labels, core_public_label(k));
    visit_predecessors(&labels, c, k);
    all = core_definitions(c, CORE_KEYSPACE, &count);
    for (u32 i = 0; i < count; i++)
        if (is_of_deleted(all[i]) && contains(&labels, all[i]->owner) &&
            !core_definition_named(c, k->id, CORE_COPY, core_str(&all[i]->name)))
            add_definition(&found, c, all[i]);
    mem_free(labels.all);
    return found;
}

struct core_flows core_flows_from(const struct core *c, const struct core_keyspace *k)
{
    struct core_flows defined = all_defined(c), found = {0};
    struct places reached = {0};
    bool has_seen_topic = false;

    visit(&reached, core_public_label(k));
    for (u32 at = 0, next = 0; at < reached.count; at++) {
        for (u32 i = 0; i < defined.count; i++)
            if (is_same(&defined.all[i].from, &reached.all[at])) add(&found, defined.all[i]);
        for (u32 i = 0; i < c->keyspace_count; i++) {
            if (!core_has_public_label(c->keyspaces[i], core_str(&reached.all[at]))) continue;
            add_implied(&found, c, c->keyspaces[i], &has_seen_topic);
            visit_predecessors(&reached, c, c->keyspaces[i]);
        }
        for (; next < found.count && !MUTANT(flows_end_after_one_step); next++)
            visit(&reached, found.all[next].to);
    }
    mem_free(defined.all);
    mem_free(reached.all);
    return found;
}

/* The first place is `label` itself. */
static struct places upstream_of(const struct core_flows *defined, struct core_text label)
{
    struct places reached = {0};

    visit(&reached, label);
    for (u32 at = 0; at < reached.count; at++)
        for (u32 i = 0; i < defined->count; i++)
            if (is_same(&defined->all[i].to, &reached.all[at]))
                visit(&reached, defined->all[i].from);
    return reached;
}

struct core_flows core_flows_into(const struct core_flows *flows, const struct core_keyspace *k)
{
    struct places sources = upstream_of(flows, core_public_label(k));
    struct core_flows found = {0};

    for (u32 i = 0; i < flows->count; i++)
        if (contains(&sources, flows->all[i].to)) add(&found, flows->all[i]);
    mem_free(sources.all);
    return found;
}

bool core_derives_from_subjects(const struct core *c, str name)
{
    struct core_flows defined = all_defined(c);
    struct places sources = upstream_of(&defined, join(STR(""), name));
    bool derives = false;

    for (u32 i = 1; i < sources.count; i++) {
        const struct core_keyspace *k = core_keyspace_named(c, core_str(&sources.all[i]));
        derives |= k && k->settings[CORE_SUBJECTS];
    }
    mem_free(defined.all);
    mem_free(sources.all);
    return derives;
}

/* ---- Copy records ---- */

static bool has_copy_records(const struct core *c)
{
    return c->cluster.version >= core_kind(CORE_COPY)->level && !MUTANT(copies_are_not_recorded);
}

bool core_has_room_for_copy(const struct core *c, u32 keyspace, str label)
{
    u32 count, records = 0;
    const struct core_definition *const *all = core_definitions(c, keyspace, &count);
    bool is_link = str_begins(label, STR(COPY_OF_LINK));

    for (u32 i = 0; i < count; i++)
        records += all[i]->kind == CORE_COPY &&
                   str_begins(core_str(&all[i]->name), STR(COPY_OF_LINK)) == is_link;
    return records < COPY_RECORDS_MAX;
}

bool core_lacks_copy_record(const struct core *c, u32 keyspace, str label)
{
    return has_copy_records(c) && !core_definition_named(c, keyspace, CORE_COPY, label) &&
           (core_has_room_for_copy(c, keyspace, label) ||
            !core_definition_named(c, keyspace, CORE_COPY, STR(COPY_OVERFLOW)));
}

struct upstream {          /* the sources whose data reaches a place, and that place */
    struct buf ids;        /* a u32 for each keyspace that stays */
    struct places deleted; /* the labels without such a keyspace */
};

static void find_upstream(const struct core *c, const struct core_flows *defined,
                          struct core_text label, const struct core_keyspace *deleted,
                          struct upstream *out)
{
    struct places sources = upstream_of(defined, label), present = {0};

    buf_clear(&out->ids);
    out->deleted.count = 0;
    for (u32 i = 0; i < c->keyspace_count; i++) {
        const struct core_keyspace *k = c->keyspaces[i];
        if (k == deleted || k->id == CORE_KEYSPACE || k->hidden >= CORE_RETIRING ||
            !contains(&sources, core_public_label(k)))
            continue;
        buf_append_u32(&out->ids, k->id);
        visit(&present, core_public_label(k));
    }
    for (u32 i = 0; i < sources.count; i++)
        if (!contains(&present, sources.all[i])) visit(&out->deleted, sources.all[i]);
    mem_free(present.all);
    mem_free(sources.all);
}

/* A restore of the source needs no record of the source itself, or of its own implied flows. */
static bool outlives(const struct core_flow *flow, const struct core_text *source)
{
    return !str_equal(core_copy_holder(core_str(&flow->to)), core_str(source)) &&
           (flow->definition || !is_same(&flow->from, source));
}

static void record_flow(struct core_call *call, const struct core_flow *flow,
                        const struct upstream *upstream)
{
    const struct core_definition *d = flow->definition;
    struct buf cause = {0};

    if (!d)
        buf_printf(&cause, "the deleted %.*s", STR_ARG(core_str(&flow->from)));
    else if (d->kind == CORE_COPY)
        buf_append_str(&cause, d->text);
    else
        buf_printf(&cause, "the dropped %s %.*s", core_kind(d->kind)->noun,
                   STR_ARG(core_str(&d->name)));
    for (struct reader r = reader_of(buf_str(&upstream->ids)); reader_left(&r);)
        core_add_copy_record(call, reader_u32(&r), core_str(&flow->to), buf_str(&cause));
    for (u32 i = 0; i < upstream->deleted.count; i++)
        if (outlives(flow, &upstream->deleted.all[i]))
            core_add_record_of_deleted(call, core_str(&upstream->deleted.all[i]),
                                       core_str(&flow->to), buf_str(&cause));
    buf_done(&cause);
}

/* A restore has replaced the keyspace, and has brought the definition back. */
static bool has_successor(const struct core *c, const struct core_keyspace *k,
                          const struct core_definition *d)
{
    const struct core_keyspace *next = core_keyspace_named(c, core_str(&k->public_name));

    return next && core_keyspace_lineage(c, next) == core_keyspace_lineage(c, k) &&
           core_definition_named(c, next->id, d->kind, core_str(&d->name));
}

/* Only the cursor tells whether a consumer has dead letters, so Q.CONSUMER DROP records that copy. */
static bool is_of_cursor(const struct core_flow *flow)
{
    return flow->definition && flow->definition->kind != CORE_COPY &&
           str_begins(core_str(&flow->to), STR(COPY_DEAD_LETTERS));
}

static bool has_flow_from(const struct core_flows *flows, const struct core_text *label)
{
    for (u32 i = 0; i < flows->count; i++)
        if (is_same(&flows->all[i].from, label)) return true;
    return false;
}

static void record_lineage(struct core_call *call, const struct core_keyspace *k,
                           const struct core_flows *defined)
{
    struct core_text label = core_public_label(k);
    struct core_text lineage = lineage_label(core_keyspace_lineage(call->core, k));

    if (has_flow_from(defined, &label))
        core_add_record_of_deleted(call, core_str(&label), core_str(&lineage), STR(""));
}

void core_record_copies(struct core_call *call, const struct core_keyspace *k,
                        const struct core_definition *ending)
{
    const struct core *c = call->core;
    struct core_flows ended = {0}, defined = {0};
    struct upstream upstream = {0};
    u32 count;

    if (!has_copy_records(c) || !c->definition_count) return;
    const struct core_definition *const *all = core_definitions(c, k->id, &count);
    for (u32 i = 0; i < count; i++)
        if (ending ? all[i] == ending : !has_successor(c, k, all[i]))
            add_definition(&ended, c, all[i]);
    if (!ending && !k->settings[CORE_SUBJECTS]) add_implied(&ended, c, k, &(bool){false});
    if (ended.count || !ending) defined = all_defined(c);
    if (!ending) record_lineage(call, k, &defined);
    for (u32 i = 0; i < ended.count; i++) {
        const struct core_flow *flow = &ended.all[i];
        if (!i || !is_same(&flow->from, &flow[-1].from))
            find_upstream(c, &defined, flow->from, ending ? NULL : k, &upstream);
        if (!is_of_cursor(flow)) record_flow(call, flow, &upstream);
    }
    buf_done(&upstream.ids);
    mem_free(upstream.deleted.all);
    mem_free(ended.all);
    mem_free(defined.all);
}

/* A consumer that still reads the label leads to further copies. */
static bool is_anything_left(const struct core *c, str label)
{
    struct core_flows defined = all_defined(c);
    bool is_left = core_has_backup_key(c, label);

    for (u32 i = 0; i < c->keyspace_count; i++)
        is_left |= core_has_public_label(c->keyspaces[i], label);
    for (u32 i = 0; i < defined.count; i++)
        is_left |= !is_of_deleted(defined.all[i].definition) &&
                   str_equal(core_str(&defined.all[i].from), label);
    mem_free(defined.all);
    return is_left;
}

static void forget_lineages_without_flows(struct core_call *call)
{
    u32 count;

    if (!core_definitions(call->core, CORE_KEYSPACE, &count)) return;
    struct core_flows defined = all_defined(call->core);
    for (u32 i = count; i-- > 0;) {
        const struct core_definition *d = core_definitions(call->core, CORE_KEYSPACE, &count)[i];
        if (is_lineage_record(d) && !has_flow_from(&defined, &d->owner))
            core_remove_definition(call, d->id);
    }
    mem_free(defined.all);
}

void core_forget_copy(struct core_call *call, str label)
{
    const struct core *c = call->core;
    bool is_checked = false;

    for (u32 i = c->definition_count; i-- > 0;) {
        const struct core_definition *d = c->definitions[i];
        if (d->kind != CORE_COPY || !str_equal(core_copy_holder(core_str(&d->name)), label))
            continue;
        if (!is_checked && is_anything_left(c, label)) break;
        is_checked = true;
        core_remove_definition(call, d->id);
    }
    forget_lineages_without_flows(call);
}
