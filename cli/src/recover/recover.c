/* recover.c: the entries of `strata recover`. */
#include "dialogue.h"

const struct cli_command cli_recover_commands[] = {
    { "recover", NULL, "Say what has lost its majority, and how to recover it" },
    { 0 },
};
