/* Logins that a frontend verifies itself, and logins that end with their credential. A list of
 * credentials has the stored words of password hashes or of SCRAM, with blanks between them. */
#pragma once

#include "security/auth/scram.h"
#include "server/access/access.h"

/* Appends the user's password hashes; none if the user is missing or off. */
void access_password_hashes(struct access *a, str name, struct buf *credentials);
/* Appends the user's SCRAM credential, and parses it. A user without one gets a decoy. */
void access_scram_credential(struct access *a, str name, enum scram_mechanism mechanism,
                             struct buf *credentials, struct scram_credential *out);
/* Is the user on, with all of these credentials? */
bool access_has_credentials(struct access *a, str name, str credentials);

/* Ends a login whose proof the caller has checked. It is throttled, counted and audited like a
 * password: after too many failures from an address, a right proof is refused as well. */
enum auth_reason access_login_by_proof(struct access *a, struct principal *p, str name,
                                       bool is_right);
/* The same without the throttle. Anyone who has a presigned URL could use one to lock out the other
 * clients at that address, and can test guesses offline anyway. */
enum auth_reason access_login_by_signature(struct access *a, struct principal *p, str name,
                                           bool is_right);
