/* The parameters of a request, from its query and from the body of a POST. */
#include "frontend/admin/admin_internal.h"

#include "wire/http/form.h"

bool admin_params_add(struct admin_params *p, str encoded)
{
    const struct admin_param *last = p->count ? &p->rows[p->count - 1] : NULL;
    char *to = last ? (char *)(uintptr_t)(last->value.at + last->value.len) : p->text;

    assert((size_t)(to - p->text) + encoded.len <= sizeof p->text);
    for (struct http_field pair;;) {
        enum http_form_step step = http_form_next(&encoded, &to, &pair);
        if (step != HTTP_FORM_PAIR) return step == HTTP_FORM_END;
        if (p->count == ADMIN_PARAMS_MAX) return false;
        p->rows[p->count++] = (struct admin_param){.name = pair.name, .value = pair.value};
    }
}

static struct admin_param *find(struct admin_params *p, const char *name)
{
    for (u32 i = 0; i < p->count; i++)
        if (str_equal(p->rows[i].name, str_of(name))) return &p->rows[i];
    return NULL;
}

str admin_param(struct admin_params *p, const char *name)
{
    struct admin_param *row = find(p, name);

    if (!row) return (str){0};
    row->used = true;
    return row->value;
}

bool admin_param_is_given(struct admin_params *p, const char *name)
{
    return find(p, name) != NULL;
}

str admin_param_unknown(const struct admin_params *p)
{
    for (u32 i = 0; i < p->count; i++)
        if (!p->rows[i].used) return p->rows[i].name;
    return (str){0};
}

bool admin_take_number(struct admin_request *r, const char *name, u64 max, u64 usual, u64 *out)
{
    str text = admin_param(r->params, name);
    i64 number;

    *out = usual;
    if (!text.at) return true;
    if (str_to_i64(text, &number) && number >= 0 && (u64)number <= max) {
        *out = (u64)number;
        return true;
    }
    admin_refuse(r->reply, 400, "INVALID", "%s must be a number up to %llu", name,
                 (unsigned long long)max);
    return false;
}
