/* What a value is like, whatever its type: its size for MEMORY USAGE, and for test suites a digest
 * and a line about it. */
#include "model/kv/redis/call.h"
#include "model/kv/redis/value_digest.h"

#include <stdio.h>

#define ROW_BYTES 40 /* of a row in memory: what it begins with, and its cell in the table */

/* A function of the value, not of what is in memory here: scripts may write it. */
static u64 bytes_of(str key, const struct kv_row *row)
{
    u64 bytes = ROW_BYTES + key.len + HEAD_BYTES + row->value.len;

    if (row->head.flags & HEAD_PAGES) bytes += get_u64(row->value.at + HEAD_PAGED_BYTES - 8);
    return bytes;
}

static bool takes_samples(struct kv_call *c)
{
    i64 samples;

    if (c->argc == 3) return true;
    if (c->argc != 5 || !str_is_word(c->argv[3], "samples")) {
        kv_reply_syntax_error(c);
        return false;
    }
    if (!kv_get_i64(c, c->argv[4], &samples)) return false;
    if (samples < 0) kv_reply_syntax_error(c);
    return samples >= 0;
}

void cmd_memory_usage(struct kv_call *c)
{
    struct kv_row row;

    if (!takes_samples(c)) return;
    if (view_find(c->view, c->db, c->argv[2], &row))
        resp_integer(&c->w, (i64)bytes_of(c->argv[2], &row));
    else
        resp_null(&c->w);
}

void cmd_memory_help(struct kv_call *c)
{
    static const char *const lines[] = {
        "MEMORY <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "DOCTOR",
        "    What is wrong with this node's memory, in words.",
        "MALLOC-STATS",
        "    What the allocator has.",
        "PURGE",
        "    Accepted: the allocator gives memory back by itself.",
        "STATS",
        "    What this node's memory is used for.",
        "USAGE <key> [SAMPLES <count>]",
        "    How many bytes a key and its value take; SAMPLES changes nothing.",
        "HELP",
        "    Print this help.",
    };

    resp_array(&c->w, ARRAY_LEN(lines));
    for (u32 i = 0; i < ARRAY_LEN(lines); i++) resp_simple(&c->w, lines[i]);
}

/* --- a digest --- */

struct digest_walk {
    struct value *value;
    struct value_digest *digest;
};

/* A long read can pause after each element. An entry has paid for all elements in advance. */
static err digest_element(void *context, const str *texts, u32 count)
{
    const struct digest_walk *w = context;
    err e = value_digest_add(w->digest, texts, count);

    return e || !w->value->view->rest ? e : value_charge(w->value, 1);
}

static err digest_row(struct kv_call *c, str key, const struct kv_row *row, u64 *out)
{
    u8 type = row->head.type;
    struct value_digest d = value_digest_begin(type);
    struct value x;

    if (!type_of(type)->each) {
        err e = value_digest_add(&d, &row->value, 1);
        *out = d.sum;
        return e;
    }
    err e = value_open(&x, c->view, c->db, key, row, type);
    if (e) return e;
    e = type_of(type)->each(&x, 0, digest_element, &(struct digest_walk){&x, &d});
    value_close(&x);
    *out = d.sum;
    return e;
}

/* The same for equal values, however they came to be; 0 for a key that is not there. */
void cmd_object_digest(struct kv_call *c)
{
    struct kv_row row;

    resp_array(&c->w, c->argc - 2);
    for (u32 i = 2; i < c->argc; i++) {
        u64 digest = 0;
        char text[41];
        bool found = view_find(c->view, c->db, c->argv[i], &row);
        if (found && !kv_charge(c, row.head.count)) return;
        if (!kv_ok(c, found ? digest_row(c, c->argv[i], &row, &digest) : c->view->failed)) return;
        snprintf(text, sizeof text, "%040llx", (unsigned long long)digest);
        resp_bulk_text(&c->w, text);
    }
}

/* The line of DEBUG OBJECT, as far as there is something to tell. Tests ask by it whether an expired key
 * has been removed. */
void cmd_object_line(struct kv_call *c)
{
    struct kv_row row;
    char line[160];

    if (!view_find_any(c->view, c->db, c->argv[2], &row)) {
        resp_error(&c->w, "ERR no such key");
        return;
    }
    snprintf(line, sizeof line,
             "Value at:0x0 refcount:1 encoding:%s serializedlength:%llu lru:0 lru_seconds_idle:0",
             type_of(row.head.type)->encoding(&row),
             (unsigned long long)(bytes_of(c->argv[2], &row) - ROW_BYTES));
    resp_simple(&c->w, line);
}
