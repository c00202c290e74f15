/* key_text.c: see key_text.h. */
#include "queryapi/key_text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool is_id(const char *text)
{
    char again[24];

    snprintf(again, sizeof(again), "%lld", strtoll(text, NULL, 10));
    return strcmp(again, text) == 0;
}

static const char NUL_TEXT[] = "'\\0'";

/* The part of the path up to the next "/", without its quotes. Empty: it is malformed or empty. */
static ProtobufCBinaryData take_part(struct base_arena *arena, const char **text)
{
    const char *at = *text;
    ProtobufCBinaryData part = { .data = base_arena_calloc(arena, strlen(at) + 1, 1) };
    bool quoted = *at == '\'';

    for (at += quoted; *at; at++) {
        bool nul = quoted && strncmp(at, NUL_TEXT, strlen(NUL_TEXT)) == 0;

        if (!nul && (quoted ? *at == '\'' && at[1] != '\'' : *at == '/'))
            break;
        at += nul ? strlen(NUL_TEXT) - 1 : quoted && *at == '\'';
        part.data[part.len++] = nul ? 0 : (uint8_t)*at;
    }
    if (quoted && (*at++ != '\'' || (*at && *at != '/')))
        return (ProtobufCBinaryData){ 0 };
    *text = at + (*at == '/');
    return part;
}

struct base_status qry_key_from_text(struct base_arena *arena, const char *text,
                                     const char *name_space, qry_key **out)
{
    qry_key *key = DS_NEW(arena, Key, key);
    const char *rest = text;

    key->partition_id = DS_NEW(arena, PartitionId, partition_id);
    key->partition_id->namespace_id = ch_data_str(name_space);
    key->path = BASE_NEW_ARRAY(arena, qry_path_element *, QRY_PATH_ELEMENTS_MAX);
    while (*rest) {
        ProtobufCBinaryData kind = take_part(arena, &rest);
        bool quoted = *rest == '\'';
        ProtobufCBinaryData id = kind.len ? take_part(arena, &rest) : kind;
        qry_path_element *element;

        if (id.len == 0 || key->n_path == QRY_PATH_ELEMENTS_MAX)
            return BAD("\"%s\" is not a key; a key is KIND/ID or KIND/NAME, after "
                       "those of its ancestors: Country/AU/City/5",
                       text);
        element = DS_NEW(arena, Key__PathElement, key__path_element);
        element->kind = kind;
        if (quoted || !is_id((const char *)id.data)) {
            element->id_type_case = ELEMENT(NAME);
            element->name = id;
        } else {
            element->id_type_case = ELEMENT(ID);
            element->id = strtoll((const char *)id.data, NULL, 10);
        }
        key->path[key->n_path++] = element;
    }
    *out = key;
    return key->n_path ? BASE_STATUS_OK : BAD("a key is needed: City/5");
}

/* A name that could be taken for an id, or for several parts, is in quotes. */
static const char *name_show(struct base_arena *arena, ProtobufCBinaryData name)
{
    const char *plain = base_bytes_cstr(arena, ch_bytes_of(name));

    if (!is_id(plain) && !strchr(plain, '/') && *plain != '\'' && strlen(plain) == name.len)
        return plain;
    char *quoted = base_arena_calloc(arena, name.len + 1, strlen(NUL_TEXT)), *end = quoted;
    *end++ = '\'';
    for (const char *at = plain; at < plain + name.len; at++)
        end = stpcpy(end, !*at ? NUL_TEXT : *at == '\'' ? "''" : (char[2]){ *at });
    *end = '\'';
    return quoted;
}

const char *qry_key_to_text(struct base_arena *arena, const qry_key *key)
{
    const char *text = "";

    for (size_t i = 0; i < key->n_path; i++) {
        const qry_path_element *element = key->path[i];
        const char *id = element->id_type_case == ELEMENT(ID)
                             ? base_arena_printf(arena, "%" PRId64, element->id)
                         : element->id_type_case == ELEMENT(NAME) ? name_show(arena, element->name)
                                                                  : "";

        text = base_arena_printf(arena, "%s%s%s/%s", text, i ? "/" : "",
                                 name_show(arena, element->kind), id);
    }
    return text;
}
