/* The node: the turn that does all its work. See node.h. */
#include "replica/part/status.h"
#include "runtime/env/run_queue.h"
#include "server/cluster/saved_map.h"
#include "server/host/alone.h"
#include "server/node/degraded_scan.h"
#include "server/node/disk_monitor.h"
#include "server/node/node_state.h"
#include "server/node/reaper.h"
#include "server/node/series.h"
#include "server/node/windows.h"
#include "server/peers/status.h"
#include "server/self/guard.h"
#include "wire/peer/map.h"
#include "wire/remedy/remedy.h"

#include <stdio.h>

#define EVENTS_PER_TURN 4096
#define NEWS_EVERY      (20 * NANOS_MS) /* of the map: others follow it, or wait until all do */
#define LOAD_EVERY      (1 * NANOS_SEC)
#define STOP_WAIT       (3 * NANOS_SEC)
#define STOP_LOOK_EVERY NANOS_MS

static void take_disk(struct node *n, const struct env_event *ev)
{
    err e = wal_on_disk_done(n->host.wal, ev->op, n->self.now);
    if (e) self_fail(&n->self, REMEDY_LOG_WRITE_FAILED, e);
}

/* The log and the replicas set no `done`: their errors stop the node, and a replica may have moved to
 * another event loop. */
static void take_job(struct node *n, struct env_job *job)
{
    if (job->done) {
        job->done(job);
    } else if (wal_owns_job(n->host.wal, job)) {
        err e = wal_on_job_done(n->host.wal, job, n->self.now);
        if (e) self_fail(&n->self, "the log cannot prepare its next file", e);
    } else {
        err e = parts_on_job(n->host.parts, job);
        if (e) self_fail(&n->self, "writing the state store failed", e);
    }
}

static void take_stream(struct node *n, const struct env_event *ev, u32 kind)
{
    switch (kind) {
    case NODE_PEER_DIALLED:
    case NODE_PEER_ACCEPTED: peers_on_event(n->peers, ev); break;
    case NODE_JOIN:
        if (n->joiner) joiner_on_event(n->joiner, ev);
        break;
    default:
        assert(kind >= NODE_DOORS && kind - NODE_DOORS < n->door_count);
        n->doors[kind - NODE_DOORS].ops->on_event(n->doors[kind - NODE_DOORS].door, ev);
    }
}

static void take(struct node *n, const struct env_event *ev)
{
    switch (ev->kind) {
    case ENV_DISK_DONE: take_disk(n, ev); break;
    case ENV_JOB_DONE: take_job(n, ev->job); break;
    case ENV_STOP:
        if (!n->stop_asked_at) n->stop_asked_at = n->self.now;
        break;
    case ENV_DATAGRAMS: gossip_on_event(n->gossip); break;
    case ENV_ACCEPTED: take_stream(n, ev, ev->listener->kind); break;
    default: take_stream(n, ev, ev->stream->kind); break;
    }
}

static bool take_events(struct node *n)
{
    struct env_event ev;

    for (u32 i = 0; i < EVENTS_PER_TURN; i++) {
        if (n->self.failure.is_set || n->self.begins_again || !env_next_event(n->self.env, &ev))
            return false;
        take(n, &ev);
    }
    return true;
}

/* A node inherits anonymous access from a release only while some client could be relying on it. */
static bool should_close(struct node *n)
{
    const struct core *map = map_newest(node_map(n));
    struct node_local local = {0};

    if (map && core_cluster(map)->settings[CORE_ANONYMOUS_LOCAL]) return true;
    if (!access_is_open(n->access)) return !access_has_anonymous_user(n->access);
    if (guard_serves_anonymous(&n->self)) return false;
    node_local(n, &local);
    return !local.is_refilling; /* or the map may be from before the first user */
}

static void warn_if_exposed(struct node *n)
{
    bool was_exposed = n->is_exposed;

    n->is_exposed = access_is_exposed(n->access);
    if (n->is_exposed && !was_exposed)
        env_log(n->self.env, LOG_WARN,
                "other machines are served without a password; to end that, %s",
                access_how_to_close(n->access));
}

/* A release sends no mark. It serves other hosts anonymously whenever there are users. */
static u64 marks_of_peers(const struct node *n)
{
    node_id ids[NODE_MEMBERS_MAX];
    u32 count = peers_connected(n->peers, QUORATE_LEVEL_MIN, ids);
    u64 marks = 0;

    for (u32 i = 0; i < count; i++) {
        marks |= peers_marks(n->peers, ids[i]);
        if (peers_level(n->peers, ids[i]) < 3) marks |= STATUS_INHERITS;
    }
    return marks;
}

static void warn_if_unproven(struct node *n)
{
    bool has_warned = n->unproven_remedy.len != 0;

    buf_clear(&n->unproven_remedy);
    peers_say_unproven(n->peers, &n->unproven_remedy);
    if (n->unproven_remedy.len && !has_warned)
        env_log(n->self.env, LOG_WARN, "any host can connect as a member, without proof: %.*s",
                STR_ARG(buf_str(&n->unproven_remedy)));
}

/* Where clients need credentials, nodes have to prove who they are as well. */
static void keep_guard(struct node *n)
{
    const struct self *self = &n->self;

    guard_follow_peers(&n->self, marks_of_peers(n));
    warn_if_unproven(n);
    if (access_is_awaited(n->access)) return;
    guard_note(&n->self, !access_is_open(n->access), self->is_closed || should_close(n));
    warn_if_exposed(n);
    bool admitted_any_node = self->serves_others && !guard_serves_anonymous(self);
    if (!(self->had_users || admitted_any_node) || self->secrets.newest.generation ||
        node_on_level(n) < 2 || !map_leads_core(&n->map))
        return;
    if (peers_roll_secret(n->peers)) env_log(n->self.env, LOG_WARN, "the nodes have no secret yet");
}

/* Thousandths of a processor that the node's loop takes. */
static u16 load_now(struct node *n)
{
    u64 busy = n->self.env->ops->busy_us ? n->self.env->ops->busy_us(n->self.env) : 0;
    nanos time = n->self.now - n->load.since;

    if (time < LOAD_EVERY) return n->load.thousandths;
    n->load.thousandths = (u16)u64_min((busy - n->load.busy_us) * 1000 * 1000 / time, 1000);
    n->load.busy_us = busy;
    n->load.since = n->self.now;
    return n->load.thousandths;
}

static void tell_status(struct node *n)
{
    struct part *p;
    struct status s = {.leader = partition_leader(n->main),
                       .pid = n->self.config.pid,
                       .redis_port = n->self.config.redis_port,
                       .blank = host_is_blank(&n->host),
                       .mileage = wal_mileage(n->host.wal),
                       .marks = (self_is_full(&n->self) ? STATUS_DISK_FULL : 0u) |
                                (host_has_slow_disk(&n->host) ? STATUS_DISK_SLOW : 0u) |
                                (host_clock_is_wrong(&n->host) ? STATUS_CLOCK_WRONG : 0u) |
                                (self_refuses_chunks(&n->self) ? STATUS_REFUSES_CHUNKS : 0u) |
                                guard_marks(&n->self)};

    u64 epoch = n->cluster ? map_epoch(&n->map) : 0;
    u64 connects = peers_stats(n->peers)->connects;
    if (UNLIKELY(epoch != n->told_epoch) && saved_map_lacks_fence(n->cluster))
        s.marks |= STATUS_FENCE_UNSAVED;
    if (epoch != n->told_epoch || connects != n->told_connects)
        n->next_status_at = u64_min(n->next_status_at, n->told_at + NEWS_EVERY);
    if (n->self.now < n->next_status_at) return;
    node_keep_lives(n);
    peers_agree(n->peers, node_on_level(n) >= 2);
    keep_guard(n);
    s.marks |= windows_turn(n);
    if (scrub_reports_damage(n, marks_of_peers(n))) s.marks |= STATUS_DAMAGED;
    n->told_at = n->self.now;
    if (!(s.marks & STATUS_FENCE_UNSAVED)) n->told_epoch = epoch; /* else the save is news too */
    n->told_connects = connects;
    parts_hold(n->host.parts, n->main);
    if ((p = n->main->part)) {
        s.role = (u32)raft_role(part_raft(p));
        s.term = raft_term(part_raft(p));
        s.commit = raft_commit(part_raft(p));
        s.applied = part_applied(p);
    }
    peers_send_status(n->peers, &s, epoch);
    n->next_status_at = peers_status_due(n->peers);
    degraded_scan_turn(n);
    gossip_say(n->gossip, load_now(n), epoch);
    disk_monitor_step(n);
    node_sample_series(n); /* here, so that other iterations pay nothing for it */
}

static void found(struct node *n, struct partition *h)
{
    if (h->founded || !part_is_damaged(h->part)) return;
    h->founded = true;
    part_on_founding(h->part);
    parts_touch(n->host.parts, h);
}

/* Blank replicas may vote once every member has said that it is blank as well; those of the core and of the default
 * keyspace in one step, so that no crash leaves one founded and the other not. */
static void watch_founding(struct node *n)
{
    if (!host_is_blank(&n->host) || !peers_all_blank(n->peers)) return;
    found(n, n->main);
    if (n->cluster) found(n, parts_find(n->host.parts, PART_CORE));
}

/* Hand over what this node leads. */
static void resign_all(struct node *n)
{
    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        struct partition *h = parts_at(n->host.parts, i);
        if (!h->part || !raft_is_leader(part_raft(h->part))) continue;
        part_resign(h->part);
        parts_touch(n->host.parts, h);
    }
}

/* What holds old files of the log back is checkpointed, however little happens to it. */
static void watch_log(struct node *n)
{
    if (n->self.now < n->next_log_look ||
        wal_bytes_live(n->host.wal) <= 16 * n->self.config.wal_segment_bytes)
        return;
    n->next_log_look = n->self.now + 100 * NANOS_MS;
    n->log_looks++;
    parts_touch_all(n->host.parts);
}

static bool parts_are_stopping(struct node *n)
{
    bool stopped = true;

    for (u32 i = 0; i < parts_count(n->host.parts); i++)
        if (parts_at(n->host.parts, i)->part)
            stopped &= part_stopping(parts_at(n->host.parts, i)->part);
    if (n->self.now < n->next_stop_look) return stopped; /* a turn of one may wake another */
    n->next_stop_look = n->self.now + STOP_LOOK_EVERY;
    parts_touch_all(n->host.parts);
    return stopped;
}

static void say_unclean_stop(struct node *n)
{
    u32 count = 0;

    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        struct part *p = parts_at(n->host.parts, i)->part;
        count += p && raft_is_volatile(part_raft(p));
    }
    env_log(n->self.env, LOG_WARN,
            "node stops before all data is on disk: the next start replays its log%s",
            count ? ", and replicas with durability=memory must be resynced" : "");
}

static void watch_stop(struct node *n)
{
    if (!n->stop_asked_at || n->stopped) return;
    if (!n->resigned) resign_all(n);
    if (!n->resigned) gossip_leave(n->gossip);
    if (!n->resigned) self_event(&n->self, LOG_INFO, "node stops node=%u", n->self.config.self);
    n->resigned = true;
    bool idle = true;
    for (u32 i = 0; i < n->door_count; i++)
        if (n->doors[i].ops->stopping) idle &= n->doors[i].ops->stopping(n->doors[i].door);
    bool late = n->self.now >= n->stop_asked_at + STOP_WAIT;
    if (!idle && !late) return;
    n->stopped = parts_are_stopping(n);
    if (n->stopped || n->self.now < n->stop_asked_at + 2 * STOP_WAIT) return;
    say_unclean_stop(n);
    n->stopped = true;
}

static void set_wake(struct node *n)
{
    nanos at = peers_deadline(n->peers);

    at = u64_min(at, support_deadline(n->host.support));
    at = u64_min(at, gossip_deadline(n->gossip));
    at = u64_min(at, event_spread_deadline(n->event_spread));
    if (n->duties) at = u64_min(at, duties_deadline(n->duties));
    at = u64_min(at, admission_deadline(&n->admission));
    for (u32 i = 0; i < n->door_count; i++)
        if (n->doors[i].ops->deadline)
            at = u64_min(at, n->doors[i].ops->deadline(n->doors[i].door));
    at = u64_min(at, n->next_status_at);
    at = u64_min(at, purge_deadline(n));
    at = u64_min(at, tasks_deadline(n->reaper));
    at = u64_min(at, txns_deadline(n->txns));
    at = u64_min(at, objects_deadline(n->objects));
    if (n->cluster) at = u64_min(at, cluster_deadline(n->cluster));
    if (n->stop_asked_at) at = u64_min(at, n->self.now + 20 * NANOS_MS);
    parts_spread(n->host.parts, n->self.now); /* the last that looks at replicas */
    at = u64_min(at, u64_min(parts_deadline(n->host.parts), wal_deadline(n->host.wal)));
    env_wake_at(n->self.env, at);
}

/* The turn of a node that is no member yet: ask, and become one. */
static bool join_turn(struct node *n)
{
    char problem[sizeof n->self.failure.text] = "";
    const struct join_outcome *o = joiner_outcome(n->joiner);

    joiner_turn(n->joiner, n->self.now);
    env_wake_at(n->self.env, joiner_deadline(n->joiner));
    if (n->stop_asked_at) n->stopped = true;
    if (o->refusal[0]) {
        n->self.failure.is_set = true;
        snprintf(n->self.failure.text, sizeof n->self.failure.text, "%s", o->refusal);
    }
    if (!o->done) return false;
    err e = OK;
    if (o->secrets.newest.generation) {
        n->self.secrets = o->secrets;
        e = secrets_save(n->self.env, &o->secrets);
    }
    if (!e) e = identity_settle(n->self.env, &n->self.config, o, &n->self.identity);
    n->self.identity.has_joined = true;
    if (!e) e = node_boot_member(n, problem, sizeof problem);
    if (e) {
        self_fail(&n->self, problem[0] ? problem : "cannot become a member", e);
        return false;
    }
    self_event(&n->self, LOG_INFO, "joined as node %u", o->node);
    joiner_free(n->joiner); /* its connection was closed before its reply counted */
    n->joiner = NULL;
    node_tell_start(n);
    return true;
}

static void watch_accepted_loss(struct node *n)
{
    if (LIKELY(!n->keeps_accept_loss) || !alone_has_logged_loss(&n->host)) return;
    n->keeps_accept_loss = false;
    err e = host_forget_accepted(&n->host);
    if (e) self_fail(&n->self, "cannot remove the file `accept-loss`", e);
}

/* Acknowledgements, votes, PING and PONG leave, and the log writes what followers have received,
 * before any owner runs. A lone owner saves the system calls, and waits only for its own work. */
static void control_first(struct node *n)
{
    if (n->self.failure.is_set || n->self.begins_again) return;
    parts_control(n->host.parts, n->self.now);
    peers_flush(n->peers);
    wal_flush(n->host.wal, n->self.now);
}

bool node_turn(struct node *n)
{
    bool more;

    if (n->self.failure.is_set || n->stopped || n->self.begins_again) return false;
    n->self.now = env_mono(n->self.env);
    run_queue_begin_iteration(n->self.env, n->self.now);
    if (!n->joiner) parts_gather(n->host.parts, n->self.now);
    more = take_events(n);
    if (n->joiner) return join_turn(n);
    support_turn(n->host.support, n->self.now);
    peers_turn(n->peers);
    gossip_turn(n->gossip);
    event_spread_turn(n->event_spread);
    walltime_turn(n->host.walltime, n->self.now);
    if (owners_contend(n->self.env, n->self.now)) control_first(n);
    more |= admission_turn(&n->admission);
    for (u32 i = 0; i < n->door_count; i++)
        if (n->doors[i].ops->turn) more |= n->doors[i].ops->turn(n->doors[i].door);
    watch_founding(n);
    space_turn(n);
    more |= node_memory_turn(n);
    encryption_turn(n);
    purge_turn(n);
    node_archive_turn(n);
    tasks_turn(n->reaper);
    watch_log(n);
    watch_accepted_loss(n);
    if (n->duties) duties_turn(n->duties);
    if (n->cluster) cluster_turn(n->cluster, n->self.now);
    if (UNLIKELY(n->self.users_may_be_old) && cluster_knows_users(n->cluster)) {
        n->self.users_may_be_old = false;
        more = true; /* requests wait for it */
    }
    txns_turn(n->txns);
    objects_turn(n->objects);
    if (n->self.failure.is_set || n->self.begins_again) return false;
    err e = parts_turn(n->host.parts, n->self.now, &more);
    if (e) {
        self_fail(&n->self, "the partition cannot continue", e);
        return false;
    }
    objects_follow_map(n->objects);
    more |= objects_turn(n->objects); /* with the answers of this iteration */
    tell_status(n);
    peers_flush(n->peers); /* the followers' writes take longest */
    wal_flush(n->host.wal, n->self.now);
    host_watch_disk(&n->host);
    peers_flush(n->peers);
    for (u32 i = 0; i < n->door_count; i++)
        if (n->doors[i].ops->flush) n->doors[i].ops->flush(n->doors[i].door);
    watch_stop(n);
    set_wake(n);
    return more && !n->stopped;
}
