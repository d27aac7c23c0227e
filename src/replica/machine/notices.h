/* Keyspace notifications: what clients may be told of each change of a key. Classes are those of
 * Redis's notify-keyspace-events, by their letters. */
#pragma once

#include "base/buf.h"

enum notice_flags {
    NOTICE_GENERIC = BIT(0),     /* g */
    NOTICE_STRING = BIT(1),      /* $ */
    NOTICE_LIST = BIT(2),        /* l */
    NOTICE_SET = BIT(3),         /* s */
    NOTICE_HASH = BIT(4),        /* h */
    NOTICE_ZSET = BIT(5),        /* z */
    NOTICE_EXPIRED = BIT(6),     /* x */
    NOTICE_EVICTED = BIT(7),     /* e */
    NOTICE_STREAM = BIT(8),      /* t */
    NOTICE_MODULE = BIT(9),      /* d: JSON */
    NOTICE_NEW = BIT(10),        /* n */
    NOTICE_KEYSPACE = BIT(11),   /* K: on a channel for each key */
    NOTICE_KEYEVENT = BIT(12),   /* E: on a channel for each event */
    NOTICE_ALL = NOTICE_NEW - 1, /* A: the classes but n */
};

#define NOTICE_LETTERS "Ag$lshzxeKEtdn"

bool notice_flags_parse(str letters, u64 *flags); /* false: another letter */
void notice_flags_print(u64 flags, struct buf *out);
/* Would anybody be told anything? */
static inline bool notice_flags_tell(u64 flags)
{
    return flags & (NOTICE_KEYSPACE | NOTICE_KEYEVENT) && flags & (NOTICE_ALL | NOTICE_NEW);
}

struct notice { /* the subject of a FEED_NOTICE, with its class as count */
    u8 db;
    str event, key;
};
void notice_encode(const struct notice *n, struct buf *out);
bool notice_decode(str subject, struct notice *out);
