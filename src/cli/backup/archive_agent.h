/* The agent's side of the continuous archive (docs/design/archive.md). Three activities share one
 * struct, each on its own thread, so that neither a slow repository nor a large image delays a point:
 *
 *   archive_points.c   takes a recovery point each second, and queues it
 *   archive_log.c      copies the entries of each queued point, and keeps the index
 *   archive_images.c   gives each chain a base, and deletes expired generations */
#pragma once

#include "cli/backup/archive_index.h"
#include "cli/backup/archive_nodes.h"
#include "server/archive/point.h"
#include "server/cluster/backup_schedule.h"

#include <pthread.h>

struct verb_call;

struct shared_map { /* never changes */
    _Atomic u32 references;
    struct core *core;
    struct buf page;
    u64 digest; /* of all that a restore needs */
};
struct shared_map *shared_map_hold(struct shared_map *m);
void shared_map_release(struct shared_map *m); /* accepts NULL */

struct queued_point {
    struct list link;
    struct archive_point point;
    struct shared_map *map;
    u64 tolerance_us, bytes;
    nanos taken_at;
    bool is_decided; /* from then on, only the log's thread uses the point */
};

void queued_point_free(struct queued_point *q);

enum archive_activity { ARCHIVE_POINTS, ARCHIVE_LOG, ARCHIVE_IMAGES, ARCHIVE_ACTIVITIES };

struct archive_agent {
    /* The caller sets these, and they never change. */
    struct tool_env *env;
    struct verb_call *call; /* its address, flags and keys; only the log's thread asks with it */
    struct backup_schedule schedule; /* only the options */
    str cluster;
    struct core_text name;  /* of the schedule; archive_agent_init sets it, and the next two */
    struct http_place seed; /* the node of the command line */
    char dir[ARCHIVE_DIR_MAX];

    pthread_mutex_t lock; /* of all that follows. No thread holds the lock during I/O */
    struct list queue;    /* of struct queued_point */
    u64 queue_bytes;
    u64 holds_begun;          /* counts them */
    u64 point_hold, point_us; /* the latest point's hold, and its time */
    u64 point_from_us; /* at least that time, and beyond all earlier points: clocks can go back */
    struct shared_map *map; /* the newest */
    struct problem problems[ARCHIVE_ACTIVITIES];
    /* Only the log's thread changes the index, apart from `bases` and the times of images. */
    struct archive_index index;
    u64 beginning_us; /* archive_chains.c: latest_beginning before the current point */
    bool is_loaded;
    _Atomic bool must_store_index;
    struct backup_keys keys; /* of the keys file; likewise */
    u64 stored_first_log;    /* no stored index needs an earlier generation */
    u64 image, image_log; /* the id and the first log file of the base that is being made, or 0 */
    struct archive_cursor *archived; /* for each node, as of the stored index */
    u32 archived_count;
    struct buf intervals, marks; /* for struct archive_status */
    u64 complete_us, gaps;
    /* Another agent has written the next log file, or the repository has lost the latest one. */
    _Atomic bool is_fenced;

    struct point_taker *points;
    struct log_writer *log;
    struct image_taker *images;
};

/* `repository` is the schedule's `to`. */
void archive_agent_init(struct archive_agent *a, const char *repository, str name);
void archive_agent_done(struct archive_agent *a);
/* Runs all activities until another agent takes over. */
void archive_agent_run(struct archive_agent *a);

static inline void archive_lock(struct archive_agent *a) { pthread_mutex_lock(&a->lock); }
static inline void archive_unlock(struct archive_agent *a) { pthread_mutex_unlock(&a->lock); }
/* Logs a problem when it changes, and shows it in the status. The problem may be empty. */
void archive_note_problem(struct archive_agent *a, enum archive_activity of,
                          const struct problem *problem);
/* Asks a node at its newest address. `path` gets the agent's datacentre. False: a->problem. */
bool archive_ask(struct archive_agent *a, struct archive_nodes *nodes, u64 node, const char *path,
                 str body, struct http_answer *out);

/* One step of each activity. The result is the pause before the next one, in milliseconds. */
u32 archive_points_step(struct archive_agent *a);
u32 archive_log_step(struct archive_agent *a);
u32 archive_images_step(struct archive_agent *a);
void archive_points_free(struct point_taker *t); /* these accept NULL */
void archive_log_free(struct log_writer *w);
void archive_images_free(struct image_taker *t);
