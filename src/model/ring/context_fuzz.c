/* Clients send contexts back, and may send anything: what is taken is what was given. */
#include "model/ring/context.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/hex.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static const u8 cluster[RING_CLUSTER_BYTES] = "a cluster id";

static void use(str text)
{
    struct ring_context c;
    struct buf again = {0};

    if (ring_context_parse(text, cluster, &c) == CONTEXT_FINE) {
        ring_context_print(&c, cluster, &again);
        assert(again.len == text.len);
    }
    ring_context_done(&c);
    buf_done(&again);
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct buf bytes = {0}, text = {0};

    use(str_from(data, size));
    buf_append(&bytes, data, size);
    /* With a seal that fits, or none would come far. */
    buf_append_u64(&bytes, hash_mix(hash64(cluster, sizeof cluster), hash64(data, size)));
    hex_append(&text, buf_bytes(&bytes), bytes.len);
    use(buf_str(&text));
    buf_done(&bytes);
    buf_done(&text);
    return 0;
}
