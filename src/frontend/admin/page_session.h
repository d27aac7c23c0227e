/* Sessions, which let the page keep a login over a reload without storing the password. A session is
 * a random key for a delegation (server/access/delegation.h). Only this node's memory has it, so a
 * logout ends it at once, and so does a restart. */
#pragma once

#include "frontend/admin/admin_internal.h"

void page_post_session(struct admin_request *r);     /* POST /v1/session */
void page_post_session_end(struct admin_request *r); /* POST /v1/session/end */

/* Logs the client in by the KEY of `Authorization: Session KEY`. */
enum auth_reason page_session_login(struct admin_client *c, str key);
void page_sessions_free(struct admin_door *d);
