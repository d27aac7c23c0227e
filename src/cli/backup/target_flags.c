/* DIR, --base and --endpoint on the command line. */
#include "cli/backup/backup_file.h"
#include "cli/backup/s3_client.h"
#include "cli/backup/target.h"
#include "cli/common/verbs.h"

#include <stdio.h>

bool backup_reach_target(struct verb_call *call)
{
    char(*dirs)[BACKUP_DIR_MAX + 1] = call->remote_dirs;
    const char **words[] = {&call->words[0], &call->base};
    bool is_remote = target_is_remote(call->words[0]);

    if (call->base &&
        (target_is_remote(call->base) != is_remote || strlen(call->base) > BACKUP_DIR_MAX))
        return !call_fail(call, "USAGE",
                          "--base and DIR must both be directories, or both s3:// paths");
    if (!is_remote)
        return !call->endpoint ||
               !call_fail(call, "USAGE", "--endpoint needs a DIR that begins with s3://");
    for (size_t i = 0; i < ARRAY_LEN(words) && *words[i]; i++) {
        size_t len = strlen(*words[i]);
        while (len > strlen(S3_CLIENT_SCHEME) && (*words[i])[len - 1] == '/') len--;
        snprintf(dirs[i], sizeof dirs[i], "%.*s", (int)len, *words[i]);
        *words[i] = dirs[i];
        if (!strchr(dirs[i] + strlen(S3_CLIENT_SCHEME), '/'))
            return !call_fail(call, "USAGE", "%s must be s3://BUCKET/PREFIX", dirs[i]);
    }
    return s3_client_configure(call->endpoint) ||
           !call_fail(call, "USAGE", "%s", s3_client_problem());
}
