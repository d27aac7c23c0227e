/* Q.FEED: how much is kept of what changes, and what it was behind a place. */
#include "model/kv/redis/changes_rows.h"
#include "model/kv/redis/mirror.h"

#include "security/auth/auth.h"
#include "base/mutant.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/rights_question.h"
#include "model/kv/state.h"

#define BYTES_LEAST MIB
#define BYTES_MOST  (1024 * MIB)
#define READ_BYTES  (256 * KIB) /* of a reply, about; many partitions may be asked at once */
#define READ_MOST   10000

void cmd_q_feed_begin(struct kv_call *c)
{
    i64 bytes = 16 * (i64)MIB;

    if (c->argc > 3) {
        kv_reply_syntax_error(c);
        return;
    }
    if (c->argc == 3 && (!str_to_bytes(c->argv[2], &bytes) || bytes < (i64)BYTES_LEAST ||
                         bytes > (i64)BYTES_MOST)) {
        resp_error(&c->w, "ERR a partition keeps from 1mb to 1gb of changes");
        return;
    }
    changes_begin(c->machine, (u64)bytes, c->view->old_rules);
    kv_reply_ok(c);
}

void cmd_q_feed_end(struct kv_call *c)
{
    if (c->machine->kv->records) changes_end(c->machine);
    kv_reply_ok(c);
}

/* place, database, event, key, and what there is: value V, command W ..., bytes N. */
static void reply_change(struct resp_writer *w, const struct change_place *p,
                         const struct change *x)
{
    struct reader r = reader_of(x->rest);
    char place[CHANGE_PLACE_TEXT];
    u32 words = x->holds == HOLDS_WORDS ? reader_u32(&r) : 1;

    resp_array(w, x->holds == HOLDS_NOTHING ? 4 : 5 + words);
    resp_bulk(w, change_place_print(p, place));
    resp_integer(w, x->db);
    resp_bulk(w, x->event);
    resp_bulk(w, x->key);
    if (x->holds == HOLDS_VALUE) {
        resp_bulk_text(w, "value");
        resp_bulk(w, x->rest);
    } else if (x->holds == HOLDS_LENGTH) {
        resp_bulk_text(w, "bytes");
        resp_integer(w, (i64)reader_u64(&r));
    } else if (x->holds == HOLDS_WORDS) {
        resp_bulk_text(w, "command");
        for (; words; words--) resp_bulk(w, reader_str(&r, reader_u32(&r)));
    }
}

struct reading {
    struct kv_call *call;
    struct resp_writer w;
    struct change_place after, upto;
    u64 left, count;
};

static bool is_ours(const struct kv_call *c, const struct change *x)
{
    if (!x->key.len) return true; /* of a whole database */
    return kv_has_key(c->machine->kv, x->key) && kv_may_see(c, x->key, AUTH_READ);
}

static bool may_see_keys(const struct kv_call *c, const str *argv, u32 argc)
{
    const struct redis_command *cmd = argc ? command_of(&kv_commands, argv, argc) : NULL;
    struct rights_question q;
    bool may = true;

    if (!cmd || !command_takes(cmd, argc)) return false;
    rights_question_init(&q, cmd, argv, argc, true);
    for (u32 i = 0; i < q.request.key_count && may; i++)
        may = kv_may_see(c, q.keys[i].name, q.keys[i].access & AUTH_ANY_KEY);
    rights_question_done(&q);
    return may;
}

/* A command such as RENAME names other keys than the one that it changed. A reader who has no rule
 * for one of them gets the command's length, as for a command that was too long to keep. */
static void hide_foreign_command(const struct kv_call *c, struct change *x, u8 length[8])
{
    struct reader r = reader_of(x->rest);
    u64 bytes = 0;

    if (!c->asker || x->holds != HOLDS_WORDS || MUTANT(access_feed_names_other_keys)) return;
    u32 argc = reader_u32(&r);
    str *argv = mem_zalloc_array(argc + 1, sizeof *argv);
    for (u32 i = 0; i < argc; i++) {
        argv[i] = reader_str(&r, reader_u32(&r));
        bytes += argv[i].len;
    }
    if (!may_see_keys(c, argv, argc)) {
        put_u64(length, bytes);
        x->holds = HOLDS_LENGTH;
        x->rest = str_from(length, 8);
    }
    mem_free(argv);
}

/* Of very many changes none may be for who asks: then it takes long, and rests between two turns. What comes from rows of the machine's
 * own must not change meanwhile. */
static bool may_go_on(struct view *v, u64 turn_steps)
{
    v->steps++;
    v->is_long |= v->is_short && v->steps > turn_steps; /* it begins anew */
    view_rest(v);
    return !v->is_long && !v->failed;
}

/* False: that is enough. */
static bool read_entry(void *context, const struct changes_entry *e)
{
    struct reading *f = context;
    struct reader r = reader_of(e->changes);
    struct change_place at = e->first;
    struct change x;
    u8 length[8];
    u64 turn_steps = kv_options(f->call->machine->kv)->turn_steps;

    for (; changes_next(&r, &x); at.nth++) {
        if (!may_go_on(f->call->view, turn_steps)) return false;
        if (change_place_compare(&at, &f->after) <= 0) continue;
        if (!f->left || f->w.out->len > READ_BYTES) return false;
        f->upto = at;
        if (!is_ours(f->call, &x)) continue; /* the other half of a split has it, too */
        if (!mirror_translate_change(f->call->machine->kv, &x)) continue;
        hide_foreign_command(f->call, &x, length);
        reply_change(&f->w, &at, &x);
        f->count++;
        f->left--;
    }
    return true;
}

static bool get_reading(struct kv_call *c, struct reading *f)
{
    str from = c->argv[2];
    i64 count = 1000;

    if (c->argc != 3 && (c->argc != 5 || !str_is_word(c->argv[3], "count"))) {
        kv_reply_syntax_error(c);
        return false;
    }
    if (c->argc == 5 && !kv_get_i64(c, c->argv[4], &count)) return false;
    f->left = count < 1 ? 1 : u64_min((u64)count, READ_MOST);
    if (str_equal(from, STR("$")))
        f->after = changes_end_place(&c->machine->changes, c->machine->kv);
    if (str_equal(from, STR("$")) || str_equal(from, STR("0")) ||
        change_place_parse(from, &f->after))
        return true;
    resp_error(&c->w, "ERR a place in a feed is one that it told, 0 for the oldest change that is "
                      "kept, or $ for now");
    return false;
}

/* Who asks several partitions merges what they say up to the least of their clocks, so those at rest have to move theirs. */
static bool is_behind(const struct kv_call *c)
{
    const struct kv *kv = c->machine->kv;
    return !kv_has_all_keys(kv) && kv_time_us(kv) + 20000 < c->view->now_us;
}

void cmd_q_feed_read(struct kv_call *c)
{
    struct changes *l = &c->machine->changes;
    struct buf found = {0};
    struct reading f = {.call = c, .w = {&found, c->w.proto}};
    char place[CHANGE_PLACE_TEXT];

    changes_open(l);
    if (!get_reading(c, &f)) return;
    if (!c->machine->kv->records) {
        resp_error(&c->w, "NOFEED no changes are kept here: Q.FEED BEGIN, or `quorate feed "
                          "KEYSPACE`, begins with that");
        return;
    }
    if (is_behind(c) && !c->view->applying) {
        c->view->need_tick = true;
        return;
    }
    if (changes_are_gone_after(l, &f.after)) {
        resp_errorf(&c->w,
                    "TOOLATE changes after this place are gone, as %llu bytes of them are kept: "
                    "read the keys anew, and go on "
                    "from $ as it was before that",
                    (unsigned long long)l->bytes_max);
        return;
    }
    c->view->scans = true;
    if (changes_visit(l, c->machine->kv, &f.after, read_entry, &f))
        f.upto = changes_end_place(l, c->machine->kv);
    if (change_place_compare(&f.upto, &f.after) < 0) f.upto = f.after;
    resp_array(&c->w, 2);
    resp_bulk(&c->w, change_place_print(&f.upto, place));
    resp_array(&c->w, f.count);
    buf_append_str(c->w.out, buf_str(&found));
    buf_done(&found);
}
