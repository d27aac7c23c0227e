/* See together.h. */
#include "frontend/redis/together.h"

#include "base/mem.h"
#include "frontend/redis/extension.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/outcome.h"
#include "replica/machine/parcel.h"
#include "frontend/redis/commands/topic.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/cut.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/door_state.h"
#include "frontend/redis/place.h"
#include "frontend/redis/rights.h"
#include "frontend/redis/sample_commands.h"
#include "frontend/redis/txn/redis_txn.h"
#include "frontend/redis/script_pubsub.h"
#include "model/kv/redis/context.h"
#include "server/txn/strategy.h"

struct together {
    struct slot *slot;
    struct txn *txn;
    struct share *share; /* whose room it takes */
    bool awaits_lock;    /* the share no longer counts it as a write */
    bool is_exec;        /* replies become an array */
    bool is_new;         /* MSETNX */
    bool has_records;
    bool has_begun;
    u32 commands;
    struct buf joins; /* of each: join:u8 | parts:u32 */
};

static void note_join(struct together *g, enum cut_join join, u32 parts)
{
    buf_append_u8(&g->joins, (u8)join);
    buf_append_u32(&g->joins, parts);
    g->commands++;
}

static void add_command(struct together *g, u32 keyspace, str command)
{
    if (UNLIKELY(redis_door_is_sampled(g->slot->client->door)) && !g->txn->spec.is_trial)
        redis_sample_transaction(g->slot, keyspace, command);
    txn_add_command(g->txn, keyspace, command);
}

static void add_cut(struct together *g, u32 keyspace, const struct cut *cut,
                    const struct entry_command *c)
{
    struct buf part = {0};

    for (u32 i = 1; i < c->argc; i += cut->step) {
        const str argv[3] = {str_of(cut->part), c->argv[i],
                             cut->step == 2 ? c->argv[i + 1] : (str){0}};
        buf_clear(&part);
        entry_encode_command(c->db, argv, 1 + cut->step, &part);
        add_command(g, keyspace, buf_str(&part));
    }
    buf_done(&part);
    note_join(g, cut->join, (c->argc - 1) / cut->step);
}

/* ---- replies ---- */

static void put_replies(const struct together *g, str replies, struct resp_writer *w)
{
    struct reader joins = reader_of(buf_str(&g->joins)), r = reader_of(replies);

    if (g->is_exec) resp_array(w, g->commands);
    while (reader_left(&joins)) {
        enum cut_join join = (enum cut_join)reader_u8(&joins);
        u32 parts = reader_u32(&joins);
        if (join == CUT_RECORD)
            resp_integer(w, reader_u32(&r));
        else
            cut_join(&r, join, parts, w);
    }
}

/* Messages name the transaction's command that published them, and a command of the client may be several of those. They leave at its
 * place, where the connection is in the keyspace that it was for. */
static str own_messages(const struct together *g, str messages)
{
    struct reader joins = reader_of(buf_str(&g->joins)), r = reader_of(messages);
    u32 command = 0, end = 0; /* of the client's; the first one behind its parts */
    struct parcel_message m;
    struct buf out = {0};

    if (!messages.len) return (str){0};
    while (parcel_next(&r, &m)) {
        while (m.command >= end && reader_left(&joins)) {
            reader_u8(&joins);
            end += reader_u32(&joins);
            command++;
        }
        m.command = command - 1;
        parcel_put(&out, &m);
    }
    str copy = str_from(mem_copy_of(buf_bytes(&out), out.len), out.len);
    buf_done(&out);
    return copy;
}

/* ---- which may ---- */

bool redis_together_never(const struct client *c)
{
    return c->keyspace->merges_writes || c->keyspace->single_key;
}

bool redis_has_level(const struct client *c, u32 level)
{
    const struct core *map = routes_map(c->door->routes);
    return map && core_cluster(map)->version >= level;
}

bool redis_together_may(struct client *c)
{
    return redis_has_level(c, 2) && !redis_client_keeps(c) && !redis_together_never(c);
}

/* What it has seen and written counts as its connection's. */
static void note_marks(struct client *c, const struct txn_result *r)
{
    for (u32 i = 0; i < r->mark_count && !c->gone; i++) {
        const struct txn_mark *m = &r->marks[i];
        redis_order_note_seen(c, m->part, m->hlc);
        struct client_order *order = redis_order_of(c, m->part);
        order->last_index = u64_max(order->last_index, m->index);
    }
}

static void put_reply(const struct together *g, const struct txn_result *r, u8 proto,
                      struct buf *out)
{
    struct resp_writer w = {out, proto};

    switch (r->end) {
    case TXN_DONE:
        if (g->txn->spec.acquires_locks)
            buf_append_str(out, r->watches);
        else if (g->is_new)
            resp_integer(&w, 1);
        else
            put_replies(g, r->replies, &w);
        break;
    case TXN_DENIED:
        if (r->replies.len == 1) /* a topic's status; an error of Redis is longer */
            redis_topic_put_refusal(r->replies.at[0], &w);
        else
            buf_append_str(out, r->replies);
        break;
    case TXN_CHANGED: resp_null_array(&w); break;
    case TXN_NOT_NEW: resp_integer(&w, 0); break;
    case TXN_RECORDED: buf_append_str(out, r->replies); break;
    case TXN_DEADLOCK:
        resp_errorf(&w,
                    "ABORTED by=%.*s deadlock: this transaction is the youngest of the cycle; "
                    "nothing was done",
                    STR_ARG(r->replies));
        break;
    case TXN_AGAIN:
    case TXN_BLOCKED:
        resp_error(&w, "TRYAGAIN other transactions held these keys until the request timed out; "
                       "nothing was done, try again");
        break;
    case TXN_SPREAD:
        if (g->has_records) {
            resp_error(&w, "CROSSSLOT in a transaction with records, each command must name all "
                           "its keys, and these must lie in one partition; nothing was done");
            break;
        }
        resp_error(&w, "CROSSSLOT Q.LOCK and Q.SCAN cannot run in a transaction that also has keys "
                       "in other partitions; nothing was done");
        break;
    case TXN_NO_PLACE: resp_error(&w, redis_absent_text); break;
    case TXN_TOO_BIG:
        resp_error(&w, "TOOBIG limit=client.transaction-bytes the values that this request changes "
                       "in one partition are too large in total; nothing was done");
        break;
    case TXN_FAILED: redis_put_outcome(&r->outcome, out); break;
    }
}

/* A session keeps what the commands have said, but no refusal that a later attempt may not meet. */
static bool put_final_reply(void *context, const struct txn_result *r, struct buf *out)
{
    const struct slot *s = context;
    bool is_final = r->end == TXN_DONE || r->end == TXN_CHANGED || r->end == TXN_NOT_NEW ||
                    (r->end == TXN_DENIED && !kv_reply_is_error(r->replies, KV_SCRIPT_ASKS));

    if (is_final) put_reply(s->together, r, s->client->settings.proto, out);
    return is_final;
}

static u64 latest(const struct txn_result *r)
{
    u64 hlc = 0;

    for (u32 i = 0; i < r->mark_count; i++) hlc = u64_max(hlc, r->marks[i].hlc);
    return hlc;
}

/* The same transaction again, which has not begun. */
static struct txn *copy_of(struct redis_door *d, const struct txn *t)
{
    struct txn *copy = redis_txn_new(d->txns, d->workplaces, &t->spec, false);

    for (struct reader r = reader_of(buf_str(&t->watches)); reader_left(&r);) {
        u32 keyspace = reader_u32(&r);
        txn_add_watch(copy, keyspace, reader_str(&r, reader_u32(&r)));
    }
    for (struct reader r = reader_of(buf_str(&t->commands)); reader_left(&r);) {
        u32 keyspace = reader_u32(&r);
        txn_add_command(copy, keyspace, reader_str(&r, reader_u32(&r)));
    }
    return copy;
}

void redis_together_resume(struct slot *s) { txn_begin(s->together->txn); }

bool redis_together_resume_with(struct slot *s, str answer, size_t bytes_max)
{
    struct txn *t = s->together->txn;
    struct buf commands = {0}, copy = {0};
    bool has_changed = false;

    for (struct reader r = reader_of(buf_str(&t->commands));
         reader_left(&r) && commands.len <= bytes_max;) {
        u32 keyspace = reader_u32(&r);
        str command = reader_str(&r, reader_u32(&r));
        if (keyspace == s->ask.keyspace) {
            struct reader words = reader_of(command);
            buf_clear(&copy);
            has_changed |= redis_script_copy_command(&words, answer, &copy);
            command = buf_str(&copy);
        }
        buf_append_u32(&commands, keyspace);
        buf_append_u32(&commands, (u32)command.len);
        buf_append_str(&commands, command);
    }
    buf_done(&copy);
    buf_done(&t->commands);
    t->commands = commands;
    if (!has_changed || commands.len > bytes_max) return false;
    txn_begin(t);
    return true;
}

static void on_lock_wait(void *context)
{
    struct slot *s = context;
    struct together *g = s->together;

    if (g->awaits_lock) return;
    share_note_wait(s->client->door->bulkhead, g->share, GATEWAY_WRITE, s->request_bytes);
    g->awaits_lock = true;
}

static void give_back_room(const struct together *g)
{
    share_give_back(g->slot->client->door->bulkhead, g->share,
                    g->awaits_lock ? GATEWAY_BLOCK : GATEWAY_WRITE, g->slot->request_bytes);
}

static void on_done(void *context, const struct txn_result *r)
{
    struct slot *s = context;
    struct together *g = s->together;
    struct client *c = s->client;
    struct buf out = {0};

    routes_look(c->door->routes);
    if (r->end == TXN_AGAIN) {
        g->txn = copy_of(c->door, g->txn);
        txn_begin(g->txn);
        return;
    }
    if (r->end == TXN_DENIED && extension_retry_txn(s, r->replies, g->txn)) {
        g->txn = copy_of(c->door, g->txn);
        return;
    }
    if (r->end == TXN_DENIED && kv_reply_is_error(r->replies, KV_SCRIPT_ASKS)) {
        g->txn = copy_of(c->door, g->txn);
        redis_script_answer_txn(s, r->replies);
        return;
    }
    put_reply(g, r, c->settings.proto, &out);
    note_marks(c, r);
    if (!g->txn->spec.is_trial) s->messages = own_messages(g, r->messages);
    give_back_room(g);
    s->together = NULL;
    buf_done(&g->joins);
    mem_free(g);
    struct gateway_reply reply = {.bytes = buf_str(&out),
                                  .failed = r->end != TXN_DONE && r->end != TXN_RECORDED,
                                  .hlc = latest(r),
                                  .outcome = r->outcome};
    if (r->end == TXN_BLOCKED) reply.outcome.kind = OUTCOME_OVERLOADED;
    if (!extension_holds_reply(s, &reply)) {
        if (s->finish)
            s->finish(s, &reply);
        else
            redis_slot_answer(s, reply.bytes);
    }
    buf_done(&out);
}

void redis_together_begin(struct slot *s)
{
    struct together *g = s->together;

    if (g->has_begun) return;
    g->has_begun = true;
    txn_begin(g->txn);
}

void redis_together_leave(struct slot *s)
{
    struct together *g = s->together;

    give_back_room(g);
    txn_leave(g->txn);
    buf_done(&g->joins);
    mem_free(g);
    s->together = NULL;
}

/* `spec` has what depends on the request; the connection gives the rest. */
static struct together *together_new(struct slot *s, struct txn_spec spec, bool is_apart)
{
    struct client *c = s->client;
    struct redis_door *d = c->door;
    struct together *g = s->together = mem_zalloc(sizeof *g);

    spec.entry_flags = redis_client_entry_flags(c);
    spec.all_right |= c->is_internal &&
                      !spec.only_reads; /* a consumer's cursor moves with all its effects */
    spec.by_quorum = s->req.level.kind == LEVEL_QUORUM;
    spec.deadline = d->self->now + redis_client_patience(c);
    if (traces_are_on(d->traces)) redis_trace_begin(s);
    spec.trace = s->req.trace;
    spec.context = s;
    spec.done = on_done;
    spec.on_lock_wait = on_lock_wait;
    spec.call.keyspace = c->keyspace->id;
    spec.call.put_reply = put_final_reply;
    g->slot = s;
    g->txn = redis_txn_new(d->txns, d->workplaces, &spec, is_apart);
    g->is_new = spec.all_new;
    g->has_records = spec.awaits_commit;
    g->share = admission_charge(&c->admission, GATEWAY_WRITE, s->request_bytes);
    s->is_write = !spec.only_reads;
    redis_slot_hold(s);
    return g;
}

static void begin_if_first(struct slot *s)
{
    if (list_first(&s->client->queue.slots) == &s->link) redis_together_begin(s);
}

static void add_whole(struct together *g, u32 keyspace, str command)
{
    add_command(g, keyspace, command);
    note_join(g, CUT_ONE, 1);
}

static void add_alone(struct together *g, const struct redis_command *cmd,
                      const struct entry_command *args)
{
    struct client *c = g->slot->client;
    struct buf whole = {0};

    entry_encode_command(args->db, args->argv, args->argc, &whole);
    redis_rights_add(c, cmd, &whole, 0);
    add_whole(g, c->keyspace->id, buf_str(&whole));
    buf_done(&whole);
}

void redis_together_move(struct slot *s, const struct redis_command *cmd,
                         const struct entry_command *args)
{
    add_alone(together_new(s, (struct txn_spec){0}, false), cmd, args);
    begin_if_first(s);
}

/* The reply of a session's call stays with the first key, as it does within one partition. */
static struct txn_call call_of(const struct entry *header, const struct redis_command *cmd,
                               const struct entry_command *args)
{
    struct key_walk k = command_keys(cmd, args->argv, args->argc);
    u32 at;

    return (struct txn_call){.session = header->session,
                             .seq = header->seq,
                             .acked = header->acked,
                             .after = header->after,
                             .key = command_next_key(&k, &at) ? args->argv[at] : STR("")};
}

bool redis_together_flush(const struct call *call, const struct entry *header)
{
    struct client *c = call->client;
    const struct redis_command *cmd = call->command;
    struct entry_command args = {
        .db = c->settings.db, .argc = call->argc, .argv = (str *)call->argv};

    if (cmd->run != cmd_flushdb && cmd->run != cmd_flushall && cmd->run != cmd_q_consumer_spare)
        return false;
    if (!redis_has_level(c, 3) || redis_together_never(c) || c->asked_explains || header->seq)
        return false;
    struct slot *s = redis_slot_push(c, call->request_bytes);
    s->call.command = cmd;
    add_alone(together_new(s, (struct txn_spec){.is_whole = true, .all_right = true}, false), cmd,
              &args);
    begin_if_first(s);
    return true;
}

bool redis_together_submit(const struct call *call, const struct entry *header)
{
    struct client *c = call->client;
    const struct redis_command *cmd = call->command;
    const struct cut *cut = cut_of(cmd, call->argc);

    /* A transaction tells no cost. */
    if (!redis_together_may(c) || c->asked_explains || (header->seq && !redis_has_level(c, 4)))
        return false;
    if (cut && cut->all_new && c->keyspace->has_origin) cut = NULL; /* it has to load its keys */
    bool may_fail_in_part = cut && cmd->flags & CMD_WRITE && c->keyspace->has_origin;
    struct entry_command args = {
        .db = c->settings.db, .argc = call->argc, .argv = (str *)call->argv};
    struct slot *s = redis_slot_push(c, call->request_bytes);
    struct together *g = together_new(s,
                                      (struct txn_spec){.all_new = cut && cut->all_new,
                                                        .all_right = may_fail_in_part,
                                                        .only_reads = !(cmd->flags & CMD_WRITE),
                                                        .past = c->asked.past,
                                                        .call = call_of(header, cmd, &args)},
                                      false);
    s->call.command = cmd;
    if (cut)
        add_cut(g, c->keyspace->id, cut, &args);
    else
        add_alone(g, cmd, &args);
    begin_if_first(s);
    return true;
}

static void add_watches(struct together *g, u32 keyspace, struct reader *watches, u32 count)
{
    for (; count; count--) {
        const u8 *from = watches->at;
        reader_str(watches, 1 + 1 + 8);
        reader_str(watches, reader_u32(watches));
        txn_add_watch(g->txn, keyspace, str_from(from, (size_t)(watches->at - from)));
    }
}

/* Q.TXN SAW checks the whole reply of the command before it. */
static bool is_checked(struct reader rest)
{
    struct entry_command next;

    if (!reader_left(&rest) || entry_decode_command(&rest, &next)) return false;
    bool checks = command_of(&kv_commands, next.argv, next.argc)->run == cmd_q_txn_saw;
    entry_command_done(&next);
    return checks;
}

static void add_queued(struct together *g, u32 keyspace, struct reader *commands)
{
    struct entry_command c;
    const u8 *from = commands->at;

    err bad = entry_decode_command(commands, &c);
    assert(!bad); /* we wrote it */
    const struct cut *cut = cut_of(command_of(&kv_commands, c.argv, c.argc), c.argc);
    if (cut && !cut->all_new && c.argc > 1 + cut->step && !is_checked(*commands))
        add_cut(g, keyspace, cut, &c);
    else
        add_whole(g, keyspace, str_from(from, (size_t)(commands->at - from)));
    entry_command_done(&c);
}

static void add_record(struct together *g, struct reader *records)
{
    u32 topic = reader_u32(records);

    txn_add_command(g->txn, topic, reader_str(records, reader_u32(records)));
    note_join(g, CUT_RECORD, 1);
}

static void run_entry(struct slot *s, const struct entry *e, struct txn_spec spec, bool is_apart)
{
    struct together *g = together_new(s, spec, is_apart);
    struct reader r = reader_of(e->body);
    u32 keyspace = s->ask.keyspace;

    g->is_exec = e->op == ENTRY_EXEC;
    if (g->is_exec) add_watches(g, keyspace, &r, reader_u32(&r));
    for (u32 count = g->is_exec ? reader_u32(&r) : 1; count; count--) add_queued(g, keyspace, &r);
    begin_if_first(s);
}

void redis_together_retry(struct slot *s, const struct entry *e, bool is_apart)
{
    u64 past = e->flags & ENTRY_PAST ? e->hlc : 0;

    run_entry(s, e, (struct txn_spec){.only_reads = !s->is_write, .past = past}, is_apart);
}

void redis_together_trial(struct slot *s, const struct entry *e, struct lock_owner *owner)
{
    run_entry(s, e, (struct txn_spec){.is_trial = true, .lock_owner = owner}, false);
}

void redis_together_lock(struct slot *s, struct lock_owner *owner, const str *keys, u32 count)
{
    struct txn_spec spec = {
        .only_reads = true, .tells_watches = true, .acquires_locks = true, .lock_owner = owner};
    struct together *g = together_new(s, spec, false);
    struct buf command = {0};

    for (u32 i = 0; i < count; i++) {
        const str exists[] = {STR("exists"), keys[i]};
        buf_clear(&command);
        entry_encode_command(s->client->settings.db, exists, ARRAY_LEN(exists), &command);
        txn_add_command(g->txn, s->client->keyspace->id, buf_str(&command));
    }
    buf_done(&command);
    begin_if_first(s);
}

static struct txn_call call_of_exec(const struct transaction *t)
{
    struct reader r = reader_of(buf_str(&t->commands));
    struct txn_call call = {0};
    struct entry_command c;

    while (t->once.seq && t->writes && !call.key.len && reader_left(&r) &&
           !entry_decode_command(&r, &c)) {
        call = call_of(&t->once, command_of(&kv_commands, c.argv, c.argc), &c);
        entry_command_done(&c);
    }
    return call;
}

void redis_together_exec(struct slot *s, const struct transaction *t, str records)
{
    struct together *g = together_new(s,
                                      (struct txn_spec){.only_reads = !t->writes && !t->watch_count,
                                                        .awaits_commit = records.len > 0,
                                                        .lock_owner = t->lock_owner,
                                                        .call = call_of_exec(t)},
                                      false);
    struct reader watches = reader_of(buf_str(&t->watches)),
                  commands = reader_of(buf_str(&t->commands));
    struct reader keyspaces = reader_of(buf_str(&t->keyspaces)); /* none: the connection's */
    struct reader made = reader_of(records);
    u32 keyspace = s->client->keyspace->id;

    g->is_exec = true;
    add_watches(g, keyspace, &watches, t->watch_count);
    for (size_t i = 0; i < t->steps.len; i++) {
        u8 step = buf_bytes(&t->steps)[i];
        if (step == STEP_DATA)
            add_queued(g, t->home ? reader_u32(&keyspaces) : keyspace, &commands);
        if (step == STEP_RECORD) add_record(g, &made);
    }
    begin_if_first(s);
}
