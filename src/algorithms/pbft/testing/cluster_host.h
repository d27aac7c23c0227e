/* For tests: carries out what a core wants, with a disk that forgets what it has not written yet. */
#pragma once

#include "algorithms/pbft/testing/cluster_lies.h"

static inline void host_step(struct world *w, struct host *h, struct pbft_event e);

static inline bool has_request(void *context, const struct digest *hash)
{
    const struct host *h = context;
    u32 id = id_of(hash);
    return id && h->seen[id];
}

static inline struct rcbuf *find_batch(void *context, const struct digest *hash)
{
    struct host *h = context;
    struct digest found;

    for (u32 i = h->record_count; i-- > 0;)
        if (h->records[i].batch && digest_equal(&h->records[i].hash, hash))
            return rcbuf_ref(h->records[i].batch);
    for (u64 i = h->p ? pbft_stable(h->p).index + 1 : 1;
         h->p && i <= pbft_stable(h->p).index + PBFT_WINDOW_MAX; i++) {
        struct rcbuf *b = pbft_batch_at(h->p, i);
        if (!b) continue;
        digest_of(rcbuf_str(b), &found);
        if (digest_equal(&found, hash)) return rcbuf_ref(b);
    }
    return NULL;
}

/* ---- Disk ---- */

static inline void unit_done(struct unit *u)
{
    for (u32 i = 0; i < u->record_count; i++) rcbuf_unref(u->records[i].batch);
    for (u32 i = 0; i < u->held_count; i++) packet_unref(u->held[i]);
    mem_free(u->records);
    mem_free(u->held);
    mem_free(u);
}

/* All that is staged while one write is under way is in the next one. */
static inline nanos written_at(struct world *w, struct host *h)
{
    nanos takes = prng_between(&w->prng, w->faults.disk_min, w->faults.disk_max);

    if (w->now >= h->flush_ends) h->flush_ends = h->next_ends;
    if (w->now >= h->flush_ends) return h->flush_ends = h->next_ends = w->now + takes;
    if (h->next_ends == h->flush_ends) h->next_ends += takes;
    return h->next_ends;
}

static inline void stage(struct world *w, struct host *h, const struct pbft_actions *out)
{
    if (!out->record_count && !out->save && !out->send_after_save.count) return;
    struct unit *u = mem_zalloc(sizeof *u);
    u->saves = out->save != NULL;
    if (u->saves) u->hard = *out->save;
    u->records = mem_zalloc_array(out->record_count + 1, sizeof *u->records);
    for (; u->record_count < out->record_count; u->record_count++) {
        u->records[u->record_count] = out->records[u->record_count];
        check_prepared(w, h, &out->records[u->record_count]);
        if (out->records[u->record_count].batch) rcbuf_ref(out->records[u->record_count].batch);
    }
    u->held = mem_zalloc_array(out->send_after_save.count + 1, sizeof *u->held);
    for (; u->held_count < out->send_after_save.count; u->held_count++)
        u->held[u->held_count] = packet_new(&out->send_after_save.items[u->held_count]);
    if (h->last)
        h->last->next = u;
    else
        h->first = u;
    h->last = u;
    fly(w, (struct flying){.at = written_at(w, h),
                           .kind = FLY_DISK,
                           .host = (u8)(h - w->all),
                           .life = h->life});
}

static inline void forget_records(struct host *h, u64 upto)
{
    u32 kept = 0;

    for (u32 i = 0; i < h->record_count; i++) {
        if (h->records[i].index > upto)
            h->records[kept++] = h->records[i];
        else
            rcbuf_unref(h->records[i].batch);
    }
    h->record_count = kept;
}

/* The oldest unit is durable: what waited for it leaves, and comes back to who sent it. */
static inline void disk_wrote(struct world *w, struct host *h)
{
    struct unit *u = h->first;

    h->first = u->next;
    if (!h->first) h->last = NULL;
    if (u->saves) h->hard = u->hard;
    for (u32 i = 0; i < u->record_count; i++) {
        struct pbft_record *r = &u->records[i];
        if (r->kind == PBFT_STABLE) {
            h->stable = (struct pbft_mark){r->index, r->hash};
            forget_records(h, r->index);
            continue;
        }
        h->records = mem_resize(h->records, (h->record_count + 1) * sizeof *h->records);
        h->records[h->record_count++] = *r;
        r->batch = NULL;
    }
    for (u32 i = 0; i < u->held_count && h->p; i++) {
        struct packet *k = u->held[i];
        if (is_honest(h)) sign(w, &k->m);
        send_packet(w, h, k);
        if (k->m.to == PBFT_ALL)
            host_step(w, h, (struct pbft_event){.kind = PBFT_RECEIVED, .message = &k->m});
    }
    unit_done(u);
}

/* ---- What others have ---- */

static inline void ask_for(struct world *w, struct host *h, const struct digest *hash, u8 first)
{
    struct host *other = &w->all[first == PBFT_ALL ? pick(w, w->hosts) : first];
    u32 id = id_of(hash);
    struct flying f = {.kind = id ? FLY_REQUEST : FLY_FOUND, .id = id};

    if (other == h || !other->p || other->lie == LIE_SILENT) return;
    if (id && !other->seen[id]) return;
    if (!id)
        f.batch = other->lie == LIE_CORRUPT ? rcbuf_from(STR("not a batch"))
                                            : find_batch(other, hash);
    if (id || f.batch) send_to(w, (u8)(other - w->all), (u8)(h - w->all), f);
}

/* All of the state, from whoever has it: the hash is the proof. */
static inline void restore(struct world *w, struct host *h, struct pbft_mark mark)
{
    for (u32 i = 0; i < w->hosts; i++) {
        struct host *other = &w->all[i];
        if (other == h || other->executed < mark.index) continue;
        struct pbft_mark had = mark_at(other, mark.index);
        if (!digest_equal(&had.hash, &mark.hash)) continue;
        for (u64 j = 1; j <= mark.index; j++) {
            struct rcbuf *b = rcbuf_ref(other->log[j]);
            rcbuf_unref(h->log[j]);
            h->log[j] = b;
        }
        run_anew(w, h, mark.index);
        struct pbft_batch b;
        err e = pbft_batch_decode(rcbuf_str(h->log[mark.index]), &b);
        assert(e == OK);
        w->restores++;
        host_step(w, h,
                  (struct pbft_event){.kind = PBFT_RESTORED,
                                      .mark = mark,
                                      .time_us = b.time_us,
                                      .is_config = b.flags & PBFT_CONFIG});
        return;
    }
}

/* ---- One step ---- */

static inline void host_step(struct world *w, struct host *h, struct pbft_event event)
{
    struct pbft_actions *out = w->out;
    struct pbft_mark marks[PBFT_WINDOW_MAX], wanted;
    u32 mark_count = 0;

    event.now = w->now;
    event.wall_us = w->now / MICROS + h->clock_offset_us;
    err e = pbft_step(h->p, &event, out);
    assert(e == OK);
    w->steps++;
    if (is_honest(h)) pbft_check(h->p);
    if (is_honest(h) && out->events & PBFT_DIVERGED)
        violate(w, "an honest member has another state than 2f + 1");
    if (out->events & PBFT_LIAR) {
        w->liars_seen++;
        if (is_honest(h) && is_honest(&w->all[out->liar]))
            violate(w, "an honest member is called a liar");
    }
    w->reasons[out->reason] += is_honest(h);
    if (out->reason && getenv("PBFT_TRACE"))
        fprintf(stderr, "%lu ms: %u goes to view %lu, reason %u\n", w->now / NANOS_MS, h->place,
                pbft_view(h->p), out->reason);
    if (out->events & PBFT_NEW_PRIMARY && getenv("PBFT_TRACE"))
        fprintf(stderr, "%lu ms: %u is in view %lu\n", w->now / NANOS_MS, h->place,
                pbft_view(h->p));
    w->views = u64_max(w->views, pbft_view(h->p));
    for (u32 i = 0; i < out->send.count; i++) {
        struct packet *k = packet_new(&out->send.items[i]);
        send_packet(w, h, k);
        packet_unref(k);
    }
    stage(w, h, out);
    for (u64 i = out->execute.from; i && i <= out->execute.to; i++) {
        struct rcbuf *batch = pbft_batch_at(h->p, i);
        run_batch(w, h, i, batch, false);
        if (batch->data[8] & PBFT_MARKED) marks[mark_count++] = mark_at(h, i);
    }
    for (u32 i = 0; i < out->fetch_count; i++)
        ask_for(w, h, &out->fetch[i], out->fetch_from_primary ? pbft_primary(h->p) : PBFT_ALL);
    for (u32 i = 0; i < out->pass_on_count; i++) {
        u8 primary = pbft_primary(h->p);
        if (primary != h->place)
            send_to(w, (u8)(h - w->all), primary,
                    (struct flying){.kind = FLY_REQUEST, .id = id_of(&out->pass_on[i])});
    }
    bool restores = out->restore != NULL;
    if (restores) wanted = *out->restore;
    for (u32 i = 0; i < mark_count; i++)
        host_step(w, h, (struct pbft_event){.kind = PBFT_MARK, .mark = marks[i], .time_us = get_u64(h->log[marks[i].index]->data)});
    if (restores) restore(w, h, wanted);
}

static inline void host_start(struct world *w, struct host *h)
{
    struct pbft_options options = {.self = h->place,
                                   .f = (u8)w->f,
                                   .patience = NANOS_SEC,
                                   .order_within = 200 * NANOS_MS,
                                   .tell_every = 200 * NANOS_MS,
                                   .gather = NANOS_MS,
                                   .mark_every = NANOS_SEC,
                                   .mark_batches = w->mark_batches,
                                   .window = w->window,
                                   .ahead = w->ahead,
                                   .view_batches = w->view_batches,
                                   .store = {h, has_request, find_batch}};
    struct pbft_batch b = {0};

    run_anew(w, h, h->stable.index);
    if (h->stable.index && pbft_batch_decode(rcbuf_str(h->log[h->stable.index]), &b)) abort();
    const struct pbft_boot boot = {.hard = h->hard,
                                   .stable = h->stable,
                                   .time_us = b.time_us,
                                   .records = h->records,
                                   .record_count = h->record_count};
    memset(h->seen, 0, WORLD_IDS * sizeof *h->seen);
    for (u32 i = 0; i < h->record_count; i++) /* the log has the text of requests */
        if (h->records[i].batch && pbft_batch_decode(rcbuf_str(h->records[i].batch), &b) == OK)
            for (u32 j = 0; j < b.count; j++) h->seen[id_of(&b.requests[j])] = true;
    h->p = mem_alloc(pbft_bytes());
    pbft_init(h->p, &options, &boot, w->now);
}

static inline void host_crash(struct world *w, struct host *h)
{
    if (!h->p) return;
    pbft_done(h->p);
    mem_free(h->p);
    h->p = NULL;
    h->life++;
    while (h->first) {
        struct unit *u = h->first;
        h->first = u->next;
        unit_done(u);
    }
    h->last = NULL;
    h->flush_ends = h->next_ends = 0;
    w->crashes++;
    fly(w, (struct flying){.at = w->now + prng_below(&w->prng, w->faults.restart_after + 1),
                           .kind = FLY_START,
                           .host = (u8)(h - w->all)});
}
