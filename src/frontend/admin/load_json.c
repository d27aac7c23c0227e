#include "frontend/admin/load_json.h"

#include "server/admission/admission.h"
#include "server/node/usage.h"

#define QUOTA_SHOWN_FOR (60 * NANOS_SEC)

/* Users are not named, because listing them needs more than the right to read the status. */
static void put_disk_quotas(struct buf *out, bool *first, struct node *n)
{
    const struct core *map = node_cluster(n) ? map_newest(node_map(n)) : NULL;
    u32 count = 0, shown = 0;
    const struct core_keyspace *const *all = map ? core_keyspaces(map, &count) : NULL;

    for (u32 i = 0; i < count; i++) {
        bool inner = true;
        if (!all[i]->settings[CORE_DISK_QUOTA]) continue;
        if (!shown++) {
            json_put_name(out, first, "disk-quotas");
            buf_append_u8(out, '[');
        }
        struct core_text label = core_keyspace_label(all[i]);
        json_begin_element(out);
        json_put_text(out, &inner, "keyspace", core_str(&label));
        json_put_number(out, &inner, "bytes", usage_of_keyspace(n, all[i]));
        json_put_number(out, &inner, "quota", all[i]->settings[CORE_DISK_QUOTA]);
        buf_append_u8(out, '}');
    }
    if (shown) buf_append_u8(out, ']');
}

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
    put_disk_quotas(out, first, n);
}

void admin_put_limit_warnings(struct buf *out, bool *first, struct node *n)
{
    struct limits_now now;
    u32 count = 0;

    node_limits(n, &now);
    for (enum limit_id id = LIMIT_NONE; id < LIMIT_COUNT; id++) {
        const char *remedy = limit_warning(id, &now.at[id]);
        bool inner = true;
        if (!remedy) continue;
        if (!count++) {
            json_put_name(out, first, "limit-warnings");
            buf_append_u8(out, '[');
        }
        json_begin_element(out);
        json_put_text(out, &inner, "limit", str_of(limit_rows[id].name));
        json_put_number(out, &inner, "percent", now.at[id].use * 100 / now.at[id].value);
        if (now.at[id].group) json_put_number(out, &inner, "group", now.at[id].group);
        json_put_text(out, &inner, "remedy", str_of(remedy));
        buf_append_u8(out, '}');
    }
    if (count) buf_append_u8(out, ']');
}
