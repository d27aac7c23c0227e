/* /v1/backup: drain, hold, cut, state, end; and the rows of a group's cut, block by block as the client
 * takes them. */
#include "frontend/admin/admin_internal.h"

#include "base/bytes.h"
#include "base/crc.h"
#include "base/mem.h"
#include "frontend/admin/residency.h"
#include "model/core/hidden.h"
#include "replica/part/part.h"
#include "server/node/backup.h"

#define BLOCK_BYTES (256 * KIB)

struct list_writer {
    struct buf *out;
    u32 count;
};

static void end_group(struct buf *out, const struct backup_group *g)
{
    if (g->unconfirmed_batch) buf_printf(out, ",\"unconfirmed-batch\":%lu", g->unconfirmed_batch);
    if (g->unheard) buf_printf(out, ",\"unheard-replicas\":%u", g->unheard);
    buf_append_u8(out, '}');
}

static void put_group(void *context, const struct backup_group *g)
{
    static const char *const states[] = {"none", "held", "logged", "writing", "ready", "failed"};
    struct list_writer *w = context;
    bool first = true;

    if (w->count++) buf_append_u8(w->out, ',');
    buf_append_u8(w->out, '{');
    json_put_number(w->out, &first, "group", g->group);
    json_put_text(w->out, &first, "state", str_of(states[g->state]));
    json_put_number(w->out, &first, "hlc", g->hlc);
    json_put_number(w->out, &first, "stamp", g->stamp);
    json_put_number(w->out, &first, "index", g->index);
    end_group(w->out, g);
}

static void put_drained(void *context, const struct backup_group *g)
{
    struct list_writer *w = context;

    buf_printf(w->out, "%s{\"group\":%lu,\"state\":\"%s\"", w->count++ ? "," : "", g->group,
               g->is_drained ? "drained" : "draining");
    end_group(w->out, g);
}

static struct list_writer begin(struct admin_request *r)
{
    bool first = true;

    r->reply->type = "application/json";
    buf_append_u8(&r->reply->body, '{');
    json_put_number(&r->reply->body, &first, "node", r->door->self->config.self);
    json_put_name(&r->reply->body, &first, "groups");
    buf_append_u8(&r->reply->body, '[');
    return (struct list_writer){.out = &r->reply->body};
}

static bool take_u64(struct admin_request *r, const char *name, u64 *out)
{
    i64 n;
    str text = admin_param(r->params, name);

    if (str_to_i64(text, &n) && n > 0) {
        *out = (u64)n;
        return true;
    }
    admin_refuse(r->reply, 400, "INVALID", "%s=NUMBER is required", name);
    return false;
}

void admin_post_backup_drain(struct admin_request *r)
{
    u64 for_ms;

    if (!take_u64(r, "for-ms", &for_ms)) return;
    struct list_writer w = begin(r);
    if (admin_is_yes(r, "first")) node_backup_begin(r->door->node);
    node_backup_drain(r->door->node, u64_min(for_ms, 1000000) * NANOS_MS, put_drained, &w);
    buf_append_text(w.out, "]}\n");
}

void admin_post_backup_hold(struct admin_request *r)
{
    u64 id, for_ms, undrained;

    if (!admin_take_number(r, "undrained", 1, 0, &undrained)) return;
    if (!take_u64(r, "id", &id) || !take_u64(r, "for-ms", &for_ms)) return;
    struct list_writer w = begin(r);
    node_backup_hold(r->door->node, id, u64_min(for_ms, 1000000) * NANOS_MS, undrained, put_group, &w);
    buf_append_text(w.out, "]}\n");
}

void admin_post_backup_cut(struct admin_request *r)
{
    u64 id, stamp;

    if (!take_u64(r, "id", &id) || !take_u64(r, "stamp", &stamp)) return;
    struct list_writer w = begin(r);
    node_backup_cut(r->door->node, id, stamp, put_group, &w);
    buf_append_text(w.out, "]}\n");
}

void admin_get_backup(struct admin_request *r)
{
    struct list_writer w = begin(r);
    i64 stamp;

    if (str_to_i64(admin_param(r->params, "stamp"), &stamp) && stamp > 0)
        node_backup_keep(r->door->node, (u64)stamp);
    node_backup_state(r->door->node, put_group, &w);
    buf_append_text(w.out, "]}\n");
}

void admin_post_backup_end(struct admin_request *r)
{
    node_backup_end(r->door->node);
    struct list_writer w = begin(r);
    buf_append_text(w.out, "]}\n");
}

/* ---- rows ---- */

struct admin_rows {
    u64 group, stamp;
    struct buf cursor;
    u64 rows, bytes; /* so far, of rows */
    bool of_scripts, ended;
};

static bool may_copy(struct admin_request *r, u64 group)
{
    const struct core *map = map_newest(node_map(r->door->node));
    const struct core_part *p = map ? core_part(map, group) : NULL;
    const struct core_keyspace *k = p ? core_keyspace(map, p->keyspace) : NULL;

    if (!k || !admin_may_back_up(r, k)) return !k;
    if (!k->settings[CORE_SUBJECTS] || admin_is_yes(r, "subjects")) return true;
    admin_refuse(r->reply, 409, "REFUSED",
                 "keyspace %.*s has subjects: back it up with a program that encrypts each of them",
                 STR_ARG(core_str(&k->name)));
    return false;
}

/* A backup of incomplete data would count as complete, and let the good backups expire. */
static bool refuses_guarded(struct admin_request *r, u64 group)
{
    const struct core *map = map_newest(node_map(r->door->node));
    const struct core_part *p = map ? core_part(map, group) : NULL;
    const struct core_keyspace *k = p ? core_keyspace(map, p->keyspace) : NULL;

    if (!core_is_guarded(k)) return false;
    admin_refuse(r->reply, 409, "REFUSED", "the restore of %.*s is incomplete", STR_ARG(core_str(&k->name)));
    return true;
}

void admin_get_rows(struct admin_request *r)
{
    struct admin_rows *rows;
    i64 group;
    u64 stamp;

    if (!str_to_i64(r->name, &group) || group <= 0) {
        admin_refuse(r->reply, 400, "INVALID", "%.*s is not a group id",
                     STR_ARG(r->name));
        return;
    }
    if (!take_u64(r, "stamp", &stamp) || !may_copy(r, (u64)group)) return;
    if (refuses_guarded(r, (u64)group)) return;
    if (admin_is_yes(r, "skip-damaged")) node_backup_skip_damaged(r->door->node, (u64)group, stamp);
    rows = mem_zalloc(sizeof *rows);
    rows->group = (u64)group;
    rows->stamp = stamp;
    r->client->rows = rows;
    r->reply->type = "application/octet-stream";
}

void admin_get_scripts(struct admin_request *r)
{
    admin_get_rows(r);
    if (r->client->rows) r->client->rows->of_scripts = true;
}

/* A block of the file: docs/formats/backup.md. The last one has no rows, and the totals. */
static void put_block(struct admin_client *c, u32 rows, str payload)
{
    struct buf chunk = {0};
    u8 head[12];

    put_u32(head, (u32)payload.len);
    put_u32(head + 4, rows);
    put_u32(head + 8, crc32c_more(crc32c(head, 8), payload.at, payload.len));
    buf_append(&chunk, head, sizeof head);
    buf_append_str(&chunk, payload);
    http_conn_write(&c->http, buf_str(&chunk));
    buf_done(&chunk);
}

bool admin_rows_next(struct admin_client *c)
{
    struct admin_rows *s = c->rows;
    struct buf block = {0};
    u32 rows = 0;
    bool last;

    err e = (s->of_scripts ? node_backup_scripts : node_backup_rows)(
        c->door->node, s->group, s->stamp, &s->cursor, BLOCK_BYTES, &block, &rows, &last);
    if (!e && rows) put_block(c, rows, buf_str(&block));
    s->rows += rows;
    s->bytes += block.len;
    buf_done(&block);
    if (e) return false; /* the body breaks off: who reads it sees that */
    s->ended = last;
    if (!last) return true;
    u8 totals[16];
    put_u64(totals, s->rows);
    put_u64(totals + 8, s->bytes);
    put_block(c, 0, str_from(totals, sizeof totals));
    return true;
}

bool admin_rows_ended(const struct admin_client *c)
{
    return c->rows->ended;
}

void admin_rows_free(struct admin_client *c)
{
    if (!c->rows) return;
    buf_done(&c->rows->cursor);
    mem_free(c->rows);
    c->rows = NULL;
}
