/* See restore_snapshot.h. The file is a row file with a trailer (docs/formats/mvcc.md). */
#include "cli/backup/restore_snapshot.h"

#include "base/units.h"
#include "cli/backup/backup_file.h"
#include "cli/backup/keyspace_calls.h"
#include "cli/backup/restore_target.h"
#include "cli/backup/target.h"
#include "model/core/hidden.h"
#include "model/mvcc/backup.h"
#include "security/crypt/sha256.h"

#include <sys/stat.h>

struct snapshot {
    struct verb_call *call;
    const char *path, *keyspace;
    char dir[BACKUP_DIR_MAX];
    str name; /* within `dir` */
    u64 bytes, keys;
    u8 trailer[4 * KIB]; /* its beginning */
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
    if (is_snapshot) (void)target_read(reader.file, s->trailer, sizeof s->trailer);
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

/* ---- The manifest ---- */

static bool model_fits(struct snapshot *s)
{
    const struct json *j = &s->call->answer;

    if (!call_get(s->call, "/v1/keyspaces")) return false;
    u32 k = keyspace_item(j, 0, str_of(s->keyspace));
    return !k || str_equal(json_get_str(j, k, "model"), STR("etcd")) ||
           !call_fail(s->call, "FAILED",
                      "keyspace %s has model=%.*s, and a snapshot needs model=etcd", s->keyspace,
                      STR_ARG(json_get_str(j, k, "model")));
}

/* `k` borrows from the trailer. False: the snapshot is of an earlier release, and has no row. */
static bool decode_row(const struct snapshot *s, struct core_keyspace *k)
{
    struct reader r = reader_of(str_from(s->trailer, sizeof s->trailer));

    return core_keyspace_decode(reader_str(&r, reader_u32(&r)), k) == OK;
}

static void put_settings(struct buf *out, bool *first, const struct core_keyspace *k)
{
    u64 defaults[CORE_KEYSPACE_SETTINGS];
    struct buf value = {0};

    core_keyspace_settings_default(defaults);
    json_put_number(out, first, "replicas", k->settings[CORE_REPLICAS]);
    for (u32 s = 0; s < CORE_KEYSPACE_SETTINGS; s++) {
        if (k->settings[s] == defaults[s] || s == CORE_MODEL || s == CORE_REPLICAS) continue;
        buf_clear(&value);
        core_keyspace_setting_print(s, k->settings[s], &value);
        json_put_text(out, first, core_keyspace_setting_name(s), buf_str(&value));
    }
    for (u32 s = 0; s < CORE_TEXT_SETTINGS; s++)
        if (k->texts[s].len) json_put_text(out, first, core_text_setting_name(s), k->texts[s]);
    buf_done(&value);
}

/* Like a keyspace that a listener creates, this one starts on the nodes there are. */
static void put_manifest(const struct snapshot *s, u64 nodes_up, struct buf *out)
{
    struct core_keyspace k;
    bool first = true, has_row = decode_row(s, &k);

    buf_append_text(out, "{\"keyspaces\":[{");
    json_put_text(out, &first, "name", str_of(s->keyspace));
    json_put_text(out, &first, "model", STR("etcd"));
    json_put_bool(out, &first, "accepted-risk",
                  has_row ? k.accepted_risk || nodes_up < k.settings[CORE_REPLICAS] : nodes_up < 3);
    if (has_row) put_settings(out, &first, &k);
    if (has_row) json_put_number(out, &first, "lineage", k.lineage);
    if (has_row && str_equal(core_str(&k.name), str_of(s->keyspace)))
        json_put_number(out, &first, "number", core_keyspace_number(&k));
    buf_append_text(out, "}],\"groups\":[{\"file\":");
    json_put(out, s->name);
    buf_append_text(out, "}]}");
}

bool restore_snapshot_open(struct verb_call *call, const char *keyspace, char dir[BACKUP_DIR_MAX],
                           struct json *manifest, u64 *bytes)
{
    struct snapshot s = {.call = call, .path = call->words[0], .keyspace = keyspace};
    struct buf text = {0};
    u64 nodes_up;

    if (!split_path(&s) || !verify(&s) || !model_fits(&s) ||
        !restore_count_nodes_up(call, &nodes_up))
        return false;
    put_manifest(&s, nodes_up, &text);
    bool ok = json_parse(manifest, buf_str(&text)) == OK ||
              fail(&s, "the file's name is not valid text");
    buf_done(&text);
    mem_copy(dir, s.dir, sizeof s.dir);
    *bytes = s.bytes;
    return ok;
}
