/* SORT and SORT_RO, over whatever has elements: types.h. */
#include "model/kv/list.h"
#include "model/kv/number.h"
#include "model/kv/redis/sort_pattern.h"
#include "model/kv/redis/types.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>

struct options {
    bool falling, by_text, unsorted, has_by, stores;
    i64 skip, most; /* LIMIT; a negative `most`: all */
    struct sort_pattern by, *gets;
    u32 get_count, get_cap;
    str to;
};

struct item {
    str element;
    double weight;
    size_t text; /* in the job's texts: what BY found for it */
    u32 text_len;
    bool has_text;
};

struct job {
    struct kv_call *c;
    struct options o;
    struct value x;
    struct item *items;
    u32 count, cap;
    u64 enough; /* elements that are looked at */
    struct buf texts;
};

/* ---- options ---- */

static bool get_pattern(struct kv_call *c, const char *option, str text, struct sort_pattern *out)
{
    *out = sort_pattern_of(text);
    if (sort_pattern_is_ours(c->machine->kv, out)) return true;
    resp_errorf(&c->w,
                "ERR %s option of SORT denied: the pattern names keys of other partitions; begin "
                "it with the {tag} of the sorted key",
                option);
    return false;
}

/* One option from argv[at] on; *values stand behind it. */
static bool get_option(struct kv_call *c, u32 at, struct options *o, u32 *values)
{
    str word = c->argv[at];
    u32 left = c->argc - at - 1;
    bool may_store = c->command->flags & CMD_WRITE;

    *values = 0;
    if (str_is_word(word, "asc")) {
        o->falling = false;
    } else if (str_is_word(word, "desc")) {
        o->falling = true;
    } else if (str_is_word(word, "alpha")) {
        o->by_text = true;
    } else if (str_is_word(word, "limit") && left >= 2) {
        *values = 2;
        return kv_get_i64(c, c->argv[at + 1], &o->skip) && kv_get_i64(c, c->argv[at + 2], &o->most);
    } else if (str_is_word(word, "store") && left && may_store) {
        *values = 1;
        o->stores = true;
        o->to = c->argv[at + 1];
    } else if (str_is_word(word, "by") && left) {
        *values = 1;
        o->has_by = true;
        if (!get_pattern(c, "BY", c->argv[at + 1], &o->by)) return false;
        o->unsorted |= o->by.is_constant;
    } else if (str_is_word(word, "get") && left) {
        *values = 1;
        o->gets = mem_grow(o->gets, o->get_count, &o->get_cap, sizeof *o->gets);
        return get_pattern(c, "GET", c->argv[at + 1], &o->gets[o->get_count++]);
    } else {
        kv_reply_syntax_error(c);
        return false;
    }
    return true;
}

static bool get_options(struct kv_call *c, struct options *o)
{
    u32 values;

    o->most = -1;
    for (u32 at = 2; at < c->argc; at += 1 + values)
        if (!get_option(c, at, o, &values)) return false;
    return true;
}

/* ---- elements and their weights ---- */

/* Readers are not charged, but they are not to hold up the others for longer. */
static bool charge(struct job *j, u64 steps)
{
    struct kv_call *c = j->c;
    u64 budget = kv_options(c->machine->kv)->step_budget;

    if (!kv_charge(c, steps)) return false;
    if (!c->view->applying && budget && c->view->steps > budget) c->view->spent = true;
    return !c->view->spent;
}

static err take_element(void *context, const str *texts, u32 count)
{
    struct job *j = context;

    (void)count; /* behind a member of a sorted set stands its score */
    if (j->count == j->enough) return ERR_CANCELLED;
    if (!charge(j, 1)) return ERR_TOO_BIG;
    j->items = mem_grow(j->items, j->count, &j->cap, sizeof *j->items);
    j->items[j->count++] = (struct item){.element = texts[0]};
    return OK;
}

static bool load(struct job *j)
{
    err e = j->x.found ? type_of(j->x.head.type)->each(&j->x, 0, take_element, j) : OK;

    return (e == ERR_CANCELLED && !j->c->view->failed) || kv_ok(j->c, e);
}

/* As strtod, from a text that may have no end. Nothing at all is 0. */
static bool read_number_of(struct job *j, str text, double *out)
{
    i64 integer;
    char *end;

    if (str_to_i64(text, &integer)) {
        *out = (double)integer;
        return true;
    }
    size_t start = j->texts.len;
    buf_append_str(&j->texts, text);
    buf_append_u8(&j->texts, 0);
    errno = 0;
    *out = strtod((const char *)buf_bytes(&j->texts) + start, &end);
    bool good = !*end && errno != ERANGE && !isnan(*out);
    buf_truncate(&j->texts, start);
    return good;
}

/* What each is compared by. False: return at once. *bad: some are no numbers. */
static bool weigh(struct job *j, bool *bad)
{
    struct kv_call *c = j->c;

    for (u32 i = 0; i < j->count; i++) {
        struct item *item = &j->items[i];
        str text = item->element;
        if (j->o.has_by) {
            buf_reserve(&j->texts, 1); /* an empty text lies somewhere, too */
            item->text = j->texts.len;
            if (!sort_pattern_read(c, &j->o.by, item->element, &j->texts, &item->has_text))
                return false;
            if (!charge(j, 0)) return false;
            item->text_len = (u32)(j->texts.len - item->text);
            text = str_from(buf_bytes(&j->texts) + item->text, item->text_len);
            if (!item->has_text) continue; /* it weighs 0 */
        }
        if (j->o.by_text) continue;
        if (!read_number_of(j, text, &item->weight)) *bad = true;
        if (j->o.has_by) buf_truncate(&j->texts, item->text);
    }
    return true;
}

/* ---- order ---- */

static int compare_texts(const struct job *j, const struct item *a, const struct item *b)
{
    const u8 *texts = buf_bytes(&j->texts);

    if (!j->o.has_by) return str_compare(a->element, b->element);
    if (!a->has_text || !b->has_text) return a->has_text - b->has_text;
    return str_compare(str_from(texts + a->text, a->text_len),
                       str_from(texts + b->text, b->text_len));
}

static int compare(const struct job *j, const struct item *a, const struct item *b)
{
    int order = a->weight < b->weight ? -1 : a->weight > b->weight;

    if (j->o.by_text)
        order = compare_texts(j, a, b);
    else if (!order)
        order = str_compare(a->element, b->element);
    return j->o.falling ? -order : order;
}

/* Two sorted runs become one. Of equals the left one comes first, so every replica agrees. */
static void merge(const struct job *j, const struct item *from, u32 left, u32 right, u32 end,
                  struct item *to)
{
    u32 a = left, b = right;

    for (u32 i = left; i < end; i++) {
        bool take_left = b == end || (a < right && compare(j, &from[a], &from[b]) <= 0);
        to[i] = from[take_left ? a++ : b++];
        view_work(j->c->view, METER_STEP);
    }
}

static bool sort(struct job *j)
{
    u64 rounds = 0;

    while ((u64)1 << rounds < j->count) rounds++;
    if (!charge(j, j->count * rounds / 4)) return false;
    struct item *other = mem_zalloc_array(j->count, sizeof *other);
    for (u64 run = 1; run < j->count; run *= 2) {
        for (u64 at = 0; at < j->count; at += 2 * run)
            merge(j, j->items, (u32)at, (u32)u64_min(at + run, j->count),
                  (u32)u64_min(at + 2 * run, j->count), other);
        struct item *sorted = other;
        other = j->items;
        j->items = sorted;
        j->cap = j->count;
    }
    mem_free(other);
    return true;
}

static void turn_around(struct job *j)
{
    for (u32 a = 0, b = j->count; a + 1 < b; a++) {
        struct item first = j->items[a];
        j->items[a] = j->items[--b];
        j->items[b] = first;
    }
}

/* ---- the result ---- */

static bool reply(struct job *j, u32 from, u32 to)
{
    struct kv_call *c = j->c;
    size_t start = c->w.out->len;
    u32 gets = j->o.get_count;
    bool found;

    resp_array(&c->w, (size_t)(to - from) * (gets ? gets : 1));
    for (u32 i = from; i < to; i++) {
        if (!gets) resp_bulk(&c->w, j->items[i].element);
        for (u32 g = 0; g < gets; g++) {
            buf_clear(&j->texts);
            if (!sort_pattern_read(c, &j->o.gets[g], j->items[i].element, &j->texts, &found))
                return false;
            if (found)
                resp_bulk(&c->w, buf_str(&j->texts));
            else
                resp_null(&c->w);
        }
        if (!charge(j, 0) || !kv_reply_fits(c, start)) return false;
    }
    return true;
}

/* All texts are copied before the key is written: it may be the sorted one. */
static bool collect(struct job *j, u32 from, u32 to, struct buf *texts)
{
    u32 gets = j->o.get_count;
    bool found;

    for (u32 i = from; i < to; i++) {
        for (u32 g = 0; g < gets || g == 0; g++) {
            str text = j->items[i].element;
            if (gets) {
                buf_clear(&j->texts);
                if (!sort_pattern_read(j->c, &j->o.gets[g], text, &j->texts, &found)) return false;
                text = buf_str(&j->texts); /* empty if there is none */
            }
            put_number(texts, text.len);
            buf_append_str(texts, text);
            if (!charge(j, 1 + text.len / KIB)) return false;
        }
    }
    return true;
}

static bool store(struct job *j, str texts, u32 *count)
{
    struct kv_call *c = j->c;
    struct reader r = reader_of(texts);
    struct value x;
    str element;
    err e = OK;

    *count = 0;
    if (!kv_clear_key(c, j->o.to)) return false;
    if (!texts.len) return true;
    if (!kv_ok(c, value_open(&x, c->view, c->db, j->o.to, NULL, HEAD_TYPE_LIST))) return false;
    while (!e && value_next_text(&r, &element)) e = kv_list_push(&x, LIST_TAIL, &element, 1);
    *count = kv_list_count(&x);
    if (!e) e = value_save(&x);
    value_close(&x);
    if (!e) view_event(c->view, c->db, j->o.to, *count);
    return kv_ok(c, e);
}

static void end(struct job *j, u32 from, u32 to)
{
    struct buf texts = {0};
    u32 count;

    if (!j->o.stores) {
        (void)reply(j, from, to);
        return;
    }
    if (collect(j, from, to, &texts) && store(j, buf_str(&texts), &count))
        resp_integer(&j->c->w, count);
    buf_done(&texts);
}

/* ---- the commands ---- */

static void run(struct job *j)
{
    struct options *o = &j->o;
    u64 all = j->x.head.count, from = u64_min(o->skip < 0 ? 0 : (u64)o->skip, all);
    u64 to = o->most < 0 ? all : u64_min(all, from + u64_min((u64)o->most, all));
    bool is_set = j->x.head.type == HEAD_TYPE_SET, bad = false;

    /* Its order means nothing, and would now be kept. */
    if (o->unsorted && is_set && (o->stores || j->c->by_script)) {
        o->unsorted = o->has_by = false;
        o->by_text = true;
    }
    bool turns = o->unsorted && o->falling && !is_set;
    j->enough = o->unsorted && !turns ? to : all;
    if (!load(j)) return;
    if (turns) turn_around(j);
    if (!o->unsorted && (!weigh(j, &bad) || (!bad && !sort(j)))) return;
    if (bad)
        resp_error(&j->c->w, "ERR One or more scores can't be converted into double");
    else
        end(j, (u32)from, (u32)to);
}

void cmd_sort(struct kv_call *c)
{
    struct job j = {.c = c};
    struct kv_row row;

    if (get_options(c, &j.o)) {
        bool found = view_find(c->view, c->db, c->argv[1], &row);
        u8 type = found ? row.head.type : HEAD_TYPE_LIST;
        if (type != HEAD_TYPE_LIST && type != HEAD_TYPE_SET && type != HEAD_TYPE_ZSET) {
            kv_reply_wrong_type(c);
        } else if (kv_open(c, c->argv[1], type, &j.x)) {
            run(&j);
            value_close(&j.x);
        }
    }
    mem_free(j.items);
    mem_free(j.o.gets);
    buf_done(&j.texts);
}
