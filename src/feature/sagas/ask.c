#include "feature/sagas/ask.h"

#include "replica/machine/entry.h"
#include "model/saga/saga.h"
#include "server/host/parts.h"
#include "server/node/node.h"

enum { WORDS_MAX = 10 };

static struct rcbuf *command_entry(const str *words, u32 count)
{
    struct entry e = {.op = ENTRY_COMMAND};
    struct buf body = {0};

    entry_encode_command(0, words, count, &body);
    entry_add_rights(&body, 0, STR(SAGA_RIGHTS));
    e.body = buf_str(&body);
    struct rcbuf *entry = entry_make(&e);
    buf_done(&body);
    return entry;
}

struct rcbuf *saga_entry(enum gateway_kind kind, const str *argv, u32 argc)
{
    str words[WORDS_MAX] = {kind == GATEWAY_READ ? STR("FCALL_RO") : STR("FCALL"), argv[0],
                            STR("1"), STR(SAGA_KEY)};

    assert(argc + 3 <= WORDS_MAX);
    for (u32 i = 1; i < argc; i++) words[3 + i] = argv[i];
    return command_entry(words, 3 + argc);
}

/* A plain command, as a keyspace keeps the library of the release that loaded it. */
struct rcbuf *saga_entry_count_parked(void)
{
    const str words[] = {STR("ZCARD"), STR(SAGA_KEY ":in:parked")};
    return command_entry(words, 2);
}

bool saga_ask(struct saga_ask *a, struct node *node, u64 part, enum gateway_kind kind,
              const str *argv, u32 argc,
              void (*done)(struct gateway_request *req, const struct gateway_reply *reply))
{
    struct partition *h = parts_way(node_parts(node), part);

    if (!h || !h->gateway) return false;
    a->gateway = h->gateway;
    a->req = (struct gateway_request){
        .kind = kind, .entry = saga_entry(kind, argv, argc), .done = done};
    gateway_submit(a->gateway, &a->req);
    return true;
}

void saga_ask_cancel(struct saga_ask *a)
{
    if (a->gateway) gateway_cancel(a->gateway, &a->req);
    a->gateway = NULL;
}
