/* POST /v1/buckets/NAME/share: a presigned URL for one object. Temporary credentials of the client's user
 * sign it, and their secret stays in the node. As with any presigned URL, the S3 port checks the user's
 * rights when the URL is used. */
#include "frontend/admin/page_relay.h"

#include "server/access/bearer.h"
#include "server/access/sessions.h"
#include "wire/s3/signature.h"

#include <stdio.h>
#include <time.h>

enum { SECONDS_DEFAULT = 3600, SECONDS_MAX = 7 * 24 * 3600 };

struct share {
    str bucket, object, host;
    u64 now_s, seconds;
    struct auth_session_key key;
    struct buf token; /* empty: the cluster has no users */
};

/* Without users, the S3 port checks a URL's expiry and accepts any key. False: refused. */
static bool get_credentials(struct admin_request *q, struct share *s)
{
    struct access *access = node_access(q->door->node);
    const struct principal *p = &q->client->principal;
    u64 login_ends_s = bearer_expiry_us(p) / 1000000;

    if (access_is_open(access)) {
        s->key = (struct auth_session_key){"anonymous", "anonymous"};
        return true;
    }
    if (login_ends_s)
        s->seconds = u64_min(s->seconds, login_ends_s - u64_min(login_ends_s, s->now_s));
    if (!access_session_issue(access, p, STR(""), (s->now_s + s->seconds) * 1000000, &s->token,
                              &s->key))
        return true;
    admin_refuse(q->reply, 503, "LOADING", "not all nodes have the cluster secret yet; try again");
    return false;
}

/* The signed overrides make a browser save the object, whatever type it was stored with. */
static void put_target(const struct share *s, struct buf *out)
{
    char date[20], seconds[24], credential[128];
    struct buf path = {0};
    struct tm utc;

    strftime(date, sizeof date, "%Y%m%dT%H%M%SZ", gmtime_r(&(time_t){(time_t)s->now_s}, &utc));
    snprintf(seconds, sizeof seconds, "%lu", s->seconds);
    snprintf(credential, sizeof credential, "%s/%.8s/us-east-1/s3/aws4_request", s->key.id, date);
    buf_printf(&path, "/%.*s/", STR_ARG(s->bucket));
    buf_append_str(&path, s->object);
    const struct http_field host = {STR("host"), s->host};
    const struct http_field query[] = {
        {STR("response-content-disposition"), STR("attachment")},
        {STR("response-content-type"), STR("application/octet-stream")},
        {STR("X-Amz-Algorithm"), STR("AWS4-HMAC-SHA256")},
        {STR("X-Amz-Credential"), str_of(credential)},
        {STR("X-Amz-Date"), str_of(date)},
        {STR("X-Amz-Expires"), str_of(seconds)},
        {STR("X-Amz-SignedHeaders"), host.name},
        {STR("X-Amz-Security-Token"), buf_str(&s->token)}};
    struct s3_request request = {.method = STR("GET"),
                                 .path = buf_str(&path),
                                 .query = {query, ARRAY_LEN(query) - !s->token.len},
                                 .headers = {&host, 1}};
    s3_presigned_target_append(&request, str_of(s->key.secret), out);
    buf_done(&path);
}

void page_post_share(struct admin_request *q)
{
    struct share s = {.bucket = q->name,
                      .object = admin_param(q->params, "object"),
                      .host = admin_param(q->params, "host"),
                      .now_s = node_time_us(q->door->node) / 1000000};
    struct buf target = {0}, *out = &q->reply->body;
    bool first = true;

    if (!page_has_user(q) ||
        !admin_take_number(q, "seconds", SECONDS_MAX, SECONDS_DEFAULT, &s.seconds))
        return;
    if (!s3_is_bucket_name(s.bucket) || !s.object.len || s3_check_key(s.object) || !s.host.len ||
        !s.seconds) {
        admin_refuse(q->reply, 400, "INVALID",
                     "this needs a bucket, object=NAME, host=HOST:PORT and at least one second");
        return;
    }
    if (!get_credentials(q, &s)) return;
    put_target(&s, &target);
    q->reply->type = "application/json";
    buf_append_u8(out, '{');
    json_put_text(out, &first, "target", buf_str(&target));
    json_put_number(out, &first, "expires-ms", (s.now_s + s.seconds) * 1000);
    buf_append_text(out, "}\n");
    auth_wipe(&s.key, sizeof s.key);
    buf_done(&s.token);
    buf_done(&target);
}
