/* Restores the files of a backup into one keyspace, through a node's admin port. The format of each
 * record makes the requests (replica/machine/backup.h). This client collects them into batches
 * (server/node/backup_restore.h), and sends each batch until all of it is acknowledged. */
#pragma once

#include "cli/backup/backup_file.h"
#include "cli/client/http.h"

struct restore_counts {
    u64 keys;
    u64 shredded; /* rows of erased subjects */
    u32 libraries, scripts, definitions, offsets;
};

struct restore_client {
    struct restore_sink sink;          /* its `problem` explains every false result below */
    const struct restore_model *model; /* of the keyspace */
    /* Optional: is told the bytes that were read from a file. False stops the restore. */
    bool (*progress)(void *context, u64 bytes);
    void *context;

    struct tool_env *env;
    struct http_place place;
    u64 id; /* of the keyspace; an older node gives none */
    char keyspace[256], path[832];
    struct buf batch, replies;
    const struct backup_format *format; /* of the restorer; NULL: there is none */
    void *restorer;
    bool is_missing; /* the node has answered that there is no such keyspace */
    bool is_guarded; /* an incomplete restore keeps clients out of the keyspace */
    bool lacks_keys; /* the user may not read and write all keys of the keyspace */
    bool is_dry_run;
    bool has_unknown; /* an attempt had no known outcome, and may still take effect */
    bool has_scripts; /* an earlier file had the libraries and definitions, which others repeat */
};

/* False: the node runs a program without the restore route. The client needs no close. */
bool restore_client_probe(struct restore_client *c, const struct http_place *node);
/* Asks the node for the keyspace's model and limits. The client must be closed in any case. */
bool restore_client_open(struct restore_client *c, const struct http_place *node, str keyspace);
bool restore_client_open_in(struct restore_client *c, struct tool_env *env,
                            const struct http_place *node, str keyspace);
/* The same for the route by which a backup reads and creates the keys of subjects. */
bool restore_client_open_subject_keys(struct restore_client *c, struct tool_env *env,
                                      const struct http_place *node, str keyspace);
/* From now on the node only checks the requests, and reads get no reply. Needs format level 4,
 * because an older node would run the requests. `as_guarded`: as in a keyspace that is replaced. */
void restore_client_begin_dry_run(struct restore_client *c, bool as_guarded);
/* True: all records of the file are acknowledged, except for libraries and scripts that were
 * refused, which are named on standard error, and for a format that spans files. */
bool restore_client_load(struct restore_client *c, const char *dir, str file,
                         const struct backup_keys *keys, struct restore_counts *counts);
/* The same for a reader that is open. */
bool restore_client_read(struct restore_client *c, struct backup_reader *reader, bool is_of_scripts,
                         struct restore_counts *counts);
/* After the last file. True: the records of a format that spans files are acknowledged too. */
bool restore_client_finish(struct restore_client *c);
void restore_client_close(struct restore_client *c);
