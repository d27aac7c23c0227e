/* See bulkhead.h. */
#include "server/admission/bulkhead.h"

#include "base/mem.h"
#include "base/mutant.h"
#include "runtime/env/owners.h"
#include "server/self/memory_budget.h"
#include "server/self/self.h"

#define SHARE_PERCENT 80        /* what one alone can come to: room_is_over */
#define SHARED_FOR    NANOS_SEC /* since two keyspaces were last at work at the same time */

void bulkhead_init(struct bulkhead *b, const struct self *self)
{
    size_t bytes = memory_ceiling(&self->config, MEMORY_CONNECTIONS);

    *b = (struct bulkhead){.self = self, .room.bytes_max = bytes};
    list_init(&b->shares);
}

struct share *share_hold(struct bulkhead *b, u32 keyspace)
{
    LIST_EACH(at, &b->shares)
    {
        struct share *s = CONTAINER_OF(at, struct share, link);
        if (s->keyspace != keyspace) continue;
        s->holders++;
        return s;
    }
    struct share *s = mem_zalloc(sizeof *s);
    s->keyspace = keyspace;
    s->holders = 1;
    list_push(&b->shares, &s->link);
    return s;
}

/* Nobody of this keyspace is here any more. */
static void free_unused(struct share *s)
{
    if (s->holders || s->writes || s->others) return;
    list_remove(&s->link);
    mem_free(s);
}

void share_release(struct share *s)
{
    s->holders--;
    free_unused(s);
}

void share_take(struct bulkhead *b, struct share *s, enum gateway_kind kind, size_t request_bytes)
{
    size_t bytes = bulkhead_bytes(request_bytes);

    *(kind == GATEWAY_WRITE ? &b->writes : &b->others) += 1;
    *(kind == GATEWAY_WRITE ? &s->writes : &s->others) += 1;
    room_change(&b->room, ROOM_REQUESTS, 0, bytes);
    s->bytes += bytes;
    if (kind == GATEWAY_WRITE) s->write_bytes += bytes;
}

void share_give_back(struct bulkhead *b, struct share *s, enum gateway_kind kind,
                     size_t request_bytes)
{
    size_t bytes = bulkhead_bytes(request_bytes);

    *(kind == GATEWAY_WRITE ? &b->writes : &b->others) -= 1;
    *(kind == GATEWAY_WRITE ? &s->writes : &s->others) -= 1;
    room_change(&b->room, ROOM_REQUESTS, bytes, 0);
    s->bytes -= bytes;
    if (kind == GATEWAY_WRITE) s->write_bytes -= bytes;
    free_unused(s);
}

void share_note_wait(struct bulkhead *b, struct share *s, enum gateway_kind kind,
                     size_t request_bytes)
{
    share_take(b, s, GATEWAY_BLOCK, request_bytes);
    share_give_back(b, s, kind, request_bytes);
}

void share_note_answer(struct bulkhead *b, struct share *s, const struct gateway *g,
                       size_t request_bytes)
{
    window_note(&s->window, b->self->now, bulkhead_bytes(request_bytes), gateway_least_delay(g));
}

/* ---- who is at work ---- */

void bulkhead_note_work(struct bulkhead *b, const struct share *s)
{
    nanos now = b->self->now;
    bool is_another = b->latest.keyspace && b->latest.keyspace != s->keyspace;

    if (is_another && now < b->latest.at + SHARED_FOR) b->latest.shared_until = now + SHARED_FOR;
    b->latest.keyspace = s->keyspace;
    b->latest.at = now;
}

bool bulkhead_is_shared(const struct bulkhead *b)
{
    return b->self->now < b->latest.shared_until;
}

bool bulkhead_is_alone(const struct bulkhead *b, const struct share *s)
{
    return !bulkhead_is_shared(b) &&
           (b->latest.keyspace == s->keyspace || b->self->now >= b->latest.at + SHARED_FOR);
}

/* ---- what is left ---- */

static u64 window_of(const struct bulkhead *b, const struct share *s)
{
    bool has_window = s->window.bytes && bulkhead_is_shared(b) && !MUTANT(keyspace_window_ignored);
    return has_window ? s->window.bytes * u64_max(s->weight, OWNER_WEIGHT_DEFAULT) / OWNER_WEIGHT_DEFAULT : b->room.bytes_max;
}

u64 share_window_left(const struct bulkhead *b, const struct share *s)
{
    u64 window = window_of(b, s);
    u64 used = MUTANT(keyspace_window_counts_neighbours) ? b->room.bytes : s->write_bytes;

    return window - u64_min(window, used);
}

static bool has_no_room(const struct bulkhead *b, const struct share *s)
{
    size_t max = b->room.bytes_max;

    if (MUTANT(keyspace_share_ignored)) return false;
    return room_is_over(s->writes, b->writes, ASKED_WRITES_MAX) ||
           room_is_over(s->others, b->others, ASKED_OTHERS_MAX) ||
           room_is_over(s->bytes, max - room_free_for_requests(&b->room), max);
}

enum limit_id share_full(const struct bulkhead *b, const struct share *s, bool writes)
{
    if (!room_free_for_requests(&b->room)) return LIMIT_NODE_BYTES;
    if (b->writes >= ASKED_WRITES_MAX) return LIMIT_NODE_WRITES;
    if (b->others >= ASKED_OTHERS_MAX) return LIMIT_NODE_OTHERS;
    if (has_no_room(b, s)) return LIMIT_KEYSPACE_SHARE;
    return writes && !share_window_left(b, s) ? LIMIT_KEYSPACE_WINDOW : LIMIT_NONE;
}

/* ---- limits ---- */

/* The most that one keyspace can come to alone, and what the greatest has; and whose window has
 * least left. */
static void see_keyspaces(const struct bulkhead *b, struct limits_now *out)
{
    struct limit_now *window = &out->at[LIMIT_KEYSPACE_WINDOW];
    u64 max = b->room.bytes_max, most = 0, least = max;

    limit_see(window, max, 0);
    LIST_EACH(at, &b->shares)
    {
        const struct share *s = CONTAINER_OF(at, struct share, link);
        u64 left = share_window_left(b, s);
        most = u64_max(most, u64_max(100 * (u64)s->writes / ASKED_WRITES_MAX,
                                     100 * (u64)s->others / ASKED_OTHERS_MAX));
        most = u64_max(most, 100 * s->bytes / max);
        if (left >= least) continue;
        least = left;
        window->value = window_of(b, s);
        window->use = s->write_bytes;
    }
    limit_see(&out->at[LIMIT_KEYSPACE_SHARE], SHARE_PERCENT, most);
}

/* Alone, one of them can have four fifths of the room. */
static void see_room(const struct room *r, enum limit_id id, enum room_owner owner,
                     struct limits_now *out)
{
    limit_see(&out->at[id], r->bytes_max / 5 * 4, r->of[owner]);
}

void bulkhead_limits(const struct bulkhead *b, struct limits_now *out)
{
    limit_see(&out->at[LIMIT_MEMORY_CONNECTIONS], b->room.bytes_max, b->room.bytes);
    see_room(&b->room, LIMIT_MEMORY_LARGE_REQUESTS, ROOM_INPUT, out);
    see_room(&b->room, LIMIT_MEMORY_TRANSACTIONS, ROOM_TRANSACTIONS, out);
    see_room(&b->room, LIMIT_MEMORY_REPLIES, ROOM_REPLIES, out);
    see_room(&b->room, LIMIT_MEMORY_SUBSCRIPTIONS, ROOM_SUBSCRIPTIONS, out);
    see_room(&b->room, LIMIT_NODE_BYTES, ROOM_REQUESTS, out);
    see_keyspaces(b, out);
    limit_see(&out->at[LIMIT_NODE_WRITES], ASKED_WRITES_MAX, b->writes);
    limit_see(&out->at[LIMIT_NODE_OTHERS], ASKED_OTHERS_MAX, b->others);
}
