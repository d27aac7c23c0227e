/* Q.LINK SWITCH, YIELD and PROMOTE: how a mirror becomes writable.
 *
 * A switch is durable state on both sides, and the mirror's runner drives it:
 *
 *   1. The mirror's definition becomes LINK_SWITCHING, and the runner compares the sides.
 *   2. Q.LINK YIELD defines the reverse link at the source, whose guard makes the source read-only.
 *   3. The mirror follows up to a barrier taken after that, records the source (fence.h), and commits
 *      LINK_DRAINED.
 *   4. It subscribes the reverse link to its own changes, and only then ends its own link.
 *   5. The reverse link finds that subscription, and follows it without a scan.
 *
 * Each step can be repeated. The subscription of step 4 proves the drain, so the former source never
 * discards a change that the new one lacks. The reverse link has the next unused token.
 *
 * The first commit of the reverse link's cursor decides between step 2 and a cancel. */
#include "feature/links/mirror.h"

#include "base/hex.h"
#include "base/mutant.h"
#include "base/options.h"
#include "feature/catalogue/request.h"
#include "feature/links/compare.h"
#include "feature/links/feature.h"
#include "feature/links/fence.h"
#include "frontend/redis/dispatch.h"
#include "server/host/parts.h"
#include "server/node/node_calls.h"

#define YIELD_TIMEOUT  (20 * NANOS_SEC) /* in addition: the source changes its catalogue twice */
#define CHECK_ATTEMPTS 12               /* until one reaches a node that may change the catalogue */
#define FREEZE_LAG_MS  3000
#define DRAIN_PATIENCE (3 * NANOS_SEC)
#define TOO_LATE       "the source has yielded, so the switch cannot be cancelled"

u64 switch_reverse_token(const struct link_definition *d) { return d->token + 1 + d->cancels; }
static u64 former_token(const struct link_definition *reverse)
{
    return reverse->token - 1 - reverse->cancels;
}

/* ---- The mirror ---- */

static void put_option(struct resp_writer *w, u32 *count, const char *name, str value)
{
    struct buf text = {0};

    if (!value.len) return;
    buf_printf(&text, "%s=%.*s", name, STR_ARG(value));
    resp_bulk(w, buf_str(&text));
    buf_done(&text);
    ++*count;
}

/* The reverse link can be switched back without further options. */
static u32 put_reverse_options(const struct link_definition *d, struct buf *out)
{
    struct resp_writer w = {out, 2};
    struct buf timeout = {0};
    u32 count = 0;

    buf_printf(&timeout, "%llums", (unsigned long long)(d->timeout / NANOS_MS));
    put_option(&w, &count, "mode", STR("mirror"));
    put_option(&w, &count, "from", d->back.text);
    put_option(&w, &count, "credentials", d->back_credentials);
    put_option(&w, &count, "back", d->from.text);
    put_option(&w, &count, "back-credentials", d->credentials);
    put_option(&w, &count, "backlog", NUMBER_STR(d->backlog));
    put_option(&w, &count, "timeout", buf_str(&timeout));
    put_option(&w, &count, "replace", STR("yes"));
    buf_done(&timeout);
    return count;
}

bool switch_send_yield(struct job *job, const struct link *l, struct link_connection *remote,
                       const char *what, str *reply)
{
    struct link_side own = link_local_side(job_map(job), l->keyspace);
    u64 token = switch_reverse_token(&l->definition);
    struct buf options = {0}, ids = {0};
    struct commands list = {0};

    struct resp_writer w = commands_begin(&list, 8 + put_reverse_options(&l->definition, &options));
    hex_append(&ids, &token, sizeof token);
    hex_append(&ids, own.cluster.bytes, sizeof own.cluster.bytes);
    resp_bulk_text(&w, "Q.LINK");
    resp_bulk_text(&w, "YIELD");
    resp_bulk(&w, l->name);
    resp_bulk(&w, str_from(buf_bytes(&ids), 2 * sizeof token));
    resp_bulk_integer(&w, l->definition.cancels);
    resp_bulk(&w, str_from(buf_bytes(&ids) + 2 * sizeof token, 2 * sizeof own.cluster.bytes));
    resp_bulk_integer(&w, own.keyspace);
    resp_bulk_text(&w, what);
    buf_append_str(w.out, buf_str(&options));
    buf_done(&options);
    buf_done(&ids);
    return link_send(remote, &list, l->definition.timeout + YIELD_TIMEOUT, reply);
}

/* Under a steady load every fetch is large, although the mirror keeps up. */
static bool has_nearly_caught_up(struct link_runner *r)
{
    const struct mirror *m = r->state;

    return !m->has_backlog || job_time_ms(&r->job) - r->link.cursor.current_ms < FREEZE_LAG_MS;
}

/* A source that has yielded was compared by an earlier runner, and its clients wait. */
static bool compare_once(struct link_runner *r)
{
    if (!r->is_compared)
        r->is_compared = link_greet(r->remote, &r->link) &&
                         (link_greeting_of(r->remote)->follows_caller || compare_values(r));
    return r->is_compared;
}

/* The source stays writable until the mirror has nearly caught up. The cursor keeps an error until
 * this step succeeds. */
bool switch_step(struct link_runner *r)
{
    struct mirror *m = r->state;
    struct link *l = &r->link;

    if (!compare_once(r)) return false;
    if (!m->has_drain_end && has_nearly_caught_up(r)) {
        if (!switch_send_yield(&r->job, l, r->remote, "FREEZE", &(str){0}) ||
            !link_feed_barrier(&r->job, l, r->remote, &m->drain_end))
            return false;
        m->has_drain_end = true;
        /* The barrier omits what another client has acknowledged. One more fetch reports that. */
        if (!MUTANT(switch_skips_drain)) return true;
    }
    l->cursor.error[0] = 0;
    if (!m->has_drain_end) return true;
    if (change_place_compare(&l->cursor.place, &m->drain_end) < 0 && !MUTANT(switch_skips_drain))
        return true;
    struct link_cursor next = l->cursor;
    next.stage = LINK_DRAINED;
    return mirror_check_complete(r) && compare_key_counts(r) && fence_record_source(r) &&
           link_commit(&r->job, l, NULL, &next);
}

/* The guard waits for the mirror's last transaction, which the subscription must not record. */
bool switch_subscribe_reverse(struct job *job, const struct link *l)
{
    struct commands list = {0};

    if (!link_send_guard(job, l)) return false;
    link_feed_put_subscribe(switch_reverse_token(&l->definition), l->definition.backlog, "EFFECTS",
                            &list);
    return job_send(job, l->keyspace, &list);
}

/* ---- SWITCH name [back=URL] [back-credentials=NAME], or SWITCH name cancel=yes|check=yes ---- */

static bool has_same_name(str a, str b)
{
    const u8 *sign = a.len ? memchr(a.at, '=', a.len) : NULL;

    return sign && str_begins(b, str_from(a.at, (size_t)(sign - a.at) + 1));
}

/* `given` replaces the options of the same names. link_done(out) in any case. */
static bool with_options(struct job *job, const struct link *l, str given, struct link *out)
{
    struct link_definition changed = l->definition;
    struct buf options = {0}, text = {0};
    str option, other;

    for (struct reader r = reader_of(l->definition.options); options_next(&r, &option);) {
        bool is_replaced = false;
        for (struct reader g = reader_of(given); options_next(&g, &other);)
            is_replaced |= has_same_name(option, other);
        if (!is_replaced) options_put(NULL, &option, 1, &options);
    }
    buf_append_str(&options, given);
    changed.options = buf_str(&options);
    link_encode(&changed, &text);
    bool ok = link_init_new(job, out, l->keyspace, l->name, l->owner, buf_str(&text));
    out->epoch = l->epoch;
    buf_done(&options);
    buf_done(&text);
    return ok;
}

static bool ask_source(struct job *job, const struct link *l, const char *what)
{
    bool ok = false;

    if (!l->definition.back.text.len)
        return job_fail(job,
                        "ERR a switch needs back=URL, by which the source reaches this keyspace");
    for (u32 i = 0; !ok && i < CHECK_ATTEMPTS && (!i || link_refusal_is(job, "ELSEWHERE")); i++) {
        struct link_connection *remote = link_connect(job, l, LINK_FOR_UPKEEP);
        ok = remote && switch_send_yield(job, l, remote, what, &(str){0});
        link_release(remote);
    }
    return ok;
}

static bool check_is_mirror(struct job *job, const struct link *l)
{
    if (l->definition.mode != &link_mode_mirror) return job_fail(job, "ERR the link is no mirror");
    if (l->is_restored)
        return job_fail(job, "ERR the link was restored; `quorate link drop` frees its keyspace");
    return l->definition.phase >= LINK_ACTIVE ||
           job_fail(job, "ERR the mirror has no complete copy yet");
}

static bool check_same_switch(struct job *job, const struct link_definition *pending,
                              const struct link_definition *asked)
{
    return (str_equal(pending->back.text, asked->back.text) &&
            str_equal(pending->back_credentials, asked->back_credentials)) ||
           job_fail(job, "ERR a switch with other options is under way; cancel=yes ends it");
}

static bool check_history(struct job *job, struct link *l)
{
    struct link_connection *remote = link_connect(job, l, LINK_FOR_UPKEEP);
    bool ok = remote && link_read_cursor(job, l) && link_feed_check_history(job, l, remote);

    link_release(remote);
    return ok;
}

static bool begin_switch(struct catalogue_request *r, struct link *l)
{
    bool is_pending = l->definition.phase == LINK_SWITCHING;
    struct link changed;

    if (!is_pending && l->definition.phase != LINK_ACTIVE)
        return job_fail(&r->job, "ERR the link is ending, or the previous switch is not complete");
    bool ok = with_options(&r->job, l, buf_str(&r->text), &changed) &&
              (is_pending ? check_same_switch(&r->job, &l->definition, &changed.definition)
                          : ask_source(&r->job, &changed, "CHECK") && check_history(&r->job, l) &&
                                link_define(&r->job, &changed, LINK_SWITCHING));
    link_done(&changed);
    return ok;
}

/* A drained cursor remains possible if an operator has dropped the reverse link by force. */
static bool cancel_switch(struct job *job, struct link *l)
{
    if (l->definition.phase == LINK_ACTIVE) return job_fail(job, "ERR no switch is under way");
    if (l->definition.phase != LINK_SWITCHING) return job_fail(job, "ERR " TOO_LATE);
    if (!ask_source(job, l, "CANCEL") || !link_read_cursor(job, l)) return false;
    if (l->cursor.stage >= LINK_DRAINED) return job_fail(job, "ERR " TOO_LATE);
    l->definition.cancels++;
    return link_define(job, l, LINK_ACTIVE);
}

static bool serve_cancel_switch(struct catalogue_request *r)
{
    struct link l;
    bool ok = link_find(r, &l) && check_is_mirror(&r->job, &l) && cancel_switch(&r->job, &l);

    link_done(&l);
    return ok;
}

static bool serve_switch(struct catalogue_request *r)
{
    struct link l;
    bool ok = link_find(r, &l) && check_is_mirror(&r->job, &l) && begin_switch(r, &l);

    link_done(&l);
    return ok;
}

static bool serve_missing(struct catalogue_request *r)
{
    struct link l;
    struct link_connection *remote = link_find(r, &l) && check_is_mirror(&r->job, &l)
                                         ? link_connect(&r->job, &l, LINK_FOR_UPKEEP)
                                         : NULL;
    str names;
    bool ok = remote && switch_send_yield(&r->job, &l, remote, "NAMES", &names) &&
              compare_reply_missing(r, l.keyspace, names);

    if (!ok && link_refusal_is(&r->job, "ERR syntax error"))
        (void)job_fail(&r->job, "ERR the source runs an earlier release, which has neither digests "
                                "nor a list of names");
    link_release(remote);
    link_done(&l);
    return ok;
}

void door_q_link_switch(struct call *call)
{
    if (call->argc == 4 && str_equal(call->argv[3], STR("check=yes"))) {
        (void)catalogue_request_start(call, serve_missing);
        return;
    }
    if (call->argc == 4 && str_equal(call->argv[3], STR("cancel=yes"))) {
        (void)catalogue_request_start(call, serve_cancel_switch);
        return;
    }
    for (u32 at = 3; at < call->argc; at++) {
        if (at < 5 && (str_begins(call->argv[at], STR("back=")) ||
                       str_begins(call->argv[at], STR("back-credentials="))))
            continue;
        resp_error(&call->w, "ERR a switch takes only back= and back-credentials=, or cancel=yes");
        return;
    }
    options_put(NULL, call->argv + 3, call->argc - 3,
                &catalogue_request_start(call, serve_switch)->text);
}

/* ---- The source: YIELD name token cancels cluster keyspace what option... ---- */

static bool ask_own_feed(struct job *job, const struct link *reverse, const char *verb)
{
    struct link_id id = link_id_of(former_token(&reverse->definition));
    struct commands list = {0};

    COMMANDS_ADD(&list, STR("Q.FEED"), str_of(verb), str_of(id.text));
    return job_send(job, reverse->keyspace, &list);
}

/* A stopped cursor refuses a late request, and one whose switch an operator has broken off here. */
static bool check_not_stopped(struct job *job, struct link *reverse)
{
    return link_read_cursor(job, reverse) &&
           (reverse->cursor.stage != LINK_STOPPED ||
            job_fail(job, "ERR the switch was broken off at the source; cancel=yes ends it here"));
}

/* Only the reader of a subscription of this keyspace may ask. */
static bool check_is_reader(struct job *job, const struct link *reverse)
{
    return ask_own_feed(job, reverse, "BARRIER") ||
           job_fail(job, "TRYAGAIN the mirror's subscription cannot be read: %s", job->error);
}

/* The caller chooses the address, so any other file would give it another cluster's password. */
static bool check_own_credentials(struct job *job, const struct link *reverse)
{
    str file = reverse->definition.credentials;

    return !file.len || str_equal(file, reverse->owner) || access_is_open(job->door->access) ||
           job_fail(
               job,
               "NOPERM back-credentials= must be '%.*s', the name of the link's user at the source",
               STR_ARG(reverse->owner));
}

static bool check_value_max(struct job *job, const struct link_greeting *mirror)
{
    i64 own = (i64)job->door->config->value_bytes_max;

    return mirror->value_bytes_max <= own ||
           job_fail(job,
                    "ERR after the switch the source is a mirror, so its --value-max of %lld must "
                    "be at least the other cluster's, which is %lld",
                    (long long)own, (long long)mirror->value_bytes_max);
}

static bool check_yield(struct job *job, struct link *reverse)
{
    const struct core_definition *named = link_named(job_map(job), reverse->name);
    const struct core_definition *owning = core_owning_link_of(job_map(job), reverse->keyspace);
    struct link_greeting greeting;

    if (!check_own_credentials(job, reverse)) return false;
    if (core_view_of(job_map(job), reverse->keyspace) || (owning && owning != named) ||
        (owning && !reverse->epoch))
        return job_fail(job, "ERR the source is itself a view or a mirror");
    if (named && !reverse->epoch) return job_fail(job, "ERR the source has a link of this name");
    return check_is_reader(job, reverse) && check_not_stopped(job, reverse) &&
           link_check_new(job, reverse, &greeting) && check_value_max(job, &greeting);
}

/* *phase is that of the reverse link in the catalogue; LINK_PREPARING if there is none. */
static bool open_reverse(struct catalogue_request *r, struct link *reverse, enum link_phase *phase)
{
    struct link old;

    *phase = LINK_PREPARING;
    if (!link_init_new(&r->job, reverse, r->keyspace, r->name, r->user, buf_str(&r->text)))
        return false;
    if (reverse->definition.mode != &link_mode_mirror)
        return job_fail(&r->job, "ERR the link is no mirror");
    if (link_find(r, &old) && !old.is_restored && old.keyspace == r->keyspace &&
        old.definition.token == reverse->definition.token) {
        reverse->epoch = old.epoch;
        *phase = old.definition.phase;
    }
    link_done(&old);
    return true;
}

static bool may_change_catalogue(struct job *job)
{
    const struct partition *core = parts_find(node_parts(job->door->node), PART_CORE);

    return access_is_open(job->door->access) || (core && core->part) ||
           job_fail(job, "ELSEWHERE from= needs a node with a replica of the metadata service");
}

static bool serve_check(struct catalogue_request *r)
{
    struct link reverse;
    enum link_phase phase;
    bool ok = open_reverse(r, &reverse, &phase) && may_change_catalogue(&r->job) &&
              check_yield(&r->job, &reverse) && link_mode_mirror.check_data(&r->job, &reverse);

    link_done(&reverse);
    return ok;
}

static bool freeze(struct job *job, struct link *reverse, enum link_phase phase)
{
    if (phase >= LINK_ENDING) return job_fail(job, "ERR the switch is being broken off");
    if (phase == LINK_PREPARING &&
        !(check_yield(job, reverse) && link_establish(job, reverse, LINK_YIELDED)))
        return false;
    return check_not_stopped(job, reverse) &&
           (reverse->version || link_commit(job, reverse, NULL, &reverse->cursor));
}

/* If a FREEZE defines the reverse link in spite of this, its runner finds the cursor stopped, and
 * removes the link. */
static bool cancel_reverse(struct job *job, struct link *reverse)
{
    if (!link_read_cursor(job, reverse)) return false;
    if (reverse->cursor.stage == LINK_STOPPED) return true;
    if (reverse->version) return job_fail(job, "ERR " TOO_LATE);
    return check_is_reader(job, reverse) &&
           link_commit(job, reverse, NULL, &(struct link_cursor){.stage = LINK_STOPPED});
}

static bool serve_cancel(struct catalogue_request *r)
{
    struct link reverse;
    enum link_phase phase;
    bool ok = open_reverse(r, &reverse, &phase) && cancel_reverse(&r->job, &reverse);

    link_done(&reverse);
    return ok;
}

static bool serve_freeze(struct catalogue_request *r)
{
    struct link reverse;
    enum link_phase phase;
    bool ok = open_reverse(r, &reverse, &phase) && freeze(&r->job, &reverse, phase);

    link_done(&reverse);
    return ok;
}

static bool serve_fence(struct catalogue_request *r)
{
    struct link reverse, fence = {0};
    struct buf option = {0};
    enum link_phase phase;

    options_put(NULL, (const str[]){STR("replace=no")}, 1, &option);
    bool ok = open_reverse(r, &reverse, &phase) && may_change_catalogue(&r->job) &&
              check_own_credentials(&r->job, &reverse) &&
              with_options(&r->job, &reverse, buf_str(&option), &fence) &&
              fence_establish(&r->job, &fence);
    buf_done(&option);
    link_done(&fence);
    link_done(&reverse);
    return ok;
}

void door_q_link_yield(struct call *call)
{
    str what = call->argv[7];
    bool (*serve)(struct catalogue_request * r) = str_is_word(what, "check")    ? serve_check
                                                  : str_is_word(what, "freeze") ? serve_freeze
                                                  : str_is_word(what, "cancel") ? serve_cancel
                                                  : str_is_word(what, "fence")  ? serve_fence
                                                  : str_is_word(what, "names") ? compare_serve_names
                                                                               : NULL;
    struct link_definition d = {0};
    struct buf options = {0};
    i64 cancels;

    if (call->request_bytes > CORE_DEFINITION_BYTES_MAX ||
        !hex_read(call->argv[3], (u8 *)&d.token, sizeof d.token) ||
        !str_to_i64(call->argv[4], &cancels) || cancels < 0 || cancels > UINT32_MAX ||
        !link_read_side(call->argv[5], call->argv[6], &d.peer) || !serve) {
        resp_error(&call->w, "ERR syntax error");
        return;
    }
    options_put(NULL, call->argv + 8, call->argc - 8, &options);
    d.cancels = (u32)cancels;
    d.options = buf_str(&options);
    link_encode(&d, &catalogue_request_start(call, serve)->text);
    buf_done(&options);
}

static bool await_subscription(struct link_runner *r)
{
    nanos deadline = job_now(&r->job) + (r->link.cursor.error[0] ? 0 : DRAIN_PATIENCE);
    struct change_place barrier;

    while (!link_feed_barrier(&r->job, &r->link, r->remote, &barrier)) {
        if (!link_refusal_is(&r->job, "NOFEED")) return false;
        if (job_now(&r->job) >= deadline)
            return job_fail(&r->job,
                            LINK_ERROR "the other cluster has not completed the switch, so "
                                       "this keyspace may have writes that it lacks");
        if (!job_sleep(&r->job, 5 * LINK_POLL)) return false;
    }
    return true;
}

bool switch_await_reverse(struct link_runner *r)
{
    struct link *l = &r->link;
    struct link_cursor next = {.stage = LINK_FOLLOWING};

    if (l->cursor.stage != LINK_FOLLOWING &&
        !(await_subscription(r) && link_commit(&r->job, l, NULL, &next)))
        return false;
    return ask_own_feed(&r->job, l, "UNSUBSCRIBE") && link_define(&r->job, l, LINK_ACTIVE);
}

/* ---- PROMOTE name [FORCE] ---- */

static bool promote(struct catalogue_request *r, struct link *l)
{
    bool is_forced = r->text.len;
    enum link_phase phase = l->definition.phase;
    char place[CHANGE_PLACE_TEXT];

    if (!is_forced && !fence_check_absent(&r->job, l)) return false;
    if (!is_forced && (phase == LINK_SWITCHING || phase == LINK_YIELDED))
        return job_fail(&r->job, "ERR a switch is under way, so the other side may become writable "
                                 "too; if it is lost for good, use FORCE");
    if (!is_forced && phase == LINK_ACTIVE && !link_check_source_is_lost(&r->job, l))
        return job_fail(
            &r->job,
            "ERR the source may go on taking writes; use `quorate link switch`, or FORCE: %s",
            r->job.error);
    if (!link_end(&r->job, l)) return false;
    if (!link_read_cursor(&r->job, l))
        return job_fail(&r->job, "UNKNOWN the mirror is promoted, but its position was not read");
    resp_array(&r->w, 2);
    resp_bulk(&r->w, change_place_print(&l->cursor.applied, place));
    resp_integer(&r->w, l->cursor.current_ms);
    return true;
}

static bool serve_promote(struct catalogue_request *r)
{
    struct link l;
    bool ok = link_find(r, &l) && check_is_mirror(&r->job, &l) && promote(r, &l);

    link_done(&l);
    return ok;
}

void door_q_link_promote(struct call *call)
{
    bool is_forced;

    if (!link_read_force(call, &is_forced)) return;
    struct catalogue_request *r = catalogue_request_start(call, serve_promote);
    if (is_forced) buf_append_u8(&r->text, 1);
}
