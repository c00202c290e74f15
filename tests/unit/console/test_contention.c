/* Waits and aborts are summed by entity or index, under a name that is true and safe to print. */
#include "base/codec.h"
#include "health/contention.h"
#include "queryapi/row_text.h"
#include "test.h"

#define END "\0\1"
#define ID_258 "\1\x80\0\0\0\0\0\1\2"
#define CITY "E" END "City" END ID_258
#define ROW(bytes) BASE_BYTES_LIT(bytes)

static struct base_arena arena;
static console__sample *samples[100];
static size_t count;

static console__sample *add(const char *space, struct base_bytes key, double weight,
                            uint64_t waited_s, bool aborted)
{
    console__sample *sample = CH_MESSAGE(&arena, console__sample, strata__chassis__v1__key_sample);

    sample->space = ch_data_str(space);
    sample->key = ch_data_of(key);
    sample->weight = weight;
    sample->waited_ns = waited_s * CH_S;
    sample->aborted = aborted;
    return samples[count++] = sample;
}

Test(contention, samples_are_summed_by_entity_or_index)
{
    const char *const wanted[] = { "shop/(default) City/258 12 16 2",
                                   "shop/(default) index of City.size 0 0 7",
                                   "shop/eu City/258 0 0 3", "shop/eu City/long… 0 0 2",
                                   "shop/eu City/long… 0 0 1" };
    CONSOLE_PB(GetHeatReply) out = STRATA__CONSOLE__V1__GET_HEAT_REPLY__INIT;

    add("shop/eu", ROW(CITY), 3, 0, true);
    add("shop/", ROW(CITY), 10, 1, false);
    add("shop/", ROW("P" END "City" END "size" END "\4big"), 3, 0, true);
    add("shop/", ROW(CITY), 2, 3, true);
    add("shop/", ROW("P" END "City" END "size" END "\4small"), 4, 0, true);
    add("shop/eu", ROW("E" END "City" END "\2longHASH0001"), 1, 0, true)->cut = true;
    add("shop/eu", ROW("E" END "City" END "\2longHASH0002"), 2, 0, true)->cut = true;
    add("usage", ROW("A"), 99, 0, true);
    console__contention_sum(samples, count, &arena, &out);
    cr_assert(out.n_contended == 5);
    for (size_t i = 0; i < out.n_contended; i++) {
        const CONSOLE_PB(ContendedKey) *key = out.contended[i];

        cr_assert_str_eq(base_arena_printf(&arena, "%.*s %.*s %g %g %g", BASE_FMT(key->space),
                                           BASE_FMT(key->key), key->waits, key->waited_seconds,
                                           key->aborts),
                         wanted[i]);
    }
    for (int i = 0; i < 50; i++)
        add(base_arena_printf(&arena, "p%d/", i), ROW("E"), 1, 0, true)->cut = true;
    console__contention_sum(samples, count, &arena, &out);
    cr_assert(out.n_contended == CONSOLE__CONTENDED_MAX && out.contended[0]->waits == 12);
}

static void damage_stays_printable(struct base_bytes row)
{
    for (size_t at = 0; at < row.len; at++)
        for (uint8_t byte = 0; byte < 4; byte++)
            for (size_t len = at; len <= row.len; len++) {
                uint8_t *copy = base_arena_memdup(&arena, row.data, row.len);

                copy[at] = byte - 1;
                const char *text = qry_row_to_text(&arena, base_bytes(copy, len), false).text;
                cr_assert(*text && base_is_utf8(base_bytes_str(text)) &&
                          !strpbrk(text, "\1\2\33\n"));
                base_arena_reset(&arena);
            }
}

Test(contention, rows_have_names_even_when_they_are_cut_or_damaged)
{
    const struct {
        struct base_bytes row;
        const char *text;
    } cases[] = {
        { ROW("Eeu" END "City" END ID_258 "Road" END "\0027" END), "eu:City/258/Road/'7'" },
        { ROW("E" END "A\33" END "\2\n" END), "A\\x1b/\\x0a" },
        { ROW(CITY "Ro"), "City/258…" },
        { ROW("E" END "City" END "\1\x80\0\0\0\0\0\1"), "City/…" },
        { ROW("E" END), "all entities" },
        { ROW("Keu" END "City" END), "index of City in namespace eu" },
        { ROW("P" END "City" END "si"), "index of City.si…" },
        { ROW("C\0\0\0\0\0\0\0\3" END "\4secret"), "composite index 3" },
        { ROW("MV"), "database metadata" },
        { ROW("\0generation"), "database metadata" },
        { ROW("Zsecret"), "other rows" },
    };

    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        cr_assert_str_eq(qry_row_to_text(&arena, cases[i].row, false).text, cases[i].text);
        damage_stays_printable(cases[i].row);
    }
}
