/* Files that are missing in the middle of the log are made anew, without units: what they held is
 * damage like any other then, to this program and to older ones, and the row is whole again for
 * what is written next. */
#include "storage/wal/wal_internal.h"

#include "base/assert.h"

#define SMALLEST 4 /* blocks of a file */

/* Its salt is not the one of units that were there, should a header have been lost and not the
 * file. */
static err make_file(struct wal *w, const struct wal_file_header *h)
{
    struct wal_job *j = &w->job;

    env_log(w->env, LOG_WARN, "wal: recreated a missing log file, empty dir=%s seq=%llu",
            w->config.dir, (unsigned long long)h->seq);
    j->kind = WAL_JOB_MAKE;
    j->from_spare = j->renamed = false;
    j->zeroed = 0;
    j->zeros_max = UINT64_MAX;
    j->header = *h;
    j->file = NULL;
    wal_job_run(&j->job);
    if (j->file) w->env->ops->file_close(w->env, j->file);
    j->file = NULL;
    return j->job.result;
}

/* How long each of several was is not known: together they fill the gap. */
static err fill_gap(struct wal *w, const struct wal_file_header *before,
                    const struct wal_file_header *after)
{
    struct wal_file_header h = *before;
    u64 blocks = (after->start_lsn - before->start_lsn - before->bytes) / WAL_BLOCK + 1,
        missing = after->seq - before->seq - 1;

    if (missing == 0 || blocks / missing + 1 < SMALLEST) return ERR_CORRUPT;
    h.start_lsn = before->start_lsn + before->bytes - WAL_BLOCK;
    for (; missing > 0; missing--) {
        u64 share = blocks / missing;
        h.seq++;
        h.bytes = (share + 1) * WAL_BLOCK;
        h.salt = wal_salt_of(w, h.seq);
        err e = make_file(w, &h);
        if (e) return e;
        h.start_lsn += share * WAL_BLOCK;
        blocks -= share;
    }
    assert(h.start_lsn == after->start_lsn);
    return OK;
}

err wal_mend(struct wal *w, struct wal_scan *s, u32 flags)
{
    err e = OK;

    for (u32 i = 1; i < s->count && !e; i++) {
        const struct wal_file_header *before = &s->files[i - 1].header,
                                     *after = &s->files[i].header;
        if (after->start_lsn != before->start_lsn + before->bytes - WAL_BLOCK)
            e = fill_gap(w, before, after);
    }
    if (e) return e;
    wal_scan_done(s);
    e = wal_scan_open(s, w->env, w->config.dir, flags);
    if (!e && s->broken) e = ERR_CORRUPT;
    return e;
}
