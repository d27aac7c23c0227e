/* Commands of an append-only file whose result here may differ from the source's. Nothing compares
 * the result of a replay, so each of them is named. An import from a server needs none of this: its
 * switch compares every key. See import.h. */
#include "cli/import/import.h"

#include "wire/resp/resp.h"

/* Its index from words[2] on; 0: there is none. */
static u32 find_word(const str *words, u32 count, const char *word)
{
    for (u32 i = 2; i < count; i++)
        if (str_is_word(words[i], word)) return i;
    return 0;
}

void import_note_inexact(struct import *m, u8 db, str key, const char *why)
{
    import_note_loss(m, KEY_INEXACT, "database %u, %.*s: %s", db, (int)size_min(key.len, 200),
                     key.at, why);
}

/* Reads the keyspace after all earlier commands of the file. */
static bool ask(struct import_feed *f, u8 db, const str *words, u32 count, struct buf *reply)
{
    struct import *m = f->import;

    m->to.db = db;
    return follow_settle(f->follow) &&
           (loader_ask_words(&m->to, words, count, reply) || import_fail(m, "%s", m->to.problem));
}

/* Appends the score of the member at this rank, if there is one. */
static bool ask_score(struct import_feed *f, u8 db, str key, str rank, struct buf *out)
{
    struct buf reply = {0};
    str rest, member, score;
    i64 count;
    bool ok = ask(f, db, (str[]){STR("ZRANGE"), key, rank, rank, STR("WITHSCORES")}, 5, &reply);

    if (ok && resp_take_number(buf_str(&reply), '*', &count, &rest) && count == 2 &&
        import_take_value(&rest, &member) && import_take_value(&rest, &score))
        buf_append_str(out, score);
    buf_done(&reply);
    return ok;
}

static bool check_range_by_name(struct import_feed *f, u8 db, str read, str written)
{
    struct buf lowest = {0}, highest = {0};
    bool ok = ask_score(f, db, read, STR("0"), &lowest) &&
              ask_score(f, db, read, STR("-1"), &highest);

    if (ok && !str_equal(buf_str(&lowest), buf_str(&highest)))
        import_note_inexact(f->import, db, written,
                            "a range by name is undefined where scores differ");
    buf_done(&lowest);
    buf_done(&highest);
    return ok;
}

/* XGROUP CREATE or SETID key ... ENTRIESREAD number */
static bool check_entries_read(struct import_feed *f, u8 db, const str *words, u32 count)
{
    struct buf reply = {0};
    u32 at = find_word(words, count, "entriesread");
    i64 read, added = 0, fields;
    str rest, name, value;

    if (!at || at + 1 == count || !str_to_i64(words[at + 1], &read) || read <= 0) return true;
    bool ok = ask(f, db, (str[]){STR("XINFO"), STR("STREAM"), words[2]}, 3, &reply);
    if (ok && resp_take_number(buf_str(&reply), '*', &fields, &rest))
        while (rest.len && import_take_value(&rest, &name) && import_take_value(&rest, &value))
            if (str_equal(name, STR("entries-added"))) str_to_i64(value, &added);
    if (ok && read > added)
        import_note_inexact(f->import, db, words[2],
                            "Redis 8.8 lowers an ENTRIESREAD above the number of entries added");
    buf_done(&reply);
    return ok;
}

static void check_sort(struct import *m, u8 db, const str *words, u32 count)
{
    u32 store = find_word(words, count, "store");

    if (!store || store + 1 == count) return;
    if (find_word(words, count, "by"))
        import_note_inexact(m, db, words[store + 1], "SORT BY leaves the order of ties undefined");
    else if (m->before.count && find_word(words, count, "get"))
        import_note_inexact(m, db, words[store + 1],
                            "SORT GET may read keys that existed before the import");
}

/* GEOSEARCHSTORE destination ..., or GEORADIUS key ... STORE or STOREDIST destination */
static void check_geo(struct import *m, u8 db, const str *words, u32 count)
{
    u32 distances = find_word(words, count, "storedist"), at = 1;

    if (!str_is_word(words[0], "geosearchstore"))
        at = 1 + (distances ? distances : find_word(words, count, "store"));
    if (at == count) return;
    if (distances)
        import_note_inexact(m, db, words[at], "distances of STOREDIST may differ in the last bit");
    if (find_word(words, count, "any"))
        import_note_inexact(m, db, words[at], "COUNT ANY may choose other members");
    if (find_word(words, count, "bypolygon"))
        import_note_inexact(m, db, words[at], "BYPOLYGON may choose other members");
}

bool import_check_replay(struct import_feed *f, u8 db, const str *words, u32 count)
{
    struct import *m = f->import;
    str name = words[0];
    bool follows_claim = f->replayed_claim;

    f->replayed_claim = str_is_word(name, "xclaim");
    if (count < 3) return true;
    if (str_is_word(name, "zremrangebylex")) return check_range_by_name(f, db, words[1], words[1]);
    if (str_is_word(name, "zrangestore") && find_word(words, count, "bylex"))
        return check_range_by_name(f, db, words[2], words[1]);
    /* Behind a claim the source has written down its own count, for an XREADGROUP. */
    if (str_is_word(name, "xgroup"))
        return follows_claim || check_entries_read(f, db, words, count);
    if (str_is_word(name, "sort")) check_sort(m, db, words, count);
    if (str_is_word(name, "geosearchstore") || str_is_word(name, "georadius") ||
        str_is_word(name, "georadiusbymember"))
        check_geo(m, db, words, count);
    if (str_is_word(name, "eval") || str_is_word(name, "evalsha"))
        import_note_loss(m, KEY_INEXACT,
                         "database %u: the file has scripts instead of their effects", db);
    return true;
}
