/* Redis's glob patterns. A star is matched by trying again from the next byte: only the last star
 * needs to be remembered, so the work is at most pattern x text, whatever the pattern. Bytes in a
 * range compare as signed, a backslash escapes inside brackets too, and an open bracket without its
 * end ends with the pattern: all as Redis has it. */
#include "base/glob.h"

/* A state machine that reads a bracket expression a byte at a time and looks for one byte in it. */
struct bracket {
    enum {
        EXPECT_MEMBER,
        AFTER_MEMBER, /* `last` may become the start of a range */
        AFTER_DASH,
        AFTER_BACKSLASH,
        CLOSED,
    } state;
    u8 wanted, last;
    bool found;
};

static bool is_between(int8_t x, int8_t a, int8_t b) { return (x - a) * (x - b) <= 0; }

static void bracket_read(struct bracket *b, u8 c)
{
    if (b->state == AFTER_DASH || b->state == AFTER_BACKSLASH) {
        u8 other_end = b->state == AFTER_DASH ? b->last : c;
        b->found |= is_between((int8_t)b->wanted, (int8_t)other_end, (int8_t)c);
        b->state = EXPECT_MEMBER;
    } else if (c == '-' && b->state == AFTER_MEMBER) {
        b->state = AFTER_DASH;
    } else if (c == '\\') {
        b->state = AFTER_BACKSLASH;
    } else if (c == ']') {
        b->state = CLOSED;
    } else {
        b->found |= c == b->wanted;
        b->last = c;
        b->state = AFTER_MEMBER;
    }
}

/* One byte against the bracket expression whose '[' is before *at; *at moves past the expression. */
static bool match_bracket(str pattern, size_t *at, u8 byte)
{
    struct bracket b = {.state = EXPECT_MEMBER, .wanted = byte};
    bool negated = *at < pattern.len && pattern.at[*at] == '^';

    for (*at += negated; *at < pattern.len && b.state != CLOSED; ++*at)
        bracket_read(&b, pattern.at[*at]);
    /* A dash or a backslash at the end of the pattern stands for itself. */
    if (b.state == AFTER_DASH || b.state == AFTER_BACKSLASH) b.found |= pattern.at[*at - 1] == byte;
    return b.found != negated;
}

/* One byte against the pattern element at *at, which is no star; *at moves behind the element. */
static bool match_one(str pattern, size_t *at, u8 byte)
{
    u8 first = pattern.at[(*at)++];

    if (first == '[') return match_bracket(pattern, at, byte);
    if (first == '\\' && *at < pattern.len) return pattern.at[(*at)++] == byte;
    return first == '?' || first == byte;
}

static inline bool match(str pattern, str text, bool (*spend)(void *, size_t), void *context)
{
    size_t p = 0, t = 0;
    size_t star = SIZE_MAX, star_text = 0; /* behind the last star; where its rest is tried */

    while (t < text.len) {
        if (p < pattern.len && pattern.at[p] == '*') {
            while (p < pattern.len && pattern.at[p] == '*') p++;
            if (p == pattern.len) return true;
            star = p;
            star_text = t;
            continue;
        }
        if (p < pattern.len && match_one(pattern, &p, text.at[t])) {
            t++;
            continue;
        }
        if (star == SIZE_MAX || (spend && !spend(context, p - star))) return false;
        p = star;
        t = ++star_text;
    }
    while (p < pattern.len && pattern.at[p] == '*') p++;
    return p == pattern.len;
}

bool glob_match(str pattern, str text) { return match(pattern, text, NULL, NULL); }

bool glob_match_metered(str pattern, str text, bool (*spend)(void *context, size_t bytes),
                        void *context)
{
    return spend(context, pattern.len) && match(pattern, text, spend, context);
}
