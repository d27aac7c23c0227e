/* A simulated program with a tool_env, and a connection that is in one keyspace at a time. */
#pragma once

#include "cli/client/http.h"
#include "cli/client/tool_env.h"
#include "verify/sim/program.h"
#include "verify/sim/reserved_keyspaces.h"

struct tool {
    struct program program;
    struct tool_env env;
    void *shared;   /* by the programs of one workload */
    u32 keyspace;   /* the id in which commands run */
    u32 selected;   /* by the connection */
    nanos asked_at; /* of the latest command */
};

struct tool *tool_start(struct world *w, void *shared, void (*run)(struct program *p));
void tool_free(struct tool *t);
static inline struct tool *tool_of(struct program *p)
{
    return CONTAINER_OF(p, struct tool, program);
}

const struct node_config *tool_any_node(struct tool *t);
struct http_place tool_any_admin_port(struct tool *t);
/* Sends one inline command. False: the reply is missing or an error, and the next command goes to
 * another node. */
bool tool_ask(struct tool *t, const char *format, ...) PRINTF_LIKE(2, 3);
/* Between two attempts. False: the program is cancelled. */
bool tool_back_off(struct tool *t);
