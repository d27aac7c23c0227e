/* Lua's operators on arm64, with the results of x86-64. tools/lua-source.sh makes this file the end
 * of luaconf.h. On x86-64, the program contains Debian's compiled Lua, with its own operators. */
#pragma once

#include <stdint.h>

/* Before SCRIPT_API_3, these give the results of Debian's compiled Lua for arm64. */
struct lua_State;
double script_lua_nan(struct lua_State *L, double a, double b); /* of +, -, * or / */
double script_lua_mod(struct lua_State *L, double a, double b);
int64_t script_lua_integer(struct lua_State *L, double v);

#ifdef LUA_CORE

/* IEEE 754 specifies every bit of a result, unless the result is a NaN. */
static inline double script_lua_result(struct lua_State *L, double result, double a, double b)
{
    return __builtin_isnan(result) ? script_lua_nan(L, a, b) : result;
}

/* lua_number2int stays: tables use its result only if it equals the key. */
#undef luai_numadd
#undef luai_numsub
#undef luai_nummul
#undef luai_numdiv
#undef luai_nummod
#undef lua_number2integer
#define luai_numadd(a, b)        script_lua_result(L, (a) + (b), a, b)
#define luai_numsub(a, b)        script_lua_result(L, (a) - (b), a, b)
#define luai_nummul(a, b)        script_lua_result(L, (a) * (b), a, b)
#define luai_numdiv(a, b)        script_lua_result(L, (a) / (b), a, b)
#define luai_nummod(a, b)        script_lua_mod(L, a, b)
#define lua_number2integer(i, v) ((i) = script_lua_integer(L, v))

#endif
