/* Whether bytes are text. */
#pragma once

#include "base/str.h"

static inline bool utf8_is_valid(str text)
{
    for (u32 len; text.len; text = str_from(text.at + len, text.len - len)) {
        len = text.at[0] < 0x80 ? 1 : str_utf8(text);
        if (!len) return false;
    }
    return true;
}
