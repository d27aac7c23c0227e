/* See rocks_table.h. */
#include "storage/store/rocks_table.h"

#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <rocksdb/db.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/table.h>
#include <sys/file.h>
#include <unistd.h>

using namespace rocksdb;

namespace
{
/* A handle of the C interface is a struct whose only member points to the object. */
DB *db_of(rocksdb_t *db) { return *reinterpret_cast<DB **>(db); }

char *text_of(const Status &status)
{
    return status.ok() ? nullptr : strdup(status.ToString().c_str());
}

/* Without a block cache, so that every byte comes from the file. */
Options reader_options(rocksdb_t *db)
{
    BlockBasedTableOptions table;
    Options options;

    table.no_block_cache = true;
    options.table_factory.reset(NewBlockBasedTableFactory(table));
    options.env = db_of(db)->GetEnv();
    return options;
}

/* The database does not know this reader, so a compaction may delete the file. The shared lock
 * keeps rocks_sweep.c from truncating the file then: RocksDB aborts on a short read. */
class table_reader : public SstFileReader
{
  public:
    table_reader(rocksdb_t *db, const char *path)
        : SstFileReader(reader_options(db)), fd(open(path, O_RDONLY | O_CLOEXEC))
    {
        /* The lock fails only for a deleted file, or where the sweep gets no lock either. */
        if (fd >= 0) (void)flock(fd, LOCK_SH | LOCK_NB);
        opened = fd < 0 ? Status::IOError(path, strerrordesc_np(errno)) : Open(path);
    }
    ~table_reader()
    {
        if (fd >= 0) close(fd);
    }

    Status opened;

  private:
    const int fd;
};
} // namespace

char *rocks_table_read(rocksdb_t *db, const char *path, rocks_row_fn visit, void *context,
                       uint64_t *skipped_bytes)
{
    table_reader reader(db, path);
    const ReadOptions how;

    if (!reader.opened.ok()) return text_of(reader.opened);
    const std::unique_ptr<Iterator> it(reader.NewIterator(how));
    uint64_t rows = 0, value_bytes = 0;
    for (it->SeekToFirst(); it->Valid(); it->Next(), rows++) {
        const Slice key = it->key(), value = it->value();
        if (!visit(context, key.data(), key.size(), value.data(), value.size())) return nullptr;
        value_bytes += value.size();
    }
    const auto table = reader.GetTableProperties();
    if (rows + table->num_deletions < table->num_entries)
        *skipped_bytes += table->raw_value_size - value_bytes;
    return text_of(it->status());
}

char *rocks_table_verify(rocksdb_t *db, const char *path, size_t read_bytes)
{
    table_reader reader(db, path);
    ReadOptions how;

    how.readahead_size = read_bytes;
    return text_of(reader.opened.ok() ? reader.VerifyChecksum(how) : reader.opened);
}

char *rocks_table_rewrite(rocksdb_t *db, const char *path, int level)
{
    CompactionOptions how;

    how.compression = kNoCompression;
    if (level) how.output_file_size_limit = db_of(db)->GetOptions().target_file_size_base;
    return text_of(db_of(db)->CompactFiles(how, {path}, level));
}

char *rocks_table_ingest(rocksdb_t *db, char *const *paths, size_t count, bool moves)
{
    IngestExternalFileOptions how;

    how.move_files = moves;
    /* The manifest has each file's sequence number. RocksDB 7 would also write the number into the
     * file, and flush the file while it holds the mutex that the event loop needs for a scan. */
    how.write_global_seqno = false;
    return text_of(db_of(db)->IngestExternalFile({paths, paths + count}, how));
}
