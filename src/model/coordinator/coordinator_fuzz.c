/* The input is a run of steps, each action:u8 | len:u8 | bytes. The machine takes the bytes as an entry
 * or a read, or as changes to a well-formed request. Its replies must decode, a read must change
 * nothing, and a failover must give the same state. The whole input also goes to every decoder, and is
 * a regular expression followed by a name. */
#include "model/coordinator/backup.h"
#include "model/coordinator/regex.h"
#include "model/coordinator/testing/transactions.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static void decode_restore(str input)
{
    struct restore_entry entry = {0};
    struct coordinator_request request;
    struct buf reason = {0};

    if (coordinator_backup_format.model->decode(0, input, &(struct restore_policy){0}, &entry,
                                                &reason))
        assert(coordinator_request_decode(buf_str(&entry.body), &request) == OK);
    buf_done(&entry.body);
    buf_done(&reason);
}

static void decode_all(struct fixture *f, str input)
{
    struct coordinator_request request;
    struct coordinator_reply reply;
    struct coordinator_listed listed;
    struct coordinator_member member;
    struct reader members = reader_of(input);
    struct reader transactions = members, staged = members;
    const char *problem;

    decode_restore(input);
    while (transaction_next(&transactions, &(struct transaction){0})) continue;
    while (staged_offsets_next(&staged, &(struct staged_offsets){0})) continue;
    if (!coordinator_request_decode(input, &request))
        assert(str_equal(fixture_encode(f, request), input));
    if (!coordinator_reply_decode(input, &reply))
        while (coordinator_listed_next(&reply.body, &listed)) continue;
    while (coordinator_member_next(&members, &member)) continue;
    struct topic_regex *re = topic_regex_new(str_next_word(&input), &problem);
    if (re) topic_regex_matches(re, str_from(input.at, size_min(input.len, 249)));
    topic_regex_free(re);
}

/* False: the entry is one that stops a replica. */
static bool run_bytes(struct fixture *f, str body)
{
    u64 digest = fixture_digest(f);
    u8 kind = body.at && body.len > 1 ? body.at[1] : 0;

    /* The invariants assume that a restored transaction comes from a backup. */
    f->checks.is_off |= kind == COORDINATOR_RESTORE_TRANSACTION;
    u8 status = fixture_read_bytes(f, body);
    assert(fixture_digest(f) == digest);
    if (kind == COORDINATOR_SHARE_HEARTBEAT && status == COORDINATOR_UNKNOWN_MEMBER)
        return true; /* a frontend proposes no such join */
    if (fixture_apply(f, ENTRY_COMMAND, body)) return false;
    fixture_decode_reply(f);
    return true;
}

/* The latest request again, with some of its bytes replaced. */
static bool run_changed(struct fixture *f, struct reader changes)
{
    for (const u8 *at; f->body.len && (at = reader_take(&changes, 2));)
        buf_bytes(&f->body)[at[0] % f->body.len] = at[1];
    return run_bytes(f, buf_str(&f->body));
}

static bool run_step(struct fixture *f, struct client *c, u8 action, str bytes)
{
    u64 digest;

    switch (action) {
    case 0: return !fixture_apply(f, ENTRY_TICK, bytes);
    case 1: return run_bytes(f, bytes);
    case 2: return run_changed(f, reader_of(bytes));
    case 3:
        digest = fixture_digest(f);
        fixture_fail_over(f);
        assert(fixture_digest(f) == digest);
        break;
    case 4: fixture_pass(f, 1000 * bytes.len * bytes.len); break;
    case 5:
        join_with(f, c, bytes.len % 2 ? "range" : "sticky range",
                  (struct coordinator_join){.delay_ms = bytes.len & 2, .needs_id = bytes.len & 4});
        break;
    case 6: join_result(f, c); break;
    case 7: sync_group(f, c); break;
    case 8: leave(f, c); break;
    case 9: commit(f, c, 1); break;
    case 10: *c = (struct client){c->instance, .regex = c->regex}; break;
    case 11: c->epoch = -(i32)(bytes.len % 3); break;
    case 12: c->owned = c->assigned; break;
    default: consumer_heartbeat(f, c); break;
    }
    return true;
}

static void run_producer(struct fixture *f, struct producer *p, u8 action, size_t choice)
{
    struct transaction t = described(f);

    switch (action) {
    case 0: *p = NEW_PRODUCER(choice % 2); break;
    case 1: init_producer(f, p); break;
    case 2: enlist_group(f, p); break;
    case 3: stage(f, p, (i64)choice); break;
    case 4: end_transaction(f, p, choice % 2); break;
    case 5: end_staged(f, p, choice % 2); break;
    case 6: complete(f, p->serial); break;
    case 7: list_transactions(f, choice % 2 ? TRANSACTION_ONLY_UNFINISHED : 0); break;
    case 8:
        if (choice % 2) t.writer.epoch = t.producer.epoch = TRANSACTION_EPOCH_END - 1;
        if (t.id.len) restore_transaction(f, t);
        break;
    case 9: unstable(f); break;
    default: enlist(f, p, (u32)choice % 4); break;
    }
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct client clients[4] = {{.instance = "x"}, {.instance = "x"}, {.regex = ".*"}};
    struct producer producers[2] = {NEW_PRODUCER(false), NEW_PRODUCER(true)};
    struct fixture *f = fixture_new();
    f->apply_ver = size % 2 ? ENTRY_APPLY_VER_3 : ENTRY_APPLY_VER_2;
    struct reader r = reader_of(str_from(data, size));

    for (u32 steps = 0; steps < 60; steps++) {
        u8 action = reader_u8(&r);
        str bytes = reader_str(&r, reader_u8(&r));
        if (r.bad) break;
        if (action >= 128)
            run_producer(f, &producers[action / 16 % 2], action % 16, bytes.len);
        else if (!run_step(f, &clients[action / 16 % 4], action % 16, bytes))
            break;
    }
    decode_all(f, str_from(data, size));
    fixture_free(f);
    return 0;
}
