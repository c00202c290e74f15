/* A datastore-indexes.xml from anywhere is refused as invalid, or its indexes are the same when
 * they are written as an index.yaml, in which form the emulator passes them on. */
#include "data/index_xml.h"
#include "fuzz.h"

static const char *const samples[] = {
    ("<?xml version='1.0' encoding='windows-1252'?>\r\n"
     "<!DOCTYPE datastore-indexes SYSTEM 'none.dtd'>\r\n"
     "<datastore-indexes autoGenerate='true'><!-- Used 1 time -->\r\n"
     "<datastore-index kind='A &amp; B' ancestor='1' source='auto'>\r\n"
     "<property name='a' dir='desc'/> <property name='b' direction='desc'/></datastore-index>\r\n"
     "</datastore-indexes>"),
    ("<datastore-indexes>\n<datastore-index kind='K'> <property name='a b'/>"
     "<property name='__key__' direction='desc'/></datastore-index>\n"
     "<datastore-index kind='K'><property name='a'/> <property name='b' mode='geospatial'/>"
     "</datastore-index></datastore-indexes>"),
    NULL
};
static const char *const pieces[] = { "<property name='p#'/>",
                                      "<datastore-index kind='K#'/>",
                                      "<a>",
                                      "a#='' ",
                                      "&quot;",
                                      "\xc2\x85",
                                      "\xef\xbb\xbf",
                                      "[<!ENTITY a 'b'>]",
                                      NULL };

static bool parse(struct base_bytes text)
{
    if (text.len > QRY_INDEX_FILE_MAX || !cli_index_is_xml(text))
        return false;
    struct base_arena arena = { 0 };
    struct qry_index_list list = { &arena }, again = { &arena };
    enum base_code code = base_status_drop(cli_index_read_xml(&list, text));
    BASE_ASSERT(code == BASE_OK || code == BASE_INVALID_ARGUMENT);
    fuzz_check_arena(&arena, text.len);
    for (size_t i = 0; code == BASE_OK && i < list.count; i++) {
        struct base_buf yaml = { 0 };
        base_buf_put_str(&yaml, "indexes:\n");
        qry_index_put_stanza(&yaml, &list.indexes[i]);
        BASE_ASSERT(!base_failed(qry_index_list_read_yaml(&again, base_buf_keep(&arena, &yaml))));
        BASE_ASSERT(again.count == i + 1 && qry_index_same(&again.indexes[i], &list.indexes[i]));
    }
    base_arena_free(&arena);
    return code == BASE_OK && list.count > 0;
}

static bool one_round(void)
{
    return fuzz_try_text(samples, pieces, parse);
}

int main(int argc, char **argv)
{
    return fuzz_main(argc, argv, one_round);
}
