#include "cli/spec/testing/sample.h"

#include "base/testing/test.h"

#include <stdio.h>

#define PRUNE .prune = true
#define USERS "users: {default: 'off', admin: on role=admin, ann: on home=default ~a:* +get}\n"

/* The requests, a line each; or the first problem, after its line. */
static void describe(const struct spec_plan *plan, const struct spec_problems *problems,
                     struct buf *out)
{
    if (problems->count) buf_printf(out, "%u: %s", problems->all[0].line, problems->all[0].text);
    for (u32 i = 0; i < plan->count && !problems->count; i++) {
        const struct spec_step *s = &plan->steps[i];
        for (const struct spec_request *r = s->requests; r < s->requests + s->request_count; r++) {
            if (r->path) buf_printf(out, "%s %.*s", r->path, STR_ARG(r->body));
            for (u32 w = 0; w < r->word_count; w++)
                buf_printf(out, "%s%.*s", w ? " " : "", STR_ARG(r->words[w]));
            buf_append_u8(out, '\n');
        }
    }
    buf_append_u8(out, 0);
}

static void make(const char *present, const char *wanted, struct spec_options options,
                 struct buf *out)
{
    struct spec_problems problems = {0};
    struct spec cluster, file;
    struct spec_plan plan;

    sample_cluster(present, &cluster);
    buf_printf(out, "version: 1\n%s", wanted);
    CHECK(spec_read(buf_str(out), &file, &problems));
    buf_clear(out);
    SPEC_EACH (u, &file, SPEC_USER)
        for (u32 i = 0; i < u->field_count; i++) u->fields[i].content = STR("password");
    options.random = sample_random;
    if (!options.caller.len) options.caller = STR("admin");
    (void)spec_plan_make(&file, &cluster, &options, &plan, &problems);
    describe(&plan, &problems, out);
    spec_plan_done(&plan);
    spec_done(&file);
    spec_done(&cluster);
}

/* A problem may go on after `expected`. */
static void check(const char *present, const char *wanted, struct spec_options options,
                  const char *expected)
{
    struct buf out = {0};

    make(present, wanted, options, &out);
    if (expected[0] >= '0' && expected[0] <= '9' && strlen(expected) < out.len)
        buf_bytes(&out)[strlen(expected)] = 0;
    assert_string_equal((const char *)buf_bytes(&out), expected);
    buf_done(&out);
}
#define CHECK_PLAN(present, wanted, expected, ...)                                                 \
    check(present, wanted, (struct spec_options){__VA_ARGS__}, expected)
#define CHECK_PLAIN(present, wanted, expected) CHECK_PLAN(present, wanted, expected, .prune = false)

TEST(plan, compares_meanings_and_not_spellings)
{
    CHECK_PLAIN("  a: {maxmemory: 1073741824, history: 1h}\n"
                "  b: {consistency: causal, read: 1}\n"
                "  c: {consistency: byzantine, f: 1, replicas: 4}\n"
                "  d: {indexes: {i: ON HASH SCHEMA t TAG}}\n"
                "topics: {t: {partitions: 2, replicas: 3, retention.ms: 86400000}}\n" USERS,
                "keyspaces:\n  a: {maxmemory: 1GB, history: 60m, replicas: 3}\n"
                "  b: {consistency: Causal}\n  c: {consistency: byzantine}\n"
                "  d: {indexes: {i: schema t tag}}\n"
                "topics: {t: {replicas: 2, retention: 1d}}\n"
                "users: {ann: +GET ~a:* home=default on}\n",
                "");
}

TEST(plan, sends_only_what_differs_and_resets_what_is_omitted)
{
    CHECK_PLAIN("  a: {maxmemory: 5, samples: 9}\n"
                "topics: {t: {partitions: 2, replicas: 3, retention.ms: 5}}\n",
                "keyspaces: {a: {samples: 9, description: x&y}}\ntopics: {t: {partitions: 3}}\n",
                "/v1/keyspaces/a maxmemory=0&description=x%26y\n"
                "/v1/topics/t partitions=3&retention.ms=default\n");
}

TEST(plan, creates_what_others_name_first)
{
    CHECK_PLAIN(USERS,
                "users: {bo: on role=r home=z}\nroles: {r: keyspace=z}\n"
                "keyspaces:\n  default: {triggers: {c: {from: z, publish: t}}}\n  z:\n"
                "topics: {t: }\nnodes: {4: drained}\n",
                "/v1/keyspaces name=z&replicas=3\n/v1/topics name=t\n"
                "/v1/roles/r word=reset&word=on&word=keyspace%3Dz\n"
                "/v1/users/bo word=reset&word=on&word=home%3Dz&word=role%3Dr\n"
                "Q.CONSUMER CREATE c trigger from=z publish=t\n/v1/nodes/4/drain \n");
}

TEST(plan, judges_each_step_after_those_before_it)
{
    CHECK_PLAIN("", "nodes:\n  3: drained\n  4: drained\n", "4: node 4: node 4 cannot be emptied");
    CHECK_PLAIN("",
                "keyspaces:\n  a: {triggers: {x: {from: b, keys: $key, copy: yes}}}\n"
                "  b: {triggers: {y: {from: a, keys: $key, copy: yes}}}\n",
                "4: trigger y of b: the consumer's results would reach its own source");
}

TEST(plan, never_drops_and_creates)
{
    CHECK_PLAN("  a: {partitions: hash:8}\n", "keyspaces: {a: }\n",
               "2: keyspace a: partitions is fixed at creation", PRUNE);
    CHECK_PLAN("  abc: {}\n", "keyspaces: {}\nbuckets: {abc: }\n", "3: bucket abc: model is fixed",
               PRUNE);
    CHECK_PLAN("  a: {}\n", "keyspaces: {A: }\n", "2: keyspace A: the cluster has a,", PRUNE);
}

TEST(plan, prunes_only_listed_sections_and_with_consent)
{
    static const char present[] = "  a: {origin: {url: 'http://h/$key'}}\n" USERS;

    CHECK_PLAIN(present, "keyspaces: {}\nusers: {}\n", "");
    CHECK_PLAN(present, "topics: {}\n", "", PRUNE);
    CHECK_PLAN(present, "keyspaces: {}\n", "8: keyspace a: dropping it would delete data", PRUNE);
    CHECK_PLAN(present, "keyspaces: {}\n", "Q.ORIGIN DROP\n/v1/keyspaces/a/drop \n", PRUNE,
               .losses = (const char *[]){"a"}, .loss_count = 1);
    CHECK_PLAN(present, "users: {}\n", "9: user admin: --prune would drop the user who", PRUNE);
}

#define TOPIC(settings) "topics: {t: {partitions: 1, replicas: 3, " settings "}}\n"
#define ACCEPT(name)    .losses = (const char *[]){name}, .loss_count = 1

static void check_keyspace(const char *old, const char *new, const char *expected)
{
    char present[200], wanted[200];

    (void)snprintf(present, sizeof present, "  a: {%s}\n", old);
    (void)snprintf(wanted, sizeof wanted, "keyspaces: {a: {%s}}\n", new);
    CHECK_PLAIN(present, wanted, expected);
}
#define DELETES(setting) "2: keyspace a: the new value of " setting " would delete data"
#define MISSING(setting) "2: keyspace a: " setting " is missing"

TEST(plan, needs_consent_for_a_setting_that_deletes_keys_or_history)
{
    check_keyspace("history: 7d", "", DELETES("history"));
    check_keyspace("history: 1h, history-bytes: 1gb", "history: 1h", DELETES("history-bytes"));
    check_keyspace("model: etcd", "model: etcd, history: 1h", DELETES("history"));
    check_keyspace("model: etcd, history-revisions: 90", "model: etcd, history-revisions: 9",
                   DELETES("history-revisions"));
    check_keyspace("policy: allkeys-lru", "policy: allkeys-lru, maxmemory: 9",
                   DELETES("maxmemory"));
    check_keyspace("maxmemory: 9", "maxmemory: 9, policy: volatile-lru", DELETES("policy"));
    check_keyspace("maxmemory: 9, policy: volatile-lru", "maxmemory: 9, policy: allkeys-lru",
                   DELETES("policy"));
    check_keyspace("model: etcd, history: 1h", "model: etcd", "/v1/keyspaces/a history=none\n");
    check_keyspace("maxmemory: 9, policy: allkeys-lru", "maxmemory: 10, policy: allkeys-lfu",
                   "/v1/keyspaces/a maxmemory=10&policy=allkeys-lfu\n");
    CHECK_PLAN("  a: {history: 7d}\n", "keyspaces: {a: }\n", "/v1/keyspaces/a history=none\n",
               ACCEPT("a"));
}

#define LINK(mode) "links: {l: {from: 'redis://h:1/a', mode: " mode "}}"

TEST(plan, needs_consent_to_prune_a_mirror_or_an_edge)
{
    const char *edge = "  a: {consistency: eventual, " LINK("merge") "}\n";
    const char *unlinked = "keyspaces: {a: {consistency: eventual}}\n";

    CHECK_PLAN("  a: {" LINK("mirror") "}\n", "keyspaces: {a: }\n",
               "8: link l of a: dropping it would let the mirror", PRUNE);
    CHECK_PLAN("  a: {" LINK("cache") "}\n", "keyspaces: {a: }\n", "Q.LINK DROP l\n", PRUNE);
    CHECK_PLAN(edge, unlinked, "8: link l of a: dropping it would keep unsent", PRUNE);
    CHECK_PLAN(edge, unlinked, "Q.LINK DROP l FORCE\n", PRUNE, ACCEPT("a"));
}

TEST(plan, needs_consent_for_a_setting_that_deletes_records)
{
    CHECK_PLAIN(TOPIC("retention.ms: -1"), "topics: {t: }\n",
                "2: topic t: the new value of retention.ms would delete data; confirm with "
                "--accept-loss topic:t");
    CHECK_PLAIN(TOPIC("cleanup.policy: compact"), "topics: {t: }\n",
                "2: topic t: the new value of cleanup.policy");
    CHECK_PLAIN(TOPIC(""), TOPIC("retention.bytes: 5"),
                "2: topic t: the new value of retention.bytes");
    CHECK_PLAIN(TOPIC(""), "kafka: {log.retention.ms: 5}\n",
                "2: kafka: the new value of log.retention.ms");
    CHECK_PLAIN(TOPIC("retention.ms: 9"), "kafka: {log.retention.ms: 5}\n",
                "/v1/kafka/settings log.retention.ms=5\n");
    CHECK_PLAN(TOPIC("retention.ms: -1"), "topics: {t: }\n", "/v1/topics/t retention.ms=default\n",
               ACCEPT("topic:t"));
    CHECK_PLAN(TOPIC(""), "topics: {}\n", "8: topic t: dropping it", PRUNE, ACCEPT("t"));
}

TEST(plan, weakens_only_what_the_file_states)
{
    check_keyspace("replicas: 5", "", MISSING("replicas"));
    check_keyspace("datacentres: fra", "", MISSING("datacentres"));
    check_keyspace("observers: 1", "", MISSING("observers"));
    check_keyspace("require-fence: lock", "", MISSING("require-fence"));
    check_keyspace("level: quorum", "", MISSING("level"));
    check_keyspace("model: etcd, auth: required", "model: etcd", MISSING("auth"));
    check_keyspace("consistency: eventual, write: 3", "consistency: eventual", MISSING("write"));
    check_keyspace("consistency: eventual, conflict: siblings", "consistency: eventual",
                   MISSING("conflict"));
    check_keyspace("consistency: eventual, write: 1", "consistency: eventual",
                   "/v1/keyspaces/a write=0\n");
    check_keyspace("datacentres: fra, require-fence: lock",
                   "datacentres: none, require-fence: none",
                   "/v1/keyspaces/a require-fence=none&datacentres=\n");
    check_keyspace("origin: {url: 'http://h/$key', write: behind, conditional: no}",
                   "origin: {url: 'http://h/$key'}", "2: origin of a: write is missing");
}

TEST(plan, keeps_a_pause_that_the_file_omits)
{
    struct spec_problems problems = {0};
    struct spec cluster, file;
    struct spec_plan plan;

    sample_cluster("", &cluster);
    (void)spec_add_field(&cluster, spec_next(&cluster, SPEC_SETTINGS, NULL), STR("paused"),
                         STR("yes"));
    CHECK(spec_read(STR("version: 1\nsettings: {}\n"), &file, &problems));
    CHECK(spec_plan_make(&file, &cluster, &(struct spec_options){0}, &plan, &problems));
    CHECK_EQ(plan.count, 0);
    spec_plan_done(&plan);
    spec_done(&file);
    spec_done(&cluster);
}

TEST(plan, removes_each_kind_of_old_rule)
{
    CHECK_PLAIN("users:\n  admin: on role=admin\n"
                "  ann: on nopass cert=x ou=y range=r:default:a:b allow=read:topic:t (+get ~a)\n",
                "users: {ann: 'on'}\n",
                "/v1/users/ann word=resetcert&word=resetou&word=resetranges&word=resetacls&"
                "word=resetpass&word=clearselectors&word=resetkeys&word=resetchannels&"
                "word=-%40all&word=on\n");
}

TEST(plan, takes_a_certificate_rule_for_a_login)
{
    static const char *const rules[] = {"cert=ops", "ou=ops", "+ping"};

    for (u32 i = 0; i < ARRAY_LEN(rules); i++) {
        struct buf file = {0}, out = {0};
        buf_printf(&file, "users: {default: 'off', ops: on role=admin %s}\n%c", rules[i], 0);
        make("", (const char *)buf_bytes(&file), (struct spec_options){.caller = STR("default")},
             &out);
        bool is_refused = strstr((const char *)buf_bytes(&out), "no administrator could log in");
        CHECK_EQ(is_refused, rules[i][0] == '+');
        buf_done(&out);
        buf_done(&file);
    }
}

TEST(plan, quotes_no_secret)
{
    CHECK_PLAIN(USERS, "users: {ann: on (>hunter2 +get)}\n", "2: user ann: rules may not contain");
}

TEST(plan, changes_the_caller_last)
{
    CHECK_PLAIN(USERS, "users: {admin: on role=admin +ping, bo: 'on'}\n",
                "/v1/users/bo word=reset&word=on\n"
                "/v1/users/admin word=resetroles&word=resetkeys&word=resetchannels&word=-%40all&"
                "word=on&word=role%3Dadmin&word=%2Bping\n");
    CHECK_PLAIN(USERS, "users: {admin: 'off'}\n", "2: user admin: no user would be left");
}

TEST(plan, leaves_no_open_user_for_a_new_keyspace)
{
    CHECK_PLAN("  old: {}\n", "keyspaces: {new: , old: }\nusers: {bo: 'on'}\n",
               "/v1/keyspaces name=new&replicas=3\n/v1/users/bo word=reset&word=on\n"
               "/v1/users/new/drop \n",
               .caller = STR("default"));
    struct buf out = {0};
    make("", "keyspaces: {new: }\nusers: {admin: {rules: on role=admin, password-file: f}}\n",
         (struct spec_options){.has_password = true}, &out);
    CHECK(str_begins(buf_str(&out), STR("/v1/users/admin ")));
    CHECK(!strstr((const char *)buf_bytes(&out), "/v1/users/new"));
    buf_done(&out);
}

TEST(plan, sends_long_rules_with_limits_first_and_commands_together)
{
    struct buf file = {0}, out = {0};

    buf_append_text(&file, "roles:\n  r: +@all -get -set from=10.0.0.0/8");
    for (u32 i = 0; i < 35; i++) buf_printf(&file, " ~%u", i);
    buf_append_u8(&file, 0);
    make("", (const char *)buf_bytes(&file), (struct spec_options){0}, &out);
    CHECK(str_begins(buf_str(&out), STR("/v1/roles/r word=reset&word=on&word=from")));
    CHECK(strstr((const char *)buf_bytes(&out),
                 "\n/v1/roles/r word=%2B%40all&word=-get&word=-set\n"));
    CHECK_PLAN("roles: {r: +get}\nusers: {admin: on role=admin, op: on role=r}\n",
               (const char *)buf_bytes(&file), "3: role r: rules that the caller has must fit",
               .caller = STR("op"));
    buf_done(&file);
    buf_done(&out);
}

TEST_MAIN(RUN(plan, compares_meanings_and_not_spellings),
          RUN(plan, sends_only_what_differs_and_resets_what_is_omitted),
          RUN(plan, creates_what_others_name_first),
          RUN(plan, judges_each_step_after_those_before_it), RUN(plan, never_drops_and_creates),
          RUN(plan, prunes_only_listed_sections_and_with_consent),
          RUN(plan, needs_consent_for_a_setting_that_deletes_keys_or_history),
          RUN(plan, needs_consent_to_prune_a_mirror_or_an_edge),
          RUN(plan, needs_consent_for_a_setting_that_deletes_records),
          RUN(plan, weakens_only_what_the_file_states),
          RUN(plan, keeps_a_pause_that_the_file_omits), RUN(plan, removes_each_kind_of_old_rule),
          RUN(plan, takes_a_certificate_rule_for_a_login), RUN(plan, quotes_no_secret),
          RUN(plan, changes_the_caller_last), RUN(plan, leaves_no_open_user_for_a_new_keyspace),
          RUN(plan, sends_long_rules_with_limits_first_and_commands_together))
