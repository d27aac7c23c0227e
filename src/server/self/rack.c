#include "server/self/rack.h"

#include "base/escape.h"
#include "base/percent.h"

/* Not '%': labels that older versions stored with one keep their bytes. */
static bool needs_encoding(u8 byte) { return byte == ' ' || byte >= 0x80; }

bool rack_encode(str label, struct buf *out)
{
    for (size_t at = 0; at < label.len;) {
        struct escaped e = escape_first(str_from(label.at + at, label.len - at));
        if (e.bytes != e.taken) return false;
        for (size_t end = at + e.taken; at < end; at++) {
            if (needs_encoding(label.at[at]))
                percent_append_escape(out, label.at[at]);
            else
                buf_append_u8(out, label.at[at]);
        }
    }
    return true;
}

void rack_decode(str stored, struct buf *out)
{
    for (size_t at = 0; at < stored.len;) {
        u8 byte;
        bool is_encoded = percent_read_escape(stored, at, &byte) && needs_encoding(byte);
        buf_append_u8(out, is_encoded ? byte : stored.at[at]);
        at += is_encoded ? 3 : 1;
    }
}
