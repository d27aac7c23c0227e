/* Values into the keyspace, each by one RESTORE where that will do. What is refused so is put in piece by piece, as a backup's rows are: import.h. */
#include "cli/import/import.h"

#include "model/kv/redis/rdb_value.h"
#include "model/kv/redis/restore_rows.h"
#include "wire/resp/resp.h"

enum {
    PIECES_BYTES = 1 << 20, /* larger collections are not tried as a whole */
    PIECE_BYTES = 64 << 10,
    PIECE_HEAD = 13,
    BATCH = 256, /* values that go piece by piece in one pipeline */
};
#define DEADLINE_TAG UINT64_MAX /* of a request that is no RESTORE */

bool import_read_dump(str payload, u8 *type, str *value)
{
    if (payload.len < 1 + RDB_FOOTER_BYTES) return false;
    *type = rdb_type_read(payload.at[0], get_u16(payload.at + payload.len - RDB_FOOTER_BYTES));
    *value = str_from(payload.at + 1, payload.len - 1 - RDB_FOOTER_BYTES);
    return true;
}

void import_put_dump(struct buf *out, u8 type, str value)
{
    buf_append_u8(out, rdb_type_byte(type));
    buf_append_str(out, value);
    rdb_put_footer(out, type);
}

/* ---- piece by piece ---- */

struct pieces {
    struct restore_sink sink;
    struct loader *loader;
    struct restore_rows rows;
    struct backup_row row;
    struct buf piece; /* from:u64 | count:u32 | more:u8 | elements */
    u64 from;
    u32 count;
    char refusal[256]; /* the first one */
};

/* The loader has the database already. */
static bool send_command(struct restore_sink *s, u8 db, str request)
{
    struct buf command = {0};

    (void)db;
    buf_append_str(&command, request);
    bool ok = loader_put(CONTAINER_OF(s, struct pieces, sink)->loader, &command);
    buf_done(&command);
    return ok;
}

static bool flush_commands(struct restore_sink *s, struct buf *replies)
{
    (void)replies;
    return loader_drain(CONTAINER_OF(s, struct pieces, sink)->loader);
}

/* A refusal does not end the connection. After it nothing is sent again: the value is given up, and
 * later pieces of a list would wait for the refused one for ever. */
static enum loader_verdict take_piece(void *context, const struct loader_request *r, str reply)
{
    struct pieces *p = context;

    (void)r;
    if (reply.at[0] != '-' || p->refusal[0]) return LOADER_DONE;
    if (resp_is_transient(reply, LOADER_RETRIES)) return LOADER_AGAIN;
    snprintf(p->refusal, sizeof p->refusal, "%.*s", STR_ARG(resp_line(reply)));
    return LOADER_DONE;
}

static void begin_piece(struct pieces *p)
{
    buf_clear(&p->piece);
    buf_append_u64(&p->piece, p->from);
    buf_append_u32(&p->piece, 0);
    buf_append_u8(&p->piece, 1);
    p->count = 0;
}

static bool end_piece(struct pieces *p, bool more)
{
    put_u32(buf_bytes(&p->piece) + 8, p->count);
    buf_bytes(&p->piece)[12] = more;
    p->row.value = buf_str(&p->piece);
    bool ok = restore_row(&p->rows, &p->row);
    p->from += p->count;
    begin_piece(p);
    return ok;
}

static err add_element(void *context, const str *texts, u32 count)
{
    struct pieces *p = context;

    if (p->refusal[0]) return ERR_IO;
    if (backup_is_whole(p->row.type)) {
        p->row.value = texts[0];
        return restore_row(&p->rows, &p->row) ? OK : ERR_IO;
    }
    if (p->piece.len >= PIECE_BYTES && !end_piece(p, true)) return ERR_IO;
    buf_append_u8(&p->piece, (u8)count);
    for (u32 i = 0; i < count; i++) {
        buf_append_u32(&p->piece, (u32)texts[i].len);
        buf_append_str(&p->piece, texts[i]);
    }
    p->count++;
    return OK;
}

static bool clear_keys(struct loader *l, const struct import_value *values, u32 count)
{
    bool ok = true;

    for (u32 i = 0; ok && i < count; i++)
        ok = loader_put_words(l, (str[]){STR("DEL"), values[i].key}, 2, 0);
    return ok && loader_drain(l);
}

static bool send_value(struct pieces *p, const struct import_value *v)
{
    struct rdb_value value = {
        .r = reader_of(v->value), .bytes_max = SIZE_MAX / 4, .each = add_element, .context = p};

    p->row = (struct backup_row){.type = backup_type_of(rdb_head_type(v->type)),
                                 .key = v->key,
                                 .expire_us = (u64)v->expire_ms * 1000};
    p->from = 0;
    begin_piece(p);
    bool ok = rdb_value_each(&value, v->type) == OK &&
              (backup_is_whole(p->row.type) || end_piece(p, false));
    rdb_value_done(&value);
    return ok;
}

/* Values of one database. *are_taken false: at least one was refused or cannot be read, and any of
 * them may be incomplete. */
static bool try_pieces(struct import *m, const struct import_value *values, u32 count,
                       bool *are_taken)
{
    struct loader *l = &m->pieces;
    struct pieces p = {
        .sink = {.send = send_command, .flush = flush_commands}, .loader = l, .rows.sink = &p.sink};

    if (!l->ring) import_open_target(m, l);
    l->db = values[0].db;
    l->take = take_piece;
    l->context = &p;
    bool is_sent = clear_keys(l, values, count);
    for (u32 i = 0; is_sent && i < count; i++) is_sent = send_value(&p, &values[i]);
    is_sent = is_sent && restore_rows_end(&p.rows);
    bool ok = is_sent || (!l->problem[0] && loader_drain(l));
    l->take = NULL;
    l->context = NULL;
    restore_rows_done(&p.rows);
    buf_done(&p.piece);
    *are_taken = is_sent && !p.refusal[0];
    if (*are_taken)
        m->keys += count;
    else
        snprintf(m->why, sizeof m->why, "%s", p.refusal);
    return ok || import_fail(m, "%s", l->problem);
}

static bool put_pieces(struct import *m, const struct import_value *v)
{
    bool is_taken;

    if (!try_pieces(m, v, 1, &is_taken)) return false;
    if (is_taken) return true;
    import_set_aside(m, v->db, v->key, strstr(m->why, "TOOBIG") ? KEY_TOO_BIG : KEY_REFUSED);
    /* Nothing of it stays. */
    return clear_keys(&m->pieces, v, 1) || import_fail(m, "%s", m->pieces.problem);
}

/* A reply does not name its value, so after a refusal each one is written again by itself. */
static bool put_batch(struct import *m, const struct import_value *values, u32 count)
{
    bool are_taken = false;
    bool ok = count == 1 || try_pieces(m, values, count, &are_taken);

    for (u32 i = 0; ok && !are_taken && i < count; i++) ok = put_pieces(m, &values[i]);
    return ok;
}

/* ---- as a whole ---- */

static enum loader_verdict take_restored(void *context, const struct loader_request *r, str reply)
{
    struct import *m = context;

    if (reply.at[0] != '-') {
        m->keys += r->tag != DEADLINE_TAG;
        return LOADER_DONE;
    }
    if (resp_is_transient(reply, LOADER_RETRIES)) return LOADER_AGAIN;
    if (r->tag == DEADLINE_TAG) return LOADER_FAILED;
    buf_append_u8(&m->hard, (u8)r->db);
    buf_append_u32(&m->hard, (u32)r->bytes.len);
    buf_append_str(&m->hard, buf_str(&r->bytes));
    return LOADER_DONE;
}

static str number_text(i64 number, char out[24])
{
    return str_from(out, (size_t)snprintf(out, 24, "%ld", number));
}

static void put_restore(struct buf *out, const struct import_value *v)
{
    char ttl[24], rest[24];
    struct buf payload = {0};
    str words[8] = {STR("RESTORE"), v->key,       number_text(v->expire_ms, ttl), {0},
                    STR("REPLACE"), STR("ABSTTL")};
    u32 count = 6;

    import_put_dump(&payload, v->type, v->value);
    words[3] = buf_str(&payload);
    if (v->idle_s >= 0 || v->used >= 0) {
        words[count++] = v->idle_s >= 0 ? STR("IDLETIME") : STR("FREQ");
        words[count++] = number_text(v->idle_s >= 0 ? v->idle_s : v->used, rest);
    }
    loader_words(out, words, count);
    buf_done(&payload);
}

bool import_put_value(struct import *m, const struct import_value *v, u64 tag)
{
    struct buf command = {0};

    if (v->type != RDB_STRING && v->value.len > PIECES_BYTES) return put_pieces(m, v);
    m->to.take = take_restored;
    m->to.context = m;
    m->to.db = v->db;
    put_restore(&command, v);
    return loader_put_tagged(&m->to, &command, tag) || import_fail(m, "%s", m->to.problem);
}

bool import_put_deadline(struct import *m, const struct import_value *v)
{
    char text[24];
    str words[] = {STR("PEXPIREAT"), v->key, number_text(v->expire_ms, text)};

    m->to.take = take_restored;
    m->to.context = m;
    m->to.db = v->db;
    return loader_put_words(&m->to, words, ARRAY_LEN(words), DEADLINE_TAG) ||
           import_fail(m, "%s", m->to.problem);
}

/* The next RESTORE of m->hard. The value is borrowed from there. */
static struct import_value read_hard(struct reader *r)
{
    struct resp_parser p;
    struct import_value v = {.db = reader_u8(r), .idle_s = -1, .used = -1};
    size_t consumed;

    resp_parser_init(&p, SIZE_MAX / 4, 0);
    enum resp_status s = resp_parse(&p, reader_str(r, reader_u32(r)), &consumed);
    assert(s == RESP_REQUEST && p.argc >= 6);
    v.key = p.args[1];
    bool is_read = str_to_i64(p.args[2], &v.expire_ms) &&
                   import_read_dump(p.args[3], &v.type, &v.value);
    assert(is_read); /* put_restore has made it */
    resp_parser_done(&p);
    return v;
}

bool import_end_values(struct import *m)
{
    bool ok = loader_drain(&m->to) || import_fail(m, "%s", m->to.problem);
    struct buf hard = m->hard;
    struct import_value batch[BATCH];
    u32 count = 0;

    m->hard = (struct buf){0};
    for (struct reader r = reader_of(buf_str(&hard)); ok && reader_left(&r);) {
        struct import_value v = read_hard(&r);
        if (count == BATCH || (count && v.db != batch[0].db)) {
            ok = put_batch(m, batch, count);
            count = 0;
        }
        batch[count++] = v;
    }
    if (ok && count) ok = put_batch(m, batch, count);
    buf_done(&hard);
    return ok;
}
