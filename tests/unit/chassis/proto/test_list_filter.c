/* The filter of a List method selects exactly what it says, or is refused whatever is listed. */
#include "chassis/list_filter.h"

#include "ok.h"
#include "strata/test/v1/everything.strata.h"

#define EVERYTHING (&strata__test__v1__everything__descriptor)

static const ProtobufCMessageDescriptor *const any_types[] = { &strata__test__v1__older__descriptor,
                                                               NULL };

static struct ch_list_filter filter_of(const char *text)
{
    return (struct ch_list_filter){ .text = base_bytes_str(text),
                                    .type = EVERYTHING,
                                    .any_types = any_types };
}

Test(list_filter, selects)
{
    /* The Any holds an Older whose an_int32 is 7. */
    static const char json[] =
        "{\"aString\":\"Pear \\\"tree\\\"\",\"anInt64\":\"-5\",\"aColour\":\"GREEN\","
        "\"strings\":[\"one\",\"\"],\"children\":[{\"anInt32\":1},{\"anInt32\":2}],"
        "\"child\":{\"aBool\":true},\"chosenString\":\"\",\"byName\":{\"a.b\":{}},"
        "\"time\":\"2026-01-01T00:00:00.5Z\","
        "\"any\":{\"@type\":\"x/strata.test.v1.Older\",\"value\":\"GAc=\"}}";
    static const char *const true_and_false[][2] = {
        { " ", "NOT aString:*" },
        { "a_bool=false", "aBool:TRUE" },
        { "an_int64<-4", "an_int64 > -5" },
        { "ANINT64 >= -5 an_int32<=0", "an_int64 != -5" },
        { "a_string:ear", "a_string:pear" },
        { "a_string=\"Pear \\\"tree\\\"\"", "a_string=Pear" },
        { "a_string='Pear \"tree\"'", "a_string>Q" },
        { "a_colour=green", "a_colour=RED" },
        { "a_colour=(RED,GREEN) strings:(one OR 'x,y')", "an_int64=(1,2)" },
        { "strings:one", "strings:on" },
        { "string=\"\"", "string=two" },
        { "children.an_int32=2", "children.an_int32=3" },
        { "child.a_bool=true", "child.child.a_bool=false" },
        { "child:*", "child.child:*" },
        { "chosen_string=''", "chosen_int64=0" },
        { "by_name:a.b by_name.a.b:* by_name:*", "by_name:a OR by_name.a:*" },
        { "time>\"2026-01-01T01:00:00+01:00\"", "time>=2026-01-01T00:00:00.6Z" },
        { "time:*", "child.time<2026-01-01T00:00:00Z" },
        { "any.anInt32=7", "any.anInt32=0" },
        { "any.@type:Older", "child.any.anInt32=0" },
        { "-a_bool=true", "NOT NOT a_bool=true" },
        /* OR binds more tightly than AND. */
        { "a_bool=true OR an_int32=0 AND child:*", "a_bool=true AND an_int32=1 OR child:*" },
        { "(a_bool=true AND an_int32=1) OR child:*", "NOT (a_bool=true OR child:*)" },
    };
    struct base_arena arena = { 0 };
    ProtobufCMessage *message;
    OK(ch_proto_from_json(EVERYTHING, base_bytes_str(json), &arena, &message));
    for (size_t i = 0; i < sizeof(true_and_false) / sizeof(true_and_false[0]); i++)
        for (size_t side = 0; side < 2; side++) {
            struct ch_list_filter filter = filter_of(true_and_false[i][side]);
            OK(ch_list_filter_check(&filter));
            cr_expect_eq(ch_list_filter_matches(&filter, message), side == 0, "%s",
                         true_and_false[i][side]);
        }
    struct ch_list_filter folding = filter_of("a_string:pear string=ONE");
    folding.ignores_case = true;
    cr_expect(ch_list_filter_matches(&folding, message));
    base_arena_free(&arena);
}

static void expect_refusal(struct ch_list_filter filter, const char *reason)
{
    struct base_status status = ch_list_filter_check(&filter);
    cr_expect(status.code == BASE_INVALID_ARGUMENT && strstr(base_status_text(&status), reason),
              "%.*s: %s", BASE_FMT(filter.text), base_status_text(&status));
    base_status_free(&status);
}

Test(list_filter, refuses)
{
    static const char *const mistakes[][2] = {
        { "a_bool=true OR nothing=1", "a known field before \"nothing=1\"" },
        { "child.child.nothing:*", "a known field" },
        { "child.=1", "a known field" },
        { "any.a_bool=true", "a known field" },
        { "a_string.length=1", "a known field" },
        { "by_int32.1=a", "a known field" },
        { "a_string", "one of" },
        { "a_string ~ a", "one of" },
        { "a_string=", "a value" },
        { "a_string!=(a,b)", "a value" },
        { "a_string=(a b)", "a closing parenthesis" },
        { "an_int64=(-5,x)", "a number" },
        { "a_string=\"a", "a closing quote" },
        { "a_string=\"\\n\"", "after the backslash" },
        { "a_string=Pe*", "no wildcard" },
        { "a_bool=yes", "true or false" },
        { "children.an_int32=1.5", "a number" },
        { "child.time>yesterday", "a time" },
        { "child=1", "a field with" },
        { "a_bool=true AND", "a field" },
        { "(a_bool=true", "a closing parenthesis" },
        { "a_bool=true)", "the end" },
        { "((((((((((((((((((((((a_bool=true", "less nesting" },
    };
    for (size_t i = 0; i < sizeof(mistakes) / sizeof(mistakes[0]); i++)
        expect_refusal(filter_of(mistakes[i][0]), mistakes[i][1]);
    static const char spaces[CH_LIST_FILTER_MAX + 1] = " ";
    struct ch_list_filter filter = filter_of("");
    filter.text = base_bytes(spaces, sizeof(spaces));
    expect_refusal(filter, "at most 1000 bytes");
    filter.text = BASE_BYTES_LIT("a_bool=true\0a_bool=false");
    expect_refusal(filter, "no NUL");
}
