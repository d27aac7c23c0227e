#include "frontend/admin/restore.h"

#include "base/mem.h"
#include "frontend/admin/backup_topics.h"
#include "frontend/admin/buckets.h"
#include "model/core/buckets.h"
#include "model/core/hidden.h"
#include "model/core/residency.h"
#include "model/core/topics.h"
#include "model/kv/redis/subjects.h"
#include "security/auth/acl.h"
#include "security/auth/range.h"
#include "server/access/authorize.h"
#include "server/node/audit.h"
#include "server/node/backup_formats.h"
#include "server/node/backup_restore.h"

struct admin_restore {
    struct admin_wait wait;
    struct restore_batch batch;
    struct admin_client *client;
    struct core_text keyspace;
    struct buf body, rights;
};

/* A restore writes blobs before rows. A refusal of the rows alone would leave blobs that nothing collects. */
bool admin_refuses_cache(struct admin_request *r, const struct core_keyspace *k)
{
    if (!core_bucket_link(admin_map(r), k->id)) return false;
    admin_refuse(r->reply, 409, "REFUSED",
                 "bucket %.*s is the cache of another cluster: run quorate link drop first",
                 STR_ARG(r->name));
    return true;
}

/* NULL: the request is refused. */
static const struct core_keyspace *find_keyspace(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    const struct core_keyspace *k = map ? admin_backup_keyspace(map, r->name) : NULL;

    /* Backups and restores still read the subjects' records of a dropped keyspace. */
    if (k && core_is_gone_for_clients(map, k->id) && !k->settings[CORE_SUBJECTS]) k = NULL;
    if (k && restore_model_of(k)) return admin_refuses_cache(r, k) ? NULL : k;
    if (map)
        admin_refuse(r->reply, 404, "NOSUCH", "there is no keyspace %.*s to restore into",
                     STR_ARG(r->name));
    return NULL;
}

bool admin_may_inherit(struct admin_client *c)
{
    struct access *access = node_access(c->door->node);
    struct auth_request request = auth_verb_request(AUTH_ADMIN_WRITE, (str){0});

    return access_is_open(access) || access_would_allow(access, &c->principal, &request);
}

static bool lacks_keys(struct admin_request *r, const struct core_keyspace *k);

void admin_get_restore(struct admin_request *r)
{
    const struct core_keyspace *k = find_keyspace(r);
    struct buf *out = &r->reply->body;
    bool first = true;

    if (!k) return;
    r->reply->type = "application/json";
    buf_append_u8(out, '{');
    json_put_text(out, &first, "model", str_of(restore_model_of(k)->name));
    json_put_number(out, &first, "value-bytes-max", r->door->self->config.value_bytes_max);
    json_put_number(out, &first, "id", k->id);
    json_put_number(out, &first, "level", core_cluster(admin_map(r))->version);
    json_put_number(out, &first, "next-id", core_cluster(admin_map(r))->next_keyspace);
    json_put_bool(out, &first, "authenticated", r->client->principal.is_verified);
    json_put_bool(out, &first, "may-inherit", admin_may_inherit(r->client));
    json_put_bool(out, &first, "lacks-keys", lacks_keys(r, k));
    json_put_bool(out, &first, "guarded", core_is_guarded(k));
    const struct core_node *inside = core_may_serve(admin_map(r), k, r->door->self->config.self)
                                         ? NULL
                                         : core_node_inside(admin_map(r), k);
    if (inside) json_put_text(out, &first, "admin", core_node_address(inside, LISTENER_ADMIN));
    buf_append_text(out, "}\n");
}

/* ---- rights and audit ---- */

static bool may(void *context, struct auth_request *request)
{
    struct admin_restore *a = context;
    struct auth_verdict verdict;

    request->keyspace = core_str(&a->keyspace);
    return access_may(node_access(a->client->door->node), &a->client->principal, request, &verdict);
}

static bool has_all_keys(const struct auth_user *user, str keyspace, const struct auth_place *place)
{
    struct auth_keys *keys = auth_keys_new(user, keyspace, place, AUTH_RANGES_AND_PATTERNS);
    bool has_all = auth_keys_cover(keys, AUTH_READ | AUTH_WRITE,
                                   (struct auth_range){STR("\0"), STR("\0")});

    auth_keys_free(keys);
    return has_all;
}

bool admin_may_restore_topics(struct admin_client *c)
{
    struct access *access = node_access(c->door->node);

    if (access_is_open(access)) return true;
    const struct auth_user *user = access_user(access, &c->principal);
    struct auth_place place = principal_place(access, &c->principal);
    return user && auth_may_use_all_topics(user, &place);
}

/* The right to use this route is no right to write keys. */
static void take_key_rights(struct admin_restore *a)
{
    struct access *access = node_access(a->client->door->node);
    struct principal *principal = &a->client->principal;

    if (access_is_open(access)) return;
    const struct auth_user *user = access_user(access, principal);
    a->batch.policy.may = may;
    a->batch.policy.context = a;
    a->batch.policy.lacks_keys = !user;
    if (!user || auth_may_all(user)) return;
    struct auth_place place = principal_place(access, principal);
    auth_print_here(user, core_str(&a->keyspace), &place, &a->rights);
    a->batch.policy.rights = buf_str(&a->rights);
    a->batch.policy.lacks_keys = !has_all_keys(user, core_str(&a->keyspace), &place);
}

static void take_rights(struct admin_request *r, const struct core_keyspace *k,
                        struct admin_restore *a)
{
    if (core_is_topic(k) || k == core_coordinator(admin_map(r)))
        a->batch.policy.lacks_keys = !admin_may_restore_topics(r->client);
    else if (core_is_bucket(k))
        a->batch.policy.lacks_keys = !admin_may_restore_bucket(r->client, core_str(&a->keyspace));
    else
        take_key_rights(a);
}

static bool lacks_keys(struct admin_request *r, const struct core_keyspace *k)
{
    struct admin_restore a = {.client = r->client, .keyspace = core_public_label(k)};

    take_rights(r, k, &a);
    buf_done(&a.rights);
    return a.batch.policy.lacks_keys;
}

/* The client has the user and the address for as long as the POST's own line is not written. */
static void audit(const struct admin_restore *a, const char *result)
{
    const struct admin_client *c = a->client;

    if (!a->batch.audit.len) return;
    audit_tell(node_audit(c->door->node), &(struct audit_event){.event = "admin",
                                                                .user = c->audit.user,
                                                                .from = c->audit.from,
                                                                .what = buf_str(&a->batch.audit),
                                                                .keyspace = core_str(&a->keyspace),
                                                                .result = result});
}

/* ---- a batch ---- */

static void restore_free(struct admin_restore *a)
{
    restore_batch_done(&a->batch);
    buf_done(&a->body);
    buf_done(&a->rights);
    mem_free(a);
}

static void finish(struct admin_restore *a, struct admin_reply *out)
{
    static const char *const results[] = {
        [RESTORE_DONE] = "OK", [RESTORE_RETRY] = AUDIT_UNKNOWN, [RESTORE_REFUSED] = "ERR"};
    const struct restore_batch *b = &a->batch;

    audit(a, results[b->verdict]);
    out->status = restore_batch_status(b, &out->body);
    out->type = "application/octet-stream";
    if (out->status != 200)
        admin_refuse(out, out->status, b->verdict == RESTORE_RETRY ? "UNKNOWN" : "REFUSED", "%.*s",
                     STR_ARG(buf_str(&b->reason)));
    restore_free(a);
}

static void on_finished(struct restore_batch *b)
{
    struct admin_restore *a = CONTAINER_OF(b, struct admin_restore, batch);
    struct admin_client *c = a->client;
    struct admin_reply out = {0};

    admin_wait_end(c);
    finish(a, &out);
    admin_http_answered(c, &out);
    buf_done(&out.body);
}

static void drop(struct admin_client *c)
{
    struct admin_restore *a = CONTAINER_OF(c->wait, struct admin_restore, wait);

    audit(a, AUDIT_UNKNOWN);
    restore_free(a);
}

/* A node that has restarted may have a map from before the keyspace was created. */
static bool is_map_too_old(struct admin_request *r)
{
    const struct core *map = map_newest(node_map(r->door->node));
    i64 id;

    if (!map || !core_cluster(map) || !str_to_i64(admin_param(r->params, "id"), &id) ||
        id < core_cluster(map)->next_keyspace)
        return false;
    admin_refuse(r->reply, 503, "NOTREADY", "this node does not know the keyspace yet");
    return true;
}

/* A keyspace of the same name lacks the earlier batches. An etcd client creates one at once. */
static bool was_replaced(struct admin_request *r, const struct core_keyspace *k)
{
    str text = admin_param(r->params, "id");
    i64 id;

    if (!text.len || (str_to_i64(text, &id) && id == k->id)) return false;
    admin_refuse(r->reply, 404, "NOSUCH", "keyspace %.*s was dropped and created again meanwhile",
                 STR_ARG(r->name));
    return true;
}

/* A delayed flush, or a second restore, must not reach a load in place. */
static bool has_other_guard(struct admin_request *r, const struct core_keyspace *k)
{
    u64 guard;

    if (!admin_take_number(r, "guard", INT64_MAX, 0, &guard)) return true;
    if (!guard || guard == k->changed) return false;
    if (guard > k->changed)
        admin_refuse(r->reply, 503, "NOTREADY", "this node does not know the guard yet");
    else
        admin_refuse(r->reply, 409, "STALE", "another command has changed %.*s during the restore",
                     STR_ARG(r->name));
    return true;
}

static void post_batch(struct admin_request *r, bool is_of_subject_keys)
{
    const struct core_keyspace *k = is_map_too_old(r) ? NULL : find_keyspace(r);
    struct admin_door *d = r->door;
    str dry_run = admin_param(r->params, "check");

    if (!k || was_replaced(r, k) || has_other_guard(r, k)) return;
    if (is_of_subject_keys && !k->settings[CORE_SUBJECTS]) {
        admin_refuse(r->reply, 409, "REFUSED", "keyspace %.*s has no subjects", STR_ARG(r->name));
        return;
    }
    if (node_is_stopping(d->node)) {
        admin_refuse(r->reply, 503, "NOTREADY", "this node is stopping");
        return;
    }
    struct admin_restore *a = mem_zalloc(sizeof *a);
    a->wait.drop = drop;
    a->client = r->client;
    a->keyspace = core_public_label(k);
    a->body = r->client->upload;
    r->client->upload = (struct buf){0};
    a->batch = (struct restore_batch){
        .self = d->self,
        .map = node_map(d->node),
        .parts = node_parts(d->node),
        .cluster = node_cluster(d->node),
        .wishes = &d->wishes,
        .keyspace = k->id,
        .model = is_of_subject_keys ? &kv_subject_keys_model : restore_model_of(k),
        .is_of_subject_keys = is_of_subject_keys,
        .policy = {.level = core_cluster(admin_map(r))->version,
                   .map_epoch = core_cluster(admin_map(r))->epoch,
                   .keyspace_epoch = k->changed,
                   .has_subjects = k->settings[CORE_SUBJECTS],
                   .is_guarded = core_is_guarded(k) || str_equal(dry_run, STR("guarded")),
                   .is_dry_run = dry_run.len,
                   .value_bytes_max = d->self->config.value_bytes_max},
        .requests = buf_str(&a->body),
        .finished = on_finished};
    take_rights(r, k, a);
    if (restore_batch_start(&a->batch)) {
        const struct core_command define = {.op = CORE_DEFINE, .kind = a->batch.entry.op};
        if (a->batch.needs_other_node && !a->batch.acknowledged &&
            admin_belongs_elsewhere(r, admin_map(r), &define))
            restore_free(a);
        else
            finish(a, r->reply);
        return;
    }
    admin_wait_begin(r->client, &a->wait);
    http_conn_set_timeout(&r->client->http, ADMIN_IDLE_TIME);
}

void admin_post_restore(struct admin_request *r) { post_batch(r, false); }
void admin_post_subject_keys(struct admin_request *r) { post_batch(r, true); }
