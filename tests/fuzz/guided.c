/* guided.c: the fuzz_main of the preset `fuzz`, in which libFuzzer runs the rounds.
 *
 *   fuzz_NAME --corpus DIRECTORY   writes a first corpus, from the inputs that seeded rounds make
 *   fuzz_NAME ARGUMENT...          any others go to libFuzzer; the path of a test case replays it
 *
 * A test case is a round's number (le32), a byte n, and a payload. The payload replaces the n-th
 * input that the round damages, so libFuzzer mutates the very bytes that a parser reads. With n = 0
 * it gives the round's random choices instead, which guides the generators of valid input. */
#include <stdio.h>

#include "base/codec.h"
#include "driver.h"

enum { SEED = 1, CORPUS_ROUNDS = 1000, PAYLOAD_MAX = 16 << 10, CHOICES_BYTES = 256 };

int LLVMFuzzerRunDriver(int *argc, char ***argv, int (*run)(const uint8_t *data, size_t size));

static bool (*one_round)(void);
static const char *corpus;
static uint8_t replaced;
static struct base_bytes payload;

static void case_write(uint32_t round, uint8_t input, struct base_bytes bytes)
{
    struct base_buf all = { 0 };
    base_buf_put_le32(&all, round);
    base_buf_put_u8(&all, input);
    base_buf_put_bytes(&all, bytes);
    char *path = base_printf("%s/seed-%u-%u", corpus, round, input);
    FILE *file = fopen(path, "we");
    if (!file || fwrite(all.data, all.len, 1, file) != 1 || fclose(file) != 0) {
        perror(path);
        exit(2);
    }
    free(path);
    base_buf_free(&all);
}

static bool record(struct base_buf *input)
{
    if (fuzz_driver.inputs <= UINT8_MAX && input->len <= PAYLOAD_MAX)
        case_write(fuzz_driver.round, fuzz_driver.inputs, base_buf_bytes(input));
    return false;
}

static void corpus_write(void)
{
    fuzz_driver.replaces = record;
    fuzz_rounds(one_round, SEED, 0, CORPUS_ROUNDS);
    for (uint32_t round = 0; round < CORPUS_ROUNDS / 10; round++) {
        uint8_t choices[CHOICES_BYTES];
        for (size_t i = 0; i < sizeof(choices); i++)
            choices[i] = fuzz_below(256);
        case_write(round, 0, base_bytes(choices, sizeof(choices)));
    }
}

static bool replace(struct base_buf *input)
{
    if (fuzz_driver.inputs != replaced)
        return false;
    base_buf_free(input);
    base_buf_put_bytes(input, payload);
    return true;
}

static int case_run(const uint8_t *data, size_t size)
{
    uint32_t round;
    payload = base_bytes(data, size);
    if (!base_take_le32(&payload, &round) || !base_take_u8(&payload, &replaced))
        return 0;
    fuzz_seed(SEED, round);
    fuzz_driver.choices = replaced ? BASE_BYTES_EMPTY : payload;
    one_round();
    return 0;
}

int fuzz_main(int argc, char **argv, bool (*round)(void))
{
    one_round = round;
    fuzz_driver.text_max = PAYLOAD_MAX;
    if (argc == 3 && strcmp(argv[1], "--corpus") == 0) {
        corpus = argv[2];
        corpus_write();
        return 0;
    }
    fuzz_driver.replaces = replace;
    return LLVMFuzzerRunDriver(&argc, &argv, case_run);
}
