/* Chooses the recovery point for `quorate restore --at`, and lists what could be chosen. */
#pragma once

#include "cli/backup/archive_index.h"

struct chosen_keyspace {
    const struct core_keyspace *row;
    const struct archive_base *base;
    struct key_name key;
};

struct archive_choice {
    /* The caller sets these: */
    const struct backup_keys *keys;
    const str *labels; /* none: all keyspaces */
    u32 label_count;

    struct archive_index index;
    u64 time_us, early_us, value_bytes_max;
    u64 last_log; /* has the point */
    struct core *map;
    struct chosen_keyspace *keyspaces; /* to replay, by id */
    u32 keyspace_count;
    struct buf leaderless; /* the labels of the wanted ones, each followed by a NUL */
    struct buf absent;     /* likewise: of those that the schedule leaves out, or that are erased */
    struct problem problem;
};

/* `dir` is an archive, or a repository with one archive. */
bool archive_choice_open(struct archive_choice *c, const char *dir);
/* The latest point up to that time at which all wanted keyspaces are complete. */
bool archive_choose(struct archive_choice *c, u64 time_us);
const struct chosen_keyspace *archive_choice_keyspace(const struct archive_choice *c, u32 id);
void archive_choice_print_list(const struct archive_choice *c, bool as_json);
void archive_choice_done(struct archive_choice *c);
