#pragma once

#include "verify/check/etcd/check.h"
#include "verify/check/etcd/model.h"
#include "verify/check/etcd/timeline.h"

enum { ALL_ENDPOINTS = 0 };                 /* a group of etcd_checker.told */
enum { COMPACT_POSSIBLE, COMPACT_CERTAIN }; /* the groups of etcd_checker.compactions */

struct checked_lease {
    i64 id;
    const struct etcd_record *promise; /* the grant or renewal that reaches furthest; or NULL */
    nanos granted;                     /* when the grant returned */
    nanos revoke_invoked;              /* of the first revoke that may have had an effect */
    nanos known_gone;                  /* when a client first learned of its end */
    i64 ended_revision;                /* from which on it has no keys; 0: not known */
};

struct etcd_checker {
    const struct etcd_history *history;
    const struct etcd_check_options *options;
    struct findings *findings;
    u64 *coverage;

    struct timeline told;        /* revisions that clients saw, by node and by endpoint */
    struct timeline compactions; /* compaction revisions */
    struct etcd_model model;
    struct checked_lease *leases; /* sorted by id */
    u32 lease_count, lease_cap;
};

/* `r` may be NULL. */
void etcd_check_fail(struct etcd_checker *c, const struct etcd_record *r, const char *format, ...)
    PRINTF_LIKE(3, 4);

/* replay.c: builds the model. False: it found a violation, and the model is incomplete. */
bool etcd_check_replay(struct etcd_checker *c);

/* calls.c */
void etcd_check_call(struct etcd_checker *c, const struct etcd_record *r);
bool etcd_check_reply(struct etcd_checker *c, const struct etcd_record *r,
                      const struct etcd_trial *t);

/* watches.c */
void etcd_check_watch(struct etcd_checker *c, const struct etcd_watch_record *w);

/* leases.c */
void etcd_check_collect_leases(struct etcd_checker *c);
void etcd_check_lease_expired(struct etcd_checker *c, i64 id, i64 revision);
void etcd_check_leases(struct etcd_checker *c);
bool etcd_check_lease_may_be_missing(struct etcd_checker *c, i64 id, const struct etcd_record *r);
