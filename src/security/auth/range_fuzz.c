/* Any text is parsed or refused. A parsed range prints to a rule that gives the same range, and
 * that rule allows the range for reading but not for writing. */
#include "security/auth/range.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static void check_rule(const struct auth_range_rule *rule, str text)
{
    struct buf rules = {0};
    struct auth_place place = {0};

    buf_append_text(&rules, "on range=r:");
    buf_append_str(&rules, text);
    struct auth_user *u = auth_user_new(STR("a"), buf_str(&rules), NULL, NULL);
    assert(u);
    struct auth_keys *k = auth_keys_new(u, rule->keyspace, &place, AUTH_RANGE_RULES);
    assert(auth_keys_cover(k, AUTH_READ, rule->range));
    assert(!auth_keys_cover(k, AUTH_WRITE, rule->range));
    auth_keys_free(k);
    auth_user_free(u);
    buf_done(&rules);
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct buf bytes = {0}, again_bytes = {0}, text = {0};
    struct auth_range_rule rule, again;

    if (auth_range_parse(str_from(data, size), &bytes, &rule)) {
        auth_range_print(&rule, &text);
        bool parses = auth_range_parse(buf_str(&text), &again_bytes, &again);
        assert(parses);
        assert(str_equal(rule.keyspace, again.keyspace));
        assert(str_equal(rule.range.key, again.range.key));
        assert(str_equal(rule.range.end, again.range.end));
        check_rule(&rule, buf_str(&text));
    }
    buf_done(&bytes);
    buf_done(&again_bytes);
    buf_done(&text);
    return 0;
}
