/* The reserve: a file of the node's directory that only takes space. On a full disk it becomes shorter, so that what a node
 * must write to take part finds room. */
#include "runtime/env/env.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/mutant.h"

#define FILE_NAME   "reserve"
#define PIECE_BYTES ((size_t)MIB) /* written out at once, so that a file system that cannot free part of it frees all */

/* Bytes that no file system can store in less space. */
static void fill(u8 *piece, u64 at)
{
    for (size_t i = 0; i < PIECE_BYTES; i += 8) {
        u64 word = hash_mix(at, i);
        memcpy(piece + i, &word, 8);
    }
}

/* Piece by piece, as long as nobody makes it shorter meanwhile: a file with a hole would promise space that it does not have. */
static err grow(struct env *e, struct file *f, u64 to)
{
    u8 *piece = mem_alloc(PIECE_BYTES);
    u64 at, next = 0;

    err failed = e->ops->file_size(e, f, &at);
    while (!failed && at < to && at >= next) {
        next = u64_min((at / PIECE_BYTES + 1) * PIECE_BYTES, to);
        fill(piece, at);
        failed = e->ops->file_pwrite(e, f, at, piece, (size_t)(next - at));
        if (!failed) failed = e->ops->file_size(e, f, &at);
    }
    mem_free(piece);
    return failed;
}

u64 env_reserve(struct env *e, u64 bytes)
{
    struct file *f;
    u64 has = 0;

    if (e->ops->file_open(e, FILE_NAME, bytes ? FILE_CREATE : 0, &f)) return 0;
    if (bytes) (void)!grow(e, f, bytes); /* as far as there is room */
    if (e->ops->file_size(e, f, &has)) has = 0;
    e->ops->file_close(e, f);
    return has;
}

u64 env_reserve_give(struct env *e, u64 bytes)
{
    struct file *f;
    u64 has = 0;

    if (MUTANT(reserve_kept) || e->ops->file_open(e, FILE_NAME, 0, &f)) return 0;
    err failed = e->ops->file_size(e, f, &has);
    if (!failed) failed = e->ops->file_truncate(e, f, (has - u64_min(has, bytes)) / PIECE_BYTES * PIECE_BYTES);
    e->ops->file_close(e, f);
    return failed ? 0 : has;
}
