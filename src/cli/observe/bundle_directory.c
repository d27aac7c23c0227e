/* The part of a support bundle that comes from a node's data directory. */
#include "base/hex.h"
#include "cli/observe/bundle.h"
#include "frontend/admin/events_json.h"
#include "runtime/env/env_real.h"
#include "server/peers/event_spread.h"
#include "server/series/file.h"

#include <fts.h>
#include <stdio.h>
#include <sys/stat.h>

#define FOLDER "directory/"

/* Adds `text`, and empties it. */
static void add_text(struct bundle_writer *b, const char *document, struct buf *text)
{
    struct json j = {0};
    err e = json_parse(&j, buf_str(text));

    assert(!e);
    bundle_add(b, FOLDER, document, &j);
    json_done(&j);
    buf_done(text);
}

/* Counts the files at or below `name`, without opening one. */
static u64 put_entry(const char *dir, const char *name, struct buf *out)
{
    char path[4200];
    u64 files = 0, bytes = 0, modified = 0;

    snprintf(path, sizeof path, "%s/%s", dir, name);
    FTS *walk = fts_open((char *[]){path, NULL}, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, NULL);
    for (const FTSENT *e; walk && (e = fts_read(walk));) {
        if (e->fts_info != FTS_F) continue;
        files++;
        bytes += (u64)e->fts_statp->st_size;
        modified = u64_max(modified, (u64)e->fts_statp->st_mtime);
    }
    if (walk) fts_close(walk);
    json_begin_element(out);
    buf_printf(out, "\"name\":\"%s\",\"files\":%lu,\"bytes\":%lu,\"modified-ms\":%lu}", name, files,
               bytes, modified * 1000);
    return files;
}

/* `id` is NULL if the file `identity` cannot be read. False: no file of a node is there. */
static bool put_directory(struct env *env, const char *dir, const struct identity *id,
                          struct buf *out)
{
    static const char *const names[] = {"identity", "boot",    "members",   "replicas", "map",
                                        "promise",  "witness", "reserve",   "secret",   "keys",
                                        "events",   "metrics", "metrics.2", "wal",      "store",
                                        "segments", "chunks"};
    u64 free_bytes, all_bytes, files = 0;

    env->ops->disk_space(env, &free_bytes, &all_bytes);
    buf_printf(out, "{\"disk-free\":%lu,\"disk-bytes\":%lu", free_bytes, all_bytes);
    if (id) {
        buf_printf(out, ",\"node\":%u,\"encrypted\":%s,\"cluster\":\"", id->node,
                   id->is_encrypted ? "true" : "false");
        hex_append(out, id->cluster_id, sizeof id->cluster_id);
        buf_append_u8(out, '"');
    }
    buf_append_text(out, ",\"entries\":[");
    for (size_t i = 0; i < ARRAY_LEN(names); i++) files += put_entry(dir, names[i], out);
    buf_append_text(out, "]}");
    return files > 0;
}

static void add_events(struct bundle_writer *b, struct env *env, node_id node)
{
    struct events events = {0};
    struct buf text = {0};

    event_spread_read_file(env, &events);
    admin_put_events(&text, node, &events);
    add_text(b, "events", &text);
    events_done(&events);
}

static void add_history(struct bundle_writer *b, struct env *env, node_id node)
{
    struct series_history history;

    series_history_init(&history);
    series_file_load(env, &history);
    for (enum series_resolution r = 0; r < SERIES_RESOLUTIONS; r++) {
        struct series_query all = {.resolution = r, .values_max = UINT64_MAX};
        struct buf text = {0};
        buf_printf(&text, "{\"node\":%u", node);
        series_history_put_json(&history, &all, &text);
        buf_append_u8(&text, '}');
        add_text(b, r == SERIES_FINE ? "history-fine" : "history-coarse", &text);
    }
    series_history_done(&history);
}

bool bundle_add_directory(struct bundle_writer *b, const char *dir, char *problem, size_t size)
{
    struct env_real_options options = {.dir = dir, .read_only = true, .log_level = LOG_ERROR};
    struct identity id = {0};
    struct buf text = {0};
    struct env *env;

    if (env_real_new(&options, &env, problem, size)) return false;
    bool is_of_node = put_directory(env, dir, identity_read(env, &id) ? NULL : &id, &text);
    if (is_of_node) {
        add_text(b, "directory", &text);
        add_events(b, env, id.node);
        add_history(b, env, id.node);
    } else {
        snprintf(problem, size, "%s is not a node's data directory", dir);
    }
    buf_done(&text);
    env_real_free(env);
    return is_of_node;
}
