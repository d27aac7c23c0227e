/* A door serves the clients of one protocol. The node knows doors by a table alone, which the program hands to it: a new
 * protocol is one more row (feature/features.c). */
#pragma once

#include "base/buf.h"
#include "runtime/env/env.h"

struct feed;
struct frame;
struct node;
struct node_group;
struct limits_now;

struct door_counts { /* what a node says of its clients */
    u64 connected, commands, bytes_in, bytes_out;
};

/* The functions get what `make` has returned. All of them are called within the node's turn. NULL where a door has nothing
 * to do; `make` and `free` are always there. */
struct door_ops {
    const char *name;

    /* `kind`: the door's listeners and streams have it, so that their events come back here. The node outlives the door. */
    void *(*make)(struct node *n, u32 kind);
    err (*open)(void *door, char *problem, size_t size); /* listens; or `problem` holds one sentence with the remedy */
    void (*free)(void *door);

    void (*on_event)(void *door, const struct env_event *ev);
    /* Frames between the doors of nodes: from FRAME_LISTENS on. An error closes the connection. Both: NULL, it has none. */
    err (*on_frame)(void *door, node_id from, const struct frame *f, str body);
    void (*on_lost)(void *door, node_id peer); /* the way to or from that node broke: what was under way may be lost */
    /* A partition led here tells what an entry did to its keys (machine/notices.h). */
    void (*on_notices)(void *door, u64 part, const struct feed *feed);
    bool (*turn)(void *door);  /* bounded work on what has come in; true: there is more */
    void (*flush)(void *door); /* the end of the turn: answers leave */
    nanos (*deadline)(const void *door);
    bool (*stopping)(void *door); /* a clean stop: takes in no more; true: nothing is under way any more */

    void (*counts)(const void *door, struct door_counts *out);
    void (*limits)(const void *door, struct limits_now *out); /* sets the rows that are counted at the door */
    void (*group)(const void *door, struct node_group *out);  /* adds what it knows of the group `out->id` */
    void (*metrics)(const void *door, struct buf *out);       /* Prometheus text */
    void (*status)(const void *door, struct buf *out);        /* JSON members of /v1/local, each after a comma */
};

void *node_door(const struct node *n, const struct door_ops *ops); /* what ops->make has returned */
void node_put_door_status(const struct node *n, struct buf *out); /* `status` of each frontend */
