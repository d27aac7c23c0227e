/* A member may be backed up once it has a signed checkpoint with every write that was acknowledged
 * before the backup asked. Q.PROOF waits for such a checkpoint, so the member sends one. */
#include "server/engine/ledger/ledgers_internal.h"

#define CONFIRMED_FOR (10 * NANOS_SEC)

static void on_proof(struct gateway_request *request, const struct gateway_reply *reply)
{
    struct ledgers *l = CONTAINER_OF(request, struct ledgers, backup_proof);

    if (reply->bytes.len && reply->bytes.at[0] == '$')
        l->backup_confirmed_until = ledgers_self(l)->now + CONFIRMED_FOR;
}

bool ledgers_may_back_up(struct engine *e)
{
    struct ledgers *l = ledgers_from(e);

    if (!l->core) return false;
    if (ledgers_self(l)->now < l->backup_confirmed_until) return true;
    if (l->backup_proof.asked) return false;
    l->backup_proof = (struct gateway_request){
        .kind = GATEWAY_READ,
        .entry = replica_set_entry((str[]){STR("q.proof"), STR("")}, 2),
        .done = on_proof};
    e->ops->submit(e, &l->backup_proof);
    return false;
}

void ledgers_note_backup(struct engine *e)
{
    struct ledgers *l = ledgers_from(e);

    e->ops->cancel(e, &l->backup_proof);
    l->backup_confirmed_until = 0;
}
