/* See routes_file.h. */
#include "cli/proxy/routes_file.h"

#include "cli/common/read_file.h"

#include <stdio.h>

#define BLANKS " \t\r"

/* NULL: the line is valid; else why not. */
static const char *add_line(struct routes_file *f, char *line)
{
    const char *name = strtok_r(line, BLANKS, &line);

    if (!name || name[0] == '#') return NULL;
    const char *text = strtok_r(NULL, BLANKS, &line), *surplus = strtok_r(NULL, BLANKS, &line);
    enum route_protocol protocol = 0;
    while (protocol <= ROUTE_DNS && strcmp(name, route_flags[protocol] + strlen("--")) != 0)
        protocol++;
    if (protocol > ROUTE_DNS || !text || (surplus && surplus[0] != '#'))
        return "a line has http, resp, tcp or dns, and then one route";
    if (f->count == PROXY_ROUTES_MAX) return "there can be at most 64 routes";
    return route_append(text, protocol, f->defaults, f->routes, f->count++);
}

static void read_routes(void *file)
{
    struct routes_file *f = file;
    struct buf text = {0};
    const char *problem = read_file(f->path, MIB, &text) ? NULL : "the file cannot be read";
    u32 number = 0;

    f->count = f->config->route_count;
    mem_copy(f->routes, f->config->routes, f->count * sizeof *f->routes);
    buf_append_u8(&text, 0);
    if (str_begins(buf_str(&text), STR("\xef\xbb\xbf"))) buf_consume(&text, 3);
    for (char *rest = (char *)buf_bytes(&text); rest && !problem; number++)
        problem = add_line(f, strsep(&rest, "\n"));
    buf_done(&text);
    f->problem[0] = 0;
    if (problem && number)
        snprintf(f->problem, sizeof f->problem, "%s:%u: %s", f->path, number, problem);
    else if (problem || !f->count)
        snprintf(f->problem, sizeof f->problem, "%s: %s", f->path,
                 problem ? problem : "the file has no route");
}

static bool apply_routes(void *file, struct env *env)
{
    struct routes_file *f = file;

    if (!f->proxy) return true;
    if (f->problem[0] ||
        proxy_set_routes(f->proxy, f->routes, f->count, f->problem, sizeof f->problem)) {
        env_log(env, LOG_WARN, "the routes are not loaded: %s", f->problem);
        return false;
    }
    env_log(env, LOG_INFO, "the routes are loaded count=%u", f->count);
    return true;
}

void routes_file_follow(struct routes_file *f, struct env *env)
{
    (void)env_real_reload(env, &(struct env_reload){{f->path}, read_routes, apply_routes, f});
}
