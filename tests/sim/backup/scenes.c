/* scenes.c: overlaps that need too many steps to come by chance. A scene has no checks of its own.
 * It begins in whatever state the random jobs have left, and they go on with its stopped jobs. */
#include "google/protobuf/wrappers.pb-c.h"
#include "queryapi/operations.h"
#include "request/server.h"
#include "simulation.h"

struct scene {
    int here, there;  /* two databases, which were deleted if that was possible */
    struct work work; /* a restore */
};

#define RUN(...) plan_job((struct job){ __VA_ARGS__ })

static CH_WAITS void half_restore(struct scene s)
{
    RUN(RESTORE, s.here, s.work, .trap = { AT_WRITE, below(4), KILL });
}

static CH_WAITS void old_servers_write_during_a_resume(struct scene s)
{
    half_restore(s);
    RUN(RESTORE, s.here, s.work, .resume = true, .trap = { chance(50) ? AT_WRITE : AT_END });
    plan_writes(OLD_WRITE, s.here);
}

static CH_WAITS void clients_use_a_restore_of_the_old_command(struct scene s)
{
    half_restore(s);
    RUN(OLD_MARK, s.here, s.work);
    RUN(chance(50) ? INDEX : PROTECT, s.here, .on = true);
    plan_writes(WRITE, s.here);
}

static CH_WAITS void a_fill_begins_during_a_repair(struct scene s)
{
    half_restore(s);
    struct job *repair = RUN(ABANDON, s.here, .trap = { AT_WRITE });
    if (chance(50)) {
        RUN(OLD_MARK, s.here, s.work, .resume = true);
    } else {
        RUN(DELETE, s.here);
        half_restore(s);
    }
    host_clear(repair->host);
}

static CH_WAITS void an_abandon_stops(struct scene s)
{
    half_restore(s);
    struct job *first =
        RUN(ABANDON, s.here,
            .trap = { (enum step)(AT_BEGIN + below(4)), 0, (enum fault)below(FAULTS) });
    rest(50 * CH_MS); /* for its record */
    if (first->id && chance(30))
        RUN(CANCEL, s.here, .other = first);
    else if (chance(50))
        RUN(ABANDON, s.here);
    else
        RUN(RESTORE, s.here, s.work, .resume = true, .trap = { AT_END, below(2), KILL });
    host_clear(first->host);
    RUN(ABANDON, s.here);
    RUN(INDEX, s.here);
    RUN(REPAIR, s.here);
}

static CH_WAITS void a_clone_is_deleted_as_it_appears(struct scene s)
{
    RUN(RESTORE, s.here, s.work);
    RUN(API_CLONE, s.there, plan_snapshot(s.here), .trap = { AFTER_END });
    RUN(DELETE, s.there);
}

/* The database is empty but not deleted, so the client changes none of the rows of its state. */
static CH_WAITS void a_client_comes_first(struct scene s)
{
    RUN(RESTORE, s.here, s.work);
    RUN(OLD_MARK, s.there, s.work);
    RUN(ABANDON, s.there);
    RUN(ABANDON, s.there); /* nothing is unfinished any more */
    struct job *fill = chance(50)
                           ? RUN(RESTORE, s.there, s.work, .trap = { AT_BEGIN })
                           : RUN(API_CLONE, s.there, plan_snapshot(s.here), .trap = { AT_END });
    plan_writes(WRITE, s.there);
    host_clear(fill->host);
}

static CH_WAITS void a_run_is_cancelled(struct scene s)
{
    RUN(RESTORE, s.here, s.work);
    bool api = chance(40);
    struct job *clone = RUN(api ? API_CLONE : CLONE, s.there, plan_snapshot(s.here),
                            .trap = { chance(50) ? AT_END
                                      : api      ? AT_WRITE
                                                 : AT_BEGIN });
    rest(50 * CH_MS); /* for its record */
    if (clone->id)
        RUN(api ? API_CANCEL : CANCEL, s.there, .other = clone);
}

/* A paused command loses its hold, and a delayed one keeps it. */
static CH_WAITS void a_snapshot_grows_old(struct scene s)
{
    struct trap trap = { AT_READ, 0, chance(50) ? PAUSE : DELAY };
    RUN(RESTORE, s.here, s.work);
    RUN(RETAIN, s.here, .on = false);
    struct job *copy = chance(50) ? RUN(BACKUP, s.here, .trap = trap)
                                  : RUN(CLONE, s.there, plan_snapshot(s.here), .trap = trap);
    if (copy->kind == CLONE)
        plan_writes(WRITE, s.here);
    rest(CH_S * 2 * RETENTION_S);
    if (copy->kind == CLONE && chance(50))
        RUN(CLONE, s.here, copy->work, .replace = true);
    host_clear(copy->host);
}

static CH_WAITS void all_is_restored(struct scene s)
{
    RUN(DELETE, (s.there + 1) % DATABASES);
    RUN(RESTORE, ALL, { s.work.backup, ALL },
        .trap = { AT_WRITE, below(8), (enum fault)below(FAULTS) });
}

/* Makes a database with entities, and plans an import or a bulk delete that changes them. */
static CH_WAITS struct job change_plan(struct scene s)
{
    RUN(RESTORE, s.here, s.work);
    struct job *export = RUN(EXPORT, s.here, plan_snapshot(s.here));
    plan_writes(WRITE, s.here);
    return export->succeeded && chance(60)
               ? (struct job){ IMPORT, s.here, .other = export, .host = export->host }
               : (struct job){ BULK_DELETE, s.here };
}

static CH_WAITS void clients_write_between_two_workers(struct scene s)
{
    static const enum fault faults[] = { KILL, PAUSE, FAIL, DELAY };
    struct job planned = change_plan(s);
    planned.trap = (struct trap){ chance(50) ? AT_WRITE : AFTER_WRITE, below(4), faults[below(4)] };
    struct job *job = plan_job(planned);
    plan_writes(WRITE, s.here);
    if (job->name && chance(25))
        RUN(API_CANCEL, s.here, .other = job);
    else if (chance(50))
        cluster_restart();
    else /* a paused worker then races with its successor */
        server_await(job->host);
    host_clear(job->host);
}

/* The clone waits for long enough to store its checkpoint. */
static CH_WAITS void servers_restart_during_a_clone(struct scene s)
{
    RUN(RESTORE, s.here, s.work);
    struct job *job =
        RUN(API_CLONE, s.there, plan_snapshot(s.here), .trap = { AT_WRITE, below(4) });
    plan_writes(WRITE, s.here);
    rest(CH_S * (QRY_RECORD_BEAT_S + 1));
    cluster_restart();
    host_clear(job->host);
}

/* The transaction keeps reading, or its locks would expire. */
static CH_WAITS void a_transaction_blocks_an_operation(struct scene s)
{
    Google__Datastore__V1__BeginTransactionResponse *begun;
    Google__Protobuf__BytesValue token = GOOGLE__PROTOBUF__BYTES_VALUE__INIT;
    const char *scope = TEXT("'projectId':'p','databaseId':'d%d'", s.here);
    struct job planned = change_plan(s), *job = NULL;
    struct base_buf json = { 0 };
    qry_record **records;
    size_t count = 0;
    void *reply;
    RUN(PROTECT, s.here, .locks = true);
    reads_check(s.here); /* so the server below learns the setting */
    OK(server_call(&hosts[HOSTS], "BeginTransaction", TEXT("{%s}", scope), &begun));
    token.value = begun->transaction;
    OK(ch_proto_to_json(&token.base, false, &json));
    const char *transaction = TEXT("'transaction':%s", base_buf_keep_str(&arena, &json));
    for (int second = 0; second < 6; second++) {
        base_status_drop(server_call(&hosts[HOSTS], "RunQuery",
                                     TEXT("{%s,'query':{},'readOptions':{%s}}", scope, transaction),
                                     &reply));
        job = job ? job : plan_launch(planned);
        rest(CH_S);
    }
    if (job->name)
        OK(qry_operations_list((struct qry_cluster){ env(), client }, job->id, 1, soon(), &arena,
                               &records, &count));
    if (count &&
        strstr(base_bytes_cstr(&arena, ch_bytes_of(records[0]->waits_for)), "transactions"))
        probe("an operation waits for a transaction");
    base_status_drop(
        server_call(&hosts[HOSTS], "Rollback", TEXT("{%s,%s}", scope, transaction), &reply));
    job_await(job);
    RUN(DELETE, s.here); /* or the locks of stopped jobs would fail others */
}

void scene_play(const struct job *backup)
{
    static void (*const scenes[])(struct scene) CH_WAITS_SLOT = {
        old_servers_write_during_a_resume,
        clients_use_a_restore_of_the_old_command,
        a_fill_begins_during_a_repair,
        an_abandon_stops,
        a_clone_is_deleted_as_it_appears,
        a_client_comes_first,
        a_run_is_cancelled,
        a_snapshot_grows_old,
        all_is_restored,
        clients_write_between_two_workers,
        clients_write_between_two_workers,
        servers_restart_during_a_clone,
        a_transaction_blocks_an_operation,
    };
    struct scene s = { (int)below(DATABASES), .work.backup = backup };
    s.there = (s.here + 1) % DATABASES;
    do
        s.work.from = (int)below(DATABASES);
    while (!backup->parts[s.work.from]);
    for (int i = 0; i < HOSTS; i++)
        host_clear(&hosts[i]);
    for (int i = 0; i < 2; i++) {
        int d = i ? s.there : s.here;
        if (model[d]->contents.protected)
            RUN(PROTECT, d, .on = false);
        RUN(DELETE, d);
    }
    scenes[below(sizeof(scenes) / sizeof(*scenes))](s);
}
