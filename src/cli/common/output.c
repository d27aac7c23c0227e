#include "cli/common/output.h"

#include "base/escape.h"
#include "cli/common/put_file.h"

#include <stdio.h>
#include <unistd.h>

enum { UTF8_BYTES_MAX = 4 };

struct output {
    int fd;
    u8 held[UTF8_BYTES_MAX]; /* the start of a character; stdio flushes at any byte */
    size_t held_bytes;
    char ready[8 * KIB];
    size_t ready_bytes;
    bool has_failed;
};

static void flush_ready(struct output *o)
{
    if (!o->has_failed) o->has_failed = !write_whole(o->fd, str_from(o->ready, o->ready_bytes));
    o->ready_bytes = 0;
}

static bool needs_more(const struct output *o)
{
    u8 first = o->held[0], last = o->held[o->held_bytes - 1];

    if (first < 0xc2 || o->held_bytes == UTF8_BYTES_MAX) return false;
    if (o->held_bytes > 1 && (last & 0xc0) != 0x80) return false;
    return !str_utf8(str_from(o->held, o->held_bytes));
}

static void take_byte(struct output *o, u8 byte)
{
    o->held[o->held_bytes++] = byte;
    while (o->held_bytes && !needs_more(o)) {
        struct escaped e = {.text = {(char)o->held[0]}, .bytes = 1, .taken = 1};
        if (o->held[0] != '\n' && o->held[0] != '\t')
            e = escape_first(str_from(o->held, o->held_bytes));
        if (o->ready_bytes + e.bytes > sizeof o->ready) flush_ready(o);
        mem_copy(o->ready + o->ready_bytes, e.text, e.bytes);
        o->ready_bytes += e.bytes;
        o->held_bytes -= e.taken;
        memmove(o->held, o->held + e.taken, o->held_bytes);
    }
}

static ssize_t on_write(void *cookie, const char *data, size_t bytes)
{
    struct output *o = cookie;

    o->has_failed = false;
    for (size_t i = 0; i < bytes; i++) take_byte(o, (u8)data[i]);
    flush_ready(o);
    return o->has_failed ? 0 : (ssize_t)bytes;
}

static FILE *open_escaping(struct output *o, FILE *plain, int buffering)
{
    FILE *f = fopencookie(o, "w", (cookie_io_functions_t){.write = on_write});

    o->fd = fileno(plain);
    return f && setvbuf(f, NULL, buffering, 0) == 0 ? f : plain;
}

void output_escape_controls(void)
{
    static struct output stdio_filters[2];

    stdout = open_escaping(&stdio_filters[0], stdout, isatty(STDOUT_FILENO) ? _IOLBF : _IOFBF);
    stderr = open_escaping(&stdio_filters[1], stderr, _IONBF);
}

void output_erase_line(void)
{
    static const char erase[] = "\r\033[K";

    (void)!write(STDERR_FILENO, erase, sizeof erase - 1);
}
