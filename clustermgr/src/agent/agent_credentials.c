/* agent_credentials.c: in a cell with certificates, the agent keeps its machine's credentials up to
 * date (clustermgr/credentials.h). All processes of the machine read them from that folder. */
#include "agent.h"
#include "chassis/trouble.h"
#include "clustermgr/credentials.h"
#include "clustermgr/renewal.h"

enum { WAIT_MS = 30000, PAUSE_MS = 50, RETRY_MS = 500 };

static CH_WAITS struct base_status make_key(void *self, struct ch_call *call, const void *request,
                                            void **out)
{
    struct clu_agent *agent = self;
    struct base_arena *arena = ch_call_arena(call);
    CLU_PB(MakeKeyReply) *reply = *out = CLU_NEW(arena, MakeKeyReply, make_key_reply);
    struct clu_new_key key;

    BASE_TRY(clu_credentials_new_key(agent->env, getenv("STRATA_CREDENTIALS"), &key));
    reply->current_key = clu_data(arena, key.current);
    reply->next_key = clu_data(arena, key.next);
    return BASE_STATUS_OK;
}

void clu__agent_credentials_serve(struct clu_agent *agent, struct ch_server *server)
{
    const char *folder = getenv("STRATA_CREDENTIALS");

    if (!folder || !*folder)
        return;
    ch_server_add_service(server, &strata__clustermgr__v1__machine_key__service);
    ch_server_handle(server, CLU_METHOD(machine_key, MACHINE_KEY__MAKE_KEY), make_key, agent);
}

/* The refresh is tried even without a valid certificate, because a leader on this host is reached
 * by a socket. If it fails too, the renewal's error is the one that says what to do. */
static CH_WAITS struct base_status credentials_update(struct clu_agent *agent, const char *folder,
                                                      uint64_t *version)
{
    struct base_status renewal = clu_renewal_request(agent->env, folder);
    struct base_status refresh =
        clu_credentials_refresh(agent->env, folder, agent->master, WAIT_MS, version);
    bool both_failed = base_failed(renewal) && base_failed(refresh);

    base_status_free(both_failed ? &refresh : &renewal);
    return both_failed ? renewal : refresh;
}

void clu__agent_credentials_fiber(void *arg)
{
    CH_FIBER_ENTRY();
    static const char trouble[] = "renewing this machine's certificate and roster";
    struct clu_agent *agent = arg;
    const char *folder = getenv("STRATA_CREDENTIALS");
    uint64_t version = 0;

    while (folder && *folder && !ch_cancelled()) {
        struct base_status status = credentials_update(agent, folder, &version);

        if (base_failed(status) && version == 0 && !ch_cancelled()) /* twice in a row */
            ch_trouble_because(agent->env, trouble, status.reason, "%s", base_status_text(&status));
        else
            ch_trouble_over(agent->env, trouble);
        if (base_status_drop(status) != BASE_OK)
            version = 0; /* so that the next call does not wait */
        (void)ch_sleep_until(agent->env,
                             ch_in(agent->env, (version ? PAUSE_MS : RETRY_MS) * CH_MS));
    }
}
