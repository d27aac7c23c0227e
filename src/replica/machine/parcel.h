/* A reply with messages for clients, which leave once it has reached the node that asked for the entry: so they leave
 * if the entry is committed, whoever leads, and as often as its reply comes there, which is once.
 *
 *     255:u8 bytes:u32, so many of messages: kind:u8 command:u32 channel: len:u32 text, message: len:u32 text; then the reply
 *
 * A reply without messages is as it is: none begins with that byte. */
#pragma once

#include "base/buf.h"

enum { PARCEL_MARK = 0xff };
enum { PARCEL_CHANNEL = 0, PARCEL_SHARD_CHANNEL = 2 }; /* kinds */
enum { PARCEL_ORIGIN_WRITE = 3 }; /* for the frontend, not for clients: model/kv/redis/origins.h */

struct parcel_message {
    u8 kind;
    u32 command; /* of an EXEC: behind so many others */
    str channel, text;
};

static inline bool parcel_is_one(str reply) { return reply.len && reply.at[0] == PARCEL_MARK; }

static inline void parcel_put(struct buf *messages, const struct parcel_message *m)
{
    buf_append_u8(messages, m->kind);
    buf_append_u32(messages, m->command);
    buf_append_u32(messages, (u32)m->channel.len);
    buf_append_str(messages, m->channel);
    buf_append_u32(messages, (u32)m->text.len);
    buf_append_str(messages, m->text);
}

static inline bool parcel_next(struct reader *r, struct parcel_message *out)
{
    if (!reader_left(r)) return false;
    out->kind = reader_u8(r);
    out->command = reader_u32(r);
    out->channel = reader_str(r, reader_u32(r));
    out->text = reader_str(r, reader_u32(r));
    return !r->bad;
}

/* Put the messages before the reply that begins at `from`. */
static inline void parcel_close(struct buf *out, size_t from, str messages)
{
    struct buf reply = {0};

    buf_append(&reply, buf_bytes(out) + from, out->len - from);
    buf_truncate(out, from);
    buf_append_u8(out, PARCEL_MARK);
    buf_append_u32(out, (u32)messages.len);
    buf_append_str(out, messages);
    buf_append_str(out, buf_str(&reply));
    buf_done(&reply);
}

/* The reply alone, with its messages apart; both are borrowed. */
static inline str parcel_open(str bytes, str *messages)
{
    struct reader r = reader_of(bytes);

    *messages = (str){0};
    if (!parcel_is_one(bytes)) return bytes;
    reader_u8(&r);
    *messages = reader_str(&r, reader_u32(&r));
    return reader_str(&r, reader_left(&r));
}
