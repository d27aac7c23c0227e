/* Commands by what they are about. The words are those of Redis's ACL CAT; the rows of commands name
 * their bits, and rules (auth.h) speak of them as @read, @admin and so on. */
#pragma once

#include "base/str.h"

enum acl_category {
    ACL_KEYSPACE = BIT(0),
    ACL_READ = BIT(1),
    ACL_WRITE = BIT(2),
    ACL_STRING = BIT(3),
    ACL_ADMIN = BIT(4),
    ACL_FAST = BIT(5),
    ACL_SLOW = BIT(6),
    ACL_BLOCKING = BIT(7),
    ACL_DANGEROUS = BIT(8),
    ACL_CONNECTION = BIT(9),
    ACL_TRANSACTION = BIT(10),
    ACL_SCRIPTING = BIT(11),
    ACL_HASH = BIT(12),
    ACL_LIST = BIT(13),
    ACL_SET = BIT(14),
    ACL_SORTEDSET = BIT(15),
    ACL_STREAM = BIT(16),
    ACL_BITMAP = BIT(17),
    ACL_HYPERLOGLOG = BIT(18),
    ACL_GEO = BIT(19),
    ACL_PUBSUB = BIT(20),
    ACL_JSON = BIT(21),
    ACL_SEARCH = BIT(22),
};

struct bit_name {
    u32 bit;
    const char *name; /* "@keyspace" */
};

/* In the order Redis lists them; ended by a row of zeros. */
extern const struct bit_name acl_category_names[];

u32 acl_category_of(str name); /* "read", in any case; 0: there is no such category */
