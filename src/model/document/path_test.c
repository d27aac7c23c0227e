#include "model/document/edit.h"
#include "model/document/regex.h"

#include "base/testing/test.h"

/* In these tests ` stands for a double quote. */
static str with_quotes(const char *text, struct buf *out)
{
    for (; *text; text++) buf_append_u8(out, *text == '`' ? '"' : (u8)*text);
    return buf_str(out);
}

static const char shop[] =
    "{`a`:[{`n`:1,`s`:`x\\\\`},{`n`:2.5,`s`:`y]`},{`n`:3,`a`:[7]}],`max`:2,`b c`:{`n`:null}}";

/* The matches with spaces between them, or the problem. With `removes`, the document without them. */
static void check(const char *path_text, bool removes, const char *expected)
{
    struct buf texts[3] = {{0}}, out = {0};
    str document = with_quotes(shop, &texts[0]);
    struct doc_meter meter = {.limit = UINT64_MAX};
    struct doc_matches matches = {0};
    struct doc_edits edits = {0};
    struct doc_problem problem;
    struct doc_path *path = doc_path_new(with_quotes(path_text, &texts[1]), &problem);

    if (path) CHECK_OK(doc_select(path, document, &meter, &matches));
    if (!path) buf_append_text(&out, problem.text);
    for (const struct doc_match *m = matches.at; m && m < matches.at + matches.count; m++) {
        if (removes) doc_edit_remove(&edits, m->item_at, m->at + m->len);
        if (!removes)
            buf_printf(&out, "%s%.*s", out.len ? " " : "", STR_ARG(doc_match_value(document, m)));
    }
    if (removes) (void)doc_edits_apply(&edits, document, NULL, &out);
    if (!str_equal(buf_str(&out), with_quotes(expected, &texts[2])))
        fail_msg("%s gives %.*s, not %s", path_text, STR_ARG(buf_str(&out)), expected);
    for (u32 i = 0; i < ARRAY_LEN(texts); i++) buf_done(&texts[i]);
    buf_done(&out);
    doc_edits_done(&edits);
    doc_matches_done(&matches);
    doc_path_free(path);
}

TEST(path, selects_by_names_positions_and_filters)
{
    static const char *const cases[][2] = {
        {"$", shop},
        {".", shop},
        {"max", "2"},
        {".a[0].n", "1"},
        {"$['b c'].n", "null"},
        {"$.[`max`,'max']", "2 2"},
        {"$.a[-1].n", "3"},
        {"$.a[-4]", ""},
        {"$.a[2,0].n", "3 1"},
        {"$.a[1:].n", "2.5 3"},
        {"$.a[:-1].n", "1 2.5"},
        {"$.a[::2].n", "1 3"},
        {"$.a[*].s", "`x\\\\` `y]`"},
        {"$..n", "1 2.5 3 null"},
        {"$..a[0]", "{`n`:1,`s`:`x\\\\`} 7"},
        {"$.max.deeper", ""},
        {"$.a[?(@.n > $.max)].n", "2.5 3"},
        {"$.a[?@.s == 'y]'].n", "2.5"},
        {"$.a[?(@.n == 1.0 || @.n >= 2 && !@.s)].n", "1 3"},
        {"$.a[?(!(@.n < 2 || @.a))].n", "2.5"},
        {"$.a[?(@.s != 'y]')].n", "1"},
        {"$.a[?(@.a == [7])].n", "3"},
        {"$.a[?(@.s =~ '(?i)^Y')].n", "2.5"},
        {"$[?(@.n == null)]", "{`n`:null}"},
        {"$.a[", "expected a name in quotes, an index, a slice, '*' or a filter"},
        {"$.a[0", "expected ']'"},
        {"$.", "expected a member name"},
        {"$.a[::0]", "expected a positive step"},
        {"$.a[?(@.n >)]", "expected '@', '$' or a literal"},
        {"$.a[?(@.a[?(@ > 1)])]", "a filter inside a filter is not supported"},
        {"$.a[?(@.s =~ '(')]", "invalid or unsupported regular expression"},
    };

    for (u32 i = 0; i < ARRAY_LEN(cases); i++) check(cases[i][0], false, cases[i][1]);
}

TEST(path, a_removal_takes_its_comma_and_what_is_inside)
{
    check("$..a", true, "{`max`:2,`b c`:{`n`:null}}");
    check("$.*", true, "{}");
    check("$['b c','max','max']", true,
          "{`a`:[{`n`:1,`s`:`x\\\\`},{`n`:2.5,`s`:`y]`},{`n`:3,`a`:[7]}]}");
    check("$..['n','s']", true, "{`a`:[{},{},{`a`:[7]}],`max`:2,`b c`:{}}");
}

TEST(path, the_meter_stops_a_path_that_multiplies_its_matches)
{
    struct doc_meter meter = {.limit = MIB};
    struct doc_matches matches = {0};
    struct doc_problem problem;
    struct doc_path *path = doc_path_new(STR("$..*..*..*..*..*..*"), &problem);
    char nested[200];

    memset(nested, '[', 100);
    memset(nested + 100, ']', 100);
    CHECK_EQ(doc_select(path, str_from(nested, sizeof nested), &meter, &matches), ERR_TOO_BIG);
    CHECK(meter.total < 2 * MIB);
    doc_matches_done(&matches);
    doc_path_free(path);
}

TEST(regex, finds_a_match_anywhere)
{
    static const struct {
        const char *pattern, *text;
        int result; /* -1: the pattern is refused */
    } cases[] = {
        {"", "", 1},
        {"b+c", "abbcd", 1},
        {"^b", "ab", 0},
        {"b$", "ab", 1},
        {"^(a|bc|d)*$", "abcda", 1},
        {"^(a|bc|d)*$", "abda", 0},
        {"^a{2,3}$", "aaa", 1},
        {"^a{2,3}$", "aaaa", 0},
        {"^a{2}b{1,}$", "aabbb", 1},
        {"^[^a-c\\d]$", "7", 0},
        {"^[a-]$", "-", 1},
        {"^\\w\\W\\s$", "_! ", 1},
        {"^.$", "é", 1},
        {"(?i)^AB$", "aB", 1},
        {"^(?:a?)*b", "aab", 1},
        {"a\\.b", "axb", 0},
        {"^(a*)*$", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab", 0},
        {"*a", "", -1},
        {"a)", "", -1},
        {"[a", "", -1},
        {"\\bx", "", -1},
        {"(a{100}){100}", "", -1},
        {"a{2000}{1}{1}{1}{1}{1}{1}{1}{1}{1}{1}{1}{1}{1}{1}{1}{1}{1}", "", -1},
    };

    for (u32 i = 0; i < ARRAY_LEN(cases); i++) {
        struct doc_meter meter = {.limit = UINT64_MAX};
        struct doc_regex *r = doc_regex_new(str_of(cases[i].pattern), &meter);
        int result = r ? doc_regex_finds(r, str_of(cases[i].text), &meter) : -1;
        if (result != cases[i].result)
            fail_msg("%s on %s gives %d", cases[i].pattern, cases[i].text, result);
        doc_regex_free(r);
    }
}

TEST_MAIN(RUN(path, selects_by_names_positions_and_filters),
          RUN(path, a_removal_takes_its_comma_and_what_is_inside),
          RUN(path, the_meter_stops_a_path_that_multiplies_its_matches),
          RUN(regex, finds_a_match_anywhere))
