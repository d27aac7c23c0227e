/* `quorate service`: the instances in the keyspace `services`. */
#include "cli/common/commands.h"
#include "cli/common/loader.h"
#include "cli/common/table.h"
#include "cli/common/values.h"
#include "cli/common/verbs.h"
#include "cli/proxy/options.h"
#include "cli/proxy/service_run.h"
#include "cli/start/announce.h"
#include "server/http/allow_list.h"
#include "wire/resp/resp.h"

#include <stdio.h>

#define DRAIN_DEFAULT "6s" /* longer than the TTL of DNS answers */

/* ---- arguments ---- */

static const char *row_of(const struct verb_call *call, const char *name, const char *otherwise)
{
    for (u32 i = 0; i < call->row_count; i++)
        if (!strncmp(call->rows[i], name, strlen(name))) return call->rows[i] + strlen(name);
    return otherwise;
}

static int refuse(const struct verb_call *call, const char *problem)
{
    (void)call_fail(call, "USAGE", "%s; see quorate service --help", problem);
    return 2;
}

/* NULL: the name and the instance are valid. */
static const char *read_instance(const struct verb_call *call, const char *address,
                                 struct instance *out)
{
    const char *datacentre = row_of(call, "datacentre=", "");
    str name = str_of(call->words[0]);
    u64 weight;

    if (!service_name_is_valid(name) || service_is_of_nodes(name))
        return "SERVICE has up to 62 small letters, digits and hyphens, and does not begin "
               "with " NODE_SERVICE;
    if (!instance_parse(str_of(address), STR("{\"lease-ms\":0}"), out))
        return "the instance's address must be HOST:PORT, with a host that others can reach";
    if (!value_number(row_of(call, "weight=", "1"), 1, INSTANCE_WEIGHT_MAX, &weight))
        return "weight= is a number from 1 to 255";
    if (!datacentre_is_valid(datacentre)) return "datacentre= is a name of at most 63 bytes";
    out->weight = (u32)weight;
    snprintf(out->datacentre, sizeof out->datacentre, "%s", datacentre);
    (void)value_switch(row_of(call, "draining=", "no"), &out->is_draining);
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
    const char *host = row_of(call, "host=", NULL);
    char address[DOOR_TEXT_MAX];
    u64 port;

    if (!value_number(row_of(call, "port=", ""), 1, UINT16_MAX, &port))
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
    if (!value_duration(row_of(call, "lease=", "10s"), &r->instance.lease) ||
        r->instance.lease < LEASE_MIN || r->instance.lease > LEASE_MAX)
        return "lease= is a duration from 3s to 10m";
    if (!value_duration(row_of(call, "drain=", DRAIN_DEFAULT), &out->drain) ||
        out->drain > 86400 * NANOS_SEC)
        return "drain= is a duration of at most a day";
    if (!read_check(row_of(call, "check=", NULL), &r->check))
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

struct registry {
    struct verb_call *call;
    struct loader loader;
    struct buf reply;
};

static bool registry_open(struct registry *r, struct verb_call *call)
{
    struct http_place redis;

    *r = (struct registry){.call = call};
    if (!call_find_redis(call, &redis)) return false;
    loader_open_node(&r->loader, &redis, STR(SERVICES_KEYSPACE));
    return true;
}

static void registry_close(struct registry *r)
{
    loader_close(&r->loader);
    buf_done(&r->reply);
}

/* False: the failure is printed. A key of another type is no failure. */
static bool ask(struct registry *r, const str *words, u32 count)
{
    struct buf request = {0};

    loader_words(&request, words, count);
    buf_clear(&r->reply);
    bool is_answered = loader_ask(&r->loader, &request, &r->reply);
    buf_done(&request);
    if (!is_answered)
        return !call_fail(r->call, loader_error(&r->loader), "%s%s", r->loader.problem,
                          r->loader.failure == LOADER_NO_KEYSPACE
                              ? "; create it with quorate ks create " SERVICES_KEYSPACE
                              : "");
    str reply = buf_str(&r->reply);
    if (!str_begins(reply, STR("-")) ||
        (str_equal(words[0], STR("HGETALL")) && str_begins(reply, STR("-WRONGTYPE"))))
        return true;
    char error[512];
    snprintf(error, sizeof error, "%.*s", STR_ARG(reply));
    error[strcspn(error, "\r")] = 0;
    return !call_fail(r->call, "REFUSED", "%s", error + 1);
}

/* ---- add and remove ---- */

static int change(struct verb_call *call, bool adds)
{
    struct instance i;
    const char *usage = read_instance(call, call->words[1], &i);
    struct buf value = {0};
    struct registry r;

    if (usage) return refuse(call, usage);
    instance_write(&i, &value);
    const str words[] = {adds ? STR("HSET") : STR("HDEL"), str_of(call->words[0]),
                         str_of(i.address), buf_str(&value)};
    bool ok = registry_open(&r, call) && ask(&r, words, adds ? 4 : 3);
    const char *result = adds                                       ? "registered"
                         : str_begins(buf_str(&r.reply), STR(":0")) ? "absent"
                                                                    : "removed";
    if (ok)
        printf(call->json ? "{\"service\":\"%s\",\"address\":\"%s\",\"result\":\"%s\"}\n"
                          : "%s at %s is %s\n",
               call->words[0], i.address, result);
    registry_close(&r);
    buf_done(&value);
    return !ok;
}

static int add_run(struct verb_call *call) { return change(call, true); }
static int remove_run(struct verb_call *call) { return change(call, false); }

/* ---- list ---- */

static bool read_service(struct registry *r, str name, struct services *all)
{
    struct service s = {0};

    if (!service_name_is_valid(name) || service_is_of_nodes(name)) return true;
    if (!ask(r, (str[]){STR("HGETALL"), name}, 2)) return false;
    mem_copy(s.name, name.at, name.len);
    u32 invalid = service_add_fields(&s, buf_str(&r->reply));
    if (invalid) fprintf(stderr, "warning: %s has %u invalid registrations\n", s.name, invalid);
    services_put(all, &s);
    return true;
}

static bool read_all(struct registry *r, struct services *all)
{
    struct buf page = {0};
    str cursor = STR("0"), whole, name;
    bool ok;
    i64 count;

    do {
        ok = ask(r, (str[]){STR("SCAN"), cursor, STR("COUNT"), STR("1000")}, 4);
        buf_clear(&page);
        buf_append_str(&page, buf_str(&r->reply));
        str rest = buf_str(&page);
        ok = ok && resp_take_number(rest, '*', &count, &rest) &&
             resp_take_bulk(&rest, &whole, &cursor) && resp_take_number(rest, '*', &count, &rest);
        while (ok && resp_take_bulk(&rest, &whole, &name)) ok = read_service(r, name, all);
    } while (ok && !str_equal(cursor, STR("0")));
    buf_done(&page);
    return ok;
}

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
    struct registry r;

    if (name.len && (!service_name_is_valid(name) || service_is_of_nodes(name)))
        return refuse(call, "SERVICE is no registered name; quorate node list shows the nodes");
    bool ok = registry_open(&r, call) &&
              (name.len ? read_service(&r, name, &all) : read_all(&r, &all));
    services_write(&all, &json);
    if (ok && call->json) printf("%.*s", STR_ARG(buf_str(&json)));
    if (ok && !call->json) print_table(&all);
    registry_close(&r);
    services_done(&all);
    buf_done(&json);
    return !ok;
}

/* ---- the command ---- */

#define WITH_ROWS (VERB_ROWS | VERB_ONCE | VERB_TELLS)

static const struct verb verbs[] = {
    {"run",
     "SERVICE port=PORT [host=HOST] [check=URL] [weight=WEIGHT] [datacentre=NAME] [lease=DURATION] "
     "[drain=DURATION]",
     "keep an instance registered while its check passes; -- COMMAND... also runs the instance", 1,
     1, WITH_ROWS | VERB_COMMAND, run_run},
    {"list", "[SERVICE]", "list the registered instances", 0, 1, VERB_TELLS, list_run},
    {"add", "SERVICE INSTANCE [weight=WEIGHT] [datacentre=NAME] [draining=yes|no]",
     "register the instance HOST:PORT without a lease, or change it", 2, 2, WITH_ROWS, add_run},
    {"remove", "SERVICE INSTANCE", "remove an instance; one that is running registers again", 2, 2,
     VERB_TELLS, remove_run},
};

const struct noun service_noun = {
    "service",
    "Register the instances of services, for quorate proxy and its DNS server.\n"
    "The registry is the keyspace `services`. See docs/how-to/services.md.",
    verbs, ARRAY_LEN(verbs),
    "  quorate service run api port=8080 check=/healthz -- ./api-server --port 8080\n"
    "  quorate service add pg 10.0.0.7:5432 weight=3\n"
    "  quorate service list\n"};

int service_main(int argc, char **argv) { return noun_main(&service_noun, argc, argv); }
