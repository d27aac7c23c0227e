/* See allow_list.h. */
#include "server/http/allow_list.h"

#include <stdio.h>

void allow_list_init(struct allow_list *list, const char *setting)
{
    *list = (struct allow_list){0};
    for (const char *at = setting; *at && list->count < ALLOW_LIST_MAX;) {
        struct allowed_address *a = &list->addresses[list->count];
        size_t len = strcspn(at, ",");
        const char *colon = memrchr(at, ':', len);
        i64 port;
        if (colon && (size_t)(colon - at) < sizeof a->host &&
            str_to_i64(str_from(colon + 1, (size_t)(at + len - colon - 1)), &port)) {
            memcpy(a->host, at, (size_t)(colon - at));
            a->port = (u16)port;
            list->count++;
        }
        at += len + (at[len] == ',');
    }
}

bool http_is_one_word(str text)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.at[i] <= ' ' || text.at[i] >= 127) return false;
    return true;
}

struct allowed_address *allow_list_find(struct allow_list *list, str url, str *path, bool *by_tls)
{
    static const char plain[] = "http://", secure[] = "https://";
    *by_tls = str_begins(url, STR(secure));
    size_t scheme = strlen(*by_tls ? secure : plain), end = scheme;
    char wanted[sizeof list->addresses[0].host + 8];

    *path = (str){0};
    if ((!*by_tls && !str_begins(url, STR(plain))) || !http_is_one_word(url)) return NULL;
    while (end < url.len && url.at[end] != '/') end++;
    *path = end < url.len ? str_from(url.at + end, url.len - end) : STR("/");
    if (end - scheme + strlen(":443") >= sizeof wanted) return NULL;
    str authority = str_from(url.at + scheme, end - scheme);
    bool has_port = memrchr(authority.at, ':', authority.len) >
                    memrchr(authority.at, ']', authority.len);
    const char *default_port = *by_tls ? ":443" : ":80";
    snprintf(wanted, sizeof wanted, "%.*s%s", STR_ARG(authority), has_port ? "" : default_port);
    return allow_list_find_address(list, str_of(wanted));
}

struct allowed_address *allow_list_find_address(struct allow_list *list, str wanted)
{
    char address[sizeof list->addresses[0].host + 8];

    for (u32 i = 0; i < list->count; i++) {
        struct allowed_address *a = &list->addresses[i];
        snprintf(address, sizeof address, "%s:%u", a->host, a->port);
        if (str_equal(str_of(address), wanted)) return a;
    }
    return NULL;
}

u32 allow_list_open_breakers(const struct allow_list *list, nanos now)
{
    u32 open = 0;

    for (u32 i = 0; i < list->count; i++)
        open += breaker_state(&list->addresses[i].breaker, now) != BREAKER_CLOSED;
    return open;
}
