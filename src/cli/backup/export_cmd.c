/* `quorate export`: a keyspace as of one stamp, as a dump file that Redis 7.0 and all later ones load. The rows are those of a backup. */
#include "cli/backup/backup_cut.h"
#include "cli/backup/backup_file.h"
#include "cli/backup/flags.h"
#include "cli/common/commands.h"
#include "cli/common/progress.h"
#include "cli/common/put_file.h"
#include "cli/common/table.h"
#include "cli/common/verb_redis.h"

#include "base/crc.h"
#include "model/ledger/backup.h"
#include "model/core/core.h"
#include "model/kv/origin.h"
#include "model/kv/redis/backup_format.h"
#include "model/kv/redis/rdb.h"
#include "model/kv/redis/rdb_json.h"
#include "model/kv/redis/rdb_stream.h"
#include "model/kv/redis/stream_elements.h"
#include "wire/resp/resp.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    ENDS_AT_MS = 0xfc,
    DATABASE = 0xfe,
    END = 0xff,
    FUNCTION = 0xf5,
    LEN_U64 = 0x81,
    BUFFERED = 1 << 20
};

struct export
{
    struct verb_call *call;
    bool has_origin; /* then the last databases have only the cache's own rows */
    const char *path;
    char part[BACKUP_PATH_MAX], dir[BACKUP_PATH_MAX]; /* until it is whole */
    int fd;
    struct buf out; /* not written yet */
    u64 written;
    u32 db;       /* of the latest key; UINT32_MAX: none yet */
    bool is_open; /* the latest key goes on with the next row */
    u64 count_at; /* where it says how many elements it has */
    u64 elements;
    struct rdb_stream stream;
    u64 now_us, keys, untimed; /* fields whose time does not come along */
    u64 simplified;            /* elements of streams that Redis 7.0 has no place for */
};

static bool refuse(const struct export *x, const char *format, ...) PRINTF_LIKE(2, 3);
static bool refuse(const struct export *x, const char *format, ...)
{
    char reason[1024];
    va_list args;

    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    return !call_fail(x->call, "FAILED", "%s", reason);
}

static bool flush(struct export *x, size_t more_than)
{
    if (x->out.len <= more_than) return true;
    if (!write_whole(x->fd, buf_str(&x->out)))
        return refuse(x, "cannot write %s: %s", x->part, strerror(errno));
    x->written += x->out.len;
    buf_clear(&x->out);
    return true;
}

/* ---- keys ---- */

static void begin_key(struct export *x, const struct backup_row *row)
{
    static const u8 types[] = {
        [BACKUP_STRING] = RDB_STRING, [BACKUP_HASH] = RDB_HASH,   [BACKUP_LIST] = RDB_LIST,
        [BACKUP_SET] = RDB_SET,       [BACKUP_ZSET] = RDB_ZSET_2, [BACKUP_STREAM] = RDB_STREAM_2,
        [BACKUP_JSON] = RDB_MODULE};

    if (row->db != x->db) {
        buf_append_u8(&x->out, DATABASE);
        rdb_put_len(&x->out, row->db);
        x->db = row->db;
    }
    if (row->expire_us) {
        buf_append_u8(&x->out, ENDS_AT_MS);
        buf_append_u64(&x->out, row->expire_us / 1000);
    }
    buf_append_u8(&x->out, types[row->type]);
    rdb_put_string(&x->out, row->key);
    x->elements = 0;
    x->count_at = x->written + x->out.len;
    if (backup_is_whole(row->type) || row->type == BACKUP_STREAM) return;
    buf_append_u8(&x->out, LEN_U64); /* it is known when all rows were there */
    buf_append_u64(&x->out, 0);
}

static bool is_simplified(const struct export *x, const str *texts, u32 count)
{
    enum stream_element kind = stream_element_of(texts, count);

    if (kind == STREAM_ELEMENT_IDEMPOTENCY) {
        struct stream_idempotency i = stream_get_idempotency(texts[0].at);
        return !stream_idempotency_is_default(&i);
    }
    if (kind != STREAM_ELEMENT_RECORD) return kind == STREAM_ELEMENT_RELEASED;
    struct stream_id horizon = stream_records_horizon(&x->stream.idempotency, x->now_us / 1000);
    return stream_compare(stream_get_id(texts[2].at), horizon) >= 0;
}

static err put_element(struct export *x, u8 type, const str *texts, u32 count)
{
    x->simplified += type == BACKUP_STREAM && is_simplified(x, texts, count);
    if (type == BACKUP_STREAM) return rdb_stream_add(&x->stream, texts, count);
    rdb_put_string(&x->out, texts[0]);
    if (type == BACKUP_HASH) rdb_put_string(&x->out, texts[1]);
    if (type == BACKUP_ZSET) buf_append_str(&x->out, texts[1]);
    x->untimed += type == BACKUP_HASH && count > 2;
    x->elements++;
    return OK;
}

static bool end_key(struct export *x, u8 type)
{
    u8 count[8];

    x->keys++;
    if (type == BACKUP_STREAM) {
        rdb_stream_put(&x->stream, &x->out);
        rdb_stream_done(&x->stream);
        x->stream = (struct rdb_stream){0};
        return true;
    }
    put_u64be(count, x->elements);
    u64 at = x->count_at + 1;
    if (at >= x->written) {
        mem_copy(buf_bytes(&x->out) + (at - x->written), count, sizeof count);
        return true;
    }
    /* Some of it is in the file: then all of it has to be. */
    return flush(x, 0) && (pwrite(x->fd, count, sizeof count, (off_t)at) == sizeof count ||
                           refuse(x, "cannot write %s: %s", x->part, strerror(errno)));
}

static bool put_row(struct export *x, const struct backup_row *row, bool ends_key)
{
    struct backup_elements e;
    str texts[BACKUP_TEXTS_MAX];
    u32 count;
    bool ok = true;

    if (row->type < BACKUP_STRING || (row->type > BACKUP_STREAM && row->type != BACKUP_JSON))
        return refuse(x, "a value of type %u, which this program does not know", row->type);
    if (row->expire_us && row->expire_us <= x->now_us) return true;
    if (!x->is_open) begin_key(x, row);
    x->is_open = !ends_key;
    if (backup_is_whole(row->type)) {
        (row->type == BACKUP_JSON ? rdb_put_json : rdb_put_string)(&x->out, row->value);
        x->keys++;
        return flush(x, BUFFERED);
    }
    ok = backup_elements_open(&e, row);
    while (ok && backup_elements_next(&e, texts, &count))
        ok = !put_element(x, row->type, texts, count);
    if (!ok || e.r.bad) return refuse(x, "received a malformed value");
    if (ends_key) ok = end_key(x, row->type);
    return ok && flush(x, BUFFERED);
}

/* ---- groups ---- */

static bool put_group(struct export *x, struct backup_cut *c, const struct backup_group *g,
                      struct progress *progress)
{
    struct backup_writer w;
    struct backup_reader r;
    struct backup_row row;
    char file[64], path[BACKUP_PATH_MAX + 64];

    if (!backup_take_rows(c, g, x->dir, progress, &w)) return refuse(x, "%s", w.problem);
    snprintf(file, sizeof file, "group-%lu.rows", g->id);
    snprintf(path, sizeof path, "%s/%s", x->dir, file);
    bool ok = backup_reader_open(&r, x->dir, str_of(file), NULL);
    while (ok && backup_reader_next(&r, &row)) {
        backup_cut_keep(c);
        if (x->has_origin && row.db >= ORIGIN_DB_ENTRIES) continue;
        if (row.type == LEDGER_RECORD_ROW && !ledger_record_as_string(&row)) continue;
        ok = put_row(x, &row, r.item == BACKUP_ITEM_KEY);
    }
    if (r.problem[0]) ok = refuse(x, "%s", r.problem);
    backup_reader_close(&r);
    unlink(path);
    return ok;
}

/* From a node of an older program, whose cut has no libraries. FUNCTION DUMP has them as a dump
 * file does. */
static bool put_dumped_functions(struct export *x, const char *keyspace)
{
    struct cli_redis *c = &x->call->redis;
    str whole, payload;

    if (!call_open_redis(x->call, keyspace)) return false;
    if (!cli_redis_ask(c, MAY_REPEAT, WORDS(STR("FUNCTION"), STR("DUMP"))))
        return refuse(x, "%s%s", c->reply.len ? "cannot fetch the functions: -" : "", c->problem);
    str rest = buf_str(&c->reply);
    if (resp_take_bulk(&rest, &whole, &payload) && payload.len > RDB_FOOTER_BYTES)
        buf_append(&x->out, payload.at, payload.len - RDB_FOOTER_BYTES);
    return true;
}

/* Every partition has all libraries of its keyspace, so any one is asked. */
static bool put_functions(struct export *x, struct backup_cut *c, const struct backup_group *g,
                          const char *keyspace, struct progress *progress)
{
    struct backup_writer w;
    struct backup_reader r;
    struct backup_row row;

    if (!backup_take_scripts(c, g, x->dir, progress, &w))
        return w.is_unknown ? put_dumped_functions(x, keyspace) : refuse(x, "%s", w.problem);
    bool ok = backup_reader_open(&r, x->dir, str_of(strrchr(w.path, '/') + 1), NULL);
    while (ok && backup_reader_next(&r, &row)) {
        if (row.type != BACKUP_LIBRARY) continue;
        buf_append_u8(&x->out, FUNCTION);
        rdb_put_string(&x->out, row.value);
    }
    if (r.problem[0]) ok = refuse(x, "%s", r.problem);
    backup_reader_close(&r);
    unlink(w.path);
    return ok;
}

/* ---- the file ---- */

static bool end_file(struct export *x)
{
    u8 crc[8];

    buf_append_u8(&x->out, END);
    if (!flush(x, 0)) return false;
    void *all = mmap(NULL, x->written, PROT_READ, MAP_SHARED, x->fd, 0);
    if (all == MAP_FAILED) return refuse(x, "cannot read %s: %s", x->part, strerror(errno));
    put_u64(crc, crc64_jones(all, x->written));
    munmap(all, x->written);
    buf_append(&x->out, crc, sizeof crc);
    return flush(x, 0) && ((fsync(x->fd) == 0 && put_file(x->part, x->path)) ||
                           refuse(x, "cannot write %s: %s", x->path, strerror(errno)));
}

static u32 find_keyspace(const struct backup_cut *c, str name)
{
    const struct json *j = &c->keyspaces;
    u32 all = json_get(j, 0, "keyspaces");

    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k))
        if (str_equal(json_get_str(j, k, "name"), name)) return k;
    return 0;
}

/* Of others the file would have no key. */
static bool may_export(const struct export *x, const struct backup_cut *c, const char *name)
{
    const struct json *j = &c->keyspaces;
    u32 k = find_keyspace(c, str_of(name));

    if (!k || backup_is_of_kafka(j, k)) return refuse(x, "there is no keyspace %s", name);
    if (str_equal(json_get_str(j, k, "model"), STR("bucket")))
        return refuse(x, "keyspace %s is a bucket; use quorate backup or an S3 client", name);
    if (backup_uses(j, k, STORED_BACKUP_MERGED))
        return refuse(x,
                      "keyspace %s has concurrent values that a dump file cannot represent; use "
                      "quorate backup",
                      name);
    if (str_equal(json_get_str(j, k, "model"), STR("etcd")))
        return refuse(
            x, "keyspace %s has model=etcd, which a dump file cannot represent; use quorate backup",
            name);
    if (backup_uses(j, k, STORED_BACKUP_SIGNED))
        return refuse(x, "keyspace %s is a ledger and cannot be exported", name);
    if (backup_is_confined(c, j, k))
        return refuse(
            x,
            "keyspace %s has a residency: export it in %.*s, and say so with --datacentre "
            "NAME",
            name, STR_ARG(json_get_str(j, k, "datacentres")));
    if (json_get(j, k, "subjects") && !x->call->accept_risk)
        return refuse(x,
                      "keyspace %s has subjects, which cannot be erased from a dump file: use an "
                      "encrypted backup, or pass --accept-risk",
                      name);
    return true;
}

static bool put_all(struct export *x, struct backup_cut *c, const char *name)
{
    struct progress progress;
    u64 all = 0;

    if (!may_export(x, c, name)) return false;
    u32 described = find_keyspace(c, str_of(name));
    u64 keyspace = json_get_u64(&c->keyspaces, described, "id");
    for (u32 i = 0; i < c->group_count; i++)
        all += c->groups[i].keyspace == keyspace ? c->groups[i].bytes : 0;
    x->now_us = c->stamp >> 12;
    buf_append_text(&x->out, "REDIS0010");
    x->has_origin = json_get_true(&c->keyspaces, described, "origin");
    /* Where there is no leader there are no functions. */
    bool lacks_functions = !backup_uses(&c->keyspaces, described, STORED_BACKUP_FROM_MAJORITY);
    bool ok = true;
    progress_begin(&progress, "export", all);
    for (u32 i = 0; i < c->group_count && ok; i++) {
        if (c->groups[i].keyspace != keyspace) continue;
        if (lacks_functions) ok = put_functions(x, c, &c->groups[i], name, &progress);
        lacks_functions = false;
        ok = ok && put_group(x, c, &c->groups[i], &progress);
    }
    progress_end(&progress);
    return ok && end_file(x);
}

static int export_run(struct verb_call *call)
{
    struct export x = {.call = call, .path = call->words[0], .db = UINT32_MAX};
    struct backup_cut cut = {.place = call->place, .datacentre = backup_flags(call)->datacentre};
    const char *name = call->word_count > 1 ? call->words[1] : "default";

    progress_hold_signals();
    snprintf(x.part, sizeof x.part, "%s.part", x.path);
    snprintf(x.dir, sizeof x.dir, "%s.rows", x.path);
    x.fd = open(x.part, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0640);
    if (x.fd < 0 || (mkdir(x.dir, 0750) && errno != EEXIST)) {
        refuse(&x, "cannot write %s: %s", x.part, strerror(errno));
        return 1;
    }
    bool ok = backup_cut_make(&cut);
    if (!ok) call_fail(call, cut.is_refused ? "REFUSED" : "FAILED", "%s", cut.problem);
    ok = ok && put_all(&x, &cut, name);
    backup_cut_end(&cut);
    if (ok && call->json)
        printf("{\"keys\":%lu,\"bytes\":%lu,\"stamp\":%lu}\n", x.keys, x.written, cut.stamp);
    else if (ok)
        printf("%s has %lu keys of %s, %s, as of timestamp %lu\n", x.path, x.keys, name,
               units_bytes(x.written).at, cut.stamp);
    if (ok && x.untimed)
        fprintf(stderr,
                "quorate export: %lu fields of hashes were exported without their expiry times, "
                "which Redis 7.0 does not support\n",
                x.untimed);
    if (ok && x.simplified)
        fprintf(stderr,
                "quorate export: Redis 7.0 has no idempotent XADD and no XNACK: %lu records, "
                "settings or released entries of streams were left out or given to the consumer "
                "with the empty name\n",
                x.simplified);
    backup_cut_done(&cut);
    close(x.fd);
    unlink(x.part);
    rmdir(x.dir);
    buf_done(&x.out);
    rdb_stream_done(&x.stream);
    return ok && !x.untimed && !x.simplified ? 0 : 1;
}

static const struct verb verbs[] = {
    {NULL, "FILE.rdb [KEYSPACE]", "", 1, 2, VERB_TELLS, export_run, &export_flags}};

const struct noun export_noun = {"export",
                                 "Export all databases of a keyspace, as of one timestamp, to a "
                                 "dump file (RDB) that Redis 7.0 can load.",
                                 verbs, ARRAY_LEN(verbs),
                                 "  quorate export /var/backups/dump.rdb\n"
                                 "  quorate export orders.rdb orders --node 10.1.0.1:8379\n"};
