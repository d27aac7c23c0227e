#include "cli/client/redis.h"

#include "base/testing/test.h"
#include "wire/resp/resp.h"

#include <netinet/in.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* A server on a loopback port, with one reply for each request. "" closes the connection. */
struct mock {
    const char *replies[4];
    u32 served;
    int listener;
    struct http_place place;
    pthread_t thread;
};

static bool read_request(int fd)
{
    u8 bytes[256];

    for (size_t len = 0; len < sizeof bytes && read(fd, bytes + len, 1) == 1;)
        if (resp_value_length(str_from(bytes, ++len))) return true;
    return false;
}

static void *serve(void *context)
{
    struct mock *m = context;

    for (int fd; (fd = accept4(m->listener, NULL, NULL, SOCK_CLOEXEC)) >= 0; close(fd)) {
        while (read_request(fd) && m->replies[m->served]) {
            const char *reply = m->replies[m->served++];
            if (send(fd, reply, strlen(reply), MSG_NOSIGNAL) <= 0) break;
        }
    }
    return NULL;
}

static void mock_start(struct mock *m)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof address;

    m->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    CHECK_EQ(bind(m->listener, (struct sockaddr *)&address, size), 0);
    CHECK_EQ(listen(m->listener, 4), 0);
    CHECK_EQ(getsockname(m->listener, (struct sockaddr *)&address, &size), 0);
    m->place = (struct http_place){
        .host = "127.0.0.1", .port = ntohs(address.sin_port), .tls = PLACE_TLS_NEVER};
    CHECK_EQ(pthread_create(&m->thread, NULL, serve, m), 0);
}

/* Returns the number of requests. */
static u32 mock_stop(struct mock *m)
{
    CHECK_EQ(shutdown(m->listener, SHUT_RDWR), 0);
    CHECK_EQ(pthread_join(m->thread, NULL), 0);
    close(m->listener);
    return m->served;
}

static struct cli_redis client_of(struct mock *m, struct loader_target target)
{
    struct cli_redis c = {0};

    unsetenv("QUORATE_USER");
    unsetenv("QUORATE_PASSWORD");
    mock_start(m);
    target.places = &m->place;
    target.begins_in_db0 = true;
    cli_redis_open(&c, &target);
    return c;
}

static bool ask(struct cli_redis *c, enum cli_repeat repeat)
{
    return cli_redis_ask(c, repeat, WORDS(STR("DBSIZE")));
}

TEST(redis, repeats_after_a_lost_connection_and_a_transient_error)
{
    struct mock m = {.replies = {"", "-UNKNOWN x\r\n", ":7\r\n"}};
    struct cli_redis c = client_of(&m, (struct loader_target){0});

    CHECK(ask(&c, MAY_REPEAT));
    CHECK_STR(buf_str(&c.reply), ":7\r\n");
    cli_redis_close(&c);
    CHECK_EQ(mock_stop(&m), 3);
}

TEST(redis, never_repeats_a_request_that_forbids_it)
{
    struct mock m = {.replies = {"", "-UNKNOWN x\r\n", ":7\r\n"}};
    struct cli_redis c = client_of(&m, (struct loader_target){0});

    CHECK(!ask(&c, AT_MOST_ONCE));
    CHECK_STR(str_of(c.error), "UNREACHABLE");
    CHECK(!ask(&c, AT_MOST_ONCE));
    CHECK_EQ(c.code, RESP_ERROR_UNKNOWN);
    CHECK_STR(str_of(c.problem), "UNKNOWN x");
    cli_redis_close(&c);
    CHECK_EQ(mock_stop(&m), 2);
}

TEST(redis, sends_no_request_after_a_refused_login)
{
    struct mock m = {.replies = {"-WRONGPASS x\r\n", ":7\r\n"}};
    struct cli_redis c = client_of(
        &m, (struct loader_target){.has_own_login = true, .password = STR("wrong")});

    CHECK(!ask(&c, MAY_REPEAT));
    CHECK_EQ(c.code, RESP_ERROR_WRONGPASS);
    CHECK_EQ(c.reply.len, 0);
    cli_redis_close(&c);
    CHECK_EQ(mock_stop(&m), 1);
}

TEST(redis, follows_elsewhere_only_with_the_login_of_the_command)
{
    for (u32 follows = 0; follows < 2; follows++) {
        char error[64];
        struct mock named = {.replies = {error}}, other = {.replies = {":7\r\n"}};
        mock_start(&other);
        (void)snprintf(error, sizeof error, "-ELSEWHERE node 2 (redis://127.0.0.1:%u)\r\n",
                       other.place.port);
        struct cli_redis c = client_of(&named, (struct loader_target){.has_own_login = !follows});

        CHECK_EQ(ask(&c, MAY_REPEAT), follows);
        cli_redis_close(&c);
        CHECK_EQ(mock_stop(&named), 1);
        CHECK_EQ(mock_stop(&other), follows);
    }
}

TEST_MAIN(RUN(redis, repeats_after_a_lost_connection_and_a_transient_error),
          RUN(redis, never_repeats_a_request_that_forbids_it),
          RUN(redis, sends_no_request_after_a_refused_login),
          RUN(redis, follows_elsewhere_only_with_the_login_of_the_command))
