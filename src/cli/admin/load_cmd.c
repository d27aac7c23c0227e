/* `quorate bench load`: its flags, and what it measured in words or as JSON. The rest of `quorate bench` is bench/bench.c. */
#include "base/mem.h"
#include "cli/client/profile.h"
#include "verify/bench/bench.h"
#include "verify/bench/load.h"
#include "verify/bench/load_template.h"
#include "cli/client/dial.h"
#include "cli/common/commands.h"
#include "cli/common/table.h"
#include "cli/common/values.h"
#include "model/core/topics.h"
#include "runtime/env/env_real.h"
#include "wire/json/json.h"
#include "wire/s3/request.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RATE_MAX   100000000u
#define LATE_TOLD  100 /* us, and a tenth of what servers took */
#define BUSY_SHARE 0.9

struct load_command {
    struct load_options o;
    char hosts[LOAD_PLACES_MAX][NODE_HOST_MAX];
    bool fill, json;
    struct tls_options tls;
    struct load_result *result;
};

/* ---- flags ---- */

static bool take_u32(const char *text, u64 min, u64 max, u32 *out)
{
    u64 number;

    if (!value_number(text, min, max, &number)) return false;
    *out = (u32)number;
    return true;
}

static bool take_rate(const char *text, struct load_command *c)
{
    c->o.rate = 0;
    return strcmp(text, "max") == 0 || value_number(text, 1, RATE_MAX, &c->o.rate);
}
static bool take_connections(const char *text, struct load_command *c)
{
    return take_u32(text, 1, LOAD_CONNECTIONS_MAX, &c->o.connections);
}
static bool take_pipeline(const char *text, struct load_command *c)
{
    return take_u32(text, 1, LOAD_PIPELINE_MAX, &c->o.pipeline);
}
static bool take_reads(const char *text, struct load_command *c)
{
    return take_u32(text, 0, 100, &c->o.reads);
}
static bool take_together(const char *text, struct load_command *c)
{
    return take_u32(text, 1, 1000, &c->o.together);
}
static bool take_command(const char *text, struct load_command *c)
{
    c->o.command = text;
    c->o.reads = 0;
    return load_template_words(text) > 0;
}
static bool take_wait(const char *text, struct load_command *c)
{
    return take_u32(text, 1, 1000, &c->o.wait);
}
static bool take_keys(const char *text, struct load_command *c)
{
    return value_number(text, 1, LOAD_KEYS_MAX, &c->o.keys.count);
}
static bool take_size(const char *text, struct load_command *c)
{
    return value_bytes(text, &c->o.value_bytes) && c->o.value_bytes <= 512 * MIB;
}
static bool take_duration(const char *text, struct load_command *c)
{
    return value_duration(text, &c->o.duration) && c->o.duration <= 1000000 * NANOS_SEC;
}
static bool take_warmup(const char *text, struct load_command *c)
{
    return value_duration(text, &c->o.warmup) && c->o.warmup <= 1000000 * NANOS_SEC;
}

static bool take_distribution(const char *text, struct load_command *c)
{
    char *end = NULL;

    c->o.keys.distribution = strcmp(text, "uniform") == 0 ? LOAD_UNIFORM : LOAD_ZIPFIAN;
    if (c->o.keys.distribution == LOAD_UNIFORM || strcmp(text, "zipfian") == 0) return true;
    if (strncmp(text, "zipfian:", 8) != 0) return false;
    c->o.keys.skew = strtod(text + 8, &end);
    return end != text + 8 && *end == 0 && isfinite(c->o.keys.skew) && c->o.keys.skew > 0 &&
           c->o.keys.skew <= 5;
}

static bool take_user(const char *text, struct load_command *c)
{
    c->o.user = text;
    return *text != 0;
}
static bool take_pass(const char *text, struct load_command *c)
{
    c->o.pass = text;
    return true;
}

static bool take_protocol(const char *text, struct load_command *c)
{
    const struct load_protocol *const all[] = {&load_redis, &load_etcd, &load_kafka, &load_s3};

    c->o.protocol = NULL;
    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        if (str_is_word(str_of(text), all[i]->name)) c->o.protocol = all[i];
    return c->o.protocol != NULL;
}
static bool take_topic(const char *text, struct load_command *c)
{
    c->o.topic = text;
    return core_topic_name_is_valid(str_of(text));
}
static bool take_bucket(const char *text, struct load_command *c)
{
    c->o.bucket = text;
    return s3_is_bucket_name(str_of(text));
}

static const struct flag {
    const char *name, *value, *help;
    bool (*take)(const char *text, struct load_command *c);
    const struct load_protocol *only; /* NULL: for all */
} flags[] = {
    {"--protocol", "NAME", "redis, etcd, kafka or s3 (redis)", take_protocol, NULL},
    {"--rate", "N", "total requests per second; max: as fast as the server answers (1000)",
     take_rate, NULL},
    {"--duration", "TIME", "length of the measurement (10s)", take_duration, NULL},
    {"--warmup", "TIME", "unmeasured load before the measurement (1s)", take_warmup, NULL},
    {"--connections", "N", "1 to 100000 (50)", take_connections, NULL},
    {"--pipeline", "N", "requests sent together on one connection (1)", take_pipeline, NULL},
    {"--reads", "PERCENT", "share of reads; the rest are writes (50)", take_reads, NULL},
    {"--keys", "N", "number of keys, named from key:000000000000 (100000)", take_keys, NULL},
    {"--distribution", "WORD", "key distribution: uniform, zipfian or zipfian:SKEW (uniform; 0.99)",
     take_distribution, NULL},
    {"--size", "BYTES", "value size (256)", take_size, NULL},
    {"--mset", "N", "redis: write with an MSET of N keys", take_together, &load_redis},
    {"--command", "WORDS",
     "redis: send this command instead, with the placeholders {key}, {n}, {random} and {value}",
     take_command, &load_redis},
    {"--wait", "N", "redis: count a write only if WAIT confirms N replicas within a second",
     take_wait, &load_redis},
    {"--topic", "NAME", "kafka: an existing topic", take_topic, &load_kafka},
    {"--batch", "N", "kafka: records in each Produce request, 1 to 1000 (1)", take_together,
     &load_kafka},
    {"--bucket", "NAME", "s3: an existing bucket", take_bucket, &load_s3},
    {"--user", "NAME",
     "user name; s3: access key (AWS_ACCESS_KEY_ID); redis on Quorate without users: a keyspace "
     "name",
     take_user, NULL},
    {"--pass", "WORD", "password; s3: secret key (AWS_SECRET_ACCESS_KEY)", take_pass, NULL},
};

static int print_help(void)
{
    puts(
        "usage: quorate bench load HOST:PORT... [flags]\n\n"
        "Send reads and writes to any server of Redis (GET, SET), etcd (Range, Put), Kafka (Fetch, "
        "Produce) or S3\n"
        "(GetObject, PutObject), and report throughput and latency. The benchmark overwrites the "
        "keys named below,\n"
        "or appends to the topic. Requests are scheduled at a fixed rate, and latency counts from "
        "the scheduled time, so a\n"
        "server stall counts against every request that it delays. Connections are spread over "
        "the addresses.\n");
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        printf("  %-14s %-8s %s\n", flags[i].name, flags[i].value, flags[i].help);
    puts("  --fill                  write every key first, so that reads find a value\n"
         "  --json                  print the results as JSON, with times in microseconds\n"
         "  --tls-ca       FILE     connect with TLS and trust these CA certificates; "
         "rediss://HOST:PORT trusts the system's\n\n"
         "examples:\n"
         "  quorate bench load localhost:6379 --fill\n"
         "  quorate bench load localhost:6379 --rate 20000 --reads 90 --distribution zipfian "
         "--duration 1m\n"
         "  quorate bench load localhost:6379 --rate max --pipeline 16      measure maximum "
         "throughput\n"
         "  quorate bench load localhost:6379 --fill --keys 10000000 --duration 0s   only write "
         "the keys\n"
         "  quorate bench load localhost:2379 --protocol etcd --fill\n"
         "  quorate bench load localhost:9092 --protocol kafka --topic load --reads 0 --batch 100\n"
         "  quorate bench load localhost:9000 --protocol s3 --bucket load --size 1MB --rate 50\n\n"
         "exit: 0 measured, 1 failed or no request was answered, 2 invalid options");
    return 0;
}

static int refuse(const char *what, const char *text)
{
    fprintf(stderr, "quorate bench load: %s%s; see quorate bench load --help\n", what, text);
    return 2;
}

static int take_place(struct load_command *c, const char *text)
{
    u32 i = c->o.place_count;
    struct http_place place;

    if (i == LOAD_PLACES_MAX) return refuse("give at most 16 addresses", "");
    if (!place_parse(text, &place)) return refuse("expected HOST:PORT, got: ", text);
    profile_check_target(&place);
    const struct tls_options *tls = place_wants_tls(&place, &c->tls) ? &c->tls : NULL;
    if (i && tls != c->o.tls) return refuse("either all addresses use TLS or none: ", text);
    c->o.tls = tls;
    snprintf(c->hosts[i], sizeof c->hosts[i], "%s", place.host);
    c->o.places[i].host = c->hosts[i];
    c->o.places[i].port = place.port;
    c->o.place_count++;
    return 0;
}

static const char *variable(const char *name, const char *fallback)
{
    const char *value = getenv(name);

    return value && *value ? value : fallback;
}

/* `given` has a bit for each row of `flags`. */
static int check_protocol(struct load_options *o, u64 given)
{
    for (size_t row = 0; row < ARRAY_LEN(flags); row++) {
        if (!(given & BIT(row)) || !flags[row].only || flags[row].only == o->protocol) continue;
        fprintf(stderr, "quorate bench load: %s needs --protocol %s\n", flags[row].name,
                flags[row].only->name);
        return 2;
    }
    if (o->protocol == &load_kafka && !o->topic)
        return refuse("--protocol kafka needs --topic", "");
    if (o->protocol == &load_s3 && !o->bucket) return refuse("--protocol s3 needs --bucket", "");
    if (o->pipeline > o->protocol->pipeline_max)
        return refuse("there is no --pipeline with --protocol ", o->protocol->name);
    u64 batch_bytes = u64_max(o->together, 1) * (o->value_bytes + 64);
    if (o->topic &&
        (batch_bytes > 64 * MIB || batch_bytes * o->connections * o->pipeline > LOAD_BYTES_MAX))
        return refuse("--batch times --size may be 64 MB at most, and 1 GB on all connections", "");
    if (o->bucket && !o->user && !o->pass) {
        o->user = variable("AWS_ACCESS_KEY_ID", NULL);
        o->pass = variable("AWS_SECRET_ACCESS_KEY", NULL);
    }
    if (!o->user && !o->pass) {
        o->pass = profile_value(o->bucket ? PROFILE_S3_SECRET : PROFILE_PASSWORD);
        if (o->pass) o->user = profile_value(o->bucket ? PROFILE_S3_KEY_ID : PROFILE_USER);
    }
    o->region = variable("AWS_REGION", variable("AWS_DEFAULT_REGION", "us-east-1"));
    return o->pass && !o->user && o->protocol != &load_redis ? refuse("--pass needs --user", "")
                                                             : 0;
}

static int take_words(struct load_command *c, int argc, char **argv)
{
    u64 given = 0;

    for (int i = 1; i < argc; i++) {
        const char *name = argv[i];
        size_t row = 0;
        if (strncmp(name, "--", 2) != 0) {
            int refused = take_place(c, name);
            if (refused) return refused;
            continue;
        }
        if (strcmp(name, "--fill") == 0 || strcmp(name, "--json") == 0) {
            *(name[2] == 'f' ? &c->fill : &c->json) = true;
            continue;
        }
        while (row < ARRAY_LEN(flags) && strcmp(flags[row].name, name) != 0) row++;
        if (row == ARRAY_LEN(flags)) return refuse("unknown flag ", name);
        if (i + 1 == argc || !flags[row].take(argv[++i], c)) {
            fprintf(stderr, "quorate bench load: %s: %s\n", name, flags[row].help);
            return 2;
        }
        given |= BIT(row);
    }
    if (c->o.place_count == 0) return refuse("the server address is missing: give HOST:PORT", "");
    if (check_protocol(&c->o, given)) return 2;
    if (c->o.user && !c->o.pass) return refuse("--user needs --pass", "");
    if (c->o.rate && c->o.pipeline > c->o.rate) return refuse("--pipeline is more than --rate", "");
    if ((unsigned __int128)c->o.connections * c->o.pipeline * (c->o.value_bytes + 64) >
        LOAD_BYTES_MAX)
        return refuse("--connections times --pipeline times --size may be 1 GB at most", "");
    return 0;
}

/* ---- results ---- */

static const struct {
    const char *text, *json;
    u32 per_million;
} percentiles[] = {
    {">p50", "p50", 500000},     {">p90", "p90", 900000},       {">p99", "p99", 990000},
    {">p99.9", "p99_9", 999000}, {">p99.99", "p99_99", 999900}, {">max", "max", 1000000},
};

static void print_row(struct table *t, const char *name, const struct fine_histogram *h)
{
    if (h->count == 0) return;
    table_cell(t, "%s", name);
    table_cell(t, "%lu", h->count);
    table_cell(t, "%.2f", (double)h->sum / (double)h->count / 1000);
    for (size_t i = 0; i < ARRAY_LEN(percentiles); i++)
        table_cell(t, "%.2f",
                   (double)fine_histogram_quantile(h, percentiles[i].per_million) / 1000);
}

/* What makes the figures mean something else, a line each. */
static void judge(const struct load_command *c, const struct fine_histogram *all, struct buf *out)
{
    const struct load_result *r = c->result;
    u64 late = fine_histogram_quantile(&r->late, 990000),
        usual = fine_histogram_quantile(all, 990000);
    double share = r->took ? (double)r->cpu / (double)r->took : 0;

    if (late > LATE_TOLD && late > usual / 10)
        buf_printf(out,
                   "the generator itself was late: 1%% of the requests were sent %.2f ms or more "
                   "behind schedule. Run it on a separate machine, or lower the rate\n",
                   (double)late / 1000);
    if (share > BUSY_SHARE)
        buf_printf(out, "the generator used %.0f%% of a core and may be the bottleneck\n",
                   share * 100);
    if (r->unsent)
        buf_printf(out,
                   "the server did not keep up: %lu scheduled requests never found a free "
                   "connection; their latency is the time until the end of the run\n",
                   r->unsent);
    if (r->misses)
        buf_printf(out, "%lu reads found no key: use --fill to write all keys first\n", r->misses);
}

static double rate_of(const struct load_result *r)
{
    return r->took ? (double)r->answered * 1e9 / (double)r->took : 0;
}

static void print_text(const struct load_command *c, const struct fine_histogram *all,
                       const struct buf *warnings)
{
    static const char *const headers[] = {"ms", ">requests", ">mean"};
    const char *names[3 + ARRAY_LEN(percentiles)];
    const struct load_result *r = c->result;
    struct table t;

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        names[i] = i < 3 ? headers[i] : percentiles[i - 3].text;
    printf("%.0f requests/s answered", rate_of(r));
    if (c->o.rate) printf(" of %lu/s scheduled", c->o.rate);
    printf(", over %.1f s; %u connections\n\n", (double)r->took / 1e9, c->o.connections);
    table_init(&t, names, ARRAY_LEN(names));
    print_row(&t, c->o.protocol->read_name, &r->reads);
    print_row(&t, c->o.command ? "command" : c->o.protocol->write_name, &r->writes);
    if (r->reads.count && r->writes.count) print_row(&t, "both", all);
    table_print(&t, "  ", stdout);
    for (u32 i = 0; i < r->error_count; i++)
        printf("%s%lu x %s", i ? ", " : "\nerrors: ", r->errors[i].count, r->errors[i].name);
    if (r->error_count) puts("");
    if (warnings->len) printf("\n%.*s", STR_ARG(buf_str(warnings)));
}

static void put_times(struct buf *out, bool *first, const char *name,
                      const struct fine_histogram *h)
{
    bool inner = true;

    json_put_name(out, first, name);
    buf_append_u8(out, '{');
    json_put_number(out, &inner, "count", h->count);
    json_put_number(out, &inner, "mean", h->count ? h->sum / h->count : 0);
    for (size_t i = 0; i < ARRAY_LEN(percentiles); i++)
        json_put_number(out, &inner, percentiles[i].json,
                        fine_histogram_quantile(h, percentiles[i].per_million));
    buf_append_u8(out, '}');
}

static void print_json(const struct load_command *c, const struct fine_histogram *all,
                       const struct buf *warnings)
{
    const struct load_result *r = c->result;
    struct buf out = {0};
    bool first = true, inner = true;

    buf_append_u8(&out, '{');
    json_put_number(&out, &first, "rate_due", c->o.rate);
    json_put_number(&out, &first, "rate", (u64)rate_of(r));
    json_put_number(&out, &first, "answered", r->answered);
    json_put_number(&out, &first, "took_us", r->took / 1000);
    json_put_number(&out, &first, "generator_cpu_us", r->cpu / 1000);
    json_put_number(&out, &first, "unsent", r->unsent);
    json_put_number(&out, &first, "misses", r->misses);
    put_times(&out, &first, "get_us", &r->reads);
    put_times(&out, &first, "set_us", &r->writes);
    put_times(&out, &first, "all_us", all);
    put_times(&out, &first, "late_us", &r->late);
    json_put_name(&out, &first, "errors");
    buf_append_u8(&out, '{');
    for (u32 i = 0; i < r->error_count; i++)
        json_put_number(&out, &inner, r->errors[i].name, r->errors[i].count);
    buf_append_u8(&out, '}');
    json_put_name(&out, &first, "warnings");
    buf_append_u8(&out, '[');
    for (str rest = buf_str(warnings); rest.len;) {
        size_t line = (size_t)((const u8 *)memchr(rest.at, '\n', rest.len) - rest.at);
        json_put(&out, str_from(rest.at, line));
        rest = str_from(rest.at + line + 1, rest.len - line - 1);
        if (rest.len) buf_append_u8(&out, ',');
    }
    buf_append_text(&out, "]}");
    printf("%.*s\n", STR_ARG(buf_str(&out)));
    buf_done(&out);
}

static int run(struct load_command *c)
{
    char problem[256] = "";

    if ((c->fill && !load_fill(&c->o, problem, sizeof problem)) ||
        (c->o.duration && !load_run(&c->o, c->result, problem, sizeof problem))) {
        fprintf(stderr, "quorate bench load: %s\n", problem);
        return 1;
    }
    if (!c->o.duration) return 0;
    struct fine_histogram *all = mem_zalloc(sizeof *all);
    struct buf warnings = {0};
    fine_histogram_merge(all, &c->result->reads);
    fine_histogram_merge(all, &c->result->writes);
    judge(c, all, &warnings);
    (c->json ? print_json : print_text)(c, all, &warnings);
    buf_done(&warnings);
    mem_free(all);
    return c->result->answered ? 0 : 1;
}

static int load_main(int argc, char **argv)
{
    struct load_command *c = mem_zalloc(sizeof *c);

    c->o = (struct load_options){.protocol = &load_redis,
                                 .rate = 1000,
                                 .connections = 50,
                                 .pipeline = 1,
                                 .reads = 50,
                                 .keys = {.count = 100000, .skew = 0.99},
                                 .value_bytes = 256,
                                 .warmup = NANOS_SEC,
                                 .duration = 10 * NANOS_SEC,
                                 .seed = env_real_random()};
    c->result = mem_zalloc(sizeof *c->result);
    int status = take_words(c, argc, argv);
    if (!status) status = run(c);
    mem_free(c->result);
    mem_free(c);
    return status;
}

int bench_command_main(int argc, char **argv)
{
    if (argc > 1 && strcmp(argv[1], "--protocols") == 0) return protocols_main(argc - 1, argv + 1);
    if (argc < 2 || strcmp(argv[1], "load") != 0) return bench_main(argc, argv);
    for (int i = 2; i < argc; i++)
        if (strcmp(argv[i], "--help") == 0 || strcmp(argv[i], "-h") == 0) return print_help();
    return load_main(argc - 1, argv + 1);
}
