/* SCRAM credentials (RFC 5802, RFC 7677), stored as a word in a user's rules:
 *
 *     $scram-sha-256$ITERATIONS$SALT$STORED_KEY$SERVER_KEY      the last three in base64
 *
 * As in Kafka, names and passwords are used as they are, without SASLprep. sasl.h has the exchange. */
#pragma once

#include "security/auth/rules.h"

#define SCRAM_WORD_PREFIX    "$scram-"
#define SCRAM_KEY_BYTES_MAX  64
#define SCRAM_SALT_BYTES_MAX 128
#define SCRAM_ITERATIONS_MIN 4096 /* Kafka's limits, which its clients also check */
#define SCRAM_ITERATIONS_MAX 16384
#define SCRAM_ITERATIONS     8192 /* of the credentials that Quorate makes */

enum scram_mechanism { SCRAM_SHA_256 = 1, SCRAM_SHA_512, SCRAM_MECHANISMS_END }; /* as in Kafka */

const char *scram_hash_name(enum scram_mechanism m);    /* "sha-256" */
enum scram_mechanism scram_mechanism_of_hash(str name); /* 0: there is none */
size_t scram_key_bytes(enum scram_mechanism m);

struct scram_credential {
    enum scram_mechanism mechanism;
    u32 iterations;
    size_t salt_bytes;
    u8 salt[SCRAM_SALT_BYTES_MAX];
    u8 stored_key[SCRAM_KEY_BYTES_MAX], server_key[SCRAM_KEY_BYTES_MAX];
};

MUST_USE bool scram_credential_parse(str word, struct scram_credential *out);
void scram_credential_print(const struct scram_credential *c, struct buf *out);
const struct auth_word *scram_find(const struct auth_set *s, enum scram_mechanism m); /* or NULL */

/* Both set the keys of a credential whose other members are set. The first takes milliseconds. */
void scram_set_password(struct scram_credential *c, str password);
void scram_set_salted_password(struct scram_credential *c, str salted_password);

/* Does the ClientProof show the password? Takes the same time whether it does or not. */
bool scram_proof_is_right(const struct scram_credential *c, str auth_message, const u8 *proof);
void scram_server_signature(const struct scram_credential *c, str auth_message,
                            u8 out[SCRAM_KEY_BYTES_MAX]);

/* What a challenge shows of the tool that made a credential. */
struct scram_shape {
    u32 iterations, salt_bytes;
    u8 first_digit; /* of a salt that is a number in base 36, as the Java client's are; else 0 */
};

struct scram_shape scram_shape_of(const struct scram_credential *c);

/* A credential that no password fits. The same arguments give the same salt, so that a client
 * cannot tell a missing user by asking twice. */
void scram_decoy(enum scram_mechanism m, struct scram_shape shape, str key, str name,
                 struct scram_credential *out);
