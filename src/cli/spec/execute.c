/* See execute.h. */
#include "cli/spec/execute.h"

#include "cli/client/who.h"
#include "cli/spec/fetch.h"
#include "runtime/env/env_real.h"

enum { WAIT_POLL_MS = 200 };

/* ---- Rights ---- */

/* Redis commands have no dry run. The node checks the right first, and then refuses empty arguments. */
static enum spec_outcome probe_command(struct spec_client *c, str keyspace,
                                       const struct spec_request *r)
{
    str words[] = {r->words[0], STR(""), STR(""), STR(""), STR(""), STR("")};
    bool has_subcommand = !str_begins(r->words[0], STR("FT."));
    u32 count = (u32)u64_min(u64_max(r->word_count, 2U + has_subcommand), ARRAY_LEN(words));

    if (has_subcommand) words[1] = r->words[1];
    return spec_command(c, keyspace, words, count);
}

/* A link names its keyspace, which may be a bucket. 0 is the user's home keyspace. */
static str keyspace_of(struct spec_id id) { return id.kind == SPEC_LINK ? STR("0") : id.keyspace; }

bool spec_check_rights(struct spec_client *c, const struct spec *cluster,
                       const struct spec_step *step)
{
    const struct spec_request *r = step->requests;
    bool exists = spec_find_keyspace(cluster, step->id.keyspace);

    if (r->path) return spec_post(c, r->path, STR("dry-run=1")) != SPEC_FORBIDDEN;
    return probe_command(c, exists ? keyspace_of(step->id) : STR("0"), r) != SPEC_FORBIDDEN;
}

/* ---- Steps ---- */

static bool is_unchanged(struct spec_client *c, const struct spec_step *step)
{
    struct spec now = {0};
    struct buf fingerprint = {0};

    enum spec_outcome outcome = spec_fetch_one(c, step->id, &now);
    spec_fingerprint(spec_find(&now, step->id), &fingerprint);
    bool ok = !outcome &&
              (str_equal(buf_str(&fingerprint), step->before) ||
               spec_client_fail(c, "CONFLICT", "someone else has changed it since it was read"));
    buf_done(&fingerprint);
    spec_done(&now);
    return ok;
}

static enum spec_outcome send_request(struct spec_client *c, const struct spec_step *step,
                                      u32 index, u64 if_epoch)
{
    const struct spec_request *r = &step->requests[index];
    struct buf body = {0};

    if (!r->path) return spec_command(c, keyspace_of(step->id), r->words, r->word_count);
    buf_append_str(&body, r->body);
    if (if_epoch) buf_printf(&body, "%sif-epoch=%lu", body.len ? "&" : "", if_epoch);
    enum spec_outcome outcome = spec_post(c, r->path, buf_str(&body));
    buf_done(&body);
    return outcome;
}

/* The epoch is read before the object. So a map that has not changed since has the object as it
 * was read. Clusters below format level 3 take no condition. */
static enum spec_outcome send_first_request(struct spec_client *c, const struct spec_step *step)
{
    if (spec_get(c, "/v1/cluster")) return SPEC_FAILED;
    bool takes_condition = json_get_u64(&c->answer, 0, "version") >= 3;
    u64 if_epoch = takes_condition ? json_get_u64(&c->answer, 0, "epoch") : 0;
    return is_unchanged(c, step) ? send_request(c, step, 0, if_epoch) : SPEC_FAILED;
}

bool spec_execute(struct spec_client *c, const struct spec_step *step)
{
    struct backoff retry = SPEC_BACKOFF;

    for (u32 i = 0; i < step->request_count;) {
        enum spec_outcome outcome = i ? send_request(c, step, i, 0) : send_first_request(c, step);
        if (!outcome)
            i++;
        else if (outcome != SPEC_UNAVAILABLE || !backoff_wait(&retry))
            return false;
    }
    if (step->password.len && who_password())
        who_become((const char *)step->id.name.at, (const char *)step->password.at);
    if (step->id.kind == SPEC_USER) cli_redis_close(&c->call->redis);
    return true;
}

/* ---- Waiting ---- */

/* These are false while something is pending, which the client's problem then names. */
static bool has_leaders(struct spec_client *c)
{
    const struct json *j = &c->answer;

    if (spec_get(c, "/v1/groups")) return false;
    u32 groups = json_get(j, 0, "groups");
    for (u32 g = json_each(j, groups, 0); g; g = json_each(j, groups, g)) {
        bool is_led = json_get_u64(j, g, "leader-node") || json_get(j, g, "leader");
        if (!is_led || json_get(j, json_get(j, g, "operation"), "kind"))
            return spec_client_fail(c, "TIMEOUT", "group %lu of %.*s %s", json_get_u64(j, g, "id"),
                                    STR_ARG(json_get_str(j, g, "keyspace")),
                                    is_led ? "is moving" : "has no leader");
    }
    return true;
}

/* Transfers of leadership go on as long as the load changes, so they do not count. */
static bool is_placed(struct spec_client *c)
{
    const struct json *j = &c->answer;

    if (spec_get(c, "/v1/plan")) return false;
    u32 steps = json_get(j, 0, "steps");
    for (u32 s = json_each(j, steps, 0); s; s = json_each(j, steps, s))
        if (!str_equal(json_get_str(j, s, "kind"), STR("transfer")))
            return spec_client_fail(c, "TIMEOUT", "the rebalancer has steps left");
    return true;
}

static bool is_ready(struct spec_client *c, const struct spec *file)
{
    struct spec now = {0};
    bool ok = spec_fetch(c, file, &now);

    for (u32 i = 0; ok && i < file->count; i++) {
        const struct spec_object *o = spec_find(&now, file->objects[i]->id);
        if (o && o->facts.pending.len)
            ok = spec_client_fail(c, "TIMEOUT", "%s is %.*s", spec_label(o->id).text,
                                  STR_ARG(o->facts.pending));
    }
    spec_done(&now);
    return ok;
}

bool spec_wait(struct spec_client *c, const struct spec *file, nanos timeout)
{
    struct backoff wait = {.pause_ms = WAIT_POLL_MS, .deadline = env_real_mono() + timeout};

    while (!is_placed(c) || !has_leaders(c) || !is_ready(c, file)) {
        if (!c->error || strcmp(c->error, "REFUSED") == 0) return false;
        if (!backoff_wait(&wait))
            return spec_client_fail(c, "TIMEOUT", "the wait has timed out: %s", c->problem);
    }
    return true;
}
