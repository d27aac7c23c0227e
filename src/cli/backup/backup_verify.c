#include "cli/backup/backup_verify.h"

#include "base/hex.h"
#include "cli/backup/blobs.h"
#include "cli/backup/flags.h"
#include "cli/backup/rehearsal.h"
#include "cli/backup/restore_snapshot.h"
#include "cli/common/table.h"
#include "model/bucket/backup.h"

/* Members of the manifest that list files. */
static const char *const file_lists[] = {"groups", "scripts", "users"};

static void print_missing_in(const char *dir, const struct backup_keys *keys, const struct json *j,
                             u32 root, u32 file)
{
    u32 all = json_get(j, root, "keyspaces"), k = json_each(j, all, 0);
    struct backup_reader r;
    char partition[40] = "";

    while (k && json_get_u64(j, k, "id") != json_get_u64(j, file, "keyspace"))
        k = json_each(j, all, k);
    if (backup_is_topic(j, k))
        (void)snprintf(partition, sizeof partition, ", partition %lu",
                       json_get_u64(j, file, "slot-first"));
    if (backup_reader_open(&r, dir, json_get_str(j, file, "file"), keys))
        while (backup_reader_next(&r, &(struct backup_row){0})) continue;
    if (r.problem[0])
        buf_printf(&r.missing, "%lu items; %s", json_get_u64(j, file, "missing"), r.problem);
    for (str lines = buf_str(&r.missing); lines.len;) {
        str line = str_cut(&lines, '\n');
        (void)fprintf(stderr, "missing from %.*s%s: %.*s\n", STR_ARG(json_get_str(j, k, "name")),
                      partition, STR_ARG(line));
    }
    backup_reader_close(&r);
}

static void print_missing(const char *dir, const struct backup_keys *keys, const struct json *j,
                          u32 root)
{
    for (u32 all = json_get(j, root, "groups"), f = 0; (f = json_each(j, all, f));)
        if (json_get(j, f, "missing")) print_missing_in(dir, keys, j, root, f);
}

void backup_print_missing(const char *dir, const struct backup_keys *keys)
{
    char problem[BACKUP_PROBLEM_MAX];
    struct json j;
    u32 root;

    if (!backup_manifest_read(dir, &j, &root, problem, sizeof problem)) {
        (void)fprintf(stderr, "%s\n", problem);
        return;
    }
    print_missing(dir, keys, &j, root);
    json_done(&j);
}

static bool verify_file(const char *dir, const struct backup_keys *k, const struct json *j, u32 g,
                        u64 stamp, struct backup_totals *totals, struct progress *progress)
{
    static const char *const names[] = {"group",     "keyspace",   "rows",
                                        "row-bytes", "file-bytes", "crc32c"};
    struct backup_reader r;
    struct backup_row row;
    u64 before = 0;
    bool ok = backup_reader_open(&r, dir, json_get_str(j, g, "file"), k);

    if (ok && r.is_locked) {
        ok = backup_reader_skip(&r);
        if (r.is_delta) r.row_bytes = json_get_u64(j, g, "row-bytes"); /* only the key tells */
        totals->locked++;
    }
    while (ok && !r.is_locked && backup_reader_next(&r, &row)) {
        if (r.bytes != before) (void)progress_add(progress, r.bytes - before);
        before = r.bytes;
        totals->value_bytes_max = u64_max(totals->value_bytes_max, row.value.len);
    }
    const u64 found[] = {r.group, r.keyspace, r.row_count, r.row_bytes, r.bytes, r.crc};
    if (r.problem[0]) {
        (void)fprintf(stderr, "%s: %s\n", dir, r.problem);
        ok = false;
    }
    for (size_t i = 0; ok && i < ARRAY_LEN(names); i++) {
        if (found[i] == json_get_u64(j, g, names[i])) continue;
        (void)fprintf(stderr, "%s: group %lu has %s %lu, the manifest says %lu\n", dir, r.group,
                      names[i], found[i], json_get_u64(j, g, names[i]));
        ok = false;
    }
    if (ok && r.stamp != stamp) {
        (void)fprintf(stderr, "%s: group %lu has a different timestamp\n", dir, r.group);
        ok = false;
    }
    struct backup_blobs blobs = {.dir = dir, .keys = k, .progress = progress};
    if (ok && r.format == &bucket_backup_format &&
        !(ok = backup_blobs_verify(&blobs, json_get_str(j, g, "file"))))
        (void)fprintf(stderr, "%s: %s\n", dir, blobs.problem);
    totals->missing += json_get_u64(j, g, "missing");
    totals->keys += r.key_count;
    totals->shredded += r.shredded;
    backup_reader_close(&r);
    return ok;
}

bool backup_verify(const char *dir, const struct backup_keys *k, struct json *manifest, u32 *root,
                   struct backup_totals *out)
{
    struct progress progress;
    char problem[BACKUP_PROBLEM_MAX];
    bool ok = true;

    *out = (struct backup_totals){0};
    if (!backup_manifest_read(dir, manifest, root, problem, sizeof problem)) {
        (void)fprintf(stderr, "%s\n", problem);
        return false;
    }
    u64 stamp = json_get_u64(manifest, *root, "stamp");
    out->bytes = json_get_u64(manifest, *root, "blob-bytes");
    for (size_t i = 0; i < ARRAY_LEN(file_lists); i++) {
        u32 files = json_get(manifest, *root, file_lists[i]);
        for (u32 g = files ? json_each(manifest, files, 0) : 0; g;
             g = json_each(manifest, files, g))
            out->bytes += json_get_u64(manifest, g, "file-bytes") +
                          json_get_u64(manifest, g, "base-bytes");
    }
    progress_begin(&progress, "verify", out->bytes);
    for (size_t i = 0; i < ARRAY_LEN(file_lists); i++) {
        u32 files = json_get(manifest, *root, file_lists[i]);
        for (u32 g = files ? json_each(manifest, files, 0) : 0; g;
             g = json_each(manifest, files, g))
            ok = verify_file(dir, k, manifest, g, stamp, out, &progress) && ok;
    }
    progress_end(&progress);
    print_missing(dir, k, manifest, *root);
    return ok;
}

/* Names each keyspace that a restore with these keys would refuse. */
static bool keys_can_restore(const struct json *j, u32 root, const struct backup_keys *keys)
{
    u8 name[MASTER_NAME_BYTES];
    bool ok = true;

    for (u32 all = json_get(j, root, "keyspaces"), k = 0; (k = json_each(j, all, k));) {
        if (!hex_read(json_get_str(j, k, "key"), name, sizeof name)) continue;
        const struct backup_key *key = backup_keys_named(keys, name);
        u64 needed_us = json_get(j, k, "subjects") ? json_get_u64(j, root, "subjects-us") : 0;
        if (key && key->subjects_us >= needed_us) continue;
        (void)fprintf(
            stderr, "keyspace %.*s cannot be restored: %s\n", STR_ARG(json_get_str(j, k, "name")),
            key ? "the keys of its subjects are older than the backup" : "its key is missing");
        ok = false;
    }
    return ok;
}

static void print_json(const struct backup_totals *t, bool is_rehearsed)
{
    printf("{\"keys\":%lu,\"bytes\":%lu,\"locked-files\":%u", t->keys, t->bytes, t->locked);
    if (t->shredded) printf(",\"rows-of-erased-subjects\":%lu", t->shredded);
    if (t->missing) printf(",\"missing\":%lu", t->missing);
    if (is_rehearsed) printf(",\"compared\":%lu", t->compared);
    printf("}\n");
}

static void print_text(const char *dir, const struct backup_totals *t, bool is_rehearsed)
{
    if (t->locked)
        printf("%s is intact, %s; %u files were not checked, because their encryption keys are "
               "missing\n",
               dir, units_bytes(t->bytes).at, t->locked);
    else
        printf("%s is intact: %lu keys, %s\n", dir, t->keys, units_bytes(t->bytes).at);
    if (t->shredded)
        printf("%lu rows of subjects were not checked: those subjects are erased, or --keys does "
               "not name the current file\n",
               t->shredded);
    if (is_rehearsed) printf("rehearsed: %lu items are equal after a restore\n", t->compared);
    if (t->missing) printf("the backup is partial; missing items: %lu\n", t->missing);
}

static int check_with_keys(struct verb_call *call, struct backup_keys *keys, struct json *manifest)
{
    const struct backup_flags *flags = backup_flags(call);
    const char *dir = call->words[0];
    struct backup_totals totals;
    u32 root;

    if (!backup_keys_find(keys, call, flags->keys_file)) return 1;
    if (!backup_verify(dir, keys, manifest, &root, &totals))
        return call_fail(call, "CORRUPT", "%s is damaged: do not rely on it", dir);
    if (flags->keys_file && (!keys_can_restore(manifest, root, keys) || totals.locked))
        return call_fail(call, "WRONGKEY",
                         "the given keys cannot restore all of %s: a keyspace was dropped or "
                         "erased, or the master key or --keys is not that of the backup",
                         dir);
    if (flags->rehearse && !backup_rehearse(call, keys, manifest, root, &totals)) return 1;
    if (call->json)
        print_json(&totals, flags->rehearse);
    else
        print_text(dir, &totals, flags->rehearse);
    return totals.missing ? BACKUP_EXIT_PARTIAL : 0;
}

int backup_check(struct verb_call *call)
{
    struct backup_keys keys;
    struct json manifest = {0};

    if (!backup_reach_target(call)) return 2;
    if (backup_flags(call)->rehearse && restore_is_snapshot(call->words[0])) {
        call_fail(call, "USAGE", "--rehearse needs a backup's directory, not an etcdctl snapshot");
        return 2;
    }
    if (restore_is_snapshot(call->words[0])) return restore_verify_snapshot(call);
    if (!backup_keys_open(&keys, call)) return 2;
    int status = check_with_keys(call, &keys, &manifest);
    json_done(&manifest);
    backup_keys_done(&keys);
    return status;
}
