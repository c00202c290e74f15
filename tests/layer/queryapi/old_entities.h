/* old_entities.h: stores entities as earlier releases did, without the index rows of some extras
 * (index/extras.h), and without a state of any backfill. */
#ifndef TESTS_QUERYAPI_OLD_ENTITIES_H
#define TESTS_QUERYAPI_OLD_ENTITIES_H

#include "bed.h"
#include "entity/rows.h"
#include "entity/stored.h"
#include "index/entries.h"
#include "upkeep/upkeep.h"

/* The extras that were indexed. */
enum old_extras { BELOW_LEVEL_4 = 0, BELOW_LEVEL_6 = QRY_USERS };

/* `commit` is a request with one upsert, of an entity that is not stored yet. */
static inline CH_WAITS void old_entity_store(struct bed *t, enum old_extras extras,
                                             const qry_commit_request *commit)
{
    struct qry_request request = { .server = t->server, .arena = &t->arena, .deadline = CH_NEVER };
    struct qry_definitions *all;
    struct qry_entries entries;
    struct base_buf key = { 0 };
    cr_assert_eq(commit->n_mutations, 1);
    qry_entity *entity = commit->mutations[0]->upsert;
    OK(qry_request_open(&request, commit->project_id, commit->database_id));
    OK(qry_check_entity(&request.scope, entity, &t->arena));
    OK(qry_definitions_read(t->server->txn, request.database, 0, CH_NEVER, &all));
    cr_assert(!all->inner_keys && !all->foreign_keys, "no earlier release has written here");
    OK(qry_entries_of(entity, extras, all->indexes, all->count, &t->arena, &entries));
    qry_definitions_drop(all);

    struct txn_write *writes = BASE_NEW_ARRAY(&t->arena, struct txn_write, entries.count + 1);
    for (size_t i = 0; i < entries.count; i++)
        writes[i] =
            (struct txn_write){ .key.key = entries.items[i].key, .value = entries.items[i].value };
    qry_put_entity_row(&key, entity->key);
    writes[entries.count] = (struct txn_write){ .key.key = base_buf_keep(&t->arena, &key),
                                                .value = qry_stored_encode(0, entity, &t->arena) };
    OK(qry_write(t->server, request.database,
                 (struct txn_commit){ .writes = writes, .write_count = entries.count + 1 },
                 CH_NEVER));
    qry_upkeep_changed(&request, false);
}

#endif
