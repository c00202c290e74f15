/* xml.c: reads the answers of S3 and STS with Expat. See s3_int.h. */
#include <expat.h>

#include "s3_int.h"

enum { DEPTH_MAX = 32, ELEMENTS_MAX = 1 << 20 };

struct reading {
    XML_Parser parser;
    struct base_arena *arena;
    struct ch__s3_xml xml;
    struct base_buf text; /* since the last tag */
    size_t depth;
};

static void XMLCALL on_start(void *self, const char *name, const char **attributes)
{
    struct reading *r = self;
    base_buf_clear(&r->text);
    if (++r->depth > DEPTH_MAX || r->xml.count >= ELEMENTS_MAX)
        XML_StopParser(r->parser, XML_FALSE);
}

static void XMLCALL on_text(void *self, const char *text, int len)
{
    base_buf_put(&((struct reading *)self)->text, text, (size_t)len);
}

static void XMLCALL on_end(void *self, const char *name)
{
    struct reading *r = self;
    BASE_GROW(r->arena, r->xml.elements, r->xml.count);
    r->xml.elements[r->xml.count++] =
        (struct ch__s3_element){ base_arena_strdup(r->arena, name),
                                 base_bytes_cstr(r->arena, base_buf_bytes(&r->text)) };
    base_buf_clear(&r->text);
    r->depth--;
}

static void XMLCALL on_doctype(void *self, const char *name, const char *system, const char *public,
                               int has_declarations)
{
    XML_StopParser(((struct reading *)self)->parser, XML_FALSE);
}

struct ch__s3_xml ch__s3_xml_read(struct base_arena *arena, const char *text)
{
    struct reading r = { XML_ParserCreate("UTF-8"), arena };
    BASE_ASSERT(r.parser);
    XML_SetUserData(r.parser, &r);
    XML_SetElementHandler(r.parser, on_start, on_end);
    XML_SetCharacterDataHandler(r.parser, on_text);
    XML_SetStartDoctypeDeclHandler(r.parser, on_doctype);
    text += strspn(text, " \t\r\n"); /* Expat takes none before the declaration */
    r.xml.whole = XML_Parse(r.parser, text, (int)strlen(text), XML_TRUE) == XML_STATUS_OK;
    XML_ParserFree(r.parser);
    base_buf_free(&r.text);
    return r.xml;
}

const char *ch__s3_text_of(struct ch__s3_xml xml, const char *name)
{
    for (size_t i = 0; i < xml.count; i++)
        if (strcmp(xml.elements[i].name, name) == 0)
            return xml.elements[i].text;
    return "";
}
