/* Errors by which Quorate, and not the command itself, stops a script or a transaction. Redis keeps
 * the writes that came before a command's own error. After one of these errors nothing remains
 * (apply rules 2, docs/formats/entry.md). */
#pragma once

#include "wire/resp/resp.h"

#define KV_SCRIPT_MET_LOCK                                                                         \
    "TRYAGAIN a transaction has a key that the script uses and KEYS does not name"

bool kv_reply_is_stop(str reply);

/* The reply from w->out[at] on is such an error. It replaces all that was written from out[from]
 * on, and says that nothing was done. */
void kv_reply_stop(struct resp_writer *w, size_t from, size_t at);
