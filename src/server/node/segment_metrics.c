/* See segment_metrics.h. */
#include "server/node/segment_metrics.h"

#include "server/self/metric.h"

static void put_gauges(const struct segment_pool_stats *s, struct buf *out)
{
    metric_gauge(out, "segment_files", "Segment files of the topic replicas on this node.",
                 s->files);
    metric_gauge(out, "segment_bytes", "Size of the segment files.", s->disk_bytes);
    metric_gauge(out, "segment_damaged_files",
                 "Segment files that are missing or cannot be read in full.", s->damaged_files);
    metric_gauge(out, "segment_open_files", "Segment files that stay open until their next sync.",
                 s->open_files);
    metric_gauge(out, "segment_queued_bytes",
                 "Memory of the batches that wait to be written to segment files.", s->dirty_bytes);
    metric_gauge(out, "segment_cache_bytes", "Memory of the cached batches.", s->cache_bytes);
    metric_gauge(out, "segment_index_bytes", "Memory of the indexes of segment files.",
                 s->index_bytes);
}

void segment_metrics(const struct segment_pool *pool, struct buf *out)
{
    const struct segment_pool_stats *s = segment_pool_stats(pool);

    put_gauges(s, out);
    metric_counter(out, "segment_written_bytes_total", "Bytes appended to segment files.",
                   s->written_bytes);
    metric_counter(out, "segment_syncs_total", "Syncs of appended bytes.", s->syncs);
    metric_counter(out, "segment_cache_hits_total", "Runs of batches that reads took from memory.",
                   s->cache_hits);
    metric_counter(out, "segment_reads_total",
                   "Reads of segment files for requests, including read-ahead.", s->cache_misses);
    metric_counter(out, "segment_read_bytes_total", "Bytes of those reads.", s->read_bytes);
    metric_counter(out, "segment_rewritten_bytes_total",
                   "Bytes written by compaction and key rotation.", s->rewritten_bytes);
    metric_counter(out, "segment_deleted_files_total", "Segment files that were deleted.",
                   s->deleted_files);
    metric_counter(out, "segment_scrubbed_bytes_total",
                   "Bytes whose checksums the scrubber has verified.", s->scrubbed_bytes);
    metric_counter(out, "segment_scrub_rounds_total",
                   "Completed rounds of the scrubber over all segment files.", s->scrub_rounds);
}
