/* Reports and statuses come over the network. What decodes must encode to the same bytes. */
#include "server/archive/messages.h"

#include "base/assert.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    str bytes = str_from(data, size);
    struct archive_report report;
    struct archive_status status;
    struct wal_tail_frame frame;
    struct buf out = {0};

    if (archive_report_decode(bytes, &report)) {
        (void)archive_report_find(&report, report.node, &(struct archive_replica){0});
        archive_report_append(report, &out);
        assert(str_equal(buf_str(&out), bytes));
    }
    buf_clear(&out);
    if (archive_status_decode(bytes, &status)) {
        archive_status_append(status, &out);
        assert(str_equal(buf_str(&out), bytes));
        archive_put_intervals_json(status.intervals, &out);
        archive_put_marks_json(status.marks, &out);
    }
    buf_clear(&out);
    for (struct reader r = reader_of(bytes); wal_tail_frame_next(&r, &frame);)
        wal_tail_frame_append(&frame, &out);
    assert(str_begins(bytes, buf_str(&out)));
    buf_done(&out);
    return 0;
}
