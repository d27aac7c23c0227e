/* The agreement on one stamp for all groups, docs/formats/backup.md: each leader holds its writes
 * for a moment and says its greatest stamp, the greatest of all is the backup's, and every group is
 * cut there. It takes place at the admin doors of the nodes; an attempt may fail, because leaders
 * change and holds lapse. */
#pragma once

#include "cli/backup/backup_method.h"
#include "cli/client/http.h"
#include "wire/json/json.h"

struct backup_node {
    u64 id;
    struct http_place place;
    bool is_silent; /* it did not answer in this attempt, and is not asked again */
    char why[256];  /* if so */
    bool is_older;  /* its program has no /v1/backup/drain */

    bool has_answer; /* to the latest backup_cut_broadcast */
    struct json answer;
    struct http_answer result;
};

#define BACKUP_MEMBERS_MAX    16
#define BACKUP_KEYSPACES_PATH "/v1/keyspaces?kafka=1" /* with topics and the coordinator */

struct backup_group { /* one that has to be in it */
    u64 id, keyspace, bytes;
    u32 partition;           /* its number in a topic */
    u32 node;                /* in nodes: who cut it */
    u32 item, keyspace_item; /* in the cut's `map` and `keyspaces` */
    u32 failed_reads;        /* in earlier cuts */
    bool is_missing;         /* --skip-damaged has given the group up */
    bool held, cut;
    bool is_eventual;      /* any replica that may hold does */
    bool is_ledger;        /* likewise */
    bool may_lack_writes;  /* eventual: `node` has not heard every other replica */
    bool may_be_stale;     /* --skip-damaged takes a member of a ledger that has no quorum, */
    u64 unconfirmed_batch; /* which has this checkpoint */
    u32 majority; /* of registers so many replicas have to, each for itself: `at`. Else 0 */
    u32 at[BACKUP_MEMBERS_MAX], at_count;
};

struct backup_cut {
    struct tool_env *env;
    struct http_place place;             /* of any node; the caller names the first */
    struct json cluster, keyspaces, map; /* as the doors told them before the hold */
    struct backup_node *nodes;
    struct backup_group *groups;
    u64 *others; /* groups that are not in it: of the core, of keyspaces that are left out */
    u32 node_count, group_count, other_count;
    u32 missing_count; /* these follow the group_count groups of the cut */
    u32 draining;      /* groups that had a transaction open when they were last asked */
    u32 undrained;     /* groups that a partial backup cuts with open transactions */
    u32 drains;        /* attempts that waited for those */
    u32 status;        /* of the latest answer; 0: there was none */
    bool is_final;     /* no further attempt can help */
    bool is_refused;   /* a node has refused this client */
    bool is_overtaken; /* the nodes have the cut of another backup */
    u64 id, stamp;
    nanos kept_at;                    /* backup_cut_keep */
    void (*keep_more)(void *context); /* optional: is called by backup_cut_keep */
    void *context;
    bool has_begun, has_ended;
    const struct backup_keys *keys; /* of the files; NULL: they are plain */
    bool takes_eventual;            /* their keyspaces too, and from level 4 the ledgers */
    bool takes_topics;              /* and the coordinator */
    const char *datacentre;         /* where the backup is stored; NULL: nobody has said */
    const struct backup_selection *selection; /* NULL: all keyspaces */
    const struct backup_base *base;           /* NULL: all files are full ones */
    const struct backup_replayed *replayed;   /* NULL: the cluster is a real one */
    bool skips_damaged;
    bool is_kept_elsewhere;          /* a worker's copy, for which backup_cut_keep does nothing */
    struct backup_trouble *troubles; /* by group, through all attempts */
    u32 trouble_count, trouble_cap;
    char advice[384];  /* follows the problem if a group is to blame */
    char problem[512]; /* of the latest call that returned false */
};

bool backup_is_topic(const struct json *keyspaces, u32 k);
bool backup_is_coordinator(const struct json *keyspaces, u32 k);
static inline bool backup_is_of_kafka(const struct json *keyspaces, u32 k)
{
    return backup_is_topic(keyspaces, k) || backup_is_coordinator(keyspaces, k);
}
/* Its residency forbids a copy in the cut's datacentre, so it is left out. */
bool backup_is_confined(const struct backup_cut *c, const struct json *keyspaces, u32 k);
bool backup_is_left_out(const struct backup_cut *c, const struct json *keyspaces, u32 k);

/* Lists the groups, drains, holds and cuts them, and waits until their rows are ready. Tries again
 * for half a minute, through other nodes if need be. False: problem. */
bool backup_cut_make(struct backup_cut *c);
bool backup_cut_try(struct backup_cut *c); /* one attempt of that */
/* A GET at the leader of the metadata service. False: status and problem. */
bool backup_cut_ask(struct backup_cut *c, const char *path, struct json *out);
/* Gives a cut up whose rows were not all read. False: another backup has taken the nodes over, and
 * a new cut would break that one off in turn; problem. */
bool backup_cut_abandon(struct backup_cut *c);
/* To be called again and again while rows are read: nodes keep those of other groups for two minutes only. */
void backup_cut_keep(struct backup_cut *c);
/* The nodes give up what they keep for a backup. */
void backup_cut_end(struct backup_cut *c);
void backup_cut_done(struct backup_cut *c);

/* backup_groups.c */
void backup_cut_list_groups(struct backup_cut *c); /* from `map` and `keyspaces` */
struct backup_group *backup_cut_group(struct backup_cut *c, u64 id); /* NULL: it is not copied */
bool backup_cut_knows_group(struct backup_cut *c, u64 id);           /* it is in `map` */

/* backup_broadcast.c: asks each node that is not silent. */
void backup_cut_broadcast(struct backup_cut *c, const struct http_request *request);

/* backup_damage.c */
void backup_cut_note_absent(struct backup_cut *c); /* the groups that are not `held` */
void backup_cut_note_failed_read(struct backup_cut *c, const struct backup_group *g);
void backup_cut_recall_troubles(struct backup_cut *c, struct backup_group *g);
void backup_describe_span(const struct backup_cut *c, const struct backup_group *g,
                          struct buf *out);

/* The rows of a group into a file of `dir`. False: out->problem, out->broke_off. backup_rows.c */
struct backup_writer;
struct progress;
bool backup_take_rows(struct backup_cut *c, const struct backup_group *g, const char *dir,
                      struct progress *progress, struct backup_writer *out);
/* The same for its function libraries and scripts, and for the cluster's users and roles. */
bool backup_take_scripts(struct backup_cut *c, const struct backup_group *g, const char *dir,
                         struct progress *progress, struct backup_writer *out);
bool backup_take_users(struct backup_cut *c, const char *dir, struct backup_writer *out);
