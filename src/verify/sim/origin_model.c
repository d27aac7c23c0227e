/* See origin_model.h. */
#include "verify/sim/origin_model.h"

#include "base/assert.h"

#define OBJECT_BEGIN STR("{\"v\":\"")
#define OBJECT_END   STR("\"}")

const struct cache_commands *model_commands(const struct origin_model *m)
{
    static const struct cache_commands types[CACHE_TYPES] = {
        [CACHE_STRING] = {"type=string", "GET", "SET", NULL},
        [CACHE_HASH] = {"type=hash", "HGET", "HSET", "v"},
        [CACHE_JSON] = {"type=json", "JSON.GET", "JSON.SET", "$"},
    };

    return &types[m->type];
}

static u32 write_count(const struct origin_model *m)
{
    return (u32)(m->writes.len / sizeof(struct model_write));
}

struct model_write *model_write_at(struct origin_model *m, u32 number)
{
    assert(number >= 1 && number <= write_count(m));
    return (struct model_write *)(void *)buf_bytes(&m->writes) + (number - 1);
}

u32 model_begin_write(struct origin_model *m, u32 key, bool is_delete)
{
    const struct model_write write = {.key = key, .is_delete = is_delete, .began_at = ++m->ticks};

    buf_append(&m->writes, &write, sizeof write);
    m->keys[key].open_deletes += is_delete;
    return write_count(m);
}

void model_note_effect(struct origin_model *m, u32 number)
{
    struct model_write *write = model_write_at(m, number);

    if (write->effective_by) return;
    write->effective_by = ++m->ticks;
    if (!write->is_delete) return;
    m->keys[write->key].open_deletes--;
    m->keys[write->key].deleted_by = write->effective_by;
}

void model_complete_write(struct origin_model *m, u32 number)
{
    const struct model_write *write = model_write_at(m, number);

    model_note_effect(m, number);
    m->keys[write->key].floor = u64_max(m->keys[write->key].floor, write->began_at);
}

void model_fail_write(struct origin_model *m, u32 number)
{
    struct model_write *write = model_write_at(m, number);

    if (write->effective_by)
        world_violation(m->world, "origins: write %u of key %u has failed, but had an effect",
                        number, write->key);
    write->has_failed = true;
    m->keys[write->key].open_deletes -= write->is_delete;
}

void model_put_value(const struct origin_model *m, u32 number, struct buf *out)
{
    buf_printf(out, "%0*u", (int)m->value_bytes, number);
}

u32 model_parse_value(const struct origin_model *m, str value)
{
    u64 number = 0;

    for (size_t i = 0; i < value.len; i++) {
        if (value.at[i] < '0' || value.at[i] > '9') return WRITE_INVALID;
        number = 10 * number + (u64)(value.at[i] - '0');
        if (number > write_count(m)) return WRITE_INVALID;
    }
    return number && value.len >= m->value_bytes ? (u32)number : WRITE_INVALID;
}

void model_put_body(const struct origin_model *m, u32 number, struct buf *out)
{
    if (m->type != CACHE_STRING) buf_append_str(out, OBJECT_BEGIN);
    model_put_value(m, number, out);
    if (m->type != CACHE_STRING) buf_append_str(out, OBJECT_END);
}

u32 model_parse_body(const struct origin_model *m, str body)
{
    size_t frame = OBJECT_BEGIN.len + OBJECT_END.len;

    if (m->type == CACHE_STRING) return model_parse_value(m, body);
    if (body.len < frame || !str_begins(body, OBJECT_BEGIN)) return WRITE_INVALID;
    return model_parse_value(m, str_from(body.at + OBJECT_BEGIN.len, body.len - frame));
}

/* NULL: the observation is legal. */
static const char *problem_of(struct origin_model *m, u32 key, u32 number, u64 floor)
{
    const struct model_key *k = &m->keys[key];

    if (number == WRITE_NIL)
        return k->open_deletes || k->deleted_by > floor ? NULL : "nil although the key exists";
    const struct model_write *write = number == WRITE_INVALID ? NULL : model_write_at(m, number);
    if (!write || write->key != key || write->is_delete) return "a value that nobody wrote to it";
    if (write->has_failed || write->is_refused) return "the value of a failed write";
    return write->effective_by && write->effective_by < floor ? "a stale value" : NULL;
}

bool model_check(struct origin_model *m, const char *observer, u32 key, u32 number, u64 floor)
{
    const char *problem = problem_of(m, key, number, floor);

    if (problem)
        world_violation(m->world, "origins: %s has %s (key %u, write %u)", observer, problem, key,
                        number);
    return !problem;
}
