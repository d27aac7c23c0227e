/* The witness on a scripted log, in which a gateway repeats a request and its reply is lost. */
#include "verify/sim/witness.h"

#include "base/hash.h"
#include "base/testing/test.h"
#include "replica/machine/entry.h"
#include "replica/machine/outcome.h"
#include "verify/sim/host.h"
#include "verify/sim/run.h"

#include <string.h>

struct script {
    struct logged entries[3];
    u32 count;
    struct buf bytes;
};

static void log_command(struct script *s, u64 seq, const str words[3], str reply)
{
    struct buf body = {0};

    entry_encode_command(0, words, 3, &body);
    u64 hlc = hlc_from_us(1000000 + s->count);
    struct rcbuf *entry = entry_make(&(struct entry){.apply_ver = ENTRY_APPLY_VER_2,
                                                     .op = ENTRY_COMMAND,
                                                     .hlc = hlc,
                                                     .first_hlc = hlc,
                                                     .session = {{1}},
                                                     .seq = seq,
                                                     .body = buf_str(&body)});
    s->entries[s->count++] = (struct logged){.term = 1,
                                             .reply_hash = hash64(reply.at, reply.len),
                                             .at = s->bytes.len,
                                             .bytes = entry->len};
    buf_append_str(&s->bytes, rcbuf_str(entry));
    rcbuf_unref(entry);
    buf_done(&body);
}

/* The log has no digest, so the witness always objects to its end. Only the replies count here. */
static bool accepts_lost_reply_after(const str words[3])
{
    const str set[] = {STR("SET"), STR("k"), STR("v")};
    struct sim_options options;
    struct host host = {.config = {.value_bytes_max = MIB, .entry_steps = 1000000}};
    struct world *w = mem_zalloc(sizeof *w);
    struct script s = {0};
    struct buf lost = {0};

    sim_options_defaults(&options);
    w->options = &options;
    w->hosts[0] = &host;
    outcome_encode(&(struct outcome){.kind = OUTCOME_REPLY_LOST}, &lost);
    log_command(&s, 1, set, STR("+OK\r\n"));
    log_command(&s, 2, words, STR("+OK\r\n"));
    log_command(&s, 1, set, buf_str(&lost));
    witness_run(w, &(struct witness_log){.part = 2,
                                         .machine = REPLICA_REDIS,
                                         .entries = s.entries,
                                         .count = s.count,
                                         .bytes = &s.bytes});
    CHECK_EQ(w->violation_count, 1);
    bool accepts = strstr(w->violations[0], "ends in another state") != NULL;
    if (!accepts && !strstr(w->violations[0], "answers index 3")) fail_msg("%s", w->violations[0]);
    mem_free(w->violations[0]);
    mem_free(w);
    buf_done(&s.bytes);
    buf_done(&lost);
    return accepts;
}

TEST(witness, expects_a_lost_reply_only_after_a_purge)
{
    CHECK(accepts_lost_reply_after((str[]){STR("Q.SUBJECT"), STR("PURGE"), STR("1")}));
    CHECK(!accepts_lost_reply_after((str[]){STR("SET"), STR("other"), STR("v")}));
}

TEST_MAIN(RUN(witness, expects_a_lost_reply_only_after_a_purge))
