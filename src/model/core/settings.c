/* Settings are rows of a table: a name, what it may be, what it is unless said. A name or value
 * that does not fit is refused with what would. docs/formats/core.md lists them; the numbers are
 * the wire's. */
#include "algorithms/consistency/level.h"
#include "model/core/conflict.h"
#include "model/core/core_internal.h"
#include "model/core/reads.h"
#include "model/core/sketch.h"
#include "replica/machine/cache.h"
#include "replica/machine/notices.h"
#include "replica/machine/stream_nodes.h"

#include <stdio.h>

struct setting {
    const char *name;
    u64 least, most, normal;
    const char *const *words; /* instead of numbers */
    bool fixed;               /* only at creation */
    bool is_partitions;       /* hash:N or range */
    bool is_level;            /* a word of consistency/level.h */
    u8 since;                 /* the cluster's level that brought it; 0: it was always there */
    bool is_bytes;            /* a number that may have a unit: 1gb */
};

static const char *const consistency_words[] = {"linearizable", "eventual", "causal", "byzantine", NULL};
static const char *const leader_words[] = {"yes", "none", NULL};
static const char *const durability_words[] = {"disk", "memory", NULL};
static const char *const conflict_words[CORE_CONFLICTS + 1] = {"merge", "lww", "siblings", NULL};
static const char *const sloppy_words[] = {"off", "on", NULL};
static const char *const auth_words[] = {"optional", "required", NULL};
static const char *const residency_words[] = {"none", "stored", "strict", NULL};
static const char *const subjects_words[] = {"none", "hashtag", NULL};
static const char *const priority_words[] = {"auto", "normal", "high", NULL};
static const char *const pipelines_words[] = {"parallel", "ordered", NULL};
static const char *const contracts_words[] = {"optional", "only", NULL};
static const char *const paused_words[] = {"no", "yes", NULL};
static const char *const drop_words[] = {"unset", "erase", "keep", NULL};
static const char *const anonymous_words[] = {"inherited", "local", NULL};
/* Letters of this word, not the word. */
static const char *const notice_letters[] = {NOTICE_LETTERS, NULL};

static const char *const code_names[] = {NULL}; /* DATA+PARITY */
static const char *const model_names[] = {NULL}; /* core_model_at has them */
static const char *const lock_names[] = {"none", NULL};
static const char *const spans_of_time[] = {"none", NULL}; /* or a number of seconds, which may have a unit */

static const struct setting cluster_settings[CORE_CLUSTER_SETTINGS] = {
    [CORE_REPLACE_AFTER_S] = {"replace-after", 10, 30 * 86400, 300, NULL, false, false, false, 0, false},
    [CORE_MOVES_PER_NODE] = {"moves-per-node", 1, 64, 2, NULL, false, false, false, 0, false},
    [CORE_MOVES_AT_ONCE] = {"moves-at-once", 1, 1000, 64, NULL, false, false, false, 0, false},
    [CORE_PAUSED] = {"paused", 0, 1, 0, paused_words, false, false, false, 0, false},
    [CORE_SPLIT_BYTES] = {"split-bytes", 1 << 20, 1ULL << 40, 1ULL << 30, NULL, false, false, false, 0, false},
    [CORE_MERGE_BYTES] = {"merge-bytes", 0, 1ULL << 38, 128ULL << 20, NULL, false, false, false, 0, false},
    [CORE_SPLIT_LOAD] = {"split-load", 0, 1000 * 1000 * 1000, 0, NULL, false, false, false, 0, false},
    [CORE_CLOCK_BOUND] = {"clock-bound", 0, 1000, 20, NULL, false, false, false, 2, false},
    [CORE_ANONYMOUS_LOCAL] = {"anonymous", 0, 1, 0, anonymous_words, false, false, false, 3, false},
    [CORE_GARBAGE_DELAY_S] = {"garbage-delay", 1, 30 * 86400, 900, NULL, false, false, false, 3, false},
    [CORE_SCRUB_INTERVAL_S] = {"scrub-interval", 1, 366 * 86400, 30 * 86400, NULL, false, false, false, 3, false},
    [CORE_CHUNK_GROUPS] = {"chunk-groups", 4, CORE_HASH_PARTS_MAX, 256, NULL, false, false, false, 3, false},
    [CORE_DROP] = {"drop", 0, CORE_DROP_KEEP, CORE_DROP_UNSET, drop_words, false, false, false, 4, false},
    [CORE_DROP_GRACE_S] = {"drop-grace", 1, 366 * 86400, 86400, NULL, false, false, false, 4, false},
    [CORE_FORECAST_TARGET] = {"forecast-target", 1, 100, 60, NULL, false, false, false, 4, false},
    [CORE_FORECAST_LEAD_S] = {"forecast-lead", 1, 12 * 3600, 3600, NULL, false, false, false, 4, false},
};

static const struct setting keyspace_settings[CORE_KEYSPACE_SETTINGS] = {
    [CORE_REPLICAS] = {"replicas", 1, CORE_VOTERS_MAX, 3, NULL, false, false, false, 0, false},
    [CORE_PARTITIONS] = {"partitions", 0, CORE_HASH_PARTS_MAX, 1, NULL, true, true, false, 0, false},
    [CORE_CONSISTENCY] = {"consistency", 0, 3, 0, consistency_words, true, false, false, 0, false},
    [CORE_DURABILITY] = {"durability", 0, 1, 0, durability_words, false, false, false, 0, false},
    [CORE_VALUE_BYTES_MAX] = {"value-bytes-max", 1024, 1ULL << 29, 16ULL << 20, NULL, false, false, false, 0, false},
    [CORE_LEVEL] = {"level", 0, UINT64_MAX, LEVEL_LEASE, NULL, false, false, true, 0, false},
    [CORE_MAXMEMORY] = {"maxmemory", 0, 1ULL << 50, 0, NULL, false, false, false, 2, true},
    [CORE_POLICY] = {"policy", 0, CACHE_POLICIES - 1, CACHE_NOEVICTION, cache_policy_words, false, false, false, 2, false},
    [CORE_SAMPLES] = {"samples", 1, 64, 5, NULL, false, false, false, 2, false},
    [CORE_NOTIFY] = {"notify", 0, UINT64_MAX, 0, notice_letters, false, false, false, 2, false},
    [CORE_READ] = {"read", 0, CORE_VOTERS_MAX, 0, NULL, false, false, false, 2, false},
    [CORE_WRITE] = {"write", 0, CORE_VOTERS_MAX, 0, NULL, false, false, false, 2, false},
    [CORE_FENCE] = {"require-fence", 0, UINT64_MAX, 0, lock_names, false, false, false, 2, false},
    [CORE_SLOPPY] = {"sloppy", 0, 1, 0, sloppy_words, false, false, false, 2, false},
    [CORE_CONFLICT] = {"conflict", 0, UINT64_MAX, CORE_CONFLICT_MERGE, conflict_words, false, false, false, 2, false},
    [CORE_LEADER] = {"leader", 0, 1, CORE_LED, leader_words, true, false, false, 2, false},
    [CORE_F] = {"f", 0, (CORE_VOTERS_MAX - 1) / 3, 0, NULL, true, false, false, 2, false},
    [CORE_HISTORY] = {"history", 0, 30 * 86400, 0, spans_of_time, false, false, false, 2, false},
    [CORE_HISTORY_BYTES] = {"history-bytes", MIB, 16ULL << 30, 64 * MIB, NULL, false, false, false, 2, true},
    [CORE_STREAM_NODE_ENTRIES] = {"stream-node-max-entries", 0, INT64_MAX, STREAM_NODE_ENTRIES, NULL, false, false, false, 3, false},
    [CORE_STREAM_NODE_BYTES] = {"stream-node-max-bytes", 0, INT64_MAX, STREAM_NODE_BYTES, NULL, false, false, false, 3, true},
    [CORE_MODEL] = {"model", 0, UINT64_MAX, 0, model_names, true, false, false, 3, false},
    [CORE_HISTORY_REVISIONS] = {"history-revisions", 0, 1ULL << 40, 0, NULL, false, false, false, 3, false},
    [CORE_AUTH] = {"auth", 0, 1, CORE_AUTH_OPTIONAL, auth_words, false, false, false, 3, false},
    [CORE_CODE] = {"code", 0, UINT64_MAX, CORE_CODE_SETTING(1, 2), code_names, true, false, false, 3, false},
    [CORE_PUBLIC] = {"public", 0, 1, 0, paused_words, false, false, false, 3, false},
    [CORE_MAX_REQUESTS] = {"max-requests", 0, 1000 * 1000 * 1000, 0, NULL, false, false, false, 3, false},
    [CORE_MAX_CONNECTIONS] = {"max-connections", 0, 1000 * 1000 * 1000, 0, NULL, false, false, false, 3, false},
    [CORE_RESIDENCY] = {"residency", 0, 2, 0, residency_words, false, false, false, 3, false},
    [CORE_SUBJECTS] = {"subjects", 0, 1, 0, subjects_words, true, false, false, 3, false},
    [CORE_DISK_QUOTA] = {"disk-quota", 0, INT64_MAX, 0, NULL, false, false, false, 4, true},
    [CORE_WEIGHT] = {"weight", 1, CORE_WEIGHT_MAX, CORE_WEIGHT_DEFAULT, NULL, false, false, false, 4, false},
    [CORE_PRIORITY] = {"priority", 0, CORE_PRIORITY_HIGH, CORE_PRIORITY_AUTO, priority_words, false, false, false, 4, false},
    [CORE_PIPELINES] = {"pipelines", 0, 1, 0, pipelines_words, false, false, false, 4, false},
    [CORE_CONTRACTS] = {"contracts", 0, 1, 0, contracts_words, true, false, false, 4, false},
};
_Static_assert(CORE_KEYSPACE_SETTINGS <= 64, "a model has a bit for each setting");

/* Only the command TOPIC sets the texts from CORE_RETAIN_FOR on. */
#define KEYSPACE_TEXTS CORE_RETAIN_FOR

static const struct text_setting {
    const char *name;
    u8 since; /* the cluster's level that brought it */
    bool is_list; /* `none` is the empty one */
} text_settings[KEYSPACE_TEXTS] = {
    [CORE_DESCRIPTION] = {"description", 3, false},
    [CORE_DATACENTRES] = {"datacentres", 3, true},
    [CORE_LEADERS] = {"leaders", 3, true},
    [CORE_OBSERVERS] = {"observers", 3, true},
};

static void defaults(const struct setting *table, u32 count, u64 *values)
{
    for (u32 i = 0; i < count; i++) values[i] = table[i].normal;
}

void core_settings_default(u64 cluster[CORE_CLUSTER_SETTINGS])
{
    defaults(cluster_settings, CORE_CLUSTER_SETTINGS, cluster);
}

void core_keyspace_settings_default(u64 keyspace[CORE_KEYSPACE_SETTINGS])
{
    defaults(keyspace_settings, CORE_KEYSPACE_SETTINGS, keyspace);
}

static void add_word(char *text, size_t size, const char *separator, const char *word)
{
    size_t used = strlen(text);

    snprintf(text + used, size - used, "%s%s", used ? separator : "", word);
}

/* ---- the name of a lock: letters as digits to the base 39, the first one highest ---- */

static const char lock_letters[] = " abcdefghijklmnopqrstuvwxyz0123456789-_";
enum { LOCK_NAME_MAX = 12, LOCK_BASE = sizeof lock_letters - 1 };

bool core_lock_name_parse(str name, u64 *out)
{
    u64 value = 0;

    if (!name.len || name.len > LOCK_NAME_MAX) return false;
    for (size_t i = 0; i < name.len; i++) {
        const char *at = name.at[i] > ' ' ? memchr(lock_letters, name.at[i], LOCK_BASE) : NULL;
        if (!at) return false;
        value = value * LOCK_BASE + (u64)(at - lock_letters);
    }
    *out = value;
    return true;
}

void core_lock_name_print(u64 value, struct buf *out)
{
    char text[LOCK_NAME_MAX + 1];
    size_t at = sizeof text;

    for (; value && at; value /= LOCK_BASE) text[--at] = lock_letters[value % LOCK_BASE];
    buf_append(out, text + at, sizeof text - at);
}

/* ---- times: 90, 90s, 30m, 1h, 7d ---- */

static const struct {
    char letter;
    u32 seconds;
} time_units[] = {{'d', 86400}, {'h', 3600}, {'m', 60}, {'s', 1}};

bool core_time_parse(str text, u64 most, u64 *out)
{
    u32 unit = 1;
    i64 n;

    for (u32 i = 0; text.len && i < ARRAY_LEN(time_units); i++) {
        if (text.at[text.len - 1] != time_units[i].letter) continue;
        unit = time_units[i].seconds;
        text.len--;
        break;
    }
    if (!str_to_i64(text, &n) || n < 0 || (u64)n > most / unit) return false;
    *out = (u64)n * unit;
    return true;
}

static void print_time(u64 seconds, struct buf *out)
{
    u32 i = 0;

    while (seconds % time_units[i].seconds) i++;
    buf_printf(out, "%llu%c", (unsigned long long)(seconds / time_units[i].seconds), time_units[i].letter);
}

/* What the value of a setting may be, in words. */
static void describe(const struct setting *s, char *out, size_t size)
{
    out[0] = 0;
    if (s->is_partitions) {
        snprintf(out, size, "hash:1 to hash:%llu, or range", (unsigned long long)s->most);
    } else if (s->is_level) {
        snprintf(out, size, "%s", LEVEL_WORDS);
    } else if (s->words == notice_letters) {
        snprintf(out, size, "letters of %s, or none", NOTICE_LETTERS);
    } else if (s->words == spans_of_time) {
        snprintf(out, size, "a time of up to %llu days, like 90s, 30m, 1h or 7d, or none", (unsigned long long)s->most / 86400);
    } else if (s->words == lock_names) {
        snprintf(out, size, "the name of a lock, up to %d of a-z, 0-9, - and _, or none", LOCK_NAME_MAX);
    } else if (s->words == code_names) {
        snprintf(out, size, "DATA+PARITY fragments, like 4+2: at most 14, with 1 to 3 of parity; 1+2 is three copies");
    } else if (s->words == model_names) {
        for (u64 i = 0; core_model_at(i); i++) /* only a restore fills a ledger's copy */
            if (!core_model_at(i)->is_internal && i != CORE_MODEL_LEDGER_COPY) add_word(out, size, " or ", core_model_at(i)->name);
    } else if (s->words) {
        for (u32 i = 0; s->words[i]; i++) add_word(out, size, " or ", s->words[i]);
        if (s->words == conflict_words) add_word(out, size, " or ", "function:NAME, of up to 10 letters, digits and '_'");
    } else {
        snprintf(out, size, "a number from %llu to %llu%s", (unsigned long long)s->least,
                 (unsigned long long)s->most, s->is_bytes ? ", or one like 64mb or 1gb" : "");
    }
}

static bool parse_number(const struct setting *s, str text, u64 *out)
{
    i64 n;

    bool good = s->is_bytes ? str_to_bytes(text, &n) : str_to_i64(text, &n);
    if (!good || n < 0) return false;
    if ((u64)n < s->least || (u64)n > s->most) return false;
    *out = (u64)n;
    return true;
}

static bool parse_level(str text, u64 *out)
{
    struct level l;

    if (!level_parse(text, &l)) return false;
    *out = level_to_u64(l);
    return true;
}

static bool parse_model(str text, u64 *out)
{
    for (u64 i = 0; core_model_at(i); i++) {
        if (core_model_at(i)->is_internal || !str_equal(text, str_of(core_model_at(i)->name))) continue;
        *out = i;
        return true;
    }
    return false;
}

static bool parse(const struct setting *s, str text, u64 *out)
{
    if (s->is_level) return parse_level(text, out);
    if (s->words == model_names) return parse_model(text, out);
    if (s->words == code_names) return core_code_parse(text, out);
    if (s->words == notice_letters) return notice_flags_parse(text, out);
    if (s->is_partitions) {
        if (str_equal(text, STR("range"))) {
            *out = 0;
            return true;
        }
        if (text.len < 5 || memcmp(text.at, "hash:", 5) != 0) return false;
        return parse_number(s, str_from(text.at + 5, text.len - 5), out) && *out > 0;
    }
    if (!s->words) return parse_number(s, text, out);
    if (s->words == conflict_words && text.len > 9 && mem_equal(text.at, "function:", 9))
        return core_conflict_of_function(str_from(text.at + 9, text.len - 9), out);
    if (s->words == lock_names && !str_equal(text, STR("none"))) return core_lock_name_parse(text, out);
    if (s->words == spans_of_time && !str_equal(text, STR("none"))) return core_time_parse(text, s->most, out);
    for (u32 i = 0; s->words[i]; i++) {
        if (!str_equal(text, str_of(s->words[i]))) continue;
        *out = i;
        return true;
    }
    return false;
}

/* Text of others inside our sentence: what is not plain is shown as '?'. */
static void plain(str s, char *out, size_t size)
{
    size_t len = size_min(s.len, size - 1);

    for (size_t i = 0; i < len; i++) out[i] = s.at[i] >= ' ' && s.at[i] < 127 ? (char)s.at[i] : '?';
    out[len] = 0;
}

static bool level_has(struct core_call *call, const char *name, u8 since)
{
    if (since <= call->core->cluster.version) return true;
    core_refuse(call, CORE_VERSION, "%s needs level %u and the cluster works at %u: when all nodes know that, "
                "quorate version raise", name, since, call->core->cluster.version);
    return false;
}

bool core_text_is_valid(str text)
{
    for (size_t at = 0; at < text.len;) {
        u32 len = text.at[at] < 0x80 ? 1 : str_utf8(str_from(text.at + at, text.len - at));
        if (!len || !text.at[at]) return false;
        at += len;
    }
    return true;
}

static bool take_text(struct core_call *call, const struct text_setting *s, str value, str *out)
{
    if (!level_has(call, s->name, s->since)) return false;
    if (!core_text_is_valid(value)) {
        core_refuse(call, CORE_INVALID, "%s is text in UTF-8, without the byte 0", s->name);
        return false;
    }
    *out = s->is_list && str_equal(value, STR("none")) ? STR("") : value;
    return true;
}

/* `texts` is NULL for the cluster, which has no text settings. */
static bool take_row(struct core_call *call, const struct setting *table, u32 count,
                     const struct core_setting_row *row, bool creating, u64 *values, str *texts)
{
    char name[40], value[40], may[512];

    for (u32 i = 0; texts && i < KEYSPACE_TEXTS; i++)
        if (str_equal(row->name, str_of(text_settings[i].name)))
            return take_text(call, &text_settings[i], row->value, &texts[i]);
    plain(row->name, name, sizeof name);
    plain(row->value, value, sizeof value);
    for (u32 i = 0; i < count; i++) {
        const struct setting *s = &table[i];
        u64 number;
        if (!str_equal(row->name, str_of(s->name))) continue;
        if (!level_has(call, s->name, s->since)) return false;
        if (!parse(s, row->value, &number) ||
            (s->words == model_names && number == CORE_MODEL_LEDGER_COPY && call->core->cluster.version < 4)) {
            describe(s, may, sizeof may);
            core_refuse(
                call, CORE_INVALID,
                CORE_WORDING(call, "%s=%s does not fit: %s is %s", "%s=%s is not valid: %s is %s"),
                name, value, s->name, may);
            return false;
        }
        if (s->fixed && !creating && number != values[i]) {
            core_refuse(call, CORE_INVALID,
                        "%s is chosen when a keyspace is created: create another one and copy",
                        name);
            return false;
        }
        values[i] = number;
        return true;
    }
    may[0] = 0;
    u32 level = CORE_WORDING(call, 2, call->core->cluster.version);
    for (u32 i = 0; i < count; i++)
        if (table[i].since <= level) add_word(may, sizeof may, ", ", table[i].name);
    for (u32 i = 0; texts && i < KEYSPACE_TEXTS; i++)
        if (text_settings[i].since <= level) add_word(may, sizeof may, ", ", text_settings[i].name);
    core_refuse(call, CORE_INVALID, "there is no setting %s here; there are: %s", name, may);
    return false;
}

static bool take(struct core_call *call, const struct setting *table, u32 count, bool creating,
                 u64 *values, str *texts)
{
    for (u32 i = 0; i < call->cmd->row_count; i++)
        if (!take_row(call, table, count, &call->cmd->rows[i], creating, values, texts)) return false;
    return true;
}

bool core_settings_take(struct core_call *call, u64 values[CORE_CLUSTER_SETTINGS])
{
    if (!take(call, cluster_settings, CORE_CLUSTER_SETTINGS, true, values, NULL)) return false;
    if (values[CORE_ANONYMOUS_LOCAL] < call->core->cluster.settings[CORE_ANONYMOUS_LOCAL]) {
        core_refuse(call, CORE_INVALID,
                    "anonymous=local is final: a node serves other hosts without credentials only "
                    "if it is started with --insecure");
        return false;
    }
    if (values[CORE_MERGE_BYTES] <= values[CORE_SPLIT_BYTES] / 2) return true;
    core_refuse(
        call, CORE_INVALID,
        CORE_WORDING(
            call,
            "merge-bytes must be at most half of split-bytes, or what is merged is split again",
            "merge-bytes must be at most half of split-bytes, or merged partitions would split "
            "again"));
    return false;
}

bool core_model_has_setting(const struct core_model *m, enum core_keyspace_setting s)
{
    return s == CORE_MODEL || (m->settings >> s & 1);
}

static bool model_allows(struct core_call *call, const u64 values[CORE_KEYSPACE_SETTINGS],
                         const str texts[CORE_TEXT_SETTINGS])
{
    const struct core_model *model = core_model_at(values[CORE_MODEL]);
    const char *invalid = NULL;

    for (u32 s = 0; s < CORE_KEYSPACE_SETTINGS; s++)
        if (values[s] != keyspace_settings[s].normal && !core_model_has_setting(model, s))
            invalid = keyspace_settings[s].name;
    for (u32 s = 0; s < KEYSPACE_TEXTS; s++)
        if (texts[s].len && !(model->texts & BIT(s))) invalid = text_settings[s].name;
    if (invalid)
        core_refuse(call, CORE_INVALID, "a keyspace with model=%s has no setting %s", model->name, invalid);
    return !invalid;
}

bool core_keyspace_settings_take(struct core_call *call, u64 values[CORE_KEYSPACE_SETTINGS],
                                 str texts[CORE_TEXT_SETTINGS], bool creating)
{
    return take(call, keyspace_settings, CORE_KEYSPACE_SETTINGS, creating, values, texts) &&
           model_allows(call, values, texts);
}

bool core_resolve_keyspace_setting(enum core_keyspace_setting s, str text, u64 *out)
{
    return parse(&keyspace_settings[s], text, out);
}

u32 core_reads(const struct core_keyspace *k)
{
    u64 replicas = k->settings[CORE_REPLICAS], reads = k->settings[CORE_READ];
    u64 writes = k->settings[CORE_WRITE] ? k->settings[CORE_WRITE] : replicas / 2 + 1;
    struct level l;

    if (!level_from_u64(k->settings[CORE_LEVEL], &l) || level_is_leaders(l))
        return (u32)(reads ? reads : replicas / 2 + 1);
    if (!level_bounds_age(l)) return 1;
    return (u32)(k->settings[CORE_SLOPPY] ? replicas : replicas - u64_min(writes, replicas) + 1);
}

bool core_quorums_overlap(const struct core_keyspace *k)
{
    u64 replicas = k->settings[CORE_REPLICAS], writes = k->settings[CORE_WRITE];

    return !k->settings[CORE_SLOPPY] && core_reads(k) + (writes ? writes : replicas / 2 + 1) > replicas;
}

/* ---- as people read them ---- */

static void print_value(const struct setting *s, u64 value, struct buf *out)
{
    struct level l;
    char room[CORE_CONFLICT_FUNCTION_MAX];

    if (s->words == conflict_words && value >= CORE_CONFLICTS)
        buf_printf(out, "function:%.*s", STR_ARG(core_conflict_function(value, room)));
    else if (s->is_level && level_from_u64(value, &l))
        level_print(l, out);
    else if (s->is_partitions && value == 0)
        buf_append_text(out, "range");
    else if (s->is_partitions)
        buf_printf(out, "hash:%llu", (unsigned long long)value);
    else if (s->words == notice_letters)
        notice_flags_print(value, out);
    else if (s->words == code_names)
        core_code_print(value, out);
    else if (s->words == model_names)
        buf_append_text(out, core_model_at(value)->name);
    else if (s->words == lock_names && value)
        core_lock_name_print(value, out);
    else if (s->words == spans_of_time && value)
        print_time(value, out);
    else if (s->words && value <= s->most)
        buf_append_text(out, s->words[value]);
    else
        buf_printf(out, "%llu", (unsigned long long)value);
}

const char *core_setting_name(enum core_cluster_setting s)
{
    assert(s < CORE_CLUSTER_SETTINGS);
    return cluster_settings[s].name;
}

void core_setting_print(enum core_cluster_setting s, u64 value, struct buf *out)
{
    assert(s < CORE_CLUSTER_SETTINGS);
    print_value(&cluster_settings[s], value, out);
}

const char *core_keyspace_setting_name(enum core_keyspace_setting s)
{
    assert(s < CORE_KEYSPACE_SETTINGS);
    return keyspace_settings[s].name;
}

const char *core_text_setting_name(enum core_text_setting s)
{
    assert(s < CORE_TEXT_SETTINGS);
    return s == CORE_RETAIN_FOR ? "retain-for" : text_settings[s].name;
}

void core_keyspace_setting_print(enum core_keyspace_setting s, u64 value, struct buf *out)
{
    assert(s < CORE_KEYSPACE_SETTINGS);
    print_value(&keyspace_settings[s], value, out);
}

u32 core_stream_nodes(const u64 settings[CORE_KEYSPACE_SETTINGS])
{
    return stream_nodes_pack(settings[CORE_STREAM_NODE_ENTRIES], settings[CORE_STREAM_NODE_BYTES]);
}
