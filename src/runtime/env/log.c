/* One line per event: `2025-11-21T02:30:00.123Z warn message key=value`, or the same as JSON. One write(2) each, so lines of several threads
 * do not mix. */
#include "runtime/env/real.h"

#include "base/escape.h"
#include "runtime/env/log_ring.h"
#include "runtime/env/log_writer.h"
#include "wire/json/json.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

bool env_log_level_parse(const char *text, enum log_level *out)
{
    for (u32 i = 0; i <= LOG_DEBUG; i++) {
        if (strcmp(text, log_level_name((enum log_level)i)) != 0) continue;
        *out = (enum log_level)i;
        return true;
    }
    return false;
}

/* ---- a line as JSON ---- */

/* Bytes of "key=" at the start; 0: no member begins here. */
static size_t key_len(const char *text)
{
    size_t len = 0;

    while (islower((u8)text[len]) ||
           (len && (isdigit((u8)text[len]) || text[len] == '_' || text[len] == '-')))
        len++;
    return len && text[len] == '=' ? len + 1 : 0;
}

/* Up to the next member or the end: a value may have spaces. */
static size_t value_len(const char *text)
{
    size_t len = 0;

    for (size_t i = 1; *text == '"' && text[i]; i++) { /* escape_quote wrote it, or a format */
        if (text[i] == '"' && (!text[i + 1] || text[i + 1] == ' ')) return i + 1;
        i += text[i] == '\\' && text[i + 1];
    }
    while (text[len] && !(text[len] == ' ' && key_len(text + len + 1))) len++;
    return len;
}

static bool is_number(str s)
{
    for (size_t i = 0; i < s.len; i++)
        if (!isdigit(s.at[i])) return false;
    return s.len && s.len < 16 && (s.at[0] != '0' || s.len == 1);
}

static void put_value(struct buf *out, str value)
{
    struct buf plain = {0};

    if (value.len > 1 && value.at[0] == '"' && value.at[value.len - 1] == '"') {
        escape_unquote(&plain, str_from(value.at + 1, value.len - 2));
        json_put(out, buf_str(&plain));
    } else if (is_number(value)) {
        buf_append_str(out, value);
    } else {
        json_put(out, value);
    }
    buf_done(&plain);
}

static void put_json(struct buf *out, const char *when, const char *level, const char *line)
{
    const char *at = line;
    bool first = true;

    buf_append_u8(out, '{');
    json_put_text(out, &first, "time", str_of(when));
    json_put_text(out, &first, "level", str_of(level));
    while (*at && !(at == line || at[-1] == ' ' ? key_len(at) : 0)) at++;
    json_put_text(out, &first, "message", str_from(line, (size_t)(at - line) - (*at && at > line)));
    json_put_name(out, &first, "fields");
    buf_append_u8(out, '{');
    first = true;
    while (*at) {
        char name[64];
        size_t key = key_len(at), len = value_len(at + key);
        str value = str_from(at + key, len);
        snprintf(name, sizeof name, "%.*s", (int)key - 1, at);
        at += key + len;
        while (*at == ' ') at++;
        json_put_name(out, &first, name);
        put_value(out, value);
        if (!key_len(at)) break;
    }
    buf_append_text(out, "}}");
}

/* ---- writing ---- */

static void write_line(struct env *env, enum log_level level, const char *line)
{
    const struct log_sink *sink = &real_of(env)->log;
    char when[64], day[32];
    struct buf text = {0}, safe = {0};
    struct tm utc;

    u64 us = env_wall_us(env);
    log_ring_add(env->logs, (struct log_line){us, level, str_of(line)});
    time_t seconds = (time_t)(us / 1000000);
    gmtime_r(&seconds, &utc);
    strftime(day, sizeof day, "%Y-%m-%dT%H:%M:%S", &utc);
    snprintf(when, sizeof when, "%s.%03uZ", day, (u32)(us / 1000 % 1000));
    if (sink->as_json)
        put_json(&text, when, log_level_name(level), line);
    else
        buf_printf(&text, "%s %s %s", when, log_level_name(level), line);
    /* Text of a peer or a client must not forge a line of its own, nor control a terminal. */
    escape_append(&safe, buf_str(&text));
    buf_append_u8(&safe, '\n');
    if (sink->writer)
        log_writer_add(sink->writer, buf_str(&safe));
    else
        (void)!write(sink->fd, buf_bytes(&safe), safe.len); /* nowhere to complain */
    buf_done(&text);
    buf_done(&safe);
}

void log_write(struct env *env, enum log_level level, const char *line)
{
    const struct log_sink *sink = &real_of(env)->log;
    char notice[96];

    if (level > sink->level) return;
    u64 dropped = sink->writer ? log_writer_take_dropped(sink->writer) : 0;
    if (dropped) {
        snprintf(notice, sizeof notice, "the log's output was blocked dropped-lines=%lu", dropped);
        write_line(env, LOG_ERROR, notice);
    }
    write_line(env, level, line);
}

void env_real_flush_log(struct env *env)
{
    if (real_of(env)->log.writer) log_writer_flush(real_of(env)->log.writer);
}

/* ---- the audit log ---- */

/* Whole or not at all: half a line would be a broken one for ever. */
bool log_audit(struct env *env, str line)
{
    int fd = real_of(env)->audit.fd;
    off_t end = fd ? lseek(fd, 0, SEEK_END) : 0;

    if (!fd) return false;
    if (write(fd, line.at, line.len) == (ssize_t)line.len) return true;
    (void)!ftruncate(fd, end);
    return false;
}

/* ---- rotation ---- */

/* The descriptor stays the same: other threads write to it meanwhile. */
static void reopen(struct real_env *r, const struct log_sink *sink, int mode)
{
    if (!sink->path) return;
    int fd = open(sink->path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, mode);

    if (fd < 0 || dup3(fd, sink->fd, O_CLOEXEC) < 0)
        env_log(&r->env, LOG_ERROR, "the log file cannot be reopened path=%s error=\"%s\"",
                sink->path, strerror(errno));
    if (fd >= 0) close(fd);
}

void log_reopen(struct real_env *r)
{
    reopen(r, &r->log, 0640);
    reopen(r, &r->audit, 0600);
}
