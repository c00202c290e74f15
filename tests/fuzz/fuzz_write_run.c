/* A damaged run of a WriteRun call is refused, or each of its rows becomes an entry that has the
 * row's key, timestamp and value. */
#include "base/run.h"
#include "engine/mutation.h"
#include "fuzz.h"
#include "sstable/key.h"

static void check_entry(const struct tab_run_reader *reader)
{
    const struct tab_family family = { .name = BASE_BYTES_LIT("f"), .id = 1 };
    struct base_bytes row = base_buf_bytes(&reader->row);
    struct tab_edit edit = { 0 };
    struct base_buf scratch = { 0 };
    struct base_bytes key;
    struct base_bytes value;
    struct tab_key parsed;
    BASE_ASSERT(row.len > 0 && row.len <= TAB_ROW_KEY_MAX && reader->timestamp_us >= 0);
    tab_edit_set_cell(&edit, row, &family, BASE_BYTES_EMPTY, reader->timestamp_us, reader->value);
    struct base_bytes rest = base_buf_bytes(&edit.bytes);
    BASE_ASSERT(tab_edit_next(&rest, &key, &value) && !rest.len && tab_key_parse(key, &parsed));
    BASE_ASSERT(base_bytes_eq(tab_key_plain(parsed.row, true, &scratch), row));
    BASE_ASSERT(parsed.timestamp_us == reader->timestamp_us && base_bytes_eq(value, reader->value));
    base_buf_free(&scratch);
    tab_edit_free(&edit);
}

static bool try_run(struct base_bytes run)
{
    static const struct tab_schema schema;
    struct tab_run_reader reader = { run };
    size_t count = 0;
    if (base_status_drop(tab_run_check(&schema, run, &count)) != BASE_OK)
        return false;
    for (; tab_run_next(&reader); count--) {
        fuzz_check_within(reader.value, run);
        check_entry(&reader);
    }
    BASE_ASSERT(count == 0 && reader.rest.len == 0);
    base_buf_free(&reader.row);
    return true;
}

static bool one_round(void)
{
    static uint8_t bytes[200];
    struct base_buf run = { 0 };
    size_t key_len = 0;
    size_t zeros = 1 + fuzz_below(20);
    for (size_t i = 0; i < sizeof(bytes); i++)
        bytes[i] = fuzz_below(zeros) ? (uint8_t)fuzz_next() : 0;
    for (size_t n = 1 + fuzz_below(8); n > 0; n--) {
        struct base_run_row row = { .shared = fuzz_below(key_len + 1) };
        row.rest = base_bytes(bytes, 1 + fuzz_below(sizeof(bytes) / 2));
        row.value = base_bytes(bytes, fuzz_below(sizeof(bytes)));
        row.timestamp_us = 1000 * (int64_t)fuzz_below(3);
        base_run_put(&run, &row);
        key_len = row.shared + row.rest.len;
    }
    BASE_ASSERT(try_run(base_buf_bytes(&run)));
    return fuzz_try_damaged(&run, try_run);
}

int main(int argc, char **argv)
{
    return fuzz_main(argc, argv, one_round);
}
