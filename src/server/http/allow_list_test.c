#include "server/http/allow_list.h"

#include "base/testing/test.h"

static struct allow_list list;
static str path;
static bool by_tls;

static struct allowed_address *find(const char *url)
{
    allow_list_init(&list, "shop:80,shop:443,[::1]:8400");
    return allow_list_find(&list, str_of(url), &path, &by_tls);
}

TEST(allow_list, a_url_without_a_port_has_that_of_its_scheme)
{
    CHECK(find("http://shop") == &list.addresses[0]);
    CHECK_STR(path, "/");
    CHECK(find("https://shop/a?b") == &list.addresses[1]);
    CHECK_STR(path, "/a?b");
    CHECK(by_tls);
    CHECK(find("http://[::1]:8400/a") == &list.addresses[2]);
}

TEST(allow_list, only_the_exact_address_is_allowed)
{
    CHECK(!find("http://shop:81/"));
    CHECK(!find("http://shop.example/"));
    CHECK(!find("http://shop:80@other/"));
    CHECK(!find("ftp://shop:80/"));
    CHECK(!find("http://shop/a b"));
}

TEST_MAIN(RUN(allow_list, a_url_without_a_port_has_that_of_its_scheme),
          RUN(allow_list, only_the_exact_address_is_allowed))
