/* See quotas.h. */
#include "server/admission/quotas.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/mutant.h"

#define RETRY_MS_MIN        10u
#define CONNECTION_RETRY_MS 1000u

static const enum limit_id request_limits[QUOTA_HOLDERS] = {LIMIT_KEYSPACE_REQUESTS,
                                                            LIMIT_USER_REQUESTS};
static const enum limit_id connection_limits[QUOTA_HOLDERS] = {LIMIT_KEYSPACE_CONNECTIONS,
                                                               LIMIT_USER_CONNECTIONS};

struct account { /* of a keyspace or a user, while it has a connection */
    struct hash_link link;
    u64 key;
    enum quota_holder holder;
    u64 connections, connections_max;
};

struct quota_seat {
    struct account *accounts[QUOTA_HOLDERS]; /* NULL: that holder has no quota of connections */
};

static u64 keyspace_key(u32 keyspace) { return keyspace ? hash_mix(QUOTA_KEYSPACE, keyspace) : 0; }

struct quota_request quota_request_of(nanos now, u32 keyspace, struct quota of_keyspace, str user,
                                      struct quota of_user)
{
    u64 user_key = quota_is_set(of_user) ? hash_mix(QUOTA_USER, hash64(user.at, user.len)) : 0;

    return (struct quota_request){
        now, keyspace, {keyspace_key(keyspace), user_key}, {of_keyspace, of_user}};
}

void quotas_done(struct quotas *q)
{
    rates_done(&q->rates);
    hash_table_done(&q->accounts);
}

void quotas_note_reached(struct quotas *q, const struct quota_request *r, enum limit_id limit)
{
    bool is_of_user = limit == LIMIT_USER_REQUESTS || limit == LIMIT_USER_CONNECTIONS;
    struct quota_reached news = {limit, is_of_user ? 0 : r->keyspace, r->now}, *place = q->reached;

    for (struct quota_reached *at = q->reached; at < q->reached + ARRAY_LEN(q->reached); at++) {
        bool is_same = at->limit == limit && at->keyspace == news.keyspace;
        if (is_same || at->at < place->at) place = at;
        if (is_same) break;
    }
    *place = news;
}

/* ---- Connections ---- */

static struct account *find_account(const struct quotas *q, u64 key)
{
    struct hash_link *link = hash_table_find(&q->accounts, key);

    return link ? CONTAINER_OF(link, struct account, link) : NULL;
}

static void leave(struct quotas *q, struct quota_seat **seat, enum quota_holder holder)
{
    struct account *account = *seat ? (*seat)->accounts[holder] : NULL;

    if (!account) return;
    (*seat)->accounts[holder] = NULL;
    if (!--account->connections) {
        hash_table_remove(&q->accounts, &account->link);
        mem_free(account);
    }
    if ((*seat)->accounts[QUOTA_KEYSPACE] || (*seat)->accounts[QUOTA_USER]) return;
    mem_free(*seat);
    *seat = NULL;
}

/* False: the account is full. A connection keeps its seat if the quota is lowered. */
static bool join(struct quotas *q, struct quota_seat **seat, const struct quota_request *r,
                 enum quota_holder holder)
{
    u64 most = r->quotas[holder].connections, key = r->keys[holder];
    struct account *account = *seat ? (*seat)->accounts[holder] : NULL;

    if (holder == QUOTA_KEYSPACE && !key) return true;
    if (most && account && account->key == key) {
        account->connections_max = most;
        return true;
    }
    leave(q, seat, holder);
    if (!most) return true;
    if (!(account = find_account(q, key))) {
        account = mem_zalloc(sizeof *account);
        *account = (struct account){.key = key, .holder = holder};
        hash_table_add(&q->accounts, &account->link, key);
    }
    account->connections_max = most;
    if (account->connections >= most) return false;
    if (!*seat) *seat = mem_zalloc(sizeof **seat);
    (*seat)->accounts[holder] = account;
    account->connections++;
    return true;
}

struct quota_refusal quotas_take_seat(struct quotas *q, struct quota_seat **seat,
                                      const struct quota_request *r)
{
    for (enum quota_holder holder = 0; holder < QUOTA_HOLDERS; holder++) {
        if (join(q, seat, r, holder)) continue;
        quotas_leave(q, seat);
        quotas_note_reached(q, r, connection_limits[holder]);
        return (struct quota_refusal){connection_limits[holder], CONNECTION_RETRY_MS, true};
    }
    return (struct quota_refusal){0};
}

void quotas_leave_keyspace(struct quotas *q, struct quota_seat **seat, u32 next_keyspace)
{
    const struct account *account = *seat ? (*seat)->accounts[QUOTA_KEYSPACE] : NULL;

    if (account && account->key != keyspace_key(next_keyspace)) leave(q, seat, QUOTA_KEYSPACE);
}

void quotas_leave(struct quotas *q, struct quota_seat **seat)
{
    leave(q, seat, QUOTA_KEYSPACE);
    if (!MUTANT(closed_connection_keeps_quota)) leave(q, seat, QUOTA_USER);
}

/* ---- Requests ---- */

/* Each rate has a bucket of its own. At a lowered rate, the old one would take long to drain. */
static nanos charge(struct quotas *q, const struct quota_request *r, enum quota_holder holder,
                    u32 requests)
{
    u64 rate = r->quotas[holder].requests;

    return rate ? rates_charge(&q->rates, hash_mix(r->keys[holder], rate), rate, requests, r->now)
                : 0;
}

struct quota_refusal quotas_check_rates(struct quotas *q, const struct quota_request *r)
{
    for (enum quota_holder holder = 0; holder < QUOTA_HOLDERS; holder++) {
        u64 wait_ms = (charge(q, r, holder, 0) + NANOS_MS - 1) / NANOS_MS;
        if (!wait_ms) continue;
        quotas_note_reached(q, r, request_limits[holder]);
        return (struct quota_refusal){.limit = request_limits[holder],
                                      .retry_ms = (u32)u64_max(wait_ms, RETRY_MS_MIN)};
    }
    return (struct quota_refusal){0};
}

/* A refused request is not charged, so one user's excess does not use up the keyspace's rate. */
struct quota_refusal quotas_admit(struct quotas *q, struct quota_seat **seat,
                                  const struct quota_request *r)
{
    struct quota_refusal refusal = quotas_take_seat(q, seat, r);

    return refusal.limit ? refusal : quotas_check_rates(q, r);
}

nanos quotas_charge(struct quotas *q, const struct quota_request *r, u32 requests)
{
    nanos keyspace_wait = charge(q, r, QUOTA_KEYSPACE, requests);

    return u64_max(keyspace_wait, charge(q, r, QUOTA_USER, requests));
}

/* ---- Limits: each row shows the account with the fewest free connections ---- */

static u64 room_of(u64 most, u64 used) { return most - u64_min(most, used); }

void quotas_limits(const struct quotas *q, struct limits_now *out)
{
    for (u32 i = 0; i < q->accounts.cap; i++) {
        for (const struct hash_link *link = q->accounts.buckets[i]; link; link = link->next) {
            const struct account *a = CONTAINER_OF(link, const struct account, link);
            struct limit_now *row = &out->at[connection_limits[a->holder]];
            if (row->has_use &&
                room_of(row->value, row->use) <= room_of(a->connections_max, a->connections))
                continue;
            *row = (struct limit_now){a->connections_max, a->connections, row->reached, true, 0};
        }
    }
}
