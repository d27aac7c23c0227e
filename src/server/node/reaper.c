#include "server/node/reaper.h"

#include "model/core/buckets.h"
#include "model/core/hidden.h"
#include "model/kv/subject.h"
#include "replica/machine/entry.h"
#include "replica/machine/parcel.h"
#include "server/node/node_state.h"
#include "wire/resp/resp.h"

#include <stdio.h>

#define LOOK_EVERY NANOS_SEC
#define SPACE_WAIT (5 * NANOS_SEC) /* for the space of one keyspace, before the next is deleted */

struct reaper {
    struct task task;
    nanos evict_at;
    struct cluster_request proposal;
    bool is_proposing;

    /* The walk over a retiring keyspace: FLUSHALL and Q.SUBJECT RETIRE in turn. */
    u32 keyspace;
    u64 keyspace_epoch; /* 0: the walk has ended */
    u64 cursor;
    u64 flushed_part, flushed_epoch;
    bool has_erasures;
    struct gateway_request request;
    struct gateway *gateway; /* NULL: no request is in flight */
};

static struct node *node_of(const struct reaper *r) { return r->task.context; }

static void on_proposed(struct cluster_request *request, const struct core_reply *reply,
                        const struct outcome *failed)
{
    struct reaper *r = CONTAINER_OF(request, struct reaper, proposal);

    (void)failed;
    r->is_proposing = false;
    if (reply && reply->status == CORE_OK) task_wake_at(&r->task, 0);
}

static void propose(struct reaper *r, enum core_hidden_action action, u32 keyspace, u64 epoch)
{
    struct core_command cmd = {.op = CORE_HIDDEN,
                               .kind = (u8)action,
                               .keyspace = keyspace,
                               .epoch = epoch,
                               .other = r->has_erasures};

    if (r->is_proposing) return; /* a later look repeats the work */
    r->is_proposing = true;
    r->proposal = (struct cluster_request){.done = on_proposed};
    cluster_ask(node_of(r)->cluster, &r->proposal, &cmd, 0);
}

/* ---- Expiry and full disks ---- */

static bool lacks_chunk_space(const struct core_node_fact *f)
{
    u64 used = f->chunk_disk_bytes ? f->chunk_disk_used : f->disk_used;
    u64 size = f->chunk_disk_bytes ? f->chunk_disk_bytes : f->disk_bytes;

    return f->refuses_chunks && used > size / 100 * CORE_DISK_FULL_PERCENT;
}

static bool has_member_on(const struct core_keyspace *k, u32 node)
{
    for (u32 i = 0; k && i < k->part_count; i++)
        for (u32 m = 0; m < k->parts[i]->member_count; m++)
            if (k->parts[i]->members[m].node == node) return true;
    return false;
}

static bool uses_full_disk(const struct core *map, const struct core_facts *facts,
                           const struct core_keyspace *k)
{
    for (u32 i = 0; i < facts->node_count; i++) {
        const struct core_node_fact *f = &facts->nodes[i];
        if (!f->alive) continue;
        if (f->full && has_member_on(k, f->node)) return true;
        if (core_is_bucket(k) && lacks_chunk_space(f) &&
            has_member_on(core_pool_of(map, k), f->node))
            return true;
    }
    return false;
}

static void expire(struct reaper *r, const struct core_keyspace *k, const char *why)
{
    struct core_text label = core_keyspace_label(k);

    self_event(&node_of(r)->self, LOG_WARN, "deleting the data of %.*s: %s",
               STR_ARG(core_str(&label)), why);
    propose(r, CORE_HIDDEN_EXPIRE, k->id, k->changed);
}

static void expire_one(struct reaper *r, const struct core *map)
{
    struct node *n = node_of(r);
    u32 count;
    const struct core_keyspace *const *all = core_keyspaces(map, &count), *oldest = NULL;
    const struct core_facts *facts = cluster_facts(n->cluster);

    for (u32 i = 0; i < count; i++) {
        const struct core_keyspace *k = all[i];
        if (k->hidden && core_hidden_until_us(map, k) <= node_time_us(n)) {
            expire(r, k, "its grace period has ended");
            return;
        }
        if (k->hidden == CORE_DROPPED && (!oldest || k->hidden_us < oldest->hidden_us) &&
            uses_full_disk(map, facts, k))
            oldest = k;
    }
    if (!oldest || n->self.now < r->evict_at) return;
    r->evict_at = n->self.now + SPACE_WAIT;
    expire(r, oldest, "a disk is full");
}

/* ---- Keyspaces with subjects. After a failure, the next keyspace has its turn ---- */

static void on_reply(struct gateway_request *request, const struct gateway_reply *reply)
{
    struct reaper *r = CONTAINER_OF(request, struct reaper, request);
    str messages, whole, page, bytes = parcel_open(reply->bytes, &messages);
    bool is_flush = reply->outcome.kind == OUTCOME_OK || str_begins(bytes, STR("+OK"));

    r->gateway = NULL;
    if (!is_flush) {
        if (reply->outcome.kind || !resp_take_bulk(&bytes, &whole, &page) || page.len != 9) {
            r->keyspace_epoch = 0;
            return;
        }
        r->cursor = get_u64(page.at);
        r->has_erasures |= page.at[8];
    }
    if (!is_flush && !r->cursor) {
        propose(r, CORE_HIDDEN_RETIRE, r->keyspace, r->keyspace_epoch);
        r->keyspace_epoch = 0;
    } else {
        task_wake_at(&r->task, 0);
    }
}

static bool has_moved(const struct gateway_request *request) { return (void)request, true; }

static void send_command(struct reaper *r, struct gateway *to, const str *argv, u32 argc)
{
    struct buf body = {0};

    entry_encode_command(0, argv, argc, &body);
    struct entry e = {.apply_ver = ENTRY_APPLY_VER,
                      .op = ENTRY_COMMAND,
                      .flags = ENTRY_HAS_SUBJECTS,
                      .body = buf_str(&body)};
    r->request = (struct gateway_request){
        .kind = GATEWAY_WRITE, .entry = entry_make(&e), .done = on_reply, .moved = has_moved};
    r->gateway = to;
    gateway_submit(to, &r->request);
    buf_done(&body);
}

/* The keyspace of the walk, or of a new walk. NULL: none is retiring. */
static const struct core_keyspace *find_retiring(struct reaper *r, const struct core *map)
{
    const struct core_keyspace *k = core_keyspace(map, r->keyspace), *next = NULL;
    u32 count;
    const struct core_keyspace *const *all = core_keyspaces(map, &count);

    if (k && k->changed == r->keyspace_epoch) return k;
    for (u32 i = 0; i < count && !(next && next->id > r->keyspace); i++)
        if (all[i]->hidden == CORE_RETIRING && (!next || all[i]->id > r->keyspace)) next = all[i];
    if (!next) return NULL;
    r->keyspace = next->id;
    r->keyspace_epoch = next->changed;
    r->cursor = r->flushed_part = 0;
    r->has_erasures = false;
    return next;
}

static void retire_page(struct reaper *r, const struct core *map)
{
    const struct core_keyspace *k = find_retiring(r, map);
    char cursor[24];

    if (!k) return;
    u16 slot = (u16)(r->cursor >> 48);
    const struct core_part *p = core_lookup_slot(map, k->id, slot);
    const struct partition *to = parts_way(node_of(r)->host.parts, p->id);
    if (!to || !to->gateway || p->op.kind >= CORE_OP_SPLIT) {
        r->keyspace_epoch = 0;
    } else if (p->id != r->flushed_part || p->epoch != r->flushed_epoch) {
        r->flushed_part = p->id;
        r->flushed_epoch = p->epoch;
        send_command(r, to->gateway, &STR("FLUSHALL"), 1);
    } else {
        struct subject_name name = subject_name_in_slot(slot);
        (void)snprintf(cursor, sizeof cursor, "%llu", (unsigned long long)r->cursor);
        const str argv[] = {STR("Q.SUBJECT"), STR("RETIRE"), subject_name_str(&name),
                            str_of(cursor), k->key.len ? STR("1") : STR("0")};
        send_command(r, to->gateway, argv, ARRAY_LEN(argv));
    }
}

/* ---- The task ---- */

static bool is_needed(void *context, u64 partition, const struct machine *machine)
{
    const struct node *n = context;
    const struct core *map = n->cluster && partition == CORE_GROUP ? map_newest(&n->map) : NULL;
    u32 count = 0;
    const struct core_keyspace *const *all = map ? core_keyspaces(map, &count) : NULL;

    (void)machine;
    for (u32 i = 0; i < count; i++)
        if (all[i]->hidden && all[i]->hidden != CORE_RETIRED) return true;
    return false;
}

static void run(struct task *task)
{
    struct reaper *r = CONTAINER_OF(task, struct reaper, task);
    const struct core *map = map_newest(&node_of(r)->map);

    task_wake_at(task, node_of(r)->self.now + LOOK_EVERY);
    if (!r->is_proposing) expire_one(r, map);
    if (!r->is_proposing && !r->gateway) retire_page(r, map);
}

static void stop(struct task *task)
{
    struct reaper *r = CONTAINER_OF(task, struct reaper, task);

    if (r->gateway) gateway_cancel(r->gateway, &r->request);
    if (r->is_proposing) cluster_cancel(node_of(r)->cluster, &r->proposal);
}

const struct task_type reaper_task_type = {sizeof(struct reaper), is_needed, run, stop};
