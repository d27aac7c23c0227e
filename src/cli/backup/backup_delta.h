/* Delta encoding of a row file against its base, a full file of an earlier backup.
 *
 *     delta := crc:u32 of the decoded payload | ( len:u32 | literal | offset:u64 | len:u32 )*
 *
 * An offset counts the bytes of the base's rows. Offsets ascend through the whole file, so both
 * directions stream the base, in bounded memory. */
#pragma once

#include "cli/backup/backup_file.h"

struct delta_encoder;

/* Verifies and indexes the base. NULL: the base is damaged, or `keys` cannot open it. */
struct delta_encoder *delta_encoder_new(const char *dir, str file, const struct backup_keys *keys);
void delta_encode(struct delta_encoder *e, str rows, struct buf *out);
void delta_encoder_free(struct delta_encoder *e); /* accepts NULL */

struct delta_decoder {
    struct backup_reader base;
    str block; /* the base's latest */
    struct buf rows;
};

/* Sets d->rows. False: the delta does not fit the base, or d->base.problem. */
bool delta_decode(struct delta_decoder *d, str delta, size_t bytes_max);
void delta_decoder_done(struct delta_decoder *d);
