/* What only the client's node knows, sent with a command so that all replicas compute the same
 * reply. From level 4 on, a context can precede the rules in a command's `rights`:
 *
 *     0:u8 | version:u16 | tracks:u8 | len:u32 user | len:u32 answers | rules
 *     answers := (len:u32 question | len:u32 reply)...
 *
 * A question is a PUBSUB command in the form of entry_encode_command. */
#pragma once

#include "model/kv/redis/stopped.h"

enum { REDIS_7_2 = 702, REDIS_7_4 = 704, REDIS_8_6 = 806, REDIS_8_8 = 808 };

/* This error, with a question in hexadecimal, stops a script whose context lacks the answer. */
#define KV_SCRIPT_ASKS KV_SCRIPT_NOT_LOCAL ": PUBSUB "
/* What a kv_script_watch gets in place of the reply to a call that did not run. */
#define KV_CALL_REJECTED "!"

/* Further kinds of machine/parcel.h, which only a command with a context sends to its frontend. */
enum {
    PARCEL_KEY_READ = 4,  /* the channel is a key that a script read without declaring it */
    PARCEL_KEYS_UNLISTED, /* a script read other keys too */
    PARCEL_DENIED, /* for ACL LOG: the channel is the object, and the text is an auth_reason:u8 */
};

struct command_context { /* borrows */
    u16 version;         /* of Redis: 100 * major + minor; 0: the command has no context */
    bool tracks;         /* the client caches what it reads */
    str user, answers, rules;
};

/* Bytes without a valid context are all rules. */
struct command_context command_context_of(str rights);
void command_context_put(const struct command_context *context, struct buf *out);

void command_context_put_answer(str question, str reply, struct buf *answers);
/* Empty if there is no answer; then *count is the number of other answers. */
str command_context_answer(const struct command_context *context, str question, u32 *count);
