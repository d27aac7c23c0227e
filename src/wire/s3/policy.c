/* The policy of a form upload. See form.h. */
#include "base/base64.h"
#include "base/hex.h"
#include "wire/json/json.h"
#include "wire/s3/form.h"
#include "wire/s3/text.h"

#include <stdio.h>

_Static_assert(S3_FORM_FIELDS_MAX <= 64, "a bit for each field");

struct check {
    const struct s3_form *form;
    str bucket;
    struct json policy;
    bool names_bucket;
    u64 covered; /* the fields that have a condition */
    struct s3_policy_limits limits;
};

/* wire/json reads \u0080 to \u00ff as single bytes. A policy means characters. */
static void spell_as_utf8(str text, struct buf *out)
{
    for (size_t i = 0; text.at && i < text.len; i++) {
        str rest = str_from(text.at + i, text.len - i);
        u8 c;
        if (rest.len >= 6 && str_begins(rest, STR("\\u00")) &&
            hex_read(str_from(rest.at + 4, 2), &c, 1) && c >= 0x80) {
            buf_append(out, (u8[]){0xc0 | c >> 6, 0x80 | (c & 0x3f)}, 2);
            i += 5;
            continue;
        }
        if (text.at[i] == '\\' && i + 1 < text.len) buf_append_u8(out, text.at[i++]);
        buf_append_u8(out, text.at[i]);
    }
}

static bool parse(struct check *c)
{
    struct buf decoded = {0}, text = {0};
    bool ok = base64_decode(s3_field(c->form->fields, "policy"), BASE64_PADDED, &decoded);

    spell_as_utf8(buf_str(&decoded), &text);
    ok = ok && !json_parse(&c->policy, buf_str(&text)) && c->policy.items[0].type == JSON_OBJECT;
    buf_done(&decoded);
    buf_done(&text);
    return ok;
}

/* A browser takes the last of several types. */
static bool each_type_begins(str types, str prefix)
{
    do {
        if (!str_begins(s3_trim(s3_take_until(&types, ',')), prefix)) return false;
    } while (types.len);
    return true;
}

/* A field that the form lacks is empty. */
static enum s3_error check_field(struct check *c, str name, str wanted, bool is_prefix)
{
    str value = STR("");

    for (u32 i = 0; i < c->form->fields.count; i++) {
        if (!str_equal_word(c->form->fields.at[i].name, name)) continue;
        value = c->form->fields.at[i].value;
        c->covered |= (u64)1 << i;
    }
    c->names_bucket |= str_is_word(name, "bucket");
    if (str_is_word(name, "bucket")) value = c->bucket;
    bool is_met = !is_prefix                          ? str_equal(value, wanted)
                  : str_is_word(name, "content-type") ? each_type_begins(value, wanted)
                                                      : str_begins(value, wanted);
    if (is_met) return S3_OK;
    (void)snprintf(c->limits.refusal, sizeof c->limits.refusal,
                   "Policy Condition failed: [%s, $%.*s, %.*s]", is_prefix ? "starts-with" : "eq",
                   STR_ARG(name), STR_ARG(wanted));
    return S3_POLICY_REFUSES;
}

static enum s3_error check_array(struct check *c, u32 array)
{
    const struct json *j = &c->policy;
    str words[3] = {0};
    u64 least, most;

    if (json_count(j, array) != ARRAY_LEN(words)) return S3_BAD_POLICY;
    for (u32 i = 0, item = 0; (item = json_each(j, array, item)); i++) {
        if (j->items[item].type != JSON_STRING && j->items[item].type != JSON_NUMBER)
            return S3_BAD_POLICY;
        words[i] = json_str(j, item);
    }
    if (str_is_word(words[0], "content-length-range")) {
        if (!s3_read_decimal(words[1], &least) || !s3_read_decimal(words[2], &most))
            return S3_BAD_POLICY;
        c->limits.bytes_min = u64_max(c->limits.bytes_min, least);
        c->limits.bytes_max = u64_min(c->limits.bytes_max, most);
        return S3_OK;
    }
    bool is_prefix = str_is_word(words[0], "starts-with");
    if ((!is_prefix && !str_is_word(words[0], "eq")) || !s3_take_prefix(&words[1], "$"))
        return S3_BAD_POLICY;
    return check_field(c, words[1], words[2], is_prefix);
}

static enum s3_error check_condition(struct check *c, u32 condition)
{
    const struct json *j = &c->policy;

    if (j->items[condition].type == JSON_ARRAY) return check_array(c, condition);
    if (j->items[condition].type != JSON_OBJECT || json_count(j, condition) != 1)
        return S3_BAD_POLICY;
    u32 value = json_each(j, condition, 0);
    return check_field(c, json_name(j, value), json_str(j, value), false);
}

static bool needs_condition(str name)
{
    for (str exempt = STR("policy x-amz-signature signature awsaccesskeyid"); exempt.len;)
        if (str_equal(str_next_word(&exempt), name)) return false;
    return !str_begins(name, STR("x-ignore-"));
}

static enum s3_error check_all(struct check *c, i64 now_s)
{
    const struct json *j = &c->policy;
    u32 conditions = json_get(j, 0, "conditions");
    i64 expires;

    if (!conditions || j->items[conditions].type != JSON_ARRAY ||
        !s3_read_iso_time(json_get_str(j, 0, "expiration"), &expires))
        return S3_BAD_POLICY;
    if (expires < now_s) return S3_EXPIRED;
    for (u32 item = 0; (item = json_each(j, conditions, item));) {
        enum s3_error error = check_condition(c, item);
        if (error) return error;
    }
    for (u32 i = 0; i < c->form->fields.count; i++)
        if (!(c->covered >> i & 1) && needs_condition(c->form->fields.at[i].name))
            return S3_POLICY_REFUSES;
    return c->names_bucket ? S3_OK : S3_POLICY_REFUSES;
}

enum s3_error s3_policy_check(const struct s3_form *form, str bucket, i64 now_s,
                              struct s3_policy_limits *out)
{
    struct check c = {.form = form, .bucket = bucket, .limits.bytes_max = UINT64_MAX};
    enum s3_error error = parse(&c) ? check_all(&c, now_s) : S3_BAD_POLICY;

    json_done(&c.policy);
    *out = c.limits;
    return error;
}
