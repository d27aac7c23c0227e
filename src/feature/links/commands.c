/* Q.LINK CREATE, DROP and HELLO. Each can be repeated after an unknown outcome. */
#include "feature/links/links.h"

#include "base/hex.h"
#include "base/options.h"
#include "feature/catalogue/guard.h"
#include "feature/catalogue/propose.h"
#include "feature/catalogue/request.h"
#include "feature/links/cache.h"
#include "feature/links/compare.h"
#include "feature/links/feature.h"
#include "feature/links/fence.h"
#include "feature/links/merge.h"
#include "frontend/redis/dispatch.h"
#include "model/core/buckets.h"
#include "model/core/flows.h"
#include "model/kv/kv.h"

#include <stdio.h>

#define INTO_OPTION "into="
#define START_WAIT  (5 * NANOS_SEC)
#define END_WAIT    (15 * NANOS_SEC)

bool link_find(struct catalogue_request *r, struct link *out)
{
    const struct core *map = job_map(&r->job);
    const struct core_definition *d = link_named(map, r->name);

    *out = (struct link){0};
    if (!d) return job_fail(&r->job, "ERR there is no such link");
    return link_init_stored(out, map, d) ||
           job_fail(&r->job, "ERR the link's definition is invalid");
}

bool link_read_side(str cluster, str keyspace, struct link_side *out)
{
    i64 id = 0;
    bool is_valid = hex_read(cluster, out->cluster.bytes, sizeof out->cluster.bytes) &&
                    str_to_i64(keyspace, &id) && id > 0 && id <= UINT32_MAX;

    out->keyspace = (u32)id;
    return is_valid;
}

bool link_read_force(struct call *call, bool *is_forced)
{
    *is_forced = call->argc == 4 && str_is_word(call->argv[3], "force");
    if (call->argc != 3u + *is_forced) resp_error(&call->w, "ERR syntax error");
    return call->argc == 3u + *is_forced;
}

bool link_count_keys(struct job *job, u32 keyspace, u32 first, i64 *count)
{
    struct commands list = {0};
    i64 keys;

    for (u32 db = first; db < KV_DATABASES; db++) {
        COMMANDS_ADD(&list, STR("SELECT"), NUMBER_STR(db));
        COMMANDS_ADD(&list, STR("DBSIZE"));
    }
    COMMANDS_ADD(&list, STR("SELECT"), STR("0"));
    if (!job_send(job, keyspace, &list)) return false;
    *count = 0;
    for (str rest = job->replies; rest.len;) {
        if (resp_take_number(rest, ':', &keys, &rest))
            *count += keys;
        else if (!str_take_prefix(&rest, STR("+OK\r\n")))
            return job_reply_is_malformed(job);
    }
    return true;
}

static bool check_keyspace(struct job *job, const struct link_mode *mode, u32 keyspace,
                           bool is_source)
{
    const struct core_keyspace *k = core_keyspace(job_map(job), keyspace);

    assert(mode);
    if (!k) return job_fail(job, "ERR the keyspace was dropped");
    if (!mode->probe && (k->id == CORE_KEYSPACE || k->settings[CORE_MODEL] != CORE_MODEL_REDIS))
        return job_fail(job, "ERR a link needs a keyspace with model=redis");
    return mode->check_keyspace(job, k, is_source);
}

/* ---- CREATE name option... ---- */

static bool meet_source(struct job *job, const struct link *l, struct link_greeting *out)
{
    if (l->definition.mode->probe) return l->definition.mode->probe(job, l, out);
    struct link_connection *remote = link_connect(job, l, LINK_FOR_UPKEEP);
    if (!remote) return false;
    *out = *link_greeting_of(remote);
    link_release(remote);
    return true;
}

bool link_check_new(struct job *job, struct link *l, struct link_greeting *source)
{
    const struct link_mode *mode = l->definition.mode;
    struct link_side own = link_local_side(job_map(job), l->keyspace);

    if (!link_name_is_valid(l->name))
        return job_fail(job,
                        "ERR a name has 1 to %d letters, digits, '_', '-' and '.', and begins with "
                        "a letter or a digit",
                        LINK_NAME_BYTES_MAX);
    if (!check_keyspace(job, mode, l->keyspace, false) || !meet_source(job, l, source))
        return false;
    l->definition.peer = source->side;
    return !link_sides_equal(&own, &source->side) ||
           job_fail(job, "ERR from= leads to this very keyspace");
}

/* The second check sees every write, because the guard is on. A command that is killed leaves the link
 * in LINK_PREPARING, and the next one completes or drops it. */
bool link_establish(struct job *job, struct link *l, enum link_phase phase)
{
    const struct link_mode *mode = l->definition.mode;
    char error[JOB_ERROR_BYTES];

    if (mode->check_data && !mode->check_data(job, l)) return false;
    if (!link_define(job, l, LINK_PREPARING) || !link_send_guard(job, l)) return false;
    if (!mode->check_data || mode->check_data(job, l)) return link_define(job, l, phase);
    memcpy(error, job->error, sizeof error);
    return link_undefine(job, l) && job_fail(job, "%s", error);
}

static bool await_start(struct job *job, struct link *l)
{
    nanos deadline = job_now(job) + START_WAIT;

    while (job_now(job) < deadline && job_sleep(job, LINK_POLL)) {
        if (!link_read_cursor(job, l)) continue;
        if (l->cursor.error[0])
            return job_fail(job, LINK_ERROR "the link is defined, but fails: %s", l->cursor.error);
        if (l->version) return true;
    }
    return job_fail(job, "UNKNOWN the link is defined, but has not begun yet; see `quorate link "
                         "status`");
}

/* The map of a node that has just started may still have a dropped link, whose cursor is stopped. */
static bool check_repeated(struct job *job, const struct link *l, struct link *old)
{
    if (!str_equal(old->definition.options, l->definition.options) ||
        old->definition.phase > LINK_ACTIVE)
        return job_fail(job, "ERR a link with this name has other options, or is ending");
    return link_read_cursor(job, old) &&
           (old->cursor.stage != LINK_STOPPED ||
            job_fail(job, "TRYAGAIN another command has changed the link; try again"));
}

/* `old` has the name of `l`, and is NULL if no link has. */
static bool create(struct job *job, struct link *l, struct link *old)
{
    const struct link_mode *mode = l->definition.mode;
    struct link_greeting source;

    assert(mode);
    if (mode->is_dialed) return job_fail(job, "ERR an edge creates its link, with mode=merge");
    if (old && (old->keyspace != l->keyspace || old->definition.mode != mode))
        return job_fail(job, "ERR another link has this name");
    if (old && old->owner.len) return check_repeated(job, l, old);
    l->epoch = old ? old->epoch : 0;
    if (!link_check_new(job, l, &source) ||
        (mode->check_source && !mode->check_source(job, &source)))
        return false;
    /* The keys of a restored mirror or cache are the link's own. */
    bool confirms = old && old->is_restored && !core_is_merge_link((u8)mode->kind);
    return (confirms ? link_define(job, l, LINK_STARTING)
                     : link_establish(job, l, LINK_STARTING)) &&
           await_start(job, l);
}

static bool serve_create(struct catalogue_request *r)
{
    struct link l, old = {0};
    bool exists = link_named(job_map(&r->job), r->name);
    bool ok = link_init_new(&r->job, &l, r->keyspace, r->name, r->user, buf_str(&r->text)) &&
              (!exists || link_find(r, &old)) && create(&r->job, &l, exists ? &old : NULL);

    link_done(&l);
    link_done(&old);
    return ok;
}

/* into= names the keyspace in place of the connection's. 0: the error is written. */
static u32 find_target(struct call *call, str name)
{
    const struct core *map = routes_map(call->door->routes);
    const struct core_keyspace *k = map ? core_keyspace_named(map, name) : NULL;

    if (map && !k) k = core_bucket_named(map, name);
    if (k) return k->id;
    resp_errorf(&call->w, "ERR there is no keyspace '%.*s'; create it first, or set into=",
                (int)size_min(name.len, CORE_NAME_BYTES_MAX), (const char *)name.at);
    return 0;
}

void door_q_link_create(struct call *call)
{
    u32 keyspace = call->client->keyspace->id;
    struct buf options = {0};

    if (!catalogue_check_size(call, "a definition")) return;
    for (u32 at = 3; keyspace && at < call->argc; at++) {
        str option = call->argv[at];
        if (str_take_prefix(&option, STR(INTO_OPTION)))
            keyspace = find_target(call, option);
        else
            options_put(NULL, &option, 1, &options);
    }
    if (keyspace) {
        struct catalogue_request *r = catalogue_request_start(call, serve_create);
        r->keyspace = keyspace;
        link_encode(&(struct link_definition){.token = env_random(call->door->env),
                                              .options = buf_str(&options)},
                    &r->text);
    }
    buf_done(&options);
}

/* ---- DROP name [FORCE] ---- */

static bool is_gone(struct job *job, const struct link *l)
{
    const struct core_definition *d = link_named(job_map(job), l->name);
    struct link_definition now;
    struct problem problem;

    return !d || !link_parse(d->text, &now, &problem) || now.token != l->definition.token;
}

bool link_end(struct job *job, struct link *l)
{
    nanos deadline = job_now(job) + END_WAIT;

    if (l->definition.phase < LINK_ENDING && !link_define(job, l, LINK_ENDING)) return false;
    while (!is_gone(job, l))
        if (job_now(job) >= deadline || !job_sleep(job, LINK_POLL))
            return job_fail(job, "UNKNOWN the link is ending, but is not removed yet; see `quorate "
                                 "link status`");
    return true;
}

/* Such a link has no runner, and its keyspace no changes of a source. */
static bool remove_inactive(struct job *job, const struct core_definition *d)
{
    struct core_text name = d->name;
    const struct catalogue_change undefine = {.removes = true,
                                              .keyspace = core_definition_keyspace(d->id),
                                              .kind = d->kind,
                                              .name = core_str(&name),
                                              .epoch = d->changed};

    if (d->kind == CORE_CACHE_LINK && link_is_restored(d) &&
        !cache_attach_origin(job, undefine.keyspace))
        return false;
    if (!catalogue_propose(job, &undefine)) return false;
    if (core_link_owns_keyspace(undefine.kind)) /* if this fails, the leaders remove the guard */
        (void)catalogue_send_guard(job, undefine.keyspace,
                                   redis_policies_guard(job_map(job), undefine.keyspace));
    return true;
}

static bool end_and_leave(struct catalogue_request *r, struct link *l)
{
    const struct link_mode *mode = l->definition.mode;
    enum link_phase phase = l->definition.phase;
    bool is_forced = r->text.len;

    if (!is_forced && !fence_check_absent(&r->job, l)) return false;
    if ((phase == LINK_SWITCHING || phase == LINK_YIELDED) && !is_forced)
        return job_fail(&r->job, "ERR a switch is under way, and both sides might take writes "
                                 "after a drop; wait, or use FORCE");
    if (!is_forced && mode->check_drop && !mode->check_drop(&r->job, l)) return false;
    if (!link_end(&r->job, l)) return false;
    if (!mode->leave) return true;
    struct link_connection *remote = link_connect(&r->job, l, LINK_FOR_UPKEEP);
    if (!remote || !mode->leave(&r->job, l, remote)) {
        struct link_id id = link_id_of(l->definition.token);
        struct name_at_hub edge = merge_name_at_hub(l);
        resp_bulk_text(&r->w, mode == &link_mode_merge ? edge.text : id.text);
    }
    link_release(remote);
    return true;
}

/* The reply is OK, or the name of the subscription or the edge that remains in the other cluster.
 * Only FORCE removes the record of a former source. */
static bool serve_drop(struct catalogue_request *r)
{
    const struct core_definition *d = (r->text.len ? link_or_record_named
                                                   : link_named)(job_map(&r->job), r->name);
    struct link l;
    bool is_valid = link_find(r, &l);
    bool ok = is_valid && l.owner.len ? end_and_leave(r, &l) : d && remove_inactive(&r->job, d);

    link_done(&l);
    return ok;
}

void door_q_link_drop(struct call *call)
{
    bool is_forced;

    if (!link_read_force(call, &is_forced)) return;
    struct catalogue_request *r = catalogue_request_start(call, serve_drop);
    if (is_forced) buf_append_u8(&r->text, 1);
}

/* ---- HELLO version mode cluster keyspace [DIGEST key... | SWITCHED token] ---- */

struct link_hello {
    const struct link_mode *mode;
    struct link_side caller;
};

/* No data leaves before the map has the record. The definition of an edge shows that copy already. */
static bool record_caller(struct catalogue_request *r, const struct link_hello *hello)
{
    char cluster[2 * sizeof hello->caller.cluster.bytes], label[96], cause[64];

    if (core_is_merge_link((u8)hello->mode->kind)) return true;
    hex_write(hello->caller.cluster.bytes, sizeof hello->caller.cluster.bytes, cluster);
    (void)snprintf(label, sizeof label, COPY_OF_LINK "%.*s/%u", (int)sizeof cluster, cluster,
                   hello->caller.keyspace);
    (void)snprintf(cause, sizeof cause, "a link with mode=%s", hello->mode->name);
    return catalogue_record_copy(&r->job, r->keyspace, label, cause);
}

static bool serve_hello(struct catalogue_request *r)
{
    const struct core *map = job_map(&r->job);
    const struct core_definition *d = core_owning_link_of(map, r->keyspace);
    struct link_greeting own = {link_local_side(map, r->keyspace),
                                .level = core_cluster(map)->version};
    char cluster[2 * sizeof own.side.cluster.bytes];
    struct link_definition link;
    struct problem problem;
    struct link_hello hello;

    memcpy(&hello, buf_bytes(&r->text), sizeof hello);
    if (d && link_phase_of(d) == LINK_STARTING)
        return job_fail(&r->job, "NOTREADY the keyspace is still copying its own source");
    own.follows_caller = d && link_parse(d->text, &link, &problem) &&
                         link_sides_equal(&link.peer, &hello.caller);
    if (!check_keyspace(&r->job, hello.mode, r->keyspace, true) ||
        (hello.mode->greet && !hello.mode->greet(&r->job, r->keyspace, &own)) ||
        !record_caller(r, &hello))
        return false;
    hex_write(own.side.cluster.bytes, sizeof own.side.cluster.bytes, cluster);
    resp_array(&r->w, 7);
    resp_integer(&r->w, LINK_PROTOCOL_VERSION);
    resp_bulk(&r->w, str_from(cluster, sizeof cluster));
    resp_bulk_integer(&r->w, own.side.keyspace);
    resp_integer(&r->w, own.level);
    resp_integer(&r->w, own.follows_caller);
    resp_integer(&r->w, own.other_keys);
    resp_integer(&r->w, (i64)r->job.door->config->value_bytes_max);
    return true;
}

static void serve_hello_option(struct call *call)
{
    str option = call->argv[6];

    if (str_is_word(option, "digest"))
        compare_serve_digests(call, call->argv + 7, call->argc - 7);
    else if (str_is_word(option, "switched") && call->argc == 8)
        fence_serve_state(call, call->argv[7]);
    else
        resp_error(&call->w, "ERR syntax error");
}

/* From here on the connection's reads are linearizable, whatever the keyspace's default. */
void door_q_link_hello(struct call *call)
{
    struct link_hello hello = {.mode = link_mode_named(call->argv[3])};

    if (!str_equal(call->argv[2], NUMBER_STR(LINK_PROTOCOL_VERSION))) {
        resp_errorf(&call->w, "ERR this cluster has version %d of the protocol of links",
                    LINK_PROTOCOL_VERSION);
    } else if (!hello.mode || hello.mode->is_dialed) {
        resp_error(&call->w, "ERR this cluster has no such mode of a link");
    } else if (!link_read_side(call->argv[4], call->argv[5], &hello.caller)) {
        resp_error(&call->w, "ERR syntax error");
    } else if (call->argc > 6) {
        serve_hello_option(call);
    } else {
        call->client->settings.has_level = true;
        call->client->settings.level = (struct level){0};
        buf_append(&catalogue_request_start(call, serve_hello)->text, &hello, sizeof hello);
    }
}
