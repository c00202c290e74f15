/* A price list from anywhere is refused as invalid, or a bill can be computed with it. */
#include <math.h>

#include "console/usage.h"
#include "fuzz.h"

static bool parse(struct base_bytes text)
{
    struct base_arena arena = { 0 };
    CONSOLE_PB(PriceList) * list;
    enum base_code code = base_status_drop(console_prices_parse(text, &arena, &list));
    BASE_ASSERT(code == BASE_OK || code == BASE_INVALID_ARGUMENT);
    for (size_t i = 0; code == BASE_OK && i < list->n_prices; i++) {
        double each = list->prices[i]->price / list->prices[i]->per;
        BASE_ASSERT(isfinite(each) && each >= 0 && list->prices[i]->unit.len > 0);
    }
    fuzz_check_arena(&arena, text.len);
    base_arena_free(&arena);
    return code == BASE_OK;
}

static bool one_round(void)
{
    static const char *const samples[] = {
        "{\"currency\": \"USD\", \"prices\": [{\"measure\": \"reads\", \"price\": 0.003, \"per\": "
        "100000}, {\"measure\": \"storage\", \"price\": \"0.15\", \"per\": 1073741824}]}",
        "{\"currency\": \"EUR\", \"prices\": []}", NULL
    };
    static const char *const pieces[] = { "{\"measure\": \"cpu\", \"price\": #, \"per\": 1}, ",
                                          "{}, ",
                                          "null, ",
                                          "[",
                                          "{",
                                          "-",
                                          "1e308",
                                          "\"NaN\", \"per\": ",
                                          "\"unit\": \"\\u0000\", ",
                                          "\xef\xbb\xbf",
                                          NULL };
    return fuzz_try_text(samples, pieces, parse);
}

int main(int argc, char **argv)
{
    return fuzz_main(argc, argv, one_round);
}
