/* index_xml.c: see index_xml.h.
 *
 *   <datastore-indexes autoGenerate="true">
 *     <datastore-index kind="K" ancestor="false" source="manual">
 *       <property name="a" direction="desc"/>
 *
 * gcloud ignores other attributes, and other elements inside an index. Here they get a note, since
 * they may be mistyped. A DOCTYPE may name a DTD, which expat does not read. Declarations inside
 * the file are refused, so no entity is ever expanded. */
#include "index_xml.h"

#include <expat.h>

enum depth { OUTSIDE, IN_ROOT, IN_INDEX };

struct reading {
    XML_Parser parser;
    struct qry_index_list *list;
    struct base_status status; /* after a failure, the handlers do nothing */
    size_t depth;              /* the number of open elements */
    struct qry_index_entry entry;
};

static size_t line_of(const struct reading *r)
{
#if XML_MAJOR_VERSION * 100 + XML_MINOR_VERSION >= 209
    return XML_GetCurrentLineNumber64(r->parser);
#else
    return XML_GetCurrentLineNumber(r->parser);
#endif
}
#define BAD_HERE(r, fmt, ...) BAD("line %zu: " fmt, line_of(r), ##__VA_ARGS__)

static bool is(const char *text, const char *word)
{
    return strcmp(text, word) == 0;
}

static struct base_bytes kept(struct reading *r, const char *text)
{
    return base_bytes_dup(r->list->arena, base_bytes_str(text));
}

/* `at` has names and values in turn. */
static struct base_status index_begin(struct reading *r, const char **at)
{
    r->entry = (struct qry_index_entry){ .line = line_of(r) };
    for (; *at; at += 2)
        if (is(at[0], "kind")) {
            r->entry.kind = kept(r, at[1]);
        } else if (is(at[0], "ancestor")) {
            r->entry.ancestor = is(at[1], "true") || is(at[1], "1");
            if (!r->entry.ancestor && !is(at[1], "false") && !is(at[1], "0"))
                return BAD_HERE(r, "ancestor must be true or false, not \"%s\"", at[1]);
        } else if (!is(at[0], "source")) {
            qry_index_list_note(r->list, line_of(r), "skipped an unknown attribute of an index");
        }
    return BASE_STATUS_OK;
}

static struct base_status property_add(struct reading *r, const char **at)
{
    struct qry_index_property property = { 0 };

    for (; *at; at += 2)
        if (is(at[0], "name")) {
            property.name = kept(r, at[1]);
        } else if (is(at[0], "direction")) {
            property.descending = is(at[1], "desc");
            if (!property.descending && *at[1] && !is(at[1], "asc"))
                return BAD_HERE(r, "direction must be desc or asc, not \"%s\"", at[1]);
        } else if (is(at[0], "mode")) {
            if (*at[1] && !is(at[1], "geospatial"))
                return BAD_HERE(r, "mode must be geospatial, not \"%s\"", at[1]);
            r->entry.geospatial |= *at[1] != 0;
        } else {
            qry_index_list_note(r->list, line_of(r), "skipped an unknown attribute of a property");
        }
    if (property.name.len == 0)
        return BAD_HERE(r, "a property has no name");
    if (r->entry.property_count == QRY_INDEX_PROPERTIES_MAX)
        return BAD_HERE(r, "more than %d properties", QRY_INDEX_PROPERTIES_MAX);
    r->entry.properties[r->entry.property_count++] = property;
    return BASE_STATUS_OK;
}

static struct base_status element_take(struct reading *r, const char *name, const char **attributes)
{
    if (r->depth == OUTSIDE && !is(name, "datastore-indexes"))
        return BAD_HERE(r, "the file must begin with <datastore-indexes>, not <%s>", name);
    if (r->depth == IN_ROOT)
        return is(name, "datastore-index")
                   ? index_begin(r, attributes)
                   : BAD_HERE(r, "expected <datastore-index>, not <%s>", name);
    if (r->depth == IN_INDEX && is(name, "property"))
        return property_add(r, attributes);
    if (r->depth >= IN_INDEX)
        qry_index_list_note(r->list, line_of(r), "skipped an unknown element of an index");
    return BASE_STATUS_OK;
}

static void outcome_set(struct reading *r, struct base_status status)
{
    r->status = status;
    if (base_failed(status))
        XML_StopParser(r->parser, XML_FALSE);
}

static void XMLCALL on_start(void *self, const char *name, const char **attributes)
{
    struct reading *r = self;

    if (!base_failed(r->status))
        outcome_set(r, element_take(r, name, attributes));
    r->depth++;
}

static void XMLCALL on_end(void *self, const char *name)
{
    struct reading *r = self;

    if (!base_failed(r->status) && --r->depth == IN_ROOT)
        outcome_set(r, qry_index_list_add(r->list, &r->entry));
}

static void XMLCALL on_doctype(void *self, const char *name, const char *system, const char *public,
                               int has_declarations)
{
    struct reading *r = self;

    if (has_declarations)
        outcome_set(r, BAD_HERE(r, "declarations inside a DOCTYPE are not supported"));
}

/* Editors on Windows declare their code page. Its ASCII characters are read, and others fail. */
static int XMLCALL on_unknown_encoding(void *self, const char *name, XML_Encoding *encoding)
{
    for (int i = 0; i < 256; i++)
        encoding->map[i] = i < 128 ? i : -1;
    return XML_STATUS_OK;
}

bool cli_index_is_xml(struct base_bytes text)
{
    /* Byte order marks, and with its terminator the other half of a character in UTF-16. */
    static const char blank[] = " \t\r\n\xef\xbb\xbf\xfe\xff";
    size_t i = 0;

    while (i < text.len && memchr(blank, text.data[i], sizeof(blank)))
        i++;
    return i < text.len && text.data[i] == '<';
}

struct base_status cli_index_read_xml(struct qry_index_list *list, struct base_bytes xml)
{
    if (xml.len >= 2 && memchr(xml.data, 0, 2)) /* Expat would guess that it is UTF-16. */
        return BAD("line 1 is not in UTF-8, as it has a NUL byte; save the file as UTF-8");
    struct reading r = { XML_ParserCreate(NULL), list };

    BASE_ASSERT(r.parser && xml.len <= QRY_INDEX_FILE_MAX);
    XML_SetUserData(r.parser, &r);
    XML_SetElementHandler(r.parser, on_start, on_end);
    XML_SetStartDoctypeDeclHandler(r.parser, on_doctype);
    XML_SetUnknownEncodingHandler(r.parser, on_unknown_encoding, NULL);
    if (XML_Parse(r.parser, (const char *)xml.data, (int)xml.len, XML_TRUE) != XML_STATUS_OK &&
        !base_failed(r.status))
        r.status = BAD_HERE(&r, "XML error: %s", XML_ErrorString(XML_GetErrorCode(r.parser)));
    XML_ParserFree(r.parser);
    return r.status;
}
