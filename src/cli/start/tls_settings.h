/* The settings of TLS, as the env wants them. */
#pragma once

#include "cli/common/settings.h"
#include "runtime/env/env_real.h"

enum env_tls_mode tls_mode_of_clients(const struct settings *s);

/* Texts are borrowed from the settings. False: they do not fit together, and `problem` says what to change. */
bool tls_options_from(const struct settings *s, struct env_tls_options *out, char *problem,
                      size_t size);
