/* Packets by UDP. What has come is read as soon as the loop sees it, and waits in its owner's memory. */
#include "runtime/env/real.h"

#include "base/assert.h"
#include "base/mem.h"

#include <errno.h>
#include <stdalign.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

enum { READS_MAX = 256 /* in a row */ };

/* A socket on all addresses must answer from the address that a packet was sent to. */
struct arrival {
    struct sockaddr_storage from;
    alignas(struct cmsghdr) u8 control[CMSG_SPACE(sizeof(struct in6_pktinfo))];
    size_t control_bytes;
};

struct udp {
    uv_poll_t poll;
    int fd;
    struct real_env *env;
    struct datagrams *owner; /* NULL once closed */
    struct list all, ready;
    struct arrival *arrivals; /* owned; of the packets that the owner has got last */
    u32 arrival_count, arrival_cap, answered;
};

static str sender(const struct sockaddr_storage *address, char *out, size_t size)
{
    char host[INET6_ADDRSTRLEN] = "?";
    int n;

    if (address->ss_family == AF_INET6) {
        const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)(const void *)address;
        uv_ip6_name(v6, host, sizeof host);
        n = snprintf(out, size, "[%s]:%u", host, ntohs(v6->sin6_port));
    } else {
        const struct sockaddr_in *v4 = (const struct sockaddr_in *)(const void *)address;
        uv_ip4_name(v4, host, sizeof host);
        n = snprintf(out, size, "%s:%u", host, ntohs(v4->sin_port));
    }
    return str_from(out, (size_t)n);
}

/* The routing table chooses the interface of the answer. */
static void note_arrival(struct udp *u, struct arrival *a, struct msghdr *message)
{
    struct cmsghdr *info = CMSG_FIRSTHDR(message);

    if (!info) return;
    size_t index_at = info->cmsg_level == IPPROTO_IP ? offsetof(struct in_pktinfo, ipi_ifindex)
                                                     : offsetof(struct in6_pktinfo, ipi6_ifindex);
    memset(CMSG_DATA(info) + index_at, 0, sizeof(int));
    a->control_bytes = message->msg_controllen;
    u->arrivals = mem_grow(u->arrivals, u->arrival_count, &u->arrival_cap, sizeof *a);
    u->arrivals[u->arrival_count++] = *a;
}

/* Owners answer packets in their order. NULL: a packet to this address is no answer. */
static struct arrival *take_arrival(struct udp *u, const struct sockaddr_storage *to)
{
    for (u32 i = u->answered; i < u->arrival_count; i++) {
        if (!mem_equal(&u->arrivals[i].from, to, sizeof(struct sockaddr_in6))) continue;
        u->answered = i + 1;
        return &u->arrivals[i];
    }
    return NULL;
}

static void ask_for_destinations(int fd, const struct sockaddr_storage *address)
{
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)(const void *)address;
    const struct sockaddr_in *v4 = (const struct sockaddr_in *)(const void *)address;
    int on = 1;

    if (address->ss_family == AF_INET && v4->sin_addr.s_addr == INADDR_ANY)
        (void)setsockopt(fd, IPPROTO_IP, IP_PKTINFO, &on, sizeof on);
    else if (address->ss_family == AF_INET6 && IN6_IS_ADDR_UNSPECIFIED(&v6->sin6_addr))
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, &on, sizeof on);
}

static void on_arrival(uv_poll_t *poll, int status, int events)
{
    struct udp *u = poll->data;
    u8 packet[DATAGRAM_BYTES_MAX + 1];
    char name[INET6_ADDRSTRLEN + 16];

    (void)status, (void)events;
    if (!u->owner->in.len) u->arrival_count = u->answered = 0;
    for (u32 i = 0; i < READS_MAX; i++) {
        struct arrival a = {0};
        struct msghdr message = {.msg_name = &a.from,
                                 .msg_namelen = sizeof a.from,
                                 .msg_iov = &(struct iovec){packet, sizeof packet},
                                 .msg_iovlen = 1,
                                 .msg_control = a.control,
                                 .msg_controllen = sizeof a.control};
        ssize_t bytes = recvmsg(u->fd, &message, 0);
        if (bytes < 0 && errno == EINTR) continue;
        if (bytes < 0)
            break; /* there are no more; or an answer to one that could not be delivered */
        if (bytes > DATAGRAM_BYTES_MAX) continue;
        size_t held = u->owner->in.len;
        env_datagram_put(u->owner, sender(&a.from, name, sizeof name),
                         str_from(packet, (size_t)bytes));
        if (u->owner->in.len > held) note_arrival(u, &a, &message);
    }
    if (u->owner->in.len && list_is_empty(&u->ready)) list_push(&u->env->udp_ready, &u->ready);
}

err udp_open(struct env *env, const char *host, u16 port, struct datagrams *d)
{
    struct real_env *r = real_of(env);
    struct sockaddr_storage address;

    assert(!d->impl);
    err e = tcp_address(host, port, &address);
    if (e) return e;
    int fd = socket(address.ss_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return err_from_uv(-errno);
    socklen_t bytes = address.ss_family == AF_INET6 ? sizeof(struct sockaddr_in6)
                                                    : sizeof(struct sockaddr_in);
    ask_for_destinations(fd, &address);
    if (bind(fd, (const struct sockaddr *)&address, bytes)) {
        e = err_from_uv(-errno);
        close(fd);
        return e;
    }
    struct udp *u = mem_zalloc(sizeof *u);
    *u = (struct udp){.env = r, .fd = fd, .owner = d};
    list_init(&u->ready);
    list_push(&r->udp, &u->all);
    uv_poll_init(&r->loop, &u->poll, fd);
    u->poll.data = u;
    uv_poll_start(&u->poll, UV_READABLE, on_arrival);
    d->impl = u;
    return OK;
}

static void on_closed(uv_handle_t *handle) { mem_free(handle->data); }

static void udp_end(struct udp *u)
{
    u->owner->impl = NULL;
    u->owner = NULL;
    mem_free(u->arrivals);
    list_remove(&u->all);
    list_remove(&u->ready);
    uv_close((uv_handle_t *)&u->poll, on_closed);
    close(u->fd);
}

void udp_close(struct env *env, struct datagrams *d)
{
    (void)env;
    if (d->impl) udp_end(d->impl);
}

void udp_close_all(struct real_env *r)
{
    LIST_EACH_SAFE(at, &r->udp) udp_end(CONTAINER_OF(at, struct udp, all));
}

void udp_send(struct env *env, struct datagrams *d, const char *host, u16 port, str bytes)
{
    struct udp *u = d->impl;
    struct sockaddr_storage to = {0};
    bool is_v4 = uv_ip4_addr(host, port, (struct sockaddr_in *)(void *)&to) == 0;

    (void)env;
    if (!u || (!is_v4 && uv_ip6_addr(host, port, (struct sockaddr_in6 *)(void *)&to))) return;
    struct arrival *a = take_arrival(u, &to);
    const struct msghdr message = {
        .msg_name = &to,
        .msg_namelen = is_v4 ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6),
        .msg_iov = &(struct iovec){(void *)(uintptr_t)bytes.at, bytes.len},
        .msg_iovlen = 1,
        .msg_control = a ? a->control : NULL,
        .msg_controllen = a ? a->control_bytes : 0};
    ssize_t sent = sendmsg(u->fd, &message, 0);
    (void)sent; /* what the kernel does not take is lost, as on the way */
}

bool udp_next_event(struct real_env *r, struct env_event *out)
{
    struct list *at = list_first(&r->udp_ready);

    if (!at) return false;
    list_remove(at);
    *out = (struct env_event){.kind = ENV_DATAGRAMS,
                              .datagrams = CONTAINER_OF(at, struct udp, ready)->owner};
    return true;
}
