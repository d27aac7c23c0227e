/* `quorate ks`: keyspaces. */
#include "base/escape.h"
#include "base/mem.h"
#include "cli/admin/consumer_cmd.h"
#include "cli/admin/pin.h"
#include "cli/common/ask.h"
#include "cli/common/commands.h"
#include "cli/common/table.h"
#include "cli/common/verb_redis.h"
#include "model/core/core.h"
#include "model/kv/kv.h"
#include "server/survey/etcd.h"

#include <unistd.h>

enum { KEY_NAME_DIGITS = 2 * CORE_KEY_NAME_BYTES };

static int ks_create(struct verb_call *call)
{
    char name[256], more[300];

    if (!url_put(name, sizeof name, call->words[0])) name[0] = 0;
    snprintf(more, sizeof more, "name=%s", name);
    if (!call_post(call, "/v1/keyspaces", more)) return call_status(call);
    if (call->dry_run)
        print_plan(call);
    else
        printf("keyspace %s is created: SELECT %lu%s\n", call->words[0], json_get_u64(&call->answer, 0, "id"),
               json_get(&call->answer, 0, "settled") ? "; not every node serves it yet" : "");
    return 0;
}

static void add_keyspace(struct table *t, const struct json *j, u32 k)
{
    table_str(t, json_get_str(j, k, "name"));
    u64 id = json_get_u64(j, k, "id");
    if (id == CORE_KEYSPACE)
        table_cell(t, "-");
    else if (id == CORE_KEYSPACE_DEFAULT)
        table_cell(t, "0-15");
    else
        table_cell(t, "%lu", json_get(j, k, "number") ? json_get_u64(j, k, "number") : id);
    table_str(t, json_get(j, k, "partitions") ? json_get_str(j, k, "partitions") : STR("-"));
    table_cell(t, "%lu", json_get_u64(j, k, "groups"));
    table_cell(t, "%lu", json_get_u64(j, k, "led"));
    table_cell(t, "%lu%s", json_get_u64(j, k, "replicas"),
               json_get_true(j, k, "accepted-risk") ? "!" : "");
    table_str(t, survey_consistency(j, k));
    table_str(t, json_get_str(j, k, "durability"));
    if (json_get(j, k, "value-bytes-max"))
        table_cell(t, "%s", units_bytes(json_get_u64(j, k, "value-bytes-max")).at);
    else
        table_cell(t, "-");
    table_str(t, json_get(j, k, "model") ? json_get_str(j, k, "model") : STR("-"));
}

static const char *const headers[] = {"NAME",      ">SELECT",     "PARTITIONS", ">GROUPS",   ">LED",
                                      ">REPLICAS", "CONSISTENCY", "DURABILITY", ">VALUE MAX", "MODEL"};

static int ks_list(struct verb_call *call)
{
    const struct json *j = &call->answer;
    struct table t;

    if (!call_get(call, "/v1/keyspaces")) return call_status(call);
    table_init(&t, headers, ARRAY_LEN(headers));
    u32 all = json_get(j, 0, "keyspaces");
    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k)) add_keyspace(&t, j, k);
    table_print(&t, "", stdout);
    return 0;
}

static bool path_of(struct verb_call *call, char *out, size_t size, const char *tail)
{
    char name[256];

    if (!url_put(name, sizeof name, call->words[0])) return false;
    return snprintf(out, size, "/v1/keyspaces/%s%s", name, tail) < (int)size;
}

static bool is_text_setting(str name)
{
    for (u32 s = 0; s < CORE_TEXT_SETTINGS; s++)
        if (str_equal(name, str_of(core_text_setting_name(s)))) return true;
    return false;
}

/* Quoted and on one line, so that the text cannot pass for another setting. */
static void print_text_setting(str name, str text)
{
    struct buf quoted = {0};

    escape_quote(&quoted, text, SIZE_MAX);
    printf("%-18.*s %.*s\n", STR_ARG(name), STR_ARG(buf_str(&quoted)));
    buf_done(&quoted);
}

static bool is_etcd(const struct json *j, u32 keyspace) { return str_equal(json_get_str(j, keyspace, "model"), STR("etcd")); }

/* False: no replica of the keyspace answers. Release out->endpoints in any case. */
static bool ask_etcd(struct verb_call *call, struct survey_etcd *out)
{
    struct survey *s = mem_zalloc(sizeof *s);

    *out = (struct survey_etcd){0};
    bool is_known = survey_take(s, &call->place) && survey_etcd(s, str_of(call->words[0]), out);
    survey_done(s);
    mem_free(s);
    return is_known && out->has_replica;
}

static void print_etcd(struct verb_call *call)
{
    struct survey_etcd e;

    if (ask_etcd(call, &e))
        printf("%-18s %lu\n%-18s %lu\n%-18s %lu\n%-18s %lu\n%-18s %lu\n%-18s %.*s\n", "revision", e.revision, "compacted", e.compacted,
               "keys", e.keys, "leases", e.leases, "watchers", e.watchers, "endpoints",
               STR_ARG(e.endpoints.len ? buf_str(&e.endpoints) : STR("none")));
    else
        printf("%-18s unknown: no replica answers\n", "revision");
    buf_done(&e.endpoints);
}

static int ks_show(struct verb_call *call)
{
    const struct json *j = &call->answer;
    char path[300];

    if (!path_of(call, path, sizeof path, "") || !call_get(call, path)) return call_status(call);
    u32 k = json_get(j, 0, "keyspace");
    for (u32 i = k + 1; i < j->items[k].after; i = j->items[i + 1].after) {
        str value = json_str(j, i + 1);
        if (value.len && is_text_setting(json_str(j, i))) {
            print_text_setting(json_str(j, i), value);
            continue;
        }
        if (j->items[i + 1].type == JSON_STRING && !value.len) value = STR("none");
        if (value.len == 0) value = json_true(j, i + 1) ? STR("yes") : STR("no");
        if (str_equal(json_str(j, i), STR("backup-key"))) value.len = size_min(value.len, KEY_NAME_DIGITS);
        printf("%-18.*s %.*s\n", STR_ARG(json_str(j, i)), STR_ARG(value));
    }
    if (is_etcd(j, k)) print_etcd(call);
    return 0;
}

static int ks_set(struct verb_call *call)
{
    char path[300];
    u32 settings = 0;

    for (u32 i = 0; i < call->row_count; i++) settings += !consumer_is_publish_option(call->rows[i]);
    for (u32 i = 0; i < call->row_count; i++) {
        if (strncmp(call->rows[i], "topic=", 6) != 0) continue;
        if (settings > 1 || call->dry_run) {
            (void)call_fail(call, "INVALID", "topic= takes no other setting, and no --dry-run");
            return 2;
        }
        return consumer_publish_keyspace(call, call->words[0], call->rows[i] + 6);
    }
    if (!path_of(call, path, sizeof path, "")) return 2;
    return call_command(call, path, "", "keyspace %s is changed\n", call->words[0]);
}

/* In all its databases; an eventual keyspace has one. -1: they cannot be counted just now. */
static i64 count_keys(struct verb_call *call, bool has_databases)
{
    u64 all = 0, keys;

    if (!call_open_redis(call, call->words[0])) return -1;
    call->redis.loader.patience_max = 10;
    bool ok = true;
    for (u64 db = 0; ok && db < (has_databases ? KV_DATABASES : 1); db++, all += keys)
        ok = loader_count_keys(&call->redis.loader, db, &keys);
    cli_redis_close(&call->redis);
    return ok ? (i64)all : -1;
}

static i64 count_etcd_keys(struct verb_call *call)
{
    struct survey_etcd e;
    i64 keys = ask_etcd(call, &e) ? (i64)e.keys : -1;

    buf_done(&e.endpoints);
    return keys;
}

struct drop_flags {
    bool erase, replace;
};

static const struct flag_table drop_flags = FLAG_TABLE(
    struct drop_flags, FLAG_YES, FLAG_RISK,
    FLAG_SWITCH("--erase", struct drop_flags, erase, "delete the data and the backup key at once, also with drop=keep"));
static const struct flag_table undrop_flags = FLAG_TABLE(
    struct drop_flags, FLAG_RISK,
    FLAG_SWITCH("--replace", struct drop_flags, replace, "drop the keyspace that has the name now; that can be undone too"));

static const struct drop_flags *flags_of(const struct verb_call *call) { return call->flags; }

/* What would go with it, as far as it can be told: a keyspace without a leader has keys, too. */
static bool confirm_drop(struct verb_call *call)
{
    char path[300], question[400];

    if (!call_get(call, "/v1/settings")) return false;
    bool keeps = !flags_of(call)->erase &&
                 str_equal(json_get_str(&call->answer, json_get(&call->answer, 0, "settings"), "drop"), STR("keep"));
    if (flags_of(call)->erase && strpbrk(call->words[0], "@:")) { /* hidden, or a topic */
        snprintf(question, sizeof question, "Delete the data and the backup key of %s for good?", call->words[0]);
        return call_confirm(call, question);
    }
    if (!path_of(call, path, sizeof path, "") || !call_get(call, path)) return false;
    u32 keyspace = json_get(&call->answer, 0, "keyspace");
    const char *backups = !keeps && json_get_str(&call->answer, keyspace, "backup-key").len ? " Its encrypted backups will become unreadable." : "";
    bool has_databases = str_equal(json_get_str(&call->answer, keyspace, "consistency"), STR("linearizable"));
    i64 keys = is_etcd(&call->answer, keyspace) ? count_etcd_keys(call) : count_keys(call, has_databases);
    if (keys < 0) snprintf(question, sizeof question, "Drop keyspace %s with everything in it?%s", call->words[0], backups);
    else snprintf(question, sizeof question, "Drop keyspace %s with its %ld keys?%s", call->words[0], keys, backups);
    return call_confirm(call, question);
}

static int ks_drop(struct verb_call *call)
{
    char path[300];

    if (!path_of(call, path, sizeof path, "/drop")) return 2;
    if (!call->dry_run && !call->yes && !call->json && isatty(STDIN_FILENO) && !confirm_drop(call)) return 1;
    return call_command(call, path, flags_of(call)->erase ? "erase=1" : "", "keyspace %s is dropped\n", call->words[0]);
}

static int ks_undrop(struct verb_call *call)
{
    char path[300];

    if (!path_of(call, path, sizeof path, "/undrop")) return 2;
    return call_command(call, path, flags_of(call)->replace ? "replace=1" : "", "keyspace %s is back\n", call->words[0]);
}

static int ks_dropped(struct verb_call *call)
{
    static const char *const columns[] = {"NAME", "STATE", "UNTIL", "BACKUP KEY"};
    const struct json *j = &call->answer;
    struct table t;

    if (!call_get(call, "/v1/keyspaces")) return call_status(call);
    table_init(&t, columns, ARRAY_LEN(columns));
    u32 all = json_get(j, 0, "hidden");
    for (u32 k = 0; all && (k = json_each(j, all, k));) {
        u64 until_s = json_get_u64(j, k, "until-unix-s");
        str key = json_get_str(j, k, "backup-key");
        table_str(&t, json_get_str(j, k, "name"));
        table_str(&t, json_get_str(j, k, "state"));
        table_cell(&t, "%s", until_s ? units_utc(until_s * 1000).at : "-");
        table_str(&t, key.len ? str_from(key.at, size_min(key.len, KEY_NAME_DIGITS)) : STR("-"));
    }
    table_print(&t, "", stdout);
    return 0;
}

static int ks_erase(struct verb_call *call)
{
    char path[300], question[400];

    if (!path_of(call, path, sizeof path, "/key")) return 2;
    snprintf(question, sizeof question, "Make every encrypted backup of keyspace %s permanently unreadable?", call->words[0]);
    if (!call->dry_run && !call_confirm(call, question)) return 1;
    int status = call_command(call, path, "",
                        "the backup key of %s is deleted from the cluster; rewrite each key file with quorate backup keys FILE\n",
                        call->words[0]);
    if (!status && !call->dry_run && !call->json)
        (void)fprintf(stderr, "the nodes' files may still have an encrypted copy of the key; to make "
                              "every copy useless, change the master key and destroy the old one\n");
    return status;
}

static int ks_pin(struct verb_call *call)
{
    char path[300];

    if (call->word_count == 1 && !path_of(call, path, sizeof path, "/pin")) return 2;
    int status = call->word_count == 2
                     ? pin_directory(call)
                     : call_command(call, path, "", "leaders of %s follow the pin when possible\n",
                                    call->words[0]);
    if (!status) pin_warn_of_missing_replicas(call);
    return status;
}

static const struct verb verbs[] = {
    {"create", "NAME [name=value...]",
     "create a keyspace; settings: model=redis, partitions=hash:N or range, replicas=N, consistency=eventual, causal or byzantine, "
     "sloppy=on, leader=none, value-bytes-max=BYTES, maxmemory=BYTES, policy=POLICY, history=TIME, description=TEXT, "
     "datacentres=A,B, residency=stored or strict, leaders=A, observers=C:N, subjects=hashtag, contracts=only", 1, 1,
     VERB_ROWS | VERB_POSTS, ks_create, &flags_risk},
    {"list", "", "list all keyspaces", 0, 0, 0, ks_list, NULL},
    {"show", "NAME", "show a keyspace and its settings", 1, 1, 0, ks_show, NULL},
    {"set", "NAME name=value...", "change settings: description, replicas, durability, level, value-bytes-max, maxmemory, policy, "
                                  "datacentres, residency, leaders, observers, max-requests, max-connections, disk-quota, weight, priority, "
                                  "pipelines, samples, history, notify, require-fence, topic, stream-node-max-entries and -bytes; for eventual keyspaces "
                                  "also conflict, read, write, sloppy", 1, 1,
     VERB_ROWS | VERB_POSTS, ks_set, &flags_risk},
    {"drop", "NAME", "delete a keyspace and all its data, or with the setting drop=keep hide it; asks for confirmation only on a terminal", 1, 1,
     VERB_POSTS, ks_drop, &drop_flags},
    {"dropped", "", "list what the cluster keeps of dropped keyspaces, buckets and topics", 0, 0, 0, ks_dropped, NULL},
    {"undrop", "NAME", "bring back a keyspace, bucket or topic:NAME that was dropped under drop=keep", 1, 1,
     VERB_POSTS, ks_undrop, &undrop_flags},
    {"erase", "NAME", "delete the backup key of a live or dropped keyspace, which makes its encrypted backups unreadable; live data is not affected", 1, 1,
     VERB_POSTS, ks_erase, &flags_yes},
    {"pin", "NAME [PREFIX] node=N [group=ID]", "prefer a node for the keyspace's leaders; node=0 removes the pin. With PREFIX and node=N "
                                               "or group=ID, keys with the prefix get their own groups, led there (partitions=range)", 1,
     2, VERB_ROWS | VERB_POSTS, ks_pin, NULL},
};

const struct noun ks_noun = {
    "ks", "Manage keyspaces. A keyspace is a named set of keys with its own settings; clients choose one with SELECT.\n"
          "Each keyspace is divided into groups (partitions), which are spread over the nodes.",
    verbs, ARRAY_LEN(verbs),
    "  quorate ks create orders partitions=hash:32\n"
    "  quorate ks create events partitions=range replicas=3\n"
    "  quorate ks list\n"
    "  quorate ks pin events user: node=2\n"
    "  quorate ks set orders value-bytes-max=1048576\n"
    "  quorate ks drop orders --dry-run\n"};
