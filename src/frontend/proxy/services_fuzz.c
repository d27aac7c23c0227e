/* Whatever a saved list or a reply to HGETALL holds, the result can be saved and read again. */
#include "frontend/proxy/services.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct services all = {0}, again = {0};
    struct service replied = {.name = "replied"};
    struct buf first = {0}, second = {0};

    if (services_read(&all, str_from(data, size))) assert(all.count == 0);
    (void)service_add_fields(&replied, str_from(data, size));
    services_put(&all, &replied);
    services_write(&all, &first);
    err e = services_read(&again, buf_str(&first));
    assert(e == OK);
    services_write(&again, &second);
    assert(str_equal(buf_str(&first), buf_str(&second)));
    services_done(&all);
    services_done(&again);
    buf_done(&first);
    buf_done(&second);
    return 0;
}
