/* Creates or checks the keyspace that a restore loads, and applies the settings around the load. */
#include "base/percent.h"
#include "cli/backup/backup_cut.h"
#include "cli/backup/flags.h"
#include "cli/backup/keyspace_calls.h"
#include "cli/backup/restore_internal.h"
#include "cli/backup/restore_settings.h"
#include "replica/machine/cache.h"

/* A set of settings is a bit mask. The text settings follow the numeric settings. */
#define SETTING(s) ((u64)1 << (s))
#define TEXT(s)    SETTING(CORE_KEYSPACE_SETTINGS + (s))
enum { SETTING_COUNT = CORE_KEYSPACE_SETTINGS + CORE_TEXT_SETTINGS };
_Static_assert(SETTING_COUNT <= 64, "a set has a bit for each setting");

/* The settings that an existing keyspace keeps. */
#define SHAPE                                                                                      \
    (SETTING(CORE_REPLICAS) | SETTING(CORE_PARTITIONS) | SETTING(CORE_CONSISTENCY) |               \
     SETTING(CORE_LEADER) | SETTING(CORE_F) | SETTING(CORE_MODEL) | SETTING(CORE_CODE) |           \
     SETTING(CORE_SUBJECTS) | SETTING(CORE_CONTRACTS))
#define REGIONS (TEXT(CORE_DATACENTRES) | TEXT(CORE_LEADERS) | TEXT(CORE_OBSERVERS))
/* The settings that precede the load. The remaining settings may refuse, evict or announce keys. */
#define EARLY                                                                                      \
    (SETTING(CORE_LEVEL) | SETTING(CORE_DURABILITY) | SETTING(CORE_RESIDENCY) |                    \
     SETTING(CORE_READ) | SETTING(CORE_WRITE) | SETTING(CORE_CONFLICT))

struct rows {
    struct core_keyspace wanted;
    struct core_keyspace present; /* borrows from the call's answer; the defaults if it is absent */
};

/* The call's answer lists the keyspace, if it exists. */
static bool read_rows(const struct restore *r, const struct restore_task *t, struct rows *out)
{
    u32 there = keyspace_item(&r->call->answer, 0, t->into.name);

    *out = (struct rows){0};
    core_keyspace_settings_default(out->present.settings);
    if (there && !keyspace_row_read(&r->call->answer, there, &out->present))
        return restore_fail(r, "keyspace %.*s has settings of a newer program",
                            STR_ARG(t->into.name));
    return restore_row_of(r, t->source.k, &out->wanted);
}

/* A restore removes no text setting, and no protection. */
static u64 differences(const struct rows *rows)
{
    const struct core_keyspace *wanted = &rows->wanted;
    u64 set = 0;

    for (u32 s = 0; s < CORE_KEYSPACE_SETTINGS; s++) {
        if ((s == CORE_RESIDENCY || s == CORE_SUBJECTS) && !wanted->settings[s]) continue;
        if (wanted->settings[s] != rows->present.settings[s]) set |= SETTING(s);
    }
    for (u32 s = 0; s < CORE_TEXT_SETTINGS; s++)
        if (wanted->texts[s].len && !str_equal(wanted->texts[s], rows->present.texts[s]))
            set |= TEXT(s);
    return set;
}

/* With the separator '&' as a request's body, and with ' ' as `quorate ks set` takes settings. */
static void put_settings(const struct core_keyspace *row, u64 set, char separator, struct buf *out)
{
    struct buf printed = {0};

    for (u32 s = 0; s < SETTING_COUNT; s++) {
        if (!(set & SETTING(s))) continue;
        bool is_text = s >= CORE_KEYSPACE_SETTINGS;
        buf_clear(&printed);
        if (!is_text) core_keyspace_setting_print(s, row->settings[s], &printed);
        str value = is_text ? row->texts[s - CORE_KEYSPACE_SETTINGS] : buf_str(&printed);
        if (out->len) buf_append_u8(out, (u8)separator);
        buf_printf(out, "%s=",
                   is_text ? core_text_setting_name(s - CORE_KEYSPACE_SETTINGS)
                           : core_keyspace_setting_name(s));
        if (separator == '&')
            percent_append(out, value, "-_.");
        else
            buf_append_str(out, value);
    }
    buf_done(&printed);
}

/* An etcd client creates its keyspace on first use, so the name may be taken by now. That is no
 * failure: t->is_new then stays false. */
static bool create(struct restore *r, struct restore_task *t)
{
    struct buf body = {0};
    struct rows rows;

    if (!read_rows(r, t, &rows) || !restore_skip_ids(&t->into, &t->source)) return false;
    buf_append_text(&body, rows.wanted.accepted_risk ? "accept-risk=1&name=" : "name=");
    percent_append(&body, t->into.name, "-_.");
    put_settings(&rows.wanted,
                 SETTING(CORE_REPLICAS) | (differences(&rows) & (SHAPE | REGIONS | EARLY)), '&',
                 &body);
    r->call->handled_error = "EXISTS";
    t->is_new = call_post_plain(r->call, "/v1/keyspaces", buf_str(&body));
    r->call->handled_error = NULL;
    if (t->is_new) r->cluster.next_id = json_get_u64(&r->call->answer, 0, "id") + 1;
    buf_done(&body);
    return t->is_new || call_was_refused_with(r->call, "EXISTS");
}

static bool set_settings(struct restore *r, const struct restore_task *t,
                         const struct core_keyspace *row, u64 set)
{
    struct buf body = {0};

    if (set & SETTING(CORE_REPLICAS) || (set & REGIONS && row->accepted_risk))
        buf_append_text(&body, "accept-risk=1");
    put_settings(row, set, '&', &body);
    bool ok = !set || keyspace_post(r->call, t->into.name, "", buf_str(&body));
    buf_done(&body);
    return ok;
}

static bool report_kept_settings(const struct restore *r, const struct restore_task *t)
{
    struct buf others = {0};
    struct rows rows;

    if (!read_rows(r, t, &rows)) return false;
    u64 set = differences(&rows) & ~(SHAPE | TEXT(CORE_DESCRIPTION));
    put_settings(&rows.wanted, set, ' ', &others);
    if (others.len)
        (void)fprintf(stderr,
                      "keyspace %.*s already exists and keeps its settings; to apply those of the "
                      "backup: quorate ks set %.*s %.*s\n",
                      STR_ARG(t->into.name), STR_ARG(t->into.name), STR_ARG(buf_str(&others)));
    buf_done(&others);
    return true;
}

static bool keeps_protection(struct restore *r, const struct restore_task *t,
                             const struct rows *rows, enum core_keyspace_setting s)
{
    struct buf other = {0};

    if (r->call->accept_risk || !(differences(rows) & SETTING(s))) return true;
    put_settings(&rows->wanted, SETTING(s), ' ', &other);
    restore_fail(r,
                 "keyspace %.*s exists without the backup's %.*s: drop it, or restore without "
                 "that protection by --accept-risk",
                 STR_ARG(t->into.name), STR_ARG(buf_str(&other)));
    buf_done(&other);
    return false;
}

bool restore_settings_fit(struct restore *r, const struct restore_task *t)
{
    const struct json *here = &r->call->answer;
    str name = t->into.name;
    u32 there = keyspace_item(here, 0, name);
    struct rows rows;

    if (!read_rows(r, t, &rows)) return false;
    if (json_get_true(here, there, "origin"))
        return restore_fail(r, "keyspace %.*s has an origin: run quorate %s drop first",
                            STR_ARG(name),
                            json_get_true(here, there, "linked") ? "link" : "origin");
    if (json_get_true(&r->manifest, t->source.k, "origin") &&
        rows.present.settings[CORE_MAXMEMORY] &&
        rows.present.settings[CORE_POLICY] != CACHE_NOEVICTION)
        return restore_fail(
            r,
            "keyspace %.*s evicts keys, so it could lose the backup's pending writes to "
            "its origin: drop it, or set policy=noeviction until the restore has ended",
            STR_ARG(name));
    if (!t->gets_settings && !r->call->accept_risk && differences(&rows) & TEXT(CORE_DATACENTRES))
        return restore_fail(
            r,
            "keyspace %.*s exists without the backup's datacentres=%.*s: set that and "
            "wait for the moves, or restore it elsewhere with --accept-risk",
            STR_ARG(name), STR_ARG(rows.wanted.texts[CORE_DATACENTRES]));
    if (t->into.replaces && differences(&rows) & SETTING(CORE_MODEL))
        return restore_fail(r, "keyspace %.*s has another model than in the backup: use --as NAME",
                            STR_ARG(name));
    if (restore_target_deletes_first(&t->into) &&
        differences(&rows) & (SETTING(CORE_CONSISTENCY) | SETTING(CORE_LEADER)))
        return restore_fail(r,
                            "keyspace %.*s is unchanged: its consistency or leader setting differs "
                            "from the backup's, so the load may fail; restore without --no-staging",
                            STR_ARG(name));
    return (t->gets_settings || keeps_protection(r, t, &rows, CORE_RESIDENCY)) &&
           keeps_protection(r, t, &rows, CORE_SUBJECTS);
}

static bool is_empty(struct restore *r, struct restore_task *t, u32 there)
{
    bool has_keys;

    if (backup_uses(&r->call->answer, there, STORED_BACKUP_FROM_MAJORITY))
        return r->call->accept_risk ||
               restore_fail(r,
                            "keyspace %.*s already exists, and its keys cannot "
                            "be counted: use --replace, or "
                            "overwrite its contents with --accept-risk",
                            STR_ARG(t->into.name));
    if (!restore_target_check(&t->into, &has_keys)) return false;
    bool can_replace = r->cluster.has_hidden;
    if (has_keys && r->snapshot_dir[0])
        return restore_fail(r, "keyspace %.*s has been written to: %s, or name a new keyspace",
                            STR_ARG(t->into.name), can_replace ? "use --replace" : "drop it");
    return !has_keys || restore_fail(r, "keyspace %.*s holds keys already: %s, or use --as NAME",
                                     STR_ARG(t->into.name),
                                     can_replace             ? "empty it (FLUSHALL), use --replace"
                                     : restore_is_default(t) ? "empty it with FLUSHALL"
                                                             : "empty it (FLUSHALL), drop it");
}

/* A flush cannot be undone, so the command line must ask for it. A guarded `default` is flushed already. */
static bool spare_default(struct restore *r, struct restore_task *t)
{
    struct restore_client c;
    bool has_keys = false;

    if (r->call->word_count > 1 || backup_flags(r->call)->no_staging) return true;
    bool ok = restore_target_open(&t->into, &c) &&
              (c.is_guarded || c.model->has_keys(&c.sink, &has_keys));
    t->into.replaces = c.is_guarded;
    restore_client_close(&c);
    if (!ok) return restore_fail(r, "%s", c.sink.problem);
    return !has_keys ||
           restore_fail(r,
                        "keyspace default holds keys, and its replacement cannot be undone: name "
                        "the keyspaces to replace, empty default with FLUSHALL, or add "
                        "--no-staging to keep no original");
}

/* The call's answer is the latest look-up of the keyspace. */
static bool prepare_existing(struct restore *r, struct restore_task *t, bool replaces)
{
    const struct json *here = &r->call->answer;
    u32 there = keyspace_item(here, 0, t->into.name);

    if (!there)
        return restore_fail(r, "the name %.*s is in use: run the command again, or use --as NAME",
                            STR_ARG(t->into.name));
    bool is_implicit = (restore_is_default(t) && r->is_whole) ||
                       str_equal(json_get_str(here, there, "model"), STR("etcd"));
    t->gets_settings = is_implicit && restore_keyspace_is_untouched(here, there);
    t->into.replaces = replaces;
    if (!restore_settings_fit(r, t)) return false;
    if (!t->gets_settings && !report_kept_settings(r, t)) return false;
    if (replaces && restore_is_default(t)) return spare_default(r, t);
    return replaces || is_empty(r, t, there);
}

bool restore_prepare(struct restore *r, struct restore_task *t)
{
    if (!keyspace_get(r->call, t->into.name)) return false;
    if (keyspace_item(&r->call->answer, 0, t->into.name))
        return prepare_existing(r, t, backup_flags(r->call)->replace);
    if (!create(r, t)) return false;
    if (!t->is_new) /* --replace was not meant for a keyspace that a client has just created */
        return keyspace_get(r->call, t->into.name) && prepare_existing(r, t, false);
    t->gets_settings = true;
    return restore_inherit(&t->into, &t->source, true);
}

/* Takes the description out of *set if the cluster's format level has none. */
static bool check_description(struct restore *r, const struct restore_task *t, u64 *set)
{
    if (r->cluster.has_hidden || !(*set & TEXT(CORE_DESCRIPTION))) return true;
    if (!call_get(r->call, "/v1/version")) return false;
    if (json_get_u64(&r->call->answer, 0, "version") >= 3) return true;
    (void)fprintf(stderr,
                  "keyspace %.*s is restored without its description, which needs format level "
                  "3; run quorate version raise, then quorate ks set\n",
                  STR_ARG(t->into.name));
    *set &= ~TEXT(CORE_DESCRIPTION);
    return true;
}

/* The restored keys never lose auth=required. `default`, and a keyspace that an etcd client has
 * created, start with the default replica count. */
static u64 settings_to_change(const struct restore_task *t, const struct rows *rows)
{
    const u64 *wanted = rows->wanted.settings;

    if (!t->gets_settings) return wanted[CORE_AUTH] ? differences(rows) & SETTING(CORE_AUTH) : 0;
    bool has_more = wanted[CORE_REPLICAS] > u64_max(rows->present.settings[CORE_REPLICAS], 3);
    return (differences(rows) & ~SHAPE) | (has_more ? SETTING(CORE_REPLICAS) : 0);
}

bool restore_keyspace(struct restore *r, struct restore_task *t)
{
    u64 early = EARLY | SETTING(CORE_REPLICAS);
    struct rows rows;

    if (!keyspace_get(r->call, t->into.name) || !read_rows(r, t, &rows)) return false;
    const struct core_keyspace *row = &rows.wanted;
    u64 set = settings_to_change(t, &rows);
    if (set & SETTING(CORE_AUTH)) { /* an anonymous caller would lock itself out of the load */
        if (!call_get(r->call, "/v1/keyspaces/default/restore")) return false;
        if (json_get_true(&r->call->answer, 0, "authenticated")) early |= SETTING(CORE_AUTH);
    }
    return check_description(r, t, &set) && set_settings(r, t, row, set & REGIONS) &&
           (!row->texts[CORE_DATACENTRES].len || restore_await_placement(r->call, t->into.name)) &&
           set_settings(r, t, row, set & early) && restore_load(r, t) &&
           set_settings(r, t, row, set & ~(REGIONS | early));
}
