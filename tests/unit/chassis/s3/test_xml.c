/* An answer may use any of XML's notations. It cannot declare entities, or nest without a limit. */
#include "ok.h"
#include "s3/s3_int.h"

static struct base_arena arena;

static void reads(const char *text, bool whole, const char *key)
{
    struct ch__s3_xml xml = ch__s3_xml_read(&arena, text);
    cr_assert_eq(xml.whole, whole, "%s", text);
    cr_assert_str_eq(ch__s3_text_of(xml, "Key"), key, "%s", text);
}

Test(xml, all_notations_are_read)
{
    reads("\n<?xml version='1.0'?><a>\n <Key> &lt;&#39;&#x20ac;</Key></a>", true,
          " <'\xe2\x82\xac");
    reads("<a><!-- <Key>no</Key> --><Key xmlns=''><![CDATA[&]]></Key ></a>", true, "&");
}

Test(xml, reading_ends_at_an_error_or_a_doctype)
{
    const char *deep = "<Key>k</Key>";
    reads("", false, "");
    reads("<a><Key>k</Key><b>this & that</b></a>", false, "k");
    reads("<!DOCTYPE Key [<!ENTITY e 'k'>]><Key>&e;</Key>", false, "");
    reads("<!DOCTYPE Key SYSTEM 'none.dtd'><Key>k&e;</Key>", false, "");
    for (int i = 0; i < 40; i++)
        deep = base_arena_printf(&arena, "<a>%s</a>", deep);
    reads(deep, false, "");
}
