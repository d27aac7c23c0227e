/* Any JSON as another node's answer to GET /v1/forecast. */
#include "base/assert.h"
#include "server/series/sizing.h"
#include "wire/json/json.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t bytes);

int LLVMFuzzerTestOneInput(const u8 *data, size_t bytes)
{
    struct sizing_report report = {};
    struct json j = {};
    struct buf out = {};

    if (json_parse(&j, str_from(data, bytes)) == OK) report = sizing_report_parse(&j);
    struct sizing s = sizing_recommend((struct sizing_cluster){5, 3, 64, 60, 3600}, &report, 1);
    assert(s.recommended >= (s.state == SIZING_OK ? 3 : 5));
    assert(s.recommended <= 64);
    buf_append_text(&out, "{\"node\":1");
    sizing_put_json(&s, &out);
    buf_append_u8(&out, '}');
    err e = json_parse(&j, buf_str(&out));
    assert(!e);
    json_done(&j);
    buf_done(&out);
    return 0;
}
