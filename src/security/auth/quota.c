/* See quota.h. */
#include "security/auth/quota.h"

#include "security/auth/field.h"

static const char *const direction_names[AUTH_QUOTA_KINDS] = {"produce", "fetch", "requests",
                                                              "connections"};

static bool read_rate(str text, bool is_bytes, u64 *out)
{
    i64 rate = 0;

    if (!str_is_word(text, "none") && !((is_bytes ? str_to_bytes : str_to_i64)(text, &rate) &&
                                        rate > 0 && (u64)rate <= AUTH_QUOTA_RATE_MAX))
        return false;
    *out = (u64)rate;
    return true;
}

bool auth_quota_parse(str text, bool ignores_user, struct buf *client, struct auth_word *out)
{
    struct auth_word w = {.kind = AUTH_QUOTA,
                          .quota = {.client = AUTH_CLIENT_ALL, .ignores_user = ignores_user}};
    str direction = auth_field_take(&text);

    buf_clear(client);
    while (!str_is_word(direction, direction_names[w.quota.direction]))
        if (++w.quota.direction == AUTH_QUOTA_KINDS) return false;
    bool is_of_kafka = w.quota.direction < AUTH_QUOTA_DIRECTIONS;
    if (!auth_field_skip(&text, ':') ||
        !read_rate(auth_field_take(&text), is_of_kafka, &w.quota.rate))
        return false;
    if (is_of_kafka && auth_field_skip(&text, ':')) {
        w.quota.client = auth_field_skip(&text, '*') ? AUTH_CLIENT_EACH : AUTH_CLIENT_NAMED;
        if (w.quota.client == AUTH_CLIENT_NAMED && !auth_field_read(&text, client)) return false;
    }
    if (text.len || client->len > AUTH_QUOTA_CLIENT_BYTES_MAX) return false;
    if (ignores_user && w.quota.client == AUTH_CLIENT_ALL) return false;
    w.text = buf_str(client);
    *out = w;
    return true;
}

void auth_quota_print(const struct auth_word *w, struct buf *out)
{
    buf_printf(out, "%s=%s:", w->quota.ignores_user ? "clientquota" : "quota",
               direction_names[w->quota.direction]);
    if (w->quota.rate)
        buf_printf(out, "%llu", (unsigned long long)w->quota.rate);
    else
        buf_append_text(out, "none");
    if (w->quota.client == AUTH_CLIENT_ALL) return;
    buf_append_text(out, w->quota.client == AUTH_CLIENT_EACH ? ":*" : ":");
    auth_field_print(w->text, out);
}

bool auth_quota_is_same(const struct auth_word *w, const struct auth_word *quota)
{
    return w->kind == AUTH_QUOTA && w->quota.direction == quota->quota.direction &&
           w->quota.client == quota->quota.client &&
           w->quota.ignores_user == quota->quota.ignores_user && str_equal(w->text, quota->text);
}

static u32 precedence(const struct auth_word *w)
{
    return w->quota.ignores_user * (AUTH_CLIENT_ALL + 1U) + w->quota.client;
}

static const struct auth_word *find_in(const struct auth_rules *r,
                                       enum auth_quota_direction direction, str client_id)
{
    const struct auth_word *best = NULL;

    for (u32 i = 0; r && i < r->sets[0]->count; i++) {
        const struct auth_word *w = &r->sets[0]->words[i];
        if (w->kind != AUTH_QUOTA || w->quota.direction != direction) continue;
        if (w->quota.client == AUTH_CLIENT_NAMED && !str_equal(w->text, client_id)) continue;
        if (!best || precedence(w) < precedence(best)) best = w;
    }
    return best;
}

const struct auth_word *auth_quota_find(const struct auth_rules *own,
                                        const struct auth_rules *everyone,
                                        enum auth_quota_direction direction, str client_id)
{
    const struct auth_word *w = find_in(own, direction, client_id);

    return w ? w : find_in(everyone, direction, client_id);
}
