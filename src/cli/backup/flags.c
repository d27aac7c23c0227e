#include "cli/backup/flags.h"

#include "cli/backup/backup_file.h"
#include "cli/backup/s3_client.h"
#include "cli/backup/target.h"

#include <stdio.h>

#define KEYS                                                                                       \
    FLAG_TEXT("--master-key-file", "FILE", struct backup_flags, master_key_file,                   \
              "master key of an encrypted backup, in the same format as a node's"),                \
        FLAG_TEXT("--master-key-command", "COMMAND", struct backup_flags, master_key_command,      \
                  "read the master key from the output of this command"),                          \
        FLAG_TEXT("--keys", "FILE", struct backup_flags, keys_file,                                \
                  "file with the keyspaces' backup keys, which are not stored in the backup; or "  \
                  "s3://BUCKET/KEY")
#define ENDPOINT                                                                                   \
    FLAG_TEXT("--endpoint", "URL", struct backup_flags, endpoint,                                  \
              "the S3 server of the paths that begin with s3:// (default: AWS_ENDPOINT_URL)")
#define DATACENTRE                                                                                 \
    FLAG_TEXT("--datacentre", "NAME", struct backup_flags, datacentre,                             \
              "where the copy is made and stored; keyspaces with a residency need it")

static bool add_included(void *flags, str list, struct problem *problem)
{
    return backup_patterns_add(&((struct backup_flags *)flags)->selection.include, list, problem);
}

static bool add_excluded(void *flags, str list, struct problem *problem)
{
    return backup_patterns_add(&((struct backup_flags *)flags)->selection.exclude, list, problem);
}

const struct flag_table backup_take_flags = FLAG_TABLE(
    struct backup_flags, FLAG_RISK, KEYS, ENDPOINT,
    FLAG_TEXT("--base", "DIR", struct backup_flags, base,
              "an earlier backup in the same file system or S3 server; data that it has is not "
              "stored again"),
    FLAG_CUSTOM("--include", "NAME,...", add_included,
                "back up only these keyspaces, buckets and topics (topic:NAME); * is a wildcard"),
    FLAG_CUSTOM("--exclude", "NAME,...", add_excluded,
                "leave these out, so that they need no quorum"),
    FLAG_SWITCH("--skip-damaged", struct backup_flags, skip_damaged,
                "leave out and name the data that no replica can read, and then exit with 3"),
    DATACENTRE);
const struct flag_table backup_check_flags = FLAG_TABLE(
    struct backup_flags, KEYS, ENDPOINT,
    FLAG_SWITCH("--rehearse", struct backup_flags, rehearse,
                "verify: restore into a scratch node in TMPDIR, and compare the records"),
    DATACENTRE);
const struct flag_table backup_keys_flags = FLAG_TABLE(struct backup_flags, KEYS, ENDPOINT,
                                                       DATACENTRE);

static bool read_bump(void *flags, str text, struct problem *problem)
{
    i64 number;

    if (!str_to_i64(text, &number) || number < 0 || number > 1LL << 50)
        return problem_set(problem, "--bump-revision must be a number from 0 to 2^50, not '%.*s'",
                           STR_ARG(text));
    ((struct backup_flags *)flags)->bump_revision = (u64)number;
    return true;
}

const struct flag_table restore_flags = FLAG_TABLE(
    struct backup_flags, FLAG_RISK,
    FLAG_SWITCH(
        "--one-node", struct backup_flags, one_node,
        "with --accept-risk: ignore the backup's replicas, codes, datacentres and size limits"),
    FLAG_SWITCH("--replace", struct backup_flags, replace,
                "load hidden copies of existing keyspaces, and then switch clients to them"),
    FLAG_SWITCH("--no-staging", struct backup_flags, no_staging,
                "with --replace: delete the old data first, and refuse clients during the load"),
    FLAG_TEXT("--at", "TIME", struct backup_flags, at,
              "restore from the archive in DIR, as of TIME: '2027-01-09 14:03', '14:03 UTC', "
              "'10m ago' or latest"),
    FLAG_SWITCH("--list", struct backup_flags, lists,
                "only show the times that --at can restore, with the drops and flushes"),
    FLAG_TEXT("--as", "NAME", struct backup_flags, as, "restore the one KEYSPACE under this name"),
    FLAG_TEXT("--key", "KEY", struct backup_flags, key,
              "write only this key into the live KEYSPACE"),
    FLAG_TEXT("--object", "KEY", struct backup_flags, object,
              "write only this object into the live bucket"),
    FLAG_CUSTOM("--bump-revision", "N", read_bump,
                "start etcd keyspaces N revisions above the time in microseconds"),
    FLAG_SWITCH("--keep-records", struct backup_flags, keep_records,
                "restore topics with retention.ms=-1, so that old records stay"),
    KEYS, ENDPOINT,
    FLAG_TEXT("--only", "PART", struct backup_flags, only,
              "restore only keyspaces, users or settings"),
    DATACENTRE);
const struct flag_table export_flags = FLAG_TABLE(struct backup_flags, FLAG_RISK, DATACENTRE);

bool backup_reach_target(struct verb_call *call)
{
    struct backup_flags *flags = call->flags;
    char(*dirs)[BACKUP_DIR_MAX + 1] = flags->remote_dirs;
    const char **words[] = {&call->words[0], &flags->base};
    bool is_remote = target_is_remote(call->words[0]);

    if (flags->base &&
        (target_is_remote(flags->base) != is_remote || strlen(flags->base) > BACKUP_DIR_MAX))
        return !call_fail(call, "USAGE",
                          "--base and DIR must both be directories, or both s3:// paths");
    if (!is_remote)
        return !flags->endpoint || (flags->keys_file && target_is_remote(flags->keys_file)) ||
               !call_fail(call, "USAGE", "--endpoint needs a DIR that begins with s3://");
    for (size_t i = 0; i < ARRAY_LEN(words) && *words[i]; i++) {
        size_t len = strlen(*words[i]);
        while (len > strlen(S3_CLIENT_SCHEME) && (*words[i])[len - 1] == '/') len--;
        snprintf(dirs[i], sizeof dirs[i], "%.*s", (int)len, *words[i]);
        *words[i] = dirs[i];
        if (!strchr(dirs[i] + strlen(S3_CLIENT_SCHEME), '/'))
            return !call_fail(call, "USAGE", "%s must be s3://BUCKET/PREFIX", dirs[i]);
    }
    return s3_client_configure(flags->endpoint) ||
           !call_fail(call, "USAGE", "%s", s3_client_problem());
}
