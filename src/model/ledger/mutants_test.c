/* Every mutant of this folder makes one of these claims false; without one, all of them hold. Four members, and what one can show another. */
#include "algorithms/merkle/row.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "base/testing/test.h"
#include "model/ledger/frames.h"
#include "model/ledger/testing/contracts_fixture.h"

struct members {
    struct ledger_keys keys[4];
    struct ledger_config config;
    struct ledger_frames *all[4];
};

static const struct digest ledger = {{1}}, batch = {{6}};

static void init(struct members *m)
{
    *m = (struct members){.config = {.f = 1, .count = 4}};
    for (u32 i = 0; i < 4; i++) {
        u8 chance[64];
        struct buf file = {0};
        memset(chance, (int)i + 1, sizeof chance);
        ledger_keys_make(chance, &file);
        CHECK_OK(ledger_keys_decode(buf_str(&file), &m->keys[i]));
        buf_done(&file);
        m->config.members[i] = (struct ledger_member){.node = i + 1,
                                                      .sign_key = m->keys[i].sign_key,
                                                      .exchange_key = m->keys[i].exchange_key};
    }
    for (u32 i = 0; i < 4; i++) {
        m->all[i] = mem_zalloc(sizeof *m->all[i]);
        CHECK(proven_init(m->all[i], &m->keys[i], &m->config, &ledger, &(struct pbft_mark){0}));
    }
}

static void done(struct members *m)
{
    for (u32 i = 0; i < 4; i++) {
        proven_done(m->all[i]);
        mem_free(m->all[i]);
    }
}

static err send(struct members *m, u8 from, u8 to, struct pbft_message said)
{
    struct pbft_message got;
    struct buf frame = {0};

    said.from = from;
    proven_seal(m->all[from], &said, &frame);
    err e = proven_open(m->all[to], buf_str(&frame), &got);
    buf_done(&frame);
    return e;
}

static void prepare(struct members *m, u8 from, u64 index)
{
    CHECK_OK(send(m, from, 0,
                  (struct pbft_message){.kind = PBFT_PREPARE, .index = index, .hash = batch}));
}

/* Member 0 has prepared batch 7, and tells member 3 in a VIEW_CHANGE. */
static bool is_believed(struct members *m)
{
    const struct pbft_record record = {.kind = PBFT_PREPARED, .index = 7, .hash = batch};
    const struct pbft_claim claim = {.index = 7, .hash = batch};
    const struct pbft_view_change change = {.view = 1, .count = 1, .claims = &claim};
    struct buf certificate = {0};

    proven_prove_record(m->all[0], &record, &certificate);
    buf_done(&certificate);
    err e = send(m, 0, 3,
                 (struct pbft_message){.kind = PBFT_VIEW_CHANGE, .changes = &change, .count = 1});
    return !e && m->all[3]->opened[0].count == 1;
}

static bool far_votes_spoil_nothing(struct members *m)
{
    prepare(m, 1, 7);
    prepare(m, 2, 7);
    (void)send(m, 3, 0,
               (struct pbft_message){
                   .kind = PBFT_PREPARE, .index = 7 + 9 * PBFT_WINDOW_MAX, .hash = batch});
    return is_believed(m);
}

static bool one_vote_proves_nothing(struct members *m)
{
    prepare(m, 1, 7);
    return !is_believed(m);
}

/* A certificate of the first two members. */
static void put_two_names(struct members *m, enum ledger_signed type, str fields, struct buf *out)
{
    struct buf text = {0};

    buf_append_u8(out, 2);
    for (u8 i = 0; i < 2; i++) {
        u8 signature[LEDGER_SIGNATURE_BYTES];
        buf_clear(&text);
        ledger_signed_bytes(type, &ledger, 0, i + 1u, fields, &text);
        ledger_sign(&m->keys[i], buf_str(&text), signature);
        buf_append_u8(out, i);
        buf_append(out, signature, sizeof signature);
    }
    buf_done(&text);
}

static bool is_taken(struct members *m, const struct pbft_view_change *change)
{
    return send(m, 0, 3,
                (struct pbft_message){.kind = PBFT_VIEW_CHANGE, .changes = change, .count = 1}) ==
           OK;
}

static bool two_names_are_too_few(struct members *m)
{
    const struct ledger_statement s = {.index = 5};
    const struct pbft_view_change change = {.view = 1, .stable.index = 5};
    struct buf statement = {0}, proof = {0};

    ledger_statement_encode(&s, &statement);
    buf_append_str(&proof, buf_str(&statement));
    put_two_names(m, LEDGER_CHECKPOINT, buf_str(&statement), &proof);
    proven_take_proof(m->all[0], &(struct pbft_record){.kind = PBFT_STABLE, .index = 5},
                      buf_str(&proof));
    buf_done(&statement);
    buf_done(&proof);
    return !is_taken(m, &change);
}

/* Member 0 was the primary of view 0: what it proposed is proven by 2f of the others. */
static bool a_primary_proves_nothing(struct members *m)
{
    const struct pbft_record record = {.kind = PBFT_PREPARED, .index = 7, .hash = batch};
    const struct pbft_claim claim = {.index = 7, .hash = batch};
    const struct pbft_view_change change = {.view = 1, .count = 1, .claims = &claim};
    struct buf vote = {0}, proof = {0};

    buf_append_u64(&vote, 0);
    buf_append_u64(&vote, 7);
    buf_append_u8(&vote, 0);
    buf_append_str(&vote, digest_str(&batch));
    put_two_names(m, LEDGER_PREPARE, buf_str(&vote), &proof);
    proven_take_proof(m->all[0], &record, buf_str(&proof));
    buf_done(&vote);
    buf_done(&proof);
    return !is_taken(m, &change);
}

static void restart_member(struct members *m, u8 place)
{
    proven_done(m->all[place]);
    CHECK(proven_init(m->all[place], &m->keys[place], &m->config, &ledger, &(struct pbft_mark){0}));
}

/* Member 1 restarts after its vote for batch 7, and prepares the batch when member 2 votes. With
 * `stored_first`, member 1 stored the certificate without its own signature, as level 2 did. */
static bool proves_after_restart(struct members *m, bool stored_first)
{
    const struct pbft_record voted = {.kind = PBFT_PROPOSED, .index = 7, .hash = batch},
                             prepared = {.kind = PBFT_PREPARED, .index = 7, .hash = batch};
    const struct pbft_claim claim = {.index = 7, .hash = batch};
    const struct pbft_view_change change = {.view = 1, .count = 1, .claims = &claim};
    struct buf certificate = {0};

    restart_member(m, 1);
    if (!stored_first) proven_take_proof(m->all[1], &voted, STR(""));
    CHECK_OK(send(m, 2, 1, (struct pbft_message){.kind = PBFT_PREPARE, .index = 7, .hash = batch}));
    proven_prove_record(m->all[1], &prepared, &certificate);
    if (stored_first) {
        restart_member(m, 1);
        proven_take_proof(m->all[1], &voted, STR(""));
        proven_take_proof(m->all[1], &prepared, buf_str(&certificate));
    }
    buf_done(&certificate);
    err e = send(m, 1, 3,
                 (struct pbft_message){.kind = PBFT_VIEW_CHANGE, .changes = &change, .count = 1});
    return !e && m->all[3]->opened[0].count == 1;
}

static bool logged_vote_is_signed(struct members *m)
{
    return proves_after_restart(m, false) && proves_after_restart(m, true);
}

static bool copy_refuses_forged_value(struct members *m)
{
    struct signed_ledger l;
    struct fixture copy;
    struct buf row = {0};
    struct digest key;
    u8 name[LEDGER_PAST_BYTES];

    (void)m;
    begin(&l);
    (void)run_words(&l.f, "set k honest");
    sign(&l);
    digest_of(STR("\1k"), &key);
    ledger_past_name(&key, 1, name);
    ledger_text_put(&(struct ledger_text){.batch = 1, .is_there = true, .text = STR("forged")},
                    &row);
    keep_row(&l.f, LEDGER_ROW_PAST, str_from(name, sizeof name), buf_str(&row));
    copy_setup(&copy);
    copy_load(&copy, &l);
    bool is_refused = copy_read(&copy, (str[]){STR("get"), STR("k")}, 2).at[0] == '-';
    buf_done(&row);
    teardown(&copy);
    end(&l);
    return is_refused;
}

/* ---- contracts=only: each claim begins with the library BANK ---- */

static bool plain_write_is_refused(struct contracts *c)
{
    return contracts_says(c, "set k 1", "-NOPERM") && contracts_says(c, "exists k", ":0");
}

static bool other_code_is_refused(struct contracts *c)
{
    return str_begins(contracts_load(c, STR(BANK " ")), STR("-NOPERM"));
}

static bool two_approvals_are_too_few(struct contracts *c)
{
    contracts_propose(c, STR("bank"), STR(BANK " "), true);
    (void)contracts_approve(c, 2);
    (void)contracts_approve(c, 2); /* a repeated approval counts once */
    return other_code_is_refused(c);
}

static bool contracts_stay_on(struct contracts *c)
{
    contracts_propose(c, STR(""), STR(""), false);
    (void)contracts_approve(c, 4);
    return plain_write_is_refused(c);
}

static bool retired_library_is_gone(struct contracts *c)
{
    contracts_propose(c, STR(""), STR(""), true);
    CHECK(contracts_approve(c, 3));
    restart(&c->f);
    return contracts_says(c, "fcall who 0", "-ERR Function not found");
}

static bool failed_call_writes_nothing(struct contracts *c)
{
    return contracts_says(c, "fcall fail 1 k", "-NO way") && contracts_says(c, "exists k", ":0");
}

static bool undeclared_key_ends_call(struct contracts *c)
{
    return contracts_says(c, "fcall unless 1 k", "-ERR a contract may use only") &&
           contracts_says(c, "fcall unless 3 k froze frozen2", "-ERR a contract may use only") &&
           contracts_says(c, "exists k", ":0") && contracts_says(c, "fcall unless 2 k frozen", "$");
}

/* A writer with a program of its own chooses the flags and the access rules of its entry. */
static void move_as_writer(struct contracts *c, u8 flags, str rights)
{
    const str words[] = {STR("fcall"), STR("move"), STR("2"), STR("from"), STR("to")};
    struct buf body = {0}, entries = {0};

    entry_encode_command(0, words, ARRAY_LEN(words), &body);
    entry_add_rights(&body, 0, rights);
    struct rcbuf *entry = entry_make(&(struct entry){
        .apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .flags = flags, .body = buf_str(&body)});
    buf_append_u32(&entries, entry->len);
    buf_append_str(&entries, rcbuf_str(entry));
    struct digest request = add_request(&c->f, ++c->f.number, &entries);
    run_batch(&c->f, &request, 1, PBFT_MARKED | c->f.rules);
    rcbuf_unref(entry);
    buf_done(&entries);
    buf_done(&body);
}

static bool denied_command_ends_call(struct contracts *c)
{
    move_as_writer(c, 0, STR("~* +@all -decr\n"));
    return contracts_says(c, "exists to", ":0");
}

static bool flags_fail_no_command(struct contracts *c)
{
    move_as_writer(c, ENTRY_NO_MEMORY, STR("~* +@all\n"));
    return contracts_says(c, "get from", "$2\r\n-1") && contracts_says(c, "get to", "$1\r\n1");
}

static const struct claim {
    const char *mutant;
    bool (*holds)(struct members *m);
    bool (*holds_for_contracts)(struct contracts *c); /* instead */
} claims[] = {
    {"ledger_far_vote_kept", .holds = far_votes_spoil_nothing},
    {"ledger_few_prepared", .holds = one_vote_proves_nothing},
    {"ledger_few_signed_state", .holds = two_names_are_too_few},
    {"ledger_primary_prepares", .holds = a_primary_proves_nothing},
    {"ledger_logged_vote_unsigned", .holds = logged_vote_is_signed},
    {"ledger_copy_unverified", .holds = copy_refuses_forged_value},
    {"ledger_plain_write_passes", .holds_for_contracts = plain_write_is_refused},
    {"ledger_unapproved_code_loads", .holds_for_contracts = other_code_is_refused},
    {"ledger_few_approvals", .holds_for_contracts = two_approvals_are_too_few},
    {"ledger_contracts_switched_off", .holds_for_contracts = contracts_stay_on},
    {"ledger_retired_library_stays", .holds_for_contracts = retired_library_is_gone},
    {"ledger_failed_contract_writes", .holds_for_contracts = failed_call_writes_nothing},
    {"ledger_contract_reads_undeclared", .holds_for_contracts = undeclared_key_ends_call},
    {"ledger_contract_outlives_denial", .holds_for_contracts = denied_command_ends_call},
    {"ledger_contract_takes_writer_flags", .holds_for_contracts = flags_fail_no_command},
};

static bool holds(const struct claim *c)
{
    struct contracts contracts;
    struct members m;

    if (c->holds_for_contracts) {
        contracts_begin_bank(&contracts);
        bool is_so = c->holds_for_contracts(&contracts);
        contracts_end(&contracts);
        return is_so;
    }
    init(&m);
    bool is_so = c->holds(&m);
    done(&m);
    return is_so;
}

#define MUTANT_ROWS "model/ledger/mutants.def"
#include "base/mutant_claims.def"
