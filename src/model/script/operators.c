/* See operators.h. NaNs are chosen explicitly, because a compiler may swap the operands of + and *. */
#include "model/script/operators.h"

#include "model/script/engine.h"

#include <math.h>

static bool is_signalling(double v)
{
    enum { QUIET_BIT = 51 };
    u64 bits;

    memcpy(&bits, &v, sizeof bits);
    return isnan(v) && !(bits >> QUIET_BIT & 1);
}

/* Both processors return the first NaN operand, made quiet, but arm64 prefers a signalling one.
 * Without a NaN operand, the result is negative on x86-64 and positive on arm64. */
double script_lua_nan(lua_State *L, double a, double b)
{
    if (!script_follows_x86(L) && is_signalling(b) && !is_signalling(a)) return b + b;
    if (isnan(a)) return a + a;
    if (isnan(b)) return b + b;
    return copysign(NAN, script_follows_x86(L) ? -1 : 1);
}

/* Debian's Lua for arm64 uses FMSUB, which rounds once, and negates the quotient even if it is a NaN. */
static double fused_mod(lua_State *L, double a, double b)
{
    double quotient = floor(a / b), result = fma(-quotient, b, a);

    if (!isnan(result)) return result;
    bool is_of_quotient = isnan(quotient) && !isnan(a) && !is_signalling(b);
    return is_of_quotient ? -script_lua_nan(L, a, b) : script_lua_nan(L, a, b);
}

double script_lua_mod(lua_State *L, double a, double b)
{
    if (!script_follows_x86(L)) return fused_mod(L, a, b);
    double result = a - floor(a / b) * b;
    return isnan(result) ? script_lua_nan(L, a, b) : result;
}

i64 script_lua_integer(lua_State *L, double v)
{
    if (script_follows_x86(L) || v < 0x1p63) return script_to_i64(v);
    return isnan(v) ? 0 : INT64_MAX;
}
