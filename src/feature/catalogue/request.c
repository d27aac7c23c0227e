/* See request.h. */
#include "feature/catalogue/request.h"

#include "base/options.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/rights.h"

static void run_request(struct job *job)
{
    struct catalogue_request *r = CONTAINER_OF(job, struct catalogue_request, job);

    if (!(job_map(job) ? r->serve(r)
                       : job_fail(job, "NOQUORUM this node has no cluster map yet"))) {
        buf_clear(&r->reply);
        resp_error(&r->w, job->error);
    }
    if (!r->reply.len) resp_simple(&r->w, "OK");
}

static void answer_request(struct job *job)
{
    struct catalogue_request *r = CONTAINER_OF(job, struct catalogue_request, job);

    redis_client_answer(job->door, r->client, buf_str(&r->reply));
    str_free(&r->name);
    str_free(&r->user);
    buf_done(&r->text);
    buf_done(&r->reply);
    mem_free(r);
}

struct catalogue_request *catalogue_request_start(struct call *call,
                                                  bool (*serve)(struct catalogue_request *r))
{
    struct client *c = call->client;
    const struct keyspace_routes *k = c->keyspace;
    struct catalogue_request *r = mem_zalloc(sizeof *r);

    r->job = (struct job){
        .run = run_request, .ended = answer_request, .name = "consumer-command", .home = k->id};
    r->serve = serve;
    r->client = c->id;
    r->keyspace = k->id;
    r->name = str_copy(call->argc > 2 ? call->argv[2] : STR(""));
    r->user = str_copy(principal_name(redis_principal(c)));
    r->w = (struct resp_writer){&r->reply, c->settings.proto};
    call->later = true;
    redis_slot_decide(redis_slot_push(c, call->request_bytes));
    job_start(call->door, &r->job);
    return r;
}

bool catalogue_check_keyspace(struct call *call, const char *who_needs)
{
    const struct keyspace_routes *k = routes_fresh(call->door->routes, call->client->keyspace);

    if (!k->merges_writes && !k->single_key && !k->is_mvcc) return true;
    resp_errorf(&call->w, "ERR %s a linearizable Redis keyspace with leader=yes", who_needs);
    return false;
}

bool catalogue_check_size(struct call *call, const char *what)
{
    if (call->request_bytes <= CORE_DEFINITION_BYTES_MAX) return true;
    resp_errorf(&call->w, "ERR %s has at most 32 KiB", what);
    return false;
}

void catalogue_reply_options(struct resp_writer *w, str options)
{
    size_t count = 0;
    str option;

    for (struct reader r = reader_of(options); options_next(&r, &option);) count++;
    resp_array(w, count);
    for (struct reader r = reader_of(options); options_next(&r, &option);) resp_bulk(w, option);
}
