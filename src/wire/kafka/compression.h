/* The four compression formats of record batches, by their libraries. */
#pragma once

#include "wire/kafka/batch.h"

/* Appends to `out`, which is empty and has no limit. Memory grows with the bytes that come out,
 * not with what a header claims. ERR_TOO_BIG: more than `bytes_max` would come out.
 * ERR_MALFORMED: the input is damaged, incomplete, or followed by something else. */
MUST_USE err kafka_decompress(enum kafka_compression format, str input, size_t bytes_max,
                              struct buf *out);

/* Appends to `out`. Snappy is written with xerial framing, which all clients read.
 * `level` is as in Kafka's settings; 0: the default. */
void kafka_compress(enum kafka_compression format, int level, str input, struct buf *out);

/* Appends the batch in another format. The errors and `scratch` are those of kafka_records_open. */
MUST_USE err kafka_batch_recompress(const struct kafka_batch *batch, enum kafka_compression format,
                                    int level, struct buf *scratch, struct buf *out);

/* For batches that a node builds on its event loop, where one request may compress this much. */
#define KAFKA_SHRINK_BUDGET (256 * KIB)
/* Compresses a valid, uncompressed batch in place at the fastest level, if `budget` has room and the
 * batch gets smaller. `format` is an enum kafka_compression, or negative for none. */
void kafka_batch_shrink(struct buf *batch, int format, size_t *budget);
