#include "cli/proxy/registry.h"

#include "wire/resp/resp.h"

#include <stdio.h>

#define KEY_REFUSAL "-NOPERM this user has no permissions to access"

void registry_open(struct registry *r, const struct http_place *redis)
{
    *r = (struct registry){0};
    loader_open_node(&r->loader, redis, STR(SERVICES_KEYSPACE));
}

void registry_close(struct registry *r)
{
    loader_close(&r->loader);
    buf_done(&r->reply);
}

static void note_refusal(struct loader *l, str error)
{
    l->refused = true;
    (void)snprintf(l->problem, sizeof l->problem, "%.*s", (int)error.len - 1,
                   (const char *)error.at + 1);
}

bool registry_ask(struct registry *r, const str *words, u32 count)
{
    struct buf request = {0};

    loader_words(&request, words, count);
    bool is_answered = loader_ask(&r->loader, &request, &r->reply);
    buf_done(&request);
    if (is_answered && str_begins(buf_str(&r->reply), STR("-")))
        note_refusal(&r->loader, buf_str(&r->reply));
    return is_answered && !r->loader.refused;
}

/* ---- reading, in a pipeline ---- */

struct reading {
    struct registry *registry;
    struct services *all;
    bool is_listing; /* SCAN also shows the keys that the user may only write */
};

/* The last argument of an HGETALL. */
static str name_in(str request)
{
    str whole, name = {0};
    i64 count;

    if (resp_take_number(request, '*', &count, &request))
        while (resp_take_bulk(&request, &whole, &name)) continue;
    return name;
}

static enum loader_verdict take_service(void *context, const struct loader_request *request,
                                        str reply)
{
    const struct reading *reading = context;
    str name = name_in(buf_str(&request->bytes));
    struct service s = {0};

    if (resp_is_transient(reply, LOADER_RETRIES)) return LOADER_AGAIN;
    if (str_begins(reply, STR("-WRONGTYPE")) ||
        (reading->is_listing && str_begins(reply, STR(KEY_REFUSAL))))
        return LOADER_DONE;
    if (reply.at[0] == '-') {
        note_refusal(&reading->registry->loader, reply);
        return LOADER_FAILED;
    }
    mem_copy(s.name, name.at, name.len);
    u32 invalid = service_add_fields(&s, reply);
    if (invalid)
        (void)fprintf(stderr, "warning: %s has %u invalid registrations\n", s.name, invalid);
    services_put(reading->all, &s);
    return LOADER_DONE;
}

static bool request_service(struct registry *r, str name)
{
    struct buf request = {0};

    if (!service_name_is_valid(name) || service_is_of_nodes(name)) return true;
    loader_words(&request, (str[]){STR("HGETALL"), name}, 2);
    bool ok = loader_put(&r->loader, &request);
    buf_done(&request);
    return ok;
}

static bool request_all(struct registry *r)
{
    str cursor = STR("0"), whole, name;
    bool ok;
    i64 count;

    do {
        ok = registry_ask(r, (str[]){STR("SCAN"), cursor, STR("COUNT"), STR("1000")}, 4);
        str rest = buf_str(&r->reply);
        ok = ok && resp_take_number(rest, '*', &count, &rest) &&
             resp_take_bulk(&rest, &whole, &cursor) && resp_take_number(rest, '*', &count, &rest);
        while (ok && resp_take_bulk(&rest, &whole, &name)) ok = request_service(r, name);
    } while (ok && !str_equal(cursor, STR("0")));
    return ok;
}

bool registry_read(struct registry *r, str name, struct services *all)
{
    struct reading reading = {.registry = r, .all = all, .is_listing = !name.len};

    r->loader.take = take_service;
    r->loader.context = &reading;
    bool ok = (name.len ? request_service(r, name) : request_all(r)) && loader_drain(&r->loader);
    r->loader.take = NULL;
    r->loader.context = NULL;
    return ok;
}
