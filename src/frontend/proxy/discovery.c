#include "frontend/proxy/discovery.h"

#include "base/mutant.h"
#include "base/search.h"
#include "wire/resp/resp.h"

#define FILE_NAME       "services.json"
#define READ_INTERVAL   (250 * NANOS_MS)
#define OVERSIZED_RETRY (60 * NANOS_SEC)
#define SAVE_RETRY      (10 * NANOS_SEC)
/* A longer silence counts as an outage. A lease is renewed after a third of LEASE_MIN or more, so
 * a shorter one lets none expire. */
#define SILENCE_MAX (1500 * NANOS_MS)

enum { FILE_BYTES_MAX = 256 * MIB };

static struct discovery *discovery_of(struct cluster_client *c)
{
    return CONTAINER_OF(c, struct discovery, cluster);
}

static void remove_service(struct discovery *d, u32 at)
{
    struct service empty = {0};

    memcpy(empty.name, d->services.all[at].name, sizeof empty.name);
    services_put(&d->services, &empty);
}

static bool is_registered(const struct service *s) { return !service_is_of_nodes(str_of(s->name)); }

/* ---- reading ---- */

static void add_name(struct discovery *d, str name)
{
    u32 at;

    if (!service_name_is_valid(name) || service_is_of_nodes(name)) return;
    LOWER_BOUND(at, d->name_count, str_compare(str_of(d->names[at]), name) < 0);
    if (at < d->name_count && str_equal(str_of(d->names[at]), name)) return;
    if (d->name_count == SERVICES_MAX) {
        d->invalid_so_far++;
        return;
    }
    d->names = mem_insert(d->names, at, &d->name_count, &d->name_cap, sizeof *d->names);
    mem_copy(d->names[at], name.at, name.len);
    d->names[at][name.len] = 0;
}

static void note_complete(struct discovery *d)
{
    if (!d->reads_all || d->services.is_complete) return;
    d->services.is_complete = true;
    d->services.version++;
}

static void end_read(struct discovery *d)
{
    if (d->invalid_so_far > d->invalid)
        env_log(
            d->cluster.env, LOG_WARN,
            "registrations are invalid, unreadable or beyond a limit, and are ignored count=%llu",
            (unsigned long long)d->invalid_so_far);
    d->invalid = d->invalid_so_far;
    d->phase = DISCOVERY_IDLE;
    d->read_at = d->cluster.now;
    d->is_interrupted = false;
    d->is_known = true;
    note_complete(d);
    cluster_client_note_success(&d->cluster);
}

static void skip_oversized(struct discovery *d)
{
    u32 at;

    while (d->oversized_count && d->cluster.now >= d->oversized->retry_at)
        mem_remove(d->oversized, 0, &d->oversized_count, sizeof *d->oversized);
    for (u32 i = 0; i < d->oversized_count; i++) {
        const char *name = d->oversized[i].name;
        LOWER_BOUND(at, d->name_count, strcmp(d->names[at], name) < 0);
        if (at == d->name_count || strcmp(d->names[at], name) != 0) continue;
        mem_remove(d->names, at, &d->name_count, sizeof *d->names);
        d->invalid_so_far++;
    }
}

static void note_oversized(struct discovery *d, const char name[SERVICE_NAME_BYTES])
{
    d->oversized = mem_grow(d->oversized, d->oversized_count, &d->oversized_cap,
                            sizeof *d->oversized);
    struct oversized *o = &d->oversized[d->oversized_count++];
    memcpy(o->name, name, sizeof o->name);
    o->retry_at = d->cluster.now + OVERSIZED_RETRY;
    env_log(d->cluster.env, LOG_WARN, "a service is too large, and is not read service=%s", name);
}

static void read_services(struct discovery *d)
{
    d->phase = DISCOVERY_READING;
    d->answered = d->denied = 0;
    skip_oversized(d);
    for (u32 i = 0; i < d->name_count; i++)
        cluster_client_send(&d->cluster, (str[]){STR("HGETALL"), str_of(d->names[i])}, 2);
    if (!d->name_count) end_read(d);
}

static void scan_from(struct discovery *d, str cursor)
{
    d->phase = DISCOVERY_SCANNING;
    cluster_client_send(&d->cluster, (str[]){STR("SCAN"), cursor, STR("COUNT"), STR("1000")}, 4);
}

static void begin_read(struct discovery *d)
{
    d->due_at = d->cluster.now + READ_INTERVAL;
    d->name_count = 0;
    d->invalid_so_far = 0;
    for (u32 i = 0; i < d->route_count; i++) add_name(d, str_of(d->routes[i].service));
    for (u32 i = 0; i < d->services.count; i++) add_name(d, str_of(d->services.all[i].name));
    if (d->reads_all)
        scan_from(d, STR("0"));
    else
        read_services(d);
}

static bool take_names(struct discovery *d, str rest)
{
    str whole, cursor, name;
    i64 count;

    if (!resp_take_number(rest, '*', &count, &rest) || !resp_take_bulk(&rest, &whole, &cursor) ||
        !resp_take_number(rest, '*', &count, &rest))
        return false;
    while (resp_take_bulk(&rest, &whole, &name)) add_name(d, name);
    if (str_equal(cursor, STR("0")))
        read_services(d);
    else
        scan_from(d, cursor);
    return true;
}

static void replace_service(struct discovery *d, str reply)
{
    struct service fresh = {0};

    memcpy(fresh.name, d->names[d->answered], sizeof fresh.name);
    d->invalid_so_far += service_add_fields(&fresh, reply);

    const struct service *old = services_find(&d->services, str_of(fresh.name));
    for (u32 i = 0; old && i < old->count && !MUTANT(discovery_trusts_read_after_outage); i++)
        if (d->cluster.now < d->resumed_at + old->instances[i].lease)
            (void)service_add(&fresh, &old->instances[i]);
    services_put(&d->services, &fresh);
}

/* A service that the user may not read keeps its last list. If that is all of them, the login
 * counts as refused. */
static bool take_service(struct discovery *d, str reply)
{
    if (reply.at[0] == '*' || str_begins(reply, STR("-WRONGTYPE")))
        replace_service(d, reply);
    else if (str_begins(reply, STR("-NOPERM")) && ++d->denied < d->name_count)
        d->invalid_so_far++;
    else
        return false;
    if (++d->answered == d->name_count) end_read(d);
    return true;
}

static void on_reply(struct cluster_client *c, str reply)
{
    struct discovery *d = discovery_of(c);

    if (d->is_interrupted || c->now > d->heard_at + SILENCE_MAX) d->resumed_at = c->now;
    d->heard_at = c->now;
    if (!(d->phase == DISCOVERY_SCANNING ? take_names : take_service)(d, reply))
        cluster_client_fail(c, reply);
}

static void on_lost(struct cluster_client *c)
{
    struct discovery *d = discovery_of(c);

    if (d->phase == DISCOVERY_READING && c->resp.fault == RESP_FAULT_TOO_LARGE)
        note_oversized(d, d->names[d->answered]); /* no outage: the leases were renewed */
    else
        d->is_interrupted = true;
    d->phase = DISCOVERY_IDLE;
    if (!MUTANT(discovery_drops_list_in_outage)) return;
    for (u32 i = d->services.count; i-- > 0;)
        if (is_registered(&d->services.all[i])) remove_service(d, i);
}

/* ---- the file ---- */

static bool is_wanted(const struct discovery *d, const struct service *s)
{
    for (u32 i = 0; i < d->route_count; i++)
        if (strcmp(d->routes[i].service, s->name) == 0) return true;
    return d->reads_all || !is_registered(s);
}

static void load(struct discovery *d)
{
    err e = env_file_read(d->cluster.env, FILE_NAME, FILE_BYTES_MAX, &d->file);

    if (!e) e = services_read(&d->services, buf_str(&d->file));
    buf_done(&d->file);
    if (e && e != ERR_NOT_FOUND)
        env_log(d->cluster.env, LOG_WARN,
                "the saved list is ignored file=" FILE_NAME " reason=\"%s\"", err_text(e));
    d->is_known = !e;
    d->services.is_complete &= d->reads_all;
    d->saved_version = d->services.version;
    for (u32 i = d->services.count; i-- > 0;)
        if (!is_wanted(d, &d->services.all[i])) remove_service(d, i);
}

static void run_save(struct env_job *job)
{
    const struct discovery *d = job->owner;

    job->result = env_file_replace(d->cluster.env, FILE_NAME, buf_str(&d->file));
}

static void save(struct discovery *d)
{
    services_write(&d->services, &d->file);
    d->saved_version = d->services.version;
    d->is_saving = true;
    d->save = (struct env_job){.run = run_save, .owner = d};
    env_job_submit(d->cluster.env, &d->save);
}

void discovery_on_saved(struct discovery *d)
{
    d->is_saving = false;
    buf_done(&d->file);
    if (!d->save.result) return;
    env_log(d->cluster.env, LOG_WARN, "the list cannot be saved file=" FILE_NAME " reason=\"%s\"",
            err_text(d->save.result));
    d->saved_version = 0;
    d->save_at = d->cluster.now + SAVE_RETRY;
}

/* ---- the loop ---- */

void discovery_init(struct discovery *d, struct env *env, const struct cluster_access *access,
                    const struct route *routes, u32 route_count, bool reads_all)
{
    static const struct registry_handler handler = {on_reply, on_lost};
    bool needs_registry = reads_all;

    *d = (struct discovery){.routes = routes,
                            .route_count = route_count,
                            .reads_all = reads_all,
                            .is_interrupted = true};
    for (u32 i = 0; i < route_count; i++) {
        d->reads_all |= routes[i].protocol == ROUTE_DNS;
        needs_registry |= !service_is_of_nodes(str_of(routes[i].service));
    }
    cluster_client_init(&d->cluster, env, access, &d->services, needs_registry ? &handler : NULL);
    load(d);
}

void discovery_done(struct discovery *d)
{
    cluster_client_done(&d->cluster);
    services_done(&d->services);
    mem_free(d->names);
    mem_free(d->oversized);
    buf_done(&d->file);
}

void discovery_flush(struct discovery *d)
{
    struct cluster_client *c = &d->cluster;

    if (d->phase == DISCOVERY_IDLE && c->now >= d->due_at && cluster_client_is_ready(c))
        begin_read(d);
    d->is_known |= c->knows_nodes && (!c->handler || c->lacks_keyspace);
    if (c->knows_nodes && c->lacks_keyspace) note_complete(d);
    if (d->is_known && d->saved_version != d->services.version && !d->is_saving &&
        c->now >= d->save_at)
        save(d);
    cluster_client_flush(c);
}
