/* See data_rules.h. */
#include "security/audit/data_rules.h"

#include "base/mem.h"
#include "base/percent.h"

#include <ctype.h>

/* ---- Parsing ---- */

static bool is_name(str name)
{
    for (size_t i = 0; i < name.len; i++)
        if (!isalnum(name.at[i]) && (!name.at[i] || !strchr("._-", name.at[i]))) return false;
    return name.len;
}

/* A pattern or a stray blank would make a rule that silently matches nothing. */
static bool is_literal(str prefix)
{
    for (size_t i = 0; i < prefix.len; i++)
        if (prefix.at[i] <= ' ' || prefix.at[i] == '*') return false;
    return true;
}

/* `text` lies in r->bytes, where the prefix is decoded. */
static bool parse_rule(struct audit_rules *r, str text, struct audit_data *out)
{
    if (str_take_prefix(&text, STR("topic:"))) {
        *out = (struct audit_data){AUDIT_TOPIC, .name = text};
        return is_name(text);
    }
    *out = (struct audit_data){AUDIT_PREFIX, .keyspace = str_cut(&text, '/')};
    return is_name(out->keyspace) && is_literal(text) &&
           (!text.len ||
            percent_read(text, PERCENT_STRICT, r->bytes + (text.at - r->bytes), &out->name));
}

bool audit_rules_parse(str text, struct audit_rules *out, struct problem *problem)
{
    *out = (struct audit_rules){0};
    if (!text.len) return true;
    out->bytes = mem_copy_of(text.at, text.len);
    for (str list = str_from(out->bytes, text.len); list.at; out->count++) {
        out->rules = mem_grow(out->rules, out->count, &out->cap, sizeof *out->rules);
        if (!parse_rule(out, str_cut(&list, ','), &out->rules[out->count]))
            return problem_set(problem,
                               "rule %u is not KEYSPACE, KEYSPACE/PREFIX or topic:NAME; a prefix "
                               "is no pattern, and needs %%XX for a blank, a comma, '*' and '%%'",
                               out->count + 1);
    }
    return true;
}

void audit_rules_done(struct audit_rules *r)
{
    mem_free(r->rules);
    mem_free(r->bytes);
    *r = (struct audit_rules){0};
}

/* ---- Matching ---- */

static str common_prefix(str a, str b)
{
    size_t len = 0;

    while (len < a.len && len < b.len && a.at[len] == b.at[len]) len++;
    return str_from(a.at, len);
}

static bool range_meets(const struct audit_data *range, str prefix)
{
    return str_begins(range->name, prefix) ||
           (str_compare(range->name, prefix) < 0 &&
            (!range->end.len || str_compare(prefix, range->end) < 0));
}

bool audit_rule_covers(const struct audit_data *rule, const struct audit_data *data,
                       struct audit_data *out)
{
    str name = data->name;

    *out = *rule;
    if (rule->extent == AUDIT_TOPIC || data->extent == AUDIT_TOPIC)
        return rule->extent == data->extent && str_equal(rule->name, name);
    if (data->keyspace.len && !str_equal(rule->keyspace, data->keyspace)) return false;
    if (data->extent == AUDIT_RANGE) {
        if (!range_meets(data, rule->name)) return false;
        name = common_prefix(name, data->end);
    }
    if (data->extent == AUDIT_KEY) out->extent = AUDIT_KEY;
    if (!str_begins(name, rule->name))
        return data->extent != AUDIT_KEY && str_begins(rule->name, name);
    out->name = name;
    return true;
}
