#include "frontend/admin/load_json.h"

#include "server/admission/admission.h"

#define QUOTA_SHOWN_FOR (60 * NANOS_SEC)

/* Users are not named, because listing them needs more than the right to read the status. */
void admin_put_reached_quotas(struct buf *out, bool *first, struct node *n)
{
    const struct quotas *q = &node_admission(n)->quotas;
    u32 count = 0;

    for (const struct quota_reached *r = q->reached; r < q->reached + ARRAY_LEN(q->reached); r++) {
        if (!r->limit || node_self(n)->now > r->at + QUOTA_SHOWN_FOR) continue;
        const struct core *map = map_newest(node_map(n));
        const struct core_keyspace *k = map && r->keyspace ? core_keyspace(map, r->keyspace) : NULL;
        bool inner = true;
        if (r->keyspace && !k) continue;
        if (!count++) {
            json_put_name(out, first, "quotas-reached");
            buf_append_u8(out, '[');
        }
        json_begin_element(out);
        json_put_text(out, &inner, "limit", str_of(limit_rows[r->limit].name));
        if (k) {
            struct core_text label = core_keyspace_label(k);
            json_put_text(out, &inner, "keyspace", core_str(&label));
        }
        buf_append_u8(out, '}');
    }
    if (count) buf_append_u8(out, ']');
}
