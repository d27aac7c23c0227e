/* The state machine of a cache over an origin. The tests play the node that loads and delivers. */
#include "model/kv/redis/testing/prepare_fixture.h"
#include "model/kv/redis/testing/split_fixture.h"

#include "model/kv/cache.h"
#include "model/kv/redis/origins.h"
#include "model/kv/redis/stopped.h"
#include "model/kv/redis/subscription_commands.h"
#include "replica/machine/parcel.h"

#define SECOND_US ((u64)1000000)
#define MISS_OF_K "-ORIGIN miss keyspace=7 key=6b; nothing was done\r\n"
#define READY     "*2\r\n:0\r\n$0\r\n\r\n"
#define LEASED    "*2\r\n:2\r\n$0\r\n\r\n"
#define LOADING   "*2\r\n:3\r\n$0\r\n\r\n"

static str apply_words(struct kv_fixture *f, const str *words, u32 count)
{
    buf_clear(&f->body);
    entry_encode_command(0, words, count, &f->body);
    return fixture_apply(f, ENTRY_COMMAND);
}

static void apply_settings(struct kv_fixture *f, const struct origin_settings *s)
{
    struct buf bytes = {0};

    origin_settings_encode(s, &bytes);
    CHECK_STR(apply_words(f, (str[]){STR("Q.ORIGIN"), STR("CONFIGURE"), buf_str(&bytes)}, 3),
              "+OK\r\n");
    buf_done(&bytes);
}

static void configure(struct kv_fixture *f, u64 epoch, u8 type, u8 write_mode)
{
    const struct origin_settings s = {.epoch = epoch,
                                      .keyspace = 7,
                                      .type = type,
                                      .write_mode = write_mode,
                                      .refresh_percent = 80,
                                      .ttl_us = 100 * SECOND_US,
                                      .miss_ttl_us = 10 * SECOND_US,
                                      .pending_max = 2};

    apply_settings(f, &s);
}

static void begin(struct kv_fixture *f, u8 write_mode)
{
    fixture_init(f);
    configure(f, 5, HEAD_TYPE_STRING, write_mode);
}

static void load_k(struct kv_fixture *f)
{
    CHECK_STR(apply(f, "Q.ORIGIN LEASE k t 5000 MISS"), LEASED);
    CHECK_STR(apply(f, "Q.ORIGIN FILL k t FOUND 41"), ":1\r\n");
}

static void pass(struct kv_fixture *f, u64 seconds)
{
    f->now_us += seconds * SECOND_US;
    apply(f, "DBSIZE");
}

static struct origin_pending pending_of_k(struct kv_fixture *f)
{
    struct origin_pending p;
    struct view v;

    view_begin_read(&v, f->kv, f->now_us, 0);
    (void)origin_find_pending(&v, STR("k"), &p);
    view_end(&v);
    return p;
}

static str settle_k(struct kv_fixture *f, u64 version, const char *outcome)
{
    char line[100];

    (void)snprintf(line, sizeof line, "Q.ORIGIN SETTLE k %llu %s", (unsigned long long)version,
                   outcome);
    return apply(f, line);
}

/* ---- Loads ---- */

TEST(origins, a_miss_names_its_key_and_changes_nothing)
{
    struct kv_fixture f;
    struct buf key = {0};
    u32 keyspace = 0;

    begin(&f, ORIGIN_WRITE_NONE);
    CHECK_STR(read_now(&f, "GET k"), MISS_OF_K);
    CHECK_STR(apply(&f, "Q.CONSUMER ADD k count 1"), MISS_OF_K);
    CHECK_STR(exec(&f, NULL, 0, (const char *[]){"SET a 1", "INCR k"}, 2), MISS_OF_K);
    CHECK_STR(apply(&f, "EVAL \"redis.call('SET','a',1) redis.pcall('GET','k')\" 0"), MISS_OF_K);
    CHECK(origin_read_miss(buf_str(&f.out), &keyspace, &key));
    CHECK_EQ(keyspace, 7);
    CHECK_STR(buf_str(&key), "k");
    CHECK_EQ(kv_key_count(f.kv), 0);
    load_k(&f);
    CHECK_STR(apply(&f, "INCR k"), ":42\r\n");
    buf_done(&key);
    fixture_done(&f);
}

TEST(origins, a_lease_has_one_holder_until_it_expires)
{
    struct kv_fixture f;

    begin(&f, ORIGIN_WRITE_NONE);
    CHECK_STR(apply(&f, "Q.ORIGIN LEASE k first 5000 MISS"), LEASED);
    CHECK_STR(apply(&f, "Q.ORIGIN LEASE k second 5000 MISS"), LOADING);
    CHECK_STR(apply(&f, "Q.ORIGIN LEASE k first 5000 MISS"), LEASED);
    pass(&f, 6);
    CHECK_STR(apply(&f, "Q.ORIGIN LEASE k second 5000 MISS"), LEASED);
    CHECK_STR(apply(&f, "Q.ORIGIN FILL k first FOUND old"), ":0\r\n");
    fixture_done(&f);
}

TEST(origins, each_write_and_invalidation_removes_the_lease)
{
    const char *changes[] = {"SET k new", "DEL k", "Q.INVALIDATE k", "FLUSHDB", "FLUSHALL"};

    for (u32 i = 0; i < 2 * ARRAY_LEN(changes); i++) {
        struct kv_fixture f;
        begin(&f, i % 2 ? ORIGIN_WRITE_BEHIND : ORIGIN_WRITE_NONE);
        CHECK_STR(apply(&f, "Q.ORIGIN LEASE k t 5000 MISS"), LEASED);
        apply(&f, changes[i / 2]);
        CHECK_STR(apply(&f, "Q.ORIGIN FILL k t FOUND old"), ":0\r\n");
        fixture_done(&f);
    }
}

TEST(origins, only_an_absent_answer_is_nil_and_only_until_it_expires)
{
    struct kv_fixture f;

    begin(&f, ORIGIN_WRITE_NONE);
    apply(&f, "Q.ORIGIN LEASE k t 5000 MISS");
    apply(&f, "Q.ORIGIN FILL k t FAILED down");
    CHECK_STR(read_now(&f, "GET k"), MISS_OF_K);
    pass(&f, 1);
    apply(&f, "Q.ORIGIN LEASE k t 5000 MISS");
    apply(&f, "Q.ORIGIN FILL k t ABSENT -");
    CHECK_STR(read_now(&f, "GET k"), "$-1\r\n");
    pass(&f, 11);
    CHECK_STR(read_now(&f, "GET k"), MISS_OF_K);
    fixture_done(&f);
}

TEST(origins, a_local_delete_is_nil_only_within_its_transaction)
{
    struct kv_fixture f;

    begin(&f, ORIGIN_WRITE_NONE);
    CHECK_STR(exec(&f, NULL, 0, (const char *[]){"DEL k", "GET k"}, 2), "*2\r\n:0\r\n$-1\r\n");
    CHECK_STR(read_now(&f, "GET k"), MISS_OF_K);
    CHECK(kv_reply_is_error(exec(&f, NULL, 0, (const char *[]){"SET k 1", "FLUSHDB", "GET k"}, 3),
                            "ORIGIN a transaction cannot load"));
    fixture_done(&f);
}

TEST(origins, a_late_hit_asks_for_one_refresh)
{
    struct kv_fixture f;

    begin(&f, ORIGIN_WRITE_NONE);
    load_k(&f);
    pass(&f, 79);
    read_now(&f, "GET k");
    CHECK_STR(read_now(&f, "Q.ORIGIN DUE 0"), "*3\r\n$1\r\n0\r\n*0\r\n*0\r\n");
    CHECK_STR(apply(&f, "Q.ORIGIN LEASE k t 5000 REFRESH"), READY);
    pass(&f, 2);
    read_now(&f, "MGET k k");
    CHECK_STR(read_now(&f, "Q.ORIGIN DUE 0"), "*3\r\n$1\r\n0\r\n*1\r\n$1\r\nk\r\n*0\r\n");
    CHECK_STR(apply(&f, "Q.ORIGIN LEASE k t 5000 REFRESH"), LEASED);
    CHECK_STR(read_now(&f, "GET k"), "$2\r\n41\r\n");
    fixture_done(&f);
}

TEST(origins, the_change_feed_has_no_row_of_a_reserved_database)
{
    struct kv_fixture f;

    begin(&f, ORIGIN_WRITE_NONE);
    apply(&f, "Q.FEED BEGIN");
    apply(&f, "Q.ORIGIN LEASE hidden t 5000 MISS");
    pass(&f, 6);
    apply(&f, "Q.ORIGIN LEASE hidden t 5000 MISS");
    apply(&f, "Q.INVALIDATE hidden");
    apply(&f, "SET shown v");
    str feed = read_now(&f, "Q.FEED READ 0");
    CHECK(feed.at && memmem(feed.at, feed.len, "shown", 5));
    CHECK(feed.at && !memmem(feed.at, feed.len, "hidden", 6));
    fixture_done(&f);
}

/* ---- Pending writes ---- */

TEST(origins, a_mark_ends_only_with_its_own_version)
{
    struct kv_fixture f;

    begin(&f, ORIGIN_WRITE_BEHIND);
    apply(&f, "SET k first");
    u64 first = pending_of_k(&f).version;
    apply(&f, "SET k second EX 50");
    CHECK_STR(settle_k(&f, first, "DONE -"), ":0\r\n");
    CHECK_STR(read_now(&f, "TTL k"), ":-1\r\n");
    CHECK_STR(settle_k(&f, pending_of_k(&f).version, "NEWER 9000000000000000000"), ":1\r\n");
    CHECK_STR(settle_k(&f, 9000000000000000001, "DONE -"), ":1\r\n");
    CHECK_STR(read_now(&f, "TTL k"), ":50\r\n");
    CHECK_EQ(pending_of_k(&f).version, 0);
    fixture_done(&f);
}

static void evict(struct kv_fixture *f, u8 db)
{
    buf_clear(&f->body);
    buf_append_u32(&f->body, 1);
    buf_append_u8(&f->body, db);
    struct view v;
    struct kv_row row;
    view_begin_read(&v, f->kv, f->now_us, 0);
    CHECK(view_find(&v, db, STR("k"), &row));
    buf_append_u64(&f->body, row.head.mod_ver);
    view_end(&v);
    buf_append_u32(&f->body, 1);
    buf_append_text(&f->body, "k");
    buf_append_u32(&f->body, 0);
    fixture_apply(f, ENTRY_EVICT);
}

TEST(origins, nothing_but_a_delivery_removes_a_pending_key)
{
    struct kv_fixture f;

    begin(&f, ORIGIN_WRITE_BEHIND);
    apply(&f, "SET k v EX 1");
    pass(&f, 1000);
    evict(&f, 0);
    evict(&f, ORIGIN_DB_PENDING);
    CHECK_STR(apply(&f, "Q.INVALIDATE k"), ":0\r\n");
    CHECK(kv_reply_is_error(apply(&f, "FLUSHALL"), "ORIGIN a flush"));
    CHECK(kv_reply_is_error(apply(&f, "EXPIRE k -1"), "ERR the expiry time has passed"));
    CHECK(kv_reply_is_error(apply(&f, "SET k w PXAT 1"), "ERR the expiry time has passed"));
    CHECK_STR(read_now(&f, "GET k"), "$1\r\nv\r\n");
    CHECK_STR(settle_k(&f, pending_of_k(&f).version, "DONE -"), ":1\r\n");
    CHECK_EQ(kv_key_count(f.kv), 0);
    fixture_done(&f);
}

TEST(origins, an_invalidated_pending_key_goes_once_it_is_delivered)
{
    struct kv_fixture f;

    begin(&f, ORIGIN_WRITE_BEHIND);
    apply(&f, "SET k v");
    CHECK_STR(apply(&f, "Q.INVALIDATE k"), ":0\r\n");
    CHECK_STR(settle_k(&f, pending_of_k(&f).version, "DONE -"), ":1\r\n");
    CHECK_STR(read_now(&f, "GET k"), MISS_OF_K);
    fixture_done(&f);
}

TEST(origins, expiry_eviction_and_failed_conditions_are_no_writes)
{
    struct kv_fixture f;

    begin(&f, ORIGIN_WRITE_BEHIND);
    load_k(&f);
    apply(&f, "SET k v NX");
    evict(&f, 0);
    load_k(&f);
    apply(&f, "EXPIRE k 1");
    pass(&f, 2);
    CHECK_STR(apply(&f, "INCR k"), MISS_OF_K);
    CHECK_EQ(kv_key_count(f.kv), 0);
    fixture_done(&f);
}

TEST(origins, a_pending_delete_is_nil_without_a_load)
{
    struct kv_fixture f;

    begin(&f, ORIGIN_WRITE_BEHIND);
    apply(&f, "DEL k");
    CHECK_STR(read_now(&f, "GET k"), "$-1\r\n");
    CHECK_STR(apply(&f, "Q.ORIGIN LEASE k t 5000 MISS"), READY);
    fixture_done(&f);
}

TEST(origins, a_restored_write_yields_to_a_later_version_at_the_origin)
{
    struct kv_fixture f;

    begin(&f, ORIGIN_WRITE_BEHIND);
    apply(&f, "SET k restored");
    struct origin_settings restored = f.kv->origin->settings;
    restored.generation++;
    apply_settings(&f, &restored);
    CHECK_STR(settle_k(&f, pending_of_k(&f).version, "NEWER 9000000000000000000"), ":1\r\n");
    CHECK_EQ(pending_of_k(&f).version, 0);
    CHECK_STR(read_now(&f, "GET k"), MISS_OF_K);
    fixture_done(&f);
}

TEST(origins, a_write_that_the_origin_cannot_take_is_undone)
{
    struct kv_fixture f;

    begin(&f, ORIGIN_WRITE_BEHIND);
    apply(&f, "DEL k");
    CHECK(kv_reply_is_error(apply(&f, "HSET k f v"), "WRONGTYPE"));
    CHECK(kv_reply_is_error(apply(&f, "SETRANGE k 2000000 v"), "TOOBIG limit=origin.value-bytes"));
    CHECK_STR(read_now(&f, "EXISTS k"), ":0\r\n");
    CHECK(pending_of_k(&f).is_delete);
    fixture_done(&f);
}

TEST(origins, the_limit_of_pending_keys_stops_a_prepare_but_no_commit)
{
    struct kv_fixture f;

    begin(&f, ORIGIN_WRITE_BEHIND);
    CHECK_EQ(prepare(&f, 1, 10, 0, "SET k v"), TXN_YES);
    CHECK_EQ(kv_key_count(f.kv), 0);
    apply(&f, "MSET a 1 b 2");
    CHECK_EQ(prepare(&f, 2, 10, 0, "SET c v"), TXN_REFUSED);
    CHECK_STR(apply(&f, "SET a 3"), "+OK\r\n");
    commit_at(&f, 1, f.now_us);
    CHECK(pending_of_k(&f).version);
    fixture_done(&f);
}

enum { SPLIT_KEYS = 100 };

static str run_on_key(struct set *s, const char *command, u32 number, const char *argument)
{
    char key[16], line[64];

    (void)snprintf(key, sizeof key, "k%u", number);
    (void)snprintf(line, sizeof line, "%s %s%s", command, key, argument);
    s->ver++;
    return apply_at(s, &part_of(s, key)->f, 0, line);
}

static void find_one_victim(struct set *s)
{
    struct kv_fixture *f = &s->parts[0].f;
    struct victims found, wanted = {.count = 1, .bytes = UINT64_MAX};

    buf_clear(&f->body);
    CHECK_OK(kv_find_victims(f->kv, s->now_us, &wanted, true, &f->body, &found));
}

static void split_evict_and_merge(u64 seed)
{
    const struct origin_settings settings = {.epoch = 5,
                                             .type = HEAD_TYPE_STRING,
                                             .write_mode = ORIGIN_WRITE_BEHIND,
                                             .ttl_us = 100 * SECOND_US,
                                             .pending_max = 2 * SPLIT_KEYS};
    const struct cache cache = {.bytes_max = 1, .policy = CACHE_ALLKEYS_RANDOM, .samples = 16};
    struct set s;

    set_init(&s, seed, false);
    struct kv_fixture *left = &s.parts[0].f;
    kv_set_cache(left->kv, &cache, s.now_us);
    for (u32 i = 0; i < SPLIT_KEYS; i++) run_on_key(&s, "SET", i, " cached");
    find_one_victim(&s);
    apply_settings(left, &settings);
    s.ver++;
    for (u32 i = 0; i < SPLIT_KEYS; i++) run_on_key(&s, "SET", i, " pending");
    split_one(&s, 0);
    CHECK(store_evict_clean(left->store));
    store_hold(left->store, true); /* what it reads from now on stays in memory */
    find_one_victim(&s);
    for (u32 i = 0; i < SPLIT_KEYS; i++) run_on_key(&s, "DEL", i, "");
    merge_one(&s, 0);
    CHECK_EQ(s.count, 1);
    for (u32 i = 0; i < SPLIT_KEYS; i++) CHECK_STR(run_on_key(&s, "GET", i, ""), "$-1\r\n");
    set_done(&s);
}

/* The candidates for eviction outlive a split. A look-up of one that has moved would leave its row
 * in the left partition's memory, where a merge would bring it back. */
TEST(origins, eviction_reads_no_pending_mark_of_another_partition)
{
    for (u64 seed = 1; seed <= 12; seed++) split_evict_and_merge(seed);
}

/* ---- Write-through ---- */

static void write_through(struct kv_fixture *f, u8 token[ORIGIN_WRITE_TOKEN_BYTES])
{
    struct parcel_message m = {0};
    str messages;

    CHECK_STR(parcel_open(apply(f, "SET k v"), &messages), "+OK\r\n");
    struct reader r = reader_of(messages);
    CHECK(parcel_next(&r, &m));
    CHECK_EQ(m.text.len, ORIGIN_WRITE_TOKEN_BYTES);
    mem_copy(token, m.text.at, m.text.len);
}

static int verdict(struct kv_fixture *f, const u8 *token)
{
    const str words[] = {STR("Q.ORIGIN"), STR("VERDICT"), STR("k"),
                         str_from(token, ORIGIN_WRITE_TOKEN_BYTES)};

    str rest = apply_words(f, words, 4);
    i64 number = 0;
    CHECK(resp_take_number(rest, '*', &number, &rest) &&
          resp_take_number(rest, ':', &number, &rest));
    return (int)number;
}

TEST(origins, each_write_through_keeps_its_own_verdict)
{
    u8 refused[ORIGIN_WRITE_TOKEN_BYTES], accepted[ORIGIN_WRITE_TOKEN_BYTES];
    struct kv_fixture f;

    begin(&f, ORIGIN_WRITE_THROUGH);
    write_through(&f, refused);
    CHECK_EQ(verdict(&f, refused), ORIGIN_UNCONFIRMED);
    CHECK_STR(read_now(&f, "GET k"), MISS_OF_K);
    CHECK_STR(apply(&f, "SET k other"), MISS_OF_K);
    settle_k(&f, pending_of_k(&f).version, "REFUSED no");
    write_through(&f, accepted);
    settle_k(&f, pending_of_k(&f).version, "DONE -");
    apply(&f, "FLUSHALL");
    CHECK_EQ(verdict(&f, refused), ORIGIN_FAILED);
    CHECK_EQ(verdict(&f, accepted), ORIGIN_READY);
    pass(&f, 121);
    CHECK_EQ(verdict(&f, refused), ORIGIN_FORGOTTEN);
    fixture_done(&f);
}

TEST(origins, a_refused_write_through_leaves_the_cache)
{
    u8 token[ORIGIN_WRITE_TOKEN_BYTES];
    struct kv_fixture f;

    begin(&f, ORIGIN_WRITE_THROUGH);
    write_through(&f, token);
    settle_k(&f, pending_of_k(&f).version, "REFUSED no");
    CHECK_STR(read_now(&f, "GET k"), MISS_OF_K);
    fixture_done(&f);
}

TEST(origins, a_displaced_refusal_does_not_count_as_accepted)
{
    u8 first[ORIGIN_WRITE_TOKEN_BYTES], later[ORIGIN_WRITE_TOKEN_BYTES];
    struct kv_fixture f;

    begin(&f, ORIGIN_WRITE_THROUGH);
    for (u32 i = 0; i < 9; i++) {
        write_through(&f, i ? later : first);
        settle_k(&f, pending_of_k(&f).version, "REFUSED no");
    }
    CHECK_EQ(verdict(&f, first), ORIGIN_FORGOTTEN);
    CHECK_EQ(verdict(&f, later), ORIGIN_FAILED);
    fixture_done(&f);
}

/* ---- Settings ---- */

TEST(origins, older_settings_do_not_bring_a_dropped_origin_back)
{
    struct kv_fixture f;

    begin(&f, ORIGIN_WRITE_BEHIND);
    apply(&f, "SET a v");
    configure(&f, 6, 0, ORIGIN_WRITE_NONE);
    configure(&f, 5, HEAD_TYPE_STRING, ORIGIN_WRITE_BEHIND);
    CHECK_STR(read_now(&f, "GET k"), "$-1\r\n");
    CHECK_EQ(kv_key_count(f.kv), 1);
    fixture_done(&f);
}

TEST(origins, a_merge_takes_the_newer_settings)
{
    struct kv_fixture left, right;

    begin(&left, ORIGIN_WRITE_NONE);
    begin(&right, ORIGIN_WRITE_NONE);
    configure(&right, 6, HEAD_TYPE_STRING, ORIGIN_WRITE_BEHIND);
    origin_unite(kv_machine_of(right.machine), kv_machine_of(left.machine));
    origin_unite(kv_machine_of(left.machine), kv_machine_of(right.machine));
    CHECK_EQ(left.kv->origin->settings.write_mode, ORIGIN_WRITE_BEHIND);
    CHECK_EQ(right.kv->origin->settings.write_mode, ORIGIN_WRITE_BEHIND);
    fixture_done(&left);
    fixture_done(&right);
}

static void begin_conditional(struct kv_fixture *f, u8 type)
{
    fixture_init(f);
    apply_settings(f, &(struct origin_settings){.epoch = 5,
                                                .keyspace = 7,
                                                .type = type,
                                                .write_mode = ORIGIN_WRITE_BEHIND,
                                                .is_conditional = true,
                                                .ttl_us = 100 * SECOND_US,
                                                .miss_ttl_us = 10 * SECOND_US,
                                                .pending_max = 2});
}

static void check_patch(struct kv_fixture *f, u64 series, const char *base, const char *fields,
                        const char *body)
{
    struct buf expected = {0};
    struct resp_writer w = {&expected, 2};
    char number[24];

    resp_array(&w, 6);
    resp_integer(&w, ORIGIN_DELIVER_PATCH);
    for (u32 i = 0; i < 2; i++) {
        u64 version = i ? series : pending_of_k(f).version;
        (void)snprintf(number, sizeof number, "%llu", (unsigned long long)version);
        resp_bulk_text(&w, number);
    }
    resp_bulk_text(&w, base);
    resp_bulk_text(&w, fields);
    resp_bulk_text(&w, body);
    CHECK(str_equal(read_now(f, "Q.ORIGIN PENDING k"), buf_str(&expected)));
    buf_done(&expected);
}

TEST(origins, a_series_keeps_its_base_until_a_delete_or_its_delivery)
{
    struct kv_fixture f;

    begin_conditional(&f, HEAD_TYPE_STRING);
    load_k(&f);
    apply(&f, "INCR k");
    u64 first = pending_of_k(&f).version;
    apply(&f, "EXPIRE k 5000");
    apply(&f, "Q.INVALIDATE k");
    pass(&f, 1000);
    apply(&f, "SET k new");
    check_patch(&f, first, "2", "", "41new");
    apply(&f, "DEL k");
    u64 deleted = pending_of_k(&f).version;
    apply(&f, "INCR k");
    check_patch(&f, deleted, "none", "", "1");
    settle_k(&f, pending_of_k(&f).version, "DONE -");
    CHECK_EQ(kv_key_count(f.kv), 0);
    fixture_done(&f);
}

TEST(origins, the_base_of_a_hash_is_absent_or_its_fields)
{
    struct kv_fixture f;

    begin_conditional(&f, HEAD_TYPE_HASH);
    apply(&f, "Q.ORIGIN LEASE k t 5000 MISS");
    apply(&f, "Q.ORIGIN FILL k t ABSENT -");
    apply(&f, "HSET k f 1 g 2 f 1");
    u64 first = pending_of_k(&f).version;
    apply(&f, "HDEL k g");
    apply(&f, "HMSET k f 1");
    char fields[80];
    (void)snprintf(fields, sizeof fields, "67:%llu 66:%llu", (unsigned long long)first,
                   (unsigned long long)pending_of_k(&f).version);
    check_patch(&f, first, "absent", fields, "{\"f\":\"1\"}");
    settle_k(&f, pending_of_k(&f).version, "DONE -");
    CHECK_EQ(prepare(&f, 1, 10, 0, "HINCRBY k f 1"), TXN_YES);
    tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    check_patch(&f, pending_of_k(&f).version, "9", "", "{\"f\":\"1\"}{\"f\":\"2\"}");
    fixture_done(&f);
}

TEST(origins, a_copied_hash_sets_all_fields_and_a_renamed_one_is_refused)
{
    struct kv_fixture f;
    char fields[40];

    begin_conditional(&f, HEAD_TYPE_HASH);
    apply(&f, "DEL k j");
    u64 series = pending_of_k(&f).version;
    apply(&f, "HSET j f 1");
    CHECK(str_begins(apply(&f, "RENAME j k"), STR("-ERR an origin could accept only")));
    CHECK_STR(apply(&f, "COPY j k"), ":1\r\n");
    (void)snprintf(fields, sizeof fields, "*:%llu", (unsigned long long)pending_of_k(&f).version);
    check_patch(&f, series, "none", fields, "{\"f\":\"1\"}");
    fixture_done(&f);
}

static void change_settings(struct kv_fixture *f, u64 generation, bool is_conditional)
{
    struct origin_settings s = f->kv->origin->settings;

    s.epoch++;
    s.prefix = STR("");
    s.generation = generation;
    s.is_conditional = is_conditional;
    apply_settings(f, &s);
}

TEST(origins, a_write_waits_for_the_end_of_a_restored_series)
{
    struct kv_fixture f;

    begin_conditional(&f, HEAD_TYPE_STRING);
    load_k(&f);
    apply(&f, "INCR k");
    change_settings(&f, 1, true);
    CHECK_STR(apply(&f, "INCR k"), MISS_OF_K);
    CHECK_STR(apply(&f, "DEL k"), MISS_OF_K);
    CHECK_STR(read_now(&f, "GET k"), "$2\r\n42\r\n");
    settle_k(&f, pending_of_k(&f).version, "DONE -");
    load_k(&f);
    CHECK_STR(apply(&f, "INCR k"), ":42\r\n");
    fixture_done(&f);
}

TEST(origins, a_key_that_was_pending_without_a_base_replaces_no_value)
{
    struct kv_fixture f;

    begin_conditional(&f, HEAD_TYPE_STRING);
    change_settings(&f, 0, false);
    load_k(&f);
    apply(&f, "INCR k");
    change_settings(&f, 0, true);
    apply(&f, "INCR k");
    check_patch(&f, pending_of_k(&f).version, "absent", "", "43");
    fixture_done(&f);
}

/* ---- An accepted loss of log entries ---- */

/* False: the machine needs no TICK. */
static bool note_loss(struct kv_fixture *f, u64 term)
{
    buf_clear(&f->body);
    f->machine->ops->loss.note(f->machine, term, &f->body);
    if (f->body.len) fixture_apply(f, ENTRY_TICK);
    return f->body.len;
}

static void begin_linked(struct kv_fixture *f)
{
    apply(f, "SET k old");
    configure(f, 5, ORIGIN_TYPE_LINKED, ORIGIN_WRITE_NONE);
    CHECK_STR(read_now(f, "GET k"), "$3\r\nold\r\n");
}

TEST(origins, a_loss_removes_the_keys_and_leases_of_a_link_once)
{
    struct kv_fixture f;

    fixture_init(&f);
    begin_linked(&f);
    CHECK_STR(apply(&f, "Q.ORIGIN LEASE loading t 5000 MISS"), LEASED);
    prepare(&f, 1, 10, 0, "GET k");
    CHECK(note_loss(&f, 4));
    commit_at(&f, 1, f.now_us);
    CHECK_STR(read_now(&f, "GET k"), MISS_OF_K);
    CHECK_STR(apply(&f, "Q.ORIGIN FILL loading t ABSENT -"), ":0\r\n");
    CHECK(!note_loss(&f, 4));
    CHECK(note_loss(&f, 5));
    fixture_done(&f);
}

TEST(origins, a_loss_leaves_other_keyspaces_alone)
{
    struct kv_fixture f;

    fixture_init(&f);
    CHECK_STR(apply(&f, "Q.FEED SUBSCRIBE own k"), "+OK\r\n");
    CHECK(!note_loss(&f, 4));
    configure(&f, 5, HEAD_TYPE_STRING, ORIGIN_WRITE_BEHIND);
    CHECK(!note_loss(&f, 4));
    fixture_done(&f);
}

TEST(origins, a_loss_at_a_source_ends_the_subscriptions_of_its_caches)
{
    struct kv_fixture f;

    fixture_init(&f);
    apply(&f, "Q.FEED SUBSCRIBE own k RECORD KEYS");
    apply(&f, "Q.FEED SUBSCRIBE " LINK_SUBSCRIPTION_PREFIX "1 k RECORD KEYS");
    apply(&f, "SET k v");
    CHECK(note_loss(&f, 4));
    CHECK(str_begins(read_now(&f, "Q.FEED BARRIER " LINK_SUBSCRIPTION_PREFIX "1"), STR("-NOFEED")));
    CHECK(str_begins(read_now(&f, "Q.FEED BARRIER own"), STR("$")));
    CHECK_STR(read_now(&f, "GET k"), "$1\r\nv\r\n");
    fixture_done(&f);
}

TEST(origins, a_mirror_refuses_reads_from_a_loss_until_a_later_scan_is_swapped_in)
{
    struct kv_fixture f;

    fixture_init(&f);
    f.flags = ENTRY_KNOWS_VIEW;
    apply(&f, "Q.CONSUMER GUARD 1 MIRROR");
    apply(&f, "Q.CONSUMER SPARE link 0 scanning CLEAR");
    CHECK(note_loss(&f, 4));
    apply(&f, "Q.CONSUMER GUARD 2 MIRROR");
    CHECK_STR(apply(&f, "Q.CONSUMER SPARE link 1 following SWAP"), "+OK\r\n");
    CHECK(str_begins(apply(&f, "GET k"), STR("-STALE")));
    apply(&f, "Q.CONSUMER SPARE link 2 scanning CLEAR");
    CHECK(str_begins(apply(&f, "GET k"), STR("-STALE")));
    apply(&f, "Q.CONSUMER SPARE link 3 following SWAP");
    CHECK_STR(apply(&f, "GET k"), "$-1\r\n");
    fixture_done(&f);
}

TEST(origins, a_merged_partition_does_not_take_the_loss_term_of_another)
{
    static struct set s;

    set_init(&s, 1, false);
    configure(&s.parts[0].f, 5, ORIGIN_TYPE_LINKED, ORIGIN_WRITE_NONE);
    split_one(&s, 0);
    s.parts[1].f.ver = s.parts[0].f.ver;
    CHECK(note_loss(&s.parts[1].f, 9));
    s.ver = s.parts[0].f.ver = s.parts[1].f.ver + 1;
    merge_one(&s, 0);
    CHECK(note_loss(&s.parts[0].f, 2));
    set_done(&s);
}

TEST(origins, a_link_without_ids_for_a_flush_refuses_reads_after_a_loss)
{
    static struct set s;
    struct kv_fixture *f = &s.parts[0].f;

    set_init(&s, 1, false);
    do apply(f, "SET k old");
    while (str_equal(apply(f, "FLUSHDB"), STR("+OK\r\n")));
    begin_linked(f);
    CHECK(note_loss(f, 4));
    CHECK(str_begins(read_now(f, "GET k"), STR("-STALE")));
    set_done(&s);
}

TEST_MAIN(RUN(origins, a_miss_names_its_key_and_changes_nothing),
          RUN(origins, a_lease_has_one_holder_until_it_expires),
          RUN(origins, each_write_and_invalidation_removes_the_lease),
          RUN(origins, only_an_absent_answer_is_nil_and_only_until_it_expires),
          RUN(origins, a_local_delete_is_nil_only_within_its_transaction),
          RUN(origins, a_late_hit_asks_for_one_refresh),
          RUN(origins, the_change_feed_has_no_row_of_a_reserved_database),
          RUN(origins, a_mark_ends_only_with_its_own_version),
          RUN(origins, nothing_but_a_delivery_removes_a_pending_key),
          RUN(origins, expiry_eviction_and_failed_conditions_are_no_writes),
          RUN(origins, a_pending_delete_is_nil_without_a_load),
          RUN(origins, a_restored_write_yields_to_a_later_version_at_the_origin),
          RUN(origins, a_write_that_the_origin_cannot_take_is_undone),
          RUN(origins, the_limit_of_pending_keys_stops_a_prepare_but_no_commit),
          RUN(origins, eviction_reads_no_pending_mark_of_another_partition),
          RUN(origins, each_write_through_keeps_its_own_verdict),
          RUN(origins, a_refused_write_through_leaves_the_cache),
          RUN(origins, a_displaced_refusal_does_not_count_as_accepted),
          RUN(origins, older_settings_do_not_bring_a_dropped_origin_back),
          RUN(origins, a_series_keeps_its_base_until_a_delete_or_its_delivery),
          RUN(origins, the_base_of_a_hash_is_absent_or_its_fields),
          RUN(origins, a_copied_hash_sets_all_fields_and_a_renamed_one_is_refused),
          RUN(origins, a_write_waits_for_the_end_of_a_restored_series),
          RUN(origins, a_key_that_was_pending_without_a_base_replaces_no_value),
          RUN(origins, a_merge_takes_the_newer_settings),
          RUN(origins, a_loss_removes_the_keys_and_leases_of_a_link_once),
          RUN(origins, a_loss_leaves_other_keyspaces_alone),
          RUN(origins, a_loss_at_a_source_ends_the_subscriptions_of_its_caches),
          RUN(origins, a_mirror_refuses_reads_from_a_loss_until_a_later_scan_is_swapped_in),
          RUN(origins, a_merged_partition_does_not_take_the_loss_term_of_another),
          RUN(origins, a_link_without_ids_for_a_flush_refuses_reads_after_a_loss),
          RUN(origins, an_invalidated_pending_key_goes_once_it_is_delivered))
