/* The interpreter with its libraries, and images of it with a script compiled (docs/design/redis.md). */
#include "model/script/limits.h"

#include "base/assert.h"

#define IMAGES_BYTES_MAX (32 * MIB) /* of compiled scripts */

/* ---- the interpreter with its libraries ---- */

void script_add_functions(lua_State *L, const luaL_Reg *functions)
{
    for (; functions->name; functions++) {
        lua_pushcfunction(L, functions->func);
        lua_setfield(L, -2, functions->name);
    }
}

static int refuse_unknown(lua_State *L)
{
    return luaL_error(L, "Script attempted to access nonexistent global variable '%s'",
                      lua_tostring(L, 2));
}

static void push_refusal(lua_State *L) /* the metatable of a table whose missing names are errors */
{
    lua_createtable(L, 0, 2);
    lua_pushcfunction(L, refuse_unknown);
    lua_setfield(L, -2, "__index");
}

static int open_libraries(lua_State *L)
{
    static const struct {
        const char *name;
        void (*open)(lua_State *L);
    } libraries[] = {{"string", script_open_string}, {"table", script_open_table},
                     {"math", script_open_math},     {"redis", script_open_redis},
                     {"cjson", script_open_json},    {"cmsgpack", script_open_msgpack},
                     {"struct", script_open_struct}, {"bit", script_open_bit}};

    lua_newtable(L); /* what scripts find behind their globals */
    script_open_base(L);
    for (size_t i = 0; i < ARRAY_LEN(libraries); i++) {
        libraries[i].open(L);
        script_protect(L);
        lua_setfield(L, -2, libraries[i].name);
    }
    lua_newtable(L); /* their places are there, so a call changes the table's shape no more */
    lua_setfield(L, -2, "KEYS");
    lua_newtable(L);
    lua_setfield(L, -2, "ARGV");
    push_refusal(L);
    push_refusal(L); /* what getmetatable shows of it */
    script_protect(L);
    lua_setfield(L, -2, "__metatable");
    lua_setmetatable(L, -2);
    lua_pushvalue(L, -1);
    lua_rawseti(L, LUA_REGISTRYINDEX, REGISTRY_GLOBALS);
    lua_pushvalue(L, -1);
    script_protect(L);
    lua_pushvalue(L, -1);
    lua_setfield(L, -3, "_G");
    lua_replace(L, LUA_GLOBALSINDEX);
    lua_pushcfunction(L, script_note_place);
    lua_rawseti(L, LUA_REGISTRYINDEX, REGISTRY_HANDLER);
    return 0;
}

/* The globals of SCRIPT_API_2, on top of those of SCRIPT_API_1. */
static int extend_libraries(lua_State *L)
{
    lua_rawgeti(L, LUA_REGISTRYINDEX, REGISTRY_GLOBALS);
    lua_getfield(L, -1, "redis");
    lua_setfield(L, -2, "server");
    script_open_os(L);
    script_protect(L);
    lua_setfield(L, -2, "os");
    lua_getfield(L, -1, "cjson");
    if (script_protected(L, -1)) script_extend_json(L);
    return 0;
}

static u8 *save(struct script_engine *e, size_t *bytes)
{
    lua_gc(e->lua, LUA_GCCOLLECT, 0);
    arena_count_from_here(&e->arena);
    *bytes = arena_size(&e->arena);
    u8 *image = mem_alloc(*bytes);
    arena_save(&e->arena, image);
    return image;
}

/* In an interpreter that is then discarded, so that the image holds no trace of it. */
static void find_builtins(struct script_engine *e)
{
    arena_init(&e->arena, e);
    lua_State *L = lua_newstate(script_allocate, e);
    if (!L) panic("the interpreter of scripts does not start");
    builtin_find_all(L, e->builtins);
    arena_done(&e->arena);
}

struct script_engine *script_engine_new(void)
{
    struct script_engine *e = mem_zalloc(sizeof *e);

    find_builtins(e);
    arena_init(&e->arena, e);
    buf_init(&e->arguments, 0);
    buf_init(&e->reply, 0);
    buf_init(&e->out, 0);
    e->lua = lua_newstate(script_allocate, e);
    int failed = !e->lua || lua_cpcall(e->lua, open_libraries, NULL);
    if (failed) panic("the interpreter of scripts does not start");
    lua_sethook(e->lua, script_look, LUA_MASKCOUNT, SCRIPT_LOOK_EVERY);
    e->clean[SCRIPT_API_1].bytes = save(e, &e->clean[SCRIPT_API_1].len);
    e->api = SCRIPT_API_2;
    if (lua_cpcall(e->lua, extend_libraries, NULL))
        panic("the interpreter of scripts does not start");
    e->clean[SCRIPT_API_2].bytes = save(e, &e->clean[SCRIPT_API_2].len);
    e->api = SCRIPT_API_1;
    return e;
}

void script_engine_use(struct script_engine *e, enum script_api api)
{
    assert(!e->script);
    e->api = api;
}

/* Returns the next of its pool. */
static struct script_engine *free_one(struct script_engine *e)
{
    struct script_engine *next = e->next;

    for (u32 i = 0; i < e->image_count; i++) mem_free(e->images[i].bytes);
    mem_free(e->images);
    for (u32 i = 0; i < ARRAY_LEN(e->clean); i++) mem_free(e->clean[i].bytes);
    buf_done(&e->arguments);
    buf_done(&e->reply);
    buf_done(&e->out);
    arena_done(&e->arena);
    mem_free(e);
    return next;
}

void script_engine_free(struct script_engine *e)
{
    while (e) e = free_one(e);
}

struct script_engine *script_engine_idle(struct script_engine **pool, struct meter *meter)
{
    enum { IDLE_MAX = 4 };
    struct script_engine *found = NULL;

    for (u32 idle = 0; *pool;) {
        bool is_idle = !(*pool)->script && !(*pool)->is_at_meter;
        if (is_idle && !found) found = *pool;
        if (is_idle && ++idle > IDLE_MAX)
            *pool = free_one(*pool);
        else
            pool = &(*pool)->next;
    }
    if (!found) found = *pool = script_engine_new();
    found->meter = meter;
    return found;
}

/* ---- compiled scripts ---- */

static void forget_oldest(struct script_engine *e)
{
    u32 oldest = 0;

    for (u32 i = 1; i < e->image_count; i++)
        if (e->images[i].used_at < e->images[oldest].used_at) oldest = i;
    e->image_bytes -= e->images[oldest].len;
    mem_free(e->images[oldest].bytes);
    e->images[oldest] = e->images[--e->image_count];
}

static void begin(struct script_engine *e)
{
    e->end = SCRIPT_DONE;
    e->steps = 0;
    e->running = e->lua;
}

void script_load_clean(struct script_engine *e)
{
    const struct image *clean = &e->clean[e->api == SCRIPT_API_3 ? SCRIPT_API_2 : e->api];

    arena_load(&e->arena, clean->bytes, clean->len);
    begin(e);
}

bool script_load(struct script_engine *e, const struct script_sha *sha)
{
    for (u32 i = 0; i < e->image_count; i++) {
        struct image *image = &e->images[i];
        if (image->api != e->api || !mem_equal(&image->sha, sha, sizeof *sha)) continue;
        image->used_at = ++e->now;
        arena_load(&e->arena, image->bytes, image->len);
        begin(e);
        return true;
    }
    script_load_clean(e);
    return false;
}

void script_keep(struct script_engine *e, const struct script_sha *sha)
{
    struct image new = {.sha = *sha, .api = e->api, .used_at = ++e->now};

    lua_settop(e->lua, 0);
    new.bytes = save(e, &new.len);
    begin(e);
    while (e->image_count && e->image_bytes + new.len > IMAGES_BYTES_MAX) forget_oldest(e);
    e->images = mem_grow(e->images, e->image_count, &e->image_cap, sizeof *e->images);
    e->images[e->image_count++] = new;
    e->image_bytes += new.len;
}

struct compiling {
    str body;
    const char *name;
};

/* The error's sentence takes its place if it does not compile. */
static int compile(lua_State *L)
{
    const struct compiling *c = lua_touserdata(L, 1);

    int status = script_parse(L, c->body, c->name);
    lua_rawseti(L, LUA_REGISTRYINDEX, REGISTRY_SCRIPT);
    if (status == LUA_ERRMEM) return script_stop(L, SCRIPT_OUT_OF_MEMORY);
    return 0;
}

const char *script_compile(struct script_engine *e, str body, const char *name)
{
    struct compiling c = {body, name};

    if (lua_cpcall(e->lua, compile, &c)) return "not enough memory";
    lua_rawgeti(e->lua, LUA_REGISTRYINDEX, REGISTRY_SCRIPT);
    return lua_tostring(e->lua, -1); /* NULL: it is a function */
}

size_t script_heap_bytes(const struct script_engine *e) { return arena_size(&e->arena); }

u64 script_steps(const struct script_engine *e) { return e->steps; }
