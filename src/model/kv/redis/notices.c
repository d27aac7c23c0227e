/* See notices.h. The names and their order are those of Redis 7.0.15: tests/redis/events.txt has what a
 * real one told. */
#include "model/kv/redis/notices.h"

#include "model/kv/notes.h"
#include "model/kv/redis/changes.h"
#include "model/kv/redis/mirror.h"
#include "model/kv/state.h"
#include "replica/machine/feed.h"
#include "replica/machine/notices.h"

enum form {
    EACH,       /* every note by itself; a key that goes is a "del" */
    SET_TIMED,  /* the same, and the time that it was given is an "expire" */
    TAKEN_FROM, /* the event, and "del" behind it if that was the last element */
    STORED,     /* the event if the result is there, "del" if it took the place of a key */
    GIVEN_BY,   /* TAKEN_FROM, by a word among the arguments: lpop or rpop, zpopmin or zpopmax */
    LIST_MOVE,
    SET_MOVE,
    RENAMED,
    MOVED,
    COPIED,
    ADDED_TO_STREAM,
    IF_SHORTER, /* the event only if elements were removed */
    BY_NAME,    /* TAKEN_FROM, and the event is the command's name */
};

struct rule {
    const char *commands; /* parted by spaces */
    u32 class;
    const char *event;
    enum form form;
};

static const struct rule rules[] = {
    {"setex psetex q.lock", NOTICE_STRING, "set", SET_TIMED},
    {"set setnx getset mset msetex msetnx bitop q.origin|fill", NOTICE_STRING, "set", EACH},
    {"append", NOTICE_STRING, "append", EACH},
    {"setrange", NOTICE_STRING, "setrange", EACH},
    {"incr decr incrby decrby increx", NOTICE_STRING, "incrby", EACH},
    {"incrbyfloat", NOTICE_STRING, "incrbyfloat", EACH},
    {"setbit bitfield", NOTICE_STRING, "setbit", EACH},
    {"pfadd pfmerge", NOTICE_STRING, "pfadd", EACH},
    {"q.paillier|init", NOTICE_STRING, "paillier-init", EACH},
    {"q.paillier|add", NOTICE_STRING, "paillier-add", EACH},
    {"lpush lpushx", NOTICE_LIST, "lpush", TAKEN_FROM},
    {"rpush rpushx", NOTICE_LIST, "rpush", TAKEN_FROM},
    {"linsert", NOTICE_LIST, "linsert", TAKEN_FROM},
    {"lset", NOTICE_LIST, "lset", TAKEN_FROM},
    {"lrem", NOTICE_LIST, "lrem", TAKEN_FROM},
    {"ltrim", NOTICE_LIST, "ltrim", TAKEN_FROM},
    {"lpop blpop", NOTICE_LIST, "lpop", TAKEN_FROM},
    {"rpop brpop", NOTICE_LIST, "rpop", TAKEN_FROM},
    {"lmpop blmpop", NOTICE_LIST, "lpop left rpop right", GIVEN_BY},
    {"lmove blmove rpoplpush brpoplpush", NOTICE_LIST, "", LIST_MOVE},
    {"sadd", NOTICE_SET, "sadd", TAKEN_FROM},
    {"srem", NOTICE_SET, "srem", TAKEN_FROM},
    {"spop", NOTICE_SET, "spop", TAKEN_FROM},
    {"smove", NOTICE_SET, "", SET_MOVE},
    {"sinterstore", NOTICE_SET, "sinterstore", STORED},
    {"sunionstore", NOTICE_SET, "sunionstore", STORED},
    {"sdiffstore", NOTICE_SET, "sdiffstore", STORED},
    {"hset hmset hsetnx hsetex", NOTICE_HASH, "hset", TAKEN_FROM},
    {"hincrby", NOTICE_HASH, "hincrby", TAKEN_FROM},
    {"hincrbyfloat", NOTICE_HASH, "hincrbyfloat", TAKEN_FROM},
    {"hdel hgetdel", NOTICE_HASH, "hdel", TAKEN_FROM},
    {"hexpire hpexpire hexpireat hpexpireat hgetex", NOTICE_HASH, "hexpire", TAKEN_FROM},
    {"hpersist", NOTICE_HASH, "hpersist", TAKEN_FROM},
    {"zadd", NOTICE_ZSET, "zincr incr zadd", GIVEN_BY},
    {"geoadd", NOTICE_ZSET, "zadd", TAKEN_FROM},
    {"zincrby", NOTICE_ZSET, "zincr", TAKEN_FROM},
    {"zrem", NOTICE_ZSET, "zrem", TAKEN_FROM},
    {"zpopmin bzpopmin", NOTICE_ZSET, "zpopmin", TAKEN_FROM},
    {"zpopmax bzpopmax", NOTICE_ZSET, "zpopmax", TAKEN_FROM},
    {"zmpop bzmpop", NOTICE_ZSET, "zpopmin min zpopmax max", GIVEN_BY},
    {"zremrangebyrank", NOTICE_ZSET, "zremrangebyrank", TAKEN_FROM},
    {"zremrangebyscore", NOTICE_ZSET, "zremrangebyscore", TAKEN_FROM},
    {"zremrangebylex", NOTICE_ZSET, "zremrangebylex", TAKEN_FROM},
    {"zrangestore", NOTICE_ZSET, "zrangestore", STORED},
    {"zunionstore", NOTICE_ZSET, "zunionstore", STORED},
    {"zinterstore", NOTICE_ZSET, "zinterstore", STORED},
    {"zdiffstore", NOTICE_ZSET, "zdiffstore", STORED},
    {"geosearchstore", NOTICE_ZSET, "geosearchstore", STORED},
    {"georadius georadiusbymember", NOTICE_ZSET, "georadiusstore", STORED},
    {"sort", NOTICE_LIST, "sortstore", STORED},
    {"restore", NOTICE_GENERIC, "restore", COPIED},
    {"copy", NOTICE_GENERIC, "copy_to", COPIED},
    {"rename renamenx", NOTICE_GENERIC, "", RENAMED},
    {"move", NOTICE_GENERIC, "", MOVED},
    {"xadd", NOTICE_STREAM, "xadd", ADDED_TO_STREAM},
    {"xtrim", NOTICE_STREAM, "xtrim", TAKEN_FROM},
    {"xdel", NOTICE_STREAM, "xdel", TAKEN_FROM},
    {"xdelex xackdel", NOTICE_STREAM, "xdel", IF_SHORTER},
    {"xsetid", NOTICE_STREAM, "xsetid", TAKEN_FROM},
    {"xgroup|create", NOTICE_STREAM, "xgroup-create", TAKEN_FROM},
    {"xgroup|setid", NOTICE_STREAM, "xgroup-setid", TAKEN_FROM},
    {"xgroup|destroy", NOTICE_STREAM, "xgroup-destroy", TAKEN_FROM},
    {"xgroup|delconsumer", NOTICE_STREAM, "xgroup-delconsumer", TAKEN_FROM},
    {"json.set json.mset", NOTICE_MODULE, "json.set", TAKEN_FROM},
    {"json.del json.forget", NOTICE_MODULE, "json.del", TAKEN_FROM},
    {"json.arrappend json.arrinsert json.arrpop json.arrtrim json.clear json.merge json.numincrby "
     "json.nummultby json.strappend json.toggle",
     NOTICE_MODULE, "", BY_NAME},
};

/* Keys that are only removed, or told when to end; and those with notes of their own. */
static const struct rule others = {"", 0, NULL, EACH};

static bool has_word(const char *words, const char *word)
{
    size_t len = strlen(word);

    for (const char *at = words; (at = strstr(at, word)); at += len)
        if ((at == words || at[-1] == ' ') && (at[len] == ' ' || !at[len])) return true;
    return false;
}

static const struct rule *rule_of(const struct redis_command *cmd)
{
    for (u32 i = 0; cmd && i < ARRAY_LEN(rules); i++)
        if (has_word(rules[i].commands, cmd->name)) return &rules[i];
    return &others;
}

/* ---- telling ---- */

static void publish(struct kv_call *c, u32 class, str event, u8 db, str key)
{
    struct feed *feed = c->machine->kv->feed;
    struct notice n = {db, event, key};
    struct buf subject = {0};

    if (!feed_wants(feed, FEED_NOTICE) || (db && c->machine->kv->is_mirror)) return; /* a scan */
    notice_encode(&n, &subject);
    feed_add(feed, &(struct feed_event){FEED_NOTICE, class, buf_str(&subject)});
    buf_done(&subject);
}

static void tell(struct kv_call *c, u32 class, str event, u8 db, str key)
{
    if (class != NOTICE_NEW) changes_note(c, event, db, key);
    publish(c, class, event, db, key);
}

/* Subscribers get only "del" for a hash whose last field has expired. The records of the change
 * feed are replicated state, and keep the names that earlier releases gave them. */
static void tell_note(struct kv_call *c, u32 class, str event, const struct note *n)
{
    if (n->is_settled)
        changes_note(c, event, n->db, n->key);
    else
        tell(c, class, event, n->db, n->key);
}

static void tell_word(struct kv_call *c, u32 class, const char *event, const struct note *n)
{
    tell_note(c, class, str_of(event), n);
}

/* What is told of any command. True: that was all. */
static bool tell_common(struct kv_call *c, const struct note *n)
{
    switch (n->kind) {
    case NOTE_EXPIRED: tell_word(c, NOTICE_EXPIRED, "expired", n); return true;
    case NOTE_SETTLED: tell_word(c, NOTICE_HASH, "hexpired", n); return true;
    case NOTE_CONSUMER: tell_word(c, NOTICE_STREAM, "xgroup-createconsumer", n); return true;
    case NOTE_CREATED: tell_word(c, NOTICE_NEW, "new", n); return false;
    case NOTE_DATABASE: changes_note(c, str_of(c->command->name), n->db, n->key); return true;
    default: return false;
    }
}

/* Those that the handler named, or else the one of its rule. */
static void tell_events(struct kv_call *c, const struct rule *r, str usual, const struct note *n)
{
    if (!c->events) tell_note(c, r->class, usual, n);
    for (const char *at = c->events; at && *at; at += *at == ' ') {
        str event = str_from(at, strcspn(at, " "));
        bool is_generic = str_equal(event, STR("expire")) || str_equal(event, STR("persist"));
        tell_note(c, is_generic ? NOTICE_GENERIC : r->class, event, n);
        at += event.len;
    }
}

static void tell_each(struct kv_call *c, const struct rule *r, const struct note *n)
{

    if (n->kind == NOTE_REMOVED && !c->command) {
        tell_word(c, NOTICE_EVICTED, "evicted", n); /* nobody else removes keys without a command */
    } else if (n->kind == NOTE_REMOVED) {
        tell_word(c, NOTICE_GENERIC, "del", n);
    } else if (n->kind == NOTE_TIMED) {
        tell_word(c, NOTICE_GENERIC, n->ends ? "expire" : "persist", n);
    } else if (r->event) {
        tell_events(c, r, str_of(r->event), n);
        if (r->form == SET_TIMED && n->ends) tell_word(c, NOTICE_GENERIC, "expire", n);
    } else if (c->command) { /* Redis tells nobody */
        changes_note(c, str_of(c->command->name), n->db, n->key);
        if (c->command->run == cmd_q_link_apply)
            publish(c, NOTICE_GENERIC, STR(MIRROR_EVENT), n->db, n->key);
    }
}

/* "a x b y": event a if x is among the arguments, else b. */
static str event_given(const struct kv_call *c, const char *words)
{
    const char *word = strchr(words, ' ') + 1, *behind = strchr(word, ' ');
    str first = str_from(words, (size_t)(word - 1 - words));

    for (u32 i = 2; i < c->argc; i++)
        if (str_equal_word(c->argv[i], str_from(word, (size_t)(behind - word)))) return first;
    return str_from(behind + 1, strcspn(behind + 1, " "));
}

static void tell_taken(struct kv_call *c, const struct rule *r, const struct note *n)
{
    str event = r->form == GIVEN_BY ? event_given(c, r->event)
                                    : str_of(r->form == BY_NAME ? c->command->name : r->event);

    if (r->form == IF_SHORTER && n->more >= 0) {
        changes_note(c, str_of(c->command->name), n->db, n->key);
        return;
    }
    tell_events(c, r, event, n);
    if (n->kind == NOTE_REMOVED) tell_word(c, NOTICE_GENERIC, "del", n);
    if (r->form == ADDED_TO_STREAM && n->more != 1) tell_word(c, NOTICE_STREAM, "xtrim", n);
}

/* ---- commands with several notes that belong together ---- */

struct end { /* what became of one key */
    bool touched, created, removed;
    struct note note; /* the last one */
};

static struct end end_of(const struct kv_call *c, u8 db, str key)
{
    struct reader r = reader_of(buf_str(&c->machine->kv->notes));
    struct end e = {.note = {.db = db, .key = key}};
    struct note n;

    while (notes_next(&r, &n)) {
        if (n.kind > NOTE_REMOVED || n.db != db || !str_equal(n.key, key)) continue;
        e.created = n.kind == NOTE_CREATED && !e.touched;
        e.removed = n.kind == NOTE_REMOVED;
        e.touched = true;
        e.note = n;
    }
    return e;
}

static void tell_stored(struct kv_call *c, const struct rule *r, str key)
{
    struct end e = end_of(c, c->db, key);

    if (e.created) tell_word(c, NOTICE_NEW, "new", &e.note);
    if (e.removed)
        tell_word(c, NOTICE_GENERIC, "del", &e.note);
    else if (e.touched)
        tell_word(c, r->class, r->event, &e.note);
}

static void tell_list_move(struct kv_call *c)
{
    struct end from = end_of(c, c->db, c->argv[1]), to = end_of(c, c->db, c->argv[2]);
    bool by_name = c->argc < 5; /* RPOPLPUSH */
    bool from_left = !by_name && str_is_word(c->argv[3], "left");
    bool to_left = by_name || str_is_word(c->argv[4], "left");

    if (!from.touched) return;
    if (to.created) tell_word(c, NOTICE_NEW, "new", &to.note);
    tell_word(c, NOTICE_LIST, to_left ? "lpush" : "rpush", &to.note);
    tell_word(c, NOTICE_LIST, from_left ? "lpop" : "rpop", &from.note);
    if (from.removed) tell_word(c, NOTICE_GENERIC, "del", &from.note);
}

static void tell_set_move(struct kv_call *c)
{
    struct end from = end_of(c, c->db, c->argv[1]), to = end_of(c, c->db, c->argv[2]);

    if (!from.touched || str_equal(c->argv[1], c->argv[2])) return;
    tell_word(c, NOTICE_SET, "srem", &from.note);
    if (from.removed) tell_word(c, NOTICE_GENERIC, "del", &from.note);
    if (to.created) tell_word(c, NOTICE_NEW, "new", &to.note);
    if (to.touched) tell_word(c, NOTICE_SET, "sadd", &to.note);
}

/* The key that it made; false: there is none. */
static bool made_by(const struct kv_call *c, struct note *out)
{
    struct reader r = reader_of(buf_str(&c->machine->kv->notes));

    while (notes_next(&r, out))
        if (out->kind == NOTE_CREATED) return true;
    return false;
}

/* Redis removes what was there, so it always makes a new key. */
static void tell_made(struct kv_call *c, const struct rule *r)
{
    static const char *const words[][2] = {
        [RENAMED] = {"rename_from", "rename_to"}, [MOVED] = {"move_from", "move_to"}};
    struct note n;

    if (!made_by(c, &n)) return;
    tell_word(c, NOTICE_NEW, "new", &n);
    if (r->form == COPIED) {
        tell_word(c, r->class, r->event, &n);
        return;
    }
    tell(c, r->class, str_of(words[r->form][0]), c->db, c->argv[1]);
    tell_word(c, r->class, words[r->form][1], &n);
}

/* The destination of a STORE: the only key that changes. */
static str stored_key(const struct kv_call *c)
{
    struct reader r = reader_of(buf_str(&c->machine->kv->notes));
    struct note n;

    while (notes_next(&r, &n))
        if (n.kind <= NOTE_REMOVED) return n.key;
    return (str){0};
}

static void tell_together(struct kv_call *c, const struct rule *r)
{
    switch (r->form) {
    case STORED: tell_stored(c, r, stored_key(c)); break;
    case LIST_MOVE: tell_list_move(c); break;
    case SET_MOVE: tell_set_move(c); break;
    default: tell_made(c, r); break;
    }
}

static bool is_together(enum form form)
{
    return form == STORED || form == LIST_MOVE || form == SET_MOVE || form == RENAMED ||
           form == MOVED || form == COPIED;
}

void notices_tell(struct kv_call *c)
{
    struct kv *kv = c->machine->kv;
    struct reader notes = reader_of(buf_str(&kv->notes));
    const struct rule *r = rule_of(c->command);
    bool together = is_together(r->form), settled = false;
    struct note n;

    while (notes_next(&notes, &n)) {
        settled |= n.kind == NOTE_DATABASE;
        if (n.kind == NOTE_DUPLICATE) {
            changes_note(c, STR("xadd-duplicate"), n.db, n.key);
            break;
        }
        if (n.is_settled) publish(c, NOTICE_GENERIC, STR("del"), n.db, n.key);
        if (together && n.kind <= NOTE_REMOVED) continue;
        if (tell_common(c, &n)) continue;
        if (r->form == EACH || r->form == SET_TIMED)
            tell_each(c, r, &n);
        else
            tell_taken(c, r, &n);
    }
    if (together) tell_together(c, r);
    if (UNLIKELY(settled)) view_keep_told(c->view); /* this is not taken back, whatever follows */
    buf_clear(&kv->notes);
    if (kv->notes.cap > MIB) buf_done(&kv->notes);
}
