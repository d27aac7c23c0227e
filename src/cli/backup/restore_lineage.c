#include "cli/backup/restore_lineage.h"

#include "base/percent.h"
#include "cli/backup/blobs.h"
#include "cli/backup/flags.h"
#include "cli/backup/keyspace_calls.h"
#include "cli/backup/subject_keys.h"
#include "model/core/hidden.h"

static u64 number_of(const struct json *j, u32 k)
{
    return json_get_u64(j, k, json_get(j, k, "number") ? "number" : "id");
}

u64 restore_creation_rank(const struct restore_source *s, u64 next_id)
{
    if (backup_is_bucket(s->manifest, s->k)) return (1ULL << 32) + s->k;
    return (u32)(number_of(s->manifest, s->k) - next_id); /* lower numbers wrap to the end */
}

bool restore_skip_ids(const struct restore_target *t, const struct restore_source *s)
{
    u64 number = backup_flags(t->call)->as ? 0 : number_of(s->manifest, s->k);
    char body[32];

    if (!t->cluster->has_hidden || number <= t->cluster->next_id) return true;
    (void)snprintf(body, sizeof body, "number=%lu", number);
    return keyspace_post(t->call, STR("default"), "/inherit", str_of(body));
}

/* Another cluster's key may be under another master key, with which the next backup would fail.
 * The cluster itself ignores a key that was erased. */
static bool needs_backup_key(const struct json *present, const struct restore_source *s)
{
    return str_equal(json_get_str(present, 0, "cluster"),
                     json_get_str(s->manifest, s->root, "cluster"));
}

bool restore_inherit(const struct restore_target *t, const struct restore_source *s, bool is_new)
{
    bool is_copy = backup_flags(t->call)->as;
    struct buf body = {0};

    if (!t->cluster->has_hidden || !t->cluster->may_inherit) return true;
    if (s->key && !keyspace_get(t->call, t->name)) return false;
    buf_printf(&body, "lineage=%lu", keyspace_lineage(s->manifest, s->root, s->k));
    if (is_new && !is_copy) buf_printf(&body, "&number=%lu", number_of(s->manifest, s->k));
    if (s->key && !is_copy && needs_backup_key(&t->call->answer, s)) {
        buf_append_text(&body, "&key=");
        backup_keys_append_wrapped(s->keys, s->key->secret, &body);
    }
    bool ok = keyspace_post(t->call, str_of(t->loaded), "/inherit", buf_str(&body));
    buf_done(&body);
    return ok;
}

bool restore_copy_records(const struct restore_target *t, const struct restore_source *s)
{
    const struct json *j = s->manifest;
    u32 all = json_get(j, s->k, "copies");
    struct buf body = {0};
    bool ok = true;

    for (u32 c = 0; ok && all && (c = json_each(j, all, c));) {
        if (!t->cluster->has_hidden) {
            (void)fprintf(stderr,
                          "the copy records of %.*s are not restored: they need format level 4\n",
                          STR_ARG(t->name));
            break;
        }
        buf_clear(&body);
        buf_append_text(&body, "copy=");
        percent_append(&body, json_name(j, c), "-_.:/");
        buf_append_text(&body, "&made-by=");
        percent_append(&body, json_str(j, c), "-_.");
        ok = keyspace_post(t->call, str_of(t->loaded), "/copies", buf_str(&body));
    }
    buf_done(&body);
    return ok;
}

void restore_report_number(const struct restore_target *t, const struct restore_source *s,
                           const struct json *present)
{
    u32 k = keyspace_item(present, 0, t->name);

    if (k && number_of(s->manifest, s->k) && number_of(present, k) != number_of(s->manifest, s->k))
        (void)fprintf(stderr,
                      "keyspace %.*s is SELECT %lu here, and was SELECT %lu in the backup\n",
                      STR_ARG(t->name), number_of(present, k), number_of(s->manifest, s->k));
}

static bool read_erasures(struct verb_call *call, const struct restore_source *s, u32 k)
{
    str keyspace = json_get_str(&call->answer, k, "name");
    bool may_vanish = str_equal(json_get_str(&call->answer, k, "state"), STR("deleting"));
    struct restore_client client;

    bool ok = restore_client_open(&client, &call->place, keyspace) &&
              subject_erasures_read(s->keys, s->key, &client);
    restore_client_close(&client);
    /* A deleted keyspace vanishes once it is known to have no erasure. */
    return ok || (may_vanish && client.is_missing) ||
           !call_fail(call, "FAILED", "cannot read which subjects %.*s has erased: %s",
                      STR_ARG(keyspace), client.sink.problem);
}

bool restore_find_erasures(const struct restore_target *t, const struct restore_source *s,
                           u32 *erased)
{
    static const char *const lists[] = {"keyspaces", "hidden"};
    const struct json *j = &t->call->answer;
    u64 lineage = keyspace_lineage(s->manifest, s->root, s->k);

    *erased = 0;
    if (!t->cluster->has_hidden || !s->key || !json_get(s->manifest, s->k, "subjects")) return true;
    if (!call_get(t->call, "/v1/keyspaces")) return false;
    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        u32 all = json_get(j, 0, lists[i]);
        for (u32 k = 0; all && (k = json_each(j, all, k));) {
            str name = json_get_str(j, k, "name");
            bool is_related = keyspace_lineage(j, 0, k) == lineage || str_equal(name, t->name) ||
                              str_equal(json_get_str(j, k, "public-name"), t->name);
            if (is_related && json_get(j, k, "subjects") && !read_erasures(t->call, s, k))
                return false;
        }
    }
    u64 stamp = backup_data_stamp(s->manifest, s->root);
    for (u32 i = 0; i < s->keys->subject_count; i++)
        *erased += subject_key_is_erased(&s->keys->subjects[i], stamp);
    return true;
}
