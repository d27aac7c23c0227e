/* For tests: the replica of one member, and batches that it runs. */
#pragma once

#include "base/mem.h"
#include "base/testing/test.h"
#include "model/ledger/ledger.h"
#include "replica/machine/entry.h"
#include "algorithms/pbft/pbft.h"

struct fixture {
    u8 rules; /* PBFT_RULES_* in the batches of run_command */
    struct kvs_image *image;
    struct kvs *kvs;
    struct store *store;
    struct machine *machine;
    struct buf reply;
    u64 index, number, step_us; /* between two batches; 0: a second */
    u64 shift_us;               /* added to the time of batches */
};

static inline void setup(struct fixture *f)
{
    struct store_options so = {.part = 3, .by_key = true, .memory_bytes_max = 64 * MIB};

    *f = (struct fixture){.image = kvs_image_new()};
    f->kvs = kvs_memory_open(f->image);
    f->store = store_new(f->kvs, &so);
    f->machine = ledger_machine_new(f->store, &(struct ledger_options){.keyspace_first = 7});
}

static inline void teardown(struct fixture *f)
{
    f->machine->ops->free(f->machine);
    store_free(f->store);
    f->kvs->ops->close(f->kvs);
    kvs_image_free(f->image);
    buf_done(&f->reply);
}

/* As a node does: its machine is new, and has the state that was kept with the rows. */
static inline void restart(struct fixture *f)
{
    struct buf state = {0};

    f->machine->ops->state_encode(f->machine, &state);
    f->machine->ops->free(f->machine);
    f->machine = ledger_machine_new(f->store, &(struct ledger_options){.keyspace_first = 7});
    CHECK_OK(f->machine->ops->state_decode(f->machine, buf_str(&state)));
    buf_done(&state);
}

static inline void tell(struct fixture *f, const str *argv, u32 argc)
{
    struct buf body = {0};

    entry_encode_command(0, argv, argc, &body);
    buf_clear(&f->reply);
    CHECK_OK(f->machine->ops->apply(
        f->machine, &(struct entry){.op = ENTRY_COMMAND, .body = buf_str(&body)}, 1, &f->reply));
    buf_done(&body);
}

static inline void keep_row(struct fixture *f, enum ledger_row kind, str name, str value)
{
    struct buf row = {0};

    ledger_put_row(&row, kind, name, value);
    const str words[] = {STR("ledger.keep"), buf_str(&row)};
    tell(f, words, 2);
    buf_done(&row);
}

/* ---- Requests and batches ---- */

static inline void add_command(struct buf *entries, const str *argv, u32 argc)
{
    struct buf body = {0};

    entry_encode_command(0, argv, argc, &body);
    struct rcbuf *entry = entry_make(
        &(struct entry){.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .body = buf_str(&body)});
    buf_append_u32(entries, entry->len);
    buf_append_str(entries, rcbuf_str(entry));
    rcbuf_unref(entry);
    buf_done(&body);
}

static inline struct digest add_request(struct fixture *f, u64 number, const struct buf *entries)
{
    struct buf request = {0};
    struct digest writer = {{9}}, hash;

    buf_append_str(&request, digest_str(&writer));
    buf_append_u64(&request, number);
    buf_append_u64(&request, f->number < number ? f->number : number - 1);
    buf_append_str(&request, buf_str(entries));
    for (u32 i = 0; i < LEDGER_SIGNATURE_BYTES; i++) buf_append_u8(&request, 0);
    digest_of(buf_str(&request), &hash);
    keep_row(f, LEDGER_ROW_REQUEST, digest_str(&hash), buf_str(&request));
    buf_done(&request);
    return hash;
}

static inline void run_batch(struct fixture *f, const struct digest *requests, u32 count, u8 flags)
{
    struct digest hash;
    u8 index[8];

    struct rcbuf *batch = pbft_batch_encode(&(struct pbft_batch){
        .time_us = f->shift_us + 1000000 + (f->step_us ? f->step_us : 1000000) * f->index++,
        .flags = flags,
        .count = count,
        .requests = requests});
    digest_of(rcbuf_str(batch), &hash);
    keep_row(f, LEDGER_ROW_BATCH, digest_str(&hash), rcbuf_str(batch));
    put_u64(index, f->index);
    const str words[] = {STR("ledger.run"), str_from(index, 8), digest_str(&hash)};
    tell(f, words, 3);
    rcbuf_unref(batch);
}

/* One batch with one request of one command. Its reply is the last one of f->reply. */
static inline str run_command(struct fixture *f, u64 number, const str *argv, u32 argc)
{
    struct buf entries = {0};

    add_command(&entries, argv, argc);
    struct digest hash = add_request(f, number, &entries);
    run_batch(f, &hash, 1, PBFT_MARKED | f->rules);
    buf_done(&entries);
    struct reader r = reader_of(buf_str(&f->reply));
    CHECK_EQ(reader_u32(&r), 1);
    (void)reader_str(&r, DIGEST_BYTES);
    u32 len = reader_u32(&r);
    return len ? reader_str(&r, reader_u32(&r)) : STR("");
}

/* The same by words that have no blanks in them. */
static inline str run_words(struct fixture *f, const char *line)
{
    str words[16];
    u32 count = 0;

    for (const char *at = line; *at;) {
        size_t len = strcspn(at, " ");
        words[count++] = str_from(at, len);
        at += len + (at[len] == ' ');
    }
    return run_command(f, ++f->number, words, count);
}
