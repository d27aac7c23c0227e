/* The loop of the real env: signals, the timer, completions of the disk and of jobs, and the order
 * in which a turn sees its events. libuv callbacks here set flags and no more. */
#include "runtime/env/real.h"

#include "base/assert.h"
#include "base/mem.h"
#include "runtime/env/log_ring.h"
#include "runtime/env/log_writer.h"
#include "runtime/env/owners.h"
#include "runtime/env/stalls.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

/* CLOCK_BOOTTIME also counts the time a suspended machine slept, which leases must see. */
static nanos mono_now(struct env *env)
{
    struct timespec t;
    (void)env;
    clock_gettime(CLOCK_BOOTTIME, &t);
    return (nanos)t.tv_sec * NANOS_SEC + (nanos)t.tv_nsec;
}

static u64 busy_us(struct env *env)
{
    struct timespec t;
    (void)env;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (u64)t.tv_sec * 1000000 + (u64)t.tv_nsec / 1000;
}

static u64 wall_now_us(struct env *env)
{
    struct timespec t;
    (void)env;
    clock_gettime(CLOCK_REALTIME, &t);
    return (u64)t.tv_sec * 1000000 + (u64)t.tv_nsec / 1000;
}

static u64 random_u64(struct env *env)
{
    u64 value;
    (void)env;
    while (getrandom(&value, sizeof value, 0) != sizeof value) assert(errno == EINTR);
    return value;
}

nanos env_real_mono(void)
{
    return mono_now(NULL);
}
u64 env_real_wall_us(void)
{
    return wall_now_us(NULL);
}
u64 env_real_random(void)
{
    return random_u64(NULL);
}

static void wake_at(struct env *env, nanos at) { real_of(env)->wish = at; }

/* libuv runs due timers before it polls, and then polls without a limit if none is left. The timer may be
 * early (armed for a wish that has moved since, or by the rounding of its clock), so the poll behind it
 * must not block: uv_stop ends this round, and the loop arms the timer anew. */
static void on_timer(uv_timer_t *timer)
{
    struct real_env *r = timer->data;

    r->armed = NANOS_NEVER;
    uv_stop(&r->loop);
}

static void on_signal(uv_signal_t *signal, int number)
{
    (void)number;
    ((struct real_env *)signal->data)->stop_asked = true;
}

static void on_jobs_over(uv_poll_t *wake, int status, int events)
{
    (void)status, (void)events;
    struct real_env *r = wake->data;
    jobs_take_done(&r->jobs, &r->jobs_over);
}

static void on_disk(uv_poll_t *poll, int status, int events)
{
    (void)status, (void)events;
    ((struct real_env *)poll->data)->disk_ready = true;
}

/* The fault counters see every durable write, so that test builds can die or fail at the k-th. */
static void submit_write(struct env *env, struct disk_op *op)
{
    struct real_env *r = real_of(env);
    struct file *f = op->file;

    assert(op->bytes > 0);
    assert(op->bytes % 4096 == 0 && op->offset % 4096 == 0 && (uintptr_t)op->data % 4096 == 0);
    if (faults_on_write(&r->faults, f->fd, op->data, op->bytes, op->offset) == FAULT_FAIL ||
        faults_on_sync(&r->faults, f->fd) == FAULT_FAIL) {
        op->result = ERR_IO;
        list_push(&r->failed_ops, &op->link);
        return;
    }
    int fd = f->write_fds[f->turn++ % ARRAY_LEN(f->write_fds)];
    r->disk->must_not_block = owners_contend(env, mono_now(env));
    disk_submit(r->disk, op, fd >= 0 ? fd : f->fd, !f->direct);
    disk_kick(r->disk); /* the device works while the iteration writes its replies */
    r->disk_in_flight++;
}

static void submit_job(struct env *env, struct env_job *job)
{
    owners_charge_job(env, job);
    job->is_bulk = false;
    err e = jobs_submit(&real_of(env)->jobs, job);
    assert(e == OK);
}

static err submit_bulk_job(struct env *env, struct env_job *job)
{
    owners_charge_job(env, job);
    job->is_bulk = true;
    return jobs_submit(&real_of(env)->jobs, job);
}

static bool disk_next_event(struct real_env *r, struct env_event *out)
{
    struct list *failed = list_first(&r->failed_ops);
    struct disk_op *op = NULL;

    if (failed) {
        op = CONTAINER_OF(failed, struct disk_op, link);
        list_remove(failed);
    } else if (r->disk_ready) {
        op = disk_next_done(r->disk);
        if (op) r->disk_in_flight--;
        else r->disk_ready = false;
    }
    if (!op) return false;
    *out = (struct env_event){.kind = ENV_DISK_DONE, .op = op, .result = op->result};
    return true;
}

/* Each of these may have more than the node takes in a turn, and none may keep the others waiting. */
static bool sockets_next_event(struct real_env *r, struct env_event *out)
{
    static bool (*const sources[])(struct real_env *, struct env_event *) = {
        conn_next_event, posts_next_event, tcp_next_event, udp_next_event};

    for (u32 i = 0; i < ARRAY_LEN(sources); i++)
        if (sources[r->source++ % ARRAY_LEN(sources)](r, out)) return true;
    return false;
}

static bool next_event(struct env *env, struct env_event *out)
{
    struct real_env *r = real_of(env);

    if (r->stop_asked) {
        r->stop_asked = false;
        *out = (struct env_event){.kind = ENV_STOP};
        return true;
    }
    if (disk_next_event(r, out)) return true;
    struct list *over = list_first(&r->jobs_over);
    if (over) {
        struct env_job *job = CONTAINER_OF(over, struct env_job, link);
        list_remove(over);
        *out = (struct env_event){.kind = ENV_JOB_DONE, .job = job, .result = job->result};
        return true;
    }
    return sockets_next_event(r, out);
}

static bool has_events(struct real_env *r)
{
    return r->stop_asked || r->disk_ready || !list_is_empty(&r->failed_ops) ||
           !list_is_empty(&r->jobs_over) || !list_is_empty(&r->ready) ||
           !list_is_empty(&r->arrived) || !list_is_empty(&r->udp_ready) || posts_has_events(r);
}

static const struct env_ops real_ops = {
    .mono = mono_now,
    .cpu_us = process_cpu_us,
    .started_us = process_started_us,
    .wall_us = wall_now_us,
    .random = random_u64,
    .next_event = next_event,
    .wake_at = wake_at,
    .listen = tcp_listen,
    .listen_unix = unix_listen,
    .unlisten = tcp_unlisten,
    .accept = tcp_accept,
    .refuse = tcp_refuse,
    .dial = tcp_dial,
    .dial_within = tcp_dial_within,
    .dial_for = proxied_dial,
    .end_output = conn_end_output,
    .flush = conn_flush,
    .pause = conn_pause,
    .close = conn_close_stream,
    .peer_name = conn_peer_name,
    .peer_proof = secure_peer_proof,
    .tls = secure_see,
    .tls_load = secure_load,
    .datagrams_open = udp_open,
    .datagrams_close = udp_close,
    .datagram_send = udp_send,
    .disk_submit = submit_write,
    .job_submit = submit_job,
    .job_submit_bulk = submit_bulk_job,
    .file_open = files_open,
    .file_close = files_close,
    .file_size = files_size,
    .file_pread = files_pread,
    .file_pwrite = files_pwrite,
    .file_start_writeback = files_start_writeback,
    .file_sync = files_sync,
    .file_truncate = files_truncate,
    .file_rename = files_rename,
    .file_unlink = files_unlink,
    .dir_make = files_dir_make,
    .dir_sync = files_dir_sync,
    .dir_list = files_dir_list,
    .dir_lock = files_dir_lock,
    .disk_space = files_disk_space,
    .dir_space = files_dir_space,
    .files = descriptors_see,
    .log = log_write,
    .audit = log_audit,
    .post_new = posts_new,
    .post = posts_send,
    .post_back = posts_back,
    .detach = conn_detach,
    .attach = conn_attach,
    .busy_us = busy_us,
    .idle_us = process_idle_us,
};

/* A signal ignored or blocked in the parent (a script's background job) must reach us all the same.
 */
static void signals_take(struct real_env *r)
{
    sigset_t wanted;

    signal(SIGPIPE, SIG_IGN);
    sigemptyset(&wanted);
    sigaddset(&wanted, SIGTERM);
    sigaddset(&wanted, SIGINT);
    pthread_sigmask(SIG_UNBLOCK, &wanted, NULL);
    uv_signal_init(&r->loop, &r->terminate);
    uv_signal_init(&r->loop, &r->interrupt);
    r->terminate.data = r->interrupt.data = r;
    uv_signal_start(&r->terminate, on_signal, SIGTERM);
    uv_signal_start(&r->interrupt, on_signal, SIGINT);
}

static err disk_start(struct real_env *r, const char *choice, char *problem, size_t problem_size)
{
    int event_fd;
    err e = disk_open(choice ? choice : "auto", &event_fd, &r->disk, problem, problem_size);
    if (e) return e;

    r->env.disk_how = disk_how(r->disk);
    uv_poll_init(&r->loop, &r->disk_poll, event_fd);
    r->disk_poll.data = r;
    uv_poll_start(&r->disk_poll, UV_READABLE, on_disk);
    return OK;
}

static void loop_start(struct real_env *r)
{
    int wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);

    if (wake_fd < 0 || uv_loop_init(&r->loop)) panic("libuv: no event loop; raise the open-file limit");
    uv_timer_init(&r->loop, &r->timer);
    jobs_init(&r->jobs, wake_fd);
    uv_poll_init(&r->loop, &r->job_wake, wake_fd);
    uv_poll_start(&r->job_wake, UV_READABLE, on_jobs_over);
    r->timer.data = r->job_wake.data = r;
}

static struct real_env *loop_new(struct log_sink log)
{
    struct real_env *r = mem_zalloc(sizeof *r);

    r->env.ops = &real_ops;
    r->env.disk_how = "none";
    r->process_started_us = process_find_start_us(&r->env);
    r->wish = r->armed = NANOS_NEVER;
    r->log = log;
    r->files.dir_fd = -1;
    list_init(&r->conns);
    list_init(&r->lookups);
    list_init(&r->ready);
    list_init(&r->touched);
    list_init(&r->arrived);
    list_init(&r->listening);
    list_init(&r->udp);
    list_init(&r->udp_ready);
    list_init(&r->failed_ops);
    list_init(&r->jobs_over);
    list_init(&r->reloaders);
    list_init(&r->security.shaking);
    for (u32 i = 0; i < SIDES; i++) list_init(&r->security.waiting[i]);
    loop_start(r);
    proxied_init(r);
    return r;
}

err env_real_new(const struct env_real_options *options, struct env **out, char *problem,
                 size_t problem_size)
{
    struct log_sink log = {.fd = options->log_fd ? options->log_fd : STDERR_FILENO,
                           .level = options->log_level,
                           .as_json = options->log_json,
                           .path = options->log_path};
    struct real_env *r = loop_new(log);

    if (options->has_log_thread) r->log.writer = log_writer_new(log.fd);
    r->env.logs = log_ring_new();
    r->audit = (struct log_sink){.fd = options->audit_fd, .path = options->audit_path};
    r->proxied.trusted = options->trusted_proxies;
    *out = NULL;
    signals_take(r);
    faults_init(&r->faults);
    if (problem_size) problem[0] = 0;
    err e = files_init(r, options, problem, problem_size);
    if (!e && !options->read_only) e = disk_start(r, options->disk, problem, problem_size);
    if (!e) e = secure_init(r, &options->tls, problem, problem_size);
    if (e) {
        env_real_free(&r->env);
        return e;
    }
    if (options->handles_hangup) reload_on_hangup(r);
    *out = &r->env;
    return OK;
}

struct env *env_real_beside(struct env *first)
{
    struct real_env *r = loop_new(real_of(first)->log);

    r->env.logs = first->logs;
    r->borrows_logs = true;
    posts_add(real_of(first), r);
    return &r->env;
}

/* An armed timer that fires too early costs one empty round; restarting it each turn costs more. */
static void timer_arm(struct real_env *r, nanos now)
{
    if (r->wish >= r->armed) return;
    u64 ms = (r->wish - now + NANOS_MS - 1) / NANOS_MS;
    uv_update_time(&r->loop);
    uv_timer_start(&r->timer, on_timer, ms, 0);
    r->armed = r->wish;
}

void env_real_run(struct env *env, env_turn_fn turn, void *context)
{
    struct real_env *r = real_of(env);
    bool more = true;

    r->run_ends = false;
    while (!r->run_ends && !atomic_load_explicit(&r->posts.ended, memory_order_relaxed)) {
        if (!more && r->wish != NANOS_NEVER) {
            nanos now = mono_now(env);
            if (r->wish <= now) more = true;
            else timer_arm(r, now);
        }
        if (!more) more = !posts_may_sleep(r);
        uv_run(&r->loop, more ? UV_RUN_NOWAIT : UV_RUN_ONCE);
        posts_woke(r);
        nanos now = mono_now(env);
        bool due = now >= r->wish;
        if (!more && !due && !has_events(r)) continue;
        if (due) r->wish = NANOS_NEVER; /* a wish is good for one turn */
        if (r->stalls) stall_detector_begin(r->stalls, now);
        more = turn(context);
        conn_settle(r);
        if (r->stalls) stall_detector_end(r->stalls, mono_now(env));
        more = more || has_events(r);
    }
}

void env_real_run_watched(struct env *env, env_turn_fn turn, void *context)
{
    struct real_env *r = real_of(env);

    r->stalls = stall_detector_new(env);
    env_real_run(env, turn, context);
    stall_detector_free(r->stalls);
    r->stalls = NULL;
}

void env_real_stop(struct env *env) { real_of(env)->run_ends = true; }

void env_real_quiesce(struct env *env)
{
    struct real_env *r = real_of(env);
    struct env_event dropped;

    jobs_done(&r->jobs);
    while (r->disk_in_flight) {
        if (!disk_next_event(r, &dropped)) uv_run(&r->loop, UV_RUN_ONCE);
    }
}

static void close_handle(uv_handle_t *handle)
{
    if (handle->loop && !uv_is_closing(handle)) uv_close(handle, NULL);
}

void env_real_free(struct env *env)
{
    if (!env) return;
    struct real_env *r = real_of(env);

    env_real_quiesce(env);
    conn_forget_owners(r);
    resolver_close_all(r);
    tcp_close_all(r);
    udp_close_all(r);
    posts_done(r);
    if (r->disk) close_handle((uv_handle_t *)&r->disk_poll);
    close_handle((uv_handle_t *)&r->timer);
    close_handle((uv_handle_t *)&r->job_wake);
    close_handle((uv_handle_t *)&r->terminate);
    close_handle((uv_handle_t *)&r->interrupt);
    reload_close(r);
    close_handle((uv_handle_t *)&r->proxied.sweep);
    close_handle((uv_handle_t *)&r->security.late);
    close_handle((uv_handle_t *)&r->security.hourly);
    while (uv_run(&r->loop, UV_RUN_DEFAULT)) {
    }
    int busy = uv_loop_close(&r->loop);
    assert(busy == 0);
    assert(list_is_empty(&r->conns));
    reload_done(r);
    secure_done(r);
    spare_done(&r->spare);
    disk_close(r->disk);
    files_done(r);
    close(r->jobs.wake_fd);
    if (!r->borrows_logs) log_writer_free(r->log.writer);
    if (!r->borrows_logs) log_ring_free(env->logs);
    mem_free(r);
}
