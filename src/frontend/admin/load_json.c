#include "frontend/admin/load_json.h"

#include "base/escape.h"
#include "base/mutant.h"
#include "server/access/authorize.h"
#include "server/admission/admission.h"

#define QUOTA_SHOWN_FOR (60 * NANOS_SEC)

/* No rule can be checked against a key that is cut, so its reader must be allowed every key. */
static bool may_read(struct admin_request *r, str keyspace, const struct hot_key *hot)
{
    struct auth_key key = {hot->name, AUTH_READ | (hot->is_cut ? AUTH_ANY_KEY : 0)};
    struct auth_request request = {.command = STR("hotkeys"),
                                   .categories = ACL_READ,
                                   .keyspace = keyspace,
                                   .keys = &key,
                                   .key_count = 1};

    return access_would_allow(node_access(r->door->node), &r->client->principal, &request) ||
           MUTANT(access_hot_key_shown_to_monitor);
}

static void put_hot_key(struct admin_request *r, str keyspace, const struct hot_key *hot)
{
    struct buf *out = &r->reply->body, text = {0};
    bool first = true;

    json_begin_element(out);
    json_put_text(out, &first, "keyspace", keyspace);
    json_put_number(out, &first, "database", hot->database);
    json_put_number(out, &first, "per-second", hot->per_second);
    if (may_read(r, keyspace, hot)) {
        escape_word(&text, hot->name);
        if (hot->is_cut) buf_append_text(&text, "...");
        json_put_text(out, &first, "key", buf_str(&text));
    }
    buf_append_u8(out, '}');
    buf_done(&text);
}

void admin_get_hot_keys(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    struct hot_key hot[HOT_KEYS_COUNTERS];

    if (!map) return;
    u32 count = hot_keys_list(&node_admission(r->door->node)->hot_keys, r->door->self->now, hot);
    r->reply->type = "application/json";
    buf_append_text(&r->reply->body, "{\"hot-keys\":[");
    for (u32 i = 0; i < count; i++) {
        const struct core_keyspace *k = core_keyspace(map, hot[i].keyspace);
        if (k) put_hot_key(r, core_str(&k->name), &hot[i]);
    }
    buf_append_text(&r->reply->body, "]}\n");
}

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
