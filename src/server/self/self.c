#include "server/self/self.h"

#include <stdarg.h>
#include <stdio.h>

#define SETTLE                                                                                     \
    (5 *                                                                                           \
     NANOS_SEC) /* after the last sign: space that has come back may be gone at the next write */

void self_fail(struct self *s, const char *why, err e)
{
    if (s->failure.is_set) return;
    s->failure.is_set = true;
    s->failure.by = e;
    snprintf(s->failure.text, sizeof s->failure.text, "%s%s%s", why, e ? ": " : "",
             e ? err_text(e) : "");
    env_log(s->env, LOG_ERROR, "node stops: %s", s->failure.text);
}

void self_event(struct self *s, enum log_level level, const char *format, ...)
{
    char text[1024];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    env_log(s->env, level, "%s", text);
    if (node_level_max(&s->config) >= 2)
        events_add(&s->events, s->config.self, s->identity.boot, env_wall_us(s->env), str_of(text));
}

bool self_is_full(const struct self *s) { return s->is_low || s->full_until > s->now; }

bool self_refuses_chunks(const struct self *s) { return s->refuses_chunks_until > s->now; }

void self_note_full(struct self *s) { s->full_until = s->now + SETTLE; }

bool self_saved(struct self *s, err e, const char *why)
{
    if (e == ERR_NO_SPACE)
        self_note_full(s);
    else if (e)
        self_fail(s, why, e);
    return !e;
}
