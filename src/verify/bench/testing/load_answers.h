/* For tests: a connection without a socket, busy with a batch, that is told answers cut into pieces. */
#pragma once

#include "verify/bench/load_conn.h"

#include "base/mem.h"

struct answers {
    struct load_options options;
    struct load_result result;
    struct load load;
    struct load_conn conn, *idle[1];
};

/* Takes `bytes` in pieces of so many; the result is yours to free. */
static inline struct answers *answers_take(u32 reads, u32 writes, u32 wait, str bytes, size_t piece)
{
    struct answers *a = mem_zalloc(sizeof *a);

    a->options = (struct load_options){
        .places = {{.host = "there", .port = 1}}, .place_count = 1, .wait = wait};
    a->conn = (struct load_conn){.state = LOAD_BUSY,
                                 .batch = {.due = 1000, .reads = reads, .writes = writes}};
    a->load = (struct load){.options = &a->options,
                            .result = &a->result,
                            .addresses = {{.host = "there", .port = 1}},
                            .busy = 1,
                            .now = 6000,
                            .until = NANOS_NEVER,
                            .idle = {.at = a->idle, .cap = 1}};
    for (size_t at = 0; at < bytes.len; at += piece)
        load_take_bytes(&a->load, &a->conn, bytes.at + at, size_min(piece, bytes.len - at));
    return a;
}
