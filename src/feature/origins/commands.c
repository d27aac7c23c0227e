/* Q.ORIGIN SET, SHOW and DROP. Each can be repeated after an unknown outcome. */
#include "feature/origins/origins.h"

#include "base/mutant.h"
#include "feature/catalogue/propose.h"
#include "feature/catalogue/request.h"
#include "feature/origins/feature.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/object_rights.h"
#include "wire/resp/error_texts.h"

#include <stdio.h>

bool origin_configure(struct job *job, const struct origin_settings *settings)
{
    struct commands list = {0};
    struct buf bytes = {0};

    origin_settings_encode(settings, &bytes);
    COMMANDS_ADD(&list, STR("Q.ORIGIN"), STR("CONFIGURE"), buf_str(&bytes));
    buf_done(&bytes);
    return job_send(job, settings->keyspace, &list);
}

struct counts { /* of all partitions */
    i64 pending, reserved_rows;
    char error[2 * ORIGIN_ERROR_BYTES_MAX]; /* of one pending write */
};

static bool read_counts(struct catalogue_request *r, struct counts *out)
{
    struct commands list = {0};
    i64 count, pending, rows;
    str rest, whole, error;

    *out = (struct counts){0};
    COMMANDS_ADD(&list, STR("Q.ORIGIN"), STR("COUNTS"));
    if (!job_send(&r->job, r->keyspace, &list)) return false;
    if (!resp_take_number(r->job.replies, '*', &count, &rest))
        return job_reply_is_malformed(&r->job);
    while (rest.len) {
        if (!resp_take_number(rest, ':', &pending, &rest) ||
            !resp_take_number(rest, ':', &rows, &rest) || !resp_take_bulk(&rest, &whole, &error))
            return job_reply_is_malformed(&r->job);
        out->pending += pending;
        out->reserved_rows += rows;
        if (error.len) (void)snprintf(out->error, sizeof out->error, "%.*s", STR_ARG(error));
    }
    return true;
}

/* Replaces the definition of that epoch. An empty text removes it. */
static bool define(struct catalogue_request *r, u64 epoch, str text)
{
    const struct catalogue_change change = {.removes = !text.len,
                                            .keyspace = r->keyspace,
                                            .kind = CORE_ORIGIN,
                                            .name = STR(CORE_ORIGIN_NAME),
                                            .owner = r->user.len ? r->user : STR("default"),
                                            .epoch = epoch,
                                            .text = text};

    return catalogue_propose(&r->job, &change);
}

/* Gives the partitions what the catalogue has, once this node sees that it differs from `epoch`. */
static bool configure_after(struct catalogue_request *r, u64 epoch)
{
    struct job *job = &r->job;
    nanos deadline = job_now(job) + job->door->config->request_timeout;
    struct origin_copy now = {0};
    bool ok = false;

    do {
        const struct core *map = job_map(job);
        origin_copy_done(&now);
        bool exists = origin_copy_init(&now, map, r->keyspace);
        if (!map || now.definition.settings.epoch == epoch) continue;
        const struct origin_settings none = {.epoch = core_cluster(map)->epoch,
                                             .keyspace = r->keyspace};
        ok = origin_configure(job, exists ? &now.definition.settings : &none);
    } while (!ok && job_now(job) < deadline && job_sleep(job, ORIGIN_POLL_MAX));
    origin_copy_done(&now);
    return ok || job_fail(job, "UNKNOWN the definition has changed, but not all partitions have "
                               "confirmed it; their leaders complete the change");
}

static struct catalogue_request *start_request(struct call *call,
                                               bool (*serve)(struct catalogue_request *r))
{
    const struct keyspace_routes *k = routes_fresh(call->door->routes, call->client->keyspace);

    if (k->has_link) {
        resp_error(&call->w, RESP_TEXT_FOLLOWS_LINK "; see `quorate link status`");
        return NULL;
    }
    if (!catalogue_check_keyspace(call, "an origin needs")) return NULL;
    return catalogue_request_start(call, serve);
}

/* ---- SET option... ---- */

static bool check_first(struct catalogue_request *r)
{
    struct counts counts;

    if (!read_counts(r, &counts)) return false;
    return !counts.reserved_rows ||
           job_fail(&r->job, "ERR an origin reserves databases 13 to 15, and they are not empty");
}

/* Clients can use a restored keyspace as soon as its definition has an owner, so the partitions get
 * their settings before that. */
static bool check_change(struct catalogue_request *r, const struct origin_copy *old,
                         struct origin_settings wanted)
{
    const struct origin_settings *was = &old->definition.settings;

    if (was->type != wanted.type || !str_equal(was->prefix, wanted.prefix))
        return job_fail(&r->job, "ERR type= and prefix= of an origin cannot change; drop it first");
    wanted.epoch = was->epoch;
    wanted.keyspace = was->keyspace;
    wanted.generation = was->generation;
    return !old->is_restored || origin_configure(&r->job, &wanted);
}

static bool serve_set(struct catalogue_request *r)
{
    struct origin_definition d;
    struct problem problem;
    struct origin_copy old;

    if (!origin_parse(buf_str(&r->text), &d, &problem))
        return job_fail(&r->job, "ERR %s", problem.text);
    if (d.settings.write_mode && !d.names_conditional)
        return job_fail(&r->job, "ERR write= needs conditional=yes, or conditional=no if no other "
                                 "program changes these keys at the origin");
    if (!origin_is_allowed(origins_of(r->job.door), &d))
        return job_fail(&r->job, "ERR the address of url= is not on this node's allow-list; start "
                                 "each node with --origin-http HOST:PORT");
    bool exists = origin_copy_init(&old, job_map(&r->job), r->keyspace);
    u64 epoch = old.definition.settings.epoch;
    bool ok = (exists ? check_change(r, &old, d.settings) : check_first(r)) &&
              define(r, epoch, buf_str(&r->text)) && configure_after(r, epoch);
    origin_copy_done(&old);
    return ok;
}

void door_q_origin_set(struct call *call)
{
    if (!catalogue_check_size(call, "a definition")) return;
    if (routes_fence(call->door->routes, call->client->keyspace)) {
        resp_error(&call->w, "ERR a keyspace with require-fence cannot have an origin");
        return;
    }
    struct catalogue_request *r = start_request(call, serve_set);
    if (r) origin_encode(call->argv + 2, call->argc - 2, &r->text);
}

/* ---- SHOW ---- */

static const char *state_of(const struct origin_copy *origin, const struct counts *counts)
{
    if (origin->is_restored) return "restored";
    if (origin->definition.is_dropping) return "dropping";
    return counts->error[0] ? "retrying" : "active";
}

static void put_origin(struct resp_writer *w, const struct origin_copy *origin,
                       const struct counts *counts)
{
    resp_map(w, 4);
    resp_bulk_text(w, "state");
    resp_bulk_text(w, state_of(origin, counts));
    resp_bulk_text(w, "options");
    catalogue_reply_options(w, origin->definition.options);
    resp_bulk_text(w, "pending");
    resp_integer(w, counts->pending);
    resp_bulk_text(w, "error");
    resp_bulk_text(w, counts->error);
}

/* An error quotes the origin's answer after a colon, and the key in parentheses. */
static void hide_details(struct counts *counts)
{
    size_t kept = strcspn(counts->error, ":(");

    if (!counts->error[kept]) return;
    kept -= kept && counts->error[kept - 1] == ' ';
    (void)snprintf(counts->error + kept, sizeof counts->error - kept,
                   " (the rest is hidden, because this user may not read all keys)");
}

/* r->text has a byte if the user may read all keys. */
static bool serve_show(struct catalogue_request *r)
{
    struct origin_copy origin;
    struct counts counts = {0};
    bool ok = origin_copy_init(&origin, job_map(&r->job), r->keyspace)
                  ? read_counts(r, &counts)
                  : job_fail(&r->job, RESP_TEXT_NO_ORIGIN);

    if (!r->text.len) hide_details(&counts);
    if (ok) put_origin(&r->w, &origin, &counts);
    origin_copy_done(&origin);
    return ok;
}

void door_q_origin_show(struct call *call)
{
    struct catalogue_request *r = start_request(call, serve_show);

    if (r && redis_user_reads_whole_feed(call)) buf_append_u8(&r->text, 1);
}

/* ---- DROP [FORCE] ---- */

static bool await_deliveries(struct catalogue_request *r, nanos timeout)
{
    nanos deadline = job_now(&r->job) + timeout;
    struct counts counts;

    while (read_counts(r, &counts)) {
        if (!counts.pending) return true;
        if (job_now(&r->job) >= deadline || counts.error[0])
            return job_fail(&r->job,
                            KV_ORIGIN_ERROR "the origin has not confirmed the writes of %lld keys; "
                                            "try again later, or discard them with FORCE",
                            (long long)counts.pending);
        if (!job_sleep(&r->job, ORIGIN_POLL_MAX)) break;
    }
    return false;
}

/* A write may become pending after the first count, so the second one follows a definition that
 * refuses new writes. *epoch becomes that of the changed definition. */
static bool drain(struct catalogue_request *r, const struct origin_copy *origin, u64 *epoch)
{
    const struct origin_definition *d = &origin->definition;
    struct buf text = {0};

    if (!await_deliveries(r, origin->is_restored ? 0 : d->timeout)) return false;
    if (origin->is_restored) return true;
    origin_encode_dropping(d, &text);
    bool ok = define(r, *epoch, buf_str(&text)) && configure_after(r, *epoch);
    const struct core *map = job_map(&r->job);
    const struct core_definition *now = map ? core_origin_of(map, r->keyspace) : NULL;
    if (now && str_equal(now->text, buf_str(&text))) *epoch = now->changed;
    buf_done(&text);
    return ok && await_deliveries(r, d->timeout);
}

static bool serve_drop(struct catalogue_request *r)
{
    struct origin_copy origin;
    bool is_valid = origin_copy_init(&origin, job_map(&r->job), r->keyspace);
    bool is_forced = r->name.len || !is_valid || MUTANT(origin_drop_discards_writes);
    u64 epoch = origin.definition.settings.epoch;
    bool ok = (epoch || job_fail(&r->job, RESP_TEXT_NO_ORIGIN)) &&
              (is_forced || drain(r, &origin, &epoch)) && define(r, epoch, STR("")) &&
              configure_after(r, epoch);

    origin_copy_done(&origin);
    return ok;
}

void door_q_origin_drop(struct call *call)
{
    if (call->argc > 3 || (call->argc == 3 && !str_is_word(call->argv[2], "force")))
        resp_error(&call->w, "ERR syntax error");
    else
        (void)start_request(call, serve_drop);
}
