/* For this folder: the state of the object store, and what its files ask of each other. */
#pragma once

#include "base/hash_table.h"
#include "base/mutant.h"
#include "model/core/buckets.h"
#include "server/cluster/wish.h"
#include "server/disks/disks.h"
#include "server/objects/bucket.h"
#include "server/objects/calls.h"
#include "storage/chunks/directory.h"

#define MEMBER_SUSPECTS_MAX 64

/* This node's member of one chunk group. It lives as long as the node. */
struct member {
    struct chunk_dir dir;
    struct hash_link by_id;
    struct list link;

    /* member_disk.c */
    struct node_disk *disk; /* that has dir.root; NULL: not located yet */
    nanos failing_since;    /* file calls have failed since then; 0: they work */
    u32 failures;
    bool lacks_space; /* at the latest failure */

    struct {          /* member_note_gap: a fragment is known to be missing or damaged */
        bool is_open; /* until a pass has compared this member with enough others */
        bool is_new;  /* noted after the start of the latest pass */
    } gap;

    struct {          /* inventory.c */
        bool is_done; /* since the member was opened */
        u32 empty_files;
    } inventory;

    struct { /* audit.c */
        bool is_wanted, is_running;
        bool has_loss; /* files have vanished, and no audit has found all live chunks since */
        u32 absent,
            absent_so_far; /* live chunks without a file, by the latest and the running audit */
    } audit;

    /* member.c */
    u32 deletes_begun, deletes_ended;
    bool is_open, is_opening, is_fencing;
    struct chunk_dir_state state; /* once it is open. `fence` may be ahead of the disk */
    u64 durable_fence;
    struct list writes; /* serve.c: the fragments that are arriving */
    u32 hints;          /* serve.c: times that another node has reported a missing fragment */

    /* upkeep.c */
    nanos due; /* of the next pass; NANOS_NEVER: none is needed */
    nanos backoff;
    bool is_busy, is_retired;
    bool is_current; /* the map has it */
    u64 seen_epoch;  /* of its group */
    u32 suspect_count;
    struct chunk_id suspects[MEMBER_SUSPECTS_MAX];

    bool has_reported_kept; /* retire.c: a fragment without a footer */

    struct member_health { /* repair.c: what the latest pass has found */
        bool is_known;
        i32 least_spare; /* INT32_MAX: there is no chunk */
        u32 degraded, lost;
        erasure_set compared; /* the members whose whole lists it had, with this one */
        u32 hints;            /* at its start */
    } health;

    struct { /* repair.c, for resync.c */
        enum member_state {
            MEMBER_UNCHECKED, /* since the node's start */
            MEMBER_LACKING,
            MEMBER_PLAUSIBLE, /* it has all that it could find, but too few members have answered */
            MEMBER_COMPLETE   /* later short writes and damage are ordinary repairs */
        } state;
        nanos stuck_since;   /* passes have failed without progress since then; 0: they have not */
        erasure_set reached; /* the other members that the latest pass could ask */
    } resync;
};

struct objects {
    struct fragment_scrub scrub;
    struct coroutines coroutines;
    struct objects_node node;
    struct self *self;
    struct routes *routes;
    struct wishes wishes;
    struct object_caches *caches;

    struct { /* calls.c */
        struct hash_table by_number;
        struct list all;
        u64 next_number;
        nanos full_until[NODE_MEMBERS_MAX]; /* by node id, modulo */
    } calls;
    struct { /* member.c */
        struct hash_table by_id;
        struct list all;
        u64 next_serial;
        bool is_full;
    } members;
    struct disk_seen { /* member_disk.c */
        enum disk_state state;
        bool is_listed;
    } disks[CHUNK_ROOTS_MAX];
    size_t serving_bytes; /* serve.c */
    struct {              /* serve.c: fragments that arrive, each with an open file */
        u64 count, count_max;
        nanos review_at;
    } arriving;
    struct { /* transfer.c */
        size_t granted, parked;
        u64 limit[MEMORY_KINDS];
        struct list waiting;
    } memory;
    struct { /* upkeep.c */
        u64 map_epoch, dropped_keyspaces, connects;
        u64 first_new_group; /* created after the node had the current map; 0: it has none yet */
        nanos next_report;
        u32 workers;
        bool had_root; /* at the start: it may hold fragments of pools that are gone */
        struct coroutine *scheduler;
    } upkeep;
    struct { /* collector.c */
        struct tasks *tasks;
        u32 running;
    } collector;

    struct objects_counters {
        u64 written_bytes, read_bytes, short_writes, degraded_reads, failed_reads;
        u64 damaged, rebuilt, rebuilt_bytes, orphans, scrubbed_bytes, collected, memory_refusals;
    } counters;
};

static inline struct objects *objects_of(const struct coroutine *co)
{
    return CONTAINER_OF(coroutine_set(co), struct objects, coroutines);
}

const struct core *objects_newest_map(const struct objects *o); /* NULL: not founded */

/* ---- calls.c ---- */

struct chunk_caller { /* where a reply goes */
    node_id node;
    u32 boot;
    u64 number; /* 0: none is wanted */
};
/* Takes the bytes out of `data`, which may be NULL. */
void chunk_reply(struct objects *o, struct chunk_caller to, enum chunk_status status,
                 struct buf *data);
void chunk_calls_on_reply(struct objects *o, node_id from, u64 number, str body);
void chunk_calls_on_lost(struct objects *o, node_id peer);

/* ---- member.c: the files of a member, for coroutines ---- */

bool member_is_of_this_disk(const struct objects *o, const struct core_member *row);
struct member *member_find(const struct objects *o, u64 group, u32 replica); /* or NULL */
struct member *member_get(struct objects *o, u64 group, u32 replica); /* made if there is none */
void members_free(struct objects *o);
enum chunk_status chunk_status_of(err e);
/* The functions below that list, write or delete need an open member. */
enum chunk_status member_open(struct coroutine *co, struct member *m);
enum chunk_status member_raise_fence(struct coroutine *co, struct member *m, u64 epoch);
enum chunk_status member_list(struct coroutine *co, struct member *m, const struct chunk_id *after,
                              struct buf *ids);
enum chunk_status member_read(struct coroutine *co, struct member *m, const struct chunk_request *r,
                              struct buf *out);
enum chunk_status member_read_footer(struct coroutine *co, struct member *m,
                                     const struct chunk_id *id, struct buf *out);
/* Reads all cells, and appends the footer. `bytes_per_s` 0: at full speed. */
enum chunk_status member_verify(struct coroutine *co, struct member *m, const struct chunk_id *id,
                                u64 bytes_per_s, struct buf *footer);
enum chunk_status member_delete(struct coroutine *co, struct member *m, const struct chunk_id *id);

struct member_write { /* zero but for the first two fields */
    struct member *member;
    struct chunk_id id;
    struct fragment_writer file;
};
enum chunk_status member_write(struct coroutine *co, struct member_write *w, str bytes,
                               bool is_last);
void member_write_done(struct coroutine *co, struct member_write *w);

/* ---- member_disk.c, inventory.c, audit.c ---- */

/* Finds the member's directory, or chooses a disk for it. False: it may be on a failed disk. */
bool member_locate(struct coroutine *co, struct member *m);
/* No acknowledged write can have reached the member before this node started. */
bool member_is_new(const struct objects *o, const struct member *m);
bool member_disk_has_failed(const struct member *m);
/* After a failed open, list or write. Returns the status for the caller. */
enum chunk_status member_note_failure(struct coroutine *co, struct member *m,
                                      enum chunk_status status);
void member_note_gap(struct objects *o, struct member *m);
bool member_has_its_files(const struct member *m); /* as far as this node can know */
/* Finds the members on each disk that is new or back. True: there was such a disk. */
bool members_follow_disks(struct coroutine *co);
/* `busy` carries the time of the latest job, for pacing; NULL: at full speed. True: a new loss. */
bool inventory_take(struct coroutine *co, struct member *m, nanos *busy);
void members_audit(struct coroutine *co, void *context);
void inventory_run(struct coroutine *co, void *context); /* of one node_disk */

/* ---- serve.c ---- */

void serve_request(struct objects *o, struct chunk_caller from, const struct chunk_request *r);
void serve_on_lost(struct objects *o, node_id peer);

/* ---- repair.c, retire.c, rebuild.c ---- */

#define CHUNK_COPY_BYTES ((u32)(256 * KIB)) /* of one piece, when a file is copied as it is */

enum pass_result {
    PASS_SETTLED,  /* all members have the same fragments */
    PASS_COMPLETE, /* this member has all that can be had, but the group needs another look */
    PASS_UNFINISHED
};
enum pass_result repair_pass(struct coroutine *co, struct member *m);
enum pass_result retire_pass(struct coroutine *co, struct member *m); /* of a former member */

enum chunk_use {
    CHUNK_IN_USE,
    CHUNK_BEING_WRITTEN,
    CHUNK_DYING,
    CHUNK_UNUSED,     /* final */
    CHUNK_UNRECORDED, /* by a partition that has lost entries: it is kept, but no object needs it */
    CHUNK_USE_UNKNOWN
};
/* Asks the object that the footer names. `name` gets that name, unless it is NULL. */
enum chunk_use chunk_ask_use(struct coroutine *co, u64 group, str footer, struct buf *name);
enum chunk_use chunk_ask_object(struct coroutine *co, u64 group, const struct chunk_id *id,
                                str name);
/* The same without a footer: searches all blobs of the bucket. */
enum chunk_use chunk_search_use(struct coroutine *co, u64 group, const struct chunk_id *id);
/* Copies the file of the member that leaves this position, with its damage. */
enum chunk_status copy_fragment(struct coroutine *co, struct member *m, const struct chunk_group *g,
                                u32 position, const struct chunk_id *id);
enum bucket_status rebuild_fragment(struct coroutine *co, struct member *m, u32 position,
                                    str footer);

/* ---- upkeep.c, scrub.c, collector.c ---- */

void upkeep_schedule(struct objects *o, struct member *m, nanos delay); /* a pass, no later */
void upkeep_schedule_all(struct objects *o, nanos delay);
void upkeep_suspect(struct objects *o, struct member *m, const struct chunk_id *id);
void scrub_run(struct coroutine *co, void *context);
struct tasks *collector_new(struct objects *o);
