/* A verified login as text, so that another frontend of this node, or a later request, can act as the
 * same user. The text is no credential: it has no MAC, and never leaves the process. */
#pragma once

#include "server/access/access.h"

/* The caller frees the text. NULL: there are users, and the principal has shown no credentials. */
char *delegation_new(struct access *a, const struct principal *p);

/* Logs in as that user, under the user's present roles. AUTH_PASSWORD_WRONG: the user was changed or
 * dropped since the first login, the token has expired, or the token's key was removed. */
enum auth_reason delegation_assume(struct access *a, struct principal *p, const char *delegation);
