/* What the files of this folder share. README.md has the overview. */
#pragma once

#include "frontend/kafka/authorize.h"
#include "frontend/kafka/call.h"
#include "security/auth/sasl.h"
#include "server/access/bindings.h"
#include "server/admission/rates.h"
#include "wire/kafka/messages/security.h"

/* The most bindings, filters, credentials or quotas in one request. */
#define KAFKA_SECURITY_ITEMS_MAX 10000u

enum kafka_mechanism { /* SCRAM has the numbers of enum scram_mechanism */
                       KAFKA_NO_SASL,
                       KAFKA_SCRAM_SHA_256 = SCRAM_SHA_256,
                       KAFKA_SCRAM_SHA_512 = SCRAM_SHA_512,
                       KAFKA_PLAIN,
                       KAFKA_OAUTHBEARER,
                       KAFKA_MECHANISMS_END
};

struct kafka_security { /* of the frontend */
    struct access *access;
    struct rates rates;
    u64 rate_seed;
    u64 logins[KAFKA_MECHANISMS_END];
};

struct kafka_identity {
    struct principal principal;
    enum kafka_mechanism mechanism;
    struct buf credentials; /* the login lasts while the user has these: access/credentials.h */
};

struct kafka_exchange { /* from SaslHandshake to the end of SaslAuthenticate */
    struct kafka_identity identity;
    struct access_login password_check;
    struct kafka_call *call; /* that waits for the password check */
    struct buf acts_as;      /* OAUTHBEARER's authorization identity */
    struct sasl_scram scram;
    bool has_challenged;
};

struct kafka_login { /* of a connection */
    struct kafka_identity identity;
    struct kafka_exchange *exchange; /* owned; NULL: none is under way */
    bool has_fetched;
};

/* ---- service.c ---- */

extern const struct kafka_handler *const kafka_sasl_authenticate_handler;

/* ---- login.c ---- */

void kafka_identity_init(struct kafka_identity *id, struct kafka_conn *c);
void kafka_identity_done(struct kafka_identity *id);
/* The user that a connection has proved to be; NULL: there is none, or the login was revoked. */
const struct auth_user *kafka_user_of(struct kafka_conn *c);
void kafka_exchange_end(struct kafka_conn *c); /* also when none is under way */

void kafka_login_on_connect(struct kafka_conn *c);
void kafka_login_on_free(struct kafka_conn *c);
enum kafka_verdict kafka_login_admit(struct kafka_conn *c, const struct kafka_handler *handler);
bool kafka_login_may_stay(struct kafka_conn *c);

/* ---- throttle.c ---- */

bool kafka_has_seat(struct kafka_conn *c); /* false: its user has too many connections */
u32 kafka_throttle(struct kafka_call *call);
nanos kafka_produce_debt(struct kafka_conn *c, str client_id);

/* ---- the handlers ---- */

const char *kafka_mechanism_name(enum kafka_mechanism m);
void kafka_sasl_handshake(struct kafka_call *call);
void kafka_sasl_authenticate(struct kafka_call *call);
void kafka_describe_acls(struct kafka_call *call);
void kafka_create_acls(struct kafka_call *call);
void kafka_delete_acls(struct kafka_call *call);
void kafka_describe_scram(struct kafka_call *call);
void kafka_alter_scram(struct kafka_call *call);
void kafka_describe_quotas(struct kafka_call *call);
void kafka_alter_quotas(struct kafka_call *call);
