/* The memory of one interpreter: one run of addresses, given out from the bottom, whose contents can
 * be saved and brought back. After that everything is as it was, pointers too, and what ran before
 * leaves no trace.
 *
 * It begins at a multiple of 4 GiB. Lua orders tables that have objects as keys by the low 32 bits
 * of their addresses, so that order is the same in every process. */
#pragma once

#include "base/types.h"

enum { ARENA_CLASSES = 160 };

struct arena {
    u8 *base;       /* the state below, then blocks */
    size_t touched; /* the most that was ever used since the system had it back */
};

struct arena_state { /* lies in the arena, so it is saved with it */
    void *owner;
    size_t top;              /* blocks lie below it */
    size_t used;             /* bytes of blocks, since the last arena_count_from_here */
    u32 free[ARENA_CLASSES]; /* the first free block of a size, by its place; 0: none */
};

void arena_init(struct arena *a, void *owner);
void *arena_owner(const void *within); /* of an address in an arena */
void arena_done(struct arena *a);

/* The three ways of lua_Alloc. NULL: there is no room, or more than `used_max` would be in use. */
void *arena_alloc(struct arena *a, size_t bytes, size_t used_max);
void arena_free(struct arena *a, void *at, size_t bytes);
/* A block that shrinks always finds a place. */
void *arena_resize(struct arena *a, void *at, size_t old, size_t bytes, size_t used_max);

void arena_count_from_here(struct arena *a);

/* All of it: a copy for arena_load, of arena_size bytes. */
size_t arena_size(const struct arena *a);
void arena_save(const struct arena *a, u8 *out);
void arena_load(struct arena *a, const u8 *image, size_t bytes);
/* Gives the memory of a large script back. Only arena_load may follow. */
void arena_discard(struct arena *a, size_t next_bytes);
