/* The profile of this command, which QUORATE_PROFILE names. A profile only supplies defaults: flags
 * and the other variables take precedence. */
#pragma once

#include "cli/client/profile_file.h"

/* False: the function has printed why. */
bool profile_load(void);
void profile_unload(void);
bool profile_is_loaded(void);

/* NULL: the field is absent. The fields of the login are also absent if the command has its own
 * login, and if the command turns off the TLS that the profile asks for. */
const char *profile_value(enum profile_field field);

/* The default of --node: the first node of the profile that accepts a connection, and without a
 * profile the node on this machine. */
struct http_place profile_node(void);
