/* A fuzzer must fail if its rounds, or one of its parsers, accept nothing. The variable REFUSE says
 * which of the two refuses all input here. */
#include "fuzz.h"

static bool accepts(const char *who)
{
    const char *refuses = getenv("REFUSE");
    return !refuses || strcmp(refuses, who) != 0;
}

static bool parse(struct base_bytes input)
{
    return accepts("parser");
}

static bool one_round(void)
{
    fuzz_exact(BASE_BYTES_LIT("input"), parse);
    return accepts("round");
}

int main(int argc, char **argv)
{
    return fuzz_main(argc, argv, one_round);
}
