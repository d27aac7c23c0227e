/* A node in a temporary directory, and the commands that run against it. A random key, which is only
 * in memory, encrypts the directory. A random administrator is the only user. All child processes die
 * with the caller. The caller's environment gains the key and the login. */
#pragma once

#include "base/problem.h"
#include "cli/common/verbs.h"

#include <sys/types.h>

#define SCRATCH_KEY_COMMAND "echo $SCRATCH_MASTER_KEY"
#define SCRATCH_WAL_SEGMENT "256MB" /* with a --value-max above the default */

enum { SCRATCH_SECRET_CHARS = 64 };

struct scratch_node { /* zero to begin */
    char dir[BACKUP_DIR_MAX - 32], log[BACKUP_DIR_MAX], address[32], user[32];
    char key[SCRATCH_SECRET_CHARS + 1], password[SCRATCH_SECRET_CHARS + 1];
    u16 port; /* of the admin listener; the peer port follows */
    pid_t pid;
    long log_read;
    bool is_listening;
    struct problem problem;
};

bool scratch_node_start(struct scratch_node *s, u64 value_bytes_max);
/* In place of scratch_node_start, for a caller that writes DIR/node between the first call and the
 * last. The first changes no environment. The node's map needs the administrator's rules. */
bool scratch_node_prepare(struct scratch_node *s, const char *purpose);
void scratch_node_admin_rules(const struct scratch_node *s, struct buf *out);
bool scratch_node_resume(struct scratch_node *s, const char *value_max, const char *rack);
void scratch_node_stop(struct scratch_node *s);
void scratch_node_print_log(const struct scratch_node *s);
/* Runs `quorate WORDS --node ...`. NULL ends the words. */
bool scratch_node_run(struct scratch_node *s, const char *const *words);
/* Kills the node, prints the log if there is a problem, and deletes the directory. */
void scratch_node_done(struct scratch_node *s);
