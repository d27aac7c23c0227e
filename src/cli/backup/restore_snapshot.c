/* See restore_snapshot.h. The file is a row file with a trailer (docs/formats/mvcc.md). */
#include "cli/backup/restore_snapshot.h"

#include "base/units.h"
#include "cli/backup/backup_file.h"
#include "cli/backup/flags.h"
#include "cli/backup/restore_client.h"
#include "cli/common/progress.h"
#include "model/core/core.h"
#include "model/mvcc/backup.h"
#include "security/crypt/sha256.h"

#include <sys/stat.h>

#define DEFAULT_KEYSPACE "etcd"

struct snapshot {
    struct verb_call *call;
    const char *path, *keyspace;
    char dir[BACKUP_DIR_MAX];
    str name; /* within `dir` */
    u64 bytes, keys;
};

bool restore_is_snapshot(const char *path)
{
    struct stat about;

    return !stat(path, &about) && S_ISREG(about.st_mode);
}

static bool fail(const struct snapshot *s, const char *reason)
{
    return !call_fail(s->call, "FAILED", "%s", reason);
}

static bool split_path(struct snapshot *s)
{
    const char *slash = strrchr(s->path, '/');
    int len = slash ? snprintf(s->dir, sizeof s->dir, "%.*s/", (int)(slash - s->path), s->path)
                    : snprintf(s->dir, sizeof s->dir, ".");

    s->name = str_of(slash ? slash + 1 : s->path);
    return (size_t)len < sizeof s->dir || fail(s, "the path is too long");
}

static bool checksum_matches(const char *path)
{
    FILE *file = fopen(path, "re");
    struct sha256 *sha = sha256_new();
    u8 block[BACKUP_SNAPSHOT_UNIT], sum[SHA256_BYTES];
    size_t got = 0;

    while (file && (got = fread(block, 1, sizeof block, file)) == sizeof block)
        sha256_add(sha, str_from(block, got));
    sha256_end(sha, sum);
    sha256_free(sha);
    if (file) (void)fclose(file);
    return got == sizeof sum && mem_equal(block, sum, sizeof sum);
}

static bool verify(struct snapshot *s)
{
    struct backup_reader reader;
    struct backup_row row;
    bool is_snapshot = backup_reader_open(&reader, s->dir, s->name, NULL) && reader.is_snapshot;

    while (is_snapshot && backup_reader_next(&reader, &row)) s->keys += row.type == MVCC_RECORD_KEY;
    s->bytes = reader.bytes;
    backup_reader_close(&reader);
    if (!is_snapshot)
        return !call_fail(
            s->call, "FAILED",
            "%s is not a snapshot of Quorate. For a snapshot of etcd, start etcd from "
            "it and run quorate import etcd://HOST:PORT",
            s->path);
    if (!reader.problem[0] && checksum_matches(s->path)) return true;
    return !call_fail(s->call, "CORRUPT", "%s is damaged (%s): it cannot be restored", s->path,
                      reader.problem[0] ? reader.problem : "its SHA-256 differs");
}

int restore_verify_snapshot(struct verb_call *call)
{
    struct snapshot s = {.call = call, .path = call->words[0]};

    if (!split_path(&s) || !verify(&s)) return 1;
    if (call->json)
        printf("{\"keys\":%lu,\"bytes\":%lu,\"locked-files\":0}\n", s.keys, s.bytes);
    else
        printf("%s is intact: %lu keys, %s\n", s.path, s.keys, units_bytes(s.bytes).at);
    return 0;
}

static bool create_if_missing(struct snapshot *s)
{
    const struct json *j = &s->call->answer;
    char name[3 * CORE_NAME_BYTES_MAX + 1], body[sizeof name + 48];

    if (!call_get(s->call, "/v1/keyspaces")) return false;
    u32 all = json_get(j, 0, "keyspaces");
    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k))
        if (str_equal(json_get_str(j, k, "name"), str_of(s->keyspace))) return true;
    if (!url_put(name, sizeof name, s->keyspace)) return fail(s, "the keyspace's name is too long");
    if (!call_get(s->call, "/v1/nodes")) return false;
    u32 nodes = json_get(j, 0, "nodes"), up = 0;
    for (u32 n = json_each(j, nodes, 0); n; n = json_each(j, nodes, n))
        up += str_equal(json_get_str(j, n, "state"), STR("up"));
    /* Like one that a listener creates, it starts on the nodes there are and grows to three. */
    (void)snprintf(body, sizeof body, "name=%s&model=etcd%s", name,
                   up < 3 && !s->call->accept_risk ? "&accept-risk=1" : "");
    return call_post(s->call, "/v1/keyspaces", body);
}

static bool check_target(struct snapshot *s, struct restore_client *client)
{
    bool has_keys = false;

    if (!restore_client_open(client, &s->call->place, str_of(s->keyspace)))
        return fail(s, client->sink.problem);
    if (strcmp(client->model->name, core_model_at(CORE_MODEL_ETCD)->name) != 0)
        return !call_fail(s->call, "FAILED",
                          "keyspace %s has model=%s, and a snapshot needs model=etcd", s->keyspace,
                          client->model->name);
    if (!client->model->has_keys(&client->sink, &has_keys)) return fail(s, client->sink.problem);
    return !has_keys ||
           !call_fail(s->call, "FAILED",
                      "keyspace %s has been written to: name a new one (quorate restore %s "
                      "KEYSPACE), or drop it with quorate ks drop",
                      s->keyspace, s->path);
}

static bool add_progress(void *context, u64 bytes) { return progress_add(context, bytes); }

static bool load(struct snapshot *s, struct restore_client *client, struct restore_counts *counts)
{
    struct progress progress;

    client->progress = add_progress;
    client->context = &progress;
    progress_begin(&progress, "restore", s->bytes);
    bool ok = restore_client_load(client, s->dir, s->name, NULL, counts);
    progress_end(&progress);
    client->progress = NULL;
    client->context = NULL;
    return ok || !call_fail(s->call, "FAILED",
                            "%s; keyspace %s is incomplete: drop it before another restore",
                            client->sink.problem, s->keyspace);
}

int restore_snapshot(struct verb_call *call)
{
    struct snapshot s = {.call = call,
                         .path = call->words[0],
                         .keyspace = call->word_count > 1 ? call->words[1] : DEFAULT_KEYSPACE};
    struct restore_client client = {0};
    struct restore_counts counts = {0};

    if (call->word_count > 2 || backup_flags(call)->only) {
        call_fail(call, "USAGE", "a snapshot has one keyspace: quorate restore FILE [KEYSPACE]");
        return 2;
    }
    progress_hold_signals();
    bool ok = split_path(&s) && verify(&s) && create_if_missing(&s) && check_target(&s, &client) &&
              load(&s, &client, &counts);
    restore_client_close(&client);
    if (ok && call->json) printf("{\"keys\":%lu}\n", counts.keys);
    if (ok && !call->json)
        printf("restored %lu keys from %s into keyspace %s\n", counts.keys, s.path, s.keyspace);
    return ok ? 0 : 1;
}
