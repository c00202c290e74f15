/* A message needs the level of the latest thing in it, however deep that lies. Otherwise a member
 * of a group would apply a command of which it has understood only a part. */
#include "chassis/version.h"
#include "strata/test/v1/levels.strata.h"
#include "test.h"

#define LEVEL(bytes) ch_encoded_level(&strata__test__v1__grown__descriptor, BASE_BYTES_LIT(bytes))

Test(version, numbers_say_the_level)
{
    cr_assert_eq(LEVEL(""), 1);
    cr_assert_eq(LEVEL("\x08\x01"), 1, "SQUARE");
    cr_assert_eq(LEVEL("\xc0\x0c\x07"), 2, "weight");
    cr_assert_eq(LEVEL("\x08\xac\x02\xc0\x0c\x07"), 3, "STAR and weight");
    cr_assert_eq(LEVEL("\x12\x00\x12\x03\xc0\x0c\x07"), 2, "weight of the second part");
}

Test(version, the_unknown_is_above_every_level)
{
    cr_assert_eq(LEVEL("\x18\x01"), CH_LEVEL_UNKNOWN, "field 3");
    cr_assert_eq(LEVEL("\x12\x02\x18\x01"), CH_LEVEL_UNKNOWN, "field 3 of a part");
    cr_assert_eq(LEVEL("\x08\x02"), CH_LEVEL_UNKNOWN, "shape 2");
    cr_assert_eq(LEVEL("\x12\x05"), CH_LEVEL_UNKNOWN, "cut short");
}
