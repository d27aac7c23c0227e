/* What one survivor holds after it has applied all its logs (docs/formats/recovery.md). */
#pragma once

#include "model/core/core.h"
#include "replica/machine/span.h"
#include "server/self/timeline.h"

#define RECOVERY_FILE_BYTES_MAX (1024 * MIB)

struct reported_replica {
    u64 part;
    u32 keyspace, replica, next_replica;
    u8 machine;
    bool is_damaged; /* some rows are lost */
    bool is_quarantined;
    bool has_partial_state; /* struct part_loss */
    struct log_pos position;
    u64 skipped_entries; /* behind `position`: they may depend on lost rows */
    u64 hlc;
    struct span span;                     /* only if the machine can split */
    u32 open_transactions;                /* of two-phase commit, and of Kafka */
    u64 end_offset;                       /* of a topic's partition */
    str store_ids;                        /* u32 each: the store keyspaces of a Redis partition */
    str transactions;                     /* the records of the coordinator */
    const struct recovery_report *report; /* not encoded */
};

struct recovery_report {
    struct core_uuid cluster, incarnation;
    u32 node, boot;
    struct timeline timeline;
    u64 nonce, time_us;
    u64 term; /* the highest of any replica */
    bool has_damaged_log;
    u8 options; /* with which the survivor will apply the plan */
    str peer;
    str map;      /* one page; empty: the node has none */
    str unusable; /* u64 each: the partitions whose rows have no usable checkpoint record */
    struct reported_replica *replicas;
    u32 replica_count;
};

/* A report is its head, followed by its replicas in the order of their partitions. */
void report_append_head(struct recovery_report report, struct buf *out);
void report_append_replica(struct reported_replica replica, struct buf *out);
/* Borrows from `bytes`. Also after a failure, the caller frees out->replicas. */
bool report_decode(str bytes, struct recovery_report *out);

/* The file of a report, which is encrypted if there is a master key. */
struct master_keys;
void report_seal(str report, const struct master_keys *keys, struct buf *file);
MUST_USE err report_unseal(str file, const struct master_keys *keys, struct buf *report);
