#include "frontend/proxy/resp_state.h"

#include "base/mutant.h"

enum { PENDING_BYTES_MAX = 64 * KIB, REPLAY_BYTES_MAX = 16 * KIB, DATABASES = 16 };

/* The first row that fits counts. */
static const struct {
    str name;
    const char *argument; /* NULL: any */
    enum resp_effect effect;
} commands[] = {
#define ROW(name, argument, effect)                                                                \
    {                                                                                              \
        {(const u8 *)(name), sizeof(name) - 1}, argument, effect                                   \
    }
    ROW("auth", NULL, EFFECT_SETTING),
    ROW("hello", NULL, EFFECT_SETTINGS),
    ROW("readonly", NULL, EFFECT_SETTING),
    ROW("readwrite", NULL, EFFECT_SETTING),
    ROW("select", NULL, EFFECT_KEYSPACE),
    ROW("reset", NULL, EFFECT_RESET),
    ROW("multi", NULL, EFFECT_MULTI),
    ROW("exec", NULL, EFFECT_EXEC),
    ROW("discard", NULL, EFFECT_EXEC),
    ROW("watch", NULL, EFFECT_WATCH),
    ROW("unwatch", NULL, EFFECT_UNWATCH),
    ROW("q.txn", "begin", EFFECT_TXN_BEGIN),
    ROW("q.txn", "commit", EFFECT_TXN_END),
    ROW("q.txn", "abort", EFFECT_TXN_END),
    ROW("client", "setname", EFFECT_SETTING),
    ROW("client", "setinfo", EFFECT_SETTING),
    ROW("client", "deadline", EFFECT_SETTING),
    ROW("client", "no-evict", EFFECT_SETTING),
    ROW("client", "no-touch", EFFECT_SETTING),
    ROW("client", "capa", EFFECT_SETTING),
    ROW("client", "getname", EFFECT_NONE),
    ROW("client", "id", EFFECT_NONE),
    ROW("client", "info", EFFECT_NONE),
    ROW("client", "list", EFFECT_NONE),
    ROW("client", "maint_notifications", EFFECT_SETTING),
    ROW("client", "level", EFFECT_SESSION),
    ROW("client", NULL, EFFECT_PIN),
    ROW("at", "session", EFFECT_SESSION),
    ROW("at", "sequential", EFFECT_SESSION),
    ROW("q.explain", NULL, EFFECT_SESSION),
    ROW("q.token", NULL, EFFECT_SESSION),
    ROW("wait", NULL, EFFECT_SESSION),
    ROW("waitaof", NULL, EFFECT_SESSION),
    ROW("subscribe", NULL, EFFECT_PIN),
    ROW("unsubscribe", NULL, EFFECT_PIN),
    ROW("psubscribe", NULL, EFFECT_PIN),
    ROW("punsubscribe", NULL, EFFECT_PIN),
    ROW("ssubscribe", NULL, EFFECT_PIN),
    ROW("sunsubscribe", NULL, EFFECT_PIN),
    ROW("monitor", NULL, EFFECT_PIN),
    ROW("quit", NULL, EFFECT_PIN),
    ROW("sync", NULL, EFFECT_PIN),
    ROW("psync", NULL, EFFECT_PIN),
    ROW("replconf", NULL, EFFECT_PIN),
    ROW("asking", NULL, EFFECT_PIN),
    /* A server closes the connection at these, to stop requests that a web page has forged. */
    ROW("post", NULL, EFFECT_PIN),
    ROW("host:", NULL, EFFECT_PIN),
#undef ROW
};

enum resp_effect resp_effect_of(const str *args, u32 count)
{
    i64 number;

    for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
        if (args[0].len != commands[i].name.len || !str_equal_word(args[0], commands[i].name))
            continue;
        if (commands[i].argument && (count < 2 || !str_is_word(args[1], commands[i].argument)))
            continue;
        if (commands[i].effect == EFFECT_SETTINGS && count <= 2) return EFFECT_SETTING;
        bool is_database = commands[i].effect == EFFECT_KEYSPACE && count > 1 &&
                           str_to_i64(args[1], &number) && number < DATABASES;
        return is_database ? EFFECT_DATABASE : commands[i].effect;
    }
    return EFFECT_NONE;
}

static bool is_setting(enum resp_effect effect)
{
    return effect >= EFFECT_SETTING && effect <= EFFECT_KEYSPACE;
}

/* The buffers hold passwords. */
static void wipe(struct buf *b)
{
    if (b->data) explicit_bzero(b->data, b->cap);
    buf_done(b);
}

void resp_state_on_request(struct resp_state *s, u64 number, enum resp_effect effect, str request)
{
    if (effect == EFFECT_NONE || s->is_lost) return;
    if (!is_setting(effect)) request.len = 0;
    s->is_lost = s->pending.len + request.len > PENDING_BYTES_MAX;
    if (s->is_lost) return;
    buf_append_u64(&s->pending, number);
    buf_append_u8(&s->pending, (u8)effect);
    buf_append_u32(&s->pending, (u32)request.len);
    buf_append_str(&s->pending, request);
}

/* A SELECT replaces the one right before it, so a client can switch as often as it likes. */
static void add_setting(struct resp_state *s, enum resp_effect effect, str request)
{
    if (effect == EFFECT_DATABASE && MUTANT(proxy_forgets_selection)) return;
    if (effect == EFFECT_KEYSPACE && MUTANT(proxy_forgets_keyspace)) return;
    if (effect == EFFECT_SETTING && MUTANT(proxy_forgets_login)) return;
    if (effect >= EFFECT_DATABASE && effect == s->last_effect) {
        buf_truncate(&s->replay, s->last_at);
        s->replay_count--;
    }
    s->is_lost |= s->replay.len + request.len > REPLAY_BYTES_MAX;
    if (s->is_lost) return;
    s->last_at = s->replay.len;
    s->last_effect = effect;
    buf_append_str(&s->replay, request);
    s->replay_count++;
}

static void apply(struct resp_state *s, enum resp_effect effect, str request)
{
    switch (effect) {
    case EFFECT_MULTI: s->is_in_multi = true; break;
    case EFFECT_EXEC: s->is_in_multi = s->is_watching = false; break;
    case EFFECT_WATCH: s->is_watching = true; break;
    case EFFECT_UNWATCH: s->is_watching = false; break;
    case EFFECT_TXN_BEGIN: s->is_in_txn = true; break;
    case EFFECT_TXN_END: s->is_in_txn = false; break;
    case EFFECT_RESET:
        wipe(&s->replay);
        *s = (struct resp_state){.pending = s->pending};
        break;
    default: add_setting(s, effect, request);
    }
}

/* After an error, a transaction counts as open. That can only close a connection needlessly. */
void resp_state_on_reply(struct resp_state *s, u64 number, str reply)
{
    struct reader r = reader_of(buf_str(&s->pending));

    if (!s->pending.len || s->is_lost || reader_u64(&r) != number) return;
    enum resp_effect effect = reader_u8(&r);
    str request = reader_str(&r, reader_u32(&r));
    if (str_begins(reply, STR("+QUEUED")))
        s->is_lost = is_setting(effect);
    else if (reply.at[0] != '-' || (effect == EFFECT_EXEC && str_begins(reply, STR("-EXECABORT"))))
        apply(s, effect, request);
    else
        s->is_lost = effect == EFFECT_SETTINGS;
    size_t used = s->pending.len - reader_left(&r);
    explicit_bzero(buf_bytes(&s->pending), used);
    buf_consume(&s->pending, used);
}

bool resp_state_is_in_transaction(const struct resp_state *s)
{
    return s->is_in_multi || s->is_watching || s->is_in_txn;
}

bool resp_state_can_move(const struct resp_state *s)
{
    return !s->is_lost && !s->pending.len &&
           (!resp_state_is_in_transaction(s) || MUTANT(proxy_moves_transaction));
}

void resp_state_done(struct resp_state *s)
{
    wipe(&s->pending);
    wipe(&s->replay);
}
