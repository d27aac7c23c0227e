/* What each command did at this door: how often, for how long, and whether it failed. INFO commandstats and latencystats,
 * LATENCY and the slow log are fed from here alone. A time is that between a request's dispatch and its answer, without
 * what it spent waiting for elements. No clock is read for a request on keys: a turn has one. */
#pragma once

#include "base/buf.h"
#include "base/histogram.h"
#include "base/str.h"
#include "frontend/redis/percentiles.h"

struct call;
struct redis_command;
struct redis_door;
struct slot;

struct call_count {
    u64 calls, us;
    u64 rejected; /* by a check, before it ran */
    u64 failed;
    struct histogram *took; /* owned; NULL: nothing was timed */
};

struct calls {                 /* of the door */
    struct call_count *counts; /* owned; by redis_call_number */
    bool untimed;              /* latency-tracking no */
    struct percentiles percentiles;
    const struct call *asked; /* is being dispatched; NULL: nothing is */
    struct slot *pushed;      /* then: its slot, unless its entry will tell what was asked */
    struct rcbuf *entry;      /* is being answered, and can be read; NULL: nothing is */
};

struct call_more {           /* what an entry will not tell when it is answered */
    struct buf args;         /* as the slow log has them; empty: the entry has them */
    struct buf inner;        /* of an EXEC: its commands' numbers, u16 each */
    struct audited *audited; /* owned; NULL: the audit log waits for nothing */
};

struct slot_call {                       /* of a request that is answered later */
    const struct redis_command *command; /* NULL: nothing of it is counted */
    nanos began;                         /* 0: it is waiting for elements */
    struct call_more *more;              /* owned; most have none */
};

void redis_calls_init(struct calls *c);
void redis_calls_done(struct calls *c);
void redis_calls_reset(struct calls *c);
void redis_calls_time(struct calls *c, bool wanted); /* no: histograms are not kept */

/* Commands by number, from 0 on; NULL: there are no more. */
const struct redis_command *redis_call_at(u32 number);
u32 redis_call_number(const struct redis_command *cmd);

/* Answered at once. */
void redis_calls_count(struct call *call, nanos began, bool failed);
void redis_calls_count_us(const struct call *call, u64 us, bool failed);
/* Within another one: nobody knows how long it took. */
void redis_calls_add(struct redis_door *d, const struct redis_command *cmd, bool failed);
/* Refused by a check. */
void redis_calls_reject(struct redis_door *d, const struct redis_command *cmd);
/* The commands of an EXEC: their numbers, and the array of their replies. */
void redis_calls_count_inner(struct redis_door *d, str numbers, str reply);
/* Counts the next command of a long EXEC now, so that nothing has to parse the whole reply. */
void redis_calls_count_next(struct slot *s, str reply);

/* Answered later: the slot is new, ... */
void redis_calls_begin(struct slot *s);
void redis_calls_entry_tells(struct slot *s);
struct call_more *redis_calls_more(struct slot *s);
/* ... its request is dispatched, ... */
void redis_calls_dispatched(struct redis_door *d);
/* ... it waits for elements from now on, or no longer, ... */
void redis_calls_wait(struct slot *s, bool waits);
/* ... the audit log gets its reply, before anything is wrapped around that, ... */
void redis_calls_audit(struct slot *s, str reply);
/* ... it is answered, ... */
void redis_calls_end(struct slot *s, str reply);
/* ... and gone. */
void redis_calls_forget(struct slot *s);
