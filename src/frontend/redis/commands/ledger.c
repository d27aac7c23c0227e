/* Q.PROOF, Q.LEDGER: the way to the ledger answers them (server/engine/ledger/ledgers_ask.c), as only members know what is signed. */
#include "base/mutant.h"
#include "frontend/redis/audit_data.h"
#include "model/kv/redis/covers.h"
#include "model/ledger/ledger.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/place.h"
#include "frontend/redis/rights.h"

static void ask_members(struct call *call, enum gateway_kind kind)
{
    struct client *c = call->client;
    struct entry header = {.op = ENTRY_COMMAND, .flags = redis_client_entry_flags(c)};
    u64 part;

    if (!c->keyspace->self_governed) {
        resp_error(&call->w,
                   "ERR this command needs a ledger: select a keyspace with consistency=byzantine");
        return;
    }
    struct partition *h = routes_at(call->door->routes, c->keyspace, 0, &part);
    if (!h) { /* it has only just started */
        resp_error(&call->w, redis_absent_text);
        return;
    }
    call->later = true;
    struct slot *s = redis_slot_push(c, call->request_bytes);
    redis_slot_ask(
        s, h, kind,
        redis_command_entry(call->door, kind == GATEWAY_WRITE, &header, 0, call->argv, call->argc));
}

void door_q_proof(struct call *call) { ask_members(call, GATEWAY_READ); }

/* --- Q.LEDGER CALL: each command of a signed request needs the rights of this connection's user --- */

static bool may_use_key(const struct call *call, const char *name, str key, struct resp_writer *w)
{
    const str argv[] = {str_of(name), key, STR("")};
    const struct redis_command *cmd = command_find(&kv_commands, argv[0]);

    return redis_rights_allow(call, cmd, argv, command_takes(cmd, 2) ? 2 : 3, w);
}

/* A node cannot add the user's rules to a signed request, so the function's own commands are not
 * checked. It reaches only the strings that its call names: GET, SET and DEL can do no less. */
static bool may_call_function(const struct call *call, const struct redis_command *cmd,
                              const str *argv, u32 argc, struct resp_writer *w)
{
    struct key_walk keys = command_keys(cmd, argv, argc);

    for (u32 at; command_next_key(&keys, &at);) {
        if (!may_use_key(call, "get", argv[at], w)) return false;
        if (cmd->flags & CMD_WRITE &&
            !(may_use_key(call, "set", argv[at], w) && may_use_key(call, "del", argv[at], w)))
            return false;
    }
    return true;
}

/* What is no command on keys is refused by the ledger, or is Q.LEDGER itself. */
static bool may_run_entry(const struct call *call, str bytes, struct resp_writer *w)
{
    struct entry_command words;
    struct entry e;
    struct span span;

    if (entry_decode(bytes, &e) || e.op != ENTRY_COMMAND) return true;
    struct reader r = reader_of(e.body);
    if (entry_decode_command(&r, &words)) return true;
    const str *argv = words.argv;
    u32 argc = words.argc;
    (void)kv_for_take(&argv, &argc, &span);
    const struct redis_command *cmd = argc ? command_of(&kv_commands, argv, argc) : NULL;
    bool may = !cmd || !command_takes(cmd, argc) ||
               (redis_rights_allow(call, cmd, argv, argc, w) &&
                (!(cmd->flags & CMD_AS_SCRIPT) || may_call_function(call, cmd, argv, argc, w)));
    if (may && cmd && command_takes(cmd, argc)) redis_audit_data(call->client, cmd, argv, argc);
    entry_command_done(&words);
    return may;
}

/* True: nothing runs, and the reply has OK or the refusal for each command of the request. */
static bool refuse_request(struct call *call, str bytes)
{
    struct ledger_request request;
    struct buf verdicts = {0};
    struct resp_writer w = {&verdicts, 2};
    bool is_refused = false;
    u32 count = 0;

    if (ledger_request_decode(bytes, &request)) return false;
    for (struct reader r = reader_of(request.entries); reader_left(&r) && !r.bad; count++) {
        if (may_run_entry(call, reader_str(&r, reader_u32(&r)), &w))
            resp_simple(&w, "OK");
        else
            is_refused = true;
    }
    if (is_refused) {
        resp_array(&call->w, count);
        buf_append_str(call->w.out, buf_str(&verdicts));
    }
    buf_done(&verdicts);
    return is_refused;
}

void door_q_ledger(struct call *call)
{
    bool is_checked = call->argc == 3 && str_is_word(call->argv[1], "call") &&
                      (!access_is_open(call->door->access) || call->door->config->has_audit) &&
                      !MUTANT(access_signed_request_unchecked);

    if (!is_checked || !refuse_request(call, call->argv[2])) ask_members(call, GATEWAY_WRITE);
}
