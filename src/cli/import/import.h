/* `quorate import`: another server's keys, or those of its files, into a keyspace. Its parts:
 *
 *   import_cmd.c       the command line, and which step follows which
 *   import_report.c    progress, and what was not taken
 *   import_place.c     addresses, users, and the databases that are taken
 *   import_topology.c  the source's role, its masters and their slots
 *   import_replica.c   a process that is a replica of the source: its snapshot and its writes into files
 *   import_snapshot.c  the keys of a dump file into the keyspace
 *   import_follow.c    writes behind that, each once and in their order
 *   import_words.c     what a write of Redis becomes here
 *   import_changes.c   which keys a write changes
 *   import_before.c    keys that the keyspace had before
 *   import_inexact.c   commands of a file whose replay may have another result
 *   import_values.c    one value into the keyspace
 *   import_libraries.c function libraries
 *   import_indexes.c   search indexes and their aliases
 *   import_compare.c   are both the same? and copying what is not
 *   import_digest.c    whether one value is the same on both sides
 *   import_extra.c     keys that only the keyspace has
 *   import_switch.c    the order of comparisons that ends an import
 *   import_pause.c     the pause of the source's writes
 *   import_sentinel.c  whether Sentinel could fail the paused source over
 *   import_times.c     when keys end
 *   import_fields.c    when fields of hashes expire
 *   import_groups.c    what a master does not tell of streams
 *   import_state.c     what is known when it is killed
 *   import_keys.c      sets of keys
 *
 * While writes are followed no key may end here by itself: its source may have given it more time, and says so a moment later. So
 * times to end at are IMPORT_HELD_MS later until the switch.
 *
 * Replaying a write proves nothing. A switch succeeds only if each key was compared after the last
 * write to it. */
#pragma once

#include "cli/client/loader.h"
#include "cli/import/import_keys.h"

#include <stdio.h>

#define IMPORT_HELD_MS     100000000000000 /* 3,170 years */
#define IMPORT_DATABASES   16
#define IMPORT_PATH_MAX    600
#define IMPORT_MASTERS_MAX 250
#define IMPORT_KEYS_NAMED  20                         /* in a report; the others are counted */
#define IMPORT_TIME_MAX_MS ((i64)(UINT64_MAX / 1000)) /* a keyspace stores no later deadline */

struct import_source {
    struct http_place place;
    char user[128], password[512];
    int db; /* -1: all */
};

enum import_conflict { CONFLICT_FAIL, CONFLICT_REPLACE, CONFLICT_SKIP };

struct import_options {
    bool is_server;
    struct import_source source;
    const char *path; /* of a file or directory */
    struct http_place to[LOADER_PLACES_MAX];
    u32 to_count;
    const char *keyspace; /* NULL: the user's home, or the default one */
    enum import_conflict on_conflict;
    bool dry_run, json, verify, switches, skips_unsupported, failover_disabled;
    u32 pause_s;
    char dir[IMPORT_PATH_MAX];
};

/* Where a master's import stands: kept in a file of its directory. */
struct import_state {
    char replid[41];
    u64 offset;    /* of the source, where its file of writes begins */
    u64 record_at; /* records of the snapshot before it are in the keyspace */
    u64 record_db;
    bool loaded;   /* all are */
    u64 stream_at; /* writes before this byte are done, `seq` is that of the next one */
    u64 stream_db, seq;
    char session[33];
    u64 keys;
    bool again; /* the source had to begin anew: keys may be here that it does not have any more */
    u64 file_bytes, file_crc; /* of files: what they began with */
};

struct import_replica; /* shared with its process: import_replica.h */

/* One master of the source; or a file. */
struct import_feed {
    struct import *import;
    struct import_source source;
    char dir[IMPORT_PATH_MAX];
    struct import_state state;
    struct import_replica *replica;
    int replica_pid;
    struct loader calls;   /* of its session */
    struct loader ask;     /* its server */
    struct loader getkeys; /* COMMAND GETKEYS at its server; opened on first use */
    struct follow *follow;
    char node_id[41], run_id[41];
    u32 databases;       /* of its server; IMPORT_DATABASES: at least so many */
    bool has_expiretime; /* PEXPIRETIME, from Redis 7.0 on */
    bool has_replicas;   /* other than imports */
    bool replayed_claim; /* of files: the previous command was XCLAIM */
    u32 restarts;        /* with a new snapshot, since restarts_since */
    nanos restarts_since;
    nanos saved_at;
    u64 applied; /* bytes of its writes that were read, for the lag */
};

enum import_phase { IMPORT_WAITS, IMPORT_LOADS, IMPORT_FOLLOWS, IMPORT_COMPARES, IMPORT_SWITCHES };

struct import {
    bool has_etcd_home; /* so the default target is the keyspace `default` */
    struct import_options o;
    int stop_fd, lock_fd;
    bool goes_on;         /* it was begun before */
    bool has_one_db;      /* only database 0 of the keyspace is filled */
    bool wrote;           /* something into the keyspace */
    struct loader to;     /* reads and values; answers go to whoever `take` names now */
    struct loader pieces; /* values that RESTORE does not take; opened on first use */
    struct import_feed *feeds;
    u32 feed_count;
    u8 *slot_owners; /* of a cluster: for each slot its feed's index + 1, or 0. Else NULL */
    u64 layout_hash;
    bool source_is_replica;
    nanos topology_due_at;
    u64 sentinel_hellos;        /* seen among the replicated writes */
    struct import_pause *pause; /* while the source is paused */
    struct import_keys
        aside; /* keys that do not follow the source's writes; mark: enum import_mark */
    struct import_keys before;        /* in the keyspace before all this */
    struct import_keys log_conflicts; /* of files: those that a command writes, and no dump has */
    struct import_keys near;          /* that end soon: import_times.c */
    struct import_keys libraries_before; /* their names, in database 0 */
    struct import_keys timed_hashes;     /* of files: names that may have fields with deadlines */
    struct import_keys foreign_types; /* names of the types that Quorate lacks and that were met */
    struct import_keys dirty;         /* written since they were last compared */
    /* Keys that may come to differ without a replicated write, and so are compared during the pause:
     * streams with consumer groups, and keys whose deadline looks like a held one. */
    struct import_keys unreplicated;
    struct import_keys created_indexes;  /* and aliases, by this import */
    struct import_keys alias_candidates; /* names that may be aliases at the source */
    bool indexes_changed, has_warned_of_indexes;
    bool may_not_list_libraries; /* at the nodes */
    bool tracks_dirty, libraries_changed, before_changed;
    /* Of files. In Redis 6.2 a claim of a deleted entry leaves it pending; in later versions the same
     * command drops it. A keyspace can keep it from format level 3 on. */
    bool claims_keep_deleted, can_keep_deleted;
    bool all_dirty;    /* a write has changed keys that nobody can name */
    u64 changes;       /* replicated writes that were seen, replayed or not */
    u64 near_until_ms; /* others have their own times already; 0: all are held */
    bool holds_times;
    struct buf last_ends; /* u64 ms each, of keys that got their own times while nobody writes */

    enum import_phase phase;
    u64 keys, all_keys, bytes, all_bytes, writes;
    nanos begun, shown_at;
    bool is_screen, switched;
    bool has_no_snapshot;     /* so all_bytes is not known */
    u64 pause_left_s;         /* after a switch; 0: the source could not be paused */
    u64 expired, left;        /* keys; left: of databases that have no place */
    u64 left_writes;          /* of files: into databases that have no place */
    u64 unknown_writes;       /* of files: commands that Quorate lacks */
    char unknown_command[40]; /* the first one */
    u64 compared;             /* and found to be the same */
    struct buf hard;          /* RESTOREs that were refused: db:u8 | bytes:u32 | request */
    struct buf told;
    char why[512]; /* the latest refusal */
    char problem[512];
};

bool import_fail(struct import *m, const char *format, ...) PRINTF_LIKE(2, 3); /* false */
bool import_stopped(struct import *m);

/* Why a key is in m->aside. */
enum import_mark {
    KEY_BY_VALUE = 1, /* copied as a whole before the switch */
    KEY_SKIPPED,      /* it was here before */
    KEY_TOO_BIG,
    KEY_UNSUPPORTED, /* of a type that Quorate lacks */
    KEY_REFUSED,     /* for another reason */
    KEY_IN_THE_WAY,  /* it was here before, and the source has got one of that name since */
    KEY_DIFFERENT,   /* still, after it was copied */
    KEY_INEXACT,     /* a replayed command may have had another result than at the source */
};
/* Database numbers in m->aside for what is no key. */
enum {
    IMPORT_DB_INDEX = 252, /* the key is the line of the report */
    IMPORT_DB_TEXT = 253,
    IMPORT_DB_LIBRARY = 254,
    IMPORT_DB_MODULE = 255
};
void import_set_aside(struct import *m, u8 db, str key, enum import_mark why);
/* A loss in words, which a resumed import still knows. */
void import_note_loss(struct import *m, enum import_mark why, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* What did not come, other than what --skip-unsupported lets go. */
u64 import_count_missing(const struct import *m);
/* Prints the result, and returns the exit status. */
int import_report(struct import *m, bool ok);
/* A word about the whole, for the end. */
void import_tell(struct import *m, const char *format, ...) PRINTF_LIKE(2, 3);
/* A line of a dry run's result. With --json it goes to stderr. */
void import_say(const struct import *m, const char *format, ...) PRINTF_LIKE(2, 3);
void import_show(struct import *m, bool at_once); /* how far it is */
/* Where something takes long: writes are followed meanwhile. */
bool import_goes_on(struct import *m);

/* ---- import_live.c, import_switch.c, import_files.c ---- */

bool import_server(struct import *m);
void import_stop(struct import *m, bool whole); /* its replicas; whole: nothing goes on later */
bool import_switch(struct import *m);
/* Every write that the source has made by now is applied here, and its keys are noted. */
bool import_catch_up(struct import *m);
/* The same from a source that lets nobody be its replica: by comparing again and again. */
bool import_by_passes(struct import *m);
bool import_files(struct import *m);
bool import_check_keyspace(struct import *m); /* it answers, and can take an import */
bool import_note_before(struct import *m); /* take the directory; what is in the keyspace already */
void import_say_switched(struct import *m, u64 ms);
bool import_verify(struct import *m); /* --verify of a server */
u64 import_lag(struct import *m);     /* bytes of writes that are not done here yet */

/* ---- import_place.c ---- */

/* redis://[user:password@]host:port[/db] */
bool import_read_url(const char *text, struct import_source *out, char *problem, size_t size);
void import_hide_password(char *url);
void import_open_source(struct import *m, const struct import_source *s, struct loader *l);
void import_open_target(struct import *m, struct loader *l);
/* The database here of one there. False: there is none. */
bool import_db(const struct import *m, u64 there, u8 *here);
/* Has the user asked for this database of the source, whether it has a place here or not? */
bool import_is_wanted(const struct import *m, u64 there);
/* Is this database here one that keys are imported into? */
bool import_fills(const struct import *m, u8 here);
/* Does this reply say that the server lacks the command, or the user the right to it? */
bool import_is_denied(str reply);
/* A section of INFO. A refusal fails the import. */
bool import_ask_info(struct import_feed *f, const char *section, struct buf *reply);
/* The next element of an array reply: a string, an integer's digits, or empty for any other. */
bool import_take_value(str *rest, str *out);

/* ---- import_topology.c ---- */

/* Fills m->feeds with all masters of a cluster, or with the server that was named. */
bool import_find_masters(struct import *m);
/* False: a role or the slots have changed. Without needs_all, unreachable servers are passed over. */
bool import_check_topology(struct import *m, bool needs_all);
struct import_feed *import_owner(const struct import *m, str key); /* of its slot; NULL: none */
static inline bool import_owns(const struct import_feed *f, str key)
{
    return import_owner(f->import, key) == f;
}
/* The source's database for one here. False: this server has none that is imported into it. */
bool import_source_db(const struct import_feed *f, u8 here, u64 *there);
/* For an error reply of the source to a read. A redirection fails the import. */
enum loader_verdict import_judge_source_error(struct import *m, str reply);
str import_info_field(str info, const char *name);        /* empty: there is none */
bool import_next_database(str *info, u64 *db, u64 *keys); /* of INFO keyspace */

/* ---- import_pause.c ---- */

/* Pauses the writes of all masters for as long as this process lives, and at most for --pause.
 * *refused: a master does not allow it, and m->pause stays NULL. */
bool import_pause_begin(struct import *m, bool *refused);
/* Was the pause ever interrupted since the previous call? */
bool import_pause_has_lapsed(struct import *m);
bool import_pause_has_time(struct import *m); /* false: --pause is over, which fails the import */
/* After a switch: the pause lasts for the rest of --pause, without this process. */
bool import_pause_hand_over(struct import *m);
void import_pause_leave(struct import *m); /* after that; sets m->pause_left_s */
void import_pause_cancel(struct import *m);
/* As fork(2). The child dies with this process and does not hold the directory's lock. */
int import_fork(struct import *m);

/* ---- import_sentinel.c ---- */

/* Before anything is copied: refuses a switch that is known to be unsafe, or warns of it. */
bool import_announce_sentinels(struct import *m);
/* Before the pause; may follow writes for some seconds. False: there must be no switch. */
bool import_check_sentinels(struct import *m);
void import_note_hello(struct import *m, const str *words, u32 count); /* any replicated command */

/* ---- import_libraries.c ---- */

/* Notes the libraries that the keyspace has of its own. */
bool import_note_libraries(struct import *m);
/* Makes the keyspace's libraries those of the source; with --verify, names those that differ. */
bool import_compare_libraries(struct import *m);
bool import_flush_libraries(struct import *m); /* except those that the keyspace had before */
bool import_load_library(struct import *m, str code);  /* one that is refused is set aside */
bool import_check_library(struct import *m, str code); /* so is one that is missing */

/* ---- import_indexes.c ---- */

#define IMPORT_INDEX_MODULE "ft_index0" /* RediSearch's module type for index definitions */

/* Gives the keyspace the indexes and aliases of a source server, and sets aside those that it cannot
 * have. With --verify or --dry-run it only names them. */
bool import_compare_indexes(struct import *m);
/* For each module record of a dump file. `data` is the record's value. */
void import_note_module(struct import *m, const char *module, str data);
void import_note_index_write(struct import *m, const str *words,
                             u32 count); /* any replicated write */

/* ---- import_changes.c ---- */

/* Call for each replicated write, before import_words; `there` is the source's database. Notes its
 * keys as dirty, and sets aside those that it cannot be replayed on. *replay false: drop it. */
bool import_note_write(struct import_feed *f, u64 there, const str *words, u32 count, bool *replay);
bool import_note_writes_end(struct import_feed *f); /* waits until the source has named all keys */
void import_note_dirty(struct import *m, u8 db, str key);
/* Before files are loaded: adds to m->log_conflicts. */
void import_note_log_conflicts(struct import *m, u64 there, const str *words, u32 count);
bool import_is_delete(str name);

/* ---- import_before.c ---- */

bool import_is_own(const struct import *m, u8 db, str key); /* here before, and not replaced */
/* True: the key is the keyspace's own and may not be changed. It is set aside then. */
bool import_protects(struct import *m, u8 db, str key);
void import_note_replaced(struct import *m, u8 db, str key); /* the source has this key */
bool import_save_before(struct import *m);
/* False: the source has keys that are here, and those may not be touched. */
bool import_judge_conflicts(struct import *m, const struct import_keys *conflicts);
/* A file's commands assume that no other key exists than those of its dump. */
bool import_clear_log_conflicts(struct import *m);

/* ---- import_inexact.c ---- */

/* Call before a command of a file is replayed. */
bool import_check_replay(struct import_feed *f, u8 db, const str *words, u32 count);
void import_note_inexact(struct import *m, u8 db, str key, const char *why);

/* ---- import_fields.c ---- */

/* Before files are loaded: which keys may have fields with deadlines. */
void import_note_timed_value(struct import *m, str key, u8 type);
void import_note_timed_write(struct import *m, const str *words, u32 count);
i64 import_field_time_here(const struct import *m, i64 ms);
/* False: the value needs no change. Else `out` gains it with held deadlines, and *type is its type. */
bool import_hold_fields(const struct import *m, u8 *type, str value, struct buf *out);
bool import_release_fields(struct import *m, u8 db, str key);

/* ---- import_digest.c ---- */

struct import_digest {
    u64 sum; /* as OBJECT DIGEST gives it */
    bool has_groups, has_variants, is_sketch;
};
struct import_digest import_digest_of(u8 type, str value);
/* Is `digest` that of this value as a keyspace may show it: without expired fields, or with 0 for
 * a score of -0? A digest of 0 stands for no key. */
bool import_matches_variant(u8 type, str value, u64 digest);
/* Are these the same HyperLogLog, apart from the cached cardinality? */
bool import_matches_sketch(str value, str string);

/* ---- import_values.c ---- */

struct import_value {
    u8 db; /* here */
    str key, value;
    u8 type;          /* enum rdb_type */
    i64 expire_ms;    /* as it is to be here; 0: never */
    i64 idle_s, used; /* -1: not known */
};
/* Over whatever is there, with m->to. False: the target fails. */
bool import_put_value(struct import *m, const struct import_value *v, u64 tag);
bool import_put_deadline(struct import *m,
                         const struct import_value *v); /* of a key that is here */
/* All are there, or in m->aside. */
bool import_end_values(struct import *m);
void import_put_dump(struct buf *out, u8 type, str value); /* a payload, into an empty buffer */
/* Type and value of DUMP's payload. False: it is none. */
bool import_read_dump(str payload, u8 *type, str *value);

/* ---- import_snapshot.c ---- */

bool import_map_file(struct import *m, const char *path, str *out);
void import_unmap_file(str bytes);
/* Look through a dump file: what would come, what can't. With conflicts: false. */
bool import_look(struct import *m, str file);
bool import_load(struct import_feed *f, str file);

/* ---- import_compare.c ---- */

struct comparison {
    u64 same, other, more;        /* keys: equal, different, only here */
    bool copies;                  /* what is different is made equal */
    struct import_keys *doubtful; /* gets those that were different; NULL: they are told */
};
bool import_compare_file(struct import *m, str file, struct comparison *c);
/* All keys of both sides. Counts in m->left the keys of databases that have no place. */
bool import_compare_all(struct import *m, struct comparison *c);
bool import_compare_keys(struct import *m, const struct import_keys *keys, struct comparison *c);
/* Keys of the source in the databases that are imported. Sets m->left, too. */
bool import_count_source(struct import *m, u64 *out);

/* ---- import_extra.c ---- */

/* Keys that only the keyspace has; with c->copies they go. */
bool import_compare_more(struct import *m, struct comparison *c);
/* Deletes every key that this master's snapshot and writes have brought into a database. */
bool import_remove_keys_of(struct import_feed *f, u8 db);
bool import_source_has(struct import *m, u8 db, str key, bool *out);
/* The next keys: [bytes:u32 key]*, appended. *cursor is empty before the first ones, and 0 behind the last. */
bool import_scan(struct loader *l, u64 db, struct buf *cursor, struct buf *keys);

bool import_take_scan(str reply, struct buf *cursor, struct buf *keys); /* of SCAN or HSCAN */

/* ---- import_groups.c ---- */

/* Of those keys that are streams there. Who writes to the source meanwhile makes them differ again. */
bool import_set_groups(struct import_feed *f, const struct import_keys *keys);

/* ---- import_times.c ---- */

/* Holds all deadlines again: a switch that failed has released them. */
bool import_hold_times(struct import *m);
/* All that end later than near_until get their own times; the others are noted in m->near. 0: all get them. */
bool import_release_times(struct import *m, u64 near_until_ms);
/* Likewise of those in m->near alone. */
bool import_release_near(struct import *m, u64 near_until_ms);
/* Of those that got their own times last, how many ended since? A source that is paused still counts them. */
u64 import_count_ended(const struct import *m);
/* What a time to end at is to be here, now. */
i64 import_time_here(struct import *m, u8 db, str key, i64 ms);
static inline i64 import_time_there(i64 ms)
{
    return ms >= IMPORT_HELD_MS && ms < IMPORT_TIME_MAX_MS ? ms - IMPORT_HELD_MS : ms;
}
/* A source's deadline as a keyspace stores it. One too late to be held becomes the latest. */
static inline i64 import_time_stored(i64 ms)
{
    return ms >= IMPORT_TIME_MAX_MS - IMPORT_HELD_MS ? IMPORT_TIME_MAX_MS : ms;
}

/* ---- import_follow.c ---- */

/* The writes of a file from state.stream_at on; the file's first byte is that one of `begin`. */
struct follow *follow_new(struct import_feed *f, const char *path, u64 begin);
void follow_free(struct follow *w);
/* Some of the writes up to `end`. *left: there are more. False: problem. */
bool follow_some(struct follow *w, u64 end, bool *left);
bool follow_settle(struct follow *w); /* all that was read is done */
/* All that was read is done, and the state says so. */
bool follow_drain(struct follow *w);
bool follow_must_begin_anew(const struct follow *w); /* why: the problem */

/* ---- import_words.c ---- */

enum words_kind {
    WORDS_NOTHING, /* there is nothing to do here */
    WORDS_CALL,    /* of keys that it names */
    WORDS_APART,   /* one call for each `step` arguments from the second one on */
    WORDS_ALONE,   /* keys of several databases: nothing before or behind it is under way */
    WORDS_EMPTY,   /* a database, or all of them */
    WORDS_LIBRARY, /* of functions */
    WORDS_STRANGE, /* not known here */
};
struct words_apart {
    u32 step;
    u32 options_at; /* the words from here on, at most two, end each call */
};
/* What a write that a master passes on is here: the arguments may be exchanged for others, which lie in `room`. */
enum words_kind import_words(struct import *m, u8 db, str words[], u32 *count,
                             struct words_apart *apart, struct buf *room);
/* WORDS_STRANGE for a command that is not known here; else what import_words returns. */
enum words_kind import_kind_of(str name);
#define IMPORT_WORDS_MORE 3 /* so many more there may be */

/* ---- import_state.c ---- */

bool state_read(const char *dir, struct import_state *out);
bool state_write(const char *dir, const struct import_state *s);
bool keys_read(const char *dir, const char *name, struct import_keys *out);
bool keys_append(const char *dir, const char *name, const struct import_key *key);
bool keys_write(const char *dir, const char *name, const struct import_keys *keys);
