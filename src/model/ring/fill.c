/* A replica that lacks what nobody remembers as a change gets all rows, a range at a time. A row that does not come is one that went, or
 * one that never was. So until all are there, it is remembered how far they have come and what their senders had by then: a write that was
 * long on its way, or the rows of another sender who has not heard of a DEL, would else bring back what went. */
#include "model/ring/ring_internal.h"

#include "base/mutant.h"
#include "replica/machine/salvage.h"

void fill_done(struct fill *f)
{
    buf_done(&f->to);
    dots_done(&f->clock);
    f->is_open = false;
}

void fill_begin(struct ring *r, const struct dots *clock)
{
    if (r->fill.is_open) return;
    r->fill.is_open = true;
    dots_copy(&r->fill.clock, clock);
}

void fill_take(struct ring *r, str from, str to, const struct dots *clock)
{
    struct fill *f = &r->fill;

    if (from.len && (!f->is_open || str_compare(from, buf_str(&f->to)) > 0))
        return; /* rows between are missing */
    if (to.len && f->is_open && str_compare(to, buf_str(&f->to)) <= 0)
        return; /* another one brought them */
    if (f->is_open)
        dots_meet(&f->clock, clock);
    else
        dots_copy(&f->clock, clock);
    f->is_open = true;
    buf_clear(&f->to);
    buf_append_str(&f->to, to);
    if (to.len) return;
    dots_join(&r->clock, &f->clock);
    fill_done(f);
}

bool fill_knows(const struct ring *r, str row, struct dots *out)
{
    const struct fill *f = &r->fill;
    bool is_filled = f->is_open && str_compare(row, buf_str(&f->to)) < 0 &&
                     !MUTANT(ring_late_write_after_fill);
    bool is_salvaged = salvage_awaits_resync(r->lacks) && !salvage_may_lack(r->lacks, row);
    bool is_lost = salvage_awaits_replay(r->lacks) && salvage_may_lack(r->lacks, row);

    if (!is_filled && !is_salvaged && !is_lost) return false;
    dots_copy(out, &r->clock);
    if (is_filled) dots_join(out, &f->clock);
    if (is_lost) dots_remove(out, &r->stable); /* a logged change restores the whole row */
    if (is_salvaged) dots_join(out, &r->stable);
    return true;
}

void fill_encode(const struct fill *f, struct buf *out)
{
    buf_append_u8(out, f->is_open);
    buf_append_u32(out, (u32)f->to.len);
    buf_append_str(out, buf_str(&f->to));
    dots_encode(&f->clock, out);
}

err fill_decode(struct reader *r, struct fill *out)
{
    out->is_open = reader_u8(r) == 1;
    buf_append_str(&out->to, reader_str(r, reader_u32(r)));
    return dots_decode(r, &out->clock);
}
