/* spelling.h: values as people and programs spell them in a table's cells. Private to cli. */
#ifndef CLI_SPELLING_H
#define CLI_SPELLING_H

#include "entity.h"

/* What a cell is stored as. CLI_AS_JSON is an array or an embedded entity. */
enum cli_as {
    CLI_AS_NONE, /* not known, or null */
    CLI_AS_TEXT,
    CLI_AS_INTEGER,
    CLI_AS_DOUBLE,
    CLI_AS_BOOLEAN,
    CLI_AS_TIMESTAMP,
    CLI_AS_BLOB,
    CLI_AS_KEY,
    CLI_AS_POINT,
    CLI_AS_JSON,
    CLI_AS_COUNT
};
extern const char *const cli_as_names[CLI_AS_COUNT];
/* In any letter case. CLI_AS_NONE: there is no such type. */
enum cli_as cli_as_named(struct base_bytes name);
enum cli_as cli_as_of(const qry_value *value);

static inline bool cli_is_object(const qry_value *value)
{
    return value->value_type_case == VALUE(ENTITY_VALUE);
}
static inline bool cli_is_array(const qry_value *value)
{
    return value->value_type_case == VALUE(ARRAY_VALUE);
}
/* The integers and finite doubles of a value, at any depth. */
size_t cli_numbers_count(const qry_value *value);

enum cli_date_order { CLI_DAY_FIRST = 1, CLI_MONTH_FIRST = 2, CLI_ANY_ORDER = 3 }; /* a bit set */

/* By the value of --date-order. 0 for NULL. */
static inline unsigned cli_date_order_named(const char *name)
{
    return !name ? 0 : *name == 'd' ? CLI_DAY_FIRST : CLI_MONTH_FIRST;
}

/* What a cell alone does not tell. */
struct cli_spelling {
    bool decimal_comma;
    unsigned date_order;    /* of 03/04/2026; 0 and CLI_ANY_ORDER: not known */
    const char *name_space; /* of keys */
};

/* Reads a cell as a type. The value borrows the text. INVALID_ARGUMENT: it is not of that type. */
struct base_status cli_cell_read(struct base_arena *arena, struct base_bytes text, enum cli_as type,
                                 const struct cli_spelling *spelling,
                                 qry_value **value) BASE_MUST_CHECK;
/* Excludes a value from indexes, or each element of an array. */
void cli_value_unindex(qry_value *value);

/* ---- the parts of cli_cell_read, for finding a column's type; they take trimmed texts ---- */

struct base_bytes cli_trimmed(struct base_bytes text);
/* In any letter case. */
bool cli_is_word(struct base_bytes text, const char *word);

struct cli_numeral {
    double real;
    int64_t integer; /* if `whole` */
    bool whole;      /* it fits an integer, as 12 and 12.0 do */
    bool is_double;  /* it has a fraction or an exponent */
    bool is_code;    /* such as 007 or +41, or too long for an integer: text, unless declared */
    char mark;       /* the first byte of the mark between its thousands, or 0 */
};
bool cli_numeral_read(struct base_bytes text, bool decimal_comma, struct cli_numeral *numeral);
/* NaN and the infinities. */
bool cli_nonfinite_read(struct base_bytes text, double *real);
/* Returns the orders, among `orders`, in which the text is a date or time. 0: it is none. If it
 * returns both, *ambiguous says whether they differ. A time without a zone is in UTC. */
unsigned cli_time_read(struct base_bytes text, unsigned orders, qry_time *time, bool *ambiguous);

#endif
