/* The clock and the network of a subcommand that also runs in the simulator (cli/sim). A NULL
 * environment is the operating system. */
#pragma once

#include "base/str.h"
#include "runtime/env/env_real.h"

#include <poll.h>

struct http_answer;
struct http_request;

struct tool_env {
    /* One exchange, with the body in `out`. `location` gets that field of the answer. */
    void (*ask_http)(struct tool_env *e, struct http_request *request, struct http_answer *out,
                     char *location, size_t size);
    /* Repeats the command at any node until it has a reply, which is valid until the next call.
     * False: no node answers. */
    bool (*ask_redis)(struct tool_env *e, str command, str *reply);
    nanos (*now)(struct tool_env *e);
    void (*sleep_ms)(struct tool_env *e, u32 ms);
    u64 (*draw)(struct tool_env *e);
    u64 (*wall_us)(struct tool_env *e);
    /* The two halves of ask_http. Each session may have one request under way. */
    void (*send_http)(struct tool_env *e, const struct http_request *request);
    void (*receive_http)(struct tool_env *e, const struct http_request *request,
                         struct http_answer *out);
};

static inline nanos tool_now(struct tool_env *e) { return e ? e->now(e) : env_real_mono(); }
static inline u64 tool_random(struct tool_env *e) { return e ? e->draw(e) : env_real_random(); }
static inline u64 tool_wall_us(struct tool_env *e)
{
    return e ? e->wall_us(e) : env_real_wall_us();
}

static inline void tool_sleep_ms(struct tool_env *e, u32 ms)
{
    if (e)
        e->sleep_ms(e, ms);
    else
        (void)poll(NULL, 0, (int)ms);
}
