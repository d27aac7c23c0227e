/* Between the files of this folder: the interpreter at work, and what libraries share. */
#pragma once

#include "model/script/arena.h"
#include "model/script/builtin.h"
#include "model/script/script.h"

#include <lua5.1/lauxlib.h>
#include <lua5.1/lua.h>
#include <stdlib.h>

struct image { /* the arena with a script compiled in it */
    struct script_sha sha;
    enum script_api api;
    u8 *bytes;
    size_t len;
    u64 used_at;
};

/* What the interpreter keeps at which place of its registry. */
enum { REGISTRY_SCRIPT = 1, REGISTRY_HANDLER, REGISTRY_GLOBALS, REGISTRY_FUNCTIONS };

struct script_engine {
    struct arena arena;
    lua_State *running; /* or the coroutine that has come to work */
    lua_State *lua;     /* lies in the arena, at the same place whenever it is loaded */
    enum script_api api;
    struct image clean[SCRIPT_API_2 + 1]; /* the arena with the libraries alone */
    struct image *images;
    u32 image_count, image_cap;
    size_t image_bytes;
    u64 now; /* counts runs: who was used last */
    lua_CFunction builtins[BUILTINS];
    struct script_engine *next; /* script_engine_idle */
    struct meter *meter;        /* of its latest user; may be NULL */
    u64 unmetered_steps;
    bool is_at_meter;

    /* of the run */
    const struct script *script;
    const struct script_host *host;
    struct library_load *library; /* what redis.register_function fills, while one is loaded */
    u64 steps, steps_max;
    enum script_end end;        /* not SCRIPT_DONE: every way on is closed */
    struct drand48_data random; /* the state of math.random */
    u8 proto;                   /* of the replies that the script sees */
    struct buf arguments;       /* room for those of a redis.call */
    struct buf reply;           /* of the latest one */
    struct buf out;             /* what the script returned */
};

enum { SCRIPT_LOOK_EVERY = 256 };  /* instructions */
enum { SCRIPT_NUMBER_STEPS = 50 }; /* to print one or read it */

static inline struct script_engine *engine_of(lua_State *L)
{
    void *e;
    lua_getallocf(L, &e);
    return e;
}

/* Work that no instruction stands for. It does not come back if there are no steps left. */
void script_charge(lua_State *L, u64 steps);
int script_parse(lua_State *L, str source, const char *name); /* luaL_loadbuffer with the meter */
/* So much was looked at or copied. */
static inline void script_charge_bytes(lua_State *L, size_t bytes) { script_charge(L, bytes / 64); }
/* After whatever may have caught an error: that the script has to end is not to be caught. */
void script_go_on(lua_State *L);
int script_stop(lua_State *L, enum script_end why);

/* ---- Images: engine.c ---- */

/* The arena is as it was when this was kept; or, false, holds the libraries alone. */
bool script_load(struct script_engine *e, const struct script_sha *sha);
void script_load_clean(struct script_engine *e);
void script_keep(struct script_engine *e, const struct script_sha *sha); /* as it is now */
/* Into REGISTRY_SCRIPT; else what is wrong. */
const char *script_compile(struct script_engine *e, str body, const char *name);
int script_note_place(lua_State *L); /* the handler of errors */

void script_seed(struct script_engine *e, u64 seed);

/* ---- What scripts may read and not change: protect.c ---- */

/* Put an empty table in the place of the one on top, which is seen through it. */
void script_protect(lua_State *L);
/* If the table at `at` is such a one, push what is seen through it. */
bool script_protected(lua_State *L, int at);
int script_readonly_error(lua_State *L);

/* Let the protected table on top be seen through to the one below it, which is taken. */
void script_protect_other(lua_State *L);

/* ---- Values ---- */

static inline bool script_follows_x86(lua_State *L) { return engine_of(L)->api >= SCRIPT_API_3; }
/* As a conversion does on x86-64: what does not fit is the least number. */
i64 script_to_i64(double v);
/* Integer arguments by that rule. luaL_checkinteger and its kin depend on the processor. */
i64 script_check_i64(lua_State *L, int arg);
i64 script_opt_i64(lua_State *L, int arg, i64 absent);
/* The next reply in *r becomes a value on the stack. */
void script_push_reply(lua_State *L, str *r);
/* The value on top as a reply; it is taken. */
void script_give_reply(lua_State *L, struct resp_writer *w, size_t bytes_max);

/* ---- Bytes under construction, in the interpreter's memory ---- */

struct text {
    lua_State *L;
    int at; /* a place of the stack, which must stay */
    u8 *data;
    size_t len, cap;
    u8 first[256];
};
void text_begin(struct text *t, lua_State *L);
u8 *text_room(struct text *t, size_t bytes);
void text_push(struct text *t); /* the string, on top */
/* Appends *rest up to the first `stop`, byte by byte. If there is one, *rest moves past it. */
bool text_add_until(struct text *t, str *rest, u8 stop);
static inline void text_add(struct text *t, const void *data, size_t bytes)
{
    mem_copy(text_room(t, bytes), data, bytes);
    t->len += bytes;
}
static inline void text_add_u8(struct text *t, u8 byte)
{
    *text_room(t, 1) = byte;
    t->len++;
}
static inline void text_add_text(struct text *t, const char *text)
{
    text_add(t, text, strlen(text));
}

static inline str script_check_str(lua_State *L, int at)
{
    size_t len;
    const char *data = luaL_checklstring(L, at, &len);
    return str_from(data, len);
}

/* The offset in `s` of the byte at a position from 1, or back from -1, clamped to 0..s.len. */
static inline size_t script_offset_of(str s, i64 position)
{
    if (position < 0) return s.len - size_min(-(size_t)position, s.len);
    return position ? size_min((size_t)position - 1, s.len) : 0;
}

/* ---- Libraries: each pushes its table ---- */

void script_open_base(lua_State *L); /* into the table on top */
void script_open_string(lua_State *L);
void script_open_table(lua_State *L);
void script_open_math(lua_State *L);
void script_open_redis(lua_State *L);
void script_open_os(lua_State *L);
void script_open_json(lua_State *L);
void script_extend_json(lua_State *L); /* the table on top, to SCRIPT_API_2 */
void script_open_msgpack(lua_State *L);
void script_open_struct(lua_State *L);
void script_open_bit(lua_State *L);
void script_add_functions(lua_State *L, const luaL_Reg *functions); /* to the table on top */
