/* The input is the body of a lock request, a chain, and the body of a call's DECIDE. */
#include "base/assert.h"
#include "replica/machine/call_decision.h"
#include "replica/machine/lock_request.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct entry e = {.op = ENTRY_DECIDE, .session.bytes[15] = 0x80, .body = str_from(data, size)};
    struct call_decision d;
    struct lock_request r;
    struct buf again = {0};

    (void)lock_chain_names_victim(e.body, (struct lock_chain_item){1, 1, 1});
    if (!lock_request_decode(e.body, &r)) {
        buf_append(&again, data, (size_t)(r.keys.at - data) + r.keys.len);
        lock_request_encode(&r, &again);
        assert(str_equal(buf_str(&again), e.body));
    }
    buf_clear(&again);
    if (call_decision_of(&e, &d)) {
        (void)call_decision_is_final(&d, STR("a"));
        buf_append_str(&again, d.entry.body);
        call_decision_append(d.key, d.reply, &again);
        assert(str_equal(buf_str(&again), e.body));
    }
    buf_done(&again);
    return 0;
}
