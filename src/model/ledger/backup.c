#include "model/ledger/backup.h"

#include "model/kv/redis/backup_format.h"
#include "model/ledger/copy.h"
#include "model/ledger/machine_internal.h"
#include "replica/machine/salvage.h"
#include "wire/resp/resp.h"

#define LOAD_BYTES (256 * KIB)

/* ---- Records ---- */

enum { ANY_NAME = UINT8_MAX };

/* The readers of rows rely on these sizes. A kind without an entry stays with its member. */
static const struct {
    u8 name_bytes, value_bytes_min;
} shapes[] = {
    [LEDGER_ROW_KEY] = {ANY_NAME, 9},
    [LEDGER_ROW_WRITER] = {DIGEST_BYTES, 16},
    [LEDGER_ROW_PAGE] = {DIGEST_BYTES, 8},
    [LEDGER_ROW_NODE] = {9, DIGEST_BYTES},
    [LEDGER_ROW_HEADER] = {8, LEDGER_HEADER_BYTES},
    [LEDGER_ROW_BATCH] = {DIGEST_BYTES, 1},
    [LEDGER_ROW_REQUEST] = {DIGEST_BYTES, 1},
    [LEDGER_ROW_CONFIG] = {4, 4},
    [LEDGER_ROW_STABLE] = {0, LEDGER_STATEMENT_BYTES},
    [LEDGER_ROW_PAST] = {LEDGER_PAST_BYTES, 1},
    [LEDGER_ROW_APPROVAL] = {1, 8},
    [LEDGER_ROW_END] = {4, LEDGER_STATEMENT_BYTES},
    [LEDGER_ROW_EFFECTS] = {8, EFFECT_BYTES},
    [LEDGER_ROW_LIBRARIES] = {0, 8},
};

bool ledger_backup_has_row(str key, str value)
{
    u8 kind = key.len ? key.at[0] : 0;

    return kind < ARRAY_LEN(shapes) && shapes[kind].value_bytes_min &&
           value.len >= shapes[kind].value_bytes_min &&
           (shapes[kind].name_bytes == ANY_NAME || shapes[kind].name_bytes == key.len - 1);
}

bool ledger_record_as_string(struct backup_row *row)
{
    struct ledger_text t;

    if (row->key.at[0] != LEDGER_ROW_KEY || !ledger_text_read(row->value, &t) || !t.is_there)
        return false;
    *row = (struct backup_row){.type = BACKUP_STRING,
                               .expire_us = t.end_us,
                               .key = str_from(row->key.at + 1, row->key.len - 1),
                               .value = t.text};
    return true;
}

static err inspect(const struct backup_row *row, str previous_key, enum backup_item *out)
{
    (void)previous_key;
    if (!ledger_backup_has_row(row->key, row->value)) return ERR_MALFORMED;
    struct backup_row string = *row;
    *out = ledger_record_as_string(&string) ? BACKUP_ITEM_KEY : BACKUP_ITEM_NONE;
    return OK;
}

/* ---- From a member or a copy ---- */

u64 ledger_backup_batch(struct machine *m)
{
    struct ledger_statement latest = {0};
    struct buf proof = {0};

    if (!ledger_is_machine(m)) return 0;
    if (ledger_lacks(m) && ledger_of(m)->lacks != SALVAGE_RETIRED) return 0;
    err e = ledger_prove_members(m, &latest, &proof);
    buf_done(&proof);
    return !e && latest.index <= ledger_of(m)->at.executed ? latest.index : 0;
}

static void begin(const struct machine *m, struct buf *state, u64 *rows)
{
    struct ledger *l = ledger_of(m);

    buf_append_u32(state, l->keyspace);
    buf_append_u8(state, l->is_copy || ledger_backup_batch(&l->base));
    *rows = UINT64_MAX;
}

static err put_record(const struct machine_backup *b, u32 keyspace, str key, str value, u64 *from,
                      struct buf *out, bool *told)
{
    if (!b->state.at[4]) return ERR_STALE; /* the member has fallen behind since the hold */
    *from = 0;
    *told = keyspace == get_u32(b->state.at) && ledger_backup_has_row(key, value);
    if (*told)
        backup_row_encode(&(struct backup_row){LEDGER_RECORD_ROW, .key = key, .value = value}, out);
    return OK;
}

const struct machine_backup_ops ledger_backup_ops = {.begin = begin, .row = put_record};

/* ---- A restore, in the command line ---- */

struct restorer {
    struct restore_sink *sink;
    struct buf load;
};

static void *restorer_new(struct restore_sink *sink)
{
    struct restorer *r = mem_zalloc(sizeof *r);

    r->sink = sink;
    buf_append_u8(&r->load, LEDGER_COPY_LOAD);
    return r;
}

static void restorer_free(void *restorer)
{
    buf_done(&((struct restorer *)restorer)->load);
    mem_free(restorer);
}

static bool send_load(struct restorer *r)
{
    bool ok = r->sink->send(r->sink, 0, buf_str(&r->load));

    buf_truncate(&r->load, 1);
    return ok;
}

static bool restore_record(void *restorer, const struct backup_row *row)
{
    struct restorer *r = restorer;

    buf_append_u32(&r->load, (u32)row->key.len);
    buf_append_str(&r->load, row->key);
    buf_append_u32(&r->load, (u32)row->value.len);
    buf_append_str(&r->load, row->value);
    return r->load.len < LOAD_BYTES || send_load(r);
}

/* Sends a read, and replaces the read's argument by the reply. */
static bool ask(struct restore_sink *sink, struct buf *request)
{
    struct buf replies = {0};
    str whole, text = STR("");

    bool ok = sink->send(sink, 0, buf_str(request)) && sink->flush(sink, &replies);
    struct reader r = reader_of(buf_str(&replies));
    str reply = reader_str(&r, reader_u32(&r));
    ok = ok && resp_take_bulk(&reply, &whole, &text);
    buf_truncate(request, 1);
    buf_append_str(request, text);
    buf_done(&replies);
    return ok;
}

static bool restore_end(void *restorer)
{
    struct restorer *r = restorer;
    struct buf check = {0};
    bool ok = send_load(r) && r->sink->flush(r->sink, NULL);

    buf_append_u8(&check, LEDGER_COPY_CHECK);
    do ok = ok && ask(r->sink, &check);
    while (ok && check.len > 1);
    buf_done(&check);
    return ok;
}

static bool has_keys(struct restore_sink *sink, bool *out)
{
    struct buf request = {0};

    buf_append_u8(&request, LEDGER_COPY_HAS_ROWS);
    bool ok = ask(sink, &request);
    *out = request.len > 1;
    buf_done(&request);
    return ok;
}

/* ---- A restore, in the node ---- */

static bool decode(u8 db, str request, const struct restore_policy *policy,
                   struct restore_entry *out, struct buf *reason)
{
    (void)db;
    if (policy->lacks_keys) {
        buf_append_text(reason, "NOPERM the restore of a ledger needs a user who may read and "
                                "write all keys of the keyspace");
        return false;
    }
    out->place = RESTORE_AT_ANY;
    out->is_write = request.len && request.at[0] == LEDGER_COPY_LOAD;
    out->op = ENTRY_COMMAND;
    entry_encode_command(0, (str[]){STR(LEDGER_COPY_RESTORE), request}, 2, &out->body);
    return true;
}

static enum restore_verdict judge(str request, str reply, struct buf *reason)
{
    (void)request;
    if (reply.len < 3 || reply.at[0] != '-') return RESTORE_DONE;
    buf_append(reason, reply.at + 1, reply.len - 3);
    return RESTORE_REFUSED;
}

static const struct restore_model model = {
    .name = "ledger-copy", .has_keys = has_keys, .decode = decode, .judge = judge};

const struct backup_format ledger_backup_format = {
    .types = (u64)1 << LEDGER_RECORD_ROW,
    .inspect = inspect,
    .model = &model,
    .restorer_new = restorer_new,
    .restore = restore_record,
    .restore_end = restore_end,
    .restorer_free = restorer_free,
};
