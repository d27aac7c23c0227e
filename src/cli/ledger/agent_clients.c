/* The Redis endpoint of an agent. What clients have sent by then goes to the members as one request; its commands run one after another, with
 * nothing between them, so MULTI needs no more than to keep them together. */
#include "cli/ledger/agent.h"

#include "base/mem.h"
#include "model/kv/redis/command.h"
#include "model/ledger/signed_request.h"
#include "replica/machine/entry.h"
#include "replica/machine/parcel.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#define REQUEST_BYTES  (256 * KIB)     /* it takes no more commands then */
#define COMMAND_BYTES  (MIB + 4 * KIB) /* as at a node */
#define TOGETHER_BYTES (LEDGER_REQUEST_MAX - 4 * KIB)
#define UNREAD_BYTES   (16 * MIB) /* of answers: who does not read them is not listened to */
enum { COMMANDS_MAX = 1024 };

static const char no_users[] =
    "ERR this agent has no users: it signs for every client that connects";

struct gathered { /* for the next request */
    struct buf entries;
    u32 count;
};

static void drop_client(struct agent *a, u32 at)
{
    struct local *c = &a->clients[at];

    close(c->fd);
    buf_done(&c->in);
    buf_done(&c->out);
    buf_done(&c->queued);
    resp_parser_done(&c->parser);
    a->clients[at] = a->clients[--a->client_count];
}

bool agent_is_loopback(u32 address) { return ntohl(address) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET; }

/* A client on this host has a loopback address, or the one that it connected to. */
static bool is_on_this_host(int fd)
{
    struct sockaddr_in own = {0}, peer = {0};
    socklen_t own_bytes = sizeof own, peer_bytes = sizeof peer;

    if (getsockname(fd, (struct sockaddr *)&own, &own_bytes) ||
        getpeername(fd, (struct sockaddr *)&peer, &peer_bytes))
        return false;
    return agent_is_loopback(peer.sin_addr.s_addr) || peer.sin_addr.s_addr == own.sin_addr.s_addr;
}

static void accept_client(struct agent *a)
{
    static const char full[] = "-ERR max number of clients reached\r\n";
    static const char denied[] =
        "-DENIED this agent has no users, so it serves its own machine only. "
        "Start it with --insecure if every host may act as its user\r\n";
    int fd = accept4(a->listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK), on = 1;

    if (fd < 0) return;
    bool is_served = a->is_insecure || is_on_this_host(fd);
    if (!is_served || a->client_count == CLIENTS_MAX) {
        const char *refusal = is_served ? full : denied;
        (void)send(fd, refusal, strlen(refusal), MSG_NOSIGNAL);
        close(fd);
        return;
    }
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    struct local *c = &a->clients[a->client_count++];
    *c = (struct local){.keyspace = a->keyspace, .fd = fd, .proto = 2};
    resp_parser_init(&c->parser, 16 * MIB, 32 * MIB);
}

/* ---- Commands ---- */

static void put_entry(const struct local *c, struct buf *entries)
{
    struct buf body = {0};

    entry_encode_command(0, c->parser.args, c->parser.argc, &body);
    struct rcbuf *entry = entry_make(&(struct entry){.apply_ver = ENTRY_APPLY_VER,
                                                     .op = ENTRY_COMMAND,
                                                     .flags = c->proto == 3 ? ENTRY_RESP3 : 0,
                                                     .body = buf_str(&body)});
    buf_append_u32(entries, entry->len);
    buf_append_str(entries, rcbuf_str(entry));
    rcbuf_unref(entry);
    buf_done(&body);
}

static size_t bytes_of(const struct local *c)
{
    size_t bytes = 0;
    for (u32 i = 0; i < c->parser.argc; i++) bytes += c->parser.args[i].len + 8;
    return bytes;
}

static bool has_room(const struct gathered *g, size_t bytes, u32 count)
{
    return !g->count ||
           (g->entries.len + bytes <= REQUEST_BYTES && g->count + count <= COMMANDS_MAX);
}

static void leave_multi(struct local *c)
{
    buf_clear(&c->queued);
    c->queued_count = 0;
    c->in_multi = c->is_spoiled = false;
}

static void refuse_length(struct local *c, struct resp_writer *w)
{
    c->is_spoiled = c->in_multi;
    resp_error(w, "ERR a ledger takes commands of at most 1 MiB, because every member stores them");
}

/* Members would refuse it alone, and run the rest of its transaction. */
static bool is_refused(const struct local *c, struct buf *reply)
{
    struct buf body = {0};

    entry_encode_command(0, c->parser.args, c->parser.argc, &body);
    bool is = ledger_refuses(&(struct entry){.op = ENTRY_COMMAND, .body = buf_str(&body)}, reply);
    buf_done(&body);
    return is;
}

static void queue_command(struct local *c, struct resp_writer *w)
{
    if (bytes_of(c) > COMMAND_BYTES) {
        refuse_length(c, w);
        return;
    }
    if (c->queued.len + bytes_of(c) > TOGETHER_BYTES) {
        c->is_spoiled = true;
        resp_error(
            w,
            "ERR a ledger takes transactions of less than 2 MiB, because every member stores them");
        return;
    }
    if (is_refused(c, w->out)) {
        c->is_spoiled = true;
        return;
    }
    put_entry(c, &c->queued);
    c->queued_count++;
    resp_simple(w, "QUEUED");
}

/* False: it has to wait for the next request. */
static bool run_queued(struct local *c, struct gathered *g, struct resp_writer *w)
{
    if (!c->in_multi) {
        resp_error(w, "ERR EXEC without MULTI");
    } else if (c->is_spoiled) {
        resp_error(w, "EXECABORT Transaction discarded because of previous errors.");
    } else if (!c->queued_count) {
        resp_array(w, 0);
    } else {
        if (!has_room(g, c->queued.len, c->queued_count)) return false;
        buf_append_str(&g->entries, buf_str(&c->queued));
        g->count += c->queued_count;
        c->waits = c->queued_count;
        c->waits_for_all = true;
    }
    leave_multi(c);
    return true;
}

/* ---- What is about the connection, not about keys ---- */

static void say_hello(struct local *c, struct resp_writer *w)
{
    i64 proto = c->proto;

    if (c->parser.argc > 1 && (!str_to_i64(c->parser.args[1], &proto) || proto < 2 || proto > 3)) {
        resp_error(w, "NOPROTO unsupported protocol version");
        return;
    }
    if (c->parser.argc > 2 && str_is_word(c->parser.args[2], "auth")) {
        resp_error(w, no_users);
        return;
    }
    w->proto = c->proto = (u8)proto;
    resp_map(w, 6);
    resp_bulk_text(w, "server");
    resp_bulk_text(w, "redis");
    resp_bulk_text(w, "version");
    resp_bulk_text(w, "7.0.15");
    resp_bulk_text(w, "proto");
    resp_integer(w, proto);
    resp_bulk_text(w, "mode");
    resp_bulk_text(w, "standalone");
    resp_bulk_text(w, "role");
    resp_bulk_text(w, "master");
    resp_bulk_text(w, "modules");
    resp_array(w, 0);
}

/* Who chooses another database would write into this one: only numbers from 16 on are those of keyspaces. */
static void select_keyspace(const struct local *c, struct resp_writer *w)
{
    str word = c->parser.argc == 2 ? c->parser.args[1] : (str){0};
    i64 number = 1;

    bool is_number = str_to_i64(word, &number);
    if (str_equal(word, str_of(c->keyspace)) || (is_number && (!number || number >= 16)))
        resp_simple(w, "OK");
    else
        resp_errorf(w, "ERR an agent has one database, that of keyspace %s: SELECT 0", c->keyspace);
}

/* What libraries say about themselves. */
static void answer_client(const struct local *c, struct resp_writer *w)
{
    static const char *const heard[] = {"setname", "setinfo", "no-evict", "no-touch"};
    str what = c->parser.argc > 1 ? c->parser.args[1] : (str){0};

    for (u32 i = 0; i < ARRAY_LEN(heard); i++)
        if (str_is_word(what, heard[i])) {
            resp_simple(w, "OK");
            return;
        }
    resp_errorf(w, "ERR an agent does not support CLIENT %.*s", (int)size_min(what.len, 40),
                (const char *)what.at);
}

enum here {
    HERE_NOT, /* a command on keys */
    HERE_OK,
    HERE_SELECT,
    HERE_CLIENT,
    HERE_PING,
    HERE_ECHO,
    HERE_COMMAND,
    HERE_INFO,
    HERE_HELLO,
    HERE_AUTH,
    HERE_QUIT,
    HERE_FOREIGN, /* a browser's, from whatever page it shows: nothing of it may be written */
    HERE_RESET,
    HERE_PROOF,
    HERE_WATCH,
    HERE_MULTI,
    HERE_DISCARD,
    HERE_EXEC,
};

static enum here here_of(str name)
{
    static const struct {
        const char *name;
        enum here is;
    } all[] = {
        {"select", HERE_SELECT},   {"client", HERE_CLIENT}, {"unwatch", HERE_OK},
        {"ping", HERE_PING},       {"echo", HERE_ECHO},     {"command", HERE_COMMAND},
        {"info", HERE_INFO},       {"hello", HERE_HELLO},   {"auth", HERE_AUTH},
        {"quit", HERE_QUIT},       {"reset", HERE_RESET},   {"q.proof", HERE_PROOF},
        {"watch", HERE_WATCH},     {"multi", HERE_MULTI},   {"exec", HERE_EXEC},
        {"discard", HERE_DISCARD}, {"post", HERE_FOREIGN},  {"host:", HERE_FOREIGN},
    };
    for (u32 i = 0; i < ARRAY_LEN(all); i++)
        if (str_is_word(name, all[i].name)) return all[i].is;
    return HERE_NOT;
}

static void answer_here(struct local *c, enum here is, struct resp_writer *w)
{
    bool has_text = c->parser.argc > 1;

    switch (is) {
    case HERE_SELECT: select_keyspace(c, w); return;
    case HERE_CLIENT: answer_client(c, w); return;
    case HERE_PING: has_text ? resp_bulk(w, c->parser.args[1]) : resp_simple(w, "PONG"); return;
    case HERE_ECHO:
        has_text ? resp_bulk(w, c->parser.args[1])
                 : resp_error(w, "ERR wrong number of arguments for 'echo' command");
        return;
    case HERE_COMMAND: resp_array(w, 0); return;
    case HERE_INFO: /* libraries ask for it before they begin */
        resp_bulk(w, STR("# Server\r\nredis_version:7.0.15\r\n# Persistence\r\nloading:0\r\n"));
        return;
    case HERE_HELLO: say_hello(c, w); return;
    case HERE_AUTH: resp_error(w, no_users); return;
    case HERE_PROOF:
        resp_error(w, "ERR an agent does not serve proofs: ask any member of the ledger, because "
                      "proofs can be verified offline");
        return;
    case HERE_WATCH:
        resp_error(w, "ERR an agent does not support WATCH: use Q.CAS for one key, or a function "
                      "(FCALL) for several");
        return;
    case HERE_MULTI:
        if (c->in_multi) {
            resp_error(w, "ERR MULTI calls can not be nested");
            return;
        }
        c->in_multi = true;
        break;
    case HERE_DISCARD:
        if (!c->in_multi) {
            resp_error(w, "ERR DISCARD without MULTI");
            return;
        }
        leave_multi(c);
        break;
    case HERE_RESET:
        leave_multi(c);
        c->proto = 2;
        resp_simple(w, "RESET");
        return;
    case HERE_FOREIGN: c->is_over = true; return;
    case HERE_QUIT: c->is_over = true; break;
    default: break;
    }
    resp_simple(w, "OK");
}

/* The others have an answer here, which would be missing in that of EXEC. */
static bool fits_multi(enum here is)
{
    return is == HERE_NOT || is == HERE_MULTI || is == HERE_DISCARD || is == HERE_RESET ||
           is == HERE_QUIT || is == HERE_FOREIGN;
}

/* Members would say so, too, but of all that they do not know in the same words. */
static bool is_known(const struct local *c)
{
    const str *argv = c->parser.args;

    return command_of(&kv_commands, argv, c->parser.argc) || str_is_word(argv[0], "q.ledger");
}

static void refuse_unknown(struct local *c, struct resp_writer *w)
{
    str name = c->parser.args[0];

    c->is_spoiled = c->in_multi;
    resp_errorf(w,
                "ERR an agent does not support '%.*s': it supports single-key string commands, "
                "functions and MULTI",
                (int)size_min(name.len, 40), (const char *)name.at);
}

/* False: it waits until those before it are answered, or for the next request. */
static bool take_command(struct local *c, struct gathered *g)
{
    enum here is = here_of(c->parser.args[0]);
    struct resp_writer w = {&c->out, c->proto};

    if (c->waits_for_all || (c->waits && (is || c->in_multi))) return false;
    if (is == HERE_EXEC) return run_queued(c, g, &w);
    if (c->in_multi && !fits_multi(is)) {
        c->is_spoiled = true;
        resp_error(&w,
                   "ERR a transaction at an agent may contain only commands on keys and functions");
        return true;
    }
    if (is) {
        answer_here(c, is, &w);
        return true;
    }
    if (!is_known(c)) {
        if (c->waits) return false;
        refuse_unknown(c, &w);
        return true;
    }
    if (c->in_multi) {
        queue_command(c, &w);
        return true;
    }
    if (bytes_of(c) > COMMAND_BYTES) {
        if (c->waits) return false;
        refuse_length(c, &w);
        return true;
    }
    if (!has_room(g, bytes_of(c), 1)) return false;
    put_entry(c, &g->entries);
    g->count++;
    c->waits++;
    return true;
}

/* ---- Bytes ---- */

static bool receive(struct local *c)
{
    ssize_t got = recv(c->fd, buf_reserve(&c->in, 64 * KIB), 64 * KIB, 0);

    if (got > 0) buf_extend(&c->in, (size_t)got);
    return got > 0 || (got < 0 && (errno == EAGAIN || errno == EWOULDBLOCK));
}

static void gather(struct local *c, struct gathered *g)
{
    size_t consumed;

    c->has_more = false;
    while (!c->is_over) {
        enum resp_status status = resp_parse(&c->parser, buf_str(&c->in), &consumed);
        if (status == RESP_INCOMPLETE) return;
        if (status == RESP_BAD) {
            struct resp_writer w = {&c->out, 2};
            if (!c->waits) resp_errorf(&w, "ERR Protocol error: %s", c->parser.problem);
            c->is_over = true;
            return;
        }
        c->has_more = c->parser.argc && !take_command(c, g);
        if (c->has_more) return;
        buf_consume(&c->in, consumed);
    }
}

/* False: he is gone. */
static bool send_answers(struct local *c)
{
    while (c->out.len) {
        ssize_t sent = send(c->fd, buf_bytes(&c->out), c->out.len, MSG_NOSIGNAL);
        if (sent <= 0) return errno == EAGAIN || errno == EWOULDBLOCK;
        buf_consume(&c->out, (size_t)sent);
    }
    return !c->is_over || c->waits;
}

/* ---- Requests ---- */

/* The next verdict of a refused request; empty: the command is allowed. */
static str next_refusal(str *verdicts)
{
    size_t len = resp_value_length(*verdicts);
    str verdict = str_from(verdicts->at, len);

    if (len) *verdicts = str_from(verdicts->at + len, verdicts->len - len);
    return len && verdict.at[0] == '-' ? verdict : (str){0};
}

/* The first refusal of a transaction, which aborts all of it; empty: there is none. */
static str transaction_refusal(const struct local *c, str verdicts)
{
    str refusal = {0};

    for (u32 i = 0; c->waits_for_all && i < c->waits && !refusal.len; i++)
        refusal = next_refusal(&verdicts);
    return refusal;
}

static void hand_out(struct agent *a, const struct buf *replies, str verdicts)
{
    const char *problem =
        a->was_sent
            ? "UNKNOWN too few members of the ledger answered; the command may have been executed"
            : "NOQUORUM no member of the ledger is reachable; nothing was done";
    struct reader r = reader_of(replies ? buf_str(replies) : STR(""));

    for (u32 i = 0; i < a->client_count; i++) {
        struct local *c = &a->clients[i];
        struct resp_writer w = {&c->out, c->proto};
        str aborts = transaction_refusal(c, verdicts);
        if (aborts.len)
            resp_errorf(&w, "EXECABORT Transaction discarded because of: %.*s", (int)aborts.len - 3,
                        (const char *)aborts.at + 1);
        else if (c->waits_for_all && replies)
            resp_array(&w, c->waits);
        if (c->waits_for_all && !replies) c->waits = 1;
        for (; c->waits; c->waits--) {
            str reply = reader_str(&r, reader_u32(&r)), refusal = next_refusal(&verdicts), messages;
            if (aborts.len) continue;
            if (r.bad)
                resp_error(&w, problem);
            else /* it has no subscribers for the messages */
                buf_append_str(&c->out, refusal.len ? refusal : parcel_open(reply, &messages));
        }
        c->waits_for_all = false;
    }
}

/* A refused command becomes an empty entry, so that the other replies keep their places. */
static void blank_refused(const struct agent *a, str entries, str verdicts, struct buf *out)
{
    struct reader r = reader_of(entries);

    for (u32 i = 0; i < a->client_count; i++) {
        bool aborts = transaction_refusal(&a->clients[i], verdicts).len > 0;
        for (u32 n = 0; n < a->clients[i].waits; n++) {
            str entry = reader_str(&r, reader_u32(&r));
            if (next_refusal(&verdicts).len || aborts) entry.len = 0;
            buf_append_u32(out, (u32)entry.len);
            buf_append_str(out, entry);
        }
    }
}

static const struct buf *sign_and_ask(struct agent *a, str entries)
{
    struct buf request = {0};

    buf_append_str(&request, digest_str(&a->keys.sign_key));
    buf_append_u64(&request, a->number);
    buf_append_u64(&request, a->number - 1);
    buf_append_str(&request, entries);
    ledger_request_sign(&a->keys, &a->ledger, &request);
    const struct buf *replies = agent_ask(a, buf_str(&request));
    buf_done(&request);
    return replies;
}

/* The allowed rest of a refused request goes under the same number: a member with other rules may
 * have taken the first version, and only one of the two can run. */
static void send_gathered(struct agent *a, const struct gathered *g)
{
    struct buf refusal = {0}, allowed = {0};
    str verdicts = STR("");
    i64 count;

    a->number++;
    const struct buf *replies = sign_and_ask(a, buf_str(&g->entries));
    if (!replies && agent_refusal(a)) buf_append_str(&refusal, buf_str(agent_refusal(a)));
    if (refusal.len && resp_take_number(buf_str(&refusal), '*', &count, &verdicts)) {
        blank_refused(a, buf_str(&g->entries), verdicts, &allowed);
        replies = sign_and_ask(a, buf_str(&allowed));
        a->was_sent = true;
    }
    hand_out(a, replies, replies ? verdicts : STR(""));
    buf_done(&allowed);
    buf_done(&refusal);
}

void agent_serve(struct agent *a)
{
    struct pollfd fds[CLIENTS_MAX + 1] = {{.fd = a->listener, .events = POLLIN}};
    struct gathered g = {0};
    int timeout = -1;

    for (u32 i = 0; i < a->client_count; i++) {
        const struct local *c = &a->clients[i];
        bool reads = c->out.len < UNREAD_BYTES, listens = reads && !c->has_more;
        fds[i + 1] = (struct pollfd){
            .fd = c->fd, .events = (short)((listens ? POLLIN : 0) | (c->out.len ? POLLOUT : 0))};
        if (reads && c->has_more) timeout = 0;
    }
    if (poll(fds, a->client_count + 1, timeout) < 0) return;
    for (u32 i = a->client_count; i-- > 0;) {
        struct local *c = &a->clients[i];
        bool is_gone = fds[i + 1].revents & (POLLERR | POLLHUP | POLLNVAL) && !c->has_more;
        if (!c->has_more && fds[i + 1].revents & POLLIN) is_gone = !receive(c);
        if (is_gone) drop_client(a, i);
    }
    for (u32 i = 0; i < a->client_count; i++) /* in the order in which they get their answers */
        if (a->clients[i].in.len && a->clients[i].out.len < UNREAD_BYTES)
            gather(&a->clients[i], &g);
    if (fds[0].revents) accept_client(a);
    if (g.count) send_gathered(a, &g);
    for (u32 i = a->client_count; i-- > 0;)
        if (!send_answers(&a->clients[i])) drop_client(a, i);
    buf_done(&g.entries);
}
