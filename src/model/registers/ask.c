#include "model/registers/registers.h"

#include "replica/machine/entry.h"

static void put_ballot(struct buf *out, struct ballot b)
{
    buf_append_u64(out, b.time);
    buf_append_u64(out, b.actor);
}

static struct ballot get_ballot(struct reader *r)
{
    u64 time = reader_u64(r);
    return (struct ballot){time, reader_u64(r)};
}

static struct rcbuf *command_entry(const str *argv, u32 argc)
{
    struct buf body = {0};

    entry_encode_command(0, argv, argc, &body);
    struct rcbuf *entry = entry_make(
        &(struct entry){.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .body = buf_str(&body)});
    buf_done(&body);
    return entry;
}

struct rcbuf *register_entry(str key, const struct paxos_ask *ask)
{
    struct buf what = {0};

    buf_append_u8(&what, (u8)ask->kind);
    buf_append_u64(&what, ask->epoch);
    put_ballot(&what, ask->ballot);
    put_ballot(&what, ask->kind >= PAXOS_ACCEPT ? ask->next : ask->have);
    const str argv[] = {STR("register"), key, buf_str(&what), ask->state};
    struct rcbuf *entry = command_entry(argv, ask->kind == PAXOS_ACCEPT ? 4 : 3);
    buf_done(&what);
    return entry;
}

void register_reads_add(struct buf *reads, str key, struct ballot have)
{
    buf_append_u32(reads, (u32)key.len);
    buf_append_str(reads, key);
    put_ballot(reads, have);
}

struct rcbuf *register_reads_entry(u64 epoch, str reads)
{
    struct buf argument = {0};

    buf_append_u64(&argument, epoch);
    buf_append_str(&argument, reads);
    struct rcbuf *entry = command_entry((const str[]){STR(REGISTER_READS), buf_str(&argument)}, 2);
    buf_done(&argument);
    return entry;
}

struct register_reads register_reads_of(str argument)
{
    struct register_reads r = {.in = reader_of(argument), .ask.kind = PAXOS_READ};

    r.ask.epoch = reader_u64(&r.in);
    return r;
}

bool register_reads_next(struct register_reads *r)
{
    r->key = reader_str(&r->in, reader_u32(&r->in));
    r->ask.have = get_ballot(&r->in);
    return !r->in.bad;
}

err register_ask_decode(str bytes, struct paxos_ask *out)
{
    struct reader r = reader_of(bytes);

    *out = (struct paxos_ask){.kind = (enum paxos_kind)reader_u8(&r)};
    out->epoch = reader_u64(&r);
    out->ballot = get_ballot(&r);
    *(out->kind >= PAXOS_ACCEPT ? &out->next : &out->have) = get_ballot(&r);
    return out->kind < PAXOS_READ || out->kind > PAXOS_LIST ? ERR_MALFORMED : reader_end(&r);
}

void register_said_encode(const struct paxos_said *said, struct buf *out)
{
    buf_append_u8(out, said->agrees);
    put_ballot(out, said->promised);
    put_ballot(out, said->accepted);
    buf_append_str(out, said->state);
}

err register_said_decode(str bytes, struct paxos_said *out)
{
    struct reader r = reader_of(bytes);
    u8 agrees = reader_u8(&r);

    *out = (struct paxos_said){.agrees = agrees == 1};
    out->promised = get_ballot(&r);
    out->accepted = get_ballot(&r);
    out->state = reader_str(&r, reader_left(&r));
    return r.bad || agrees > 1 ? ERR_MALFORMED : OK;
}
