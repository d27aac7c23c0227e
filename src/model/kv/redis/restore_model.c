/* The node's side of a restore into a Redis keyspace. A request passes the checks that the same
 * command would meet at the Redis port, and becomes the same entry, so it needs no format level. */
#include "model/kv/redis/backup_format.h"

#include "base/escape.h"
#include "base/mem.h"
#include "model/kv/redis/covers.h"
#include "model/kv/redis/levels.h"
#include "model/kv/redis/restore_definitions.h"
#include "model/kv/redis/restore_rows.h"
#include "model/kv/redis/rights_question.h"
#include "model/kv/redis/subjects.h"
#include "replica/machine/entry.h"
#include "wire/resp/errors.h"
#include "wire/resp/resp.h"

enum { REQUEST_ROOM_BYTES = MIB, AUDIT_LINE_BYTES_MAX = 256 };

/* The commands that restorers send. */
static const char *const commands[] = {
    "set",
    "hset",
    "sadd",
    "zadd",
    "eval",
    "q.restore",
    "xadd",
    "pexpireat",
    "hpexpireat",
    "dbsize",
    "exists",
    "del",
    "function|list",
    "function|load",
    "script|load",
    "json.set",
    "restore",
    "q.consumer|restore",
    "q.subject|adopt",
    "q.subject|erased",
    "q.subject|erasures",
    "q.subject|record",
};

static bool has_keys(struct restore_sink *sink, bool *out)
{
    struct buf replies = {0};
    bool ok = true;

    for (u32 db = 0; db < KV_DATABASES && ok; db++)
        ok = restore_send_words(sink, (u8)db, &STR("DBSIZE"), 1);
    ok = ok && sink->flush(sink, &replies);
    *out = false;
    for (struct reader r = reader_of(buf_str(&replies)); !r.bad && reader_left(&r);)
        *out |= !str_equal(reader_str(&r, reader_u32(&r)), STR(":0\r\n"));
    buf_done(&replies);
    return ok;
}

/* ---- requests ---- */

/* NULL: it is no command of a restore. */
static const struct redis_command *find_command(const str *argv, u32 argc, bool may_flush)
{
    const struct redis_command *cmd = argc ? command_of(&kv_commands, argv, argc) : NULL;

    if (cmd && (!strcmp(cmd->name, "flushall") || !strcmp(cmd->name, "function|flush")))
        return may_flush && command_takes(cmd, argc) ? cmd : NULL;
    for (size_t i = 0; cmd && i < ARRAY_LEN(commands); i++)
        if (strcmp(cmd->name, commands[i]) == 0) return command_takes(cmd, argc) ? cmd : NULL;
    return NULL;
}

static bool is_permitted(const struct redis_command *cmd, const str *argv, u32 argc, bool with_keys,
                         const struct restore_policy *policy, struct buf *reason)
{
    struct rights_question q;

    if (!policy->may) return true;
    rights_question_init(&q, cmd, argv, argc, with_keys);
    bool may = policy->may(policy->context, &q.request);
    rights_question_done(&q);
    if (!may)
        buf_printf(reason, "NOPERM this user may not run '%s' on the keys of the backup",
                   cmd->name);
    return may;
}

/* A restorer's script spells each command as call('NAME' or {'NAME', and a subcommand follows in quotes. */
static bool are_calls_permitted(str script, const struct restore_policy *policy, struct buf *reason)
{
    while (script.len) {
        str before = str_cut(&script, '\''), name = str_cut(&script, '\''), rest = script;
        u8 opener = before.len ? before.at[before.len - 1] : 0;
        if (!name.len || (opener != '(' && opener != '{')) continue;
        (void)str_cut(&rest, '\'');
        const str argv[] = {name, str_cut(&rest, '\'')};
        const struct redis_command *cmd = command_of(&kv_commands, argv, 2);
        if (cmd && !is_permitted(cmd, argv, 2, false, policy, reason)) return false;
    }
    return true;
}

static bool is_within_limits(const struct redis_command *cmd, const str *argv, u32 argc,
                             const struct restore_policy *policy, struct buf *reason)
{
    u32 level = command_need_of(cmd, argv, argc).level;
    u64 bytes_max = policy->keyspace_value_bytes_max;

    if (level > policy->level) {
        buf_printf(reason, "ERR '%s' needs level %u here: quorate version raise", cmd->name, level);
        return false;
    }
    if (!bytes_max || !command_has_keys(cmd)) return true;
    for (u32 i = cmd->flags & CMD_AS_SCRIPT ? 2 : 1; i < argc; i++) {
        if (argv[i].len <= bytes_max) continue;
        buf_printf(reason,
                   "TOOBIG limit=client.value-bytes value of %zu bytes is over the limit of %lu "
                   "(value-bytes-max of the keyspace)",
                   argv[i].len, bytes_max);
        return false;
    }
    return true;
}

/* As the Redis port logs it: the first line of the library, and its size. */
static void put_audit(const str *argv, u32 argc, struct buf *out)
{
    str code = argv[argc - 1];
    const u8 *end = code.len ? memchr(code.at, '\n', code.len) : NULL;
    size_t line = size_min(end ? (size_t)(end - code.at) : code.len, AUDIT_LINE_BYTES_MAX);

    buf_append_text(out, argc > 3 ? "FUNCTION LOAD REPLACE " : "FUNCTION LOAD ");
    escape_word(out, str_from(code.at, line));
    buf_printf(out, " (%zu bytes)", code.len);
}

static bool decode_command(u8 db, const str *argv, u32 argc, const struct restore_policy *policy,
                           struct restore_entry *out, struct buf *reason)
{
    const struct redis_command *cmd = find_command(argv, argc, policy->is_guarded);
    u32 at;

    if (!cmd || db >= KV_DATABASES || (subjects_is_command(cmd) && !policy->has_subjects)) {
        buf_append_text(reason, "ERR this request is not allowed in a restore");
        return false;
    }
    if (policy->has_subjects && subjects_forbid(cmd, db, argv, argc)) {
        buf_append_text(reason, KV_SUBJECT_DB_IS_RESERVED);
        return false;
    }
    if (!is_permitted(cmd, argv, argc, true, policy, reason)) return false;
    if (policy->is_dry_run && !strcmp(cmd->name, "eval") &&
        !are_calls_permitted(argv[1], policy, reason))
        return false;
    if (!is_within_limits(cmd, argv, argc, policy, reason)) return false;
    struct key_walk keys = command_keys(cmd, argv, argc);
    if (!command_has_keys(cmd)) {
        out->place = cmd->flags & CMD_ANYWHERE ? RESTORE_AT_ANY : RESTORE_AT_ALL;
    } else if (command_next_key(&keys, &at)) {
        out->place = RESTORE_AT_KEY;
        out->key = argv[at];
    } else {
        buf_append_text(reason, "ERR a script in a restore must name its key");
        return false;
    }
    out->is_write = cmd->flags & CMD_WRITE;
    out->op = ENTRY_COMMAND;
    entry_encode_command(db, argv, argc, &out->body);
    if (policy->rights.len && cmd->flags & CMD_AS_SCRIPT && command_has_keys(cmd))
        entry_add_rights(&out->body, 0, policy->rights);
    if (!strcmp(cmd->name, "function|load")) put_audit(argv, argc, &out->audit);
    return true;
}

static bool decode_subject_keys(u8 db, str request, const struct restore_policy *policy,
                                struct restore_entry *out, struct buf *reason)
{
    struct resp_parser p;
    size_t consumed = 0;

    (void)db;
    resp_parser_init(&p, KIB, KIB);
    bool ok = str_begins(request, STR("*")) && resp_parse(&p, request, &consumed) == RESP_REQUEST &&
              consumed == request.len;
    const struct redis_command *cmd = ok && p.argc ? command_of(&kv_commands, p.args, p.argc)
                                                   : NULL;
    ok = cmd && subjects_is_command(cmd) && cmd->flags & CMD_INTERNAL &&
         (!(cmd->flags & CMD_WRITE) || strcmp(cmd->name, "q.subject|adopt") == 0) &&
         cmd->level <= policy->level && command_takes(cmd, p.argc);
    if (ok) {
        out->place = RESTORE_AT_KEY;
        out->key = p.args[2];
        out->is_write = cmd->flags & CMD_WRITE;
        out->op = ENTRY_COMMAND;
        entry_encode_command(0, p.args, p.argc, &out->body);
    } else {
        buf_append_text(reason, "ERR this is no request for the keys of subjects");
    }
    resp_parser_done(&p);
    return ok;
}

static bool decode(u8 db, str request, const struct restore_policy *policy,
                   struct restore_entry *out, struct buf *reason)
{
    struct resp_parser p;
    size_t consumed = 0;

    /* A piece of a subscription is no value: it holds many changes. */
    size_t bytes_max = policy->value_bytes_max + REQUEST_ROOM_BYTES;
    bool is_piece = str_begins(request, STR("*4\r\n$10\r\nQ.CONSUMER\r\n"));
    resp_parser_init(&p, is_piece ? bytes_max : policy->value_bytes_max, bytes_max);
    /* The arguments of an inline command would not be borrowed from the request. */
    bool ok = str_begins(request, STR("*")) && resp_parse(&p, request, &consumed) == RESP_REQUEST &&
              consumed == request.len;
    if (ok && restore_is_definition(p.args, p.argc))
        ok = restore_decode_definition(db, p.args, policy, out, reason);
    else if (ok)
        ok = decode_command(db, p.args, p.argc, policy, out, reason);
    else if (request.len > policy->value_bytes_max)
        buf_printf(reason,
                   "TOOBIG limit=client.value-bytes a value is over the limit of %lu (--value-max)",
                   policy->value_bytes_max);
    else
        buf_append_text(reason, "ERR a request of the restore is malformed");
    resp_parser_done(&p);
    return ok;
}

static void for_span(str body, const struct span *span, struct buf *out)
{
    struct reader r = reader_of(body);
    struct entry_command c;
    struct kv_for prefix;

    err bad = entry_decode_command(&r, &c);
    assert(!bad); /* decode_command has written it */
    str *argv = mem_zalloc_array(KV_FOR_WORDS + c.argc, sizeof *argv);
    kv_for_make(span, &prefix);
    for (u32 i = 0; i < KV_FOR_WORDS; i++) argv[i] = prefix.words[i];
    for (u32 i = 0; i < c.argc; i++) argv[KV_FOR_WORDS + i] = c.argv[i];
    entry_encode_command(c.db, argv, KV_FOR_WORDS + c.argc, out);
    mem_free(argv);
    entry_command_done(&c);
}

/* ---- replies ---- */

/* An entry that is too wide for a script comes by XADD, between two flushes. Its id can then be
 * taken only by an earlier run of the same request. */
static bool is_repeated_xadd(str request, str reply)
{
    i64 count;
    str args;

    return str_begins(reply, STR("-ERR The ID specified in XADD is equal or smaller")) &&
           resp_take_number(request, '*', &count, &args) && str_begins(args, STR("$4\r\nXADD\r\n"));
}

static enum restore_verdict judge(str request, str reply, struct buf *reason)
{
    if (reply.len < 3 || reply.at[0] != '-' || is_repeated_xadd(request, reply))
        return RESTORE_DONE;
    buf_append(reason, reply.at + 1, reply.len - 3);
    return resp_is_transient(reply, 0) ? RESTORE_RETRY : RESTORE_REFUSED;
}

const struct restore_model kv_restore_model = {
    .name = "redis",
    .has_keys = has_keys,
    .decode = decode,
    .for_span = for_span,
    .judge = judge,
};

const struct restore_model kv_subject_keys_model = {
    .name = "redis",
    .decode = decode_subject_keys,
    .judge = judge,
};
