/* See assignor.h.
 *
 *   uniform   No member has two partitions more than another that could take one of them. Within
 *             that rule partitions stay where they are.
 *   range     Each topic is cut into consecutive ranges, so equal partition numbers of topics with
 *             equal sizes and subscribers go to one member. */
#include "model/coordinator/assignor.h"

#include "base/hash.h"
#include "base/search.h"
#include "model/coordinator/regex.h"

#include <stdlib.h>

#define NONE UINT32_MAX

struct seat { /* a member */
    const struct coordinator_member *member;
    bool *subscribes; /* by topic; shared by members with equal subscriptions */
    bool shares, is_stuck;
    u32 load, first; /* of its slots */
};

struct slot { /* a partition */
    u32 topic, index;
    u32 next; /* of the same member */
    bool is_taken;
};

struct subject { /* a topic */
    const struct assignor_topic *is;
    u32 subscribers, first_slot;
};

struct plan {
    struct seat *seats;
    struct subject *topics; /* sorted by name */
    struct subject **by_id;
    struct slot *slots;
    u32 seat_count, topic_count, slot_count;
    u64 regex_work;
};

/* ---- Subscriptions ---- */

static int compare_names(const void *a, const void *b)
{
    return str_compare(((const struct assignor_topic *)a)->name,
                       ((const struct assignor_topic *)b)->name);
}

static int compare_ids(const void *a, const void *b)
{
    return memcmp((*(struct subject *const *)a)->is->id, (*(struct subject *const *)b)->is->id, 16);
}

static void list_topics(struct plan *p, const struct assignor_input *in)
{
    p->topics = mem_zalloc_array(in->topic_count + 1, sizeof *p->topics);
    p->by_id = mem_zalloc_array(in->topic_count + 1, sizeof(void *));
    if (in->topic_count) qsort(in->topics, in->topic_count, sizeof *in->topics, compare_names);
    for (u32 i = 0; i < in->topic_count; i++) {
        if (i && str_equal(in->topics[i - 1].name, in->topics[i].name)) continue;
        p->by_id[p->topic_count] = &p->topics[p->topic_count];
        p->topics[p->topic_count++].is = &in->topics[i];
    }
    qsort(p->by_id, p->topic_count, sizeof(void *), compare_ids);
}

static bool *resolve(struct plan *p, const struct coordinator_member *m)
{
    bool *subscribes = mem_zalloc(p->topic_count + 1);
    struct reader names = reader_of(m->topics);
    const char *problem;
    struct topic_regex *re = m->regex.len ? topic_regex_new(m->regex, &problem) : NULL;
    u32 t;

    for (t = 0; re && t < p->topic_count; t++) {
        if (p->regex_work + topic_regex_work(re) > TOPIC_REGEX_WORK_MAX) break;
        subscribes[t] = p->topics[t].is->may_match &&
                        topic_regex_matches(re, p->topics[t].is->name);
    }
    p->regex_work += topic_regex_work(re);
    topic_regex_free(re);
    for (str name; coordinator_list_next(&names, &name);) {
        LOWER_BOUND(t, p->topic_count, str_compare(p->topics[t].is->name, name) < 0);
        if (t < p->topic_count && str_equal(p->topics[t].is->name, name)) subscribes[t] = true;
    }
    return subscribes;
}

static void list_seats(struct plan *p, const struct assignor_input *in)
{
    p->seat_count = in->member_count;
    p->seats = mem_zalloc_array(p->seat_count + 1, sizeof *p->seats);
    for (u32 i = 0; i < p->seat_count && p->regex_work <= TOPIC_REGEX_WORK_MAX; i++) {
        const struct coordinator_member *m = &in->members[i];
        u32 like = 0;
        while (!str_equal(in->members[like].topics, m->topics) ||
               !str_equal(in->members[like].regex, m->regex))
            like++;
        bool *subscribes = like < i ? p->seats[like].subscribes : resolve(p, m);
        p->seats[i] = (struct seat){m, subscribes, .shares = like < i, .first = NONE};
        for (u32 t = 0; t < p->topic_count; t++) p->topics[t].subscribers += subscribes[t];
    }
}

/* Returns the hash of the subscribed topics. */
static u64 list_slots(struct plan *p)
{
    u32 cap = 0;
    u64 hash = 0;

    for (u32 t = 0; t < p->topic_count; t++) {
        const struct assignor_topic *topic = p->topics[t].is;
        if (!p->topics[t].subscribers) continue;
        hash = hash_mix(hash_mix(hash, hash64(topic->id, sizeof topic->id)), topic->partitions);
        p->topics[t].first_slot = p->slot_count;
        for (u32 index = 0; index < topic->partitions; index++) {
            p->slots = mem_grow(p->slots, p->slot_count, &cap, sizeof *p->slots);
            p->slots[p->slot_count++] = (struct slot){.topic = t, .index = index};
        }
    }
    return hash;
}

static void give(struct plan *p, struct seat *seat, u32 slot)
{
    p->slots[slot].next = seat->first;
    p->slots[slot].is_taken = true;
    seat->first = slot;
    seat->load++;
}

/* ---- uniform ---- */

static bool is_before(const struct subject *topic, const u8 *id)
{
    assert(topic);
    return memcmp(topic->is->id, id, 16) < 0;
}

static void keep_target(struct plan *p, struct seat *seat)
{
    str target = seat->member->target;

    for (u32 i = 0; i < coordinator_set_count(target); i++) {
        const struct coordinator_partition *held = coordinator_set_at(target, i);
        u32 at, index = get_u32be(held->index);
        LOWER_BOUND(at, p->topic_count, is_before(p->by_id[at], held->topic));
        const struct subject *topic = p->by_id[at];
        if (!topic || !mem_equal(topic->is->id, held->topic, 16)) continue;
        if (!seat->subscribes[topic - p->topics] || index >= topic->is->partitions) continue;
        if (!p->slots[topic->first_slot + index].is_taken) give(p, seat, topic->first_slot + index);
    }
}

static struct seat *least_loaded(const struct plan *p, u32 topic)
{
    struct seat *best = NULL;

    for (struct seat *s = p->seats; s < p->seats + p->seat_count; s++)
        if (s->subscribes[topic] && (!best || s->load < best->load)) best = s;
    return best;
}

/* Moves one of the member's partitions to the least loaded member that can take any of them. */
static bool shed(struct plan *p, struct seat *from)
{
    struct seat *best = NULL, *to = NULL;
    u32 *best_link = NULL, topic = NONE, least = from->load;

    for (u32 i = 0; i < p->seat_count; i++)
        if (p->seats[i].load < least) least = p->seats[i].load;
    if (from->load < least + 2) return false;
    for (u32 *link = &from->first; *link != NONE; link = &p->slots[*link].next) {
        if (p->slots[*link].topic == topic) continue;
        topic = p->slots[*link].topic;
        to = least_loaded(p, topic);
        if (!best || to->load < best->load) best = to, best_link = link;
        if (best->load == least) break;
    }
    if (!best || from->load < best->load + 2) return false;
    u32 slot = *best_link;
    *best_link = p->slots[slot].next;
    from->load--;
    give(p, best, slot);
    return true;
}

/* The most loaded member sheds first, so no partition moves in vain. Each move lowers the sum of
 * the squares of the loads, so this ends. False: nothing has moved. */
static bool balance(struct plan *p)
{
    bool has_moved = false;

    for (u32 i = 0; i < p->seat_count; i++) p->seats[i].is_stuck = false;
    for (;;) {
        struct seat *most = NULL;
        for (struct seat *s = p->seats; s < p->seats + p->seat_count; s++)
            if (!s->is_stuck && (!most || s->load > most->load)) most = s;
        if (!most) return has_moved;
        most->is_stuck = !shed(p, most);
        has_moved |= !most->is_stuck;
    }
}

static void assign_uniform(struct plan *p)
{
    for (u32 i = 0; i < p->seat_count; i++) keep_target(p, &p->seats[i]);
    for (u32 slot = 0; slot < p->slot_count; slot++)
        if (!p->slots[slot].is_taken) give(p, least_loaded(p, p->slots[slot].topic), slot);
    while (balance(p)) continue;
}

/* ---- range ---- */

/* A static member keeps its place when it restarts with another member id. */
static int compare_seats(const void *a, const void *b)
{
    const struct coordinator_member *x = (*(struct seat *const *)a)->member;
    const struct coordinator_member *y = (*(struct seat *const *)b)->member;
    int order = str_compare(x->instance, y->instance);

    return order ? order : str_compare(x->id, y->id);
}

static void assign_range(struct plan *p)
{
    struct seat **order = mem_zalloc_array(p->seat_count + 1, sizeof(void *));

    for (u32 i = 0; i < p->seat_count; i++) order[i] = &p->seats[i];
    qsort(order, p->seat_count, sizeof(void *), compare_seats);
    for (u32 t = 0; t < p->topic_count; t++) {
        const struct subject *topic = &p->topics[t];
        u32 slot = topic->first_slot, left = topic->is->partitions, takers = topic->subscribers;
        for (u32 i = 0; takers && left; i++) {
            if (!order[i]->subscribes[t]) continue;
            for (u32 share = (left + takers - 1) / takers; share; share--, left--)
                give(p, order[i], slot++);
            takers--;
        }
    }
    mem_free(order);
}

/* ---- The result ---- */

static const struct assignor {
    const char *name;
    void (*assign)(struct plan *p);
} assignors[] = {{"uniform", assign_uniform}, {"range", assign_range}};

bool assignor_exists(str name)
{
    for (u32 i = 0; i < ARRAY_LEN(assignors); i++)
        if (str_equal(name, str_of(assignors[i].name))) return true;
    return false;
}

static const struct assignor *elect(const struct assignor_input *in)
{
    u32 votes[ARRAY_LEN(assignors)] = {0}, best = 0;

    for (u32 a = 0; a < ARRAY_LEN(assignors); a++) {
        for (u32 i = 0; i < in->member_count; i++)
            votes[a] += str_equal(in->members[i].assignor, str_of(assignors[a].name));
        if (votes[a] > votes[best]) best = a;
    }
    return &assignors[best];
}

static void append_targets(const struct plan *p, struct buf *out)
{
    struct buf set = {0};

    for (const struct seat *s = p->seats; s < p->seats + p->seat_count; s++) {
        buf_clear(&set);
        for (u32 slot = s->first; slot != NONE; slot = p->slots[slot].next) {
            struct coordinator_partition partition = coordinator_partition_of(
                p->topics[p->slots[slot].topic].is->id, p->slots[slot].index);
            buf_append(&set, &partition, sizeof partition);
        }
        coordinator_set_sort(&set);
        coordinator_list_append(s->member->id, out);
        coordinator_list_append(buf_str(&set), out);
    }
    buf_done(&set);
}

void assignor_run(const struct assignor_input *in, struct assignor_output *out)
{
    const struct assignor *assignor = elect(in);
    struct plan p = {0};

    list_topics(&p, in);
    list_seats(&p, in);
    *out = (struct assignor_output){str_of(assignor->name),
                                    .is_too_costly = p.regex_work > TOPIC_REGEX_WORK_MAX};
    if (!out->is_too_costly) {
        out->topics_hash = list_slots(&p);
        assignor->assign(&p);
        append_targets(&p, &out->targets);
    }
    for (u32 i = 0; i < p.seat_count; i++)
        if (!p.seats[i].shares) mem_free(p.seats[i].subscribes);
    mem_free(p.seats);
    mem_free(p.topics);
    mem_free(p.by_id);
    mem_free(p.slots);
}
