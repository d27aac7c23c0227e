/* What the members of a ledger say to an agent, and which of it is to be believed. */
#include "cli/client/who.h"
#include "cli/ledger/agent.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>

enum {
    DIAL_MS = 300,
    SOON_MS =
        200, /* then those are dialled, too, to whom there is no connection: who is silent costs time */
    ANEW_MS = 3000,
    GIVE_UP_MS = 15000,
    NOBODY_MS = 2000,
    BEHIND_MAX = 64
};

static void hang_up(struct member *m)
{
    line_close(&m->line);
    buf_clear(&m->in);
    m->sent = m->answered = m->current = 0;
    m->dial_at = now_ms() + AGAIN_MS;
}

static void put_words(struct buf *out, const str *words, u32 count)
{
    struct resp_writer w = {out, 2};

    resp_array(&w, count);
    for (u32 i = 0; i < count; i++) resp_bulk(&w, words[i]);
}

static bool send_all(struct member *m, str bytes)
{
    while (bytes.len) {
        ssize_t sent = line_send(&m->line, bytes.at, bytes.len);
        if (sent > 0)
            bytes = str_from(bytes.at + sent, bytes.len - (size_t)sent);
        else if ((errno != EAGAIN && errno != EWOULDBLOCK) ||
                 !line_ready(&m->line, POLLOUT, DIAL_MS))
            return false;
    }
    return true;
}

/* False: it is gone, or says more than it may. */
static bool receive(struct member *m)
{
    if (m->in.len > LEDGER_REPLIES_MAX + MIB) return false;
    ssize_t got = line_receive(&m->line, buf_reserve(&m->in, 64 * KIB), 64 * KIB);

    if (got > 0) buf_extend(&m->in, (size_t)got);
    return got > 0 || (got < 0 && (errno == EAGAIN || errno == EWOULDBLOCK));
}

/* One whole answer; empty: none in this time. It is borrowed, and consumed by its length. */
static str one_answer(struct member *m, u32 timeout_ms)
{
    u64 until = now_ms() + timeout_ms;

    for (;;) {
        size_t len = resp_value_length(buf_str(&m->in));
        if (len) return str_from(buf_bytes(&m->in), len);
        u64 now = now_ms();
        if (now >= until || !line_ready(&m->line, POLLIN, (u32)(until - now)) || !receive(m))
            return STR("");
    }
}

/* Members change, each time as those before them signed; and the first ones are those that the ledger's id is of. */
static bool take_config(struct agent *a, str bytes)
{
    struct ledger_members m;

    if (!ledger_members_read(bytes, &m) || !digest_equal(&m.ledger, &a->ledger)) return false;
    if (a->config.count && m.config.number <= a->config.number) return true;
    buf_clear(&a->config_row);
    buf_append_str(&a->config_row, bytes);
    bool ok = ledger_members_read(buf_str(&a->config_row), &m);
    a->config = m.config; /* it borrows from there */
    return ok;
}

/* The first of these answers is what was asked for; the agent says why there is none. */
static bool take_answer(struct agent *a, struct member *m, str *out)
{
    *out = one_answer(m, AGAIN_MS);
    if (out->len && out->at[0] != '-') return true;
    snprintf(a->problem, sizeof a->problem, "%s:%u: %.*s", m->place.host, m->place.port,
             out->len ? (int)out->len - 3 : 12,
             out->len ? (const char *)out->at + 1 : "it is silent");
    return false;
}

static bool ask_who(struct agent *a, struct member *m, u32 entered)
{
    str said, whole, value;
    i64 number;

    for (u32 i = 0; i < entered + 1; i++) { /* AUTH, SELECT */
        if (!take_answer(a, m, &said)) {
            if (i == entered && said.len &&
                !mem_equal(said.at, "-NO", 3)) /* a name that is none is taken for a number */
                snprintf(a->problem, sizeof a->problem, "%s:%u: there is no keyspace %s",
                         m->place.host, m->place.port, a->keyspace);
            return false;
        }
        buf_consume(&m->in, said.len);
    }
    if (!take_answer(a, m, &said)) return false;
    str rest = said;
    bool ok = resp_take_bulk(&rest, &whole, &value) && take_config(a, value);
    if (!ok)
        snprintf(a->problem, sizeof a->problem, "%s:%u: it is a member of another ledger",
                 m->place.host, m->place.port);
    buf_consume(&m->in, said.len);
    str free = ok ? one_answer(m, AGAIN_MS) : STR("");
    if (resp_take_number(free, ':', &number, &rest)) m->free = (u64)number;
    buf_consume(&m->in, free.len);
    return ok && free.len;
}

bool agent_dial(struct agent *a, struct member *m)
{
    const str select[] = {STR("SELECT"), str_of(a->keyspace)},
              ask[] = {STR("Q.LEDGER"), STR("MEMBERS")},
              free[] = {STR("Q.LEDGER"), STR("FREE"), digest_str(&a->keys.sign_key)};
    struct buf out = {0};

    if (m->line.is_open) return true;
    if (now_ms() < m->dial_at) return false;
    m->dial_at = now_ms() + AGAIN_MS;
    if (!line_dial(&m->line, &m->place, DIAL_MS, a->problem, sizeof a->problem)) return false;
    /* The kernel ends a connection whose peer is gone: a waiting request is sent each second. */
    (void)setsockopt(m->line.fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &(u32){ANEW_MS}, sizeof(u32));
    u32 entered = who_enter(&out);
    put_words(&out, select, 2);
    put_words(&out, ask, 2);
    put_words(&out, free, 3);
    bool ok = send_all(m, buf_str(&out)) && ask_who(a, m, entered);
    buf_done(&out);
    if (!ok) hang_up(m);
    return ok;
}

/* One that more members say, or a greater one, than may lie. */
u64 agent_first_number(const struct agent *a)
{
    u64 number = env_real_wall_us();

    for (u32 i = 0; i < a->member_count; i++) {
        u32 agree = 0;
        for (u32 j = 0; j < a->member_count; j++) agree += a->members[j].free >= a->members[i].free;
        if (agree > a->config.f) number = u64_max(number, a->members[i].free);
    }
    return number;
}

/* replies | signature. Whose is it? False: of none of the members that are known. */
static bool check_reply(struct agent *a, struct member *m, const struct digest *request, str value)
{
    struct buf fields = {0};
    bool is_known = false;

    if (value.len <= LEDGER_SIGNATURE_BYTES) return true; /* it ran before */
    str replies = str_from(value.at, value.len - LEDGER_SIGNATURE_BYTES);
    buf_append_str(&fields, digest_str(request));
    buf_append_str(&fields, replies);
    for (u32 i = 0; i < a->config.count; i++) {
        if (!ledger_is_signed(&a->config, i, LEDGER_REPLY, &a->ledger, buf_str(&fields),
                              value.at + replies.len))
            continue;
        is_known = true;
        m->at = (int)i;
        buf_clear(&m->reply);
        buf_append_str(&m->reply, replies);
    }
    buf_done(&fields);
    return is_known;
}

/* The members may be others now: each says so at the beginning. */
static void dial_again(struct member *m)
{
    hang_up(m);
    m->dial_at = now_ms() + SOON_MS;
}

static void take_answers(struct agent *a, struct member *m, const struct digest *request)
{
    bool is_known = true;

    for (size_t len; (len = resp_value_length(buf_str(&m->in)));) {
        str rest = buf_str(&m->in), whole, value;
        m->answered++;
        bool is_current = m->current && m->answered >= m->current;
        if (is_current && rest.at[0] == '*') {
            buf_clear(&m->verdicts);
            buf_append(&m->verdicts, rest.at, len);
        } else if (is_current && resp_take_bulk(&rest, &whole, &value)) {
            is_known = check_reply(a, m, request, value);
        }
        buf_consume(&m->in, len);
    }
    if (!is_known) dial_again(m);
}

/* The replies that f + 1 different members signed; NULL: not yet. */
static const struct buf *agreed(const struct agent *a)
{
    for (u32 i = 0; i < a->member_count; i++) {
        u32 who = 0;
        if (!a->members[i].reply.len) continue;
        for (u32 j = 0; j < a->member_count; j++)
            if (str_equal(buf_str(&a->members[i].reply), buf_str(&a->members[j].reply)))
                who |= BIT(a->members[j].at);
        if ((u32)__builtin_popcount(who) > a->config.f) return &a->members[i].reply;
    }
    return NULL;
}

const struct buf *agent_refusal(const struct agent *a)
{
    for (u32 i = 0; i < a->member_count; i++) {
        const struct buf *verdicts = &a->members[i].verdicts;
        u32 alike = 0;
        for (u32 j = 0; j < a->member_count && verdicts->len; j++)
            alike += str_equal(buf_str(verdicts), buf_str(&a->members[j].verdicts));
        if (alike > a->config.f) return verdicts;
    }
    return NULL;
}

/* Members reach a disk quota at different moments. A member that has not refused may have started the
 * request, and the others then give their signed replies when they are asked again. */
static bool is_refusal_final(const struct agent *a, u64 begun)
{
    const struct buf *verdicts = agent_refusal(a);

    if (!verdicts) return false;
    if (memmem(buf_bytes(verdicts), verdicts->len, "-NOPERM", strlen("-NOPERM"))) return true;
    for (u32 i = 0; i < a->member_count; i++)
        if (a->members[i].current && !a->members[i].verdicts.len)
            return now_ms() >= begun + ANEW_MS;
    return true;
}

static void send_request(struct agent *a, struct member *m, str request)
{
    const str words[] = {STR("Q.LEDGER"), STR("CALL"), request};
    struct buf out = {0};

    if (!agent_dial(a, m) || m->sent - m->answered > BEHIND_MAX) return;
    put_words(&out, words, 3);
    a->was_sent = true; /* some of it, perhaps */
    if (!send_all(m, buf_str(&out)))
        hang_up(m);
    else if (++m->sent && !m->current) /* a long answer may come when it was asked for again */
        m->current = m->sent;
    buf_done(&out);
}

static bool is_any_open(const struct agent *a)
{
    for (u32 i = 0; i < a->member_count; i++)
        if (a->members[i].line.is_open) return true;
    return false;
}

/* A new connection would start a long answer over, and the member may have dropped it by then. */
static bool is_answer_due(const struct member *m)
{
    return m->in.len || m->current == m->answered + 1;
}

/* To all members, again and again: it runs once. */
const struct buf *agent_ask(struct agent *a, str request)
{
    struct digest hash;
    u64 begun = now_ms(), again = 0, anew = begun + ANEW_MS;
    const struct buf *replies = NULL;

    digest_of(request, &hash);
    a->was_sent = false;
    for (u32 i = 0; i < a->member_count; i++) {
        buf_clear(&a->members[i].reply);
        buf_clear(&a->members[i].verdicts);
        a->members[i].current = 0;
    }
    while (!replies && !is_refusal_final(a, begun) &&
           now_ms() < begun + (a->was_sent ? GIVE_UP_MS : NOBODY_MS)) {
        struct pollfd fds[LEDGER_MEMBERS_MAX];
        u32 count = 0;
        bool is_due = now_ms() >= again, dials = now_ms() >= begun + SOON_MS || !is_any_open(a);
        for (u32 i = 0; i < a->member_count; i++) {
            struct member *m = &a->members[i];
            if (m->current && m->in.len) continue; /* asking again would repeat a long answer */
            if (!m->reply.len && (m->line.is_open ? is_due : dials)) send_request(a, m, request);
        }
        if (is_due) again = now_ms() + AGAIN_MS;
        if (now_ms() >= anew) {
            anew = now_ms() + ANEW_MS;
            for (u32 i = 0; i < a->member_count; i++)
                if (!is_answer_due(&a->members[i])) dial_again(&a->members[i]);
        }
        for (u32 i = 0; i < a->member_count; i++)
            if (a->members[i].line.is_open)
                fds[count++] = (struct pollfd){.fd = a->members[i].line.fd, .events = POLLIN};
        (void)poll(fds, count, 50);
        for (u32 i = 0; i < a->member_count; i++) {
            struct member *m = &a->members[i];
            if (!m->line.is_open) continue;
            if (!receive(m)) {
                hang_up(m);
                continue;
            }
            take_answers(a, m, &hash);
        }
        replies = agreed(a);
    }
    return replies;
}
