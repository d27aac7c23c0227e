#include "server/cluster/backup_schedule.h"

#include "base/glob.h"
#include "base/options.h"
#include "model/core/definitions.h"
#include "model/core/topics.h"

#define USUAL_BACKLOG_BYTES (4096 * (u64)MIB)

enum {
    FORMAT = 1,
    USUAL_LEASE_MS = 5 * 60 * 1000,
    ARCHIVE_LEASE_MS = 30 * 1000, /* no points are taken while an agent is replaced */
    LAST_BACKUP = SCHEDULE_RUNNING | SCHEDULE_INTERRUPTED | SCHEDULE_FAILED | SCHEDULE_PARTIAL,
};

/* ---- Options and the stored form ---- */

#define TEXT(member)                                                                               \
    OPTION_TEXT(struct backup_schedule, member, 1, SCHEDULE_REPOSITORY_MAX),                       \
        .expected = "1 to 340 bytes"
#define DURATION(member)                                                                           \
    OPTION_DURATION(struct backup_schedule, member, NANOS_MS, NANOS_SEC, OPTION_DURATION_MAX),     \
        .expected = "1s to 3650d"

static const struct option_row rows[] = {
    {"to", TEXT(to)},
    {"include", TEXT(include)},
    {"exclude", TEXT(exclude)},
    {"every", DURATION(every_ms)},
    {"keep", DURATION(keep_ms)},
    {"rehearse", DURATION(rehearse_ms)},
    {"lease",
     OPTION_DURATION(struct backup_schedule, lease_ms, NANOS_MS, 3 * NANOS_SEC, 3600 * NANOS_SEC),
     .expected = "3s to 1h"},
    {"archive", OPTION_CHOICE(struct backup_schedule, archive, "off|on")},
    {"archive-backlog", OPTION_BYTES(struct backup_schedule, backlog_bytes, MIB, 1ULL << 44),
     .expected = "1MB to 16TB"},
};
static const struct option_table table = {rows, ARRAY_LEN(rows), .verb = "takes"};

static bool is_repository(str to)
{
    if (!to.len || memchr(to.at, 0, to.len)) return false;
    if (!str_take_prefix(&to, STR("s3://"))) return to.at[0] == '/';
    return str_cut(&to, '/').len && to.len && to.at[0] != '/';
}

static bool has_empty_name(str list)
{
    while (list.at)
        if (!str_cut(&list, ',').len) return true;
    return false;
}

static bool read_options(struct backup_schedule *s, str options, struct problem *problem)
{
    struct reader r = reader_of(options);
    u64 given = 0;

    s->options = options;
    s->to = s->include = s->exclude = (str){0};
    s->every_ms = s->keep_ms = s->rehearse_ms = s->lease_ms = s->archive = 0;
    s->backlog_bytes = USUAL_BACKLOG_BYTES;
    for (str option, value; options_next(&r, &option);) {
        const struct option_row *row = option_find(&table, option, &value);
        if (!row) return problem_set(problem, "a schedule has no option '%.*s'", SHOWN(option));
        if (!option_take(&table, row, value, s, &given, problem)) return false;
    }
    if (!s->lease_ms) s->lease_ms = s->archive ? ARCHIVE_LEASE_MS : USUAL_LEASE_MS;
    if (!s->to.len || !s->every_ms || !s->keep_ms)
        return problem_set(problem, "a schedule needs to=, every= and keep=");
    if (has_empty_name(s->include) || has_empty_name(s->exclude))
        return problem_set(problem, "include= and exclude= take no empty name");
    return is_repository(s->to) ||
           problem_set(problem, "to= takes an absolute path or s3://BUCKET/PREFIX");
}

bool schedule_decode(str text, struct backup_schedule *out)
{
    struct reader r = reader_of(text);
    u8 format = reader_u8(&r);

    out->flags = reader_u32(&r);
    out->renewed_ms = reader_u64(&r);
    out->begun_ms = reader_u64(&r);
    out->complete_ms = reader_u64(&r);
    out->rehearsed_ms = reader_u64(&r);
    out->agent = reader_str(&r, reader_u8(&r));
    str options = reader_str(&r, reader_u32(&r));
    out->absent.begun = reader_str(&r, reader_u32(&r));
    out->absent.complete = reader_str(&r, reader_u32(&r));
    out->absent.rehearsed = reader_str(&r, reader_u32(&r));
    return format == FORMAT && !reader_end(&r) && read_options(out, options, &(struct problem){0});
}

void schedule_encode(const struct backup_schedule *s, struct buf *out)
{
    buf_append_u8(out, FORMAT);
    buf_append_u32(out, s->flags);
    buf_append_u64(out, s->renewed_ms);
    buf_append_u64(out, s->begun_ms);
    buf_append_u64(out, s->complete_ms);
    buf_append_u64(out, s->rehearsed_ms);
    buf_append_u8(out, (u8)s->agent.len);
    buf_append_str(out, s->agent);
    const str texts[] = {s->options, s->absent.begun, s->absent.complete, s->absent.rehearsed};
    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        buf_append_u32(out, (u32)texts[i].len);
        buf_append_str(out, texts[i]);
    }
}

/* ---- Changes ---- */

static void set_agent(struct backup_schedule *s, str agent)
{
    if (s->flags & SCHEDULE_RUNNING)
        s->flags = (s->flags & ~(u32)LAST_BACKUP) | SCHEDULE_INTERRUPTED;
    s->agent = agent;
}

bool schedule_set_options(struct backup_schedule *s, str options, struct problem *problem)
{
    const struct backup_schedule old = *s;

    if (!read_options(s, options, problem)) return false;
    if (!str_equal(old.options, options)) set_agent(s, STR(""));
    if (!s->rehearse_ms) s->flags &= ~(u32)SCHEDULE_REHEARSAL_FAILED;
    if (str_equal(old.to, s->to) && str_equal(old.include, s->include) &&
        str_equal(old.exclude, s->exclude))
        return true;
    s->begun_ms = s->complete_ms = s->rehearsed_ms = 0; /* these backups were of other data */
    s->absent = (struct schedule_absent){0};
    s->flags = 0;
    return true;
}

bool schedule_report(struct backup_schedule *s, str agent, str event, u64 now_ms,
                     struct problem *problem)
{
    enum { ACQUIRE, RELEASE, BEGIN, COMPLETE, REHEARSED };
    static const struct {
        const char *name;
        u32 clears, sets;
    } events[] = {
        [ACQUIRE] = {"acquire", 0, 0},
        [RELEASE] = {"release", 0, 0},
        [BEGIN] = {"begin", 0, SCHEDULE_RUNNING},
        [COMPLETE] = {"complete", LAST_BACKUP, 0},
        [REHEARSED] = {"rehearsed", SCHEDULE_REHEARSAL_FAILED, 0},
        {"renew", 0, 0},
        {"partial", LAST_BACKUP, SCHEDULE_PARTIAL},
        {"failed", LAST_BACKUP, SCHEDULE_FAILED},
        {"rehearsal-failed", 0, SCHEDULE_REHEARSAL_FAILED},
        {"expired", SCHEDULE_EXPIRY_FAILED, 0},
        {"expiry-failed", 0, SCHEDULE_EXPIRY_FAILED},
    };
    u32 e = 0;

    while (e < ARRAY_LEN(events) && !str_equal(event, str_of(events[e].name))) e++;
    if (e == ARRAY_LEN(events) || !agent.len || agent.len > SCHEDULE_AGENT_MAX)
        return problem_set_code(problem, "INVALID", "a report needs agent=ID and a known event=");
    if (!str_equal(s->agent, agent) && (e != ACQUIRE || schedule_has_agent(s, now_ms)))
        return problem_set_code(problem, "NOLEASE",
                                "this agent does not hold the schedule's lease");
    if (e == ACQUIRE) set_agent(s, agent);
    if (e == RELEASE) set_agent(s, STR(""));
    if (e == BEGIN) s->begun_ms = now_ms;
    if (e == COMPLETE) {
        s->complete_ms = s->begun_ms;
        s->absent.complete = s->absent.begun;
    }
    if (e == REHEARSED) {
        s->rehearsed_ms = s->begun_ms;
        s->absent.rehearsed = s->absent.begun;
    }
    s->flags = (s->flags & ~events[e].clears) | events[e].sets;
    s->renewed_ms = now_ms;
    return true;
}

/* ---- Verdicts ---- */

u64 schedule_age_ms(u64 then_ms, u64 now_ms)
{
    return now_ms > then_ms ? now_ms - then_ms : then_ms - now_ms;
}

static bool matches(str patterns, str label)
{
    while (patterns.len)
        if (glob_match(str_cut(&patterns, ','), label)) return true;
    return false;
}

bool schedule_selects(const struct backup_schedule *s, str label)
{
    return !matches(s->exclude, label) && (!s->include.len || matches(s->include, label));
}

bool schedule_archives(const struct backup_schedule *s, const struct core *map,
                       const struct core_keyspace *k)
{
    struct core_text label = core_keyspace_label(k);
    u32 at = 0;

    if (!s->archive || k->hidden) return false;
    if (k->id == CORE_KEYSPACE_DEFAULT || schedule_selects(s, core_str(&label))) return true;
    if (k != core_coordinator(map)) return false;
    for (const struct core_keyspace *topic; (topic = core_topic_next(map, &at));) {
        label = core_keyspace_label(topic);
        if (schedule_selects(s, core_str(&label))) return true;
    }
    return false;
}

bool schedule_any_archives(const struct core *map, const struct core_keyspace *k)
{
    u32 count;
    const struct core_definition *const *all = core_definitions(map, CORE_KEYSPACE, &count);
    struct backup_schedule s;

    for (u32 i = 0; i < count; i++)
        if (all[i]->kind == CORE_SCHEDULE && schedule_decode(all[i]->text, &s) &&
            schedule_archives(&s, map, k))
            return true;
    return false;
}

bool schedule_has_keyspace(const struct backup_schedule *s, str absent, u32 id, str label)
{
    u32 next_absent = 0;

    for (struct reader r = reader_of(absent); next_absent < id && reader_left(&r) >= 4;)
        next_absent = reader_u32(&r);
    return id < next_absent && schedule_selects(s, label);
}

bool schedule_has_agent(const struct backup_schedule *s, u64 now_ms)
{
    return s->agent.len && schedule_age_ms(s->renewed_ms, now_ms) < s->lease_ms;
}

bool schedule_is_backup_due(const struct backup_schedule *s, u64 now_ms)
{
    u64 pause_ms = s->flags & SCHEDULE_FAILED ? u64_min(s->every_ms, s->lease_ms) : s->every_ms;

    return s->flags & (SCHEDULE_INTERRUPTED | SCHEDULE_RUNNING) ||
           schedule_age_ms(s->begun_ms, now_ms) >= pause_ms;
}

bool schedule_is_rehearsal_due(const struct backup_schedule *s, u64 now_ms)
{
    return s->rehearse_ms && (s->flags & SCHEDULE_REHEARSAL_FAILED ||
                              schedule_age_ms(s->rehearsed_ms, now_ms) >= s->rehearse_ms);
}

const char *schedule_problem(const struct backup_schedule *s, u64 now_ms)
{
    u64 overdue_ms = 2 * s->every_ms + s->lease_ms; /* a pause, a takeover and a run */

    if (s->flags & SCHEDULE_FAILED) return "the last backup failed";
    if (s->flags & SCHEDULE_PARTIAL) return "the last backup is partial";
    if (s->flags & SCHEDULE_INTERRUPTED) return "the last backup was interrupted";
    if (!s->complete_ms) return "no backup is complete yet";
    if (schedule_age_ms(s->complete_ms, now_ms) > overdue_ms) return "a backup is overdue";
    if (s->flags & SCHEDULE_REHEARSAL_FAILED) return "the last rehearsal failed";
    if (s->flags & SCHEDULE_EXPIRY_FAILED) return "the expiry of old backups failed";
    if (!s->rehearse_ms) return NULL;
    if (!s->rehearsed_ms) return "no backup is rehearsed yet";
    return schedule_age_ms(s->rehearsed_ms, now_ms) > s->rehearse_ms + overdue_ms
               ? "a rehearsal is overdue"
               : NULL;
}
