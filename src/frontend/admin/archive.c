/* See archive.h. */
#include "frontend/admin/archive.h"

#include "base/bytes.h"
#include "frontend/admin/residency.h"
#include "server/cluster/backup_schedule.h"
#include "server/node/archive.h"

#define BINARY     "application/octet-stream"
#define LAG_MS_MAX 15000

static bool take(struct admin_request *r, const char *name, u64 *out)
{
    i64 number;

    if (str_to_i64(admin_param(r->params, name), &number) && number >= 0) {
        *out = (u64)number;
        return true;
    }
    admin_refuse(r->reply, 400, "INVALID", "%s=NUMBER is required", name);
    return false;
}

/* ---- Recovery points ---- */

void admin_post_archive_hold(struct admin_request *r)
{
    u64 id, for_ms;

    if (take(r, "id", &id) && take(r, "for-ms", &for_ms))
        node_archive_hold(r->door->node, id, u64_min(for_ms, UINT32_MAX) * NANOS_MS);
}

void admin_post_archive_release(struct admin_request *r)
{
    u64 id;

    if (!take(r, "id", &id)) return;
    r->reply->type = BINARY;
    node_archive_report(r->door->node, id, &r->reply->body);
}

void admin_get_archive_map(struct admin_request *r)
{
    if (!admin_map(r)) return;
    r->reply->type = BINARY;
    node_archive_map(r->door->node, &r->reply->body);
}

void admin_post_archive_status(struct admin_request *r)
{
    str schedule = admin_param(r->params, "schedule");

    if (!node_archive_set_status(r->door->node, schedule, buf_str(&r->client->upload)))
        admin_refuse(r->reply, 400, "INVALID",
                     "the body must be the status of a schedule with archive=on");
}

/* ---- Entries and images ---- */

/* A partition that the map lacks may have been merged since the point. The metadata log has keys. */
static bool may_copy(struct admin_request *r, const struct core *map, u64 part)
{
    const struct core_part *row = core_part(map, part);

    if (part != CORE_GROUP) return !row || admin_may_back_up(r, core_keyspace(map, row->keyspace));
    admin_refuse(r->reply, 409, "REFUSED", "the metadata service is not archived");
    return false;
}

struct pending_read {
    struct admin_wait wait;
    struct wal_tail *tail; /* or else: */
    u64 id, part;
};

static void drop_read(struct admin_client *c)
{
    struct pending_read *p = CONTAINER_OF(c->wait, struct pending_read, wait);

    if (p->tail) node_archive_drop_read(p->tail);
    mem_free(p);
}

static void finish_read(struct admin_client *c, struct admin_reply *reply)
{
    admin_wait_drop(c);
    admin_http_answered(c, reply);
    buf_done(&reply->body);
}

static void wait_for_read(struct admin_request *r, struct pending_read read)
{
    read.wait.drop = drop_read;
    struct pending_read *p = mem_copy_of(&read, sizeof read);
    admin_wait_begin(r->client, &p->wait);
}

static void look_at_log(struct admin_client *c)
{
    const struct wal_tail *t = CONTAINER_OF(c->wait, struct pending_read, wait)->tail;

    if (t->job.done) return;
    struct admin_reply reply = {.status = 200, .type = BINARY};
    buf_append(&reply.body, &t->next, sizeof t->next);
    buf_append_u8(&reply.body, t->has_skipped);
    buf_append_u8(&reply.body, t->is_last);
    buf_append_str(&reply.body, buf_str(&t->frames));
    finish_read(c, &reply);
}

void admin_post_archive_log(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    struct reader body = reader_of(buf_str(&r->client->upload));
    struct wal_cursor from;

    if (!map) return;
    from.log = reader_u64(&body);
    from.lsn = reader_u64(&body);
    u64 until = reader_u64(&body);
    str parts = reader_str(&body, reader_left(&body));
    if (body.bad || parts.len % sizeof(u64)) {
        admin_refuse(r->reply, 400, "INVALID", "the body must name a piece of the log, and groups");
        return;
    }
    for (size_t at = 0; at < parts.len; at += sizeof(u64))
        if (!may_copy(r, map, get_u64(parts.at + at))) return;
    struct wal_tail *tail = node_archive_read_log(r->door->node, from, until, parts);
    if (tail)
        wait_for_read(r, (struct pending_read){.wait.look = look_at_log, .tail = tail});
    else
        admin_refuse(r->reply, 503, "OVERLOADED", "too many reads of the log are under way");
}

void admin_post_archive_open(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    u64 id, part, index;

    if (!map || !take(r, "id", &id) || !take(r, "group", &part) || !take(r, "index", &index) ||
        !may_copy(r, map, part))
        return;
    err e = node_archive_open_image(r->door->node, id, part, index);
    if (e == ERR_WOULD_BLOCK)
        r->reply->status = 202;
    else if (e == ERR_UNSUPPORTED)
        admin_refuse(r->reply, 409, "REFUSED",
                     "the keyspace has secret shares: release or drop its rounds");
    else if (e)
        admin_refuse(r->reply, 409, "STALE", "group %lu has moved, split or merged, or is damaged",
                     part);
}

static void look_at_image(struct admin_client *c)
{
    const struct pending_read *p = CONTAINER_OF(c->wait, struct pending_read, wait);
    struct admin_reply reply = {.status = 200, .type = BINARY};

    err e = node_archive_read_image(c->door->node, p->id, p->part, &reply.body);
    if (e == ERR_WOULD_BLOCK) return;
    if (e) admin_refuse(&reply, 409, "STALE", "group %lu cannot be read: %s", p->part, err_text(e));
    finish_read(c, &reply);
}

void admin_post_archive_image(struct admin_request *r)
{
    struct pending_read read = {.wait.look = look_at_image};

    if (take(r, "id", &read.id) && take(r, "group", &read.part)) wait_for_read(r, read);
}

/* ---- Status ---- */

u64 admin_archive_lag_ms(const struct admin_door *d, str schedule)
{
    struct archive_status s;

    if (!node_archive_status(d->node, schedule, &s) || !s.complete_us) return UINT64_MAX;
    return schedule_age_ms(s.complete_us / 1000, env_wall_us(d->env) / 1000);
}

void admin_put_archive(const struct admin_door *d, str schedule, u64 backlog_bytes, struct buf *out,
                       bool *first)
{
    u64 lag_ms = admin_archive_lag_ms(d, schedule);
    struct archive_status s;
    bool has_status = node_archive_status(d->node, schedule, &s), is_first = true;

    json_put_name(out, first, "archive");
    buf_append_u8(out, '{');
    json_put_number(out, &is_first, "backlog-bytes", backlog_bytes);
    if (lag_ms != UINT64_MAX) json_put_number(out, &is_first, "lag-ms", lag_ms);
    json_put_number(out, &is_first, "gaps", s.gaps);
    if (lag_ms > LAG_MS_MAX || s.failing_images)
        json_put_text(out, &is_first, "problem",
                      s.problem.len ? s.problem
                      : has_status  ? STR("the agent has archived no recent point")
                                    : STR("the agent has not reported"));
    json_put_name(out, &is_first, "ranges");
    archive_put_intervals_json(s.intervals, out);
    json_put_name(out, &is_first, "marks");
    archive_put_marks_json(s.marks, out);
    buf_append_u8(out, '}');
}
