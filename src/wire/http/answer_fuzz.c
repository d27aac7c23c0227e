/* Any bytes are a response or not, and none asks for a longer wait than the caller allows. */
#include "wire/http/answer.h"

#include "base/assert.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct answer a;

    answer_read(str_from(data, size), true, &a);
    assert(!a.is_whole || a.status >= 200);
    assert(a.is_whole || !answer_is_complete(str_from(data, size)));
    assert(answer_retry_after(&a, 0, NANOS_SEC) <= NANOS_SEC);
    answer_done(&a);
    return 0;
}
