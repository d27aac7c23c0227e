/* The fields of a row, and templates of keys over them.
 *
 *   $name, ${name}   a field of a hash, a stream entry or a JSON object; ${a.b} is a nested member
 *   $key, $suffix    the record's key, whole and without the source's prefix
 *   $value, $member, $score, $entry    of a string, a set or sorted set, and the id of a stream entry
 *   ${joined.name}   a field of the row that join= has looked up
 *   ${.key}          the field with a name that is taken above
 *   $$               a dollar sign */
#pragma once

#include "model/consumer/record.h"

struct scope {
    const struct record *record;
    const struct row *row, *joined; /* `joined` may be NULL */
    size_t prefix_len;
    bool keeps_digits; /* of the numbers in a string with JSON text: doc_parse_exact */
};

/* Appends the value. False: there is none; JSON's null, arrays and objects count as none. */
bool scope_put_field(const struct scope *scope, str name, struct buf *out);
str field_name_of(str name); /* as a hash has it */

bool template_is_name_byte(u8 byte);
bool template_is_valid(str template);
bool template_expand(str template, const struct scope *scope,
                     struct buf *out); /* false: a field is missing */
void template_each_field(str template, void (*fn)(void *context, str field), void *context);
bool template_names_source_key(str template);
bool template_may_begin_with(str template, str prefix);
