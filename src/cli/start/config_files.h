/* For `quorate config check`: can a node use the files and addresses that its settings name?
 * Nothing is created and no command is run. A master key in a pipe is left unread; --jwt-key-file
 * is read with the other settings, also from a pipe. */
#pragma once

#include "cli/common/settings.h"
#include "server/self/config.h"

/* False: `problem` names the setting or the file. With `is_dir_provided`, the service manager will
 * create the data directory. */
bool config_files_check(const struct settings *s, bool is_dir_provided, char *problem, size_t size);

/* What depends on this machine: the data directory, the chunk disks and the addresses. */
bool config_machine_check(const struct settings *s, const struct node_config *config,
                          bool is_dir_provided, char *problem, size_t size);
