/* See status.h. */
#include "feature/catalogue/status.h"

#include "model/core/core.h"
#include "wire/json/json.h"

void catalogue_put_status(const struct core *map, const struct definition_status *s,
                          struct buf *out)
{
    const struct core_keyspace *k = core_keyspace(map, s->keyspace);
    bool first = true;

    if (!k) return;
    json_begin_element(out);
    json_put_text(out, &first, "keyspace", core_str(&k->name));
    if (s->name.len) json_put_text(out, &first, "name", s->name);
    if (s->type.len) json_put_text(out, &first, "type", s->type);
    json_put_text(out, &first, "state", s->state);
    if (s->error.len) json_put_text(out, &first, "error", s->error);
    if (s->details.len) buf_append_str(out, s->details);
    buf_append_u8(out, '}');
}
