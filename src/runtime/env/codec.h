/* A translation between the bytes of a socket and messages for the stream's owner. The codec runs on
 * the reactor that has the socket, so a worker reactor can take a costly protocol off the main one.
 *
 * While stream.is_away is false, the owner runs the codec itself. Otherwise the owner must not touch
 * the codec: stream.out takes the commands, and stream.in gives the events, both in any pieces. The
 * owner takes all events at each ENV_RECEIVED, and frees the codec after ENV_CLOSED. */
#pragma once

#include "runtime/env/env.h"

struct codec {
    /* Consumes socket->in and whole commands, and appends to socket->out and to `events`.
     * True: the codec stopped at a limit, and must run again when those two are empty. */
    bool (*run)(struct codec *c, struct stream *socket, struct buf *commands, struct buf *events);
    /* The socket is closing: frees what the codec holds. May be called twice. No run follows. */
    void (*stop)(struct codec *c);
};
