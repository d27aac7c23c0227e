#include "cli/start/processors.h"

#include <math.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>

#define GROUPS "/sys/fs/cgroup"

static double share_of_quota(const char *cpu_max)
{
    u64 quota, period;

    if (sscanf(cpu_max, "%lu %lu", &quota, &period) != 2 || !period) return UINT32_MAX;
    return fmin((double)quota / (double)period, UINT32_MAX);
}

u32 processors_of_quota(const char *cpu_max) { return (u32)fmax(share_of_quota(cpu_max), 1); }

static bool read_line(const char *path, char *out, size_t size)
{
    FILE *f = fopen(path, "re");
    bool ok = f && fgets(out, (int)size, f);

    if (f) fclose(f);
    return ok;
}

/* In a container its own group is the root of what it sees. */
static double quota_of_group(void)
{
    char line[512], path[sizeof line + 64], quota[64];
    FILE *f = fopen("/proc/self/cgroup", "re");

    snprintf(path, sizeof path, GROUPS "/cpu.max");
    while (f && fgets(line, sizeof line, f)) {
        line[strcspn(line, "\n")] = 0;
        if (strncmp(line, "0::/", 4) == 0)
            snprintf(path, sizeof path, GROUPS "%s/cpu.max", line + 3);
    }
    if (f) fclose(f);
    bool found = read_line(path, quota, sizeof quota) ||
                 read_line(GROUPS "/cpu.max", quota, sizeof quota);
    return found ? share_of_quota(quota) : UINT32_MAX;
}

double processors_share(void)
{
    cpu_set_t set;
    u32 count = sched_getaffinity(0, sizeof set, &set) ? 1 : (u32)CPU_COUNT(&set);

    return fmin(count, quota_of_group());
}

u32 processors_allowed(void) { return (u32)fmax(processors_share(), 1); }
