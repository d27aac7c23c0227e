/* Any text is refused with a reason, or names a node and has only absolute paths. */
#include "base/assert.h"
#include "cli/client/profile_file.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct profile p;
    struct problem problem = {0};
    bool ok = profile_parse(str_from(data, size), "/dir", &p, &problem);

    assert(ok != problem_is_set(&problem));
    assert(!ok || p.node_count >= 1);
    assert(!p.values[PROFILE_TLS_CA] || p.values[PROFILE_TLS_CA][0] == '/');
    profile_done(&p);
    return 0;
}
