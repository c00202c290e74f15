/* index_list.c: see index_list.h. */
#include "queryapi/index_list.h"

enum outcome { BUILT_IN, REPEATED, ADDED }; /* the highest of an entry's indexes is the entry's */

/* Firestore's API, and so gcloud, also call the key __name__. */
static bool is_key(struct base_bytes name)
{
    return base_bytes_eq_str(name, "__key__") || base_bytes_eq_str(name, "__name__");
}

/* As the planner decides: built-in rows give the order of keys, and that of one property and then
 * of keys, both forwards and backwards. An ancestor restricts only the first of the two. An index
 * of one property with the other direction of the key is kept, because it spares reversing ties. */
static bool is_built_in(const struct qry_index *index, bool keep_single)
{
    return index->property_count == 0 ||
           (index->property_count == 1 && !index->ancestor && !keep_single &&
            index->properties[0].descending == index->key_descending);
}

/* Adds the index of the entry's first `count` properties. Of __key__ it keeps only a final one. */
static struct base_status index_add(struct qry_index_list *list,
                                    const struct qry_index_entry *entry, size_t count,
                                    bool with_vector, enum outcome *outcome)
{
    struct qry_index_property properties[QRY_INDEX_PROPERTIES_MAX];
    struct qry_index index = { .kind = entry->kind,
                               .ancestor = entry->ancestor,
                               .properties = properties };
    for (size_t i = 0; i < count; i++) {
        index.key_descending = entry->properties[i].descending;
        if (!is_key(entry->properties[i].name))
            properties[index.property_count++] = entry->properties[i];
    }
    if (with_vector) {
        index.vector = entry->vector;
        index.key_descending = false;
    } else if (is_built_in(&index, list->keep_single && entry->vector.dimension == 0)) {
        return BASE_STATUS_OK;
    }
    for (size_t i = 0; i < list->count; i++)
        if (qry_index_same(&list->indexes[i], &index)) {
            *outcome = *outcome == ADDED ? ADDED : REPEATED;
            return BASE_STATUS_OK;
        }
    if (list->count == QRY_INDEXES_MAX)
        return BAD("more than %d indexes", QRY_INDEXES_MAX);
    index = qry_index_copy(&index, list->arena);
    BASE_GROW(list->arena, list->indexes, list->count);
    BASE_TRY(qry_index_of_proto(qry_index_to_proto(&index, list->arena), list->arena,
                                &list->indexes[list->count]));
    list->count++;
    *outcome = ADDED;
    return BASE_STATUS_OK;
}

/* NULL: the entry is taken as it was written. */
static const char *note_of(const struct qry_index_entry *entry, bool key_inside,
                           enum outcome outcome)
{
    if (entry->geospatial)
        return "skipped an index: the Datastore API has no geospatial queries";
    if (outcome == REPEATED)
        return "skipped an index: an earlier one serves its queries";
    if (outcome == BUILT_IN)
        return "skipped an index: the built-in indexes serve its queries";
    return key_inside ? "replaced an index that has properties after __key__ by those that its "
                        "queries need"
                      : NULL;
}

/* A stored index ends with the key. An entry with properties after __key__ serves two kinds of
 * query: those that sort by the properties up to the key, and those that compare the key and sort
 * by all the properties. Each kind gets its index.
 *
 * An entry with a vector also gets the index of its other properties. That one serves the searches
 * that the vector index does not, such as those with a descending key. */
static struct base_status entry_add(struct qry_index_list *list,
                                    const struct qry_index_entry *entry)
{
    enum outcome outcome = BUILT_IN;
    size_t key = 0;
    if (entry->kind.len == 0)
        return BAD("an index needs a kind");
    while (key < entry->property_count && !is_key(entry->properties[key].name))
        key++;
    bool key_inside = key + 1 < entry->property_count;
    if (!entry->geospatial && key_inside)
        BASE_TRY(index_add(list, entry, key + 1, false, &outcome));
    if (!entry->geospatial)
        BASE_TRY(index_add(list, entry, entry->property_count, false, &outcome));
    if (!entry->geospatial && entry->vector.dimension > 0)
        BASE_TRY(index_add(list, entry, entry->property_count, true, &outcome));
    const char *note = note_of(entry, key_inside, outcome);
    if (note)
        qry_index_list_note(list, entry->line, note);
    return BASE_STATUS_OK;
}

struct base_status qry_index_list_add(struct qry_index_list *list,
                                      const struct qry_index_entry *entry)
{
    return base_status_wrap(entry_add(list, entry), "line %zu", entry->line);
}

void qry_index_list_note(struct qry_index_list *list, size_t line, const char *text)
{
    BASE_GROW(list->arena, list->notes, list->note_count);
    list->notes[list->note_count++] = (struct qry_index_note){ line, text };
}
