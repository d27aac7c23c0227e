/* Each way in which a script can use a number, with all pairs of edge operands. A recording is a
 * digest of the bits of all results, and the step count. Both were taken with Debian's compiled Lua.
 * tests/release/portable runs this test on arm64. SHOW=1 prints the results, to compare two builds. */
#include "base/testing/test.h"
#include "model/script/script.h"

#include <stdio.h>
#include <stdlib.h>

/* ARGV[1] is the body of a function of a and b. The operands are made without arithmetic. */
static const char program[] =
    "local operands, lines = {}, {} "
    "for word in ([[0 -0 1 -1 2 0.1 -5.3 1e17 2147483647 2147483648 -2147483648 4294967298 0x1p63 "
    "    -0x1p63 0x1p64 1e308 -1e308 5e-324 inf -inf nan -nan]]):gmatch('%S+') do "
    "  operands[#operands + 1] = tonumber(word) "
    "end "
    "for i, high in ipairs{0x7ff80001, 0x7ff00002, 0xfff40003} do " /* one quiet, two signalling */
    "  operands[#operands + 1] = struct.unpack('>d', struct.pack('>I4I4', high, i)) "
    "end "
    "local function show(...) "
    "  local r = {...} "
    "  for i = 1, select('#', ...) do "
    "    r[i] = type(r[i]) ~= 'number' and tostring(r[i]) or "
    "           ('%08x%08x'):format(struct.unpack('>I4I4', struct.pack('>d', r[i]))) "
    "  end "
    "  return table.concat(r, ' ') "
    "end "
    "local f = assert(loadstring('local a, b = ... ' .. ARGV[1], 'case')) "
    "for _, a in ipairs(operands) do "
    "  for _, b in ipairs(ARGV[1]:find('%f[%w]b%f[%W]') and operands or {0}) do "
    "    lines[#lines + 1] = show(a, b, pcall(f, a, b)) "
    "  end "
    "end "
    "return table.concat(lines, '\\n')";

struct recording {
    const char *body;
    const char *x86;
    const char *old_arm64; /* before SCRIPT_API_3; NULL: as on x86-64 */
};

/* Before SCRIPT_API_3, the compiler and the C library decide these results for some NaNs. */
static const char varies[] = "";

static const struct recording recordings[] = {
    {"return a + b, a - b, a * b, a / b", "8f553393 842783", "01ad5f7f 843036"},
    {"return a % b", "b3a9486b 459520", "c1df639e 461072"},
    {"return a ^ b, -a, a < b, a <= b, a == b", "5af68cb6 612671", NULL},
    {"a = a .. '' return a + b, b - a, b * a, a / b, a % b, -a", "92e832df 1096226",
     "5b6a5b61 1097805"},
    {"return loadstring(('return %.17g %% %.17g'):format(a, b))()", "dfaa72ad 664589",
     "46c36f24 665546"},
    {"return 1e999 - 1e999, 1e999 * 0, 0 / 0, 1 % 0, 1 % 1e999, -(0 / 0)", "568701b2 46137",
     "36facdf3 46107"},
    {"local n = 0 for i = a, 9, b do n = n + 1 if n > 2 then return i end end", "35a6c8b6 359897",
     NULL},
    {"local t = {1, 2} t[a] = 3 t[b] = 4 return #t, table.maxn(t), next(t, a)", "da29bb79 689419",
     NULL},
    {"return select(a, 'x', 'y', 'z')", "525a7d17 17757", "d8658f36 17526"},
    {"error('e', a)", "0521ba9f 16684", NULL},
    {"return tonumber('11', a)", "dbc59c82 18070", NULL},
    {"return ipairs({})({[0] = 0, 1, 2, 3, [2^31] = 4, [-2^31] = 5}, a)", "6cc44da3 26607",
     "06a84bab 26598"},
    {"return tonumber('-1', 16), tonumber('nan(0x12)'), tonumber('-0x1.8p-1074')", "2325eeb9 31551",
     NULL},
    {"return math.floor(a), math.ceil(a)", "27c9955a 26487", varies},
    {"return math.modf(a)", "1cf15cf2 25866", NULL},
    {"return math.abs(a), math.sqrt(a), math.deg(a), math.rad(a), math.frexp(a)", "632141b6 48711",
     NULL},
    {"return math.fmod(a, b)", "5ba6031e 467132", varies},
    {"return math.ldexp(a, b), math.min(a, b), math.max(a, b), math.atan2(a, b)", "84ce1cd0 848774",
     NULL},
    {"return math.exp(a), math.log(a), math.log10(a), math.sin(a), math.cos(a), math.tan(a)",
     "b8c43bae 49140", NULL},
    {"return math.asin(a), math.acos(a), math.atan(a), math.sinh(a), math.cosh(a), math.tanh(a)",
     "c47e01d6 48427", NULL},
    {"math.randomseed(a) return math.random(), pcall(math.random, a, b)", "2a1efec0 592151", NULL},
    {"return ('%d %x %u %c %g %e %.3f'):format(a, a, a, a, a, a, a)", "dc6f4980 27463", NULL},
    {"return ('xyz'):sub(a, b), ('xyz'):find('y', a), ('xyz'):gsub('.', a, b)", "2d1d536d 603349",
     NULL},
    {"return table.remove({1, 2}, a), unpack({1, 2}, a, a), pcall(string.char, a)",
     "8c4c095d 22195", NULL},
    {"return bit.tobit(a), bit.lshift(1, a), bit.tohex(a, a)", "5844bcea 27185", NULL},
    {"return struct.pack('Bi4i8I8fd', a, a, a, a, a, a), struct.unpack('ff', struct.pack('d', a))",
     "08107008 34541", NULL},
    {"return cmsgpack.pack(a), cmsgpack.unpack(cmsgpack.pack(a)), pcall(cjson.encode, {[a] = a})",
     "8d048413 25046", NULL},
    {"return cmsgpack.pack(a), cjson.decode(a .. '')", "24003cca 23851", NULL},
    {"return '\\200' < 'x', ('\\255'):byte(), tonumber('1\\160'), loadstring('\\233')",
     "af47db5f 25377", NULL},
    {"local s = ('x,'):rep(30) coroutine.wrap(loadstring('(function(' .. s .. '...) end)()'))()",
     "fe99f3c6 38769", NULL},
};

static void run(struct script_engine *e, str text, str argument, struct buf *reply)
{
    struct script_sha sha;
    struct script s = {.name = STR("test"),
                       .sha = &sha,
                       .body = text,
                       .args = &argument,
                       .arg_count = 1,
                       .steps_max = 50000000,
                       .reply_bytes_max = MIB};

    script_sha_of(text, &sha);
    buf_clear(reply);
    CHECK_EQ(script_run(e, &s, &(struct script_host){0}, &(struct resp_writer){reply, 2}),
             SCRIPT_DONE);
    CHECK_EQ(buf_bytes(reply)[0], '$');
}

static void replay(enum script_api api, bool as_old_arm64)
{
    struct script_engine *e = script_engine_new();
    struct buf reply = {0};
    u32 differences = 0;

    script_engine_use(e, api);
    for (const struct recording *r = recordings; r < recordings + ARRAY_LEN(recordings); r++) {
        struct script_sha sha;
        char got[32];

        if (api < SCRIPT_API_3 && r->old_arm64 == varies) continue;
        run(e, str_from(program, strlen(program)), str_from(r->body, strlen(r->body)), &reply);
        if (getenv("SHOW")) (void)fwrite(buf_bytes(&reply), 1, reply.len, stdout);
        script_sha_of(buf_str(&reply), &sha);
        (void)snprintf(got, sizeof got, "%.8s %llu", (const char *)sha.text,
                       (unsigned long long)script_steps(e));
        if (strcmp(got, as_old_arm64 && r->old_arm64 ? r->old_arm64 : r->x86) == 0) continue;
        print_message("got %s: %s\n", got, r->body);
        differences++;
    }
    buf_done(&reply);
    script_engine_free(e);
    CHECK_EQ(differences, 0);
}

#ifdef __aarch64__
#define IS_ARM64 true
#else
#define IS_ARM64 false
#endif

TEST(operators, give_the_results_of_x86_on_every_processor) { replay(SCRIPT_API_3, false); }

TEST(operators, of_older_entries_keep_their_results) { replay(SCRIPT_API_2, IS_ARM64); }

TEST(operators, in_a_cached_script_follow_the_version_of_each_call)
{
    struct script_engine *e = script_engine_new();
    struct buf reply = {0};

    for (u32 i = 0; i < 2 * SCRIPT_APIS; i++) {
        enum script_api api = (enum script_api)(i % SCRIPT_APIS);

        script_engine_use(e, api);
        run(e, STR("return 1e17 % 3 .. ' ' .. 0/0"), STR(""), &reply);
        if (IS_ARM64 && api < SCRIPT_API_3)
            CHECK_STR(buf_str(&reply), "$5\r\n4 nan\r\n");
        else
            CHECK_STR(buf_str(&reply), "$6\r\n0 -nan\r\n");
    }
    buf_done(&reply);
    script_engine_free(e);
}

TEST_MAIN(RUN(operators, give_the_results_of_x86_on_every_processor),
          RUN(operators, of_older_entries_keep_their_results),
          RUN(operators, in_a_cached_script_follow_the_version_of_each_call))
