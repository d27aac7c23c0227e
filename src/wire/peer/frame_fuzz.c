/* Frames and their bodies from arbitrary bytes: no crash, no read past the end. The checksums are
 * mended first, or a fuzzer would never come past them. */
#include "wire/peer/frame.h"
#include "wire/peer/join.h"
#include "wire/peer/map.h"
#include "wire/peer/messages.h"
#include "wire/peer/proof.h"
#include "wire/peer/records.h"
#include "wire/peer/track.h"

#include "base/assert.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static void decode_all(str body)
{
    struct hello h;
    struct status s;
    struct forward f;
    struct forward_reply r;
    struct snapshot_chunk c;
    struct snapshot_ack a;
    struct records_request rq;
    struct records_reply rr;
    struct ping p;
    struct read_index_reply i;
    struct join_request j;
    struct track_ask ta;
    struct track_news tn;
    struct join_reply k;
    struct map_pull m;
    struct group_report g;
    struct message t;
    struct channels_ask q;
    struct challenge cg;
    struct proof pf;
    struct proved pd;
    struct secret_gift sg;
    bool any = hello_decode(body, &h) == OK;

    any |= status_decode(body, &s) == OK;
    any |= forward_decode(body, &f) == OK && f.entry.len <= body.len;
    any |= forward_reply_decode(body, &r) == OK && r.reply.len <= body.len;
    any |= snapshot_chunk_decode(body, &c) == OK && c.rows.len <= body.len;
    any |= traced_entry_decode(body, &(struct traced_entry){0}) == OK;
    any |= snapshot_ack_decode(body, &a) == OK;
    any |= read_index_reply_decode(body, &i) == OK;
    any |= records_request_decode(body, &rq) == OK && rq.from <= rq.to;
    any |= records_reply_decode(body, &rr) == OK && rr.batches.len <= body.len;
    any |= ping_decode(body, &p) == OK;
    any |= pong_decode(body, &p) == OK;
    any |= track_ask_decode(body, &ta) == OK && ta.prefixes.len <= body.len;
    any |= track_news_decode(body, &tn) == OK && tn.events.len <= body.len;
    any |= join_request_decode(body, &j) == OK && j.rack.len <= body.len;
    any |= join_reply_decode(body, &k) == OK && k.member_count <= JOIN_MEMBERS_MAX;
    any |= challenge_decode(body, &cg) == OK && cg.place.len <= body.len;
    any |= proof_decode(body, &pf) == OK;
    any |= proved_decode(body, &pd) == OK;
    any |= secret_gift_decode(body, &sg) == OK && sg.sealed.len <= body.len;
    any |= map_pull_decode(body, &m) == OK;
    for (struct reader rows = reader_of(body); usage_report_next(&rows, &(struct usage_report){0});)
        continue;
    struct reader disks = reader_of(body);
    if (disk_report_decode(&disks, &(struct disk_report){0}))
        while (disk_report_row_next(&disks, &(struct disk_report_row){0})) continue;
    for (struct reader rows = reader_of(body); group_report_next(&rows, &g);)
        any |= g.caught_up_count <= REPORT_CAUGHT_UP_MAX;
    any |= message_decode(body, &t) == OK && t.text.len <= body.len;
    if (channels_ask_decode(body, &q) == OK) {
        struct reader rows = reader_of(q.names);
        str name;
        for (u32 count; channel_row_next(&rows, &name, &count);) any |= name.len <= body.len;
    }
    (void)any;
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct buf b = {0};
    struct frame f;
    str body;
    size_t consumed;

    decode_all(str_from(data, size));
    (void)frame_parse(str_from(data, size), MIB, &f, &body, &consumed);
    buf_append(&b, data, size);
    if (size >= FRAME_HEADER_BYTES) {
        frame_end(&b, 0);
        enum frame_status s = frame_parse(buf_str(&b), 64 * MIB, &f, &body, &consumed);
        assert(s != FRAME_INCOMPLETE);
        if (s == FRAME_READY) assert(consumed == size);
    }
    buf_done(&b);
    return 0;
}
