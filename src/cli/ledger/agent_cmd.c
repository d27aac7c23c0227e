/* `quorate agent`: a small Redis endpoint beside an unmodified client. It signs what he writes and believes what f + 1 members of the
 * ledger signed in return, so that no single node can tell him anything. */
#include "cli/client/who.h"
#include "cli/common/commands.h"
#include "cli/common/ports.h"
#include "cli/common/put_file.h"
#include "cli/common/read_file.h"
#include "cli/ledger/agent.h"

#include "base/hex.h"
#include "base/mem.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static int complain(const char *what)
{
    fprintf(stderr, "quorate agent: %s\n", what);
    return 2;
}

static int complain_of_flag(const char *flag, const char *what)
{
    fprintf(stderr, "quorate agent: %s %s; see quorate agent --help\n", flag, what);
    return 2;
}

static bool take_members(struct agent *a, char *list)
{
    for (char *rest = NULL, *one = strtok_r(list, ",", &rest); one;
         one = strtok_r(NULL, ",", &rest)) {
        if (a->member_count == LEDGER_MEMBERS_MAX) return false;
        struct member *m = &a->members[a->member_count++];
        *m = (struct member){.at = -1};
        if (!place_parse(one, &m->place)) return false;
    }
    return a->member_count > 0;
}

static bool open_key(struct agent *a, const char *path)
{
    struct buf file = {0};

    if (!path || !read_file(path, 4096, &file)) {
        u8 chance[64];
        for (u32 i = 0; i < sizeof chance; i += 8) put_u64(chance + i, env_real_random());
        ledger_keys_make(chance, &file);
        if (path && !create_file(path, buf_str(&file), 0600)) {
            buf_done(&file);
            return false;
        }
    }
    bool ok = ledger_keys_decode(buf_str(&file), &a->keys) == OK;
    buf_done(&file);
    return ok;
}

static bool listen_at(struct agent *a, const struct http_place *at)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(at->port)};
    int on = 1;

    a->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (a->listener < 0 || inet_pton(AF_INET, at->host, &to.sin_addr) != 1) return false;
    (void)setsockopt(a->listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    return !bind(a->listener, (struct sockaddr *)&to, sizeof to) &&
           !listen(a->listener, CLIENTS_MAX);
}

static int complain_of_address(const struct http_place *at)
{
    char holder[128] = "";

    if (port_is_free(at->host, at->port))
        return complain("--listen must be an address of this machine, such as 127.0.0.1:6400") - 1;
    port_holder(at->port, holder, sizeof holder);
    fprintf(stderr, "quorate agent: port %u is in use by %s; choose another one with --listen\n",
            at->port, holder);
    return 1;
}

static void warn_of_other_hosts(const struct agent *a, const struct http_place *at)
{
    struct in_addr address;

    if (inet_pton(AF_INET, at->host, &address) != 1 || agent_is_loopback(address.s_addr)) return;
    fprintf(stderr, "quorate agent: warning: %s\n",
            a->is_insecure ? "--insecure lets every host that reaches this port act as the "
                             "agent's user, without a password"
                           : "clients on other hosts are refused; start the agent with --insecure "
                             "if they may act as its user without a password");
}

static const char usage[] =
    "Usage: quorate agent --keyspace NAME --ledger ID --members HOST:PORT,...\n\n"
    "Run a local Redis proxy for a ledger. The agent signs each request. It returns a reply only "
    "if more members\n"
    "signed the reply than can be faulty.\n\n"
    "    --keyspace NAME           keyspace of the ledger\n"
    "    --ledger ID               id of the ledger, as printed by its members\n"
    "    --members HOST:PORT,...   Redis addresses of the members, and of nodes that may become "
    "members\n"
    "    --listen HOST:PORT        address for clients (default: 127.0.0.1:6380)\n"
    "    --insecure                also serve remote clients; they act as the agent's user, "
    "without a password\n"
    "    --key FILE                signing key, for one agent at a time; created if missing "
    "(default: a new key at each start)\n"
    "    --user NAME               user on the members, with --password-file FILE; or set "
    "QUORATE_USER and QUORATE_PASSWORD\n";

int agent_main(int argc, char **argv)
{
    struct agent *a = mem_zalloc(sizeof *a);
    struct http_place at = {.host = "127.0.0.1", .port = 6380};
    const char *key = NULL, *id = NULL;
    bool has_members = false;

    for (int i = 1; i < argc; i += 2) {
        if (strcmp(argv[i], "--help") == 0) {
            fputs(usage, stdout);
            return 0;
        }
        if (strcmp(argv[i], "--insecure") == 0) {
            a->is_insecure = true;
            i--; /* it has no value */
            continue;
        }
        int taken = who_take(argv + i, argc - i);
        if (taken < 0) return 2;
        i += taken - 2 * (taken > 0);
        if (taken) continue;
        const char *flag = argv[i];
        bool is_good = i + 1 < argc;
        if (strcmp(flag, "--keyspace") == 0)
            a->keyspace = argv[i + 1];
        else if (strcmp(flag, "--ledger") == 0)
            id = argv[i + 1];
        else if (strcmp(flag, "--key") == 0)
            key = argv[i + 1];
        else if (strcmp(flag, "--members") == 0)
            is_good = has_members = is_good && take_members(a, argv[i + 1]);
        else if (strcmp(flag, "--listen") == 0)
            is_good = is_good && place_parse(argv[i + 1], &at);
        else
            return complain_of_flag(flag, "is not an option of this command");
        if (!is_good)
            return complain_of_flag(flag, i + 1 < argc ? "takes HOST:PORT" : "needs a value");
    }
    if (!a->keyspace || !has_members)
        return complain("--keyspace and --members are needed; see quorate agent --help");
    if (!id || !hex_read(str_of(id), a->ledger.at, DIGEST_BYTES))
        return complain("--ledger must be 64 hexadecimal digits, as printed by the members");
    who_ask();
    if (!open_key(a, key)) return complain("the file of --key cannot be used");
    for (u32 i = 0; i < a->member_count; i++) (void)agent_dial(a, &a->members[i]);
    if (!a->config.count) {
        fprintf(stderr, "quorate agent: no member of this ledger answers; %s\n", a->problem);
        return 1;
    }
    a->number = agent_first_number(a);
    if (!listen_at(a, &at)) return complain_of_address(&at);
    warn_of_other_hosts(a, &at);
    char writer[2 * DIGEST_BYTES + 1] = {0};
    hex_write(a->keys.sign_key.at, DIGEST_BYTES, writer);
    printf("agent of %s: %u members, of which %u may be faulty; Redis clients: %s:%u; writer %s\n",
           a->keyspace, a->config.count, a->config.f, at.host, at.port, writer);
    fflush(stdout);
    signal(SIGPIPE, SIG_IGN);
    for (;;) agent_serve(a);
}
