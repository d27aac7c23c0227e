/* See credentials.h. passwords.c has access_login_by_proof. */
#include "server/access/credentials.h"

#include "base/hash.h"
#include "server/access/access_internal.h"

static const struct auth_rules *enabled_rules(struct access *a, str name)
{
    access_look(a);
    const struct user_here *u = access_find(a, name);

    return u && u->is_on ? auth_user_rules(u->rules) : NULL;
}

void access_password_hashes(struct access *a, str name, struct buf *credentials)
{
    const struct auth_rules *rules = enabled_rules(a, name);

    if (rules) auth_rules_hashes(rules, credentials);
}

/* With a cluster secret, every node gives the same decoy, also after a restart. */
static str decoy_key(const struct access *a)
{
    const struct secret *agreed = &a->self->secrets.agreed;

    return agreed->generation ? str_from(agreed->key, sizeof agreed->key)
                              : str_from(a->passwords.key, sizeof a->passwords.key);
}

struct decoy_model { /* a real credential */
    u64 user_id;
    struct scram_shape shape;
};

static void update_decoy_models(struct access *a)
{
    const struct core *map = a->map ? map_newest(a->map) : NULL;
    u32 count;

    if (!map || a->decoys.version == a->version) return;
    a->decoys.version = a->version;
    for (size_t i = 0; i < ARRAY_LEN(a->decoys.models); i++) buf_clear(&a->decoys.models[i]);
    const struct core_user *const *users = core_users(map, &count);
    for (u32 i = 0; i < count; i++) {
        for (str rules = users[i]->rules; rules.len;) {
            struct scram_credential c;
            if (!scram_credential_parse(str_next_word(&rules), &c)) continue;
            struct decoy_model model = {users[i]->id, scram_shape_of(&c)};
            buf_append(&a->decoys.models[c.mechanism], &model, sizeof model);
        }
    }
}

/* Each tool has its own iteration count and kind of salt, so a decoy imitates a real credential.
 * Rendezvous hashing chooses it, so that a new user changes few decoys. */
static struct scram_shape decoy_shape(struct access *a, enum scram_mechanism mechanism, str name)
{
    struct scram_shape shape = {.iterations = SCRAM_ITERATIONS, .salt_bytes = AUTH_SALT_BYTES};
    const struct buf *models = &a->decoys.models[mechanism];
    struct scram_credential seed;
    u64 best = 0;

    /* No challenge shows a salt of this shape. */
    scram_decoy(SCRAM_SHA_256, (struct scram_shape){.salt_bytes = 8}, decoy_key(a), name, &seed);
    update_decoy_models(a);
    for (size_t at = 0; at < models->len; at += sizeof(struct decoy_model)) {
        struct decoy_model model;
        mem_copy(&model, models->data + at, sizeof model);
        u64 score = hash_mix(get_u64(seed.salt), model.user_id);
        if (score < best) continue;
        best = score;
        shape = model.shape;
    }
    return shape;
}

void access_scram_credential(struct access *a, str name, enum scram_mechanism mechanism,
                             struct buf *credentials, struct scram_credential *out)
{
    const struct auth_rules *rules = enabled_rules(a, name);
    const struct auth_word *w = rules ? scram_find(rules->sets[0], mechanism) : NULL;

    scram_decoy(mechanism, decoy_shape(a, mechanism, name), decoy_key(a), name, out);
    if (w && scram_credential_parse(w->text, out)) buf_append_str(credentials, w->text);
}

static bool has_credential(const struct auth_set *s, str word)
{
    for (u32 i = 0; i < s->count; i++)
        if ((s->words[i].kind == AUTH_PASSWORD || s->words[i].kind == AUTH_SCRAM) &&
            str_equal(s->words[i].text, word))
            return true;
    return false;
}

bool access_has_credentials(struct access *a, str name, str credentials)
{
    const struct auth_rules *rules = enabled_rules(a, name);

    if (!rules) return false;
    while (credentials.len)
        if (!has_credential(rules->sets[0], str_next_word(&credentials))) return false;
    return true;
}
