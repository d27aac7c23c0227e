/* What the files behind batch.h share. */
#pragma once

#include "model/consumer/batch.h"

bool batch_fail(struct batch *b, const char *format, ...) PRINTF_LIKE(2, 3); /* returns false */
str batch_own_key(struct batch *b, const char *suffix);                      /* in b->key */
str batch_stored_json(struct batch *b, const struct record *r);              /* in b->scratch */
void batch_put_dead_letter(struct batch *b, const struct record *r, const char *reason);

/* The actions: actions.c. The row of either scope may have type 0. */
bool action_apply(struct batch *b, struct effects *to, const struct scope *before,
                  const struct scope *after);
void action_publish(struct batch *b, const struct record *r);
/* The key of a row's group in b->key, and its amounts. *is_in_group is false if a field of the key is
 * missing. */
bool totals_read(struct batch *b, const struct scope *scope, decimal *amounts, bool *is_in_group);
bool totals_add(struct batch *b, struct effects *to, const decimal *amounts, int sign,
                i64 window_end_ms);

bool windows_add(struct batch *b, const struct scope *scope);

void function_put_record(const struct scope *before, const struct scope *after, struct buf *out);
