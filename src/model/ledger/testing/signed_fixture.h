/* For tests: a member whose checkpoints are signed, and a restored copy of its rows. */
#pragma once

#include "model/ledger/backup.h"
#include "model/ledger/copy.h"
#include "model/ledger/testing/machine_fixture.h"
#include "algorithms/merkle/testing/ledger_fixture.h"

struct signed_ledger {
    struct fixture f;
    struct signers s;
};

static inline void begin(struct signed_ledger *l)
{
    struct buf row = {0};

    setup(&l->f);
    signers_init(&l->s, 1);
    buf_append_u32(&row, (u32)l->s.bytes.len);
    buf_append_str(&row, buf_str(&l->s.bytes));
    signers_sign(&l->s, LEDGER_APPROVE, digest_str(&l->s.hash), 4, false, &row);
    keep_row(&l->f, LEDGER_ROW_CONFIG, STR("\0\0\0\0"), buf_str(&row));
    buf_done(&row);
}

static inline void end(struct signed_ledger *l)
{
    buf_done(&l->s.bytes);
    teardown(&l->f);
}

/* 2f + 1 put their names to the state behind the latest batch. */
static inline void sign(struct signed_ledger *l)
{
    const str all = buf_str(&l->f.reply);
    struct buf row = {0};

    buf_append(&row, all.at + all.len - LEDGER_STATEMENT_BYTES, LEDGER_STATEMENT_BYTES);
    signers_sign(&l->s, LEDGER_CHECKPOINT,
                 str_from(all.at + all.len - LEDGER_STATEMENT_BYTES, LEDGER_STATEMENT_BYTES), 3,
                 false, &row);
    keep_row(&l->f, LEDGER_ROW_STABLE, STR(""), buf_str(&row));
    buf_done(&row);
}

static inline bool add_to_load(void *load, str key, str value)
{
    if (!ledger_backup_has_row(key, value)) return true;
    buf_append_u32(load, (u32)key.len);
    buf_append_str(load, key);
    buf_append_u32(load, (u32)value.len);
    buf_append_str(load, value);
    return true;
}

static inline void copy_setup(struct fixture *copy)
{
    setup(copy);
    copy->machine->ops->free(copy->machine);
    copy->machine = ledger_copy_new(copy->store, &(struct ledger_options){.keyspace_first = 7});
}

static inline void copy_load(struct fixture *copy, struct signed_ledger *from)
{
    struct buf load = {0};

    buf_append_u8(&load, LEDGER_COPY_LOAD);
    for (u32 kind = 1; kind <= LEDGER_ROW_AGAIN; kind++)
        ledger_each_row(from->f.machine, kind, add_to_load, &load);
    tell(copy, (str[]){STR(LEDGER_COPY_RESTORE), buf_str(&load)}, 2);
    buf_done(&load);
}

static inline str copy_read(struct fixture *copy, const str *argv, u32 argc)
{
    struct buf body = {0};

    entry_encode_command(0, argv, argc, &body);
    buf_clear(&copy->reply);
    const struct entry e = {.op = ENTRY_COMMAND, .body = buf_str(&body)};
    CHECK_OK(copy->machine->ops->read(copy->machine, &e, 1000000000, 0, &copy->reply, &(bool){0}));
    buf_done(&body);
    return buf_str(&copy->reply);
}
