/* For tests: a hub and two edges of three replicas each. Clients write everywhere while links are cut,
 * requests and replies are lost, and replicas restart. Each side has data of its own before its link
 * begins. A reference replica gets every change at once, and never forgets one. In the end
 * each replica has to show what the reference shows. */
#pragma once

#include "model/ring/link_exchange.h"
#include "model/ring/testing/ring_fixture.h"

enum { HUB, CLUSTERS = 3, LINK_STEPS = 1500 };

struct link_world {
    struct ring_world clusters[CLUSTERS], reference;
    struct prng prng;
    struct {
        bool exists, is_cut;
        struct ring_exchange exchange;
    } links[CLUSTERS]; /* by edge, whose index is also the link's id */
    u64 now_us;
    bool has_swept_live_data;
    i64 sum; /* of the increments of the key `sum` */
    struct buf reply;
};

static inline u32 link_pick(struct link_world *w, u32 count)
{
    return (u32)prng_below(&w->prng, count);
}

static inline bool link_all_exist(const struct link_world *w)
{
    return w->links[1].exists && w->links[2].exists;
}

static inline void link_pass_time(struct link_world *w, u64 us)
{
    for (u32 c = 0; c < CLUSTERS; c++) w->now_us = u64_max(w->now_us, w->clusters[c].now_us);
    w->reference.now_us = w->now_us += us;
    for (u32 c = 0; c < CLUSTERS; c++) w->clusters[c].now_us = w->now_us;
}

static inline void link_publish_map(struct link_world *w)
{
    for (u32 c = 0; c < CLUSTERS; c++) {
        u64 ids[CLUSTERS];
        u32 count = 0;
        for (u32 edge = 1; edge < CLUSTERS; edge++)
            if (w->links[edge].exists && (c == HUB || c == edge)) ids[count++] = edge;
        for (u32 n = 0; n < RING_NODES; n++)
            ring_machine_set_links(w->clusters[c].nodes[n].machine, CLUSTERS, ids, count);
    }
}

/* ---- Inside a cluster ---- */

static inline void link_write(struct link_world *w)
{
    static const char *const lines[] = {
        "INCRBY sum %u",  "INCRBY counter %u",  "INCRBY counter 1%u", "DEL counter",
        "RPUSH list %u",  "RPUSH list a%u b c", "LPUSH list %u",      "LREM list 0 %u",
        "LREM list 0 c",  "DEL list",           "SADD set %u",        "SREM set %u",
        "DEL set",        "HSET session f%u 1", "EXPIRE session 1%u", "PERSIST session",
        "SET string v%u", "DEL string"};
    struct ring_world *cluster = &w->clusters[link_pick(w, CLUSTERS)];
    u32 node = link_pick(w, RING_NODES), kind = link_pick(w, ARRAY_LEN(lines));
    u32 number = link_pick(w, 4);
    char line[40];

    (void)snprintf(line, sizeof line, lines[kind], number);
    /* Before a link, each side drops the records that protect its writes from another's deadline. */
    if (strstr(line, "session") && !link_all_exist(w)) return;
    ring_say(cluster, node, line);
    if (!kind) w->sum += number;
    if (!cluster->news.len) return;
    ring_tell(&w->reference, 1, 0, buf_str(&cluster->news));
    for (u32 to = 0; to < RING_NODES; to++)
        if (to != node && link_pick(w, 2)) ring_tell(cluster, node, to, buf_str(&cluster->news));
}

static inline void link_sync_replicas(struct ring_world *cluster, u32 from, u32 to)
{
    struct dots missing = {0}, *said = &cluster->nodes[from].said[to];
    struct buf wanted = {0}, news = {0};
    struct ring_page page;

    ring_machine_clock(cluster->nodes[from].machine, &missing);
    ring_machine_clock(cluster->nodes[to].machine, said);
    dots_remove(&missing, said);
    dots_encode(&missing, &wanted);
    const str pull[] = {STR("ring.pull"), buf_str(&wanted)};
    CHECK_OK(ring_page_decode(ring_do(cluster, &cluster->nodes[from], false, pull, 2), &page));
    buf_append_str(&news, page.news);
    if (!page.is_whole)
        ring_fill_up(cluster, from, to);
    else if (missing.count)
        ring_tell(cluster, from, to, buf_str(&news));
    dots_done(&missing);
    buf_done(&wanted);
    buf_done(&news);
}

/* The hub's first replica sweeps, after it has everything that the hub's other replicas have. */
static inline void link_sweep(struct link_world *w)
{
    struct ring_world *hub = &w->clusters[HUB];
    struct ring_node *node = &hub->nodes[0];
    struct dots none = {0};
    struct buf keys = {0};
    u64 before_us = hub->now_us;
    u8 limit[8];

    for (u32 from = 1; from < RING_NODES; from++) link_sync_replicas(hub, from, 0);
    if (!ring_machine_bound_by_links(node->machine, 0, &none, &before_us)) return;
    CHECK_OK(ring_machine_find_ended(node->machine, before_us, 1000, &keys));
    put_u64(limit, before_us);
    const str argv[] = {STR("ring.end"), str_from(limit, sizeof limit), buf_str(&keys)};
    str news = {0}, shown = str_copy(ring_say(&w->reference, 0, "HGETALL session"));
    if (keys.len) spread_open(ring_do(hub, node, true, argv, ARRAY_LEN(argv)), &news);
    if (news.len) ring_tell(&w->reference, 1, 0, news);
    w->has_swept_live_data |= !str_equal(shown, ring_say(&w->reference, 0, "HGETALL session"));
    str_free(&shown);
    buf_done(&keys);
}

/* ---- Over a link ---- */

static inline void link_serve(struct link_world *w, u32 edge, struct ring_link_request r)
{
    struct ring_world *cluster = &w->clusters[r.side == RING_LOCAL ? edge : HUB];
    struct ring_survey survey = {0};
    bool writes;
    u8 id[8];

    put_u64(id, edge);
    CHECK(ring_link_allows(r.argv[0], &writes));
    if (ring_link_is_named_in(r.argv[0])) {
        r.argv[2] = r.argv[1];
        r.argv[1] = str_from(id, sizeof id);
        r.argc++;
    }
    buf_clear(&w->reply);
    if (!ring_request_is_survey(&r)) {
        buf_append_str(&w->reply,
                       ring_do(cluster, &cluster->nodes[r.node - 1], writes, r.argv, r.argc));
        return;
    }
    for (u32 n = 0; n < RING_NODES; n++) {
        struct ring_node *member = &cluster->nodes[(r.node + n) % RING_NODES];
        bool is_away = !link_pick(w, 20);
        ring_survey_add(&survey,
                        is_away ? STR("") : ring_do(cluster, member, false, r.argv, r.argc), true);
    }
    ring_survey_encode(&survey, &w->reply);
    ring_survey_done(&survey);
}

static inline void link_step(struct link_world *w, u32 edge, bool may_fail)
{
    struct ring_exchange *x = &w->links[edge].exchange;
    struct ring_link_request request = ring_exchange_request(x);
    bool is_lost = w->links[edge].is_cut && request.side == RING_REMOTE;

    if (!is_lost) link_serve(w, edge, request);
    is_lost |= may_fail && !link_pick(w, 30);
    (void)ring_exchange_take_reply(x, is_lost ? STR("") : buf_str(&w->reply));
}

/* ---- A run ---- */

static inline void link_world_step(struct link_world *w)
{
    struct ring_world *cluster = &w->clusters[link_pick(w, CLUSTERS)];
    u32 roll = link_pick(w, 200), edge = 1 + link_pick(w, CLUSTERS - 1);
    u32 node = link_pick(w, RING_NODES), peer = (node + 1 + link_pick(w, 2)) % RING_NODES;

    link_pass_time(w, link_pick(w, 100000));
    if (roll < 20) {
        link_write(w);
    } else if (roll < 90) {
        link_sync_replicas(cluster, node, peer);
    } else if (roll < 125) {
        ring_tidy(cluster, node);
    } else if (roll < 130) {
        if (link_all_exist(w)) link_sweep(w);
    } else if (roll < 196) {
        for (u32 i = link_pick(w, 6); w->links[edge].exists && i; i--) link_step(w, edge, true);
    } else if (roll < 199) {
        w->links[edge].is_cut = w->links[edge].exists && !w->links[edge].is_cut;
        w->links[edge].exists = true;
        link_publish_map(w);
    } else {
        ring_restart(&cluster->nodes[node]);
        link_publish_map(w);
    }
}

/* Until every replica has forgotten every change. False: that does not happen. */
static inline bool link_world_settle(struct link_world *w)
{
    for (u32 edge = 1; edge < CLUSTERS; edge++) {
        w->links[edge].exists = true;
        w->links[edge].is_cut = false;
    }
    link_publish_map(w);
    for (u32 round = 0; round < 60; round++) {
        bool is_settled = true;
        link_pass_time(w, 1000);
        for (u32 i = 0; i < 8 * (CLUSTERS - 1); i++) link_step(w, 1 + i / 8, false);
        for (u32 i = 0; i < CLUSTERS * RING_NODES; i++) {
            struct ring_world *cluster = &w->clusters[i / RING_NODES];
            struct ring_stats stats;
            u32 node = i % RING_NODES;
            for (u32 k = 1; k < RING_NODES; k++)
                link_sync_replicas(cluster, node, (node + k) % RING_NODES);
            ring_tidy(cluster, node);
            CHECK(ring_machine_stats(cluster->nodes[node].machine, &stats));
            is_settled &= !stats.indexed && !stats.expecting &&
                          ring_digest(cluster, node) == ring_digest(&w->clusters[HUB], 0);
        }
        if (is_settled) return true;
    }
    return false;
}

/* NULL: all is well. */
static inline const char *link_world_check(struct link_world *w)
{
    static const char *const reads[] = {"GET counter",     "LRANGE list 0 -1", "SMEMBERS set",
                                        "HGETALL session", "GET string",       "GET sum"};
    struct ring_world *hub = &w->clusters[HUB];
    char sum[40];

    if (w->has_swept_live_data) return "the sweep has removed live data";
    if (!link_world_settle(w)) return "the replicas do not converge";
    link_pass_time(w, 1000);
    for (u32 i = 0; i < ARRAY_LEN(reads); i++)
        if (!str_equal(ring_say(hub, 0, reads[i]), ring_say(&w->reference, 0, reads[i])))
            return reads[i];
    (void)snprintf(sum, sizeof sum, ":%lld\r\n", (long long)w->sum);
    return str_equal(ring_say(hub, 0, "INCRBY sum 0"), str_of(sum)) ? NULL : "the sum is not exact";
}

static inline const char *link_world_run(u64 seed)
{
    struct link_world w = {0};

    prng_init(&w.prng, seed, 2);
    ring_world_init(&w.reference, seed);
    for (u32 c = 0; c < CLUSTERS; c++) ring_world_init(&w.clusters[c], seed * CLUSTERS + c + 1);
    for (u32 i = 0; i < LINK_STEPS; i++) link_world_step(&w);
    const char *violation = link_world_check(&w);
    for (u32 c = 0; c < CLUSTERS; c++) {
        ring_world_done(&w.clusters[c]);
        ring_exchange_done(&w.links[c].exchange);
    }
    ring_world_done(&w.reference);
    buf_done(&w.reply);
    return violation;
}
