/* See rocks_cipher.h. A file system between RocksDB and the real one: it leaves names, links and locks alone, and puts a header in
 * front of files that have keys or values of users (crypt/file.h). The others are texts of RocksDB: CURRENT, OPTIONS, LOG and so on. */
#include "storage/store/rocks_cipher.h"

#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <cstring>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/utilities/object_registry.h>
#include <rocksdb/version.h>

using namespace rocksdb;

namespace
{
using str_t = std::string;
using debug = IODebugContext;
#if ROCKSDB_MAJOR >= 9
using read_callback = std::function<void(FSReadRequest &, void *)>;
#else
using read_callback = std::function<void(const FSReadRequest &, void *)>;
#endif

const size_t PIECE =
    256 * 1024; /* RocksDB's bytes are not ours to change: they are encrypted into a copy */

bool has_users_bytes(const str_t &path)
{
    str_t name = path.substr(path.rfind('/') + 1);
    return name.rfind("MANIFEST-", 0) == 0 ||
           (name.size() > 4 && name.compare(name.size() - 4, 4, ".sst") == 0);
}

IOStatus locked(const str_t &path, crypt_file_kind kind)
{
    if (kind == CRYPT_FILE_LOCKED) return IOStatus::IOError(ROCKS_LOCKED, path);
    return IOStatus::Corruption("the header of an encrypted file", path);
}

/* Shared by all kinds of files: the bytes of one call, there and back. */
struct turner {
    crypt_file f;

    /* What was read lies in `scratch`, and is the caller's. */
    void back(uint64_t offset, Slice *result, char *scratch) const
    {
        if (!f.cipher || result->empty()) return;
        crypt_file_turn(&f, offset, result->data(), scratch, result->size());
        *result = Slice(scratch, result->size());
    }
    uint64_t at(uint64_t offset) const { return offset + crypt_file_offset(&f); }
};

class sequential_file : public FSSequentialFileOwnerWrapper
{
  public:
    sequential_file(std::unique_ptr<FSSequentialFile> &&t, const crypt_file &f)
        : FSSequentialFileOwnerWrapper(std::move(t)), turn{f}
    {
    }

    IOStatus Read(size_t n, const IOOptions &o, Slice *result, char *scratch, debug *d) override
    {
        IOStatus s = target()->Read(n, o, result, scratch, d);
        if (!s.ok()) return s;
        turn.back(offset, result, scratch);
        offset += result->size();
        return s;
    }
    IOStatus Skip(uint64_t n) override
    {
        offset += n;
        return target()->Skip(n);
    }
    IOStatus PositionedRead(uint64_t from, size_t n, const IOOptions &o, Slice *result,
                            char *scratch, debug *d) override
    {
        IOStatus s = target()->PositionedRead(turn.at(from), n, o, result, scratch, d);
        if (s.ok()) turn.back(from, result, scratch);
        return s;
    }

  private:
    turner turn;
    uint64_t offset = 0;
};

class random_file : public FSRandomAccessFileOwnerWrapper
{
  public:
    random_file(std::unique_ptr<FSRandomAccessFile> &&t, const crypt_file &f)
        : FSRandomAccessFileOwnerWrapper(std::move(t)), turn{f}
    {
    }

    IOStatus Read(uint64_t from, size_t n, const IOOptions &o, Slice *result, char *scratch,
                  debug *d) const override
    {
        IOStatus s = target()->Read(turn.at(from), n, o, result, scratch, d);
        if (s.ok()) turn.back(from, result, scratch);
        return s;
    }
    IOStatus MultiRead(FSReadRequest *all, size_t count, const IOOptions &o, debug *d) override
    {
        return FSRandomAccessFile::MultiRead(all, count, o, d); /* one by one */
    }
    IOStatus ReadAsync(FSReadRequest &r, const IOOptions &o, read_callback done, void *context,
                       void **handle, IOHandleDeleter *deleter, debug *d) override
    {
        return FSRandomAccessFile::ReadAsync(r, o, done, context, handle, deleter, d);
    }
    IOStatus Prefetch(uint64_t from, size_t n, const IOOptions &o, debug *d) override
    {
        return target()->Prefetch(turn.at(from), n, o, d);
    }
    IOStatus InvalidateCache(size_t from, size_t n) override
    {
        return target()->InvalidateCache(turn.at(from), n);
    }

  private:
    turner turn;
};

class writable_file : public FSWritableFileOwnerWrapper
{
  public:
    writable_file(std::unique_ptr<FSWritableFile> &&t, const crypt_file &f, uint64_t size)
        : FSWritableFileOwnerWrapper(std::move(t)), turn{f}, end(size)
    {
    }

    IOStatus Append(const Slice &data, const IOOptions &o, debug *d) override
    {
        for (size_t done = 0, n; done < data.size(); done += n) {
            n = std::min(PIECE, data.size() - done);
            if (copy.size() < n) copy.resize(n);
            crypt_file_turn(&turn.f, end, data.data() + done, &copy[0], n);
            IOStatus s = target()->Append(Slice(copy.data(), n), o, d);
            if (!s.ok()) return s;
            end += n;
        }
        return IOStatus::OK();
    }
    IOStatus Append(const Slice &data, const IOOptions &o, const DataVerificationInfo &,
                    debug *d) override
    {
        return Append(data, o, d);
    }
    /* For direct writes alone, which the store does not ask for. */
    IOStatus PositionedAppend(const Slice &, uint64_t, const IOOptions &, debug *) override
    {
        return IOStatus::NotSupported("encrypted");
    }
    IOStatus PositionedAppend(const Slice &, uint64_t, const IOOptions &,
                              const DataVerificationInfo &, debug *) override
    {
        return IOStatus::NotSupported("encrypted");
    }
    IOStatus Truncate(uint64_t size, const IOOptions &o, debug *d) override
    {
        IOStatus s = target()->Truncate(turn.at(size), o, d);
        if (s.ok()) end = size;
        return s;
    }
    uint64_t GetFileSize(const IOOptions &, debug *) override { return end; }
    IOStatus InvalidateCache(size_t from, size_t n) override
    {
        return target()->InvalidateCache(turn.at(from), n);
    }
    IOStatus RangeSync(uint64_t from, uint64_t n, const IOOptions &o, debug *d) override
    {
        return target()->RangeSync(turn.at(from), n, o, d);
    }
    void PrepareWrite(size_t from, size_t n, const IOOptions &o, debug *d) override
    {
        target()->PrepareWrite(turn.at(from), n, o, d);
    }
    IOStatus Allocate(uint64_t from, uint64_t n, const IOOptions &o, debug *d) override
    {
        return target()->Allocate(turn.at(from), n, o, d);
    }

  private:
    turner turn;
    uint64_t end;
    str_t copy;
};

class cipher_fs : public FileSystemWrapper
{
  public:
    explicit cipher_fs(const struct keys *k) : FileSystemWrapper(FileSystem::Default()), keys(k) {}
    const char *Name() const override { return "quorate"; }

    IOStatus NewSequentialFile(const str_t &path, const FileOptions &o,
                               std::unique_ptr<FSSequentialFile> *r, debug *d) override
    {
        crypt_file f;
        IOStatus s = look(path, &f, d);
        if (s.ok()) s = target()->NewSequentialFile(path, o, r, d);
        if (!s.ok() || !f.cipher) return s;
        s = (*r)->Skip(CRYPT_FILE_HEADER);
        if (s.ok()) r->reset(new sequential_file(std::move(*r), f));
        return s;
    }
    IOStatus NewRandomAccessFile(const str_t &path, const FileOptions &o,
                                 std::unique_ptr<FSRandomAccessFile> *r, debug *d) override
    {
        crypt_file f;
        IOStatus s = look(path, &f, d);
        if (s.ok()) s = target()->NewRandomAccessFile(path, o, r, d);
        if (s.ok() && f.cipher) r->reset(new random_file(std::move(*r), f));
        return s;
    }
    IOStatus NewWritableFile(const str_t &path, const FileOptions &o,
                             std::unique_ptr<FSWritableFile> *r, debug *d) override
    {
        IOStatus s = target()->NewWritableFile(path, o, r, d);
        return s.ok() && has_users_bytes(path) ? begin(o, r, d) : s;
    }
    IOStatus ReuseWritableFile(const str_t &path, const str_t &old, const FileOptions &o,
                               std::unique_ptr<FSWritableFile> *r, debug *d) override
    {
        IOStatus s = target()->ReuseWritableFile(path, old, o, r, d);
        return s.ok() && has_users_bytes(path) ? begin(o, r, d) : s;
    }
    IOStatus ReopenWritableFile(const str_t &path, const FileOptions &o,
                                std::unique_ptr<FSWritableFile> *r, debug *d) override
    {
        crypt_file f = {};
        uint64_t size = 0;
        IOStatus s = target()->FileExists(path, o.io_options, d);
        if (s.IsNotFound()) return NewWritableFile(path, o, r, d);
        if (s.ok()) s = look(path, &f, d);
        if (s.ok()) s = GetFileSize(path, o.io_options, &size, d);
        if (s.ok()) s = target()->ReopenWritableFile(path, o, r, d);
        if (s.ok() && f.cipher) r->reset(new writable_file(std::move(*r), f, size));
        return s;
    }
    IOStatus NewRandomRWFile(const str_t &, const FileOptions &, std::unique_ptr<FSRandomRWFile> *,
                             debug *) override
    {
        return IOStatus::NotSupported("a write in place would reuse the key stream");
    }

    IOStatus GetFileSize(const str_t &path, const IOOptions &o, uint64_t *size, debug *d) override
    {
        crypt_file f;
        IOStatus s = target()->GetFileSize(path, o, size, d);
        if (s.ok()) s = look(path, &f, d);
        if (s.ok()) *size -= crypt_file_offset(&f);
        return s;
    }
    IOStatus GetChildrenFileAttributes(const str_t &dir, const IOOptions &o,
                                       std::vector<FileAttributes> *r, debug *d) override
    {
        IOStatus s = target()->GetChildrenFileAttributes(dir, o, r, d);
        if (!s.ok()) return s;
        for (FileAttributes &a :
             *r) /* one that broke off has no header, and is as long as it looks */
            if (has_users_bytes(a.name))
                (void)GetFileSize(dir + "/" + a.name, o, &a.size_bytes, d).ok();
        return s;
    }
    IOStatus Truncate(const str_t &path, size_t size, const IOOptions &o, debug *d) override
    {
        crypt_file f;
        IOStatus s = look(path, &f, d);
        return s.ok() ? target()->Truncate(path, size + crypt_file_offset(&f), o, d) : s;
    }

  private:
    /* Whose key a file has. Plain ones are from before encryption, or none of those that are encrypted. */
    IOStatus look(const str_t &path, crypt_file *f, debug *d)
    {
        std::unique_ptr<FSSequentialFile> file;
        char start[CRYPT_FILE_HEADER];
        Slice got;

        memset(f, 0, sizeof *f);
        if (!has_users_bytes(path)) return IOStatus::OK();
        IOStatus s = target()->NewSequentialFile(path, FileOptions(), &file, d);
        if (s.ok()) s = file->Read(sizeof start, IOOptions(), &got, start, d);
        if (!s.ok()) return s;
        crypt_file_kind kind = crypt_file_of(keys, (const u8 *)got.data(), got.size(), f);
        return kind == CRYPT_FILE_PLAIN || kind == CRYPT_FILE_OPEN ? s : locked(path, kind);
    }

    IOStatus begin(const FileOptions &o, std::unique_ptr<FSWritableFile> *r, debug *d)
    {
        u8 header[CRYPT_FILE_HEADER];
        crypt_file f;

        crypt_file_new(keys, &f, header);
        IOStatus s = (*r)->Append(Slice((const char *)header, sizeof header), o.io_options, d);
        if (s.ok()) r->reset(new writable_file(std::move(*r), f, 0));
        return s;
    }

    const struct keys *keys;
};
} // namespace

struct rocks_cipher {
    std::unique_ptr<Env> env;
};

/* RocksDB's options name an environment by a text: ours has its address in it. Said again by each one, which changes nothing. */
struct rocks_cipher *rocks_cipher_new(const struct keys *k)
{
    ObjectLibrary::Default()->AddFactory<Env>(
        ObjectLibrary::PatternEntry("quorate", false).AddNumber(":"),
        [](const str_t &name, std::unique_ptr<Env> *, str_t *) {
            return reinterpret_cast<rocks_cipher *>(
                       strtoull(name.c_str() + strlen("quorate:"), nullptr, 10))
                ->env.get();
        });
    return new rocks_cipher{NewCompositeEnv(std::make_shared<cipher_fs>(k))};
}

void rocks_cipher_free(struct rocks_cipher *c) { delete c; }

void rocks_cipher_option(const struct rocks_cipher *c, char *out, size_t size)
{
    snprintf(out, size, "env=quorate:%" PRIuPTR, reinterpret_cast<uintptr_t>(c));
}
