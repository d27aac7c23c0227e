/* The hub's side of mode merge (merge.h): Q.LINK EDGE, Q.LINK MERGE, and the entry of an edge. */
#include "feature/links/merge.h"

#include "base/options.h"
#include "feature/catalogue/request.h"
#include "feature/links/feature.h"
#include "frontend/redis/dispatch.h"
#include "server/node/node_calls.h"

#include <inttypes.h>

#define FORGET_CHECK_INTERVAL NANOS_SEC
#define REDIAL_GRACE          (3600 * NANOS_SEC)

/* The request's arguments after the subcommand are in its text, encoded as options. */
static void begin_request(struct call *call, bool (*serve)(struct catalogue_request *r))
{
    options_put(NULL, call->argv + 2, call->argc - 2, &catalogue_request_start(call, serve)->text);
}

static str next_argument(struct reader *r)
{
    str argument = {0};

    return options_next(r, &argument) ? argument : STR("");
}

static u64 next_number(struct reader *r)
{
    i64 number;

    if (str_to_i64(next_argument(r), &number) && number >= 0) return (u64)number;
    r->bad = true;
    return 0;
}

/* NULL sets job.error. An entry that was restored, or is ending, counts as none. */
static const struct core_definition *find_edge(struct catalogue_request *r, str name)
{
    const struct core_definition *d = core_definition_named(job_map(&r->job), r->keyspace,
                                                            CORE_EDGE, name);

    if (!d || !d->owner.len || link_phase_of(d) >= LINK_ENDING)
        (void)job_fail(&r->job, MERGE_NO_LINK "this keyspace has no such edge");
    else if (r->user.len && !str_equal(r->user, core_str(&d->owner)) &&
             !str_equal(core_str(&d->owner), STR("default")))
        (void)job_fail(&r->job, "NOPERM another user has linked this edge");
    else
        return d;
    return NULL;
}

/* ---- EDGE CHECK|JOIN|ATTEND|LEAVE name layout forget-after ---- */

static bool check_layout(struct catalogue_request *r, str theirs)
{
    const struct core_keyspace *k = core_keyspace(job_map(&r->job), r->keyspace);
    struct buf own = {0};

    if (!k) return job_fail(&r->job, "ERR the keyspace was dropped");
    merge_put_layout(&r->job, r->keyspace, &own);
    bool ok = merge_check_keyspace(&r->job, k, true) &&
              (str_equal(theirs, buf_str(&own)) ||
               job_fail(&r->job, "ERR an edge needs the hub's %.*s", STR_ARG(buf_str(&own))));
    buf_done(&own);
    return ok;
}

/* Replies with the changes that any partition has. */
static bool reply_history(struct catalogue_request *r)
{
    struct dots all = {0};
    struct buf bytes = {0};
    bool ok = true;

    for (u32 i = 0; ok && i < merge_partition_count(&r->job, r->keyspace); i++) {
        struct ring_survey survey;
        ok = merge_survey(&r->job, r->keyspace, 0, i, &survey);
        dots_join(&all, &survey.report.any);
        ring_survey_done(&survey);
    }
    dots_encode(&all, &bytes);
    resp_bulk(&r->w, buf_str(&bytes));
    dots_done(&all);
    buf_done(&bytes);
    return ok || job_fail(&r->job, "NOQUORUM no replica of a partition answers");
}

static bool join(struct catalogue_request *r, str name, u64 forget_after_ms)
{
    struct buf option = {0}, options = {0}, text = {0};
    struct link l;

    if (find_edge(r, name)) return true;
    if (!link_name_is_valid(name) || link_named(job_map(&r->job), name))
        return job_fail(&r->job, "ERR the hub cannot have an edge with this name now");
    buf_printf(&option, "forget-after=%" PRIu64 "ms", forget_after_ms);
    options_put(NULL, (const str[]){STR("mode=edge"), buf_str(&option)}, 2, &options);
    link_encode(&(struct link_definition){.token = env_random(r->job.door->env),
                                          .options = buf_str(&options)},
                &text);
    bool ok = link_init_new(&r->job, &l, r->keyspace, name, r->user, buf_str(&text)) &&
              link_define(&r->job, &l, LINK_ACTIVE);
    link_done(&l);
    buf_done(&option);
    buf_done(&options);
    buf_done(&text);
    return ok;
}

static bool note_contact(struct job *job, struct link *l)
{
    if (!link_read_cursor(job, l)) return false;
    if (l->cursor.stage == LINK_STOPPED) return job_fail(job, MERGE_NO_LINK "the link has ended");
    l->cursor.stage = LINK_FOLLOWING;
    l->cursor.contact_ms = job_time_ms(job);
    return link_commit(job, l, NULL, &l->cursor);
}

static bool serve_edge(struct catalogue_request *r)
{
    struct reader arguments = reader_of(buf_str(&r->text));
    str what = next_argument(&arguments), name = next_argument(&arguments);
    str layout = next_argument(&arguments);
    u64 forget_after_ms = next_number(&arguments);
    bool leaves = str_is_word(what, "leave");
    struct link l;

    if (arguments.bad) return job_fail(&r->job, "ERR syntax error");
    if (str_is_word(what, "check")) return check_layout(r, layout) && reply_history(r);
    if (str_is_word(what, "join")) return check_layout(r, layout) && join(r, name, forget_after_ms);
    if (!leaves && !str_is_word(what, "attend")) return job_fail(&r->job, "ERR syntax error");
    const struct core_definition *d = find_edge(r, name);
    if (!d) return leaves && job_error_is(&r->job, MERGE_NO_LINK);
    bool ok = link_init_stored(&l, job_map(&r->job), d) ||
              job_fail(&r->job, "ERR the link's definition is invalid");
    if (ok && leaves) {
        ok = link_define(&r->job, &l, LINK_ENDING);
    } else if (ok) { /* changes move even while the cursor cannot be written */
        ok = (note_contact(&r->job, &l) || !job_error_is(&r->job, MERGE_NO_LINK)) &&
             check_layout(r, layout);
    }
    link_done(&l);
    return ok;
}

void door_q_link_edge(struct call *call) { begin_request(call, serve_edge); }

/* ---- MERGE name partition node piece... ---- */

static bool read_request(str words, u64 node, struct ring_link_request *out)
{
    struct reader r = reader_of(words);
    bool writes;

    *out = (struct ring_link_request){.node = (u32)node};
    while (out->argc < ARRAY_LEN(out->argv) && options_next(&r, &out->argv[out->argc])) out->argc++;
    return !reader_end(&r) && out->argc && node <= UINT32_MAX &&
           ring_link_allows(out->argv[0], &writes);
}

/* An empty reply says that the partition's replicas do not answer. */
static bool serve_merge(struct catalogue_request *r)
{
    struct reader arguments = reader_of(buf_str(&r->text));
    const struct core_definition *d = find_edge(r, next_argument(&arguments));
    u64 partition = next_number(&arguments), node = next_number(&arguments);
    struct buf words = {0}, reply = {0};
    struct ring_link_request request;

    if (!d) return false;
    for (str piece; options_next(&arguments, &piece);) buf_append_str(&words, piece);
    bool is_valid = !arguments.bad && partition < merge_partition_count(&r->job, r->keyspace) &&
                    read_request(buf_str(&words), node, &request);
    if (is_valid)
        merge_ask_replicas(&r->job, r->keyspace, d->made, (u32)partition, &request, &reply);
    resp_bulk(&r->w, buf_str(&reply));
    buf_done(&words);
    buf_done(&reply);
    return is_valid || job_fail(&r->job, "ERR syntax error");
}

void door_q_link_merge(struct call *call) { begin_request(call, serve_merge); }

/* ---- The entry of an edge ---- */

/* An edge that never returns would make the hub remember every change. The hub may have been the silent
 * side, so the edge gets time to dial after this runner has started. The same holds after a lack of
 * space, during which the hub cannot record a contact. */
static bool forget_when_due(struct link_runner *r)
{
    struct link *l = &r->link;
    nanos *started_at = r->state, now = job_now(&r->job), limit = l->definition.forget_after;
    bool lacks_space = merge_is_over_quota(&r->job, l->keyspace) ||
                       node_self(r->job.door->node)->full_nodes.count;

    if (!*started_at || lacks_space) *started_at = now;
    if (!l->cursor.contact_ms) return note_contact(&r->job, l);
    if (job_time_ms(&r->job) - l->cursor.contact_ms <= (i64)(limit / NANOS_MS) ||
        now - *started_at < u64_min(limit, REDIAL_GRACE))
        return job_sleep(&r->job, FORGET_CHECK_INTERVAL) && link_read_cursor(&r->job, l);
    self_event(node_self(r->job.door->node), LOG_WARN,
               "link %.*s is dropped, because its edge was silent for longer than forget-after=",
               STR_ARG(l->name));
    return link_define(&r->job, l, LINK_ENDING);
}

const struct link_mode link_mode_edge = {.name = "edge",
                                         .kind = CORE_EDGE,
                                         .is_dialed = true,
                                         .state_bytes = sizeof(nanos),
                                         .step = forget_when_due,
                                         .count_unsent = merge_count_unsent};
