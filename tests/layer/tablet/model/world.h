/* world.h: one seed of the model test. Each seed has a process of its own, so its state is
 * global. */
#ifndef TESTS_TABLET_WORLD_H
#define TESTS_TABLET_WORLD_H

#include "model.h"

#define VIEW CELL_TABLE "/authorizedViews/v"
#define BY_TABLE "'tableName':'" CELL_TABLE "'"
#define BY_VIEW "'authorizedViewName':'" VIEW "'"
#define TEXT_TYPE "{'stringType':{'encoding':{'utf8Bytes':{}}}}"
#define KEY_FIELDS                                                 \
    "'rowKeySchema':{'fields':[{'fieldName':'k','type':" TEXT_TYPE \
    "},{'fieldName':'n','type':" TEXT_TYPE "}],'encoding':{'delimitedBytes':{'delimiter':<:>}}},"
#define TEXT(...) base_arena_printf(&world.model.arena, __VA_ARGS__)
#define ONE_OF(...)    \
    ((const char *[]){ \
        __VA_ARGS__ }[roll(sizeof((const char *[]){ __VA_ARGS__ }) / sizeof(char *))])

enum { CLIENTS = 3 }; /* client i writes the rows i, i + CLIENTS and so on */

extern struct world {
    struct cell *cell;
    struct ch_env *env;
    struct model model;
    int64_t begun_us, jumped_us; /* the hour at which the seed began; how far clocks were put on */
    int qualifiers, times;       /* in use: with few, writes meet in one cell */
    int large_bytes;             /* of some values; 0: all are small */
    struct ch_gate troubles;
    ch_time written_until[ROWS]; /* CH_NEVER: the model lacks a write that is on its way */
} world;

static inline int roll(size_t below)
{
    return (int)ch_random_below(world.env, below);
}

static inline void reached(const char *probe)
{
    ch_sim_probe(world.env, probe);
}

static inline void rest(ch_time ns) CH_WAITS
{
    ch_sleep_until(world.env, ch_in(world.env, ns));
}

/* ---- test_tablet_model.c ---- */
/* Ends the seed unless `good`. */
void must(bool good, const char *request, const char *wanted, const char *got);
/* Asks until the outcome is known. */
struct answer insist_in(struct base_arena *arena, const char *method, const char *json) CH_WAITS;
/* Makes a change that may be repeated. `if_done` is the answer to a second attempt, if the first
 * came through. */
void administer(const char *method, const char *json, enum base_code if_done) CH_WAITS;
int64_t now_us(void);

/* ---- uncover.c ---- */
/* Deletes newer versions or loosens a rule, and checks the cells that reappear. Nobody may write
 * meanwhile. */
void uncover(void) CH_WAITS;

/* ---- reads.c ---- */
/* Rows that are written during the read are not compared. A read with a limit must have none. */
void check_read(const char *json) CH_WAITS;
void check_scan(int limit) CH_WAITS; /* of random rows, with a random filter; 0: no limit */

/* ---- queries.c ---- */
/* Compares a random SQL query with the model, which must not change meanwhile. */
void check_query(void) CH_WAITS;

/* ---- shortcuts.c ---- */
/* Prints the shortcuts that no seed of the last swarm took, and returns their number. */
size_t shortcuts_missed(void);

/* ---- dice.c: random parts of requests, for ask.h ---- */
long long some_time(void);
const char *some_qualifier(void);
int some_family(bool must_exist);
const char *dice_target(void);
const char *dice_mutations(int least);
/* A large table has a few hot rows, which get many columns and versions. */
bool is_hot(int row);
int dice_row(int client);
/* An entry of MutateRows with many mutations. None is refused or takes the server's time. */
const char *dice_large_entry(int row);
/* An entry that sets the row's plain cells to what they are. NULL: it has none. */
const char *dice_same_entry(int row);
const char *dice_rule(void);
const char *dice_filter(void);
const char *dice_row_set(void);
struct model_family dice_family(void);
struct model_view dice_view(void);
const char *dice_family_text(const struct model_family *family);
const char *dice_view_text(const struct model_view *view);

/* ---- trouble.c ---- */
/* Each starts a fiber that strikes within a few milliseconds, during the caller's next call. */
void trouble_crash(void);
void trouble_reshape(void);
void trouble_old_files(void);
void trouble_store(void); /* one of cell_store.h, unless the last has not ended */
/* Starts the processes that have ended, and returns a tabletserver to ask. */
size_t trouble_survivor(void);
/* Waits for the troubles, and turns the servers' counters into probes. */
void trouble_end(void) CH_WAITS;

#endif
