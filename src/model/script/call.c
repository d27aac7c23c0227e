/* A call of a script or a function: it runs on its image, and its result or error becomes a reply. */
#include "model/script/engine.h"

#include "base/assert.h"

/* ---- errors ---- */

/* What an error becomes: a table with its sentence, and where it happened. */
int script_note_place(lua_State *L)
{
    lua_Debug place;
    bool known = false;

    lua_settop(L, 1);
    for (int level = 1; level <= 2 && !known; level++) {
        if (!lua_getstack(L, level, &place)) break;
        lua_getinfo(L, "Sl", &place);
        known = strcmp(place.what, "C") != 0;
    }
    if (!lua_istable(L, 1)) {
        lua_newtable(L);
        lua_pushfstring(L, "ERR %s", lua_isstring(L, 1) ? lua_tostring(L, 1) : luaL_typename(L, 1));
        lua_setfield(L, -2, "err");
    }
    if (!known) return 1;
    lua_pushstring(L, place.source);
    lua_setfield(L, -2, "source");
    lua_pushinteger(L, place.currentline);
    lua_setfield(L, -2, "line");
    return 1;
}

static void reply_error(lua_State *L, struct resp_writer *w)
{
    str name = engine_of(L)->script->name;

    if (!lua_istable(L, -1)) script_note_place(L); /* an error in the handling of one */
    lua_getfield(L, -1, "err");
    lua_getfield(L, -2, "source");
    lua_getfield(L, -3, "line");
    const char *text = lua_tostring(L, -3), *source = lua_tostring(L, -2);
    if (!text) text = "ERR unknown error";
    if (source)
        resp_errorf(w, "%s script: %.*s, on %s:%d.", text, STR_ARG(name), source,
                    (int)script_to_i64(lua_tonumber(L, -1)));
    else
        resp_errorf(w, "%s script: %.*s", text, STR_ARG(name));
}

/* ---- a call ---- */

static void push_strings(lua_State *L, const str *strings, u32 count)
{
    lua_createtable(L, (int)count, 0);
    for (u32 i = 0; i < count; i++) {
        lua_pushlstring(L, (const char *)strings[i].at, strings[i].len);
        lua_rawseti(L, -2, (int)i + 1);
    }
}

/* A script finds keys and arguments in globals, a function is given them. How many has it? */
static int push_call(lua_State *L, const struct script *s)
{
    if (s->function.len) {
        lua_rawgeti(L, LUA_REGISTRYINDEX, REGISTRY_FUNCTIONS);
        lua_pushlstring(L, (const char *)s->function.at, s->function.len);
        lua_rawget(L, -2);
        lua_replace(L, -2);
        push_strings(L, s->keys, s->key_count);
        push_strings(L, s->args, s->arg_count);
        if (!s->caller.len) return 2;
        lua_pushlstring(L, (const char *)s->caller.at, s->caller.len);
        return 3;
    }
    lua_rawgeti(L, LUA_REGISTRYINDEX, REGISTRY_GLOBALS);
    push_strings(L, s->keys, s->key_count);
    lua_setfield(L, -2, "KEYS");
    push_strings(L, s->args, s->arg_count);
    lua_setfield(L, -2, "ARGV");
    lua_pop(L, 1);
    lua_rawgeti(L, LUA_REGISTRYINDEX, REGISTRY_SCRIPT);
    return 0;
}

static int run(lua_State *L)
{
    struct script_engine *e = engine_of(L);
    struct resp_writer w = {&e->out, *(const u8 *)lua_touserdata(L, 1)};

    lua_settop(L, 0);
    lua_rawgeti(L, LUA_REGISTRYINDEX, REGISTRY_HANDLER);
    int failed = lua_pcall(L, push_call(L, e->script), 1, 1);
    script_go_on(L);
    if (failed)
        reply_error(L, &w);
    else
        script_give_reply(L, &w, e->script->reply_bytes_max);
    return 0;
}

bool script_check(struct script_engine *e, str body, const struct script_sha *sha,
                  struct resp_writer *w)
{
    if (script_load(e, sha)) return true;
    const char *why = script_compile(e, body, "@user_script");
    if (why)
        resp_errorf(w, "ERR Error compiling script (new function): %s", why);
    else
        script_keep(e, sha);
    return !why;
}

enum script_end script_run(struct script_engine *e, const struct script *s,
                           const struct script_host *host, struct resp_writer *w)
{
    u8 proto = w->proto;

    assert(!e->script); /* a script starts no other */
    bool is_there = s->function.len ? script_load_library(e, s->body, s->sha, NULL, NULL, w)
                                    : script_check(e, s->body, s->sha, w);
    if (!is_there) return SCRIPT_NOT_COMPILED;
    e->script = s;
    e->steps_max = s->steps_max;
    e->host = host;
    e->proto = 2;
    script_seed(e, s->seed);
    buf_clear(&e->out);
    int failed = lua_cpcall(e->lua, run, &proto);
    if (failed && e->end == SCRIPT_DONE) e->end = SCRIPT_OUT_OF_MEMORY;
    e->script = NULL;
    if (e->end == SCRIPT_DONE) buf_append_str(w->out, buf_str(&e->out));
    arena_discard(&e->arena, 0);
    if (e->out.cap > MIB) buf_done(&e->out);
    if (e->reply.cap > MIB) buf_done(&e->reply);
    return e->end;
}
