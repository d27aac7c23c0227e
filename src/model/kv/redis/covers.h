/* For which partition a request is meant. */
#pragma once

#include "model/kv/kv.h"

/* Are all keys that a request names ours? If not it must not be applied or read here. */
bool kv_covers(const struct kv *kv, u8 op, str body);

/* A command about a whole database is meant for a partition as the asker knows it: it may stand
 * behind KV_FOR_WORDS words that say for which span, and is not covered by a partition that has
 * another one by now. Half an answer is none. */
#define KV_FOR       "q.for"
#define KV_FOR_WORDS 4
struct kv_for {
    char text[2][8];
    str words[KV_FOR_WORDS];
};
void kv_for_make(const struct span *span, struct kv_for *out); /* borrows the span's keys */
bool kv_for_take_words(const str **argv, u32 *argc, struct span *span); /* for kv_for_take */
/* Is it such a command? Then its span, borrowed, and *argv and *argc are those of the command
 * itself. */
static inline bool kv_for_take(const str **argv, u32 *argc, struct span *span)
{
    return *argc > KV_FOR_WORDS && kv_for_take_words(argv, argc, span);
}
