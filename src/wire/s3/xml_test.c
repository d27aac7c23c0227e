#include "wire/s3/xml.h"

#include "base/testing/test.h"

static enum s3_error parse(str document)
{
    struct mem_arena arena = {0};
    const struct s3_element *root;
    enum s3_error error = s3_xml_parse(document, &arena, &root);

    mem_arena_done(&arena);
    return error;
}

TEST(xml, elements_keep_their_order_and_their_exact_text)
{
    struct mem_arena arena = {0};
    const struct s3_element *root = NULL;

    CHECK(!s3_xml_parse(STR("\xef\xbb\xbf<?xml version='1.0'?><Delete xmlns='x'>\r\n<Object><Key> "
                            "a&amp;<![CDATA[<b>]]>&#13;</Key></Object><!-- "
                            "--><Object><Key/></Object><Quiet>true</Quiet></Delete>"),
                        &arena, &root));
    CHECK_STR(root->name, "Delete");
    CHECK_STR(s3_xml_child(root->children, "Key")->text, " a&<b>\r");
    CHECK_STR(s3_xml_child(root->children->next, "Key")->text, "");
    CHECK_STR(s3_xml_child(root, "Quiet")->text, "true");
    CHECK(!s3_xml_child(root, "Key") && !root->text.len);
    mem_arena_done(&arena);
}

TEST(xml, a_dtd_and_malformed_documents_are_refused)
{
    const char *const bad[] = {"",
                               "<a>",
                               "<a></b>",
                               "<a/><b/>",
                               "<a>&x;</a>",
                               "<a>\xff</a>",
                               "<!DOCTYPE a [<!ENTITY x 'y'>]><a>&x;</a>",
                               "<!DOCTYPE a><a/>"};

    for (size_t i = 0; i < ARRAY_LEN(bad); i++) CHECK_EQ(parse(str_of(bad[i])), S3_BAD_XML);
}

TEST(xml, depth_and_number_of_elements_are_limited)
{
    for (u32 beyond = 0; beyond <= 1; beyond++) {
        struct buf deep = {0}, wide = {0};
        for (u32 i = 0; i < 2 * (S3_XML_DEPTH_MAX + beyond); i++)
            buf_append_text(&deep, i < S3_XML_DEPTH_MAX + beyond ? "<a>" : "</a>");
        for (u32 i = 0; i < S3_XML_ELEMENTS_MAX + beyond; i++)
            buf_append_text(&wide, i ? "<b/>" : "<a>");
        buf_append_text(&wide, "</a>");
        CHECK_EQ(parse(buf_str(&deep)), beyond ? S3_BAD_XML : S3_OK);
        CHECK_EQ(parse(buf_str(&wide)), beyond ? S3_BAD_XML : S3_OK);
        buf_done(&deep);
        buf_done(&wide);
    }
}

TEST(xml, written_text_stays_text)
{
    struct buf out = {0};

    s3_xml_put(&out, "Key", STR("</Key>&\r\xc3\xa9\xff"));
    CHECK_STR(buf_str(&out), "<Key>&lt;/Key&gt;&amp;&#xd;\xc3\xa9\xef\xbf\xbd</Key>");
    buf_clear(&out);
    s3_xml_put(&out, "Key", STR("\0\x0f\x10\x1f"));
    CHECK_STR(buf_str(&out), "<Key>&#x0;&#xf;&#x10;&#x1f;</Key>");
    buf_clear(&out);
    s3_xml_put_error(&out, S3_BAD_XML, STR(""), STR("/b/<k"), STR("1"));
    CHECK_EQ(parse(buf_str(&out)), S3_OK);
    buf_done(&out);
}

TEST_MAIN(RUN(xml, elements_keep_their_order_and_their_exact_text),
          RUN(xml, a_dtd_and_malformed_documents_are_refused),
          RUN(xml, depth_and_number_of_elements_are_limited), RUN(xml, written_text_stays_text))
