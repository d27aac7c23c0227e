#include "model/kv/redis/script_context.h"

#include "base/hex.h"
#include "model/kv/redis/context.h"
#include "replica/machine/parcel.h"
#include "security/auth/auth.h"

#define QUESTIONS_MAX      64 /* each runs the script once more */
#define QUESTION_BYTES_MAX (16 * KIB)
#define NOTES_BYTES_MAX    (64 * KIB)
#define COMPARED_KEYS_MAX  16 /* a declared key may be noted too */

const struct redis_command *script_pubsub_row(str subcommand)
{
    static const struct redis_command rows[] = {
        {.name = "pubsub|channels", .arity = -2, .flags = CMD_PUBSUB, .categories = ACL_PUBSUB},
        {.name = "pubsub|numpat", .arity = 2, .flags = CMD_PUBSUB, .categories = ACL_PUBSUB},
        {.name = "pubsub|numsub", .arity = -2, .flags = CMD_PUBSUB, .categories = ACL_PUBSUB},
        {.name = "pubsub|shardchannels",
         .arity = -2,
         .flags = CMD_PUBSUB,
         .categories = ACL_PUBSUB},
        {.name = "pubsub|shardnumsub", .arity = -2, .flags = CMD_PUBSUB, .categories = ACL_PUBSUB},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (str_is_word(subcommand, rows[i].name + strlen("pubsub|"))) return &rows[i];
    return NULL;
}

static void put_stop(str question, struct buf *out)
{
    buf_append_text(out, "-" KV_SCRIPT_ASKS);
    hex_append(out, question.at, question.len);
    buf_append_text(out, "; nothing was done\r\n");
}

bool script_call_pubsub(struct kv_call *call, struct buf *stop)
{
    struct buf question = {0};
    size_t bytes = 0;
    u32 count;

    for (u32 i = 0; i < call->argc; i++) bytes += sizeof(u32) + call->argv[i].len;
    if (bytes <= QUESTION_BYTES_MAX) entry_encode_command(0, call->argv, call->argc, &question);
    str answer = command_context_answer(call->context, buf_str(&question), &count);
    if (!answer.len && count >= 2 && str_begins(call->context->answers, SCRIPT_PROBE)) count -= 2;
    call->view->steps += (question.len + call->context->answers.len) / 64;
    if (answer.len) {
        buf_append_str(call->w.out, answer);
    } else if (!question.len || count >= QUESTIONS_MAX) {
        resp_errorf(
            &call->w,
            "ERR the scripts of a request may make %d different PUBSUB calls of up to %zu bytes",
            QUESTIONS_MAX, (size_t)QUESTION_BYTES_MAX);
    } else {
        put_stop(buf_str(&question), stop);
    }
    buf_done(&question);
    return !stop->len;
}

static bool has_quoted(str text, str word)
{
    for (size_t from = 1; from < text.len; from += word.len) {
        const u8 *at = memmem(text.at + from, text.len - from - 1, word.at, word.len);
        if (!at) break;
        if ((at[-1] == '"' || at[-1] == '\'') && at[word.len] == at[-1]) return true;
        from = (size_t)(at - text.at);
    }
    return false;
}

bool script_names_pubsub(str text)
{
    return has_quoted(text, STR("pubsub")) || has_quoted(text, STR("PUBSUB"));
}

bool script_stops_at_probe(struct kv_call *caller, str text)
{
    if (!caller->context || !str_equal(caller->context->answers, SCRIPT_PROBE) ||
        !script_names_pubsub(text))
        return false;
    const str argv[] = {STR("pubsub"), STR("numsub")}; /* needs no other node */
    struct buf question = {0};
    entry_encode_command(0, argv, ARRAY_LEN(argv), &question);
    put_stop(buf_str(&question), caller->w.out);
    buf_done(&question);
    return true;
}

/* False: the note is dropped. While a read is suspended, other requests use the machine's notes. */
static bool note(struct kv_call *caller, u8 kind, str name, str text)
{
    struct buf *notes = &caller->machine->script_notes;

    if (caller->view->rest || caller->told_ver) return false;
    if (notes->len + name.len > NOTES_BYTES_MAX) return false;
    caller->has_notes = true;
    parcel_put(notes, &(struct parcel_message){kind, 0, name, text});
    return true;
}

void script_note_read(struct kv_call *caller, const struct kv_call *call, u32 declared)
{
    struct key_walk keys = command_keys(call->command, call->argv, call->argc);

    for (u32 at; command_next_key(&keys, &at);) {
        bool is_declared = false;
        for (u32 i = 0; i < declared && i < COMPARED_KEYS_MAX && !is_declared; i++)
            is_declared = str_equal(caller->argv[3 + i], call->argv[at]);
        if (!is_declared && !note(caller, PARCEL_KEY_READ, call->argv[at], STR("")))
            caller->has_unlisted_keys = true;
    }
}

void script_reply_denied(struct kv_call *caller, struct kv_call *call, u8 reason, str object)
{
    bool is_key = reason == AUTH_KEY_DENIED, is_channel = reason == AUTH_CHANNEL_DENIED;

    if (caller->context) (void)note(caller, PARCEL_DENIED, object, str_from(&reason, 1));
    if (!caller->context || !kv_answers_as(caller, REDIS_7_2))
        resp_errorf(&call->w, "ERR The user executing the script can't %s",
                    is_key ? "access at least one of the keys mentioned in the command arguments"
                    : is_channel ? "publish to the channel mentioned in the command"
                                 : "run this command or subcommand");
    else if (is_key || is_channel)
        resp_errorf(&call->w, "ERR ACL failure in script: No permissions to access a %s",
                    is_key ? "key" : "channel");
    else
        resp_errorf(
            &call->w,
            "ERR ACL failure in script: User %.*s has no permissions to run the '%.*s' command",
            STR_ARG(caller->context->user), STR_ARG(object));
}
