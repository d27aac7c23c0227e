/* See process_metrics.h. */
#include "server/node/process_metrics.h"

#include "base/heap.h"
#include "runtime/env/stalls.h"
#include "server/node/node_state.h"
#include "server/self/metric.h"

static void put(struct buf *out, const char *name, const char *type, const char *help, double value)
{
    buf_printf(out, "# HELP process_%s %s\n# TYPE process_%s %s\nprocess_%s %.15g\n", name, help,
               name, type, name, value);
}

static void put_process(struct env *env, struct buf *out)
{
    struct heap_use memory;
    struct env_files files;
    u64 user, system;

    env->ops->cpu_us(env, &user, &system);
    heap_look(&memory);
    env->ops->files(env, &files);
    put(out, "cpu_seconds_total", "counter", "User and system CPU time of the process.",
        (double)(user + system) / 1e6);
    put(out, "resident_memory_bytes", "gauge", "Resident memory of the process.",
        (double)memory.resident);
    put(out, "open_fds", "gauge", "Open file descriptors.", (double)files.open);
    put(out, "max_fds", "gauge", "Maximum number of open file descriptors.", (double)files.max);
    put(out, "start_time_seconds", "gauge", "Start time of the process, in seconds since 1970.",
        (double)env->ops->started_us(env) / 1e6);
}

static void put_loop(const struct stall_stats *s, struct buf *out)
{
    metric_head(out, "loop_iteration_seconds", "histogram",
                "Duration of the iterations of the main event loop.");
    metric_timings(out, "loop_iteration_seconds", STR(""), &s->iterations);
    metric_counter(out, "loop_stalls_total",
                   "Iterations of the main event loop that took 20 ms or more.", s->stalls);
}

static void put_disk(const struct node *n, struct buf *out)
{
    struct env *env = n->self.env;
    struct kvs *store = n->host.kvs;
    u64 free_bytes, all_bytes;

    env->ops->disk_space(env, &free_bytes, &all_bytes);
    metric_gauge(out, "disk_size_bytes",
                 "Size of the file system that holds this node's directory.", all_bytes);
    metric_gauge(out, "disk_free_bytes",
                 "Free space on the file system that holds this node's directory.", free_bytes);
    metric_head(out, "disk_used_bytes", "gauge", "Disk space used by this node's log and store.");
    buf_printf(
        out, "quorate_disk_used_bytes{files=\"log\"} %llu\n",
        (unsigned long long)(wal_stats(n->host.wal)->segments * n->self.config.wal_segment_bytes));
    buf_printf(out, "quorate_disk_used_bytes{files=\"store\"} %llu\n",
               (unsigned long long)store->ops->bytes_on_disk(store));
}

void process_metrics(const struct node *n, struct buf *out)
{
    metric_head(out, "build_info", "gauge",
                "Always 1. The labels give the program's version and the highest format level that "
                "it supports.");
    buf_printf(out, "quorate_build_info{version=\"%s\",level=\"%u\"} 1\n",
               n->self.config.version ? n->self.config.version : "",
               node_level_max(&n->self.config));
    if (!n->self.env->ops->cpu_us) return; /* a simulated node has neither process nor disk */
    put_process(n->self.env, out);
    if (n->self.env->stalls) put_loop(n->self.env->stalls, out);
    put_disk(n, out);
    disks_put_metrics(&n->disks, out);
}
