/* Who may command. Programs may; a browser says by Origin which page it asks for, and any page that somebody looks at could ask
 * (cross-site request forgery). Of pages only this node's own may, which shows in three ways:
 *
 *   X-Quorate  is a header that a browser sends to no other server without asking it first
 *   Origin     is the address that the request went to. A reverse proxy may have replaced Host, so X-Forwarded-Host
 *              or the browser's own Sec-Fetch-Site can say so too
 *   Origin     names this cluster: an address, or a name that a node has in the map. Else a stranger's name could lead here for
 *              a moment (DNS rebinding), and its page would count as this node's. Such a page knows no password, so
 *              under any other name, like a proxy's, the request must have valid credentials in Authorization */
#include "frontend/admin/page.h"

static str host_of(str place)
{
    size_t end = place.len;

    if (place.len && place.at[0] == '[') { /* [::1]:8379 */
        for (end = 1; end < place.len && place.at[end] != ']'; end++) {
        }
        return str_from(place.at + 1, end - 1);
    }
    for (size_t i = 0; i < place.len; i++)
        if (place.at[i] == ':') end = i;
    return str_from(place.at, end);
}

/* Digits and dots, or with a colon: no name. */
static bool is_address(str host)
{
    bool letters = false, colons = false;

    for (size_t i = 0; i < host.len; i++) {
        colons |= host.at[i] == ':';
        letters |= host.at[i] != '.' && (host.at[i] < '0' || host.at[i] > '9');
    }
    return host.len && (colons || !letters);
}

static bool is_ours(const struct admin_client *c, str host)
{
    const struct core *map = map_newest(node_map(c->door->node));
    u32 count = 0;

    if (is_address(host) || str_is_word(host, "localhost") ||
        str_is_word(host, c->door->self->config.host))
        return true;
    const struct core_node *const *nodes = map && core_cluster(map) ? core_nodes(map, &count)
                                                                    : NULL;
    for (u32 i = 0; i < count; i++)
        if (str_equal_word(host_of(core_node_address(nodes[i], LISTENER_ADMIN)), host)) return true;
    return false;
}

/* The origin without its scheme. Empty: it is not that of a web page. */
static str place_of(str origin)
{
    size_t skipped = str_begins(origin, STR("https://"))  ? strlen("https://")
                     : str_begins(origin, STR("http://")) ? strlen("http://")
                                                          : origin.len;

    return str_from(origin.at + skipped, origin.len - skipped);
}

static bool is_same_origin(const struct admin_client *c, str place)
{
    str site = admin_header(c, "sec-fetch-site");

    if (site.at) return str_equal(site, STR("same-origin"));
    return str_equal(place, admin_header(c, "host")) ||
           str_equal(place, admin_header(c, "x-forwarded-host"));
}

enum page_post page_may_post(const struct admin_client *c)
{
    str origin = admin_header(c, "origin");

    if (!origin.at) return PAGE_POST_ALLOWED;
    str place = place_of(origin);
    if (!admin_header(c, "x-quorate").len || !place.len || !is_same_origin(c, place))
        return PAGE_POST_REFUSED;
    if (is_ours(c, host_of(place))) return PAGE_POST_ALLOWED;
    return admin_header(c, "authorization").len ? PAGE_POST_NEEDS_LOGIN : PAGE_POST_REFUSED;
}
