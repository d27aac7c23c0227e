/* See archive_choice.h. */
#include "cli/backup/archive_choice.h"

#include "base/mutant.h"
#include "base/search.h"
#include "cli/backup/point_time.h"
#include "cli/backup/target.h"
#include "model/core/topics.h"

#define LOOK_BACK_US_MAX (600 * 1000000ULL) /* far beyond the longest time between two points */

void archive_choice_done(struct archive_choice *c)
{
    archive_index_done(&c->index);
    core_free(c->map);
    mem_free(c->keyspaces);
    buf_done(&c->leaderless);
    buf_done(&c->absent);
}

const struct chosen_keyspace *archive_choice_keyspace(const struct archive_choice *c, u32 id)
{
    u32 at;

    LOWER_BOUND(at, c->keyspace_count, c->keyspaces[at].row->id < id);
    return at < c->keyspace_count && c->keyspaces[at].row->id == id ? &c->keyspaces[at] : NULL;
}

/* ---- The archive ---- */

static bool is_archive_name(str name)
{
    str suffix = STR(ARCHIVE_DIR_SUFFIX);

    return name.len > suffix.len &&
           mem_equal(name.at + name.len - suffix.len, suffix.at, suffix.len);
}

static bool find_archive(struct archive_choice *c, str dir)
{
    struct buf names = {0}, found = {0};
    char *path = c->index.dir;
    u32 count = 0;

    while (dir.len > 1 && dir.at[dir.len - 1] == '/') dir.len--;
    if (dir.len >= ARCHIVE_DIR_MAX) return problem_set(&c->problem, "the path is too long");
    (void)snprintf(path, sizeof c->index.dir, "%.*s", STR_ARG(dir));
    if (!target_list(path, TARGET_DIRS, &names))
        return problem_set(&c->problem, "cannot read %s: %s", path, target_problem());
    for (str rest = buf_str(&names); rest.len;) {
        str name = str_cut(&rest, 0);
        if (is_archive_name(name))
            buf_printf(&found, "%s%.*s/%.*s", count++ ? ", " : "", STR_ARG(dir), STR_ARG(name));
    }
    if (count == 1) (void)snprintf(path, sizeof c->index.dir, "%.*s", STR_ARG(buf_str(&found)));
    if (count > 1)
        (void)problem_set(&c->problem, "name one of these archives: %.*s",
                          STR_ARG(buf_str(&found)));
    buf_done(&names);
    buf_done(&found);
    return count == 1 || (!count && is_archive_name(dir)) ||
           problem_set(&c->problem,
                       "%s has no archive: name the `to` of a schedule with archive=on", path);
}

bool archive_choice_open(struct archive_choice *c, const char *dir)
{
    struct problem later = {0};

    if (!find_archive(c, str_of(dir))) return false;
    if (!archive_index_load(&c->index, &later))
        return problem_set_code(&c->problem, later.code, "%s", later.text);
    if (problem_is_set(&later))
        (void)fprintf(stderr, "%s; the archive ends before it\n", later.text);
    return c->index.generation_count ||
           problem_set(&c->problem, "%s has no index, so it is no archive", c->index.dir);
}

/* ---- The point ---- */

struct candidate {
    u64 time_us, log;
    str record; /* owned */
};

struct candidates {
    struct candidate *at; /* by time */
    u32 count, cap;
    struct problem damage; /* of a file before them, whose points are unknown */
};

/* The first file that may have a point from this time on. A damaged file counts as later, so no
 * point is skipped. */
static u64 first_log_from(const struct archive_index *x, u64 time_us)
{
    u64 low = x->generations[0].first_log, high = x->last_log;

    while (low < high) {
        u64 middle = high - (high - low) / 2;
        struct archive_reader r;
        struct archive_log_head head;
        bool is_earlier = archive_log_open(x, middle, &r, &head) && head.time_us <= time_us;
        (void)archive_reader_close(&r, &(struct problem){0});
        if (is_earlier)
            low = middle;
        else
            high = middle - 1;
    }
    return low;
}

/* Damage before the latest files does not end the search: the replay may begin behind it. */
static u64 skip_to(const struct archive_index *x, u64 time_us)
{
    u64 log = first_log_from(x, time_us);

    for (const struct archive_base *b = x->bases; b < x->bases + x->base_count; b++)
        if (b->log_us < time_us && b->keyspace == CORE_KEYSPACE_DEFAULT)
            log = u64_max(log, b->first_log);
    return log;
}

static void list_points(const struct archive_choice *c, u64 from_us, u64 to_us,
                        struct candidates *out)
{
    bool is_beyond = false;

    for (u64 log = skip_to(&c->index, from_us); log <= c->index.last_log && !is_beyond; log++) {
        struct archive_reader r;
        struct archive_log_head head;
        struct archive_block block;
        str payload;
        is_beyond = archive_log_open(&c->index, log, &r, &head) && head.time_us > to_us;
        while (!is_beyond && archive_reader_next(&r, &block)) {
            is_beyond = block.label > to_us;
            if (block.kind != BLOCK_POINT || block.label < from_us || is_beyond ||
                !archive_reader_payload(&r, &block, NULL, &payload))
                continue;
            out->at = mem_grow(out->at, out->count, &out->cap, sizeof *out->at);
            out->at[out->count++] = (struct candidate){block.label, log, str_copy(payload)};
        }
        if (archive_reader_close(&r, &out->damage)) continue;
        while (out->count) str_free(&out->at[--out->count].record);
    }
}

static bool read_map(struct archive_choice *c, u64 log, u64 time_us)
{
    struct archive_reader r;
    struct archive_log_head head;
    struct archive_block block;
    struct buf page = {0};
    str payload;

    (void)archive_log_open(&c->index, log, &r, &head);
    while (archive_reader_next(&r, &block) && block.label <= time_us) {
        if (block.kind != BLOCK_MAP) continue;
        buf_clear(&page);
        problem_clear(&c->problem);
        if (archive_reader_payload(&r, &block, c->keys, &payload)) buf_append_str(&page, payload);
        if (strcmp(r.problem.code, "WRONGKEY") != 0) continue;
        c->problem = r.problem; /* a later map may have another key */
        problem_clear(&r.problem);
    }
    core_free(c->map);
    c->map = core_new(NULL);
    if (!problem_is_set(&c->problem) &&
        (core_copy_take(c->map, buf_str(&page)) || core_copy_done(c->map) || !core_cluster(c->map)))
        (void)archive_reader_damaged(&r, "it has no cluster map that this program can read");
    buf_done(&page);
    return archive_reader_close(&r, &c->problem) && !problem_is_set(&c->problem);
}

static bool is_named(const struct archive_choice *c, str label)
{
    for (u32 i = 0; i < c->label_count; i++)
        if (str_equal(c->labels[i], label)) return true;
    return !c->label_count;
}

static bool names_topic(const struct archive_choice *c)
{
    for (u32 i = 0; i < c->label_count; i++)
        if (str_begins(c->labels[i], STR("topic:"))) return true;
    return false;
}

/* The range whose life covers the time; NULL: the archive did not follow the keyspace then. */
static const struct archive_range *range_of(const struct archive_index *x, u32 keyspace,
                                            u64 time_us)
{
    const struct archive_range *r;

    for (u32 i = 0; (r = archive_index_range(x, i)); i++)
        if (r->keyspace == keyspace && r->since_us < time_us &&
            (!r->until_us || time_us <= r->until_us))
            return r;
    return NULL;
}

/* False: the point lacks the keyspace. */
static bool add_keyspace(struct archive_choice *c, const struct core_keyspace *row,
                         const struct archive_point_record *point)
{
    struct core_text text = core_keyspace_label(row);
    str label = core_str(&text);
    bool is_needed = row->id == CORE_KEYSPACE_DEFAULT ||
                     (row == core_coordinator(c->map) && names_topic(c) &&
                      !MUTANT(restore_omits_coordinator));

    if (row->id == CORE_KEYSPACE || row->hidden || (!is_needed && !is_named(c, label))) return true;
    if (!row->part_count || row->parts[0]->is_chunk_group) return true;
    if (!core_engine_traits(row)->has_leader) {
        buf_printf(&c->leaderless, "%.*s%c", STR_ARG(label), 0);
        return true;
    }
    const struct archive_range *life = range_of(&c->index, row->id, c->time_us);
    bool is_erased = life && key_name_is_set(life->key) &&
                     !backup_keys_find_archive_key(c->keys, life->key, &(struct archive_key){0});
    if (!is_needed && !c->label_count && (!life || is_erased)) {
        buf_printf(&c->absent, "%.*s%c", STR_ARG(label), 0);
        return true;
    }
    const struct archive_range *r = archive_index_range_at(&c->index, row->id, c->time_us);
    if (!r || !archive_point_has(point, row->id)) return false;
    c->keyspaces[c->keyspace_count++] = (struct chosen_keyspace){
        row, archive_index_base(&c->index, row->id, r->chain, c->time_us), r->key};
    return true;
}

static bool try_point(struct archive_choice *c, const struct candidate *candidate)
{
    struct reader in = reader_of(candidate->record);
    struct archive_point_record point = {0};
    u32 count;

    archive_point_code((struct codec){.in = &in}, &point);
    c->time_us = candidate->time_us;
    if (in.bad || !point.map_log ||
        !archive_index_range_at(&c->index, CORE_KEYSPACE_DEFAULT, c->time_us) ||
        !read_map(c, point.map_log, c->time_us))
        return false;
    c->early_us = point.early_us;
    c->value_bytes_max = point.value_bytes_max;
    c->last_log = candidate->log;
    const struct core_keyspace *const *all = core_keyspaces(c->map, &count);
    c->keyspaces = mem_resize_array(c->keyspaces, count, sizeof *c->keyspaces);
    c->keyspace_count = 0;
    buf_clear(&c->leaderless);
    buf_clear(&c->absent);
    for (u32 i = 0; i < c->label_count; i++) {
        const struct core_keyspace *row = core_keyspace_labelled(c->map, c->labels[i]);
        if (!row || row->hidden) return false;
    }
    for (u32 i = 0; i < count; i++)
        if (!add_keyspace(c, all[i], &point)) return false;
    return true;
}

/* Leaderless keyspaces are in no range, and limit nothing. */
static void list_intervals(const struct archive_choice *c, struct buf *out)
{
    str *archived = mem_zalloc_array(c->label_count + 1, sizeof *archived);
    u32 count = 0;

    for (u32 i = 0; i < c->label_count; i++) {
        const struct core_keyspace *row = c->map ? core_keyspace_labelled(c->map, c->labels[i])
                                                 : NULL;
        archived[count++] = row && !core_engine_traits(row)->has_leader ? STR("default")
                                                                        : c->labels[i];
    }
    archive_index_intervals(&c->index, archived, count, out);
    mem_free(archived);
}

static bool refuse_time(struct archive_choice *c, u64 time_us)
{
    struct archive_interval next;
    u64 before_us = 0, after_us = 0;
    struct buf intervals = {0}, text = {0};

    list_intervals(c, &intervals);
    for (size_t at = 0; at < intervals.len && !after_us; at += sizeof next) {
        mem_copy(&next, buf_bytes(&intervals) + at, sizeof next);
        if (next.from_us > time_us) after_us = next.from_us;
        if (next.to_us < time_us) before_us = next.to_us;
    }
    if (before_us)
        buf_printf(&text, "; the nearest earlier one is %s", point_time_print(before_us).at);
    if (after_us) buf_printf(&text, "; the nearest later one is %s", point_time_print(after_us).at);
    if (intervals.len)
        (void)problem_set_code(&c->problem, "NOPOINT",
                               "the archive has no recovery point at %s%.*s",
                               point_time_print(time_us).at, STR_ARG(buf_str(&text)));
    else
        (void)problem_set_code(&c->problem, "NOPOINT",
                               "the archive has no recovery point with %s; a topic is topic:NAME",
                               c->label_count ? "these keyspaces" : "all keyspaces: name some");
    buf_done(&intervals);
    buf_done(&text);
    return false;
}

static u64 latest_time(const struct archive_choice *c)
{
    struct archive_interval last = {.to_us = c->index.last_us};
    struct buf intervals = {0};

    list_intervals(c, &intervals);
    if (intervals.len)
        mem_copy(&last, buf_bytes(&intervals) + intervals.len - sizeof last, sizeof last);
    buf_done(&intervals);
    return last.to_us;
}

/* The start of the listed interval that has this time, or else the time itself. */
static u64 listed_since(const struct archive_choice *c, u64 time_us)
{
    struct buf intervals = {0};
    u64 since_us = time_us;

    list_intervals(c, &intervals);
    for (struct reader r = reader_of(buf_str(&intervals)); reader_left(&r);) {
        u64 from_us = reader_u64(&r), to_us = reader_u64(&r);
        if (from_us > time_us || time_us > to_us) continue;
        /* Expiry cuts the first interval between two points. */
        since_us = from_us - (from_us == c->index.first_us ? c->index.tolerance_us : 0);
    }
    buf_done(&intervals);
    return since_us;
}

static bool choose_between(struct archive_choice *c, u64 from_us, u64 to_us)
{
    struct candidates points = {0};
    bool is_chosen = false;

    if (from_us <= c->index.last_us) list_points(c, from_us, to_us, &points);
    while (points.count) {
        struct candidate *last = &points.at[--points.count];
        if (!is_chosen && !problem_is_set(&c->problem)) is_chosen = try_point(c, last);
        str_free(&last->record);
    }
    mem_free(points.at);
    if (!is_chosen && !problem_is_set(&c->problem)) c->problem = points.damage;
    return is_chosen;
}

/* A slow cluster has fewer points, so the search for a listed time goes further back. */
bool archive_choose(struct archive_choice *c, u64 time_us)
{
    if (time_us == POINT_TIME_LATEST) time_us = latest_time(c);
    u64 reach_us = u64_min(time_us - listed_since(c, time_us), LOOK_BACK_US_MAX);
    for (u64 back_us = ARCHIVE_GAP_US;; back_us *= 2) {
        if (choose_between(c, time_us - u64_min(time_us, back_us), time_us)) return true;
        if (problem_is_set(&c->problem)) return false;
        if (back_us >= reach_us) return refuse_time(c, time_us);
    }
}

/* ---- The list ---- */

static void print_json(const struct archive_choice *c, str intervals)
{
    struct buf out = {0};

    buf_append_text(&out, "{\"ranges\":");
    struct buf marks = {0};
    archive_put_intervals_json(intervals, &out);
    for (const struct archive_event *e = c->index.events;
         e < c->index.events + c->index.event_count; e++)
        if (is_named(c, core_str(&e->label)))
            archive_mark_code((struct codec){.out = &marks},
                              &(struct archive_mark){e->before_us, e->kind, core_str(&e->label)});
    buf_append_text(&out, ",\"marks\":");
    archive_put_marks_json(buf_str(&marks), &out);
    printf("%.*s}\n", STR_ARG(buf_str(&out)));
    buf_done(&marks);
    buf_done(&out);
}

static void print_text(const struct archive_choice *c, str intervals)
{
    bool has_marks = false;

    printf(intervals.len ? "%s can be restored to any time:\n"
                         : "%s cannot be restored to any time\n",
           c->label_count ? "the named keyspaces" : "the whole archive");
    for (struct reader r = reader_of(intervals); reader_left(&r);) {
        printf("  from %s", point_time_print(reader_u64(&r)).at);
        printf(" to %s\n", point_time_print(reader_u64(&r)).at);
    }
    for (const struct archive_event *e = c->index.events;
         e < c->index.events + c->index.event_count; e++) {
        if (!is_named(c, core_str(&e->label))) continue;
        if (!has_marks) printf("the last moment before:\n");
        has_marks = true;
        printf("  %s  %s of %.*s\n", point_time_print(e->before_us).at, archive_mark_name(e->kind),
               STR_ARG(core_str(&e->label)));
    }
}

void archive_choice_print_list(const struct archive_choice *c, bool as_json)
{
    struct buf intervals = {0};

    list_intervals(c, &intervals);
    (as_json ? print_json : print_text)(c, buf_str(&intervals));
    buf_done(&intervals);
}
