/* See recover_cmd.h. */
#include "cli/recover/recover_cmd.h"

#include "cli/common/master_key.h"
#include "cli/common/put_file.h"
#include "cli/common/read_file.h"
#include "cli/recover/plan_print.h"
#include "cli/common/store_copy.h"
#include "cli/start/node_settings.h"
#include "cli/start/recorded_sizes.h"
#include "runtime/env/env_real.h"
#include "server/recovery/recovery.h"
#include "wire/remedy/remedy.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#define PROGRESS_EVERY (5 * NANOS_SEC)

struct recover_flags {
    const char *dir, *config, *master_key_file, *master_key_command, *value_max, *wal_segment;
    bool empty_lost, use_damaged, accept_loss;
};

struct session {
    struct verb_call *call;
    struct settings settings;
    struct master_key master;
    const char *dir;
    struct recovery recovery;
    struct buf request;
    struct recovery_plan plan;
    nanos progress_at;
};

/* ---- The node's directory ---- */

static void show_progress(void *session, const char *step, u32 done, u32 all)
{
    struct session *s = session;

    if (env_real_mono() < s->progress_at + PROGRESS_EVERY) return;
    s->progress_at = env_real_mono();
    (void)fprintf(stderr, "%s: %u of %u\n", step, done, all);
}

/* The node may not have noticed all damage. The next open reports what this pass finds. */
static bool finds_damage(struct session *s, struct kvs *kvs)
{
    bool is_damaged = false;

    for (u64 after = 0; !kvs->ops->loss(kvs);) {
        struct kvs_scrubbed file = {0};
        if (kvs->ops->scrub(kvs, after, &file) == ERR_CORRUPT) {
            is_damaged = true;
            str_free(&file.range.lower);
            str_free(&file.range.upper);
        }
        if (!file.number) break;
        after = file.number;
        show_progress(s, "verifying the store's files", (u32)after, (u32)file.highest);
    }
    return is_damaged;
}

static err open_store_in(struct session *s, const char *folder, const struct keys *keys,
                         struct kvs **out, char *problem, size_t size)
{
    const struct kvs_rocks_options options = {
        .block_cache_bytes = 32 * MIB, .threads = 1, .keys = keys};
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "%s%s/store", s->dir, folder);
    err e = kvs_rocks_open(path, &options, out, problem, size);
    if (e || !finds_damage(s, *out)) return e;
    (*out)->ops->close(*out);
    *out = NULL;
    return kvs_rocks_open(path, &options, out, problem, size);
}

static err open_store(void *session, const struct keys *keys, struct kvs **out, char *problem,
                      size_t size)
{
    return open_store_in(session, "", keys, out, problem, size);
}

static err open_store_copy(void *session, const struct keys *keys, struct kvs **out, char *problem,
                           size_t size)
{
    err e = store_copy_make(((struct session *)session)->dir);

    if (e)
        (void)snprintf(problem, size, "cannot copy the store to " STORE_COPY_DIR ": %s",
                       err_text(e));
    return e ? e : open_store_in(session, "/" STORE_COPY_DIR, keys, out, problem, size);
}

/* As `quorate start` reads them, so the file and the environment count too. */
static bool read_settings(struct session *s)
{
    const struct recover_flags *f = s->call->flags;
    const char *const given[][2] = {{"--dir", f->dir},
                                    {"--config", f->config},
                                    {"--master-key-file", f->master_key_file},
                                    {"--master-key-command", f->master_key_command},
                                    {"--value-max", f->value_max},
                                    {"--wal-segment", f->wal_segment}};
    char *argv[2 * ARRAY_LEN(given) + 2] = {(char[]){"start"}};
    struct problem *problem = &s->recovery.problem;
    int argc = 1;

    for (size_t i = 0; i < ARRAY_LEN(given); i++)
        for (size_t word = 0; word < 2 && given[i][1]; word++)
            argv[argc++] = (char *)given[i][word];
    return settings_read(&s->settings, FOR_START, argc, argv, problem->text,
                         sizeof problem->text) == SETTINGS_READ &&
           node_config_from(&s->settings, &s->recovery.self.config, problem->text,
                            sizeof problem->text);
}

/* Files that another user writes would be unreadable for the node. */
static bool check_owner(struct session *s)
{
    char path[PATH_MAX];
    struct stat identity;

    (void)snprintf(path, sizeof path, "%s/identity", s->dir);
    if (stat(path, &identity))
        return problem_set(&s->recovery.problem, "%s: %s; name a node's directory with --dir", path,
                           strerror(errno));
    return identity.st_uid == geteuid() ||
           problem_set(&s->recovery.problem, "run the command as the owner of %s, user %u", path,
                       identity.st_uid);
}

/* With another --value-max, the replay would refuse acknowledged writes, or apply refused writes. */
static bool use_recorded_sizes(struct session *s)
{
    const struct recover_flags *f = s->call->flags;
    struct recovery *r = &s->recovery;
    bool is_given = settings_is_set(&s->settings, SET_VALUE_MAX);
    size_t given = r->self.config.value_bytes_max;

    if (!recorded_sizes_read(r->self.env, &r->self.config))
        return is_given || f->config ||
               problem_set(&r->problem,
                           "the directory does not record the node's --value-max: give the node's "
                           "--config or --value-max, which is %zuMB by default",
                           (size_t)(given / MIB));
    return !is_given || given == r->self.config.value_bytes_max ||
           problem_set(&r->problem,
                       "the node last ran with --value-max %zu: give that value, or delete the "
                       "file `" RECORDED_SIZES_FILE "` if the cluster had another value",
                       r->self.config.value_bytes_max);
}

static bool open_directory(struct session *s)
{
    struct recovery *r = &s->recovery;
    struct node_config *config = &r->self.config;

    s->dir = settings_text(&s->settings, SET_DIR) ? settings_text(&s->settings, SET_DIR)
                                                  : "quorate-data";
    s->master.file = settings_text(&s->settings, SET_MASTER_KEY_FILE);
    s->master.command = settings_text(&s->settings, SET_MASTER_KEY_COMMAND);
    if (s->master.file || s->master.command) {
        keep_memory_off_disk();
        config->read_master = master_key_read;
    }
    config->master_context = &s->master;
    config->open_kvs = open_store;
    r->open_kvs_copy = open_store_copy;
    r->on_progress = show_progress;
    r->context = config->open_kvs_context = s;
    s->progress_at = env_real_mono();
    struct env_real_options options = {.dir = s->dir, .disk = "thread", .buffered = true};
    if (!check_owner(s) ||
        env_real_new(&options, &r->self.env, r->problem.text, sizeof r->problem.text))
        return false;
    (void)signal(SIGINT, SIG_DFL); /* no event loop runs, and each step survives a crash */
    (void)signal(SIGTERM, SIG_DFL);
    return recovery_open(r) && use_recorded_sizes(s);
}

static int run_in_directory(struct verb_call *call, bool (*run)(struct session *s))
{
    const struct recover_flags *f = call->flags;
    struct session *s = mem_zalloc(sizeof *s);

    s->call = call;
    s->recovery.options = (u8)((f->empty_lost ? RECOVERY_EMPTY_LOST : 0) |
                               (f->use_damaged ? RECOVERY_USE_DAMAGED : 0));
    int status = !read_settings(s) ? 2 : open_directory(s) && run(s) ? 0 : 1;
    if (status) call_fail(call, "INVALID", "%s", s->recovery.problem.text);
    recovery_plan_done(&s->plan);
    recovery_done(&s->recovery);
    env_real_free(s->recovery.self.env);
    settings_done(&s->settings);
    buf_done(&s->request);
    mem_free(s);
    return status;
}

/* ---- Reports ---- */

static bool survey(struct session *s, struct buf *file)
{
    if (s->recovery.interrupted.len)
        return problem_set(&s->recovery.problem, REMEDY_RECOVERY_UNFINISHED);
    bool is_done = recovery_survey(&s->recovery, file);

    store_copy_remove(s->dir);
    return is_done;
}

static bool write_private(const char *path, str bytes)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    if (fd < 0) return false;
    bool is_written = write_whole(fd, bytes);
    return !close(fd) && is_written;
}

static bool write_report(struct session *s)
{
    const char *path = s->call->words[0];

    if (!survey(s, &s->request)) return false;
    if (!write_private(path, buf_str(&s->request)))
        return problem_set(&s->recovery.problem, "cannot write %s: %s", path, strerror(errno));
    if (s->call->json)
        printf("{\"node\":%u}\n", s->recovery.self.identity.node);
    else
        printf("wrote the report of node %u; copy %s to all survivors\n",
               s->recovery.self.identity.node, path);
    return true;
}

/* Without files, this node is the only survivor. */
static bool make_request(struct session *s)
{
    bool is_read = true;

    buf_append_u8(&s->request, s->recovery.options);
    for (u32 i = 0; i < u64_max(s->call->word_count, 1) && is_read; i++) {
        struct buf file = {0};
        if (!s->call->word_count)
            is_read = survey(s, &file);
        else if (!read_file(s->call->words[i], RECOVERY_FILE_BYTES_MAX - s->request.len, &file))
            is_read = problem_set(&s->recovery.problem, "cannot read %s: %s", s->call->words[i],
                                  strerror(errno));
        buf_append_u32(&s->request, (u32)file.len);
        buf_append_str(&s->request, buf_str(&file));
        buf_done(&file);
    }
    return is_read;
}

/* ---- Verbs ---- */

static bool make_plan(struct session *s)
{
    struct recovery *r = &s->recovery;

    buf_append_str(&s->request, buf_str(&r->interrupted));
    if (s->request.len)
        (void)fprintf(stderr,
                      "an interrupted recovery has fixed the reports and options of this plan\n");
    if (!s->request.len && !make_request(s)) return false;
    if (!recovery_plan_make(buf_str(&s->request), &r->master_keys, &s->plan, &r->problem) ||
        !recovery_check(r, &s->plan))
        return false;
    if (!s->call->json) recovery_print(&s->plan);
    return true;
}

static bool show_plan(struct session *s)
{
    if (!make_plan(s)) return false;
    if (s->call->json)
        recovery_print_json(&s->plan, false);
    else
        printf("\nNothing was changed. Make sure that the removed nodes are shut down. Then run\n"
               "quorate recover apply --accept-loss with the same arguments, on each survivor.\n");
    return true;
}

/* Survivors with different options would be on different timelines, and might each delete the
 * replica that the other has chosen. */
static bool check_options(struct session *s)
{
    for (u32 i = 0; s->plan.report_count > 1 && i < s->plan.report_count; i++)
        if (s->plan.reports[i].options != s->plan.options)
            return problem_set(
                &s->recovery.problem,
                "the report of node %u has other options: give the same --empty-lost and "
                "--use-damaged to each quorate recover report and apply",
                s->plan.reports[i].node);
    return true;
}

static bool apply_plan(struct session *s)
{
    if (!make_plan(s) || !check_options(s)) return false;
    if (!call_confirm(s->call, "Are the removed nodes shut down, and do you accept these losses?"))
        return problem_set(&s->recovery.problem, "nothing was changed");
    if (!recovery_apply(&s->recovery, &s->plan, buf_str(&s->request))) return false;
    if (s->call->json)
        recovery_print_json(&s->plan, true);
    else
        printf("\nNode %u is on timeline %u-%08x. %s, and add nodes with --join.\n",
               s->recovery.self.identity.node, s->plan.timeline.number, s->plan.timeline.id,
               s->plan.report_count > 1 ? "When all survivors are on this timeline, start them"
                                        : "Start the node");
    return true;
}

static int report_run(struct verb_call *call) { return run_in_directory(call, write_report); }

static int plan_run(struct verb_call *call) { return run_in_directory(call, show_plan); }

static int apply_run(struct verb_call *call)
{
    if (((const struct recover_flags *)call->flags)->accept_loss)
        return run_in_directory(call, apply_plan);
    call_fail(call, "INVALID",
              "acknowledged writes may be lost: read quorate recover plan, and add --accept-loss");
    return 2;
}

/* clang-format off */
#define NODE_FLAGS \
    FLAG_TEXT("--dir", "DIR", struct recover_flags, dir, "the directory of the stopped node"), \
    FLAG_TEXT("--config", "FILE", struct recover_flags, config, "the node's configuration file"), \
    FLAG_TEXT("--master-key-file", "FILE", struct recover_flags, master_key_file, "as for quorate start"), \
    FLAG_TEXT("--master-key-command", "COMMAND", struct recover_flags, master_key_command, "as for quorate start"), \
    FLAG_TEXT("--wal-segment", "SIZE", struct recover_flags, wal_segment, "as for quorate start"), \
    FLAG_TEXT("--value-max", "SIZE", struct recover_flags, value_max, "as for quorate start")
#define PLAN_FLAGS \
    FLAG_SWITCH("--empty-lost", struct recover_flags, empty_lost, "partitions that no survivor has continue empty"), \
    FLAG_SWITCH("--use-damaged", struct recover_flags, use_damaged, "prefer a newer replica with lost rows to an older intact replica")
/* clang-format on */

static const struct flag_table plan_flags = FLAG_TABLE(struct recover_flags, NODE_FLAGS,
                                                       PLAN_FLAGS);
static const struct flag_table apply_flags = FLAG_TABLE(
    struct recover_flags, NODE_FLAGS, PLAN_FLAGS, FLAG_YES,
    FLAG_SWITCH("--accept-loss", struct recover_flags, accept_loss,
                "confirm that the other nodes are shut down, and accept the plan's losses"));

static const struct verb verbs[] = {
    {"report", "FILE",
     "describe this survivor's replicas in a file, if there are several survivors", 1, 1,
     VERB_TELLS, report_run, &plan_flags},
    {"plan", "[FILE...]",
     "show each partition's source and what may be lost; the files are the reports of all "
     "survivors",
     0, VERB_WORDS_MAX, VERB_TELLS, plan_run, &plan_flags},
    {"apply", "[FILE...]",
     "rewrite this survivor's directory by the plan, and remove all lost nodes", 0, VERB_WORDS_MAX,
     VERB_TELLS, apply_run, &apply_flags},
};

const struct noun recover_noun = {
    "recover",
    "Continue a cluster that has lost a majority for ever, from the directories of its stopped "
    "survivors.",
    verbs, ARRAY_LEN(verbs),
    "  quorate recover plan --dir /var/lib/quorate\n"
    "  quorate recover apply --dir /var/lib/quorate --accept-loss\n"
    "  quorate recover report node1.report --config /etc/quorate.yaml\n"
    "  quorate recover apply node1.report node4.report --config /etc/quorate.yaml --accept-loss\n"};
