#include "server/survey/objects.h"

#include "base/units.h"

bool survey_objects(const struct survey *s, struct survey_objects *out)
{
    bool is_in_use = false;
    i64 spare;

    *out = (struct survey_objects){0};
    for (u32 i = 0; i < s->count; i++) {
        const struct json *j = &s->each[i].local;
        u32 item = s->each[i].answers ? json_get(j, 0, "objects") : 0;
        if (!item) continue;
        is_in_use = true;
        out->objects += json_get_u64(j, item, "objects-led");
        out->fragments += json_get_u64(j, item, "fragments");
        out->bytes += json_get_u64(j, item, "bytes");
        out->groups_repairing += json_get_u64(j, item, "groups-repairing");
        out->groups_arriving += json_get_u64(j, item, "groups-arriving");
        out->chunks_lost += json_get_u64(j, item, "chunks-lost");
        if (!str_to_i64(json_get_str(j, item, "least-spare"), &spare)) continue;
        if (!out->has_spare || spare < out->least_spare) out->least_spare = spare;
        out->has_spare = true;
    }
    return is_in_use;
}

bool survey_say_objects(const struct survey *s, struct buf *out)
{
    struct survey_objects o;

    if (!survey_objects(s, &o) || !o.fragments) return false;
    buf_printf(out, "buckets: %s objects, %s in %s fragments", units_count(o.objects).at,
               units_bytes(o.bytes).at, units_count(o.fragments).at);
    if (o.has_spare && o.least_spare >= 0)
        buf_printf(out, "; every chunk survives the loss of %ld more", o.least_spare);
    if (o.groups_repairing)
        buf_printf(out, "; %lu group members are being repaired", o.groups_repairing);
    if (o.groups_arriving) buf_printf(out, "; %lu are moving", o.groups_arriving);
    return true;
}
