// sstable_bridge.cc: see sstable_bridge.h. Thin on purpose: no state beyond LevelDB's and RE2's own
// objects.
#include "sstable_bridge.h"

#include <leveldb/comparator.h>
#include <leveldb/env.h>
#include <leveldb/options.h>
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
        if (alone)
            last->push_back(0);
        else if (end - differs > 1) // a separator must be less than `next`
            // assign() would need a newer libstdc++ than that of Debian 12.
            *last = std::string(next.data(), differs + 1);
    }
    void FindShortSuccessor(std::string *key) const override
    {
        if (alone)
            key->push_back(0);
        else
            leveldb::BytewiseComparator()->FindShortSuccessor(key);
    }

    bool alone = false; // the last entry has a block to itself, which the index says (block.h)
};

leveldb::Slice slice(const void *data, size_t len)
{
    return leveldb::Slice(static_cast<const char *>(data), len);
}

} // namespace

struct tab_bridge_builder {
    tab_bridge_builder(tab_bridge_write_fn *write, void *self) : sink(write, self)
    {
    }
    Sink sink;
    ShortSeparators order;
    leveldb::Options options;
    size_t large_bytes = TAB_LARGE_VALUE;
    std::unique_ptr<leveldb::TableBuilder> builder;
};

struct tab_bridge_regex {
    std::unique_ptr<RE2> re;
};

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

void tab_bridge_builder_set_large(tab_bridge_builder *builder, size_t bytes)
{
    builder->large_bytes = bytes;
}

void tab_bridge_builder_add(tab_bridge_builder *builder, const void *key, size_t key_len,
                            const void *value, size_t value_len)
{
    bool alone = value_len >= std::max(builder->large_bytes, builder->options.block_size);
    if (alone)
        builder->builder->Flush();
    builder->builder->Add(slice(key, key_len), slice(value, value_len));
    builder->order.alone = alone;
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

bool tab_bridge_regex_range(const tab_bridge_regex *regex, tab_bridge_range *range)
{
    std::string least, greatest;
    const std::string &pattern = regex->re->pattern();
    // RE2 misjudges a word boundary that follows an anchored prefix, as in ^a\b-.
    if (pattern.find("\\b") != std::string::npos || pattern.find("\\B") != std::string::npos ||
        !regex->re->PossibleMatchRange(&least, &greatest, TAB_BRIDGE_RANGE_BYTES))
        return false;
    range->least_len = least.copy(range->least, sizeof(range->least));
    range->greatest_len = greatest.copy(range->greatest, sizeof(range->greatest));
    return range->greatest_len == greatest.size();
}

void tab_bridge_regex_free(tab_bridge_regex *regex)
{
    delete regex;
}
