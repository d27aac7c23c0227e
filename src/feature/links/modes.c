/* The table of modes. A new mode is a file with a struct link_mode, and a row here. */
#include "feature/links/bucket.h"
#include "feature/links/cache.h"
#include "feature/links/merge.h"
#include "feature/links/mirror.h"

static const struct link_mode *const modes[] = {&link_mode_mirror, &link_mode_cache,
                                                &link_mode_merge, &link_mode_edge};

const struct link_mode *link_mode_for_bucket(const struct link_mode *named)
{
    return named == &link_mode_cache ? &link_mode_bucket : NULL;
}

const struct link_mode *link_mode_named(str name)
{
    for (u32 i = 0; i < ARRAY_LEN(modes); i++)
        if (str_equal(name, str_of(modes[i]->name))) return modes[i];
    return NULL;
}

const struct link_mode *link_mode_of_kind(u8 kind)
{
    for (u32 i = 0; i < ARRAY_LEN(modes); i++)
        if (modes[i]->kind == kind) return modes[i];
    return NULL;
}
