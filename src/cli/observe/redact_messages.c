/* The allow-list of log messages and events, by their beginning. A message that is not listed is
 * hashed whole, so a new one cannot leak by default. List a message as whole only if none of its
 * arguments can hold a key, a value, a credential or text from a client or another service. */
#include "cli/observe/redact.h"

/* Only the text here is kept. In both lists, `%` stands for a number and `*` for a word. */
static const char *const beginnings[] = {
    "DEBUG ",
    "a Kafka client is refused: ",
    "a link fails ",
    "a link has lost its position ",
    "a purge has ",
    "access: this node cannot parse the rules of user ",
    "an object has too few intact fragments: ",
    "consistency violation ",
    "encryption: ",
    "kafka: connection closed ",
    "partition % is not split or merged: ",
    "the metadata service refused a change: ",
    "the trace collector does not accept traces ",
};

static const char *const whole[] = {
    "* is on a file system mounted with discard: ",
    "--peers names node ",
    "MEMORY_LOSS ",
    "SIGHUP: ",
    "TLS failed with ",
    "UDP ",
    "a PROXY header was refused ",
    "a fragment is damaged: ",
    "a pending write to an origin has lost its value ",
    "a snapshot of the store lacks ",
    "all members have the cluster's secret",
    "an entry cannot be read back ",
    "anomaly ",
    "any host can connect as a member",
    "asking ",
    "backup: cannot read ",
    "backup: partition % had ",
    "cannot decode a frame ",
    "cannot join through ",
    "cannot record this node's lease ",
    "cannot start a thread ",
    "cannot update this node's lease ",
    "cannot write fragments in ",
    "catch-up ",
    "certificates ",
    "chunk group % has lost ",
    "clock right again ",
    "clock wrong ",
    "clocks differ",
    "clocks of a majority agree again",
    "created topic ",
    "damaged records ",
    "disk full: ",
    "disk has space again: ",
    "disk stalls ",
    "entry % needs a newer program",
    "file call failed ",
    "file descriptors run short",
    "follows part=",
    "founding the cluster ",
    "hands leadership over: ",
    "joined as node ",
    "keyspace % cannot run",
    "leads part=",
    "ledger ",
    "ledger: ",
    "listen failed ",
    "log damaged: ",
    "member is ",
    "members part=",
    "merged part=",
    "new data is now encrypted",
    "no space for ",
    "node % has a new disk",
    "node % has new addresses ",
    "node % leads the metadata service ",
    "node starts ",
    "node stops",
    "other machines are served without a password",
    "partition % cannot continue",
    "partition % is not merged: ",
    "partition % needs a snapshot: ",
    "partition %: its old rows ",
    "partition %: replica % ",
    "peer connected ",
    "peer refused: ",
    "plan: ",
    "receiving records ",
    "records received ",
    "recovering: an unclean stop ",
    "redis: connection dropped ",
    "replica healed ",
    "rows are lost",
    "rows damaged: ",
    "segment file is damaged ",
    "snapshot begins ",
    "snapshot installed ",
    "snapshot not taken ",
    "snapshot taken ",
    "space again: ",
    "split part=",
    "the advisory duties go to ",
    "the audit log cannot be written",
    "the certificate ",
    "the clock of another machine ",
    "the cluster has a new secret generation=",
    "the cluster is not founded yet",
    "the code is not locked in memory, ",
    "the directory is an older copy ",
    "the directory's file ",
    "the event loop stalled ",
    "the file `map` ",
    "the file system refuses O_DIRECT",
    "the keyspace of ledger partition ",
    "the log file cannot be reopened ",
    "the log's output was blocked ",
    "the log's timestamps ",
    "the metric history cannot be saved",
    "the node continues with the remaining data",
    "the node restarts",
    "the node stops ",
    "the node will not restart ",
    "the nodes have no secret yet",
    "the operation on partition % makes no progress: ",
    "the records of a snapshot ",
    "the store has lost data ",
    "the store is damaged: the node restarts",
    "this machine's clock ",
    "this new node adopts ",
    "this replica ",
    "token keys loaded ",
    "uncommitted entries were rewritten ",
    "wal: ",
};

static bool is_in_run(char wildcard, u8 byte)
{
    return wildcard == '%' ? byte >= '0' && byte <= '9' : byte != ' ';
}

/* The length of the match at the start of `message`; 0: there is none. */
static size_t match(const char *pattern, str message)
{
    size_t at = 0;

    for (; *pattern; pattern++) {
        size_t before = at;
        if (*pattern == '%' || *pattern == '*')
            while (at < message.len && is_in_run(*pattern, message.at[at])) at++;
        else
            at += at < message.len && message.at[at] == (u8)*pattern;
        if (at == before) return 0;
    }
    return at;
}

size_t redact_safe_bytes(str message)
{
    for (size_t i = 0; i < ARRAY_LEN(beginnings); i++) {
        size_t len = match(beginnings[i], message);
        if (len) return len;
    }
    for (size_t i = 0; i < ARRAY_LEN(whole); i++)
        if (match(whole[i], message)) return message.len;
    return 0;
}
