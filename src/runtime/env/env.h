/* What a node may ask of the world: time, chance, connections, durable writes, jobs, files. One table
 * of operations, two backends: the real one (uv.c with disk_uring.c or disk_thread.c) and the
 * simulator's (sim/). Nothing else in the tree reads a clock or touches a socket or file.
 *
 * The world never calls into a node. It appends events; the node takes them with env_next_event()
 * inside its turn (server/node/node.h: node_turn), does all its work, and says with env_wake_at() when it
 * wants the next turn even if nothing happens. An operation is embedded in its owner, belongs to the
 * env from submit until its event is taken, ends exactly once, and never inside the call that
 * started it. Jobs and blocking file calls are the only work outside the reactor's thread. */
#pragma once

#include "base/buf.h"
#include "base/err.h"
#include "base/list.h"
#include "base/str.h"
#include "base/types.h"
#include "runtime/env/key.h"

struct codec;
struct env;
struct datagrams;
struct stream;
struct listener;
struct disk_op;
struct env_job;
struct file;
struct post;
struct log_ring;
struct owners;

enum env_event_kind {
    ENV_ACCEPTED,  /* listener, pending: call env_accept or env_refuse once */
    ENV_CONNECTED, /* stream: a dialled stream is up (result OK), or will be CLOSED next */
    ENV_RECEIVED,  /* stream: in has grown */
    ENV_ENDED,     /* stream: the other end sends no more, in has all of it; it may still read. At most once */
    ENV_DRAINED,   /* stream: out was blocked and is empty now */
    ENV_CLOSED,    /* stream: gone; the last event of a stream, its memory is the owner's again */
    ENV_DISK_DONE, /* op, result */
    ENV_JOB_DONE,  /* job: run() has returned */
    ENV_STOP,      /* someone asks the node to stop cleanly (SIGTERM, SIGINT) */
    ENV_DATAGRAMS, /* datagrams: some have come, env_datagram_next gives them */
    ENV_POSTED,    /* post: of another reactor, to be given back; NULL: post_new has one again */
};

struct env_event {
    enum env_event_kind kind;
    err result;
    struct listener *listener;
    void *pending;
    struct stream *stream;
    struct datagrams *datagrams;
    struct disk_op *op;
    struct env_job *job;
    struct post *post;
};

/* One ordered byte connection, embedded in its owner. The owner reads and consumes `in`, appends to
 * `out` what may leave, and calls env_flush once per turn. The backend pauses reading while in.len >= in.limit and
 * resumes by itself when env_flush or env_resume finds room again. */
struct stream {
    struct buf in, out;
    bool keeps_buffers : 1;  /* one of a few that are busy: its empty buffers stay with it */
    bool roams : 1;          /* its socket may be moved to another reactor (reactor/home.h) */
    bool is_to_stranger : 1; /* dialled, and not to a node of the cluster: without TLS, unless */
    bool by_tls : 1;         /* it is wanted: with who proves to be whom the owner dialled */
    bool by_link_ca : 1;     /* of a linked cluster, for which the authorities of links vouch */
    bool is_anonymous : 1;   /* by_tls, and without this process's client certificate */
    bool wants_ack : 1;      /* the next flush acknowledges the input at once, and clears this */
    bool is_away : 1;        /* the backend's: it is there */
    bool is_encrypted : 1;   /* the backend's: by TLS */
    u32 kind;                /* the node's: which sort of owner */
    size_t unsent;           /* the backend's: taken from `out` and not sent yet, as of the last flush */
    struct codec *codec;     /* the owner's, or NULL: codec.h */
    void *owner; /* the node's; the backend never looks */
    void *impl;  /* the backend's; NULL before accept/dial and after CLOSED */
};

/* Packets, embedded in their owner. Each arrives whole, and late, twice, out of order or not at all. Those that come wait in `in`
 * until the owner takes them; what does not fit there is lost. */
struct datagrams {
    struct buf in;
    void *owner;
    u32 kind;
    void *impl; /* the backend's; NULL: closed */
};

#define DATAGRAM_BYTES_MAX 1200 /* fits into one packet of any network */

struct listener {
    void *owner;
    u32 kind;
    u16 port;   /* the port bound */
    bool is_for_nodes;   /* the others of the cluster: they may have what is kept back from clients */
    bool is_for_admins;
    bool is_raw;          /* no TLS ends here, and the first bytes are not examined */
    bool offers_http2;    /* in the TLS handshake, by ALPN */
    const char *protocol; /* of a port for clients, in the log; NULL: Redis */
    const char *refusal; /* what is sent to who finds no file descriptor left; NULL: nothing */
    const char *wants_tls; /* ... to who speaks plainly where TLS is needed; NULL: nothing */
    void *impl;
};

struct env_files { /* open ones: files, connections and what else has a descriptor */
    u64 open, max, refused; /* refused: connections, because too few were left */
};

struct env_space {
    u64 free_bytes, bytes, free_inodes, inodes; /* inodes 0: there is no limit */
    u64 used_bytes; /* without the blocks that the file system reserves */
    u64 device;     /* the same for all directories of one file system */
};

struct env_proof { /* what the other side's certificate says, of an authority that is trusted; zero: it showed none */
    str user;     /* of a client: the user it is made out to, or its common name */
    str units;    /* of a client: its organisational units, a line each */
    bool is_node; /* of this cluster */
    u32 node;     /* ... and only this one; 0: any */
    str delegation; /* of dial_within: a login that this node has verified already */
};

#define ENV_EXPIRIES_MAX 48
struct env_expiry {
    const char *kind; /* certificate, intermediate, authority or server */
    const char *name; /* the file, or the server's address; borrowed for the turn */
    u64 ends;         /* seconds since 1970 */
    bool ends_soon;
};

struct env_tls { /* handshakes and the node's certificates: docs/how-to/secure.md */
    u64 begins, ends;         /* of the certificate that ends first; seconds since 1970, 0: there is none */
    bool ends_soon;           /* less than a tenth of its life is left */
    u32 shaking;              /* handshakes under way, and those that wait for others */
    u64 opened, failed, late; /* late: they took too long */
    u64 plain;                         /* connections without TLS at doors that take both */
    u64 loads;                         /* how often certificates were read, whether they could be used or not */
    char problem[256];                 /* why those read last are not used; "": they are */
    u32 expiry_count;
    struct env_expiry expiries[ENV_EXPIRIES_MAX];
};

/* One durable write: when its event says OK the bytes are on stable storage. Writes in flight may
 * complete in any order. data, bytes and offset are multiples of 4096, data is 4096-aligned. */
struct disk_op {
    struct file *file;
    u64 offset;
    const u8 *data;
    size_t bytes;
    void *owner;
    u32 kind;
    err result;
    struct list link; /* the backend's */
};

/* Work that may block, run off the reactor. run() may use the job's own memory, the blocking file
 * calls below and a kvs, nothing else.
 *
 * Jobs of one `stream` run one at a time and end in the order of their submission. Different streams run in
 * parallel, up to the limits in job_queue.h. The owner chooses the number; two owners that choose the same
 * number lose only parallelism. Bulk jobs have their own streams and their own share of the threads, so an
 * ordinary job never waits for a bulk job.
 *
 * Read jobs have no order, and a third share of the threads. Their owner limits their number, and may use `stream` as a tag.
 *
 * Ordinary stream 0 is shared by the log, the stores and the node's small files. Its jobs run one at a time,
 * too, but an owner that needs an order must wait for ENV_JOB_DONE: the simulator reorders this stream.
 *
 * Group commit: a job that gathers may be run together with those behind it that gather, too, and have the same run().
 * That one call does all of them, from `with` to `with`, and sets each one's result; each ends with an event of its own. */
struct env_job {
    void (*run)(struct env_job *job);
    void (*done)(struct env_job *job); /* for the loop that takes ENV_JOB_DONE; no backend calls it */
    void *owner;
    u64 stream;
    u32 charged_to; /* an owner's id (owners.h), and its weight; both 0: the default share */
    u16 weight;
    bool gathers;
    bool is_read;         /* a short read that a request waits for */
    bool is_bulk;         /* the backend's */
    struct env_job *with; /* the backend's: the next of those that run together; NULL: the last */
    err result;           /* run() sets it */
    struct list link; /* the backend's */
};

/* What one reactor of a node tells another: the records of a turn. The bytes mean what those two agree on. */
struct post {
    u32 from, used; /* the reactor that made it; how many bytes it has */
    u8 data[64 * KIB - 8];
};

struct env_reactor { /* one of the node's loops, as the first one sees it */
    u32 connections; /* of clients, that live there */
    u32 busy;        /* thousandths of the latest tenth of a second */
    u64 busy_us;     /* since it began */
    u32 room;        /* of the first: what processors have for others than itself, thousandths of one */
};

/* A part of the node that another reactor runs, in turns of its own. */
enum { GUEST_AGAIN = BIT(0), GUEST_CALLS = BIT(1) /* the first reactor is to take a turn, soon */ };
struct guest {
    u32 (*turn)(struct guest *g, struct env *env); /* in each turn of that reactor, whose env it is: what it wants */
    struct guest_key key; /* who runs it has this, and the first reactor may ask for it */
};

enum log_level { LOG_ERROR, LOG_WARN, LOG_INFO, LOG_DEBUG };

enum file_flags {
    FILE_CREATE = BIT(0),    /* create if missing */
    FILE_EXCLUSIVE = BIT(1), /* with CREATE: ERR_EXISTS if present */
    FILE_DIRECT = BIT(2),    /* for env_disk_submit: bypass the page cache where the file system allows */
    FILE_READ_ONLY = BIT(3),
    FILE_PRIVATE = BIT(4), /* with CREATE: nobody but this program's user reads it */
};

struct env_ops {
    /* clocks */
    nanos (*mono)(struct env *env);  /* CLOCK_BOOTTIME or a virtual one: never goes back; read afresh at each call */
    u64 (*wall_us)(struct env *env); /* microseconds since 1970; may step */
    void (*cpu_us)(struct env *env, u64 *user, u64 *system); /* of this process; NULL: there is none (the simulator) */
    u64 (*started_us)(struct env *env); /* when this process began, microseconds since 1970: the same at each call; NULL: likewise */
    u64 (*random)(struct env *env);  /* for ids and seeds; everything else draws from a seeded prng */

    /* the turn */
    bool (*next_event)(struct env *env, struct env_event *out);
    void (*wake_at)(struct env *env, nanos at); /* replaces the earlier wish; NANOS_NEVER cancels; good for one turn */

    /* connections */
    err (*listen)(struct env *env, const char *host, u16 port, struct listener *l);
    /* At a Unix socket with these permissions. Its clients need no TLS, and their address is 127.0.0.1:0. NULL: the simulator. */
    err (*listen_unix)(struct env *env, const char *path, u32 mode, struct listener *l);
    void (*unlisten)(struct env *env, struct listener *l);
    void (*accept)(struct env *env, void *pending, struct stream *s);
    void (*refuse)(struct env *env, void *pending, const char *text); /* text: the last it hears, if it can be sent at once; or NULL */
    void (*dial)(struct env *env, const char *host, u16 port, struct stream *s); /* ends in CONNECTED or CLOSED */
    /* Dial this very node's listener at `port` for who is at the other end of `whose`: that one's address and certificate are what its
     * door sees, and no network is between. `delegation` is copied into the listener's env_proof, and may be NULL.
     * Ends as dial does. NULL: there is none (the simulator). */
    void (*dial_within)(struct env *env, u16 port, struct stream *whose, const char *delegation, struct stream *s);
    /* As dial. A PROXY protocol header comes first, and names the peer of `client`. */
    void (*dial_for)(struct env *env, const char *host, u16 port, struct stream *client, struct stream *s);
    /* Half-closes a connected stream: the peer gets `out`, and then the end. Reading goes on. */
    void (*end_output)(struct env *env, struct stream *s);
    void (*flush)(struct env *env, struct stream *s); /* send what the transport takes; the rest follows by itself */
    void (*pause)(struct env *env, struct stream *s, bool paused); /* stop/resume reading */
    void (*close)(struct env *env, struct stream *s, bool flush_first);
    void (*peer_name)(struct env *env, struct stream *s, char *out, size_t size); /* "127.0.0.1:50312" */
    /* Whole when the first bytes have come. Borrowed until the stream closes or moves. NULL: there is no TLS (the simulator). */
    struct env_proof (*peer_proof)(struct env *env, struct stream *s);
    void (*tls)(struct env *env, struct env_tls *out); /* NULL: likewise */
    void (*tls_load)(struct env *env); /* read the certificates again; env_tls.loads tells when that is done */

    /* packets. host: an address, no name. NULL, all of them: there are none */
    err (*datagrams_open)(struct env *env, const char *host, u16 port, struct datagrams *d);
    void (*datagrams_close)(struct env *env, struct datagrams *d);
    void (*datagram_send)(struct env *env, struct datagrams *d, const char *host, u16 port, str bytes);

    /* durable writes and jobs */
    void (*disk_submit)(struct env *env, struct disk_op *op);
    void (*job_submit)(struct env *env, struct env_job *job);
    /* ERR_FULL: too many bulk jobs wait, in all or in this stream, and the job stays the owner's. An ENV_JOB_DONE
     * follows whenever room is freed, so an owner that tries again in each turn needs no timer. */
    err (*job_submit_bulk)(struct env *env, struct env_job *job);

    /* blocking file calls: at boot, at shutdown and inside jobs only. Paths are relative to the
     * node's directory. pread: reading past the end gives fewer bytes (out_bytes). sync makes data and
     * size durable; names become durable with dirsync of their directory. */
    err (*file_open)(struct env *env, const char *path, u32 flags, struct file **out);
    void (*file_close)(struct env *env, struct file *f);
    err (*file_size)(struct env *env, struct file *f, u64 *out);
    err (*file_pread)(struct env *env, struct file *f, u64 offset, void *to, size_t bytes, size_t *out_bytes);
    err (*file_pwrite)(struct env *env, struct file *f, u64 offset, const void *from, size_t bytes);
    /* A hint: begins to write the file's pages, so that a later sync is short. NULL: it is ignored. */
    void (*file_start_writeback)(struct env *env, struct file *f);
    err (*file_sync)(struct env *env, struct file *f);
    err (*file_truncate)(struct env *env, struct file *f, u64 bytes);
    err (*file_rename)(struct env *env, const char *from, const char *to);
    err (*file_unlink)(struct env *env, const char *path);
    err (*dir_make)(struct env *env, const char *path); /* OK if it exists */
    err (*dir_sync)(struct env *env, const char *path); /* "" is the node's directory itself */
    err (*dir_list)(struct env *env, const char *path, struct buf *names); /* NUL-terminated names, sorted */
    err (*dir_lock)(struct env *env, const char *path, u64 *holder_pid); /* exclusive, for the life of the env; ERR_LOCKED */
    /* Of the file system under the node's directory; NULL: there is none (the simulator). */
    void (*disk_space)(struct env *env, u64 *free_bytes, u64 *all_bytes);
    /* Of the file system that has this directory. False: it cannot be reached. NULL: likewise. */
    bool (*dir_space)(struct env *env, const char *path, struct env_space *out);
    void (*files)(struct env *env, struct env_files *out); /* NULL: there is none (the simulator) */

    /* one structured line: `key=value ...` after a constant message */
    void (*log)(struct env *env, enum log_level level, const char *line);
    bool (*audit)(struct env *env, str line); /* a whole line of the audit log; false: it is not written. NULL: there is none */

    /* The node's reactors: loops that share nothing but posts. The first, number 0, has the node. NULL, all of them: there is one
     * reactor. Posts of one reactor to another arrive in order. */
    struct post *(*post_new)(struct env *env, u32 to); /* an empty one; NULL: too many are under way, ENV_POSTED says when not */
    void (*post)(struct env *env, u32 to, struct post *p); /* never blocks, never fails */
    void (*post_back)(struct env *env, struct post *p);    /* it was read: its maker has it again */
    /* Take the socket from a stream that has nothing unsent and no event due, for another reactor to attach. 0: not now. */
    u64 (*detach)(struct env *env, struct stream *s);
    void (*attach)(struct env *env, u64 socket, struct stream *s); /* it reads at once; CLOSED may be next */
    u64 (*busy_us)(struct env *env);                               /* time that this reactor has worked */
    u64 (*idle_us)(struct env *env); /* time that processors had nothing to do, of those we may use, added up; 0: nobody knows */
    u32 (*reactors)(struct env *env, struct env_reactor *out, u32 max); /* how many there are: reactor/home.h */
    /* Both of the first one, for guests. False: not now; the next turn may try again. */
    bool (*invite)(struct env *env, u32 reactor, struct guest *g); /* it stays as long as that reactor runs */
    bool (*call)(struct env *env, u32 reactor);                    /* have it take a turn */
    /* Until this turn ends (wake_at) the guest there rests, and what it has is ours. */
    void (*hold)(struct env *env, u32 reactor, bool on);
};

struct env {
    const struct env_ops *ops;
    bool direct_refused;    /* the file system refused O_DIRECT: buffered writes with fdatasync instead */
    const char *disk_how;   /* "io_uring", "thread" or "sim": for the log and /metrics */
    struct log_ring *logs;  /* the latest lines of the log; NULL: none are kept (the simulator) */
    struct owners *owners;  /* owners.h */
    const struct stall_stats *stalls; /* stalls.h; NULL: this loop has no detector */
    u32 slice_units;        /* for tests: a time slice ends after so much metered work; 0: by the clock */
    u32 restless;           /* for tests: what can move between reactors does, whether it helps or not; 0: by load */
};

static inline nanos env_mono(struct env *e) { return e->ops->mono(e); }
static inline u64 env_wall_us(struct env *e) { return e->ops->wall_us(e); }
static inline u64 env_random(struct env *e) { return e->ops->random(e); }
static inline bool env_next_event(struct env *e, struct env_event *out) { return e->ops->next_event(e, out); }
static inline void env_wake_at(struct env *e, nanos at) { e->ops->wake_at(e, at); }
static inline void env_flush(struct env *e, struct stream *s) { e->ops->flush(e, s); }
static inline void env_close(struct env *e, struct stream *s, bool flush_first) { e->ops->close(e, s, flush_first); }
static inline struct env_proof env_peer_proof(struct env *e, struct stream *s)
{
    return e->ops->peer_proof ? e->ops->peer_proof(e, s) : (struct env_proof){0};
}
/* "127.0.0.1:50312"; empty: nobody can tell. */
static inline void env_peer_name(struct env *e, struct stream *s, char *out, size_t size)
{
    out[0] = 0;
    if (e->ops->peer_name) e->ops->peer_name(e, s, out, size);
}
static inline void env_disk_submit(struct env *e, struct disk_op *op) { e->ops->disk_submit(e, op); }
static inline void env_job_submit(struct env *e, struct env_job *job) { e->ops->job_submit(e, job); }
MUST_USE static inline err env_job_submit_bulk(struct env *e, struct env_job *job) { return e->ops->job_submit_bulk(e, job); }

/* The next packet that has come, and from where, as peer_name says it. Both borrowed until the owner lets `in` change: it clears
 * it after the last. `at` begins at 0. */
bool env_datagram_next(const struct datagrams *d, size_t *at, str *from, str *bytes);
void env_datagram_put(struct datagrams *d, str from, str bytes); /* for backends */

void env_log(struct env *e, enum log_level level, const char *format, ...) PRINTF_LIKE(3, 4);

/* Write a small file so that after a crash it holds either the old or the new bytes: temporary
 * name, sync, rename, directory sync. For identity and boot epoch. On a full disk it takes of the reserve. */
MUST_USE err env_file_replace(struct env *e, const char *path, str bytes);
MUST_USE err env_file_replace_private(struct env *e, const char *path, str bytes); /* FILE_PRIVATE */

/* Space put aside, for what must be written on a full disk. Make it so large, as far as there is room; returns what it is. Blocks.
 * And: give so much of it to who finds no room, or more; returns what it was. */
u64 env_reserve(struct env *e, u64 bytes);
u64 env_reserve_give(struct env *e, u64 bytes);

/* Read a whole small file; ERR_NOT_FOUND, ERR_TOO_BIG beyond `limit`. */
MUST_USE err env_file_read(struct env *e, const char *path, size_t limit, struct buf *out);
