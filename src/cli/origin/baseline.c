/* See baseline.h. */
#include "cli/origin/baseline.h"

#include "base/hash.h"
#include "model/document/document.h"

enum { COLUMN_BYTES = 16, IS_NULL = 0 };
enum { EXISTENCE = 0 }; /* the name of a column that each row has */

/* ---- Digests ---- */

static u64 digest(str bytes) { return hash64(bytes.at, bytes.len) | 1; }

static void add(struct digests *d, u64 name, u64 value)
{
    if (value == IS_NULL) return;
    buf_append_u64(&d->columns, name);
    buf_append_u64(&d->columns, value);
}

static bool next_name(const struct digests *d, size_t *at, u64 *name)
{
    if (*at + COLUMN_BYTES > d->columns.len) return false;
    *name = get_u64(buf_bytes(&d->columns) + *at);
    *at += COLUMN_BYTES;
    return true;
}

static u64 value_in(const struct digests *d, u64 wanted)
{
    u64 name;

    for (size_t at = 0; next_name(d, &at, &name);)
        if (name == wanted) return get_u64(buf_bytes(&d->columns) + at - sizeof(u64));
    return IS_NULL;
}

static struct digests copy_of(str columns)
{
    struct digests d = {0};

    buf_append_str(&d.columns, columns);
    return d;
}

struct digests digests_of(str object)
{
    struct digests d = {0};
    struct buf name = {0};

    if (!object.len) return d;
    add(&d, EXISTENCE, 1);
    struct doc_items items = doc_items_of(object);
    for (struct doc_item item; doc_next_item(&items, &item);) {
        enum doc_type type = doc_type_of(item.value);
        if (type == DOC_NULL) continue;
        buf_clear(&name);
        doc_unescape(item.name, &name);
        add(&d, digest(buf_str(&name)),
            digest(type == DOC_STRING ? doc_inside(item.value) : item.value));
    }
    buf_done(&name);
    return d;
}

bool digests_differ(const struct digests *a, const struct digests *b, str column)
{
    return value_in(a, digest(column)) != value_in(b, digest(column));
}

void digests_done(struct digests *d) { buf_done(&d->columns); }

/* ---- Baselines ---- */

void baseline_done(struct baseline *b)
{
    digests_done(&b->seen);
    digests_done(&b->actual);
}

void baseline_encode(const struct baseline *b, struct buf *out)
{
    buf_append_u32(out, (u32)b->seen.columns.len);
    buf_append_str(out, buf_str(&b->seen.columns));
    buf_append_str(out, buf_str(&b->actual.columns));
}

struct baseline baseline_decode(str bytes)
{
    struct reader r = reader_of(bytes);
    str seen = reader_str(&r, reader_u32(&r)), actual = reader_str(&r, reader_left(&r));

    return r.bad ? (struct baseline){0} : (struct baseline){copy_of(seen), copy_of(actual)};
}

/* Takes a column from `accepted` if `seen` and `row` still agree with the baseline in it, and else
 * from `otherwise`. */
static struct digests choose(const struct baseline *b, const struct digests *seen,
                             const struct digests *row, const struct digests *accepted,
                             const struct digests *otherwise)
{
    const struct digests *const sources[] = {otherwise, accepted};
    struct digests chosen = {0};
    u64 name;

    for (size_t is_current = 0; is_current < ARRAY_LEN(sources); is_current++) {
        for (size_t at = 0; next_name(sources[is_current], &at, &name);)
            if (is_current == (value_in(seen, name) == value_in(&b->seen, name) &&
                               value_in(row, name) == value_in(&b->actual, name)))
                add(&chosen, name, value_in(sources[is_current], name));
    }
    return chosen;
}

static void replace(struct baseline *b, const struct digests *seen, struct digests actual)
{
    baseline_done(b);
    *b = (struct baseline){copy_of(buf_str(&seen->columns)), actual};
}

void baseline_begin(struct baseline *b, const struct digests *base, const struct digests *row)
{
    replace(b, base, choose(b, base, row, row, base));
}

void baseline_advance(struct baseline *b, const struct digests *write, const struct digests *before,
                      const struct digests *after)
{
    struct digests actual = choose(b, &b->seen, before, after, &b->actual);

    replace(b, write, actual);
}

bool baseline_has_row(const struct baseline *b)
{
    return value_in(&b->actual, EXISTENCE) != IS_NULL;
}

bool baseline_write_changes(const struct baseline *b, str column, const struct digests *write)
{
    return digests_differ(write, &b->seen, column);
}

bool baseline_row_has_changed(const struct baseline *b, str column, const struct digests *row)
{
    return digests_differ(row, &b->actual, column);
}
