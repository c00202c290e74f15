/* recover_faults.c: see recover_faults.h. */
#include "recover_faults.h"

#include "chassis/fault.h"

enum { IN_FLIGHT_US = 50000, SECTOR = 512, FILES_MAX = 4000 };
enum { APPLY_US = 100000 }; /* a txserver gathers commits for so long */

struct world world;

struct cell_program *program_of(const char *name)
{
    for (size_t i = 0; i < cell.program_count; i++)
        if (cell.programs[i]->machine == world.survivor &&
            strncmp(cell.programs[i]->name, name, strlen(name)) == 0)
            return cell.programs[i];
    cell_fail(__FILE__, __LINE__, "the survivor has no %s", name);
}

const char *flag_of(const struct cell_program *program, const char *flag)
{
    for (int i = 0; i < program->args.argc; i++)
        if (strncmp(program->args.argv[i], flag, strlen(flag)) == 0)
            return program->args.argv[i] + strlen(flag);
    cell_fail(__FILE__, __LINE__, "%s has no %s", program->name, flag);
}

void power(bool on)
{
    for (size_t i = 0; i < world.machines; i++)
        (on ? cell_machine_on : cell_machine_off)(i);
}

void stop_in_order(struct cell_program *unused)
{
    static const char *const order[] = { "queryserver",  "txserver",    "tabletmaster",
                                         "tabletserver", "blockserver", "blockmaster" };

    for (size_t job = 0; job < sizeof(order) / sizeof(order[0]); job++)
        for (bool runs = true; runs; cell_rest(10 * CH_MS, 10 * CH_MS)) {
            runs = false;
            for (size_t i = 0; i < cell.program_count; i++) {
                struct cell_program *program = cell.programs[i];
                struct cell_machine *machine = &cell.machines[program->machine];

                machine->on = false;
                if (program == machine->agent) /* it would start the tasks again */
                    ch_sim_kill(program->node);
                if (strstr(program->name, order[job]) && ch_sim_running(program->node)) {
                    ch_sim_stop_begin(program->node);
                    runs = true;
                }
            }
        }
    power(false);
}

/* ---- lags ---- */

/* Writes go on, and tablets are moved, split and merged. */
static CH_WAITS void go_on(struct cell_program *unused)
{
    ch_time length = (ch_time)cell_below(cell_below(4) ? 20 * CH_S : CH_S);

    cell_tablets_move(ch_in(cell_env(), length));
}

static CH_WAITS void hang(struct cell_program *program)
{
    ch_sim_pause(program->node, true);
    go_on(NULL);
}

/* It misses some blocks, and has later ones. */
static CH_WAITS void hang_and_return(struct cell_program *program)
{
    hang(program);
    ch_sim_pause(program->node, false);
    cell_rest(0, 2 * CH_S);
}

static CH_WAITS void slow_down(struct cell_program *program)
{
    ch_sim_disk_delay(program->node, 100 * CH_MS, 2 * CH_S);
    go_on(NULL);
}

static CH_WAITS void cut_off(struct cell_program *program)
{
    const char *host = cell.machines[program->machine].host;

    for (size_t i = 0; i < CELL_MACHINES; i++) {
        ch_sim_net_cut(cell.sim, host, cell.machines[i].host, i != program->machine);
        ch_sim_net_cut(cell.sim, cell.machines[i].host, host, i != program->machine);
    }
    go_on(NULL);
}

const struct fault LAGS[] = {
    { "no lag", go_on },
    { "the blockserver hangs", hang, "blockserver" },
    { "the blockmaster hangs", hang, "blockmaster" },
    { "the clustermaster hangs", hang, "clustermaster" },
    { "the blockserver hangs and returns", hang_and_return, "blockserver" },
    { "a stop in order", stop_in_order, NULL, true },
    { "the disk is slow", slow_down, "blockserver" },
    { "the machine is cut off", cut_off, "clusteragent" },
};

/* ---- damage: in logs it hits only what was written after the fault began ---- */

void restart_the_tabletserver(void)
{
    ch_sim_stop_begin(program_of("tabletserver")->node);
    cell_rest(5 * CH_S, 5 * CH_S);
}

struct used {
    const char *path;
    size_t bytes; /* before the zeros at its end */
};

/* Lists the files in a directory of a running program. */
static CH_WAITS size_t list_used(struct cell_program *program, const char *below, struct used *used)
{
    const char *dir =
        base_arena_printf(&cell.arena, "%s%s", flag_of(program, "--data-dir="), below);
    size_t count;
    char **names;

    OK(ch_dir_list(program->env, dir, &cell.arena, &names, &count));
    MUST(count <= FILES_MAX, "%s has too many files", dir);
    for (size_t i = 0; i < count; i++) {
        struct base_buf bytes = { 0 };

        used[i].path = base_arena_printf(&cell.arena, "%s/%s", dir, names[i]);
        ch_sim_disk_peek(program->node, used[i].path, &bytes);
        while (bytes.len > 0 && bytes.data[bytes.len - 1] == 0)
            bytes.len--;
        used[i].bytes = bytes.len;
        base_buf_free(&bytes);
    }
    return count;
}

/* Lets the cell go on, and cuts the power. Then it changes `len` bytes at the beginning of a
 * sector, in the newest file with `word` in its name that has grown meanwhile. */
static CH_WAITS void damage(struct cell_program *program, const char *below, const char *word,
                            size_t len)
{
    struct used *before = BASE_NEW_ARRAY(&cell.arena, struct used, FILES_MAX);
    struct used *after = BASE_NEW_ARRAY(&cell.arena, struct used, FILES_MAX);
    size_t count = list_used(program, below, before);

    for (;;) {
        go_on(NULL);
        for (size_t i = list_used(program, below, after); i-- > 0;) {
            size_t from = 0, end = after[i].bytes / SECTOR;

            for (size_t k = 0; k < count; k++)
                if (strcmp(before[k].path, after[i].path) == 0)
                    from = before[k].bytes / SECTOR + 1;
            if (!strstr(after[i].path, word) || end <= from + 1 + len / SECTOR)
                continue;
            size_t at = (from + cell_below(end - from - 1 - len / SECTOR)) * SECTOR;

            power(false);
            for (size_t k = 0; k < len; k++)
                ch_sim_disk_flip(program->node, after[i].path, at + 20 + k, 4);
            return;
        }
        if (cell_below(2)) /* so the masters have something to log */
            restart_the_tabletserver();
    }
}

static const char *log_of(const struct cell_program *master)
{
    return master == program_of("blockmaster") ? "/log" : "";
}

static CH_WAITS void damage_a_byte(struct cell_program *master)
{
    damage(master, log_of(master), "segment-", 1);
}

static CH_WAITS void damage_sectors(struct cell_program *master)
{
    damage(master, log_of(master), "segment-", cell_below(2) ? 16 : 7 * SECTOR);
}

/* Destroys all entries that name a file of the backup, or some of them. */
static CH_WAITS void damage_the_backup(struct cell_program *master)
{
    static const char name[] = "/tablet/backup/";
    struct used *files = BASE_NEW_ARRAY(&cell.arena, struct used, FILES_MAX);
    uint64_t one_in = 1 + cell_below(2);

    cell_rest(2 * CH_S, 2 * CH_S);
    for (size_t i = 0; cell.seed % 2 == 0 && i < cell.program_count; i++)
        if (strstr(cell.programs[i]->name, "tabletmaster") &&
            ch_sim_running(cell.programs[i]->node))
            OK(ch_fault_set(cell.programs[i]->env, "backup_restore", "fail"));
    if (cell.seed % 2 == 0) /* only a restore that has not ended needs the files */
        backup_restore_and_delete();
    size_t count = list_used(master, "/log", files);

    power(false);
    for (size_t i = 0; i < count; i++) {
        struct base_buf bytes = { 0 };

        if (strstr(files[i].path, "segment-"))
            ch_sim_disk_peek(master->node, files[i].path, &bytes);
        for (size_t at = 0; at + sizeof(name) < bytes.len; at++)
            if (memcmp(bytes.data + at, name, sizeof(name) - 1) == 0 && !cell_below(one_in))
                for (size_t k = 0; k < sizeof(name); k++)
                    ch_sim_disk_flip(master->node, files[i].path, at + k, 4);
        base_buf_free(&bytes);
    }
}

static CH_WAITS void damage_the_journal(struct cell_program *blockserver)
{
    damage(blockserver, "/journal", "journal", 1);
}

/* Lists the finished first blocks of logs that are not among the `old` files. */
static CH_WAITS size_t list_new_logs(struct cell_program *blockserver, const struct used *old,
                                     size_t old_count, struct used *files)
{
    struct base_buf bytes = { 0 };
    size_t count = 0;

    for (size_t i = 0, all = list_used(blockserver, "/blocks", files); i < all; i++) {
        bool is_new = strstr(files[i].path, ".blk") != NULL;

        for (size_t k = 0; k < old_count; k++)
            is_new &= strcmp(old[k].path, files[i].path) != 0;
        base_buf_clear(&bytes);
        if (is_new && ch_sim_disk_peek(blockserver->node, files[i].path, &bytes) &&
            base_bytes_starts_with(base_buf_bytes(&bytes), BASE_BYTES_LIT("TLOG")))
            files[count++] = files[i];
    }
    base_buf_free(&bytes);
    return count;
}

/* Flips a bit in the first chunk of each new commit log. */
static CH_WAITS void damage_commit_logs(struct cell_program *blockserver)
{
    struct used *old = BASE_NEW_ARRAY(&cell.arena, struct used, FILES_MAX);
    struct used *logs = BASE_NEW_ARRAY(&cell.arena, struct used, FILES_MAX);
    size_t count;

    restart_the_tabletserver();
    size_t old_count = list_used(blockserver, "/blocks", old);

    if (world.fault->has_one_log) { /* the load fills a chunk within this time */
        cell_rest(5 * CH_S, 5 * CH_S);
        world.loss.possible_until_us = ch_wall_us(cell_env());
        cell_rest(10 * CH_S, 90 * CH_S); /* the trash of that time may be gone */
    }
    do {
        if (world.fault->has_one_log)
            cell_rest(CH_S, CH_S);
        else
            go_on(NULL);
    } while ((count = list_new_logs(blockserver, old, old_count, logs)) == 0);
    for (size_t i = 0; i < count; i++)
        ch_sim_disk_flip(blockserver->node, logs[i].path, 4, 4);
    if (cell_below(2)) { /* the blockserver notices it before the recovery */
        power(false);
        power(true);
        cell_rest(8 * CH_S, 8 * CH_S);
    }
}

void damage_all_commit_logs(void)
{
    struct cell_program *blockserver = program_of("blockserver");
    struct used *logs = BASE_NEW_ARRAY(&cell.arena, struct used, FILES_MAX);
    size_t count = list_new_logs(blockserver, NULL, 0, logs);

    MUST(count > 0, "no commit log has a finished block");
    for (size_t i = 0; i < count; i++)
        for (size_t at = 4; at < 64 * SECTOR && at < logs[i].bytes; at += 16)
            ch_sim_disk_flip(blockserver->node, logs[i].path, at, 4);
}

/* Flips a bit in the first entry of every finished SSTable, however old. */
static CH_WAITS void damage_sstables(struct cell_program *blockserver)
{
    struct used *files = BASE_NEW_ARRAY(&cell.arena, struct used, FILES_MAX);
    struct base_bytes magic = BASE_BYTES_LIT("\x57\xfb\x80\x8b\x24\x75\x47\xdb"); /* LevelDB's */

    restart_the_tabletserver();
    writes_stop(); /* a client must never get DATA_LOSS in this cell */
    for (size_t i = list_used(blockserver, "/blocks", files); i-- > 0;) {
        struct base_buf bytes = { 0 };

        if (strstr(files[i].path, ".blk") && files[i].bytes > 300 &&
            ch_sim_disk_peek(blockserver->node, files[i].path, &bytes) &&
            memmem(bytes.data, bytes.len, magic.data, magic.len))
            ch_sim_disk_flip(blockserver->node, files[i].path, 10, 4);
        base_buf_free(&bytes);
    }
    cell_rest(0, 3 * CH_S);
}

/* As when the clustermaster's snapshot is damaged. */
static CH_WAITS void lose_the_root(struct cell_program *unused)
{
    struct ch_naming *naming = ch_naming_new(cell_env(), cell_masters(0));

    restart_the_tabletserver();
    go_on(NULL);
    ch_sim_pause(program_of("tabletmaster")->node, true);
    OK(ch_name_delete(naming, "/local/tablet/root", CH_NAME_ANY, recover_deadline()));
    ch_naming_free(naming);
}

const struct fault DAMAGES[] = {
    { "a byte of the blockmaster's log", damage_a_byte, "blockmaster", true },
    { "sectors of the blockmaster's log", damage_sectors, "blockmaster", true },
    { "a backup's entries in that log", damage_the_backup, "blockmaster", true },
    { "sectors of the clustermaster's log", damage_sectors, "clustermaster", true },
    { "a byte of the blockserver's journal", damage_the_journal, "blockserver" },
    { "a byte of each commit log", damage_commit_logs, "blockserver" },
    { "a byte of a long commit log", damage_commit_logs, "blockserver", false, true },
    { "a byte of each SSTable", damage_sstables, "blockserver", true },
    { "the root tablet's record", lose_the_root, "clustermaster", true },
};

void fault_inject(const struct fault *fault)
{
    int64_t began_us = ch_wall_us(cell_env());

    world.loss = (struct writes_loss){ .fault = fault->name,
                                       .possible_until_us = INT64_MAX,
                                       .apply_us = fault->program ? APPLY_US : 0,
                                       .safe_before_us = INT64_MAX,
                                       .shards_safe_until = INT64_MAX };
    fault->inject(fault->program ? program_of(fault->program) : NULL);
    power(false);
    if (!fault->program)
        began_us = ch_wall_us(cell_env());
    world.loss.possible_from_us = fault->loses_nothing ? INT64_MAX : began_us - IN_FLIGHT_US;
    ch_sim_net_heal(cell.sim);
    for (size_t i = 0; i < cell.program_count; i++) {
        ch_sim_pause(cell.programs[i]->node, false);
        ch_sim_disk_delay(cell.programs[i]->node, 100 * CH_US, 300 * CH_US);
        if (cell.programs[i]->machine != world.survivor)
            ch_sim_disk_lose(cell.programs[i]->node);
    }
}
