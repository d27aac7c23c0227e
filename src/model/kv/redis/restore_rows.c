#include "model/kv/redis/restore_rows.h"

#include "model/kv/redis/rdb_json.h"
#include "model/kv/redis/restore_streams.h"

#include <stdio.h>

enum {
    ELEMENTS_MAX = 500, /* of one command */
    COMMAND_BYTES = 64 * 1024,
    LATER_BYTES = 8 << 20
};

void restore_put_arg(struct buf *out, str arg)
{
    buf_printf(out, "$%zu\r\n", arg.len);
    buf_append_str(out, arg);
    buf_append_text(out, "\r\n");
}

static void put_number(struct buf *out, u64 number)
{
    char text[24];

    snprintf(text, sizeof text, "%lu", number);
    restore_put_arg(out, str_of(text));
}

bool restore_send(struct restore_rows *r)
{
    bool ok = r->sink->send(r->sink, r->db, buf_str(&r->command));

    buf_clear(&r->command);
    return ok;
}

bool restore_flush(struct restore_rows *r) { return r->sink->flush(r->sink, NULL); }

bool restore_send_words(struct restore_sink *sink, u8 db, const str *words, u32 count)
{
    struct buf command = {0};

    buf_printf(&command, "*%u\r\n", count);
    for (u32 i = 0; i < count; i++) restore_put_arg(&command, words[i]);
    bool ok = sink->send(sink, db, buf_str(&command));
    buf_done(&command);
    return ok;
}

/* ---- What comes later ---- */

void restore_later(struct restore_rows *r, struct buf *command)
{
    buf_append_u8(&r->later, r->db);
    buf_append_u32(&r->later, (u32)command->len);
    buf_append_str(&r->later, buf_str(command));
    buf_clear(command);
}

static bool flush_later(struct restore_rows *r)
{
    struct reader in = reader_of(buf_str(&r->later));
    bool ok = restore_flush(r);

    while (ok && reader_left(&in)) {
        u8 db = reader_u8(&in);
        ok = r->sink->send(r->sink, db, reader_str(&in, reader_u32(&in)));
    }
    buf_clear(&r->later);
    return ok && restore_flush(r);
}

void restore_end_key_at(struct restore_rows *r, str key, u64 expire_us)
{
    struct buf *c = &r->command;

    buf_append_text(c, "*3\r\n");
    restore_put_arg(c, STR("PEXPIREAT"));
    restore_put_arg(c, key);
    put_number(c, expire_us / 1000);
    restore_later(r, c);
}

static void end_field_at(struct restore_rows *r, str key, str field, str time)
{
    struct buf *c = &r->command;

    buf_append_text(c, "*6\r\n");
    restore_put_arg(c, STR("HPEXPIREAT"));
    restore_put_arg(c, key);
    put_number(c, get_u64(time.at) / 1000);
    restore_put_arg(c, STR("FIELDS"));
    restore_put_arg(c, STR("1"));
    restore_put_arg(c, field);
    restore_later(r, c);
}

/* ---- Strings ---- */

static bool restore_string(struct restore_rows *r, const struct backup_row *row)
{
    struct buf *c = &r->command;

    buf_printf(c, "*%d\r\n", row->expire_us ? 5 : 3);
    restore_put_arg(c, STR("SET"));
    restore_put_arg(c, row->key);
    restore_put_arg(c, row->value);
    if (row->expire_us) {
        restore_put_arg(c, STR("PXAT"));
        put_number(c, row->expire_us / 1000);
    }
    return restore_send(r);
}

static bool restore_document(struct restore_rows *r, const struct backup_row *row)
{
    struct buf payload = {0};
    bool needs_restore = rdb_json_needs_restore(row->value, &payload);
    const str set[] = {STR("JSON.SET"), row->key, STR("$"), row->value};
    const str restore[] = {STR("RESTORE"), row->key, STR("0"), buf_str(&payload), STR("REPLACE")};

    if (row->expire_us) restore_end_key_at(r, row->key, row->expire_us);
    bool ok = needs_restore ? restore_send_words(r->sink, r->db, restore, ARRAY_LEN(restore))
                            : restore_send_words(r->sink, r->db, set, ARRAY_LEN(set));
    buf_done(&payload);
    return ok;
}

/* ---- Collections ---- */

/* To append twice, or in another order, would be another list: the length tells whether it is time, and
 * whether it was done. */
static const char append[] =
    "local n, from = redis.call('LLEN', KEYS[1]), tonumber(ARGV[1]) "
    "if n < from then return redis.error_reply('TRYAGAIN elements before these are under way') end "
    "if n > from then return n end "
    "return redis.call('RPUSH', KEYS[1], unpack(ARGV, 2))";

struct collection {
    struct restore_rows *to;
    const struct backup_row *row;
    u64 from; /* the number of the first element of `args` */
    u32 elements, arg_count;
    struct buf args;
};

static bool send_elements(struct collection *c)
{
    static const char *const names[] = {
        [BACKUP_HASH] = "HSET", [BACKUP_SET] = "SADD", [BACKUP_ZSET] = "ZADD"};
    struct buf *command = &c->to->command;
    bool is_list = c->row->type == BACKUP_LIST;

    if (!c->elements) return true;
    buf_printf(command, "*%u\r\n", c->arg_count + (is_list ? 5 : 2));
    restore_put_arg(command, is_list ? STR("EVAL") : str_of(names[c->row->type]));
    if (is_list) restore_put_arg(command, str_of(append));
    if (is_list) restore_put_arg(command, STR("1"));
    restore_put_arg(command, c->row->key);
    if (is_list) put_number(command, c->from);
    buf_append_str(command, buf_str(&c->args));
    buf_clear(&c->args);
    c->from += c->elements;
    c->elements = c->arg_count = 0;
    return restore_send(c->to);
}

static void add_arg(struct collection *c, str arg)
{
    restore_put_arg(&c->args, arg);
    c->arg_count++;
}

static bool add_element(struct collection *c, const str *texts, u32 count)
{
    char score[32];
    double v;

    if (c->row->type == BACKUP_ZSET) { /* member and score, which come in the other order */
        if (count != 2 || texts[1].len != sizeof v) return false;
        memcpy(&v, texts[1].at, sizeof v);
        snprintf(score, sizeof score, "%.17g", v);
        add_arg(c, str_of(score));
    }
    add_arg(c, texts[0]);
    if (c->row->type == BACKUP_HASH) {
        if (count < 2 || (count == 3 && texts[2].len != 8)) return false;
        add_arg(c, texts[1]);
        if (count == 3) end_field_at(c->to, c->row->key, texts[0], texts[2]);
    }
    c->elements++;
    return true;
}

static bool restore_collection(struct restore_rows *r, const struct backup_row *row)
{
    struct backup_elements e;
    struct collection c = {.to = r, .row = row};
    str texts[BACKUP_TEXTS_MAX];
    u32 count;
    bool ok = backup_elements_open(&e, row);

    c.from = e.from;
    while (ok && backup_elements_next(&e, texts, &count)) {
        ok = add_element(&c, texts, count);
        if (ok && (c.elements == ELEMENTS_MAX || c.args.len >= COMMAND_BYTES))
            ok = send_elements(&c);
    }
    ok = ok && !e.r.bad && send_elements(&c);
    buf_done(&c.args);
    if (ok && row->expire_us && !e.has_more) restore_end_key_at(r, row->key, row->expire_us);
    return ok;
}

bool restore_row(struct restore_rows *r, const struct backup_row *row)
{
    r->db = row->db;
    if (row->type == BACKUP_STRING) return restore_string(r, row);
    bool ok = row->type == BACKUP_JSON     ? restore_document(r, row)
              : row->type == BACKUP_STREAM ? restore_stream(r, row)
                                           : restore_collection(r, row);
    return ok && (r->later.len < LATER_BYTES || flush_later(r));
}

bool restore_rows_end(struct restore_rows *r) { return flush_later(r); }

void restore_rows_done(struct restore_rows *r)
{
    buf_done(&r->later);
    buf_done(&r->command);
}
