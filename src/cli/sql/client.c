#include "cli/sql/client.h"

#include "base/mutant.h"
#include "frontend/redis/commands/moment.h"
#include "replica/machine/entry.h"
#include "runtime/env/env_real.h"
#include "wire/resp/error_texts.h"
#include "wire/resp/resp.h"

#include <stdio.h>

#define RETRY_TIME  (30 * NANOS_SEC)
#define PAGE_BYTES  (2 * MIB)
#define PAGE_GROWTH 4
#define SECOND_US   1000000

/* ---- Batches ---- */

void sql_batch_begin(struct sql_batch *b, const char *command)
{
    b->items = mem_grow(b->items, b->count, &b->cap, sizeof *b->items);
    b->items[b->count++] = (struct sql_batch_item){.request_at = b->requests.len};
    sql_batch_add_text(b, command);
}

void sql_batch_add(struct sql_batch *b, str word)
{
    assert(b->count > 0);
    resp_bulk(&(struct resp_writer){&b->requests, 2}, word);
    b->items[b->count - 1].word_count++;
}

void sql_batch_add_text(struct sql_batch *b, const char *word) { sql_batch_add(b, str_of(word)); }

void sql_batch_add_number(struct sql_batch *b, u64 number)
{
    char text[24];

    snprintf(text, sizeof text, "%lu", number);
    sql_batch_add_text(b, text);
}

struct resp_reply sql_batch_reply(const struct sql_batch *b, u32 index)
{
    assert(index < b->kept);
    const struct sql_batch_item *item = &b->items[index];
    return (struct resp_reply){
        .rest = str_from(buf_bytes(&b->replies) + item->reply_at, item->reply_bytes)};
}

void sql_batch_clear(struct sql_batch *b)
{
    b->count = b->kept = 0;
    buf_clear(&b->requests);
    buf_clear(&b->replies);
}

void sql_batch_done(struct sql_batch *b)
{
    mem_free(b->items);
    buf_done(&b->requests);
    buf_done(&b->replies);
    *b = (struct sql_batch){0};
}

u32 sql_next_page_size(u32 count, size_t bytes, u32 count_max)
{
    u64 fitting = (u64)count * PAGE_BYTES / size_max(bytes, 1);

    return (u32)u64_max(1, u64_min(u64_min(fitting, (u64)count * PAGE_GROWTH), count_max));
}

/* ---- Errors ---- */

bool sql_client_may_continue(struct sql_client *c)
{
    const struct sql_client_options *o = &c->options;

    if (o->is_cancelled && atomic_load(o->is_cancelled))
        return problem_set_code(c->error, "CANCELLED", "the statement was cancelled");
    if (o->deadline && env_real_mono() >= o->deadline)
        return problem_set_code(c->error, "TIMEOUT", "the statement has run longer than --timeout");
    return !problem_is_set(c->error);
}

static const char *remedy_of(const struct sql_client *c, struct resp_reply reply)
{
    if (resp_reply_is_error(reply, "NOAUTH")) return " Log in with a user name and a password";
    if (!c->options.keyspace && reply.rest.at &&
        memmem(reply.rest.at, reply.rest.len, RESP_TEXT_ETCD_MODEL, strlen(RESP_TEXT_ETCD_MODEL)))
        return "; that is the user's home, so name another keyspace with --keyspace";
    if (!resp_reply_is_error(reply, "NOHISTORY") || c->options.at) return "";
    return c->has_read ? "; the statement has outlasted the keyspace's history or history-bytes"
                       : "; or read without a snapshot, with --no-snapshot";
}

bool sql_client_reject(struct sql_client *c, struct resp_reply reply)
{
    char name[sizeof c->error->code];
    size_t line = resp_reply_is_error(reply, "") ? resp_value_length(reply.rest) : 0;

    if (!line) return problem_set_code(c->error, "FAILED", "the reply of a node is malformed");
    str text = str_from(reply.rest.at + 1, line - 3), rest = text, word = str_next_word(&rest);
    snprintf(name, sizeof name, "%.*s", STR_ARG(word));
    bool is_named = word.len && name[strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ")] == 0 &&
                    strcmp(name, "ERR") != 0;
    return problem_set_code(c->error, is_named ? name : "FAILED", "%.*s%s", STR_ARG(text),
                            remedy_of(c, reply));
}

static bool fail_connection(struct sql_client *c)
{
    const struct loader *l = &c->loader;
    bool is_denied = l->refusal == RESP_ERROR_WRONGPASS || l->refusal == RESP_ERROR_NOAUTH ||
                     l->refusal == RESP_ERROR_NOPERM || l->refusal == RESP_ERROR_DENIED;

    if (c->options.keyspace && strstr(l->problem, RESP_TEXT_NOT_INTEGER))
        return problem_set_code(c->error, "NOSUCH", "there is no keyspace %s", c->options.keyspace);
    return problem_set_code(c->error, is_denied ? resp_error_name(l->refusal) : loader_error(l),
                            "%s", l->problem);
}

/* ---- Requests ---- */

static bool should_retry(struct sql_client *c, str reply)
{
    if (!resp_is_transient(reply, LOADER_RETRIES | RESP_RETRY_CLOCK)) return false;
    nanos now = tool_now(c->options.env);
    if (!c->retries_end) c->retries_end = now + RETRY_TIME;
    return now < c->retries_end;
}

static enum loader_verdict take_reply(void *context, const struct loader_request *r, str reply)
{
    struct sql_client *c = context;
    struct sql_batch *b = c->batch;
    u32 index = (u32)r->tag;

    if (should_retry(c, reply)) return LOADER_AGAIN;
    if (index >= SQL_BATCH_KEPT_MIN && index < b->kept &&
        b->replies.len + reply.len > SQL_BATCH_BYTES_MAX)
        b->kept = index;
    if (index >= b->kept) return LOADER_DONE;
    b->items[index].reply_at = b->replies.len;
    buf_append_str(&b->replies, reply);
    b->items[index].reply_bytes = reply.len;
    return LOADER_DONE;
}

static bool ask_env(struct sql_client *c, str request, u32 index)
{
    str reply;

    while (c->options.env->ask_redis(c->options.env, request, &reply))
        if (take_reply(c, &(struct loader_request){.tag = index}, reply) == LOADER_DONE)
            return true;
    return problem_set_code(c->error, "UNREACHABLE", "no node answers");
}

static bool send_request(struct sql_client *c, u32 index, const char *timestamp)
{
    const struct sql_batch *b = c->batch;
    size_t begin = b->items[index].request_at;
    size_t end = index + 1 < b->count ? b->items[index + 1].request_at : b->requests.len;
    struct buf request = {0};

    buf_printf(&request, "*%u\r\n", b->items[index].word_count + (timestamp[0] ? 2 : 0));
    if (timestamp[0])
        buf_printf(&request, "$2\r\nAT\r\n$%zu\r\nts:%s\r\n", strlen(timestamp) + 3, timestamp);
    buf_append(&request, buf_bytes(&b->requests) + begin, end - begin);
    c->request_count++;
    bool ok = c->options.env ? ask_env(c, buf_str(&request), index)
                             : loader_put_tagged(&c->loader, &request, index);
    buf_done(&request);
    return ok;
}

static bool run_batch(struct sql_client *c, struct sql_batch *b, const char *timestamp)
{
    bool ok = true;

    if (!sql_client_may_continue(c)) return false; /* an earlier batch may be left in the loader */
    c->batch = b;
    c->retries_end = 0;
    b->kept = b->count;
    for (u32 i = 0; i < b->count && ok; i++) ok = send_request(c, i, timestamp);
    while (ok && !loader_is_idle(&c->loader) && sql_client_may_continue(c))
        ok = loader_step(&c->loader, LOADER_SLICE_MS);
    c->batch = NULL;
    return ok ? !problem_is_set(c->error) : fail_connection(c);
}

bool sql_client_read(struct sql_client *c, struct sql_batch *b)
{
    if (!run_batch(c, b, MUTANT(sql_pages_have_no_timestamp) && c->has_read ? "" : c->timestamp))
        return false;
    c->has_read = c->has_read || (b->kept && !resp_reply_is_error(sql_batch_reply(b, 0), ""));
    return true;
}

bool sql_client_call(struct sql_client *c, struct sql_batch *b) { return run_batch(c, b, ""); }

/* ---- The snapshot ---- */

static bool parse_timestamp(const char *text, u64 now_us, u64 *hlc)
{
    char word[64];
    int len = snprintf(word, sizeof word, "%s%s", moment_is_one(str_of(text)) ? "" : "ts:", text);

    return (size_t)len < sizeof word && moment_parse(str_of(word), now_us, hlc);
}

bool sql_is_timestamp(const char *text)
{
    u64 hlc;

    return parse_timestamp(text, env_real_wall_us(), &hlc);
}

static bool decode_time(struct sql_client *c, struct resp_reply reply, u64 *now_us)
{
    struct resp_reply r = reply;
    i64 seconds, micros;

    if (resp_reply_is_error(reply, "NOPERM"))
        return problem_set_code(
            c->error, "NOPERM",
            "NOPERM this user may not run TIME, which gives the timestamp of the "
            "snapshot; grant the rule +time");
    if (resp_reply_array(&r) != 2 || !str_to_i64(resp_reply_string(&r), &seconds) ||
        !str_to_i64(resp_reply_string(&r), &micros))
        return sql_client_reject(c, reply);
    *now_us = (u64)seconds * SECOND_US + (u64)micros;
    return true;
}

/* A relative timestamp is resolved here, once: each node would resolve it to another time. */
static bool fix_timestamp(struct sql_client *c, u64 now_us)
{
    const char *at = c->options.at ? c->options.at : "-0";
    u64 hlc;

    if (!parse_timestamp(at, now_us, &hlc))
        return problem_set_code(c->error, "USAGE", "%.64s is not a timestamp", at);
    u64 us = hlc_us(hlc);
    if (hlc + 1 == hlc_from_us(us + 1))
        snprintf(c->timestamp, sizeof c->timestamp, "%lu.%06lu", us / SECOND_US, us % SECOND_US);
    else
        snprintf(c->timestamp, sizeof c->timestamp, "%lu", hlc);
    return true;
}

/* Every statement sends TIME, so a statement that reads no table needs a valid login too. */
static bool begin_snapshot(struct sql_client *c)
{
    struct sql_batch batch = {0};
    u64 now_us = 0;

    sql_batch_begin(&batch, "TIME");
    bool ok = sql_client_call(c, &batch);
    if (ok && !c->options.has_no_snapshot)
        ok = decode_time(c, sql_batch_reply(&batch, 0), &now_us) && fix_timestamp(c, now_us);
    else if (ok && !resp_reply_is_error(sql_batch_reply(&batch, 0), "NOPERM"))
        ok = decode_time(c, sql_batch_reply(&batch, 0), &now_us);
    sql_batch_done(&batch);
    return ok;
}

bool sql_client_open(struct sql_client *c, const struct sql_client_options *options,
                     struct problem *error)
{
    struct loader *l = &c->loader;

    *c = (struct sql_client){.options = *options, .error = error};
    if (options->env) return begin_snapshot(c);
    assert(options->nodes->count > 0);
    struct loader_target target = {.places = options->nodes->at,
                                   .place_count = options->nodes->count,
                                   .begins_in_db0 = true,
                                   .has_own_login = !options->uses_process_login,
                                   .user = options->user,
                                   .password = options->password};
    if (options->keyspace) target.keyspace = str_of(options->keyspace);
    loader_open(l, &target);
    l->take = take_reply;
    l->context = c;
    return begin_snapshot(c);
}

void sql_client_close(struct sql_client *c)
{
    if (!c->options.env) loader_close(&c->loader);
}
