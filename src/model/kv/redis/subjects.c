/* See subjects.h. The first write of Q.SUBJECT creates this row, which reserves the database:
 *
 *   key 'e'    fmt:u8 = 1 | erased:u64 | purged:u64
 *
 * A row that FOLLOW creates has fmt 2, and reserves nothing. */
#include "model/kv/redis/subjects_internal.h"

#include "model/kv/origin.h"

#define ROW_KEY STR("e")

enum { FMT = 1, FMT_OF_VIEW = 2, ROW_BYTES = 17 };

/* ---- The partition's row ---- */

struct subject_marks subjects_find_marks(const struct kv_machine *m)
{
    str row;

    if (!kept_find(&m->kept, ROW_KEY, &row)) return (struct subject_marks){0};
    return (struct subject_marks){get_u64(row.at + 1), get_u64(row.at + 9)};
}

void subjects_put_marks(struct kv_machine *m, struct subject_marks marks)
{
    u8 row[ROW_BYTES] = {m->kv->has_subjects ? FMT : FMT_OF_VIEW};

    put_u64(row + 1, marks.erased);
    put_u64(row + 9, marks.purged);
    kept_put(&m->kept, ROW_KEY, str_from(row, sizeof row));
}

struct subject_marks subjects_marks_of(const struct machine *m)
{
    return kv_machine_kv(m) ? subjects_find_marks(kv_machine_of(m)) : (struct subject_marks){0};
}

err subjects_restore(struct kv_machine *m, str key, str value)
{
    if (!str_equal(key, ROW_KEY) || value.len != ROW_BYTES ||
        (value.at[0] != FMT && value.at[0] != FMT_OF_VIEW))
        return ERR_UNSUPPORTED;
    kept_restore(&m->kept, key, value);
    m->kv->has_subjects = value.at[0] == FMT;
    return OK;
}

void subjects_unite(struct kv_machine *left, const struct kv_machine *right)
{
    struct subject_marks a = subjects_find_marks(left), b = subjects_find_marks(right);

    left->kv->has_subjects |= right->kv->has_subjects;
    if (left->kv->has_subjects || a.erased || b.erased)
        subjects_put_marks(
            left, (struct subject_marks){u64_max(a.erased, b.erased), u64_min(a.purged, b.purged)});
}

struct record_scan {
    u64 count, erased;
};

static bool count_record(void *context, str key, str value)
{
    struct record_scan *scan = context;
    struct subject_record record;
    struct kv_row row;

    if (!str_begins(key, STR("{")) || !head_decode(value, &row)) return true;
    scan->count += key.len == SUBJECT_NAME_BYTES - 1 && !row.value.len; /* a legal hold's guard */
    if (key.len != SUBJECT_NAME_BYTES || !subject_record_decode(row.value, &record)) return true;
    scan->count++;
    scan->erased = u64_max(scan->erased, record.mark);
    return true;
}

err subjects_repair(struct kv_machine *m)
{
    struct record_scan scan = {0};
    u64 next = 0;
    err e;

    if (m->kv->has_subjects) return OK;
    do e = kv_scan_db(m->kv, SUBJECT_DB, next, UINT64_MAX, count_record, &scan, &next);
    while (!e && next);
    if (e || !scan.count || scan.count != m->kv->dbs[SUBJECT_DB].keys) return e;
    m->kv->has_subjects = true;
    subjects_put_marks(m, (struct subject_marks){.erased = scan.erased});
    return OK;
}

/* ---- The reserved database ---- */

static bool is_reserved(str number)
{
    i64 db;

    return str_to_i64(number, &db) && db == SUBJECT_DB;
}

bool subjects_is_command(const struct redis_command *cmd)
{
    return str_begins(str_of(cmd->name), STR("q.subject|"));
}

bool subjects_forbid(const struct redis_command *cmd, u8 db, const str *argv, u32 argc)
{
    if (cmd->run == cmd_move) return db == SUBJECT_DB || is_reserved(argv[2]);
    if (cmd->run == cmd_swapdb) return is_reserved(argv[1]) || is_reserved(argv[2]);
    for (u32 at = 3; cmd->run == cmd_copy && at + 1 < argc; at++)
        if (str_is_word(argv[at], "db") && is_reserved(argv[at + 1])) return true;
    if (db != SUBJECT_DB || !cmd->run || subjects_is_command(cmd)) return false;
    return cmd->run != cmd_dbsize && cmd->run != cmd_flushall &&
           !(cmd->flags & (CMD_ANYWHERE | CMD_AS_SCRIPT));
}

bool subjects_reserve(struct kv_call *c)
{
    struct kv *kv = c->machine->kv;

    if (kv->has_subjects) return true;
    if (kv->dbs[SUBJECT_DB].keys || kv->span.by_key || kv->origin) {
        resp_error(&c->w, "ERR subjects need hash partitions, no origin, and an empty database 15");
        return false;
    }
    kv->has_subjects = true;
    subjects_put_marks(c->machine, subjects_find_marks(c->machine));
    return true;
}

struct subject_record subjects_find_record(struct kv_call *c, str name)
{
    struct subject_record record;
    struct kv_row row;

    if (c->machine->kv->has_subjects && origin_find_row(c->view, SUBJECT_DB, name, &row) &&
        row.head.type == HEAD_TYPE_STRING && subject_record_decode(row.value, &record))
        return record;
    return (struct subject_record){0};
}

void subjects_put_record(struct kv_call *c, str name, const struct subject_record *record)
{
    struct buf value = {0};

    subject_record_encode(record, &value);
    origin_put_row(c->view, SUBJECT_DB, name, buf_str(&value), 0);
    buf_done(&value);
}
