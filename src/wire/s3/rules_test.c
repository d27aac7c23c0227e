/* Tags, CORS and lifecycle rules, forms with their policies, and signing as a client. */
#include "base/base64.h"
#include "base/testing/test.h"
#include "wire/s3/cors.h"
#include "wire/s3/form.h"
#include "wire/s3/lifecycle.h"
#include "wire/s3/testing/exchange.h"

#define DAY_S ((i64)86400)

static struct mem_arena arena;
static struct buf text;

static int tear_down(void **state)
{
    (void)state;
    mem_arena_done(&arena);
    arena = (struct mem_arena){0};
    buf_done(&text);
    return 0;
}

#define RUN_FRESH(group, name) cmocka_unit_test_teardown(group##__##name, tear_down)

struct example {
    const char *input;
    enum s3_error error;
};

static void check_examples(enum s3_error (*check)(const char *), const struct example *examples,
                           size_t count)
{
    for (size_t i = 0; i < count; i++) {
        enum s3_error error = check(examples[i].input);
        if (error != examples[i].error)
            fail_msg("%s: error %d, not %d", examples[i].input, error, examples[i].error);
    }
}

static const struct s3_element *xml(const char *start, const char *middle, const char *end)
{
    const struct s3_element *root;

    buf_clear(&text);
    buf_printf(&text, "%s%s%s", start, middle, end);
    CHECK_EQ(s3_xml_parse(buf_str(&text), &arena, &root), S3_OK);
    return root;
}

/* ---- Tags ---- */

static struct s3_tags tags;

static enum s3_error parse_tags(const char *input)
{
    return s3_tags_parse(str_of(input), &arena, &tags);
}

static enum s3_error parse_tag_set(const char *input)
{
    return s3_tags_of_xml(xml("<Tagging><TagSet>", input, "</TagSet></Tagging>"), &tags);
}

static enum s3_error parse_long_tag(u32 key_characters, u32 value_characters)
{
    buf_clear(&text);
    for (u32 i = 0; i < key_characters + value_characters; i++)
        buf_append_text(&text, i == key_characters ? "=%C3%A9" : "%C3%A9");
    return s3_tags_parse(buf_str(&text), &arena, &tags);
}

#define TAG(key, value) "<Tag><Key>" key "</Key><Value>" value "</Value></Tag>"

TEST(tags, limits_are_enforced)
{
    static const struct example examples[] = {
        {"", S3_OK},
        {"0=&1=&2=&3=&4=&5=&6=&7=&8=&9=", S3_OK},
        {"0=&1=&2=&3=&4=&5=&6=&7=&8=&9=&a=", S3_BAD_TAG},
        {"a=1&%61=2", S3_BAD_TAG},
        {"=1", S3_BAD_TAG},
        {"a=%0A", S3_BAD_TAG},
        {"a=%FF", S3_BAD_TAG},
        {"a=%4", S3_BAD_TAG},
    };

    check_examples(parse_tags, examples, ARRAY_LEN(examples));
    CHECK_EQ(parse_long_tag(128, 256), S3_OK);
    CHECK_EQ(parse_long_tag(129, 1), S3_BAD_TAG);
    CHECK_EQ(parse_long_tag(1, 257), S3_BAD_TAG);
    CHECK_EQ(parse_tag_set("<Tag><Key>a</Key></Tag>"), S3_BAD_XML);
    CHECK_EQ(parse_tag_set(TAG("a", "1") TAG("a", "2")), S3_BAD_TAG);
}

TEST(tags, document_is_stored_as_a_header)
{
    CHECK_EQ(parse_tag_set(TAG("a b", "1+&amp;=/") TAG("c", "")), S3_OK);
    struct s3_tags all = tags;
    buf_clear(&text);
    s3_tags_encode(&all, &text);
    CHECK_STR(buf_str(&text), "a%20b=1%2B%26%3D%2F&c=");

    CHECK_EQ(parse_tags("a+b=1%2B%26%3D%2F"), S3_OK);
    CHECK(s3_tags_include(&all, &tags) && !s3_tags_include(&tags, &all));
    CHECK_EQ(parse_tags("c=1"), S3_OK);
    CHECK(!s3_tags_include(&all, &tags));
}

/* ---- CORS ---- */

#define ORIGIN(text) "<AllowedOrigin>" text "</AllowedOrigin>"
#define METHOD(text) "<AllowedMethod>" text "</AllowedMethod>"
#define HEADER(text) "<AllowedHeader>" text "</AllowedHeader>"

static const struct s3_element *cors(const char *input)
{
    return xml("<CORSConfiguration><CORSRule>", input, "</CORSRule></CORSConfiguration>");
}

static enum s3_error check_cors(const char *input) { return s3_cors_check(cors(input)); }

TEST(cors, invalid_rule_is_refused)
{
    static const struct example examples[] = {
        {"<ID>1</ID>" ORIGIN("*") METHOD("GET") "<MaxAgeSeconds>5</MaxAgeSeconds>", S3_OK},
        {ORIGIN("*"), S3_BAD_XML},
        {METHOD("GET"), S3_BAD_XML},
        {ORIGIN("*") METHOD("GET") "<Other/>", S3_BAD_XML},
        {ORIGIN("*") METHOD("PATCH"), S3_BAD_RULE},
        {ORIGIN("*.*") METHOD("GET"), S3_BAD_RULE},
        {ORIGIN("*") METHOD("GET") HEADER("a&#10;b"), S3_BAD_RULE},
        {ORIGIN("*") METHOD("GET") "<ExposeHeader>*</ExposeHeader>", S3_BAD_RULE},
        {ORIGIN("*") METHOD("GET") "<MaxAgeSeconds>-1</MaxAgeSeconds>", S3_BAD_RULE},
    };

    check_examples(check_cors, examples, ARRAY_LEN(examples));
    CHECK_EQ(s3_cors_check(xml("<CORSConfiguration/>", "", "")), S3_BAD_XML);
}

TEST(cors, first_rule_that_allows_everything_matches)
{
    const struct s3_element *rules = cors(ORIGIN("http://a.*.test") METHOD("GET") METHOD(
        "PUT") HEADER("x-amz-*") HEADER("range") "</CORSRule><CORSRule>" ORIGIN("*") METHOD("GET"));
    const struct s3_element *first = rules->children, *second = first->next;
    const struct {
        struct s3_cors_request request;
        const struct s3_element *rule;
    } examples[] = {
        {{STR("http://A.b.test"), STR("GET"), STR("")}, first},
        {{STR("http://a.b.test"), STR("PUT"), STR("X-Amz-Date, Range")}, first},
        {{STR("http://a.b.test"), STR("PUT"), STR("range,other")}, NULL},
        {{STR("http://a.b.test"), STR("DELETE"), STR("")}, NULL},
        {{STR("http://a.b.test.example"), STR("PUT"), STR("")}, NULL},
        {{STR("http://a.test"), STR("GET"), STR("")}, second},
        {{STR(""), STR("GET"), STR("")}, NULL},
    };

    for (size_t i = 0; i < ARRAY_LEN(examples); i++) {
        bool is_for_all = false;
        CHECK(s3_cors_match(rules, &examples[i].request, &is_for_all) == examples[i].rule);
        CHECK_EQ(is_for_all, examples[i].rule == second);
    }
    buf_clear(&text);
    s3_cors_join(first, "AllowedMethod", &text);
    CHECK_STR(buf_str(&text), "GET, PUT");
}

/* ---- Lifecycle ---- */

#define FILTER(text)  "<Filter>" text "</Filter>"
#define EXPIRES(text) "<Expiration>" text "</Expiration>"
#define ABOVE(text)   "<ObjectSizeGreaterThan>" text "</ObjectSizeGreaterThan>"
#define BELOW(text)   "<ObjectSizeLessThan>" text "</ObjectSizeLessThan>"
#define ONE_DAY       EXPIRES("<Days>1</Days>")
#define ABORTS                                                                                     \
    "<AbortIncompleteMultipartUpload><DaysAfterInitiation>2</DaysAfterInitiation></"               \
    "AbortIncompleteMultipartUpload>"

static const struct s3_element *lifecycle(const char *input)
{
    return xml("<LifecycleConfiguration><Rule><Status>Enabled</Status>", input,
               "</Rule></LifecycleConfiguration>");
}

static enum s3_error check_lifecycle(const char *input)
{
    return s3_lifecycle_check(lifecycle(input));
}

TEST(lifecycle, rule_that_could_be_misread_is_refused)
{
    static const struct example examples[] = {
        {FILTER("") ONE_DAY ABORTS, S3_OK},
        {FILTER(ABOVE("4") BELOW("6")) ONE_DAY, S3_OK},
        {FILTER(ABOVE("5") BELOW("6")) ONE_DAY, S3_BAD_RULE},
        {FILTER(BELOW("0")) ONE_DAY, S3_BAD_XML},
        {FILTER("logs/") ONE_DAY, S3_BAD_XML},
        {FILTER("<Suffix>1</Suffix>") ONE_DAY, S3_BAD_XML},
        {FILTER("<Prefix><a/></Prefix>") ONE_DAY, S3_BAD_XML},
        {"<Prefix>a</Prefix>" FILTER("<Prefix>b</Prefix>") ONE_DAY, S3_BAD_XML},
        {FILTER(TAG("a", "1")) ABORTS, S3_BAD_RULE},
        {FILTER(""), S3_BAD_RULE},
        {ONE_DAY ONE_DAY, S3_BAD_XML},
        {EXPIRES("<Days>0</Days>"), S3_BAD_RULE_DAYS},
        {EXPIRES("<ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker>"), S3_OK},
        {"<NoncurrentVersionExpiration/>", S3_OK},
        {EXPIRES("<Date>2013-05-24T00:00:01Z</Date>"), S3_BAD_RULE},
        {ONE_DAY "<Transition/>", S3_UNKNOWN_RULE},
        {ONE_DAY "<Transition><Date>1</Date></Transition>", S3_BAD_RULE},
    };

    check_examples(check_lifecycle, examples, ARRAY_LEN(examples));
}

TEST(lifecycle, days_are_rounded_up_to_midnight)
{
    const i64 written = EXAMPLE_TIME + 5, due = EXAMPLE_TIME + 2 * DAY_S;
    struct s3_lifecycle_rule rule;

    const char *input = FILTER("<And><Prefix>a/</Prefix>" TAG("a", "1") ABOVE("4")
                                   BELOW("7") "</And>") ONE_DAY;
    CHECK_EQ(s3_lifecycle_rule_of(lifecycle(input)->children, &rule), S3_OK);
    CHECK_STR(rule.prefix, "a/");
    CHECK_EQ(rule.tags.count, 1);
    for (u64 size = 4; size <= 7; size++)
        CHECK_EQ(s3_lifecycle_expires(&rule, size, written, due), size == 5 || size == 6);
    CHECK(!s3_lifecycle_expires(&rule, 5, written, due - 1));
    CHECK(!s3_lifecycle_aborts(&rule, 0, due));

    input = EXPIRES("<Date>2013-05-26T00:00:00.000Z</Date>") ABORTS;
    CHECK_EQ(s3_lifecycle_rule_of(lifecycle(input)->children, &rule), S3_OK);
    CHECK(s3_lifecycle_expires(&rule, 0, due, due) && !s3_lifecycle_expires(&rule, 0, 0, due - 1));
    CHECK(s3_lifecycle_aborts(&rule, written, due + DAY_S));
    CHECK(!s3_lifecycle_aborts(&rule, written, due + DAY_S - 1));

    CHECK_EQ(s3_lifecycle_rule_of(xml("<Rule><Status>Disabled</Status>", input, "</Rule>"), &rule),
             S3_OK);
    CHECK(!s3_lifecycle_expires(&rule, 0, 0, due) && !s3_lifecycle_aborts(&rule, 0, due));
}

/* ---- Forms ---- */

#define FORM_TYPE STR("multipart/form-data; boundary=\"B\"")
#define FIELD(name, text)                                                                          \
    "--B\r\nContent-Disposition: form-data; name=\"" name "\"\r\n\r\n" text "\r\n"
#define FILE_HEAD                                                                                  \
    "--B\r\ncontent-disposition: form-data; filename=\"a;b.txt\"; name=file\r\nContent-Type: "     \
    "text/plain\r\n\r\n"

static struct s3_form form;

static enum s3_error parse_form(const char *input)
{
    return s3_form_parse(FORM_TYPE, str_of(input), &arena, &form);
}

TEST(form, fields_end_at_the_file)
{
    const str head = STR("preamble\r\n" FIELD("Key", "A\r\n--") FIELD("acl", "") FILE_HEAD);

    for (size_t len = 0; len < head.len; len++)
        CHECK_EQ(s3_form_parse(FORM_TYPE, str_from(head.at, len), &arena, &form), S3_BAD_FORM);
    CHECK_EQ(s3_form_parse(STR("text/plain; boundary=B"), head, &arena, &form), S3_BAD_FORM);
    CHECK_EQ(s3_form_parse(STR("multipart/form-data"), head, &arena, &form), S3_BAD_FORM);
    CHECK_EQ(parse_form(FIELD("key", "1") FIELD("acl", "") FIELD("KEY", "2") FILE_HEAD),
             S3_BAD_FORM);

    buf_printf(&text, "%.*sdata\r\n" FIELD("late", "1"), STR_ARG(head));
    CHECK_EQ(s3_form_parse(FORM_TYPE, buf_str(&text), &arena, &form), S3_OK);
    CHECK_EQ(form.bytes, head.len);
    CHECK_EQ(form.fields.count, 2);
    CHECK_STR(s3_field(form.fields, "key"), "A\r\n--");
    CHECK_STR(form.filename, "a;b.txt");
}

TEST(form, number_of_fields_is_limited)
{
    for (u32 count = S3_FORM_FIELDS_MAX; count <= S3_FORM_FIELDS_MAX + 1; count++) {
        buf_clear(&text);
        for (u32 i = 0; i < count; i++) buf_printf(&text, FIELD("%u", ""), i);
        buf_append_text(&text, FILE_HEAD);
        CHECK_EQ(s3_form_parse(FORM_TYPE, buf_str(&text), &arena, &form),
                 count > S3_FORM_FIELDS_MAX ? S3_BAD_FORM : S3_OK);
    }
}

TEST(form, no_byte_of_a_partial_delimiter_counts_as_the_file)
{
    const str rest = STR("a\r\n--C\r\n--B");
    bool has_ended;

    CHECK_EQ(parse_form(FILE_HEAD), S3_OK);
    for (size_t len = 0; len < rest.len; len++) {
        CHECK_EQ(s3_form_file_bytes(&form, str_from(rest.at, len), &has_ended),
                 len - size_min(len, 4));
        CHECK(!has_ended);
    }
    CHECK_EQ(s3_form_file_bytes(&form, rest, &has_ended), 6);
    CHECK(has_ended);
}

static struct s3_policy_limits limits;

/* The conditions have ' in place of ". */
static enum s3_error check_policy_at(const char *conditions, i64 now_s)
{
    struct buf policy = {0};

    buf_printf(&policy, "{'expiration':'2013-05-24T00:00:00Z','conditions':[%s]}", conditions);
    for (size_t i = 0; i < policy.len; i++)
        if (buf_bytes(&policy)[i] == '\'') buf_bytes(&policy)[i] = '"';
    buf_clear(&text);
    base64_append(&text, buf_str(&policy), BASE64_PADDED);
    buf_done(&policy);
    const struct http_field fields[] = {{STR("key"), STR("up/\xc3\xa9")},
                                        {STR("policy"), buf_str(&text)},
                                        {STR("x-amz-signature"), STR("0")},
                                        {STR("x-ignore-a"), STR("1")}};
    return s3_policy_check(&(struct s3_form){.fields = {.at = fields, .count = ARRAY_LEN(fields)}},
                           STR("b"), now_s, &limits);
}

static enum s3_error check_policy(const char *conditions)
{
    return check_policy_at(conditions, EXAMPLE_TIME);
}

#define ANY_KEY "{'bucket':'b'},['starts-with','$key','']"

TEST(policy, every_field_and_the_bucket_need_a_condition_that_holds)
{
    static const struct example examples[] = {
        {"{'bucket':'b'},['starts-with','$Key','up/']", S3_OK},
        {"['eq','$bucket','b'],{'key':'up/\\u00e9'}", S3_OK},
        {"{'bucket':'b'},['eq','$key','up/']", S3_POLICY_REFUSES},
        {"{'bucket':'other'},['starts-with','$key','']", S3_POLICY_REFUSES},
        {"{'bucket':'b'}", S3_POLICY_REFUSES},
        {"['starts-with','$key','']", S3_POLICY_REFUSES},
        {ANY_KEY ",['starts-with','$key','down/']", S3_POLICY_REFUSES},
        {ANY_KEY ",{'acl':'private'}", S3_POLICY_REFUSES},
        {ANY_KEY ",['ends-with','$key','']", S3_BAD_POLICY},
        {ANY_KEY ",['eq','key','']", S3_BAD_POLICY},
        {ANY_KEY ",['eq','$key']", S3_BAD_POLICY},
        {ANY_KEY ",{'a':'','b':''}", S3_BAD_POLICY},
        {ANY_KEY ",['content-length-range',-1,5]", S3_BAD_POLICY},
        {ANY_KEY ",[", S3_BAD_POLICY},
    };

    check_examples(check_policy, examples, ARRAY_LEN(examples));
    CHECK_EQ(check_policy_at(ANY_KEY, EXAMPLE_TIME + 1), S3_EXPIRED);
    CHECK_EQ(check_policy(ANY_KEY), S3_OK);
    CHECK(limits.bytes_min == 0 && limits.bytes_max == UINT64_MAX);
    CHECK_EQ(check_policy(ANY_KEY ",['content-length-range',2,9],['content-length-range',1,'20']"),
             S3_OK);
    CHECK(limits.bytes_min == 2 && limits.bytes_max == 9);
}

/* ---- Signatures ---- */

static enum s3_error verify_form(const char *input)
{
    struct s3_credential credential;
    struct s3_signer signer;

    CHECK_EQ(parse_form(input), S3_OK);
    enum s3_error error = s3_credential_of_form(form.fields, &credential);
    if (error || !credential.signing) return error ? error : S3_UNSIGNED_REQUEST;
    CHECK_STR(credential.key_id, "ID");
    return s3_signature_verify(&(struct s3_request){0}, &credential, EXAMPLE_SECRET, &signer);
}

/* Python's hmac module computed both signatures, of the policy e30=. */
#define V2_FIELDS    FIELD("AWSAccessKeyId", "ID") FIELD("signature", "4QWH4O9CWtowYUW+X4P2gZ/6fNc=")
#define V4_SIGNATURE "8cc20de44575f07f263ba70fcbe56cf2e1ac19605e95c4f59e3cf08a4470f402"
#define V4_FIELDS(algorithm, date)                                                                 \
    FIELD("x-amz-algorithm", algorithm)                                                            \
    FIELD("x-amz-date", date "T000000Z")                                                           \
    FIELD("x-amz-credential", "ID/20130524/us-east-1/s3/aws4_request")                             \
    FIELD("x-amz-signature", V4_SIGNATURE)
#define POLICY(text) FIELD("policy", text) FILE_HEAD

TEST(signature, form_signs_its_policy)
{
    static const struct example examples[] = {
        {V4_FIELDS("AWS4-HMAC-SHA256", "20130524") POLICY("e30="), S3_OK},
        {V4_FIELDS("AWS4-HMAC-SHA256", "20130524") POLICY("W10="), S3_WRONG_SIGNATURE},
        {V4_FIELDS("AWS4-HMAC-SHA256", "20130525") POLICY("e30="), S3_BAD_PRESIGNATURE},
        {V4_FIELDS("AWS4-HMAC-SHA256", "20130524") FILE_HEAD, S3_BAD_PRESIGNATURE},
        {V4_FIELDS("AWS4-HMAC-SHA1", "20130524") POLICY("e30="), S3_UNKNOWN_SIGNATURE},
        {V2_FIELDS POLICY("e30="), S3_OK},
        {V2_FIELDS POLICY("W10="), S3_WRONG_SIGNATURE},
        {FIELD("AWSAccessKeyId", "ID") POLICY("e30="), S3_BAD_PRESIGNATURE},
        {POLICY("e30="), S3_UNSIGNED_REQUEST},
    };

    check_examples(verify_form, examples, ARRAY_LEN(examples));
}

/* Signs GET /bucket/a%20b?partNumber=1, and sends it with this target. */
static enum s3_error send_signed(const char *target, str secret)
{
    const struct http_field query[] = {{STR("partNumber"), STR("1")}};
    const struct http_field headers[] = {{STR("host"), STR("localhost")},
                                         {STR("x-amz-content-sha256"), STR("UNSIGNED-PAYLOAD")},
                                         {STR("x-amz-date"), STR("20130524T000000Z")}};
    const struct s3_request request = {STR("GET"), .path = STR("/bucket/a b"),
                                       .query = {.at = query, .count = ARRAY_LEN(query)},
                                       .headers = {.at = headers, .count = ARRAY_LEN(headers)}};
    struct exchange x = {.now_s = EXAMPLE_TIME, .piece_bytes = 1};

    buf_clear(&text);
    buf_printf(&text, "GET %s HTTP/1.1\r\n", target);
    for (size_t i = 0; i < ARRAY_LEN(headers); i++)
        buf_printf(&text, "%.*s: %.*s\r\n", STR_ARG(headers[i].name), STR_ARG(headers[i].value));
    buf_append_text(&text, "Authorization: ");
    s3_authorization_append(&request, &(struct s3_key){STR("ID"), secret, STR("eu-west-1")}, &text);
    buf_append_text(&text, "\r\n\r\n");
    exchange_run(&x, buf_str(&text));
    exchange_done(&x);
    CHECK(x.is_http && x.signing == S3_V4_HEADER);
    return x.error;
}

TEST(signature, server_verifies_what_the_client_signs)
{
    CHECK_EQ(send_signed("/bucket/a%20b?partNumber=1", EXAMPLE_SECRET), S3_OK);
    CHECK_EQ(send_signed("/bucket/a%20b?partNumber=1", STR("other")), S3_WRONG_SIGNATURE);
    CHECK_EQ(send_signed("/bucket/a%20b?partNumber=2", EXAMPLE_SECRET), S3_WRONG_SIGNATURE);
    CHECK_EQ(send_signed("/bucket/a%20c?partNumber=1", EXAMPLE_SECRET), S3_WRONG_SIGNATURE);
}

TEST_MAIN(RUN_FRESH(tags, limits_are_enforced), RUN_FRESH(tags, document_is_stored_as_a_header),
          RUN_FRESH(cors, invalid_rule_is_refused),
          RUN_FRESH(cors, first_rule_that_allows_everything_matches),
          RUN_FRESH(lifecycle, rule_that_could_be_misread_is_refused),
          RUN_FRESH(lifecycle, days_are_rounded_up_to_midnight),
          RUN_FRESH(form, fields_end_at_the_file), RUN_FRESH(form, number_of_fields_is_limited),
          RUN_FRESH(form, no_byte_of_a_partial_delimiter_counts_as_the_file),
          RUN_FRESH(policy, every_field_and_the_bucket_need_a_condition_that_holds),
          RUN_FRESH(signature, form_signs_its_policy),
          RUN_FRESH(signature, server_verifies_what_the_client_signs))
