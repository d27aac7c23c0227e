#include "algorithms/consistency/advice.h"

#include "base/str.h"

#define OF_ANY_REPLICA (BIT(ANOMALY_OLD) | BIT(ANOMALY_APART))
#define WITHOUT_MEMORY (BIT(ANOMALY_BACK) | BIT(ANOMALY_OWN) | BIT(ANOMALY_ELSEWHERE))

const enum level_kind advised_levels[ADVISED_LEVELS] = {LEVEL_LOCAL, LEVEL_STALE, LEVEL_SEQUENTIAL,
                                                        LEVEL_SESSION, LEVEL_LEASE};

/* Linearizable reads of every key compose, so they allow no anomaly across partitions either. */
u32 level_anomalies(enum level_kind kind)
{
    static const u32 allowed[LEVEL_KINDS] = {
        [LEVEL_STALE] = OF_ANY_REPLICA | WITHOUT_MEMORY,
        [LEVEL_SEQUENTIAL] = BIT(ANOMALY_OLD) | BIT(ANOMALY_TOO_OLD) | BIT(ANOMALY_ELSEWHERE),
        [LEVEL_SESSION] = OF_ANY_REPLICA | BIT(ANOMALY_TOO_OLD),
        [LEVEL_LOCAL] = OF_ANY_REPLICA | BIT(ANOMALY_TOO_OLD) | WITHOUT_MEMORY};

    return allowed[kind];
}

const char *anomaly_word(enum anomaly_kind kind)
{
    static const char *const words[ANOMALY_KINDS] = {
        [ANOMALY_HALF] = "dirty-read",
        [ANOMALY_OLD] = "stale-read",
        [ANOMALY_TOO_OLD] = "unbounded-staleness",
        [ANOMALY_BACK] = "non-monotonic-read",
        [ANOMALY_OWN] = "missing-own-write",
        [ANOMALY_ELSEWHERE] = "missing-own-write-after-reconnecting",
        [ANOMALY_APART] = "reordering"};

    return words[kind];
}

static const char *add_bound(struct tolerance *t, str text)
{
    i64 ms;

    if (!str_to_i64(text, &ms) || ms < 1 || ms > LEVEL_STALE_MS_MAX)
        return "MS in stale-read:MS must be from 1 to 3600000";
    t->stale_ms = t->stale_ms ? (u32)u64_min(t->stale_ms, (u64)ms) : (u32)ms;
    t->anomalies |= BIT(ANOMALY_OLD);
    return NULL;
}

static const char *add_word(struct tolerance *t, str word)
{
    const size_t prefix = sizeof "stale-read:" - 1;

    if (word.len >= prefix && str_is_word(str_from(word.at, prefix), "stale-read:"))
        return add_bound(t, str_from(word.at + prefix, word.len - prefix));
    if (str_is_word(word, "none") || str_is_word(word, "fractured-read")) return NULL;
    for (u32 kind = 0; kind < ANOMALY_KINDS; kind++) {
        if (!str_is_word(word, anomaly_word(kind))) continue;
        t->anomalies |= BIT(kind);
        return NULL;
    }
    return "unknown anomaly: use stale-read, stale-read:MS, unbounded-staleness, "
           "non-monotonic-read, missing-own-write, missing-own-write-after-reconnecting, "
           "reordering or none";
}

const char *tolerance_add(struct tolerance *t, str word)
{
    const char *problem = add_word(t, word);

    if (problem || !t->stale_ms || !(t->anomalies & BIT(ANOMALY_TOO_OLD))) return problem;
    return "stale-read:MS sets a bound, and unbounded-staleness removes it: give only one of them";
}

u32 tolerance_lacks(struct tolerance t, enum level_kind kind)
{
    u32 lacks = level_anomalies(kind) & ~t.anomalies;

    return kind == LEVEL_STALE && !t.stale_ms ? lacks | BIT(ANOMALY_OLD) : lacks;
}

struct level level_advise(struct tolerance t, bool has_sessions)
{
    for (const enum level_kind *kind = advised_levels;; kind++) {
        struct level level = {(u8)*kind, *kind == LEVEL_STALE ? t.stale_ms : 0};
        if (!tolerance_lacks(t, *kind) && (has_sessions || !level_has_memory(level))) return level;
    }
}
