/* Changes that are kept for who follows them. */
#include "model/kv/redis/testing/prepare_fixture.h"

static bool has(str all, const char *text)
{
    return memmem(all.at, all.len, text, strlen(text)) != NULL;
}

static void begin(struct kv_fixture *f)
{
    fixture_init(f);
    CHECK_STR(apply(f, "Q.FEED BEGIN 1mb"), "+OK\r\n");
}

/* Events and keys behind a place, "set:a lpush:l"; the place to go on from takes its place. */
static void read_behind(struct kv_fixture *f, char place[64], struct buf *out)
{
    char line[100];
    str whole, text, rest;
    i64 parts, count;

    snprintf(line, sizeof line, "Q.FEED READ %s COUNT 7", place);
    rest = read_now(f, line);
    CHECK(resp_take_number(rest, '*', &parts, &rest) && parts == 2);
    CHECK(resp_take_bulk(&rest, &whole, &text));
    snprintf(place, 64, "%.*s", STR_ARG(text));
    CHECK(resp_take_number(rest, '*', &count, &rest));
    for (; count; count--) {
        size_t len = resp_value_length(rest);
        str change = str_from(rest.at, len), event, key;
        i64 db;
        CHECK(resp_take_number(change, '*', &parts, &change) &&
              resp_take_bulk(&change, &whole, &text));
        CHECK(resp_take_number(change, ':', &db, &change));
        CHECK(resp_take_bulk(&change, &whole, &event) && resp_take_bulk(&change, &whole, &key));
        buf_printf(out, "%s%.*s:%.*s", out->len ? " " : "", STR_ARG(event), STR_ARG(key));
        rest = str_from(rest.at + len, rest.len - len);
    }
}

static void check_told(struct kv_fixture *f, const char *from, const char *wanted)
{
    char place[64], before[64] = "";
    struct buf told = {0};

    snprintf(place, sizeof place, "%s", from);
    while (strcmp(place, before)) {
        memcpy(before, place, sizeof before);
        read_behind(f, place, &told);
    }
    CHECK(str_equal(buf_str(&told), str_of(wanted)));
    buf_done(&told);
}

TEST(changes, are_told_in_order_with_what_they_made)
{
    struct kv_fixture f;

    begin(&f);
    apply(&f, "SET a 1 PX 1000");
    apply(&f, "INCR a");
    apply(&f, "GET a");
    apply(&f, "SET a 1 NX"); /* nothing */
    apply(&f, "RPUSH l x y");
    apply(&f, "LPOP l 2");
    apply(&f, "XADD s 1-1 k v");
    apply(&f, "XGROUP CREATE s g 0");
    apply(&f, "XREADGROUP GROUP g c STREAMS s >");
    apply(&f, "XACK s g 1-1"); /* of which Redis tells nobody */
    f.now_us += 1000 * 1000;
    apply(&f, "GETDEL a");
    apply(&f, "FLUSHDB");
    check_told(&f, "0",
               "set:a expire:a incrby:a rpush:l lpop:l del:l xadd:s xgroup-create:s "
               "xgroup-createconsumer:s xreadgroup:s xack:s expired:a flushdb:");
    fixture_done(&f);
}

TEST(changes, say_the_value_or_the_command)
{
    struct kv_fixture f;

    begin(&f);
    apply(&f, "SET a 41");
    apply(&f, "INCR a");
    apply(&f, "HSET h f v");
    str all = read_now(&f, "Q.FEED READ 0");
    CHECK(has(all, "$6\r\nincrby\r\n$1\r\na\r\n$5\r\nvalue\r\n$2\r\n42\r\n"));
    CHECK(has(all, "$7\r\ncommand\r\n$4\r\nHSET\r\n$1\r\nh\r\n$1\r\nf\r\n$1\r\nv\r\n"));
    fixture_done(&f);
}

TEST(changes, of_a_transaction_come_together_or_not_at_all)
{
    static const char *const lines[] = {"SET a 1", "XADD events 1-1 a 1"};
    struct kv_fixture f;

    begin(&f);
    struct watch w = watch_key(&f, "a");
    exec(&f, &w, 1, lines, 2);
    exec(&f, &w, 1, lines, 2); /* a has changed */
    check_told(&f, "0", "set:a xadd:events");
    fixture_done(&f);
}

static u64 hlc_of(const char *place)
{
    struct change_place p;

    CHECK(change_place_parse(str_of(place), &p));
    return p.hlc;
}

static void put_ahead(struct kv_fixture *f, u64 us)
{
    buf_clear(&f->body);
    entry_put_ahead(us, &f->body);
    fixture_apply(f, ENTRY_TICK);
}

/* Partitions whose stamps are ahead by different times are told in one order, by the time that these tell. */
TEST(changes, are_told_by_the_time_also_where_stamps_are_ahead_of_it)
{
    const u64 hour_us = 3600 * (u64)1000000;
    char place[64] = "0", ahead[64];
    struct buf told = {0};
    struct kv_fixture f;

    begin(&f);
    f.now_us += hour_us;
    apply(&f, "SET a 1");
    read_behind(&f, place, &told);
    memcpy(ahead, place, sizeof ahead);
    put_ahead(&f, hour_us);
    read_behind(&f, place, &told);
    CHECK(hlc_of(place) == hlc_of(ahead));
    apply(&f, "SET b 1");
    apply(&f, "MSET c 1 d 1");
    read_behind(&f, place, &told);
    CHECK(str_equal(buf_str(&told), STR("set:a set:b set:c set:d")));
    CHECK(hlc_of(place) < hlc_of(ahead) + hlc_from_us(1000));
    f.now_us += 2 * hour_us;
    apply(&f, "SET e 1");
    read_behind(&f, place, &told);
    CHECK(str_equal(buf_str(&told), STR("set:a set:b set:c set:d set:e")));
    CHECK_EQ(hlc_us(hlc_of(place)), f.now_us - hour_us);
    buf_done(&told);
    fixture_done(&f);
}

/* Others would tell nothing behind this place before their time has come there. */
TEST(changes, go_on_at_the_time_behind_a_merge_with_stamps_ahead_of_it)
{
    const u64 hour_us = 3600 * (u64)1000000;
    char place[64] = "0";
    struct buf told = {0};
    struct kv_fixture f, g;

    begin(&f);
    fixture_init(&g);
    kv_set_slots(f.kv, 0, 8191);
    kv_set_slots(g.kv, 8192, 16383);
    apply(&f, "SET b 1");
    g.now_us += hour_us;
    put_ahead(&g, hour_us);
    CHECK_STR(apply(&g, "Q.FEED BEGIN 1mb"), "+OK\r\n");
    apply(&g, "SET a 1");
    f.machine->ops->sharding->merge(f.machine, g.machine, ++f.ver, ENTRY_APPLY_VER_MAX);
    f.now_us = g.now_us + 10;
    apply(&f, "SET b 2");
    read_behind(&f, place, &told);
    CHECK(str_equal(buf_str(&told), STR("set:b set:a set:b")));
    CHECK_EQ(hlc_us(hlc_of(place)), f.now_us - hour_us);
    buf_done(&told);
    fixture_done(&f);
    fixture_done(&g);
}

/* Rows as a checkpoint or a split has them, into a machine that begins with them. */
static void copy_row(void *context, str key, str value)
{
    struct machine *to = context;

    if (value.at) CHECK_OK(to->ops->local_rows->restore(to, key, value));
}

static void copy_rows(struct kv_fixture *from, struct kv_fixture *to)
{
    CHECK_OK(to->machine->ops->state_decode(to->machine, STR("")));
    from->machine->ops->local_rows->each(from->machine, MACHINE_ROWS_ALL, copy_row, to->machine);
    to->ver = from->ver;
    to->now_us = from->now_us;
}

TEST(changes, are_there_after_a_start_and_go_on)
{
    struct kv_fixture f, g;

    begin(&f);
    fixture_init(&g);
    apply(&f, "SET a 1");
    copy_rows(&f, &g);
    apply(&f, "SET b 1");
    apply(&g, "SET b 1");
    CHECK_EQ(changes_digest(&kv_machine_of(f.machine)->changes),
             changes_digest(&kv_machine_of(g.machine)->changes));
    check_told(&g, "0", "set:a set:b");
    fixture_done(&f);
    fixture_done(&g);
}

TEST(changes, that_are_gone_are_missed_by_name)
{
    struct kv_fixture f;
    struct buf line = {0};
    char place[64] = "$", ask[100];
    struct buf told = {0};

    begin(&f);
    read_behind(&f, place, &told);
    buf_append_text(&line, "SET k ");
    for (u32 i = 0; i < 60000; i++) buf_append_u8(&line, 'x');
    for (u32 i = 0; i < 40; i++) apply_str(&f, buf_str(&line));
    snprintf(ask, sizeof ask, "Q.FEED READ %s", place);
    CHECK(has(read_now(&f, ask), "-TOOLATE changes after this place are gone"));
    CHECK(has(read_now(&f, "Q.FEED READ 0 COUNT 1"), "set"));
    CHECK(kv_machine_of(f.machine)->changes.rows.bytes < 2 * MIB);
    CHECK_STR(apply(&f, "Q.FEED END"), "+OK\r\n");
    CHECK(has(read_now(&f, "Q.FEED READ 0"), "-NOFEED "));
    CHECK(kv_machine_of(f.machine)->changes.rows.bytes < 100);
    apply(&f, "Q.FEED BEGIN 1mb");
    snprintf(ask, sizeof ask, "Q.FEED READ %s", place);
    CHECK(has(read_now(&f, ask), "-TOOLATE "));
    buf_done(&line);
    buf_done(&told);
    fixture_done(&f);
}

/* Merged partitions tell theirs in the order of their stamps. */
TEST(changes, of_two_partitions_become_one_order)
{
    struct kv_fixture f, g;

    begin(&f);
    begin(&g);
    g.now_us += 2;
    apply(&f, "SET a 1");
    apply(&f, "SET b 1");
    apply(&g, "SET c 1");
    f.now_us += 10;
    apply(&f, "SET d 1");
    changes_unite(kv_machine_of(f.machine), kv_machine_of(g.machine));
    apply(&f, "SET e 1");
    check_told(&f, "0", "set:a set:b set:c set:d set:e");
    fixture_done(&f);
    fixture_done(&g);
}

/* SET k with a value of which two fill a piece. */
static void set_long(struct kv_fixture *f, u32 times)
{
    struct buf line = {0};

    buf_append_text(&line, "SET k ");
    for (u32 i = 0; i < 63000; i++) buf_append_u8(&line, 'x');
    for (; times; times--) apply_str(f, buf_str(&line));
    buf_done(&line);
}

static struct changes *changes_of(struct kv_fixture *f)
{
    return &kv_machine_of(f->machine)->changes;
}

static void drop_a_piece(struct kv_fixture *f)
{
    for (u64 gone = changes_of(f)->gone; changes_of(f)->gone == gone;) set_long(f, 1);
}

static str read_from(struct kv_fixture *f, const char *place)
{
    char ask[100];

    snprintf(ask, sizeof ask, "Q.FEED READ %s", place);
    return read_now(f, ask);
}

TEST(changes, of_which_a_part_was_read_are_missed_by_name)
{
    struct kv_fixture f;
    char place[64], value[4000];
    const char *const lines[] = {value, "SET b 1"};
    str whole, text, rest;
    i64 parts;

    begin(&f);
    memset(value, 'x', sizeof value - 1);
    memcpy(value, "SET a ", 6);
    value[sizeof value - 1] = 0;
    set_long(&f, 1);
    exec(&f, NULL, 0, lines, 2); /* the end of a piece */
    rest = read_now(&f, "Q.FEED READ 0 COUNT 2");
    CHECK(resp_take_number(rest, '*', &parts, &rest) && resp_take_bulk(&rest, &whole, &text));
    snprintf(place, sizeof place, "%.*s", STR_ARG(text));
    CHECK(has(read_from(&f, place), "$1\r\nb\r\n"));
    drop_a_piece(&f);
    CHECK(has(read_from(&f, place), "-TOOLATE "));
    fixture_done(&f);
}

/* One whose latest piece was saved just now, and one that has not saved it. */
TEST(changes, are_dropped_alike_on_all_replicas)
{
    struct kv_fixture f, g;

    begin(&f);
    begin(&g);
    apply(&f, "Q.FEED BEGIN 2mb");
    apply(&g, "Q.FEED BEGIN 2mb");
    set_long(&f, 17);
    set_long(&g, 17);
    changes_digest(changes_of(&f));
    apply(&f, "Q.FEED BEGIN 1mb");
    apply(&g, "Q.FEED BEGIN 1mb");
    CHECK_EQ(changes_digest(changes_of(&f)), changes_digest(changes_of(&g)));
    fixture_done(&f);
    fixture_done(&g);
}

/* Each bit that it sets makes another value. */
TEST(changes, of_one_script_have_a_limit)
{
    struct kv_fixture f;

    begin(&f);
    apply(&f, "Q.FEED BEGIN 100mb");
    set_long(&f, 1);
    apply(&f, "EVAL \"for i = 1, 300 do redis.call('SETBIT', KEYS[1], i, 1) end\" 1 k");
    CHECK(changes_of(&f)->rows.bytes < 6 * MIB);
    apply(&f, "SET z 1");
    CHECK(has(read_now(&f, "Q.FEED READ $ COUNT 1"), "*0\r\n"));
    fixture_done(&f);
}

TEST(changes, are_told_to_who_may_read_their_keys)
{
    struct kv_fixture f;
    bool need_tick;

    begin(&f);
    apply(&f, "SET mine 1");
    apply(&f, "SET secret 1");
    buf_clear(&f.body);
    fixture_add_command(&f, STR("Q.FEED READ 0"));
    entry_add_rights(&f.body, 0, STR("~mine +@all\n"));
    CHECK_OK(fixture_read(&f, ENTRY_COMMAND, f.now_us, 7, &need_tick));
    CHECK(has(buf_str(&f.out), "mine") && !has(buf_str(&f.out), "secret"));
    fixture_done(&f);
}

/* Else one who may see nothing, or half a split, would keep its leader busy for all that is kept. */
TEST(changes, are_passed_by_in_short_turns)
{
    struct kv_fixture f;
    bool need_tick;
    u32 rests = 0;

    begin(&f);
    for (u32 i = 0; i < 5000; i++) apply(&f, "SET secret 1");
    apply(&f, "SET mine 1");
    f.kv->options.turn_steps = f.kv->options.walk_rows_max = 100;
    buf_clear(&f.body);
    fixture_add_command(&f, STR("Q.FEED READ 0"));
    entry_add_rights(&f.body, 0, STR("~mine +@all\n"));
    do CHECK_OK(fixture_read(&f, ENTRY_COMMAND, f.now_us, 7, &need_tick));
    while (kv_read_goes_on(f.machine) && ++rests);
    CHECK(rests >= 50);
    CHECK(has(buf_str(&f.out), "mine") && !has(buf_str(&f.out), "secret"));
    fixture_done(&f);
}

static void fill(struct kv_fixture *f, u32 from, u32 elements)
{
    char line[200];

    for (u32 i = from; i < elements; i++) {
        snprintf(line, sizeof line, "HSET h f%u v", i);
        apply(f, line);
        snprintf(line, sizeof line, "SADD s m%u", i);
        apply(f, line);
        snprintf(line, sizeof line, "ZADD z %u m%u", i, i);
        apply(f, line);
        snprintf(line, sizeof line, "RPUSH l e%u", i);
        apply(f, line);
        snprintf(line, sizeof line, "XADD x %u-1 k v", i + 1);
        apply(f, line);
    }
}

/* Whatever changes a row is told, also in the middle of a value of many pages. */
TEST(changes, are_there_for_all_that_changes)
{
    static const char *const lines[] = {
        "HSET h f3 w",
        "HINCRBY h n 1",
        "HINCRBYFLOAT h n 1.5",
        "HEXPIRE h 100 FIELDS 1 f4",
        "HPERSIST h FIELDS 1 f4",
        "HDEL h n",
        "ZADD z 2.5 m3",
        "ZINCRBY z 1 m4",
        "ZADD z 3 m3",
        "LSET l 3 other",
        "LINSERT l BEFORE other new",
        "LREM l 1 new",
        "LMOVE l l LEFT RIGHT",
        "SMOVE s s2 m1",
        "SMOVE s2 s m1",
        "XGROUP CREATE x g 0",
        "XGROUP CREATECONSUMER x g c",
        "XREADGROUP GROUP g c COUNT 2 STREAMS x >",
        "XCLAIM x g d 0 1-1",
        "XAUTOCLAIM x g d 0 0",
        "COPY x y REPLACE",
        "XNACK y g FAIL IDS 1 2-1",
        "XREADGROUP GROUP g c COUNT 1 CLAIM 0 STREAMS y >",
        "XDELEX y IDS 1 2-1",
        "XACKDEL y g IDS 1 2-1",
        "XCFGSET y IDMP-MAXSIZE 5",
        "XIDMPRECORD y p i 1-1",
        "XADD y IDMP p j * k v",
        "XADD y IDMP p j * k v",
        "XACK x g 1-1",
        "XGROUP SETID x g 0",
        "XGROUP DELCONSUMER x g d",
        "XGROUP DESTROY x g",
        "XSETID x 90000-1",
        "SET b 1",
        "SETBIT b 9 1",
        "SETRANGE b 3 abc",
        "BITFIELD b SET u8 0 7",
        "APPEND b x",
        "PFADD p a b c",
        "PFADD p d",
        "PFMERGE q p",
        "GEOADD geo 1 2 a",
        "GEOADD geo 1 3 a",
        "EXPIRE h 1000",
        "PERSIST h",
        "GETEX b EX 1000",
        "COPY z z2",
        "RENAME z2 z3",
        "MOVE z3 1",
        "SWAPDB 0 1",
        "DEL z3",
        "SWAPDB 0 1",
        "ZRANGESTORE z4 z 0 -1",
        "ZPOPMIN z4",
        "SORT l ALPHA STORE l2",
        "LTRIM l2 0 2",
        "EVAL \"redis.call('HSET', KEYS[1], 'f5', 'x')\" 1 h",
        "Q.LOCK lock 1000",
    };
    struct kv_fixture f;

    begin(&f);
    for (u32 elements = 5, had = 0; elements <= 3000; had = elements, elements += 2995) {
        fill(&f, had, elements);
        for (u32 i = 0; i < ARRAY_LEN(lines); i++) {
            struct change_place last = changes_of(&f)->last;
            str reply = apply(&f, lines[i]);
            if (reply.at[0] == '-') fail_msg("%s: %.*s", lines[i], STR_ARG(reply));
            if (!change_place_compare(&last, &changes_of(&f)->last))
                fail_msg("with %u elements nothing is told of %s", elements, lines[i]);
        }
        apply(&f, "DEL z3 z4 s2 geo p q b lock l2");
    }
    fixture_done(&f);
}

/* ---- splits and merges ---- */

TEST(changes, are_told_by_the_half_that_has_the_key)
{
    struct kv_fixture f, g;

    begin(&f);
    fixture_init(&g);
    apply(&f, "SET a 1"); /* slot 15495 */
    apply(&f, "SET b 1"); /* slot 3300 */
    copy_rows(&f, &g);
    CHECK(kv_set_slots(g.kv, 0, 8191));
    g.now_us += 10;
    apply(&g, "SET b 2");
    check_told(&g, "0", "set:b set:b");
    fixture_done(&f);
    fixture_done(&g);
}

/* Of that one's keys nobody knows what happened. */
TEST(changes, are_missed_if_one_half_kept_none)
{
    struct kv_fixture f, g;
    char place[64] = "$";
    struct buf told = {0};

    begin(&f);
    fixture_init(&g);
    read_behind(&f, place, &told);
    apply(&f, "SET a 1");
    changes_unite(kv_machine_of(f.machine), kv_machine_of(g.machine));
    CHECK(has(read_from(&f, place), "-TOOLATE "));
    buf_done(&told);
    fixture_done(&f);
    fixture_done(&g);
}

TEST(changes, of_before_a_split_are_told_once_behind_a_merge)
{
    struct kv_fixture f, g;

    begin(&f);
    fixture_init(&g);
    apply(&f, "SET a 1");
    copy_rows(&f, &g);
    g.now_us += 5;
    apply(&g, "SET b 1");
    changes_unite(kv_machine_of(f.machine), kv_machine_of(g.machine));
    f.now_us += 10;
    apply(&f, "SET c 1");
    check_told(&f, "0", "set:a set:b set:c");
    fixture_done(&f);
    fixture_done(&g);
}

/* What the left half lacks lies behind the oldest that the right one has. */
TEST(changes, that_one_half_lacked_are_missed_behind_a_merge)
{
    struct kv_fixture f, g;
    char place[64] = "$";
    struct buf told = {0};

    begin(&f);
    begin(&g);
    set_long(&g, 2);
    f.now_us = g.now_us;
    apply(&f, "SET seen 1");
    read_behind(&f, place, &told);
    apply(&f, "SET lost 1");
    set_long(&f, 20);
    CHECK(has(read_from(&f, place), "-TOOLATE "));
    changes_unite(kv_machine_of(f.machine), kv_machine_of(g.machine));
    CHECK(has(read_from(&f, place), "-TOOLATE "));
    buf_done(&told);
    fixture_done(&f);
    fixture_done(&g);
}

struct stored { /* a row, as the store has it */
    u8 key[16];
    size_t len;
    bool is_there;
};

static void save_row(void *context, str key, str value)
{
    struct stored *s = context;

    if (key.len != 9 || (s->len && !str_equal(key, str_from(s->key, s->len)))) return;
    memcpy(s->key, key.at, s->len = key.len);
    s->is_there = value.at != NULL;
}

/* Else it would come back with the next start. */
TEST(changes, that_are_gone_leave_the_store_behind_a_merge)
{
    struct kv_fixture f, g;
    struct stored first = {.len = 0};

    begin(&f);
    begin(&g);
    set_long(&f, 2);
    f.machine->ops->local_rows->each(f.machine, MACHINE_ROWS_CHANGED, save_row, &first);
    CHECK(first.is_there);
    drop_a_piece(&f);
    changes_unite(kv_machine_of(f.machine), kv_machine_of(g.machine));
    f.machine->ops->local_rows->each(f.machine, MACHINE_ROWS_CHANGED, save_row, &first);
    CHECK(!first.is_there);
    fixture_done(&f);
    fixture_done(&g);
}

/* Each fills a piece, and leaders on one node give out the same stamps. */
TEST(changes, of_one_stamp_do_not_replace_each_other)
{
    static const char *const keys[] = {"b", "a"}; /* of slots 3300 and 15495 */
    struct kv_fixture f[2];
    char lines[2][50000];

    for (u32 i = 0; i < 2; i++) {
        const char *const both[] = {lines[0], lines[1]};
        begin(&f[i]);
        kv_set_slots(f[i].kv, (u16)(i * 8192), (u16)(i * 8192 + 8191));
        for (u32 j = 0; j < 2; j++) {
            memset(lines[j], 'x', sizeof lines[j] - 1);
            memcpy(lines[j], "SET a ", 6);
            lines[j][4] = *keys[i];
            lines[j][sizeof lines[j] - 1] = 0;
        }
        exec(&f[i], NULL, 0, both, 2);
    }
    changes_unite(kv_machine_of(f[0].machine), kv_machine_of(f[1].machine));
    CHECK_EQ(changes_of(&f[0])->rows.count, 3);
    for (u32 i = 0; i < 2; i++) fixture_done(&f[i]);
}

TEST(changes, have_places_that_are_read_back)
{
    struct change_place p = {1, 2, 3}, q;
    char text[CHANGE_PLACE_TEXT];

    CHECK(change_place_parse(change_place_print(&p, text), &q) &&
          change_place_compare(&p, &q) == 0);
    static const char *const wrong[] = {
        "", "1", "1-2", "1-2-", "1-2-3-4", "a-1-1", "1-4294967296-0", "18446744073709551616-0-0"};
    for (u32 i = 0; i < ARRAY_LEN(wrong); i++) CHECK(!change_place_parse(str_of(wrong[i]), &q));
}

/* They would be one row, and that one frame of a snapshot, which no node takes. */
TEST(changes, of_one_entry_that_no_snapshot_could_carry_are_missed_by_name)
{
    struct kv_fixture f;
    char place[64] = "$";
    struct buf told = {0};

    begin(&f);
    f.kv->options.value_bytes_max = 64 * KIB;
    apply(&f, "Q.FEED BEGIN 1gb");
    read_behind(&f, place, &told);
    apply(&f, "EVAL \"local k = string.rep('k', 60000) for i = 1, 600 do redis.call('INCR', k) "
              "end\" 0");
    CHECK(changes_of(&f)->rows.bytes < MIB);
    CHECK(has(read_from(&f, place), "-TOOLATE "));
    snprintf(place, sizeof place, "$");
    read_behind(&f, place, &told);
    apply(&f, "SET z 1");
    check_told(&f, place, "set:z");
    buf_done(&told);
    fixture_done(&f);
}

/* Its other partitions use the same place, whenever they commit. */
TEST(changes, of_a_transaction_stand_at_its_timestamp)
{
    struct kv_fixture f;
    struct buf told = {0};
    char place[64] = "0";

    begin(&f);
    apply(&f, "SET before 1");
    CHECK_EQ(prepare(&f, 1, 10, 0, "SET first 1"), TXN_YES);
    u64 first_us = f.now_us;
    apply(&f, "SET between 1");
    CHECK_EQ(prepare(&f, 2, 11, 0, "SET second 1"), TXN_YES);
    u64 second_us = f.now_us;
    apply(&f, "SET after 1");
    commit_at(&f, 2, second_us);
    read_behind(&f, place, &told);
    CHECK_STR(buf_str(&told), "set:before"); /* the first one may still come before the rest */
    commit_at(&f, 1, first_us);
    check_told(&f, place, "set:first set:between set:second set:after");
    buf_done(&told);
    fixture_done(&f);
}

TEST(changes, of_a_transaction_may_enter_a_full_piece)
{
    struct kv_fixture f;
    struct buf wanted = {0};

    begin(&f);
    for (u32 i = 0; i < 6; i++) {
        if (i == 3) CHECK_EQ(prepare(&f, 1, 10, 0, "SET txn 1"), TXN_YES);
        apply(&f, "SETRANGE big 40000 x");
        buf_append_text(&wanted, i == 3 ? "set:txn setrange:big " : "setrange:big ");
    }
    commit_at(&f, 1, f.now_us - 3);
    apply(&f, "SET last 1");
    buf_append(&wanted, "set:last", sizeof "set:last");
    check_told(&f, "0", (const char *)buf_bytes(&wanted));
    buf_done(&wanted);
    fixture_done(&f);
}

/* As on a cluster that was restored from a backup. */
TEST(changes, behind_a_place_from_before_the_feed_began_are_gone)
{
    struct kv_fixture old, restored;
    struct buf told = {0};
    char place[64] = "0", line[100];

    begin(&old);
    apply(&old, "SET seen 1");
    read_behind(&old, place, &told);
    fixture_init(&restored);
    restored.now_us = old.now_us + 1000000;
    apply(&restored, "SET missed 1");
    apply(&restored, "Q.FEED BEGIN");
    snprintf(line, sizeof line, "Q.FEED READ %s", place);
    CHECK(has(read_now(&restored, line), "-TOOLATE"));
    buf_done(&told);
    fixture_done(&old);
    fixture_done(&restored);
}

TEST_MAIN(RUN(changes, of_a_transaction_stand_at_its_timestamp),
          RUN(changes, of_a_transaction_may_enter_a_full_piece),
          RUN(changes, behind_a_place_from_before_the_feed_began_are_gone),
          RUN(changes, of_one_entry_that_no_snapshot_could_carry_are_missed_by_name),
          RUN(changes, are_passed_by_in_short_turns),
          RUN(changes, are_told_by_the_time_also_where_stamps_are_ahead_of_it),
          RUN(changes, go_on_at_the_time_behind_a_merge_with_stamps_ahead_of_it),
          RUN(changes, are_told_in_order_with_what_they_made),
          RUN(changes, say_the_value_or_the_command),
          RUN(changes, of_a_transaction_come_together_or_not_at_all),
          RUN(changes, are_there_after_a_start_and_go_on),
          RUN(changes, that_are_gone_are_missed_by_name),
          RUN(changes, of_two_partitions_become_one_order),
          RUN(changes, of_which_a_part_was_read_are_missed_by_name),
          RUN(changes, are_dropped_alike_on_all_replicas), RUN(changes, of_one_script_have_a_limit),
          RUN(changes, are_there_for_all_that_changes),
          RUN(changes, are_told_to_who_may_read_their_keys),
          RUN(changes, are_told_by_the_half_that_has_the_key),
          RUN(changes, are_missed_if_one_half_kept_none),
          RUN(changes, of_before_a_split_are_told_once_behind_a_merge),
          RUN(changes, that_one_half_lacked_are_missed_behind_a_merge),
          RUN(changes, that_are_gone_leave_the_store_behind_a_merge),
          RUN(changes, of_one_stamp_do_not_replace_each_other),
          RUN(changes, have_places_that_are_read_back))
