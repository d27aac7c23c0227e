#include "frontend/proxy/services.h"

#include "base/search.h"
#include "wire/json/json.h"
#include "wire/resp/resp.h"

#include <ctype.h>
#include <stdio.h>

enum { VALUE_BYTES_MAX = 4096, FILE_FORMAT = 1 };

/* ---- instances ---- */

bool service_name_is_valid(str name)
{
    for (size_t i = 0; i < name.len; i++) {
        bool is_inner = i > 0 && i + 1 < name.len;
        if (!islower(name.at[i]) && !isdigit(name.at[i]) && !(name.at[i] == '-' && is_inner))
            return false;
    }
    return name.len > 0 && name.len < SERVICE_NAME_BYTES;
}

bool service_is_of_nodes(str name) { return str_begins(name, STR(NODE_SERVICE)); }

/* An address appears in logs, metrics and DNS, so only the characters of host names pass. */
static bool read_address(str text, struct instance *out)
{
    char host[NODE_HOST_MAX];
    u16 port;

    for (size_t i = 0; i < text.len; i++)
        if (!isalnum(text.at[i]) && !(text.at[i] && strchr(".-_:[]", text.at[i]))) return false;
    if (text.len >= sizeof out->address || !address_parse(text, host, &port)) return false;
    mem_copy(out->address, text.at, text.len);
    return !host_is_any(host);
}

static bool read_number(const struct json *j, u32 object, const char *name, i64 max, i64 *out)
{
    u32 item = json_get(j, object, name);

    return !item || (str_to_i64(json_str(j, item), out) && *out >= 0 && *out <= max);
}

static bool read_instance(str address, const struct json *j, u32 object, struct instance *out)
{
    i64 weight = 1, lease_ms = LEASE_DEFAULT / NANOS_MS;

    *out = (struct instance){0};
    if (j->items[object].type != JSON_OBJECT || !read_address(address, out)) return false;
    str datacentre = json_get_str(j, object, "datacentre");
    if (!read_number(j, object, "weight", INSTANCE_WEIGHT_MAX, &weight) || !weight ||
        !read_number(j, object, "lease-ms", LEASE_MAX / NANOS_MS, &lease_ms) ||
        datacentre.len >= sizeof out->datacentre)
        return false;
    mem_copy(out->datacentre, datacentre.at, datacentre.len);
    out->weight = (u32)weight;
    out->lease = (nanos)lease_ms * NANOS_MS;
    out->is_draining = json_get_true(j, object, "draining");
    return true;
}

bool instance_parse(str address, str value, struct instance *out)
{
    struct json j = {0};
    bool is_valid = value.len <= VALUE_BYTES_MAX && json_parse(&j, value) == OK &&
                    read_instance(address, &j, 0, out);

    json_done(&j);
    return is_valid;
}

void instance_write(const struct instance *i, struct buf *out)
{
    bool is_first = true;

    buf_append_u8(out, '{');
    json_put_number(out, &is_first, "weight", i->weight);
    json_put_text(out, &is_first, "datacentre", str_of(i->datacentre));
    json_put_bool(out, &is_first, "draining", i->is_draining);
    json_put_number(out, &is_first, "lease-ms", i->lease / NANOS_MS);
    buf_append_u8(out, '}');
}

/* ---- one service ---- */

static u32 instance_index(const struct service *s, const char *address)
{
    u32 at;

    LOWER_BOUND(at, s->count, strcmp(s->instances[at].address, address) < 0);
    return at;
}

const struct instance *service_find(const struct service *s, const char *address)
{
    u32 at = instance_index(s, address);

    return at < s->count && !strcmp(s->instances[at].address, address) ? &s->instances[at] : NULL;
}

bool service_add(struct service *s, const struct instance *i)
{
    if (s->count == SERVICE_INSTANCES_MAX || service_find(s, i->address)) return false;
    u32 at = instance_index(s, i->address);
    s->instances = mem_insert(s->instances, at, &s->count, &s->cap, sizeof *i);
    s->instances[at] = *i;
    return true;
}

u32 service_add_fields(struct service *s, str reply)
{
    str whole, address, value;
    struct instance i;
    u32 left_out = 0;
    i64 count;

    if (!resp_take_number(reply, '*', &count, &reply)) return 0;
    while (resp_take_bulk(&reply, &whole, &address) && resp_take_bulk(&reply, &whole, &value))
        left_out += !instance_parse(address, value, &i) || !service_add(s, &i);
    return left_out;
}

u32 service_count_by_datacentre(const struct service *s,
                                struct datacentre_count out[SERVICE_INSTANCES_MAX])
{
    u32 count = 0, at;

    for (const struct instance *i = s->instances; i < s->instances + s->count; i++) {
        LOWER_BOUND(at, count, strcmp(out[at].name, i->datacentre) < 0);
        if (at == count || strcmp(out[at].name, i->datacentre) != 0) {
            memmove(out + at + 1, out + at, (count++ - at) * sizeof *out);
            out[at] = (struct datacentre_count){.name = i->datacentre};
        }
        out[at].instances++;
        out[at].draining += i->is_draining;
    }
    return count;
}

void service_done(struct service *s)
{
    mem_free(s->instances);
    s->instances = NULL;
    s->count = s->cap = 0;
}

static bool services_are_equal(const struct service *a, const struct service *b)
{
    for (u32 i = 0; i < a->count && i < b->count; i++) {
        const struct instance *x = &a->instances[i], *y = &b->instances[i];
        if (strcmp(x->address, y->address) != 0 || strcmp(x->datacentre, y->datacentre) != 0 ||
            x->weight != y->weight || x->is_draining != y->is_draining || x->lease != y->lease)
            return false;
    }
    return a->count == b->count;
}

/* ---- all services ---- */

static u32 service_index(const struct services *all, str name)
{
    u32 at;

    LOWER_BOUND(at, all->count, str_compare(str_of(all->all[at].name), name) < 0);
    return at;
}

const struct service *services_find(const struct services *all, str name)
{
    u32 at = service_index(all, name);

    return at < all->count && str_equal(str_of(all->all[at].name), name) ? &all->all[at] : NULL;
}

void services_put(struct services *all, struct service *s)
{
    const struct service *old = services_find(all, str_of(s->name));
    u32 at = service_index(all, str_of(s->name));

    if (old ? services_are_equal(old, s) : !s->count) {
        service_done(s);
        return;
    }
    all->version++;
    if (old)
        service_done(&all->all[at]);
    else
        all->all = mem_insert(all->all, at, &all->count, &all->cap, sizeof *s);
    all->all[at] = *s;
    if (s->count) return;
    service_done(s);
    mem_remove(all->all, at, &all->count, sizeof *s);
}

void services_done(struct services *all)
{
    for (u32 i = 0; i < all->count; i++) service_done(&all->all[i]);
    mem_free(all->all);
    *all = (struct services){0};
}

void services_write_object(const struct services *all, struct buf *out)
{
    bool is_first = true;

    buf_append_u8(out, '{');
    for (u32 i = 0; i < all->count; i++) {
        const struct service *s = &all->all[i];
        bool is_first_instance = true;
        json_put_name(out, &is_first, s->name);
        buf_append_u8(out, '{');
        for (u32 k = 0; k < s->count; k++) {
            json_put_name(out, &is_first_instance, s->instances[k].address);
            instance_write(&s->instances[k], out);
        }
        buf_append_u8(out, '}');
    }
    buf_append_u8(out, '}');
}

void services_write(const struct services *all, struct buf *out)
{
    buf_printf(out, "{\"format\":%d,%s\"services\":", FILE_FORMAT,
               all->is_complete ? "\"complete\":true," : "");
    services_write_object(all, out);
    buf_append_text(out, "}\n");
}

static bool read_service(struct services *all, const struct json *j, u32 object)
{
    struct service s = {0};
    struct instance i;
    bool is_valid = j->items[object].type == JSON_OBJECT &&
                    service_name_is_valid(json_name(j, object));

    if (!is_valid) return false;
    snprintf(s.name, sizeof s.name, "%.*s", STR_ARG(json_name(j, object)));
    for (u32 at = json_each(j, object, 0); at && is_valid; at = json_each(j, object, at))
        is_valid = read_instance(json_name(j, at), j, at, &i) && service_add(&s, &i);
    services_put(all, &s);
    return is_valid;
}

err services_read(struct services *all, str text)
{
    struct json j = {0};
    bool is_valid = json_parse(&j, text) == OK && json_get_u64(&j, 0, "format") == FILE_FORMAT;
    u32 list = is_valid ? json_get(&j, 0, "services") : 0;

    is_valid = list && j.items[list].type == JSON_OBJECT;
    for (u32 at = 0; is_valid && (at = json_each(&j, list, at));)
        is_valid = read_service(all, &j, at);
    all->is_complete = is_valid && json_get_true(&j, 0, "complete");
    json_done(&j);
    if (!is_valid) services_done(all);
    return is_valid ? OK : ERR_MALFORMED;
}
