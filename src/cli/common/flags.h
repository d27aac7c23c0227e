/* The flags of a verb, as rows of base/options. Parsing, help and completion read these rows.
 *
 *     struct copy_flags { const char *to; };
 *     static const struct flag_table table = FLAG_TABLE(
 *         struct copy_flags, FLAG_YES, FLAG_TEXT("--to", "DIR", struct copy_flags, to, "the target"));
 *
 * The verb finds its struct in call->flags. The member of an absent flag is zero, and the last of
 * repeated flags counts. Every verb takes --json, and a verb with VERB_POSTS takes --dry-run. */
#pragma once

#include "base/options.h"

struct noun;
struct verb_call;

struct flag_table {
    size_t size;                   /* of the verb's struct */
    const struct option_row *rows; /* end with a NULL name */
};

enum { FLAG_OF_CALL = BIT(0) }; /* a tag: the member is in struct verb_call */

/* clang-format off */
#define FLAG_ROWS(...) (const struct option_row[]){__VA_ARGS__, {0}}
#define FLAG_TABLE(owner, ...) {sizeof(owner), FLAG_ROWS(__VA_ARGS__)}
#define FLAG_SWITCH(name, owner, member, text) \
    {name, OPTION_CHOICE(owner, member, "no|yes"), .help = (text)}
#define FLAG_TEXT(name, value, owner, member, text) \
    {name, OPTION_MEMBER(OPTION_IS_ARGUMENT, owner, member), .placeholder = (value), .help = (text)}
#define FLAG_CUSTOM(name, value, reader, text) \
    {name, .read = (reader), .placeholder = (value), .help = (text)}
#define CALL_SWITCH(name, member, text) \
    {name, OPTION_CHOICE(struct verb_call, member, "no|yes"), .tags = FLAG_OF_CALL, .help = (text)}
/* clang-format on */

#define FLAG_YES CALL_SWITCH("--yes", yes, "do not ask for confirmation")
#define FLAG_RISK                                                                                  \
    CALL_SWITCH("--accept-risk", accept_risk,                                                      \
                "accept a risky choice, such as too few replicas or an even number")

/* For verbs with only that flag. */
extern const struct flag_table flags_yes, flags_risk, flags_force;

/* Takes --NAME, --NAME VALUE or --NAME=VALUE, and may set a problem. Returns the number of
 * arguments; 0: the verb has no such flag. */
int flags_take(struct verb_call *call, char **args, int count, struct problem *problem);

/* These list the flags of all verbs of the noun. */
void flags_print_help(const struct noun *noun);
void flags_offer(const struct noun *noun, bool explained); /* see complete.h */
