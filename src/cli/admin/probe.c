#include "cli/admin/probe.h"

#include "cli/client/loader.h"

#include <stdio.h>
#include <string.h>

enum { REPLY_MS = 3000, PROBE_STALE_MS = 1000 };

static const char key[] = "quorate:probe:a key that nobody writes";

static bool take_total(str text, u64 *us)
{
    static const char name[] = "total-us\r\n:";
    const u8 *at = text.len ? memmem(text.at, text.len, name, sizeof name - 1) : NULL;
    i64 value;

    if (!at) return false;
    const u8 *from = at + sizeof name - 1, *end = memchr(from, '\r', (size_t)(text.at + text.len - from));
    if (!end || !str_to_i64(str_from(from, (size_t)(end - from)), &value) || value < 0) return false;
    *us = (u64)value;
    return true;
}

/* A read that fails at its level has no price. Only a lack of rights ends the probe. */
static enum loader_verdict take_read(void *context, const struct loader_request *r, str reply)
{
    static const char denied[] = "-NOPERM";
    u64 us;

    (void)r;
    if (take_total(reply, &us)) histogram_add(context, us);
    return memmem(reply.at, reply.len, denied, sizeof denied - 1) ? LOADER_FAILED : LOADER_DONE;
}

static bool read_at(struct loader *l, u8 kind, u32 times, struct histogram *out)
{
    struct level level = {.kind = kind, .ms = kind == LEVEL_STALE ? PROBE_STALE_MS : 0};
    struct buf word = {0};
    bool good = true;

    level_print(level, &word);
    const str words[] = {STR("Q.EXPLAIN"), STR("AT"), buf_str(&word), STR("GET"), str_of(key)};
    l->take = take_read;
    l->context = out;
    for (u32 i = 0; i < times && good; i++) good = loader_put_words(l, words, ARRAY_LEN(words), 0) && loader_drain(l);
    buf_done(&word);
    return good;
}

static bool probe_node(const struct look *l, str redis, u32 times, struct prices *out, bool *is_refused, char *problem, size_t size)
{
    char address[NODE_HOST_MAX + 8];
    struct http_place place;
    struct loader loader;
    bool good = true;

    snprintf(address, sizeof address, "%.*s", STR_ARG(redis));
    if (!place_parse(address, &place)) return false;
    loader_open(&loader, &(struct loader_target){.places = &place, .keyspace = json_get_str(&l->answer, l->keyspace, "name")});
    loader.patience_max = REPLY_MS / LOADER_SLICE_MS;
    for (u8 kind = 0; kind < LEVEL_KINDS && good; kind++) good = read_at(&loader, kind, times, &out->kinds[LATENCY_READ + kind].probed);
    if (!good && !*is_refused) snprintf(problem, size, "%s", loader.problem);
    *is_refused |= loader.refused || loader.failure == LOADER_REJECTED;
    loader_close(&loader);
    return good;
}

bool probe_take(const struct look *l, struct prices *out, bool *is_refused, char *problem, size_t size)
{
    const struct json *j = &l->survey.nodes;
    u32 nodes = json_get(j, 0, "nodes"), living = 0, probed = 0;

    snprintf(problem, size, "no node answers");
    for (u32 i = 0; i < l->survey.count; i++) living += l->survey.each[i].answers;
    for (u32 n = json_each(j, nodes, 0); n; n = json_each(j, nodes, n)) {
        if (!survey_local(&l->survey, json_get_u64(j, n, "id"))) continue;
        probed += probe_node(l, json_get_str(j, n, "redis"), (PROBE_READS + living - 1) / living, out, is_refused, problem, size);
    }
    return probed > 0;
}
