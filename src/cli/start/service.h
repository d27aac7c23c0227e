/* The node as share/systemd/quorate.service runs it. */
#pragma once

#include "cli/common/settings.h"

#define SERVICE_USER        "quorate"
#define SERVICE_CONFIG      "/etc/quorate/quorate.yaml"
#define SERVICE_DIR         "/var/lib/quorate"
#define SERVICE_ENVIRONMENT "/etc/default/quorate"

bool service_has_systemd(void);

/* Would systemd start the node from this file, and may this process act as that node? */
bool service_reads(const char *config);

/* Replaces this process's QUORATE_ variables with those of the service. */
void service_take_environment(void);

/* Becomes the service's user for good. False: errno says why. */
bool service_take_user(void);

/* Does systemd create SERVICE_DIR, or give it to the service's user, before the next start? */
bool service_provides_dir(void);

/* Has the operator replaced the unit, or added to it? Its restrictions are then unknown. */
bool service_is_customised(void);

/* How the units of the node and of the backup agent block an absolute path, such as
 * "hides /tmp/". NULL: the path is usable. */
const char *service_path_obstacle(str path, bool is_written);

/* False: a setting names a path that the unit blocks, and `problem` says which. */
bool service_can_use_paths(const struct settings *s, char *problem, size_t size);
