/* For which partition a request is meant: by the keys it names, or by the span it says. */
#include "model/kv/redis/covers.h"

#include "base/bytes.h"
#include "base/mutant.h"
#include "model/kv/redis/command.h"
#include "model/kv/redis/prepare.h"

#include <stdio.h>

void kv_for_make(const struct span *span, struct kv_for *out)
{
    out->words[0] = STR(KV_FOR);
    out->words[1] = span->by_key ? STR("keys") : STR("slots");
    out->words[2] = span->from;
    out->words[3] = span->to;
    if (span->by_key) return;
    for (u32 i = 0; i < 2; i++) {
        int len = snprintf(out->text[i], sizeof out->text[i], "%u",
                           i ? span->slot_last : span->slot_first);
        out->words[2 + i] = str_from(out->text[i], (size_t)len);
    }
}

bool kv_for_take_words(const str **argv, u32 *argc, struct span *span)
{
    const str *a = *argv;
    i64 first = 0, last = 0;

    if (LIKELY(!str_equal(a[0], STR(KV_FOR)))) return false;
    *span = (struct span){.by_key = str_equal(a[1], STR("keys")), .from = a[2], .to = a[3]};
    if (!span->by_key) {
        if (!str_to_i64(a[2], &first) || !str_to_i64(a[3], &last)) return false;
        span->slot_first = (u16)first;
        span->slot_last = (u16)last;
    }
    *argv += KV_FOR_WORDS;
    *argc -= KV_FOR_WORDS;
    return true;
}

static bool command_is_ours(const struct kv *kv, const struct entry_command *c)
{
    const str *argv = c->argv;
    u32 argc = c->argc;
    struct span span;
    bool ours = !kv_for_take(&argv, &argc, &span) || spans_equal(&span, kv_span(kv)) ||
                MUTANT(whole_of_any_span);
    const struct redis_command *cmd = command_of(&kv_commands, argv, argc);

    if (!cmd) return ours; /* the reply is an error, wherever */
    struct key_walk k = command_keys(cmd, argv, argc);
    for (u32 at; ours && command_next_key(&k, &at);) ours = kv_has_key(kv, argv[at]);
    return ours;
}

static bool commands_are_ours(const struct kv *kv, struct reader *r, u32 count)
{
    for (; count; count--) {
        struct entry_command c;
        if (entry_decode_command(r, &c)) return true; /* malformed: others will say so */
        bool ours = command_is_ours(kv, &c);
        entry_command_done(&c);
        if (!ours) return false;
    }
    return true;
}

/* Without decoding all of it: is its first word KV_FOR? */
static bool is_for_a_span(u8 op, str body)
{
    enum { WORD = 1 + 4 + 4 }; /* behind db, argc and the word's length */
    size_t len = sizeof KV_FOR - 1;
    struct txn_prepare p;

    if (op == ENTRY_PREPARE) return !txn_prepare_decode(body, &p) && p.flags & TXN_WHOLE;
    return op == ENTRY_COMMAND && body.len > WORD + len && get_u32(body.at + WORD - 4) == len &&
           mem_equal(body.at + WORD, KV_FOR, len);
}

bool kv_covers(const struct kv *kv, u8 op, str body)
{
    struct reader r = reader_of(body);

    if (UNLIKELY(op == ENTRY_SESSION_OPEN)) {
        r = reader_of(entry_command_in(op, body));
        return commands_are_ours(kv, &r, reader_left(&r) != 0);
    }
    if (LIKELY(kv_has_all_keys(kv)) && !is_for_a_span(op, body)) return true;
    if (op == ENTRY_COMMAND) return commands_are_ours(kv, &r, 1);
    struct txn_prepare prepare;
    if (op == ENTRY_PREPARE && !txn_prepare_decode(body, &prepare)) {
        r = reader_of(prepare.exec);
    } else if (op != ENTRY_EXEC) {
        return txn_covers(kv_span(kv), op, body) || MUTANT(outcome_asked_by_an_old_map);
    }
    for (u32 watches = reader_u32(&r); watches && !r.bad; watches--) {
        reader_u8(&r);
        reader_u8(&r);
        reader_u64(&r);
        if (!kv_has_key(kv, reader_str(&r, reader_u32(&r)))) return r.bad;
    }
    u32 count = reader_u32(&r);
    return r.bad || commands_are_ours(kv, &r, count);
}
