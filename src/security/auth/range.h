/* Permissions on ranges of binary keys, for keyspaces with model=etcd.
 *
 *     range=ACCESS:KEYSPACE:KEY         one key. ACCESS is r, w or rw
 *     range=ACCESS:KEYSPACE:KEY*        the keys that begin with KEY
 *     range=ACCESS:KEYSPACE:KEY:END     from KEY up to, but not including, END
 *     range=ACCESS:KEYSPACE:KEY:        from KEY on
 *     norange=KEYSPACE:KEY...           removes the rule with these bounds
 *
 * %XX stands for any byte. A range rule is a complete permission: it needs no command rule and no
 * keyspace=. The ranges of a user and of all its roles add up. Format: docs/formats/auth.md. */
#pragma once

#include "security/auth/auth.h"

/* The operations that command rules see for a request to an etcd keyspace. */
#define AUTH_ETCD_READ  "etcd.read"
#define AUTH_ETCD_WRITE "etcd.write"

/* As in the etcd API: an empty `end` means the single key, and an `end` of one zero byte means
 * that there is no upper bound. */
struct auth_range {
    str key, end;
};

/* Appends the `end` of the range of all keys that begin with `prefix`. */
void auth_prefix_end(str prefix, struct buf *out);

/* ---- the text of a rule, after "range=ACCESS:" ---- */

struct auth_range_rule {
    str keyspace;
    struct auth_range range;
};

/* False: the text is malformed or the range is empty. `out` borrows from `bytes`, which is
 * overwritten. */
MUST_USE bool auth_range_parse(str text, struct buf *bytes, struct auth_range_rule *out);
/* Appends the canonical text. Equal ranges have equal texts. */
void auth_range_print(const struct auth_range_rule *rule, struct buf *out);
bool auth_range_is_empty(struct auth_range r);
const char *auth_range_access_name(u8 access); /* "r", "w" or "rw" */

/* ---- the keys that one user may use in one keyspace ---- */

enum auth_key_sources {
    AUTH_RANGE_RULES,         /* only range= */
    AUTH_RANGES_AND_PATTERNS, /* also ~pattern, in sets that allow etcd.read or etcd.write */
};

struct auth_keys;
/* Copies what it needs from `u`. The conditions from=, hours= and cert= are evaluated at `place`. */
struct auth_keys *auth_keys_new(const struct auth_user *u, str keyspace,
                                const struct auth_place *place, enum auth_key_sources sources);
void auth_keys_free(struct auth_keys *k);
/* `access` has AUTH_READ, AUTH_WRITE or both. A pattern other than a literal or a literal prefix
 * allows single keys only. An empty range is judged like its first key. */
bool auth_keys_cover(const struct auth_keys *k, u8 access, struct auth_range r);
bool auth_keys_has_any(const struct auth_keys *k, u8 access); /* at least one key */

/* ---- decide.c ---- */

/* Visits each set of rules whose conditions hold at `place`. `access` says which of etcd.read and
 * etcd.write the command and keyspace rules of the set allow in `keyspace`. */
typedef void (*auth_set_fn)(void *context, const struct auth_set *s, u8 access);
void auth_visit_sets(const struct auth_user *u, str keyspace, const struct auth_place *place,
                     auth_set_fn visit, void *context);
bool auth_depends_on_time(const struct auth_user *u);               /* some set has hours= */
bool auth_set_has_range_in(const struct auth_set *s, str keyspace); /* range.c */
