/* The subjects of warnings, each in a file warnings_*.c. */
#pragma once

#include "server/survey/warnings.h"

/* A format that tells the operator what to do is a row of wire/remedy/remedies.def. `w` may be NULL. */
void warnings_add(struct warnings *w, enum warning_kind kind, const char *format, ...)
    PRINTF_LIKE(3, 4);

void warnings_of_limits(const struct survey *s, struct warnings *w);
void warnings_of_nodes(const struct survey *s, struct warnings *w);
/* `node` is an item of `nodes`. `local` is NULL if the node does not answer. */
void warnings_of_storage(const struct json *nodes, u32 node, const struct json *local,
                         struct warnings *w);
void warnings_of_objects(const struct survey *s, struct warnings *w);
void warnings_of_security(const struct survey *s, struct warnings *w);
void warnings_of_groups(struct survey *s, struct warnings *w);
void warnings_of_definitions(const struct survey *s, struct warnings *w);
/* Whether REMEDY_GROUP_LOST_ROWS applies to this item of `groups`. */
bool warnings_must_give_up_rows(struct survey *s, u32 group);
bool warnings_is_stopped_ledger(struct survey *s, u32 group);
