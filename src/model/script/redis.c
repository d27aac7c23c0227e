/* The library `redis`: commands, and what Redis tells and lets scripts choose. Where replication and
 * the debugger are meant, it takes the call and does nothing: a script is replicated as it is. */
#include "model/script/engine.h"

#include <math.h>
#include <stdio.h>

/* An error that carries no place yet: the handler of the run adds it. */
static int fail(lua_State *L, const char *text)
{
    lua_createtable(L, 0, 1);
    lua_pushstring(L, text);
    lua_setfield(L, -2, "err");
    return lua_error(L);
}

/* ---- call and pcall ---- */

#define FEW_DIGITS ((i64)1 << 53) /* whole numbers below have less than 17 */
enum { CALL_STEPS = 5 };          /* beside those of the memory it takes */

struct digits {
    char text[32];
};

static str number_text(lua_State *L, lua_Number v, struct digits *out)
{
    i64 whole = script_to_i64(v);

    bool plain = whole > -FEW_DIGITS && whole < FEW_DIGITS && (lua_Number)whole == v;
    if (plain && (whole || !signbit(v))) /* a zero may be -0 */
        return str_from(out->text, resp_format_i64(whole, (u8 *)out->text));
    script_charge(L, SCRIPT_NUMBER_STEPS);
    int len = snprintf(out->text, sizeof out->text, "%.17g", v);
    return str_from(out->text, (size_t)len);
}

/* The arguments as strings; those of Lua must stay on its stack. NULL: one is neither string nor number. */
static const str *read_arguments(lua_State *L, int argc)
{
    struct buf *room = &engine_of(L)->arguments;
    str *argv = (str *)(void *)buf_reserve(room,
                                           (size_t)argc * (sizeof *argv + sizeof(struct digits)));
    struct digits *digits = (struct digits *)(void *)(argv + argc);

    script_charge(L, CALL_STEPS + (u64)argc);
    for (int i = 0; i < argc; i++) {
        int type = lua_type(L, i + 1);
        if (type == LUA_TNUMBER)
            argv[i] = number_text(L, lua_tonumber(L, i + 1), &digits[i]);
        else if (type == LUA_TSTRING)
            argv[i] = script_check_str(L, i + 1);
        else
            return NULL;
    }
    return argv;
}

static int call(lua_State *L, bool raises)
{
    struct script_engine *e = engine_of(L);
    int argc = lua_gettop(L);

    if (argc == 0)
        return fail(L, "ERR Please specify at least one argument for this redis lib call");
    const str *argv = read_arguments(L, argc);
    if (!argv) return fail(L, "ERR Lua redis lib command arguments must be strings or integers");
    buf_clear(&e->reply);
    u64 steps = 0;
    if (!e->host->call(e->host->context, argv, (u32)argc, e->proto, &e->reply, &steps))
        return script_stop(L, SCRIPT_STOPPED);
    lua_settop(L, 0); /* the arguments have done their work, and many of them leave no room */
    script_charge(L, steps);
    str reply = buf_str(&e->reply);
    bool is_error = reply.len && reply.at[0] == '-';
    script_push_reply(L, &reply);
    if (!is_error) return 1;
    lua_pushboolean(L, 1); /* as Redis marks what it has counted */
    lua_setfield(L, -2, "ignore_error_stats_update");
    return raises ? lua_error(L) : 1;
}

static int redis_call(lua_State *L) { return call(L, true); }

static int redis_pcall(lua_State *L)
{
    int argc = lua_gettop(L);

    /* what is wrong with the call itself is returned, too */
    lua_pushcfunction(L, redis_call);
    lua_insert(L, 1);
    int status = lua_pcall(L, argc, 1, 0);
    script_go_on(L);
    (void)status;
    return 1;
}

/* ---- replies ---- */

static int reply_with(lua_State *L, const char *field)
{
    if (lua_gettop(L) != 1 || lua_type(L, 1) != LUA_TSTRING) {
        lua_settop(L, 0);
        lua_createtable(L, 0, 1);
        lua_pushliteral(L, "ERR wrong number or type of arguments");
        lua_setfield(L, -2, "err");
        return 1;
    }
    lua_createtable(L, 0, 1);
    lua_pushvalue(L, 1);
    lua_setfield(L, -2, field);
    return 1;
}

static int redis_status_reply(lua_State *L) { return reply_with(L, "ok"); }

/* "-CODE text", "CODE text", or a text alone, which is an ERR. */
static int redis_error_reply(lua_State *L)
{
    size_t len;
    const char *text = lua_type(L, 1) == LUA_TSTRING ? lua_tolstring(L, 1, &len) : NULL;

    if (text && lua_gettop(L) == 1) {
        if (*text == '-') text++;
        lua_pushfstring(L, strchr(text, ' ') ? "%s" : "ERR %s", text);
        lua_replace(L, 1);
    }
    return reply_with(L, "err");
}

/* ---- the rest ---- */

static int redis_sha1hex(lua_State *L)
{
    struct script_sha sha;

    if (lua_gettop(L) != 1) return fail(L, "ERR wrong number of arguments");
    size_t len;
    const char *text = lua_tolstring(L, 1, &len);
    script_charge(L, 100 + len / 4);
    script_sha_of(str_from(text ? text : "", text ? len : 0), &sha);
    lua_pushlstring(L, (const char *)sha.text, sizeof sha.text);
    return 1;
}

static bool has_newer_errors(lua_State *L)
{
    return engine_of(L)->host && engine_of(L)->host->has_newer_errors;
}

static int redis_log(lua_State *L)
{
    if (lua_gettop(L) < 2) return fail(L, "ERR redis.log() requires two arguments or more.");
    if (!lua_isnumber(L, 1)) return fail(L, "ERR First argument must be a number (log level).");
    lua_Number level = lua_tonumber(L, 1);
    if (level < 0 || level > 3)
        return fail(L, has_newer_errors(L) ? "ERR Invalid log level." : "ERR Invalid debug level.");
    return 0;
}

static int redis_setresp(lua_State *L)
{
    if (lua_gettop(L) != 1) return fail(L, "ERR redis.setresp() requires one argument.");
    lua_Number proto = lua_tonumber(L, 1);
    if (proto != 2 && proto != 3) return fail(L, "ERR RESP version must be 2 or 3.");
    engine_of(L)->proto = (u8)proto;
    return 0;
}

static int redis_set_repl(lua_State *L)
{
    if (lua_gettop(L) != 1)
        return fail(L, has_newer_errors(L) ? "ERR redis.set_repl() requires one argument."
                                           : "ERR redis.set_repl() requires two arguments.");
    lua_Number flags = lua_tonumber(L, 1);
    if (flags < 0 || flags > 3)
        return fail(L, "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or "
                       "REPL_NONE.");
    return 0;
}

static int redis_replicate_commands(lua_State *L)
{
    lua_pushboolean(L, 1);
    return 1;
}

static int redis_nothing(lua_State *L)
{
    (void)L;
    return 0;
}

static int redis_breakpoint(lua_State *L)
{
    lua_pushboolean(L, 0);
    return 1;
}

static int redis_acl_check_cmd(lua_State *L)
{
    struct script_engine *e = engine_of(L);
    int argc = lua_gettop(L);

    if (argc == 0)
        return fail(L, "ERR Please specify at least one argument for this redis lib call");
    const str *argv = read_arguments(L, argc);
    if (!argv) return fail(L, "ERR redis.acl_check_cmd() arguments must be strings or integers");
    if (!e->host->knows(e->host->context, argv, (u32)argc))
        return fail(L, "ERR Invalid command passed to redis.acl_check_cmd()");
    lua_pushboolean(L, !e->host->may || e->host->may(e->host->context, argv, (u32)argc));
    return 1;
}

void script_open_redis(lua_State *L)
{
    static const luaL_Reg functions[] = {{"call", redis_call},
                                         {"pcall", redis_pcall},
                                         {"error_reply", redis_error_reply},
                                         {"status_reply", redis_status_reply},
                                         {"sha1hex", redis_sha1hex},
                                         {"log", redis_log},
                                         {"setresp", redis_setresp},
                                         {"set_repl", redis_set_repl},
                                         {"replicate_commands", redis_replicate_commands},
                                         {"breakpoint", redis_breakpoint},
                                         {"debug", redis_nothing},
                                         {"acl_check_cmd", redis_acl_check_cmd},
                                         {NULL, NULL}};
    static const struct {
        const char *name;
        int value;
    } numbers[] = {{"LOG_DEBUG", 0},  {"LOG_VERBOSE", 1},
                   {"LOG_NOTICE", 2}, {"LOG_WARNING", 3},
                   {"REPL_NONE", 0},  {"REPL_AOF", 1},
                   {"REPL_SLAVE", 2}, {"REPL_REPLICA", 2},
                   {"REPL_ALL", 3},   {"REDIS_VERSION_NUM", 0x0007000f}};

    lua_newtable(L);
    script_add_functions(L, functions);
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++) {
        lua_pushinteger(L, numbers[i].value);
        lua_setfield(L, -2, numbers[i].name);
    }
    lua_pushliteral(L, "7.0.15");
    lua_setfield(L, -2, "REDIS_VERSION");
}
