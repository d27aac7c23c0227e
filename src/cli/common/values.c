#include "cli/common/values.h"

#include "base/assert.h"
#include "base/hex.h"
#include "base/mem.h"
#include "base/units.h"
#include "cli/client/dial.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

/* Digits from *text on; moves it behind them. */
static bool take_digits(const char **text, u64 *out)
{
    const char *at = *text;
    u64 value = 0;

    for (; isdigit((u8)*at); at++) {
        if (__builtin_mul_overflow(value, 10, &value)) return false;
        if (__builtin_add_overflow(value, (u64)(*at - '0'), &value)) return false;
    }
    if (at == *text) return false;
    *text = at;
    *out = value;
    return true;
}

bool value_number(const char *text, u64 min, u64 max, u64 *out)
{
    u64 value;

    if (!take_digits(&text, &value) || *text) return false;
    if (value < min || value > max) return false;
    *out = value;
    return true;
}

bool value_bytes(const char *text, u64 *out)
{
    return units_parse_bytes(str_of(text), UNITS_K_IS_1024, out);
}

bool value_percent(const char *text, u64 of, u64 *out)
{
    return units_parse_percent(str_of(text), of, out);
}

bool value_duration(const char *text, nanos *out)
{
    return units_parse_duration(str_of(text), out);
}

bool value_switch(const char *text, bool *out)
{
    static const char *const yes[] = {"on", "yes", "true", "1"}, *const no[] = {"off", "no",
                                                                                "false", "0"};

    for (u32 i = 0; i < ARRAY_LEN(yes); i++) {
        if (strcasecmp(text, yes[i]) != 0 && strcasecmp(text, no[i]) != 0) continue;
        *out = strcasecmp(text, yes[i]) == 0;
        return true;
    }
    return false;
}

bool value_cluster_id(const char *text, u8 out[16])
{
    u8 id[16] = {0};
    u32 digits = 0;

    for (; *text; text++) {
        if (*text == '-') continue;
        int digit = hex_digit((u8)*text);
        if (digit < 0 || digits == 32) return false;
        id[digits / 2] = (u8)(id[digits / 2] << 4 | digit);
        digits++;
    }
    if (digits != 32) return false;
    memcpy(out, id, 16);
    return true;
}

void value_print_cluster_id(const u8 id[16], char out[33])
{
    hex_write(id, 16, out);
    out[32] = 0;
}

bool value_host_port(const char *text, char host[NODE_HOST_MAX], u16 *port)
{
    return place_split(str_of(text), host, port);
}

bool value_peers(const char *text, struct node_member members[NODE_MEMBERS_MAX], u32 *count,
                 const char **why)
{
    u32 got = 0;
    u64 id;

    for (;;) {
        const char *comma = strchrnul(text, ',');
        *why = "each peer is written ID=HOST:PORT";
        if (!take_digits(&text, &id) || *text != '=') return false;
        text++;
        *why = "node ids are numbers from 1";
        if (id == 0 || id > UINT32_MAX) return false;
        *why = "more peers than this version supports";
        if (got == NODE_MEMBERS_MAX) return false;
        *why = "a node id is named twice";
        for (u32 i = 0; i < got; i++)
            if (members[i].id == id) return false;
        *why = "an address is not HOST:PORT";
        struct node_member *m = &members[got];
        if (!place_split(str_from(text, (size_t)(comma - text)), m->host, &m->peer_port))
            return false;
        m->id = (node_id)id;
        got++;
        if (!*comma) break;
        text = comma + 1;
    }
    *count = got;
    return true;
}
