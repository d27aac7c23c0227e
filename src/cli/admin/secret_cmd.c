/* `quorate secret`: what lets a node into the cluster. */
#include "cli/common/commands.h"
#include "cli/start/secret_file.h"
#include "cli/common/values.h"
#include "cli/common/verbs.h"
#include "runtime/env/env_real.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define TOKEN_TIME "24h"

static int print_who_lacks(const struct verb_call *call)
{
    const struct json *j = &call->answer;
    u64 newest = json_get_u64(j, 0, "generation");
    u32 lack = json_get(j, 0, "lack"), count = 0;

    if (!newest) {
        printf("the cluster has no secret, so any host that reaches a peer port can join; create "
               "one with quorate secret renew\n");
        return 0;
    }
    for (u32 i = json_each(j, lack, 0); i; i = json_each(j, lack, i))
        printf("%s%lu", count++ ? ", " : "the newest secret is not yet at node ", json_u64(j, i));
    if (count)
        printf("; until then %s\n", json_get_u64(j, 0, "agreed")
                                        ? "the previous secret is also valid"
                                        : "any host that reaches a peer port can join");
    else
        printf("all nodes have secret number %lu\n", newest);
    return 0;
}

static int show_run(struct verb_call *call)
{
    return call_get_here(call, "/v1/secret") ? print_who_lacks(call) : call_status(call);
}

static int renew_run(struct verb_call *call)
{
    return call_post(call, "/v1/secret", "") ? print_who_lacks(call) : call_status(call);
}

static int new_run(struct verb_call *call)
{
    struct secrets s;
    struct buf text = {0};

    (void)call;
    secrets_new(&s);
    secrets_print(&s, &text);
    fwrite(buf_bytes(&text), 1, text.len, stdout);
    buf_done(&text);
    return 0;
}

/* Made of the file alone: no node is asked, and none keeps it. */
static int token_run(struct verb_call *call)
{
    char path[1024], problem[1024], text[TOKEN_TEXT_BYTES];
    const char *time_text = call->row_count ? call->rows[call->row_count - 1] + strlen("for=")
                                            : TOKEN_TIME;
    struct secrets secret = {0};
    struct join_token token = {0};
    nanos good_for;

    if (!value_duration(time_text, &good_for) || !good_for)
        return call_fail(call, "INVALID", "for=%s is not a duration like 2h", time_text);
    snprintf(path, sizeof path, "%s/" SECRET_FILE, call->words[0]);
    if (!secret_file_read(path, &secret, &token, problem, sizeof problem))
        return call_fail(call, "NOTFOUND",
                         "%s: %s; DIR must be a member's data directory (--dir), and you must run "
                         "this command as its owner",
                         path, errno ? strerror(errno) : "the file is not a node's secret");
    token_make(&secret.newest, env_real_wall_us() + good_for / 1000, &token);
    token_print(&token, text);
    if (call->json)
        printf("{\"token\":\"%s\"}\n", text);
    else
        printf("%s\n", text);
    return 0;
}

static const struct verb verbs[] = {
    {"show", "", "show which nodes have the newest secret", 0, 0, 0, show_run, NULL},
    {"token", "DIR [for=TIME]",
     "print a join token, given a member's data directory; for= sets its lifetime (" TOKEN_TIME ")",
     1, 1, VERB_ROWS | VERB_TELLS | VERB_OFFLINE, token_run, NULL},
    {"new", "", "print a secret for a new cluster; give it to every founding node", 0, 0,
     VERB_OFFLINE, new_run, NULL},
    {"renew", "", "replace the secret; the nodes distribute the new secret to each other", 0, 0, 0,
     renew_run, NULL},
};

const struct noun secret_noun = {
    "secret",
    "Manage the cluster secret. Nodes use the secret to authenticate each other and to admit new "
    "nodes.\n"
    "Each node stores it in the file `" SECRET_FILE "` in its data directory.",
    verbs, ARRAY_LEN(verbs),
    "  quorate secret token /var/lib/quorate for=2h > token\n"
    "  quorate start --join 10.0.0.1:7379 --cluster-secret-file token\n"
    "  quorate secret renew --node 10.0.0.2:8379\n"};
