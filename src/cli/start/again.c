#include "cli/start/again.h"

#include "base/mem.h"
#include "cli/client/tool_env.h"
#include "runtime/env/env_real.h"
#include "runtime/env/injector.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define COUNT "QUORATE_STARTED_AGAIN" /* of this process */
#define DOWN_UNTIL "QUORATE_DOWN_UNTIL"

static bool count_one(u64 most)
{
    const char *before = getenv(COUNT);
    u64 count = before ? strtoull(before, NULL, 10) : 0;
    char now[24];

    if (most == AGAIN_ALWAYS) return true;
    snprintf(now, sizeof now, "%llu", (unsigned long long)count + 1);
    return count < most && setenv(COUNT, now, 1) == 0;
}

void again_start(int argc, char **argv, u64 most, const char **why)
{
    char program[] = "quorate", **words = mem_zalloc_array((size_t)argc + 2, sizeof *words);

    words[0] = program;
    for (int i = 0; i < argc; i++) words[i + 1] = argv[i];
    *why = "it has restarted too often: check the disk";
    if (count_one(most)) {
        execv("/proc/self/exe", words); /* all else of the old one ends: threads, files, locks, connections */
        *why = strerror(errno);
    }
    mem_free(words);
}

bool again_postpone(nanos until)
{
    char text[24];

    snprintf(text, sizeof text, "%lu", until);
    return setenv(DOWN_UNTIL, text, 1) == 0;
}

void again_wait(void)
{
    const char *text = getenv(DOWN_UNTIL);
    nanos until = text ? strtoull(text, NULL, 10) : 0, now = env_real_mono();

    unsetenv(DOWN_UNTIL);
    if (until > now) tool_sleep_ms(NULL, (u32)u64_min((until - now) / NANOS_MS, CHAOS_FAULT_MS_MAX));
}
