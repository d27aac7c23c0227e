/* See degraded.h. A list, which is also the body of DEGRADED, has sorted rows of
 * part:u64be | node:u32be. */
#include "server/peers/degraded.h"

#include "base/bytes.h"
#include "server/peers/peers_internal.h"

#include <stdlib.h>

#define LIFETIME (3 * DEGRADED_SEND_EVERY) /* the frame that empties a list may be lost */

enum { DEGRADED_LEVEL = 4 };

struct row {
    u8 part[8], node[4];
};

static struct row row_of(u64 part, node_id node)
{
    struct row row;

    put_u64be(row.part, part);
    put_u32be(row.node, node);
    return row;
}

static int compare_rows(const void *a, const void *b) { return memcmp(a, b, sizeof(struct row)); }

void degraded_add(struct buf *rows, u64 part, node_id node)
{
    struct row row = row_of(part, node);

    buf_append(rows, &row, sizeof row);
}

void degraded_publish(struct peers *p, struct buf *rows)
{
    node_id peers[NODE_MEMBERS_MAX];
    u32 count = rows->len || p->degraded.rows.len ? peers_connected(p, DEGRADED_LEVEL, peers) : 0;

    if (rows->len)
        qsort(buf_bytes(rows), rows->len / sizeof(struct row), sizeof(struct row), compare_rows);
    for (u32 i = 0; i < count; i++) {
        struct buf *out = peers_begin(p, peers[i], &(struct frame){.type = FRAME_DEGRADED}, false);
        if (!out) continue;
        buf_append_str(out, buf_str(rows));
        peers_end(p);
    }
    buf_done(&p->degraded.rows);
    p->degraded = (struct degraded_list){*rows, NANOS_NEVER};
    *rows = (struct buf){0};
}

bool degraded_on_frame(struct peers *p, struct peer *from, str body)
{
    if (body.len % sizeof(struct row)) return false;
    buf_done(&from->degraded.rows);
    buf_append_str(&from->degraded.rows, body);
    from->degraded.expires_at = p->self->now + LIFETIME;
    return true;
}

bool degraded_is_reported(const struct peers *p, node_id reporter, u64 part, node_id node)
{
    const struct peer *q = peer_find(p, reporter);
    const struct degraded_list *list = q ? &q->degraded : &p->degraded;
    struct row row = row_of(part, node);

    if (!q && reporter != p->self->config.self) return false;
    if (!list->rows.len || p->self->now >= list->expires_at) return false;
    return bsearch(&row, buf_bytes(&list->rows), list->rows.len / sizeof row, sizeof row,
                   compare_rows) != NULL;
}
