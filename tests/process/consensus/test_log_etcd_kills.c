/* Logs that live in etcd, in processes of their own, against three members of Debian's etcd-server.
 * What must hold: what was acknowledged is there once and in order, whichever etcd member or
 * leading process is killed, cut short or paused; and a process that has lost the lead can write no
 * more, however it missed the news. */
#include <inttypes.h>

#include "etcd_world.h"

/* ---- members that are processes ---- */

static void process_start(int i)
{
    const char *state = i == 0 && *t.state ? t.state : t.etcd.state;
    char number[12], file[200], log[200];

    snprintf(number, sizeof number, "%d", i + 1);
    snprintf(file, sizeof file, "%s/acks%d", t.dir, i);
    snprintf(log, sizeof log, "%s/member%d.log", t.dir, i);
    t.pids[i] =
        program_start((const char *[]){ "con_etcd_member", state, number, file, NULL }, log);
}

static void process_kill(int i, int signal)
{
    program_signal(&t.pids[i], signal);
}

/* The lines that a member has written so far, by their kinds (member.c), and its last term. */
struct said {
    size_t acked, failed, stood_by;
    uint64_t term;
};

/* With `times`, each acknowledged number must be there once. */
static struct said said_read(int i, const uint8_t *times)
{
    struct said said = { 0 };
    char path[200], line[500], what;
    uint64_t number;
    FILE *file;

    snprintf(path, sizeof path, "%s/acks%d", t.dir, i);
    file = fopen(path, "r");
    while (file && fgets(line, sizeof line, file)) {
        if (sscanf(line, "%c %" SCNu64, &what, &number) != 2)
            continue;
        said.acked += what == 'a';
        said.failed += what == 'f';
        said.stood_by += what == 's';
        said.term = what == 't' ? number : said.term;
        if (times && what == 'a')
            cr_assert(times[number] == 1,
                      "member %d: number %" PRIu64 " was acknowledged and is there %d times", i,
                      number, times[number]);
    }
    if (file)
        fclose(file);
    return said;
}

static struct said said(int i)
{
    return said_read(i, NULL);
}

static CH_WAITS void standby_wait(struct ch_env *env, int i)
{
    size_t before = said(i).stood_by;

    UNTIL(env, 20, said(i).stood_by > before);
}

/* Process 0 leads, and process 1 follows it. */
static CH_WAITS void both_start(struct ch_env *env)
{
    size_t before = said(0).acked;

    process_start(0);
    UNTIL(env, 40, said(0).acked > before + 50);
    process_start(1);
    standby_wait(env, 1);
}

/* From now on process 0 reaches etcd through t.proxy. */
static void proxy_start(void)
{
    int port = 0;

    t.proxy = etcd_proxy(&t.etcd, 0, &port);
    cr_assert(t.proxy > 0);
    snprintf(t.state, sizeof t.state, "etcd://127.0.0.1:%d/test", port);
}

/* Waits until somebody's acknowledged proposals go on, for twenty more; returns how long it
 * took. */
static CH_WAITS ch_time goes_on(struct ch_env *env)
{
    ch_time begin = ch_now(env);
    size_t before = said(0).acked + said(1).acked;

    UNTIL(env, 20, said(0).acked + said(1).acked >= before + 20);
    return ch_now(env) - begin;
}

/* Stops the processes. All that was acknowledged is in the log, once, and terms never go down. */
static CH_WAITS void check_history(struct ch_env *env)
{
    struct member reader;
    uint64_t term = 0;

    process_kill(0, SIGTERM);
    process_kill(1, SIGTERM);
    /* A reader that leads has read all there is. */
    member_open(env, &reader, "reader:1", false, 0);
    member_lead(&reader);
    for (size_t i = 0; i < reader.list.count; i++) {
        cr_assert(reader.list.items[i].term >= term,
                  "index %zu was proposed in term %" PRIu64 ", after one of term %" PRIu64, i + 1,
                  reader.list.items[i].term, term);
        term = reader.list.items[i].term;
    }
    for (int who = 0; who < PROCESSES; who++) {
        uint8_t *times = calloc(1, 1 << 22);

        for (size_t i = 0; i < reader.list.count; i++)
            if (reader.list.items[i].who == (uint64_t)who + 1)
                times[reader.list.items[i].number & ((1 << 22) - 1)]++;
        struct said all = said_read(who, times);

        fprintf(stderr, "member %d: %zu acknowledged, %zu failed\n", who, all.acked, all.failed);
        free(times);
    }
    member_close(&reader);
}

/* Waits until this member of the cluster answers for a quorum. */
static CH_WAITS void etcd_up(struct ch_env *env, int i)
{
    struct base_arena arena = { 0 };
    struct con_etcd *etcd;
    const Mvccpb__KeyValue *kv;
    char state[64];

    snprintf(state, sizeof state, "etcd://127.0.0.1:%d", t.etcd.port + 2 * i);
    OK(con__etcd_new(env, state, &etcd));
    OK(con__etcd_get(etcd, "x", ch_in(env, 20 * CH_S), &arena, &kv));
    con__etcd_free(etcd);
    base_arena_free(&arena);
}

/* How often the leadership has changed since `*seen`, the newest term known then. */
static int lead_changed(uint64_t *seen)
{
    uint64_t term = said(0).term > said(1).term ? said(0).term : said(1).term;
    bool changed = term != *seen;

    *seen = term;
    return changed;
}

/* One member of etcd after the other, its leader among them, is lost and comes back; returns how
 * often another process came to lead, which need not be: no lease ends while etcd has no leader. */
static CH_WAITS int each_lost(struct ch_env *env, int lose, int rounds, uint64_t *term)
{
    int changes = 0;

    for (int i = 0; i < rounds; i++) {
        int which = i % ETCD_MEMBERS, now;
        ch_time took;

        etcd_kill(&t.etcd, which, lose);
        took = goes_on(env);
        if (lose == SIGKILL)
            etcd_start(&t.etcd, which, NULL);
        else
            etcd_kill(&t.etcd, which, SIGCONT);
        etcd_up(env, which);
        goes_on(env);
        now = lead_changed(term);
        changes += now;
        fprintf(stderr, "etcd member %d %s: goes on after %lld ms%s\n", which,
                lose == SIGKILL ? "killed" : "paused", (long long)(took / CH_MS),
                now ? ", led by another" : "");
    }
    return changes;
}

static int etcd_members_die(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    int rounds = getenv("STRATA_ROUNDS") ? atoi(getenv("STRATA_ROUNDS")) : ETCD_MEMBERS;
    uint64_t term = 0;
    int changes;

    process_start(0);
    process_start(1);
    goes_on(env);
    (void)lead_changed(&term);
    changes = each_lost(env, SIGKILL, rounds, &term);
    fprintf(stderr, "%d etcd members killed: led by another %d times\n", rounds, changes);
    cr_assert(changes <= 1 + rounds / 10, "%d of %d", changes, rounds);
    changes = each_lost(env, SIGSTOP, rounds, &term);
    fprintf(stderr, "%d etcd members paused: led by another %d times\n", rounds, changes);
    /* Without a quorum nothing is acknowledged; with one again it goes on. */
    etcd_kill(&t.etcd, 0, SIGKILL);
    etcd_kill(&t.etcd, 1, SIGKILL);
    (void)ch_sleep_until(env, ch_in(env, 6 * CH_S)); /* longer than a lease */
    size_t stuck = said(0).acked + said(1).acked;
    (void)ch_sleep_until(env, ch_in(env, 500 * CH_MS));
    cr_assert_eq(said(0).acked + said(1).acked, stuck);
    etcd_start(&t.etcd, 0, NULL);
    goes_on(env);
    check_history(env);
    return 0;
}

/* All of etcd stands still for longer than a lease: it may end them all when it goes on. Whoever
 * has lost its own asks for another at once, and somebody leads. */
static int etcd_stands_still(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    ch_time took;

    process_start(0);
    process_start(1);
    goes_on(env);
    for (int round = 0; round < 3; round++) {
        for (int i = 0; i < ETCD_MEMBERS; i++)
            etcd_kill(&t.etcd, i, SIGSTOP);
        (void)ch_sleep_until(env, ch_in(env, (2 + 2 * round) * CH_S));
        for (int i = 0; i < ETCD_MEMBERS; i++)
            etcd_kill(&t.etcd, i, SIGCONT);
        took = goes_on(env);
        fprintf(stderr, "etcd stood still for %d s: goes on after %lld ms more\n", 2 + 2 * round,
                (long long)(took / CH_MS));
        (void)ch_sleep_until(env, ch_in(env, CH_S)); /* every member is there again */
    }
    check_history(env);
    return 0;
}

static int leading_processes_die(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();

    both_start(env);
    for (int round = 0; round < 2; round++) {
        int leader = round % 2, other = !leader;
        uint64_t before = said(leader).term;
        size_t acked = said(other).acked;
        ch_time begin = ch_now(env);

        process_kill(leader, SIGKILL);
        UNTIL(env, 15, said(other).acked > acked + 20);
        fprintf(stderr, "leading process killed: goes on after %lld ms\n",
                (long long)((ch_now(env) - begin) / CH_MS));
        cr_assert(said(other).term > before);
        process_start(leader);
        goes_on(env);
    }
    check_history(env);
    return 0;
}

/* The leading process and a member of etcd, its leader sooner or later, die in the same moment: the
 * lease is given its whole time anew by etcd's next leader, and then ends. */
static int both_die(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    int leader = 0;

    both_start(env);
    for (int i = 0; i < ETCD_MEMBERS; i++, leader = !leader) {
        size_t acked = said(!leader).acked;
        ch_time begin;

        begin = ch_now(env);
        etcd_kill(&t.etcd, i, SIGKILL);
        process_kill(leader, SIGKILL);
        UNTIL(env, 20, said(!leader).acked > acked + 20);
        fprintf(stderr, "leading process and etcd member %d killed: goes on after %lld ms\n", i,
                (long long)((ch_now(env) - begin) / CH_MS));
        etcd_start(&t.etcd, i, NULL);
        etcd_up(env, i);
        process_start(leader);
        goes_on(env);
        standby_wait(env, leader);
    }
    check_history(env);
    return 0;
}

/* A leader's lease is no shorter than one and a half of etcd's election timeouts: where those are
 * long it is followed later, and all else is the same. */
static int patient_etcd(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    size_t acked;
    ch_time took;

    both_start(env);
    acked = said(1).acked;
    took = ch_now(env);
    process_kill(0, SIGKILL);
    UNTIL(env, 20, said(1).acked > acked + 20);
    took = (ch_now(env) - took) / CH_MS;
    fprintf(stderr,
            "etcd's election timeout is 3 s; leading process killed: goes on after %lld "
            "ms\n",
            (long long)took);
    cr_assert(took > 3500, "%lld ms: the lease was to be 5 s", (long long)took);
    check_history(env);
    return 0;
}

/* A leader that is cut off from etcd, and from nothing else, gives up about when another begins:
 * it tells its proposers, and what it had sent is refused when it arrives at last. */
static int deaf_leader(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    ch_time begin, told = 0, followed = 0;
    size_t failed, others;

    proxy_start();
    both_start(env);
    failed = said(0).failed;
    others = said(1).acked;
    begin = ch_now(env);
    kill(t.proxy, SIGUSR1);
    UNTIL(env, 15,
          (told = told || said(0).failed <= failed ? told : ch_now(env),
           followed = followed || said(1).acked <= others ? followed : ch_now(env),
           told && followed));
    fprintf(stderr,
            "leader cut off from etcd: it tells its proposers after %lld ms, another leads "
            "after %lld ms\n",
            (long long)((told - begin) / CH_MS), (long long)((followed - begin) / CH_MS));
    cr_assert(told - begin < 5 * CH_S, "it told its proposers after %lld ms",
              (long long)((told - begin) / CH_MS));
    kill(t.proxy, SIGUSR1);
    goes_on(env);
    cr_assert(said(1).term > said(0).term);
    check_history(env);
    return 0;
}

/* A leader that was stopped for longer than its lease leads no more when it goes on. */
static int paused_leader(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct said before, after;

    both_start(env);
    process_kill(0, SIGSTOP);
    UNTIL(env, 15, said(1).acked > 50);
    before = said(0);
    process_kill(0, SIGCONT);
    goes_on(env);
    after = said(0);
    /* At most the eight in flight when it was stopped, which etcd had before, were acknowledged. */
    cr_assert(after.acked <= before.acked + 8, "%zu, then %zu", before.acked, after.acked);
    cr_assert(after.term == before.term && said(1).term > before.term);
    process_kill(1, SIGTERM);
    UNTIL(env, 15, said(0).acked > after.acked + 8);
    check_history(env);
    return 0;
}

/* A leader's writes that are held up on their way until another has led and written for long must
 * be refused when they arrive, or one index would be written twice, or out of order. */
static int late_writes(struct ch_env *env, void *arg)
{
    CH_FIBER_ENTRY();
    struct said before, after;

    proxy_start();
    for (int round = 0; round < 3; round++) {
        both_start(env);
        size_t others = said(1).acked, failed = said(0).failed;
        kill(t.proxy, SIGUSR1);
        (void)ch_sleep_until(env, ch_in(env, 300 * CH_MS)); /* its next write is on its way */
        process_kill(0, SIGSTOP);                           /* and it cannot take it back */
        UNTIL(env, 15, said(1).acked > others + 50);
        before = said(0);
        kill(t.proxy, SIGUSR1);
        goes_on(env);
        process_kill(0, SIGCONT);
        UNTIL(env, 15, said(0).failed > failed); /* it tells its proposers */
        after = said(0);
        cr_assert(after.acked == before.acked && said(1).term > after.term,
                  "round %d: %zu then %zu acknowledged, terms %" PRIu64 " %" PRIu64
                  " then %" PRIu64,
                  round, before.acked, after.acked, before.term, after.term, said(1).term);
        process_kill(1, SIGTERM);
        process_kill(0, SIGTERM);
    }
    check_history(env);
    return 0;
}

ETCD_TEST(etcd_members_die, etcd_setup)
ETCD_TEST(etcd_stands_still, etcd_setup)
ETCD_TEST(both_die, etcd_setup)
ETCD_TEST(patient_etcd, etcd_setup_patient)
ETCD_TEST(deaf_leader, etcd_setup)
ETCD_TEST(leading_processes_die, etcd_setup)
ETCD_TEST(paused_leader, etcd_setup)
ETCD_TEST(late_writes, etcd_setup)
