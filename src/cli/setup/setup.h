/* The commands that set up a secured cluster. See README.md. */
#pragma once

#include "cli/common/verbs.h"

extern const struct noun init_noun, install_noun, clients_noun;
