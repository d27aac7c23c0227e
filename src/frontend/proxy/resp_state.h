/* What a Redis connection has on its backend, as far as a move to another backend is concerned.
 * The state follows the replies, so a refused command changes nothing, except HELLO. */
#pragma once

#include "base/buf.h"

enum resp_effect {
    EFFECT_NONE,

    /* Settings, which are replayed on the next backend. */
    EFFECT_SETTING,
    EFFECT_SETTINGS, /* HELLO with options, which can fail after it has changed the user */
    EFFECT_DATABASE,
    EFFECT_KEYSPACE,

    EFFECT_MULTI,
    EFFECT_EXEC, /* also DISCARD */
    EFFECT_WATCH,
    EFFECT_UNWATCH,
    EFFECT_TXN_BEGIN,
    EFFECT_TXN_END,
    EFFECT_RESET,

    /* The connection ends with its backend from now on. */
    EFFECT_PIN,
    EFFECT_SESSION, /* also: the command depends on what the backend knows of earlier commands */
};

struct resp_state {     /* zero: that of a new connection */
    struct buf pending; /* number:u64 | effect:u8 | len:u32 | request, of unanswered commands */
    struct buf replay;  /* requests */
    u32 replay_count;
    size_t last_at; /* of the last request in `replay` */
    enum resp_effect last_effect;
    bool is_in_multi, is_watching, is_in_txn;
    bool is_lost; /* the state is too large, or cannot be followed */
};

enum resp_effect resp_effect_of(const str *args, u32 count);

/* Requests are numbered from 0, and each has one reply. `reply` needs only its first line. */
void resp_state_on_request(struct resp_state *s, u64 number, enum resp_effect effect, str request);
void resp_state_on_reply(struct resp_state *s, u64 number, str reply);

bool resp_state_is_in_transaction(const struct resp_state *s);
bool resp_state_can_move(const struct resp_state *s);
void resp_state_done(struct resp_state *s);
