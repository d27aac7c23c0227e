/* A node's key-value engine in the simulator: the in-memory engine on an image that outlives crashes,
 * wrapped so that its durable steps can fail, run out of space, or be the moment of a crash. */
#pragma once

#include "storage/store/kvs.h"

struct disk;
struct engine;
struct store;

struct engine *engine_new(struct disk *d);
void engine_free(struct engine *e);
err engine_open(void *engine, const struct keys *keys, struct kvs **out, char *problem,
                size_t problem_size);
void engine_wipe(struct engine *e);

/* Keep the rows as they are now; and, while the host is down, be as they were then. */
enum engine_copy { COPY_OF_ROWS, COPY_OF_ALL, ENGINE_COPIES };
void engine_copy(struct engine *e, enum engine_copy which);
void engine_drop_copy(struct engine *e, enum engine_copy which);
bool engine_has_copy(const struct engine *e, enum engine_copy which);
void engine_go_back(struct engine *e, enum engine_copy which);
bool engine_damage(struct engine *e, u64 chance); /* kvs_image_damage */
bool engine_would_damage(const struct engine *e, u64 chance, const struct store *store);
