/* Q.LINK STATUS, and the links in a node's status document. */
#include "feature/links/links.h"

#include "feature/catalogue/request.h"
#include "feature/catalogue/status.h"
#include "feature/links/cache.h"
#include "feature/links/feature.h"
#include "feature/links/fence.h"
#include "frontend/redis/dispatch.h"

static const char *state_of(const struct link *l, bool is_failing)
{
    if (l->is_restored) return "restored";
    if (l->definition.phase == LINK_PREPARING) return "incomplete";
    if (is_failing) return "retrying";
    switch (l->definition.phase) {
    case LINK_STARTING: return "starting";
    case LINK_ACTIVE:
        if (l->definition.mode == &link_mode_cache && !l->cursor.current_ms) return "starting";
        return l->cursor.stage == LINK_FOLLOWING ? "following" : "scanning";
    case LINK_SWITCHING: return "switching";
    case LINK_YIELDED: return "reversing";
    default: return "ending";
    }
}

bool link_is_listed(const struct link *l) { return !l->is_record || l->cursor.error[0]; }

static const char *mode_of(const struct link *l)
{
    return l->is_record ? FENCE_MODE : l->definition.mode->name;
}

void link_put_status(const struct link_runner *r, const struct core *map, struct buf *out)
{
    const struct link *l = &r->link;
    bool is_failing = link_runner_is_failing(r);
    const struct definition_status status = {
        .keyspace = l->keyspace,
        .name = l->name,
        .type = str_of(l->definition.mode ? mode_of(l) : "link"),
        .state = str_of(l->cursor.other_keys && !is_failing ? "partial" : state_of(l, is_failing))};

    if (link_is_listed(l)) catalogue_put_status(map, &status, out);
}

/* ---- STATUS [name] ---- */

static void put_text(struct resp_writer *w, const char *name, str text)
{
    resp_bulk_text(w, name);
    resp_bulk(w, text);
}

static void put_number(struct resp_writer *w, const char *name, u64 number)
{
    resp_bulk_text(w, name);
    resp_integer(w, (i64)number);
}

static void put_age(struct resp_writer *w, const char *name, i64 now_ms, i64 then_ms)
{
    resp_bulk_text(w, name);
    if (then_ms)
        resp_integer(w, now_ms > then_ms ? now_ms - then_ms : 0);
    else
        resp_null(w);
}

/* A cursor that cannot be read is the error of its link, and the other links are still listed. */
static void put_link(struct catalogue_request *r, struct link *l, bool is_valid,
                     struct resp_writer *w)
{
    const struct link_cursor *cursor = &l->cursor;
    char place[CHANGE_PLACE_TEXT];
    bool is_read = is_valid ? l->is_record || !l->owner.len || link_read_cursor(&r->job, l)
                            : job_fail(&r->job, "ERR the link's definition is invalid");
    u64 unsent = is_valid && l->definition.mode->count_unsent
                     ? l->definition.mode->count_unsent(&r->job, l)
                     : 0;
    const char *error = is_read ? cursor->error : r->job.error;
    const struct core_keyspace *k = core_keyspace(job_map(&r->job), l->keyspace);
    i64 now_ms = job_time_ms(&r->job);

    resp_map(w, 16);
    put_text(w, "name", l->name);
    put_text(w, "mode", str_of(is_valid ? mode_of(l) : ""));
    put_text(w, "from", is_valid ? l->definition.from.text : STR(""));
    put_text(w, "into", k ? core_str(&k->name) : STR(""));
    put_text(w, "state", str_of(state_of(l, error[0])));
    put_age(w, "lag-ms", now_ms, cursor->current_ms);
    put_number(w, "unsent-bytes", cursor->unsent_bytes);
    put_number(w, "unsent-changes", unsent);
    put_age(w, "last-contact-ms", now_ms, cursor->contact_ms);
    put_text(w, "place", change_place_print(&cursor->applied, place));
    put_number(w, "changes", cursor->changes);
    put_number(w, "scans", cursor->scan);
    put_text(w, "scan-reason", str_of(cursor->scan_reason));
    put_number(w, "unmirrored-keys", cursor->other_keys);
    put_text(w, "error", str_of(error));
    resp_bulk_text(w, "options");
    catalogue_reply_options(w, l->definition.options);
}

static bool serve_status(struct catalogue_request *r)
{
    const struct core *map = job_map(&r->job);
    struct listed {
        struct link link;
        bool is_valid;
    } *all = NULL;
    u32 count = 0, cap = 0;

    for (const struct core_definition *d = NULL; (d = link_next(map, d));) {
        if (r->name.len && !str_equal(core_str(&d->name), r->name)) continue;
        all = mem_grow(all, count, &cap, sizeof *all);
        all[count].is_valid = link_init_stored(&all[count].link, map, d);
        if (link_is_listed(&all[count].link))
            count++;
        else
            link_done(&all[count].link);
    }
    resp_array(&r->w, count);
    for (u32 i = 0; i < count; i++) {
        put_link(r, &all[i].link, all[i].is_valid, &r->w);
        link_done(&all[i].link);
    }
    mem_free(all);
    return true;
}

void door_q_link_status(struct call *call)
{
    if (call->argc > 3)
        resp_error(&call->w, "ERR syntax error");
    else
        (void)catalogue_request_start(call, serve_status);
}
