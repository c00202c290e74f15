// leveldb_oracle.cc: see leveldb_oracle.h.
#include "leveldb_oracle.h"

#include <leveldb/env.h>
#include <leveldb/options.h>
#include <leveldb/table.h>

#include <memory>

static leveldb::Slice slice(const void *data, size_t len)
{
    return { len ? static_cast<const char *>(data) : "", len };
}

struct oracle : leveldb::RandomAccessFile {
    leveldb::Status Read(uint64_t offset, size_t len, leveldb::Slice *result, char *) const override
    {
        if (offset > bytes.size() || len > bytes.size() - offset)
            return leveldb::Status::IOError("beyond the end");
        *result = slice(bytes.data() + offset, len);
        return leveldb::Status::OK();
    }
    leveldb::Slice bytes;
    std::unique_ptr<leveldb::Table> table;
    std::unique_ptr<leveldb::Iterator> at;
};

oracle *oracle_open(const void *table, size_t len)
{
    auto self = std::make_unique<oracle>();
    leveldb::Options options;
    leveldb::ReadOptions reading;
    leveldb::Table *opened;
    options.paranoid_checks = reading.verify_checksums = true;
    self->bytes = slice(table, len);
    if (!leveldb::Table::Open(options, self.get(), len, &opened).ok())
        return nullptr;
    self->table.reset(opened);
    self->at.reset(opened->NewIterator(reading));
    self->at->SeekToFirst();
    return self.release();
}

bool oracle_close(oracle *self)
{
    return std::unique_ptr<oracle>(self)->at->status().ok();
}

void oracle_next(oracle *self)
{
    self->at->Next();
}

void oracle_seek(oracle *self, const void *key, size_t len, bool before)
{
    self->at->Seek(slice(key, len));
    if (before && self->at->Valid())
        self->at->Prev();
    else if (before)
        self->at->SeekToLast();
}

bool oracle_is_at_end(const oracle *self)
{
    return !self->at->Valid();
}

bool oracle_is_at(const oracle *self, const void *key, size_t key_len, const void *value,
                  size_t value_len)
{
    return self->at->Valid() && self->at->key() == slice(key, key_len) &&
           self->at->value() == slice(value, value_len);
}
