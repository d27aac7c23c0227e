/* See signed_request.h. */
#include "model/ledger/signed_request.h"

#include "base/codec.h"
#include "replica/machine/entry.h"

static_assert(DIGEST_BYTES < ENTRY_HEADER_BYTES);

void ledger_request_sign(const struct ledger_keys *keys, const struct digest *ledger,
                         struct buf *request)
{
    u8 signature[LEDGER_SIGNATURE_BYTES];

    if (ledger) {
        buf_append_u32(request, DIGEST_BYTES);
        buf_append_str(request, digest_str(ledger));
    }
    ledger_sign(keys, buf_str(request), signature);
    buf_append(request, signature, sizeof signature);
}

/* Older agents name no ledger, and know no contracts. */
static bool is_for(str entries, const struct digest *ledger, const struct ledger_config *config)
{
    str last = {0};

    for (struct reader r = reader_of(entries); reader_left(&r) && !r.bad;)
        last = reader_str(&r, reader_u32(&r));
    return last.len == DIGEST_BYTES ? str_equal(last, digest_str(ledger)) : !config->contracts_only;
}

bool ledger_request_is_authentic(str bytes, const struct ledger_request *r,
                                 const struct digest *ledger, const struct ledger_config *config)
{
    return is_for(r->entries, ledger, config) &&
           ledger_verify(&r->writer, str_from(bytes.at, bytes.len - LEDGER_SIGNATURE_BYTES),
                         r->signature);
}
