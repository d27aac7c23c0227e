/* For this folder's tests: a coordinator over a store in memory, and its requests in short. The
 * fixture plays the leader's partition and the frontend. */
#pragma once

#include "model/coordinator/assignor.h"
#include "model/coordinator/coordinator_internal.h"
#include "replica/machine/testing/checks.h"
#include "storage/store/testing/cold_store.h"

#include <stdio.h>

#define GROUP        STR("g")
#define SESSION_MS   10000
#define REBALANCE_MS 30000
#define RETENTION_MS 60000
#define ID_BYTES     64

struct fixture {
    struct cold_store cold;
    struct coordinator_options options;
    u8 apply_ver;
    u64 blocking_reads; /* of single rows, while entries were applied */
    struct machine *m;
    struct machine_checks checks;
    u64 now_us, hlc, serving_since_us;
    struct assignor_topic topics[2]; /* "a" and "b" */
    u64 map_epoch;
    bool may_mix; /* as a frontend at level 4 */
    struct buf body, bytes;
    struct coordinator_reply reply; /* the latest; borrows from `bytes` */
};

static inline struct fixture *fixture_new(void)
{
    struct fixture *f = mem_zalloc(sizeof *f);

    f->cold = cold_store_new();
    f->options = (struct coordinator_options){.keyspace = 1, .cache_bytes = 1};
    f->m = coordinator_machine_new(f->cold.store, f->options);
    f->now_us = f->serving_since_us = 1000000000;
    f->topics[0] = (struct assignor_topic){STR("a"), {1}, 4, true};
    f->topics[1] = (struct assignor_topic){STR("b"), {2}, 2, true};
    f->map_epoch = 1;
    return f;
}

static inline void fixture_free(struct fixture *f)
{
    f->m->ops->free(f->m);
    cold_store_free(&f->cold);
    buf_done(&f->body);
    buf_done(&f->bytes);
    mem_free(f);
}

static inline struct group *fixture_group(const struct fixture *f)
{
    return coordinator_group_find(CONTAINER_OF(f->m, struct coordinator, base), GROUP);
}

static inline u64 fixture_digest(struct fixture *f)
{
    u64 digest = 0;
    err e = f->m->ops->digest(f->m, &digest);

    assert(!e);
    return digest;
}

/* A new leader has the rows and the state, and no soft state. */
static inline void fixture_fail_over(struct fixture *f)
{
    buf_clear(&f->body);
    f->m->ops->state_encode(f->m, &f->body);
    f->m->ops->free(f->m);
    f->m = coordinator_machine_new(f->cold.store, f->options);
    err e = f->m->ops->state_decode(f->m, buf_str(&f->body));
    assert(!e);
    f->serving_since_us = f->now_us;
}

static inline err fixture_apply(struct fixture *f, u8 op, str body)
{
    f->hlc = u64_max(f->hlc + 1, hlc_from_us(f->now_us));
    buf_clear(&f->bytes);
    struct entry entry = {
        .apply_ver = f->apply_ver, .op = op, .hlc = f->hlc, .seed = 7, .body = body};
    while (f->m->ops->requests.fetch(f->m, &entry)) cold_store_fetch(&f->cold);
    u64 reads = store_stats(f->cold.store)->kvs_reads;
    err e = f->m->ops->apply(f->m, &entry, f->hlc, &f->bytes);
    f->blocking_reads += store_stats(f->cold.store)->kvs_reads - reads;
    machine_check_entry(f->m, &f->checks);
    return e;
}

static inline u8 fixture_decode_reply(struct fixture *f)
{
    err e = coordinator_reply_decode(buf_str(&f->bytes), &f->reply);

    assert(!e);
    return f->reply.status;
}

static inline u8 fixture_read_bytes(struct fixture *f, str body)
{
    buf_clear(&f->bytes);
    while (!f->m->ops->reads.direct(f->m, &(struct entry){.op = ENTRY_COMMAND, .body = body},
                                    f->now_us, 0, &f->bytes)) {
        bool has_fetched = cold_store_fetch(&f->cold);
        assert(has_fetched);
    }
    return fixture_decode_reply(f);
}

/* A request without a group is about GROUP. */
static inline str fixture_encode(struct fixture *f, struct coordinator_request r)
{
    if (!r.group.at) r.group = GROUP;
    buf_clear(&f->body);
    coordinator_request_encode(&r, &f->body);
    return buf_str(&f->body);
}

static inline u8 fixture_read(struct fixture *f, struct coordinator_request r)
{
    return fixture_read_bytes(f, fixture_encode(f, r));
}

static inline u8 fixture_write(struct fixture *f, struct coordinator_request r)
{
    err e = fixture_apply(f, ENTRY_COMMAND, fixture_encode(f, r));

    assert(!e);
    return fixture_decode_reply(f);
}

/* Time passes, and the leader finds timeouts. f->body is their entry. */
static inline void fixture_look(struct fixture *f, u64 ms)
{
    f->now_us += ms * MICROS_MS;
    buf_clear(&f->body);
    f->m->ops->maintenance->find(
        f->m,
        &(struct machine_look){f->now_us, .serving_for = (f->now_us - f->serving_since_us) * 1000},
        &f->body);
}

/* Time passes, and the leader logs the timeouts that it finds. */
static inline void fixture_pass(struct fixture *f, u64 ms)
{
    fixture_look(f, ms);
    err e = f->body.len ? fixture_apply(f, ENTRY_TICK, buf_str(&f->body)) : OK;
    assert(!e);
}

/* ---- clients ---- */

struct client {
    const char *instance; /* NULL: a dynamic member */
    char id[ID_BYTES];
    i32 epoch;
    /* KIP-848. Bits 0 to 7 are partitions of "a", and bits 8 to 15 those of "b". */
    u32 owned, assigned;
    const char *regex; /* NULL: it subscribes to "a" */
};

static inline struct coordinator_request request_of(const struct client *c, u8 kind)
{
    return (struct coordinator_request){.kind = kind,
                                        .member = str_of(c->id),
                                        .instance = str_of(c->instance ? c->instance : ""),
                                        .epoch = c->epoch};
}

static inline void take_id(const struct fixture *f, struct client *c)
{
    (void)snprintf(c->id, sizeof c->id, "%.*s", STR_ARG(f->reply.member));
}

static inline u8 commit_with(struct fixture *f, const struct client *c, u32 partition, i64 offset,
                             str metadata)
{
    struct coordinator_request r = request_of(c, COORDINATOR_COMMIT);
    struct buf record = {0};

    coordinator_offset_append(
        &(struct coordinator_offset){coordinator_partition_of(f->topics[0].id, partition), offset,
                                     .metadata = metadata},
        &record);
    r.commit = (struct coordinator_commit){buf_str(&record), RETENTION_MS, f->map_epoch,
                                           .has_member_epochs = true};
    u8 status = fixture_write(f, r);
    buf_done(&record);
    return status;
}

static inline u8 commit(struct fixture *f, const struct client *c, i64 offset)
{
    return commit_with(f, c, 0, offset, STR(""));
}

#define OUTSIDER (&(struct client){.epoch = -1})

/* Of the first partition that has one; -1: none has. */
static inline i64 committed(struct fixture *f)
{
    struct coordinator_offset o;

    fixture_read(
        f, (struct coordinator_request){COORDINATOR_FETCH, .epoch = -1, .fetch.wants_all = true});
    return coordinator_offset_next(&f->reply.body, &o) ? o.offset : -1;
}

static inline u8 leave(struct fixture *f, const struct client *c)
{
    struct coordinator_request r = request_of(c, COORDINATOR_LEAVE);
    struct buf pair = {0};

    coordinator_list_append(r.member, &pair);
    coordinator_list_append(r.instance, &pair);
    r.leaving = buf_str(&pair);
    fixture_write(f, r);
    buf_done(&pair);
    return reader_u8(&f->reply.body);
}

/* ---- the classic protocol ---- */

/* `protocols` are names with blanks between them. */
static inline u8 join_with(struct fixture *f, struct client *c, const char *protocols,
                           struct coordinator_join join)
{
    struct coordinator_request r = request_of(c, f->may_mix ? COORDINATOR_MIXED_JOIN
                                                            : COORDINATOR_JOIN);
    struct buf pairs = {0};

    for (str rest = str_of(protocols); rest.len;) {
        coordinator_list_append(str_next_word(&rest), &pairs);
        coordinator_list_append(STR("metadata"), &pairs);
    }
    r.join = join;
    r.join.profile = (struct coordinator_profile){STR("c"), STR("h"), SESSION_MS, REBALANCE_MS};
    r.join.protocol_type = STR("consumer");
    r.join.protocols = buf_str(&pairs);
    u8 status = fixture_write(f, r);
    if (status == COORDINATOR_OK || status == COORDINATOR_ID_REQUIRED) take_id(f, c);
    buf_done(&pairs);
    return status;
}

static inline u8 join(struct fixture *f, struct client *c)
{
    return join_with(f, c, "range", (struct coordinator_join){0});
}

static inline u8 join_result(struct fixture *f, struct client *c)
{
    struct coordinator_group g;
    u8 status = fixture_read(f, request_of(c, COORDINATOR_JOIN_RESULT));

    if (coordinator_group_next(&f->reply.body, &g)) c->epoch = g.epoch;
    return status;
}

/* A leader gives each member its id as the assignment. */
static inline u8 sync_group(struct fixture *f, const struct client *c)
{
    struct coordinator_request r = request_of(c, COORDINATOR_SYNC);
    struct buf pairs = {0};

    if (fixture_read(f, request_of(c, COORDINATOR_SYNC_RESULT)) != COORDINATOR_NEEDS_WRITE)
        return f->reply.status;
    const struct members *members = &fixture_group(f)->members;
    for (u32 i = 0; i < 2 * members->count; i++)
        coordinator_list_append(members->at[i / 2]->is.id, &pairs);
    r.sync.assignments = buf_str(&pairs);
    fixture_write(f, r);
    buf_done(&pairs);
    return fixture_read(f, request_of(c, COORDINATOR_SYNC_RESULT));
}

static inline u8 heartbeat(struct fixture *f, const struct client *c)
{
    return fixture_read(f, request_of(c, COORDINATOR_HEARTBEAT));
}

/* One whole rebalance, in which the last client joins first. False: the group is not stable. */
static inline bool rebalance(struct fixture *f, struct client *clients, u32 count)
{
    for (u32 i = count; i--;) join(f, &clients[i]);
    for (u32 i = 0; i < count; i++)
        if (join_result(f, &clients[i]) == COORDINATOR_REBALANCING) join(f, &clients[i]);
    for (u32 i = 0; i < count; i++) join_result(f, &clients[i]);
    for (u32 i = 0; i < count; i++) sync_group(f, &clients[i]);
    return fixture_group(f)->is.phase == COORDINATOR_STABLE;
}

/* ---- KIP-848 ---- */

static inline u32 bits_of(str set)
{
    u32 bits = 0;

    for (u32 i = 0; i < coordinator_set_count(set); i++) {
        const struct coordinator_partition *p = coordinator_set_at(set, i);
        bits |= 1u << (8 * (p->topic[0] == 2) + p->index[3] % 8);
    }
    return bits;
}

static inline u8 fixture_assign(struct fixture *f)
{
    const struct group *g = fixture_group(f);
    struct coordinator_member *members = mem_zalloc_array(g->members.count + 1, sizeof *members);
    struct assignor_output out;

    for (u32 i = 0; i < g->members.count; i++) members[i] = g->members.at[i]->is;
    assignor_run(&(struct assignor_input){members, g->members.count, f->topics, 2}, &out);
    u8 status = fixture_write(
        f, (struct coordinator_request){COORDINATOR_ASSIGN, .epoch = g->is.epoch,
                                        .assign = {g->is.roster, out.topics_hash, f->map_epoch,
                                                   out.assignor, buf_str(&out.targets)}});
    buf_done(&out.targets);
    mem_free(members);
    return status;
}

static inline u8 read_or_write(struct fixture *f, struct coordinator_request r)
{
    return fixture_read(f, r) == COORDINATOR_NEEDS_WRITE ? fixture_write(f, r) : f->reply.status;
}

static inline str owned_set(const struct fixture *f, const struct client *c, struct buf *out)
{
    for (u32 bit = 0; bit < 16; bit++) {
        struct coordinator_partition p = coordinator_partition_of(f->topics[bit / 8].id, bit % 8);
        if (c->owned & BIT(bit)) buf_append(out, &p, sizeof p);
    }
    return buf_str(out);
}

/* Sets c->assigned. The client changes c->owned by itself. */
static inline u8 reconcile_by(struct fixture *f, struct client *c, u8 kind)
{
    struct coordinator_request r = request_of(c, kind);
    struct buf owned = {0};

    r.heartbeat = (struct coordinator_heartbeat){
        .profile = {STR("c"), STR("h"), SESSION_MS, REBALANCE_MS},
        .flags = COORDINATOR_HAS_TOPICS | COORDINATOR_HAS_REGEX | COORDINATOR_HAS_OWNED,
        .topics = c->regex ? STR("") : STR("\1\0\0\0a"),
        .regex = str_of(c->regex ? c->regex : ""),
        .owned = owned_set(f, c, &owned),
        .map_epoch = f->map_epoch};
    if (f->may_mix) r.heartbeat.flags |= COORDINATOR_MAY_CONVERT;
    u8 status = read_or_write(f, r);
    if (status == COORDINATOR_NEEDS_ASSIGNMENT) {
        take_id(f, c);
        r.member = str_of(c->id);
        r.heartbeat.flags |= COORDINATOR_IS_FINAL;
        fixture_assign(f);
        status = read_or_write(f, r);
    }
    buf_done(&owned);
    if (status) return status;
    take_id(f, c);
    c->epoch = f->reply.epoch;
    c->assigned = bits_of(str_from(f->reply.body.at, reader_left(&f->reply.body)));
    return status;
}

static inline u8 consumer_heartbeat(struct fixture *f, struct client *c)
{
    return reconcile_by(f, c, COORDINATOR_CONSUMER_HEARTBEAT);
}

/* All clients send heartbeats, and do at once as they are told. False: the group is not stable. */
static inline bool reconcile_all(struct fixture *f, struct client *clients, u32 count)
{
    for (u32 i = 0; i < 5 * count; i++) {
        consumer_heartbeat(f, &clients[i % count]);
        clients[i % count].owned = clients[i % count].assigned;
    }
    return coordinator_consumer_phase(fixture_group(f)) == COORDINATOR_STABLE;
}
