/* The leader of a busy range samples the keys of its requests, to find the key that halves the load. */
#include "algorithms/balance/load_split.h"
#include "replica/part/part_internal.h"
#include "replica/part/reshape.h"

#define SAMPLE_SECONDS 2

struct load_sample {
    struct load_split split;
    u64 reshaped_at; /* merge.at when the sample began: a later split or merge voids the sample */
};

static void add_first_key(void *context, str key)
{
    struct load_split **split = context;

    if (*split) load_split_add(*split, key);
    *split = NULL;
}

void load_sample_note(struct part *p, const struct entry *e)
{
    struct load_split *split = &p->load_sample->split;

    if (load_split_is_due(split))
        p->machine->ops->requests.keys(p->machine, e, false, add_first_key, &split);
}

void load_sample_note_encoded(struct part *p, const struct rcbuf *entry)
{
    struct entry e;

    if (!entry_decode(rcbuf_str(entry), &e)) load_sample_note(p, &e);
}

void part_load_middle(struct part *p, u64 per_second, struct buf *key)
{
    struct load_sample *s = p->load_sample;

    part_finish_turn(p);
    if (!s) {
        s = p->load_sample = mem_zalloc(sizeof *s);
    } else if (s->reshaped_at == p->merge.at) {
        if (!load_split_is_full(&s->split)) return;
        str middle = load_split_key(&s->split);
        if (p->machine->ops->sharding->can_split(p->machine, 0, middle))
            buf_append_str(key, middle);
    }
    s->reshaped_at = p->merge.at;
    load_split_restart(&s->split, per_second * SAMPLE_SECONDS);
}

void part_end_load_sample(struct part *p)
{
    if (!p->load_sample) return;
    load_split_done(&p->load_sample->split);
    mem_free(p->load_sample);
    p->load_sample = NULL;
}
