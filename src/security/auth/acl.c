/* The text of an ACL binding. See acl.h. */
#include "security/auth/acl.h"

#include "base/hex.h"
#include "security/auth/field.h"

static const char *const operation_names[KAFKA_OP_END] = {
    [KAFKA_OP_ALL] = "all",
    [KAFKA_OP_READ] = "read",
    [KAFKA_OP_WRITE] = "write",
    [KAFKA_OP_CREATE] = "create",
    [KAFKA_OP_DELETE] = "delete",
    [KAFKA_OP_ALTER] = "alter",
    [KAFKA_OP_DESCRIBE] = "describe",
    [KAFKA_OP_CLUSTER_ACTION] = "cluster-action",
    [KAFKA_OP_DESCRIBE_CONFIGS] = "describe-configs",
    [KAFKA_OP_ALTER_CONFIGS] = "alter-configs",
    [KAFKA_OP_IDEMPOTENT_WRITE] = "idempotent-write",
};

#define CONFIG_OPERATIONS (BIT(KAFKA_OP_DESCRIBE_CONFIGS) | BIT(KAFKA_OP_ALTER_CONFIGS))

static const struct {
    const char *name;
    u32 operations; /* besides DESCRIBE */
} resources[KAFKA_ON_END] = {
    [KAFKA_ON_TOPIC] = {"topic", BIT(KAFKA_OP_READ) | BIT(KAFKA_OP_WRITE) | BIT(KAFKA_OP_CREATE) |
                                     BIT(KAFKA_OP_DELETE) | BIT(KAFKA_OP_ALTER) |
                                     CONFIG_OPERATIONS},
    [KAFKA_ON_GROUP] = {"group", BIT(KAFKA_OP_READ) | BIT(KAFKA_OP_DELETE) | CONFIG_OPERATIONS},
    [KAFKA_ON_CLUSTER] = {"cluster", BIT(KAFKA_OP_CREATE) | BIT(KAFKA_OP_ALTER) |
                                         BIT(KAFKA_OP_CLUSTER_ACTION) |
                                         BIT(KAFKA_OP_IDEMPOTENT_WRITE) | CONFIG_OPERATIONS},
    [KAFKA_ON_TRANSACTIONAL_ID] = {"transactional-id", BIT(KAFKA_OP_WRITE)},
};

const char *auth_operation_name(enum kafka_operation op) { return operation_names[op]; }

const char *auth_resource_name(enum kafka_resource type) { return resources[type].name; }

enum kafka_operation auth_operation_named(str name)
{
    for (enum kafka_operation op = KAFKA_OP_ALL; op < KAFKA_OP_END; op++)
        if (str_is_word(name, operation_names[op])) return op;
    return 0;
}

enum kafka_resource auth_resource_named(str name)
{
    for (enum kafka_resource type = KAFKA_ON_TOPIC; type < KAFKA_ON_END; type++)
        if (str_is_word(name, resources[type].name)) return type;
    return 0;
}

u32 auth_resource_operations(enum kafka_resource resource)
{
    return resources[resource].operations | BIT(KAFKA_OP_DESCRIBE);
}

static bool is_wildcard(const struct auth_acl *acl)
{
    return !acl->is_prefix && str_equal(acl->name, STR("*"));
}

bool auth_acl_matches_name(const struct auth_acl *acl, str name)
{
    return acl->is_prefix ? str_begins(name, acl->name)
                          : is_wildcard(acl) || str_equal(name, acl->name);
}

struct auth_acl auth_acl_of(const struct auth_word *w)
{
    return (struct auth_acl){
        .operations = w->acl.operations,
        .resource = w->acl.resource,
        .is_prefix = w->acl.is_prefix,
        .name = str_from(w->text.at, w->acl.name_bytes),
        .host = str_from(w->text.at + w->acl.name_bytes, w->text.len - w->acl.name_bytes)};
}

/* ---- parsing ---- */

/* 0: a name in the list is unknown. */
static u32 read_operations(str list)
{
    u32 operations = 0;
    size_t start = 0;

    for (size_t i = 0; list.len && i <= list.len; i++) {
        if (i < list.len && list.at[i] != ',') continue;
        enum kafka_operation op = auth_operation_named(str_from(list.at + start, i - start));
        if (!op) return 0;
        operations |= BIT(op);
        start = i + 1;
    }
    return operations;
}

static bool read_name(str *text, struct buf *name, struct auth_acl *acl)
{
    if (acl->resource == KAFKA_ON_CLUSTER) {
        buf_append_str(name, KAFKA_CLUSTER_NAME);
        return true;
    }
    if (!auth_field_skip(text, ':') || !auth_field_read(text, name)) return false;
    if (auth_field_skip(text, '*')) {
        acl->is_prefix = name->len > 0;
        if (!name->len) buf_append_u8(name, '*');
    }
    return name->len && name->len <= AUTH_ACL_NAME_BYTES_MAX;
}

/* A single colon would introduce a port, which no binding can test. */
static bool has_address_characters(str host)
{
    u32 colons = 0;

    for (size_t i = 0; i < host.len; i++) {
        if (hex_digit(host.at[i]) < 0 && !(host.at[i] && strchr(".:/", host.at[i]))) return false;
        colons += host.at[i] == ':';
    }
    return host.len && colons != 1;
}

bool auth_acl_parse(str text, struct buf *name, struct auth_acl *out)
{
    struct auth_acl acl = {.operations = read_operations(auth_field_take(&text))};

    buf_clear(name);
    if (!acl.operations || !auth_field_skip(&text, ':')) return false;
    acl.resource = auth_resource_named(auth_field_take(&text));
    if (!acl.resource || !read_name(&text, name, &acl)) return false;
    if (text.len && !(auth_field_skip(&text, ':') && has_address_characters(text))) return false;
    acl.name = buf_str(name);
    acl.host = text;
    *out = acl;
    return true;
}

/* ---- printing ---- */

void auth_acl_print(const struct auth_acl *acl, struct buf *out)
{
    const char *separator = "";

    for (enum kafka_operation op = KAFKA_OP_ALL; op < KAFKA_OP_END; op++) {
        if (!(acl->operations & BIT(op))) continue;
        buf_printf(out, "%s%s", separator, operation_names[op]);
        separator = ",";
    }
    buf_printf(out, ":%s", resources[acl->resource].name);
    if (acl->resource != KAFKA_ON_CLUSTER) {
        buf_append_u8(out, ':');
        if (!is_wildcard(acl)) auth_field_print(acl->name, out);
        if (is_wildcard(acl) || acl->is_prefix) buf_append_u8(out, '*');
    }
    if (!acl->host.len) return;
    buf_append_u8(out, ':');
    buf_append_str(out, acl->host);
}
