/* Maintenance.Snapshot: the keys and leases as of one revision, as a file that `quorate restore`
 * takes (docs/formats/mvcc.md). The next piece is read when the client has taken the last one, so a
 * snapshot needs little memory and holds up no write.
 *
 * The leader serves the pieces, and meanwhile keeps the rows of that revision from compaction. If no
 * leader answers, the local replica serves the rest. */
#include "frontend/etcd/frontend.h"
#include "frontend/etcd/permissions.h"
#include "model/core/hidden.h"
#include "replica/machine/backup.h"
#include "security/crypt/sha256.h"
#include "server/gateway/routes.h"

#define BLOB_BYTES (32 * KIB)

struct snapshot {
    struct etcd_call call;
    struct sha256 *sha;
    struct buf next; /* the request for the next piece */
    struct level level;
    u64 revision;
    u64 file_bytes, rows, row_bytes;
};

static struct snapshot *snapshot_of(struct etcd_call *call)
{
    return CONTAINER_OF(call, struct snapshot, call);
}

static void send_blob(struct snapshot *s, str blob, u64 remaining)
{
    Etcdserverpb__ResponseHeader header = etcd_header(s->call.endpoint, s->revision);
    Etcdserverpb__SnapshotResponse response = ETCDSERVERPB__SNAPSHOT_RESPONSE__INIT;
    char version[] = ETCD_VERSION;

    response.header = &header;
    response.remaining_bytes = remaining;
    response.blob = (ProtobufCBinaryData){blob.len, (u8 *)blob.at};
    response.version = version;
    grpc_call_send(&s->call.grpc, &response.base);
}

/* The file's length is not known in advance, so `remaining_bytes` counts only what is. */
static void send_bytes(struct snapshot *s, str bytes)
{
    sha256_add(s->sha, bytes);
    s->file_bytes += bytes.len;
    for (size_t at = 0; at < bytes.len; at += BLOB_BYTES) {
        size_t len = size_min(bytes.len - at, BLOB_BYTES);
        send_blob(s, str_from(bytes.at + at, len), bytes.len - at - len + SHA256_BYTES);
    }
}

static void send_block(struct snapshot *s, u32 rows, str payload)
{
    u8 head[BACKUP_BLOCK_HEAD_BYTES];

    backup_block_head_encode(rows, payload, head);
    send_bytes(s, str_from(head, sizeof head));
    send_bytes(s, payload);
    s->rows += rows;
    s->row_bytes += payload.len;
}

static void send_header(struct snapshot *s)
{
    const struct etcd_endpoint *e = s->call.endpoint;
    u8 header[BACKUP_HEADER_BYTES];

    backup_header_encode(BACKUP_FILE_SNAPSHOT, e->keyspace, e->part, s->revision, header);
    send_bytes(s, str_from(header, sizeof header));
}

/* The keyspace's row gives a restore the settings. Earlier releases take it for padding. */
static void send_settings(struct snapshot *s)
{
    const struct core *map = routes_map(s->call.endpoint->frontend->routes);
    const struct core_keyspace *k = core_keyspace(map, s->call.endpoint->keyspace);
    struct buf row = {0};

    if (!k) return;
    struct core_keyspace copy = *k;
    copy.key.len = 0;
    copy.lineage = core_keyspace_lineage(map, k);
    buf_append_u32(&row, 0);
    core_keyspace_encode(&copy, &row);
    put_u32(buf_bytes(&row), (u32)(row.len - sizeof(u32)));
    send_bytes(s, buf_str(&row));
    buf_done(&row);
}

/* etcdctl accepts a file whose length is a multiple of 512, plus a SHA-256. */
static void send_end(struct snapshot *s)
{
    static const u8 zeros[BACKUP_SNAPSHOT_UNIT];
    u8 totals[16], sum[SHA256_BYTES];

    put_u64(totals, s->rows);
    put_u64(totals + 8, s->row_bytes);
    send_block(s, 0, str_from(totals, sizeof totals));
    send_settings(s);
    send_bytes(s, str_from(zeros, round_up(s->file_bytes, sizeof zeros) - s->file_bytes));
    sha256_end(s->sha, sum);
    send_blob(s, str_from(sum, sizeof sum), 0);
    grpc_call_finish(&s->call.grpc, GRPC_OK, NULL);
}

static void on_piece(struct etcd_call *call, struct mvcc_reply *reply)
{
    struct snapshot *s = snapshot_of(call);
    struct mvcc_records records;

    if (mvcc_records_decode(reply->body, &records)) {
        etcd_call_fail(call, ETCD_INTERNAL);
        return;
    }
    s->revision = records.next.revision;
    buf_clear(&s->next);
    if (!s->file_bytes) send_header(s);
    if (records.count) send_block(s, records.count, records.bytes);
    if (!records.next.resume.len) {
        send_end(s);
        return;
    }
    mvcc_encode_export(&records.next, &s->next);
    grpc_call_want_writable(&call->grpc);
}

static void read_piece(struct etcd_call *call)
{
    struct snapshot *s = snapshot_of(call);

    if (s->next.len && !call->request.entry)
        etcd_call_read(call, buf_str(&s->next), s->level, on_piece);
}

static void on_error(struct etcd_call *call, enum etcd_error error)
{
    struct snapshot *s = snapshot_of(call);

    if (s->level.kind == LEVEL_LOCAL || (error != ETCD_NO_LEADER && error != ETCD_TIMEOUT)) {
        etcd_call_fail(call, error);
        return;
    }
    s->level = ETCD_SERIALIZABLE;
    read_piece(call);
}

static void on_message(struct etcd_call *call, const ProtobufCMessage *message)
{
    struct snapshot *s = snapshot_of(call);

    (void)message;
    if (!etcd_may_administer(call, AUTH_ADMIN_BACKUP, true)) return;
    s->sha = sha256_new();
    s->level = ETCD_LINEARIZABLE;
    call->on_error = on_error;
    mvcc_encode_export(&(struct mvcc_export){0}, &s->next);
    read_piece(call);
}

static void on_close(struct etcd_call *call)
{
    struct snapshot *s = snapshot_of(call);

    sha256_free(s->sha);
    buf_done(&s->next);
}

static const struct etcd_method methods[] = {
    {.grpc = {.path = "/etcdserverpb.Maintenance/Snapshot",
              .json_paths = {"/v3/maintenance/snapshot"},
              .request = &etcdserverpb__snapshot_request__descriptor,
              .response = &etcdserverpb__snapshot_response__descriptor,
              .server_streams = true},
     .call_bytes = sizeof(struct snapshot),
     .on_message = on_message,
     .on_writable = read_piece,
     .on_close = on_close},
};

const struct etcd_service etcd_snapshot_service = {.methods = methods,
                                                   .method_count = ARRAY_LEN(methods)};
