/* A verified login as text, so that another frontend of this node, or a later request, can act as the
 * same user. The text is no credential: it has no MAC, and never leaves the process. */
#pragma once

#include "server/access/access.h"

/* The caller frees the text. NULL: there are users, and the principal has shown no credentials. */
char *delegation_new(struct access *a, const struct principal *p);

/* Logs in as that user, under the user's present rules. AUTH_PASSWORD_WRONG: the user is disabled,
 * was dropped or has other passwords than at the first login, or the token has expired. */
enum auth_reason delegation_assume(struct access *a, struct principal *p, const char *delegation);
