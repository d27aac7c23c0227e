/* See restore_at.h. The keyspaces with a Raft log come from a replay of the archive, and the others
 * from the schedule's preceding backup. Both are verified before the cluster is touched. */
#include "cli/backup/restore_at.h"

#include "base/units.h"
#include "cli/backup/archive_replay.h"
#include "cli/backup/flags.h"
#include "cli/backup/keyspace_calls.h"
#include "cli/backup/point_time.h"
#include "cli/backup/repository.h"
#include "runtime/env/env_real.h"
#include "cli/backup/backup_verify.h"

struct source {
    struct verb_call call; /* names only this source's keyspaces */
    struct backup_flags flags;
    struct restore restore;
    bool is_used;
};

struct point_restore {
    struct verb_call *call;
    str labels[VERB_WORDS_MAX];
    struct backup_keys keys;
    struct archive_choice choice;
    struct archive_replay replay;
    struct source replayed, backed_up;
    char shown[BACKUP_PATH_MAX], preceding[BACKUP_DIR_MAX];
    bool is_partial;
};

static bool fail(struct point_restore *p)
{
    const struct problem *problem = &p->choice.problem;

    return !call_fail(p->call, problem->code[0] ? problem->code : "FAILED", "%s", problem->text);
}

static bool open_archive(struct point_restore *p)
{
    for (u32 i = 1; i < p->call->word_count; i++) p->labels[i - 1] = str_of(p->call->words[i]);
    p->choice = (struct archive_choice){&p->keys, p->labels,
                                        .label_count = p->call->word_count - 1};
    return archive_choice_open(&p->choice, p->call->words[0]) || fail(p);
}

int restore_list_points(struct verb_call *call)
{
    struct point_restore *p = mem_zalloc(sizeof *p);

    p->call = call;
    bool ok = open_archive(p);
    if (ok) archive_choice_print_list(&p->choice, call->json);
    archive_choice_done(&p->choice);
    mem_free(p);
    return !ok;
}

static bool is_listed(const struct buf *labels, str label)
{
    for (str rest = buf_str(labels); rest.len;)
        if (str_equal(str_cut(&rest, 0), label)) return true;
    return false;
}

static void init_source(struct point_restore *p, struct source *s, bool is_leaderless)
{
    *s = (struct source){*p->call, .flags = *backup_flags(p->call)};
    s->call.flags = &s->flags;
    s->call.answer = (struct json){0};
    s->call.word_count = 1;
    for (u32 i = 1; i < p->call->word_count; i++)
        if (is_listed(&p->choice.leaderless, str_of(p->call->words[i])) == is_leaderless)
            s->call.words[s->call.word_count++] = p->call->words[i];
    s->is_used = s->call.word_count > 1 || p->call->word_count == 1;
    s->restore = (struct restore){.call = &s->call, .users.call = &s->call};
}

static bool prepare_replayed(struct point_restore *p)
{
    struct restore *r = &p->replayed.restore;

    init_source(p, &p->replayed, false);
    if (!p->replayed.is_used) return true;
    (void)snprintf(p->shown, sizeof p->shown, "%s --at '%s'", p->call->words[0],
                   point_time_print(p->choice.time_us).at);
    r->dir = p->replay.backup_dir;
    r->shown = p->shown;
    return archive_replay_run(&p->replay, p->call, &p->choice) &&
           archive_replay_keys(&p->replay, p->call, &p->keys, &r->secrets) && restore_verify(r);
}

/* Returns how many of the leaderless keyspaces the backup has. */
static u32 report_leaderless(struct point_restore *p, const struct restore *r)
{
    u64 backup_us = r->root ? json_get_u64(&r->manifest, r->root, "unix-us") : 0;
    u32 count = 0;

    for (str rest = buf_str(&p->choice.leaderless); rest.len;) {
        str label = str_cut(&rest, 0);
        bool is_there = r->root && keyspace_item(&r->manifest, r->root, label);
        count += is_there;
        p->is_partial |= !is_there;
        if (is_there)
            (void)fprintf(stderr,
                          "%.*s is leaderless, so it comes from the backup of %s, %s earlier\n",
                          STR_ARG(label), point_time_print(backup_us).at,
                          units_ms((p->choice.time_us - backup_us) / 1000).at);
        else
            (void)fprintf(
                stderr, "%.*s is not restored: it is leaderless, and not in the preceding backup\n",
                STR_ARG(label));
    }
    return count;
}

static bool prepare_backed_up(struct point_restore *p)
{
    struct source *s = &p->backed_up;
    struct restore *r = &s->restore;

    init_source(p, s, true);
    s->is_used &= p->choice.leaderless.len && !restore_wants_only(r, "users") &&
                  !restore_wants_only(r, "settings");
    if (!s->is_used) return true;
    s->flags.only = "keyspaces";
    r->dir = r->shown = p->preceding;
    r->only_labels = buf_str(&p->choice.leaderless);
    if (repository_find_preceding(p->choice.index.dir, p->choice.time_us, p->preceding) &&
        !(backup_keys_open(&r->secrets, &s->call) &&
          backup_keys_find(&r->secrets, &s->call, s->flags.keys_file) && restore_verify(r)))
        return false;
    s->is_used = report_leaderless(p, r);
    return !p->is_partial || p->call->word_count == 1 ||
           !call_fail(p->call, "FAILED", "a named keyspace is missing; nothing was written");
}

static bool choose_point(struct point_restore *p, u64 time_us)
{
    const struct archive_choice *c = &p->choice;

    p->keys.archive = core_str(&c->index.schedule);
    if (!backup_keys_find(&p->keys, p->call, backup_flags(p->call)->keys_file)) return false;
    if (!archive_choose(&p->choice, time_us)) return fail(p);
    (void)fprintf(p->call->json ? stderr : stdout, "the recovery point is %s\n",
                  point_time_print(c->time_us).at);
    (void)fflush(stdout);
    for (str rest = buf_str(&c->absent); rest.len;)
        (void)fprintf(stderr,
                      "%s is not restored: the schedule leaves it out, or its key is missing\n",
                      (const char *)str_cut(&rest, 0).at);
    return true;
}

/* The second source is restored under the login that the first one may have created. */
static bool restore_sources(struct point_restore *p)
{
    struct restore *first = &p->replayed.restore, *second = &p->backed_up.restore;

    bool ok = (!p->replayed.is_used || restore_parts(first)) &&
              (!p->backed_up.is_used || restore_parts(second));
    ok = restore_users_end(&first->users) && ok && !first->is_unfenced && !second->is_unfenced;
    if (!ok) return false;
    if (p->replayed.is_used) first->counts.keys += p->call->json ? second->counts.keys : 0;
    if (p->replayed.is_used) restore_print_result(first);
    if (p->backed_up.is_used && (!p->call->json || !p->replayed.is_used))
        restore_print_result(second);
    return true;
}

int restore_at(struct verb_call *call)
{
    struct problem problem = {0};
    u64 time_us;

    if (!point_time_parse(str_of(backup_flags(call)->at), env_real_wall_us(), &time_us, &problem)) {
        call_fail(call, "USAGE", "--at: %s", problem.text);
        return 2;
    }
    struct point_restore *p = mem_zalloc(sizeof *p);
    p->call = call;
    int status = backup_keys_open(&p->keys, call) ? 1 : 2;
    if (status == 1 && open_archive(p) && choose_point(p, time_us) && prepare_backed_up(p) &&
        prepare_replayed(p) && restore_sources(p))
        status = p->is_partial || p->replayed.restore.totals.missing ? BACKUP_EXIT_PARTIAL : 0;
    struct source *sources[] = {&p->replayed, &p->backed_up};
    for (size_t i = 0; i < ARRAY_LEN(sources); i++) {
        restore_done(&sources[i]->restore);
        json_done(&sources[i]->call.answer);
    }
    archive_replay_done(&p->replay);
    archive_choice_done(&p->choice);
    backup_keys_done(&p->keys);
    mem_free(p);
    return status;
}
