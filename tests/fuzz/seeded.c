/* seeded.c: the fuzz_main of ordinary builds. The same arguments give the same rounds. */
#include "driver.h"
#include "seeds.h"

int fuzz_main(int argc, char **argv, bool (*round)(void))
{
    uint64_t rounds = argc > 1 ? strtoull(argv[1], NULL, 10) : 20000;
    uint64_t seed = argc > 2 ? strtoull(argv[2], NULL, 10) : seeds_first(1);
    uint64_t first = argc > 3 ? strtoull(argv[3], NULL, 10) : 0;
    fuzz_rounds(round, seed, first, rounds);
    return 0;
}
