/* state.c: see queryapi/database.h and state.h. */
#include "state.h"

#include "base/backoff.h"
#include "chassis/env.h"
#include "chassis/proto.h"
#include "google/firestore/admin/v1/database.pb-c.h"
#include "strata/queryapi/v1/indexes.pb-c.h"
#include "txlayer/ended.h"

#define OWNER " in operation "
#define FENCED ", which was cancelled,"
#define ABANDONED " and its repair" OWNER

enum { MARK_SHOWN = 800 };

/* ---- the rules ---- */

enum verdict { YES, UNFINISHED, EXISTS, OCCUPIED, DELETED, EMPTY, NO_FILL };

/* No action shortens a retention, so the history of what is deleted or replaced can be cloned. No
 * hold keeps an action from happening, because all of them leave old versions alone. */
// clang-format off
static const struct rule {
    enum verdict in[QRY_PHASES];
    bool destroys; /* so delete protection refuses it */
} rules[QRY_ACTIONS] = {
    /*                      absent   filling     unowned     live      deleted */
    [QRY_DO_WRITE]    = { { YES,     UNFINISHED, YES,        YES,      YES     } },
    [QRY_DO_DESCRIBE] = { { YES,     YES,        YES,        YES,      DELETED } },
    [QRY_DO_CREATE]   = { { YES,     EXISTS,     EXISTS,     EXISTS,   YES     } },
    [QRY_DO_FILL]     = { { YES,     OCCUPIED,   OCCUPIED,   OCCUPIED, YES     } },
    [QRY_DO_RESUME]   = { { YES,     YES,        YES,        EXISTS,   YES     } },
    [QRY_DO_ABANDON]  = { { NO_FILL, YES,        YES,        NO_FILL,  NO_FILL } },
    [QRY_DO_REPLACE]  = { { YES,     YES,        YES,        YES,      YES     }, true },
    [QRY_DO_DELETE]   = { { YES,     YES,        YES,        YES,      DELETED }, true },
    [QRY_DO_COPY]     = { { YES,     UNFINISHED, UNFINISHED, YES,      YES     } },
    [QRY_DO_CLONE]    = { { EMPTY,   UNFINISHED, UNFINISHED, YES,      DELETED } },
    [QRY_DO_MAINTAIN] = { { YES,     UNFINISHED, UNFINISHED, YES,      DELETED } },
};
// clang-format on

static struct base_status status_of(enum verdict verdict, const char *name, const char *mark,
                                    bool past)
{
    switch (verdict) {
    case UNFINISHED:
        return qry_unfinished(name, mark);
    case EXISTS:
        return base_status_make(BASE_ALREADY_EXISTS, "The database %s exists already.", name);
    case OCCUPIED:
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "%s is there already. Nothing was written. Replace it, restore "
                                "under another name, or resume the restore that it is from",
                                name);
    case DELETED:
    case EMPTY:
        return base_status_make(BASE_NOT_FOUND, "The database %s was %s%s.", name,
                                verdict == EMPTY ? "empty" : "deleted",
                                past ? " at that time" : "");
    case NO_FILL:
        return base_status_make(BASE_NOT_FOUND, "no restore or clone into %s is unfinished", name);
    default:
        return BASE_STATUS_OK;
    }
}

static CH_WAITS struct base_status protection_check(struct qry_database d, uint64_t timestamp)
{
    Strata__Queryapi__V1__Settings *settings;
    Google__Firestore__Admin__V1__Database *kept;
    struct txn_value row;
    BASE_TRY(txn_get(d.txn, d.name, timestamp, &(struct txn_key){ .key = QRY_SETTINGS_ROW }, 1,
                     d.deadline, d.arena, &row, NULL));
    if (!row.found ||
        base_status_drop(ch_proto_decode(&strata__queryapi__v1__settings__descriptor, row.value,
                                         d.arena, (ProtobufCMessage **)&settings)) != BASE_OK)
        return BASE_STATUS_OK;
    BASE_TRY(ch_proto_decode(&google__firestore__admin__v1__database__descriptor,
                             ch_bytes_of(settings->kept), d.arena, (ProtobufCMessage **)&kept));
    if (kept->delete_protection_state !=
        GOOGLE__FIRESTORE__ADMIN__V1__DATABASE__DELETE_PROTECTION_STATE__DELETE_PROTECTION_ENABLED)
        return BASE_STATUS_OK;
    return base_status_make(BASE_FAILED_PRECONDITION,
                            "The database %s has delete protection. Disable that first.",
                            qry_database_resource(d.arena, d.name));
}

/* It reads no more than the rule needs, so that a damaged database can be backed up and replaced.
 * Damaged settings protect nothing, since nobody could lift that protection. */
struct base_status qry_database_ask(struct qry_database database, enum qry_action action,
                                    uint64_t timestamp, struct qry_state *state)
{
    const struct rule *rule = &rules[action];
    bool has_rows = true;
    state = state ? state : BASE_NEW(database.arena, struct qry_state);
    BASE_TRY(qry_state_read(database, timestamp, state));
    if (state->phase == QRY_LIVE && rule->in[QRY_ABSENT] != rule->in[QRY_LIVE])
        BASE_TRY(
            qry_state_has_rows(database, state, (struct txn_range){ QRY_FIRST_ROW }, &has_rows));
    if (!has_rows)
        state->phase = QRY_ABSENT;
    BASE_TRY(status_of(rule->in[state->phase], qry_database_resource(database.arena, database.name),
                       state->mark, timestamp != 0));
    return rule->destroys
               ? base_status_unless(protection_check(database, state->read_at), BASE_DATA_LOSS)
               : BASE_STATUS_OK;
}

/* ---- the rows ---- */

const char *qry_database_resource(struct base_arena *arena, const char *name)
{
    const char *slash = strchr(name, '/');
    return base_arena_printf(arena, "projects/%.*s/databases/%s", (int)(slash - name), name,
                             slash[1] ? slash + 1 : "(default)");
}

/* The txlayer adds the generation to every read set. */
struct base_status qry_state_read(struct qry_database d, uint64_t timestamp,
                                  struct qry_state *state)
{
    struct txn_key *keys = BASE_NEW_ARRAY(d.arena, struct txn_key, 2);
    struct txn_generation generation;
    struct txn_value mark;
    keys[0].key = QRY_MARK_ROW;
    keys[1].key = QRY_VERSION_ROW;
    *state = (struct qry_state){ .phase = QRY_LIVE, .mark = "" };
    BASE_TRY(
        txn_get(d.txn, d.name, timestamp, keys, 1, d.deadline, d.arena, &mark, &state->read_at));
    BASE_TRY(txn_generation_get(d.txn, d.name, state->read_at, d.deadline, &generation));
    state->generation = generation.id;
    state->commit = (struct txn_commit){ state->read_at, keys, 2 };
    if (mark.found) {
        state->mark = base_bytes_cstr(d.arena, mark.value);
        state->phase = strstr(state->mark, OWNER) ? QRY_FILLING : QRY_UNOWNED;
    } else if (generation.deleted) {
        state->phase = QRY_DELETED;
    }
    return BASE_STATUS_OK;
}

struct base_status qry_state_read_own(struct qry_database d, const char *mark,
                                      struct qry_state *state)
{
    BASE_TRY(qry_state_read(d, 0, state));
    if (strcmp(state->mark, mark) == 0)
        return BASE_STATUS_OK;
    return base_status_make(BASE_NOT_FOUND, "The database was deleted or replaced meanwhile, or "
                                            "this work was abandoned, or resumed elsewhere.");
}

struct base_status qry_state_check_past(struct qry_database d, uint64_t timestamp)
{
    bool deleted;
    BASE_TRY(txn_deleted_after(d.txn, d.name, timestamp, d.deadline, &deleted));
    if (!deleted)
        return BASE_STATUS_OK;
    return base_status_make(BASE_NOT_FOUND,
                            "The database %s was deleted after the time that the request reads. "
                            "To get its data back, clone it as of that time.",
                            qry_database_resource(d.arena, d.name));
}

bool qry_row_is_content(struct base_bytes key)
{
    return !base_bytes_eq(key, QRY_VERSION_ROW) && !base_bytes_eq(key, QRY_USERS_ROW) &&
           !base_bytes_eq(key, QRY_FOREIGN_KEYS_ROW);
}

struct base_status qry_state_has_rows(struct qry_database d, struct qry_state *state,
                                      struct txn_range range, bool *has)
{
    struct txn_scan scan = { range.start, range.end, .keys_only = true, .limit = 1 };
    struct txn_range *read = BASE_NEW(d.arena, struct txn_range);
    *read = range;
    state->commit.read_ranges = read;
    state->commit.read_range_count = 1;
    *has = false;
    for (struct txn_page page = { .more = true }; page.more && !*has;) {
        BASE_TRY(txn_scan_live(d.txn, d.name, state->read_at, &scan, d.deadline, d.arena, &page));
        *has = page.count > 0 && qry_row_is_content(page.rows[0].key);
        txn_scan_advance(&scan, &page);
    }
    return BASE_STATUS_OK;
}

struct base_status qry_database_write(struct qry_database d, struct txn_commit commit,
                                      const struct txn_write *writes, size_t count)
{
    uint64_t id[2], at;
    id[0] = ch_random(d.env);
    id[1] = ch_random(d.env);
    commit.idempotency_id = base_bytes(id, sizeof(id));
    commit.writes = writes;
    commit.write_count = count;
    return txn_commit(d.txn, d.name, &commit, d.deadline, &at);
}

bool qry_try_again(struct ch_env *env, struct base_status *status, int *tries)
{
    enum { PAUSE_FIRST_MS = 2, PAUSE_MAX_MS = 1000 };
    /* An ABORTED of this layer, as for a wrong etag, would only be repeated. */
    if (status->code != BASE_ABORTED || !status->inner || ++*tries == QRY_COMMIT_TRIES)
        return false;
    base_status_free(status);
    ch_time most = base_backoff(PAUSE_FIRST_MS * CH_MS, PAUSE_MAX_MS * CH_MS, (unsigned)*tries - 1);
    ch_time pause = (ch_time)ch_random_below(env, (uint64_t)most);
    if (ch_sleep_until(env, ch_in(env, pause)) == CH_CANCELLED)
        *status = ch_outcome_status(CH_CANCELLED, "wait after a conflict");
    return !base_failed(*status);
}

/* ---- marks ---- */

const char *qry_mark_of(struct base_arena *arena, struct qry_work work, const char *operation)
{
    return base_arena_printf(arena, "%s%s%s" OWNER "%s", work.what, work.source ? " from " : "",
                             work.source ? work.source : "", operation);
}

const char *qry_mark_abandoned(struct base_arena *arena, const char *mark, const char *operation)
{
    const char *earlier = strstr(mark, ABANDONED);
    int length = earlier ? (int)(earlier - mark) : (int)strlen(mark);
    return base_arena_printf(arena, "%.*s" ABANDONED "%s", length, mark, operation);
}

bool qry_mark_is_of(struct base_arena *arena, const char *mark, struct qry_work work)
{
    const char *start = qry_mark_of(arena, work, "");
    return strcmp(mark, work.what) == 0 || strncmp(mark, start, strlen(start)) == 0;
}

struct base_status qry_unfinished(const char *name, const char *mark)
{
    if (strstr(mark, ABANDONED))
        return base_status_make(BASE_FAILED_PRECONDITION,
                                "strata backup abandon has not finished repairing %s. If that "
                                "command has ended, repeat it",
                                name);
    struct base_arena arena = { 0 };
    struct base_status status =
        base_status_make(BASE_FAILED_PRECONDITION,
                         "%s has not finished writing %s. If that command has ended, repeat it "
                         "with --resume, or give it up with strata backup abandon",
                         base_bytes_show(&arena, base_bytes_str(mark), MARK_SHOWN), name);
    base_arena_free(&arena);
    return status;
}

static CH_WAITS struct base_status try_fence(struct qry_database d, const char *operation)
{
    struct qry_state state;
    BASE_TRY(qry_state_read(d, 0, &state));
    if (state.phase != QRY_FILLING || strcmp(strrchr(state.mark, ' ') + 1, operation) != 0)
        return txn_unstage(d.txn, d.name, operation, d.deadline);
    const char *mark = base_arena_printf(d.arena, "%s" FENCED, state.mark);
    state.commit.frees = state.commit.stays_deleted = true;
    return qry_database_write(
        d, state.commit,
        &(struct txn_write){ .key.key = QRY_MARK_ROW, .value = base_bytes_str(mark) }, 1);
}

struct base_status qry_database_fence(struct qry_database database, const char *operation)
{
    struct base_status status;
    int tries = 0;
    do
        status = try_fence(database, operation);
    while (qry_try_again(database.env, &status, &tries));
    return status;
}
