/* For the test and the fuzzer of this folder: a door between clients made of buffers. The node's
 * functions are replaced at link time by the ones below; a `struct node *` is the fixture itself.
 */
#pragma once

#include "frontend/admin/admin_internal.h"
#include "frontend/admin/buckets.h"
#include "frontend/admin/testing/cluster_fakes.h"

#include "base/mem.h"
#include "algorithms/raft/raft.h"
#include "frontend/admin/verdict.h"
#include "server/admission/admission.h"
#include "server/gateway/gateway.h"
#include "server/node/archive.h"
#include "server/node/door.h"
#include "server/node/backup.h"
#include "server/node/backup_formats.h"
#include "server/node/backup_restore.h"
#include "server/node/expiries.h"
#include "server/node/indexes.h"
#include "server/node/owner_report.h"
#include "server/node/latency.h"
#include "server/node/sample.h"
#include "server/node/series.h"
#include "server/node/purge.h"
#include "server/objects/objects.h"
#include "server/series/recorder.h"
#include "server/stored/stored.h"

#include <stdio.h>

#define ENDS_MAX (ADMIN_CONNECTIONS_MAX + 16)

struct far_end {
    struct stream *stream;
    struct buf got;
    bool asked_to_close, flushed_first, refused, reads_nothing;
};

struct fixture {
    struct env env;
    struct self self;
    struct node_view view;
    const char *failure, *missing;
    nanos held_for;
    size_t rows_bytes;
    struct latencies latencies;
    struct traces traces;
    struct sample sample;
    struct series_recorder series;
    struct admission admission;
    u32 alerts;
    struct admin_door *door;
    struct access *access; /* without a map: open */
    struct env_job *job;   /* submitted */
    str certificate;       /* that clients show */
    struct far_end ends[ENDS_MAX];
    u32 end_count;
};

static inline struct fixture *fixture_of(const struct node *n)
{
    return (struct fixture *)(void *)n;
}

struct self *node_self(const struct node *n) { return &fixture_of(n)->self; }
void node_members(const struct node *n, struct members_view *out) { (void)n, *out = (struct members_view){0}; }
const struct member_info *members_find_info(const struct members_view *v, node_id id) { return (void)v, (void)id, NULL; }
struct objects *node_objects(const struct node *n) { return (void)n, NULL; }
const struct stored_kind stored_kinds[] = {{0}};
bool stored_has_subscription(const struct node *n, const struct core_keyspace *k, str prefix) { return (void)n, (void)k, (void)prefix, false; }

void owner_report_json(struct node *n, struct buf *out) { (void)n, (void)out; }
void owner_report_overdrafts(const struct node *n, struct buf *out) { (void)n, (void)out; }
void node_put_index_status(const struct node *n, struct buf *out) { (void)n, (void)out; }
void objects_put_status(const struct objects *o, struct buf *out) { (void)o, (void)out; }
static inline void refuse_bucket(struct admin_request *r) { admin_refuse(r->reply, 404, "NOTFOUND", "there is no bucket"); }
void admin_post_bucket_hold(struct admin_request *r) { refuse_bucket(r); }
void admin_post_bucket_read(struct admin_request *r) { refuse_bucket(r); }
void admin_post_bucket_restore(struct admin_request *r) { refuse_bucket(r); }
void admin_post_bucket_check(struct admin_request *r) { refuse_bucket(r); }
void verdict_get(struct admin_request *r) { r->reply->status = 503; }
void verdict_get_metrics(struct admin_request *r)
{
    r->reply->type = "text/plain; version=0.0.4; charset=utf-8";
    node_metrics(r->door->node, &r->reply->body);
}
void verdict_get_ready(struct admin_request *r) { buf_append_text(&r->reply->body, "ok\n"); }
bool verdict_put(struct admin_door *d, nanos since, struct buf *out) { return (void)d, (void)since, (void)out, true; }
bool verdict_tell(struct admin_door *d, struct buf *out) { return (void)d, (void)out, false; }
void verdict_turn(struct admin_door *d) { (void)d; }
nanos verdict_deadline(const struct admin_door *d) { return (void)d, NANOS_NEVER; }
void verdict_free(struct admin_door *d) { (void)d; }
void admin_buckets_done(struct admin_door *d) { (void)d; }
bool admin_may_restore_bucket(struct admin_client *c, str bucket) { return (void)c, (void)bucket, false; }
struct audit *node_audit(const struct node *n) { return (void)n, NULL; }
struct access *node_access(const struct node *n) { return fixture_of(n)->access; }
struct peers *node_peers(const struct node *n) { return (struct peers *)(void *)fixture_of(n); }
struct parts *node_parts(const struct node *n) { return (void)n, NULL; }
struct partition *parts_find(struct parts *ps, u64 id) { return (void)ps, (void)id, NULL; }
struct partition *parts_way(struct parts *ps, u64 id) { return (void)ps, (void)id, NULL; }
void gateway_submit(struct gateway *g, struct gateway_request *req) { (void)g, (void)req; }
void gateway_cancel(struct gateway *g, struct gateway_request *req) { (void)g, (void)req; }
void peers_say_missing(const struct peers *p, const char *between, struct buf *out)
{
    const struct fixture *f = (const struct fixture *)(const void *)p;
    (void)between;
    if (f->missing) buf_append_text(out, f->missing);
}
/* No other node is in reach. */
u32 peers_connected(const struct peers *p, u32 level, node_id out[NODE_MEMBERS_MAX]) { return (void)p, (void)level, (void)out, 0; }
u32 peers_view(const struct peers *p, struct peer_view *out, u32 max) { return (void)p, (void)out, (void)max, 0; }
bool peers_is_connected(const struct peers *p, node_id to) { return (void)p, (void)to, false; }
struct buf *peers_begin(struct peers *p, node_id to, const struct frame *f, bool may_drop)
{
    return (void)p, (void)to, (void)f, (void)may_drop, NULL;
}
void peers_end(struct peers *p) { (void)p; }
bool peers_has_secret(const struct peers *p, node_id of) { return (void)p, (void)of, false; }
err peers_roll_secret(struct peers *p) { return (void)p, OK; }
bool node_is_forming(const struct node *n) { return fixture_of(n)->missing != NULL; }
u64 node_time_us(const struct node *n) { return (void)n, 0; }
void node_encryption(const struct node *n, struct encryption_view *out) { (void)n, *out = (struct encryption_view){0}; }
bool node_renew_key(struct node *n) { return (void)n, false; }
enum purge_answer purge_begin(struct node *n, const struct purge_request *request, const char **why)
{
    (void)n, (void)request;
    *why = "the fixture has no disk";
    return PURGE_REFUSED;
}
void purge_put_status(const struct node *n, u32 keyspace, struct buf *out) { (void)n, (void)keyspace, buf_append_text(out, "{}"); }
void expiries_put_status(const struct node *n, struct buf *out) { (void)n, (void)out; }
void purge_put_unpurged(const struct node *n, struct buf *out) { (void)n, (void)out; }
void node_view(const struct node *n, struct node_view *out) { *out = fixture_of(n)->view; }
void node_put_door_status(const struct node *n, struct buf *out) { (void)n, (void)out; }

void node_local(const struct node *n, struct node_local *out)
{
    (void)n;
    *out = (struct node_local){.self = 1, .clients = 2, .commands = 30, .group_count = 2};
}
void node_limits(struct node *n, struct limits_now *out)
{
    (void)n;
    *out = (struct limits_now){0};
    out->at[LIMIT_GATEWAY_WRITES] = (struct limit_now){
        .value = 32768, .use = 12, .reached = 3, .has_use = true};
    out->at[LIMIT_CLIENT_VALUE] = (struct limit_now){.value = 1000};
}
struct admission *node_admission(const struct node *n) { return &fixture_of(n)->admission; }
struct sample *node_sample(const struct node *n) { return &fixture_of(n)->sample; }
struct series_recorder *node_series(struct node *n) { return &fixture_of(n)->series; }
void node_alert(struct node *n, str text, str key, str level)
{
    bool expected = str_equal(text, STR("it went back")) && str_equal(key, STR("a b")) &&
                    str_equal(level, STR("session"));

    fixture_of(n)->alerts += expected;
}
bool node_group(const struct node *n, u32 i, struct node_group *out)
{
    (void)n;
    *out = (struct node_group){.id = 2,
                               .role = RAFT_LEADER,
                               .leader = 1,
                               .peer_count = 1,
                               .peers = {{.replica = 2, .node = 2, .behind = 7}}};
    return i == 0;
}
void node_archive_hold(struct node *n, u64 id, nanos how_long) { (void)n, (void)id, (void)how_long; }
void node_archive_report(struct node *n, u64 id, struct buf *out) { (void)n, (void)id, (void)out; }
void node_archive_map(const struct node *n, struct buf *out) { (void)n, (void)out; }
bool node_archive_set_status(struct node *n, str schedule, str status) { return (void)n, (void)schedule, (void)status, false; }
bool node_archive_status(const struct node *n, str schedule, struct archive_status *out)
{
    return (void)n, (void)schedule, *out = (struct archive_status){0}, false;
}
struct wal_tail *node_archive_read_log(struct node *n, struct wal_cursor from, u64 until, str parts)
{
    return (void)n, (void)from, (void)until, (void)parts, NULL;
}
void node_archive_drop_read(struct wal_tail *t) { (void)t; }
err node_archive_open_image(struct node *n, u64 id, u64 part, u64 index) { return (void)n, (void)id, (void)part, (void)index, ERR_NOT_FOUND; }
err node_archive_read_image(struct node *n, u64 id, u64 part, struct buf *out) { return (void)n, (void)id, (void)part, (void)out, ERR_NOT_FOUND; }
void node_backup_begin(struct node *n) { (void)n; }
void node_backup_drain(struct node *n, nanos how_long, backup_each_fn each, void *context)
{
    fixture_of(n)->held_for = how_long;
    each(context, &(struct backup_group){.group = 2, .is_drained = true});
    each(context, &(struct backup_group){.group = 3});
}
void node_backup_hold(struct node *n, u64 id, nanos how_long, bool is_undrained, backup_each_fn each, void *context)
{
    (void)is_undrained;
    struct backup_group g = {.group = 2, .hlc = 1000 + id, .state = 1};

    fixture_of(n)->held_for = how_long;
    each(context, &g);
}
void node_backup_cut(struct node *n, u64 id, u64 stamp, backup_each_fn each, void *context)
{
    struct backup_group g = {.group = 2, .stamp = stamp, .index = id, .state = 2};

    (void)n, each(context, &g);
}
void node_backup_state(struct node *n, backup_each_fn each, void *context)
{
    (void)n, (void)each, (void)context;
}
void node_backup_skip_damaged(struct node *n, u64 group, u64 stamp) { (void)n, (void)group, (void)stamp; }
void node_backup_keep(struct node *n, u64 stamp) { (void)n, (void)stamp; }
void node_backup_end(struct node *n) { (void)n; }
bool node_is_stopping(const struct node *n) { return (void)n, false; }
const struct restore_model *restore_model_of(const struct core_keyspace *k) { return (void)k, NULL; }
bool restore_batch_start(struct restore_batch *b) { return (void)b, true; }
u32 restore_batch_status(const struct restore_batch *b, struct buf *answer) { return (void)b, (void)answer, 200; }
void restore_batch_done(struct restore_batch *b) { (void)b; }
err node_backup_scripts(struct node *n, u64 group, u64 stamp, struct buf *cursor, size_t bytes,
                        struct buf *out, u32 *rows, bool *last)
{
    return node_backup_rows(n, group, stamp, cursor, bytes, out, rows, last);
}
/* Three blocks of `rows_bytes`; a stamp of 13 breaks off in the second. */
err node_backup_rows(struct node *n, u64 group, u64 stamp, struct buf *cursor, size_t bytes,
                     struct buf *out, u32 *rows, bool *last)
{
    (void)bytes;
    if (group != 2 || (stamp == 13 && cursor->len == 1)) return ERR_STALE;
    buf_append_u8(cursor, 'x');
    for (size_t i = 0; i < fixture_of(n)->rows_bytes; i++) buf_append_u8(out, 'r');
    *rows = 1;
    *last = cursor->len == 3;
    return OK;
}
struct latencies *node_latencies(const struct node *n) { return &fixture_of(n)->latencies; }
struct traces *node_traces(const struct node *n) { return &fixture_of(n)->traces; }
const char *node_failure(const struct node *n) { return fixture_of(n)->failure; }
void node_metrics(struct node *n, struct buf *out)
{
    (void)n, buf_append_text(out, "quorate_up 1\n");
}

static inline struct far_end *end_of(struct env *env, const struct stream *s)
{
    struct fixture *f = CONTAINER_OF(env, struct fixture, env);

    for (u32 i = 0; i < f->end_count; i++)
        if (f->ends[i].stream == s) return &f->ends[i];
    panic("no such connection");
}

static inline nanos fake_mono(struct env *env)
{
    return CONTAINER_OF(env, struct fixture, env)->self.now;
}

static inline err fake_listen(struct env *env, const char *host, u16 port, struct listener *l)
{
    (void)env, (void)host;
    l->port = port;
    return port == 1 ? ERR_ADDRESS_IN_USE : OK;
}

static inline void fake_unlisten(struct env *env, struct listener *l) { (void)env, (void)l; }
static inline void fake_refuse(struct env *env, void *pending, const char *text)
{
    (void)env, (void)text, ((struct far_end *)pending)->refused = true;
}
static inline void fake_accept(struct env *env, void *pending, struct stream *s)
{
    (void)env, ((struct far_end *)pending)->stream = s;
}

static inline void fake_dial_within(struct env *env, u16 port, struct stream *whose,
                                    const char *delegation, struct stream *s)
{
    struct fixture *f = CONTAINER_OF(env, struct fixture, env);
    (void)delegation;
    assert(whose && port == f->self.config.redis_port);
    f->ends[f->end_count++].stream = s;
}

static inline struct env_proof fake_proof(struct env *env, struct stream *s)
{
    (void)s;
    return (struct env_proof){.user = CONTAINER_OF(env, struct fixture, env)->certificate};
}

static inline void fake_flush(struct env *env, struct stream *s)
{
    struct far_end *e = end_of(env, s);

    if (e->reads_nothing) return;
    buf_append_str(&e->got, buf_str(&s->out));
    buf_clear(&s->out);
}

static inline void fake_close(struct env *env, struct stream *s, bool flush_first)
{
    struct far_end *e = end_of(env, s);

    assert(!e->asked_to_close);
    e->asked_to_close = true;
    e->flushed_first = flush_first;
}

static inline u64 fake_random(struct env *env)
{
    (void)env;
    return 7;
}

static inline u64 fake_wall_us(struct env *env)
{
    (void)env;
    return 1700000000u * (u64)1000000;
}

static inline void fake_job_submit(struct env *env, struct env_job *job)
{
    CONTAINER_OF(env, struct fixture, env)->job = job;
}

static inline err fake_job_submit_bulk(struct env *env, struct env_job *job)
{
    fake_job_submit(env, job);
    return OK;
}

/* The one that was submitted, if any. */
static inline void fixture_run_job(struct fixture *f)
{
    struct env_job *job = f->job;

    f->job = NULL;
    if (!job) return;
    job->run(job);
    f->self.now += NANOS_MS;
    job->done(job);
}

static inline struct fixture *fixture_open(void)
{
    static const struct env_ops ops = {.mono = fake_mono,
                                       .random = fake_random,
                                       .wall_us = fake_wall_us,
                                       .job_submit = fake_job_submit,
                                       .job_submit_bulk = fake_job_submit_bulk,
                                       .listen = fake_listen,
                                       .unlisten = fake_unlisten,
                                       .accept = fake_accept,
                                       .refuse = fake_refuse,
                                       .flush = fake_flush,
                                       .peer_proof = fake_proof,
                                       .dial_within = fake_dial_within,
                                       .close = fake_close};
    struct fixture *f = mem_zalloc(sizeof *f);
    char problem[256];

    f->env.ops = &ops;
    f->self.env = &f->env;
    f->self.now = 100 * NANOS_SEC;
    f->sample.self = &f->self;
    f->self.config.admin_port = 8379;
    f->self.config.self = 1;
    snprintf(f->self.config.host, sizeof f->self.config.host, "127.0.0.1");
    f->view = (struct node_view){.self = 1, .leader = 1, .serving = true};
    f->access = access_new(&f->self, NULL);
    f->door = admin_door_new((struct node *)(void *)f, NODE_DOORS);
    err e = admin_door_open(f->door, problem, sizeof problem);
    assert(e == OK);
    return f;
}

static inline void fixture_free(struct fixture *f)
{
    admin_door_free(f->door);
    access_free(f->access);
    latencies_done(&f->latencies);
    sample_done(&f->sample);
    for (u32 i = 0; i < f->end_count; i++) buf_done(&f->ends[i].got);
    mem_free(f);
}

static inline struct far_end *fixture_connect(struct fixture *f)
{
    struct far_end *e = &f->ends[f->end_count++];
    struct env_event ev = {.kind = ENV_ACCEPTED, .pending = e};

    assert(f->end_count <= ENDS_MAX);
    admin_door_on_event(f->door, &ev);
    return e;
}

static inline void fixture_event(struct fixture *f, struct far_end *e, enum env_event_kind kind)
{
    struct env_event ev = {.kind = kind, .stream = e->stream};

    admin_door_on_event(f->door, &ev);
    if (kind == ENV_CLOSED) e->stream = NULL;
    admin_door_flush(f->door);
}

static inline void fixture_turn(struct fixture *f)
{
    struct env_job *job = f->job;

    if (job && job->owner == f->door) {
        f->job = NULL;
        job->run(job);
        job->done(job);
    }
    admin_door_turn(f->door);
    admin_door_flush(f->door);
}

static inline void fixture_send(struct fixture *f, struct far_end *e, const char *text)
{
    buf_append_text(&e->stream->in, text);
    fixture_event(f, e, ENV_RECEIVED);
}
