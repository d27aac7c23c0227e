/* `quorate import`: another server's keys, or those of its files, into a keyspace. Its parts:
 *
 *   import_cmd.c       the command line, and which step follows which
 *   import_place.c     addresses, users, and the databases that are taken
 *   import_replica.c   a process that is a replica of the source: its snapshot and its writes into files
 *   import_snapshot.c  the keys of a dump file into the keyspace
 *   import_follow.c    writes behind that, each once and in their order
 *   import_words.c     what a write of Redis becomes here
 *   import_values.c    one value into the keyspace
 *   import_compare.c   are both the same? and copying what is not
 *   import_times.c     when keys end
 *   import_groups.c    what a master does not tell of streams
 *   import_state.c     what is known when it is killed
 *   import_keys.c      sets of keys
 *
 * While writes are followed no key may end here by itself: its source may have given it more time, and says so a moment later. So
 * times to end at are IMPORT_HELD_MS later until the switch. */
#pragma once

#include "cli/import_keys.h"
#include "cli/loader.h"

#include <stdio.h>

#define IMPORT_HELD_MS     100000000000000 /* 3,170 years */
#define IMPORT_DATABASES   16
#define IMPORT_PATH_MAX    600
#define IMPORT_MASTERS_MAX 64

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
    const char *keyspace; /* NULL: the default one, with its databases */
    enum import_conflict on_conflict;
    bool dry_run, json, verify, switches;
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
    struct loader calls; /* of its session */
    struct loader ask;   /* its server */
    struct follow *follow;
    nanos saved_at;
    u64 applied; /* bytes of its writes that were read, for the lag */
};

enum import_phase { IMPORT_WAITS, IMPORT_LOADS, IMPORT_FOLLOWS, IMPORT_COMPARES, IMPORT_SWITCHES };

struct import {
    struct import_options o;
    int stop_fd, lock_fd;
    bool goes_on;     /* it was begun before */
    bool wrote;       /* something into the keyspace */
    struct loader to; /* reads and values; answers go to whoever `take` names now */
    struct import_feed *feeds;
    u32 feed_count;
    struct import_keys
        aside; /* keys that do not follow the source's writes; mark: enum import_mark */
    struct import_keys before; /* in the keyspace before all this */
    struct import_keys near;   /* that end soon: import_times.c */
    struct import_keys read; /* streams whose groups read while all is compared: import_groups.c */
    u64 near_until_ms;       /* others have their own times already; 0: all are held */
    bool holds_times;
    struct buf last_ends; /* u64 ms each, of keys that got their own times while nobody writes */

    enum import_phase phase;
    u64 keys, all_keys, bytes, all_bytes, writes;
    nanos begun, shown_at;
    bool is_screen, switched;
    u64 expired, left; /* keys; left: of databases that have no place */
    u64 compared;      /* and found to be the same */
    struct buf hard;   /* RESTOREs that were refused: db:u8 | bytes:u32 | request */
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
    KEY_OF_MODULE,
    KEY_REFUSED, /* for another reason */
};
void import_set_aside(struct import *m, u8 db, str key, enum import_mark why);
/* A word about the whole, for the end. */
void import_tell(struct import *m, const char *format, ...) PRINTF_LIKE(2, 3);
void import_show(struct import *m, bool at_once); /* how far it is */
/* Where something takes long: writes are followed meanwhile. */
bool import_goes_on(struct import *m);

/* ---- import_live.c, import_switch.c, import_files.c ---- */

bool import_server(struct import *m);
void import_stop(struct import *m, bool whole); /* its replicas; whole: nothing goes on later */
bool import_switch(struct import *m);
/* The same from a source that lets nobody be its replica: by comparing again and again. */
bool import_by_passes(struct import *m);
bool import_files(struct import *m);
bool import_note_before(struct import *m); /* take the directory; what is in the keyspace already */
void import_say_switched(struct import *m, u64 ms, bool paused);
u64 import_lag(struct import *m); /* bytes of writes that are not done here yet */

/* ---- import_place.c ---- */

/* redis://[user:password@]host:port[/db] */
bool import_read_url(const char *text, struct import_source *out, char *problem, size_t size);
void import_open_source(struct import *m, const struct import_source *s, struct loader *l);
void import_open_target(struct import *m, struct loader *l);
/* The database here of one there. False: there is none. */
bool import_db(const struct import *m, u64 there, u8 *here);
/* One command to a server, and its reply; an error is a reply. False: there is none; problem. */
bool import_ask(struct loader *l, const str *words, u32 count, struct buf *reply);
/* All masters of a cluster, or the one that was named. */
bool import_find_masters(struct import *m);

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
/* All are there, or in m->aside. */
bool import_end_values(struct import *m);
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
    u64 same, other, missing, more; /* keys: equal, different, only there, only here */
    bool copies;                    /* what is different is made equal */
    struct import_keys *doubtful;   /* gets those that were different; NULL: they are told */
};
bool import_compare_file(struct import *m, str file, struct comparison *c);
bool import_compare_source(struct import_feed *f, struct comparison *c);
/* Those that changed alone: import_key's mark of it is taken away. */
bool import_compare_keys(struct import_feed *f, struct import_keys *keys, struct comparison *c);
/* Those that were different: the ones that are the same now go out of the set. */
bool import_look_again(struct import *m, struct import_keys *doubtful);
/* Keys that only the keyspace has, of all feeds; with c->copies they go. */
bool import_compare_more(struct import *m, struct comparison *c);
/* Deletes every key that this master's earlier snapshot and writes have brought. */
bool import_remove_keys_of(struct import_feed *f);
/* The next keys: [bytes:u32 key]*, appended. *cursor is empty before the first ones, and 0 behind the last. */
bool import_scan(struct loader *l, u64 db, struct buf *cursor, struct buf *keys);

/* ---- import_groups.c ---- */

/* A write that the source passed on may stand for a read. */
void import_note_groups(struct import *m, u8 db, const str *words, u32 count);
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
    return ms >= IMPORT_HELD_MS ? ms - IMPORT_HELD_MS : ms;
}

/* ---- import_follow.c ---- */

/* The writes of a file from state.stream_at on; the file's first byte is that one of `begin`. */
struct follow *follow_new(struct import_feed *f, const char *path, u64 begin);
void follow_free(struct follow *w);
/* Some of the writes up to `end`. *left: there are more. False: problem. */
bool follow_some(struct follow *w, u64 end, bool *left);
/* All that was read is done, and the state says so. */
bool follow_drain(struct follow *w);
bool follow_must_begin_anew(const struct follow *w); /* why: the problem */
/* How much of an append-only file from byte `from` on is whole: a crash may have left a part of a command, or of a transaction. */
bool follow_check(struct import *m, const char *path, u64 from, u64 *end, u64 *commands);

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
/* What a write that a master passes on is here: the arguments may be exchanged for others, which lie in `room`. */
enum words_kind import_words(struct import *m, u8 db, str words[], u32 *count, u32 *step,
                             struct buf *room);
#define IMPORT_WORDS_MORE 3 /* so many more there may be */

/* ---- import_state.c ---- */

bool state_read(const char *dir, struct import_state *out);
bool state_write(const char *dir, const struct import_state *s);
bool keys_read(const char *dir, const char *name, struct import_keys *out);
bool keys_write(const char *dir, const char *name, const struct import_keys *keys);
