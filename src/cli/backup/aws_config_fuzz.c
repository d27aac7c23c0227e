/* Profile files, expiry times and redirect addresses: no result can add a line to a request. */
#include "cli/backup/aws_config.h"
#include "cli/backup/s3_http.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    str text = str_from(data, size), value = aws_profile_setting(text, STR("p"), "k");
    struct s3_url url;
    i64 seconds;

    assert(!value.len || !memchr(value.at, '\n', value.len));
    (void)aws_read_expiration(text, &seconds);
    if (s3_url_parse(text, &url)) {
        assert(url.scheme.len + url.authority.len + url.target.len == size);
        assert(!memchr(data, '\n', size));
    }
    return 0;
}
