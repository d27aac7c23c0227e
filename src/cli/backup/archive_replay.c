/* See archive_replay.h. The work runs in a child process, which logs in to the scratch node while the
 * parent keeps the operator's login. */
#include "cli/backup/archive_replay.h"

#include "base/hex.h"
#include "cli/backup/backup_cmd.h"
#include "cli/backup/flags.h"
#include "cli/backup/s3_client.h"
#include "cli/backup/subject_keys.h"
#include "cli/common/progress.h"
#include "cli/start/node_settings.h"
#include "model/core/definitions.h"
#include "model/core/hidden.h"
#include "model/core/rewrite.h"
#include "server/recovery/replay.h"
#include "model/core/regions.h"
#include "cli/backup/backup_verify.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { POLL_MS = 20 };

struct session {
    struct archive_replay *out;
    struct verb_call *call;
    const struct archive_choice *choice;
    const struct core_node *node; /* whose place the scratch node takes */
    struct backup_keys own;       /* only the scratch node's master key */
    struct core_uuid cluster;     /* of the scratch node */
    char dir[BACKUP_DIR_MAX], peer[32], value_max[24];
    struct problem problem;
};

/* ---- The scratch node's map ---- */

/* The scratch node stores a copy, so it stands in for a node of the operator's datacentre. */
static bool choose_node(struct session *s)
{
    const struct archive_choice *c = s->choice;
    const char *datacentre = backup_flags(s->call)->datacentre;
    u32 count;
    const struct core_node *const *nodes = core_nodes(c->map, &count);

    s->node = nodes[0];
    for (u32 i = 0; i < count && datacentre; i++)
        if (str_equal(core_datacentre(nodes[i]), str_of(datacentre))) s->node = nodes[i];
    for (const struct chosen_keyspace *k = c->keyspaces; k < c->keyspaces + c->keyspace_count;
         k++) {
        struct core_text label = core_keyspace_label(k->row);
        if (k->row->settings[CORE_RESIDENCY] &&
            !core_datacentres_are_within(str_of(datacentre ? datacentre : ""),
                                         k->row->texts[CORE_DATACENTRES]))
            return problem_set_code(&s->problem, "REFUSED",
                                    "keyspace %.*s has a residency in %.*s: run the restore there, "
                                    "and say so with --datacentre NAME",
                                    STR_ARG(core_str(&label)),
                                    STR_ARG(k->row->texts[CORE_DATACENTRES]));
    }
    return true;
}

static bool is_kept(const struct archive_choice *c, u32 keyspace)
{
    const struct core_keyspace *row = core_keyspace(c->map, keyspace);

    return keyspace == CORE_KEYSPACE || archive_choice_keyspace(c, keyspace) ||
           (row && row->part_count && row->parts[0]->is_chunk_group);
}

bool scratch_map_edit(void *scratch_map, const struct core_object *o, struct buf *row)
{
    const struct scratch_map *s = scratch_map;
    const struct core *map = s->choice->map;

    if (o->kind == CORE_CLUSTER) {
        struct core_cluster cluster = *core_cluster(map);
        cluster.uuid = s->cluster;
        cluster.settings[CORE_PAUSED] = 1;
        core_cluster_encode(&cluster, row);
    } else if (o->kind == CORE_NODE) {
        struct core_node node = *core_node(map, (u32)o->id);
        node.peer.len = (u8)strlen(s->peer);
        mem_copy(node.peer.bytes, s->peer, node.peer.len);
        node.listeners = listeners_fixed(STR(""), str_of(s->admin));
        core_node_encode(&node, row);
    }
    if (o->kind == CORE_KS) return is_kept(s->choice, (u32)o->id);
    if (o->kind == CORE_PART) return is_kept(s->choice, core_part(map, o->id)->keyspace);
    if (o->kind == CORE_DEFINITION) return is_kept(s->choice, core_definition_keyspace(o->id));
    return o->kind != CORE_USER;
}

/* The real backup key goes into the backup, so the restored keyspace inherits that key. */
static void edit_keyspace(const struct session *s, u32 id, struct buf *row)
{
    const struct chosen_keyspace *chosen = archive_choice_keyspace(s->choice, id);
    struct core_keyspace k = *core_keyspace(s->choice->map, id);
    const struct backup_key *key = chosen ? backup_keys_of_archive_key(s->choice->keys, chosen->key)
                                          : NULL;

    if (chosen) k.lineage = core_keyspace_lineage(s->choice->map, &k);
    k.key.len = key ? WRAPPED_KEY_BYTES : 0;
    if (key) key_wrap(s->own.cipher, s->own.masters.at[0], key->secret, (u8 *)k.key.bytes);
    core_keyspace_encode(&k, row);
}

static bool edit_map(void *session, const struct core_object *o, struct buf *row)
{
    const struct session *s = session;

    if (o->kind == CORE_KS) edit_keyspace(s, (u32)o->id, row);
    return scratch_map_edit(
        &(struct scratch_map){s->choice, s->cluster, s->peer, s->out->node.address}, o, row);
}

static bool set_user(struct core *map, str name, str rules)
{
    struct buf command = {0}, reply = {0};

    core_command_encode(&(struct core_command){.op = CORE_USER_SET, .name = name, .key = rules},
                        &command);
    bool ok = !core_apply(map, buf_str(&command), &reply) && core_user_named(map, false, name);
    buf_done(&command);
    buf_done(&reply);
    return ok;
}

/* NULL: the result is no valid map. */
static struct core *scratch_map(struct session *s)
{
    struct core *map = core_new(NULL);
    struct buf page = {0}, rules = {0};

    core_rewrite_page(s->choice->map, edit_map, s, &page);
    scratch_node_admin_rules(&s->out->node, &rules);
    bool ok = !core_copy_take(map, buf_str(&page)) && !core_copy_done(map) &&
              set_user(map, str_of(s->out->node.user), buf_str(&rules)) &&
              set_user(map, STR("default"), STR("off"));
    buf_done(&page);
    buf_done(&rules);
    if (ok) return map;
    core_free(map);
    (void)problem_set(&s->problem, "the archived cluster map cannot be used");
    return NULL;
}

/* ---- The replay ---- */

static err open_store(void *session, const struct keys *keys, struct kvs **out, char *problem,
                      size_t size)
{
    char path[BACKUP_PATH_MAX];

    (void)snprintf(path, sizeof path, "%s/store", ((struct session *)session)->dir);
    return kvs_rocks_open(
        path,
        &(struct kvs_rocks_options){.block_cache_bytes = 64 * MIB, .threads = 2, .keys = keys}, out,
        problem, size);
}

static bool read_own_master(void *session, struct master_keys *out, char *problem, size_t size)
{
    (void)problem, (void)size;
    *out = ((struct session *)session)->own.masters;
    return true;
}

static bool replay_into_directory(struct session *s, const struct core *map)
{
    char *argv[] = {(char[]){"start"}, (char[]){"--value-max"}, s->value_max,
                    (char[]){"--wal-segment"}, (char[]){SCRATCH_WAL_SEGMENT}};
    struct env_real_options options = {.dir = s->dir, .disk = "thread", .buffered = true};
    struct recovery *r = mem_zalloc(sizeof *r);
    struct node_config *config = &r->self.config;
    struct problem *problem = &r->problem;
    struct settings settings = {0};
    struct replay *replay = NULL;

    bool ok = settings_read(&settings, FOR_START, s->choice->value_bytes_max > 16 * MIB ? 5 : 3,
                            argv, problem->text, sizeof problem->text) == SETTINGS_READ &&
              node_config_from(&settings, config, problem->text, sizeof problem->text) &&
              !env_real_new(&options, &r->self.env, problem->text, sizeof problem->text);
    config->read_master = read_own_master;
    config->open_kvs = open_store;
    config->master_context = config->open_kvs_context = s;
    ok = ok && (replay = replay_new(r, map, s->node->id)) &&
         archive_feed(s->choice, replay, &s->problem) && replay_finish(replay);
    if (!ok) (void)problem_set(&s->problem, "the replay has failed: %s", problem->text);
    replay_free(replay);
    recovery_done(r);
    env_real_free(r->self.env);
    settings_done(&settings);
    mem_free(r);
    return ok;
}

/* ---- The backup ---- */

/* The newest first, each followed by a NUL. */
static void list_blob_dirs(const struct archive_choice *c, struct buf *out)
{
    char dir[BACKUP_DIR_MAX];

    for (u32 i = c->index.generation_count; i-- > 0;) {
        archive_dir_of(&c->index, c->index.generations[i].first_log, dir);
        if (c->index.generations[i].first_log <= c->last_log) buf_append(out, dir, strlen(dir) + 1);
    }
}

static int back_up(struct session *s)
{
    const struct archive_choice *c = s->choice;
    bool is_encrypted = key_name_is_set(c->keyspaces[0].key); /* of `default` */
    struct backup_flags flags = {.datacentre = backup_flags(s->call)->datacentre,
                                 .skip_damaged = true};
    struct verb_call call = {s->call->noun,
                             s->call->verb,
                             .accept_risk = true,
                             .flags = &flags,
                             .words = {s->out->backup_dir},
                             .word_count = 1};
    struct buf blob_dirs = {0};

    if (is_encrypted) flags.master_key_command = SCRATCH_KEY_COMMAND;
    if (is_encrypted) flags.keys_file = s->out->keys_file;
    if (!c->index.selects_default)
        flags.selection.exclude = (struct backup_patterns){{STR("default")}, 1};
    list_blob_dirs(c, &blob_dirs);
    (void)place_parse(s->out->node.address, &call.place);
    int status = backup_take_replayed(
        &call, &(struct backup_replayed){c->map, s->out->stamp, buf_str(&blob_dirs)});
    buf_done(&blob_dirs);
    json_done(&call.answer);
    return status == BACKUP_EXIT_PARTIAL ? 0 : status;
}

static void use_scratch_key(const struct scratch_node *node, struct backup_keys *out)
{
    *out = (struct backup_keys){.masters.count = 1, .cipher = cipher_new()};
    bool is_hex = hex_read(str_of(node->key), out->masters.at[0], CIPHER_KEY_BYTES);
    assert(is_hex);
}

static int run_child(struct session *s)
{
    struct scratch_node *node = &s->out->node;
    char rack[CORE_TEXT_BYTES_MAX + 1];

    s3_client_forget_connection();
    use_scratch_key(node, &s->own);
    cipher_random(&s->cluster, sizeof s->cluster);
    (void)snprintf(s->dir, sizeof s->dir, "%s/node", node->dir);
    (void)snprintf(s->peer, sizeof s->peer, "127.0.0.1:%u", node->port + 1);
    (void)snprintf(s->value_max, sizeof s->value_max, "%lu",
                   s->choice->value_bytes_max ? s->choice->value_bytes_max : 16 * MIB);
    struct core *map = choose_node(s) && !mkdir(s->dir, 0700) ? scratch_map(s) : NULL;
    if (!map || !replay_into_directory(s, map))
        return call_fail(s->call, s->problem.code[0] ? s->problem.code : "FAILED",
                         "%s; nothing was written", s->problem.text);
    (void)snprintf(rack, sizeof rack, "%.*s", STR_ARG(core_str(&s->node->rack)));
    if (scratch_node_resume(node, s->value_max, rack)) return back_up(s);
    scratch_node_print_log(node);
    return call_fail(s->call, "FAILED", "%s; nothing was written", node->problem.text);
}

bool archive_replay_run(struct archive_replay *r, struct verb_call *call,
                        const struct archive_choice *choice)
{
    int status = -1;

    if (!scratch_node_prepare(&r->node, "replay"))
        return !call_fail(call, "FAILED", "%s", r->node.problem.text);
    r->stamp = hlc_from_us(choice->early_us);
    (void)snprintf(r->backup_dir, sizeof r->backup_dir, "%s/backup", r->node.dir);
    (void)snprintf(r->keys_file, sizeof r->keys_file, "%s/keys", r->node.dir);
    (void)fflush(NULL);
    pid_t parent = getpid(), child = fork();
    if (!child) {
        if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent) _exit(1);
        status = run_child(&(struct session){r, call, .choice = choice});
        scratch_node_stop(&r->node);
        (void)fflush(NULL);
        _exit(status);
    }
    for (; child > 0 && !waitpid(child, &status, WNOHANG); tool_sleep_ms(NULL, POLL_MS))
        if (progress_is_stopped()) kill(child, SIGKILL);
    if (!WIFEXITED(status))
        call_fail(call, "FAILED", "the replay was stopped; nothing was written");
    return !status;
}

bool archive_replay_keys(const struct archive_replay *r, struct verb_call *call,
                         const struct backup_keys *real, struct backup_keys *out)
{
    *out = (struct backup_keys){0};
    if (access(r->keys_file, F_OK) != 0) return true;
    use_scratch_key(&r->node, out);
    if (!backup_keys_find(out, call, r->keys_file)) return false;
    out->masters = real->masters;
    out->data_stamp = r->stamp;
    subject_keys_add_erasures(out, real);
    return true;
}

void archive_replay_done(struct archive_replay *r) { scratch_node_done(&r->node); }
