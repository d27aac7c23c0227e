#include "cli/backup/backup_manifest.h"

#include "cli/backup/backup_cmd.h"
#include "base/hex.h"
#include "cli/backup/backup_keys.h"
#include "cli/backup/blobs.h"
#include "cli/common/commands.h"
#include "model/core/core.h"

struct backup_entry backup_entry_of(const struct backup_writer *w)
{
    struct backup_entry e = {.rows = w->rows,
                             .row_bytes = w->row_bytes,
                             .bytes = w->bytes,
                             .base_bytes = w->base_bytes,
                             .missing = w->missing,
                             .crc = w->crc,
                             .has_newer_types = w->has_newer_types};

    (void)snprintf(e.file, sizeof e.file, "%s", strrchr(w->path, '/') + 1);
    return e;
}

void backup_manifest_put_entry(struct buf *out, const struct backup_group *g,
                               const struct backup_entry *e)
{
    bool first = true;

    buf_append_text(out, buf_bytes(out)[out->len - 1] == '[' ? "{" : ",{");
    json_put_number(out, &first, "group", g->id);
    json_put_number(out, &first, "keyspace", g->keyspace);
    if (g->partition) json_put_number(out, &first, "slot-first", g->partition);
    json_put_text(out, &first, "file", str_of(e->file));
    json_put_number(out, &first, "rows", e->rows);
    json_put_number(out, &first, "row-bytes", e->row_bytes);
    json_put_number(out, &first, "file-bytes", e->bytes);
    json_put_number(out, &first, "crc32c", e->crc);
    if (e->base_bytes) json_put_number(out, &first, "base-bytes", e->base_bytes);
    if (e->missing) json_put_number(out, &first, "missing", e->missing);
    buf_append_u8(out, '}');
}

static void put_settings(struct buf *out, const struct json *cluster)
{
    u32 all = json_get(cluster, 0, "settings");
    bool first = true;

    buf_append_u8(out, '{');
    for (u32 s = 0; s < CORE_CLUSTER_SETTINGS; s++) {
        const char *name = core_setting_name(s);
        if (json_get(cluster, all, name))
            json_put_text(out, &first, name, json_get_str(cluster, all, name));
    }
    buf_append_u8(out, '}');
}

static void put_key(struct buf *out, const struct backup_key *key)
{
    char name[2 * MASTER_NAME_BYTES + 1] = "";
    bool first = false;

    hex_write(key->name, MASTER_NAME_BYTES, name);
    json_put_text(out, &first, "key", str_of(name));
}

/* Copies a member whose value is an object of texts, if there is one. */
static void put_texts(struct buf *out, const struct json *j, u32 parent, const char *name)
{
    u32 texts = json_get(j, parent, name);

    if (!texts) return;
    buf_printf(out, ",\"%s\":{", name);
    for (u32 s = json_each(j, texts, 0), count = 0; s; s = json_each(j, texts, s)) {
        if (count++) buf_append_u8(out, ',');
        json_put(out, json_name(j, s));
        buf_append_u8(out, ':');
        json_put(out, json_str(j, s));
    }
    buf_append_u8(out, '}');
}

static void put_topic(struct buf *out, const struct json *j, u32 k)
{
    bool first = false;

    json_put_text(out, &first, "topic-id", json_get_str(j, k, "topic-id"));
    json_put_number(out, &first, "groups", json_get_u64(j, k, "groups"));
    if (json_get(j, k, "assigned-replicas"))
        json_put_number(out, &first, "assigned-replicas", json_get_u64(j, k, "assigned-replicas"));
    put_texts(out, j, k, "settings");
}

/* Describes the read-only copy that a restore creates. */
static void put_ledger(struct buf *out, const struct json *j, u32 k, const struct backup_keys *keys)
{
    static const char *const numbers[] = {"id", "number", "lineage"};
    static const char *const texts[] = {"name",      "description",  "datacentres",
                                        "residency", "max-requests", "max-connections",
                                        "weight",    "priority"};
    const struct backup_key *key = backup_keys_of(keys, json_get_u64(j, k, "id"));
    bool first = false;

    buf_append_text(out, "{\"model\":\"ledger-copy\",\"replicas\":3");
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        if (json_get(j, k, numbers[i]))
            json_put_number(out, &first, numbers[i], json_get_u64(j, k, numbers[i]));
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        if (json_get_str(j, k, texts[i]).len)
            json_put_text(out, &first, texts[i], json_get_str(j, k, texts[i]));
    put_texts(out, j, k, "copies");
    if (key) put_key(out, key);
    buf_append_u8(out, '}');
}

static void put_keyspace(struct buf *out, const struct json *j, u32 k,
                         const struct backup_keys *keys)
{
    const struct backup_key *key = backup_keys_of(keys, json_get_u64(j, k, "id"));
    static const char *const numbers[] = {"id", "number", "lineage", "replicas", "value-bytes-max"};
    bool first = true;

    buf_append_u8(out, '{');
    json_put_text(out, &first, "name", json_get_str(j, k, "name"));
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        if (json_get(j, k, numbers[i])) /* a model may lack a setting */
            json_put_number(out, &first, numbers[i], json_get_u64(j, k, numbers[i]));
    for (u32 s = 0; s < CORE_KEYSPACE_SETTINGS; s++) {
        const char *name = core_keyspace_setting_name(s);
        if (s != CORE_REPLICAS && s != CORE_VALUE_BYTES_MAX && json_get(j, k, name))
            json_put_text(out, &first, name, json_get_str(j, k, name));
    }
    for (u32 s = 0; s < CORE_TEXT_SETTINGS; s++) {
        str text = json_get_str(j, k, core_text_setting_name(s));
        if (text.len) json_put_text(out, &first, core_text_setting_name(s), text);
    }
    json_put_bool(out, &first, "accepted-risk", json_get_true(j, k, "accepted-risk"));
    if (json_get_true(j, k, "origin")) json_put_bool(out, &first, "origin", true);
    if (backup_is_topic(j, k)) put_topic(out, j, k);
    if (json_get(j, k, "row")) json_put_text(out, &first, "row", json_get_str(j, k, "row"));
    put_texts(out, j, k, "copies");
    if (key) put_key(out, key);
    buf_append_u8(out, '}');
}

u32 backup_manifest_put_head(struct buf *out, const struct backup_cut *c)
{
    const struct json *j = &c->keyspaces;
    u32 all = json_get(j, 0, "keyspaces"), count = 0, format = c->keys ? 3 : 1;
    bool first = true;

    json_put_text(out, &first, "program", STR(QUORATE_VERSION));
    json_put_text(out, &first, "cluster", json_get_str(&c->cluster, 0, "cluster"));
    json_put_number(out, &first, "version", json_get_u64(&c->cluster, 0, "version"));
    if (json_get_u64(j, 0, "timeline"))
        json_put_number(out, &first, "timeline", json_get_u64(j, 0, "timeline"));
    json_put_number(out, &first, "stamp", c->stamp);
    if (c->replayed) json_put_number(out, &first, "point-stamp", c->replayed->stamp);
    json_put_number(out, &first, "unix-us", c->stamp >> 12);
    json_put_name(out, &first, "settings");
    put_settings(out, &c->cluster);
    put_texts(out, j, 0, "kafka-settings");
    json_put_name(out, &first, "keyspaces");
    buf_append_u8(out, '[');
    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k)) {
        if (str_equal(json_get_str(j, k, "name"), STR("core")) || backup_is_left_out(c, j, k))
            continue;
        if (count++) buf_append_u8(out, ',');
        (backup_uses(j, k, STORED_BACKUP_SIGNED) ? put_ledger : put_keyspace)(out, j, k, c->keys);
        if (backup_is_of_kafka(j, k) && format < 6) format = 6;
        if (backup_is_bucket(j, k) && format < 7) format = 7;
        if (json_get(j, k, "subjects") || json_get(j, k, "residency")) format = 8;
    }
    buf_append_u8(out, ']');
    return format;
}
