/* Arguments to numbers, and the replies many commands share. Sentences are Redis's. */
#include "model/kv/redis/call.h"

#include "base/assert.h"

void kv_reply_ok(struct kv_call *c) { resp_simple(&c->w, "OK"); }

void kv_reply_syntax_error(struct kv_call *c) { resp_error(&c->w, "ERR syntax error"); }

void kv_reply_invalid_expire(struct kv_call *c)
{
    resp_errorf(&c->w, "ERR invalid expire time in '%s' command", c->command->name);
}

void command_reply_arity(struct resp_writer *w, const struct redis_command *cmd)
{
    resp_errorf(w, "ERR wrong number of arguments for '%s' command", cmd->name);
}

/* Text as C's %.*s prints it: up to a NUL. */
static int printed_len(str s, size_t max)
{
    return (int)strnlen((const char *)s.at, size_min(s.len, max));
}

void command_reply_unknown(struct resp_writer *w, const str *argv, u32 argc)
{
    enum { SHOWN = 128 };
    char args[SHOWN * 2];
    size_t len = 0;

    assert(argc > 0);
    for (u32 i = 1; i < argc && len < SHOWN; i++) {
        int shown = printed_len(argv[i], SHOWN - len);
        args[len++] = '\'';
        memcpy(args + len, argv[i].at, (size_t)shown);
        len += (size_t)shown;
        args[len++] = '\'';
        args[len++] = ' ';
        assert(len <= sizeof args);
    }
    resp_errorf(w, "ERR unknown command '%.*s', with args beginning with: %.*s",
                printed_len(argv[0], SHOWN), (const char *)argv[0].at, (int)len, args);
}

void command_reply_unknown_sub(struct resp_writer *w, const struct redis_command *container,
                               str word)
{
    char upper[32];
    size_t len = 0;

    for (const char *c = container->name; c[len] && len < sizeof upper; len++)
        upper[len] = (char)(c[len] >= 'a' && c[len] <= 'z' ? c[len] - 32 : c[len]);
    resp_errorf(w, "ERR unknown subcommand '%.*s'. Try %.*s HELP.", printed_len(word, 128),
                (const char *)word.at, (int)len, upper);
}

bool kv_charge(struct kv_call *c, u64 steps)
{
    if (LIKELY(view_charge(c->view, steps))) return true;
    c->view->spent = true;
    return false;
}

bool kv_ok(struct kv_call *c, err e)
{
    if (LIKELY(!e)) return true;
    if (e == ERR_TOO_BIG)
        c->view->spent = true;
    else if (!c->view->failed)
        c->view->failed = e;
    return false;
}

void kv_reply_too_many_steps(struct kv_call *c)
{
    resp_errorf(&c->w,
                "TOOBIG limit=command.steps this takes more than %llu steps, the limit of one "
                "request; split it",
                (unsigned long long)kv_options(c->machine->kv)->step_budget);
}

#define REPLY_BYTES_SPARE (2 * MIB)

size_t kv_reply_bytes_max(const struct kv *kv)
{
    return 2 * kv_options(kv)->value_bytes_max + REPLY_BYTES_SPARE;
}

static bool is_short(struct kv_call *c, u64 bytes)
{
    size_t max = kv_reply_bytes_max(c->machine->kv);

    if (LIKELY(bytes <= max)) return true;
    resp_errorf(&c->w,
                "TOOBIG limit=command.reply-bytes these values have more than %zu bytes; ask for "
                "fewer at a time",
                max);
    return false;
}

bool kv_reply_fits(struct kv_call *c, size_t before)
{
    size_t bytes = c->w.out->len - before;

    if (LIKELY(bytes <= REPLY_BYTES_SPARE)) return true;
    if (bytes > kv_reply_bytes_max(c->machine->kv)) buf_truncate(c->w.out, before);
    return is_short(c, bytes);
}

bool kv_reply_may_have(struct kv_call *c, u64 elements)
{
    const u64 shortest = 6; /* $0 and two ends of lines */

    /* See view_cancel_at_charge. The steps of an entry must not change. */
    if (!c->view->applying && c->view->more && !kv_charge(c, u64_min(elements, UINT32_MAX)))
        return false;
    return is_short(c, elements > UINT64_MAX / shortest ? UINT64_MAX : elements * shortest);
}

void kv_reply_set_aside(struct kv_call *c, size_t before)
{
    struct buf *aside = &c->machine->scratch;

    buf_clear(aside);
    if (c->w.out->len == before) return; /* there may be no buffer yet */
    buf_append(aside, buf_bytes(c->w.out) + before, c->w.out->len - before);
    buf_truncate(c->w.out, before);
}

bool kv_get_i64(struct kv_call *c, str arg, i64 *out)
{
    if (LIKELY(str_to_i64(arg, out))) return true;
    resp_error(&c->w, "ERR value is not an integer or out of range");
    return false;
}

bool kv_get_int(struct kv_call *c, str arg, const char *problem, i32 *out)
{
    i64 wide;

    if (!str_to_i64(arg, &wide))
        resp_errorf(&c->w, "ERR %s", problem ? problem : "value is not an integer or out of range");
    else if (wide < INT32_MIN || wide > INT32_MAX)
        resp_errorf(&c->w, "ERR %s",
                    problem
                        ? problem
                        : "value is out of range, value must between -2147483648 and 2147483647");
    else {
        *out = (i32)wide;
        return true;
    }
    return false;
}

bool kv_get_db(struct kv_call *c, str arg, u8 *out)
{
    i32 index;

    if (!kv_get_int(c, arg, NULL, &index)) return false;
    if (index < 0 || index >= KV_DATABASES) {
        resp_error(&c->w, "ERR DB index is out of range");
        return false;
    }
    *out = (u8)index;
    return true;
}

void kv_reply_over_value_max(struct kv_call *c, const char *error, u64 bytes)
{
    if (c->view->old_rules || bytes > REDIS_BULK_MAX)
        resp_error(&c->w, error);
    else if (c->machine->value_limit)
        resp_errorf(&c->w, "%s: %s", error, c->machine->value_limit);
    else
        resp_errorf(&c->w,
                    "%s: limit=client.value-bytes allows %zu bytes (--value-max), this needs %llu",
                    error, kv_options(c->machine->kv)->value_bytes_max, (unsigned long long)bytes);
}

void kv_reply_wrong_type(struct kv_call *c)
{
    resp_error(&c->w, "WRONGTYPE Operation against a key holding the wrong kind of value");
}

bool kv_find_string(struct kv_call *c, u32 at, struct kv_row *row, bool *found)
{
    assert(at < c->argc);
    *found = view_find(c->view, c->db, c->argv[at], row);
    if (!*found || LIKELY(row->head.type == HEAD_TYPE_STRING)) return true;
    kv_reply_wrong_type(c);
    return false;
}

bool kv_open(struct kv_call *c, str key, u8 type, struct value *x)
{
    struct kv_row row;
    bool found = view_find(c->view, c->db, key, &row);

    if (c->view->failed) return false;
    if (found && row.head.type != type) {
        kv_reply_wrong_type(c);
        return false;
    }
    return kv_ok(c, value_open(x, c->view, c->db, key, found ? &row : NULL, type));
}

bool kv_clear_key(struct kv_call *c, str key)
{
    struct kv_row row;

    if (view_find(c->view, c->db, key, &row)) view_remove(c->view, c->db, key, &row);
    return kv_ok(c, c->view->failed);
}

u64 expire_from_ms(i64 ms)
{
    u64 us;

    assert(ms > 0);
    return __builtin_mul_overflow((u64)ms, (u64)1000, &us) ? UINT64_MAX : us;
}

i64 expire_to_ms(u64 expire_us) { return (i64)(expire_us / 1000); }

i64 kv_now_ms(const struct kv_call *c) { return (i64)(c->view->now_us / 1000); }

bool kv_get_expiry(struct kv_call *c, str arg, enum kv_time_unit unit, bool relative,
                   u64 *expire_us)
{
    i64 ms, end_ms;

    if (!kv_get_i64(c, arg, &ms)) return false;
    if (ms <= 0 || (unit == KV_SECONDS && __builtin_mul_overflow(ms, (i64)1000, &ms)) ||
        __builtin_add_overflow(ms, relative ? kv_now_ms(c) : 0, &end_ms)) {
        kv_reply_invalid_expire(c);
        return false;
    }
    *expire_us = expire_from_ms(ms);
    if (relative && __builtin_add_overflow(*expire_us, c->view->now_us, expire_us))
        *expire_us = UINT64_MAX;
    return true;
}
