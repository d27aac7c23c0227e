/* A provider chooses the URL of its key set. */
#include "frontend/oidc/oidc.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct oidc_url url;

    if (oidc_url_parse(str_from(data, size), &url))
        assert(!url.target.len || url.target.at[0] == '/');
    return 0;
}
