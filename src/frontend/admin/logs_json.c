#include "frontend/admin/logs_json.h"

#include "runtime/env/log_ring.h"

static void put_lines(struct buf *out, const struct log_extract *extract)
{
    struct reader lines = reader_of(buf_str(&extract->lines));

    buf_append_u8(out, '[');
    for (struct log_line line; log_extract_next(&lines, &line);) {
        bool first = true;
        json_begin_element(out);
        json_put_number(out, &first, "at-ms", line.at_us / 1000);
        json_put_text(out, &first, "level", str_of(log_level_name(line.level)));
        json_put_text(out, &first, "text", line.text);
        buf_append_u8(out, '}');
    }
    buf_append_u8(out, ']');
}

void admin_get_logs(struct admin_request *r)
{
    const struct self *self = r->door->self;
    struct buf *out = &r->reply->body;
    struct log_extract extract = {0};
    u64 boot, after, seconds;
    bool first = true;

    if (!admin_take_number(r, "boot", UINT32_MAX, self->identity.boot, &boot) ||
        !admin_take_number(r, "after", INT64_MAX, 0, &after) ||
        !admin_take_number(r, "seconds", UINT32_MAX, UINT32_MAX, &seconds))
        return;
    if (boot != self->identity.boot) after = 0; /* each boot numbers its lines anew */
    if (self->env->logs) {
        u64 now_us = env_wall_us(self->env);
        extract = log_ring_read(self->env->logs, after,
                                now_us - u64_min(now_us, seconds * 1000000));
    }
    r->reply->type = "application/json";
    buf_append_u8(out, '{');
    json_put_number(out, &first, "node", self->config.self);
    json_put_number(out, &first, "boot", self->identity.boot);
    json_put_number(out, &first, "next", extract.newest);
    json_put_bool(out, &first, "gap", extract.has_gap);
    json_put_name(out, &first, "lines");
    put_lines(out, &extract);
    buf_append_text(out, "}\n");
    buf_done(&extract.lines);
}
