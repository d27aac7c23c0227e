#include "cli/common/verb_redis.h"

#include <stdio.h>

bool call_find_redis(struct verb_call *call, struct redis_nodes *out)
{
    return call_get_addresses(call) &&
           (cli_admin_redis_nodes(&call->answer, out) ||
            !call_fail(call, "UNREACHABLE", "no node of the cluster reports a Redis address"));
}

bool call_open_redis(struct verb_call *call, const char *keyspace)
{
    struct redis_nodes nodes;

    if (!call_find_redis(call, &nodes)) return false;
    cli_redis_open(&call->redis,
                   &(struct loader_target){.places = nodes.at, .keyspace = str_of(keyspace)});
    return true;
}

bool call_redis(struct verb_call *call, enum cli_repeat repeat, const str *words, u32 count)
{
    return cli_redis_ask(&call->redis, repeat, words, count) || call_fail_request(call);
}

bool call_fail_request(const struct verb_call *call)
{
    if (!call->redis.reply.len) return call_fail_redis(call);
    str text = str_of(call->redis.problem), force = STR(" FORCE");
    if (str_begins(text, STR("ERR "))) (void)str_next_word(&text);
    bool advises_force = text.len > force.len &&
                         str_equal(str_from(text.at + text.len - force.len, force.len), force);
    if (advises_force) text.len -= force.len;
    return !call_fail(call, "REFUSED", "%.*s%s", STR_ARG(text), advises_force ? " --force" : "");
}

bool call_reply_integer(const struct verb_call *call, i64 *out)
{
    return resp_line_integer(call_reply(call), out) || call_fail_malformed(call);
}

bool call_fail_redis(const struct verb_call *call)
{
    return !call_fail(call, call->redis.error, "%s", call->redis.problem);
}

bool call_fail_malformed(const struct verb_call *call)
{
    return !call_fail(call, "FAILED", "the node's reply is malformed");
}

bool call_report(const struct verb_call *call, const char *name, const char *state)
{
    struct buf out = {0};
    bool is_first = true;

    if (call->json) {
        buf_append_u8(&out, '{');
        json_put_text(&out, &is_first, "name", str_of(name));
        json_put_text(&out, &is_first, "result", str_of(state));
        buf_append_u8(&out, '}');
    } else {
        buf_printf(&out, "%s is %s", name, state);
    }
    printf("%.*s\n", STR_ARG(buf_str(&out)));
    buf_done(&out);
    return true;
}
