/* What ends a script: steps and memory. Three things count steps: a look at each 256th instruction,
 * functions that charge for their work, and, as single instructions of Lua may copy or compare long
 * strings, the functions of C that it does so with. CMakeLists.txt gives them our names in its
 * library. */
#include "model/script/limits.h"

#include "base/meter.h"

#include <stdlib.h>
#include <string.h>

/* Most steps take 10 ns, but `^` takes a hundred times that. */
enum { UNITS_PER_STEP = 40 };

int script_stop(lua_State *L, enum script_end why)
{
    struct script_engine *e = engine_of(L);

    if (e->end == SCRIPT_DONE) e->end = why;
    lua_pushnil(L);
    return lua_error(L);
}

void script_go_on(lua_State *L)
{
    enum script_end end = engine_of(L)->end;
    if (UNLIKELY(end != SCRIPT_DONE)) script_stop(L, end);
}

#define SOURCE_PIECE_BYTES (4 * KIB)

static void report_work(struct script_engine *e)
{
    e->is_at_meter = true;
    meter_work(e->meter, u64_min(e->unmetered_steps, UINT32_MAX) * UNITS_PER_STEP);
    e->is_at_meter = false;
    e->unmetered_steps = 0;
}

static bool charge(struct script_engine *e, u64 steps)
{
    e->unmetered_steps += steps;
    if (UNLIKELY(e->unmetered_steps >= SCRIPT_LOOK_EVERY)) report_work(e);
    e->steps += steps;
    if (LIKELY(!e->script || e->steps <= e->steps_max)) return true;
    if (e->host && e->host->more && e->end == SCRIPT_DONE) {
        e->steps_max = e->host->more(e->host->context, e->steps);
        if (e->steps <= e->steps_max) return true;
    }
    if (e->end == SCRIPT_DONE) e->end = SCRIPT_OUT_OF_STEPS;
    lua_sethook(e->running, script_look, LUA_MASKCOUNT, 1); /* the next instruction is the last */
    return false;
}

void script_charge(lua_State *L, u64 steps)
{
    if (UNLIKELY(!charge(engine_of(L), steps))) script_stop(L, SCRIPT_OUT_OF_STEPS);
}

static const char *next_piece(lua_State *L, void *context, size_t *len)
{
    str *rest = context;
    const char *piece = (const char *)rest->at;

    *len = size_min(rest->len, SOURCE_PIECE_BYTES);
    if (!*len) return NULL;
    *rest = str_from(rest->at + *len, rest->len - *len);
    engine_of(L)->unmetered_steps += *len;
    if (rest->len) report_work(engine_of(L));
    return piece;
}

int script_parse(lua_State *L, str source, const char *name)
{
    return lua_load(L, next_piece, &source, name);
}

void script_look(lua_State *L, lua_Debug *unused)
{
    (void)unused;
    script_go_on(L);
    script_charge(L, SCRIPT_LOOK_EVERY);
}

/* Lua's way to memory. What was made has to be collected, so bytes count as steps. */
void *script_allocate(void *context, void *at, size_t old, size_t bytes)
{
    struct script_engine *e = context;

    if (bytes == 0) {
        if (at) arena_free(&e->arena, at, old);
        return NULL;
    }
    bool fits = bytes <= old || charge(e, 16 + bytes / 64);
    void *new = !fits ? NULL
                : at  ? arena_resize(&e->arena, at, old, bytes, SCRIPT_MEMORY_MAX)
                      : arena_alloc(&e->arena, bytes, SCRIPT_MEMORY_MAX);
    if (UNLIKELY(!new) && e->end == SCRIPT_DONE) e->end = SCRIPT_OUT_OF_MEMORY;
    return new;
}

/* ---- what Lua calls in place of functions of C ---- */

/* All that is longer than a buffer on the stack lies in the interpreter's memory. */
static void charge_long(const void *within, size_t bytes)
{
    if (UNLIKELY(bytes > LUAL_BUFFERSIZE)) charge(arena_owner(within), bytes / 64);
}

void *script_lua_memcpy(void *to, const void *from, size_t bytes)
{
    charge_long(to, bytes);
    return memcpy(to, from, bytes);
}

/* Of a string that may come from anywhere with one that Lua has. Each counts: of long strings Lua's hash
 * takes every n-th byte only, so many that differ little are one long chain. */
int script_lua_memcmp(const void *a, const void *lua, size_t bytes)
{
    charge(arena_owner(lua), 1 + bytes / 64);
    return memcmp(a, lua, bytes);
}

/* By bytes, wherever the program runs. */
int script_lua_strcoll(const char *a, const char *b)
{
    size_t i = 0;

    while (a[i] && a[i] == b[i]) i++;
    charge_long(a, i * 16);
    return (int)(u8)a[i] - (int)(u8)b[i];
}

/* All of the text: Lua itself looks at what is behind the number. */
static void charge_numeral(const char *text)
{
    charge(arena_owner(text), strlen(text) / 8);
}

double script_lua_strtod(const char *text, char **end)
{
    charge_numeral(text);
    return strtod(text, end);
}

unsigned long script_lua_strtoul(const char *text, char **end, int base)
{
    charge_numeral(text);
    /* glibc 2.38 and later skip "0b" in base 2, as C23 says. Earlier ones stop at the "b". */
    const char *digits = text + strspn(text, " \t\n\v\f\r");
    digits += *digits == '+' || *digits == '-';
    if (base == 2 && digits[0] == '0' && (digits[1] == 'b' || digits[1] == 'B')) {
        *end = (char *)digits + 1;
        return 0;
    }
    return strtoul(text, end, base);
}
