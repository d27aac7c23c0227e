/* Queries and pipelines, each with the index and by a scan. */
#include "model/kv/redis/testing/search_fixture.h"

static void fill_shop(struct search_fixture *s)
{
    search_init(
        s, "ON HASH PREFIX 1 p: SCHEMA name TEXT SORTABLE note TEXT NOSTEM tags TAG INDEXEMPTY "
           "price NUMERIC INDEXMISSING at GEO");
    apply(&s->f, "HSET p:1 name 'Running shoes for the road' note running tags 'Red, sale' price "
                 "10 at 13.36,38.11");
    apply(&s->f, "HSET p:2 name 'ÉCOLE runs' note shoes tags blue price 25.5 at 15.08,37.5");
    apply(&s->f, "HSET p:3 name 'road map' tags 'a@b.c,red' price -3");
    apply(&s->f, "HSET p:4 name 'shoes running' tags ''");
    apply(&s->f, "HSET p:bad name shoes price cheap");
    apply(&s->f, "HSET other name shoes");
    apply(&s->f, "SET p:string shoes");
}

static void check_cases(struct search_fixture *s, const char *format, const char *const (*cases)[2],
                        size_t count)
{
    char line[512];

    for (u32 by_scan = 0; by_scan < 2; by_scan++) {
        work_off(s);
        if (by_scan) drop_index(s);
        for (size_t i = 0; i < count; i++) {
            snprintf(line, sizeof line, "%s %s", format, cases[i][0]);
            expect(s, line, cases[i][1]);
        }
    }
    search_done(s);
}

TEST(language, conditions_select_documents)
{
    static const char *const cases[][2] = {
        {"* NOCONTENT", "4 p:1 p:2 p:3 p:4"},
        {"run NOCONTENT", "3 p:1 p:2 p:4"},
        {"run NOCONTENT VERBATIM", "0"},
        {"@note:run NOCONTENT", "0"},
        {"école NOCONTENT", "1 p:2"},
        {"'the road' NOCONTENT", "2 p:1 p:3"},
        {"the NOCONTENT", "0"},
        {"'\"shoes for the road\"' NOCONTENT", "1 p:1"},
        {"'\"running shoes\"' NOCONTENT", "1 p:1"},
        {"'ro* -map' NOCONTENT", "1 p:1"},
        {"'*nning' NOCONTENT INFIELDS 1 note", "1 p:1"},
        {"\"w'm?p'\" NOCONTENT", "1 p:3"},
        {"'@name|note:(map|école)' NOCONTENT", "2 p:2 p:3"},
        {"'map ~shoes' NOCONTENT", "1 p:3"},
        {"'@tags:{ RED | blue }' NOCONTENT", "3 p:1 p:2 p:3"},
        {"'@tags:{a\\@b\\.c}' NOCONTENT", "1 p:3"},
        {"'@tags:{sa*}' NOCONTENT", "1 p:1"},
        {"'@tags:{*lu*}' NOCONTENT", "1 p:2"},
        {"'@tags:{\"\"}' NOCONTENT", "1 p:4"},
        {"'@price:[-inf (10]' NOCONTENT", "1 p:3"},
        {"'@price:[$a +inf] @tags:{$t}' NOCONTENT PARAMS 4 a 10 t Blue", "1 p:2"},
        {"'@price!=10' NOCONTENT", "3 p:2 p:3 p:4"},
        {"'@price>=10 @price<25.5' NOCONTENT", "1 p:1"},
        {"'ismissing(@price)' NOCONTENT", "1 p:4"},
        {"'@at:[15 37 100 km]' NOCONTENT", "1 p:2"},
        {"* NOCONTENT GEOFILTER at 15 37 9000 km FILTER price 0 20", "1 p:1"},
        {"* NOCONTENT INKEYS 3 p:4 p:2 none AFTER p:2", "1 p:4"},
        {"'-road shoes' NOCONTENT", "3 p:2 p:3 p:4"},
        {"'-road shoes' NOCONTENT DIALECT 2", "2 p:2 p:4"},
        {"'@name:running shoes' NOCONTENT", "2 p:1 p:4"},
        {"'@name:running shoes' NOCONTENT DIALECT 2", "3 p:1 p:2 p:4"},
        {"'(road) (map) | (école)' NOCONTENT", "1 p:3"},
        {"'(road) (map) | (école)' NOCONTENT DIALECT 2", "2 p:2 p:3"},
        {"* SORTBY price DESC LIMIT 1 5 RETURN 3 price AS p", "4 p:1 [p 10] p:3 [p -3] p:4 []"},
        {"* SORTBY name LIMIT 0 1 WITHSORTKEYS",
         "4 p:3 $road map [name road map tags a@b.c,red price -3]"},
        {"* LIMIT 0 0", "4"},
        {"\"w'$p'\" NOCONTENT PARAMS 2 p m*p", "1 p:3"},
        {"'@price:[-$p +$p]' NOCONTENT PARAMS 2 p 3", "1 p:3"},
        {"\"(@name:'run')\" NOCONTENT", "3 p:1 p:2 p:4"},
        {"\"(@name:'run')\" NOCONTENT DIALECT 2", "0"},
        {"@name:map INFIELDS 1 note", "0"},
        {"a\\", "ERR Syntax error at offset 1"},
        {"@none:x", "ERR Unknown field 'none'"},
        {"@tags:red", "ERR Syntax error: 'tags' is a TAG field"},
        {"'(a'", "ERR Syntax error at offset 2"},
        {"'@price:[1 x]'", "ERR Syntax error: 'x' is not a number"},
        {"%shoe%", "ERR fuzzy matching is not supported"},
        {"'*=>[KNN 1 @v $v]'", "ERR vector search is not supported"},
        {"* WITHSCORES", "ERR WITHSCORES is not supported"},
    };
    struct search_fixture s;

    fill_shop(&s);
    check_cases(&s, "FT.SEARCH", cases, ARRAY_LEN(cases));
}

TEST(language, steps_group_compute_and_sort)
{
    static const char *const cases[][2] = {
        {"GROUPBY 0 REDUCE COUNT 0 REDUCE SUM 1 @price AS s REDUCE AVG 1 price AS a",
         "1 [__generated_aliascount 4 s 32.5 a 10.8333333333]"},
        {"GROUPBY 0 REDUCE MIN 1 @price AS l REDUCE MAX 1 @price AS h REDUCE STDDEV 1 @price AS d "
         "REDUCE QUANTILE 2 @price 0.5 AS q REDUCE FIRST_VALUE 4 @__key BY @price DESC AS f",
         "1 [l -3 h 25.5 d 14.2682631505 q 10 f p:2]"},
        {"APPLY 'split(lower(@tags))' AS t GROUPBY 0 REDUCE TOLIST 1 @t AS all REDUCE "
         "COUNT_DISTINCT 1 @t AS n",
         "1 [all [a@b.c blue red sale] n 4]"},
        {"APPLY '@price > 0' AS up GROUPBY 1 @up REDUCE COUNT 0 AS n SORTBY 2 @up DESC",
         "2 [up 1 n 2] [up 0 n 2]"},
        {"FILTER 'exists(@price) && !(@price == $p)' LIMIT 0 1 SORTBY 2 @price DESC PARAMS 2 p 10",
         "2 [price 25.5]"},
        {"LOAD 3 @__key AS k LIMIT 3 9 APPLY '2 ^ 3 ^ 2 - -1 * 7 % 4' AS x", "1 [k p:4 x 515]"},
        {"LIMIT 0 1 APPLY \"format('%s-%s', upper(substr('abcd', -3, 2)), timefmt(day(100000)))\" "
         "AS x",
         "1 [x BC-1970-01-02T00:00:00Z]"},
        {"LOAD * FILTER \"startswith(@name, 'road')\"",
         "1 [name road map tags a@b.c,red price -3]"},
        {"APPLY 'split(lower(@tags))' AS t GROUPBY 1 @t REDUCE COUNT 0 AS n SORTBY 2 @n DESC MAX 1",
         "5 [t red n 2]"},
        {"LIMIT 0 1 APPLY \"split('a,b')\" AS t APPLY \"split('x,y')\" AS u GROUPBY 2 @t @u",
         "4 [t a u x] [t a u y] [t b u x] [t b u y]"},
        {"SORTBY 2 @price DESC GROUPBY 0 REDUCE FIRST_VALUE 1 @price AS f", "1 [f 25.5]"},
        {"APPLY 'case(@price == 10, 1e20, case(@price < 0, -1e20, 1))' AS x GROUPBY 0 REDUCE SUM 1 "
         "@x AS s",
         "1 [s 2]"},
        {"FILTER 'geodistance(@at, 15, 37) < 60000'", "1 [at 15.08,37.5]"},
        {"GROUPBY 1 @tags SORTBY 1 @price", "ERR Property `price` not loaded nor in pipeline"},
        {"APPLY 'log(1, 2)' AS x", "ERR wrong number of arguments"},
        {"APPLY '1 +' AS x", "ERR Syntax error"},
    };
    struct search_fixture s;

    fill_shop(&s);
    expect(&s, "FT.TAGVALS tags", "a@b.c blue red sale");
    check_cases(&s, "FT.AGGREGATE *", cases, ARRAY_LEN(cases));
}

TEST(language, json_fields_take_every_match_of_their_path)
{
    static const char *const cases[][2] = {
        {"'@tag:{true}' NOCONTENT", "1 b"},
        {"'@tag:{x,y}' NOCONTENT", "1 a"},
        {"'@n:[2 2]' RETURN 2 n $.t", "1 a [n 1 $.t [\"one two\",\"three\"]]"},
        {"'\"two three\"' NOCONTENT", "0"},
        {"three",
         "1 a [$ {\"tag\":\"x,y\",\"i\":[{\"n\":1},{\"n\":2}],\"t\":[\"one two\",\"three\"]}]"},
        {"* NOCONTENT", "2 a b"},
    };
    struct search_fixture s;

    search_init(&s, "ON JSON FILTER \"@__key != 'hidden'\" SCHEMA $.tag AS tag TAG $.i[*].n AS n "
                    "NUMERIC $.t AS t TEXT");
    apply(&s.f, "JSON.SET a $ '{\"tag\":\"x,y\",\"i\":[{\"n\":1},{\"n\":2}],\"t\":[\"one "
                "two\",\"three\"]}'");
    apply(&s.f, "JSON.SET b $ '{\"tag\":true,\"t\":null}'");
    apply(&s.f, "JSON.SET wrong $ '{\"tag\":7}'");
    apply(&s.f, "JSON.SET hidden $ '{\"tag\":true}'");
    check_cases(&s, "FT.SEARCH", cases, ARRAY_LEN(cases));
}

TEST(language, a_filter_compares_numbers_and_its_work_is_bounded)
{
    struct search_fixture s;
    char line[2048] =
        "FT.AGGREGATE * LIMIT 0 1 APPLY \"split('0,0,0,0,0,0,0,0,0')\" AS a GROUPBY 9";

    search_init(&s, "FILTER '@a > @b' SCHEMA a NUMERIC b NUMERIC");
    apply(&s.f, "HSET less a 9 b 10");
    apply(&s.f, "HSET more a 10 b 9");
    expect(&s, "FT.SEARCH * NOCONTENT", "1 more");
    for (u32 i = 0; i < 9; i++) snprintf(line + strlen(line), sizeof line - strlen(line), " @a");
    CHECK(str_begins(ask(&s, line), STR("TOOBIG limit=command.steps")));
    search_done(&s);
}

TEST_MAIN(RUN(language, a_filter_compares_numbers_and_its_work_is_bounded),
          RUN(language, conditions_select_documents), RUN(language, steps_group_compute_and_sort),
          RUN(language, json_fields_take_every_match_of_their_path))
