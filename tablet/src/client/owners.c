/* owners.c: see owners.h. One question is asked at a time. A row that is looked up meanwhile is
 * asked about at its next lookup. */
#include "owners.h"

#include <stdio.h>
#include <stdlib.h>

#include "strata/tablet/v1/tablet.strata.h"

enum { TABLES_MAX = 64, FRESH_S = 10, ASK_MS = 1000, REST_MS = 1000 };
enum { BUSY_USES = 32, BUSY_FRESH_MS = 500 }; /* a place that is used so often is checked sooner */

struct tab_owners {
    struct ch_env *env;
    struct ch_client *rpc;
    struct ch_gate gate; /* the fiber that asks */
    struct tab_places places;
    struct base_buf tables[TABLES_MAX]; /* names; a place's table is its index */
    size_t table_count;
    bool asking;
    uint64_t table; /* what is being asked */
    struct base_buf row;
    char owner[TAB_ADDRESS_BYTES]; /* so far; it can confirm that without METADATA */
    ch_time next;                  /* no question before this time */
};

struct tab_owners *tab_owners_new(struct ch_env *env, struct ch_client *rpc)
{
    struct tab_owners *owners = base_calloc(1, sizeof(*owners));
    owners->env = env;
    owners->rpc = rpc;
    ch_gate_init(&owners->gate, env, "tablet owners");
    return owners;
}

void tab_owners_free(struct tab_owners *owners)
{
    ch_gate_stop(&owners->gate);
    tab_places_free(&owners->places);
    for (size_t i = 0; i < owners->table_count; i++)
        base_buf_free(&owners->tables[i]);
    base_buf_free(&owners->row);
    free(owners);
}

static void learn(struct tab_owners *owners, const Strata__Tablet__V1__LocateReply *reply)
{
    struct tab_place *place =
        tab_places_put(&owners->places, owners->table, ch_bytes_of(reply->start),
                       ch_bytes_of(reply->end), ch_random(owners->env));
    snprintf(place->address, sizeof(place->address), "%.*s", BASE_FMT(ch_bytes_of(reply->address)));
    place->learnt = ch_now(owners->env);
}

static void ask(void *arg)
{
    CH_FIBER_ENTRY();
    struct tab_owners *owners = arg;
    struct base_arena arena = { 0 };
    Strata__Tablet__V1__LocateRequest request;
    Strata__Tablet__V1__LocateReply *reply;
    strata__tablet__v1__locate_request__init(&request);
    request.table_name = ch_data_of(base_buf_bytes(&owners->tables[owners->table]));
    request.row = ch_data_of(base_buf_bytes(&owners->row));
    struct ch_call_options options = { .deadline = ch_in(owners->env, ASK_MS * CH_MS),
                                       .no_retry = true,
                                       .near = *owners->owner ? owners->owner : NULL };
    struct base_status status =
        ch_client_call(owners->rpc,
                       &strata__tablet__v1__tabletserver__service
                            .methods[STRATA__TABLET__V1__TABLETSERVER__LOCATE],
                       &request, &options, &arena, (void **)&reply);
    if (!base_failed(status))
        learn(owners, reply);
    else if (status.code == BASE_UNIMPLEMENTED)
        owners->next = CH_NEVER; /* this service does not know the question */
    else
        owners->next = ch_in(owners->env, REST_MS * CH_MS);
    base_status_free(&status);
    base_arena_free(&arena);
    owners->asking = false;
}

static bool number_of(struct tab_owners *owners, struct base_bytes table, uint64_t *number)
{
    for (*number = 0; *number < owners->table_count; ++*number)
        if (base_bytes_eq(base_buf_bytes(&owners->tables[*number]), table))
            return true;
    if (owners->table_count == TABLES_MAX)
        return false;
    base_buf_put_bytes(&owners->tables[owners->table_count++], table);
    return true;
}

/* The row's tablet, lent until the next wait, or NULL. Asks about it if that is due. */
static const struct tab_place *look_up(struct tab_owners *owners, struct base_bytes table,
                                       struct base_bytes row)
{
    uint64_t number;
    ch_time now = ch_now(owners->env);
    if (!number_of(owners, table, &number))
        return NULL;
    struct tab_place *place = tab_places_find(&owners->places, number, row);
    bool fresh = place && now - place->learnt <
                              (++place->uses < BUSY_USES ? FRESH_S * CH_S : BUSY_FRESH_MS * CH_MS);
    if (!fresh && !owners->asking && now >= owners->next) {
        owners->table = number;
        snprintf(owners->owner, sizeof(owners->owner), "%s", place ? place->address : "");
        base_buf_set(&owners->row, row);
        owners->asking = true;
        struct base_status status = ch_gate_spawn(&owners->gate, "tablet owner", ask, owners);
        owners->asking = !base_failed(status);
        base_status_free(&status);
    }
    return place;
}

const char *tab_owners_find(struct tab_owners *owners, struct base_bytes table,
                            struct base_bytes row, char address[TAB_ADDRESS_BYTES])
{
    const struct tab_place *place = look_up(owners, table, row);
    return place ? memcpy(address, place->address, TAB_ADDRESS_BYTES) : NULL;
}

void tab_owners_forget(struct tab_owners *owners, struct base_bytes table, struct base_bytes row)
{
    uint64_t number;
    struct tab_place *place =
        number_of(owners, table, &number) ? tab_places_find(&owners->places, number, row) : NULL;
    if (place)
        tab_places_drop(&owners->places, place);
}

static size_t share_of(struct tab_shares *shares, const char *address, struct base_arena *arena)
{
    for (size_t i = 0; i < shares->count; i++)
        if (strcmp(shares->all[i].address, address) == 0)
            return i;
    BASE_GROW(arena, shares->all, shares->count);
    memcpy(shares->all[shares->count].address, address, strlen(address) + 1);
    return shares->count++;
}

struct tab_shares tab_owners_split(struct tab_owners *owners, struct base_bytes table,
                                   const struct base_bytes *rows, size_t count,
                                   struct base_arena *arena)
{
    struct tab_shares shares = { .of_row = BASE_NEW_ARRAY(arena, size_t, count) };
    const struct tab_place *place = NULL;
    for (size_t i = 0, at = 0; i < count; i++) {
        /* What is known of two tablets may overlap. A row must still have only one share. */
        if (!place || tab_places_find(&owners->places, place->table, rows[i]) != place) {
            place = look_up(owners, table, rows[i]);
            at = share_of(&shares, place ? place->address : "", arena);
        }
        struct tab_share *share = &shares.all[at];
        BASE_GROW(arena, share->indexes, share->count);
        share->indexes[share->count++] = i;
        shares.of_row[i] = at;
    }
    return shares;
}
