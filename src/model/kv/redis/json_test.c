/* The JSON commands. In requests and replies here, ` stands for a double quote, and a reply's lines
 * are joined by spaces. */
#include "model/kv/redis/testing/kv_fixture.h"

#include "model/document/document.h"

struct exchange {
    const char *request, *reply; /* the reply's beginning */
};

static void check(struct kv_fixture *f, struct exchange x)
{
    struct buf text = {0};
    str words[16];
    u32 count = 0;

    for (const char *at = x.request; *at; at++) buf_append_u8(&text, *at == '`' ? '"' : (u8)*at);
    for (str rest = buf_str(&text); rest.len;) words[count++] = str_next_word(&rest);
    buf_clear(&f->body);
    entry_encode_command(0, words, count, &f->body);
    str reply = fixture_apply(f, ENTRY_COMMAND);
    buf_clear(&text);
    for (size_t i = 0; i < reply.len; i++)
        if (reply.at[i] != '\r')
            buf_append_u8(&text, reply.at[i] == '"'    ? '`'
                                 : reply.at[i] == '\n' ? ' '
                                                       : reply.at[i]);
    if (!str_begins(buf_str(&text), str_of(x.reply)))
        fail_msg("%s gives %.*s, not %s", x.request, STR_ARG(buf_str(&text)), x.reply);
    buf_done(&text);
}

static void check_all(u8 proto, const struct exchange *all, size_t count)
{
    struct kv_fixture f;

    fixture_init(&f);
    f.proto = proto;
    for (size_t i = 0; i < count; i++) check(&f, all[i]);
    fixture_done(&f);
}
#define CHECK_ALL(proto, ...)                                                                      \
    check_all(proto, (struct exchange[]){__VA_ARGS__},                                             \
              ARRAY_LEN(((struct exchange[]){__VA_ARGS__})))

TEST(json, set_replaces_values_and_adds_one_member)
{
    CHECK_ALL(2, {"JSON.SET k $.a 1", "-ERR new objects must be created at the root"},
              {"JSON.SET k $ {`a`:{`b`:1}} XX", "$-1"}, {"JSON.SET k $ {`a`:{`b`:1}} NX", "+OK"},
              {"JSON.SET k $ 1 NX", "$-1"}, {"JSON.SET k $.a.c [] XX", "$-1"},
              {"JSON.SET k $.a.c []", "+OK"}, {"JSON.SET k $.x.y 1", "$-1"},
              {"JSON.SET k $..z 1", "-ERR wrong static path"},
              {"JSON.SET k $.a.c[0] 1", "-ERR array index out of range"},
              {"JSON.SET k $.a {", "-ERR invalid JSON"}, {"JSON.SET k $[ 1", "-ERR invalid path"},
              {"JSON.GET k", "$20 {`a`:{`b`:1,`c`:[]}} "}, {"JSON.SET k $.a.* 7", "+OK"},
              {"JSON.MERGE k $.a {`b`:null,`d`:2}", "+OK"},
              {"JSON.GET k $.a", "$15 [{`c`:7,`d`:2}] "},
              {"JSON.GET k a.c .a.d", "$18 {`a.c`:7,`.a.d`:2} "},
              {"JSON.GET k a.c $.x", "$20 {`a.c`:[7],`$.x`:[]} "},
              {"JSON.GET k .x", "-ERR Path '.x' does not exist"},
              {"JSON.MGET k none $..d", "*2 $3 [2] $-1"}, {"TYPE k", "+ReJSON-RL"},
              {"GET k", "-WRONGTYPE"}, {"SET s 1", "+OK"}, {"JSON.SET s $ 1", "-WRONGTYPE"});
}

TEST(json, a_write_keeps_the_expiry_and_the_root_deletes_the_key)
{
    CHECK_ALL(2, {"JSON.SET k $ [1,[2],0]", "+OK"}, {"EXPIRE k 100", ":1"},
              {"JSON.SET k $ [1,[2],0,true]", "+OK"}, {"JSON.CLEAR k $.*", ":2"},
              {"JSON.DEL k $[0,2]", ":2"}, {"JSON.GET k", "$9 [[],true] "}, {"TTL k", ":100"},
              {"COPY k c", ":1"}, {"JSON.FORGET k", ":1"}, {"EXISTS k", ":0"}, {"JSON.DEL k", ":0"},
              {"JSON.TYPE c $.*", "*2 $5 array $7 boolean"}, {"JSON.TYPE k", "$-1"});
}

TEST(json, mset_sets_all_or_none)
{
    CHECK_ALL(2, {"JSON.MSET a $ {} b $ 2 a $.x 3", "+OK"},
              {"JSON.MSET a $.x 4 c $ 1 b $.y.z 5", "-ERR Path"},
              {"JSON.MSET a $.x 4 c $ {", "-ERR invalid JSON"},
              {"JSON.MGET a b c .", "*3 $7 {`x`:3} $1 2 $-1"});
}

TEST(json, typed_commands_give_null_for_other_types)
{
    CHECK_ALL(2, {"JSON.SET k $ {`a`:[1,2.0],`b`:{`a`:`é`},`t`:true}", "+OK"},
              {"JSON.ARRAPPEND k $..a 3 `x`", "*2 :4 $-1"}, {"JSON.ARRINSERT k .a -1 null", ":5"},
              {"JSON.ARRINSERT k .a 9 0", "-ERR index out of bounds"},
              {"JSON.ARRINDEX k .a 2", ":-1"}, {"JSON.ARRINDEX k .a 2.0", ":1"},
              {"JSON.ARRINDEX k .a 3 0 2", ":-1"}, {"JSON.ARRPOP k $.a", "*1 $3 `x`"},
              {"JSON.ARRTRIM k .a 1 -2", ":2"}, {"JSON.GET k a", "$7 [2.0,3] "},
              {"JSON.NUMINCRBY k $..* 1", "$27 [null,null,null,3.0,4,null] "},
              {"JSON.NUMMULTBY k a[1] 2", "$1 8"},
              {"JSON.NUMINCRBY k a[1] 9223372036854775807", "-ERR numeric overflow"},
              {"JSON.STRAPPEND k $..a `\\n`", "*2 $-1 :3"}, {"JSON.STRLEN k b.a", ":3"},
              {"JSON.TOGGLE k t", "$5 false"}, {"JSON.TOGGLE k $.t", "*1 :1"},
              {"JSON.OBJKEYS k", "*3 $1 a $1 b $1 t"}, {"JSON.OBJLEN k $.*", "*3 $-1 :1 $-1"},
              {"JSON.ARRLEN k .t", "-ERR Path '.t' does not exist or not an array"},
              {"JSON.ARRLEN none", "$-1"}, {"JSON.ARRLEN none $", "-ERR could not perform"},
              {"JSON.ARRTRIM k a 5 1", ":0"}, {"JSON.ARRPOP k a", "$-1"});
}

TEST(json, resp3_has_numbers_and_nested_types)
{
    CHECK_ALL(3, {"JSON.SET k $ [1,1.5,null]", "+OK"}, {"JSON.NUMINCRBY k $.* 1", "*3 :2 ,2.5 _"},
              {"JSON.NUMINCRBY k [0] 1", "*1 :3"}, {"JSON.TYPE k $[0]", "*1 *1 $7 integer"},
              {"JSON.TYPE none", "*1 _"});
}

TEST(json, a_document_cannot_outgrow_its_limits)
{
    struct kv_fixture f;
    struct buf line = {0};

    fixture_init(&f);
    f.kv->options.value_bytes_max = 400;
    buf_append_text(&line, "JSON.SET k $ ");
    for (u32 i = 0; i < 2 * DOC_DEPTH_MAX; i++) buf_append_u8(&line, i < DOC_DEPTH_MAX ? '[' : ']');
    CHECK_STR(apply_str(&f, buf_str(&line)), "+OK\r\n");
    check(&f, (struct exchange){"JSON.ARRAPPEND k $..* []", "-ERR recursion limit exceeded"});
    check(&f, (struct exchange){"JSON.ARRAPPEND k $..* 1", "-ERR the document exceeds"});
    check(&f, (struct exchange){"JSON.GET k", "$256 "});
    buf_done(&line);
    fixture_done(&f);
}

TEST(json, dump_has_the_module_type_of_redisjson)
{
    struct kv_fixture f;
    str whole, payload;

    fixture_init(&f);
    check(&f, (struct exchange){"JSON.SET k $ {`a`:1}", "+OK"});
    str reply = apply(&f, "DUMP k");
    CHECK(resp_take_bulk(&reply, &whole, &payload));
    CHECK(str_begins(payload, STR("\x07\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x05\x07{\"a\":1}\0")));
    const str restore[] = {STR("RESTORE"), STR("copy"), STR("0"), payload};
    buf_clear(&f.body);
    entry_encode_command(0, restore, ARRAY_LEN(restore), &f.body);
    f.apply_ver = ENTRY_APPLY_VER;
    CHECK_STR(fixture_apply(&f, ENTRY_COMMAND), "-ERR Bad data format\r\n");
    f.apply_ver = ENTRY_APPLY_VER_2;
    CHECK_STR(fixture_apply(&f, ENTRY_COMMAND), "+OK\r\n");
    check(&f, (struct exchange){"JSON.GET copy", "$7 {`a`:1} "});
    fixture_done(&f);
}

TEST(json, merge_changes_nested_matches_from_rules_3_on)
{
    const struct exchange set = {"JSON.SET k $ [{`r`:{`r`:{`r`:7},`s`:0}},{`r`:{}}]", "+OK"},
                          merge = {"JSON.MERGE k $..['r','r'] {`h`:1,`s`:null}", "+OK"};
    struct kv_fixture f;

    CHECK_ALL(2, set, merge,
              {"JSON.GET k", "$53 [{`r`:{`r`:{`r`:{`h`:1},`h`:1},`h`:1}},{`r`:{`h`:1}}] "},
              {"JSON.MERGE k $..r {`r`:2}", "+OK"},
              {"JSON.GET k", "$41 [{`r`:{`r`:2,`h`:1}},{`r`:{`h`:1,`r`:2}}] "});
    fixture_init(&f);
    f.apply_ver = ENTRY_APPLY_VER_2;
    check(&f, set);
    check(&f, merge);
    check(&f, (struct exchange){"JSON.GET k $..h", "$5 [1,1] "});
    fixture_done(&f);
}

TEST_MAIN(RUN(json, merge_changes_nested_matches_from_rules_3_on),
          RUN(json, set_replaces_values_and_adds_one_member),
          RUN(json, a_write_keeps_the_expiry_and_the_root_deletes_the_key),
          RUN(json, mset_sets_all_or_none), RUN(json, typed_commands_give_null_for_other_types),
          RUN(json, resp3_has_numbers_and_nested_types),
          RUN(json, a_document_cannot_outgrow_its_limits),
          RUN(json, dump_has_the_module_type_of_redisjson))
