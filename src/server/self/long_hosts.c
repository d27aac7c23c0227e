#include "server/self/long_hosts.h"

#include "server/self/address.h"

static bool has_long_host(str address)
{
    char host[NODE_HOST_MAX];
    u16 port;

    return address_parse(address, host, &port) && strlen(host) > 63;
}

u32 addresses_level_min(str peer, const struct listeners *listeners)
{
    bool is_long = has_long_host(peer);

    for (u32 i = 0; i < listeners->count; i++) is_long |= has_long_host(listeners->at[i].address);
    return is_long ? 4 : QUORATE_LEVEL_MIN;
}
