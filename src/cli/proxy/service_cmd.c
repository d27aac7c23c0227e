/* `quorate service`: the instances in the keyspace `services`. */
#include "cli/common/commands.h"
#include "cli/common/table.h"
#include "cli/common/values.h"
#include "cli/common/verb_redis.h"
#include "cli/proxy/options.h"
#include "cli/proxy/registry.h"
#include "cli/proxy/service_run.h"
#include "cli/start/announce.h"
#include "server/http/allow_list.h"

#include <stdio.h>

#define DRAIN_DEFAULT "6s" /* longer than the TTL of DNS answers */

/* ---- arguments ---- */

static int refuse(const struct verb_call *call, const char *problem)
{
    (void)call_fail(call, "USAGE", "%s; see quorate service --help", problem);
    return 2;
}

/* NULL: the name and the instance are valid. */
static const char *read_instance(const struct verb_call *call, const char *address,
                                 struct instance *out)
{
    const char *datacentre = verb_row(call, "datacentre=", "");
    str name = str_of(call->words[0]);
    u64 weight;

    if (!service_name_is_valid(name) || service_is_of_nodes(name))
        return "SERVICE has up to 62 small letters, digits and hyphens, and does not begin "
               "with " NODE_SERVICE;
    if (!instance_parse(str_of(address), STR("{\"lease-ms\":0}"), out))
        return "the instance's address must be HOST:PORT, with a host that others can reach";
    if (!value_number(verb_row(call, "weight=", "1"), 1, INSTANCE_WEIGHT_MAX, &weight))
        return "weight= is a number from 1 to 255";
    if (!datacentre_is_valid(datacentre)) return "datacentre= is a name of at most 63 bytes";
    out->weight = (u32)weight;
    snprintf(out->datacentre, sizeof out->datacentre, "%s", datacentre);
    (void)value_switch(verb_row(call, "draining=", "no"), &out->is_draining);
    return NULL;
}

/* ---- run ---- */

/* A path on the instance itself, or a whole URL. */
static bool read_check(const char *text, struct health_check *check)
{
    char place[DOOR_TEXT_MAX];

    check->path = text;
    if (!text) return true;
    if (!http_is_one_word(str_of(text))) return false;
    if (text[0] == '/') return true;
    check->by_tls = str_begins(str_of(text), STR("https://"));
    if (!check->by_tls && !str_begins(str_of(text), STR("http://"))) return false;
    const char *begin = strstr(text, "//") + 2, *end = begin + strcspn(begin, "/");
    check->path = *end ? end : "/";
    if (end - begin >= NODE_HOST_MAX) return false;
    snprintf(place, sizeof place, "%.*s", (int)(end - begin), begin);
    if (value_host_port(place, check->host, &check->port)) return true;
    snprintf(place + strlen(place), sizeof ":443", "%s", check->by_tls ? ":443" : ":80");
    return value_host_port(place, check->host, &check->port);
}

static const char *read_run(const struct verb_call *call, struct service_run *out)
{
    struct registration_config *r = &out->registration;
    struct node_member seed = {.peer_port = call->place.port};
    const char *host = verb_row(call, "host=", NULL);
    char address[DOOR_TEXT_MAX];
    u64 port;

    if (!value_number(verb_row(call, "port=", ""), 1, UINT16_MAX, &port))
        return "port= must be the instance's port, a number from 1 to 65535";
    memcpy(seed.host, call->place.host, sizeof seed.host);
    if (host && strlen(host) >= sizeof r->check.host) return "host= is too long";
    if (host)
        snprintf(r->check.host, sizeof r->check.host, "%s", host);
    else
        (void)announce_guess("0.0.0.0", &seed, r->check.host);
    r->check.port = (u16)port;
    r->service = call->words[0];
    address_print(address, sizeof address, r->check.host, r->check.port);
    const char *problem = read_instance(call, address, &r->instance);
    if (problem) return problem;
    if (!value_duration(verb_row(call, "lease=", "10s"), &r->instance.lease) ||
        r->instance.lease < LEASE_MIN || r->instance.lease > LEASE_MAX)
        return "lease= is a duration from 3s to 10m";
    if (!value_duration(verb_row(call, "drain=", DRAIN_DEFAULT), &out->drain) ||
        out->drain > 86400 * NANOS_SEC)
        return "drain= is a duration of at most a day";
    if (!read_check(verb_row(call, "check=", NULL), &r->check))
        return "check= is a path such as /healthz, or an http:// or https:// URL";
    return call->command && !call->command[0] ? "-- needs a command" : NULL;
}

static int run_run(struct verb_call *call)
{
    struct service_run options = {.command = call->command};
    const char *usage = read_run(call, &options);
    struct buf authorization = {0};
    char problem[1024] = "";

    if (usage) return refuse(call, usage);
    cluster_access_from(&call->place, 1, &authorization, &options.registration.access,
                        &options.tls);
    options.tls.strangers |= options.registration.check.by_tls;
    int status = service_run(&options, problem, sizeof problem);
    buf_done(&authorization);
    return problem[0] ? call_fail(call, "REFUSED", "%s", problem) : status;
}

/* ---- the registry ---- */

static int fail_registry(const struct verb_call *call)
{
    const struct cli_redis *c = &call->redis;

    return call_fail(call, c->error, "%s%s", c->problem,
                     c->loader.failure == LOADER_NO_KEYSPACE
                         ? "; create it with quorate ks create " SERVICES_KEYSPACE
                         : "");
}

/* ---- add and remove ---- */

static int change(struct verb_call *call, bool adds)
{
    struct instance i;
    const char *usage = read_instance(call, call->words[1], &i);
    struct buf value = {0};

    if (usage) return refuse(call, usage);
    if (!call_open_redis(call, SERVICES_KEYSPACE)) return 1;
    instance_write(&i, &value);
    const str words[] = {adds ? STR("HSET") : STR("HDEL"), str_of(call->words[0]),
                         str_of(i.address), buf_str(&value)};
    bool ok = cli_redis_ask(&call->redis, MAY_REPEAT, words, adds ? 4 : 3);
    const char *result = adds                                      ? "registered"
                         : str_begins(call_reply(call), STR(":0")) ? "absent"
                                                                   : "removed";
    if (ok)
        printf(call->json ? "{\"service\":\"%s\",\"address\":\"%s\",\"result\":\"%s\"}\n"
                          : "%s at %s is %s\n",
               call->words[0], i.address, result);
    buf_done(&value);
    return ok ? 0 : fail_registry(call);
}

static int add_run(struct verb_call *call) { return change(call, true); }
static int remove_run(struct verb_call *call) { return change(call, false); }

/* ---- list ---- */

static void print_table(const struct services *all)
{
    static const char *const headers[] = {"SERVICE",    "ADDRESS", ">WEIGHT",
                                          "DATACENTRE", "STATE",   "LEASE"};
    struct table t;

    table_init(&t, headers, ARRAY_LEN(headers));
    for (u32 s = 0; s < all->count; s++) {
        for (u32 k = 0; k < all->all[s].count; k++) {
            const struct instance *i = &all->all[s].instances[k];
            table_cell(&t, "%s", all->all[s].name);
            table_cell(&t, "%s", i->address);
            table_cell(&t, "%u", i->weight);
            table_cell(&t, "%s", i->datacentre[0] ? i->datacentre : "-");
            table_cell(&t, "%s", i->is_draining ? "draining" : "up");
            table_cell(&t, "%s", i->lease ? units_ms(i->lease / NANOS_MS).at : "none");
        }
    }
    table_print(&t, "", stdout);
}

static int list_run(struct verb_call *call)
{
    str name = str_of(call->word_count ? call->words[0] : "");
    struct services all = {0};
    struct buf json = {0};

    if (name.len && (!service_name_is_valid(name) || service_is_of_nodes(name)))
        return refuse(call, "SERVICE is no registered name; quorate node list shows the nodes");
    if (!call_open_redis(call, SERVICES_KEYSPACE)) return 1;
    bool ok = registry_read(&call->redis, name, &all);
    services_write(&all, &json);
    if (ok && call->json) printf("%.*s", STR_ARG(buf_str(&json)));
    if (ok && !call->json) print_table(&all);
    services_done(&all);
    buf_done(&json);
    return ok ? 0 : fail_registry(call);
}

/* ---- the command ---- */

#define WITH_ROWS (VERB_ROWS | VERB_ONCE | VERB_TELLS)

static const struct verb verbs[] = {
    {"run",
     "SERVICE port=PORT [host=HOST] [check=URL] [weight=WEIGHT] [datacentre=NAME] [lease=DURATION] "
     "[drain=DURATION]",
     "keep an instance registered while its check passes; -- COMMAND... also runs the instance", 1,
     1, WITH_ROWS | VERB_COMMAND, run_run, NULL},
    {"list", "[SERVICE]", "list the registered instances", 0, 1, VERB_TELLS, list_run, NULL},
    {"add", "SERVICE INSTANCE [weight=WEIGHT] [datacentre=NAME] [draining=yes|no]",
     "register the instance HOST:PORT without a lease, or change it", 2, 2, WITH_ROWS, add_run,
     NULL},
    {"remove", "SERVICE INSTANCE", "remove an instance; one that is running registers again", 2, 2,
     VERB_TELLS, remove_run, NULL},
};

const struct noun service_noun = {
    "service",
    "Register the instances of services, for quorate proxy and its DNS server.\n"
    "The registry is the keyspace `services`. See docs/how-to/services.md.",
    verbs, ARRAY_LEN(verbs),
    "  quorate service run api port=8080 check=/healthz -- ./api-server --port 8080\n"
    "  quorate service add pg 10.0.0.7:5432 weight=3\n"
    "  quorate service list\n"};
