/* See report.h. */
#include "server/recovery/report.h"

#include "base/codec.h"
#include "base/crc.h"
#include "replica/machine/machine_kind.h"
#include "server/self/config.h"

#define MAGIC  "QRTSURVV"
#define FORMAT 1

enum { AT_FORMAT = 8, AT_IS_SEALED = 12, AT_NONCE = 16, AT_TAG = 28, AT_REPORT = 44 };

static void head_fields(struct codec c, struct recovery_report *r)
{
    CODEC_FIXED(c, r->cluster);
    CODEC_FIXED(c, r->incarnation);
    CODEC_FIXED(c, r->node);
    CODEC_FIXED(c, r->boot);
    CODEC_FIXED(c, r->timeline);
    CODEC_FIXED(c, r->nonce);
    CODEC_FIXED(c, r->time_us);
    CODEC_FIXED(c, r->term);
    codec_bool(c, &r->has_damaged_log);
    CODEC_FIXED(c, r->options);
    codec_str(c, &r->peer);
    codec_str(c, &r->map);
    codec_str(c, &r->unusable);
    codec_require(c, r->unusable.len % sizeof(u64) == 0);
    codec_require(c, r->node && r->node < INT32_MAX && r->term < INT32_MAX);
}

static void replica_fields(struct codec c, struct reported_replica *r)
{
    CODEC_FIXED(c, r->part);
    CODEC_FIXED(c, r->keyspace);
    CODEC_FIXED(c, r->replica);
    CODEC_FIXED(c, r->next_replica);
    codec_below(c, &r->machine, REPLICA_MACHINES);
    codec_bool(c, &r->is_damaged);
    codec_bool(c, &r->is_quarantined);
    codec_bool(c, &r->has_partial_state);
    CODEC_FIXED(c, r->position);
    CODEC_FIXED(c, r->skipped_entries);
    CODEC_FIXED(c, r->hlc);
    codec_bool(c, &r->span.by_key);
    CODEC_FIXED(c, r->span.slot_first);
    CODEC_FIXED(c, r->span.slot_last);
    codec_str(c, &r->span.from);
    codec_str(c, &r->span.to);
    CODEC_FIXED(c, r->open_transactions);
    CODEC_FIXED(c, r->end_offset);
    codec_str(c, &r->store_ids);
    codec_str(c, &r->transactions);
    codec_require(c, r->part < (r->machine == REPLICA_TOPIC ? INT64_MAX : CORE_PART_IDS_END) &&
                         r->store_ids.len % sizeof(u32) == 0);
    codec_require(c, r->span.slot_first <= r->span.slot_last && r->span.slot_last < SLOTS);
    codec_require(c, size_max(r->span.from.len, r->span.to.len) <= CORE_KEY_BYTES_MAX);
}

void report_append_head(struct recovery_report report, struct buf *out)
{
    head_fields((struct codec){.out = out}, &report);
}

void report_append_replica(struct reported_replica replica, struct buf *out)
{
    replica_fields((struct codec){.out = out}, &replica);
}

bool report_decode(str bytes, struct recovery_report *out)
{
    struct reader in = reader_of(bytes);
    u64 previous = 0;
    u32 cap = 0;

    *out = (struct recovery_report){0};
    head_fields((struct codec){.in = &in}, out);
    while (!in.bad && reader_left(&in)) {
        struct reported_replica replica = {0};
        replica_fields((struct codec){.in = &in}, &replica);
        in.bad |= replica.part <= previous;
        previous = replica.part;
        out->replicas = mem_grow(out->replicas, out->replica_count, &cap, sizeof replica);
        out->replicas[out->replica_count++] = replica;
    }
    return !in.bad;
}

/* ---- The file ---- */

static void derive(const u8 master[CIPHER_KEY_BYTES], u8 out[CIPHER_KEY_BYTES])
{
    cipher_derive(master, "recovery report", MAGIC, AT_FORMAT, out);
}

void report_seal(str report, const struct master_keys *keys, struct buf *file)
{
    u8 header[AT_REPORT] = MAGIC, key[CIPHER_KEY_BYTES];

    put_u32(header + AT_FORMAT, FORMAT);
    put_u32(header + AT_IS_SEALED, keys->count > 0);
    buf_clear(file);
    buf_append(file, header, sizeof header);
    buf_append_str(file, report);
    if (keys->count) {
        struct cipher *cipher = cipher_new();
        u8 *bytes = buf_bytes(file);
        derive(keys->at[0], key);
        cipher_random(bytes + AT_NONCE, CIPHER_NONCE_BYTES);
        cipher_seal(cipher, key, bytes + AT_NONCE, bytes + AT_REPORT, report.len, bytes + AT_TAG);
        cipher_forget(key, sizeof key);
        cipher_free(cipher);
    }
    buf_append_u32(file, crc32c(buf_bytes(file), file->len));
}

err report_unseal(str file, const struct master_keys *keys, struct buf *report)
{
    if (file.len < AT_REPORT + sizeof(u32) || !str_begins(file, STR(MAGIC))) return ERR_MALFORMED;
    size_t end = file.len - sizeof(u32);
    if (get_u32(file.at + end) != crc32c(file.at, end)) return ERR_CORRUPT;
    if (get_u32(file.at + AT_FORMAT) != FORMAT) return ERR_UNSUPPORTED;
    bool is_open = !get_u32(file.at + AT_IS_SEALED);
    struct cipher *cipher = cipher_new();
    u8 key[CIPHER_KEY_BYTES];

    buf_append(report, file.at + AT_REPORT, end - AT_REPORT);
    for (u32 i = 0; i < keys->count && !is_open; i++) {
        mem_copy(buf_bytes(report), file.at + AT_REPORT, report->len);
        derive(keys->at[i], key);
        is_open = cipher_unseal(cipher, key, file.at + AT_NONCE, buf_bytes(report), report->len,
                                file.at + AT_TAG);
    }
    cipher_forget(key, sizeof key);
    cipher_free(cipher);
    return is_open ? OK : ERR_WRONG_KEY;
}
