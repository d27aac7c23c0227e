/* A disk without space at the end of an ingest. RocksDB 7.8 survives it everywhere but at its manifest. It deletes the files whose
 * names it may have written there, so that the database does not open again; and when there is space it goes on, but forgets to
 * take back a flag by which the next file gets the number 0, which an assertion forbids. So that is made unlikely, and where it
 * happens the database is opened anew, with its manifest as it was before the ingest. */
#include "storage/store/rocks_room.h"

#include "base/mutant.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum {
    OPEN_BYTES = 2 * 1024 * 1024, /* for an open, which writes and may not run dry */
    FREE_BYTES = 8 * 1024 * 1024, /* for an ingest, beside others that write */
    PROOF_BYTES = 1024 * 1024,    /* of them, by trying */
    PATH_BYTES = 1024,
};

#define UNDO "undo." /* then the manifest's name, a dot and its bytes */

/* ---- before an ingest ---- */

/* A quota is not in what the file system says is free, nor may be what was deleted a moment ago. */
static bool has_proof(const struct rocks *r, off_t bytes)
{
    char path[PATH_BYTES];

    snprintf(path, sizeof path, "%s/proof", r->sst_dir);
    int fd = open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
    bool failed = fd < 0 || fallocate(fd, 0, 0, bytes);
    bool full = failed && (errno == ENOSPC || errno == EDQUOT);
    if (fd >= 0) close(fd);
    unlink(path);
    return !full;
}

bool room_to_open(const struct rocks *r)
{
    return has_proof(r, OPEN_BYTES);
}

/* The manifest in use, and where it ends. */
static bool look_at_manifest(const struct rocks *r, struct room_mark *out)
{
    char path[PATH_BYTES], name[sizeof out->manifest] = "";
    struct stat st;

    snprintf(path, sizeof path, "%s/CURRENT", r->dir);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return false;
    ssize_t got = read(fd, name, sizeof name - 1);
    close(fd);
    name[strcspn(name, "\n")] = 0;
    snprintf(path, sizeof path, "%s/%s", r->dir, name);
    if (got <= 0 || stat(path, &st)) return false;
    memcpy(out->manifest, name, sizeof name);
    out->bytes = (u64)st.st_size;
    return true;
}

void room_note_manifest(struct rocks *r)
{
    if (!look_at_manifest(r, &r->mark)) r->mark.manifest[0] = 0;
}

err room_before_ingest(struct rocks *r)
{
    char before[sizeof r->mark.manifest];
    uint64_t failures = 0;

    if (r->stuck) return ERR_START_AGAIN;
    if (!has_proof(r, rocks_free_bytes(r) < FREE_BYTES ? FREE_BYTES : PROOF_BYTES)) return ERR_NO_SPACE;
    memcpy(before, r->mark.manifest, sizeof before);
    room_note_manifest(r);
    /* A compaction failed and there is another manifest: that is how RocksDB recovers from one without space. */
    rocksdb_property_int(r->db, "rocksdb.background-errors", &failures);
    bool recovered = failures != r->compactions_failed && before[0] && strcmp(before, r->mark.manifest);
    r->compactions_failed = failures;
    r->stuck = recovered && !MUTANT(file_number_zero);
    return r->stuck ? ERR_START_AGAIN : OK;
}

/* Ranges without rows take space until a compaction, for which a full disk has none. Files that are all within a range may go
 * at once, if no snapshot reads them. */
void rocks_stage_hurry(struct kvs_stage *stage)
{
    struct rocks *r = rocks_stage_engine(stage);
    u32 count;
    const struct kvs_range *ranges = rocks_stage_ranges(stage, &count);
    struct statvfs v;

    if (r->snapshots || statvfs(r->sst_dir, &v) || v.f_bavail > v.f_blocks / 10) return;
    for (u32 i = 0; i < count; i++) {
        char *text = NULL;
        rocksdb_delete_file_in_range(r->db, (const char *)ranges[i].lower.at, ranges[i].lower.len,
                                     (const char *)ranges[i].upper.at, ranges[i].upper.len, &text);
        if (text) rocksdb_free(text); /* the commit tells what is wrong */
    }
}

/* ---- when it failed ---- */

/* The name says all of it, so nothing has to be written. */
static void keep_mark(const struct rocks *r)
{
    char path[PATH_BYTES];

    if (!r->mark.manifest[0]) return;
    snprintf(path, sizeof path, "%s/" UNDO "%s.%llu", r->sst_dir, r->mark.manifest, (unsigned long long)r->mark.bytes);
    int fd = open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
    if (fd >= 0) close(fd);
    fd = open(r->sst_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0) (void)!fsync(fd); /* the disk is failing: what can be kept is */
    if (fd >= 0) close(fd);
}

err room_after_failure(struct rocks *r, char *text)
{
    bool of_manifest = strstr(text, "MANIFEST") || strstr(text, "CURRENT") || strstr(text, ".dbtmp");

    err e = rocks_err(r, text);
    if (!of_manifest) return e;
    keep_mark(r);
    r->stuck = true;
    return e == ERR_NO_SPACE ? ERR_START_AGAIN : ERR_IO;
}

/* ---- at the next start ---- */

static bool find_kept(const struct rocks *r, struct room_mark *out)
{
    DIR *d = opendir(r->sst_dir);
    struct dirent *entry;
    bool found = false;

    while (d && !found && (entry = readdir(d))) {
        unsigned long long bytes;
        found = sscanf(entry->d_name, UNDO "%63[^.].%llu", out->manifest, &bytes) == 2;
        if (found) out->bytes = bytes;
    }
    if (d) closedir(d);
    return found;
}

bool room_take_back(struct rocks *r, const char *text)
{
    struct room_mark kept, now;
    char path[PATH_BYTES];

    if (!strstr(text, "No such file") || MUTANT(failed_ingest_not_taken_back)) return false;
    if (!find_kept(r, &kept) || !look_at_manifest(r, &now)) return false;
    if (strcmp(kept.manifest, now.manifest) || kept.bytes >= now.bytes) return false;
    snprintf(path, sizeof path, "%s/%s", r->dir, kept.manifest);
    return truncate(path, (off_t)kept.bytes) == 0; /* the open that follows writes another one */
}
