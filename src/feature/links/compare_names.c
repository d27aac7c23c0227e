/* See compare.h. A list of names has bulk strings such as "index by-city". */
#include "feature/links/compare.h"

#include "feature/catalogue/request.h"
#include "frontend/redis/dispatch.h"
#include "security/auth/rules.h"

struct names {
    struct buf texts;
    u32 count;
};

static void add_name(struct names *out, const char *kind, str name)
{
    struct buf text = {0};

    buf_printf(&text, "%s %.*s", kind, STR_ARG(name));
    resp_bulk(&(struct resp_writer){&out->texts, 2}, buf_str(&text));
    out->count++;
    buf_done(&text);
}

static bool add_libraries(struct job *job, u32 keyspace, struct names *out)
{
    struct commands list = {0};
    str rest, fields, whole, label, name;
    i64 count;

    COMMANDS_ADD(&list, STR("FUNCTION"), STR("LIST"));
    if (!job_send(job, keyspace, &list)) return false;
    if (!resp_take_number(job->replies, '*', &count, &rest)) return job_reply_is_malformed(job);
    while (rest.len) {
        size_t len = resp_value_length(rest);
        if (!resp_take_number(rest, '*', &count, &fields) ||
            !resp_take_bulk(&fields, &whole, &label) || !resp_take_bulk(&fields, &whole, &name))
            return job_reply_is_malformed(job);
        add_name(out, "function library", name);
        rest = str_from(rest.at + len, rest.len - len);
    }
    return true;
}

static void add_indexes(const struct core *map, u32 keyspace, struct names *out)
{
    u32 count;
    const struct core_definition *const *all = core_definitions(map, keyspace, &count);

    for (u32 i = 0; i < count; i++)
        if (all[i]->kind == CORE_INDEX || all[i]->kind == CORE_INDEX_ALIAS)
            add_name(out, "index", core_str(&all[i]->name));
}

/* The users who are on and may enter the keyspace. */
static void add_users(const struct core *map, u32 keyspace, str omitted, struct names *out)
{
    const struct core_keyspace *k = core_keyspace(map, keyspace);
    struct auth_verdict verdict;
    u32 count;
    const struct core_user *const *all = core_users(map, &count);

    for (u32 i = 0; k && i < count; i++) {
        str name = core_str(&all[i]->name);
        if (all[i]->is_role || str_equal(name, omitted)) continue;
        struct auth_user *u = access_read_rules(map, name, all[i]->rules);
        if (u && auth_user_rules(u)->on && auth_may_enter(u, core_str(&k->name), NULL, &verdict))
            add_name(out, "user", name);
        auth_user_free(u);
    }
}

static bool list_names(struct job *job, u32 keyspace, str omitted_user, struct names *out)
{
    if (!add_libraries(job, keyspace, out)) return false;
    add_indexes(job_map(job), keyspace, out);
    add_users(job_map(job), keyspace, omitted_user, out);
    return true;
}

static void reply_and_free(struct resp_writer *w, struct names *names)
{
    resp_array(w, names->count);
    buf_append_str(w->out, buf_str(&names->texts));
    buf_done(&names->texts);
}

/* The link's own user is no client that has to move. */
bool compare_serve_names(struct catalogue_request *r)
{
    struct names names = {0};
    bool ok = list_names(&r->job, r->keyspace, r->user, &names);

    reply_and_free(&r->w, &names);
    return ok;
}

bool compare_reply_missing(struct catalogue_request *r, u32 keyspace, str of_source)
{
    struct names own = {0}, missing = {0};
    i64 count;

    if (!resp_take_number(of_source, '*', &count, &of_source))
        return job_reply_is_malformed(&r->job);
    bool ok = list_names(&r->job, keyspace, STR(""), &own);
    for (str whole, name; of_source.len && resp_take_bulk(&of_source, &whole, &name);) {
        if (own.count && memmem(buf_bytes(&own.texts), own.texts.len, whole.at, whole.len))
            continue;
        buf_append_str(&missing.texts, whole);
        missing.count++;
    }
    reply_and_free(&r->w, &missing);
    buf_done(&own.texts);
    return ok;
}
