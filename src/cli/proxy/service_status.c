#include "cli/proxy/service_status.h"

#include "cli/client/admin.h"
#include "cli/common/table.h"
#include "cli/proxy/registry.h"

#include <sys/timerfd.h>
#include <unistd.h>

/* The status must stay quick while the registry has no quorum. */
enum { SERVICES_SHOWN = 32, READ_SECONDS_MAX = 2 };

struct listing {
    struct services services;
    bool has_registry;
    char problem[600]; /* not empty: the registry could not be read */
};

static bool has_registry(const struct survey *s)
{
    const struct json *j = &s->groups;
    u32 groups = json_get(j, 0, "groups");

    for (u32 g = json_each(j, groups, 0); g; g = json_each(j, groups, g))
        if (str_equal(json_get_str(j, g, "keyspace"), STR(SERVICES_KEYSPACE))) return true;
    return false;
}

/* Of the node that the command names. Other nodes may refuse this client. */
static bool find_redis(const struct survey *s, struct http_place *out)
{
    const struct json *j = &s->nodes;
    u32 nodes = json_get(j, 0, "nodes");

    for (u32 n = json_each(j, nodes, 0); n; n = json_each(j, nodes, n))
        if (json_get_u64(j, n, "id") == json_get_u64(&s->cluster, 0, "self"))
            return cli_admin_place(j, n, "redis", out);
    return false;
}

static void take_listing(const struct survey *s, struct listing *out)
{
    const struct itimerspec limit = {.it_value.tv_sec = READ_SECONDS_MAX};
    struct http_place redis;
    struct cli_redis r = {0};

    *out = (struct listing){.has_registry = has_registry(s) && find_redis(s, &redis)};
    if (!out->has_registry) return;
    cli_redis_open(&r,
                   &(struct loader_target){.places = &redis, .keyspace = STR(SERVICES_KEYSPACE)});
    int timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    if (timer > 0 && timerfd_settime(timer, 0, &limit, NULL) == 0) r.loader.stop_fd = timer;
    if (!registry_read(&r, STR(""), &out->services))
        (void)snprintf(out->problem, sizeof out->problem, "%.511s",
                       r.loader.stopped || !r.problem[0] ? "the registry does not answer"
                                                         : r.problem);
    cli_redis_close(&r);
    if (timer >= 0) (void)close(timer);
}

static void add_service(struct table *t, const struct service *s)
{
    struct datacentre_count counts[SERVICE_INSTANCES_MAX];
    u32 datacentres = service_count_by_datacentre(s, counts), draining = 0;
    struct buf places = {0};

    for (const struct datacentre_count *c = counts; c < counts + datacentres; c++) {
        draining += c->draining;
        if (c->name[0])
            buf_printf(&places, "%s%s:%u", places.len ? ", " : "", c->name, c->instances);
    }
    table_cell(t, "%s", s->name);
    table_cell(t, "%u", s->count);
    table_cell(t, "%u", draining);
    table_str(t, places.len ? buf_str(&places) : STR("-"));
    buf_done(&places);
}

void service_status_print_table(const struct survey *s)
{
    static const char *const headers[] = {"SERVICE", ">INSTANCES", ">DRAINING", "DATACENTRES"};
    struct listing l;
    struct table t;

    take_listing(s, &l);
    if (l.problem[0]) {
        printf("\nservices are not shown: %s\n", l.problem);
    } else if (l.services.count) {
        table_init(&t, headers, ARRAY_LEN(headers));
        for (u32 i = 0; i < l.services.count && i < SERVICES_SHOWN; i++)
            add_service(&t, &l.services.all[i]);
        printf("\n");
        table_print(&t, "", stdout);
        if (l.services.count > SERVICES_SHOWN)
            printf("... %u more services; quorate service list shows all\n",
                   l.services.count - SERVICES_SHOWN);
    }
    services_done(&l.services);
}

void service_status_print_json(const struct survey *s)
{
    struct buf json = {0};
    struct listing l;

    take_listing(s, &l);
    if (l.has_registry && !l.problem[0])
        services_write_object(&l.services, &json);
    else
        buf_append_text(&json, "null");
    printf("%.*s", STR_ARG(buf_str(&json)));
    buf_done(&json);
    services_done(&l.services);
}
