/* `quorate service run`: a registration beside an optional child process. */
#pragma once

#include "frontend/proxy/registration.h"
#include "runtime/env/env_real.h"

struct service_run {
    struct registration_config registration;
    struct env_tls_options tls;
    char *const *command; /* ends with NULL; NULL: the instance is another process */
    nanos drain;          /* from SIGTERM until the command is stopped */
};

/* Returns the exit status, which is the command's unless `problem` has become a sentence. */
int service_run(const struct service_run *options, char *problem, size_t size);
