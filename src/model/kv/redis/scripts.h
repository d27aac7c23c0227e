/* What scripts.c and functions.c share: bodies are kept, and run, in the same way. */
#pragma once

#include "model/kv/redis/call.h"
#include "model/script/script.h"

/* With the Lua API of the call's apply rules. It is made when first needed. */
struct script_engine *kv_script_engine(const struct kv_call *c);

/* ---- Running: script_call.c ---- */

struct kv_script {
    str name; /* for its errors */
    const struct script_sha *sha;
    str body, function; /* as struct script has them */
    u32 keys;           /* how many stand behind the number at argv[2] */
    bool read_only;
    bool has_flags; /* it is a function, or has a first line that tells them: */
    u32 flags;
};
/* False: nothing ran, as its text is wrong, or nothing of it is to stay. */
bool kv_script_run(struct kv_call *c, const struct kv_script *s);

/* The number at argv[2]. False: it is wrong, and the error is written. */
bool kv_script_keys(struct kv_call *c, const char *not_a_number, u32 *out);
void kv_script_refuse_writer(struct kv_call *c); /* asked to run with a command that only reads */

/* ---- Bodies: scripts.c ---- */

str kv_script_text(const struct kept *k, str digits); /* of its SHA-1; at NULL: it is not known */
str kv_script_loaded_text(str value); /* of a row; at NULL: it came only with an EVAL */
MUST_USE err kv_script_row_check(str key, str value); /* of a kept row that was read */

bool kv_script_is_short(struct resp_writer *w, str text); /* else the error is written */
/* Bodies that came with an EVAL go if others need their room. False: it is not enough. */
/* The second half of FUNCTION STATS. */
void kv_reply_engines(struct resp_writer *w, const struct kv_script_counts *n);
bool kv_scripts_make_room(struct kept *k, size_t bytes);
void kv_scripts_reply_full(struct resp_writer *w);

size_t scripts_pinned_bytes(const struct kept *k); /* that no eviction frees */
