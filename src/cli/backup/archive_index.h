/* The index of an archive: what can be restored, from which files, and where the agent continues.
 * docs/formats/archive.md has the files. Times are microseconds of the cluster's clock. */
#pragma once

#include "cli/backup/archive_file.h"
#include "cli/backup/repository.h"
#include "model/core/core.h"
#include "server/archive/messages.h"

#define ARCHIVE_DIR_MAX           (BACKUP_DIR_MAX - 64)
#define ARCHIVE_GAP_US            2000000ULL /* a longer time between two ranges is a gap */
#define ARCHIVE_END_OF_GENERATION "continued in the next generation\n" /* in place of a log file */

/* A chain is a keyspace's log without a hole, and is named by the time at which the chain begins.
 * The keyspace's life is cut into ranges. Each covers [since, until], and has recovery points of one
 * chain in [from, to]. */
struct archive_range {
    u32 keyspace;
    struct core_text label;
    struct key_name key;
    bool is_locked; /* the key has been destroyed */
    u64 chain;      /* 0: the log is not followed */
    u64 since_us, from_us, to_us,
        until_us; /* from, to: 0 without a point; until: 0 in the latest */
    u64 purged;
};

struct archive_stream { /* the log of a partition is archived up to `at` */
    u64 part;
    struct log_pos at;
    u64 merged;
};

struct archive_keyspace { /* that the agent follows */
    struct archive_range range;
    u64 cursor_us; /* the point at which the streams are */
    u64 erased, flushed_us;
    struct archive_stream *streams; /* by partition */
    u32 stream_count, stream_cap;

    /* Not stored: */
    nanos retry_at, image_retry_at;
    nanos image_fails_since; /* 0: the latest image has succeeded */
    bool has_missed_point;
};

struct archive_base { /* from which a chain is replayed */
    u32 keyspace;
    u64 chain;
    u64 from_us;   /* the first point that the base serves */
    u64 log_us;    /* the entries of later points are needed, */
    u64 first_log; /* from this file on */
    u64 image;     /* 0: the chain begins with an empty keyspace */
    u64 bytes;
};

struct archive_generation { /* a directory. All keyspaces get a new base when it begins */
    u64 first_log, began_us;
};

struct archive_cursor { /* where a node's log was at a point */
    u64 time_us, node;
    struct wal_cursor at;
};

struct archive_event {
    u64 before_us;
    u8 kind; /* enum archive_mark_kind */
    struct core_text label;
};

struct archive_index {
    char dir[ARCHIVE_DIR_MAX]; /* not stored */
    struct core_text schedule;
    bool selects_default; /* else the archive has `default` only for its transactions */
    u64 timeline, epoch, value_bytes_max;
    u32 next_keyspace;
    u64 last_log;
    u8 last_salt[ARCHIVE_SALT_BYTES];
    u64 first_us, last_us; /* of the points within the retention */
    u64 cursor_us;         /* the latest point that has cursors */
    u64 tolerance_us;      /* a longer wait for the next point ends a range; follows the load */
    u64 log_bytes;         /* of the latest generation */

    struct archive_keyspace *keyspaces; /* by id */
    struct archive_range *ranges;       /* that have ended, in that order */
    struct archive_base *bases;         /* by keyspace, chain and from_us */
    struct archive_generation *generations;
    struct archive_cursor *cursors;
    struct archive_event *events;
    u32 keyspace_count, range_count, base_count, generation_count, cursor_count, event_count;
    u32 keyspace_cap, range_cap, base_cap, generation_cap, cursor_cap, event_cap;
};

struct archive_point_record {
    u64 early_us, map_log, value_bytes_max;
    str incomplete; /* the keyspaces without this point, as ascending u32 */
};
void archive_point_code(struct codec c, struct archive_point_record *p);
bool archive_point_has(const struct archive_point_record *p, u32 keyspace);

void archive_index_encode(struct archive_index *x, struct buf *out);
bool archive_index_decode(str bytes, struct archive_index *x);
void archive_index_done(struct archive_index *x);

struct archive_keyspace *archive_index_keyspace(const struct archive_index *x,
                                                u32 id); /* or NULL */
/* All ranges: those that have ended, and then those of the followed keyspaces. NULL: the end. */
struct archive_range *archive_index_range(const struct archive_index *x, u32 i);
void archive_index_add_base(struct archive_index *x, struct archive_base base);
void archive_index_add_generation(struct archive_index *x, u64 began_us); /* with the next log */
/* The chain's latest base that serves this time; NULL: none does. */
const struct archive_base *archive_index_base(const struct archive_index *x, u32 keyspace,
                                              u64 chain, u64 time_us);
/* The range that can restore the keyspace to a point at this time; NULL: none can. */
const struct archive_range *archive_index_range_at(const struct archive_index *x, u32 keyspace,
                                                   u64 time_us);
/* Appends the struct archive_interval in which these keyspaces can all be restored. Without labels,
 * those are all that the archive has at each time. */
void archive_index_intervals(const struct archive_index *x, const str *labels, u32 label_count,
                             struct buf *out);
/* Forgets what no point from `cutoff_us` on needs. The log file `needed_log` stays. */
void archive_index_expire(struct archive_index *x, u64 cutoff_us, u64 needed_log);

/* ---- archive_store.c: the files ---- */

void archive_generation_dir(const char *archive_dir, u64 first_log, char out[BACKUP_DIR_MAX]);
/* The directory of the generation that has this log file. */
void archive_dir_of(const struct archive_index *x, u64 log, char out[BACKUP_DIR_MAX]);
void archive_log_name(u64 log, char out[32]);
void archive_image_path(const struct archive_index *x, const struct archive_base *base,
                        char out[BACKUP_PATH_MAX]);

struct archive_log_head {
    u64 time_us; /* of the point that the file begins with */
    u8 previous_salt[ARCHIVE_SALT_BYTES];
};
/* Reads the first block. The reader must be closed in any case. */
bool archive_log_open(const struct archive_index *x, u64 log, struct archive_reader *r,
                      struct archive_log_head *out);
/* True only if the repository answers that the file does not exist. */
bool archive_lacks_last_log(const struct archive_index *x);
bool archive_lacks_index(const struct archive_index *x);

/* Reads the index of x->dir, and the points of later log files. An empty directory gives an empty
 * index. If a later log file is damaged, the result is true, and `problem` names the file. */
bool archive_index_load(struct archive_index *x, struct problem *problem);
bool archive_index_store(const char *dir, str encoded, struct problem *problem);
