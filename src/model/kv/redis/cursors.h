/* The cursors of consumers (model/consumer), and the other commands that a consumer's transactions
 * need in its target keyspace.
 *
 * A cursor is a partition-local row. Its name routes and locks like a key, but no client sees it, and
 * neither a flush nor eviction removes it. The state machine does not interpret its state. */
#pragma once

#include "model/kv/kept.h"

struct kv_machine;

#define CURSOR_ROW_LETTER         'u'
#define KV_CURSOR_HAS_MOVED       "ABORTED by=another-runner the consumer's cursor has moved"
#define VIEW_SPARE_DATABASE       1 /* in which a view is rebuilt */
#define VIEW_DEAD_LETTER_DATABASE 2

enum view_difference { VIEW_SAME, VIEW_DIFFERS, VIEW_LACKS_KEY }; /* Q.CONSUMER COMPARE */

MUST_USE err cursors_restore(struct kv_machine *m, str key, str value);
/* A row of a backup. False: it is damaged. */
bool cursor_take_from_backup(struct kv_machine *m, str key, str value);
void cursors_unite(struct kv_machine *left, const struct kv_machine *right);

/* For a forced recovery: edits the state in the cursor's row and in a prepared ADVANCE.
 * `edit` must keep the state's length. The version stays. */
typedef void (*cursor_edit_fn)(void *context, u8 *state, size_t len);
void kv_cursor_edit(struct machine *m, str name, cursor_edit_fn edit, void *context);
/* Likewise: creates the cursor, if the name belongs to this partition and has no row. */
void kv_cursor_create(struct machine *m, str name, str state);
