/* The input is a path, a newline and a JSON text. Canonical text stays as it is when it is parsed
 * again, also after a merge and after the path's matches are removed. */
#include "model/document/edit.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static void check_canonical(str text)
{
    struct doc_meter meter = {.limit = UINT64_MAX};
    struct doc_problem problem;
    struct buf again = {0};
    u32 depth;
    err e = doc_parse(text, &meter, &again, &depth, &problem);

    assert(!e && str_equal(buf_str(&again), text) && doc_length(text) == text.len);
    buf_done(&again);
}

static void use_path(const struct doc_path *path, str document)
{
    struct doc_meter meter = {.limit = MIB};
    struct doc_matches matches = {0};
    struct doc_edits edits = {0};
    struct buf out = {0};

    if (doc_select(path, document, &meter, &matches)) matches.count = 0;
    for (u32 i = 0; i < matches.count && i < 20 && !doc_path_is_root(path); i++) {
        const struct doc_match *m = &matches.at[i];
        buf_clear(&out);
        if (!doc_merge(document, doc_match_value(document, m), &meter, &out))
            check_canonical(buf_str(&out));
        doc_edit_remove(&edits, m->item_at, m->at + m->len);
    }
    buf_clear(&out);
    (void)doc_edits_apply(&edits, document, NULL, &out);
    check_canonical(buf_str(&out));
    buf_done(&out);
    doc_edits_done(&edits);
    doc_matches_done(&matches);
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    const u8 *end = size ? memchr(data, '\n', size) : NULL;
    size_t path_len = end ? (size_t)(end - data) : size;
    struct doc_meter meter = {.limit = UINT64_MAX};
    struct doc_problem problem;
    struct doc_path *path = doc_path_new(str_from(data, path_len), &problem);
    struct buf document = {0};
    u32 depth;

    if (!end || doc_parse(str_from(end, size - path_len), &meter, &document, &depth, &problem))
        buf_append_text(&document, "{\"a\":[1,\"a\\n\",{\"a\":2.5,\"b\":null}],\"b\":{\"a\":[]}}");
    check_canonical(buf_str(&document));
    if (path) use_path(path, buf_str(&document));
    doc_path_free(path);
    buf_done(&document);
    return 0;
}
