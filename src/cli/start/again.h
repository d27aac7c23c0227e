/* A process that becomes a new one, because only a start can heed what the node has learned (node_begins_again). And:
 * a node that met a table of its store that it cannot read has noted it, and a start mends that (src/storage/store/rocks_mend.h): so the process
 * becomes a new one, of the same program, words, process id and output. Nobody has to start it, and there is one way to mend. So it
 * is with a store that a full disk has stopped (src/storage/store/rocks_room.h). */
#pragma once

#include "base/types.h"

#define AGAIN_MAX    16 /* a disk that goes on breaking tables is for people */
#define AGAIN_ALWAYS UINT64_MAX

/* argv as a subcommand has it. Returns only if it cannot be done, or has been done `most` times before: *why. */
void again_start(int argc, char **argv, u64 most, const char **why);

/* For an injected crash: the next process of again_start stays down until then, by env_real_mono. */
bool again_postpone(nanos until);
void again_wait(void); /* in that process */
