/* For tests: a world from its seed, its writers, and time. */
#pragma once

#include "algorithms/pbft/testing/cluster_host.h"

static inline struct world *world_new(u64 seed, u32 liars_more)
{
    struct world *w = mem_zalloc(sizeof *w);
    enum lie kind = (enum lie)(1 + seed % (LIES - 1));

    w->seed = seed;
    w->now = NANOS_SEC;
    prng_init(&w->prng, seed, 1);
    w->f = seed / 9 % 4 == 3 ? 2 : 1;
    w->places = w->hosts = 3 * w->f + 1;
    w->writer_count = 4;
    w->ask_again = 300 * NANOS_MS;
    w->late = 150 * NANOS_MS;
    w->window = 16; /* small, so that all of them are reached soon */
    w->mark_batches = 8;
    w->ahead = 6;
    w->view_batches = seed % 5 ? 65536 : 60;
    w->flying = mem_zalloc_array(WORLD_FLYING_MAX, sizeof *w->flying);
    w->out = mem_zalloc(sizeof *w->out);
    w->said = mem_zalloc_array(WORLD_SIGNED, sizeof *w->said);
    w->agreed = mem_zalloc_array(WORLD_LOG, sizeof *w->agreed);
    w->agreed_in = mem_zalloc_array(WORLD_LOG, sizeof *w->agreed_in);
    w->true_results = mem_zalloc_array(WORLD_IDS, sizeof *w->true_results);
    w->may_fail = liars_more > 0;
    bool rough = pick(w, 3) != 0;
    w->faults = (struct faults){.drop = rough ? pick(w, 60000) : 0,
                                .duplicate = rough ? pick(w, 50000) : 0,
                                .crash = pick(w, 2) * pick(w, 2000),
                                .cut = rough ? pick(w, 3000) : 0,
                                .mend = 5000,
                                .delay_min = 50 * MICROS,
                                .delay_max = (1 + pick(w, 20)) * NANOS_MS,
                                .disk_max = (1 + pick(w, 5)) * NANOS_MS,
                                .restart_after = NANOS_SEC};
    if (seed % 16 == 5) { /* T is too short for it, at first */
        w->faults.delay_min = 200 * NANOS_MS;
        w->faults.delay_max = 500 * NANOS_MS;
    }
    u32 first = pick(w, w->places), liars = seed % 10 == 0 && !liars_more ? 0 : w->f + liars_more;
    for (u32 i = 0; i < liars; i++) w->all[(first + i) % w->places].lie = kind;
    if (liars && kind == LIE_TWIN)
        w->all[w->hosts++] = (struct host){.lie = kind, .place = (u8)first};
    for (u32 i = 0; i < w->hosts; i++) {
        struct host *h = &w->all[i];
        if (i < w->places) h->place = (u8)i;
        h->log = mem_zalloc_array(WORLD_LOG, sizeof *h->log);
        h->states = mem_zalloc_array(WORLD_LOG, sizeof *h->states);
        h->results = mem_zalloc_array(WORLD_IDS, sizeof *h->results);
        h->seen = mem_zalloc_array(WORLD_IDS, sizeof *h->seen);
        h->clock_offset_us = pick(w, 1000000);
    }
    return w;
}

static inline void world_begin(struct world *w)
{
    for (u32 i = 0; i < w->hosts; i++) host_start(w, &w->all[i]);
}

static inline void world_free(struct world *w)
{
    w->faults.restart_after = 0;
    for (u32 i = 0; i < w->hosts; i++) {
        struct host *h = &w->all[i];
        host_crash(w, h);
        forget_records(h, UINT64_MAX);
        for (u32 j = 0; j < WORLD_LOG; j++) rcbuf_unref(h->log[j]);
        for (u32 j = 0; j < h->kept_count; j++) packet_unref(h->kept[j]);
        mem_free(h->records);
        mem_free(h->log);
        mem_free(h->states);
        mem_free(h->results);
        mem_free(h->seen);
        while (h->inbox_count) flying_done(&h->inbox[--h->inbox_count + h->inbox_first]);
        mem_free(h->inbox);
    }
    while (w->flying_count) flying_done(&w->flying[--w->flying_count]);
    for (u32 i = 0; i < ARRAY_LEN(w->other_batch); i++) rcbuf_unref(w->other_batch[i]);
    mem_free(w->flying);
    mem_free(w->out);
    mem_free(w->said);
    mem_free(w->agreed);
    mem_free(w->agreed_in);
    mem_free(w->true_results);
    mem_free(w);
}

/* ---- Writers ---- */

static inline void ask_all(struct world *w, struct writer *c)
{
    c->asked = w->now;
    for (u8 i = 0; i < w->hosts; i++)
        if (w->calm || !chance(w, w->faults.drop))
            fly(w, (struct flying){.at = w->now + flight(w),
                                   .kind = c->reads ? FLY_READ : FLY_REQUEST,
                                   .host = i,
                                   .id = c->id});
}

static inline void writer_look(struct world *w, struct writer *c)
{
    if (!c->id) {
        if (pick(w, 10)) return;
        u32 number = (u32)(c - w->writers);
        w->next_id++;
        *c = (struct writer){.id = (c->count + 1) * w->writer_count + number,
                             .count = c->count + 1,
                             .reads = !w->only_writes && pick(w, 2),
                             .must_see = w->acked,
                             .since = w->now};
        if (c->id >= WORLD_IDS) {
            c->id = 0;
            return;
        }
        if (w->changes && !w->config_id) {
            c->reads = false;
            w->config_id = c->id;
        }
        ask_all(w, c);
    } else if (w->now - c->asked > (c->reads ? w->ask_again / 10 : w->ask_again)) {
        c->answered = 0;
        if (w->now - c->since > w->ask_again) c->reads = false; /* it is ordered as a write */
        ask_all(w, c);
    }
}

static inline void believe(struct world *w, struct writer *c, u64 result)
{
    if (c->reads) {
        if (result < c->must_see) violate(w, "a read misses a write that was acknowledged before");
        if (result > w->next_id) violate(w, "a read shows what nobody wrote");
        w->reads++;
    } else {
        if (w->true_results[c->id] != result)
            violate(w, "a writer believes what no honest member answered");
        w->acked = u64_max(w->acked, result);
        w->answers++;
    }
    c->id = 0;
}

static inline void on_reply(struct world *w, const struct flying *f)
{
    struct writer *c = &w->writers[f->host];
    u32 same = 0;

    if (c->id != f->id || c->reads != f->reads) return;
    c->replies[f->from] = f->result;
    c->answered |= BIT(f->from);
    for (u32 i = 0; i < w->places; i++) same += c->answered >> i & 1 && c->replies[i] == f->result;
    if (same >= pbft_answers_needed(w->f, c->reads)) believe(w, c, f->result);
}

/* ---- Time ---- */

static inline void on_request(struct world *w, struct host *h, u32 id)
{
    if (h->lie == LIE_SLOW && id % w->writer_count == 0) return; /* it passes this writer over */
    h->seen[id] = true;
    if (h->results[id])
        reply(w, h, id, false, h->results[id]);
    else
        host_step(w, h,
                  (struct pbft_event){.kind = PBFT_REQUEST,
                                      .hash = hash_of(id),
                                      .bytes = 100,
                                      .is_config = id == w->config_id});
}

/* A liar answers at once, and as old as the slowest honest member would. */
static inline void on_read(struct world *w, struct host *h, u32 id)
{
    u64 result = h->writes;

    if (h->lie == LIE_STALE)
        for (u32 i = 0; i < w->places; i++)
            result = is_honest(&w->all[i]) ? u64_min(result, w->all[i].writes) : result;
    if (h->lie != LIE_STALE && !pbft_may_read(h->p)) return;
    reply(w, h, id, true, result);
}

static inline void handle(struct world *w, struct host *h, struct flying *f)
{
    if (f->kind == FLY_DISK) {
        if (h->p && h->life == f->life) disk_wrote(w, h);
    } else if (!h->p) {
        return;
    } else if (f->kind == FLY_PACKET) {
        keep_for_later(w, h, f->packet);
        if (is_genuine(w, &f->packet->m) && f->packet->m.from != h->place)
            host_step(w, h, (struct pbft_event){.kind = PBFT_RECEIVED, .message = &f->packet->m});
    } else if (f->kind == FLY_REQUEST) {
        on_request(w, h, f->id);
    } else if (f->kind == FLY_READ) {
        on_read(w, h, f->id);
    } else if (f->kind == FLY_FOUND) {
        host_step(w, h, (struct pbft_event){.kind = PBFT_FOUND, .batch = f->batch});
    }
}

/* One after another, as its processor comes to it. */
static inline void work(struct world *w, struct host *h)
{
    struct flying f = h->inbox[h->inbox_first++];

    h->inbox_count--;
    handle(w, h, &f);
    flying_done(&f);
    fly(w, (struct flying){.at = w->now + prng_below(&w->prng, w->faults.work_max),
                           .kind = FLY_WORK,
                           .host = (u8)(h - w->all)});
}

static inline void put_in(struct world *w, struct host *h, struct flying *f)
{
    if (h->inbox_first + h->inbox_count == h->inbox_cap) {
        if (h->inbox_first)
            memmove(h->inbox, h->inbox + h->inbox_first, h->inbox_count * sizeof *h->inbox);
        h->inbox_first = 0;
        h->inbox = mem_grow(h->inbox, h->inbox_count, &h->inbox_cap, sizeof *h->inbox);
    }
    h->inbox[h->inbox_first + h->inbox_count++] = *f;
    *f = (struct flying){0};
    if (!h->is_busy) work(w, h);
    h->is_busy = true;
}

static inline void arrive(struct world *w, struct flying *f)
{
    if (f->kind == FLY_REPLY) {
        on_reply(w, f);
        return;
    }
    struct host *h = &w->all[f->host];
    if (f->kind == FLY_START) {
        if (!h->p) host_start(w, h);
    } else if (f->kind == FLY_WORK) {
        h->is_busy = h->inbox_count > 0;
        if (h->is_busy) work(w, h);
    } else if (w->faults.work_max) {
        put_in(w, h, f);
    } else {
        handle(w, h, f);
    }
}

static inline void make_trouble(struct world *w)
{
    if (chance(w, w->faults.crash)) host_crash(w, &w->all[pick(w, w->hosts)]);
    if (chance(w, w->faults.cut)) {
        u32 one = pick(w, w->hosts);
        for (u32 i = 0; i < w->hosts; i++) w->cut[one][i] = w->cut[i][one] = pick(w, 4) != 0;
    }
    if (chance(w, w->faults.mend)) memset(w->cut, 0, sizeof w->cut);
}

static inline void each_millisecond(struct world *w)
{
    if (!w->calm) make_trouble(w);
    for (u32 i = 0; i < w->hosts; i++) {
        struct host *h = &w->all[i];
        if (h->lie == LIE_REPLAY) replay(w, h);
        if (h->p && !h->is_busy && pbft_deadline(h->p) <= w->now)
            host_step(w, h, (struct pbft_event){.kind = PBFT_TICK});
    }
    for (u32 i = 0; i < w->writer_count; i++) writer_look(w, &w->writers[i]);
}

static inline void run_until(struct world *w, nanos end)
{
    while (w->now < end && !(w->may_fail && w->violations)) {
        nanos next = (w->now / NANOS_MS + 1) * NANOS_MS;
        while (w->flying_count && w->flying[0].at < next) {
            struct flying f = land(w);
            w->now = u64_max(w->now, f.at);
            arrive(w, &f);
            flying_done(&f);
        }
        w->now = next;
        each_millisecond(w);
    }
}
