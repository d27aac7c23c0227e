#include "cli/import/index_definition.h"

#include "base/mem.h"
#include "base/testing/test.h"
#include "wire/resp/resp.h"

/* Encodes words as the elements of an array, up to "]" or the end. "[" begins an inner array, ''
 * is the empty string, and a word after "$" is a bulk string. */
static void encode_array(str *text, struct buf *out)
{
    struct buf elements = {0};
    struct resp_writer w = {&elements, 2};
    size_t count = 0;

    for (str word; (word = str_next_word(text)).len && !str_equal(word, STR("]")); count++) {
        if (str_equal(word, STR("[")))
            encode_array(text, &elements);
        else if (str_equal(word, STR("''")))
            resp_bulk(&w, STR(""));
        else if (word.at[0] == '$')
            resp_bulk(&w, word);
        else
            buf_printf(&elements, "+%.*s\r\n", STR_ARG(word));
    }
    resp_array(&(struct resp_writer){out, 2}, count);
    buf_append_str(out, buf_str(&elements));
    buf_done(&elements);
}

/* `expected` is the definition's words, each followed by a space, or a part of the error. */
static void check_info(const char *info, bool is_supported, const char *expected)
{
    struct buf reply = {0}, definition = {0}, text = {0};
    struct problem error = {0};
    str rest = str_of(info), *words;
    u32 count;

    encode_array(&rest, &reply);
    if (index_definition_read(buf_str(&reply), &definition, &error) != is_supported)
        fail_msg("%s: %s", info, error.text);
    if (is_supported) {
        CHECK(words_decode(buf_str(&definition), &words, &count));
        for (u32 i = 0; i < count; i++) buf_printf(&text, "%.*s ", STR_ARG(words[i]));
        buf_append_u8(&text, 0);
        assert_string_equal((const char *)buf_bytes(&text), expected);
        mem_free(words);
    } else if (!strstr(error.text, expected)) {
        fail_msg("'%s' lacks '%s'", error.text, expected);
    }
    buf_done(&reply);
    buf_done(&definition);
    buf_done(&text);
}

#define INFO(rule, fields)                                                                         \
    "index_name i index_options [ ] index_definition [ key_type HASH prefixes [ doc: ]" rule       \
    " ] attributes [ [ identifier f attribute f type " fields " ] ] num_docs 3"

TEST(index_definition, has_the_options_and_fields_of_a_hash_index)
{
    check_info("index_name i index_options [ NOFREQS ] index_definition [ key_type HASH prefixes "
               "[ a: b: ] filter @n>1 default_language german default_score 0.5 indexes_all false "
               "] attributes [ [ identifier title attribute t type TEXT WEIGHT 2 SORTABLE NOSTEM ] "
               "[ identifier tags attribute tags type TAG SEPARATOR ; CASESENSITIVE ] "
               "[ identifier n attribute n type NUMERIC SORTABLE UNF INDEXMISSING ] "
               "[ identifier at attribute at type GEO NOINDEX ] ] num_docs 0 "
               "gc_stats [ bytes_collected 0 ] stopwords_list [ der die ]",
               true,
               "ON HASH PREFIX 2 a: b: FILTER @n>1 LANGUAGE german SCORE 0.5 NOFREQS STOPWORDS 2 "
               "der die SCHEMA title AS t TEXT WEIGHT 2 SORTABLE NOSTEM tags TAG SEPARATOR ; "
               "CASESENSITIVE n NUMERIC SORTABLE UNF INDEXMISSING at GEO NOINDEX ");
}

TEST(index_definition, keeps_empty_prefixes_separators_and_stop_lists_apart)
{
    check_info("index_definition [ key_type JSON prefixes [ '' ] default_score 1 ] attributes [ "
               "[ identifier $.a attribute a type TAG SEPARATOR '' ] ] stopwords_list [ ]",
               true, "ON JSON PREFIX 1  STOPWORDS 0 SCHEMA $.a AS a TAG ");
}

TEST(index_definition, leaves_out_the_defaults_that_older_versions_report)
{
    check_info(
        INFO(" language_field __language score_field __score payload_field __payload", "GEO"), true,
        "ON HASH PREFIX 1 doc: SCHEMA f GEO ");
}

TEST(index_definition, prefers_the_original_arguments)
{
    check_info(INFO("", "GEO") " definition [ schema f geo ]", true, "schema f geo ");
}

TEST(index_definition, names_what_is_not_supported)
{
    check_info(INFO("", "VECTOR algorithm HNSW dim 4"), false, "type VECTOR of field 'f'");
    check_info(INFO("", "GEOSHAPE coord_system FLAT"), false, "type GEOSHAPE of field 'f'");
    check_info(INFO("", "TEXT WEIGHT 1 FUTURE"), false, "option 'FUTURE' of field 'f'");
    check_info(INFO(" language_field lang", "TEXT"), false, "LANGUAGE_FIELD");
    check_info(INFO(" future 1", "TEXT"), false, "option 'future'");
    check_info(INFO(" default_language klingon", "TEXT"), false, "klingon");
}

TEST(index_definition, refuses_other_formats)
{
    check_info("", false, "unknown format");
    check_info("index_definition [ key_type HASH ] fields [ [ f type TEXT ] ]", false,
               "unknown format");
    check_info("index_definition [ key_type HASH ] attributes [ [ identifier ] ]", false,
               "unknown format");
    check_info(INFO("", "TAG SEPARATOR"), false, "option 'SEPARATOR'");
}

TEST_MAIN(RUN(index_definition, has_the_options_and_fields_of_a_hash_index),
          RUN(index_definition, keeps_empty_prefixes_separators_and_stop_lists_apart),
          RUN(index_definition, leaves_out_the_defaults_that_older_versions_report),
          RUN(index_definition, prefers_the_original_arguments),
          RUN(index_definition, names_what_is_not_supported),
          RUN(index_definition, refuses_other_formats))
