/* kill.c: strata kill. A task's agent passes the signal on. A clustermaster is found by the mark in
 * its environment (processes.c). Machines: see machines.c. */
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "cluster.h"
#include "console/operations.h"

/* Takes "-9", "-KILL", "-TERM" and the like out of the words. 0: there was none; -1: an unknown
 * one. */
static int take_signal(size_t *count, char **words)
{
    static const struct {
        const char *name;
        int number;
    } names[] = { { "KILL", SIGKILL }, { "TERM", SIGTERM }, { "STOP", SIGSTOP },
                  { "CONT", SIGCONT }, { "INT", SIGINT },   { "ABRT", SIGABRT } };

    for (size_t i = 0; i < *count; i++) {
        const char *text = words[i] + 1;
        int number = atoi(text);

        if (words[i][0] != '-')
            continue;
        for (size_t j = 0; j < sizeof(names) / sizeof(names[0]); j++)
            if (strcmp(text, names[j].name) == 0)
                number = names[j].number;
        memmove(words + i, words + i + 1, (*count - i) * sizeof(*words));
        --*count;
        return number > 0 && number < NSIG ? number : -1;
    }
    return 0;
}

static CH_WAITS int kill_master(struct cli *cli, const char *machine, int signal)
{
    if (cli_signal(cli, machine, "master", signal) == 0) {
        fprintf(stderr, "strata: no clustermaster runs on machine %s\n", machine);
        return CLI_FAILED;
    }
    printf("sent signal %d to the clustermaster of machine %s\n", signal, machine);
    return CLI_OK;
}

static CH_WAITS int kill_run(struct cli *cli, const struct cli_args *args)
{
    size_t count = args->count;
    char **words = args->words;
    int signal = take_signal(&count, words);
    CLI_PB(SignalTaskRequest) request;
    CLI_PB(SignalTaskReply) *reply = NULL;
    const char *job, *agent = NULL;
    uint32_t index;
    struct base_status status;

    if (signal < 0)
        return cli_usage(args, "there is no such signal");
    if (count == 2 && strcmp(words[0], "machine") == 0)
        return cli_machine_stop(cli, words[1], signal == SIGKILL);
    if (count != 1)
        return cli_usage(args, "name one process");
    if (strncmp(words[0], "master:", 7) == 0)
        return kill_master(cli, words[0] + 7, signal ? signal : SIGTERM);
    if (!cli_task_choose(cli, words[0], &job, &index))
        return CLI_USAGE;
    status = console_task_agent(cli_observed(cli), job, index, &cli->arena, &agent);
    if (base_failed(status))
        return cli_fail(cli, status);
    strata__clustermgr__v1__signal_task_request__init(&request);
    request.job = ch_data_str(job);
    request.index = index;
    request.signal = signal ? signal : SIGTERM;
    status = cli_agent_call(cli, agent, STRATA__CLUSTERMGR__V1__AGENT__SIGNAL_TASK, &request,
                            CLI_CALL_MS, &reply);
    if (base_failed(status))
        return cli_fail(cli, status);
    printf("sent signal %d to %s/%" PRIu32 ", pid %" PRId64 "\n", request.signal, job, index,
           reply->pid);
    return CLI_OK;
}

const struct cli_command cli_kill_commands[] = {
    { "kill", "PROCESS [NAME] [-SIGNAL]", "Send a signal to a process, for experiments",
      "kill tabletserver/0 -9", kill_run, CLI_CLUSTER | CLI_DASH_WORDS,
      .details = "PROCESS is JOB/INDEX or master:MACHINE. The default signal is TERM. The form "
                 "strata kill machine NAME does the same as strata machine stop NAME." },
    { 0 },
};
