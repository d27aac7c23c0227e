/* A spec describes a cluster's configuration as a sorted list of objects, each with named texts. A
 * file and a running cluster are both read into this form. docs/reference/spec.md has the file's
 * format. A zeroed spec is empty, and a spec owns all its texts, each of which ends with a NUL. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"

#define SPEC_VERSION        1
#define SPEC_FILE_BYTES_MAX (64 * MIB)
#define SPEC_NAME_BYTES_MAX 255

enum spec_kind {
    SPEC_SETTINGS,
    SPEC_KAFKA,
    SPEC_NODE,
    SPEC_KEYSPACE,
    SPEC_BUCKET,
    SPEC_TOPIC,
    SPEC_ROLE,
    SPEC_USER,
    /* These belong to a keyspace or a bucket. */
    SPEC_FUNCTION,
    SPEC_INDEX,
    SPEC_ALIAS,
    SPEC_TRIGGER,
    SPEC_VIEW,
    SPEC_PROCESSOR,
    SPEC_ORIGIN,
    SPEC_LINK,
    SPEC_DATASET,
    SPEC_KINDS
};

struct spec_kind_info {
    const char *section, *noun;
    const char *shorthand; /* the field that a single value stands for; NULL: there is none */
    bool is_single;        /* the section is one object without a name */
};
extern const struct spec_kind_info spec_kinds[SPEC_KINDS];

static inline bool spec_is_nested(enum spec_kind kind) { return kind >= SPEC_FUNCTION; }
static inline bool spec_is_keyspace(enum spec_kind kind)
{
    return kind == SPEC_KEYSPACE || kind == SPEC_BUCKET;
}
static inline bool spec_is_consumer(enum spec_kind kind)
{
    return kind >= SPEC_TRIGGER && kind <= SPEC_PROCESSOR;
}

struct spec_id {
    enum spec_kind kind;
    str keyspace, name;
};

struct spec_field { /* the items of a list are adjacent fields of one name */
    str name, value;
    str content; /* of the file that the value names */
    u32 line;
    bool is_hidden; /* `quorate spec` does not print it */
};

enum spec_password { SPEC_PASSWORD_UNKNOWN, SPEC_PASSWORD_SAME, SPEC_PASSWORD_OTHER };

struct spec_facts {     /* of an object in a cluster */
    bool is_implicit;   /* it is neither printed nor pruned */
    bool is_incomplete; /* an interrupted command has left it, and the same command completes it */
    str pending;        /* its state, while that is one that --wait waits to end */
    u64 serial;         /* differs if it was dropped and created again */
    str rack;
    bool has_keys;         /* known only of a keyspace that is to get a view or a link */
    u32 unread;            /* of a keyspace: a bit for each nested kind whose listing was refused */
    str refusal;           /* the latest of those refusals */
    str dataset_refusal;   /* apart from `unread`, because no warning reports this refusal */
    str dataset;           /* of an index or an alias: a data set that needs it */
    str epsilon, per_user; /* the budget of a data set, unless that is locked */
    u32 password_count;
    bool has_scram;
    enum spec_password password; /* compared with the file's */
};

struct spec_object {
    struct spec_id id;
    u32 line;
    struct spec_field *fields;
    u32 field_count, field_cap;
    struct spec_facts facts;
};

struct spec {
    struct mem_arena arena;
    struct spec_object **objects;
    u32 count, cap;
    u32 sections;         /* a bit for each top-level kind that the spec covers */
    u32 level;            /* of a cluster */
    bool has_newer_rules; /* of a cluster: this program cannot parse the rules of some user */
};

struct spec_problems { /* zero: none */
    struct spec_problem {
        u32 line; /* 0: it has none */
        char text[1200];
    } all[20];
    u32 count; /* further problems are not kept */
};

/* Returns false. */
bool spec_fail(struct spec_problems *p, u32 line, const char *format, ...) PRINTF_LIKE(3, 4);

void spec_done(struct spec *s);
str spec_keep(struct mem_arena *arena, str text); /* a copy with a NUL behind it */

struct spec_object *spec_add(struct spec *s, struct spec_id id, u32 line); /* NULL: it exists */
struct spec_field *spec_add_field(struct spec *s, struct spec_object *o, str name, str value);

struct spec_object *spec_find(const struct spec *s, struct spec_id id); /* or NULL */
struct spec_object *spec_find_keyspace(const struct spec *s, str name); /* or bucket, or NULL */
/* The object of a kind that follows the id of `after`, or the first one. NULL: there is none. */
struct spec_object *spec_next(const struct spec *s, enum spec_kind kind,
                              const struct spec_object *after);
/* The same among the definitions of one keyspace. */
struct spec_object *spec_next_in(const struct spec *s, enum spec_kind kind, str keyspace,
                                 const struct spec_object *after);
#define SPEC_EACH(o, s, kind)                                                                      \
    for (struct spec_object * (o) = NULL; ((o) = spec_next((s), (kind), (o)));)

const struct spec_field *spec_field(const struct spec_object *o, const char *name); /* or NULL */
str spec_value(const struct spec_object *o, const char *name); /* empty: it is absent */
bool spec_field_is(const struct spec_field *f, const char *name);
bool spec_is_builtin(struct spec_id id); /* the keyspaces and the user that every cluster has */

struct spec_label {
    char text[3 * SPEC_NAME_BYTES_MAX];
};
struct spec_label spec_label(struct spec_id id); /* "index by-city of shop" */
/* Appends bytes that differ when the object has changed. NULL appends nothing. */
void spec_fingerprint(const struct spec_object *o, struct buf *out);

/* Appends the shortest spelling of the rules, without secrets. False: they are not understood. */
bool spec_shorten_rules(enum spec_kind kind, str rules, struct buf *out);

/* read.c. `out` needs spec_done in any case. */
bool spec_read(str text, struct spec *out, struct spec_problems *problems);
/* write.c: YAML that spec_read turns into the same objects. */
void spec_write(const struct spec *s, struct buf *out);
/* files.c: reads the files that the spec names, relative to the directory of `path`. */
bool spec_read_files(struct spec *s, const char *path, struct spec_problems *problems);
