/* See restore_definitions.h. */
#include "model/kv/redis/restore_definitions.h"

#include "base/escape.h"
#include "model/kv/redis/restore_rows.h"
#include "security/auth/auth.h"
#include "security/auth/category.h"

bool restore_definition(struct restore_sink *sink, const struct backup_row *row)
{
    const str words[] = {STR("Q.DEFINE"), row->key, row->value};

    return restore_send_words(sink, row->db, words, ARRAY_LEN(words)) && sink->flush(sink, NULL);
}

bool restore_is_definition(const str *argv, u32 argc)
{
    return argc == 3 && str_equal(argv[0], STR("Q.DEFINE"));
}

bool restore_decode_definition(u8 kind, const str *argv, const struct restore_policy *policy,
                               struct restore_entry *out, struct buf *reason)
{
    struct auth_request create = {.command = STR("ft.create"),
                                  .categories = ACL_SEARCH | ACL_WRITE | ACL_SLOW,
                                  .argv = argv,
                                  .argc = 3};

    if (policy->level < 3)
        buf_append_text(reason, "ERR a definition needs level 3 here: quorate version raise");
    else if (argv[1].len > UINT8_MAX)
        buf_append_text(reason, "ERR the name of the definition is too long");
    else if (policy->may && !policy->may(policy->context, &create))
        buf_append_text(reason, "NOPERM this user may not run 'ft.create'");
    if (reason->len) return false;
    out->place = RESTORE_IN_CATALOGUE;
    out->is_write = true;
    out->op = kind;
    out->key = argv[1];
    buf_append_str(&out->body, argv[2]);
    buf_append_text(&out->audit, "DEFINE ");
    escape_word(&out->audit, argv[1]);
    return true;
}
