#include "cli/start/kafka_listeners.h"

#include "base/bytes.h"
#include "cli/start/listener_settings.h"
#include "server/self/address.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

_Static_assert(NODE_KAFKA_NAMED_MAX == 4, "the help and the message below name the limit");

/* Each function that returns a text returns NULL, or the reason for refusing the item. */

static const char *parse_address(str value, char host[NODE_HOST_MAX], u16 *port)
{
    if (address_parse(value, host, port) && listener_host_is_valid(host)) return NULL;
    return "give NAME=HOST:PORT, like external=10.0.0.7:9094";
}

static const char *set_address(struct kafka_listeners *all, u32 i, str value)
{
    return parse_address(value, all->at[i].host, &all->at[i].port);
}

static const char *set_announce(struct kafka_listeners *all, u32 i, str value)
{
    struct node_kafka_listener *l = &all->at[i];
    const char *why = parse_address(value, l->announce_host, &l->announce_port);

    return host_is_any(l->announce_host) ? "clients cannot connect to a wildcard address" : why;
}

static const char *set_tls(struct kafka_listeners *all, u32 i, str value)
{
    if (str_equal(value, STR("on")))
        all->tls[i] = ENV_TLS_ON;
    else if (str_equal(value, STR("optional")))
        all->tls[i] = ENV_TLS_OPTIONAL;
    else if (str_equal(value, STR("off")))
        all->tls[i] = ENV_TLS_OFF;
    else
        return "the mode is off, optional or on";
    return NULL;
}

static const char *set_anonymous_user(struct kafka_listeners *all, u32 i, str value)
{
    if (!value.len || value.len >= sizeof all->at[i].anonymous_user) return "give NAME=USER";
    mem_copy(all->at[i].anonymous_user, value.at, value.len);
    return NULL;
}

static const struct list_setting {
    enum setting_id id;
    const char *flag;
    const char *(*set)(struct kafka_listeners *all, u32 i, str value);
} lists[] = {
    {SET_KAFKA_LISTENER, "--kafka-listener", set_address},
    {SET_KAFKA_LISTENER_ANNOUNCE, "--kafka-listener-announce", set_announce},
    {SET_KAFKA_LISTENER_TLS, "--kafka-listener-tls", set_tls},
    {SET_KAFKA_LISTENER_ANONYMOUS_USER, "--kafka-listener-anonymous-user", set_anonymous_user},
};

/* As in Kafka, names are converted to upper case. */
static bool parse_name(str name, struct node_kafka_listener *out)
{
    if (!name.len || name.len >= sizeof out->name) return false;
    for (size_t i = 0; i < name.len; i++) {
        if (!isalnum(name.at[i]) && name.at[i] != '_' && name.at[i] != '-') return false;
        out->name[i] = (char)toupper(name.at[i]);
    }
    return true;
}

static const char *add_listener(struct kafka_listeners *all, const struct node_kafka_listener *l)
{
    if (all->count == NODE_KAFKA_NAMED_MAX) return "a node has at most 4 named Kafka listeners";
    for (u32 i = 0; i < all->count; i++)
        if (listener_keyspace_hash(str_of(all->at[i].name)) ==
            listener_keyspace_hash(str_of(l->name)))
            return "the name has the same checksum as that of another listener; choose another";
    all->at[all->count++] = *l;
    return NULL;
}

static const char *take_item(struct kafka_listeners *all, const struct list_setting *list, str item,
                             bool is_set[NODE_KAFKA_NAMED_MAX])
{
    const u8 *equals = memchr(item.at, '=', item.len);
    str name = str_from(item.at, equals ? (size_t)(equals - item.at) : 0);
    struct node_kafka_listener l = {0};
    u32 i = 0;

    if (!parse_name(name, &l))
        return "begin with NAME=, where a name has 1 to 31 letters, digits, dashes and underscores";
    if (strcmp(l.name, NODE_KAFKA_DEFAULT_NAME) == 0)
        return "this name is reserved for the listener of --kafka";
    while (i < all->count && strcmp(all->at[i].name, l.name) != 0) i++;
    if (i == all->count) {
        if (list->id != SET_KAFKA_LISTENER) return "no --kafka-listener has this name";
        const char *why = add_listener(all, &l);
        if (why) return why;
    }
    if (is_set[i]) return "the name is given twice";
    is_set[i] = true;
    return list->set(all, i, str_from(item.at + name.len + 1, item.len - name.len - 1));
}

bool kafka_listeners_from(const struct settings *s, enum env_tls_mode default_tls,
                          struct kafka_listeners *out, char *problem, size_t size)
{
    *out = (struct kafka_listeners){0};
    for (u32 i = 0; i < NODE_KAFKA_NAMED_MAX; i++) out->tls[i] = default_tls;
    for (const struct list_setting *list = lists; list < lists + ARRAY_LEN(lists); list++) {
        bool is_set[NODE_KAFKA_NAMED_MAX] = {0};
        for (const char *at = settings_text(s, list->id); at;) {
            str item = str_from(at, strcspn(at, ","));
            const char *why = settings_text(s, SET_KAFKA) ? take_item(out, list, item, is_set)
                                                          : "give the first listener with --kafka";
            if (why) {
                snprintf(problem, size, "%s %.*s: %s", list->flag, (int)size_min(item.len, 128), at,
                         why);
                return false;
            }
            at = at[item.len] ? at + item.len + 1 : NULL;
        }
    }
    return true;
}
