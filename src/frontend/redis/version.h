/* The version of Redis whose replies this node gives: --redis-version. */
#pragma once

#include "frontend/redis/door_state.h"
#include "model/kv/redis/context.h"

/* As in struct command_context. The setting has the form N.N.N. */
static inline u16 redis_version(const struct redis_door *d)
{
    const char *at = d->config->redis_version;
    int major = 0, minor = 0;

    for (; *at >= '0'; at++) major = 10 * major + *at - '0';
    for (at++; *at >= '0'; at++) minor = 10 * minor + *at - '0';
    return (u16)(major < 7 ? 700 : 100 * major + minor);
}
