/* The keyspaces that --include and --exclude choose. */
#pragma once

#include "base/problem.h"
#include "wire/json/json.h"

#define BACKUP_PATTERNS_MAX 256

struct backup_patterns { /* globs, borrowed from the command line */
    str at[BACKUP_PATTERNS_MAX];
    u32 count;
};

struct backup_selection {
    struct backup_patterns include, exclude;
};

bool backup_patterns_add(struct backup_patterns *p, str list, struct problem *problem);
bool backup_is_selected(const struct backup_selection *s, const struct json *keyspaces, u32 k);
/* A pattern of --include that matches no keyspace. Empty: there is none. */
str backup_unmatched_pattern(const struct backup_selection *s, const struct json *keyspaces);
