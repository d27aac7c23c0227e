/* Temporary S3 credentials (security/auth/session.h) for a client that has logged in. Every
 * node accepts them until they expire or a rotation of the cluster secret completes. */
#pragma once

#include "security/auth/session.h"
#include "server/access/access.h"

#define ACCESS_SESSION_LEVEL 4

enum access_session_result {
    ACCESS_SESSION_OK,
    ACCESS_SESSION_NO_SECRET, /* the nodes have not agreed on a cluster secret yet */
    ACCESS_SESSION_INVALID,
    ACCESS_SESSION_EXPIRED,
};

/* `role` selects one role of the token's claim; empty: all. INVALID: the claim lacks that role. */
enum access_session_result access_session_issue(struct access *a, const struct principal *p,
                                                str role, u64 expires_us, struct buf *token,
                                                struct auth_session_key *key);

struct access_session { /* zero at first; the caller frees `bytes` */
    struct auth_session claims;
    struct auth_session_key key;
    struct buf bytes;
};
enum access_session_result access_session_find(struct access *a, str key_id, str token,
                                               struct access_session *out);
/* After the caller has verified a signature with s->key. */
enum auth_reason access_session_login(struct access *a, struct principal *p,
                                      const struct access_session *s);
