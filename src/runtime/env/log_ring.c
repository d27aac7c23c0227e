/* A line is at_us:u64 level:u8 bytes:u16 text. */
#include "runtime/env/log_ring.h"

#include <pthread.h>

enum { HEAD_BYTES = 11, TEXT_BYTES_MAX = 2048 };

struct log_ring {
    pthread_mutex_t lock;
    struct buf lines;
    u64 newest, dropped; /* the number of the last line that was added, and dropped */
    u64 dropped_at_us;   /* the latest time of a dropped line */
};

struct log_ring *log_ring_new(void)
{
    struct log_ring *r = mem_zalloc(sizeof *r);

    pthread_mutex_init(&r->lock, NULL);
    return r;
}

void log_ring_free(struct log_ring *r)
{
    if (!r) return;
    pthread_mutex_destroy(&r->lock);
    buf_done(&r->lines);
    mem_free(r);
}

bool log_extract_next(struct reader *lines, struct log_line *out)
{
    if (!reader_left(lines)) return false;
    out->at_us = reader_u64(lines);
    out->level = (enum log_level)reader_u8(lines);
    out->text = reader_str(lines, reader_u16(lines));
    assert(!lines->bad);
    return true;
}

static void put_line(struct buf *out, struct log_line line)
{
    buf_append_u64(out, line.at_us);
    buf_append_u8(out, (u8)line.level);
    buf_append_u16(out, (u16)line.text.len);
    buf_append_str(out, line.text);
}

static void drop_oldest(struct log_ring *r)
{
    struct reader lines = reader_of(buf_str(&r->lines));
    struct log_line oldest;
    bool exists = log_extract_next(&lines, &oldest);

    assert(exists);
    r->dropped++;
    r->dropped_at_us = u64_max(r->dropped_at_us, oldest.at_us);
    buf_consume(&r->lines, HEAD_BYTES + oldest.text.len);
}

void log_ring_add(struct log_ring *r, struct log_line line)
{
    line.text.len = size_min(line.text.len, TEXT_BYTES_MAX);
    pthread_mutex_lock(&r->lock);
    while (r->lines.len + HEAD_BYTES + line.text.len > LOG_RING_BYTES) drop_oldest(r);
    put_line(&r->lines, line);
    r->newest++;
    pthread_mutex_unlock(&r->lock);
}

struct log_extract log_ring_read(struct log_ring *r, u64 after, u64 since_us)
{
    struct log_line line;

    pthread_mutex_lock(&r->lock);
    struct log_extract out = {.newest = r->newest,
                              .has_gap = r->dropped > after && r->dropped_at_us >= since_us};
    struct reader lines = reader_of(buf_str(&r->lines));
    for (u64 number = r->dropped + 1; after < r->newest && log_extract_next(&lines, &line);
         number++)
        if (number > after && line.at_us >= since_us) put_line(&out.lines, line);
    pthread_mutex_unlock(&r->lock);
    return out;
}

const char *log_level_name(enum log_level level)
{
    static const char *const names[] = {"error", "warn", "info", "debug"};

    assert(level < ARRAY_LEN(names));
    return names[level];
}
