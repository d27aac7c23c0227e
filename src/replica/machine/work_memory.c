/* See work_memory.h. */
#include "replica/machine/work_memory.h"

#include "base/mutant.h"
#include "replica/machine/outcome.h"

/* A smaller request never waits, and is never refused. */
static bool is_large(u64 bytes) { return bytes > MIB; }

void work_memory_count(struct work_budget *b, struct work_memory *w, u64 bytes)
{
    if (!b || bytes == w->bytes) return;
    atomic_fetch_add(&b->bytes, bytes - w->bytes); /* modulo 2^64, as the next one */
    atomic_fetch_add(&b->large_requests, (u64)is_large(bytes) - is_large(w->bytes));
    w->bytes = bytes;
    if (!is_large(bytes)) work_memory_let_others_grow(b, w);
}

void machine_count_work(struct machine *m, struct work_memory *w, u64 bytes)
{
    m->work_bytes -= w->bytes;
    work_memory_count(m->work_budget, w, bytes);
    m->work_bytes += w->bytes;
}

bool work_memory_refuses(struct work_budget *b, const struct work_memory *w)
{
    if (!b || !is_large(w->bytes) || MUTANT(long_requests_ignore_the_budget)) return false;
    if (b->bytes <= b->bytes_max || w->bytes * b->large_requests < b->bytes_max) return false;
    atomic_fetch_add(&b->refusals, 1);
    return true;
}

void work_memory_reply_refusal(struct buf *out)
{
    buf_append_u8(out, '-');
    outcome_say(&(struct outcome){.kind = OUTCOME_OVERLOADED, .name = STR("memory.node")}, out);
    buf_append_text(out, "\r\n");
}

bool work_memory_may_grow(struct work_budget *b, const struct work_memory *w)
{
    const struct work_memory *holder = NULL;

    if (!b || !is_large(w->bytes) || b->bytes <= b->bytes_max / 2) return true;
    return atomic_compare_exchange_strong(&b->overdrawer, &holder, w) || holder == w;
}

void work_memory_let_others_grow(struct work_budget *b, const struct work_memory *w)
{
    if (b) (void)atomic_compare_exchange_strong(&b->overdrawer, &w, NULL);
}
