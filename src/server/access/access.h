/* Who asks at this node's doors, and what they may do: the users of the map (core/users.c), as src/security/auth reads them.
 *
 *     struct principal p;                                  one connection, or one request
 *     principal_init(a, &p, "10.0.0.7:50312", certificate);
 *     if (access_login(a, &login, &p, name, password)) ... login.reason is there already
 *     ...                                                  or login.done is called in a later turn
 *     struct auth_request r = auth_verb_request(AUTH_ADMIN_WRITE, STR("orders"));
 *     if (!access_may(a, &p, &r, &verdict)) ...            was told to who listens, too
 *     principal_done(&p);
 *
 * Until the first user is made, a client that is served may do everything (access_is_open). A principal that has not said a name is
 * the user `default`. Without credentials only clients on this host are served (self/guard.h has the exceptions). Rules that have changed hold from the next question on, as soon as this node has the map that
 * changed them: some 20 ms after the change was answered where all nodes are in reach. A node that is cut off knows the
 * users by its latest map. */
#pragma once

#include "security/auth/auth.h"
#include "server/map/map.h"
#include "server/self/limits.h"

struct access;
struct bearer;
struct user_here; /* one user as this node knows it */

struct principal {
    str name;                   /* owned; empty: it is `default` */
    struct user_here *user;     /* held; NULL: not looked for yet */
    char *certificate;          /* owned: its name, a NUL, and its units; NULL: it has none */
    char *delegation;           /* owned; from the admin port (delegation.h), or NULL */
    struct bearer *bearer;      /* owned; NULL: the login was not by a token (bearer.h) */
    const char *anonymous_user; /* the listener's, in place of `default`; NULL: it has none */
    u16 port;
    bool has_address;
    u8 address[16];
    bool is_local;    /* the client is on this host */
    bool is_verified; /* it has shown a password, a certificate or a token */
    bool is_known;    /* it may be that user */
    bool is_gone;     /* its user was dropped: end the connection */
};

/* `address` as env's peer_name gives it; `certificate` as env_peer_proof gives it, or zero. */
void principal_init(const struct access *a, struct principal *p, const char *address,
                    struct env_proof certificate);
void principal_show(struct principal *p, struct env_proof certificate); /* after the handshake */
void principal_done(struct principal *p);
void principal_forget(struct principal *p); /* it is `default` again */
struct auth_place principal_place(const struct access *a,
                                  const struct principal *p); /* now; borrows from p */
str principal_name(const struct principal *p);

struct access *access_new(const struct self *self,
                          const struct map *map); /* NULL: no map, always open */
void access_free(struct access *a);
bool access_is_open(struct access *a);
bool access_is_awaited(
    struct access *a); /* this node has no map yet: AUTH_NO_MAP is the answer to everything */
u64 access_version(struct access *a); /* another one: a user has changed, or a token has expired */

/* ---- clients without credentials: anonymous.c ---- */

/* May this client talk to the node at all? Before the first user, other hosts may not. */
bool access_admits(struct access *a, const struct principal *p);
/* Is the client served as its listener's anonymous_user? */
bool access_is_mapped(struct access *a, struct principal *p);
/* Could a client without credentials do anything, if its host were served? */
bool access_has_anonymous_user(struct access *a);
bool access_is_exposed(struct access *a);          /* a client on another host can do so now */
const char *access_how_to_close(struct access *a); /* the remedy for that, for warnings */

/* ---- who is it ---- */

/* Embedded in its asker's object, which must stay until done or access_cancel. */
struct access_login {
    void (*done)(struct access_login *l); /* l->reason; never within access_login */
    enum auth_reason reason;              /* AUTH_OK: the principal is that user from now on */
    const char *why;                      /* a token was refused, in words; or NULL */
    struct principal *principal;
    str name;         /* or the token; owned while it waits */
    struct list link; /* among those who wait for the same */
};
/* True: the answer is there. The password is copied, and wiped. A JSON Web Token in place of the
 * password logs in as the token's user, whatever `name` is. */
bool access_login(struct access *a, struct access_login *l, struct principal *p, str name,
                  str password);
void access_cancel(struct access_login *l); /* also when it does not wait */
/* By a token or a certificate that somebody else has verified. */
enum auth_reason access_assume(struct access *a, struct principal *p, str name);
/* The user with cert=NAME, or else of that name; empty: there is none. Borrowed for the turn. */
str access_user_of_certificate(struct access *a, str certificate);
/* Has it to say who it is before anything else? */
bool access_wants_login(struct access *a, struct principal *p);

/* ---- users change ---- */

struct access_wish {
    bool is_role, drops;
    bool is_restored; /* from a backup: the words may name keyspaces and roles that are gone */
    bool is_closed;   /* of the node that asks: self/guard.h */
    str name;
    const str *words; /* auth/rules.h; passwords only as hashes */
    u32 count;
    u32 bad; /* out: which word made no sense; count: it is none of them */
};
/* The command of the core that makes it so, by this map. NULL: `cmd` is it, and borrows from `rules`
 * and the wish. Else what is wrong. */
const char *access_change(const struct core *map, struct access_wish *w, struct buf *rules,
                          struct core_command *cmd);
/* A user's rules as they are stored; before the first one is made, those of `default`. Empty: there
 * is no such user. */
str access_rules(const struct core *map, bool is_role, str name);
/* A user that has these, and the roles of the map. NULL: they are not understood. */
struct auth_user *access_read_rules(const struct core *map, str name, str rules);

/* Work on passwords, off the reactor and one at a time. `done` is called in a later turn. */
void access_job_submit(struct access *a, struct env_job *j);

/* ---- what may it ---- */

bool access_may(struct access *a, struct principal *p, const struct auth_request *r,
                struct auth_verdict *out);
/* Its rules, to ask auth.h oneself; NULL: everything is allowed. */
const struct auth_user *access_user(struct access *a, struct principal *p);
/* Of the principal's user, or else of the role `*`. None before a login, or without users. */
struct quota access_quota(struct access *a, struct principal *p);
/* A refusal that was found so. */
void access_refused(struct access *a, const struct principal *p, const struct auth_request *r,
                    const struct auth_verdict *v);

/* ---- for who keeps a record ---- */

struct access_event {
    str name; /* of the user; of a login, the one that was said */
    const struct principal *principal;
    const struct auth_request *request; /* NULL: it was a login */
    struct auth_verdict verdict;        /* AUTH_OK: of a login that succeeded */
    const char *token_fault;            /* why a token is invalid; or NULL */
};
typedef void (*access_told_fn)(void *context, const struct access_event *e);
void access_tell(struct access *a, access_told_fn fn, void *context); /* each that asks is told */

void access_metrics(struct access *a, struct buf *out);
