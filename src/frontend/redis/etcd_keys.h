/* Redis commands in a keyspace with model=etcd. GET, MGET, EXISTS, SET, DEL and SCAN become requests
 * of model/mvcc, so a write makes a revision that watchers see. Commands about the connection or
 * the node work as usual. All others are refused. */
#pragma once

#include "base/str.h"

struct call;
struct partition;
struct redis_command;
struct resp_writer;

/* False: the command is not available there, and `w` has the error. */
bool redis_etcd_accepts(const struct call *call, struct resp_writer *w);
/* Do the client's range= rules allow the command? */
bool redis_etcd_ranges_allow(const struct call *call, const struct redis_command *cmd,
                             const str *argv, u32 argc);
/* Submits an accepted command, which may have the prefix FENCE, or answers it with an error. */
void redis_etcd_submit(struct call *call, struct partition *h);
