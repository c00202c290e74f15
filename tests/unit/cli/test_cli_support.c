/* A support bundle leaves out the hot key of a view, which a real cluster reports only under
 * heavy load. tests/process/cli/support_bundle.js plants all other secrets and values. */
#include <stdlib.h>

#include "support/redact.h"
#include "test.h"

static json_t *parse(const char *text)
{
    json_t *value = json_loads(text, 0, NULL);

    cr_assert(value, "%s", text);
    return value;
}

/* Takes over `got`. */
static void expect(json_t *got, const char *wanted)
{
    char *text = json_dumps(got, JSON_COMPACT);

    cr_assert_str_eq(text, wanted);
    free(text);
    json_decref(got);
}

#define VIEW "projects/p/instances/i/materializedViews/v"
#define HOT(key, of) \
    "{\"name\":\"hot_key\",\"subject\":\"" of "\",\"text\":\"key " key " of " of " is hot\"}"
#define STATUS(key, busy)                                                               \
    "{\"summary\":\"Healthy, but key " key " of " VIEW " is hot.\",\"limitedBy\":" HOT( \
        key, VIEW) ",\"messages\":[" HOT("row-1", "table") "," HOT(key, VIEW) "," busy "]}"

Test(cli_support, the_hot_key_of_a_view_is_a_value_and_that_of_a_table_is_not)
{
    json_t *status = parse(STATUS("anna", "{\"advice\":\"distribute anna\"}"));

    cli_redact_status(status);
    expect(status, STATUS("(left out)", "{}"));
}
