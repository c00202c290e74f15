// sstable_bridge.cc: see sstable_bridge.h. Thin on purpose: no state beyond LevelDB's and RE2's own
// objects, and no policy but the cache's limit.
#include "sstable_bridge.h"

#include <leveldb/cache.h>
#include <leveldb/comparator.h>
#include <leveldb/env.h>
#include <leveldb/iterator.h>
#include <leveldb/options.h>
#include <leveldb/table.h>
#include <leveldb/table_builder.h>
#include <re2/re2.h>

#include <algorithm>
#include <cstdio>
#include <memory>
#include <string>

namespace
{

void say(char *error, size_t error_len, const std::string &text)
{
    if (error_len)
        snprintf(error, error_len, "%s", text.c_str());
}

class Sink : public leveldb::WritableFile
{
  public:
    Sink(tab_bridge_write_fn *write, void *self) : write_(write), self_(self)
    {
    }
    leveldb::Status Append(const leveldb::Slice &data) override
    {
        write_(self_, data.data(), data.size());
        return leveldb::Status::OK();
    }
    leveldb::Status Close() override
    {
        return leveldb::Status::OK();
    }
    leveldb::Status Flush() override
    {
        return leveldb::Status::OK();
    }
    leveldb::Status Sync() override
    {
        return leveldb::Status::OK();
    }

  private:
    tab_bridge_write_fn *write_;
    void *self_;
};

class Source : public leveldb::RandomAccessFile
{
  public:
    Source(tab_bridge_read_fn *read, void *self) : read_(read), self_(self)
    {
    }
    leveldb::Status Read(uint64_t offset, size_t n, leveldb::Slice *result,
                         char *scratch) const override
    {
        if (!read_(self_, offset, n, scratch))
            return leveldb::Status::IOError("read failed");
        *result = leveldb::Slice(scratch, n);
        return leveldb::Status::OK();
    }

  private:
    tab_bridge_read_fn *read_;
    void *self_;
};

// LevelDB's cache has sixteen parts, and each keeps its newest block whatever its size. It also
// replaces a block that readers still hold, and then no longer counts it. This one leaves a large
// block to its reader alone if there is no room, or if it has that block already.
class Cache : public leveldb::Cache
{
  public:
    Cache(size_t bytes, size_t large)
        : lru_(leveldb::NewLRUCache(bytes)), bytes_(bytes), large_(large)
    {
    }
    Handle *Insert(const leveldb::Slice &key, void *value, size_t charge,
                   void (*deleter)(const leveldb::Slice &, void *)) override
    {
        if (charge <= large_)
            return lru_->Insert(key, value, charge, deleter);
        Handle *twin = lru_->Lookup(key);
        leveldb::Slice name = twin ? leveldb::Slice() : key;
        Handle *handle = lru_->Insert(name, value, twin ? 0 : charge, deleter);
        if (twin || lru_->TotalCharge() > bytes_)
            lru_->Erase(name);
        if (twin)
            lru_->Release(twin);
        return handle;
    }
    Handle *Lookup(const leveldb::Slice &key) override
    {
        return lru_->Lookup(key);
    }
    void Release(Handle *handle) override
    {
        lru_->Release(handle);
    }
    void *Value(Handle *handle) override
    {
        return lru_->Value(handle);
    }
    void Erase(const leveldb::Slice &key) override
    {
        lru_->Erase(key);
    }
    uint64_t NewId() override
    {
        return lru_->NewId();
    }
    size_t TotalCharge() const override
    {
        return lru_->TotalCharge();
    }

  private:
    std::unique_ptr<leveldb::Cache> lru_;
    size_t bytes_, large_;
};

// LevelDB's order, with a shorter index. Where the keys on both sides of a block's end differ by
// one, as in "row17…" and "row18…", LevelDB puts the whole first key into the index, although
// "row18" lies between them. Readers need not know of this.
class ShortSeparators : public leveldb::Comparator
{
  public:
    int Compare(const leveldb::Slice &a, const leveldb::Slice &b) const override
    {
        return a.compare(b);
    }
    const char *Name() const override
    {
        return leveldb::BytewiseComparator()->Name();
    }
    void FindShortestSeparator(std::string *last, const leveldb::Slice &next) const override
    {
        const char *end = next.data() + next.size();
        const char *differs = std::mismatch(next.data(), end, last->begin(), last->end()).first;
        if (end - differs > 1) // a separator must be less than `next`
            last->assign(next.data(), differs + 1);
    }
    void FindShortSuccessor(std::string *key) const override
    {
        leveldb::BytewiseComparator()->FindShortSuccessor(key);
    }
};

leveldb::Slice slice(const void *data, size_t len)
{
    return leveldb::Slice(static_cast<const char *>(data), len);
}

} // namespace

struct tab_bridge_cache {
    std::unique_ptr<leveldb::Cache> cache;
};

struct tab_bridge_builder {
    tab_bridge_builder(tab_bridge_write_fn *write, void *self) : sink(write, self)
    {
    }
    Sink sink;
    ShortSeparators order;
    leveldb::Options options;
    std::unique_ptr<leveldb::TableBuilder> builder;
};

struct tab_bridge_table {
    std::unique_ptr<Source> source;
    std::unique_ptr<leveldb::Table> table;
};

struct tab_bridge_iter {
    std::unique_ptr<leveldb::Iterator> iter;
    std::string error{};
};

struct tab_bridge_regex {
    std::unique_ptr<RE2> re;
};

tab_bridge_cache *tab_bridge_cache_new(size_t bytes, size_t large)
{
    return new tab_bridge_cache{ std::make_unique<Cache>(bytes, large) };
}

void tab_bridge_cache_free(tab_bridge_cache *cache)
{
    delete cache;
}

size_t tab_bridge_cache_used(const tab_bridge_cache *cache)
{
    return cache->cache->TotalCharge();
}

tab_bridge_builder *tab_bridge_builder_new(size_t block_bytes, tab_bridge_write_fn *write,
                                           void *self)
{
    auto *builder = new tab_bridge_builder(write, self);
    builder->options.block_size = block_bytes;
    builder->options.comparator = &builder->order;
    builder->options.compression = leveldb::kSnappyCompression;
    builder->builder.reset(new leveldb::TableBuilder(builder->options, &builder->sink));
    return builder;
}

void tab_bridge_builder_add(tab_bridge_builder *builder, const void *key, size_t key_len,
                            const void *value, size_t value_len)
{
    builder->builder->Add(slice(key, key_len), slice(value, value_len));
}

bool tab_bridge_builder_finish(tab_bridge_builder *builder, uint64_t *size)
{
    bool ok = builder->builder->Finish().ok();
    *size = builder->builder->FileSize();
    builder->builder.reset();
    return ok;
}

void tab_bridge_builder_free(tab_bridge_builder *builder)
{
    if (builder && builder->builder)
        builder->builder->Abandon();
    delete builder;
}

tab_bridge_table *tab_bridge_open(tab_bridge_read_fn *read, void *self, uint64_t size,
                                  tab_bridge_cache *cache, char *error, size_t error_len)
{
    leveldb::Options options;
    options.block_cache = cache ? cache->cache.get() : nullptr;
    options.paranoid_checks = true;
    auto *table = new tab_bridge_table;
    table->source.reset(new Source(read, self));
    leveldb::Table *opened = nullptr;
    leveldb::Status status = leveldb::Table::Open(options, table->source.get(), size, &opened);
    table->table.reset(opened);
    if (!status.ok()) {
        say(error, error_len, status.ToString());
        delete table;
        return nullptr;
    }
    return table;
}

void tab_bridge_close(tab_bridge_table *table)
{
    delete table;
}

uint64_t tab_bridge_offset(tab_bridge_table *table, const void *key, size_t len)
{
    return table->table->ApproximateOffsetOf(slice(key, len));
}

tab_bridge_iter *tab_bridge_iter_new(tab_bridge_table *table, bool fill_cache)
{
    leveldb::ReadOptions options;
    options.verify_checksums = false; // the read callback does
    options.fill_cache = fill_cache;
    return new tab_bridge_iter{ std::unique_ptr<leveldb::Iterator>(
        table->table->NewIterator(options)) };
}

void tab_bridge_iter_free(tab_bridge_iter *iter)
{
    delete iter;
}

const char *tab_bridge_iter_move(tab_bridge_iter *bridge, tab_bridge_move how, const void *key,
                                 size_t len, tab_bridge_entry *at)
{
    leveldb::Iterator *iter = bridge->iter.get();
    if (how == TAB_BRIDGE_NEXT)
        iter->Next();
    else if (how == TAB_BRIDGE_SEEK)
        iter->Seek(slice(key, len));
    else if (how == TAB_BRIDGE_PREV)
        iter->Prev();
    else
        iter->SeekToLast();
    *at = {};
    if (iter->Valid()) {
        leveldb::Slice k = iter->key(), v = iter->value();
        *at = { k.data(), v.data(), k.size(), v.size() };
    }
    // After a block that it cannot read, LevelDB is valid at the next one.
    if (!iter->status().ok())
        return (bridge->error = iter->status().ToString()).c_str();
    return nullptr;
}

tab_bridge_regex *tab_bridge_regex_new(const void *pattern, size_t len, char *error,
                                       size_t error_len)
{
    RE2::Options options(RE2::Latin1);
    options.set_log_errors(false);
    options.set_max_mem(1 << 20);
    auto re =
        std::make_unique<RE2>(re2::StringPiece(static_cast<const char *>(pattern), len), options);
    if (!re->ok()) {
        say(error, error_len, re->error());
        return nullptr;
    }
    return new tab_bridge_regex{ std::move(re) };
}

bool tab_bridge_regex_match(const tab_bridge_regex *regex, const void *text, size_t len)
{
    return RE2::FullMatch(re2::StringPiece(static_cast<const char *>(text), len), *regex->re);
}

int tab_bridge_regex_size(const tab_bridge_regex *regex)
{
    return regex->re->ProgramSize();
}

void tab_bridge_regex_free(tab_bridge_regex *regex)
{
    delete regex;
}
