/* The real env: one libuv loop for sockets, the timer and wake-ups, a disk (disk.h) for durable
 * writes, a pool of job threads, and a node's directory.
 *
 *   err e = env_real_new(&options, &env, problem, sizeof problem);
 *   ... boot with the blocking file calls ...
 *   env_real_run(env, turn, context);      until env_real_stop()
 *   env_real_free(env);
 *
 * libuv callbacks only move bytes and append events; `turn` does all the work. */
#pragma once

#include "base/ip.h"
#include "runtime/env/env.h"
#include "security/tls/tls.h"

enum env_tls_mode { /* of a door */
                    ENV_TLS_OFF,
                    ENV_TLS_OPTIONAL, /* the first bytes of a connection tell; to nodes it is tried, and then plainly */
                    ENV_TLS_ON,
};

#define ENV_TLS_PORTS_MAX 4

struct env_tls_options { /* docs/how-to/secure.md; names of files are borrowed */
    enum env_tls_mode clients, admins, nodes;
    u32 port_count;
    struct env_tls_port { /* a port for clients that has its own mode */
        u16 port;
        enum env_tls_mode mode;
    } ports[ENV_TLS_PORTS_MAX];
    struct tls_options files, peer_files; /* of both doors of clients; between nodes */
    bool strangers;      /* streams may be by_tls: authorities of the system vouch for them */
    const char *link_ca; /* in their place, for streams that are by_link_ca; NULL: none */
    struct tls_options stranger_files; /* other authorities for them, and a client certificate */
};

struct env_real_options { /* zero is a working default, except dir */
    const char *dir;      /* the node's directory, made if missing */
    const char *disk;     /* "auto" (NULL), "uring" or "thread" */
    bool buffered;        /* never O_DIRECT, as if the file system refused it */
    bool read_only; /* blocking reads of `dir` only: nothing is made, probed, locked or listened to
                     */
    enum log_level log_level; /* lines above it are dropped; LOG_ERROR is 0 */
    int log_fd;               /* 0: standard error */
    const char *
        log_path; /* what log_fd has open: opened anew at each SIGHUP, after a rotation; NULL: it has no name */
    bool log_json;
    bool has_log_thread; /* see log_writer.h */
    struct env_tls_options tls;
    struct ip_networks trusted_proxies; /* may name their clients in a PROXY protocol header */
    int audit_fd;                       /* the same for the audit log; 0: there is none */
    const char *audit_path;
    bool
        handles_hangup; /* env_real_hold_hangup was called: SIGHUP reopens logs and reloads files */
};

/* Blocks SIGHUP for good, so that it cannot end the process, not even during a start, a stop or an
 * exec. Call it before the first thread is created. The signal waits for an env that handles it. */
void env_real_hold_hangup(void);

/* Makes `dir` and its missing parents; the name of each is durable on return. */
err env_real_make_dir(const char *dir);

/* Loads the certificates as a reload would, and drops them. False: `problem` says why not. */
bool env_real_check_tls(const struct env_tls_options *o, char *problem, size_t size);

/* Files that are loaded again when they change, at SIGHUP, and for as long as `apply` fails. */
struct env_reload {
    const char *paths[10];                         /* borrowed; unused ones are NULL */
    void (*read)(void *context);                   /* on a worker thread; may block */
    bool (*apply)(void *context, struct env *env); /* afterwards, on the first reactor */
    void *context;                                 /* outlives the env */
};
/* Calls read and apply once before it returns. The env owns the result. */
struct reloader *env_real_reload(struct env *env, const struct env_reload *files);

/* On failure *out is NULL and problem holds one sentence with the remedy. From here on SIGTERM and
 * SIGINT are ENV_STOP events (also when inherited as ignored) and SIGPIPE is ignored. */
MUST_USE err env_real_new(const struct env_real_options *options, struct env **out, char *problem,
                          size_t problem_size);

/* Does all the work that is ready; true if there is more, then it is called again after the sockets
 * were looked at. Otherwise it is called when events came or the time of env_wake_at has come. */
typedef bool (*env_turn_fn)(void *context);

/* Run turns until one of them has called env_real_stop. */
void env_real_run(struct env *env, env_turn_fn turn, void *context);
/* The same under a stall detector (stalls.h), of which a process has one. */
void env_real_run_watched(struct env *env, env_turn_fn turn, void *context);
void env_real_stop(struct env *env);
void env_real_flush_log(struct env *env); /* before _exit or exec */

/* One more reactor of the node: sockets, posts, a timer and the log, for a thread of its own. At most REACTORS_MAX with the first. All
 * are made before any runs, and freed before the first is. */
#define REACTORS_MAX 64u
struct env *env_real_beside(struct env *first);
/* env_real_run in that thread. False: there is none for it, and it is as if its env was not made. */
MUST_USE bool env_real_start(struct env *env, env_turn_fn turn, void *context);
void env_real_end(struct env *env); /* the thread has ended on return */

/* Wait until no durable write and no job is under way, so that their owners can be freed. Their events
 * are dropped, queued jobs never run, nothing may be submitted afterwards. */
void env_real_quiesce(struct env *env);

/* Close what is open, wait for what is in flight, free. Streams still attached are forgotten, not
 * touched: their owner may be gone already. NULL is accepted. */
void env_real_free(struct env *env);

/* The clocks and chance alone, for commands that have no env. */
nanos env_real_mono(void);
u64 env_real_wall_us(void);
u64 env_real_random(void);

/* A parsed enum log_level: "error", "warn", "info", "debug". */
MUST_USE bool env_log_level_parse(const char *text, enum log_level *out);
