/* The input is a statement. If it has the form of a summary, its plan is complete. */
#include "cli/sql/summary.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    const str words[] = {STR("SCHEMA"), STR("n"), STR("NUMERIC"), STR("s"), STR("TAG")};
    struct sql_summary_plan plan = {0};
    struct problem error = {0};
    struct buf text = {0};

    words_encode(words, ARRAY_LEN(words), &text);
    struct sql_index *x = sql_index_new(STR("t"), STR("t"),
                                        search_schema_new(buf_str(&text), &error));
    buf_clear(&text);
    buf_append_text(&text, size % 2 ? "SELECT sum(" : "SELECT sum(n) FROM t WHERE ");
    buf_append(&text, data, size);
    if (sql_summary_parse(buf_str(&text), x, &plan)) assert(plan.count && plan.query.len);
    buf_done(&plan.query);
    buf_done(&text);
    sql_index_free(x);
    return 0;
}
