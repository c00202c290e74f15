/* test_table_operations.c: restores, backups and deletions of tables may overlap in any order,
 * while commands are killed and servers restart. Every copy that is called whole has all rows.
 * Every operation that nobody killed succeeds, unless another one has changed its table.
 *
 * All restored tables descend from one with STORED rows. A table may have fewer only if a client
 * has created it, or has abandoned its restore. The test gives such a table the family "own". */
#include "backup/backup.h"
#include "copies/copies.h"
#include "seeds.h"
#include "swarm.h"
#include "tablet/writer.h"

#define POLICY "'automatedBackupPolicy':{'retentionPeriod':'259200s'}"
#define TRY(method, ...) try_call(method, request_of(method, TEXT(__VA_ARGS__)))
#define DEMAND(holds, ...) ((holds) ? (void)0 : violated(TEXT(__VA_ARGS__)))

enum { SEEDS = 12, STEPS = 50, NAMES = 2, STORED = 40 };

typedef Google__Bigtable__Admin__V2__ListBackupsResponse backup_list;

/* What the model knows of a table's name. It learns only from the outcomes of its own calls. */
static struct name {
    const char *id, *table;
    enum { UNKNOWN, FREE, WHOLE } state;
    uint64_t changes;
    size_t restores; /* that run */
    bool undeleted;  /* perhaps */
} names[NAMES];

static struct command {
    struct ch_gate gate;
    struct name *name, before;
    bool resume;
} commands[STEPS];

static size_t command_count, operation_count;
static operation *operations[STEPS];
static struct bak_cell cluster;
static struct bak_store *store;
static const char *original;

/* Small chunks, so that a restore has many steps. */
bool ends_chunk(struct base_bytes key, size_t value_bytes) __asm__("__wrap_bak__ends_chunk");
bool ends_chunk(struct base_bytes key, size_t value_bytes)
{
    return key.data[key.len - 1] % 4 == 0;
}

static void violated(const char *text)
{
    fprintf(stderr, "%s\n", text);
    _Exit(1);
}

static uint64_t below(uint64_t limit)
{
    return ch_random_below(env, limit);
}

static void happens(const struct name *name, const char *what)
{
    ch_sim_probe(env, what);
    if (getenv("STRATA_SEED"))
        fprintf(stderr, "%8.3f %s: %s\n", (double)ch_now(env) / CH_S, name->id, what);
}

static void change(struct name *name)
{
    name->changes++;
    name->state = UNKNOWN;
}

static bool is_refusal(enum base_code code)
{
    return code == BASE_NOT_FOUND || code == BASE_ALREADY_EXISTS ||
           code == BASE_FAILED_PRECONDITION;
}

/* Calls until a tabletmaster has answered. */
static CH_WAITS enum base_code try_call(const struct ch_method *method, const void *request)
{
    for (;; pass_time(CH_S / 2)) {
        operation *reply;
        enum base_code code = base_status_drop(ask_master(method, request, &reply));
        if (code == BASE_OK && (method == ADMIN(CREATE_BACKUP) || method == ADMIN(COPY_BACKUP) ||
                                method == ADMIN(SNAPSHOT_TABLE)))
            operations[operation_count++] = reply;
        if (code == BASE_OK || is_refusal(code))
            return code;
        DEMAND(code == BASE_UNAVAILABLE || code == BASE_DEADLINE_EXCEEDED, "%s fails with code %d",
               method->name, code);
    }
}

static CH_WAITS backup_list *backups(void)
{
    return ASK(ADMIN(LIST_BACKUPS), "{'parent':'" CELL_INSTANCE "/clusters/-'}");
}

static void check_copy(const char *copy, const tab_table_schema *schema, size_t rows)
{
    DEMAND(rows == STORED || tab_family_find(schema, BASE_BYTES_LIT("own")),
           "%s is called whole, and has %zu of %d rows", copy, rows, STORED);
}

/* ---- commands, which run beside all else ---- */

static bool is_undisturbed(const struct command *c)
{
    return c->name->changes == c->before.changes && !c->before.restores;
}

static void check_outcome(const struct command *c, bool must_succeed, struct base_status status)
{
    DEMAND(!base_failed(status) || ch_cancelled() ||
               (is_refusal(status.code) && !(must_succeed && is_undisturbed(c))),
           "a command fails: %s", base_status_text(&status));
    base_status_free(&status);
}

static CH_WAITS struct base_status restore_as(const struct name *name, bool resume, uint64_t rate)
{
    struct bak_restore restore = { { .table = CELL_TABLE, .rate = rate }, name->table, resume };
    return bak_restore(store, &cluster, original, &restore);
}

static void restore_run(void *command)
{
    CH_FIBER_ENTRY();
    struct command *c = command;
    struct base_status status = restore_as(c->name, c->resume, below(3) * 3000);
    c->name->restores--;
    happens(c->name, ch_cancelled()        ? "a restore is killed"
                     : base_failed(status) ? "a restore is refused or fenced"
                     : c->resume           ? "a resume succeeds"
                                           : "a restore succeeds");
    if (!base_failed(status) && is_undisturbed(c))
        c->name->state = WHOLE;
    check_outcome(c, c->before.state == FREE, status);
}

static void backup_run(void *command)
{
    CH_FIBER_ENTRY();
    struct command *c = command;
    struct bak_options options = { .table = c->name->table, .rate = below(2) * 3000 };
    bak_manifest *manifest = NULL;
    const char *made;
    struct base_status status = bak_create(store, &cluster, &options, &arena, &made);
    if (!base_failed(status))
        status = bak_manifest_read(store, made, &arena, &manifest);
    if (!base_failed(status)) {
        check_copy(made, manifest->parts[0]->table, manifest->parts[0]->rows);
        status = bak_check_complete(store, made);
    }
    happens(c->name, base_failed(status) ? "a backup lacks its table" : "a backup succeeds");
    check_outcome(c, c->before.state == WHOLE, status);
}

static struct command *command_start(struct name *name, ch_fiber_fn *run)
{
    struct command *c = &commands[command_count++];
    *c = (struct command){ .name = name, .before = *name, .resume = below(2) };
    ch_gate_init(&c->gate, env, "command");
    OK(ch_gate_spawn(&c->gate, "command", run, c));
    return c;
}

/* ---- steps, of which one runs at a time ---- */

static CH_WAITS void start_restore(struct name *name)
{
    name->changes++;
    struct command *c = command_start(name, restore_run);
    name->state = UNKNOWN;
    name->restores++;
    happens(name, "a restore begins");
    if (below(3) == 0) {
        pass_time((ch_time)below(below(2) ? 200 * CH_MS : 3 * CH_S) + CH_MS);
        ch_gate_stop(&c->gate);
    }
}

static void start_backup(struct name *name)
{
    command_start(name, backup_run);
}

/* A restore that still runs may create the table again. */
static CH_WAITS void remove_table(struct name *name)
{
    bool alone = !name->restores;
    change(name);
    TRY(ADMIN(UPDATE_TABLE), "{'table':{'name':'%s'},'updateMask':'deletionProtection'}",
        name->table);
    if (TRY(ADMIN(DELETE_TABLE), "{'name':'%s'}", name->table) != BASE_OK)
        return;
    happens(name, "a table is deleted");
    name->undeleted = false;
    name->state = alone ? FREE : UNKNOWN;
}

static CH_WAITS void undelete(struct name *name)
{
    change(name);
    name->undeleted = true;
    if (TRY(ADMIN(UNDELETE_TABLE), "{'name':'%s'}", name->table) == BASE_OK)
        happens(name, "a table is undeleted");
}

static CH_WAITS void create(struct name *name)
{
    change(name);
    if (TRY(ADMIN(CREATE_TABLE),
            "{'parent':'" CELL_INSTANCE "','tableId':'%s','table':{" POLICY
            ",'columnFamilies':{'f':{},'own':{}}}}",
            name->id) != BASE_OK)
        return;
    happens(name, "a client creates a table");
    name->state = WHOLE;
}

static CH_WAITS void abandon(struct name *name)
{
    enum base_code code;
    change(name);
    if (TRY(ADMIN(MODIFY_COLUMN_FAMILIES),
            "{'name':'%s','modifications':[{'id':'own','create':{}}]}",
            name->table) == BASE_NOT_FOUND)
        return;
    do
        code = base_status_drop(
            bak_abandon(env, &cluster, &(struct bak_options){ .table = name->table }));
    while (code != BASE_OK && code != BASE_NOT_FOUND);
    happens(name, code == BASE_OK ? "a restore is abandoned" : "there is nothing to abandon");
}

static const char *tomorrow(void)
{
    return bak_time_text(&arena, (uint64_t)(ch_wall_us(env) + TAB_DAY_US));
}

static CH_WAITS void link_backup(struct name *name)
{
    bool whole = name->state == WHOLE;
    const char *id = TEXT("b%" PRIu64, ch_random(env));
    enum base_code code =
        below(2) ? TRY(ADMIN(SNAPSHOT_TABLE),
                       "{'name':'%s','cluster':'" CLUSTER "','snapshotId':'%s'}", name->table, id)
                 : TRY(ADMIN(CREATE_BACKUP),
                       "{'parent':'" CLUSTER
                       "','backupId':'%s','backup':{'sourceTable':'%s','expireTime':'%s'}}",
                       id, name->table, tomorrow());
    DEMAND(code == BASE_OK || code == BASE_ALREADY_EXISTS || !whole,
           "a table backup of %s is refused", name->id);
    happens(name, code == BASE_OK ? "a table backup begins" : "a table backup is refused");
}

static CH_WAITS void use_backup(struct name *name)
{
    const backup_list *all = backups();
    ProtobufCBinaryData backup = all->backups[below(all->n_backups)]->name;
    if (below(3) == 0) {
        TRY(ADMIN(COPY_BACKUP),
            "{'parent':'" CLUSTER "','backupId':'c%" PRIu64
            "','sourceBackup':'%.*s','expireTime':'%s'}",
            ch_random(env), BASE_FMT(backup), tomorrow());
        return;
    }
    change(name);
    if (TRY(ADMIN(RESTORE_TABLE), "{'parent':'" CELL_INSTANCE "','tableId':'%s','backup':'%.*s'}",
            name->id, BASE_FMT(backup)) == BASE_OK)
        happens(name, "RestoreTable begins");
}

static void restart_servers(void *arg)
{
    CH_FIBER_ENTRY();
    while (ch_sleep_until(env, ch_in(env, (ch_time)below(20 * CH_S))) == CH_TIMEOUT) {
        struct cell_node *server = below(2) ? cell->masters : &cell->servers[below(SERVERS)];
        if (ch_sim_running(server->node))
            (below(3) ? ch_sim_crash : ch_sim_stop_begin)(server->node);
        for (int i = 0; i < 5; i++) {
            pass_time(CH_S);
            revive();
        }
    }
}

/* ---- the end ---- */

/* A resume makes any table whole. Its policy then acts within seconds. */
static CH_WAITS void check_name(struct name *name)
{
    check_outcome(&(struct command){ .name = name }, false, restore_as(name, true, 0));
    name->state = WHOLE;
    backup_run(&(struct command){ .name = name, .before = *name });
    pass_time(5 * CH_S);
    const tab_table_schema *table = ASK(ADMIN(GET_TABLE), "{'name':'%s'}", name->table);
    uint64_t id = tablets_of(name->table)->tablets[0]->table;
    const backup_list *all = backups();
    /* RestoreTable brings no policy, and an undeleted table may have had the day's backup. */
    bool found = table->restore_info || name->undeleted;
    for (size_t i = 0; i < all->n_backups; i++)
        found |= strstr(TEXT("%.*s", BASE_FMT(all->backups[i]->name)),
                        TEXT("/auto.%s.%" PRIu64 ".", name->id, id)) != NULL;
    DEMAND(found, "%s has no automated backup", name->id);
}

static CH_WAITS void check_table_backups(void)
{
    for (size_t i = 0; i < operation_count; i++)
        await_operation(operations[i]);
    const backup_list *all = backups();
    for (size_t i = 0; i < all->n_backups; i++) {
        const char *backup = TEXT("%.*s", BASE_FMT(all->backups[i]->name));
        delete_table("t");
        await_operation(ASK(ADMIN(RESTORE_TABLE),
                            "{'parent':'" CELL_INSTANCE "','tableId':'t','backup':'%s'}", backup));
        size_t rows = row_count(60 * CH_S);
        check_copy(backup, ASK(ADMIN(GET_TABLE), "{'name':'" CELL_TABLE "'}"), rows);
    }
}

static CH_WAITS void steps_run(void)
{
    static void (*const steps[])(struct name *) = {
        start_restore, start_restore, start_restore, start_restore, start_backup,
        start_backup,  remove_table,  remove_table,  remove_table,  undelete,
        create,        abandon,       link_backup,   use_backup,
    };
    struct ch_gate faults;
    ch_gate_init(&faults, env, "faults");
    OK(ch_gate_spawn(&faults, "restarts", restart_servers, NULL));
    ch_sim_net_delay(cell->sim, CH_MS, 10 * CH_MS);
    ch_sim_net_flaky(cell->sim, (uint32_t)below(2) * 1000);
    for (int i = 0; i < STEPS; i++) {
        steps[below(sizeof(steps) / sizeof(*steps))](&names[below(NAMES)]);
        pass_time((ch_time)below(below(2) ? 100 * CH_MS : 3 * CH_S));
    }
    for (size_t i = 0; i < command_count; i++) {
        ch_gate_join_always(&commands[i].gate);
        ch_gate_stop(&commands[i].gate);
    }
    ch_gate_stop(&faults);
    ch_sim_net_heal(cell->sim);
    for (int i = 0; i < 2; i++) {
        revive();
        pass_time(15 * CH_S);
    }
}

static CH_WAITS void story(void)
{
    bak_cell_open(&cluster, env, cell_naming(cell), "local");
    OK(bak_store_open(env, "/vault", NULL, &store));
    write_batch(0, STORED, 1);
    OK(split_at(STORED / 2));
    ASK(ADMIN(UPDATE_TABLE),
        "{'table':{'name':'" CELL_TABLE "'," POLICY "},'updateMask':'automatedBackupPolicy'}");
    pass_time(CH_S);
    OK(bak_create(store, &cluster, &(struct bak_options){ .table = CELL_TABLE }, &arena,
                  &original));
    for (int i = 0; i < NAMES; i++)
        names[i] = (struct name){ TEXT("t%d", i), TEXT(CELL_TABLE "%d", i), FREE };
    steps_run();
    for (int i = 0; i < NAMES; i++)
        check_name(&names[i]);
    check_table_backups();
    swarm_keep_probes(cell->sim);
    bak_store_close(store);
    bak_cell_close(&cluster);
    ch_naming_free(cluster.naming);
}

static void seed_run(uint64_t seed)
{
    story_run(story, seed, NULL, NULL);
}

Test(table_operations, every_whole_copy_has_all_rows)
{
    static const char *const wanted[] = {
        "a restore succeeds",     "a restore is killed",   "a resume succeeds",
        "a restore is abandoned", "a table is undeleted",  "a client creates a table",
        "RestoreTable begins",    "a table backup begins", "a backup lacks its table",
    };
    uint64_t count = seeds_count(SEEDS);
    cr_assert_eq(swarm_run(seeds_first(1), count, seed_run), 0);
    for (size_t i = 0; i < sizeof(wanted) / sizeof(*wanted) && count >= SEEDS; i++)
        cr_assert(swarm_reached(wanted[i]), "in no seed %s", wanted[i]);
}
