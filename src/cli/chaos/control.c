#include "cli/chaos/control.h"

#include "base/crc.h"
#include "cli/common/ask.h"
#include "runtime/env/env_real.h"
#include "server/survey/warnings.h"

#include <stdarg.h>

enum { NODE_TIMEOUT_MS = 5000, CHANGE_TIMEOUT_MS = 15000, CHANGE_TRIES = 3, PATH_BYTES = 96 };
enum { RANDOM_DIGITS = 8 };

static bool fail(struct chaos_control *c, const char *format, ...) PRINTF_LIKE(2, 3);
static bool fail(struct chaos_control *c, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(c->problem, sizeof c->problem, format, args);
    va_end(args);
    return false;
}

static bool is_error(const struct chaos_control *c, const char *name)
{
    return strcmp(c->error, name) == 0;
}

static bool is_target(u64 targets, u32 index) { return targets >> index & 1; }

static bool ask(struct chaos_control *c, const struct http_place *place, const char *path,
                const char *form, u32 timeout_ms)
{
    struct http_request q = cli_admin_request(place, path, form, timeout_ms);
    struct http_answer a;

    if (cli_admin_ask(&q, &c->reply, &a)) return true;
    const char *name = a.is_json && !a.refused ? a.error : http_error(&a);
    if (!a.is_json && a.status == 404) name = "NOCHAOS"; /* a release without the route */
    (void)snprintf(c->error, sizeof c->error, "%s", name);
    return fail(c, "%s%s", a.is_json && a.status == 409 ? a.reason : a.problem,
                dial_remedy(a.problem));
}

bool chaos_ask_node(struct chaos_control *c, struct chaos_node *n, const char *suffix,
                    const char *form)
{
    char path[PATH_BYTES];

    (void)snprintf(path, sizeof path, "/v1/chaos%s", suffix);
    if (!ask(c, &n->admin, path, form, NODE_TIMEOUT_MS)) return false;
    n->effects = json_get_u64(&c->reply, 0, "effects");
    return true;
}

bool chaos_lacks_flag(const struct chaos_control *c) { return is_error(c, "NOCHAOS"); }

/* ---- Nodes ---- */

/* A run's id is 8 random digits and their checksum, so no user chooses a scratch name by chance. */
static void put_checksum(char *run)
{
    (void)snprintf(run + RANDOM_DIGITS, RANDOM_DIGITS + 1, "%08x", crc32c(run, RANDOM_DIGITS));
}

bool chaos_control_open(struct chaos_control *c, const struct http_place *entry)
{
    const struct json *j = &c->reply;

    *c = (struct chaos_control){.entry = *entry};
    (void)snprintf(c->run, sizeof c->run, "%08x", (u32)env_real_random());
    put_checksum(c->run);
    (void)snprintf(c->keyspace, sizeof c->keyspace, CHAOS_KEYSPACE_PREFIX "%s", c->run);
    if (!ask(c, entry, "/v1/addresses", NULL, NODE_TIMEOUT_MS)) return false;
    u32 nodes = json_get(j, 0, "nodes");
    if (!nodes || !json_count(j, nodes) || json_count(j, nodes) > ARRAY_LEN(c->nodes))
        return fail(c, "the cluster must have 1 to %zu nodes", ARRAY_LEN(c->nodes));
    for (u32 item = json_each(j, nodes, 0); item; item = json_each(j, nodes, item)) {
        struct chaos_node *n = &c->nodes[c->node_count++];
        n->id = json_get_u64(j, item, "id");
        if (!cli_admin_place(j, item, "admin", &n->admin) ||
            !cli_admin_place(j, item, "redis", &n->redis))
            return fail(c, "the addresses of node %lu are not known yet", n->id);
    }
    return true;
}

bool chaos_find_targets(struct chaos_control *c)
{
    const struct chaos_node *silent = NULL;
    bool has_any = false;

    for (struct chaos_node *n = c->nodes; n < c->nodes + c->node_count; n++) {
        n->allows_chaos = chaos_ask_node(c, n, "", NULL);
        has_any |= n->allows_chaos;
        if (n->allows_chaos) n->boot = json_get_u64(&c->reply, 0, "boot");
        if (!n->allows_chaos && is_error(c, "REFUSED")) return false;
        if (!n->allows_chaos && !chaos_lacks_flag(c)) silent = n;
        str run = n->allows_chaos ? json_get_str(&c->reply, 0, "run") : STR("");
        if (!run.len) continue;
        (void)snprintf(c->error, sizeof c->error, "CHAOSBUSY");
        return fail(c, "chaos run %.*s is in progress; wait for its end, or run quorate chaos stop",
                    STR_ARG(run));
    }
    (void)snprintf(c->error, sizeof c->error, silent ? "UNHEALTHY" : "NOCHAOS");
    if (silent)
        return fail(c, "the cluster is not healthy: node %lu does not answer at %s:%u", silent->id,
                    silent->admin.host, silent->admin.port);
    return has_any || fail(c, "no node was started with --allow-chaos");
}

/* Such a replica does not vote, and `quorate status` has no warning while its group has a leader. */
static bool has_recovering_replica(const struct json *local)
{
    u32 groups = json_get(local, 0, "groups");

    for (u32 g = groups ? json_each(local, groups, 0) : 0; g; g = json_each(local, groups, g))
        if (json_get_true(local, g, "recovering")) return true;
    return false;
}

bool chaos_is_healthy(struct chaos_control *c)
{
    struct survey *s = mem_zalloc(sizeof *s);
    struct warnings *w = mem_zalloc(sizeof *w);
    bool is_healthy = survey_take(s, &c->entry) || fail(c, "%s", s->problem);

    (void)snprintf(c->error, sizeof c->error, "%s", is_healthy ? "UNHEALTHY" : s->error);
    if (is_healthy) warnings_take(s, w);
    for (u32 i = 0; i < w->count && is_healthy; i++)
        if (w->rows[i].kind != WARNING_NOTE)
            is_healthy = fail(c, "the cluster is not healthy: %s", w->rows[i].text);
    for (const struct survey_node *n = s->each; n < s->each + s->count && is_healthy; n++)
        if (!n->answers || json_get(&n->local, 0, "starting"))
            is_healthy = fail(c, "the cluster is not healthy: node %lu is not ready", n->id);
        else if (has_recovering_replica(&n->local))
            is_healthy = fail(c, "the cluster is not healthy: a replica on node %lu recovers",
                              n->id);
    if (is_healthy && w->left_out)
        is_healthy = fail(c, "the cluster is not healthy: see quorate status");
    survey_done(s);
    mem_free(s);
    mem_free(w);
    return is_healthy;
}

/* ---- The lease ---- */

static bool post_run(struct chaos_control *c, struct chaos_node *n, const char *suffix,
                     const char *more)
{
    char form[PATH_BYTES];

    (void)snprintf(form, sizeof form, "run=%s%s", c->run, more);
    return chaos_ask_node(c, n, suffix, form);
}

/* All runs ask in the order of the node ids, so one of two concurrent runs gets every lease. */
bool chaos_take_lease(struct chaos_control *c)
{
    c->has_lease = true;
    for (struct chaos_node *n = c->nodes; n < c->nodes + c->node_count; n++)
        if (n->allows_chaos && !post_run(c, n, "", "&begin=1")) return false;
    return true;
}

bool chaos_renew_lease(struct chaos_control *c)
{
    for (struct chaos_node *n = c->nodes; n < c->nodes + c->node_count; n++) {
        struct chaos_node copy = *n; /* chaos_had_effect needs the counts from before the fault */
        if (!n->allows_chaos || post_run(c, &copy, "", "")) continue;
        if (is_error(c, "STOPPED") || is_error(c, "CHAOSBUSY")) return false;
    }
    return true;
}

bool chaos_has_lost_lease(struct chaos_control *c, u64 targets)
{
    for (u32 i = 0; i < c->node_count; i++)
        if (c->nodes[i].allows_chaos && !is_target(targets, i))
            return chaos_ask_node(c, &c->nodes[i], "", NULL) &&
                   !str_equal(json_get_str(&c->reply, 0, "run"), str_of(c->run));
    return false;
}

/* The lease of a node that does not answer expires by itself. */
void chaos_release_lease(struct chaos_control *c)
{
    for (struct chaos_node *n = c->nodes; n < c->nodes + c->node_count && c->has_lease; n++)
        if (n->allows_chaos) (void)post_run(c, n, "/stop", "");
    c->has_lease = false;
}

/* ---- The scratch keyspace ---- */

/* A change of the cluster map. The error `if_repeated` shows that an earlier try has made it. */
static bool change_map(struct chaos_control *c, const char *path, const char *form,
                       const char *if_repeated)
{
    for (u32 i = 0; i < CHANGE_TRIES; i++) {
        const struct http_place *place = i ? &c->nodes[i % c->node_count].admin : &c->entry;
        if (ask(c, place, path, form, CHANGE_TIMEOUT_MS) || is_error(c, if_repeated)) return true;
        if (!is_error(c, "UNKNOWN") && !is_error(c, "NOQUORUM") && !is_error(c, "UNREACHABLE"))
            break;
    }
    return false;
}

static bool drop_keyspace(struct chaos_control *c, str name)
{
    char path[PATH_BYTES];

    (void)snprintf(path, sizeof path, "/v1/keyspaces/%.*s/drop", STR_ARG(name));
    return change_map(c, path, "", "NOSUCH");
}

static bool is_scratch_name(str name)
{
    const str prefix = STR(CHAOS_KEYSPACE_PREFIX);
    char expected[sizeof CHAOS_KEYSPACE_PREFIX + RANDOM_DIGITS + RANDOM_DIGITS];

    if (!str_begins(name, prefix) || name.len != sizeof expected - 1) return false;
    mem_copy(expected, name.at, name.len);
    put_checksum(expected + prefix.len);
    return str_equal(name, str_of(expected));
}

static bool drop_leftovers(struct chaos_control *c)
{
    if (!ask(c, &c->entry, "/v1/keyspaces", NULL, NODE_TIMEOUT_MS)) return false;
    struct json j = c->reply;
    u32 all = json_get(&j, 0, "keyspaces");
    bool ok = true;

    c->reply = (struct json){0};
    for (u32 k = json_each(&j, all, 0); k && ok; k = json_each(&j, all, k))
        if (is_scratch_name(json_get_str(&j, k, "name")))
            ok = drop_keyspace(c, json_get_str(&j, k, "name"));
    json_done(&j);
    return ok;
}

static bool find_scratch_replicas(struct chaos_control *c)
{
    const struct json *j = &c->reply;
    char path[PATH_BYTES];

    (void)snprintf(path, sizeof path, "/v1/groups?keyspace=%s", c->keyspace);
    if (!ask(c, &c->entry, path, NULL, NODE_TIMEOUT_MS)) return false;
    u32 groups = json_get(j, 0, "groups");
    for (u32 g = json_each(j, groups, 0); g; g = json_each(j, groups, g)) {
        u32 members = json_get(j, g, "members");
        for (u32 m = json_each(j, members, 0); m; m = json_each(j, members, m))
            for (struct chaos_node *n = c->nodes; n < c->nodes + c->node_count; n++)
                n->has_scratch |= n->id == json_get_u64(j, m, "node");
    }
    return true;
}

bool chaos_create_keyspace(struct chaos_control *c)
{
    char form[PATH_BYTES];

    if (!drop_leftovers(c)) return false;
    (void)snprintf(form, sizeof form, "name=%s&partitions=hash:4&replicas=%d", c->keyspace,
                   c->node_count < 3 ? 1 : 3);
    bool is_created = change_map(c, "/v1/keyspaces", form, "EXISTS");
    c->has_keyspace = is_created || !is_error(c, "REFUSED");
    return is_created && find_scratch_replicas(c);
}

bool chaos_control_done(struct chaos_control *c)
{
    chaos_release_lease(c);
    bool is_clean = !c->has_keyspace || drop_keyspace(c, str_of(c->keyspace));
    json_done(&c->reply);
    return is_clean;
}

/* ---- Faults ---- */

void chaos_print_targets(const struct chaos_control *c, u64 targets, struct buf *out)
{
    const char *comma = "";

    for (u32 i = 0; i < c->node_count; i++) {
        if (!is_target(targets, i)) continue;
        buf_printf(out, "%s%lu", comma, c->nodes[i].id);
        comma = ",";
    }
}

/* The targets hear last, so the other nodes report the fault from its beginning. */
static enum chaos_injection announce(struct chaos_control *c, const struct chaos_options *o,
                                     const struct chaos_step *step, u64 targets)
{
    enum chaos_injection result = CHAOS_INJECTED;
    struct buf form = {0};
    u32 accepted = 0;

    buf_printf(&form, "run=%s&kind=%s&for-ms=%u", c->run, chaos_kind_name(step->kind),
               step->duration_ms);
    if (step->amount_ms) buf_printf(&form, "&amount-ms=%ld", step->amount_ms);
    buf_printf(&form, "%s&nodes=", o->allows_majority ? "&majority=1" : "");
    chaos_print_targets(c, targets, &form);
    buf_append_u8(&form, 0);
    for (u32 i = 0; i < 2 * c->node_count && result == CHAOS_INJECTED; i++) {
        u32 at = i % c->node_count;
        if (!c->nodes[at].allows_chaos || is_target(targets, at) != (i >= c->node_count)) continue;
        if (chaos_ask_node(c, &c->nodes[at], "/fault", (const char *)buf_bytes(&form)))
            accepted++;
        else
            result = is_error(c, "UNSAFE") && !accepted ? CHAOS_NOT_SAFE : CHAOS_BROKEN;
    }
    buf_done(&form);
    return result;
}

/* Tries ever fewer of the preferred nodes together, and then each other node alone. */
enum chaos_injection chaos_inject(struct chaos_control *c, const struct chaos_options *o,
                                  const struct chaos_step *step, u64 *targets)
{
    /* Only these nodes are sure to write their logs, and to serve local reads. */
    bool needs_scratch = step->kind == CHAOS_SLOW_DISK || o->is_self_test;
    enum chaos_injection result = CHAOS_NOT_SAFE;
    u64 candidates[NODE_MEMBERS_MAX];
    u32 count = 0;

    for (u32 i = 0; i < c->node_count; i++) {
        const struct chaos_node *n = &c->nodes[step->order[i]];
        if (n->allows_chaos && (n->has_scratch || !needs_scratch))
            candidates[count++] = (u64)1 << step->order[i];
    }
    (void)fail(c, "no node with --allow-chaos has a replica of the scratch keyspace");
    for (u64 size = u64_min(step->target_count, count); size > 1; size--) {
        *targets = 0;
        for (u32 i = 0; i < size; i++) *targets |= candidates[i];
        result = announce(c, o, step, *targets);
        if (result != CHAOS_NOT_SAFE) return result;
    }
    for (u32 i = 0; i < count && result == CHAOS_NOT_SAFE; i++) {
        *targets = candidates[i];
        result = announce(c, o, step, *targets);
    }
    return result;
}

bool chaos_had_effect(struct chaos_control *c, enum chaos_kind kind, u64 targets)
{
    for (u32 i = 0; i < c->node_count; i++) {
        struct chaos_node *n = &c->nodes[i], before = *n;
        if (!is_target(targets, i)) continue;
        if (!chaos_ask_node(c, n, "", NULL)) return false;
        bool has_restarted = json_get_u64(&c->reply, 0, "boot") != n->boot;
        if (kind == CHAOS_CRASH && !has_restarted)
            return fail(c, "node %lu did not restart; see its log", n->id);
        if (kind == CHAOS_CRASH)
            n->boot++;
        else if (!has_restarted && n->effects == before.effects)
            return fail(c, "it had no effect on node %lu", n->id);
    }
    return chaos_has_no_other_restarts(c);
}

bool chaos_has_no_other_restarts(struct chaos_control *c)
{
    for (struct chaos_node *n = c->nodes; n < c->nodes + c->node_count; n++) {
        if (!n->allows_chaos) continue;
        if (!chaos_ask_node(c, n, "", NULL)) return false;
        if (json_get_u64(&c->reply, 0, "boot") != n->boot)
            return fail(c, "node %lu restarted unexpectedly; see its log", n->id);
    }
    return true;
}
