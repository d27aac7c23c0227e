/* Lua scripts as Redis runs them, in a sandbox that comes to the same end wherever it runs: result,
 * errors, and the step or byte at which a script is stopped are a function of its text, its
 * arguments and what the host answers. It knows of no keyspace: commands go to the host.
 *
 *     struct script_engine *e = script_engine_new();
 *     enum script_end end = script_run(e, &script, &host, &writer);
 *     script_engine_free(e);
 *
 * docs/design/redis.md has what makes it so. */
#pragma once

#include "wire/resp/resp.h"

/* One interpreter, for one thread. It keeps compiled scripts, so it is best shared by many keyspaces. */
struct script_engine;
struct script_engine *script_engine_new(void);
void script_engine_free(struct script_engine *e); /* NULL is accepted; with the rest of its pool */
/* An engine of the pool that no suspended caller uses. Its work goes to `meter`. *pool begins as NULL. */
struct meter;
struct script_engine *script_engine_idle(struct script_engine **pool, struct meter *meter);

/* What scripts find in their globals. Step counts depend on it, so a released version never changes. */
enum script_api {
    SCRIPT_API_1, /* of Redis 7.0; a new engine has this one */
    SCRIPT_API_2, /* with what Redis 8 and Valkey added */
    SCRIPT_API_3, /* the same globals; every processor computes as x86-64 does */
    SCRIPT_APIS
};
/* For the calls that follow. */
void script_engine_use(struct script_engine *e, enum script_api api);

#define SCRIPT_SHA_TEXT 40
struct script_sha { /* a script's name: the SHA-1 of its text, in lower case digits */
    u8 text[SCRIPT_SHA_TEXT];
};
void script_sha_of(str body, struct script_sha *out);

/* The next word of a line, in which spaces part them. */
bool script_next_word(str *line, str *word);

enum script_flags {
    SCRIPT_NO_WRITES = BIT(0),
    SCRIPT_ALLOW_OOM = BIT(1),
    SCRIPT_ALLOW_STALE = BIT(2),
    SCRIPT_NO_CLUSTER = BIT(3),
    SCRIPT_ALLOW_CROSS_SLOT_KEYS = BIT(4),
};
#define SCRIPT_FLAGS 5
const char *script_flag_name(u32 bit);       /* of BIT(bit) */
bool script_flag_find(str name, u32 *flags); /* adds it */
struct script_shebang { /* what a script's first line says; a script without has zeros */
    size_t bytes;       /* of that line */
    u32 flags;
};
/* False: the line is wrong, and the error is written. */
bool script_read_shebang(str body, struct script_shebang *out, struct resp_writer *w);

struct script {
    str name;                     /* for its errors: the digits of its SHA-1, or the function's */
    const struct script_sha *sha; /* of the whole text */
    str body;                     /* without a shebang */
    str function;                 /* one of the library that body is; empty: body is a script */
    str caller;                   /* a function's third argument; empty: it has two */
    const str *keys, *args;
    u32 key_count, arg_count;
    u64 seed;      /* of math.random */
    u64 steps_max; /* of about 10 ns */
    size_t reply_bytes_max;
};

struct script_host {
    void *context;
    /* redis.call: one command. The reply is appended in RESP, protocol 2 or 3. False: the script
     * ends here, and nothing in it can prevent that. */
    bool (*call)(void *context, const str *argv, u32 argc, u8 proto, struct buf *reply,
                 u64 *steps);                                /* what it took */
    bool (*knows)(void *context, const str *argv, u32 argc); /* is there such a command? */
    bool (*may)(void *context, const str *argv,
                u32 argc); /* may who runs the script run it? NULL: all */
    /* steps_max is reached, with so many: how many may it take now? It may rest in here. NULL: no more. */
    u64 (*more)(void *context, u64 steps);
    bool has_newer_errors; /* the texts of Redis 7.4 */
};

enum script_end {
    SCRIPT_DONE,         /* the reply, which may be an error, is written */
    SCRIPT_NOT_COMPILED, /* the error is written */
    /* Nothing is written, and what the script did must be undone: */
    SCRIPT_OUT_OF_STEPS,
    SCRIPT_OUT_OF_MEMORY,
    SCRIPT_OUT_OF_ROOM, /* its reply is longer than it may be */
    SCRIPT_STOPPED,     /* by the host */
};
enum script_end script_run(struct script_engine *e, const struct script *s,
                           const struct script_host *host, struct resp_writer *w);

size_t script_heap_bytes(const struct script_engine *e);
u64 script_steps(const struct script_engine *e); /* of the latest run, or so far */

/* Does it compile? If not, the error is written as SCRIPT LOAD answers it. */
bool script_check(struct script_engine *e, str body, const struct script_sha *sha,
                  struct resp_writer *w);

/* ---- Libraries of functions ---- */

struct script_function {
    str name, description;
    bool is_described;
    u32 flags; /* enum script_flags */
};
/* Load a library, and tell of each function that it registers. False: the error is written, as FUNCTION
 * LOAD answers it. */
bool script_load_library(struct script_engine *e, str body, const struct script_sha *sha,
                         void (*found)(void *context, const struct script_function *f),
                         void *context, struct resp_writer *w);
/* Letters, digits and underscores. */
bool script_is_name(str name);

#define SCRIPT_MEMORY_MAX ((size_t)64 << 20) /* besides the interpreter and the script's text */
