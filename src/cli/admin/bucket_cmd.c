/* `quorate bucket`: checks of the buckets of the S3 API. */
#include "base/escape.h"
#include "cli/common/commands.h"
#include "cli/common/table.h"
#include "cli/common/verbs.h"
#include "model/core/core.h"

enum { ANSWER_MS = 10 * 60 * 1000 }; /* for all chunks of one blob */

struct tally {
    u64 chunks, bytes, degraded, unreadable;
    struct buf problems; /* for --json */
};

static void take_problem(const struct verb_call *call, str bucket, u32 item, struct tally *t)
{
    const struct json *j = &call->answer;
    u64 intact = json_get_u64(j, item, "intact"), needed = json_get_u64(j, item, "needed"),
        unreachable = json_get_u64(j, item, "unreachable");
    const char *state = intact >= needed                 ? "degraded"
                        : intact + unreachable >= needed ? "unavailable"
                                                         : "lost";
    struct buf name = {0};
    bool first = true;

    *(intact >= needed ? &t->degraded : &t->unreadable) += 1;
    if (call->json) {
        buf_append_text(&t->problems, t->problems.len ? ",{" : "{");
        json_put_text(&t->problems, &first, "bucket", bucket);
        json_put_text(&t->problems, &first, "object", json_get_str(j, item, "object"));
        json_put_text(&t->problems, &first, "state", str_of(state));
        buf_append_u8(&t->problems, '}');
        return;
    }
    escape_word(&name, json_get_str(j, item, "object"));
    printf("%s: %.*s/%.*s has a chunk with %lu intact fragments of %lu needed; %lu not reached\n",
           state, STR_ARG(bucket), STR_ARG(buf_str(&name)), intact, needed, unreachable);
    buf_done(&name);
}

static bool check_bucket(struct verb_call *call, str bucket, struct tally *t)
{
    char name[CORE_NAME_BYTES_MAX + 1], word[3 * sizeof name], path[sizeof word + 32];
    const struct json *j = &call->answer;
    struct http_answer a;
    struct buf body = {0};
    str next = {0};
    bool ok;

    (void)snprintf(name, sizeof name, "%.*s", STR_ARG(bucket));
    (void)url_put(word, sizeof word, name);
    (void)snprintf(path, sizeof path, "/v1/buckets/%s/check", word);
    do {
        buf_clear(&body);
        buf_append_text(&body, "key=");
        buf_append_str(&body, next);
        struct http_request q = {.place = call->place,
                                 .method = "POST",
                                 .path = path,
                                 .body = buf_str(&body),
                                 .timeout_ms = ANSWER_MS};
        if (!(ok = cli_admin_ask(&q, &call->answer, &a))) break;
        u32 all = json_get(j, 0, "problems");
        for (u32 p = json_each(j, all, 0); p; p = json_each(j, all, p))
            take_problem(call, bucket, p, t);
        t->chunks += json_get_u64(j, 0, "chunks");
        t->bytes += json_get_u64(j, 0, "bytes");
        next = json_get_str(j, 0, "next");
    } while (next.len);
    buf_done(&body);
    return ok || !call_fail(call, a.refused ? "REFUSED" : "FAILED", "%s%s", a.problem,
                            dial_remedy(a.problem));
}

static bool check_all(struct verb_call *call, struct tally *t)
{
    bool ok = call_get(call, "/v1/keyspaces");
    struct json j = call->answer;

    call->answer = (struct json){0};
    u32 all = ok ? json_get(&j, 0, "keyspaces") : 0;
    for (u32 k = all ? json_each(&j, all, 0) : 0; k && ok; k = json_each(&j, all, k))
        if (str_equal(json_get_str(&j, k, "model"), STR("bucket")))
            ok = check_bucket(call, json_get_str(&j, k, "name"), t);
    json_done(&j);
    return ok;
}

static int check(struct verb_call *call)
{
    struct tally t = {0};
    bool ok = call->word_count ? check_bucket(call, str_of(call->words[0]), &t)
                               : check_all(call, &t);

    if (ok && call->json)
        printf("{\"chunks\":%lu,\"bytes\":%lu,\"problems\":[%.*s]}\n", t.chunks, t.bytes,
               STR_ARG(buf_str(&t.problems)));
    else if (ok)
        printf("checked %lu chunks, %s: %lu degraded, %lu unreadable\n", t.chunks,
               units_bytes(t.bytes).at, t.degraded, t.unreadable);
    buf_done(&t.problems);
    return ok && !t.unreadable ? 0 : 1;
}

static const struct verb verbs[] = {
    {"check", "[KEYSPACE]",
     "read every fragment of one bucket or of all, and start repairs; exit status 1 if an object "
     "is unreadable",
     0, 1, VERB_TELLS, check, NULL},
};

const struct noun bucket_noun = {
    "bucket",
    "Check the buckets of the S3 API. A bucket is a keyspace: quorate ks creates, lists and drops "
    "it.",
    verbs, ARRAY_LEN(verbs),
    "  quorate ks create photos model=bucket code=4+2\n"
    "  quorate bucket check photos\n"};
