/* older.c: see clustermgr/older.h. */
#include "clustermgr/older.h"

#include "chassis/rpc_client.h"
#include "chassis/sync.h"
#include "strata/chassis/v1/process.strata.h"

enum { ASK_MS = 3000 };

struct question {
    struct ch_env *env;
    struct ch_identity machine;
    const char *agent;
    uint32_t level;
    bool is_older;
};

static void ask_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    struct question *question = arg;
    const struct ch_method *method =
        &strata__chassis__v1__process__service.methods[STRATA__CHASSIS__V1__PROCESS__GET_VERSION];
    Strata__Chassis__V1__GetVersionRequest request = STRATA__CHASSIS__V1__GET_VERSION_REQUEST__INIT;
    Strata__Chassis__V1__GetVersionReply *reply;
    struct ch_call_options options = { .deadline = ch_in(question->env, ASK_MS * CH_MS),
                                       .no_retry = true };
    struct ch_client *client = ch_client_new(question->env, question->agent, NULL);
    struct base_arena arena = { 0 };
    enum base_code code = base_status_drop(
        ch_client_call(client, method, &request, &options, &arena, (void **)&reply));

    /* The releases up to 1.5.0 refuse this question if it comes from another zone. */
    question->is_older =
        code == BASE_OK ? reply->level < question->level : code == BASE_PERMISSION_DENIED;
    ch_client_free(client);
    base_arena_free(&arena);
}

struct base_status clu_older_machines_check(struct ch_env *env, const struct ch_roster *roster,
                                            int master_port, uint32_t level)
{
    struct base_arena arena = { 0 };
    struct question *questions = BASE_NEW_ARRAY(&arena, struct question, roster->count + 1);
    struct base_status status = BASE_STATUS_OK;
    size_t count = 0;

    for (const struct ch_holder *at = roster->holders; at < roster->holders + roster->count; at++) {
        int agent_port = (at->port ? at->port : master_port) + 1;

        if (at->identity.kind == CH_MACHINE)
            questions[count++] = (struct question){
                .env = env,
                .machine = at->identity,
                .agent = base_arena_printf(&arena, "%s:%d", at->host, agent_port),
                .level = level,
            };
    }
    ch_gather_each("versions", ask_fiber, questions, count, sizeof(*questions));
    if (ch_cancelled())
        status = ch_outcome_status(CH_CANCELLED, "ask the machines for their versions");
    for (size_t i = 0; i < count && !base_failed(status); i++)
        if (questions[i].is_older)
            status = base_status_make(BASE_FAILED_PRECONDITION,
                                      "machine %s of %s still runs an older release",
                                      questions[i].machine.name, questions[i].machine.cell);
    base_arena_free(&arena);
    return status;
}
