/* The real env from inside: shared by uv.c (loop), conn.c and net.c (sockets), jobs.c, files.c,
 * log.c and faults.c. Each struct here is written by one of those files only. */
#pragma once

#include "runtime/env/disk.h"
#include "runtime/env/env_real.h"
#include "runtime/env/job_queue.h"
#include "runtime/env/ring.h"
#include "runtime/env/spare.h"

#include <uv.h>

struct real_env;

/* --- conn.c: one TCP connection --- */

enum conn_state {
    CONN_ARRIVED,   /* accepted by the kernel, the node has not answered yet */
    CONN_RESOLVING, /* dialled by name */
    CONN_CONNECTING,
    CONN_OPEN,
    CONN_FLUSHING, /* closed by its owner, who wants the rest sent first */
    CONN_CLOSING,  /* uv_close is under way; CLOSED follows */
    CONN_CLOSED,
};

enum {
    READ_BYTES_MIN = SPARE_BLOCK_BYTES,
    READ_BYTES_MAX = 256 * 1024,
    KEPT_BYTES_MAX = 1024 * 1024, /* by a stream that keeps its buffers, each */
};

enum side {
    SIDE_CLIENTS,
    SIDE_ADMINS,
    SIDE_NODES,
    SIDE_STRANGERS,
    SIDES
}; /* who is at the other end */

struct stand_in {
    char name[64];
    str user, units; /* of that one's certificate; owned */
    str delegation;  /* owned */
};

struct conn {
    uv_tcp_t tcp;
    struct real_env *env;
    struct stream *stream;       /* NULL until accepted, and once the env forgets its owner */
    struct listening *listening; /* where it arrived, while CONN_ARRIVED */
    enum conn_state state;
    u32 pending; /* BIT(enum env_event_kind): events to come, in that order */
    err result;  /* of ENV_CLOSED */
    bool paused; /* by the owner */
    bool full;   /* reading stopped because in.len reached in.limit */
    bool reading;
    bool ended;   /* the other end has sent its last byte */
    bool writing; /* in_flight is libuv's */
    bool blocked; /* ENV_DRAINED is due when all has been sent */
    bool handle_closed;
    u16 port;              /* dialled by name */
    size_t read_bytes;     /* how much the next read offers; adapts */
    struct secure *secure; /* it speaks TLS; NULL: plainly, or its first bytes will tell */
    enum side side;
    bool is_dialled;
    bool is_unheard;       /* accepted, and whether it speaks TLS is not known yet */
    bool needs_tls;        /* ... and it has to */
    bool refuses_tls;      /* ... or must not */
    const char *protocol;  /* its listener's */
    bool offers_http2;     /* likewise */
    const char *wants_tls; /* the last words for who does not; NULL: none */
    u64 guessed; /* dialled, and whether it speaks TLS is a guess until something comes: secure.c */
    struct stand_in
        *stands_for; /* it came from this node itself, for somebody else; NULL: it did not */
    struct {
        struct ip_endpoint client, destination;
        bool has_client; /* accepted: the peer is a proxy, and has named `client` */
        bool is_due;     /* dialled: the header leaves first */
        u16 peeked;      /* bytes of a partial header */
        nanos deadline;
    } header;         /* of the PROXY protocol: proxied.c */
    bool ends_output; /* when `out` has been sent */
    struct buf in_flight;
    uv_write_t write;
    uv_connect_t connect;
    struct buf addresses; /* struct sockaddr_storage: of the dialled name, not tried yet */
    struct list all, ready, touched, in_lookup;
};

struct conn *conn_new(struct real_env *r);
void conn_adopt(struct conn *c,
                struct stream *s); /* from now on s is served; reading starts in conn_open */
void conn_open(struct conn *c);
void conn_close(struct conn *c, err result); /* at once; ENV_CLOSED follows if it has a stream */
void conn_redial(struct conn *c);            /* replaces the socket, then calls tcp_dial_next */
void conn_refuse(struct conn *c, str text);  /* its last words, if there are any */
void conn_discard_unread(int fd); /* before it is closed, so that what was sent last arrives */
void conn_free_if_over(struct conn *c); /* freed once its handle is closed and it has no owner */
/* For secure.c. */
void conn_post(struct conn *c, enum env_event_kind kind);
bool conn_has_room(const struct conn *c); /* its owner takes more */
void conn_stop_reading(struct conn *c);
void conn_resume_reading(struct conn *c);
void conn_adapt_reads(struct conn *c, size_t offered, size_t got);
void conn_write_in_flight(struct conn *c);
void conn_sent_all(struct conn *c);
bool conn_next_event(struct real_env *r, struct env_event *out);
void conn_settle(struct real_env *r); /* after each turn: resume reading, give memory back */
void conn_flush(struct env *env, struct stream *s);
void conn_end_output(struct env *env, struct stream *s);
void conn_pause(struct env *env, struct stream *s, bool paused);
void conn_close_stream(struct env *env, struct stream *s, bool flush_first);
void conn_peer_name(struct env *env, struct stream *s, char *out, size_t size);
u64 conn_detach(struct env *env, struct stream *s);
void conn_attach(struct env *env, u64 socket, struct stream *s);
void conn_forget_owners(struct real_env *r); /* env_real_free: streams may be gone */
err err_from_uv(int status);                 /* a negative libuv status */

/* --- secure.c: connections that speak TLS; certificates.c --- */

enum { SHAKING_MAX = 1024 }; /* handshakes under way at one door; others wait for their turn */

struct security {
    struct env_tls_options options;
    struct tls_context *clients, *nodes, *strangers, *links; /* certificates.c */
    struct tls_context *login;           /* as `strangers`, with a certificate */
    struct tls_context *contexts[SIDES]; /* one of these each */
    struct list shaking, waiting[SIDES]; /* secure.link, the oldest first */
    u32 count[SIDES];
    uv_timer_t late, hourly;
    struct loading *loading; /* what the reloader has read, until it is applied */
    struct reloader *reloader;
    nanos said_at[SIDES], warned_at;
    u64 plain_nodes[64]; /* secure.c: guess_of */
    struct env_tls stats;
    struct dialled_server { /* expiry.c: the latest ones */
        char address[272];
        struct tls_life life;
        nanos kept_until;
    } servers[32];
};

err secure_init(struct real_env *r, const struct env_tls_options *o, char *problem, size_t size);
void secure_done(struct real_env *r);
bool secure_is_on(const struct real_env *r); /* at any door, or towards strangers */
void secure_see(struct env *env, struct env_tls *out);
void secure_load(struct env *env);
void expiry_note_server(struct real_env *r, const char *host, u16 port, struct tls_life life);
void expiry_list(struct real_env *r, struct env_tls *out);

bool secure_hears_plain(
    struct real_env *r,
    const struct listener *l); /* what is said there without TLS is understood */
void secure_on_accepted(struct conn *c, const struct listener *l);
bool secure_hears(
    struct conn
        *c); /* the first bytes are in the stream's `in`. False: they are not for its owner */
void secure_dials(struct conn *c, const char *host, u16 port);
bool secure_on_dialled(struct conn *c); /* true: CONNECTED comes after a handshake */
bool secure_is_shaking(
    const struct conn *c); /* its owner has neither given nor been given a byte */
bool secure_is_at_work(const struct conn *c); /* the pool has its session */
struct env_proof secure_peer_proof(struct env *env, struct stream *s);

/* Of connections that have a session. */
void secure_room(struct conn *c, uv_buf_t *out);
void secure_received(struct conn *c, size_t offered, size_t got);
void secure_cut(struct conn *c);     /* the other end has closed the connection */
bool secure_goes_on(struct conn *c); /* gives its owner what was held back; may more be read? */
void secure_send(struct conn *c);
void secure_say_end(struct conn *c);      /* if it can be said at once */
size_t secure_held(const struct conn *c); /* bytes taken from `out` and not sent */
void secure_rest(struct conn *c);         /* empty buffers give their memory back */

void secure_conn_closes(struct conn *c);
void secure_conn_free(struct conn *c);
bool secure_is_idle(const struct conn *c);    /* no byte waits in it */
u64 secure_detach(struct conn *c, int fd);    /* the session with its socket, for secure_attach */
int secure_attach(struct conn *c, u64 moved); /* the socket; -1: it is one without a session */

/* --- descriptors.c --- */

struct descriptors {
    u32 max, others; /* others: open ones that are no connections, when they were counted last */
    nanos counted_at, short_at;
    u64 refused;
};

/* Are there enough for one more connection? If not, it is counted and told. */
bool descriptors_allow(struct real_env *r, bool from_node);
void descriptors_ran_out(struct real_env *r); /* there was none at all */
void descriptors_see(struct env *env, struct env_files *out);

/* --- net.c: listening and dialling --- */

struct listening {
    uv_poll_t poll;
    uv_timer_t again; /* when no descriptor was left */
    int fd;
    u32 closed; /* of the two */
    struct real_env *env;
    str path;                  /* of a Unix socket; owned, and ends with NUL. Empty: TCP */
    struct listener *listener; /* NULL once unlistened */
    struct list all;
};

err tcp_listen(struct env *env, const char *host, u16 port, struct listener *l);
err unix_listen(struct env *env, const char *path, u32 mode, struct listener *l);
void tcp_unlisten(struct env *env, struct listener *l);
void tcp_accept(struct env *env, void *pending, struct stream *s);
void tcp_refuse(struct env *env, void *pending, const char *text);
void tcp_dial(struct env *env, const char *host, u16 port, struct stream *s);
void tcp_dial_within(struct env *env, u16 port, struct stream *whose, const char *delegation,
                     struct stream *s);
bool tcp_next_event(struct real_env *r, struct env_event *out);
void tcp_close_all(struct real_env *r);
void tcp_dial_next(struct conn *c); /* the first of c->addresses */

/* --- resolver.c --- */

void resolver_begin(struct conn *c, const char *host); /* ends with tcp_dial_next */
void resolver_close_all(struct real_env *r);           /* after all connections */

err tcp_address(const char *host, u16 port,
                struct sockaddr_storage *out); /* a name is looked up, and blocks */

/* --- proxied.c: the PROXY protocol --- */

struct proxied {
    struct ip_networks trusted;
    struct list waiting; /* conn.ready: from trusted proxies, before ENV_ACCEPTED; oldest first */
    uv_timer_t sweep;
    nanos logged_at;
};

void proxied_init(struct real_env *r);
bool proxied_awaits_header(struct conn *c, const struct listener *l); /* it joins `arrived` later */
bool proxied_admits_first_bytes(struct conn *c); /* false: not yet, or the connection is closed */
void proxied_dial(struct env *env, const char *host, u16 port, struct stream *client,
                  struct stream *s);
/* The client's address moves with the socket to another reactor. */
u64 proxied_detach(const struct conn *c, u64 socket);
u64 proxied_attach(struct conn *c, u64 moved); /* returns the socket */
bool proxied_send_header(struct conn *c);      /* false: the connection is closed */

/* --- datagrams.c --- */

err udp_open(struct env *env, const char *host, u16 port, struct datagrams *d);
void udp_close(struct env *env, struct datagrams *d);
void udp_send(struct env *env, struct datagrams *d, const char *host, u16 port, str bytes);
bool udp_next_event(struct real_env *r, struct env_event *out);
void udp_close_all(struct real_env *r);

/* --- jobs.c --- */

enum { JOB_THREADS_MAX = JOB_CLASS_SLOTS + JOB_DISKS_MAX * (JOB_CLASS_SLOTS + JOB_READ_SLOTS) };

struct job_pool {
    struct jobs *jobs;
    u32 thread_count;
    uv_cond_t wanted;
    u32 slots_used;
    struct list ready; /* jobs that have a slot and no thread yet */
};

struct jobs {
    uv_thread_t threads[JOB_THREADS_MAX];
    u32 thread_count;
    uv_mutex_t mutex; /* guards the fields from `queue` to `stopping`, but for thread counts */
    struct job_queue queue;
    struct job_pool reads, others;
    struct list done;
    bool stopping;
    /* An eventfd: `done` has jobs. With a uv_async_t, the loop of libuv 1.44 spins until the sender
     * runs again, which takes a long time on a busy machine. */
    int wake_fd;
};

void jobs_init(struct jobs *j, int wake_fd);
MUST_USE err jobs_submit(struct jobs *j, struct env_job *job); /* ERR_FULL: only for a bulk job */
void jobs_take_done(struct jobs *j, struct list *to);
void jobs_done(struct jobs *j); /* running jobs end, queued ones are dropped; twice is fine */

/* --- faults.c: crash and error points of test builds --- */

struct faults {
    u64 fail_write_at, fail_sync_at, kill_at_write;
    u32 kill_how;
    _Atomic u64 writes, syncs;
};

enum fault { FAULT_NONE, FAULT_FAIL };

#ifdef QUORATE_FAULTS
void faults_init(struct faults *f);
enum fault faults_on_write(struct faults *f, int fd, const void *data, size_t bytes, u64 offset);
enum fault faults_on_sync(struct faults *f, int fd);
#else
static inline void faults_init(struct faults *f) { *f = (struct faults){0}; }
static inline enum fault faults_on_write(struct faults *f, int fd, const void *data, size_t bytes,
                                         u64 offset)
{
    (void)f, (void)fd, (void)data, (void)bytes, (void)offset;
    return FAULT_NONE;
}
static inline enum fault faults_on_sync(struct faults *f, int fd)
{
    (void)f, (void)fd;
    return FAULT_NONE;
}
#endif

/* --- files.c --- */

/* A sync that failed is told once to each open file, whoever's bytes were lost. So each of two writes in flight has one of its
 * own for disk_submit: sharing one, the second would hear of success. */
struct file {
    int fd;           /* buffered: the blocking calls */
    int write_fds[2]; /* taken in turns; -1: opened without FILE_DIRECT */
    bool direct;      /* they bypass the page cache; else each write is followed by fdatasync */
    u32 turn;
};

struct files {
    int dir_fd;
    int lock_fds[4]; /* held for the life of the env */
    u32 lock_count;
    bool buffered;
};

err files_init(struct real_env *r, const struct env_real_options *options, char *problem,
               size_t problem_size);
void files_done(struct real_env *r);
err files_open(struct env *env, const char *path, u32 flags, struct file **out);
void files_close(struct env *env, struct file *f);
err files_size(struct env *env, struct file *f, u64 *out);
err files_pread(struct env *env, struct file *f, u64 offset, void *to, size_t bytes,
                size_t *out_bytes);
err files_pwrite(struct env *env, struct file *f, u64 offset, const void *from, size_t bytes);
err files_sync(struct env *env, struct file *f);
void files_start_writeback(struct env *env, struct file *f);
err files_truncate(struct env *env, struct file *f, u64 bytes);
err files_rename(struct env *env, const char *from, const char *to);
err files_unlink(struct env *env, const char *path);
err files_dir_make(struct env *env, const char *path);
err files_dir_sync(struct env *env, const char *path);
err files_dir_list(struct env *env, const char *path, struct buf *names);
err files_dir_lock(struct env *env, const char *path, u64 *holder_pid);
void process_cpu_us(struct env *env, u64 *user, u64 *system);
u64 process_idle_us(struct env *env);
u64 process_started_us(struct env *env);
u64 process_find_start_us(
    struct env *env); /* anew: another answer after each step of the wall clock */
bool files_dir_space(struct env *env, const char *path, struct env_space *out);
void files_disk_space(struct env *env, u64 *free_bytes, u64 *all_bytes);

/* --- log.c --- */

struct log_sink {
    int fd;
    enum log_level level;
    bool as_json;
    const char *path;          /* SIGHUP opens it anew; NULL: it has none */
    struct log_writer *writer; /* NULL: each caller writes its own lines */
};

void log_reopen(struct real_env *r); /* and the audit log */
bool log_audit(struct env *env, str line);

void log_write(struct env *env, enum log_level level, const char *line);

/* --- reload.c --- */

void reload_now(struct reloader *l); /* whether the files have changed or not */
void reload_on_hangup(struct real_env *r);
void reload_close(struct real_env *r); /* before the loop's last run */
void reload_done(struct real_env *r);  /* after it */

/* --- posts.c: what reactors tell each other --- */

struct lane { /* from one reactor to another; zero is empty */
    struct ring there, back;
    struct post *posts[RING_SLOTS]; /* all that were made: the maker's */
    u32 count;
    _Atomic bool starved; /* the maker waits for one that comes back */
};

struct posts {              /* of one reactor */
    u32 number, count;      /* its own; of them all: the first knows */
    u32 next;               /* which of the others it looks at next */
    struct lane *to, *from; /* of those beside the first: with it; the first looks at these */
    struct real_env *first, *beside[REACTORS_MAX];
    _Atomic bool asleep; /* it waits for events, or is about to: who has something for it rings */
    _Atomic bool ended;
    uv_async_t bell;

    uv_thread_t thread;
    env_turn_fn turn;
    void *context;
};

void posts_add(struct real_env *first, struct real_env *r);
void posts_done(struct real_env *r);
struct post *posts_new(struct env *env, u32 to);
void posts_send(struct env *env, u32 to, struct post *p);
void posts_back(struct env *env, struct post *p);
bool posts_next_event(struct real_env *r, struct env_event *out);
bool posts_has_events(struct real_env *r);
bool posts_may_sleep(struct real_env *r); /* from now on others ring; false: there is something */
void posts_woke(struct real_env *r);

/* --- uv.c --- */

struct real_env {
    struct env env; /* first */
    uv_loop_t loop;
    uv_timer_t timer;
    uv_poll_t job_wake;
    uv_poll_t disk_poll;
    uv_signal_t terminate, interrupt;
    uv_poll_t hangup; /* reload.c, as the next two */
    int hangup_fd;
    struct list reloaders;
    nanos wish, armed; /* of env_wake_at; when the timer will fire */
    bool stop_asked;   /* ENV_STOP is due */
    bool run_ends;
    u64 process_started_us;

    struct list conns;     /* conn.all */
    struct list lookups;   /* resolver.c */
    u32 conn_count;        /* with a descriptor */
    struct list ready;     /* conn.ready: those with pending events */
    struct list touched;   /* conn.touched: those to settle after the turn */
    struct list arrived;   /* conn.ready: accepted, ENV_ACCEPTED due */
    struct list listening; /* listening.all */
    struct list udp;       /* udp.all */
    struct list udp_ready; /* udp.ready: some have come */
    u32 source;            /* which of them is asked for the next event: uv.c */
    struct spare_blocks spare;

    struct disk *disk;
    bool disk_ready;
    u32 disk_in_flight;
    struct list failed_ops; /* disk_op.link: failed by injection */
    struct jobs jobs;
    struct list jobs_over; /* env_job.link: ENV_JOB_DONE due */
    struct files files;
    struct descriptors descriptors;
    struct faults faults;
    struct log_sink log, audit; /* audit.fd 0: there is none */
    bool borrows_logs;          /* env.logs is the first reactor's */
    struct posts posts;
    struct security security;
    struct proxied proxied;
    struct injector *injector;     /* injector.c; NULL: there is none */
    struct stall_detector *stalls; /* may be NULL */
};

static inline struct real_env *real_of(struct env *env)
{
    return CONTAINER_OF(env, struct real_env, env);
}
