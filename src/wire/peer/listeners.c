#include "wire/peer/listeners.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc.h"

const char *listener_protocol_name(u8 protocol)
{
    static const char *const names[LISTENER_PROTOCOLS_END] = {
        [LISTENER_REDIS] = "redis", [LISTENER_ADMIN] = "admin",
        [LISTENER_ETCD] = "etcd",   [LISTENER_KAFKA] = "kafka",
        [LISTENER_S3] = "s3",       [LISTENER_KAFKA_NAMED] = "kafka-named",
    };

    return protocol < LISTENER_PROTOCOLS_END ? names[protocol] : NULL;
}

u32 listener_keyspace_hash(str name)
{
    u32 crc = crc32c(name.at, name.len);

    return crc ? crc : 1;
}

static bool can_append(const struct listeners *l, struct listener_address item)
{
    if (l->count == NODE_LISTENERS_MAX || !item.protocol || item.address.len > UINT8_MAX)
        return false;
    if (l->count == 0) return true;
    const struct listener_address *last = &l->at[l->count - 1];
    return last->protocol == item.protocol ? last->keyspace < item.keyspace
                                           : last->protocol < item.protocol;
}

void listeners_add(struct listeners *l, struct listener_address item)
{
    assert(can_append(l, item));
    if (item.address.len) l->at[l->count++] = item;
}

str listeners_find(const struct listeners *l, u8 protocol, u32 keyspace)
{
    str found = STR("");

    for (const struct listener_address *item = l->at; item < l->at + l->count; item++)
        if (item->protocol == protocol && (!item->keyspace || item->keyspace == keyspace))
            found = item->address;
    return found;
}

bool listeners_equal(const struct listeners *a, const struct listeners *b)
{
    bool equal = a->count == b->count;

    for (u32 i = 0; i < a->count && equal; i++)
        equal = a->at[i].protocol == b->at[i].protocol && a->at[i].keyspace == b->at[i].keyspace &&
                str_equal(a->at[i].address, b->at[i].address);
    return equal;
}

struct listeners listeners_copy(const struct listeners *l)
{
    struct listeners copy = *l;

    for (u32 i = 0; i < copy.count; i++) copy.at[i].address = str_copy(copy.at[i].address);
    return copy;
}

void listeners_done(struct listeners *l)
{
    for (u32 i = 0; i < l->count; i++) str_free(&l->at[i].address);
    l->count = 0;
}

static void put_address(struct buf *out, str address)
{
    buf_append_u8(out, (u8)address.len);
    buf_append_str(out, address);
}

static str get_address(struct reader *r) { return reader_str(r, reader_u8(r)); }

void listeners_encode(const struct listeners *l, struct buf *out)
{
    buf_append_u8(out, (u8)l->count);
    for (u32 i = 0; i < l->count; i++) {
        buf_append_u8(out, l->at[i].protocol);
        buf_append_u32(out, l->at[i].keyspace);
        put_address(out, l->at[i].address);
    }
}

void listeners_decode(struct reader *r, struct listeners *out)
{
    u32 count = reader_u8(r);

    *out = (struct listeners){0};
    for (u32 i = 0; i < count && !r->bad; i++) {
        struct listener_address item = {.protocol = reader_u8(r)};
        item.keyspace = reader_u32(r);
        item.address = get_address(r);
        if (item.address.len && can_append(out, item))
            listeners_add(out, item);
        else
            r->bad = true;
    }
}

/* ---- the fixed fields ---- */

struct listeners listeners_fixed(str redis, str admin)
{
    struct listeners l = {0};

    listeners_add(&l, (struct listener_address){.protocol = LISTENER_REDIS, .address = redis});
    listeners_add(&l, (struct listener_address){.protocol = LISTENER_ADMIN, .address = admin});
    return l;
}

static struct listeners fixed_part(const struct listeners *l)
{
    return listeners_fixed(listeners_find(l, LISTENER_REDIS, 0),
                           listeners_find(l, LISTENER_ADMIN, 0));
}

bool listeners_are_fixed(const struct listeners *l) { return fixed_part(l).count == l->count; }

struct listeners listeners_at_level(const struct listeners *l, u32 level)
{
    return level >= 3 ? *l : fixed_part(l);
}

void listeners_encode_fixed(const struct listeners *l, struct buf *out)
{
    put_address(out, listeners_find(l, LISTENER_REDIS, 0));
    put_address(out, listeners_find(l, LISTENER_ADMIN, 0));
}

void listeners_decode_fixed(struct reader *r, struct listeners *out)
{
    str redis = get_address(r);

    *out = listeners_fixed(redis, get_address(r));
}

void listeners_decode_extension(struct reader *r, struct listeners *l)
{
    struct listeners whole;

    listeners_decode(r, &whole);
    struct listeners fixed = fixed_part(&whole);
    if (!listeners_equal(&fixed, l)) r->bad = true;
    *l = whole;
}
