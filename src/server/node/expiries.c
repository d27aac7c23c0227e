#include "server/node/expiries.h"

#include "server/access/keys.h"
#include "server/node/node_state.h"
#include "server/self/metric.h"
#include "wire/json/json.h"

enum { ACCESS_KEY_NOTICE_S = 7 * 24 * 3600 }; /* a key does not record its creation */

struct expiries {
    u64 now_s;
    u32 count;
    struct env_expiry at[ENV_EXPIRIES_MAX + 1];
};

static void list_expiries(const struct node *n, struct expiries *out)
{
    struct env *env = n->self.env;
    struct env_tls tls = {0};

    if (env->ops->tls) env->ops->tls(env, &tls);
    *out = (struct expiries){.now_s = env_wall_us(env) / 1000000, .count = tls.expiry_count};
    mem_copy(out->at, tls.expiries, sizeof tls.expiries);
    /* No name: a reader of the status may lack the right to list users. */
    u64 ends = n->cluster ? access_keys_next_lockout_s(map_newest(&n->map), out->now_s) : 0;
    if (ends)
        out->at[out->count++] = (struct env_expiry){"access-key", "", ends,
                                                    ends < out->now_s + ACCESS_KEY_NOTICE_S};
}

void expiries_put_status(const struct node *n, struct buf *out)
{
    struct expiries all;
    u32 put = 0;

    list_expiries(n, &all);
    for (const struct env_expiry *e = all.at; e < all.at + all.count; e++) {
        bool first = true;
        if (!e->ends_soon) continue;
        buf_append_text(out, put++ ? ",{" : ",\"expiring\":[{");
        json_put_text(out, &first, "type", str_of(e->kind));
        json_put_text(out, &first, "name", str_of(e->name));
        json_put_number(out, &first, "seconds-left", e->ends - u64_min(e->ends, all.now_s));
        buf_append_u8(out, '}');
    }
    if (put) buf_append_u8(out, ']');
}

void expiries_put_metrics(const struct node *n, struct buf *out)
{
    struct expiries all;
    u64 soon = 0, earliest = 0;

    list_expiries(n, &all);
    for (const struct env_expiry *e = all.at; e < all.at + all.count; e++) {
        soon += e->ends_soon;
        if (!earliest || e->ends < earliest) earliest = e->ends;
    }
    metric_gauge(out, "credentials_expiring",
                 "Certificates, authorities and access keys whose expiry quorate status warns of.",
                 soon);
    metric_gauge(
        out, "credentials_expiry_timestamp_seconds",
        "Earliest expiry of a certificate, an authority or a user's last access key; 0 if none.",
        earliest);
}
