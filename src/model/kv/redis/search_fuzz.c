/* The input is lines, the words of a request. With SCHEMA among them they are a definition instead.
 * A partition gives the same share with its index and by a scan, and any bytes merge or are refused. */
#include "model/kv/redis/call.h"
#include "model/kv/redis/search.h"
#include "model/search/indexes.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

enum { WORDS_MAX = 64 };

struct keyspace {
    struct kvs_image *image;
    struct kvs *kvs;
    struct store *store;
    struct machine *machine;
    struct search_budget budget;
    u64 ver;
};

static u32 split_words(str text, u8 separator, str *out)
{
    u32 count = 0;

    while (text.len && count < WORDS_MAX) {
        const u8 *end = memchr(text.at, separator, text.len);
        size_t len = end ? (size_t)(end - text.at) : text.len;
        out[count++] = str_from(text.at, len);
        text = str_from(text.at + len + (end != NULL), text.len - len - (end != NULL));
    }
    return count;
}

static void run(struct keyspace *k, const str *argv, u32 argc, bool writes, struct buf *reply)
{
    struct buf body = {0};
    bool need_tick;

    entry_encode_command(0, argv, argc, &body);
    struct entry e = {.apply_ver = ENTRY_APPLY_VER_MAX,
                      .op = ENTRY_COMMAND,
                      .hlc = ++k->ver << 12,
                      .body = buf_str(&body)};
    err failed = writes ? kv_apply(k->machine, &e, k->ver, reply)
                        : kv_read(k->machine, &e, 0, 0, reply, &need_tick);
    assert(!failed);
    buf_done(&body);
}

static void open_keyspace(struct keyspace *k)
{
    static const char *const writes[] = {
        "HSET|a|t|running shoes, red|g|Red,b c|n|1.5|p|13.3,38.1",
        "HSET|b|t|the runs|g||n|-7|p|15,37", "HSET|c|x|y",
        "JSON.SET|j|$|{\"t\":[\"a b\",null],\"g\":true,\"n\":[1,2],\"p\":\"1,2\"}"};
    struct buf ignored = {0};
    str argv[WORDS_MAX];

    k->image = kvs_image_new();
    k->kvs = kvs_memory_open(k->image);
    k->store = store_new(k->kvs, &(struct store_options){.part = 1, .memory_bytes_max = 64 * MIB});
    k->machine = kv_machine_new(kv_new(k->store, &(struct kv_options){.value_bytes_max = MIB}));
    kv_machine_share_budget(k->machine, &k->budget);
    for (u32 i = 0; i < ARRAY_LEN(writes); i++)
        run(k, argv, split_words(str_of(writes[i]), '|', argv), true, &ignored);
    buf_done(&ignored);
}

static void merge(const str *argv, u32 argc, str share)
{
    struct problem error = {0};
    struct search_schema *schema = search_schema_new(argv[1], &error);
    struct search_request request;
    struct search_results results;
    struct buf reply = {0};

    if (!schema) return;
    if (search_request_parse(&request, kv_search_command_of(command_find(&kv_commands, argv[0])),
                             schema, argv + 2, argc - 2, &error)) {
        search_results_init(&results, &request, MIB);
        if (search_results_merge(&results, share)) search_results_finish(&results);
        search_reply(&results, STR("index"), &(struct resp_writer){&reply, 2 + argc % 2});
        assert(resp_value_length(buf_str(&reply)) == reply.len);
        search_results_done(&results);
    }
    search_request_done(&request);
    search_schema_unref(schema);
    buf_done(&reply);
}

static void ask_both_ways(struct keyspace *k, const str *argv, u32 argc)
{
    struct buf replies[2] = {{0}};
    str shares[2] = {{0}}, whole;

    for (u32 has_index = 0; has_index < 2; has_index++) {
        kv_machine_define_indexes(
            k->machine, &(struct search_definitions){.texts = &argv[1], .count = has_index});
        for (bool more = true; more;) {
            more = false;
            err e = kv_build_indexes(k->machine, &more);
            assert(!e);
        }
        run(k, argv, argc, false, &replies[has_index]);
        str reply = buf_str(&replies[has_index]);
        if (resp_take_bulk(&reply, &whole, &shares[has_index]))
            merge(argv, argc, shares[has_index]);
    }
    enum { COUNTS = 1 + 4 + 8 }; /* the stats differ, and groups come in another order */
    assert(!shares[0].len || !shares[1].len || mem_equal(shares[0].at, shares[1].at, COUNTS));
    buf_done(&replies[0]);
    buf_done(&replies[1]);
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct keyspace k = {.budget.bytes_max = 64 * MIB};
    struct buf definition = {0};
    str argv[2 + WORDS_MAX], usual[WORDS_MAX];
    u32 count = split_words(str_from(data, size), '\n', argv + 2);

    if (!count) return 0;
    if (memmem(data, size, "SCHEMA", 6)) {
        words_encode(argv + 2, count, &definition);
        argv[2] = STR("*");
        count = 1;
    } else {
        words_encode(
            usual,
            split_words(STR("SCHEMA t TEXT SORTABLE g TAG INDEXEMPTY n NUMERIC INDEXMISSING p GEO"),
                        ' ', usual),
            &definition);
    }
    argv[1] = buf_str(&definition);
    open_keyspace(&k);
    for (u32 aggregates = 0; aggregates < 2; aggregates++) {
        argv[0] = aggregates ? STR("FT.AGGREGATE") : STR("FT.SEARCH");
        ask_both_ways(&k, argv, 2 + count);
        merge(argv, 2 + count, argv[1 + count]);
    }
    k.machine->ops->free(k.machine);
    store_free(k.store);
    k.kvs->ops->close(k.kvs);
    kvs_image_free(k.image);
    buf_done(&definition);
    return 0;
}
