/* The input is tried as a tagging header, as a document of tags or rules, as a form after a line with
 * its content type, and as the policy of a form. Whatever is accepted is also used. */
#include "base/base64.h"
#include "wire/s3/cors.h"
#include "wire/s3/form.h"
#include "wire/s3/lifecycle.h"
#include "wire/s3/signature.h"
#include "wire/s3/text.h"

#define NOW_S 1369353600

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static void check_stored(const struct s3_tags *tags, struct mem_arena *arena)
{
    struct buf stored = {0};
    struct s3_tags again;

    s3_tags_encode(tags, &stored);
    enum s3_error error = s3_tags_parse(buf_str(&stored), arena, &again);
    assert(!error && again.count == tags->count && s3_tags_include(&again, tags));
    buf_done(&stored);
}

/* A pattern matches its own text, and nothing that goes into a response can end a header. */
static void use_cors(const struct s3_element *configuration)
{
    S3_EACH_CHILD(rule, configuration)
    {
        struct s3_cors_request request = {s3_xml_text(rule, "AllowedOrigin"),
                                          s3_xml_text(rule, "AllowedMethod"), STR("")};
        struct buf joined = {0};
        bool is_for_all;

        const struct s3_element *match = s3_cors_match(configuration, &request, &is_for_all);
        assert(match);
        request.headers = s3_xml_text(rule, "ID");
        s3_cors_match(configuration, &request, &is_for_all);
        s3_cors_join(rule, "ExposeHeader", &joined);
        s3_cors_join(rule, "AllowedMethod", &joined);
        assert(http_is_field_value(buf_str(&joined)));
        buf_done(&joined);
    }
}

/* Days never pass within one day. */
static void use_lifecycle(const struct s3_element *configuration)
{
    S3_EACH_CHILD(element, configuration)
    {
        struct s3_lifecycle_rule rule;
        enum s3_error error = s3_lifecycle_rule_of(element, &rule);

        assert(!error && (rule.days || rule.date || rule.abort_days));
        assert(rule.date || !s3_lifecycle_expires(&rule, rule.size_min, NOW_S, NOW_S + 86400));
        assert(!s3_lifecycle_aborts(&rule, NOW_S, NOW_S + 86400));
    }
}

static void try_form(str content_type, str body, struct mem_arena *arena)
{
    struct s3_policy_limits limits;
    struct s3_credential credential;
    struct s3_signer signer;
    struct s3_form form;
    bool has_ended;

    if (s3_form_parse(content_type, body, arena, &form)) return;
    assert(form.bytes <= body.len && form.fields.count <= S3_FORM_FIELDS_MAX);
    for (u32 i = 1; i < form.fields.count; i++)
        assert(str_compare(form.fields.at[i - 1].name, form.fields.at[i].name) < 0);
    str rest = str_from(body.at + form.bytes, body.len - form.bytes);
    size_t bytes = s3_form_file_bytes(&form, rest, &has_ended);
    assert(bytes <= rest.len);
    assert(has_ended == str_begins(str_from(rest.at + bytes, rest.len - bytes), form.delimiter));
    if (!s3_policy_check(&form, STR("b"), NOW_S, &limits))
        assert(s3_field(form.fields, "policy").len);
    if (s3_credential_of_form(form.fields, &credential) || !credential.signing) return;
    enum s3_error error = s3_signature_verify(&(struct s3_request){0}, &credential, STR("secret"),
                                              &signer);
    assert(error == S3_OK || error == S3_WRONG_SIGNATURE);
}

/* A policy that is accepted has an end. */
static void try_policy(str policy)
{
    struct s3_policy_limits limits;
    struct buf encoded = {0};

    base64_append(&encoded, policy, BASE64_PADDED);
    const struct http_field fields[] = {{STR("key"), STR("up/a")},
                                        {STR("policy"), buf_str(&encoded)}};
    const struct s3_form form = {.fields = {.at = fields, .count = ARRAY_LEN(fields)}};
    if (!s3_policy_check(&form, STR("b"), NOW_S, &limits)) {
        enum s3_error error = s3_policy_check(&form, STR("b"), INT64_MAX, &limits);
        assert(error == S3_EXPIRED);
    }
    buf_done(&encoded);
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    str input = str_from(data, size), rest = input;
    const struct s3_element *root;
    struct mem_arena arena = {0};
    struct s3_tags tags;

    if (!s3_tags_parse(input, &arena, &tags)) check_stored(&tags, &arena);
    if (!s3_xml_parse(input, &arena, &root)) {
        if (!s3_tags_of_xml(root, &tags)) check_stored(&tags, &arena);
        if (!s3_cors_check(root)) use_cors(root);
        if (!s3_lifecycle_check(root)) use_lifecycle(root);
    }
    str content_type = s3_take_until(&rest, '\n');
    try_form(content_type, rest, &arena);
    try_policy(input);
    mem_arena_done(&arena);
    return 0;
}
