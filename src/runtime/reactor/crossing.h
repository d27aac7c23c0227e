/* A connection whose client is served at home and whose socket another reactor has. */
#pragma once

#include "runtime/reactor/records.h"

enum { PEER_NAME_MAX = 64, HALVES_APART = 64 /* a line of the processor's cache */ };

struct home_half {          /* written by home.c */
    struct stream *stream;  /* the client's; NULL: it is closed, or back */
    struct list ready, due; /* with events to come; to be looked at when the turn ends */
    struct list all;
    u32 reactor;
    u32 pending;        /* BIT(enum env_event_kind), in that order */
    err result;         /* of ENV_CLOSED */
    u64 received, room; /* bytes that came; that may come, as the other side was told */
    u32 visits;         /* turns in which bytes came */
    bool paused, ended;
    bool is_blocked;   /* what was given is not sent yet: `out` waits */
    bool has_asked;    /* how much of it */
    bool owes_drained; /* its owner found that `out` waits */
    bool is_closing, at_once;
    u8 closes_told; /* 1: after what is unsent, 2: at once */
    bool is_asked_back;
    u32 next;       /* then it goes to this reactor */
    u64 socket;     /* it came back */
    u64 large_sent; /* so often was `large` */
    char peer[PEER_NAME_MAX];
    struct env_proof proof; /* as its socket was asked before it left; its texts are owned */
};

struct away_half { /* written by away.c, and by home before the other side hears of it */
    struct stream stream;
    struct buf commands, events; /* of stream.codec */
    struct list all, due;
    u64 room, sent; /* bytes that home takes; that it was given */
    err result;
    bool is_paused, is_deaf;
    bool owes_drained, is_asked;
    bool has_ended, has_closed, end_told, close_told;
    bool is_asked_back, has_answer;
    u64 socket; /* the answer */
    u64 large_taken;
};

struct crossing {
    struct home_half home;
    struct buf
        large; /* home fills it, before RECORD_LARGE; the other side empties it, before RECORD_DRAINED */
    u8 apart[HALVES_APART];
    struct away_half away;
};
