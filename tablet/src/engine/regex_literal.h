/* regex_literal.h: recognizes the regular expressions that only compare bytes. A RowFilter has no
 * test for equality, so Google's clients send an exact value as an escaped pattern, and HBase's
 * client sends a prefix as such a pattern followed by `\C*`. */
#ifndef TAB_REGEX_LITERAL_H
#define TAB_REGEX_LITERAL_H

#include "base/bytes.h"

struct tab_literal {
    struct base_bytes text;
    bool is_prefix; /* Any bytes may follow the text. */
};

/* True: the pattern is valid, and matches just what *literal says, whose text is in `arena`. False:
 * only RE2 can tell. */
bool tab_regex_literal(struct base_bytes pattern, struct base_arena *arena,
                       struct tab_literal *literal);

#endif
