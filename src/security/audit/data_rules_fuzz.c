/* Each rule that parses covers its own data. */
#include "security/audit/data_rules.h"

#include "base/assert.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct audit_rules r;
    struct audit_data shown;
    bool is_valid = audit_rules_parse(str_from(data, size), &r, &(struct problem){0});

    for (u32 i = 0; is_valid && i < r.count; i++) {
        bool is_covered = audit_rule_covers(&r.rules[i], &r.rules[i], &shown);
        assert(is_covered && str_equal(shown.name, r.rules[i].name));
    }
    audit_rules_done(&r);
    return 0;
}
