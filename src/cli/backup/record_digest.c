#include "cli/backup/record_digest.h"

#include "cli/backup/backup_file.h"
#include "model/bucket/backup.h"
#include "model/coordinator/backup.h"
#include "model/coordinator/transaction.h"
#include "model/kv/redis/backup_format.h"
#include "model/kv/redis/stream_elements.h"
#include "model/ledger/backup.h"
#include "model/mvcc/backup.h"
#include "model/topic/backup.h"
#include "model/topic/queues.h"
#include "wire/kafka/batch.h"

#include <stdlib.h>

enum { RING_ROW = 7, ID_BYTES = 16, BATCH_EPOCH_END = 16 };

static void put_text(struct record_digest *d, str text)
{
    buf_append_u64(&d->item, text.len);
    buf_append_str(&d->item, text);
}

static struct hash128 take_hash(struct record_digest *d)
{
    struct hash128 hash = hash128(buf_bytes(&d->item), d->item.len);

    buf_clear(&d->item);
    return hash;
}

/* Ends the item that put_text may have begun. */
static void add_item(struct record_digest *d, const struct backup_row *row, u64 number, str value)
{
    const u64 numbers[] = {number, row->db, row->expire_us / 1000, d->partition};
    struct digest_sum *sum = &d->sums[row->type];

    buf_append(&d->item, numbers, sizeof numbers);
    put_text(d, row->key);
    put_text(d, value);
    struct hash128 hash = take_hash(d);
    sum->count++;
    sum->hash.low += hash.low;
    sum->hash.high += hash.high;
}

static str rest_of(struct reader *r) { return reader_str(r, reader_left(r)); }

/* Of the candidates with one name, only that of the highest rank becomes an item. */
struct candidate {
    struct hash128 name, value;
    u64 rank;
    u8 type;
};

static int highest_first(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;
    int order = record_digest_compare_ids(&x->name, &y->name);

    return order ? order : (x->rank < y->rank) - (x->rank > y->rank);
}

static void add_candidates(struct record_digest *d)
{
    struct candidate *all = (void *)buf_bytes(&d->candidates);
    size_t count = d->candidates.len / sizeof *all;

    if (!all) return;
    qsort(all, count, sizeof *all, highest_first);
    for (size_t i = 0; i < count; i++)
        if (!i || record_digest_compare_ids(&all[i - 1].name, &all[i].name))
            add_item(d, &(struct backup_row){.type = all[i].type}, 0,
                     str_from(&all[i], offsetof(struct candidate, rank)));
}

/* ---- Redis ---- */

static bool has_expired(const struct record_digest *d, u64 at_us)
{
    return at_us && at_us / 1000 <= d->now_us / 1000;
}

/* False: the element has expired. */
static bool reduce_stream_element(struct record_digest *d, str *texts, u32 *count, u64 *number)
{
    const u8 *last = texts[*count - 1].at;

    switch (stream_element_of(texts, *count)) {
    case STREAM_ELEMENT_CONSUMER: *count = 2; return true; /* without the last-seen time */
    case STREAM_ELEMENT_OWN: /* the highest deleted id is at most the last id */
        texts[0] = str_from(last, ID_BYTES);
        texts[1] = str_from(last + ID_BYTES, ID_BYTES);
        if (str_compare(texts[0], texts[1]) < 0) texts[1] = texts[0];
        *number = get_u64(last + ID_BYTES + ID_BYTES);
        return true;
    case STREAM_ELEMENT_IDEMPOTENCY:
        d->idempotency_ms = (u64)stream_get_idempotency(last).duration_s * 1000;
        return true;
    case STREAM_ELEMENT_RECORD: return get_u64be(last) > d->now_us / 1000 - d->idempotency_ms;
    default: return true;
    }
}

static bool add_elements(struct record_digest *d, const struct backup_row *row)
{
    struct backup_elements e;
    str texts[BACKUP_TEXTS_MAX];
    u32 count;

    if (!backup_elements_open(&e, row)) return false;
    while (backup_elements_next(&e, texts, &count)) {
        u64 number = row->type == BACKUP_LIST ? e.from++ : 0;
        if (row->type == BACKUP_HASH && count == 3 && texts[2].len == 8) {
            if (has_expired(d, get_u64(texts[2].at))) continue;
            number = get_u64(texts[--count].at) / 1000;
        }
        if (row->type == BACKUP_STREAM && !reduce_stream_element(d, texts, &count, &number))
            continue;
        for (u32 i = 1; i < count; i++) put_text(d, texts[i]);
        add_item(d, row, number, texts[0]);
    }
    return !e.r.bad;
}

static void add_ring_item(void *digest, str row, u64 number, str value)
{
    add_item(digest, &(struct backup_row){.type = RING_ROW, .key = row}, number, value);
}

static bool add_ring_row(struct record_digest *d, const struct backup_row *row)
{
    d->ring.put = add_ring_item;
    d->ring.context = d;
    return ring_contents_add(&d->ring, row->key, row->value);
}

static void note_feed_item(void *candidates, str name, u64 rank, str value)
{
    struct candidate c = {hash128(name.at, name.len), hash128(value.at, value.len), rank,
                          BACKUP_FEED_STATE};

    buf_append(candidates, &c, sizeof c);
}

static bool add_feed_state(struct record_digest *d, const struct backup_row *row)
{
    d->feed.put = note_feed_item;
    d->feed.context = &d->candidates;
    return feed_contents_add(&d->feed, row->key, row->value);
}

/* ---- Kafka ---- */

static bool add_batches(struct record_digest *d, const struct backup_row *row)
{
    struct kafka_batch b;
    str rest = row->value;

    while (!kafka_batch_next(&rest, &b))
        if ((u64)kafka_batch_last_offset(&b) >= d->topic_start)
            add_item(d, row, (u64)b.base_offset,
                     str_from(b.bytes.at + BATCH_EPOCH_END, b.bytes.len - BATCH_EPOCH_END));
    return !rest.len;
}

/* Without the idle time of a producer, and the dead letters of a queue. */
static bool add_topic_state(struct record_digest *d, const struct backup_row *row)
{
    struct reader r = reader_of(row->value);
    u64 first = reader_u64(&r);

    if (row->key.at[0] == TOPIC_QUEUE_ROW)
        share_dead_letters_read(&r, &(struct share_dead_letters){0});
    add_item(d, row, row->key.at[0] == 'p' ? 0 : first, rest_of(&r));
    return !r.bad;
}

int record_digest_compare_ids(const void *a, const void *b) { return memcmp(a, b, ID_BYTES); }

static bool has_topic(const struct record_digest *d, const struct coordinator_partition *p)
{
    return d->topic_ids.len && bsearch(p->topic, d->topic_ids.at, d->topic_ids.len / ID_BYTES,
                                       ID_BYTES, record_digest_compare_ids);
}

/* A restore may commit or drop a staged offset. So the latest offset of each partition counts. */
static void note_offset(struct record_digest *d, str group, const struct coordinator_offset *o,
                        bool is_staged)
{
    if (!has_topic(d, &o->partition)) return;
    put_text(d, group);
    buf_append(&d->item, &o->partition, sizeof o->partition);
    struct hash128 name = take_hash(d);
    put_text(d, o->metadata);
    buf_append_u64(&d->item, (u64)o->offset);
    struct candidate c = {name, take_hash(d), 2 * o->committed_us + is_staged,
                          COORDINATOR_RECORD_OFFSET};
    buf_append(&d->candidates, &c, sizeof c);
}

static bool note_offsets(struct record_digest *d, const struct backup_row *row)
{
    struct reader r = reader_of(row->value);
    struct coordinator_offset offset;
    struct staged_offsets staged;
    str group;

    if (row->type == COORDINATOR_RECORD_OFFSET) {
        if (!coordinator_backup_read_offset(row->value, &group, &offset)) return false;
        note_offset(d, group, &offset, false);
        return true;
    }
    if (!staged_offsets_next(&r, &staged)) return false;
    for (r = reader_of(staged.offsets); coordinator_offset_next(&r, &offset);)
        note_offset(d, staged.group, &offset, true);
    return !r.bad;
}

static bool add_transaction(struct record_digest *d, const struct backup_row *row)
{
    struct reader r = reader_of(row->value);
    struct transaction t;

    if (!transaction_next(&r, &t)) return false;
    t.changed_us = t.began_us = t.map_epoch = 0;
    transaction_append(&t, &d->item);
    add_item(d, row, 0, STR(""));
    return true;
}

static bool add_share_group(struct record_digest *d, const struct backup_row *row)
{
    struct reader r = reader_of(row->value);
    struct coordinator_share share;

    if (!coordinator_share_next(&r, &share)) return false;
    for (u32 i = 0; i < coordinator_set_count(share.topics); i++) {
        const struct coordinator_partition *p = coordinator_set_at(share.topics, i);
        if (has_topic(d, p)) buf_append(&d->item, p, sizeof *p);
    }
    if (share.topics.len && !d->item.len) return true;
    put_text(d, share.group);
    add_item(d, row, 0, share.settings);
    return true;
}

/* ---- All types ---- */

/* A cluster that has users gets a user without a password as `off`. */
static bool add_user(struct record_digest *d, const struct backup_row *row)
{
    for (str rules = row->value; rules.len;) {
        str word = str_next_word(&rules);
        if (!str_equal(word, STR("on")) && !str_equal(word, STR("off"))) put_text(d, word);
    }
    add_item(d, row, 0, STR(""));
    return true;
}

static bool add_record(struct record_digest *d, const struct backup_row *row)
{
    switch (row->type) {
    case BACKUP_HASH:
    case BACKUP_LIST:
    case BACKUP_SET:
    case BACKUP_ZSET:
    case BACKUP_STREAM: return add_elements(d, row);
    case BACKUP_FEED_STATE: return add_feed_state(d, row);
    case RING_ROW: return add_ring_row(d, row);
    case BACKUP_USER: return add_user(d, row);
    case TOPIC_RECORD_BATCHES: return add_batches(d, row);
    case TOPIC_RECORD_PRODUCER: return add_topic_state(d, row);
    case COORDINATOR_RECORD_OFFSET:
    case COORDINATOR_RECORD_STAGED: return note_offsets(d, row);
    case COORDINATOR_RECORD_TRANSACTION: return add_transaction(d, row);
    case COORDINATOR_RECORD_SHARE: return add_share_group(d, row);
    case MVCC_RECORD_STATE: return true; /* a restore raises the revision */
    case TOPIC_RECORD_HEAD:
        d->topic_start = get_u64(row->value.at);
        if (!get_u64(row->value.at + 8)) return true; /* like a missing partition */
        break;
    case BUCKET_RECORD_ROW:
        if (row->db == BUCKET_GARBAGE) return true;
        break;
    case BACKUP_STRING:
    case BACKUP_JSON:
    case BACKUP_LIBRARY:
    case BACKUP_SCRIPT:
    case BACKUP_DEFINITION:
    case BACKUP_ROLE:
    case LEDGER_RECORD_ROW:
    case MVCC_RECORD_LEASE:
    case MVCC_RECORD_KEY: break;
    default: return false;
    }
    add_item(d, row, 0, row->value);
    return true;
}

void record_digest_add(struct record_digest *d, const struct backup_row *row)
{
    if (!has_expired(d, row->expire_us) && !add_record(d, row)) d->unchecked++;
}

void record_digest_end(struct record_digest *d)
{
    ring_contents_end(&d->ring);
    add_candidates(d);
    buf_done(&d->candidates);
    buf_done(&d->feed.parked);
    buf_done(&d->item);
}
