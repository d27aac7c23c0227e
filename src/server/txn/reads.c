/* Only reads: nothing is locked or logged. Everywhere the versions of all keys, then everywhere the values, if the versions are still
 * those: then all of it was so at the moment between the two rounds. */
#include "server/txn/txn_internal.h"

static void read_votes(struct txn *t);

static void put_versions(struct member *m, str versions)
{
    struct reader r = reader_of(versions), keys = reader_of(buf_str(&m->keys));

    if (MUTANT(fractured_read)) return;
    for (u32 i = 0; i < m->key_count; i++) {
        str key = reader_str(&keys, reader_u32(&keys));
        buf_append_u8(&m->watches, m->db);
        buf_append_str(&m->watches, reader_str(&r, 1 + 8));
        buf_append_u32(&m->watches, (u32)key.len);
        buf_append_str(&m->watches, key);
        m->watch_count++;
    }
    if (r.bad || reader_left(&r)) m->vote = 0;
}

/* The values are copied twice more on their way to the client. */
static bool may_keep(struct txn *t, size_t bytes)
{
    work_memory_count(t->txns->calls.work, &t->memory, t->memory.bytes + 3 * bytes);
    return !work_memory_refuses(t->txns->calls.work, &t->memory);
}

static void on_read(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct member *m = CONTAINER_OF(req, struct member, req);
    struct txn *t = m->txn;
    str bytes = reply->bytes;

    txn_note_answer(m, reply);
    lock_owner_end_wait(t, !reply->failed);
    bool good = !reply->failed && !reply->outcome.kind && bytes.len;
    if (good && t->asked_all && !may_keep(t, bytes.len)) {
        struct outcome full = {.kind = OUTCOME_OVERLOADED, .name = STR("memory.node")};
        txn_end(t, &(struct txn_result){.end = TXN_FAILED, .outcome = full});
        return;
    }
    if (!good)
        m->vote = 0;
    else if (t->asked_all)
        m->vote = m->model->vote_of(bytes);
    else
        m->vote = TXN_YES;
    if (good && t->asked_all) buf_append_str(&m->replies, bytes);
    if (good && !t->asked_all) put_versions(m, bytes);
    if (--t->unanswered) return;
    if (t->spec.acquires_locks && m->vote == TXN_YES)
        txn_acquire_locks(t);
    else
        read_votes(t);
}

static struct level level_of(const struct txn_spec *spec)
{
    if (spec->past) return (struct level){LEVEL_LOCAL, 0};
    return (struct level){spec->by_quorum ? LEVEL_QUORUM : LEVEL_LEASE, 0};
}

static void ask_read(struct member *m, enum gateway_kind kind, struct rcbuf *entry)
{
    m->req = (struct gateway_request){.kind = kind,
                                      .entry = entry,
                                      .level = level_of(&m->txn->spec),
                                      .deadline = m->txn->spec.deadline,
                                      .replicas = lock_owner_number(m->txn->spec.lock_owner),
                                      .done = on_read,
                                      .progress = txn_on_progress,
                                      .trace = m->txn->spec.trace,
                                      .moved = txn_is_moved};
    m->is_under_way = true;
    m->txn->unanswered++;
    gateway_submit(m->gateway, &m->req);
}

static void ask_versions(struct member *m)
{
    struct buf body = {0};

    buf_append_u8(&body, m->db);
    buf_append_u32(&body, m->key_count);
    buf_append_str(&body, buf_str(&m->keys));
    if (m->txn->spec.acquires_locks) lock_owner_begin_wait(m, &body);
    ask_read(m, GATEWAY_VERSIONS,
             txn_entry(ENTRY_COMMAND, m->txn->spec.entry_flags, buf_str(&body)));
    buf_done(&body);
}

static void ask_values(struct txn *t)
{
    struct buf exec = {0};
    u64 past = t->spec.past;

    t->asked_all = true;
    for (u32 i = 0; i < t->member_count; i++) {
        buf_clear(&exec);
        txn_put_exec(&t->members[i], &exec);
        struct entry e = {.op = ENTRY_EXEC,
                          .flags = t->spec.entry_flags | (past ? ENTRY_PAST : 0),
                          .hlc = past,
                          .body = buf_str(&exec)};
        ask_read(&t->members[i], GATEWAY_READ, entry_make(&e));
    }
    buf_done(&exec);
}

/* All have answered this round. */
static void read_votes(struct txn *t)
{
    bool all = true, changed = false;

    for (u32 i = 0; i < t->member_count; i++) {
        all &= t->members[i].vote == TXN_YES;
        changed |= t->members[i].vote == TXN_WATCHED;
    }
    if (all && !t->asked_all && !txn_has_all(t))
        txn_sleep_and_try_again(t);
    else if (all && !t->asked_all)
        ask_values(t);
    else if (all)
        txn_end_done(t);
    else if (changed && (!t->command_count || t->spec.tells_watches))
        txn_end(t, &(struct txn_result){.end = TXN_CHANGED});
    else if (changed)
        txn_try_again(t, 0);
    else
        txn_give_up(t);
}

void txn_read_all(struct txn *t)
{
    for (u32 i = 0; i < t->member_count; i++) ask_versions(&t->members[i]);
}

/* One partition at a time, so that the owner waits for a single holder. */
void txn_acquire_locks(struct txn *t)
{
    u32 next = 0;

    while (next < t->member_count && t->members[next].vote) next++;
    if (next == t->member_count)
        txn_end(t, &(struct txn_result){.end = TXN_DONE});
    else if (txn_has_all(t))
        ask_versions(&t->members[next]);
    else
        txn_sleep_and_try_again(t);
}

/* All partitions have one order of stamps, and what was does not change any more: any replica may answer, and one round is enough. */
void txn_read_past(struct txn *t) { ask_values(t); }

/* All held at the moment when the last of them began to be watched. */
void txn_check_watches(struct txn *t) { ask_values(t); }
