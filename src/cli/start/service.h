/* The node as share/systemd/quorate.service runs it. */
#pragma once

#include "base/types.h"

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
