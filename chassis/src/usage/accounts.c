/* accounts.c: see chassis/usage.h.
 *
 * A fiber's time on the loop is not CPU time: the kernel may have run others meanwhile, and gRPC
 * and the file threads work outside all fibers. So that time is only the key by which the kernel's
 * figure for the whole process is divided. Hence the accounts add up to that figure exactly. */
#include <stdio.h>
#include <stdlib.h>

#include "usage_int.h"

enum { ROW_WEIGHT = 1024 }; /* a row weighs as much as so many of its bytes */

/* ---- accounts ---- */

static struct ch_account *account_find(struct ch__usage *usage, struct base_bytes name)
{
    struct ch_account *account;
    HASH_FIND(hh, usage->accounts, name.data, name.len, account);
    return account;
}

static struct ch_account *account_ensure(struct ch__usage *usage, struct base_bytes project,
                                         struct base_bytes database)
{
    char name[CH__TENANT_BYTES];
    snprintf(name, sizeof(name), "%.*s%s%.*s", BASE_FMT(project), database.len ? "/" : "",
             BASE_FMT(database));
    struct ch_account *account = account_find(usage, base_bytes_str(name));
    if (account)
        return account;
    account = base_calloc(1, sizeof(*account));
    memcpy(account->name, name, strlen(name));
    memcpy(account->project, name, project.len);
    account->payer.name = account->name;
    account->database = account->name + project.len + 1;
    HASH_ADD_STR(usage->accounts, name, account);
    return account;
}

/* A project that makes up names of databases still pays, and leaves room for the others. */
static struct ch_account *account_open(struct ch__usage *usage, struct base_bytes project,
                                       struct base_bytes database)
{
    const struct base_bytes other = BASE_BYTES_LIT(CH_OTHER);
    if (HASH_COUNT(usage->accounts) >= CH_ACCOUNTS_MAX)
        return account_ensure(usage, other, other);
    struct ch_account *others = account_ensure(usage, project, other);
    if (others->databases >= CH_DATABASES_MAX)
        return others;
    struct ch_account *account = account_ensure(usage, project, database);
    if (account != others && !account->others) {
        account->others = others;
        others->databases++;
    }
    return account;
}

static void usage_free(void *ext)
{
    struct ch__usage *usage = ext;
    struct ch_account *account = usage->accounts, *next;
    HASH_CLEAR(hh, usage->accounts);
    for (; account; account = next) {
        next = account->hh.next;
        free(account);
    }
    for (size_t i = 0; i < CH_ACCOUNTS_SHOWN; i++)
        free(usage->shown[i]);
    ch__quotas_set(usage, NULL, 0);
    base_arena_free(&usage->arena);
    free(usage);
}

struct ch__usage *ch__usage_of(struct ch_env *env)
{
    struct ch__usage *usage = env->ext[CH_EXT_USAGE];
    if (usage)
        return usage;
    usage = ch__env_ext(env, CH_EXT_USAGE, sizeof(*usage), usage_free);
    usage->env = env;
    usage->system = account_ensure(usage, BASE_BYTES_EMPTY, BASE_BYTES_EMPTY);
    return usage;
}

void ch_usage_serves_writers(struct ch_env *env)
{
    struct ch__usage *usage = ch__usage_of(env);
    usage->writers = account_ensure(usage, BASE_BYTES_EMPTY, BASE_BYTES_LIT(CH_WRITERS));
}

void ch__usage_sweep(struct ch__usage *usage)
{
    struct ch_account *account, *next;
    for (account = usage->accounts; account; account = account->hh.next)
        account->kept = !*account->project;
    for (struct ch_fiber *fiber = usage->env->loop->all; fiber; fiber = fiber->all_next) {
        account = (struct ch_account *)fiber->payer;
        if (account)
            account->kept = true;
        if (account && account->others)
            account->others->kept = true;
    }
    for (account = usage->accounts; account; account = account->hh.next)
        if (!account->kept && account->others)
            account->others->databases--;
    HASH_ITER(hh, usage->accounts, account, next)
    {
        if (account->kept)
            continue;
        HASH_DEL(usage->accounts, account);
        free(account);
    }
}

/* ---- the running fiber ---- */

struct ch_account *ch_account_current(void)
{
    struct ch_fiber *fiber = ch_fiber_current();
    return fiber ? (struct ch_account *)fiber->payer : NULL;
}

void ch_account_enter(struct ch_account *account)
{
    struct ch_fiber *fiber = ch_fiber_current();
    fiber->payer = (struct ch__payer *)account;
    fiber->writing = account && account == ch__usage_of(fiber->env)->writers;
}

const char *ch_tenant_project(void)
{
    const struct ch_account *account = ch_account_current();
    return account ? account->project : "";
}

/* A tenant travels as metadata, which takes only printable characters. */
size_t ch__tenant_part(char *out, struct base_bytes given)
{
    size_t len = given.len < CH_TENANT_PART_MAX ? given.len : CH_TENANT_PART_MAX;
    for (size_t i = 0; i < len; i++) {
        uint8_t c = given.data[i];
        out[i] = c > ' ' && c < 0x7f && c != '/' ? (char)c : '?';
    }
    return len;
}

void ch_work_for(struct base_bytes project, struct base_bytes database)
{
    struct ch__usage *usage = ch__usage_of(ch_fiber_env());
    struct ch_account *account = NULL;
    char name[CH__TENANT_BYTES];
    size_t first = ch__tenant_part(name, project),
           second = ch__tenant_part(name + first + 1, database);
    name[first] = '/';
    if (first > 0 &&
        !(account = account_find(usage, base_bytes(name, second ? first + 1 + second : first))))
        account =
            account_open(usage, base_bytes(name, first), base_bytes(name + first + 1, second));
    ch_account_enter(account);
}

void ch_work_for_writers(void)
{
    ch_account_enter(ch__usage_of(ch_fiber_env())->writers);
}

void ch_work_for_tenant(struct base_bytes tenant)
{
    if (tenant.len == 0)
        return;
    const uint8_t *slash = memchr(tenant.data, '/', tenant.len);
    size_t len = slash ? (size_t)(slash - tenant.data) : tenant.len;
    if (len == 0)
        ch_work_for_writers();
    else
        ch_work_for(base_bytes(tenant.data, len),
                    slash ? base_bytes(slash + 1, tenant.len - len - 1) : BASE_BYTES_EMPTY);
}

void ch_usage_add(enum ch_measure measure, int64_t amount)
{
    struct ch_fiber *fiber = ch_fiber_current();
    struct ch__usage *usage = ch__usage_of(fiber->env);
    if (!usage->off)
        (fiber->payer ? (struct ch_account *)fiber->payer : usage->system)->fresh[measure] +=
            amount;
}

/* A write for all writers repeats rows that were weighed in the layer above. */
void ch_usage_wrote(size_t rows, size_t bytes)
{
    const struct ch_account *account = ch_account_current();
    if (!account || *account->project)
        ch_usage_add(CH_WRITE_WEIGHT, (int64_t)(rows * ROW_WEIGHT + bytes));
}

/* ---- settling ---- */

/* NULL: only the ledger has this measure. */
static struct ch_counter *counter_of(struct ch_env *env, enum ch_measure measure,
                                     const char *labels)
{
    switch (measure) {
    case CH_READS:
        return ch_counter(env, "strata_usage_reads_total", labels, "Entities and rows read.");
    case CH_WRITES:
        return ch_counter(env, "strata_usage_writes_total", labels, "Entities and rows written.");
    case CH_DELETES:
        return ch_counter(env, "strata_usage_deletes_total", labels, "Entities and rows deleted.");
    case CH_INDEX_ENTRIES:
        return ch_counter(env, "strata_usage_index_entries_total", labels,
                          "Index entries scanned, written or removed.");
    case CH_BYTES_RECEIVED:
        return ch_counter(env, "strata_usage_bytes_received_total", labels,
                          "Size of client requests.");
    case CH_BYTES_SENT:
        return ch_counter(env, "strata_usage_bytes_sent_total", labels,
                          "Size of replies to clients.");
    case CH_CPU_NS:
        return ch_counter(env, "strata_usage_cpu_ns_total", labels,
                          "The tenant's CPU time in this process.");
    default:
        return NULL;
    }
}

static bool is_shown(struct ch__usage *usage, const struct ch_account *account)
{
    for (size_t i = 0; i < CH_ACCOUNTS_SHOWN && *account->project; i++) {
        if (!usage->shown[i])
            usage->shown[i] = base_strdup(account->name);
        if (strcmp(usage->shown[i], account->name) == 0)
            return true;
    }
    return !*account->project;
}

static void account_settle(struct ch__usage *usage, struct ch_account *account)
{
    char labels[3 * CH__TENANT_BYTES] = "";
    for (enum ch_measure measure = 0; measure < CH_MEASURES; measure++) {
        if (account->fresh[measure] == 0)
            continue;
        if (!*labels) {
            bool shown = is_shown(usage, account);
            ch_label(labels, sizeof(labels), "project", shown ? account->project : CH_OTHER);
            ch_label(labels, sizeof(labels), "database", shown ? account->database : CH_OTHER);
        }
        struct ch_counter *counter = counter_of(usage->env, measure, labels);
        if (counter)
            ch_count(counter, (uint64_t)account->fresh[measure]);
        account->settled[measure] += (double)account->fresh[measure];
        account->fresh[measure] = 0;
    }
}

void ch__usage_settle(struct ch__usage *usage, uint64_t process_cpu_ns)
{
    struct ch__payer *system = &usage->env->loop->system;
    uint64_t cpu = usage->off ? 0 : process_cpu_ns - usage->cpu_ns, left = cpu,
             busy = system->busy_ns;
    struct ch_account *account;
    usage->cpu_ns = process_cpu_ns;
    system->busy_ns = 0;
    for (account = usage->accounts; account; account = account->hh.next)
        busy += account->payer.busy_ns;
    for (account = usage->accounts; account; account = account->hh.next) {
        uint64_t part = busy ? (uint64_t)((__uint128_t)cpu * account->payer.busy_ns / busy) : 0;
        account->payer.busy_ns = 0;
        account->fresh[CH_CPU_NS] += (int64_t)part;
        left -= part;
        account_settle(usage, account);
    }
    usage->system->fresh[CH_CPU_NS] += (int64_t)left;
    account_settle(usage, usage->system);
}
