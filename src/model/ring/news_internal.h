/* Between news.c and index.c. */
#pragma once

#include "model/ring/ring_internal.h"

enum { ITEM_ELEMENT, ITEM_REMOVAL, ITEM_KINDS };

struct ring_item {
    u8 kind;
    bool is_plain; /* of the index: index.c */
    str row, value;
    struct dots own;
};

static inline void ring_put_str(struct buf *out, str s)
{
    buf_append_u32(out, (u32)s.len);
    buf_append_str(out, s);
}

static inline str ring_next_str(struct reader *r) { return reader_str(r, reader_u32(r)); }

/* The first failure is the call's. */
static inline void ring_note(struct ring_call *c, err e)
{
    if (e && !c->failed) c->failed = e;
}

/* ---- news.c ---- */

void ring_put_item(struct buf *out, const struct ring_item *i);
MUST_USE err ring_next_item(struct reader *r, struct ring_item *out);
void ring_join_item(struct ring_call *c, const struct ring_item *i);

struct ring_range { /* news of rows */
    str from, to;
    u32 count;
    struct reader items;
};
MUST_USE err ring_range_decode(str news, struct ring_range *out); /* borrowed */

struct ring_names { /* of rows, for who writes them behind a scan */
    struct buf bytes;
    u32 count;
    u32 count_max; /* 0: no limit */
};
void ring_names_of(struct ring_call *c, str from, str to, struct ring_names *out);

/* It is stored, and others have to know: under this dot, by which it is found. */
void ring_tell_change(struct ring_call *c, u8 kind, str row, str value, struct dot dot);

/* ---- siblings.c ---- */

struct sibling_choice {
    const struct dots *wanted; /* by the receiver; NULL: see `has` */
    const struct dots *has;    /* its clock; NULL: not known */
    u32 round;
    struct dots omitted; /* so far; the caller frees them */
};
/* Leaves values out of a leaf that is to be sent, until it is about as large as one value may be. */
void siblings_fit(const struct ring *r, struct leaf *l, struct sibling_choice *choice);

/* ---- sound.c ---- */

bool ring_are_dots(const struct ring *r, const struct dots *dots);
bool ring_is_of_shape(str row,
                      const struct leaf *l); /* as those who read it expect without looking */
bool ring_is_element(const struct ring *r, const struct ring_item *i, const struct leaf *l);

/* ---- removals.c ---- */

/* Those that went with the key of this row, though they have yet to come. */
void removals_of(struct ring_call *c, str row, struct dots *out);
void removals_expect(struct ring_call *c, str prefix, const struct dots *seen);
void removals_join(struct ring_call *c, const struct ring_item *i);

/* ---- compare.c ---- */

struct ring_portion { /* what `ring.rows` answers */
    str news;
    u64 sum; /* of all rows of the sender; 0: something was under way */
    str doubts;
    struct dots clock;
    str from;
    u32 count;
    struct reader ranges;
};
MUST_USE err ring_portion_decode(str bytes,
                                 struct ring_portion *out); /* borrowed, but for `clock` */
bool ring_portion_doubts(const struct ring_portion *p, u32 leaf);
/* Are the same rows here, in all its ranges and to the end? `to`: so far they are. */
bool ring_has_ranges(struct ring_call *c, const struct ring_portion *p, str *to);

/* ---- index.c ---- */

void ring_index_put(struct ring *r, struct dot dot, const struct ring_item *i);
void ring_index_own(struct ring *r, const struct ring_item *i); /* its dots that are new here */

struct ring_entries { /* of the index */
    struct buf bytes;
    u32 count;
};

void ring_entries_of(struct ring_call *c, const struct dots *dots, struct ring_entries *out);
struct ring_item ring_entry_item(str key, str value); /* borrowed, but for `own` */
