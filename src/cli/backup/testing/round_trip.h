/* Backs up one group of any state machine (one_group.h) and restores it into another:
 *
 *     round_trip_back_up(source);
 *     CHECK(round_trip_restore(source, target, &format));
 *
 * The cut, the file, the restore client, the node's batches and the log are the product's. The
 * functions below replace, at link time, the table of formats, encryption, HTTP and the gateway. */
#pragma once

#include "base/crc.h"
#include "cli/backup/restore_client.h"
#include "cli/common/ask.h"
#include "replica/part/testing/one_group.h"
#include "server/gateway/gateway.h"
#include "server/gateway/routes.h"
#include "server/node/backup_formats.h"
#include "server/node/backup_restore.h"

enum { ROUND_TRIP_CALLS_MAX = 16 }; /* in flight: then the gateway has no room */

static struct round_trip {
    /* Set by a test. Of every so many: the entry is not logged; its reply is lost; the answer to
     * the batch is lost. 0: of none. */
    u32 drop_entry, drop_reply, drop_answer;
    /* Of the latest restore. */
    struct restore_client client;
    struct restore_counts counts;
    u32 entries, batches;
    size_t entry_bytes_max;

    const struct backup_format *format;
    struct one *target;
    struct keyspace_routes table;
    struct partition partition;
    struct gateway_request *calls[ROUND_TRIP_CALLS_MAX];
    u32 call_count;
} trip;

static inline bool trip_is_due(u32 count, u32 every) { return every && count % every == 0; }

/* ---- formats and encryption ---- */

const struct backup_format *backup_format_of(u8 record_type)
{
    return record_type < 64 && trip.format->types >> record_type & 1 ? trip.format : NULL;
}
const struct restore_model *restore_model_named(str name) { return (void)name, trip.format->model; }
const struct backup_key *backup_keys_of(const struct backup_keys *k, u64 keyspace)
{
    return (void)k, (void)keyspace, NULL;
}
const struct backup_key *backup_keys_named(const struct backup_keys *k,
                                           const u8 name[MASTER_NAME_BYTES])
{
    return (void)k, (void)name, NULL;
}
void backup_seal_new(struct backup_seal *s, const struct backup_keys *k,
                     const struct backup_key *key, str header, u8 out[BACKUP_SEAL_BYTES])
{
    (void)s, (void)k, (void)key, (void)header, memset(out, 0, BACKUP_SEAL_BYTES);
}
bool backup_seal_open(struct backup_seal *s, const struct backup_keys *k, str header,
                      const u8 from[BACKUP_SEAL_BYTES])
{
    return (void)s, (void)k, (void)header, (void)from, false;
}
void backup_seal_block(struct backup_seal *s, u8 *at, size_t count)
{
    (void)s, memset(at, 0, count);
}
bool backup_unseal_block(struct backup_seal *s, u8 *at, size_t count)
{
    return backup_seal_block(s, at, count), false;
}

/* ---- a keyspace of one partition ---- */

struct routes *routes_new(const struct map *map, struct parts *parts)
{
    return (void)map, (void)parts, mem_zalloc(sizeof(struct routes));
}
void routes_free(struct routes *r) { mem_free(r); }
void routes_look(struct routes *r) { (void)r; }
void routes_refresh(struct routes *r, struct keyspace_routes *k) { (void)r, (void)k; }
const struct core *routes_map(const struct routes *r) { return (void)r, NULL; }
struct keyspace_routes *routes_hold(struct routes *r, u32 id)
{
    return (void)r, (void)id, &trip.table;
}
void routes_release(struct keyspace_routes *k) { (void)k; }
u32 routes_count(struct routes *r, struct keyspace_routes *k) { return (void)r, (void)k, 1; }
bool routes_covers(const struct routes *r, u64 part, str key)
{
    return (void)r, (void)part, (void)key, true;
}
struct partition *routes_at(struct routes *r, struct keyspace_routes *k, u32 at, u64 *part)
{
    return (void)r, (void)k, *part = at, &trip.partition;
}
struct partition *routes_find(struct routes *r, struct keyspace_routes *k, str key, u64 *part)
{
    return (void)key, routes_at(r, k, 0, part);
}

/* ---- a gateway that logs the newest request first ---- */

bool gateway_has_leader(const struct gateway *g) { return (void)g, true; }
enum limit_id gateway_full(const struct gateway *g) { return (void)g, LIMIT_NONE; }
u64 gateway_room(const struct gateway *g, enum gateway_kind kind)
{
    return (void)g, (void)kind, ROUND_TRIP_CALLS_MAX - trip.call_count;
}
void gateway_submit(struct gateway *g, struct gateway_request *req)
{
    (void)g;
    CHECK(trip.call_count < ROUND_TRIP_CALLS_MAX);
    trip.calls[trip.call_count++] = req;
    trip.entry_bytes_max = size_max(trip.entry_bytes_max, req->entry->len);
}
void gateway_cancel(struct gateway *g, struct gateway_request *req)
{
    (void)g, (void)req;
    fail_msg("a batch has ended with a request in flight");
}

static struct buf trip_reply;

static inline void trip_take_reply(void *context, const struct part_answer *a)
{
    buf_clear(&trip_reply);
    buf_append_str(&trip_reply, a->reply);
    take_answer(context, a);
}

static inline void trip_run_call(void)
{
    struct gateway_request *req = trip.calls[--trip.call_count];
    struct rcbuf *bytes = req->entry;
    struct gateway_reply reply = {.outcome.kind = OUTCOME_UNKNOWN, .failed = true};
    struct entry e;

    CHECK_OK(entry_decode(rcbuf_str(bytes), &e));
    if (!trip_is_due(++trip.entries, trip.drop_entry)) {
        ask_entry(trip.target, req->kind == GATEWAY_WRITE ? PART_WRITE : PART_READ, &e);
        fixture_run(&trip.target->f, has_answers);
        if (!trip_is_due(trip.entries, trip.drop_reply))
            reply = (struct gateway_reply){.bytes = buf_str(&trip_reply)};
    }
    req->done(req, &reply);
    rcbuf_unref(bytes);
}

/* ---- the admin port ---- */

bool cli_admin_place(const struct json *j, u32 node, const char *port, struct http_place *out)
{
    (void)j, (void)node, (void)port, (void)out;
    return false;
}

bool url_put(char *out, size_t size, const char *word)
{
    return (size_t)snprintf(out, size, "%s", word) < size;
}
void http_answer_done(struct http_answer *a) { buf_done(&a->body); }

static inline void trip_finished(struct restore_batch *b) { CHECK(b && !trip.call_count); }

void http_ask(struct http_request *q, struct http_answer *out)
{
    static const struct self self;
    struct restore_batch b = {.self = &self,
                              .model = trip.format->model,
                              .policy = {.level = QUORATE_LEVEL_MAX, .value_bytes_max = MIB},
                              .requests = q->body,
                              .finished = trip_finished};

    *out = (struct http_answer){.status = 200, .whole = true};
    if (strcmp(q->method, "GET") == 0) {
        buf_printf(&out->body, "{\"model\":\"%s\",\"value-bytes-max\":%u}", b.model->name,
                   1U << 20);
        return;
    }
    (void)restore_batch_start(&b);
    while (trip.call_count) trip_run_call();
    out->status = restore_batch_status(&b, &out->body);
    if (out->status != 200)
        buf_printf(&out->body, "{\"reason\":\"%.*s\"}", STR_ARG(buf_str(&b.reason)));
    out->whole = !trip_is_due(++trip.batches, trip.drop_answer);
    restore_batch_done(&b);
}

/* ---- for tests ---- */

static inline void trip_put_block(struct backup_writer *w, u32 rows, str payload)
{
    u8 head[12];

    put_u32(head, (u32)payload.len);
    put_u32(head + 4, rows);
    put_u32(head + 8, crc32c_more(crc32c(head, 8), payload.at, payload.len));
    CHECK(backup_writer_take(w, str_from(head, sizeof head)) && backup_writer_take(w, payload));
}

/* Into a file of the group's own directory. */
static inline void round_trip_back_up(struct one *source)
{
    struct backup_writer w;
    struct buf cursor = {0}, block = {0};
    u64 stamp;
    u32 rows;

    CHECK(part_cut_hold(source->part, 1, env_mono(source->f.env) + 30 * NANOS_SEC, &stamp));
    CHECK(part_cut_make(source->part, 1, stamp));
    source->state_wanted = PART_CUT_READY;
    fixture_run(&source->f, has_state);
    CHECK(backup_writer_open(&w, source->f.dir, "group", 2, 2, stamp, NULL));
    for (bool last = false; !last; buf_clear(&block)) {
        CHECK_OK(part_rows_next(part_cut_rows(source->part), stamp, &cursor, 4096, &block, &rows,
                                &last));
        if (rows) trip_put_block(&w, rows, buf_str(&block));
    }
    CHECK(backup_writer_end(&w) && backup_writer_close(&w));
    part_cut_end(source->part);
    buf_done(&cursor);
    buf_done(&block);
}

/* False: trip.client.sink.problem says why. */
static inline bool round_trip_restore(const struct one *source, struct one *target,
                                      const struct backup_format *format)
{
    trip.format = format;
    trip.target = target;
    trip.counts = (struct restore_counts){0};
    trip.entries = trip.batches = 0;
    trip.entry_bytes_max = 0;
    target->part->host.answer = trip_take_reply;
    bool ok = restore_client_open(&trip.client, &(struct http_place){0}, STR("test")) &&
              restore_client_load(&trip.client, source->f.dir, STR("group-2.rows"), NULL,
                                  &trip.counts);
    restore_client_close(&trip.client);
    target->part->host.answer = take_answer;
    buf_done(&trip_reply);
    return ok;
}
