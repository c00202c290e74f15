/* change.c: see change.h. */
#include "change.h"

#include <uthash.h>

#include "entity/mask.h"
#include "entity/transform.h"

#define STRATEGY(name) GOOGLE__DATASTORE__V1__MUTATION__CONFLICT_RESOLUTION_STRATEGY__##name
#define DETECTION(name) GOOGLE__DATASTORE__V1__MUTATION__CONFLICT_DETECTION_STRATEGY_##name

static qry_entity *entity_of(const qry_mutation *mutation)
{
    return mutation->operation_case == MUTATION(INSERT)   ? mutation->insert
           : mutation->operation_case == MUTATION(UPDATE) ? mutation->update
                                                          : mutation->upsert;
}

static qry_key *key_of(const qry_mutation *mutation)
{
    return mutation->operation_case == MUTATION(DELETE) ? mutation->delete_
                                                        : entity_of(mutation)->key;
}

/* ---- laying out ---- */

static struct base_status check_options(const struct qry_scope *scope, qry_mutation *mutation,
                                        struct base_arena *arena)
{
    bool delete = mutation->operation_case == MUTATION(DELETE);
    if (mutation->conflict_resolution_strategy != STRATEGY(STRATEGY_UNSPECIFIED) &&
        mutation->conflict_detection_strategy_case == DETECTION(_NOT_SET))
        return BAD("A conflict_resolution_strategy needs a base_version or an update_time.");
    if (mutation->conflict_detection_strategy_case == DETECTION(BASE_VERSION) &&
        mutation->base_version < 0)
        return BAD("base_version must not be negative.");
    if (delete &&(mutation->property_mask || mutation->n_property_transforms))
        return BAD("A delete cannot have a property_mask or property_transforms.");
    BASE_TRY(qry_mask_check(mutation->property_mask));
    return qry_transforms_check(scope, mutation->property_transforms,
                                mutation->n_property_transforms, arena);
}

static struct base_status check_mutation(const struct qry_scope *scope, qry_mutation *mutation,
                                         struct base_arena *arena)
{
    if (mutation->operation_case == MUTATION(_NOT_SET))
        return BAD("A mutation has no operation.");
    if (mutation->operation_case != MUTATION(DELETE))
        BASE_TRY(qry_check_entity(scope, entity_of(mutation), arena));
    if (mutation->operation_case == MUTATION(DELETE) ||
        mutation->operation_case == MUTATION(UPDATE))
        BASE_TRY(qry_check_key(scope, key_of(mutation), QRY_COMPLETE, arena));
    return check_options(scope, mutation, arena);
}

static const char *op_name(int op)
{
    return op == MUTATION(INSERT)   ? "insert"
           : op == MUTATION(UPDATE) ? "update"
           : op == MUTATION(UPSERT) ? "upsert"
                                    : "delete";
}

/* No update can follow a delete, and no insert anything that leaves an entity. */
static struct base_status check_order(int before, int after, bool transactional)
{
    if (!transactional)
        return BAD("A non-transactional commit may not contain multiple mutations affecting the "
                   "same entity.");
    bool bad = before == MUTATION(DELETE) ? after == MUTATION(UPDATE) : after == MUTATION(INSERT);
    if (bad)
        return BAD("Cannot %s then %s an entity in the same request.", op_name(before),
                   op_name(after));
    return BASE_STATUS_OK;
}

struct slot {
    size_t change;
    UT_hash_handle hh;
};

/* The id of an inserted entity has 52 random bits, and is the same for the same commit. If it is
 * taken, the commit draws another. It is always large, so that nobody chooses it by hand later. */
static int64_t derived_id(const uint8_t seed[QRY_SEED_LEN], size_t mutation, size_t draw)
{
    uint64_t hash = base_hash(seed, QRY_SEED_LEN, mutation);
    do
        hash = base_hash(&hash, sizeof(hash), draw + 1);
    while (hash >> 52 == 0);
    return (int64_t)(hash >> 12);
}

void qry_change_draw(struct qry_change *change, const uint8_t seed[QRY_SEED_LEN],
                     struct base_arena *arena)
{
    qry_path_element *last = change->key->path[change->key->n_path - 1];
    last->id_type_case = ELEMENT(ID);
    last->id = derived_id(seed, change->mutation, change->draws++);
    change->row = qry_row_of(arena, change->key);
}

static struct base_status lay_out_one(struct qry_changes *changes, size_t i, qry_mutation *mutation,
                                      bool transactional, const uint8_t seed[QRY_SEED_LEN],
                                      struct base_arena *arena, struct slot **slots)
{
    struct qry_change new = { .key = key_of(mutation),
                              .allocated = qry_key_is_incomplete(key_of(mutation)),
                              .mutation = i,
                              .last_op = mutation->operation_case };
    struct slot *slot;
    if (!new.allocated)
        new.row = qry_row_of(arena, new.key);
    do {
        if (new.allocated)
            qry_change_draw(&new, seed, arena);
        HASH_FIND(hh, *slots, new.row.key.data, new.row.key.len, slot);
    } while (slot && new.allocated);
    if (!slot) {
        slot = BASE_NEW(arena, struct slot);
        slot->change = changes->count++;
        changes->items[slot->change] = new;
        HASH_ADD_KEYPTR(hh, *slots, new.row.key.data, new.row.key.len, slot);
    } else {
        BASE_TRY(check_order(changes->items[slot->change].last_op, new.last_op, transactional));
        changes->items[slot->change].last_op = new.last_op;
    }
    changes->of_mutation[i] = slot->change;
    return BASE_STATUS_OK;
}

struct base_status qry_changes_lay_out(const struct qry_scope *scope, qry_mutation **mutations,
                                       size_t count, bool transactional,
                                       const uint8_t seed[QRY_SEED_LEN], struct base_arena *arena,
                                       struct qry_changes *changes)
{
    struct base_status status = BASE_STATUS_OK;
    struct slot *slots = NULL;
    *changes = (struct qry_changes){
        .items = BASE_NEW_ARRAY(arena, struct qry_change, count + 1),
        .of_mutation = BASE_NEW_ARRAY(arena, size_t, count + 1),
        .conflicts = BASE_NEW_ARRAY(arena, bool, count + 1),
        .transformed = BASE_NEW_ARRAY(arena, qry_value **, count + 1),
    };
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        status = check_mutation(scope, mutations[i], arena);
        ch_yield_if_long();
    }
    for (size_t i = 0; i < count && !base_failed(status); i++) {
        status = lay_out_one(changes, i, mutations[i], transactional, seed, arena, &slots);
        ch_yield_if_long();
    }
    HASH_CLEAR(hh, slots);
    return status;
}

/* The message was completed in place and points into the freed memory, so a copy replaces it. */
void qry_changes_undo(struct qry_request *request, struct qry_changes *changes,
                      qry_commit_request *in, struct base_arena_mark start)
{
    struct base_arena spare = { 0 };
    for (size_t i = 0; i < changes->count; i++) {
        qry_key *key = changes->items[i].key;
        if (changes->items[i].allocated)
            key->path[key->n_path - 1]->id_type_case = ELEMENT(_NOT_SET);
    }
    *changes = (struct qry_changes){ 0 };
    const ProtobufCMessage *copy = ch_proto_copy(&in->base, &spare);
    base_arena_rewind(request->arena, start);
    *in = *(qry_commit_request *)ch_proto_copy(copy, request->arena);
    base_arena_free(&spare);
    qry_memory_release(request);
}

/* ---- applying ---- */

struct base_status qry_commit_pause(struct qry_request *request)
{
    if (request->arena->bytes > QRY_COMMIT_MEMORY_MAX)
        return BAD("The commit needs more than %d MiB of memory for its entities and index "
                   "entries: send fewer mutations at once.",
                   QRY_COMMIT_MEMORY_MAX >> 20);
    BASE_TRY(qry_memory_count(request, request->arena->bytes));
    ch_yield_if_long();
    return BASE_STATUS_OK;
}

static bool is_conflict(const qry_mutation *mutation, const struct qry_stored *old, uint64_t now_us)
{
    int64_t wanted;
    if (mutation->conflict_detection_strategy_case == DETECTION(BASE_VERSION))
        wanted = mutation->base_version;
    else if (mutation->conflict_detection_strategy_case == DETECTION(UPDATE_TIME))
        wanted = qry_time_us(mutation->update_time);
    else
        return false;
    if (old->found)
        return (int64_t)old->version != wanted;
    /* A missing entity has no update time. Its version is that of the snapshot that missed it:
     * anything at or after its deletion. But the store forgets when that was. */
    if (wanted > 0 && (mutation->conflict_detection_strategy_case == DETECTION(UPDATE_TIME) ||
                       wanted < (int64_t)now_us - TXN_RETENTION_S * 1000000LL))
        return true;
    return (int64_t)old->version > wanted;
}

static struct base_status check_existence(const qry_mutation *mutation,
                                          const struct qry_change *change, struct base_arena *arena)
{
    if (mutation->operation_case == MUTATION(INSERT) && change->entity)
        return base_status_make(BASE_ALREADY_EXISTS, "entity already exists: %s",
                                qry_key_show(arena, change->key));
    if (mutation->operation_case == MUTATION(UPDATE) && !change->entity)
        return base_status_make(BASE_NOT_FOUND, "no entity to update: %s",
                                qry_key_show(arena, change->key));
    return BASE_STATUS_OK;
}

static CH_WAITS struct base_status transform(struct qry_request *request,
                                             const qry_mutation *mutation, uint64_t now_us,
                                             qry_entity *entity, qry_value **results)
{
    struct qry_growth growth = { .arena = request->arena };
    struct base_status status = BASE_STATUS_OK;
    for (size_t i = 0; i < mutation->n_property_transforms && !base_failed(status); i++) {
        status = qry_transform_apply(mutation->property_transforms[i], now_us, entity, &growth,
                                     &results[i]);
        if (!base_failed(status))
            status = qry_commit_pause(request);
    }
    qry_growth_end(&growth);
    return status;
}

/* Applies masks and transforms. The entity to be stored is a copy where it differs from the
 * request's. */
static CH_WAITS struct base_status make_entity(struct qry_request *request,
                                               const qry_mutation *mutation,
                                               const qry_entity *before, uint64_t now_us,
                                               qry_value ***transformed, qry_entity **out)
{
    struct base_arena *arena = request->arena;
    *out = entity_of(mutation);
    if (mutation->property_mask)
        BASE_TRY(qry_mask_merge(mutation->property_mask, before, *out, arena, out));
    if (mutation->n_property_transforms > 0) {
        *out = (qry_entity *)ch_proto_copy(&(*out)->base, arena);
        *transformed = BASE_NEW_ARRAY(arena, qry_value *, mutation->n_property_transforms);
        BASE_TRY(transform(request, mutation, now_us, *out, *transformed));
    }
    if (*out == entity_of(mutation))
        return BASE_STATUS_OK;
    qry_entity_unproject(*out); /* of the values that stay; the client's were checked */
    return qry_check_entity(&request->scope, *out, arena);
}

static CH_WAITS struct base_status apply_one(struct qry_request *request,
                                             struct qry_changes *changes, size_t i,
                                             const qry_mutation *mutation, uint64_t now_us)
{
    struct base_arena *arena = request->arena;
    struct qry_change *change = &changes->items[changes->of_mutation[i]];
    changes->transformed[i] = NULL; /* of an earlier try */
    changes->conflicts[i] = is_conflict(mutation, &change->old, now_us);
    if (changes->conflicts[i] && mutation->conflict_resolution_strategy == STRATEGY(FAIL))
        return base_status_make(
            BASE_FAILED_PRECONDITION,
            "the stored version (%llu) does not match the required base version (%lld) of entity "
            "%s",
            (unsigned long long)change->old.version,
            (long long)(mutation->conflict_detection_strategy_case == DETECTION(BASE_VERSION)
                            ? mutation->base_version
                            : qry_time_us(mutation->update_time)),
            qry_key_show(arena, change->key));
    if (changes->conflicts[i])
        return BASE_STATUS_OK; /* the server's value stays */
    BASE_TRY(check_existence(mutation, change, arena));
    change->written = true;
    if (mutation->operation_case == MUTATION(DELETE)) {
        change->entity = NULL;
        change->created = 0;
        return BASE_STATUS_OK;
    }
    return make_entity(request, mutation, change->entity, now_us, &changes->transformed[i],
                       &change->entity);
}

struct base_status qry_changes_apply(struct qry_request *request, struct qry_changes *changes,
                                     qry_mutation **mutations, size_t count, uint64_t now_us)
{
    for (size_t i = 0; i < changes->count; i++) {
        struct qry_change *change = &changes->items[i];
        change->entity = change->old_entity;
        change->created = change->old.found ? change->old.created : 0;
        change->written = change->changed = false;
    }
    for (size_t i = 0; i < count; i++) {
        BASE_TRY(apply_one(request, changes, i, mutations[i], now_us));
        BASE_TRY(qry_commit_pause(request));
    }
    return BASE_STATUS_OK;
}
