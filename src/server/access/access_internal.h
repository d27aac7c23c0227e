/* Inside: users by name, and passwords on their way. */
#pragma once

#include "base/hash_table.h"
#include "security/auth/scram.h"
#include "server/access/access.h"

#define LISTENERS_MAX 4
#define PROVEN_MAX    4096 /* a power of two */
#define GUESSERS_MAX  1024
#define MISS_SLOTS    4096
#define MISSES_KEPT   8

struct user_here {
    struct hash_link link;
    u32 refs;
    bool is_old; /* some user has changed since: look again */
    bool is_on;
    bool is_automatic; /* anonymous_is_automatic */
    u64 made;
    struct quota quota;
    str name;                /* owned */
    struct auth_user *rules; /* NULL: they are not understood here */
};

struct bearer {
    struct list link; /* in access.bearers, until it expires */
    u64 expires_us;
    u64 signer;          /* as in bearer_claims */
    u64 users_epoch;     /* at which the principal's user was built from `roles` */
    str roles;           /* owned */
    bool has_role_claim; /* the user need not be stored */
    bool is_expired, is_renewal;
};

struct guesser { /* an address from which wrong passwords came */
    u8 address[16];
    nanos until; /* a second later for each of them */
};

struct cache_misses { /* of one user's logins from one address */
    nanos until;      /* a second later for each new password */
    u32 count;
    u32 recent[MISSES_KEPT]; /* the first bytes of their proofs */
};

struct password_job { /* one question, whoever waits for its answer */
    struct env_job job;
    struct access *access;
    struct list link;   /* passwords.c: waiting; the first one runs */
    struct list logins; /* struct access_login */
    bool has_address, right;
    u8 address[16];
    u8 proof[AUTH_PROOF_BYTES];
    struct buf hashes, password;
};

struct access {
    const struct self *self;
    const struct map *map;
    nanos looked_at;
    bool is_open, is_awaited;
    bool serves_anonymous; /* of other hosts */
    bool has_anonymous_user;
    u64 epoch, version;
    struct hash_table users;

    struct { /* bindings.c: the role `*` */
        u64 version;
        struct auth_rules *rules;
        bool is_unreadable;
    } everyone;

    struct { /* required.c */
        u64 map_epoch;
        u64 keyspaces; /* a digest of those with auth=required; 0: there is none */
        bool has_administrator;
    } required;

    struct { /* passwords.c */
        struct list jobs;
        bool is_running;
        u8 key[AUTH_PROOF_BYTES];
        u8 (*proven)[AUTH_PROOF_BYTES];
        struct guesser *guessers;
        struct cache_misses *misses;
    } passwords;

    struct { /* bearer.c */
        struct list all;
        u64 next_expiry_us; /* 0: none */
    } bearers;

    struct {                               /* provider_keys.c */
        struct list for_next, for_current; /* logins, by the fetch that they await */
        bool is_current;                   /* the latest fetch succeeded */
    } provider;

    struct { /* credentials.c */
        u64 version;
        struct buf models[SCRAM_MECHANISMS_END]; /* struct decoy_model */
    } decoys;

    struct {
        access_told_fn fn;
        void *context;
    } listeners[LISTENERS_MAX];
    u32 listener_count;
    u64 refused[AUTH_REASONS], logins;
};

void access_look(struct access *a);
struct user_here *access_find(struct access *a, str name); /* NULL: there is none */
/* With one reference. `row` may be NULL. */
struct user_here *access_user_new(struct access *a, str name, str rules,
                                  const struct core_user *row);
void access_user_release(struct user_here *u);
void access_tell_event(struct access *a, const struct access_event *e);
/* Like access_enter, for a user that the caller has looked up. `u` may be NULL. */
enum auth_reason access_enter_as(struct access *a, struct principal *p, str name,
                                 struct user_here *u, bool is_verified);
void access_become(struct access *a, struct principal *p, str name, struct user_here *u);
void access_tell_login(struct access *a, const struct access_login *l, str name);
/* Like access_assume; `is_verified` is false for a user who needs no password. */
enum auth_reason access_enter(struct access *a, struct principal *p, str name, bool is_verified);
bool anonymous_is_served(const struct access *a, const struct core *map);
bool anonymous_user_exists(const struct core *map);
/* The cluster has created the user for clients without credentials, and it still needs none. */
bool anonymous_is_automatic(const struct core *map, const struct core_user *row);
bool required_update(struct access *a, const struct core *map); /* true: the keyspaces changed */
bool required_refuses(struct access *a, const struct principal *p, const struct auth_request *r);
void bearers_expire(struct access *a);
void bearer_free(struct bearer *b);
void bearer_update(struct access *a, struct principal *p); /* to the time and the newest users */
/* Is this password meant as a token? `named` may be NULL. */
bool bearer_is_token(struct access *a, const struct user_here *named, str password);
void passwords_init(struct access *a);
void passwords_done(struct access *a);
