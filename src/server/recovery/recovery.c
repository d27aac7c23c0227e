/* See recovery.h. The file `identity` records how far recovery_apply is:
 *
 *   recovering, old timeline   the store is being changed, and the old log is still needed
 *   recovering, new timeline   the checkpoints have everything; the other files are being replaced
 *   new timeline               the node may start */
#include "server/recovery/recovery.h"

#include "replica/part/offline.h"
#include "server/cluster/saved_map.h"
#include "server/recovery/offline_node.h"
#include "server/self/address.h"
#include "server/self/directory.h"
#include "storage/chunks/quarantine.h"
#include "storage/segments/file.h"

#include <stdio.h>

#define REQUEST_FILE "recovery"
#define BOOT_GAP     65536 /* a newer survivor may have sessions of later boots of this node */

bool recovery_open(struct recovery *r)
{
    struct node_config *c = &r->self.config;
    char *text = r->problem.text;

    err e = identity_open_stopped(r->self.env, c, text, sizeof r->problem.text, &r->self.identity);
    if (!e && r->self.identity.is_recovering)
        e = env_file_read(r->self.env, REQUEST_FILE, RECOVERY_FILE_BYTES_MAX, &r->interrupted);
    if (e) return problem_set(&r->problem, "cannot read the directory: %s", err_text(e));
    if (!directory_has(r->self.env, "replicas"))
        return problem_set(&r->problem,
                           "the directory has no file `replicas`: leave this node out");
    return !c->read_master ||
           c->read_master(c->master_context, &r->master_keys, text, sizeof r->problem.text);
}

void recovery_done(struct recovery *r)
{
    disk_keys_done(&r->self.identity.disk_keys);
    cipher_forget(&r->master_keys, sizeof r->master_keys);
    buf_done(&r->interrupted);
}

bool recovery_check(struct recovery *r, const struct recovery_plan *plan)
{
    const struct identity *id = &r->self.identity;
    const struct recovery_report *own = plan_report_of(plan, id->node);

    if (!own || !mem_equal(&own->incarnation, id->incarnation, sizeof id->incarnation))
        return problem_set(
            &r->problem,
            "no report is of this directory, node %u: name the reports of all survivors", id->node);
    return timeline_equal(id->timeline, plan->timeline) || own->boot == id->boot ||
           problem_set(&r->problem, "node %u has changed since its report: make new reports",
                       id->node);
}

static err remove_file(struct env *env, const char *path)
{
    err e = env->ops->file_unlink(env, path);

    return e && e != ERR_NOT_FOUND ? e : env->ops->dir_sync(env, "");
}

/* ---- The log ---- */

/* The files of such a log are kept. */
static bool has_unapplied_entries(const struct recovery_report *own)
{
    for (u32 i = 0; i < own->replica_count; i++)
        if (own->replicas[i].skipped_entries) return true;
    return own->has_damaged_log || own->unusable.len;
}

static err remove_log(struct env *env, u32 quarantine)
{
    struct buf names = {0};
    char from[300], to[300];

    err e = env->ops->dir_make(env, "wal");
    if (!e) e = env->ops->dir_make(env, "wal/r0");
    if (!e) e = env->ops->dir_list(env, "wal/r0", &names);
    for (size_t at = 0; !e && at < names.len;) {
        const char *name = (const char *)buf_bytes(&names) + at;
        at += strlen(name) + 1;
        (void)snprintf(from, sizeof from, "wal/r0/%s", name);
        (void)snprintf(to, sizeof to, "wal/quarantine-%u-%s", quarantine, name);
        e = quarantine && !directory_has(env, to) ? env->ops->file_rename(env, from, to)
                                                  : env->ops->file_unlink(env, from);
    }
    buf_done(&names);
    if (!e) e = env->ops->dir_sync(env, "wal");
    if (!e) e = env->ops->dir_sync(env, "wal/r0");
    return e ? e : remove_file(env, "witness");
}

/* The new witness also forgets the peers' boots, which would mark a snapshot as an older copy. */
static err begin_log(struct recovery *r, const struct recovery_plan *plan)
{
    struct offline_node o;
    bool is_found;

    offline_init(&o, r, false);
    struct wal_config config = host_log_config(o.host);
    err e = replicas_open(r->self.env, &o.host->replicas, &is_found);
    if (!e) e = wal_open(r->self.env, &config, NULL, NULL, NULL, &o.host->wal);
    for (u32 i = 0; i < o.host->replicas.count && !e; i++) {
        const struct replica_row *row = &o.host->replicas.rows[i];
        if (!row->deleting)
            part_offline_stage_start(o.host->wal, row->part, row->replica, plan->term);
    }
    if (!e) e = offline_flush(&o, o.host->wal);
    offline_done(&o);
    return e;
}

/* ---- The other files ---- */

static err write_members(struct env *env, const struct recovery_plan *plan)
{
    struct node_member members[NODE_MEMBERS_MAX];

    for (u32 i = 0; i < plan->report_count; i++) {
        const struct core_node *n = core_node(plan->map, plan->reports[i].node);
        members[i].id = n->id;
        if (!address_parse(core_str(&n->peer), members[i].host, &members[i].peer_port))
            return ERR_MALFORMED;
    }
    return identity_write_members(env, members, plan->report_count);
}

/* The node would delete such a fragment, although the fragment may be the last of its chunk. */
static bool is_unknown_fragment(const void *context, const struct chunk_dir *dir,
                                const struct chunk_id *id)
{
    const struct recovery_plan *plan = context;
    const struct core_part *group = core_part(plan->map, dir->group);

    if (!core_keyspace(plan->map, id->bucket)) return !plan_is_dropped(plan, id->bucket);
    return !group || !core_replica_node(group, dir->replica);
}

/* The node would delete files that no index lists, although no other replica may have their records. */
static err quarantine_segments(struct env *env, const struct recovery_plan *plan, u32 node)
{
    struct buf names = {0};
    struct segment_name file;
    char from[SEGMENT_PATH_BYTES], to[300];

    err e = env->ops->dir_list(env, SEGMENTS_DIR, &names);
    for (size_t at = 0; !e && at < names.len;) {
        const char *name = (const char *)buf_bytes(&names) + at;
        at += strlen(name) + 1;
        if (!segment_name_parse(name, &file) || !plan_lacks_topic_index(plan, node, file.part))
            continue;
        segment_path(file, from);
        (void)snprintf(to, sizeof to, SEGMENTS_DIR "/quarantine-%u-%s", plan->timeline.number,
                       name);
        e = env->ops->file_rename(env, from, to);
    }
    buf_done(&names);
    if (!e) e = env->ops->dir_sync(env, SEGMENTS_DIR);
    return e == ERR_NOT_FOUND ? OK : e;
}

static err replace_files(struct recovery *r, const struct recovery_plan *plan)
{
    struct env *env = r->self.env;
    const struct recovery_report *own = plan_report_of(plan, r->self.identity.node);

    err e = remove_log(env, has_unapplied_entries(own) ? plan->timeline.number : 0);
    if (!e) e = begin_log(r, plan);
    if (!e) e = chunk_quarantine(env, is_unknown_fragment, plan);
    if (!e) e = quarantine_segments(env, plan, own->node);
    if (!e) e = saved_map_write(&r->self, plan->map);
    if (!e) e = write_members(env, plan);
    if (!e) e = identity_skip_boots(env, own->boot + BOOT_GAP);
    if (!e) e = remove_file(env, ACCEPT_LOSS); /* the next start would accept another loss */
    return e ? e : remove_file(env, TIMELINE_FENCE_FILE);
}

/* ---- The steps ---- */

static err change_store(struct recovery *r, const struct recovery_plan *plan)
{
    struct offline_node o;

    offline_init(&o, r, false);
    err e = offline_replay(&o);
    if (!e) e = offline_reconfigure(&o, plan);
    offline_done(&o);
    return e;
}

static err record_step(struct recovery *r, struct timeline timeline, bool is_recovering)
{
    r->self.identity.timeline = timeline;
    r->self.identity.is_recovering = is_recovering;
    return identity_write(r->self.env, &r->self.identity);
}

bool recovery_finish(struct recovery *r, const struct recovery_plan *plan)
{
    err e = replace_files(r, plan);

    if (!e) e = record_step(r, plan->timeline, false);
    return !e || problem_set(&r->problem, "cannot write the directory: %s", err_text(e));
}

bool recovery_apply(struct recovery *r, const struct recovery_plan *plan, str request)
{
    const struct identity *id = &r->self.identity;
    err e = OK;

    if (!recovery_check(r, plan)) return false;
    if (!timeline_equal(id->timeline, plan->timeline)) {
        e = env_file_replace_private(r->self.env, REQUEST_FILE, request);
        if (!e) e = record_step(r, id->timeline, true);
        if (!e) e = change_store(r, plan);
        if (!e) e = record_step(r, plan->timeline, true);
    }
    if (!e && id->is_recovering) e = replace_files(r, plan);
    if (!e) e = record_step(r, plan->timeline, false);
    if (!e) e = remove_file(r->self.env, REQUEST_FILE);
    return !e || problem_set(&r->problem, "cannot write the directory: %s", err_text(e));
}
