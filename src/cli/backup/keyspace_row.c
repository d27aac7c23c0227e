#include "cli/backup/keyspace_row.h"

#include "base/hex.h"
#include "model/core/sketch.h"

enum { ROW_BYTES_MAX = 4096 };

static bool read_printed(const struct json *j, u32 k, struct core_keyspace *out)
{
    *out = (struct core_keyspace){0};
    core_keyspace_settings_default(out->settings);
    if (json_get(j, k, "topic-id")) return true; /* restore_topics.c reads Kafka's settings */
    for (u32 s = 0; s < CORE_KEYSPACE_SETTINGS; s++) {
        str text = json_get_str(j, k, core_keyspace_setting_name(s));
        /* The printed level of an eventual keyspace is its read quorum. */
        if (s == CORE_LEVEL && core_engine_traits(out)->merges_writes) continue;
        if (text.len && !core_resolve_keyspace_setting(s, text, &out->settings[s])) return false;
    }
    return true;
}

bool keyspace_row_read(const struct json *j, u32 k, struct core_keyspace *out)
{
    str hex = json_get_str(j, k, "row");
    u8 bytes[ROW_BYTES_MAX];

    bool ok = !hex.len ? read_printed(j, k, out)
                       : hex.len <= 2 * sizeof bytes && hex_read(hex, bytes, hex.len / 2) &&
                             core_keyspace_decode(str_from(bytes, hex.len / 2), out) == OK;
    for (u32 s = 0; s < CORE_TEXT_SETTINGS; s++) {
        out->texts[s] = json_get_str(j, k, core_text_setting_name(s));
        ok &= out->texts[s].len <= CORE_TEXT_BYTES_MAX;
    }
    out->accepted_risk = json_get_true(j, k, "accepted-risk");
    return ok && out->settings[CORE_CONSISTENCY] <= CORE_BYZANTINE;
}

void keyspace_row_fit_one_node(struct core_keyspace *row)
{
    static const u8 removed[] = {CORE_CODE,  CORE_RESIDENCY, CORE_READ,
                                 CORE_WRITE, CORE_MAXMEMORY, CORE_DISK_QUOTA};
    u64 defaults[CORE_KEYSPACE_SETTINGS];

    core_keyspace_settings_default(defaults);
    for (u32 i = 0; i < ARRAY_LEN(removed); i++) row->settings[removed[i]] = defaults[removed[i]];
    row->settings[CORE_REPLICAS] = 1;
    row->texts[CORE_DATACENTRES] = row->texts[CORE_LEADERS] = row->texts[CORE_OBSERVERS] = STR("");
}
