#include "cli/sql/index_table.h"

#include "base/testing/test.h"
#include "cli/sql/summary.h"

static struct sql_index *index_of(const char *words)
{
    struct problem error = {0};
    struct buf definition = {0};

    for (str rest = str_of(words); rest.len;)
        words_encode((str[]){str_next_word(&rest)}, 1, &definition);
    struct search_schema *schema = search_schema_new(buf_str(&definition), &error);
    CHECK(schema);
    buf_done(&definition);
    return sql_index_new(STR("t"), STR("t"), schema);
}

/* The first field equals `tag`, and the second is greater than 5. */
static void check_query(const char *definition, const char *tag, const char *expected)
{
    struct sql_index *x = index_of(definition);
    const struct sql_value values[] = {sql_string(str_of(tag)), sql_integer(5)};
    const struct sql_filter filter = {
        .conditions = {{1, SQL_EQ, &values[0], 1}, {2, SQL_GT, &values[1], 1}},
        .count = x->schema->field_count};
    struct buf query = {0};

    sql_index_put_query(x, &filter, &query);
    buf_append_u8(&query, 0);
    assert_string_equal((const char *)buf_bytes(&query), expected);
    buf_done(&query);
    sql_index_free(x);
}

TEST(index_table, a_query_escapes_names_and_tags)
{
    check_query("SCHEMA a-b TAG n NUMERIC", "x\"}|\\", "@a\\-b:{\"x\\\"}|\\\\\"} @n:[(5 inf]");
}

TEST(index_table, a_query_names_only_a_tag_that_every_equal_value_has)
{
    check_query("SCHEMA t TAG", " , red ,blue", "@t:{\"red\"}");
    check_query("SCHEMA t TAG", " , ", "*");
    check_query("SCHEMA t TAG n NUMERIC", "", "@n:[(5 inf]");
    check_query("ON JSON SCHEMA $.t AS t TAG", "a,b", "@t:{\"a,b\"}");
    check_query("ON JSON SCHEMA $.t AS t TAG", "[\"a\"]", "*");
    check_query("SCHEMA t TEXT", "red", "*");
}

TEST(index_table, columns_have_distinct_names)
{
    struct sql_index *x = index_of("SCHEMA Key TAG key TAG _query TAG \xff TAG");
    const char *const expected[] = {"key", "Key_", "key__", "_query_", "_", "_query"};

    CHECK_EQ(x->table.column_count, ARRAY_LEN(expected));
    for (u32 i = 0; i < ARRAY_LEN(expected); i++)
        assert_string_equal(x->table.columns[i].name, expected[i]);
    sql_index_free(x);
}

TEST(index_table, a_row_has_the_values_of_its_paths)
{
    struct sql_index *x = index_of("ON JSON SCHEMA $.n NUMERIC $.s TAG $.l[*] TAG $.z TAG");
    struct sql_rows rows = {.width = x->table.column_count};
    const struct sql_value *row = sql_rows_add(&rows);
    str document;

    CHECK(!sql_index_parse_document(STR("{\"n\":"), &rows, &document));
    CHECK(sql_index_parse_document(
        STR("{\"n\":[null,2.0,3],\"s\":\"a\\n\",\"l\":[\"x\"],\"z\":null}"), &rows, &document));
    sql_index_fill_json_row(x, &(struct sql_filter){.used_columns = UINT64_MAX}, document, &rows);
    CHECK_EQ(row[1].type, SQL_INTEGER);
    CHECK_EQ(row[1].integer, 2);
    CHECK_STR(row[2].bytes, "a\n");
    CHECK_STR(row[3].bytes, "[\"x\"]");
    CHECK_EQ(row[4].type, SQL_NULL);
    sql_rows_done(&rows);
    sql_index_free(x);
}

static bool is_summary(const char *definition, const char *statement)
{
    struct sql_index *x = index_of(definition);
    struct sql_summary_plan plan = {0};
    bool matches = sql_summary_parse(str_of(statement), x, &plan);

    buf_done(&plan.query);
    sql_index_free(x);
    return matches;
}

TEST(index_table, only_plain_aggregates_with_exact_conditions_go_to_the_nodes)
{
    const char *hash = "SCHEMA n NUMERIC s TAG null NUMERIC key NUMERIC u NUMERIC NOINDEX";
    static const char *const others[] = {
        "SELECT sum(n) + 1 FROM t",
        "SELECT sum(DISTINCT n) FROM t",
        "SELECT sum(s) FROM t",
        "SELECT count(null) FROM t",
        "SELECT max(key) FROM t",
        "SELECT max(n, 1) FROM t",
        "SELECT max(n), s FROM t",
        "SELECT sum(n) OVER () FROM t",
        "SELECT sum(n) FROM t, t",
        "SELECT sum(n) FROM t('a')",
        "SELECT sum(n) FROM t LIMIT 0",
        "SELECT sum(n) FROM t GROUP BY s",
        "SELECT sum(n) FROM t WHERE n > 1.5",
        "SELECT sum(n) FROM t WHERE n <> 1",
        "SELECT sum(n) FROM t WHERE n > 1 OR n < 0",
        "SELECT sum(n) FROM t WHERE u > 1",
        "SELECT sum(n) FROM t WHERE n = 9007199254740992",
        "SELECT sum(n) FROM t WHERE n > --1\n2",
    };

    CHECK(is_summary(hash, "select COUNT(*), avg(N) AS a, min(u) FROM T WHERE n>=-1 AND n < 9;"));
    for (size_t i = 0; i < ARRAY_LEN(others); i++) CHECK(!is_summary(hash, others[i]));
    CHECK(!is_summary("ON JSON SCHEMA $.n AS n NUMERIC", "SELECT sum(n) FROM t WHERE n > 1"));
}

TEST_MAIN(RUN(index_table, a_query_escapes_names_and_tags),
          RUN(index_table, only_plain_aggregates_with_exact_conditions_go_to_the_nodes),
          RUN(index_table, a_query_names_only_a_tag_that_every_equal_value_has),
          RUN(index_table, columns_have_distinct_names),
          RUN(index_table, a_row_has_the_values_of_its_paths))
