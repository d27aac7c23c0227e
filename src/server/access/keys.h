/* The access keys of all users, by their ids. */
#pragma once

#include "security/auth/access_key.h"
#include "server/access/access.h"

struct access_key_entry {
    struct access_key key;
    str user;
};

struct access_keys { /* zero: empty */
    u64 version;
    struct access_key_entry *entries; /* by id */
    u32 count, cap;
    struct buf texts;
};

/* NULL: no user has this key, or it has expired. Borrowed until the next call. */
const struct access_key_entry *access_keys_find(struct access_keys *keys, struct access *a, str id);
void access_keys_done(struct access_keys *keys);

/* The name of the user that has a key with this id; empty: there is none. */
str access_key_owner(const struct core *map, str id);
/* The next time at which the last valid key of some user expires; 0: never. */
u64 access_keys_next_lockout_s(const struct core *map, u64 now_s);
