/* See edits.h. */
#include "frontend/kafka/security/edits.h"

#include "frontend/kafka/audit.h"
#include "frontend/kafka/security/security.h"
#include "server/node/audit.h"

#include <stdlib.h>

#define COMMANDS_AT_ONCE 32
#define KAFKA_WORDS_MAX  (CORE_RULES_BYTES_MAX / 16) /* more cannot fit */

const char kafka_no_users_text[] =
    "the cluster has no users, so access is not checked. Create an administrator first: quorate "
    "user set admin on role=admin";
const char kafka_too_many_items_text[] = "a request may have at most 10,000 items";
const char kafka_not_authorized_text[] = "Cluster authorization failed.";

const char *kafka_principal_problem(struct kafka_principal p)
{
    if (!p.name.len || p.name.len > CORE_TEXT_BYTES_MAX) return "a name has 1 to 255 bytes";
    for (size_t i = 0; i < p.name.len; i++)
        if (p.name.at[i] <= ' ' || p.name.at[i] == 127)
            return "a name has no blanks or control characters";
    return NULL;
}

struct auth_rules *kafka_rules_of(struct kafka_call *call, struct kafka_principal p)
{
    const struct core_user *row = core_user_named(kafka_map(call->frontend), p.is_role, p.name);

    return row ? auth_rules_parse(row->rules) : NULL;
}

bool kafka_rules_mention(const struct core_user *user, const char *text)
{
    return memmem(user->rules.at, user->rules.len, text, strlen(text)) != NULL;
}

void kafka_edits_add(struct kafka_call *call, struct kafka_edit edit)
{
    struct kafka_edits *edits = call->state;

    edit.order = edits->count;
    edits->at = mem_grow(edits->at, edits->count, &edits->cap, sizeof *edits->at);
    edits->at[edits->count++] = edit;
}

void kafka_edits_release(struct kafka_call *call)
{
    struct kafka_edits *edits = call->state;

    mem_free(edits->at);
}

/* ---- one user or role ---- */

struct change {
    struct kafka_edit *edits;
    u32 count;
};

static void audit(struct kafka_call *call, const struct change *c, enum kafka_error result)
{
    struct buf text = {0};

    buf_append_text(&text, c->edits->principal.is_role ? "role " : "user ");
    audit_put_name(&text, c->edits->principal.name);
    for (u32 i = 0; i < c->count && text.len < CORE_RULES_BYTES_MAX; i++) {
        buf_append_u8(&text, ' ');
        audit_put_rule(&text, c->edits[i].word);
    }
    kafka_audit(call, buf_str(&text), result);
    buf_done(&text);
}

static void end(struct kafka_call *call, const struct change *c, enum kafka_error error,
                str message)
{
    audit(call, c, error);
    if (!error) return;
    message = kafka_copy_str(&call->arena, message);
    for (u32 i = 0; i < c->count; i++) {
        *c->edits[i].result.error_code = (i16)error;
        *c->edits[i].result.error_message = message;
    }
}

/* The words that make the change, without removals of what is gone. A new user is on, but has no
 * password and no other rights. NULL, or the reason why the edits do not apply. */
static const char *collect_words(struct kafka_call *call, const struct change *c, str *words,
                                 u32 *count)
{
    struct auth_rules *rules = kafka_rules_of(call, c->edits->principal);
    bool is_new = !rules;
    const char *problem = NULL;

    if (is_new) rules = auth_rules_new();
    u32 words_max = rules->sets[0]->count + KAFKA_WORDS_MAX;
    for (u32 i = 0; i < c->count && !problem; i++) {
        if (is_new && c->edits[i].removes && !*count) continue;
        problem = auth_rules_take(rules, c->edits[i].word);
        if (!problem) words[(*count)++] = c->edits[i].word;
        if (c->edits[i].removes) problem = NULL;
        if (rules->sets[0]->count > words_max)
            problem = "the rules of one user are at most 16384 bytes: use prefixes or roles";
    }
    if (is_new && *count) words[(*count)++] = STR("on");
    auth_rules_free(rules);
    return problem;
}

static void on_answer(struct kafka_call *call, void *context, const struct wish_answer *a);

/* False: the change has ended without a command. */
static bool propose(struct kafka_call *call, struct change *c)
{
    str *words = mem_zalloc_array(c->count + 1, sizeof *words);
    struct access_wish wish = {
        .is_role = c->edits->principal.is_role, .name = c->edits->principal.name, .words = words};
    struct core_command command;
    struct buf rules = {0};

    const char *problem = collect_words(call, c, words, &wish.count);
    if (!problem && wish.count)
        problem = access_change(kafka_map(call->frontend), &wish, &rules, &command);
    if (problem)
        end(call, c, KAFKA_INVALID_REQUEST, str_of(problem));
    else if (wish.count)
        kafka_change_map(call, &command, on_answer, c);
    mem_free(words);
    buf_done(&rules);
    return !problem && wish.count;
}

/* ---- all of them ---- */

static int compare_principals(const struct kafka_edit *a, const struct kafka_edit *b)
{
    if (a->principal.is_role != b->principal.is_role) return a->principal.is_role ? 1 : -1;
    return str_compare(a->principal.name, b->principal.name);
}

static int compare_edits(const void *a, const void *b)
{
    const struct kafka_edit *x = a;
    const struct kafka_edit *y = b;
    int order = compare_principals(x, y);

    return order ? order : (x->order > y->order) - (x->order < y->order);
}

static void start_next(struct kafka_call *call)
{
    struct kafka_edits *edits = call->state;

    while (edits->next < edits->count) {
        struct change *c = kafka_alloc(call, 1, sizeof *c);
        c->edits = &edits->at[edits->next];
        while (edits->next < edits->count &&
               !compare_principals(c->edits, &edits->at[edits->next])) {
            edits->next++;
            c->count++;
        }
        if (call->frontend->self->now >= call->deadline)
            end(call, c, KAFKA_REQUEST_TIMED_OUT,
                STR("the request ran out of time; send it again"));
        else if (propose(call, c))
            return;
    }
}

static void on_answer(struct kafka_call *call, void *context, const struct wish_answer *a)
{
    struct change *c = context;

    if (!a->reply && a->failed->kind == OUTCOME_NOT_TRUSTED) {
        end(call, c, KAFKA_NOT_CONTROLLER,
            kafka_printf(&call->arena,
                         "this broker has no replica of the metadata service, and may not change "
                         "users; send the request to broker %llu",
                         (unsigned long long)a->failed->number));
        /* Java retries at a broker to which it is connected, whichever is the controller. */
        kafka_conn_drain(call->conn);
    } else if (!a->reply) {
        end(call, c, KAFKA_REQUEST_TIMED_OUT,
            STR("the metadata service did not answer; the change may have been made"));
    } else if (a->reply->status == CORE_OK) {
        end(call, c, KAFKA_NONE, (str){0});
    } else if (a->reply->status != CORE_STALE) {
        end(call, c, KAFKA_INVALID_REQUEST, a->reply->reason);
    } else if (call->frontend->self->now >= call->deadline) {
        end(call, c, KAFKA_REQUEST_TIMED_OUT, a->reply->reason);
    } else if (propose(call, c)) {
        return;
    }
    start_next(call);
}

void kafka_edits_apply(struct kafka_call *call)
{
    struct kafka_edits *edits = call->state;
    u32 kept = 0;

    for (u32 i = 0; i < edits->count; i++)
        if (!*edits->at[i].result.error_code) edits->at[kept++] = edits->at[i];
    edits->count = kept;
    if (kept) qsort(edits->at, kept, sizeof *edits->at, compare_edits);
    kafka_set_timeout(call, 25000); /* below the clients' usual 30 s */
    for (u32 i = 0; i < COMMANDS_AT_ONCE; i++) start_next(call);
    kafka_then(call, kafka_respond);
}
