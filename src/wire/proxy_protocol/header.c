#include "wire/proxy_protocol/header.h"

#define SIGNATURE    STR("\r\n\r\n\0\r\nQUIT\n")
#define SIGNATURE_V1 STR("PROXY ")

enum { FIXED_BYTES = 16, COMMAND_LOCAL = 0x20, COMMAND_PROXY = 0x21, TCP4 = 0x11, TCP6 = 0x21 };

static struct proxy_header with_status(enum proxy_header_status status)
{
    return (struct proxy_header){.status = status};
}

static void read_address(const u8 *at, size_t bytes, u8 out[16])
{
    if (bytes == 4)
        ip_from_v4(at, out);
    else
        memcpy(out, at, bytes);
}

struct proxy_header proxy_header_parse(str input)
{
    if (str_begins(input, SIGNATURE_V1)) return with_status(PROXY_HEADER_INVALID);
    if (!str_begins(input, SIGNATURE)) {
        bool may_be = str_begins(SIGNATURE, input) || str_begins(SIGNATURE_V1, input);
        return with_status(may_be ? PROXY_HEADER_UNDECIDED : PROXY_HEADER_ABSENT);
    }
    if (input.len < FIXED_BYTES) return with_status(PROXY_HEADER_INCOMPLETE);

    u8 command = input.at[12], family = input.at[13];
    size_t bytes = FIXED_BYTES + (size_t)get_u16be(input.at + 14), width = family == TCP4 ? 4 : 16;
    bool names_client = command == COMMAND_PROXY && (family == TCP4 || family == TCP6) &&
                        bytes >= FIXED_BYTES + 2 * width + 4;
    if (bytes > PROXY_HEADER_BYTES_MAX || (!names_client && command != COMMAND_LOCAL))
        return with_status(PROXY_HEADER_INVALID);
    if (input.len < bytes) return with_status(PROXY_HEADER_INCOMPLETE);
    if (!names_client) return (struct proxy_header){.status = PROXY_HEADER_LOCAL, .bytes = bytes};

    const u8 *at = input.at + FIXED_BYTES;
    struct proxy_header h = {.status = PROXY_HEADER_CLIENT,
                             .bytes = bytes,
                             .source.port = get_u16be(at + 2 * width),
                             .destination.port = get_u16be(at + 2 * width + 2)};
    read_address(at, width, h.source.address);
    read_address(at + width, width, h.destination.address);
    return h;
}

void proxy_header_write(const struct ip_endpoint *source, const struct ip_endpoint *destination,
                        struct buf *out)
{
    bool is_v4 = ip_is_v4(source->address) && ip_is_v4(destination->address);
    size_t width = is_v4 ? 4 : 16;
    u8 fixed[4] = {COMMAND_PROXY, is_v4 ? TCP4 : TCP6}, ports[4];

    put_u16be(fixed + 2, (u16)(2 * width + sizeof ports));
    put_u16be(ports, source->port);
    put_u16be(ports + 2, destination->port);
    buf_append_str(out, SIGNATURE);
    buf_append(out, fixed, sizeof fixed);
    buf_append(out, source->address + 16 - width, width);
    buf_append(out, destination->address + 16 - width, width);
    buf_append(out, ports, sizeof ports);
}
