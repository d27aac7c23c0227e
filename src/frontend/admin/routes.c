/* See routes.h. Each path is a row. */
#include "frontend/admin/routes.h"

#include "frontend/admin/admin.h"
#include "frontend/admin/hidden.h"
#include "frontend/admin/page.h"
#include "frontend/admin/archive.h"
#include "frontend/admin/backup_topics.h"
#include "frontend/admin/buckets.h"
#include "frontend/admin/copies.h"
#include "frontend/admin/events_json.h"
#include "frontend/admin/hot_keys.h"
#include "frontend/admin/logs_json.h"
#include "frontend/admin/page_relay.h"
#include "frontend/admin/page_session.h"
#include "frontend/admin/residency.h"
#include "frontend/admin/restore.h"
#include "frontend/admin/schedules.h"
#include "frontend/admin/series_json.h"
#include "frontend/admin/stored_json.h"
#include "frontend/admin/topics.h"
#include "frontend/admin/verdict.h"

static void get_health(struct admin_request *q)
{
    struct admin_door *d = q->door;
    struct admin_reply *r = q->reply;
    const char *failure = node_failure(d->node);

    if (!failure) {
        buf_append_text(&r->body, "ok\n");
        return;
    }
    r->status = 503;
    buf_printf(&r->body, "%s\n", admin_is_stranger(q) ? "failed" : failure);
}

static void get_ready(struct admin_request *q)
{
    struct admin_door *d = q->door;
    struct admin_reply *r = q->reply;
    struct node_view view;

    node_view(d->node, &view);
    struct node_local local = {0};
    if (view.serving) node_local(d->node, &local);
    if (view.serving && !local.is_refilling && !local.unready_reason) {
        verdict_get_ready(q);
        return;
    }
    r->status = 503;
    if (admin_is_stranger(q)) {
        buf_append_text(&r->body, "not ready\n");
        return;
    }
    struct buf missing = {0};
    peers_say_missing(node_peers(d->node), "\n", &missing);
    if (missing.len) buf_printf(&r->body, "%.*s\n", STR_ARG(buf_str(&missing)));
    buf_done(&missing);
    if (node_is_forming(d->node))
        buf_append_text(
            &r->body, "the cluster is not founded yet: all founding members must start once\n");
    else if (!view.leader)
        buf_append_text(&r->body,
                        "no leader is known: a majority of the nodes must be up and connected\n");
    else if (view.unready_reason)
        buf_printf(&r->body, "%s\n", view.unready_reason);
    else if (local.unready_reason)
        buf_printf(&r->body, "%s\n", local.unready_reason);
    else if (local.is_refilling)
        buf_printf(&r->body, "%u replicas of this node lost data and are being resynced\n", local.resyncing);
    else if (view.leader == view.self)
        buf_append_text(&r->body, "this node is the leader, but no majority has confirmed it recently\n");
    else
        buf_printf(&r->body, "the leader, node %u, is not connected\n", view.leader);
}

static void get_cluster(struct admin_request *q)
{
    struct admin_door *d = q->door;
    struct admin_reply *r = q->reply;
    r->type = "application/json";
    admin_cluster_json(d, &r->body);
}

/* What it was started with, as its command line and files said it. */
static void get_config(struct admin_request *q)
{
    const struct node_config *c = &q->door->self->config;
    struct buf *out = &q->reply->body;
    bool first = true;

    q->reply->type = "application/json";
    buf_append_u8(out, '{');
    json_put_number(out, &first, "node", c->self);
    if (c->version) json_put_text(out, &first, "version", str_of(c->version));
    json_put_name(out, &first, "settings");
    buf_append_str(out, c->settings.len ? c->settings : STR("[]"));
    buf_append_text(out, "}\n");
}

/* A right includes what its tools must read: backup finds the groups, `group recover` the logs. */
#define FOR_WRITE  BIT(ADMIN_RIGHT_WRITE)
#define FOR_BACKUP BIT(ADMIN_RIGHT_BACKUP)

static const struct admin_route routes[] = {
    {.path = "/",
     .right = ADMIN_RIGHT_NONE,
     .get = page_get,
     .what = "the web page"},
    {.path = "/cluster",
     .told = true,
     .get = get_cluster,
     .what = "cluster members and the leader, as JSON"},
    {.path = "/healthz",
     .right = ADMIN_RIGHT_NONE,
     .get = get_health,
     .what = "liveness check: 200 while the node runs"},
    {.path = "/metrics",
     .right = ADMIN_RIGHT_METRICS,
     .get = verdict_get_metrics,
     .what = "metrics in Prometheus text format"},
    {.path = "/readyz",
     .right = ADMIN_RIGHT_NONE,
     .get = get_ready,
     .what = "readiness check: 200 while the node has the cluster map and its data, and serves every command"},
    {.path = "/v1/addresses",
     .right = ADMIN_RIGHT_LOGIN,
     .get = admin_get_addresses,
     .what = "the listeners of each node, and whether the node is reachable; open to any user"},
    {.path = "/v1/alerts",
     .also = FOR_BACKUP,
     .post = admin_post_alert,
     .what = "log and count a violation that a checker found: text=TEXT key=KEY level=LEVEL"},
    {.path = "/v1/archive/hold",
     .right = ADMIN_RIGHT_BACKUP,
     .is_routine = true,
     .post = admin_post_archive_hold,
     .what = "apply no new entries for a moment, for a recovery point: id=N for-ms=N"},
    {.path = "/v1/archive/image",
     .right = ADMIN_RIGHT_BACKUP,
     .is_routine = true,
     .has_data = true,
     .post = admin_post_archive_image,
     .what = "return the next piece of a group's open image: id=N group=N"},
    {.path = "/v1/archive/log",
     .right = ADMIN_RIGHT_BACKUP,
     .is_routine = true,
     .has_data = true,
     .upload = ADMIN_UPLOAD_BATCH,
     .post = admin_post_archive_log,
     .what = "return entries from this node's log, for the archive"},
    {.path = "/v1/archive/map",
     .right = ADMIN_RIGHT_BACKUP,
     .get = admin_get_archive_map,
     .what = "the cluster map without backup keys, for the archive"},
    {.path = "/v1/archive/open",
     .right = ADMIN_RIGHT_BACKUP,
     .post = admin_post_archive_open,
     .what = "open an image of a group's checkpoint: id=N group=N index=N"},
    {.path = "/v1/archive/release",
     .right = ADMIN_RIGHT_BACKUP,
     .is_routine = true,
     .post = admin_post_archive_release,
     .what = "end the hold, and return the positions of this node's replicas: id=N"},
    {.path = "/v1/archive/status",
     .right = ADMIN_RIGHT_BACKUP,
     .is_routine = true,
     .upload = ADMIN_UPLOAD_BATCH,
     .post = admin_post_archive_status,
     .what = "take the progress of the archive's agent: schedule=NAME"},
    {.path = "/v1/backup",
     .right = ADMIN_RIGHT_BACKUP,
     .get = admin_get_backup,
     .what = "backup snapshots of the groups that this node leads; stamp=N keeps that snapshot alive"},
    {.path = "/v1/backup/coordinator",
     .make = admin_make_coordinator,
     .what = "create the coordinator of consumer groups, for a restore"},
    {.path = "/v1/backup/cut",
     .right = ADMIN_RIGHT_BACKUP,
     .post = admin_post_backup_cut,
     .what = "take a backup snapshot of the held groups at a timestamp: id=N stamp=N"},
    {.path = "/v1/backup/drain",
     .right = ADMIN_RIGHT_BACKUP,
     .post = admin_post_backup_drain,
     .what = "stop preparing transactions in the groups that this node leads: for-ms=N [first=1]"},
    {.path = "/v1/backup/end",
     .right = ADMIN_RIGHT_BACKUP,
     .post = admin_post_backup_end,
     .what = "release the backup snapshots"},
    {.path = "/v1/backup/hold",
     .right = ADMIN_RIGHT_BACKUP,
     .post = admin_post_backup_hold,
     .what = "pause writes in the groups that this node leads, for a backup: id=N for-ms=N"},
    {.path = "/v1/backup/users",
     .right = ADMIN_RIGHT_BACKUP,
     .get = admin_get_backup_users,
     .what = "users and roles as stored, with password hashes"},
    {.path = "/v1/buckets/*/check",
     .is_of_keyspace = true,
     .post = admin_post_bucket_check,
     .what = "verify the fragments of some objects, and start repairs: key=NEXT continues"},
    {.path = "/v1/buckets/*/hold",
     .right = ADMIN_RIGHT_BACKUP,
     .is_of_keyspace = true,
     .post = admin_post_bucket_hold,
     .what = "keep the data of objects that are deleted from now on, for a backup: id=N"},
    {.path = "/v1/buckets/*/read",
     .has_data = true,
     .right = ADMIN_RIGHT_BACKUP,
     .is_of_keyspace = true,
     .post = admin_post_bucket_read,
     .upload = ADMIN_UPLOAD_BATCH,
     .what = "return a piece of a blob, encrypted, for quorate backup"},
    {.path = "/v1/buckets/*/restore",
     .has_data = true,
     .is_of_keyspace = true,
     .post = admin_post_bucket_restore,
     .upload = ADMIN_UPLOAD_BATCH,
     .what = "store a piece of a blob from quorate restore"},
    {.path = "/v1/buckets/*/share",
     .right = ADMIN_RIGHT_READ, /* the rest is judged at the S3 port */
     .post = page_post_share,
     .what = "presign a download as the client's user: object=NAME host=HOST:PORT seconds=N"},
    {.path = "/v1/certificates",
     .also = FOR_WRITE,
     .get = admin_get_certificates,
     .post = admin_post_certificates,
     .what = "expiry of this node's certificates; POST reloads the files"},
    {.path = "/v1/chaos",
     .right = ADMIN_RIGHT_CHAOS,
     .get = admin_get_chaos,
     .post = admin_post_chaos,
     .what = "the chaos run and its fault; POST takes or renews this node's lease: run=ID begin=1"},
    {.path = "/v1/chaos/fault",
     .right = ADMIN_RIGHT_CHAOS,
     .post = admin_post_chaos_fault,
     .what = "announce a fault, and inject it if it names this node: run=ID kind=KIND nodes=N,... for-ms=N amount-ms=N"},
    {.path = "/v1/chaos/stop",
     .right = ADMIN_RIGHT_CHAOS,
     .post = admin_post_chaos_stop,
     .what = "end the chaos run and its fault on this node"},
    {.path = "/v1/cluster",
     .also = FOR_WRITE | FOR_BACKUP,
     .told = true,
     .get = admin_get_summary,
     .what = "cluster summary and settings"},
    {.path = "/v1/config",
     .get = get_config,
     .what = "this node's settings and the source of each value"},
    {.path = "/v1/encryption",
     .get = admin_get_encryption,
     .post = admin_post_encryption,
     .what = "this node's disk encryption keys; POST creates a new key and re-encrypts older files"},
    {.path = "/v1/etcd",
     .right = ADMIN_RIGHT_READ, /* the rest is judged at the etcd port */
     .post = page_post_etcd,
     .upload = ADMIN_UPLOAD_RELAYED,
     .what = "send the body, an HTTP request, to the etcd port of keyspace=NAME as the client's user"},
    {.path = "/v1/events",
     .get = admin_get_events,
     .post = admin_post_events,
     .what = "recent cluster events, in Lamport order; POST drift=N records a correction by quorate apply"},
    {.path = "/v1/forecast",
     .told = true,
     .get = admin_get_forecast,
     .what = "when this node's disk, memory and connections will reach their limits; the recommended number of nodes"},
    {.path = "/v1/groups",
     .also = FOR_WRITE | FOR_BACKUP,
     .told = true,
     .get = admin_get_groups,
     .what = "partitions with span, members, leader and running operation; filter with keyspace=NAME or id=N"},
    {.path = "/v1/groups/*/forget",
     .post = admin_post_forget,
     .what = "delete this node's rows of a dropped ledger"},
    {.path = "/v1/groups/*/merge", .make = admin_make_merge, .what = "merge the group with its right neighbour"},
    {.path = "/v1/groups/*/move", .make = admin_make_move, .what = "move a replica: to=NODE from=NODE"},
    {.path = "/v1/groups/*/recover",
     .post = admin_post_recover,
     .what = "make this node's replica the leader, giving up writes that were only in memory: accept-loss=1"},
    {.path = "/v1/groups/*/rows",
     .has_data = true,
     .right = ADMIN_RIGHT_BACKUP,
     .get = admin_get_rows,
     .what = "rows of the group's backup snapshot: stamp=N, skip-damaged=1"},
    {.path = "/v1/groups/*/scripts",
     .right = ADMIN_RIGHT_BACKUP,
     .get = admin_get_scripts,
     .what = "function libraries and scripts of the group's backup snapshot: stamp=N"},
    {.path = "/v1/groups/*/split",
     .make = admin_make_split,
     .what = "split the group: at=SLOT or at=KEY; node=N pins the upper half"},
    {.path = "/v1/groups/*/transfer",
     .post = admin_post_transfer,
     .has_dry_run = true,
     .what = "transfer leadership: to=NODE"},
    {.path = "/v1/history",
     .told = true,
     .get = admin_get_history,
     .what = "this node's metric history: resolution=fine|coarse seconds=N series=NAME,... after=NEXT"},
    {.path = "/v1/hot-keys",
     .get = admin_get_hot_keys,
     .what = "the keys that this node's clients use most, or with all=1 those of all nodes; a key is named only to a user who may read it"},
    {.path = "/v1/kafka",
     .right = ADMIN_RIGHT_READ, /* the rest is judged at the Kafka port */
     .post = page_post_kafka,
     .upload = ADMIN_UPLOAD_RELAYED,
     .what = "send the body, Kafka requests, to the Kafka port as the client's user"},
    {.path = "/v1/kafka/settings",
     .also = FOR_WRITE | FOR_BACKUP,
     .get = admin_get_kafka_settings,
     .make = admin_make_kafka_settings,
     .what = "Kafka's broker settings, which include the defaults of topics; POST changes them"},
    {.path = "/v1/keyspaces",
     .also = FOR_WRITE | FOR_BACKUP,
     .told = true,
     .get = admin_get_keyspaces,
     .make = admin_make_ks_create,
     .what = "all keyspaces; POST creates a keyspace from name=NAME and settings"},
    {.path = "/v1/keyspaces/*",
     .also = FOR_WRITE,
     .is_of_keyspace = true,
     .get = admin_get_keyspace,
     .make = admin_make_ks_set,
     .what = "one keyspace; POST changes its settings"},
    {.path = "/v1/keyspaces/*/versions",
     .has_data = true,
     .right = ADMIN_RIGHT_BACKUP, /* it tells values */
     .is_of_keyspace = true,
     .get = admin_get_versions,
     .what = "this replica's versions of a key in an eventual keyspace: key=KEY"},
    {.path = "/v1/keyspaces/*/drop",
     .is_of_keyspace = true,
     .make = admin_make_ks_drop,
     .what = "drop the keyspace as the setting drop says; erase=1 deletes its data and backup key at once"},
    {.path = "/v1/keyspaces/*/undrop",
     .is_of_keyspace = true,
     .make = admin_make_ks_undrop,
     .what = "bring a dropped keyspace back; replace=1 drops a keyspace that has taken its name"},
    {.path = "/v1/keyspaces/*/stage",
     .is_of_keyspace = true,
     .make = admin_make_ks_stage,
     .what = "create a hidden, empty copy for quorate restore --replace"},
    {.path = "/v1/keyspaces/*/switch",
     .is_of_keyspace = true,
     .make = admin_make_ks_switch,
     .what = "put that copy in the place of the keyspace replaces=ID"},
    {.path = "/v1/keyspaces/*/restore-state",
     .is_of_keyspace = true,
     .make = admin_make_ks_restore_state,
     .what = "pause, guard or resume a restored keyspace: state=paused, guarded or none"},
    {.path = "/v1/keyspaces/*/inherit", /* numbers, lineages and keys affect other keyspaces */
     .make = admin_make_ks_inherit,
     .what = "take number=N, lineage=N and key=HEX from a backup that is being restored"},
    {.path = "/v1/keyspaces/*/key",
     .right = ADMIN_RIGHT_BACKUP,
     .is_of_keyspace = true,
     .make = admin_make_ks_key,
     .what = "set the encrypted backup key: key=HEX; without key=, delete the key and make its backups unreadable"},
    {.path = "/v1/keyspaces/*/pin",
     .is_of_keyspace = true,
     .make = admin_make_ks_pin,
     .what = "set the preferred node for leaders: node=N (0: none), group=N (0: all)"},
    {.path = "/v1/keyspaces/*/copies",
     .is_of_keyspace = true,
     .get = admin_get_copies,
     .make = admin_make_copy_record,
     .what = "where the data may have been copied; POST copy=LABEL and made-by=TEXT records a copy"},
    {.path = "/v1/keyspaces/*/purge",
     .also = FOR_WRITE,
     .is_of_keyspace = true,
     .get = admin_get_purge,
     .post = admin_post_purge,
     .what = "how far this node has purged erased subjects; POST mark=N cuts its logs, and with destroy=1 replaces its data keys"},
    {.path = "/v1/keyspaces/*/residency",
     .is_of_keyspace = true,
     .get = admin_get_residency,
     .what = "where the keyspace's replicas are, which consumers move its data, and what this node stores of it"},
    {.path = "/v1/keyspaces/*/restore",
     .has_data = true,
     .also = FOR_WRITE,
     .is_of_keyspace = true,
     .get = admin_get_restore,
     .post = admin_post_restore,
     .upload = ADMIN_UPLOAD_BATCH,
     .what = "the keyspace's model and limits; POST applies a batch of requests from quorate restore"},
    {.path = "/v1/keyspaces/*/subject-keys",
     .right = ADMIN_RIGHT_BACKUP,
     .is_of_keyspace = true,
     .get = admin_get_restore,
     .post = admin_post_subject_keys,
     .upload = ADMIN_UPLOAD_BATCH,
     .what = "as restore; POST applies a batch of requests that read and create the subjects' keys for quorate backup"},
    {.path = "/v1/limits",
     .told = true,
     .get = admin_get_limits,
     .what =
         "this node's limits: value, current use and times reached"},
    {.path = "/v1/local",
     .also = FOR_WRITE,
     .told = true,
     .get = admin_get_local,
     .what = "this node's clients, memory, disk, groups and replication lag"},
    {.path = "/v1/logs",
     .right = ADMIN_RIGHT_LOGS, /* not `told`, as a relay needs only the right to read */
     .get = admin_get_logs,
     .what = "this node's latest log lines: seconds=N; boot=N after=NEXT continues"},
    {.path = "/v1/nodes",
     .also = FOR_WRITE | FOR_BACKUP,
     .told = true,
     .get = admin_get_nodes,
     .what = "nodes with addresses, state and last contact; removed=1 includes removed nodes"},
    {.path = "/v1/nodes/*/drain", .make = admin_make_drain, .what = "move all replicas off the node"},
    {.path = "/v1/nodes/*/relay",
     .get = admin_get_relay,
     .what = "fetch a status document from another node: path=PATH; * may be `leader`"},
    {.path = "/v1/nodes/*/remove",
     .make = admin_make_remove,
     .what = "remove the node permanently; force=1 if the node is lost"},
    {.path = "/v1/nodes/*/undrain", .make = admin_make_undrain, .what = "let the node hold replicas again"},
    {.path = "/v1/plan",
     .also = FOR_WRITE,
     .told = true,
     .get = admin_get_plan,
     .what = "the rebalancer's next steps, blocked steps and remedies"},
    {.path = "/v1/price/*",
     .told = true,
     .is_of_keyspace = true,
     .get = admin_get_price,
     .what = "a keyspace's request latency on this node over the last minute, by level"},
    {.path = "/v1/prices/*",
     .is_of_keyspace = true,
     .get = page_get_prices,
     .what = "a keyspace's request latency over the last minute, combined from all nodes"},
    {.path = "/v1/redis",
     .right = ADMIN_RIGHT_READ, /* the rest is judged at the Redis port */
     .post = page_post_redis,
     .what =
         "run Redis requests and return the raw replies: keyspace=NAME requests=BYTES (RESP)"},
    {.path = "/v1/s3",
     .right = ADMIN_RIGHT_READ, /* the rest is judged at the S3 port */
     .post = page_post_s3,
     .upload = ADMIN_UPLOAD_RELAYED,
     .what = "send the body, an unsigned HTTP request, to the S3 port as the client's user"},
    {.path = "/v1/sample",
     .has_data = true,
     .right = ADMIN_RIGHT_BACKUP,
     .get = admin_get_sample,
     .post = admin_post_sample,
     .what = "requests on sampled keys: since=N; POST rate=N seconds=N samples every N-th key"},
    {.path = "/v1/schedules/*",
     .make = admin_make_schedule_set,
     .what = "create or replace a backup schedule: to=DIR every=DURATION keep=DURATION"},
    {.path = "/v1/schedules/*/drop",
     .make = admin_make_schedule_drop,
     .what = "delete the schedule, but none of its backups"},
    {.path = "/v1/schedules/*/report",
     .right = ADMIN_RIGHT_BACKUP,
     .make = admin_make_schedule_report,
     .what = "the lease and the results of quorate backup agent: agent=ID event=EVENT"},
    {.path = "/v1/secret",
     .right = ADMIN_RIGHT_USERS,
     .get = admin_get_secret,
     .post = admin_post_secret,
     .what = "which nodes have the newest cluster secret; POST creates a new secret"},
    {.path = "/v1/roles/*",
     .right = ADMIN_RIGHT_USERS,
     .get = admin_get_role,
     .make = admin_make_role_set,
     .what = "one role; POST word=+get word=~orders:* ... creates the role or changes its rules"},
    {.path = "/v1/roles/*/drop",
     .right = ADMIN_RIGHT_USERS,
     .make = admin_make_role_drop,
     .what = "delete the role; its users lose the permissions that it granted"},
    {.path = "/v1/session",
     .right = ADMIN_RIGHT_LOGIN,
     .post = page_post_session,
     .what = "start a session on this node, and return the KEY for Authorization: Session KEY"},
    {.path = "/v1/session/end",
     .right = ADMIN_RIGHT_LOGIN,
     .post = page_post_session_end,
     .what = "end the session key=KEY"},
    {.path = "/v1/settings",
     .also = FOR_WRITE,
     .get = admin_get_settings,
     .make = admin_make_settings,
     .what = "cluster settings; POST changes them"},
    {.path = "/v1/owners",
     .told = true,
     .get = admin_get_owners,
     .what = "the processor time, memory and disk that each owner takes of this node"},
    {.path = "/v1/stored",
     .told = true,
     .get = admin_get_stored,
     .what = "the kinds of stored data, and this node's copies and bytes of each, by owner"},
    {.path = "/v1/survey",
     .get = page_get_survey,
     .what = "cluster health for the web page: warnings, remedies, groups and moves; refreshed at most once a second"},
    {.path = "/v1/tolerance",
     .get = verdict_get,
     .what = "how many more nodes and racks each keyspace, topic and bucket can lose; stop=IDS or wipe=IDS asks about these nodes"},
    {.path = "/v1/topics",
     .also = FOR_WRITE | FOR_BACKUP,
     .get = admin_get_topics,
     .make = admin_make_topic_create,
     .what = "all topics; POST creates a topic from name=NAME, partitions=N, replicas=N and settings"},
    {.path = "/v1/topics/*",
     .also = FOR_WRITE,
     .get = admin_get_topic,
     .make = admin_make_topic_alter,
     .what = "one topic with the offsets of its partitions and the lag of its consumers; POST changes it"},
    {.path = "/v1/topics/*/drop",
     .make = admin_make_topic_delete,
     .what = "delete the topic and all its records"},
    {.path = "/v1/users",
     .right = ADMIN_RIGHT_USERS,
     .get = admin_get_users,
     .what = "users and roles, with their rules"},
    {.path = "/v1/users/*",
     .right = ADMIN_RIGHT_USERS,
     .get = admin_get_user,
     .make = admin_make_user_set,
     .what = "one user; POST word=on word=+get ... creates the user or changes its rules; passwords are hashes"},
    {.path = "/v1/users/*/drop",
     .right = ADMIN_RIGHT_USERS,
     .make = admin_make_user_drop,
     .what = "delete the user and close its connections"},
    {.path = "/v1/version",
     .get = admin_get_summary,
     .make = admin_make_version,
     .what = "the format level; POST to=N raises the level, which cannot be undone"},
};

/* Does the path fit, and what is in the place of the `*`? */
static bool route_fits(const char *route, str path, str *name)
{
    const u8 *at = path.at, *end = path.at + path.len;

    for (; *route; route++) {
        if (*route != '*') {
            if (at == end || *at++ != (u8)*route) return false;
            continue;
        }
        const u8 *from = at;
        while (at < end && *at != '/') at++;
        *name = str_from(from, (size_t)(at - from));
        if (name->len == 0) return false;
    }
    return at == end;
}

void admin_answer_not_found(struct admin_reply *out)
{
    out->status = 404;
    buf_append_text(&out->body, "not found; the routes are:\n");
    for (size_t i = 0; i < ARRAY_LEN(routes); i++)
        buf_printf(&out->body, "  %-4s %-22s %s\n", routes[i].get ? "GET" : "POST", routes[i].path,
                   routes[i].what);
}

const struct admin_route *admin_route_find(struct admin_request *r)
{
    for (size_t i = 0; i < ARRAY_LEN(routes); i++)
        if (route_fits(routes[i].path, r->path, &r->name)) return &routes[i];
    return NULL;
}

enum admin_upload admin_upload_of(str path)
{
    const struct admin_route *route = admin_route_find(&(struct admin_request){.path = path});

    return route ? route->upload : ADMIN_NO_UPLOAD;
}

bool admin_refuses_dry_run(str path)
{
    const struct admin_route *route = admin_route_find(&(struct admin_request){.path = path});

    return route && route->post && !route->make && !route->has_dry_run;
}
