/* The profile of this command, which QUORATE_PROFILE names. A profile only supplies defaults: flags
 * and the other variables take precedence. */
#pragma once

#include "cli/client/profile_file.h"

/* False: the function has printed why. */
bool profile_load(void);
void profile_unload(void);
bool profile_is_loaded(void);

/* NULL: the field is absent. The fields of the login are also absent if the command has its own. */
const char *profile_value(enum profile_field field);

/* Call this for each address that the user names. The profile stays loaded only if its CA verifies
 * the target, or if it lists the target and the command keeps its TLS. So no other server, and no
 * eavesdropper, gets the login. */
void profile_check_target(const struct http_place *target);

/* The default of --node: the first node of the profile that accepts a connection, and without a
 * profile the node on this machine. */
struct http_place profile_node(void);
