/* `quorate verify`: does a file prove what it says of a ledger? No node is asked. */
#include "cli/common/commands.h"
#include "cli/common/read_file.h"
#include "cli/common/verbs.h"

#include "base/hex.h"
#include "algorithms/merkle/proof.h"
#include "algorithms/merkle/row.h"
#include "wire/json/bytes.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

struct verify_flags {
    const char *ledger, *extends_file;
};

static const struct flag_table flag_table = FLAG_TABLE(
    struct verify_flags,
    FLAG_TEXT("--ledger", "ID", struct verify_flags, ledger,
              "require a proof of this ledger; its members print the ID"),
    FLAG_TEXT("--extends", "FILE", struct verify_flags, extends_file,
              "require that the history extends this older proof"));

enum { PROOF_FILE_MAX = 64 << 20, KEY_HEAD = 1 }; /* docs/formats/ledger.md */

struct seen {
    struct buf file;
    struct proof proof;
};

static bool see(struct verb_call *call, const char *path, struct seen *out)
{
    if (!read_file(path, PROOF_FILE_MAX, &out->file)) {
        (void)call_fail(call, "NOTFOUND", "%s: %s", path, strerror(errno));
        return false;
    }
    str bytes = buf_str(&out->file);
    enum proof_fault fault = proof_read(bytes, &out->proof);
    if (fault && bytes.len &&
        bytes.at[bytes.len - 1] == '\n') /* redis-cli ends what it writes with one */
        fault = proof_read(str_from(bytes.at, bytes.len - 1), &out->proof);
    if (fault) (void)call_fail(call, "UNPROVEN", "%s: %s", path, proof_fault_text(fault));
    return fault == PROOF_HOLDS;
}

static void put_members(const struct proof *p, u32 who, struct buf *out, const char *between)
{
    const char *lead = "";

    for (u32 i = 0; i < p->signed_by.count; i++) {
        if (!(who >> i & 1)) continue;
        buf_printf(out, "%s%u", lead, p->signed_by.members[i].node);
        lead = between;
    }
}

/* Those who signed both are known to lie, by their keys and not by their numbers. */
static u32 signers_of_both(const struct proof *a, const struct proof *b)
{
    u32 both = 0;

    for (u32 i = 0; i < a->signed_by.count; i++)
        for (u32 j = 0; j < b->signed_by.count; j++)
            if (a->signers >> i & 1 && b->signers >> j & 1 &&
                digest_equal(&a->signed_by.members[i].sign_key, &b->signed_by.members[j].sign_key))
                both |= BIT(i);
    return both;
}

static bool relate(struct verb_call *call, const struct proof *new, const struct proof *old)
{
    const struct verify_flags *flags = call->flags;
    struct buf who = {0};

    if (!digest_equal(&new->ledger, &old->ledger)) {
        (void)call_fail(call, "UNPROVEN", "%s belongs to another ledger", flags->extends_file);
        return false;
    }
    enum proof_relation relation = proof_relate(new, old);
    if (relation == PROOF_CONTRADICTS) {
        put_members(new, signers_of_both(new, old), &who, ", ");
        (void)call_fail(call, "CONTRADICTION", "it contradicts %s; signed both: node %.*s",
                        flags->extends_file, STR_ARG(buf_str(&who)));
    } else if (relation == PROOF_UNPROVEN) {
        (void)call_fail(call, "UNPROVEN",
                        "it does not show that its history begins with that of %s, up to batch %lu",
                        flags->extends_file, old->latest.index);
    }
    buf_done(&who);
    return relation == PROOF_EXTENDS;
}

static str behind(str s, size_t head)
{
    return s.len < head ? s : str_from(s.at + head, s.len - head);
}

/* A key that is gone has a row that says so. */
static struct ledger_text text_of(bool has_row, str row)
{
    struct ledger_text t = {0};
    return has_row && ledger_text_read(row, &t) ? t : (struct ledger_text){0};
}

static void put_key(const struct proof *p, struct buf *out)
{
    const struct proof_past *past = &p->past;
    bool is_past = past->is_named, has_row = is_past ? past->has_row : p->has_row;
    const struct ledger_text t = text_of(has_row, is_past ? past->row : p->row);
    u64 from = is_past ? past->from : t.batch;

    json_put(out, behind(is_past ? past->key : p->key, KEY_HEAD));
    buf_append_text(out, t.is_there ? " = " : is_past ? " was not there" : " is not there");
    if (t.is_there) json_put(out, t.text);
    if (from) buf_printf(out, ", by batch %lu", from);
    if (is_past) buf_printf(out, ", until batch %lu", past->until);
}

static void print_text(const struct proof *p)
{
    struct buf out = {0};

    hex_append(&out, p->ledger.at, DIGEST_BYTES);
    printf("ledger   %.*s\n", STR_ARG(buf_str(&out)));
    buf_clear(&out);
    put_members(p, p->signers, &out, ", ");
    printf("state    behind batch %lu, signed by node %.*s of %u; %u may lie\n", p->latest.index,
           STR_ARG(buf_str(&out)), p->signed_by.count, p->signed_by.f);
    buf_clear(&out);
    if (p->names_row || p->past.is_named) {
        put_key(p, &out);
        printf("key      %.*s\n", STR_ARG(buf_str(&out)));
    }
    buf_done(&out);
}

static void print_json(const struct proof *p)
{
    struct buf out = {0}, id = {0};
    bool first = true;

    hex_append(&id, p->ledger.at, DIGEST_BYTES);
    buf_append_u8(&out, '{');
    json_put_text(&out, &first, "ledger", buf_str(&id));
    json_put_number(&out, &first, "batch", p->latest.index);
    json_put_number(&out, &first, "time_us", ledger_wall_us(p->latest.time_us));
    json_put_name(&out, &first, "signed_by");
    buf_append_u8(&out, '[');
    put_members(p, p->signers, &out, ",");
    buf_append_u8(&out, ']');
    if (p->names_row || p->past.is_named) {
        const struct proof_past *past = &p->past;
        const struct ledger_text t = past->is_named ? text_of(past->has_row, past->row)
                                                    : text_of(p->has_row, p->row);
        json_put_bytes(&out, &first, "key", behind(past->is_named ? past->key : p->key, KEY_HEAD));
        json_put_bool(&out, &first, "exists", t.is_there);
        if (t.is_there) json_put_bytes(&out, &first, "value", t.text);
        json_put_number(&out, &first, "from", past->is_named ? past->from : t.batch);
        if (past->is_named) json_put_number(&out, &first, "until", past->until);
    }
    printf("%.*s}\n", STR_ARG(buf_str(&out)));
    buf_done(&out);
    buf_done(&id);
}

static bool is_wanted(struct verb_call *call, const struct proof *p)
{
    const struct verify_flags *flags = call->flags;
    struct digest wanted;

    if (!flags->ledger) return true;
    if (!hex_read(str_of(flags->ledger), wanted.at, DIGEST_BYTES)) {
        (void)call_fail(call, "USAGE",
                        "--ledger must be %u hexadecimal digits, as printed by the members",
                        2 * DIGEST_BYTES);
        return false;
    }
    if (digest_equal(&wanted, &p->ledger)) return true;
    (void)call_fail(call, "UNPROVEN", "%s: %s", call->words[0],
                    proof_fault_text(PROOF_OTHER_LEDGER));
    return false;
}

static int verify_run(struct verb_call *call)
{
    const struct verify_flags *flags = call->flags;
    struct seen new = {0}, old = {0};
    bool ok = see(call, call->words[0], &new) && is_wanted(call, &new.proof);

    if (ok && flags->extends_file)
        ok = see(call, flags->extends_file, &old) && relate(call, &new.proof, &old.proof);
    if (ok) (call->json ? print_json : print_text)(&new.proof);
    if (ok && !flags->ledger && !call->json)
        printf("To confirm that this is your ledger, compare the first line with the id that its "
               "members print, or give --ledger.\n");
    buf_done(&new.file);
    buf_done(&old.file);
    return ok ? 0 : 1;
}

static const struct verb verbs[] = {
    {NULL, "FILE", "", 1, 1, VERB_TELLS, verify_run, &flag_table},
};

const struct noun verify_noun = {
    "verify",
    "Verify a ledger proof offline. The check trusts no single member and contacts no node.", verbs,
    ARRAY_LEN(verbs), "  quorate verify today.proof --ledger 1f0c... --extends yesterday.proof\n"};
