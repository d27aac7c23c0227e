/* The functions without a library's name. Those that Lua has and that are harmless are taken as they
 * are; those that catch errors, show addresses or see through protected tables are ours. */
#include "model/script/engine.h"

#include <lua5.1/lualib.h>

enum { CATCH_STEPS = 16 };
enum { OURS = 1 }; /* upvalue: Lua's own function */

/* Lua's function on the same arguments. */
static int call_own(lua_State *L)
{
    lua_pushvalue(L, lua_upvalueindex(OURS));
    lua_insert(L, 1);
    lua_call(L, lua_gettop(L) - 1, LUA_MULTRET);
    return lua_gettop(L);
}

/* ---- coroutines ---- */

/* Each counts its instructions by itself, up to the next look at them. */
static int coroutine_create(lua_State *L)
{
    script_charge(L, SCRIPT_LOOK_EVERY);
    return call_own(L);
}

static int coroutine_resume(lua_State *L)
{
    struct script_engine *e = engine_of(L);
    lua_State *caller = e->running;

    if (lua_isthread(L, 1)) e->running = lua_tothread(L, 1);
    (void)call_own(L); /* it catches all errors but that of a wrong argument */
    e->running = caller;
    script_go_on(L);
    return lua_gettop(L);
}

/* What coroutine.wrap gives: upvalues are our resume and the coroutine. */
static int resume_wrapped(lua_State *L)
{
    lua_pushvalue(L, lua_upvalueindex(1));
    lua_insert(L, 1);
    lua_pushvalue(L, lua_upvalueindex(2));
    lua_insert(L, 2);
    lua_call(L, lua_gettop(L) - 1, LUA_MULTRET);
    if (lua_toboolean(L, 1)) return lua_gettop(L) - 1;
    lua_settop(L, 2);
    if (lua_isstring(L, 2)) { /* where it was called */
        luaL_where(L, 1);
        lua_insert(L, 2);
        lua_concat(L, 2);
    }
    return lua_error(L);
}

/* Upvalues are our create and our resume. */
static int coroutine_wrap(lua_State *L)
{
    lua_settop(L, 1);
    lua_pushvalue(L, lua_upvalueindex(2));
    lua_pushvalue(L, lua_upvalueindex(1));
    lua_pushvalue(L, 1);
    lua_call(L, 1, 1);
    lua_pushcclosure(L, resume_wrapped, 2);
    return 1;
}

/* ---- errors ---- */

/* What a script catches of a failed command is its sentence. */
static int end_pcall(lua_State *L, int status)
{
    script_go_on(L);
    lua_pushboolean(L, status == 0);
    lua_insert(L, 1);
    if (status && lua_istable(L, 2)) {
        lua_getfield(L, 2, "err");
        if (lua_isstring(L, -1))
            lua_replace(L, 2);
        else
            lua_pop(L, 1);
    }
    return lua_gettop(L);
}

static int base_pcall(lua_State *L)
{
    luaL_checkany(L, 1);
    script_charge(L, CATCH_STEPS);
    return end_pcall(L, lua_pcall(L, lua_gettop(L) - 1, LUA_MULTRET, 0));
}

/* Behind the end nobody's handler runs: there Lua looks at no limit, as it is inside of the look. */
static int handle(lua_State *L)
{
    if (engine_of(L)->end != SCRIPT_DONE) return 1;
    lua_pushvalue(L, lua_upvalueindex(1));
    lua_insert(L, 1);
    lua_call(L, lua_gettop(L) - 1, 1);
    return 1;
}

static int base_xpcall(lua_State *L)
{
    luaL_checkany(L, 2);
    script_charge(L, CATCH_STEPS);
    lua_settop(L, 2);
    lua_pushcclosure(L, handle, 1);
    int results = builtin_call(L, BUILTIN_XPCALL);
    script_go_on(L);
    return results;
}

/* ---- tables ---- */

/* How Lua 5.1 keeps a table, up to what is read here. */
struct table_head {
    void *next;
    u8 type, marked, flags, node_bits;
    void *metatable, *array, *nodes, *last_free, *gray;
    u32 array_len;
};

/* The first element may lie behind the places of all that were removed. */
static void charge_first(lua_State *L, int at)
{
    const struct table_head *t = lua_topointer(L, at);
    script_charge(L, (t->array_len + ((u64)1 << t->node_bits)) / 8);
}

/* If the first argument is a protected table, the table behind it takes its place. */
static bool unwrap_protected(lua_State *L)
{
    if (!lua_istable(L, 1) || !script_protected(L, 1)) return false;
    lua_replace(L, 1);
    return true;
}

/* Where objects are keys the order would be that of their addresses. */
static int base_next(lua_State *L)
{
    unwrap_protected(L);
    if (lua_istable(L, 1) && lua_isnoneornil(L, 2)) charge_first(L, 1);
    if (builtin_call(L, BUILTIN_NEXT) == 1) return 1;
    int type = lua_type(L, -2);
    if (type == LUA_TTABLE || type == LUA_TFUNCTION || type == LUA_TTHREAD || type == LUA_TUSERDATA)
        return luaL_error(L, "a table whose keys are %ss has no order here", luaL_typename(L, -2));
    return 2;
}

static int base_pairs(lua_State *L)
{
    luaL_checktype(L, 1, LUA_TTABLE);
    lua_pushvalue(L, lua_upvalueindex(1));
    lua_pushvalue(L, 1);
    lua_pushnil(L);
    return 3;
}

static int base_rawget(lua_State *L)
{
    unwrap_protected(L);
    return builtin_call(L, BUILTIN_RAWGET);
}

/* What stays on the stack stays alive, and the collector's progress shows in step counts. */
static void drop_arguments_after(lua_State *L, int last)
{
    if (lua_gettop(L) > last) lua_settop(L, last);
}

/* Here and in setmetatable, the builtin's error about a bad argument comes before ours. */
static int base_rawset(lua_State *L)
{
    if (lua_istable(L, 1)) drop_arguments_after(L, 3);
    if (lua_gettop(L) == 3 && unwrap_protected(L)) return script_readonly_error(L);
    return builtin_call(L, BUILTIN_RAWSET);
}

static int base_setmetatable(lua_State *L)
{
    if ((lua_isnil(L, 2) || lua_istable(L, 2)) && unwrap_protected(L))
        return script_readonly_error(L);
    return builtin_call(L, BUILTIN_SETMETATABLE);
}

static int base_getmetatable(lua_State *L)
{
    drop_arguments_after(L, 1);
    unwrap_protected(L);
    return builtin_call(L, BUILTIN_GETMETATABLE);
}

/* ---- values as text ---- */

/* Objects are told apart by a count, in place of their address. */
static lua_Number count_of(lua_State *L, int at)
{
    static const char counts;

    lua_pushlightuserdata(L, (void *)&counts);
    lua_rawget(L, LUA_REGISTRYINDEX);
    if (lua_isnil(L, -1)) {
        lua_pop(L, 1);
        lua_newtable(L);
        lua_pushlightuserdata(L, (void *)&counts);
        lua_pushvalue(L, -2);
        lua_rawset(L, LUA_REGISTRYINDEX);
    }
    lua_pushvalue(L, at);
    lua_rawget(L, -2);
    if (lua_isnil(L, -1)) {
        lua_rawgeti(L, -2, 0);
        lua_Number count = lua_tonumber(L, -1) + 1;
        lua_pop(L, 2);
        lua_pushnumber(L, count);
        lua_rawseti(L, -2, 0);
        lua_pushvalue(L, at);
        lua_pushnumber(L, count);
        lua_rawset(L, -3);
        lua_pushnumber(L, count);
    }
    lua_Number count = lua_tonumber(L, -1);
    lua_pop(L, 2);
    return count;
}

static int base_tostring(lua_State *L)
{
    luaL_checkany(L, 1);
    lua_settop(L, 1);
    if (luaL_callmeta(L, 1, "__tostring")) return 1;
    switch (lua_type(L, 1)) {
    case LUA_TNUMBER:
        script_charge(L, SCRIPT_NUMBER_STEPS);
        lua_tostring(L, 1);
        break;
    case LUA_TSTRING: break;
    case LUA_TBOOLEAN: lua_pushstring(L, lua_toboolean(L, 1) ? "true" : "false"); break;
    case LUA_TNIL: lua_pushliteral(L, "nil"); break;
    case LUA_TLIGHTUSERDATA: lua_pushliteral(L, "userdata: (nil)"); break;
    default: {
        char text[64];
        int len = snprintf(text, sizeof text, "%s: 0x%012llx", luaL_typename(L, 1),
                           (unsigned long long)count_of(L, 1));
        lua_pushlstring(L, text, (size_t)len);
    }
    }
    return 1;
}

/* ---- memory: how much there is in use is not told ---- */

static int base_collectgarbage(lua_State *L)
{
    static const char *const options[] = {"stop", "restart",  "collect",    "count",
                                          "step", "setpause", "setstepmul", NULL};

    int option = luaL_checkoption(L, 1, "collect", options);
    lua_pushnumber(L, option == 3 ? 64 : option >= 5 ? 200 : 0);
    return 1;
}

static int base_gcinfo(lua_State *L)
{
    lua_pushnumber(L, 64);
    return 1;
}

/* ---- code: text only, as bytecode can do anything ---- */

static int base_loadstring(lua_State *L)
{
    str code = script_check_str(L, 1);
    const char *name = luaL_optstring(L, 2, (const char *)code.at);

    script_charge(L, code.len);
    if (code.len && code.at[0] == LUA_SIGNATURE[0])
        code = STR(" " LUA_SIGNATURE); /* behind a space it is read as text, and refused */
    int status = script_parse(L, code, name);
    script_go_on(L);
    if (status == 0) return 1;
    lua_pushnil(L);
    lua_insert(L, -2);
    return 2;
}

/* Its pieces are put together first: a binary one would be found in the first. */
static int base_load(lua_State *L)
{
    struct text t;

    luaL_checktype(L, 1, LUA_TFUNCTION);
    lua_settop(L, 2);
    text_begin(&t, L);
    for (;;) {
        lua_pushvalue(L, 1);
        lua_call(L, 0, 1);
        size_t len;
        const char *piece = lua_tolstring(L, -1, &len);
        if (!piece && !lua_isnil(L, -1))
            return luaL_error(L, "reader function must return a string");
        if (!piece || len == 0) break;
        text_add(&t, piece, len);
        lua_pop(L, 1);
    }
    text_push(&t);
    lua_replace(L, 1);
    if (lua_isnil(L, 2)) lua_pushliteral(L, "=(load)"), lua_replace(L, 2);
    lua_settop(L, 2);
    return base_loadstring(L);
}

/* ---- the library ---- */

static void keep(lua_State *L, const char *name, const char *in) /* of Lua's own, at the globals */
{
    lua_getfield(L, LUA_GLOBALSINDEX, in ? in : "_G");
    lua_getfield(L, -1, name);
    lua_replace(L, -2);
}

static void open_coroutines(lua_State *L)
{
    static const char *const as_they_are[] = {"running", "status", "yield"};

    lua_newtable(L);
    for (u32 i = 0; i < ARRAY_LEN(as_they_are); i++) {
        keep(L, as_they_are[i], "coroutine");
        lua_setfield(L, -2, as_they_are[i]);
    }
    keep(L, "create", "coroutine");
    lua_pushcclosure(L, coroutine_create, 1);
    lua_pushvalue(L, -1);
    lua_setfield(L, -3, "create");
    keep(L, "resume", "coroutine");
    lua_pushcclosure(L, coroutine_resume, 1);
    lua_pushvalue(L, -1);
    lua_setfield(L, -4, "resume");
    lua_pushcclosure(L, coroutine_wrap, 2);
    lua_setfield(L, -2, "wrap");
}

void script_open_base(lua_State *L)
{
    static const char *const as_they_are[] = {"assert", "error", "ipairs",  "rawequal",
                                              "select", "type",  "tonumber"};
    static const luaL_Reg ours[] = {{"pcall", base_pcall},
                                    {"xpcall", base_xpcall},
                                    {"next", base_next},
                                    {"rawget", base_rawget},
                                    {"rawset", base_rawset},
                                    {"setmetatable", base_setmetatable},
                                    {"getmetatable", base_getmetatable},
                                    {"tostring", base_tostring},
                                    {"collectgarbage", base_collectgarbage},
                                    {"gcinfo", base_gcinfo},
                                    {"load", base_load},
                                    {"loadstring", base_loadstring},
                                    {NULL, NULL}};

    lua_pushcfunction(L, luaopen_base);
    lua_call(L, 0, 0);
    for (u32 i = 0; i < ARRAY_LEN(as_they_are); i++) {
        keep(L, as_they_are[i], NULL);
        lua_setfield(L, -2, as_they_are[i]);
    }
    script_add_functions(L, ours);
    lua_getfield(L, -1, "next");
    lua_pushcclosure(L, base_pairs, 1);
    lua_setfield(L, -2, "pairs");
    lua_pushliteral(L, "Lua 5.1");
    lua_setfield(L, -2, "_VERSION");
    open_coroutines(L);
    script_protect(L);
    lua_setfield(L, -2, "coroutine");
}
