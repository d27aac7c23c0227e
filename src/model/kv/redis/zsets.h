/* What commands of sorted sets share, with those that wait for members. */
#pragma once

#include "model/kv/redis/call.h"
#include "model/kv/redis/members.h"
#include "model/kv/zset.h"

/* Save behind changes of `count` members that ended with `e`; `added` of them are new. False: return
 * at once, as with kv_ok. */
bool zsets_save(struct kv_call *c, struct value *x, err e, u64 count, u64 added);

/* A number, infinite or not; `problem` is the error's sentence, NULL for the usual one. */
bool zsets_read_number(str text, double *out); /* as Redis reads a score */
bool zsets_get_score(struct kv_call *c, str arg, const char *problem, double *out);

/* ZADD, and what stands on it: give argv[at], argv[at + step] ... these scores, and reply. They may lie
 * in machine->scratch. */
enum zsets_add_flags {
    ZSETS_NX = BIT(0),
    ZSETS_XX = BIT(1),
    ZSETS_GT = BIT(2),
    ZSETS_LT = BIT(3),
    ZSETS_CH = BIT(4),
    ZSETS_INCR = BIT(5),
};
void zsets_add(struct kv_call *c, const double *scores, u32 at, u32 step, u32 flags);
/* Their words, from argv[*at] on. */
u32 zsets_read_add_flags(const struct kv_call *c, u32 *at);

/* How members are replied with. ZSETS_SCORES: in RESP2 one array; in RESP3 each member and its score
 * are an array of their own, as with ZSETS_PAIRS. */
enum zsets_form {
    ZSETS_MEMBERS,
    ZSETS_SCORES,
    ZSETS_FLAT_SCORES,
    ZSETS_BARE_SCORES, /* the same, in an array that has begun */
    ZSETS_PAIRS
};
void zsets_begin_reply(struct kv_call *c, u64 count, enum zsets_form form);
void zsets_reply_member(struct kv_call *c, const struct zset_member *m, enum zsets_form form);

/* A part of a sorted set: `count` members from place `at` on, upwards or downwards. */
struct zsets_range {
    u64 at, count;
    bool backwards;
};

/* Reply with them; the whole reply began at byte `start` of c->w.out. False: there is an error in its
 * place, or one to come. */
bool zsets_reply_range(struct kv_call *c, struct value *x, const struct zsets_range *r,
                       enum zsets_form form, size_t start);

/* Remove them. */
MUST_USE err zsets_remove_range(struct value *x, const struct zsets_range *r);

/* ---- Results that are put together before they are replied with, or kept ---- */

/* In the order of a sorted set. Members lie in `m`; to be freed with mem_free. */
struct zset_member *zsets_sort(struct view *v, const struct members *m);
/* A new sorted set in place of whatever the key has; none if count is 0. Replies with the count. */
void zsets_store(struct kv_call *c, str key, const struct zset_member *all, u32 count);

/* ---- ZPOPMIN, ZMPOP and their kin ---- */

struct zsets_pop {
    bool highest; /* else the lowest scores */
    u64 count;    /* at most so many; 0: none, and an empty array */
    bool key_too; /* reply with the key before them */
    bool pairs;   /* each member and its score is an array: ZSETS_PAIRS, else ZSETS_FLAT_SCORES */
};

/* Take members from the first of these keys that exists, and reply with them. False: none of them
 * exists, and nothing is replied. An error (a key of another type) is a reply. */
bool zsets_pop_first(struct kv_call *c, const str *keys, u32 count, const struct zsets_pop *how);

/* ZMPOP's arguments from argv[at], the number of keys, on. False: an error is replied. */
bool zsets_read_mpop(struct kv_call *c, u32 at, const str **keys, u32 *count,
                     struct zsets_pop *how);
