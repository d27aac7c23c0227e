/* Registers that this node's clients use. Those at rest keep their latest state and what was promised, so the next write takes one round. */
#include "server/engine/registers/proposers_internal.h"

#include "base/hash.h"

#define IDLE_MAX 4096 /* registers whose latest state and promise are kept here */
/* Without a promise, such a state costs less to read again than to keep. */
#define SMALL_STATE_BYTES 1024

void keyed_forget(struct keyed *k)
{
    struct proposers *p = k->all;

    p->last_number = u64_max(p->last_number, k->proposer.number);
    list_remove(&k->link);
    list_remove(&k->start_link);
    hash_table_remove(&p->table, &k->in_table);
    proposer_done(&k->proposer);
    mem_free(k);
}

static size_t bytes_of(const struct keyed *k)
{
    return sizeof *k + k->len + k->proposer.state.cap + k->proposer.found_state.cap;
}

static void evict(struct keyed *k)
{
    k->all->idle_count--;
    k->all->idle_bytes -= bytes_of(k);
    keyed_forget(k);
}

void keyed_release(struct keyed *k)
{
    const struct proposer *by = &k->proposer;
    bool saves_work = !by->only_reads || by->held.time || by->state.len > SMALL_STATE_BYTES;

    if (!--k->under_way && !k->is_busy && !k->held && !saves_work) evict(k);
}

static void make_room(struct proposers *p)
{
    struct list *l = p->idle.prev;

    while (l != &p->idle && (p->idle_count > IDLE_MAX || p->idle_bytes > p->idle_bytes_max)) {
        struct keyed *k = CONTAINER_OF(l, struct keyed, link);
        l = l->prev;
        if (k->under_way || k->held)
            continue; /* a member that was not needed answers yet, or somebody comes back to it */
        evict(k);
    }
}

void keyed_rest(struct keyed *k)
{
    struct proposers *p = k->all;

    for (u32 i = 0; i < PROPOSER_TRIES_KEPT; i++) buf_done(&k->proposer.ran[i].replies);
    if (k->proposer.state.cap > k->proposer.state.len) buf_shrink(&k->proposer.state);
    buf_done(&k->proposer.found_state);
    k->is_busy = false;
    list_remove(&k->start_link);
    list_remove(&k->link);
    list_insert_before(p->idle.next, &k->link);
    p->idle_count++;
    p->idle_bytes += bytes_of(k);
    make_room(p);
}

void keyed_wake(struct keyed *k)
{
    struct proposers *p = k->all;

    if (k->is_busy) return;
    p->idle_count--;
    p->idle_bytes -= bytes_of(k);
    k->is_busy = true;
    list_remove(&k->link);
    list_push(&p->busy, &k->link);
}

struct keyed *keyed_find(struct proposers *p, str name)
{
    u64 hash = hash64(name.at, name.len);

    for (struct hash_link *l = hash_table_find(&p->table, hash); l; l = hash_table_next(l)) {
        struct keyed *k = CONTAINER_OF(l, struct keyed, in_table);
        if (str_equal(str_from(k->name, k->len), name)) return k;
    }
    struct keyed *k = mem_zalloc(sizeof *k + name.len);
    k->all = p;
    k->len = (u32)name.len;
    mem_copy(k->name, name.at, name.len);
    proposer_init(&k->proposer, p->actor);
    k->proposer.number =
        p->last_number; /* it may have been here before, and its batches in the state */
    proposer_set_members(&k->proposer, p->members.epoch, p->members.old, p->members.new);
    list_init(&k->queue);
    list_init(&k->batch);
    list_init(&k->start_link);
    hash_table_add(&p->table, &k->in_table, hash);
    list_push(&p->idle, &k->link);
    p->idle_count++;
    p->idle_bytes += bytes_of(k);
    return k;
}
