/* The keys of database 0 that have changed, for data that a replica derives from its rows. This is
 * no replicated state. A key may come twice, and its change may have been rolled back: the reader
 * takes the key as it is in the store. */
#pragma once

#include "model/kv/kv.h"

void kv_track_changes(struct kv *kv, bool is_on);

/* Every change of a row comes here, and every change of the whole database to the second. */
void kv_note_changed(struct kv *kv, u8 db, str key);
void kv_note_all_changed(struct kv *kv);
void kv_note_created(struct kv *kv, u8 db, str key); /* optional, before kv_note_changed */

bool kv_has_changed(const struct kv *kv); /* some keys or all */
bool kv_has_all_changed(const struct kv *kv);
bool kv_take_all_changed(struct kv *kv);
bool kv_next_change_is_new(const struct kv *kv); /* the reader has not seen that key exist */
bool kv_take_changed(struct kv *kv, str *key);   /* borrowed until the next call of any of these */
void kv_each_changed(const struct kv *kv, machine_key_fn fn, void *context); /* takes none */
