#include "cli/backup/aws_config.h"

#include "cli/common/read_file.h"
#include "wire/s3/text.h"

#include <stdlib.h>
#include <time.h>

const char *aws_variable(const char *name, const char *fallback)
{
    const char *value = getenv(name);

    return value && *value ? value : fallback;
}

str aws_profile_setting(str file, str profile, const char *name)
{
    bool is_in_profile = false;

    while (file.len) {
        str line = without_blanks(s3_take_until(&file, '\n'));
        if (s3_take_prefix(&line, "[")) {
            str section = s3_take_until(&line, ']');
            is_in_profile = str_equal(section, profile) || (s3_take_prefix(&section, "profile ") &&
                                                            str_equal(s3_trim(section), profile));
        } else if (is_in_profile && str_is_word(s3_trim(s3_take_until(&line, '=')), name)) {
            return s3_trim(line);
        }
    }
    return STR("");
}

bool aws_read_expiration(str text, i64 *seconds)
{
    char given[64] = "";
    struct tm parts = {0}, zone = {0};

    if (text.len >= sizeof given) return false;
    mem_copy(given, text.at, text.len);
    const char *rest = strptime(given, "%Y-%m-%dT%H:%M:%S", &parts);
    if (rest) rest = strptime(rest + strspn(rest, ".0123456789"), "%z", &zone);
    if (!rest || *rest) return false;
    *seconds = timegm(&parts) - zone.tm_gmtoff;
    return true;
}
