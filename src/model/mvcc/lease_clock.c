/* The clock of leases is the log's time without its outages (docs/design/mvcc.md#leases).
 *
 * While leases exist, the leader logs an entry at least every HEARTBEAT_US. So a much longer gap
 * between two entries is an outage or a jump of the cluster's time, in which nobody could renew. */
#include "model/mvcc/mvcc_internal.h"

#define GAP_MAX_US   MICROS_SEC /* of a longer gap, only this much counts */
#define HEARTBEAT_US (GAP_MAX_US / 2)

u64 mvcc_lease_clock_at(const struct mvcc *m, u64 time_us)
{
    if (!m->state.skips_outages) return time_us;
    return u64_min(time_us, mvcc_time_us(m) + GAP_MAX_US) - m->state.outages_us;
}

void mvcc_lease_clock_advance(struct mvcc *m, u64 time_us)
{
    if (time_us > mvcc_time_us(m)) m->state.outages_us = time_us - mvcc_lease_clock_at(m, time_us);
}

/* Stops at the latest restart of all leases, or a renewal would lie before that restart. */
void mvcc_lease_clock_rewind(struct mvcc *m)
{
    u64 since_restart_us = mvcc_lease_clock(m) - m->state.leases_restarted_us;

    if (m->state.skips_outages) m->state.outages_us += u64_min(GAP_MAX_US, since_restart_us);
}

bool mvcc_lease_clock_needs_entry(const struct mvcc *m, u64 time_us)
{
    return m->state.skips_outages && m->leases.count && !m->state.is_loading &&
           time_us >= mvcc_time_us(m) + HEARTBEAT_US;
}
