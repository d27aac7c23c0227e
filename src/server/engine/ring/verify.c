/* Is what a replica has on its disk what was written? Some rows are looked at now and then, all of them in some hours, or in minutes where there are
 * few. Where they are other ones, the others bring theirs (src/model/ring/mend.c). */
#include "server/engine/ring/copies_internal.h"

#include "base/bytes.h"
#include "model/ring/ring.h"
#include "replica/part/scans.h"

#define LOOK_EVERY (2500 * NANOS_MS)
#define LOOK_ROWS  250

static void on_doubted(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct copies *c = CONTAINER_OF(req, struct copies, verify.req);

    (void)reply;
    c->verify.is_under_way = false;
}

static bool has_rows(const struct copies *c)
{
    struct part *part = c->set.front->partition->part;
    struct ring_stats stats;

    return part && ring_machine_stats(part_machine(part), &stats) && stats.keys;
}

static err find_rot(struct machine *m, u64 time_us, struct buf *found)
{
    u32 leaf;

    (void)time_us;
    if (ring_machine_find_rot(m, LOOK_ROWS, &leaf)) buf_append_u32(found, leaf);
    return OK;
}

void verify_turn(struct copies *c, nanos now)
{
    struct gateway *own = replica_set_route(&c->set, c->set.front->self->config.self);
    struct buf leaf = {0};

    if (c->verify.is_under_way || now < c->verify.at || !own || !has_rows(c)) return;
    bool is_first = c->verify.at == 0; /* not all partitions of a node that starts, at once */
    c->verify.at = now + LOOK_EVERY;
    if (is_first) return;
    if (part_scan(c->set.front->partition->part, find_rot, 0, &leaf))
        c->verify.at = now + PART_SCAN_POLL;
    if (leaf.len) {
        const str argv[] = {STR("ring.doubt"), buf_str(&leaf)};
        c->verify.req = (struct gateway_request){
            .kind = GATEWAY_WRITE, .entry = replica_set_entry(argv, 2), .done = on_doubted};
        c->verify.is_under_way = true;
        gateway_submit(own, &c->verify.req);
    }
    buf_done(&leaf);
}

nanos verify_deadline(const struct copies *c)
{
    return c->verify.is_under_way || !has_rows(c) ? NANOS_NEVER : c->verify.at;
}
