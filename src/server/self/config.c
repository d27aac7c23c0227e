#include "server/self/config.h"

#include <stdio.h>

size_t node_frame_bytes_max(const struct node_config *c) { return 2 * c->value_bytes_max + MIB; }

void node_config_defaults(struct node_config *c)
{
    *c = (struct node_config){
        .redis_port = 6379,
        .peer_port = 7379,
        .admin_port = 8379,
        .objects = {64 * KIB, 64 * KIB, 64 * MIB, 5 * MIB},
        .etcd_progress_interval = 600 * NANOS_SEC,
        .etcd_request_bytes_max = 1536 * KIB,
        .etcd_stream_bytes_max = MIB,
        .etcd_ring_bytes = 32 * MIB,
        .etcd_piece_bytes = MIB,
        .kafka_idle_timeout = 600 * NANOS_SEC,
        .memory_bytes = 1024 * MIB,
        .value_bytes_max = 16 * MIB,
        .clients_max = 10000,
        .redis_version = REDIS_VERSION,
        .window_bytes_min = 256 * KIB,
        .wal_segment_bytes = 64 * MIB,
        .catch_up_bytes_min = 64 * MIB,
        .wal_units_in_flight = 2,
        .log_bytes_max = 256 * MIB,
        .reserve_bytes = 12 * MIB,
        .snapshot_chunk_bytes = 256 * KIB,
        .checkpoint_dirty_bytes = 64 * MIB,
        .checkpoint_every = 60 * NANOS_SEC,
        .election_timeout_min = 300 * NANOS_MS,
        .election_timeout_max = 600 * NANOS_MS,
        .heartbeat_every = 60 * NANOS_MS,
        .lease = 300 * NANOS_MS,
        .drift_ppm = NODE_DRIFT_PPM,
        .clock_offset_max = 5 * NANOS_SEC,
        .entry_steps = 500000,
        .turn_steps = 20000,
        .entry_time_max = 60 * NANOS_SEC,
        .request_timeout = 1500 * NANOS_MS,
        .hot_key_reads = 500,
        .history_interval = 10 * NANOS_SEC,
    };
    snprintf(c->host, sizeof c->host, "127.0.0.1");
}
