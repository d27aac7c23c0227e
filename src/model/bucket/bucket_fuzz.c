/* Any body is applied or read without an error, except that a newer operation is ERR_UNSUPPORTED.
 * Reads change nothing, and the state survives a restart. Each step of the input is a body as it
 * stands, or a request made of a few names and ids, so that requests meet each other's rows. */
#include "base/hash.h"
#include "model/bucket/testing/fixture.h"

#define STEPS_MAX 64

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

/* The invariants assume that no restore is under way, and that each new blob has a new id. `used` has
 * a bit for each blob so far. */
static bool breaks_assumptions(str body, u64 *used)
{
    struct bucket_request r;
    struct blob_record blob;

    if (!bucket_request_decode(body, &r)) return false;
    if (r.op == BUCKET_RESTORE_ROW || r.op == BUCKET_RESTORE_BLOB) return true;
    bool is_put = r.op == BUCKET_PUT || r.op == BUCKET_APPEND || r.op == BUCKET_PUT_PART;
    bool is_inline_put = is_put && blob_record_decode(r.blob, &blob) && blob.is_inline;
    if (!is_inline_put && r.op != BUCKET_BEGIN_BLOB) return false;
    u64 bit = (u64)1 << hash_mix(hash64(r.name.at, r.name.len), r.id.bytes[0]) % 64;
    bool is_reused = *used & bit;
    *used |= bit;
    return is_reused;
}

static void run(struct fixture *f, u64 *used_ids, str body)
{
    struct entry entry = {.op = ENTRY_COMMAND, .body = body};
    struct buf name = {0};
    u64 digest = fixture_digest(f);

    err e = fixture_read(f, body);
    assert(!e && fixture_digest(f) == digest);
    fixture_status(f);
    bool is_newer = f->m->ops->requests.newer(f->m, &entry, &name);
    f->checks.is_off |= breaks_assumptions(body, used_ids);
    e = fixture_apply(f, ENTRY_COMMAND, body);
    assert(e == (is_newer ? ERR_UNSUPPORTED : OK));
    if (!e) fixture_status(f);
    buf_done(&name);
}

static str pick_name(u8 choice)
{
    static const char *const names[] = {"a", "a/b", "a/", "", "/", "b/c/d", "\xff", "a\xff/"};

    return str_of(names[choice % ARRAY_LEN(names)]);
}

static struct object_id pick_id(u8 choice) { return (struct object_id){{choice % 4}}; }

static void make_blob(u8 choice, struct buf *out)
{
    const u8 chunk[BLOB_CHUNK_BYTES] = {1, [8] = 2};

    blob_record_append(&(struct blob_record){.is_inline = choice & 1,
                                             .data = STR("x"),
                                             .code = {1, 2},
                                             .cell_bytes = 1,
                                             .chunks = str_from(chunk, sizeof chunk)},
                       out);
}

static void make_list(u8 op, u8 choice, struct buf *out)
{
    struct part_record part = {pick_id(choice), .number = choice >> 2 & 3};

    if (op == BUCKET_PUT_PART)
        part_record_append(&part, out);
    else
        buf_append_str(out, object_id_str(&part.blob));
    if (op == BUCKET_COMPLETE) buf_append_u16(out, part.number);
}

static str make_request(struct fixture *f, u8 op, const u8 choices[7])
{
    struct bucket_request r = {.op = op,
                               .flags = choices[0],
                               .condition = (choices[0] >> 5) % BUCKET_CONDITIONS,
                               .name = pick_name(choices[1]),
                               .prefix = pick_name((u8)(choices[1] >> 3)),
                               .epoch = 1u + (choices[1] >> 6),
                               .id = pick_id(choices[2]),
                               .upload = pick_id(choices[2] >> 2),
                               .number = choices[3] % 8,
                               .limit = choices[3] >> 3,
                               .delay_us = choices[4] >> 3,
                               .delimiter = pick_name(choices[4]),
                               .expected = pick_name(choices[5])};
    struct buf record = {0}, blob = {0}, list = {0};

    object_record_append(&(struct object_record){.version = r.id,
                                                 .part_count = choices[2] >> 6,
                                                 .etag = pick_name(choices[5] >> 3)},
                         &record);
    make_blob(choices[2] >> 4, &blob);
    make_list(op, choices[6], &list);
    if (choices[6] >> 4) make_list(op, choices[6] >> 4, &list);
    r.record = buf_str(&record);
    r.blob = buf_str(&blob);
    r.list = buf_str(&list);
    str body = fixture_encode(f, &r);
    buf_done(&record);
    buf_done(&blob);
    buf_done(&list);
    return body;
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct reader r = reader_of(str_from(data, size));
    struct fixture f;
    u64 used_ids = 0;

    fixture_init(&f);
    for (u32 step = 0; step < STEPS_MAX && reader_left(&r) >= 8; step++, f.now_us++) {
        u8 kind = reader_u8(&r);
        if (kind < 192) {
            run(&f, &used_ids, make_request(&f, kind % 48, reader_take(&r, 7)));
            continue;
        }
        u8 bytes = reader_u8(&r);
        str body = reader_str(&r, size_min(bytes, reader_left(&r)));
        if (kind & 1) {
            run(&f, &used_ids, body);
        } else {
            err e = fixture_apply(&f, ENTRY_TICK, body);
            assert(!e);
        }
    }
    u64 digest = fixture_digest(&f);
    fixture_restart(&f);
    assert(fixture_digest(&f) == digest);
    fixture_done(&f);
    return 0;
}
