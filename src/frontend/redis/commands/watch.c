/* WATCH, UNWATCH. WATCH asks the leader for the versions of its keys; EXEC carries them along, and
 * the entry itself is void if one has changed, so no state is kept between the two anywhere but in
 * this connection. */
#include "base/bytes.h"
#include "base/mem.h"
#include "model/kv/redis/refusals.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/commands/watch.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/place.h"
#include "frontend/redis/together.h"

enum { COMPARED_MAX = 256 }; /* beyond so many watches, a key may be kept twice */

/* The first sight of a key is what counts: watching it again changes nothing. */
static bool is_watched(const struct transaction *t, u8 db, str key)
{
    struct reader r = reader_of(buf_str(&t->watches));

    if (t->watch_count > COMPARED_MAX) return false;
    for (u32 i = 0; i < t->watch_count; i++) {
        u8 watched_db = reader_u8(&r);
        reader_u8(&r);
        reader_u64(&r);
        str watched = reader_str(&r, reader_u32(&r));
        if (watched_db == db && str_equal(watched, key)) return true;
    }
    return false;
}

static void add_watch(struct transaction *t, u8 db, bool exists, u64 ver, str key)
{
    if (is_watched(t, db, key)) return;
    buf_append_u8(&t->watches, db);
    buf_append_u8(&t->watches, exists);
    buf_append_u64(&t->watches, ver);
    buf_append_u32(&t->watches, (u32)key.len);
    buf_append_str(&t->watches, key);
    t->watch_count++;
}

static void finish_watch(struct slot *s, const struct gateway_reply *reply);

/* Those of one partition are asked for together, and the others behind them: s->bytes has both, as len:u32 command command. */
static bool ask(struct slot *s, u8 db, const str *keys, u32 count)
{
    struct client *c = s->client;
    struct routes *r = c->door->routes;
    struct entry header = {.op = ENTRY_COMMAND, .flags = redis_client_entry_flags(c)};
    str *now = mem_zalloc_array(2 * (size_t)count, sizeof *now), *later = now + count;
    u32 now_count = 0, later_count = 0;
    u64 part = 0, other;
    struct buf mine = {0}, rest = {0};

    struct partition *h = routes_count(r, c->keyspace) ? routes_find(r, c->keyspace, keys[0], &part) : NULL;
    for (u32 i = 0; h && i < count; i++) {
        (void)routes_find(r, c->keyspace, keys[i], &other);
        if (other == part)
            now[now_count++] = keys[i];
        else
            later[later_count++] = keys[i];
    }
    if (h) {
        entry_encode_command(db, now, now_count, &mine);
        if (later_count) entry_encode_command(db, later, later_count, &rest);
        struct rcbuf *entry = redis_command_entry(c->door, false, &header, db, now, now_count);
        buf_clear(&s->bytes);
        buf_append_u32(&s->bytes, (u32)mine.len);
        buf_append_str(&s->bytes, buf_str(&mine));
        buf_append_str(&s->bytes, buf_str(&rest));
        redis_slot_decide(s); /* EXEC must know what was seen */
        redis_slot_ask(s, h, GATEWAY_VERSIONS, entry);
    }
    buf_done(&mine);
    buf_done(&rest);
    mem_free(now);
    return h;
}

bool redis_watch_take(struct client *c, str command, str versions)
{
    struct reader r = reader_of(command), seen = reader_of(versions);
    struct entry_command keys;

    err e = entry_decode_command(&r, &keys);
    assert(e == OK); /* we wrote it */
    bool good = versions.len == (size_t)keys.argc * 9;
    struct transaction *t = good ? redis_transaction_of(c) : NULL;
    for (u32 i = 0; good && i < keys.argc; i++) {
        bool exists = reader_u8(&seen);
        u64 ver = reader_u64(&seen);
        add_watch(t, keys.db, exists, ver, keys.argv[i]);
    }
    if (t) redis_transaction_recount(c->door, t);
    entry_command_done(&keys);
    return good;
}

static void finish_watch(struct slot *s, const struct gateway_reply *reply)
{
    struct buf asked = s->bytes;
    struct entry_command rest = {0};

    if (reply->failed || (reply->bytes.len && reply->bytes.at[0] == '-')) {
        redis_slot_answer(s, reply->bytes);
        return;
    }
    s->bytes = (struct buf){0};
    struct reader r = reader_of(buf_str(&asked));
    bool good = redis_watch_take(s->client, reader_str(&r, reader_u32(&r)), reply->bytes);
    err e = reader_left(&r) ? entry_decode_command(&r, &rest) : OK;
    assert(e == OK); /* we wrote it */
    if (!good)
        redis_slot_answer(s, STR("-NOQUORUM the answer to WATCH can not be read; nothing is watched\r\n"));
    else if (!rest.argc)
        redis_slot_answer(s, STR("+OK\r\n"));
    else if (!ask(s, rest.db, rest.argv, rest.argc))
        redis_slot_tell(s, (struct outcome){.kind = OUTCOME_MOVED});
    entry_command_done(&rest);
    buf_done(&asked);
}

void door_watch(struct call *call)
{
    struct client *c = call->client;

    if (redis_transaction_is_open(c)) {
        resp_error(&call->w, "ERR WATCH inside MULTI is not allowed");
        return;
    }
    if (c->keyspace->self_governed) {
        resp_error(&call->w, REFUSAL_NO_TRANSACTIONS);
        return;
    }
    if (!redis_transaction_has_room(c, call->request_bytes, &call->w)) return;
    struct place p = redis_place(c, call->command, call->argv, call->argc);
    bool apart = p.verdict == PLACE_APART && (redis_together_may(c) || redis_together_never(c));
    if (p.verdict != PLACE_HERE && !apart) {
        redis_place_refuse(c, &p, &call->w);
        return;
    }
    call->later = true;
    struct slot *s = redis_slot_push(c, call->request_bytes);
    s->finish = finish_watch;
    if (!ask(s, c->settings.db, call->argv + 1, call->argc - 1)) redis_slot_tell(s, (struct outcome){.kind = OUTCOME_MOVED});
}

void door_unwatch(struct call *call)
{
    if (call->client->tx && !call->client->tx->open) redis_transaction_drop(call->client);
    resp_simple(&call->w, "OK");
}
