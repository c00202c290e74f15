/* A copy's digest must show a write, and must not take expiry for one, also after days that no test
 * of the command can wait for. */
#include <math.h>

#include "copy/digest.h"
#include "test.h"

enum { BASE_S = 1800000000, DAY_S = 86400, ITEMS = 400 };

/* The items' lives range from a second to centuries. */
static double expires_s(int item)
{
    double life_s = 1;

    for (int i = 0; i < item; i++)
        life_s *= 1.06;
    return BASE_S + life_s;
}

static uint64_t hash_of(int item)
{
    return copy_hash(BASE_BYTES_LIT("item"), (uint64_t)item);
}

static struct copy_digest living_at(int64_t now_s)
{
    struct copy_digest digest = { .base_s = BASE_S };

    for (int i = 0; i < ITEMS; i++)
        if (expires_s(i) >= (double)now_s)
            copy_digest_add(&digest, hash_of(i), expires_s(i));
    return digest;
}

Test(digest, expiry_is_no_change_but_the_deletion_of_what_lives_on_is)
{
    struct copy_digest kept = living_at(BASE_S);

    for (int64_t passed_s = 1; passed_s < INT32_MAX; passed_s *= 3) {
        int64_t now_s = BASE_S + passed_s;
        struct copy_digest found = living_at(now_s);

        cr_assert(copy_digest_matches(&kept, &found, now_s));
        for (int i = 0; i < ITEMS; i++) {
            if (expires_s(i) < (double)now_s + (double)passed_s / 8 + 1)
                continue;
            copy_digest_add(&found, -hash_of(i), expires_s(i));
            cr_assert_not(copy_digest_matches(&kept, &found, now_s));
            copy_digest_add(&found, hash_of(i), expires_s(i));
        }
        copy_digest_reset(&found, 0);
    }
    copy_digest_reset(&kept, 0);
}

Test(digest, short_lived_data_is_new_when_all_of_the_old_has_expired)
{
    struct copy_digest kept = { .base_s = BASE_S }, found = { .base_s = BASE_S };
    int64_t now_s = BASE_S + 30 * DAY_S;

    copy_digest_add(&kept, hash_of(0), BASE_S + 60);
    cr_assert(copy_digest_matches(&kept, &found, now_s));
    copy_digest_add(&found, hash_of(1), (double)now_s + 1);
    cr_assert_not(copy_digest_matches(&kept, &found, now_s));
    copy_digest_reset(&kept, 0);
    copy_digest_reset(&found, 0);
}

Test(digest, a_file_keeps_all_of_it)
{
    struct copy_digest kept = living_at(BASE_S), read = { 0 };
    struct base_buf file = { 0 };

    copy_digest_add(&kept, hash_of(ITEMS), INFINITY);
    copy_digest_put(&file, &kept);
    for (size_t len = 0; len <= file.len; len++) {
        struct base_bytes in = base_bytes(file.data, len);

        cr_assert_eq(copy_digest_take(&in, &read), len == file.len);
    }
    cr_assert(copy_digest_matches(&kept, &read, BASE_S));
    base_buf_free(&file);
    copy_digest_reset(&kept, 0);
    copy_digest_reset(&read, 0);
}
