/* The addresses that a node may call over HTTP, each with its circuit breaker. */
#pragma once

#include "base/str.h"
#include "server/http/breaker.h"

#define ALLOW_LIST_MAX 64

struct allowed_address {
    char host[256];
    u16 port;
    struct breaker breaker;
    u64 succeeded, failed, refused; /* requests, as the owner counts them */
};

struct allow_list {
    struct allowed_address addresses[ALLOW_LIST_MAX];
    u32 count;
};

void allow_list_init(struct allow_list *list, const char *setting); /* HOST:PORT,... */

/* The address of http://HOST[:PORT]/PATH or https://..., which must be spelled as in the setting.
 * NULL: the URL is invalid or not allowed. *path is borrowed from the URL. */
struct allowed_address *allow_list_find(struct allow_list *list, str url, str *path, bool *by_tls);

struct allowed_address *allow_list_find_address(struct allow_list *list,
                                                str address); /* HOST:PORT */

u32 allow_list_open_breakers(const struct allow_list *list, nanos now);

bool http_is_one_word(str text); /* printable ASCII without spaces, as a request line needs */
