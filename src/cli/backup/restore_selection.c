/* What the command line selects from a backup. */
#include "base/hex.h"
#include "cli/backup/flags.h"
#include "cli/backup/restore_internal.h"

#include <stdarg.h>
#include <string.h>

bool restore_fail(const struct restore *r, const char *format, ...)
{
    char reason[1024];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    return !call_fail(r->call, "FAILED", "%s", reason);
}

bool restore_is_default(const struct restore_task *t)
{
    return str_equal(t->into.name, STR("default"));
}

const struct backup_key *restore_key_of(const struct restore *r, u32 k)
{
    u8 name[MASTER_NAME_BYTES];

    if (!hex_read(json_get_str(&r->manifest, k, "key"), name, sizeof name)) return NULL;
    return backup_keys_named(&r->secrets, name);
}

bool restore_is_named(const struct restore *r, u32 k)
{
    bool counts = !r->only_labels.len;

    for (str rest = r->only_labels; rest.len;)
        counts |= str_equal(json_get_str(&r->manifest, k, "name"), str_cut(&rest, 0));
    if (!counts) return false;
    for (u32 i = 1; i < r->call->word_count; i++)
        if (str_equal(json_get_str(&r->manifest, k, "name"), str_of(r->call->words[i])))
            return true;
    return r->call->word_count == 1;
}

bool restore_has_key(const struct restore *r, u32 k)
{
    return !json_get_str(&r->manifest, k, "key").len || restore_key_of(r, k);
}

bool restore_is_wanted(const struct restore *r, u32 k)
{
    return restore_is_named(r, k) && restore_has_key(r, k);
}

bool restore_wants_only(const struct restore *r, const char *part)
{
    return backup_flags(r->call)->only && strcmp(backup_flags(r->call)->only, part) == 0;
}

str restore_name_of(const struct restore *r, u32 k)
{
    return r->new_name[0] ? str_of(r->new_name) : json_get_str(&r->manifest, k, "name");
}

bool restore_row_of(const struct restore *r, u32 k, struct core_keyspace *out)
{
    if (!keyspace_row_read(&r->manifest, k, out))
        return restore_fail(
            r, "the settings of %.*s in the backup are invalid, or need a newer program",
            STR_ARG(json_get_str(&r->manifest, k, "name")));
    if (backup_flags(r->call)->one_node) keyspace_row_fit_one_node(out);
    out->accepted_risk |= r->call->accept_risk;
    return true;
}

struct restore_task restore_task_of(struct restore *r, u32 k)
{
    struct restore_task t = {
        .source = {&r->manifest, r->root, k, &r->secrets, restore_key_of(r, k)}};

    restore_target_init(&t.into, r->call, &r->cluster, restore_name_of(r, k));
    return t;
}

const char *restore_item_name(const struct verb_call *call)
{
    return backup_flags(call)->key ? backup_flags(call)->key : backup_flags(call)->object;
}
