/* Entries of a newer program: named before they are in a log, and never half understood when they
 * are. */
#include "replica/part/testing/one_group.h"

#include "base/bytes.h"

static char said[300];

static void keep_log(void *context, enum log_level level, const char *line)
{
    (void)context;
    if (level == LOG_ERROR) snprintf(said, sizeof said, "%s", line);
}

/* Two words are known. */
static bool is_newer(const struct machine *m, const struct entry *e, struct buf *name)
{
    (void)m;
    if (e->op != ENTRY_COMMAND || get_u32(e->body.at + 1) <= 2) return false;
    buf_append_text(name, "a third word");
    return true;
}

static err apply_known(struct machine *m, const struct entry *e, u64 ver, struct buf *out)
{
    return is_newer(m, e, out) ? ERR_UNSUPPORTED : texts_apply(m, e, ver, out);
}

static struct machine *texts_of_two_words(struct store *store)
{
    static struct machine_ops ops;

    ops = texts_ops;
    ops.requests.newer = is_newer;
    ops.apply = apply_known;
    return texts_new(&ops, store, 1);
}

static struct rcbuf *entry_of(u8 op, u32 words)
{
    struct entry e = {.apply_ver = ENTRY_APPLY_VER, .op = op};
    const str args[] = {STR("name"), STR("text"), STR("more")};
    struct buf body = {0};

    entry_encode_command(0, args, words, &body);
    e.body = buf_str(&body);
    struct rcbuf *entry = entry_make(&e);
    buf_done(&body);
    return entry;
}

static bool names(struct one *o, struct rcbuf *entry, const char *wanted)
{
    char what[PART_NEWER_TEXT_MAX] = "";

    bool newer = part_is_newer(o->part, rcbuf_str(entry), what);
    rcbuf_unref(entry);
    return newer ? wanted && strcmp(what, wanted) == 0 : !wanted;
}

TEST(newer, what_is_not_known_is_named)
{
    struct one *o = one_with(texts_of_two_words);

    CHECK(names(o, entry_of(ENTRY_COMMAND, 2), NULL));
    CHECK(names(o, entry_of(ENTRY_COMMAND, 3), "a third word"));
    CHECK(names(o, entry_of(77, 2), "operation 77 of entries"));
    struct rcbuf *later = entry_of(ENTRY_COMMAND, 2);
    later->data[1] = ENTRY_APPLY_VER_MAX + 1;
    CHECK(names(o, later, "rules 4 of applying entries"));
    one_free(o);
}

TEST(newer, a_frame_of_no_known_type_is_passed_over)
{
    struct one *o = one_new();
    struct frame f = {.type = 999, .part = 2, .src_node = 2, .src_repl = 2, .dst_repl = 1};

    CHECK_OK(part_on_frame(o->part, 2, &f, STR("?")));
    one_free(o);
}

static bool has_stopped(struct fixture *f)
{
    struct one *o = one_of(f);
    bool more = false;

    err e = part_turn(o->part, &more);
    wal_flush(o->wal, env_mono(f->env));
    env_wake_at(f->env, env_mono(f->env) + NANOS_MS);
    return e == ERR_UNSUPPORTED || o->answered;
}

/* As if a newer leader had written it. */
TEST(newer, a_log_is_applied_up_to_what_is_not_known)
{
    struct one *o = one_with(texts_of_two_words);
    struct part_request r = {.kind = PART_WRITE,
                             .from = {.node = 1, .boot = 1, .number = 1},
                             .entry = entry_of(ENTRY_COMMAND, 3),
                             .deadline = env_mono(o->f.env) + 30 * NANOS_SEC};
    u64 applied = part_applied(o->part);

    o->part->host.log = keep_log;
    part_submit(o->part, &r);
    fixture_run(&o->f, has_stopped);
    CHECK_EQ(part_applied(o->part), applied);
    CHECK_EQ(o->answered, 0);
    CHECK(strstr(said, "needs a newer program, which knows a third word"));
    one_free(o);
}

TEST_MAIN(RUN(newer, what_is_not_known_is_named),
          RUN(newer, a_frame_of_no_known_type_is_passed_over),
          RUN(newer, a_log_is_applied_up_to_what_is_not_known))
