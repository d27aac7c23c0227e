#include "cli/proxy/registry.h"

#include "wire/resp/error_texts.h"
#include "wire/resp/resp.h"

#include <stdio.h>

#define KEY_REFUSAL "-" RESP_TEXT_NOPERM "access"

struct reading {
    struct loader *loader;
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
        (reading->is_listing &&
         (str_begins(reply, STR(KEY_REFUSAL)) || str_begins(reply, STR("-" RESP_TEXT_NO_ACCESS)))))
        return LOADER_DONE;
    if (reply.at[0] == '-') {
        (void)snprintf(reading->loader->problem, sizeof reading->loader->problem, "%.*s",
                       STR_ARG(resp_line_text(reply)));
        return LOADER_FAILED;
    }
    mem_copy(s.name, name.at, name.len);
    u32 invalid = service_add_fields(&s, reply);
    if (invalid)
        (void)fprintf(stderr, "warning: %s has %u invalid registrations\n", s.name, invalid);
    services_put(reading->all, &s);
    return LOADER_DONE;
}

static bool request_service(struct cli_redis *r, str name)
{
    return !service_name_is_valid(name) || service_is_of_nodes(name) ||
           loader_put_words(&r->loader, WORDS(STR("HGETALL"), name), 0) || cli_redis_fail(r);
}

static bool request_all(struct cli_redis *r)
{
    str cursor = STR("0");

    do {
        if (!cli_redis_ask(r, MAY_REPEAT, WORDS(STR("SCAN"), cursor, STR("COUNT"), STR("1000"))))
            return false;
        struct resp_reply page = {.rest = buf_str(&r->reply)};
        (void)resp_reply_array(&page);
        cursor = resp_reply_string(&page);
        for (u64 left = resp_reply_array(&page); left; left--)
            if (!request_service(r, resp_reply_string(&page))) return false;
        if (page.is_bad) return cli_redis_fail(r);
    } while (!str_equal(cursor, STR("0")));
    return true;
}

bool registry_read(struct cli_redis *r, str name, struct services *all)
{
    struct reading reading = {.loader = &r->loader, .all = all, .is_listing = !name.len};

    r->loader.take = take_service;
    r->loader.context = &reading;
    bool ok = (name.len ? request_service(r, name) : request_all(r)) &&
              (loader_drain(&r->loader) || cli_redis_fail(r));
    r->loader.take = NULL;
    r->loader.context = NULL;
    return ok;
}
