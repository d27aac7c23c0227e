/* Shorthand for the tests of ACLs and SASL. */
#pragma once

#include "security/auth/acl.h"
#include "security/auth/sasl.h"

/* The exchange of RFC 7677, section 3: the user "user" with the password "pencil". */
#define RFC_CLIENT_FIRST "n,,n=user,r=rOprNGfwEbeRWgbNEkqO"
#define RFC_SERVER_NONCE "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
#define RFC_UNPROVED     "c=biws,r=rOprNGfwEbeRWgbNEkqO" RFC_SERVER_NONCE
#define RFC_CLIENT_FINAL RFC_UNPROVED ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
#define RFC_CREDENTIAL                                                                             \
    "$scram-sha-256$4096$W22ZaJ0SNY7soEsUEjb6gQ==$WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY="    \
    "$wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU="

/* Runs an exchange with that credential. `out` gets the server's messages, with a blank between. */
static inline bool scram_accepts(str first, str final, struct buf *out)
{
    struct sasl_scram s = {0};
    struct scram_credential c;
    bool accepts = scram_credential_parse(STR(RFC_CREDENTIAL), &c) &&
                   sasl_scram_read_first(&s, first);

    if (accepts) {
        sasl_scram_challenge(&s, &c, STR(RFC_SERVER_NONCE), out);
        buf_append_u8(out, ' ');
        accepts = sasl_scram_read_final(&s, final, out);
    }
    sasl_scram_done(&s);
    return accepts;
}

struct acl_scene {
    const char *user, *role, *everyone; /* rules; the user may name the role as role=r */
    const char *from;                   /* NULL: 10.0.0.7 */
    bool is_any_name, is_about_users;
};

static inline str acl_scene_role(void *scene, str name)
{
    const char *role = ((const struct acl_scene *)scene)->role;

    return role && str_equal(name, STR("r")) ? str_of(role) : (str){0};
}

/* `question` is written like a rule: "read:topic:orders". */
static inline bool acl_allows(struct acl_scene scene, const char *question)
{
    struct auth_user *u = auth_user_new(STR("u"), str_of(scene.user), acl_scene_role, &scene);
    struct auth_rules *everyone = scene.everyone ? auth_rules_parse(str_of(scene.everyone)) : NULL;
    struct auth_place place = {.has_address = true};
    struct auth_verdict v;
    struct buf name = {0};
    struct auth_acl acl;

    bool is_valid = u && auth_acl_parse(str_of(question), &name, &acl) &&
                    auth_address_parse(str_of(scene.from ? scene.from : "10.0.0.7"), place.address);
    assert(is_valid);
    struct auth_acl_question q = {(enum kafka_operation)__builtin_ctz(acl.operations), acl.resource,
                                  acl.name, scene.is_any_name, scene.is_about_users};
    bool allows = auth_acl_allows(u, everyone, &q, &place, &v);
    assert(allows == (v.reason == AUTH_OK));
    buf_done(&name);
    auth_rules_free(everyone);
    auth_user_free(u);
    return allows;
}

#define ALLOWS(question, ...) acl_allows((struct acl_scene){.user = __VA_ARGS__}, question)
