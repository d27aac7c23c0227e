#define map_epoch fixture_epoch /* server/map has another */
#include "model/core/testing/core_fixture.h"
#undef map_epoch
#include "server/access/authorize.h"
#include "server/access/bearer.h"
#include "server/access/proposers.h"
#include "server/access/tokens.h"

/* A map that the test changes by commands of the core, and jobs that run when it says so. */
static struct world {
    struct core_fixture f;
    struct env env;
    struct self self;
    struct map map;
    struct access *a;
    struct env_job *job;
    u64 chance, wall_us;
    u32 hashed;
} w;

const struct core *map_newest(const struct map *m) { return m ? w.f.core : NULL; }

static u64 fake_random(struct env *e)
{
    (void)e;
    return ++w.chance * 0x9e3779b97f4a7c15ull;
}
static u64 fake_wall_us(struct env *e)
{
    (void)e;
    return w.wall_us + 1;
}
static void fake_submit(struct env *e, struct env_job *job)
{
    (void)e;
    CHECK(!w.job); /* one at a time */
    w.job = job;
}

static void begin(void)
{
    static const struct env_ops ops = {
        .random = fake_random, .wall_us = fake_wall_us, .job_submit = fake_submit};

    w = (struct world){.env.ops = &ops};
    fixture_init(&w.f);
    found_at_level(&w.f, 1);
    w.self = (struct self){
        .env = &w.env, .now = NANOS_SEC, .config.member_count = 1, .identity.boot = 1};
    w.self.config.is_insecure = true;
    w.a = access_new(&w.self, &w.map);
}

static void end(void)
{
    access_free(w.a);
    fixture_done(&w.f);
}

static void set_user(const char *name, const char *rules)
{
    const struct core_user *u = core_user_named(w.f.core, false, str_of(name));

    CHECK_EQ(DO(&w.f, .op = CORE_USER_SET, .name = str_of(name), .key = str_of(rules),
                .epoch = u ? u->changed : 0),
             CORE_OK);
    w.self.now++;
}

static void run_job(void)
{
    struct env_job *job = w.job;

    CHECK(job);
    w.job = NULL;
    w.hashed++;
    job->run(job);
    w.self.now++;
    job->done(job);
}

static void on_done(struct access_login *l) { (void)l; }

/* What came of it. */
static enum auth_reason log_in(struct principal *p, const char *name, const char *password)
{
    struct access_login l = {.done = on_done};

    if (!access_login(w.a, &l, p, str_of(name), str_of(password))) run_job();
    return l.reason;
}

static enum auth_reason ask(struct principal *p, const char *command)
{
    struct auth_request r = {.command = str_of(command), .keyspace = STR("default")};
    struct auth_verdict v;

    access_may(w.a, p, &r, &v);
    return v.reason;
}

TEST(access, everybody_may_do_everything_until_the_first_user_is_made)
{
    struct principal p;

    begin();
    principal_init(w.a, &p, "10.0.0.1:7", (struct env_proof){0});
    CHECK(access_is_open(w.a));
    CHECK_EQ(ask(&p, "flushall"), AUTH_OK);
    set_user("alice", "on nopass +get");
    CHECK(!access_is_open(w.a));
    CHECK_EQ(ask(&p, "flushall"), AUTH_OK); /* as `default`, which came with her */
    CHECK_EQ(log_in(&p, "alice", "any"), AUTH_OK);
    CHECK_EQ(ask(&p, "flushall"), AUTH_COMMAND_DENIED);
    principal_done(&p);
    end();
}

TEST(access, password_is_hashed_once)
{
    struct principal p, q;

    begin();
    principal_init(w.a, &p, "10.0.0.1:7", (struct env_proof){0});
    principal_init(w.a, &q, "10.0.0.2:7", (struct env_proof){0});
    /* SHA-256 of "password" */
    set_user("alice", "on #5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8 +@all");
    CHECK_EQ(log_in(&p, "alice", "passwort"), AUTH_PASSWORD_WRONG);
    CHECK_EQ(log_in(&p, "nobody", "password"), AUTH_PASSWORD_WRONG);
    CHECK_EQ(log_in(&p, "alice", "password"), AUTH_OK);
    CHECK_EQ(w.hashed, 3);
    CHECK_EQ(log_in(&q, "alice", "password"), AUTH_OK);
    CHECK_EQ(w.hashed, 3); /* known again */
    set_user("alice",
             "off #5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8 +@all");
    CHECK_EQ(log_in(&q, "alice", "password"), AUTH_PASSWORD_WRONG);
    principal_done(&p);
    principal_done(&q);
    end();
}

TEST(access, who_guesses_is_heard_less_often)
{
    struct principal p, q;
    enum auth_reason r = AUTH_OK;

    begin();
    principal_init(w.a, &p, "10.0.0.1:7", (struct env_proof){0});
    principal_init(w.a, &q, "10.0.0.2:7", (struct env_proof){0});
    set_user("alice", "on #5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8 +@all");
    for (u32 i = 0; i < 40 && r != AUTH_TOO_MANY; i++) {
        char guess[16];
        snprintf(guess, sizeof guess, "guess%u", i);
        r = log_in(&p, "alice", guess);
    }
    CHECK_EQ(r, AUTH_TOO_MANY);
    CHECK_EQ(log_in(&q, "alice", "password"), AUTH_OK); /* others are heard */
    w.self.now += 3 * NANOS_SEC;
    CHECK_EQ(log_in(&p, "alice", "guess"), AUTH_PASSWORD_WRONG);
    principal_done(&p);
    principal_done(&q);
    end();
}

/* Alice and Bob have the password "password", which is in the cache. */
static void begin_with_cached_password(struct principal *p)
{
    begin();
    principal_init(w.a, p, "10.0.0.1:7", (struct env_proof){0});
    set_user("alice", "on #5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8 +@all");
    set_user("bob", "on #5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8 +@all");
    CHECK_EQ(log_in(p, "alice", "password"), AUTH_OK);
    CHECK_EQ(log_in(p, "bob", "password"), AUTH_OK);
}

TEST(access, cached_password_does_not_bypass_the_limit_on_guesses)
{
    struct principal p, q;
    char guess[16];

    begin_with_cached_password(&p);
    principal_init(w.a, &q, "10.0.0.2:7", (struct env_proof){0});
    for (u32 i = 0; i < 100; i++) {
        snprintf(guess, sizeof guess, "guess%u", i);
        CHECK(log_in(&p, "alice", guess) != AUTH_OK);
    }
    CHECK_EQ(log_in(&p, "alice", "password"), AUTH_TOO_MANY);
    u32 hashed = w.hashed;
    CHECK_EQ(log_in(&p, "bob", "password"), AUTH_OK);
    CHECK_EQ(log_in(&q, "alice", "password"), AUTH_OK);
    CHECK_EQ(w.hashed, hashed);
    w.self.now += 2 * NANOS_SEC;
    CHECK_EQ(log_in(&p, "alice", "password"), AUTH_OK);
    principal_done(&p);
    principal_done(&q);
    end();
}

/* An immediate answer would show the right guess, even if the client waits for no hash. */
TEST(access, abandoned_logins_count_as_guesses_against_the_cache)
{
    struct access_login l = {.done = on_done};
    struct principal p;
    char guess[16];

    begin_with_cached_password(&p);
    for (u32 i = 0; i < 100; i++) {
        snprintf(guess, sizeof guess, "guess%u", i);
        CHECK(!access_login(w.a, &l, &p, STR("alice"), str_of(guess)));
        access_cancel(&l);
    }
    CHECK(!access_login(w.a, &l, &p, STR("alice"), STR("password")));
    while (w.job) run_job();
    CHECK_EQ(l.reason, AUTH_OK);
    principal_done(&p);
    end();
}

TEST(access, retries_of_old_passwords_lock_out_no_client_with_the_right_one)
{
    struct principal p;

    begin_with_cached_password(&p);
    for (u32 i = 0; i < 100; i++) CHECK(log_in(&p, "alice", i % 2 ? "old" : "older") != AUTH_OK);
    CHECK_EQ(log_in(&p, "alice", "old"), AUTH_TOO_MANY);
    CHECK_EQ(log_in(&p, "alice", "password"), AUTH_OK);
    principal_done(&p);
    end();
}

TEST(access, changed_rules_hold_at_once_and_a_dropped_user_is_gone)
{
    struct principal p;

    begin();
    principal_init(w.a, &p, "10.0.0.1:7", (struct env_proof){0});
    set_user("alice", "on nopass +get");
    CHECK_EQ(log_in(&p, "alice", ""), AUTH_OK);
    CHECK_EQ(ask(&p, "get"), AUTH_OK);
    set_user("alice", "on nopass +set");
    CHECK_EQ(ask(&p, "get"), AUTH_COMMAND_DENIED);
    set_user("alice", "off nopass +set");
    CHECK_EQ(ask(&p, "set"), AUTH_OK); /* as in Redis, who is connected stays */
    CHECK_EQ(DO(&w.f, .op = CORE_USER_DROP, .name = STR("alice")), CORE_OK);
    set_user("alice", "on nopass +@all"); /* another one of that name */
    CHECK_EQ(ask(&p, "set"), AUTH_NO_USER);
    CHECK(p.is_gone);
    principal_done(&p);
    end();
}

static const char *refusal(const char *word)
{
    str words[] = {str_of(word)};
    struct access_wish wish = {.name = STR("ann"), .words = words, .count = 1};
    struct core_command cmd;
    struct buf rules = {0};
    const char *problem = access_change(w.f.core, &wish, &rules, &cmd);

    buf_done(&rules);
    return problem ? problem : "";
}

TEST(access, name_that_nothing_has_is_no_rule)
{
    begin();
    CHECK_EQ(DO(&w.f, .op = CORE_VERSION_RAISE, .version = 2), CORE_OK);
    CHECK(strstr(refusal("role=nosuch"), "no such role"));
    CHECK(strstr(refusal("keyspace=nosuch"), "no such keyspace"));
    CHECK(strstr(refusal("home=nosuch"), "no such keyspace"));
    CHECK_STR(str_of(refusal("role=reader")), "");
    CHECK_STR(str_of(refusal("keyspace=default")), "");
    CHECK_STR(str_of(refusal("keyspace=shop-*")), ""); /* also for those to come */
    end();
}

#define PASSWORD_HASH "#5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8"

static void create_etcd_keyspace(const char *auth)
{
    const struct core_setting_row rows[] = {
        {STR("model"), STR("etcd")}, {STR("auth"), str_of(auth)}, {STR("replicas"), STR("1")}};
    struct core_command cmd = {
        .op = CORE_KS_CREATE, .flags = CORE_ACCEPT_RISK, .name = STR("etcd"), .row_count = 3};

    CHECK_EQ(DO(&w.f, .op = CORE_VERSION_RAISE, .version = 3), CORE_OK);
    memcpy(cmd.rows, rows, sizeof rows);
    CHECK_EQ(fixture_do(&w.f, &cmd), CORE_OK);
    w.self.now++;
}

TEST(access, ranges_units_and_bcrypt_need_level_3)
{
    const char *bcrypt = "$2a$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW";

    begin();
    CHECK_EQ(DO(&w.f, .op = CORE_VERSION_RAISE, .version = 2), CORE_OK);
    CHECK(strstr(refusal(bcrypt), "level 3"));
    CHECK(strstr(refusal("range=r:etcd:a"), "level 3"));
    CHECK(strstr(refusal("(range=r:etcd:a)"), "level 3"));
    CHECK(strstr(refusal("ou=billing"), "level 3"));
    CHECK(strstr(refusal("(ou=billing)"), "level 3"));
    create_etcd_keyspace("required");
    CHECK_STR(str_of(refusal(bcrypt)), "");
    CHECK_STR(str_of(refusal("ou=billing")), "");
    CHECK_STR(str_of(refusal("range=rw:etcd:a*")), "");
    CHECK(strstr(refusal("range=r:nosuch:a"), "no such keyspace"));
    CHECK(strstr(refusal("range=r:default:a"), "model=etcd"));
    end();
}

static bool may(struct principal *p, struct auth_request r)
{
    struct auth_verdict v;
    bool allowed = access_may(w.a, p, &r, &v);

    CHECK_EQ(access_would_allow(w.a, p, &r), allowed);
    return allowed;
}

TEST(access, auth_required_refuses_anonymous_clients_and_their_ways_around_it)
{
    struct auth_request get = {.command = STR("get"), .keyspace = STR("etcd")};
    struct access_wish drop = {.name = STR("root"), .drops = true};
    struct core_command cmd;
    struct principal p;

    begin();
    create_etcd_keyspace("required");
    principal_init(w.a, &p, "10.0.0.1:7", (struct env_proof){0});
    set_user("ann", "on " PASSWORD_HASH " ~* +get");
    CHECK(!may(&p, get));
    CHECK(may(&p, auth_verb_request(AUTH_ADMIN_USERS, (str){0}))); /* no administrator exists yet */

    set_user("root", "on " PASSWORD_HASH " role=admin");
    CHECK_EQ(access_scope(w.a, &p), ACCESS_BY_OPERATION);
    CHECK(!may(&p, auth_verb_request(AUTH_ADMIN_USERS, (str){0})));
    CHECK(!may(&p, auth_verb_request(AUTH_ADMIN_WRITE, STR("etcd"))));
    CHECK(!may(&p, auth_verb_request(AUTH_ADMIN_BACKUP, STR("etcd"))));
    CHECK(may(&p, auth_verb_request(AUTH_ADMIN_READ, (str){0})));
    CHECK_EQ(ask(&p, "flushall"), AUTH_OK); /* in another keyspace */
    CHECK(strstr(access_change(w.f.core, &drop, NULL, &cmd), "no user would be left"));

    CHECK_EQ(log_in(&p, "etcd", "any"), AUTH_OK); /* the keyspace's user, without a password */
    CHECK(!may(&p, get));
    CHECK_EQ(log_in(&p, "ann", "password"), AUTH_OK);
    CHECK(may(&p, get));
    principal_done(&p);
    end();
}

static bool is_role_change_refused(const char *word)
{
    str words[] = {str_of(word)};
    struct access_wish wish = {
        .is_role = true, .drops = !word[0], .name = STR("ops"), .words = words, .count = 1};
    struct core_command cmd;
    struct buf rules = {0};
    const char *problem = access_change(w.f.core, &wish, &rules, &cmd);

    buf_done(&rules);
    CHECK(!problem || strstr(problem, "no user would be left"));
    return problem != NULL;
}

TEST(access, a_change_of_a_role_cannot_remove_the_last_administrator)
{
    begin();
    create_etcd_keyspace("required");
    CHECK_EQ(DO(&w.f, .op = CORE_USER_SET, .flags = CORE_IS_ROLE, .name = STR("ops"),
                .key = STR("on ~* +@all")),
             CORE_OK);
    CHECK(!is_role_change_refused("-@all")); /* no administrator exists yet */

    set_user("ann", "on " PASSWORD_HASH " role=ops");
    CHECK(is_role_change_refused("-@all"));
    CHECK(is_role_change_refused("-admin.users"));
    CHECK(is_role_change_refused(""));
    CHECK(!is_role_change_refused("-get"));

    set_user("root", "on " PASSWORD_HASH " role=admin");
    CHECK(!is_role_change_refused("-@all"));
    CHECK(!is_role_change_refused(""));
    end();
}

static bool accepts(const struct buf *token, bool is_renewal)
{
    struct principal p;

    principal_init(w.a, &p, "10.0.0.1:7", (struct env_proof){0});
    bool ok = access_token_login(w.a, &p, buf_str(token), is_renewal) == ACCESS_TOKEN_OK;
    CHECK_EQ(str_equal(principal_name(&p), STR("ann")), ok);
    principal_done(&p);
    return ok;
}

static void issue(struct buf *token)
{
    buf_clear(token);
    CHECK(access_token_issue(w.a, STR("ann"), token));
    CHECK(accepts(token, false));
}

TEST(access, token_ends_with_its_expiry_or_a_change_of_its_user)
{
    struct buf token = {0};

    begin();
    set_user("ann", "on " PASSWORD_HASH);
    CHECK(!access_token_issue(w.a, STR("default"), &token));
    issue(&token);
    set_user("bob", "on");
    w.wall_us += ACCESS_TOKEN_LIFETIME_US - 1;
    CHECK(accepts(&token, false));
    w.wall_us++;
    CHECK(!accepts(&token, false));
    CHECK(accepts(&token, true));
    set_user("ann", "on " PASSWORD_HASH " +get");
    CHECK(!accepts(&token, true));
    buf_done(&token);
    end();
}

TEST(access, token_lasts_until_a_rotation_of_the_secret_completes)
{
    struct secrets *secrets = &w.self.secrets;
    struct buf token = {0};

    begin();
    set_user("ann", "on " PASSWORD_HASH);
    issue(&token); /* the first round starts without a secret */
    for (u64 generation = 1; generation <= 2; generation++) {
        secret_make(&w.env, generation, &secrets->newest);
        CHECK(accepts(&token, false));
        secrets->agreed = secrets->newest;
        CHECK(!accepts(&token, true));
        issue(&token);
    }
    buf_done(&token);
    end();
}

TEST(access, certificate_names_a_user)
{
    struct principal p;

    begin();
    set_user("alice", "on nopass cert=billing +@all");
    set_user("bob", "on nopass +@all");
    CHECK_STR(access_user_of_certificate(w.a, STR("billing")), "alice");
    CHECK_STR(access_user_of_certificate(w.a, STR("bob")), "bob");
    CHECK_EQ(access_user_of_certificate(w.a, STR("eve")).len, 0);
    principal_init(w.a, &p, "10.0.0.1:7", (struct env_proof){0});
    CHECK_EQ(access_assume(w.a, &p, STR("alice")), AUTH_OTHER_CERT);
    principal_done(&p);
    principal_init(w.a, &p, "10.0.0.1:7", (struct env_proof){.user = STR("billing")});
    CHECK_EQ(access_assume(w.a, &p, STR("alice")), AUTH_OK);
    set_user("bob", "off nopass +@all"); /* whoever has vouched for him */
    CHECK_EQ(access_assume(w.a, &p, STR("bob")), AUTH_PASSWORD_WRONG);
    principal_done(&p);
    end();
}

TEST(access, user_without_a_password_serves_this_host_only)
{
    struct principal local, remote, certified;

    begin();
    principal_init(w.a, &local, "127.0.0.1:7", (struct env_proof){0});
    principal_init(w.a, &remote, "10.0.0.1:7", (struct env_proof){0});
    principal_init(w.a, &certified, "10.0.0.1:7", (struct env_proof){.user = STR("billing")});
    set_user("alice", "on nopass +get");
    set_user("bob", "on nopass cert=billing +get");
    CHECK_EQ(ask(&remote, "get"), AUTH_OK);
    w.self.config.is_insecure = false;
    w.self.now++;
    CHECK_EQ(ask(&remote, "get"), AUTH_NO_USER); /* an open connection too */
    CHECK_EQ(ask(&certified, "get"), AUTH_NO_USER);
    CHECK_EQ(ask(&local, "get"), AUTH_OK);
    CHECK_EQ(log_in(&remote, "alice", "any"), AUTH_NOT_LOCAL);
    CHECK_EQ(log_in(&certified, "alice", "any"), AUTH_NOT_LOCAL);
    CHECK_EQ(log_in(&local, "alice", "any"), AUTH_OK);
    CHECK_EQ(log_in(&certified, "bob", "any"), AUTH_OK);
    CHECK_EQ(access_assume(w.a, &remote, STR("alice")), AUTH_OK); /* by a token */
    set_user("carol", "off");
    CHECK_EQ(ask(&remote, "get"), AUTH_OK);
    CHECK_EQ(ask(&certified, "get"), AUTH_OK);
    principal_done(&local);
    principal_done(&remote);
    principal_done(&certified);
    end();
}

static void note_refusal(void *context, const struct access_event *e)
{
    if (e->request)
        buf_printf(context, "%.*s %s %.*s;", STR_ARG(e->name), auth_reason_name(e->verdict.reason),
                   STR_ARG(access_denied_name(e->request, &e->verdict)));
}

TEST(access, scope_tells_what_a_verdict_depends_on)
{
    struct principal p;

    begin();
    principal_init(w.a, &p, "10.0.0.1:7", (struct env_proof){0});
    CHECK_EQ(access_scope(w.a, &p), ACCESS_ALL);
    set_user("ann", "on nopass ~* +@read");
    CHECK_EQ(access_assume(w.a, &p, STR("ann")), AUTH_OK);
    CHECK_EQ(access_scope(w.a, &p), ACCESS_BY_OPERATION);
    set_user("ann", "on nopass ~logs/* +@read");
    CHECK_EQ(access_scope(w.a, &p), ACCESS_BY_KEY);
    set_user("ann", "on nopass ~* &* +@all");
    CHECK_EQ(access_scope(w.a, &p), ACCESS_ALL);
    w.self.users_may_be_old = true;
    w.self.now++;
    CHECK_EQ(access_scope(w.a, &p), ACCESS_NEEDS_MAP);
    principal_done(&p);
    end();
}

TEST(access, operation_of_another_protocol_is_judged_by_categories_keys_and_keyspace)
{
    struct auth_key keys[] = {{STR("in/a"), AUTH_READ}, {STR("out/a"), AUTH_WRITE}};
    struct auth_request copy = {.command = STR("s3.copy-object"),
                                .categories = ACL_WRITE,
                                .keyspace = STR("photos"),
                                .keys = keys,
                                .key_count = 2};
    struct buf log = {0};
    struct auth_verdict v;
    struct principal p;

    begin();
    access_tell(w.a, note_refusal, &log);
    set_user("ann", "on nopass keyspace=photos %R~in/* ~out/* +@write");
    principal_init(w.a, &p, "10.0.0.1:7", (struct env_proof){0});
    CHECK_EQ(access_assume(w.a, &p, STR("ann")), AUTH_OK);
    CHECK(access_may(w.a, &p, &copy, &v));
    CHECK(access_may_enter(w.a, &p, &copy, &v));
    CHECK(access_may_see(w.a, &p, STR("photos"), STR("in/a")));
    CHECK(!access_may_see(w.a, &p, STR("photos"), STR("private/a")));
    keys[1].name = STR("in/b");
    CHECK(!access_would_allow(w.a, &p, &copy));
    CHECK_EQ(log.len, 0);

    CHECK(!access_may(w.a, &p, &copy, &v));
    copy.keyspace = STR("bills");
    CHECK(!access_may_enter(w.a, &p, &copy, &v));
    CHECK_STR(buf_str(&log), "ann key in/b;ann keyspace bills;");
    buf_done(&log);
    principal_done(&p);
    end();
}

TEST(access, client_that_has_to_log_in_is_allowed_nothing)
{
    struct auth_request r = {.command = STR("fetch"), .keyspace = STR("default")};
    struct auth_verdict v;
    struct principal p;

    begin();
    set_user("ann", "on nopass cert=billing ~* +@all");
    set_user("default", "off");
    principal_init(w.a, &p, "10.0.0.1:7", (struct env_proof){0});
    CHECK(!access_assume_certificate(w.a, &p));
    CHECK_EQ(access_scope(w.a, &p), ACCESS_NEEDS_LOGIN);
    CHECK(!access_would_allow(w.a, &p, &r));
    CHECK(!access_may_see(w.a, &p, r.keyspace, STR("a")));
    CHECK(!access_may_enter(w.a, &p, &r, &v));
    CHECK_EQ(v.reason, AUTH_NO_USER);

    principal_show(&p, (struct env_proof){.user = STR("billing")});
    CHECK(access_assume_certificate(w.a, &p));
    CHECK(access_would_allow(w.a, &p, &r));
    CHECK(access_may_stay(w.a, &p));
    CHECK_EQ(DO(&w.f, .op = CORE_USER_DROP, .name = STR("ann")), CORE_OK);
    w.self.now++;
    CHECK(!access_may_stay(w.a, &p));
    principal_done(&p);
    end();
}

TEST(access, login_by_a_claim_ends_at_its_expiry)
{
    struct principal p[2] = {0};

    begin();
    set_user("ann", "on +@all");
    CHECK(!access_assume_claims(w.a, &p[1], &(struct bearer_claims){STR("ann"), .expires_us = 20}));
    CHECK(!access_assume_claims(
        w.a, &p[0], &(struct bearer_claims){STR("jwt:bob"), STR("reader"), true, 10, 0}));
    for (u32 i = 0; i < 2; i++) {
        u64 version = access_version(w.a);
        CHECK(access_may_stay(w.a, &p[i]) && access_user(w.a, &p[i]));
        w.wall_us += 10;
        w.self.now++;
        CHECK(access_version(w.a) != version);
        CHECK(!access_may_stay(w.a, &p[i]));
        set_user(i ? "ann" : "jwt:bob", "on nopass +@all");
        CHECK(!access_user(w.a, &p[i]));
        principal_done(&p[i]);
    }
    end();
}

TEST(access, any_member_changes_users_from_level_4)
{
    const struct core_command change = {.op = CORE_USER_SET}, other = {.op = CORE_KS_DROP};

    for (u32 level = 3; level <= 4; level++) {
        struct core_command joining = {.op = CORE_NODE_JOIN, .nodes = {spec(2, "b")}};
        begin();
        fixture_done(&w.f);
        fixture_init(&w.f);
        found_at_level(&w.f, level);
        joining.nodes[0].version_max = level;
        CHECK_EQ(fixture_do(&w.f, &joining), CORE_OK);
        set_user("ann", "on +@all");
        CHECK(!access_may_propose(&w.self, w.f.core, 2, &change));
        w.self.config.any_node_changes_users = true;
        CHECK_EQ(access_may_propose(&w.self, w.f.core, 2, &change), level == 4);
        CHECK(!access_may_propose(&w.self, w.f.core, 2, &other));
        CHECK(!access_may_propose(&w.self, w.f.core, 3, &change));
        end();
    }
}

TEST_MAIN(RUN(access, login_by_a_claim_ends_at_its_expiry),
          RUN(access, any_member_changes_users_from_level_4),
          RUN(access, everybody_may_do_everything_until_the_first_user_is_made),
          RUN(access, password_is_hashed_once), RUN(access, who_guesses_is_heard_less_often),
          RUN(access, cached_password_does_not_bypass_the_limit_on_guesses),
          RUN(access, abandoned_logins_count_as_guesses_against_the_cache),
          RUN(access, retries_of_old_passwords_lock_out_no_client_with_the_right_one),
          RUN(access, changed_rules_hold_at_once_and_a_dropped_user_is_gone),
          RUN(access, name_that_nothing_has_is_no_rule),
          RUN(access, ranges_units_and_bcrypt_need_level_3),
          RUN(access, auth_required_refuses_anonymous_clients_and_their_ways_around_it),
          RUN(access, a_change_of_a_role_cannot_remove_the_last_administrator),
          RUN(access, token_ends_with_its_expiry_or_a_change_of_its_user),
          RUN(access, token_lasts_until_a_rotation_of_the_secret_completes),
          RUN(access, certificate_names_a_user),
          RUN(access, user_without_a_password_serves_this_host_only),
          RUN(access, scope_tells_what_a_verdict_depends_on),
          RUN(access, operation_of_another_protocol_is_judged_by_categories_keys_and_keyspace),
          RUN(access, client_that_has_to_log_in_is_allowed_nothing))
