#include "storage/chunks/root.h"

#include "base/testing/test.h"

TEST(roots, are_different_absolute_paths_that_may_contain_commas)
{
    struct chunk_roots roots;
    char too_long[CHUNK_ROOT_BYTES + 1] = "";

    CHECK(chunk_roots_parse("", &roots) && roots.count == 0);
    CHECK(chunk_roots_parse("/a,b,/c", &roots) && roots.count == 2);
    CHECK_STR(str_of(roots.paths[0]), "/a,b");
    CHECK_STR(str_of(roots.paths[1]), "/c");
    CHECK(!chunk_roots_parse("a,/b", &roots));
    CHECK(!chunk_roots_parse("/a,/b,/a", &roots));
    memset(too_long, '/', CHUNK_ROOT_BYTES);
    CHECK(!chunk_roots_parse(too_long, &roots));
}

TEST_MAIN(RUN(roots, are_different_absolute_paths_that_may_contain_commas))
