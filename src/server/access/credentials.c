/* See credentials.h. passwords.c has access_login_by_proof. */
#include "server/access/credentials.h"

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

void access_scram_credential(struct access *a, str name, enum scram_mechanism mechanism,
                             struct buf *credentials, struct scram_credential *out)
{
    const struct auth_rules *rules = enabled_rules(a, name);
    const struct auth_word *w = rules ? scram_find(rules->sets[0], mechanism) : NULL;

    scram_decoy(mechanism, decoy_key(a), name, out);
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
