/* A link makes the replicas of two clusters one set of replicas (docs/design/ring.md#links). The data
 * moves by the commands of anti-entropy. What a link adds is the *report*, by which the whole other side
 * counts as one more member wherever a replica asks what all replicas have. It counts in no quorum.
 *
 *     ring.survey LINK REPORT   a read: takes the other side's report, and replies with a SURVEY
 *     ring.link LINK            a write: this replica is about to send rows over that link
 *
 * A link's id is the epoch of the cluster map that first had the link. docs/formats/ring.md has the
 * formats. */
#pragma once

#include "model/ring/ring.h"

/* Of one side of a link, including what lies behind that side's other links. */
struct ring_report {
    struct dots all; /* that every replica has */
    struct dots any; /* that some replica has */
    u64 time_us;     /* no replica reported before; 0: some replica has not reported */
};

struct ring_survey { /* zero is empty */
    struct ring_report report;
    u32 member_count, answer_count; /* of ring_survey_add; not encoded */

    /* The replica that exchanges changes for this side. */
    u32 node; /* 0: none can */
    struct dots clock;
    bool has_link; /* ring.link is in its state */
    u64 fill;      /* changes while it receives all rows; 0: it does not */
    u64 unsent;    /* changes that some replica of the other side may lack */
};

void ring_survey_done(struct ring_survey *s);
void ring_survey_encode(const struct ring_survey *s, struct buf *out);
MUST_USE err ring_survey_decode(str bytes, struct ring_survey *out); /* empty after an error */
/* Adds one member's reply to `ring.survey`, which is empty if the member gave none. The first voter
 * that can exchange changes is chosen. */
void ring_survey_add(struct ring_survey *s, str reply, bool is_voter);
void ring_report_encode(const struct ring_report *r, struct buf *out);

/* May the other side send this command? `writes`: it is an entry of the log. */
bool ring_link_allows(str command, bool *writes);
bool ring_link_is_named_in(str command); /* its first argument is a link's id */

/* ---- A replica's engine ---- */

u64 ring_machine_links_epoch(const struct machine *m); /* of the latest call below, or 0 */
void ring_machine_set_links(struct machine *m, u64 map_epoch, const u64 *links, u32 count);

/* Narrows `stable` to what the other sides have, and `time_us` to when they said so. Only a report
 * counts whose changes are all here, so nothing that was made without `stable` can come.
 * `newest_link` is the highest that another member has served. False: a link has no such report yet, or
 * this node's map may lack a link. */
bool ring_machine_bound_by_links(struct machine *m, u64 newest_link, struct dots *stable,
                                 u64 *time_us);
/* Has each other side reported after `since_us` that it has none of these? */
bool ring_machine_links_lack(const struct machine *m, u64 newest_link, const struct dots *dots,
                             u64 since_us);
