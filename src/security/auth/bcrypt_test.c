#include "security/auth/bcrypt.h"

#include "base/testing/test.h"
#include "security/auth/auth.h"

#define TAIL   "abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW"
#define SECRET "$2a$04$" TAIL /* the hash of "secret" */

TEST(bcrypt, verifies_only_the_right_password)
{
    CHECK(auth_is_password(STR(SECRET), STR("secret")));
    CHECK(auth_is_password(STR("$2y$04$" TAIL), STR("secret")));
    CHECK(!auth_is_password(STR(SECRET), STR("secre")));
    CHECK(!auth_is_password(STR(SECRET), STR("secret\0more")));
    CHECK(!auth_is_password(STR(SECRET), STR("")));
}

TEST(bcrypt, refuses_unknown_variants_and_unbounded_costs)
{
    CHECK(auth_is_hash(STR("$2b$14$" TAIL)));
    CHECK(!auth_is_hash(STR("$2b$15$" TAIL)));
    CHECK(!auth_is_hash(STR("$2b$03$" TAIL)));
    CHECK(!auth_is_hash(STR("$2x$04$" TAIL)));
    CHECK(!auth_is_hash(STR(SECRET "a")));
}

TEST(bcrypt, decodes_the_base64_form)
{
    u8 hash[AUTH_BCRYPT_BYTES];

    CHECK(auth_bcrypt_from_base64(
        STR("JDJhJDA0JGFiY2RlZmdoaWprbG1ub3BxcnN0dXUycjlPZkpuZkNzZG5lQVhBR0huUzRVcEZGUDhXSXJX"),
        hash));
    CHECK_STR(str_from(hash, sizeof hash), SECRET);
    CHECK(!auth_bcrypt_from_base64(STR("c2VjcmV0"), hash));
    CHECK(!auth_bcrypt_from_base64(STR(SECRET), hash));
}

TEST_MAIN(RUN(bcrypt, verifies_only_the_right_password),
          RUN(bcrypt, refuses_unknown_variants_and_unbounded_costs),
          RUN(bcrypt, decodes_the_base64_form))
