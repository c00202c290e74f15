/* missing.c: see missing.h. */
#include "missing.h"

#define FIRST "" /* nothing stands before the token */

const char *sql_missing_syntax(struct base_bytes before, struct base_bytes token)
{
    static const struct {
        const char *token, *what, *before; /* what: NULL for the token; before: NULL for any */
    } forms[] = {
        { "SELECT", "A subquery outside FROM", "(" },
        { "OVER", "A window function (OVER)", ")" },
        { "ON", "JOIN ... ON" },
        { "RIGHT", "RIGHT JOIN" },
        { "FULL", "FULL JOIN" },
        { "WITH" },
        { "UNION" },
        { "INTERSECT" },
        { "EXCEPT" },
        { "EXISTS" },
        { "USING" },
        { "WINDOW" },
        { "QUALIFY" },
        { "ROLLUP" },
        { "CUBE" },
        { "GROUPING" },
        { "COLLATE" },
        { "TABLESAMPLE" },
        { "PIVOT" },
        { "(", "PIVOT", "PIVOT" },
        { "UNPIVOT" },
        { "(", "UNPIVOT", "UNPIVOT" },
        { "FOR", "FOR SYSTEM_TIME" },
        { "SYSTEM_TIME", "FOR SYSTEM_TIME", "FOR" },
        { "FORMAT", "CAST with FORMAT" },
        { "RESPECT", "RESPECT NULLS" },
        { "INTERVAL", "INTERVAL outside a function's arguments" },
        { "AS", "SELECT AS", "SELECT" },
        { "AS", "SELECT AS", "DISTINCT" },
        { "ALL", "LIKE ALL", "LIKE" },
        { "UNNEST", "LIKE ANY", "ANY" },
        { "UNNEST", "LIKE SOME", "SOME" },
        { "@{", "A hint" },
        { "|>", "Pipe syntax" },
        { "FROM", "Pipe syntax, in which a query begins with FROM,", FIRST },
        { "INSERT", NULL, FIRST },
        { "UPDATE", NULL, FIRST },
        { "DELETE", NULL, FIRST },
        { "MERGE", NULL, FIRST },
        { "CREATE", NULL, FIRST },
        { "ALTER", NULL, FIRST },
        { "DROP", NULL, FIRST },
        { "GRANT", NULL, FIRST },
        { "REVOKE", NULL, FIRST },
        { "EXPLAIN", NULL, FIRST },
    };
    for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++)
        if (sql_is_word(token, forms[i].token) &&
            (!forms[i].before || sql_same_name(before, base_bytes_str(forms[i].before))))
            return forms[i].what ?: forms[i].token;
    return NULL;
}

/* A space follows each word. One that ends in '*' stands for all that begin so. */
static bool is_among(struct base_bytes name, const char *words)
{
    for (const char *end; (end = strchr(words, ' ')); words = end + 1) {
        bool prefix = end[-1] == '*';
        size_t len = (size_t)(end - words) - prefix;
        if (sql_same_name(prefix && name.len > len ? sql_slice(name, 0, len) : name,
                          base_bytes(words, len)))
            return true;
    }
    return false;
}

bool sql_missing_function(struct base_bytes name)
{
    static const char of_bigtable[] =
        "CUME_DIST DENSE_RANK FIRST_VALUE LAG LAST_VALUE LEAD NORMALIZE NORMALIZE_AND_CASEFOLD "
        "NTH_VALUE NTILE PERCENT_RANK PERCENTILE_CONT PERCENTILE_DISC RAND RANK ROW_NUMBER S2_* "
        "ST_* CLUSTER_ATTRIBUTE VIEW_PARAMETERS ";
    static const char operators[] = "ANY KEY SOME "; /* as in LIKE ANY ('a%') and m[KEY(k)] */
    static const char of_other_products[] =
        "ARRAY_AVG ARRAY_FIND ARRAY_FIND_ALL ARRAY_FIRST_N ARRAY_MAX ARRAY_MIN ARRAY_SUM ARRAY_ZIP "
        "BIT_COUNT CBRT CONTAINS_SUBSTR CURRENT_DATETIME CURRENT_TIME DATE_BUCKET DATETIME "
        "DATETIME_* DOT_PRODUCT EDIT_DISTANCE ERROR FARM_FINGERPRINT FLATTEN FORMAT_DATETIME "
        "FORMAT_TIME GENERATE_UUID JSON_ARRAY JSON_EXTRACT_ARRAY JSON_EXTRACT_STRING_ARRAY "
        "JSON_KEYS JSON_OBJECT JSON_TYPE JSON_VALUE_ARRAY KLL_QUANTILES.* MAP_FROM_ARRAY MAX_BY "
        "MD5 "
        "MIN_BY NET.* PARSE_DATETIME PARSE_JSON PARSE_NUMERIC PARSE_TIME RANGE_BUCKET "
        "REGEXP_SUBSTR SHA1 SHA256 SHA512 TIME TIME_* TIMESTAMP_BUCKET TO_JSON ";
    return is_among(name, of_bigtable) || is_among(name, operators) ||
           is_among(name, of_other_products);
}

/* A name with a dot is that of a protocol buffer or an enum. */
bool sql_missing_type(struct base_bytes name)
{
    return memchr(name.data, '.', name.len) ||
           is_among(name, "BIGDECIMAL BIGINT BIGNUMERIC BOOLEAN DATETIME DECIMAL DOUBLE FLOAT "
                          "GEOGRAPHY INT INT32 INTEGER JSON MAP NUMERIC RANGE TIME UINT32 UINT64 "
                          "UUID ");
}

bool sql_missing_part(struct base_bytes name)
{
    return is_among(name, "DATETIME NANOSECOND PICOSECOND TIME ");
}

bool sql_missing_lambda(struct base_bytes function)
{
    return is_among(function, "ARRAY_INCLUDES ARRAY_OFFSET ARRAY_OFFSETS ");
}

bool sql_missing_signature(struct base_bytes function, const struct sql_type *first)
{
    if (first->kind == SQL_ARRAY && sql_element(first)->kind == SQL_STRUCT)
        return is_among(function, "ARRAY_IS_DISTINCT COSINE_DISTANCE EUCLIDEAN_DISTANCE ");
    return first->kind == SQL_STRUCT &&
           (is_among(function, "[] [OFFSET] [ORDINAL] APPROX_TOP_COUNT APPROX_TOP_SUM ") ||
            sql_is_word(function, "IS DISTINCT FROM"));
}
