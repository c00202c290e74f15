/* accounts.c: transfers in transactions, and writes outside them (accounts.h). Like Google's
 * clients, a transfer names its previous attempt, and rolls back after a failed read. Unlike them,
 * it does not pause before it tries again. A write outside a transaction is sent once. */
#include "accounts.h"

#include <inttypes.h>
#include <sys/param.h>

enum { ATTEMPTS_MAX = 5 };

static const struct operation {
    const char *name;
    enum account_verb first;
    size_t accounts, accounts_in_read;
} OPERATIONS[] = {
    { "accounts-transfer", ACCOUNT_BEGIN, 2, 2 },
    { "accounts-stepwise", ACCOUNT_BEGIN, 2, 1 },
    { "accounts-increment", ACCOUNT_INCREMENT, 1, 0 },
    { "accounts-upsert", ACCOUNT_PUT, 1, 0 },
    { NULL },
};

struct bank {
    const struct workload_options *options;
    const struct operation *operation;
    const struct account_dialect *dialect;
    struct base_arena *arena;
    int64_t *expected; /* by id: the sum of acknowledged changes, or the greatest value upserted */
    int64_t unknown;   /* writes that failed, but may have happened */
    int64_t total;     /* of the balances that the audit has read */
    unsigned short random[3];
};

struct caller {
    struct account_step step;
    struct account accounts[ACCOUNTS_IN_STEP_MAX];
    int failures;
};

bool account_found(struct account_step *step, int64_t id, int64_t balance)
{
    for (size_t i = 0; i < step->count; i++) {
        if (step->accounts[i].id == id) {
            step->accounts[i].balance = balance;
            return true;
        }
    }
    return false;
}

static enum progress step_set(struct caller *caller, enum account_verb verb, size_t first,
                              size_t count)
{
    caller->step.verb = verb;
    caller->step.accounts = caller->accounts + first;
    caller->step.count = count;
    return PROGRESS_CONTINUES;
}

/* ---- before and after the run ---- */

/* Resets or reads the accounts that follow the id `after`. */
static enum progress batch_set(const struct bank *self, struct caller *caller,
                               enum account_verb verb, int64_t after)
{
    int64_t count = MIN(ACCOUNTS_IN_STEP_MAX, self->options->accounts - after);
    for (int64_t i = 0; i < count; i++)
        caller->accounts[i] = (struct account){ after + 1 + i, 0 };
    return count ? step_set(caller, verb, 0, (size_t)count) : PROGRESS_DONE;
}

static bool audit(struct bank *self, const struct account *account)
{
    enum account_verb verb = self->operation->first;
    int64_t expected = self->expected[account->id];
    int64_t min = expected, max = expected + self->unknown;
    self->total += account->balance;
    if (verb == ACCOUNT_PUT)
        min = expected > 0;
    else if (verb == ACCOUNT_BEGIN)
        min -= self->unknown;
    if (account->balance < min || account->balance > max) {
        fprintf(stderr, "account %" PRId64 " has %" PRId64 " instead of %" PRId64 "\n", account->id,
                account->balance, expected);
        return false;
    }
    return verb != ACCOUNT_BEGIN || account->id < self->options->accounts || self->total == 0;
}

static enum progress after_batch(struct bank *self, struct caller *caller)
{
    const struct account_step *step = &caller->step;
    for (size_t i = 0; step->verb == ACCOUNT_GET && i < step->count; i++)
        if (!audit(self, &step->accounts[i]))
            return PROGRESS_FAILED;
    return batch_set(self, caller, step->verb, step->accounts[step->count - 1].id);
}

/* ---- the run ---- */

static void operation_begin(struct bank *self, struct caller *caller, uint64_t *position)
{
    const struct workload_options *options = self->options;
    struct account *accounts = caller->accounts;
    for (size_t i = 0; i < self->operation->accounts; i++) {
        do {
            long number = options->in_order ? (long)(*position)++ : nrand48(self->random);
            accounts[i].id = 1 + number % options->accounts;
        } while (i > 0 && accounts[i].id == accounts[0].id);
    }
    if (self->operation->first == ACCOUNT_PUT) /* an upsert that changes nothing costs less */
        accounts->balance = ++self->expected[accounts->id];
    caller->failures = 0;
    caller->step.transaction_bytes = 0;
    step_set(caller, self->operation->first, 0, self->operation->accounts);
}

static enum progress attempt_again(struct caller *caller)
{
    return ++caller->failures < ATTEMPTS_MAX ? step_set(caller, ACCOUNT_BEGIN, 0, 0)
                                             : PROGRESS_GAVE_UP;
}

static enum progress after_success(struct bank *self, struct caller *caller)
{
    struct account *from = &caller->accounts[0], *to = &caller->accounts[1];
    switch (caller->step.verb) {
    case ACCOUNT_BEGIN:
        return step_set(caller, ACCOUNT_READ, 0, self->operation->accounts_in_read);
    case ACCOUNT_READ:
        if (caller->step.accounts + caller->step.count == to)
            return step_set(caller, ACCOUNT_READ, 1, 1);
        from->balance--;
        to->balance++;
        return step_set(caller, self->dialect->write, 0, 2);
    case ACCOUNT_UPDATE:
        return step_set(caller, ACCOUNT_COMMIT, 0, 0);
    case ACCOUNT_COMMIT:
        self->expected[from->id]--;
        self->expected[to->id]++;
        return PROGRESS_DONE;
    case ACCOUNT_ROLLBACK:
        return attempt_again(caller);
    case ACCOUNT_INCREMENT:
        self->expected[from->id]++;
        return PROGRESS_DONE;
    default:
        return PROGRESS_DONE;
    }
}

static enum progress after_failure(struct bank *self, struct caller *caller, int status)
{
    enum account_verb verb = caller->step.verb;
    if (verb == ACCOUNT_ROLLBACK) /* clients ignore its status */
        return attempt_again(caller);
    if (!call_status_is_transient(status))
        return PROGRESS_FAILED;
    if (verb == ACCOUNT_READ || verb == ACCOUNT_UPDATE)
        return step_set(caller, ACCOUNT_ROLLBACK, 0, 0);
    if (verb == ACCOUNT_BEGIN || (verb == ACCOUNT_COMMIT && status == BASE_ABORTED))
        return attempt_again(caller);
    self->unknown += status != BASE_ABORTED;
    return PROGRESS_GAVE_UP;
}

static void next(void *arg, struct call *call, uint64_t *position, struct base_arena *scratch)
{
    struct bank *self = arg;
    if (!call->state)
        call->state = BASE_NEW(self->arena, struct caller);
    struct caller *caller = call->state;
    if (call->stage == STAGE_RUN)
        operation_begin(self, caller, position);
    else
        batch_set(self, caller, call->stage == STAGE_RESET ? ACCOUNT_PUT : ACCOUNT_GET, 0);
    self->dialect->encode(self->options, &caller->step, call, scratch);
}

static enum progress proceed(void *arg, struct call *call, struct base_arena *scratch)
{
    struct bank *self = arg;
    struct caller *caller = call->state;
    bool runs = call->stage == STAGE_RUN;
    enum progress progress = PROGRESS_FAILED;
    if (call->status == BASE_OK && self->dialect->decode(call, &caller->step, scratch))
        progress = runs ? after_success(self, caller) : after_batch(self, caller);
    else if (call->status != BASE_OK && runs)
        progress = after_failure(self, caller, call->status);
    if (progress == PROGRESS_CONTINUES)
        self->dialect->encode(self->options, &caller->step, call, scratch);
    return progress;
}

bool accounts_open(struct base_arena *arena, const struct workload_options *options,
                   struct workload *workload)
{
    const struct operation *operation = OPERATIONS;
    while (operation->name && strcmp(operation->name, options->operation) != 0)
        operation++;
    if (!operation->name || (size_t)options->accounts < operation->accounts)
        return false;
    struct bank *self = BASE_NEW(arena, struct bank);
    *self = (struct bank){
        .options = options,
        .operation = operation,
        .dialect = options->postgres ? &ACCOUNTS_SQL : &ACCOUNTS_DATASTORE,
        .arena = arena,
        .expected = BASE_NEW_ARRAY(arena, int64_t, (size_t)options->accounts + 1),
    };
    *workload = (struct workload){ self, .next = next, .proceed = proceed };
    return true;
}
