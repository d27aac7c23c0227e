/* The library `math`. Random numbers are those of POSIX's lrand48, as in Redis. */
#include "model/script/engine.h"
#include "model/script/limits.h"
#include "model/script/operators.h"

#include "base/exact.h"

#include <math.h>

void script_seed(struct script_engine *e, u64 seed) { srand48_r((u32)seed, &e->random); }

static int math_randomseed(lua_State *L)
{
    script_seed(engine_of(L), (u64)script_to_i64(luaL_checknumber(L, 1)));
    return 0;
}

/* In [0, 1): the generator's greatest value counts as 0. */
static double next_fraction(struct script_engine *e)
{
    long value;

    lrand48_r(&e->random, &value);
    return value == INT32_MAX ? 0 : (double)value / INT32_MAX;
}

/* The arguments fill the interval's bounds from the right. A call that fails uses a number up too. */
static int math_random(lua_State *L)
{
    double result = next_fraction(engine_of(L)), bounds[2] = {1, 1};
    int given = lua_gettop(L);

    if (given > 2) return luaL_error(L, "wrong number of arguments");
    for (int i = 0; i < given; i++) bounds[2 - given + i] = (i32)script_check_i64(L, i + 1);
    double choices = bounds[1] - bounds[0] + 1;
    if (choices < 1) return luaL_argerror(L, given, "interval is empty");
    lua_pushnumber(L, given ? bounds[0] + floor(result * choices) : result);
    return 1;
}

static int math_frexp(lua_State *L)
{
    int exponent;

    lua_pushnumber(L, frexp(luaL_checknumber(L, 1), &exponent));
    lua_pushinteger(L, exponent);
    return 2;
}

static int math_ldexp(lua_State *L)
{
    int exponent = (int)script_check_i64(L, 2); /* first, as releases built by gcc read it */

    lua_pushnumber(L, ldexp(luaL_checknumber(L, 1), exponent));
    return 1;
}

static int math_modf(lua_State *L)
{
    double whole, part = modf(luaL_checknumber(L, 1), &whole);

    lua_pushnumber(L, whole);
    lua_pushnumber(L, part);
    return 2;
}

/* The argument that lies furthest in a direction, 1 or -1; of equal ones the first. */
static int push_extreme(lua_State *L, double direction)
{
    lua_Number best = luaL_checknumber(L, 1);

    for (int arg = 2; !lua_isnone(L, arg); arg++)
        if (direction * luaL_checknumber(L, arg) > direction * best) best = lua_tonumber(L, arg);
    lua_pushnumber(L, best);
    return 1;
}

static int math_min(lua_State *L) { return push_extreme(L, -1); }
static int math_max(lua_State *L) { return push_extreme(L, 1); }

/* An invalid operation gives a negative NaN on x86-64 and a positive one on arm64. Scripts can print
 * the sign. A NaN among the operands is passed on by both. */
static double with_x86_nan(double result, double x, double y)
{
    return isnan(result) && !isnan(x) && !isnan(y) ? copysign(NAN, -1) : result;
}

/* gcc's inline floor and ceil for x86-64 leave a signalling NaN as it is. Others make it quiet. */
static bool keeps_nan(lua_State *L, double x) { return isnan(x) && script_follows_x86(L); }

static double remainder_of(lua_State *L, double x, double y)
{
    double result = with_x86_nan(fmod(x, y), x, y);

    return isnan(result) && script_follows_x86(L) ? script_lua_nan(L, x, y) : result;
}

#define OF_ONE(name, value)                                                                        \
    static int math_##name(lua_State *L)                                                           \
    {                                                                                              \
        lua_Number x = luaL_checknumber(L, 1);                                                     \
        script_charge(L, 8);                                                                       \
        lua_pushnumber(L, value);                                                                  \
        return 1;                                                                                  \
    }
#define OF_TWO(name, value)                                                                        \
    static int math_##name(lua_State *L)                                                           \
    {                                                                                              \
        lua_Number x = luaL_checknumber(L, 1), y = luaL_checknumber(L, 2);                         \
        script_charge(L, 8);                                                                       \
        lua_pushnumber(L, value);                                                                  \
        return 1;                                                                                  \
    }

#define PI 3.14159265358979323846

OF_ONE(abs, fabs(x))
OF_ONE(ceil, keeps_nan(L, x) ? x : ceil(x))
OF_ONE(floor, keeps_nan(L, x) ? x : floor(x))
OF_ONE(sqrt, with_x86_nan(sqrt(x), x, x))
OF_ONE(deg, x / (PI / 180.0))
OF_ONE(rad, x *(PI / 180.0))
OF_ONE(exp, exact_exp(x))
OF_ONE(log, exact_log(x))
OF_ONE(log10, exact_log10(x))
OF_ONE(sin, exact_sin(x))
OF_ONE(cos, exact_cos(x))
OF_ONE(tan, exact_tan(x))
OF_ONE(asin, exact_asin(x))
OF_ONE(acos, exact_acos(x))
OF_ONE(atan, exact_atan2(x, 1))
OF_ONE(sinh, exact_sinh(x))
OF_ONE(cosh, exact_cosh(x))
OF_ONE(tanh, exact_tanh(x))
OF_TWO(atan2, exact_atan2(x, y))
OF_TWO(fmod, remainder_of(L, x, y))
OF_TWO(pow, exact_pow(x, y))

double script_lua_pow(double x, double y) { return exact_pow(x, y); }

void script_open_math(lua_State *L)
{
    static const luaL_Reg functions[] = {
        {"abs", math_abs},     {"acos", math_acos},     {"asin", math_asin},
        {"atan", math_atan},   {"atan2", math_atan2},   {"ceil", math_ceil},
        {"cos", math_cos},     {"cosh", math_cosh},     {"deg", math_deg},
        {"exp", math_exp},     {"floor", math_floor},   {"fmod", math_fmod},
        {"frexp", math_frexp}, {"ldexp", math_ldexp},   {"log", math_log},
        {"log10", math_log10}, {"max", math_max},       {"min", math_min},
        {"mod", math_fmod},    {"modf", math_modf},     {"pow", math_pow},
        {"rad", math_rad},     {"random", math_random}, {"randomseed", math_randomseed},
        {"sin", math_sin},     {"sinh", math_sinh},     {"sqrt", math_sqrt},
        {"tan", math_tan},     {"tanh", math_tanh},     {NULL, NULL}};

    lua_newtable(L);
    script_add_functions(L, functions);
    lua_pushnumber(L, PI);
    lua_setfield(L, -2, "pi");
    lua_pushnumber(L, (lua_Number)INFINITY);
    lua_setfield(L, -2, "huge");
}
