/* The input is read as each kind of row of a stored index. Whatever decodes can be evaluated. */
#include "model/search/manifest.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static void use_terms(const struct search_schema *schema, str terms)
{
    for (u32 i = 0; i < schema->field_count; i++)
        (void)search_terms_value(schema, terms, &schema->fields[i]);
}

static void read_manifest(str input)
{
    struct manifest m = {0};
    struct manifest_index index;
    struct buf row = {0};

    manifest_encode(&m, &row);
    buf_truncate(&row, 1 + 8); /* the format and the fingerprint */
    buf_append_str(&row, input);
    if (manifest_decode(buf_str(&row), &m)) {
        while (manifest_next_index(&m, &index)) assert(index.id);
        assert(!m.indexes.len);
    }
    buf_done(&row);
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    const str words[] = {STR("SCHEMA"), STR("n"), STR("NUMERIC"), STR("t"), STR("TEXT")};
    str input = str_from(data, size);
    struct problem error = {0};
    struct buf definition = {0};
    struct stored_posting p;

    words_encode(words, ARRAY_LEN(words), &definition);
    struct search_schema *schema = search_schema_new(buf_str(&definition), &error);
    struct search_document *d = stored_decode_document(schema, STR("key"), input);
    if (d) use_terms(schema, search_document_terms(d));
    if (stored_decode_posting(schema, input, STR("\x03"), &p)) {
        assert(p.prefix.len + p.key.len == size);
        use_terms(schema, str_from(p.term, 3 + (size_t)p.term[2]));
    }
    read_manifest(input);
    search_document_unref(d);
    search_schema_unref(schema);
    buf_done(&definition);
    return 0;
}
