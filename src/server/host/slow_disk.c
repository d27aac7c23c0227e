/* See slow_disk.h. */
#include "server/host/slow_disk.h"

void slow_disk_time(struct slow_disk *d, nanos now, u64 lsn)
{
    d->lsn = lsn;
    d->began_at = now;
}

void slow_disk_observe(struct slow_disk *d, nanos timeout, nanos now, u64 durable)
{
    nanos late_from = u64_max(d->began_at + timeout / 3, d->seen_at);

    d->debt -= u64_min(d->debt, (now - d->seen_at) / 20);
    d->seen_at = now;
    if (d->lsn && now > late_from) {
        /* A node turns several times a second. A longer gap is a pause of the process. */
        d->debt = u64_min(d->debt + u64_min(now - late_from, timeout), 10 * timeout);
        d->late_at = now;
        if (d->debt > timeout + timeout / 2) d->slow_until = now + 100 * timeout;
    }
    if (durable >= d->lsn) d->lsn = 0;
    d->is_slow = now < d->slow_until;
    d->is_stalling = d->debt > 6 * timeout && now < d->late_at + 4 * timeout;
}
