/* What a process reads about itself and its cluster: a config file, the zones file, a join token, a
 * client's key, the roster and a quota. Each is refused, or what was read of it makes sense. */
#include "chassis/config.h"
#include "chassis/quota.h"
#include "chassis/roster.h"
#include "chassis/token.h"
#include "chassis/zones.h"
#include "fuzz_sim.h"

#define HEX "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static struct base_arena arena;

static bool is_accepted(struct base_status status)
{
    BASE_ASSERT(status.code == BASE_OK || status.code == BASE_INVALID_ARGUMENT);
    return base_status_drop(status) == BASE_OK;
}

struct config {
    char *name;
    int64_t count;
    bool on;
    uint64_t size;
    ch_time wait;
};

static bool parse_config(struct base_bytes text)
{
    static const struct ch_config_key keys[] = {
        CH_CONFIG(config, name, "name", CH_CONFIG_STRING, "", ""),
        { "count", CH_CONFIG_INT, offsetof(struct config, count), "1", "", 1, 99 },
        CH_CONFIG(config, on, "on", CH_CONFIG_BOOL, "false", ""),
        CH_CONFIG(config, size, "size", CH_CONFIG_SIZE, "0", ""),
        CH_CONFIG(config, wait, "wait", CH_CONFIG_DURATION, "0", ""),
    };
    struct ch_config_table table = { keys, sizeof(keys) / sizeof(keys[0]) };
    struct config config = { 0 };
    char *argv[] = { "program", "--config", (char *)fuzz_file(text), NULL };
    bool accepted = is_accepted(ch_config_parse(&table, 1, (void *[]){ &config }, 3, argv, &arena));
    BASE_ASSERT(!accepted || (config.count >= 1 && config.count <= 99 && config.wait >= 0));
    BASE_ASSERT(accepted || text.len > 0);
    return accepted;
}

static bool parse_zones(struct base_bytes text)
{
    CH_FIBER_ENTRY();
    struct ch_zone *zones;
    size_t count;
    BASE_ASSERT(!base_failed(ch_file_write_all(ch_fiber_env(), "zones", text)));
    if (base_status_drop(ch_zones_read(ch_fiber_env(), "zones", &arena, &zones, &count)) != BASE_OK)
        return false;
    for (size_t i = 0; i < count; i++)
        BASE_ASSERT(*zones[i].masters && ch_zone_find(zones, count, zones[i].name) == &zones[i]);
    return true;
}

static bool parse_join_token(struct base_bytes bytes)
{
    const char *text = base_bytes_cstr(&arena, bytes);
    struct ch_join_token token;
    struct base_buf again = { 0 };
    if (!ch_join_token_parse(text, &token))
        return false;
    ch_join_token_text(&token, &again);
    BASE_ASSERT(base_bytes_eq_str(base_buf_keep(&arena, &again), text));
    return true;
}

static bool parse_key(struct base_bytes text)
{
    struct ch_key key;
    bool accepted = is_accepted(ch_key_decode(text, &arena, &key));
    BASE_ASSERT(!accepted || (*key.id && *key.project && key.role != CH_NO_ROLE));
    return accepted;
}

static bool parse_roster(struct base_bytes text)
{
    struct ch_roster roster = ch_roster_parse(text, &arena);
    struct ch_holder holder;
    for (size_t i = 0; i < roster.count; i++)
        BASE_ASSERT(
            ch_holder_parse(base_bytes_str(ch_holder_text(&roster.holders[i], &arena)), &holder));
    return ch_holder_parse(text, &holder) || roster.count > 0;
}

static bool parse_quota(struct base_bytes text)
{
    struct ch_quota_setting setting;
    bool accepted = ch_quota_parse("/c/settings/quotas/p/stored_bytes", text, &setting) ||
                    ch_quota_parse(base_bytes_cstr(&arena, text), BASE_BYTES_LIT("5"), &setting);
    BASE_ASSERT(!accepted || (setting.limit > 0 && setting.quota < CH_QUOTAS));
    return accepted;
}

static const struct {
    bool (*parse)(struct base_bytes text);
    const char *samples[3];
} parsers[] = {
    { parse_config,
      { "name: a b\ncount: 7\non: true\n# why\nsize: 64KiB\nwait: 250ms\n",
        "{ count: 99, wait: 2h, name: \"\\x41\" }" } },
    { parse_zones, { "# all\na 10.0.0.1:7340\n\nb 10.0.1.1:1,10.0.1.2:1 via 10.0.0.1:9\r\nc -" } },
    { parse_join_token, { "strata-join.prod." HEX "." HEX } },
    { parse_key,
      { "{\"id\": \"ab\", \"account\": \"k@p\", \"project\": \"p\", \"role\": \"reader\", "
        "\"created\": 1, \"expires\": 0, \"public_key\": \"AAEC\"}" } },
    { parse_roster,
      { "spiffe://c/admin/anna " HEX "\nspiffe://c/machine/m1 " HEX " 10.0.0.1 7340 1\n" } },
    { parse_quota, { "1000", "/c/settings/quotas/p/reads_per_second" } },
};

static bool one_round(void)
{
    static const char *const pieces[] = { "[",        "{",        "&a ",     "*a ", "---\n",
                                          "- ",       "9",        "-",       ".",   "/",
                                          "\"",       " ",        "via ",    "\t",  "\r\n",
                                          "z# h:1\n", "\xff\xfe", "k#: v\n", NULL };
    size_t i = fuzz_below(sizeof(parsers) / sizeof(parsers[0]));
    bool accepted = fuzz_try_text(parsers[i].samples, pieces, parsers[i].parse);
    base_arena_free(&arena);
    return accepted;
}

int main(int argc, char **argv)
{
    return fuzz_sim_main(argc, argv, one_round);
}
