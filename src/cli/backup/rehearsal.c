#include "cli/backup/rehearsal.h"

#include "cli/backup/backup_compare.h"
#include "cli/backup/backup_cut.h"
#include "cli/backup/flags.h"
#include "cli/backup/scratch_node.h"
#include "cli/common/progress.h"

/* The scratch node stores a copy. */
static bool obeys_residency(struct verb_call *call, const struct backup_side *s)
{
    const struct backup_cut here = {.datacentre = backup_flags(call)->datacentre};
    const struct json *j = &s->manifest;

    for (u32 all = json_get(j, s->root, "keyspaces"), k = 0; (k = json_each(j, all, k));)
        if (backup_is_confined(&here, j, k))
            return !call_fail(call, "REFUSED",
                              "keyspace %.*s has a residency in %.*s: rehearse there, and say so "
                              "with --datacentre NAME",
                              STR_ARG(json_get_str(j, k, "name")),
                              STR_ARG(json_get_str(j, k, "datacentres")));
    return true;
}

static bool restore_part(struct verb_call *call, struct scratch_node *node, const char *part)
{
    const struct backup_flags *f = backup_flags(call);
    const char *const passed[][2] = {{"--master-key-file", f->master_key_file},
                                     {"--master-key-command", f->master_key_command},
                                     {"--keys", f->keys_file},
                                     {"--endpoint", f->endpoint},
                                     {"--only", part}};
    const char *words[16] = {"restore", call->words[0], "--one-node", "--accept-risk"};
    u32 count = 4;

    for (size_t i = 0; i < ARRAY_LEN(passed); i++) {
        if (!passed[i][1]) continue;
        words[count++] = passed[i][0];
        words[count++] = passed[i][1];
    }
    return scratch_node_run(node, words);
}

/* Topics inherit from the settings, which the restore of a selection would leave out. The users
 * come last, so that none of them can write before the restore. */
static bool restore(struct verb_call *call, struct scratch_node *node, const struct backup_side *s)
{
    u32 users = json_get(&s->manifest, s->root, "users");

    return (!json_get(&s->manifest, s->root, "settings") || restore_part(call, node, "settings")) &&
           restore_part(call, node, NULL) &&
           (!users || !json_count(&s->manifest, users) || restore_part(call, node, "users"));
}

static bool read_manifest(struct backup_side *s, struct problem *problem)
{
    return backup_manifest_read(s->dir, &s->manifest, &s->root, problem->text,
                                sizeof problem->text);
}

static bool read_back(const struct verb_call *call, struct scratch_node *node,
                      struct backup_comparison *c)
{
    char dir[BACKUP_DIR_MAX], file[BACKUP_DIR_MAX];
    struct backup_flags flags = {.master_key_command = SCRATCH_KEY_COMMAND};
    struct verb_call own = {.noun = call->noun, .verb = call->verb, .flags = &flags};
    struct backup_keys keys = {0};

    (void)snprintf(dir, sizeof dir, "%s/backup", node->dir);
    (void)snprintf(file, sizeof file, "%s/keys", node->dir);
    const char *const words[] = {
        "backup", dir, "--keys", file, "--master-key-command", SCRATCH_KEY_COMMAND, NULL};
    c->restored = (struct backup_side){.dir = dir, .keys = &keys};
    c->own_user = str_of(node->user);
    bool ok = scratch_node_run(node, words) && backup_keys_open(&keys, &own) &&
              backup_keys_find(&keys, &own, file) && read_manifest(&c->restored, &node->problem);
    if (ok) backup_compare(c);
    json_done(&c->restored.manifest);
    backup_keys_done(&keys);
    c->restored = (struct backup_side){0};
    return ok || problem_set(&node->problem, "the backup of the scratch node is unreadable");
}

bool backup_rehearse(struct verb_call *call, const struct backup_keys *keys,
                     const struct json *manifest, u32 root, struct backup_totals *totals)
{
    struct backup_comparison c = {.original = {call->words[0], keys, *manifest, root},
                                  .bytes = totals->bytes};
    struct scratch_node node = {0};

    if (totals->locked || (keys->cipher && !backup_flags(call)->keys_file))
        return !call_fail(
            call, "WRONGKEY",
            "the rehearsal of an encrypted backup needs its master key and --keys FILE");
    progress_hold_signals();
    bool ok = obeys_residency(call, &c.original) &&
              scratch_node_start(&node, totals->value_bytes_max) &&
              restore(call, &node, &c.original) && read_back(call, &node, &c);
    if (c.differences)
        (void)problem_set(&node.problem, "the restored data differs from %s", call->words[0]);
    scratch_node_done(&node);
    totals->compared = c.equal;
    if (progress_is_stopped()) return !call_fail(call, "FAILED", "stopped");
    if (problem_is_set(&node.problem)) return !call_fail(call, "FAILED", "%s", node.problem.text);
    return ok;
}
