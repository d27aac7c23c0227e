#include "cli/backup/backup_verify.h"

#include "cli/backup/blobs.h"
#include "cli/backup/flags.h"
#include "cli/backup/restore_snapshot.h"
#include "cli/common/table.h"
#include "model/bucket/backup.h"

/* Members of the manifest that list files. */
static const char *const file_lists[] = {"groups", "scripts", "users"};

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
        totals->locked++;
    }
    while (ok && !r.is_locked && backup_reader_next(&r, &row)) {
        if (r.bytes != before) (void)progress_add(progress, r.bytes - before);
        before = r.bytes;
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
    totals->keys += r.key_count;
    totals->shredded += r.shredded;
    backup_reader_close(&r);
    return ok;
}

bool backup_verify(const char *dir, const struct backup_keys *k, struct backup_totals *out)
{
    struct progress progress;
    struct json j = {0};
    char problem[BACKUP_PROBLEM_MAX];
    u32 root;
    bool ok = true;

    *out = (struct backup_totals){0};
    if (!backup_manifest_read(dir, &j, &root, problem, sizeof problem)) {
        (void)fprintf(stderr, "%s\n", problem);
        return false;
    }
    u64 stamp = json_get_u64(&j, root, "stamp");
    out->bytes = json_get_u64(&j, root, "blob-bytes");
    for (size_t i = 0; i < ARRAY_LEN(file_lists); i++) {
        u32 files = json_get(&j, root, file_lists[i]);
        for (u32 g = files ? json_each(&j, files, 0) : 0; g; g = json_each(&j, files, g))
            out->bytes += json_get_u64(&j, g, "file-bytes");
    }
    progress_begin(&progress, "verify", out->bytes);
    for (size_t i = 0; i < ARRAY_LEN(file_lists); i++) {
        u32 files = json_get(&j, root, file_lists[i]);
        for (u32 g = files ? json_each(&j, files, 0) : 0; g; g = json_each(&j, files, g))
            ok = verify_file(dir, k, &j, g, stamp, out, &progress) && ok;
    }
    progress_end(&progress);
    json_done(&j);
    return ok;
}

int backup_check(struct verb_call *call)
{
    struct backup_keys secrets;
    struct backup_totals totals;

    if (!backup_reach_target(call)) return 2;
    if (restore_is_snapshot(call->words[0])) return restore_verify_snapshot(call);
    if (!backup_keys_open(&secrets, call)) return 2;
    bool found = backup_keys_find(&secrets, call, backup_flags(call)->keys_file);
    bool whole = found && backup_verify(call->words[0], &secrets, &totals);
    backup_keys_done(&secrets);
    if (!found) return 1;
    if (!whole)
        return call_fail(call, "CORRUPT", "%s is damaged: do not rely on it", call->words[0]);
    if (call->json) {
        printf("{\"keys\":%lu,\"bytes\":%lu,\"locked-files\":%u", totals.keys, totals.bytes,
               totals.locked);
        if (totals.shredded) printf(",\"rows-of-erased-subjects\":%lu", totals.shredded);
        printf("}\n");
        return 0;
    }
    if (totals.locked)
        printf("%s is intact, %s; %u files were not checked, because their encryption keys are "
               "missing\n",
               call->words[0], units_bytes(totals.bytes).at, totals.locked);
    else
        printf("%s is intact: %lu keys, %s\n", call->words[0], totals.keys,
               units_bytes(totals.bytes).at);
    if (totals.shredded)
        printf("%lu rows of subjects were not checked: those subjects are erased, or --keys does "
               "not name the current file\n",
               totals.shredded);
    return 0;
}
