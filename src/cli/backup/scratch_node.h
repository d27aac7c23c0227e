/* A node in a temporary directory, and the commands that run against it. A random key, which is only
 * in memory, encrypts the directory. A random administrator is the only user. All child processes die
 * with the caller. The caller's environment gains the key and the login. */
#pragma once

#include "base/problem.h"
#include "cli/common/verbs.h"

#include <sys/types.h>

#define SCRATCH_KEY_COMMAND "echo $SCRATCH_MASTER_KEY"

struct scratch_node { /* zero to begin */
    char dir[BACKUP_DIR_MAX - 32], log[BACKUP_DIR_MAX], address[32], user[32];
    pid_t pid;
    long log_read;
    bool is_listening;
    struct problem problem;
};

bool scratch_node_start(struct scratch_node *s, u64 value_bytes_max);
/* Runs `quorate WORDS --node ...`. NULL ends the words. */
bool scratch_node_run(struct scratch_node *s, const char *const *words);
/* Kills the node, prints the log if there is a problem, and deletes the directory. */
void scratch_node_done(struct scratch_node *s);
