/* A lease lasts for its TTL from the moment a client sent an acknowledged grant or renewal, unless
 * it is revoked. Once it has ended it never returns. Each lease id is granted once. */
#include "verify/check/etcd/check_internal.h"

#include "base/mem.h"
#include "base/search.h"

static struct checked_lease *lease_of(struct etcd_checker *c, i64 id)
{
    u32 at;

    LOWER_BOUND(at, c->lease_count, c->leases[at].id < id);
    if (at == c->lease_count || c->leases[at].id != id) {
        c->leases = mem_insert(c->leases, at, &c->lease_count, &c->lease_cap, sizeof *c->leases);
        c->leases[at] = (struct checked_lease){.id = id,
                                               .granted = NANOS_NEVER,
                                               .revoke_invoked = NANOS_NEVER,
                                               .known_gone = NANOS_NEVER};
    }
    return &c->leases[at];
}

static nanos promised_until(const struct etcd_record *r)
{
    return r ? r->invoked + (nanos)r->ttl_sec * NANOS_SEC : 0;
}

static bool tells_of_end(const struct etcd_record *r)
{
    if (r->method == ETCD_METHOD_REVOKE && r->result == ETCD_RESULT_OK) return true;
    return r->result == ETCD_RESULT_NO_LEASE && !r->may_be_stale;
}

static void note_end_revision(struct checked_lease *l, i64 revision)
{
    if (!l->ended_revision || revision < l->ended_revision) l->ended_revision = revision;
}

void etcd_check_collect_leases(struct etcd_checker *c)
{
    for (u32 i = 0; i < c->history->record_count; i++) {
        const struct etcd_record *r = c->history->records[i];
        if (!r->lease) continue;
        struct checked_lease *l = lease_of(c, r->lease);
        bool is_ok = r->result == ETCD_RESULT_OK;
        if (is_ok && r->method == ETCD_METHOD_GRANT) l->granted = r->returned;
        if (is_ok && r->ttl_sec && promised_until(r) > promised_until(l->promise)) l->promise = r;
        if (r->method == ETCD_METHOD_REVOKE && (is_ok || r->result == ETCD_RESULT_UNKNOWN))
            l->revoke_invoked = u64_min(l->revoke_invoked, r->invoked);
        if (r->method == ETCD_METHOD_REVOKE && is_ok) note_end_revision(l, r->revision);
        if (tells_of_end(r) && r->invoked >= l->granted)
            l->known_gone = u64_min(l->known_gone, r->returned);
        c->coverage[ETCD_COVERED_RENEWALS] += is_ok && r->method == ETCD_METHOD_RENEW;
    }
}

void etcd_check_lease_expired(struct etcd_checker *c, i64 id, i64 revision)
{
    struct checked_lease *l = lease_of(c, id);
    nanos seen_at = timeline_reached(&c->told, ALL_ENDPOINTS, revision);

    note_end_revision(l, revision);
    l->known_gone = u64_min(l->known_gone, seen_at);
    c->coverage[ETCD_COVERED_EXPIRIES] += l->revoke_invoked > seen_at;
}

static bool may_have_ended(const struct etcd_checker *c, const struct checked_lease *l, nanos by)
{
    if (l->revoke_invoked <= by || !l->promise) return true;
    nanos gain = (nanos)l->promise->ttl_sec * (NANOS_SEC / 1000000) * c->options->log_gain_ppm;
    return by + c->options->lease_slack + gain >= promised_until(l->promise);
}

bool etcd_check_lease_may_be_missing(struct etcd_checker *c, i64 id, const struct etcd_record *r)
{
    const struct checked_lease *l = lease_of(c, id);
    return r->invoked < l->granted || may_have_ended(c, l, r->returned);
}

static void check_no_keys_remain(struct etcd_checker *c, i64 revision)
{
    const struct etcd_state *s = &c->model.states[revision];

    for (u32 i = 0; i < s->kv_count; i++) {
        i64 ended = s->kvs[i]->lease ? lease_of(c, s->kvs[i]->lease)->ended_revision : 0;
        if (!ended || revision < ended) continue;
        if (revision == ended || revision == s->kvs[i]->mod_revision)
            etcd_check_fail(c, NULL,
                            "at revision %lld key %.*s has lease %lld, which ended at %lld",
                            (long long)revision, STR_ARG(s->kvs[i]->key),
                            (long long)s->kvs[i]->lease, (long long)ended);
    }
}

void etcd_check_leases(struct etcd_checker *c)
{
    for (u32 i = 0; i < c->lease_count; i++) {
        const struct checked_lease *l = &c->leases[i];
        if (l->known_gone == NANOS_NEVER || may_have_ended(c, l, l->known_gone)) continue;
        etcd_check_fail(
            c, l->promise, "lease %lld had ended at %llu us, %llu ms early", (long long)l->id,
            (unsigned long long)(l->known_gone / 1000),
            (unsigned long long)((promised_until(l->promise) - l->known_gone) / NANOS_MS));
    }
    for (u32 i = 0; i < c->history->record_count; i++) {
        const struct etcd_record *r = c->history->records[i];
        bool may_be_stale = r->may_be_stale && r->method == ETCD_METHOD_TIME_TO_LIVE;
        if (!r->lease || r->result != ETCD_RESULT_OK || may_be_stale) continue;
        if (r->invoked > lease_of(c, r->lease)->known_gone)
            etcd_check_fail(c, r, "lease %lld is back after its end", (long long)r->lease);
    }
    for (i64 revision = 2; revision <= c->model.revision; revision++)
        check_no_keys_remain(c, revision);
}
